/* The request, and the steps that concern servers. */
#include "catalog/failover/failover.h"

#include <stdarg.h>

#include "base/sort.h"
#include "catalog/meta/cluster_history.h"
#include "catalog/meta/step_down.h"
#include "proto/json_members.h"

enum { PAGE_STREAMS = 512 };

typedef struct FailoverRequest {
    Slice from, to, action;
    uint64_t after; /* "next" of the page before */
} FailoverRequest;

static const JsonField request_rows[] = {
    JSON_ROW(FailoverRequest, from, "from", JSON_STRING),
    JSON_ROW(FailoverRequest, to, "to", JSON_STRING),
    JSON_ROW(FailoverRequest, action, "action", JSON_STRING),
    JSON_ROW(FailoverRequest, after, "after", JSON_UINT),
};
static const JsonSchema request_schema = JSON_SCHEMA("FailoverRequest", request_rows);

typedef struct Pending {
    ReplicaSurvey survey;
    ApiCall *call;
} Pending;

/* ---- checks ---- */

/* Takes call; returns false. */
__attribute__((format(printf, 3, 4))) static bool refuse(ApiCall *call, unsigned code,
                                                         const char *format, ...) {
    ApiError error = api_error(code);
    Buf text = {0};
    va_list args;

    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    error.text = buf_slice(&text);
    api_reply_error(call, error);
    buf_done(&text);
    return false;
}

static bool refuse_unknown_cluster(ApiCall *call, Slice name) {
    const Members *members = call->js->catalog->members;
    Buf names = {0};

    for (size_t i = 0; members_cluster_name_at(members, i); i++)
        buf_printf(&names, "%s\"%s\"", i ? ", " : "", members_cluster_name_at(members, i));
    (void)refuse(call, HWFailoverErr, "there is no cluster \"%.*s\"; the clusters are %s",
                 SLICE_ARG(name), buf_text(&names));
    buf_done(&names);
    return false;
}

static bool check_server(ApiCall *call) {
    const Catalog *catalog = call->js->catalog;
    Buf text = {0};

    if (catalog_is_bootstrapping(catalog) || catalog_is_shut_out(catalog))
        return refuse(call, JSClusterNotAvailErr,
                      "this server has not joined JetStream: connect to one that has");
    if (!members_have_clusters(catalog->members))
        return refuse(call, HWFailoverErr, "a failover needs a super-cluster");
    if (!jetstream_has_level(call->js, FAILOVER_LEVEL)) {
        jetstream_write_missing_level(call->js, FAILOVER_LEVEL, &text);
        (void)refuse(call, JSClusterUnSupportFeatureErr, "a failover needs %s", buf_text(&text));
    } else if (meta_replica_write_rivalry(catalog, &text)) {
        (void)refuse(call, HWFailoverErr, "%s", buf_text(&text));
    } else {
        return true;
    }
    buf_done(&text);
    return false;
}

static bool check_clusters(ApiCall *call, const Failover *failover) {
    const ClusterCount from = failover->from_servers, to = failover->to_servers;

    if (!from.server || !to.server)
        return refuse_unknown_cluster(call, from.server ? failover->to : failover->from);
    if (slice_equal(failover->from, failover->to))
        return refuse(call, HWFailoverErr, "a failover needs two different clusters");
    if (to.online == 0)
        return refuse(call, to.long_gone < to.members ? JSClusterNotAvailErr : HWFailoverErr,
                      "%.*s reaches no server of cluster \"%.*s\": start them, or connect to one",
                      SLICE_ARG(call->js->options->server_name), SLICE_ARG(failover->to));
    if (from.online == 0 && from.long_gone < from.members)
        return refuse(call, JSClusterNotAvailErr, "cluster \"%.*s\" has only just gone offline",
                      SLICE_ARG(failover->from));
    return true;
}

/* The names are valid for the turn. False: the call is answered. */
static bool read_request(ApiCall *call, Failover *out_failover, uint64_t *out_after) {
    static const Slice actions[] = {LIT("show"), LIT("move"), LIT("force")};
    FailoverRequest request = {.from = LIT(""), .to = LIT(""), .action = actions[FAILOVER_SHOW]};
    Catalog *catalog = call->js->catalog;
    FailoverAction action = FAILOVER_SHOW;

    if (!api_read_body(call, &request_schema, JSON_STRICT, &request) || !check_server(call))
        return false;
    while (action < FAILOVER_FORCE && !slice_equal(request.action, actions[action]))
        action++;
    *out_after = request.after;
    *out_failover = (Failover){.catalog = catalog,
                               .from = request.from,
                               .to = request.to,
                               .from_servers = super_cluster_count(catalog, request.from),
                               .to_servers = super_cluster_count(catalog, request.to),
                               .action = action,
                               .now_ns = jetstream_now_ns(call->js)};
    if (!slice_equal(request.action, actions[action]))
        return refuse(call, HWFailoverErr, "the action must be \"show\", \"move\" or \"force\"");
    return check_clusters(call, out_failover);
}

/* ---- the servers ---- */

static bool is_old_member(const Failover *failover, const Member *member) {
    return !member_is_gone(member) && slice_equal(member_cluster(member), failover->from);
}

/* A minority of the other servers may be the side that is cut off. */
static const char *rescue_meta_group(const Failover *failover) {
    Catalog *catalog = failover->catalog;
    uint32_t others = 0, online = 0;
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        if (member_is_gone(member) || member->state == MEMBER_WITHOUT_META_REPLICA ||
            is_old_member(failover, member))
            continue;
        others++;
        online += catalog_is_online(catalog, member->server->number);
    }
    if (online * 2 <= others)
        return "half of the other servers are offline too, so this side may be the one that is cut "
               "off. Start them; if they are lost, run `holdwater rescue` first";
    if (failover->action == FAILOVER_FORCE)
        meta_rescue_for_failover(catalog, failover->from_servers.server, others / 2 + 1);
    return "the meta group has no leader yet";
}

static const char *remove_old_servers(const Failover *failover) {
    const Member *member;

    if (failover->action == FAILOVER_FORCE)
        cluster_history_begin(failover->catalog, HISTORY_FAILOVER);
    for (size_t i = 0; (member = members_at(failover->catalog->members, i)) != NULL; i++)
        if (failover->action == FAILOVER_FORCE && is_old_member(failover, member))
            server_change_propose(failover->catalog,
                                  (ServerChange){member->server->number, SERVER_LOSE, 0}, NULL);
    return "the lost servers are not removed yet";
}

/* Takes the next step. Returns what the streams wait for; NULL: nothing. */
static const char *prepare_servers(const Failover *failover) {
    Catalog *catalog = failover->catalog;
    const ClusterCount from = failover->from_servers;

    if (!catalog_is_leading(catalog))
        return from.online == 0 && from.members > 0
                   ? rescue_meta_group(failover)
                   : "the meta group has no leader: `holdwater status` tells why";
    if (from.online == 0)
        return from.members > 0 ? remove_old_servers(failover) : NULL;
    if (!slice_equal(catalog->js->options->cluster_name, failover->from))
        return NULL;
    if (failover->action != FAILOVER_SHOW)
        (void)(step_down(catalog->js, &catalog->group, failover->to_servers.server) == OK);
    return "the meta leader has not moved yet";
}

/* ---- the answer ---- */

void failover_begin_element(Buf *out, const Asset *asset) {
    buf_append(out, out->ptr[out->len - 1] == '[' ? LIT("{") : LIT(",{"));
    json_add_text(out, "account", asset_account(asset));
    json_add_text(out, "name", asset->config->name);
}

static void answer(ApiCall *call, Failover *failover) {
    const GroupRange range = failover->survey->range;
    const char *awaited = prepare_servers(failover);
    uint64_t group;
    void *asset;
    Buf out;

    api_begin(call, &out);
    json_add_bool(&out, "reachable", failover->from_servers.online > 0);
    json_add_u64(&out, "servers", failover->from_servers.members);
    json_add_u64(&out, "online", failover->from_servers.online);
    if (awaited) {
        failover->action = FAILOVER_SHOW;
        json_add_text(&out, "waiting", slice_of_text(awaited));
    }
    if (range.last < UINT32_MAX)
        json_add_u64(&out, "next", range.last);
    buf_append_lit(&out, ",\"streams\":[");
    for (size_t at = 0; map64_next(&failover->catalog->by_group, &at, &group, &asset);)
        if (group_range_has(range, (uint32_t)group))
            failover_stream(failover, asset, &out);
    buf_append_lit(&out, "],\"split_transactions\":[");
    split_transactions_write(failover, &out);
    buf_append_char(&out, ']');
    api_finish(call, &out);
}

/* The request is checked again, as servers may have come or gone meanwhile. */
static void on_surveyed(ReplicaSurvey *survey, bool is_complete) {
    Pending *pending = CONTAINER_OF(survey, Pending, survey);
    Failover failover = {0};

    if (!is_complete) {
        (void)refuse(pending->call, JSClusterNotAvailErr, "a server has not listed its replicas");
    } else if (read_request(pending->call, &failover, &(uint64_t){0})) {
        failover.survey = survey;
        answer(pending->call, &failover);
    }
    mem_free(pending);
}

static GroupRange page_after(const Catalog *catalog, uint64_t after) {
    VEC(uint32_t) groups = {0};
    uint64_t group;
    void *asset;

    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &asset);)
        if (group > after)
            vec_push(&groups, (uint32_t)group);
    sort_vec(&groups, compare_u32);
    const GroupRange range = {groups.len ? groups.at[0] : UINT32_MAX,
                              groups.len > PAGE_STREAMS ? groups.at[PAGE_STREAMS - 1] : UINT32_MAX};
    vec_done(&groups);
    return range;
}

/* Without a meta leader, the client's server answers. So it does below the level, as a leader
 * of an earlier release would not. */
static void on_catalog(ApiCall *call) {
    Catalog *catalog = call->js->catalog;
    const RemoteServer *leader =
        catalog->members ? members_remote(catalog->members, members_leader(catalog->members))
                         : NULL;
    Failover failover;
    uint64_t after = 0;

    if (leader && catalog_is_online(catalog, leader->number) && call->hops == 0 &&
        jetstream_has_level(call->js, FAILOVER_LEVEL)) {
        api_pass_on(call, leader);
    } else if (read_request(call, &failover, &after)) {
        Pending *pending = mem_alloc(sizeof *pending);
        *pending = (Pending){{.range = page_after(catalog, after), .end = on_surveyed}, call};
        replica_survey_start(&pending->survey, catalog);
    }
}

void catalog_on_failover(ApiCall *call) {
    api_continue(call, call->home->all[0], on_catalog);
}
