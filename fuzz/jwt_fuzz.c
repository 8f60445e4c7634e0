/* Any bytes as a token; and any bytes as the claims of one whose signature is good, which all who
 * read tokens must refuse or take without harm. */
#include <assert.h>
#include <stddef.h>

#include "auth/claims.h"
#include "auth/template.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_signed(Slice claims, Arena *arena) {
    static const uint8_t seed[NKEY_BYTES] = {1};
    char issuer[NKEY_TEXT_LEN + 1], subject[NKEY_TEXT_LEN + 1];
    Buf text = {0}, token = {0}, why = {0};
    UserClaims user = {0};
    AccountClaims account = {0};
    OperatorClaims operators = {0};
    PermissionsOptions filled;

    static const struct {
        const char *type;
        NkeyKind issuer, subject;
    } kinds[] = {{"user", NKEY_ACCOUNT, NKEY_USER},
                 {"account", NKEY_OPERATOR, NKEY_ACCOUNT},
                 {"operator", NKEY_OPERATOR, NKEY_OPERATOR}};
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        Status status = nkey_public_of_seed(kinds[i].issuer, seed, issuer);
        assert(status == OK);
        status = nkey_public_of_seed(kinds[i].subject, seed, subject);
        assert(status == OK);
        buf_clear(&text);
        buf_clear(&token);
        buf_printf(&text, "{\"iss\":\"%s\",\"sub\":\"%s\",\"nats\":{\"version\":2,\"type\":\"%s\",",
                   issuer, subject, kinds[i].type);
        buf_append(&text, claims);
        buf_append_lit(&text, "}}");
        status = jwt_write(&token, buf_slice(&text), seed);
        assert(status == OK);
        (void)(claims_read_user(buf_slice(&token), arena, &why, &user) == OK);
        if (claims_read_account(buf_slice(&token), arena, &why, &account) == OK)
            for (size_t k = 0; k < account.key_count; k++)
                (void)(template_fill(&account.keys[k].scope.permissions, &user, &account, arena,
                                     &why, &filled) == OK);
        (void)(claims_read_operator(buf_slice(&token), arena, &why, &operators) == OK);
    }
    buf_done(&text);
    buf_done(&token);
    buf_done(&why);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    Arena *arena = arena_new();
    Buf why = {0};
    Jwt jwt;
    Status status = jwt_read(slice_from(data, size), arena, &why, &jwt);
    assert(status == OK || why.len > 0);
    read_signed(slice_from(data, size), arena);
    buf_done(&why);
    arena_free(arena);
    return 0;
}
