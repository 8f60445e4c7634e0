#include "auth/jwt_user.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "auth/token_rig.h"
#include "io/clock.h"
#include "proto/base64.h"

#define NONCE LIT("abcdefghijklmno")

typedef struct World {
    Arena *arena;
    RigKey operators, stranger, account, signer, scoped, user;
} World;

static World world_new(void) {
    return (World){.arena = arena_new(),
                   .operators = rig_key(NKEY_OPERATOR, 1),
                   .stranger = rig_key(NKEY_OPERATOR, 2),
                   .account = rig_key(NKEY_ACCOUNT, 1),
                   .signer = rig_key(NKEY_ACCOUNT, 2),
                   .scoped = rig_key(NKEY_ACCOUNT, 3),
                   .user = rig_key(NKEY_USER, 1)};
}

static Trust *trust_in(World *world, const RigKey *operators, const char *more, const char *nats) {
    Buf text = {0};
    AccountJwt *token;
    buf_printf(&text,
               "%s%s\"signing_keys\":[\"%s\",{\"kind\":\"user_scope\",\"key\":\"%s\",\"template\":"
               "{\"pub\":{\"allow\":[\"{{name()}}.>\"]},\"subs\":3,\"payload\":-1}}]",
               nats, nats[0] ? "," : "", world->signer.text, world->scoped.text);
    Slice jwt =
        rig_token(world->arena, operators, world->account.text, "account", more, buf_text(&text));
    assert_int_equal(account_jwt_read(jwt, NULL, &token), OK);
    Slice issuer = slice_of_text(world->operators.text);
    AccountJwt *accounts[] = {NULL, NULL, token};
    const TrustOptions options = {
        .issuers = &issuer, .issuer_count = 1, .accounts = accounts, .account_count = 3};
    Trust *trust = trust_new(&options);
    account_jwt_unref(token);
    buf_done(&text);
    return trust;
}

static Status come(World *world, Trust *trust, const RigKey *issuer, const char *more,
                   const char *nats, const TokenClaim *how, JwtUser **out_user) {
    uint8_t signature[NKEY_SIGNATURE_BYTES];
    Buf text = {0}, why = {0};
    Slice account = {0};
    TokenClaim claim = *how;
    claim.token = rig_token(world->arena, issuer, world->user.text, "user", more, nats);
    assert_int_equal(nkey_sign(world->user.seed, NONCE, signature), OK);
    base64_write_url(&text, slice_from(signature, sizeof signature));
    claim.signature = buf_slice(&text);
    if (!claim.nonce.len)
        claim.nonce = NONCE;
    if (!claim.now_s)
        claim.now_s = 2000;
    claim.address = LIT("10.1.1.1");
    claim.way = claim.way ? claim.way : AUTH_STANDARD;
    *out_user = NULL;
    Status status = jwt_user_new(trust, &claim, world->arena, &why, &account, out_user);
    assert_true(status == OK || why.len > 0);
    buf_done(&text);
    buf_done(&why);
    return status;
}

#define CONN "\"limits\":{\"conn\":-1,\"subs\":-1,\"payload\":-1}"

static void a_chain_of_signatures_lets_in(void **state) {
    World world = world_new();
    Buf by_signer = {0};
    JwtUser *user;
    const TokenClaim plain = {0}, other_nonce = {.nonce = LIT("x")};
    buf_printf(&by_signer, "\"issuer_account\":\"%s\"", world.account.text);
    Trust *trust = trust_in(&world, &world.operators, "", CONN);

    assert_int_equal(come(&world, trust, &world.account, "", "\"payload\":5", &plain, &user), OK);
    assert_int_equal(user->user.account, 2);
    assert_int_equal(user->payload_max, 5);
    assert_int_equal(user->until_s, 0);
    jwt_user_free(user);
    assert_int_equal(come(&world, trust, &world.signer, "", buf_text(&by_signer), &plain, &user),
                     OK);
    jwt_user_free(user);
    assert_int_equal(come(&world, trust, &world.signer, "", "", &plain, &user), ERR_NOT_FOUND);
    assert_int_equal(come(&world, trust, &world.account, "", "", &other_nonce, &user), ERR_DENIED);
    assert_int_equal(
        come(&world, trust, &world.account, "", "\"bearer_token\":true", &other_nonce, &user), OK);
    jwt_user_free(user);
    trust_unref(trust);

    trust = trust_in(&world, &world.stranger, "", CONN);
    assert_int_equal(come(&world, trust, &world.account, "", "", &plain, &user), ERR_DENIED);
    trust_unref(trust);
    buf_done(&by_signer);
    arena_free(world.arena);
}

static void a_scope_gives_all_rights_there_are(void **state) {
    World world = world_new();
    Buf claims = {0};
    JwtUser *user;
    const TokenClaim plain = {0};
    buf_printf(&claims, "\"issuer_account\":\"%s\"", world.account.text);
    Trust *trust = trust_in(&world, &world.operators, "", CONN);
    assert_int_equal(come(&world, trust, &world.scoped, "", buf_text(&claims), &plain, &user), OK);
    assert_int_equal(user->subs_max, 3);
    assert_true(permissions_may_publish(user->user.permissions, LIT("user-name.a")));
    assert_false(permissions_may_publish(user->user.permissions, LIT("b")));
    jwt_user_free(user);
    static const char *const own[] = {",\"subs\":-1", ",\"proxy_required\":true"};
    for (size_t i = 0; i < sizeof own / sizeof own[0]; i++) {
        size_t len = claims.len;
        buf_append(&claims, slice_of_text(own[i]));
        assert_int_equal(come(&world, trust, &world.scoped, "", buf_text(&claims), &plain, &user),
                         ERR_DENIED);
        claims.len = len;
    }
    trust_unref(trust);
    buf_done(&claims);
    arena_free(world.arena);
}

static void limits_of_time_address_and_way_hold(void **state) {
    static const struct {
        const char *account_more, *account, *more, *user;
        Status want;
        int64_t until_s;
        bool is_again; /* a connection that was let in before */
    } cases[] = {
        {"", CONN, "\"exp\":3000,", "", OK, 3000, false},
        {"", CONN, "\"exp\":2000,", "", OK, 2000, false},
        {"", CONN, "\"exp\":1999,", "", ERR_DENIED, 0, false},
        {"", CONN, "\"nbf\":2001,", "", ERR_DENIED, 0, false},
        {"\"exp\":2500,", CONN, "\"exp\":3000,", "", OK, 2500, false},
        {"\"exp\":2000,", CONN, "", "", ERR_NOT_FOUND, 0, false},
        {"", CONN ",\"revocations\":{\"*\":1000}", "", "", ERR_CLOSED, 0, false},
        {"", CONN ",\"revocations\":{\"*\":999}", "", "", OK, 0, false},
        {"", "\"limits\":{\"conn\":-1,\"disallow_bearer\":true}", "", "\"bearer_token\":true",
         ERR_DENIED, 0, false},
        {"", CONN, "", "\"src\":[\"10.0.0.0/8\"]", OK, 0, false},
        {"", CONN, "", "\"src\":\"11.0.0.0/8, 12.0.0.0/8\"", ERR_DENIED, 0, false},
        {"", CONN, "", "\"src\":\"11.0.0.0/8\"", OK, 0, true},
        {"", CONN, "", "\"allowed_connection_types\":[\"WEBSOCKET\"]", ERR_DENIED, 0, false},
        {"", CONN, "", "\"allowed_connection_types\":[\"OTHER\"]", ERR_DENIED, 0, false},
        {"", CONN, "",
         "\"times_location\":\"UTC\",\"times\":[{\"start\":\"00:00:00\",\"end\":"
         "\"01:00:00\"}]",
         OK, 3600, false},
        {"", CONN, "",
         "\"times_location\":\"UTC\",\"times\":[{\"start\":\"01:00:00\",\"end\":"
         "\"02:00:00\"}]",
         ERR_DENIED, 0, false},
    };
    const JwtUser before = {0};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        World world = world_new();
        JwtUser *user;
        const TokenClaim claim = {.before = cases[i].is_again ? &before : NULL};
        Trust *trust = trust_in(&world, &world.operators, cases[i].account_more, cases[i].account);
        assert_int_equal(
            come(&world, trust, &world.account, cases[i].more, cases[i].user, &claim, &user),
            cases[i].want);
        if (user)
            assert_int_equal(user->until_s, cases[i].until_s);
        jwt_user_free(user);
        trust_unref(trust);
        arena_free(world.arena);
    }
}

static void hours_end_on_time_and_an_expiry_within_its_second(void **state) {
    const int64_t before_ns = clock_wall_ns();
    JwtUser ending = {.until_s = before_ns / NS_PER_S + 3000};
    assert_int_equal(jwt_user_wait_ns(&ending) % NS_PER_S, 0);
    ending.hours_end_s = ending.until_s;
    const int64_t from_ns = ending.until_s * NS_PER_S - (int64_t)jwt_user_wait_ns(&ending);
    assert_in_range(from_ns, before_ns, clock_wall_ns());
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hours_end_on_time_and_an_expiry_within_its_second),
        cmocka_unit_test(a_chain_of_signatures_lets_in),
        cmocka_unit_test(a_scope_gives_all_rights_there_are),
        cmocka_unit_test(limits_of_time_address_and_way_hold),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
