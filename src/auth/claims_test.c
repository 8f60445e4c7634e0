#include "auth/claims.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "auth/auth.h"
#include "auth/token_rig.h"

static void a_user_is_read(void **state) {
    const RigKey account = rig_key(NKEY_ACCOUNT, 1), user = rig_key(NKEY_USER, 1);
    Arena *arena = arena_new();
    UserClaims claims;
    Slice token = rig_token(
        arena, &account, user.text, "user", "\"exp\":9,",
        "\"subs\":-1,\"payload\":500,\"pub\":{\"allow\":[\"a.>\"]},\"sub\":{\"deny\":[\"b q\"]},"
        "\"resp\":{\"max\":2,\"ttl\":5},\"src\":[\"10.0.0.0/8\",\"fd00::/8\"],\"tags\":[\"x:y\"],"
        "\"times\":[{\"start\":\"08:00:00\",\"end\":\"17:30:01\"}],\"bearer_token\":true,"
        "\"allowed_connection_types\":[\"websocket\"]");
    assert_int_equal(claims_read_user(token, arena, NULL, &claims), OK);
    const UserGrant *grant = &claims.grant;
    assert_int_equal(claims.jwt.expires_s, 9);
    assert_int_equal(grant->limits.payload, 500);
    assert_true(grant->permissions.is_set && grant->permissions.publish.has_allow);
    assert_int_equal(grant->permissions.subscribe.deny_count, 1);
    assert_int_equal(grant->permissions.responses_max, 2);
    assert_int_equal(grant->sources.count, 2);
    assert_int_equal(grant->hours[0].end_s, 17 * 3600 + 30 * 60 + 1);
    assert_true(grant->is_bearer);
    assert_true(grant->connections & AUTH_WEBSOCKET);
    assert_false(grant->connections & AUTH_STANDARD);
    arena_free(arena);
}

static void an_account_is_read(void **state) {
    const RigKey operators = rig_key(NKEY_OPERATOR, 1), account = rig_key(NKEY_ACCOUNT, 1);
    const RigKey plain = rig_key(NKEY_ACCOUNT, 2), scoped = rig_key(NKEY_ACCOUNT, 3);
    Arena *arena = arena_new();
    Buf nats = {0};
    AccountClaims claims;
    buf_printf(&nats,
               "\"limits\":{\"conn\":5,\"leaf\":-1,\"exports\":1,\"disk_storage\":7,"
               "\"tiered_limits\":{\"R3\":{\"disk_storage\":9},\"R1\":{\"disk_storage\":8}}},"
               "\"signing_keys\":[\"%s\",{\"kind\":\"user_scope\",\"key\":\"%s\",\"role\":\"r\","
               "\"template\":{\"pub\":{\"allow\":[\"{{name()}}.>\"]},\"subs\":-1}}],"
               "\"revocations\":{\"*\":5},\"mappings\":{\"a\":[{\"subject\":\"b\",\"weight\":40}]},"
               "\"imports\":[],\"exports\":[{\"subject\":\"x\",\"type\":\"stream\"}]",
               plain.text, scoped.text);
    Slice token = rig_token(arena, &operators, account.text, "account", "", buf_text(&nats));
    assert_int_equal(claims_read_account(token, arena, NULL, &claims), OK);
    assert_int_equal(claims.connections, 5);
    assert_int_equal(claims.tier_set, 5);
    assert_int_equal(claims.tiers[0].disk, 8);
    assert_int_equal(claims.tiers[2].disk, 9);
    assert_int_equal(claims.key_count, 2);
    assert_false(claims.keys[0].has_scope);
    assert_true(claims.keys[1].has_scope);
    assert_int_equal(claims.revocations[0].until_s, 5);
    assert_int_equal(claims.mappings[0].dests[0].weight_percent, 40);
    assert_int_equal(claims.imports.count, 0);
    assert_int_equal(claims.exports.count, 1);
    buf_done(&nats);
    arena_free(arena);
}

static void wrong_claims_are_refused_with_a_reason(void **state) {
    static const char *const accounts[] = {
        "\"limits\":5",
        "\"limits\":{\"conn\":\"many\"}",
        "\"limits\":{\"conn\":99999999999999999999}",
        "\"signing_keys\":{}",
        "\"signing_keys\":[\"A\"]",
        "\"signing_keys\":[7]",
        "\"revocations\":[]",
        "\"revocations\":{\"*\":\"now\"}",
        "\"mappings\":{\"a\":5}",
        "\"mappings\":{\"a\":[{\"subject\":\"b\",\"weight\":101}]}",
        "\"default_permissions\":{\"pub\":{\"allow\":[\"a..b\"]}}",
        "\"trace\":{\"dest\":\"a 1 0\\r\\n\\r\\nMSG forged\"}",
        "\"trace\":{\"dest\":\"a.*\"}",
        "\"trace\":{\"dest\":\"a\",\"sampling\":101}",
    };
    static const char *const users[] = {
        "\"src\":5",
        "\"src\":[5]",
        "\"times\":[{\"start\":\"25:00:00\",\"end\":\"01:00:00\"}]",
        "\"times\":[{\"start\":\"8:00\",\"end\":\"9:00\"}]",
        "\"pub\":{\"allow\":\"a\"}",
        "\"pub\":{\"deny\":[\"a..b\"]}",
    };
    const RigKey operators = rig_key(NKEY_OPERATOR, 1), account = rig_key(NKEY_ACCOUNT, 1);
    const RigKey user = rig_key(NKEY_USER, 1);
    Arena *arena = arena_new();
    AccountClaims account_claims;
    UserClaims user_claims;
    for (size_t i = 0; i < sizeof accounts / sizeof accounts[0]; i++) {
        Buf why = {0};
        Slice token = rig_token(arena, &operators, account.text, "account", "", accounts[i]);
        assert_int_equal(claims_read_account(token, arena, &why, &account_claims), ERR_SYNTAX);
        assert_true(why.len > 0);
        buf_done(&why);
    }
    for (size_t i = 0; i < sizeof users / sizeof users[0]; i++) {
        Buf why = {0};
        Slice token = rig_token(arena, &account, user.text, "user", "", users[i]);
        assert_int_equal(claims_read_user(token, arena, &why, &user_claims), ERR_SYNTAX);
        assert_true(why.len > 0);
        buf_done(&why);
    }
    Slice token = rig_token(arena, &account, user.text, "user", "", "");
    assert_int_equal(claims_read_account(token, arena, NULL, &account_claims), ERR_SYNTAX);
    token = rig_token(arena, &account, account.text, "user", "", "");
    assert_int_equal(claims_read_user(token, arena, NULL, &user_claims), ERR_SYNTAX);
    arena_free(arena);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_user_is_read),
        cmocka_unit_test(an_account_is_read),
        cmocka_unit_test(wrong_claims_are_refused_with_a_reason),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
