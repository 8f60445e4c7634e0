#include "object/digests.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static const DigestSet ALL = (1u << DIGEST_KINDS) - 2;

static void assert_hex(const Digests *digests, DigestKind kind, const char *want) {
    Buf hex = {0};
    for (size_t i = 0; i < digest_len(kind); i++)
        buf_printf(&hex, "%02x", digests->bytes[kind][i]);
    assert_string_equal(buf_text(&hex), want);
    buf_done(&hex);
}

static Slice sample(void) {
    static char bytes[300];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (char)(i * i * 31 + i);
    return slice_from(bytes, sizeof bytes);
}

static void digests_have_the_published_check_values(void **state) {
    Digests digests;
    digests_of(LIT("123456789"), ALL, &digests);
    assert_hex(&digests, DIGEST_MD5, "25f9e794323b453885f5181f1b624d0b");
    assert_hex(&digests, DIGEST_SHA1, "f7c3bc1d808e04732adf679965ccc34ca7ae3441");
    assert_hex(&digests, DIGEST_SHA256,
               "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225");
    assert_hex(&digests, DIGEST_CRC32, "cbf43926");
    assert_hex(&digests, DIGEST_CRC32C, "e3069283");
    assert_hex(&digests, DIGEST_CRC64NVME, "ae8b14860a799888");

    static const char zeros[4096];
    digests_of(slice_from(zeros, sizeof zeros), ALL, &digests);
    assert_hex(&digests, DIGEST_CRC64NVME, "6482d367eb22b64e");
    digests_of((Slice){0}, ALL, &digests);
    assert_hex(&digests, DIGEST_MD5, "d41d8cd98f00b204e9800998ecf8427e");
    assert_hex(&digests, DIGEST_CRC64NVME, "0000000000000000");
}

static void a_hasher_goes_on_after_a_result(void **state) {
    const Slice bytes = sample();
    Hasher *hasher = hasher_new(ALL);
    for (size_t len = 1; len <= bytes.len; len++) {
        Digests have, want;
        hasher_update(hasher, slice_from(bytes.ptr + len - 1, 1));
        hasher_update(hasher, (Slice){0});
        hasher_result(hasher, &have);
        digests_of(slice_first(bytes, len), ALL, &want);
        assert_memory_equal(&have, &want, sizeof want);
    }
    hasher_free(hasher);
}

static void crcs_combine_at_any_cut(void **state) {
    const Slice bytes = sample();
    Digests whole, first, second;
    digests_of(bytes, ALL, &whole);
    for (size_t cut = 0; cut <= bytes.len; cut++) {
        digests_of(slice_first(bytes, cut), ALL, &first);
        digests_of(slice_from_at(bytes, cut), ALL, &second);
        for (DigestKind kind = DIGEST_CRC32; kind <= DIGEST_CRC64NVME; kind++) {
            digest_combine_crc(kind, first.bytes[kind], second.bytes[kind], bytes.len - cut);
            assert_memory_equal(first.bytes[kind], whole.bytes[kind], digest_len(kind));
        }
    }
}

static void a_sha256_resumes_from_its_saved_state(void **state) {
    const Slice bytes = sample();
    Digests whole, resumed;
    digests_of(bytes, ALL, &whole);
    for (size_t cut = 0; cut <= bytes.len; cut++) {
        Hasher *before = hasher_new(ALL), *after = hasher_new(ALL);
        Buf saved = {0};
        hasher_update(before, slice_first(bytes, cut));
        hasher_save_sha256(before, &saved);
        assert_false(hasher_load_sha256(after, slice_first(buf_slice(&saved), saved.len - 1)));
        assert_true(hasher_load_sha256(after, buf_slice(&saved)));
        saved.ptr[0]++;
        assert_false(hasher_load_sha256(after, buf_slice(&saved)));
        hasher_update(after, slice_from_at(bytes, cut));
        hasher_result(after, &resumed);
        assert_memory_equal(resumed.bytes[DIGEST_SHA256], whole.bytes[DIGEST_SHA256], 32);
        buf_done(&saved);
        hasher_free(before);
        hasher_free(after);
    }
}

static void a_saved_state_keeps_a_length_above_32_bits(void **state) {
    const char five_gib[41] = {1, 0, 0, 0, 0x40, 1};
    Hasher *hasher = hasher_new(ALL);
    Buf saved = {0};
    assert_true(hasher_load_sha256(hasher, slice_from(five_gib, sizeof five_gib)));
    hasher_save_sha256(hasher, &saved);
    assert_int_equal(saved.len, sizeof five_gib);
    assert_memory_equal(saved.ptr, five_gib, sizeof five_gib);
    buf_done(&saved);
    hasher_free(hasher);
}

static void names_are_found_in_any_case(void **state) {
    assert_int_equal(digest_by_name(LIT("crc64nvme")), DIGEST_CRC64NVME);
    assert_int_equal(digest_by_name(digest_name(DIGEST_CRC32C)), DIGEST_CRC32C);
    assert_int_equal(digest_by_name(LIT("CRC")), DIGEST_NONE);
    assert_int_equal(digest_by_name(LIT("")), DIGEST_NONE);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(digests_have_the_published_check_values),
        cmocka_unit_test(a_hasher_goes_on_after_a_result),
        cmocka_unit_test(crcs_combine_at_any_cut),
        cmocka_unit_test(a_sha256_resumes_from_its_saved_state),
        cmocka_unit_test(a_saved_state_keeps_a_length_above_32_bits),
        cmocka_unit_test(names_are_found_in_any_case),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
