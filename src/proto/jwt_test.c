#include "proto/jwt.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base64.h"

static const uint8_t seed[NKEY_BYTES] = {1, 2, 3};

static void write(Buf *out, const char *format) {
    char key[NKEY_TEXT_LEN + 1];
    Buf claims = {0};
    assert_int_equal(nkey_public_of_seed(NKEY_ACCOUNT, seed, key), OK);
    buf_printf(&claims, "{\"iss\":\"%s\",%s}", key, format);
    assert_int_equal(jwt_write(out, buf_slice(&claims), seed), OK);
    buf_done(&claims);
}

static Status read(Slice token, Jwt *out) {
    Arena *arena = arena_new();
    Buf error = {0};
    Status status = jwt_read(token, arena, &error, out);
    assert_true(status == OK || error.len > 0);
    buf_done(&error);
    arena_free(arena);
    return status;
}

static void what_is_signed_is_read(void **state) {
    Buf token = {0};
    Arena *arena = arena_new();
    Jwt jwt;
    write(&token, "\"sub\":\"x\",\"exp\":7,\"nats\":{\"type\":\"user\",\"version\":2,\"a\":[1]}");
    assert_int_equal(jwt_read(buf_slice(&token), arena, NULL, &jwt), OK);
    assert_int_equal(jwt.expires_s, 7);
    assert_true(slice_equal(jwt.subject, LIT("x")));
    assert_true(slice_equal(jwt.type, LIT("user")));
    assert_true(slice_ends_with(jwt.nats, LIT("\"a\":[1]}")));
    buf_done(&token);
    arena_free(arena);
}

/* The claims alone are signed, and say their type. */
static void read_first_version(const char *more) {
    uint8_t signature[NKEY_SIGNATURE_BYTES];
    char key[NKEY_TEXT_LEN + 1];
    Buf claims = {0}, part = {0}, token = {0};
    Jwt jwt;
    assert_int_equal(nkey_public_of_seed(NKEY_ACCOUNT, seed, key), OK);
    buf_printf(&claims, "{\"iss\":\"%s\",\"type\":\"user\"%s}", key, more);
    base64_write_url(&part, buf_slice(&claims));
    assert_int_equal(nkey_sign(seed, buf_slice(&part), signature), OK);
    base64_write_url(&token, LIT("{\"typ\":\"jwt\",\"alg\":\"ed25519\"} "));
    buf_printf(&token, ".%s.", buf_text(&part));
    base64_write_url(&token, slice_from(signature, sizeof signature));
    assert_int_equal(read(buf_slice(&token), &jwt), OK);
    assert_int_equal(jwt.version, 1);
    token.ptr[token.len - 10] ^= 1;
    assert_int_not_equal(read(buf_slice(&token), &jwt), OK);
    buf_done(&claims);
    buf_done(&part);
    buf_done(&token);
}

static void the_first_version_is_read(void **state) {
    read_first_version(",\"nats\":{\"pub\":{}}");
    read_first_version("");
}

static void a_changed_byte_is_noticed(void **state) {
    Buf token = {0};
    Jwt jwt;
    write(&token, "\"sub\":\"x\",\"nats\":{\"type\":\"user\",\"version\":2}");
    for (size_t i = 0; i < token.len; i += 7) {
        char was = token.ptr[i];
        token.ptr[i] = was == 'A' ? 'B' : 'A';
        assert_int_not_equal(read(buf_slice(&token), &jwt), OK);
        token.ptr[i] = was;
    }
    assert_int_equal(read(buf_slice(&token), &jwt), OK);
    buf_done(&token);
}

static void hostile_claims_are_refused(void **state) {
    static const char *const claims[] = {
        "\"nats\":5",
        "\"nats\":{\"type\":7}",
        "\"nats\":{\"type\":\"user\",\"version\":99999999999999999999999}",
        "\"exp\":1e400,\"nats\":{\"type\":\"user\"}",
        "\"exp\":\"soon\",\"nats\":{\"type\":\"user\"}",
        "\"sub\":{},\"nats\":{\"type\":\"user\"}",
    };
    Jwt jwt;
    for (size_t i = 0; i < sizeof claims / sizeof claims[0]; i++) {
        Buf token = {0};
        write(&token, claims[i]);
        assert_int_equal(read(buf_slice(&token), &jwt), ERR_SYNTAX);
        buf_done(&token);
    }
    Buf deep = {0}, token = {0};
    buf_append_lit(&deep, "\"nats\":");
    for (size_t i = 0; i < 100000; i++)
        buf_append_char(&deep, '[');
    write(&token, buf_text(&deep));
    assert_int_equal(read(buf_slice(&token), &jwt), ERR_SYNTAX);
    buf_done(&deep);
    buf_done(&token);
}

static void other_texts_are_no_tokens(void **state) {
    static const char *const texts[] = {"", ".", "..", "...", "a.b", "a.b.c", "e30.e30.e30"};
    Jwt jwt;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        assert_int_equal(read(slice_of_text(texts[i]), &jwt), ERR_SYNTAX);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_signed_is_read),    cmocka_unit_test(the_first_version_is_read),
        cmocka_unit_test(a_changed_byte_is_noticed), cmocka_unit_test(hostile_claims_are_refused),
        cmocka_unit_test(other_texts_are_no_tokens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
