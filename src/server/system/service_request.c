#include "server/system/service_request.h"

#include "proto/json.h"

/* What a request may say, and the parameters of pages that it stands for. */
typedef struct ServiceBody {
    bool auth, subscriptions, subscriptions_detail, streams, config, direct_consumer, details,
        include_unused, js_enabled, js_enabled_only, js_server_only, js_meta_only, js_settled,
        leaf_remotes_connected, operators_valid, raft, leader_only, stream_leader_only, exact_match;
    int64_t offset, limit, state;
    uint64_t cid;
    Slice sort, user, mqtt_client, acc, account, filter_subject, test, stream, group;
    Slice name, account_name; /* of /gatewayz */
    Slice accounts, consumer; /* true, or something else with other endpoints */
    Slice hw_status;
    /* Servers that others are not asked. */
    Slice server_name, host, cluster, domain, *tags;
    size_t tag_count;
} ServiceBody;

#define BOOL_FIELD(field, name) JSON_ROW(ServiceBody, field, name, JSON_BOOL)
#define TEXT_FIELD(field)       JSON_ROW(ServiceBody, field, #field, JSON_STRING)
static const JsonField body_fields[] = {
    BOOL_FIELD(auth, "auth"),
    BOOL_FIELD(subscriptions, "subscriptions"),
    BOOL_FIELD(subscriptions_detail, "subscriptions_detail"),
    BOOL_FIELD(streams, "streams"),
    BOOL_FIELD(config, "config"),
    BOOL_FIELD(direct_consumer, "direct_consumer"),
    BOOL_FIELD(details, "details"),
    BOOL_FIELD(include_unused, "include_unused"),
    BOOL_FIELD(js_enabled, "js-enabled"),
    BOOL_FIELD(js_enabled_only, "js-enabled-only"),
    BOOL_FIELD(js_server_only, "js-server-only"),
    BOOL_FIELD(js_meta_only, "js-meta-only"),
    BOOL_FIELD(js_settled, "js-settled"),
    BOOL_FIELD(leaf_remotes_connected, "leaf-remotes-connected"),
    BOOL_FIELD(operators_valid, "operators-valid"),
    BOOL_FIELD(raft, "raft"),
    BOOL_FIELD(leader_only, "leader_only"),
    BOOL_FIELD(stream_leader_only, "stream_leader_only"),
    BOOL_FIELD(exact_match, "exact_match"),
    JSON_ROW(ServiceBody, offset, "offset", JSON_INT, .go_type = "int"),
    JSON_ROW(ServiceBody, limit, "limit", JSON_INT, .go_type = "int"),
    JSON_ROW(ServiceBody, state, "state", JSON_INT, .go_type = "int"),
    JSON_ROW(ServiceBody, cid, "cid", JSON_UINT),
    TEXT_FIELD(sort),
    TEXT_FIELD(user),
    TEXT_FIELD(acc),
    TEXT_FIELD(account),
    TEXT_FIELD(mqtt_client),
    TEXT_FIELD(filter_subject),
    TEXT_FIELD(test),
    TEXT_FIELD(stream),
    TEXT_FIELD(group),
    TEXT_FIELD(name),
    TEXT_FIELD(account_name),
    TEXT_FIELD(server_name),
    TEXT_FIELD(host),
    TEXT_FIELD(cluster),
    TEXT_FIELD(domain),
    TEXT_FIELD(hw_status),
    JSON_LIST_ROW(ServiceBody, tags, tag_count, "tags", JSON_STRINGS),
    JSON_ROW(ServiceBody, accounts, "accounts", JSON_RAW),
    JSON_ROW(ServiceBody, consumer, "consumer", JSON_RAW),
};
static const JsonSchema body_schema = JSON_SCHEMA("EventOptions", body_fields);

static void put_text(Buf *query, const char *name, Slice value) {
    static const char digits[] = "0123456789ABCDEF";
    if (value.len == 0)
        return;
    buf_printf(query, "&%s=", name);
    for (size_t i = 0; i < value.len; i++) {
        unsigned char c = (unsigned char)value.ptr[i];
        if ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') {
            buf_append_char(query, (char)c);
        } else {
            buf_append_char(query, '%');
            buf_append_char(query, digits[c >> 4]);
            buf_append_char(query, digits[c & 15]);
        }
    }
}

static void put_bool(Buf *query, const char *name, bool value) {
    if (value)
        buf_printf(query, "&%s=1", name);
}

static void put_int(Buf *query, const char *name, int64_t value) {
    if (value)
        buf_printf(query, "&%s=%lld", name, (long long)value);
}

static void write_query(Buf *query, const ServiceBody *body) {
    static const char *const states[] = {"open", "closed", "all"};
    if (body->subscriptions_detail)
        put_text(query, "subs", LIT("detail"));
    put_bool(query, "subs", body->subscriptions);
    put_bool(query, "auth", body->auth);
    put_bool(query, "streams", body->streams);
    put_bool(query, "config", body->config);
    put_bool(query, "details", body->details);
    put_bool(query, "direct-consumers", body->direct_consumer);
    put_bool(query, "js-enabled", body->js_enabled);
    put_bool(query, "js-enabled-only", body->js_enabled_only);
    put_bool(query, "js-server-only", body->js_server_only);
    put_bool(query, "js-meta-only", body->js_meta_only);
    put_bool(query, "js-settled", body->js_settled);
    put_bool(query, "leaf-remotes-connected", body->leaf_remotes_connected);
    put_bool(query, "operators-valid", body->operators_valid);
    put_bool(query, "leader-only", body->leader_only);
    put_bool(query, "stream-leader-only", body->stream_leader_only);
    put_text(query, "group", body->group);
    put_bool(query, "unused", body->include_unused);
    put_bool(query, "raft", body->raft);
    put_bool(query, "accounts", slice_equal(body->accounts, LIT("true")));
    put_bool(query, "consumers", slice_equal(body->consumer, LIT("true")));
    if (body->consumer.len > 2 && body->consumer.ptr[0] == '"')
        put_text(query, "consumer", slice_from(body->consumer.ptr + 1, body->consumer.len - 2));
    put_int(query, "offset", body->offset);
    put_int(query, "limit", body->limit);
    put_int(query, "cid", (int64_t)body->cid);
    if (body->state > 0 && body->state <= 2)
        put_text(query, "state", slice_of_text(states[body->state]));
    put_text(query, "sort", body->sort);
    put_text(query, "user", body->user);
    put_text(query, "acc", body->acc.len ? body->acc : body->account);
    put_text(query, "account", body->account);
    put_text(query, "mqtt_client", body->mqtt_client);
    put_text(query, "filter_subject", body->filter_subject);
    put_text(query, "test", body->test);
    put_text(query, "stream", body->stream);
    put_bool(query, "accs", slice_equal(body->accounts, LIT("true")));
    put_text(query, "gw_name", body->name);
    put_text(query, "acc_name", body->account_name);
}

static bool is_named(Slice have, Slice want, bool is_exact) {
    return want.len == 0 ||
           (is_exact ? slice_equal(have, want) : slice_find_slice(have, want) < have.len);
}

static bool is_asked(const VarzFacts *facts, const ServiceBody *body) {
    const Options *options = facts->options;
    for (size_t i = 0; i < body->tag_count; i++) {
        size_t at = 0;
        while (at < options->tags.count &&
               !slice_equal_ignoring_case(options->tags.at[at], body->tags[i]))
            at++;
        if (at == options->tags.count)
            return false;
    }
    return is_named(facts->monitor->server_name, body->server_name, body->exact_match) &&
           is_named(facts->clients->host, body->host, body->exact_match) &&
           is_named(facts->clients->cluster, body->cluster, body->exact_match) &&
           is_named(options->jetstream.domain, body->domain, true) &&
           is_named(facts->monitor->server_id, body->hw_status, true);
}

/* Then every client may do all, and the monitoring port would show the findings to anybody. */
static bool has_no_login(const Options *options) {
    const AuthorizationOptions *auth = &options->authorization;
    return auth->users.len == 0 && auth->token.len == 0 && !options->has_accounts &&
           !options->trust && options->monitor_token.len == 0;
}

Status service_request_read(Slice json, const VarzFacts *facts, Arena *arena,
                            ServiceRequest *request, Buf *why) {
    ServiceBody body = {0};
    Status status = json_is_empty_object(json)
                        ? OK
                        : json_read(json, &body_schema, JSON_LOOSE, arena, &body, why);
    if (status != OK)
        return status;
    request->is_asked = is_asked(facts, &body);
    request->includes_unused = body.include_unused;
    request->wants_status = body.hw_status.len > 0 && has_no_login(facts->options);
    if (!request->wants_status)
        put_text(&request->query, "acc", buf_slice(&request->account));
    write_query(&request->query, &body);
    return OK;
}
