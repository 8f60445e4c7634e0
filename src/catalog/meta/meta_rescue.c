/* The meta group has lost its quorum for good. Of the servers that are left, the one with the
 * latest log removes the meta replicas of the others. It does so when an operator asks
 * (META.RESCUE), or by itself when all voters are online and too many of them are damaged, as
 * waiting cannot bring more.
 */
#include "base/bytes.h"
#include "base/log.h"
#include "base/mem.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/cluster_history.h"
#include "catalog/meta/meta_members.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/restore_points.h"
#include "catalog/meta/super_cluster.h"
#include "catalog/route/remote_ask.h"
#include "io/clock.h"
#include "proto/json_members.h"
#include "stream/call/advisory.h"

/* So long an operator's request holds. */
#define REQUEST_NS ((uint64_t)300 * NS_PER_S)
/* A failover's request holds for less time, since its command repeats it. */
#define FAILOVER_REQUEST_NS ((uint64_t)10 * NS_PER_S)
/* So long the answer waits for a leader. Tools give up after five seconds. */
#define ANSWER_NS  ((uint64_t)3500 * NS_PER_MS)
#define REFUSAL_NS ((uint64_t)4 * NS_PER_S)
/* So long the need must last: reports are up to a second old, and an election may be under way. */
#define STEADY_NS ((uint64_t)3 * NS_PER_S)
/* This shorter time holds after an operator's request, which finds no leader and makes each server
 * report. */
#define REQUESTED_STEADY_NS ((uint64_t)1500 * NS_PER_MS)

typedef struct Voters {
    size_t all;
    size_t present; /* online with their meta replicas */
    size_t healthy; /* and not damaged */
    size_t renewed; /* online under their names, with other stores or meta replicas */
} Voters;

static bool is_present(const Catalog *catalog, const Member *member) {
    return member && !member_is_gone(member) &&
           member->status.meta_replica >= member->meta_replica &&
           !member->status.meta_replica_request &&
           remote_server_is_online(member->server, catalog->js->home->now_ns);
}

/* The member is a voter that is not present. One that has just gone is neither present nor renewed,
 * and may have newer entries. */
static bool is_renewed(const Catalog *catalog, const Member *member) {
    return member && (remote_server_is_online(member->server, catalog->js->home->now_ns) ||
                      catalog_hears_other_store(catalog, member_name(member), member->store));
}

static Voters count_voters(const Catalog *catalog) {
    ConsensusMember meta_replicas[META_REPLICAS_MAX];
    size_t count = journal_members(&catalog->group, meta_replicas, META_REPLICAS_MAX);
    Voters voters = {0};

    for (size_t i = 0; i < count && i < META_REPLICAS_MAX; i++) {
        const Member *member =
            members_find(catalog->members, replica_server(meta_replicas[i].replica));
        if (meta_replicas[i].is_learner)
            continue;
        voters.all++;
        if (is_present(catalog, member) &&
            member->status.meta_replica == replica_incarnation(meta_replicas[i].replica)) {
            voters.present++;
            voters.healthy += !member->status.is_damaged;
        } else if (is_renewed(catalog, member)) {
            voters.renewed++;
        }
    }
    return voters;
}

/* A request's quorum is one of servers: those that have just joined or returned have no votes. */
static size_t count_present(const Catalog *catalog) {
    const Member *member;
    size_t count = 0;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        count += is_present(catalog, member);
    return count;
}

static bool goes_before(const Member *a, const Member *b) {
    int order = last_entry_compare((LastEntry){a->status.last_term, a->status.last_index},
                                   (LastEntry){b->status.last_term, b->status.last_index});
    if (order != 0)
        return order > 0;
    if (a->status.is_damaged != b->status.is_damaged)
        return b->status.is_damaged;
    return a->server->number < b->server->number;
}

static bool is_rescuer(const Catalog *catalog) {
    const Member *own = members_find(catalog->members, members_own_number(catalog->members));
    const Member *other;

    if (!is_present(catalog, own) || journal_is_stopped(&catalog->group))
        return false;
    for (size_t i = 0; (other = members_at(catalog->members, i)) != NULL; i++) {
        if (other->status.level < CATALOG_LEVEL && !member_is_gone(other) &&
            remote_server_is_online(other->server, catalog->js->home->now_ns))
            return false;
        if (is_present(catalog, other) && (other->status.has_leader || goes_before(other, own)))
            return false;
    }
    return true;
}

/* A failover gives up no store: a stream without another copy waits for it. */
static ServerChange leave_out(const Catalog *catalog, const Member *member, bool is_requested) {
    const uint32_t number = member->server->number;
    const uint32_t lost = is_requested ? catalog->meta_replica.rescue_without : 0;
    /* Whoever restores a cluster from backups does not expect its former stores back. */
    const bool is_restore = restore_points_cover_all(catalog->cluster->restore_points);

    if (lost && slice_equal(member_cluster(member), super_cluster_name_of(catalog, lost)))
        return (ServerChange){number, SERVER_LOSE, 1};
    return (ServerChange){number, SERVER_DROP_META_REPLICA,
                          (is_requested && !lost) || member->is_given_up ||
                              (is_restore && !is_present(catalog, member))};
}

static void rescue(Catalog *catalog, bool is_requested) {
    ConsensusMember kept[META_REPLICAS_MAX];
    ServerChange changes[META_REPLICAS_MAX];
    Record drafts[META_REPLICAS_MAX];
    ForcedMembers forced = {.kept = {kept, 0}, .drafts = drafts};
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        uint32_t number = member->server->number;
        const MemberStatus *status = &member->status;
        uint64_t term = status->term > status->last_term ? status->term : status->last_term;
        if (term + RESCUE_TERM_GAP > forced.term)
            forced.term = term + RESCUE_TERM_GAP;
        if (member_is_gone(member) || number == members_own_number(catalog->members) ||
            forced.kept.count + forced.draft_count == META_REPLICAS_MAX)
            continue;
        if (is_present(catalog, member) && !status->is_damaged) {
            kept[forced.kept.count++] = (ConsensusMember){.replica = member_replica(member)};
            continue;
        }
        ServerChange *change = &changes[forced.draft_count];
        *change = leave_out(catalog, member, is_requested);
        drafts[forced.draft_count++] = (Record){.type = RECORD_SERVER,
                                                .time_ns = clock_wall_ns(),
                                                .payload = slice_from(change, sizeof *change)};
    }
    /* A server that is left out may have written a rescue of its own, which nobody has heard of.
     * That one left fewer out, and its entries must not have the same term as these. */
    forced.term += (uint64_t)RESCUE_TERM_GAP * forced.draft_count;
    if (journal_force_members(&catalog->group, &forced) != OK)
        return;
    catalog->meta_replica.rescue_due_ns = 0;
    if (!journal_is_restoring(catalog->js->journal)) /* else the restore has begun one */
        cluster_history_begin(catalog, is_requested && catalog->meta_replica.rescue_without
                                           ? HISTORY_FAILOVER
                                           : HISTORY_RESCUE);
    bool is_restored = !is_requested && journal_is_restoring(catalog->js->journal);
    LOG_AT(is_restored ? LOG_INFO_LEVEL : LOG_ERROR,
           is_restored ? "the meta group continues from the backup of this server"
                       : "the meta group is rescued: the newest changes of streams may be missing",
           "servers=%zu left_out=%zu", forced.kept.count + 1, forced.draft_count);
}

static void release_answer(Catalog *catalog) {
    if (catalog->meta_replica.rescue_answer)
        remote_ask_on_answer(catalog, LIT(""), catalog->meta_replica.rescue_answer, (Slice){0});
}

bool meta_rescue_tick(Catalog *catalog) {
    MetaReplica *meta_replica = &catalog->meta_replica;
    uint64_t now_ns = catalog->js->home->now_ns;

    if (journal_leader(&catalog->group)) {
        meta_replica->rescue_until_ns = meta_replica->rescue_due_ns = 0;
        release_answer(catalog);
        return false;
    }
    Voters voters = count_voters(catalog);
    bool is_requested = now_ns < meta_replica->rescue_until_ns &&
                        count_present(catalog) >= meta_replica->rescue_quorum;
    bool is_safe = voters.present + voters.renewed == voters.all &&
                   voters.renewed * 2 <= voters.all &&
                   !restore_points_differ(catalog->cluster->restore_points);
    if (voters.healthy * 2 > voters.all || !(is_requested || is_safe) || !is_rescuer(catalog))
        meta_replica->rescue_due_ns = 0;
    else if (!meta_replica->rescue_due_ns)
        meta_replica->rescue_due_ns = now_ns + (is_requested ? REQUESTED_STEADY_NS : STEADY_NS);
    else if (now_ns >= meta_replica->rescue_due_ns)
        rescue(catalog, is_requested);
    return now_ns < meta_replica->rescue_until_ns || meta_replica->rescue_due_ns != 0;
}

static void note_request(Catalog *catalog, size_t quorum, uint32_t lost) {
    MetaReplica *meta_replica = &catalog->meta_replica;
    const uint64_t until_ns = catalog->js->home->now_ns + (lost ? FAILOVER_REQUEST_NS : REQUEST_NS);

    meta_replica->rescue_quorum = quorum;
    meta_replica->rescue_without = lost;
    meta_replica->rescue_until_ns = journal_leader(&catalog->group) ? 0 : until_ns;
    if (catalog->cluster) /* the last report may still show a leader */
        neighbours_tell_report(catalog->cluster);
    reconciler_wake(catalog, NULL);
}

/* ---- CATALOG_RESCUE: u32 a server of the lost cluster | u32 quorum ---- */

void meta_rescue_on_message(Catalog *catalog, Slice body) {
    uint32_t lost, quorum;

    if (bytes_cut_u32(&body, &lost) && bytes_cut_u32(&body, &quorum) &&
        jetstream_is_far(catalog->js, lost))
        note_request(catalog, quorum, lost);
}

void meta_rescue_for_failover(Catalog *catalog, uint32_t lost, uint32_t quorum) {
    const RemoteOps *remote = catalog->js->remote_ops;
    const uint32_t body[] = {lost, quorum};

    remote->tell(remote->cookie, (Slice){0}, CATALOG_RESCUE, slice_from(body, sizeof body));
    note_request(catalog, quorum, lost);
}

/* ---- META.RESCUE: every server answers ---- */

typedef struct HeldAnswer {
    RemoteAsk ask;
    ApiCall *call;
    Slice refusal; /* static; empty: the rescue is accepted */
    Buf fields;
} HeldAnswer;

static void refuse(ApiCall *call, Slice why, Slice fields) {
    api_reply_error_with(call, api_error_with(api_arena(call), JSClusterRescueErr, why), fields);
}

static void send_answer(RemoteAsk *ask) {
    HeldAnswer *held = CONTAINER_OF(ask, HeldAnswer, ask);
    Buf out;

    if (held->refusal.len) {
        refuse(held->call, held->refusal, buf_slice(&held->fields));
    } else {
        ask->catalog->meta_replica.rescue_answer = 0;
        api_begin(held->call, &out);
        buf_append(&out, buf_slice(&held->fields));
        api_finish(held->call, &out);
    }
    buf_done(&held->fields);
    mem_free(held);
}

/* Takes call. The operator's next command needs a meta leader, so an acceptance waits for one. A
 * refusal waits longer than any acceptance, because a client may read only the first answer. */
static void hold_answer(ApiCall *call, Slice refusal, Slice fields) {
    Catalog *catalog = call->js->catalog;
    HeldAnswer *held = mem_alloc(sizeof *held);

    *held = (HeldAnswer){.ask.end = send_answer, .call = call, .refusal = refusal};
    buf_append(&held->fields, fields);
    remote_ask_add(&held->ask, NULL);
    if (refusal.len) {
        (void)remote_ask_await(&held->ask, catalog, REFUSAL_NS);
        return;
    }
    release_answer(catalog);
    catalog->meta_replica.rescue_answer = remote_ask_await(&held->ask, catalog, ANSWER_NS);
}

typedef struct RescueRequest {
    int64_t quorum;
} RescueRequest;

static const JsonField request_rows[] = {
    JSON_ROW(RescueRequest, quorum, "quorum_needed", JSON_INT, .go_type = "int"),
};
static const JsonSchema request_schema = JSON_SCHEMA("JSApiMetaRescueRequest", request_rows);

/* Returns what stands against the rescue; empty: nothing. Under a meta leader only streams can be
 * in need of one, and it begins at once. */
static Slice try_rescue(Catalog *catalog, int64_t asked, size_t quorum) {
    if (asked < 1 || (uint64_t)asked > quorum)
        return LIT("raft: rescue quorum must be between 1 and current quorum");
    if (journal_leader(&catalog->group))
        return server_change_give_up_stores(catalog, (Slice){0}) ? (Slice){0}
                                                                 : LIT("raft: leader is known");
    if (journal_is_stopped(&catalog->group))
        return LIT("raft: not a voting member");
    return journal_last_entry(&catalog->group).index ? (Slice){0} : LIT("raft: log is empty");
}

static void answer(ApiCall *call) {
    JetStream *js = call->js;
    MetaReplica *meta_replica = &js->catalog->meta_replica;
    RescueRequest request = {0};
    Buf fields = {0};

    if (!api_read_body(call, &request_schema, JSON_STRICT, &request))
        return;
    size_t quorum = count_voters(js->catalog).all / 2 + 1;
    Slice why = try_rescue(js->catalog, request.quorum, quorum);
    json_add_text(&fields, "server", js->options->server_name);
    json_add_text(&fields, "server_id", js->options->server_id);
    if (json_is_empty_object(call->body)) {
        api_reply_error_with(call, api_error(JSBadRequestErr), buf_slice(&fields));
    } else if (why.len && !atomic_count_get(&js->leads_catalog)) { /* another one may accept */
        hold_answer(call, why, buf_slice(&fields));
    } else if (why.len) {
        refuse(call, why, buf_slice(&fields));
    } else {
        note_request(js->catalog, (size_t)request.quorum, 0);
        json_add_u64(&fields, "prev_quorum", quorum);
        json_add_u64(&fields, "new_quorum", meta_replica->rescue_quorum);
        hold_answer(call, why, buf_slice(&fields));
        json_add_text(&fields, "cluster", js->options->cluster_name);
        api_advisory(js, js->system, LIT("ADVISORY.SERVER.META_RESCUE"), LIT("meta_rescue"),
                     buf_slice(&fields));
    }
    buf_done(&fields);
}

/* After a start a server has links before it has the reports of the others. */
static bool may_hear(const RemoteServer *server, uint64_t now_ns) {
    return atomic_count_get(&server->reported_ns) == 0 || remote_server_is_online(server, now_ns);
}

static void pass_to_all(ApiCall *call) {
    const RemoteRequest request = {.subject = call->subject,
                                   .reply = call->reply,
                                   .headers = call->headers,
                                   .payload = call->body,
                                   .client = call->client,
                                   .hops = 1};
    uint64_t number;
    void *server;

    for (size_t at = 0; call->hops == 0 && map64_next(&call->js->servers, &at, &number, &server);)
        if (may_hear(server, call->home->now_ns))
            (void)remote_request_send(call->js, call->account, server, &request);
    api_continue(call, call->home->all[0], answer);
}

void catalog_on_meta_rescue(ApiCall *call) {
    api_continue(call, account_home(call->account), pass_to_all);
}
