#include "auth/callout.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "auth/token_rig.h"
#include "proto/sealed_box.h"

typedef struct World {
    Arena *arena;
    ServerKeys keys;
    RigKey issuer, signer, stranger;
    CalloutOptions callout;
    CalloutAsk ask;
    char user[NKEY_TEXT_LEN + 1];
} World;

static void world_init(World *world) {
    *world = (World){.arena = arena_new(),
                     .issuer = rig_key(NKEY_ACCOUNT, 1),
                     .signer = rig_key(NKEY_ACCOUNT, 2),
                     .stranger = rig_key(NKEY_ACCOUNT, 3)};
    assert_int_equal(server_keys_new(&world->keys), OK);
    world->callout.issuer = slice_of_text(world->issuer.text);
    world->ask = (CalloutAsk){.keys = &world->keys,
                              .claim = {.user = LIT("joe"), .password = LIT("secret")},
                              .user_seed = {5}};
}

static void the_program_hears_what_was_shown(void **state) {
    World world;
    Buf request = {0};
    Jwt jwt;
    world_init(&world);
    assert_int_equal(callout_write(&world.callout, &world.ask, world.arena, &request, world.user),
                     OK);
    assert_int_equal(jwt_read(buf_slice(&request), world.arena, NULL, &jwt), OK);
    assert_true(slice_equal(jwt.issuer, slice_of_text(world.keys.id)));
    assert_true(slice_find_slice(jwt.nats, LIT("\"pass\":\"secret\"")) < jwt.nats.len);
    assert_true(slice_find_slice(jwt.nats, slice_of_text(world.user)) < jwt.nats.len);
    buf_done(&request);
    arena_free(world.arena);
}

static void a_sealed_request_is_for_its_reader_alone(void **state) {
    const uint8_t secret[NKEY_BYTES] = {8};
    uint8_t key[NKEY_BYTES], from[NKEY_BYTES];
    char xkey[NKEY_TEXT_LEN + 1];
    World world;
    Buf request = {0}, opened = {0};
    Jwt jwt;
    world_init(&world);
    sealed_box_public(secret, key);
    nkey_write_public(NKEY_CURVE, key, xkey);
    world.callout.xkey = slice_of_text(xkey);
    assert_int_equal(callout_write(&world.callout, &world.ask, world.arena, &request, world.user),
                     OK);
    assert_int_equal(slice_find_slice(buf_slice(&request), LIT("eyJ")), request.len);
    assert_int_equal(nkey_parse_public(slice_of_text(world.keys.curve_id), NKEY_CURVE, from), OK);
    assert_int_equal(sealed_box_read(&opened, buf_slice(&request), from, secret), OK);
    assert_int_equal(jwt_read(buf_slice(&opened), world.arena, NULL, &jwt), OK);
    buf_done(&request);
    buf_done(&opened);
    arena_free(world.arena);
}

static Status read(World *world, const RigKey *signer, const char *about, const char *audience,
                   const char *nats) {
    Buf more = {0}, why = {0};
    Slice token = {0};
    buf_printf(&more, "\"aud\":\"%s\",", audience);
    Slice answer =
        rig_token(world->arena, signer, about, "authorization_response", buf_text(&more), nats);
    Status status = callout_read(&world->callout, &world->keys, answer, slice_of_text(world->user),
                                 world->arena, &why, &token);
    assert_true(status == OK ? token.len > 0 : why.len > 0);
    buf_done(&more);
    buf_done(&why);
    return status;
}

static void only_its_own_answer_to_this_question_counts(void **state) {
    World world;
    Buf request = {0};
    Slice signers[1];
    world_init(&world);
    assert_int_equal(callout_write(&world.callout, &world.ask, world.arena, &request, world.user),
                     OK);
    const char *id = world.keys.id, *user = world.user, *good = "\"jwt\":\"x\"";
    assert_int_equal(read(&world, &world.issuer, user, id, good), OK);
    assert_int_equal(read(&world, &world.stranger, user, id, good), ERR_DENIED);
    assert_int_equal(read(&world, &world.issuer, world.signer.text, id, good), ERR_DENIED);
    assert_int_equal(read(&world, &world.issuer, user, "other", good), ERR_DENIED);
    assert_int_equal(read(&world, &world.issuer, user, id, "\"error\":\"no\""), ERR_DENIED);
    assert_int_equal(read(&world, &world.issuer, user, id, ""), ERR_DENIED);
    assert_int_equal(read(&world, &world.signer, user, id, good), ERR_DENIED);
    signers[0] = slice_of_text(world.signer.text);
    world.callout.signing_keys = (ClaimList){signers, 1};
    assert_int_equal(read(&world, &world.signer, user, id, good), OK);
    buf_done(&request);
    arena_free(world.arena);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_program_hears_what_was_shown),
        cmocka_unit_test(a_sealed_request_is_for_its_reader_alone),
        cmocka_unit_test(only_its_own_answer_to_this_question_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
