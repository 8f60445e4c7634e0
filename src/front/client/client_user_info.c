/* Says who a client is: to other parts of the server, and to itself ($SYS.REQ.USER.INFO). */
#include "auth/callout.h"
#include "auth/jwt_user.h"
#include "auth/user_author.h"
#include "front/client/client_private.h"
#include "proto/conf_password.h"
#include "proto/json_members.h"

void client_write_server(const Clients *clients, unsigned flags, uint64_t sequence, Buf *out) {
    const ClientOptions *options = clients->options;

    buf_append_char(out, '{');
    json_add_text(out, "name", options->server_name);
    json_add_text(out, "host", options->host);
    json_add_text(out, "id", options->server_id);
    json_add_text_unless_empty(out, "cluster", options->cluster);
    json_add_text_unless_empty(out, "domain", options->domain);
    json_add_text(out, "ver", options->version);
    if (options->tag_count)
        json_add_list(out, "tags", options->tags, options->tag_count);
    if (options->metadata_count)
        json_add_map(out, "metadata", options->metadata, options->metadata_count);
    json_add_name(out, "feature_flags");
    buf_append(out, options->feature_flags);
    json_add_bool(out, "jetstream", options->jetstream);
    json_add_u64(out, "flags", flags);
    json_add_u64(out, "seq", sequence);
    json_add_time(out, "time", clock_wall_ns());
    buf_append_char(out, '}');
}

static void append_rules(Buf *out, const char *name, const SubjectRules *rules) {
    json_add_name(out, name);
    buf_append_char(out, '{');
    if (rules->allow_count)
        json_add_list(out, "allow", rules->allow, rules->allow_count);
    if (rules->deny_count)
        json_add_list(out, "deny", rules->deny, rules->deny_count);
    buf_append_char(out, '}');
}

/* What keeps a user from hearing the callout is the server's rule, and not shown as the user's. */
static void append_permissions(Buf *out, const AuthUser *user) {
    const PermissionsOptions *options = permissions_options(user->permissions);
    SubjectRules subscribe = options->subscribe;
    if (user->token && user->token->is_beside_callout)
        subscribe.deny_count -= CALLOUT_DEAF_DENIALS;
    buf_append_lit(out, ",\"permissions\":{");
    append_rules(out, "publish", &options->publish);
    append_rules(out, "subscribe", &subscribe);
    if (options->has_responses) {
        json_add_name(out, "responses");
        buf_append_lit(out, "{\"max\":");
        buf_append_i64(out, options->responses_max);
        buf_append_lit(out, ",\"ttl\":");
        buf_append_i64(out, options->responses_expire_ns);
        buf_append_char(out, '}');
    }
    buf_append_char(out, '}');
}

void client_identify(Port *port, Buf *out) {
    const Client *client = CONTAINER_OF(port, Client, port);

    buf_append_char(out, '{');
    json_add_time(out, "start", client->start_wall_ns);
    json_add_text_unless_empty(out, "host", client_ip(client));
    json_add_u64(out, "id", client->cid);
    json_add_text(out, "acc", account_name(client->account));
    json_add_text_unless_empty(out, "user", client_user_name(client));
    json_add_text_unless_empty(out, "name", client_name(client));
    json_add_text_unless_empty(out, "lang", client_lang(client));
    json_add_text_unless_empty(out, "ver", client_version(client));
    if (client->rtt_ns)
        json_add_u64(out, "rtt", client->rtt_ns);
    json_add_text(out, "server", client->clients->options->server_name);
    json_add_text_unless_empty(out, "cluster", client->clients->options->cluster);
    if (client->user && client->user->token) {
        const UserClaims *claims = &client->user->token->claims;
        json_add_text(out, "issuer_key", claims->jwt.issuer);
        json_add_text_unless_empty(out, "name_tag", claims->jwt.name);
        if (claims->tags.count)
            json_add_list(out, "tags", claims->tags.at, claims->tags.count);
    }
    buf_printf(out, ",\"kind\":\"Client\",\"client_type\":\"%s\"}", client_type(client));
}

Author client_author(Port *port) {
    const Client *client = CONTAINER_OF(port, Client, port);
    return client->user ? auth_user_author(client->user) : *client->last_author;
}

uint64_t client_rtt_ns(Port *port) {
    return CONTAINER_OF(port, Client, port)->rtt_ns;
}

/* Whoever reads a bearer token can log in with it. */
Slice client_jwt(Port *port) {
    const JwtUser *user = CONTAINER_OF(port, Client, port)->user->token;
    return user && !user->is_vouched && !user->claims.grant.is_bearer ? user->text : (Slice){0};
}

static uint64_t left_ns(const JwtUser *user) {
    int64_t left = user->until_s * NS_PER_S - clock_wall_ns();
    return left > 0 ? (uint64_t)left : 0;
}

void client_answer_user_info(Client *client, Slice reply) {
    const JwtUser *token = client->user->token;
    Buf body = {0};
    Slice account = account_name(client->account);

    buf_append_lit(&body, "{\"server\":");
    client_write_server(client->clients, client->clients->options->jetstream ? 3 : 0,
                        ++client->clients->service_sequence, &body);
    buf_append_lit(&body, ",\"data\":{");
    json_add_text(&body, "user", client_user_name(client));
    json_add_text(&body, "account", account);
    json_add_text(&body, "account_name", token ? token->account_name : account);
    if (token && !token->is_vouched)
        json_add_text_unless_empty(&body, "user_name", token->claims.jwt.name);
    if (client->user->permissions)
        append_permissions(&body, client->user);
    json_add_true_if(&body, "hw_password_is_hashed",
                     conf_password_kind(client->user->password) == PASSWORD_BCRYPT);
    if (token && token->until_s)
        json_add_u64(&body, "expires", left_ns(token));
    buf_append_lit(&body, "}}");

    Message message = {.subject = reply, .payload = buf_slice(&body)};
    (void)bus_publish(client->account, reply, &message, NULL);
    buf_done(&body);
}
