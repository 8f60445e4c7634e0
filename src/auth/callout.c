#include "auth/callout.h"

#include "io/clock.h"
#include "io/process.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/sealed_box.h"
#include "tls/tls_codec.h"

Status server_keys_new(ServerKeys *out) {
    uint8_t key[NKEY_BYTES];
    process_random(out->seed, sizeof out->seed);
    process_random(out->curve_secret, sizeof out->curve_secret);
    sealed_box_public(out->curve_secret, key);
    nkey_write_public(NKEY_CURVE, key, out->curve_id);
    return nkey_public_of_seed(NKEY_SERVER, out->seed, out->id);
}

bool callout_spares(const CalloutOptions *callout, Slice user) {
    return user.len > 0 && claim_list_has(&callout->users, user); /* a token has no user */
}

/* Whether it answers with that key. */
static bool callout_may_sign(const CalloutOptions *callout, Slice key) {
    return slice_equal(callout->issuer, key) || claim_list_has(&callout->signing_keys, key);
}

bool callout_may_assign(const CalloutOptions *callout, Slice account) {
    return claim_list_has(&callout->allowed_accounts, account) ||
           claim_list_has(&callout->allowed_accounts, LIT("*"));
}

static void add_denial(Arena *arena, SubjectRules *rules, Slice subject) {
    Slice *deny = arena_alloc(arena, (rules->deny_count + 1) * sizeof *deny);
    if (rules->deny_count)
        memcpy(deny, rules->deny, rules->deny_count * sizeof *deny);
    deny[rules->deny_count++] = subject;
    rules->deny = deny;
}

void callout_guard(Permissions **permissions, bool is_deaf) {
    Permissions *before = *permissions;
    PermissionsOptions options =
        before ? *permissions_options(before) : (PermissionsOptions){.is_set = true};
    Arena *arena = arena_new_small();
    add_denial(arena, &options.publish, LIT("$SYS.REQ.USER.AUTH"));
    if (is_deaf) {
        add_denial(arena, &options.subscribe, LIT("$SYS.REQ.USER.AUTH"));
        add_denial(arena, &options.subscribe, LIT("$SYS._INBOX.>")); /* the answers */
    }
    Status status = permissions_new(&options, NULL, permissions);
    ASSERT(status == OK); /* the others were good before */
    permissions_free(before);
    arena_free(arena);
}

/* ---- the request ---- */

static void write_server(const CalloutAsk *ask, bool is_sealed, Buf *out) {
    json_add_name(out, "server_id");
    buf_append_char(out, '{');
    json_add_text(out, "name", ask->server_name);
    json_add_text(out, "host", ask->server_host);
    json_add_text(out, "id", slice_of_text(ask->keys->id));
    json_add_text_unless_empty(out, "version", ask->server_version);
    json_add_text_unless_empty(out, "cluster", ask->server_cluster);
    if (ask->server_tag_count)
        json_add_list(out, "tags", ask->server_tags, ask->server_tag_count);
    if (is_sealed)
        json_add_text(out, "xkey", slice_of_text(ask->keys->curve_id));
    buf_append_char(out, '}');
}

Slice callout_claimed_name(const AuthClaim *claim, Slice subject) {
    if (claim->key.len || claim->user.len)
        return claim->key.len ? claim->key : claim->user;
    return subject.len || claim->token.len == 0 ? subject : LIT("[REDACTED]");
}

static void write_client(const CalloutAsk *ask, Arena *arena, Buf *out) {
    const AuthClaim *claim = &ask->claim;
    const bool is_leafnode = claim->way & (AUTH_LEAFNODE | AUTH_LEAFNODE_WEBSOCKET);
    UserClaims token = {0};
    if (ask->has_verified_jwt &&
        claims_read_user(slice_trim(claim->user_jwt), arena, NULL, &token) != OK)
        token = (UserClaims){0};
    json_add_name(out, "client_info");
    buf_append_char(out, '{');
    json_add_text_unless_empty(out, "host", claim->address);
    json_add_u64(out, "id", ask->connection);
    json_add_text_unless_empty(out, "user", callout_claimed_name(claim, token.jwt.subject));
    json_add_text_unless_empty(out, "name", ask->name);
    if (token.tags.count)
        json_add_list(out, "tags", token.tags.at, token.tags.count);
    json_add_text_unless_empty(out, "name_tag", token.jwt.name);
    json_add_text(out, "kind", is_leafnode ? LIT("Leafnode") : LIT("Client"));
    if (claim->way & (AUTH_MQTT | AUTH_MQTT_WEBSOCKET))
        json_add_text(out, "type", LIT("mqtt"));
    else if (claim->way & AUTH_REDIS)
        json_add_text(out, "type", LIT("redis"));
    else if (!is_leafnode)
        json_add_text(out, "type", claim->way == AUTH_WEBSOCKET ? LIT("websocket") : LIT("nats"));
    json_add_text_unless_empty(out, "mqtt_id", ask->mqtt_id);
    if (claim->signature.len)
        json_add_text_unless_empty(out, "nonce", claim->nonce);
    buf_append_char(out, '}');
}

static void write_connect(const CalloutAsk *ask, Buf *out) {
    json_add_name(out, "connect_opts");
    buf_append_char(out, '{');
    json_add_text_unless_empty(out, "jwt", ask->claim.user_jwt);
    json_add_text_unless_empty(out, "nkey", ask->claim.key);
    json_add_text_unless_empty(out, "sig", ask->claim.signature);
    json_add_text_unless_empty(out, "auth_token", ask->claim.token);
    json_add_text_unless_empty(out, "user", ask->claim.user);
    json_add_text_unless_empty(out, "pass", ask->claim.password);
    json_add_text_unless_empty(out, "name", ask->name);
    json_add_text_unless_empty(out, "lang", ask->lang);
    json_add_text_unless_empty(out, "version", ask->version);
    json_add_name(out, "protocol");
    buf_append_i64(out, ask->protocol);
    buf_append_char(out, '}');
}

static void write_tls(const ConnCodec *codec, Arena *arena, Buf *out) {
    TlsSession session;
    Slice *chain = NULL;
    if (!tls_session(codec, &session))
        return;
    json_add_name(out, "client_tls");
    buf_append_char(out, '{');
    json_add_text(out, "version", slice_of_text(session.version));
    json_add_text(out, "cipher", slice_of_text(session.cipher_suite));
    size_t count = tls_verified_chain(codec, arena, &chain);
    for (size_t i = 0; i < count; i++) {
        buf_append(out, i ? LIT(",") : LIT(",\"verified_chains\":[["));
        json_write_string(out, chain[i]);
    }
    buf_append(out, count ? LIT("]]}") : LIT("}"));
}

static void write_claims(const CalloutOptions *callout, const CalloutAsk *ask, Arena *arena,
                         const char *user_key, Buf *out) {
    buf_append_char(out, '{');
    json_add_text(out, "aud", LIT("nats-authorization-request"));
    json_add_u64(out, "exp", (uint64_t)ask->expires_s);
    json_add_text(out, "jti", ask->id);
    json_add_u64(out, "iat", (uint64_t)ask->now_s);
    json_add_text(out, "iss", slice_of_text(ask->keys->id));
    json_add_text(out, "sub", callout->issuer);
    buf_append_lit(out, ",\"nats\":{");
    write_server(ask, callout->xkey.len > 0, out);
    json_add_text(out, "user_nkey", slice_of_text(user_key));
    write_client(ask, arena, out);
    write_connect(ask, out);
    write_tls(ask->codec, arena, out);
    buf_append_lit(out, ",\"type\":\"authorization_request\",\"version\":2}}");
}

Status callout_write(const CalloutOptions *callout, const CalloutAsk *ask, Arena *arena, Buf *out,
                     char out_user_key[NKEY_TEXT_LEN + 1]) {
    uint8_t to[NKEY_BYTES];
    Buf claims = {0}, token = {0};
    Status status = nkey_public_of_seed(NKEY_USER, ask->user_seed, out_user_key);
    if (status == OK) {
        write_claims(callout, ask, arena, out_user_key, &claims);
        status = jwt_write(&token, buf_slice(&claims), ask->keys->seed);
    }
    if (status == OK && callout->xkey.len == 0)
        buf_append(out, buf_slice(&token));
    else if (status == OK)
        status = nkey_parse_public(callout->xkey, NKEY_CURVE, to);
    if (status == OK && callout->xkey.len > 0)
        status = sealed_box_write(out, buf_slice(&token), ask->nonce_of_box, to,
                                  ask->keys->curve_secret);
    if (claims.len)
        explicit_bzero(claims.ptr, claims.len); /* passwords */
    buf_done(&claims);
    buf_done(&token);
    return status;
}

/* ---- the answer ---- */

typedef struct Answer {
    Slice jwt, error;
} Answer;
static const JsonField answer_fields[] = {
    JSON_ROW(Answer, jwt, "jwt", JSON_STRING),
    JSON_ROW(Answer, error, "error", JSON_STRING),
};
static const JsonSchema answer_schema = JSON_SCHEMA("AuthorizationResponse", answer_fields);

static Status deny(Buf *why, const char *text) {
    buf_printf(why, "%s", text);
    return ERR_DENIED;
}

/* What is not sealed begins like a token. */
static Status open_answer(const CalloutOptions *callout, const ServerKeys *keys, Slice answer,
                          Arena *arena, Buf *why, Slice *out) {
    uint8_t from[NKEY_BYTES];
    Buf plain = {0};
    if (slice_starts_with(answer, LIT("eyJ"))) {
        *out = answer;
        return OK;
    }
    if (callout->xkey.len == 0)
        return deny(why, "Expected 3 chunks");
    Status status = nkey_parse_public(callout->xkey, NKEY_CURVE, from);
    if (status == OK)
        status = sealed_box_read(&plain, answer, from, keys->curve_secret);
    *out = arena_copy(arena, buf_slice(&plain));
    buf_done(&plain);
    return status == OK ? OK : deny(why, "Error decrypting the auth callout response");
}

Status callout_read(const CalloutOptions *callout, const ServerKeys *keys, Slice answer,
                    Slice user_key, Arena *arena, Buf *out_why, Slice *out_token) {
    Jwt jwt = {0};
    Answer said = {0};
    Slice token = {0};
    Status status = open_answer(callout, keys, answer, arena, out_why, &token);
    if (status == OK)
        status = jwt_read(token, arena, out_why, &jwt);
    if (status != OK)
        return status;
    if (!slice_equal(jwt.type, LIT("authorization_response")) ||
        json_read(jwt.nats, &answer_schema, JSON_LOOSE, arena, &said, NULL) != OK)
        return deny(out_why, "it is no auth callout response");
    if (!callout_may_sign(callout, jwt.issuer))
        return deny(out_why, "Auth callout violation: response has an unexpected issuer");
    if (!slice_equal(jwt.subject, user_key))
        return deny(out_why, "Auth callout violation: auth callout response is not for expected "
                             "user");
    if (!slice_equal(jwt.audience, slice_of_text(keys->id)))
        return deny(out_why, "Auth callout violation: auth callout response is not for server");
    if (jwt.expires_s && jwt.expires_s < clock_wall_ns() / NS_PER_S)
        return deny(out_why, "Authorization response had validation errors: claim is expired");
    if (jwt.not_before_s > clock_wall_ns() / NS_PER_S)
        return deny(out_why,
                    "Authorization response had validation errors: claim is not yet valid");
    if (said.error.len || said.jwt.len == 0) {
        buf_printf(out_why, "Auth callout service returned an error: %.*s",
                   SLICE_ARG(slice_first(said.error, 256)));
        return ERR_DENIED;
    }
    *out_token = said.jwt;
    return OK;
}
