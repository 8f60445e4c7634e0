/* Entries that change a member, and the requests SERVER.REMOVE and SERVER.EVACUATE. */
#include <string.h>

#include "base/log.h"
#include "catalog/keys/revocation.h"
#include "catalog/meta/meta_members.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/redis_master.h"
#include "catalog/meta/super_cluster.h"
#include "catalog/plan/removal_check.h"
#include "catalog/plan/take_back.h"
#include "proto/json_members.h"

/* Servers that a rescue leaves out may have given out group numbers. */
enum { RESCUE_GROUP_GAP = 1 << 20 };

void server_change_propose(Catalog *catalog, ServerChange change, ApiCall *call) {
    if (change.kind == SERVER_REMOVE)
        change.value = revocation_would_miss(catalog, change.number);
    catalog_append(catalog, catalog_new_proposal(catalog, call),
                   change.kind == SERVER_LEVEL ? RECORD_MEMBER : RECORD_SERVER, (Slice){0},
                   slice_from(&change, sizeof change));
}

/* ---- entries ---- */

static void change_assignment(Catalog *catalog, Asset *asset, const Member *member,
                              int64_t now_ns) {
    uint32_t server = member->server->number;
    Assignment next =
        assignment_next(&asset->assignment,
                        assignment_only_reads_on(&asset->assignment, server) ? CHANGE_READ_REPLICAS
                                                                             : CHANGE_REPLACE,
                        now_ns);
    bool is_abandoned =
        member->state == MEMBER_REMOVED || (member->is_given_up && asset->config->num_replicas > 1);

    reconciler_wake(catalog, asset);
    if (member->state == MEMBER_LOST)
        return; /* the stream waits for its cluster, or for a failover */
    if (!member_is_gone(member))
        next.evacuated = server;
    else if (is_abandoned)
        assignment_mark(&next, server, MARK_LEAVING | MARK_LOST | MARK_ABANDONED);
    else if (assignment_is_replicated(&asset->assignment))
        assignment_mark(&next, server, MARK_LEAVING | MARK_LOST);
    else
        return; /* an only replica waits for its store, unless repair.c gives it up */
    reassign(catalog, asset, &next);
}

static void change_assignments(Catalog *catalog, const Member *member, int64_t now_ns) {
    uint64_t group;
    void *asset;

    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &asset);)
        if (assignment_find(&((Asset *)asset)->assignment, member->server->number) >= 0)
            change_assignment(catalog, asset, member, now_ns);
}

static void log_change(const Catalog *catalog, const Member *member, const char *text) {
    if (catalog->is_started)
        LOG_INFO("JetStream server changed", "name=%.*s now=%s", SLICE_ARG(member_name(member)),
                 text);
}

static void set_state(const Catalog *catalog, Member *member, MemberState state, const char *text) {
    member->state = state;
    member_share_level(member);
    member->meta_replica += state != MEMBER_LEAVING;
    log_change(catalog, member, text);
}

/* With the stores that had its name before. */
static void remove_member(Catalog *catalog, const Member *member, int64_t now_ns) {
    Member *other;

    for (size_t i = 0; (other = members_at(catalog->members, i)) != NULL; i++) {
        if (other != member && (other->state != MEMBER_REPLACED ||
                                !slice_equal(member_name(other), member_name(member))))
            continue;
        set_state(catalog, other, MEMBER_REMOVED, "removed");
        change_assignments(catalog, other, now_ns);
    }
}

static void skip_group_numbers(Catalog *catalog) {
    if (catalog->group_last < UINT32_MAX / 2)
        catalog->group_last += RESCUE_GROUP_GAP;
}

static void change_member(Catalog *catalog, Member *member, ServerChange change, int64_t now_ns) {
    if (change.kind == SERVER_NEW_META_REPLICA && member->meta_replica_request != change.value) {
        member->meta_replica_request = change.value;
        member->is_given_up = false;
        set_state(catalog, member, MEMBER_ACTIVE, "back");
    }
    if (change.kind == SERVER_GIVE_UP && member->state == MEMBER_REPLACED) {
        member->is_given_up = true;
        change_assignments(catalog, member, now_ns);
    }
    const bool ends_loss = member->state == MEMBER_LOST &&
                           (change.kind == SERVER_REPLACE || change.kind == SERVER_REMOVE);
    if (member_is_gone(member) && !ends_loss)
        return;
    switch (change.kind) {
    case SERVER_EVACUATE:
        change_assignments(catalog, member, now_ns);
        break;
    case SERVER_SET_EVACUATED:
        member->is_evacuated = change.value != 0;
        if (member->is_evacuated)
            take_back_forget_cancels(catalog);
        log_change(catalog, member, change.value ? "evacuated" : "no longer evacuated");
        break;
    case SERVER_SET_REDIS_MASTER:
        members_set_redis_master(catalog->members, member);
        log_change(catalog, member, "the master for the clients of Sentinel");
        break;
    case SERVER_LEAVE:
        set_state(catalog, member, MEMBER_LEAVING, "leaving");
        change_assignments(catalog, member, now_ns);
        break;
    case SERVER_REMOVE:
        remove_member(catalog, member, now_ns);
        member->removed_unaware_ns = change.value ? now_ns : 0;
        break;
    case SERVER_REPLACE:
        set_state(catalog, member, MEMBER_REPLACED, "replaced by a server with another store");
        change_assignments(catalog, member, now_ns);
        break;
    case SERVER_DROP_META_REPLICA:
        member->is_given_up = change.value != 0;
        member->meta_replica_request = 0;
        set_state(catalog, member, MEMBER_WITHOUT_META_REPLICA,
                  journal_is_restoring(catalog->js->journal) ? "restoring"
                                                             : "left out by a rescue");
        if (member->is_given_up)
            skip_group_numbers(catalog);
        break;
    case SERVER_LOSE:
        member->is_given_up = false;
        member->meta_replica_request = 0;
        set_state(catalog, member, MEMBER_LOST, "removed with its cluster, until it returns");
        change_assignments(catalog, member, now_ns);
        if (change.value)
            skip_group_numbers(catalog);
        break;
    default:
        break;
    }
}

void server_change_apply(Catalog *catalog, const Record *record, ApiCall *call) {
    ServerChange change = {0};

    if (record->payload.len == sizeof change)
        memcpy(&change, record->payload.ptr, sizeof change);
    Member *member = catalog->members ? members_find(catalog->members, change.number) : NULL;
    if (member && change.kind == SERVER_LEVEL) {
        member->level = (uint8_t)change.value;
        member_share_level(member);
    } else if (member && member->state != MEMBER_REMOVED) {
        catalog->has_changed_members = true;
        change_member(catalog, member, change, record->time_ns);
        reconciler_wake(catalog, NULL);
        redis_master_wake(catalog);
    } else if (member && change.kind == SERVER_GIVE_UP) {
        member->removed_unaware_ns = 0;
    }
    if (call)
        api_reply_success(call);
}

/* ---- requests ---- */

ApiError catalog_check_level(const Catalog *catalog, uint32_t but) {
    const Member *member = members_find_outdated(catalog->members, but);
    ApiError error = api_error(JSClusterUnSupportFeatureErr);
    Buf text = {0};

    if (!member)
        return API_OK;
    buf_printf(&text, "%.*s: server \"%.*s\" has to be upgraded first", SLICE_ARG(error.text),
               SLICE_ARG(member_name(member)));
    error.text = arena_copy(catalog->js->home->turn, buf_slice(&text));
    buf_done(&text);
    return error;
}

static bool is_awaited(const Catalog *catalog, const Member *member) {
    LIST_FOR_EACH(link, &catalog->unsettled) {
        const Asset *asset = CONTAINER_OF(link, Asset, unsettled);
        int at = assignment_find(&asset->assignment, member->server->number);
        if (at >= 0 && !(asset->assignment.marks[at] & (MARK_ABANDONED | MARK_READ)) &&
            asset->config->num_replicas > 1 && !catalog_is_led(catalog, asset))
            return true;
    }
    return false;
}

bool server_change_give_up_stores(Catalog *catalog, Slice name) {
    const Member *member;
    bool has_found = false;

    if (!jetstream_has_level(catalog->js, OPERATIONS_LEVEL))
        return false;
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        if (member->state != MEMBER_REPLACED ||
            (name.len && !slice_equal(member_name(member), name)) || !is_awaited(catalog, member))
            continue;
        has_found = true;
        if (catalog_is_leading(catalog))
            server_change_propose(catalog,
                                  (ServerChange){member->server->number, SERVER_GIVE_UP, 0}, NULL);
    }
    return has_found;
}

typedef struct ServerRequest {
    Slice name, id;
    bool is_undo, is_forced;
    Slice *checked; /* the names of servers */
    size_t checked_count;
} ServerRequest;

static const JsonField request_rows[] = {
    JSON_ROW(ServerRequest, name, "peer", JSON_STRING),
    JSON_ROW(ServerRequest, id, "peer_id", JSON_STRING),
    JSON_ROW(ServerRequest, is_forced, "hw_force", JSON_BOOL),
};
static const JsonSchema request_schema = JSON_SCHEMA("JSApiMetaServerRemoveRequest", request_rows);
static const JsonField evacuate_rows[] = {
    JSON_ROW(ServerRequest, name, "peer", JSON_STRING),
    JSON_ROW(ServerRequest, id, "peer_id", JSON_STRING),
    JSON_ROW(ServerRequest, is_undo, "undo", JSON_BOOL),
    JSON_LIST_ROW(ServerRequest, checked, checked_count, "hw_check", JSON_STRINGS),
};
static const JsonSchema evacuate_schema =
    JSON_SCHEMA("JSApiMetaServerRemoveRequest", evacuate_rows);

bool server_change_is_missing(const Catalog *catalog, const Member *member) {
    return member->state == MEMBER_LOST && super_cluster_is_reached(catalog, member) &&
           !catalog_is_online(catalog, member->server->number) &&
           catalog_load_of(catalog, member->server->number).replicas > 0;
}

static bool is_still_lost(const Catalog *catalog, const Member *member) {
    return member->state == MEMBER_LOST && !catalog_is_online(catalog, member->server->number);
}

/* NULL: there is none. A repeated request must not end the wait for a lost cluster, so that takes
 * is_forced. */
static const Member *find_removable(const Catalog *catalog, Slice peer, bool is_forced) {
    const Member *member = members_find_peer(catalog->members, peer), *lost;

    for (size_t i = 0; !member && (lost = members_at(catalog->members, i)) != NULL; i++)
        if ((is_forced
                 ? is_still_lost(catalog, lost) || members_may_be_unaware(catalog->members, lost)
                 : server_change_is_missing(catalog, lost)) &&
            remote_server_is_called(member_name(lost), peer))
            member = lost;
    return member;
}

/* NULL: the call is answered. */
static const Member *requested_member(ApiCall *call, const ServerRequest *request) {
    const Member *member = find_removable(
        call->js->catalog, request->id.len ? request->id : request->name, request->is_forced);
    if (!member)
        api_reply_error(call, api_error(JSClusterServerNotMemberErr));
    return member;
}

static void request_change(ApiCall *call, const Member *member, ServerChangeKind kind) {
    uint32_t number = member->server->number;
    ApiError error = catalog_check_level(call->js->catalog, kind == SERVER_REMOVE ? number : 0);

    if (api_failed(error)) {
        api_reply_error(call, error);
        return;
    }
    if (kind == SERVER_LEAVE) /* its replicas cannot move while they wait for its former store */
        (void)server_change_give_up_stores(call->js->catalog, member_name(member));
    server_change_propose(call->js->catalog, (ServerChange){number, (uint8_t)kind, 0}, call);
}

static bool is_last(const Members *members, const Member *member) {
    const Member *other;
    for (size_t i = 0; (other = members_at(members, i)) != NULL; i++)
        if (other != member && other->state == MEMBER_ACTIVE)
            return false;
    return true;
}

/* Its store may have the only copies of streams that have all their replicas in that cluster. */
static bool is_lost_with_cluster(const Catalog *catalog, const Member *member) {
    return member->recorded_cluster && jetstream_has_level(catalog->js, FAILOVER_LEVEL) &&
           !super_cluster_is_reached(catalog, member);
}

/* NULL: no stream needs the store of that member. */
static const Asset *find_waiting_stream(const Catalog *catalog, const Member *member) {
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &value);) {
        const Asset *asset = value;
        const int i = assignment_find(&asset->assignment, member->server->number);
        if (i >= 0 && !(asset->assignment.marks[i] & (MARK_ABANDONED | MARK_READ)))
            return asset;
    }
    return NULL;
}

/* Its cluster will never return. A stream that waits for it would begin empty. */
static void remove_lost_member(ApiCall *call, const Member *member) {
    const Asset *waiting = find_waiting_stream(call->js->catalog, member);

    if (!waiting) {
        request_change(call, member, SERVER_REMOVE);
        return;
    }
    ApiError error = api_error(JSClusterServerNotMemberErr);
    Buf text = {0};

    buf_printf(&text,
               "the server is lost, and stream %.*s waits for it: fail over, or delete the stream",
               SLICE_ARG(waiting->config->name));
    error.text = buf_slice(&text);
    api_reply_error(call, error);
    buf_done(&text);
}

void catalog_on_server_remove(ApiCall *call) {
    ServerRequest request = {0};

    if (!api_read_body(call, &request_schema, JSON_STRICT, &request))
        return;
    const Member *member = requested_member(call, &request);
    if (!member)
        return;
    if (member->state == MEMBER_REMOVED)
        request_change(call, member, SERVER_GIVE_UP);
    else if (request.is_forced && member->state == MEMBER_LOST)
        remove_lost_member(call, member);
    else if (is_last(call->js->catalog->members, member))
        api_reply_error(call, api_error_with(api_arena(call), JSRaftGeneralErrF,
                                             LIT("raft: cannot remove the last peer")));
    else if (remote_server_is_online(member->server, call->home->now_ns))
        request_change(call, member, SERVER_LEAVE);
    else if (is_lost_with_cluster(call->js->catalog, member))
        request_change(call, member, SERVER_LOSE);
    else
        request_change(call, member, SERVER_REMOVE);
}

static void refuse_undo(ApiCall *call) {
    ApiError error = api_error(JSClusterUnSupportFeatureErr);
    Buf text = {0};

    buf_append_lit(&text, "servers stay evacuated only with ");
    jetstream_write_missing_level(call->js, INTEGRITY_LEVEL, &text);
    error.text = buf_slice(&text);
    api_reply_error(call, error);
    buf_done(&text);
}

/* The answer has an "obstacle" if the servers could not be emptied. */
static void check_evacuation(ApiCall *call, const ServerRequest *request) {
    const Catalog *catalog = call->js->catalog;
    const size_t count = request->checked_count;
    uint32_t *servers = arena_alloc(api_arena(call), count * sizeof *servers);
    Buf why = {0}, out;

    for (size_t i = 0; i < count; i++) {
        const Member *member = members_find_peer(catalog->members, request->checked[i]);
        if (!member || count > META_REPLICAS_MAX) {
            api_reply_error(call, api_error(JSClusterServerNotMemberErr));
            return;
        }
        servers[i] = member->server->number;
    }
    api_begin_success(call, &out);
    if (!removal_check(catalog, servers, count, &why))
        json_add_text(&out, "obstacle", buf_slice(&why));
    buf_done(&why);
    api_finish(call, &out);
}

void catalog_on_server_evacuate(ApiCall *call) {
    ServerRequest request = {0};

    if (!api_read_body(call, &evacuate_schema, JSON_STRICT, &request))
        return;
    if (request.checked_count) {
        check_evacuation(call, &request);
        return;
    }
    const Member *member = requested_member(call, &request);
    if (!member)
        return;
    const ServerChange change = {member->server->number, SERVER_SET_EVACUATED, !request.is_undo};
    if (members_committed_level(call->js->catalog->members) >= INTEGRITY_LEVEL)
        server_change_propose(call->js->catalog, change, call);
    else if (request.is_undo)
        refuse_undo(call);
    else
        request_change(call, member, SERVER_EVACUATE);
}
