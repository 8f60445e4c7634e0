#include "catalog/health/server_summary.h"

#include <stdlib.h>
#include <string.h>

#include "base/bytes.h"
#include "base/mem.h"
#include "base/sort.h"
#include "catalog/catalog_private.h"
#include "catalog/health/group_health.h"
#include "catalog/health/own_report.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/meta_members.h"
#include "journal/offline.h"
#include "proto/json.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/usage.h"

/* If a server lists so many replicas, the rest of them count as catching up. */
enum { FAULTS_MAX = 8192 };
/* Further held streams of one server are not shown. */
enum { HOLDS_MAX = 1024 };
/* Servers come and go under new names. Beyond so many, the silent ones are forgotten. */
enum { SUMMARIES_MAX = 2 * META_REPLICAS_MAX };
/* A longer status of backups is not sent. */
enum { BACKUP_BYTES_MAX = 16 * 1024 };

/* Twice this is less than SERVER_SILENCE_NS, so a server that has died never counts as heard. */
#define JUST_NOW_NS ((uint64_t)2 * NS_PER_S)

enum { PART_RELEASE, PART_BUILD, PART_MONITOR_URL, PART_FAULTS, PARTS };

/* CATALOG_SUMMARY, little-endian. The parts follow, and then a u32 length and so many bytes of
 * GroupHold, sorted by group, and likewise the status of backups and the u32 numbers of the members
 * that the sender hears. Release 0.3.0 ends before these numbers, and release 0.4.0 after them.
 * Then come the u32 groups that lag briefly, sorted, the sender's OwnReport, and the
 * u32 groups of its partial copies, sorted. A later release may append more. */
typedef struct __attribute__((packed)) SummaryHead {
    uint64_t file_bytes, memory_bytes;
    uint32_t lengths[PARTS];
} SummaryHead;

/* PART_FAULTS is a list of these, sorted by group. */
typedef struct __attribute__((packed)) GroupFault {
    uint32_t group;
    uint8_t fault;
} GroupFault;

typedef struct Received {
    uint64_t at_ns;
    ServerSummary summary;
    char bytes[]; /* the server's name, then the parts */
} Received;

/* Visits each worker in turn, and ends on the catalog's. */
typedef struct Sweep {
    Mail mail; /* first */
    VEC(GroupFault) faults;
    VEC(GroupHold) holds;
    VEC(ReplicaLag) lags; /* one for each of the faults */
    VEC(uint32_t) partial;
    Mail *then;
} Sweep;

static ServerIdentity own_identity;
static char own_backup[BACKUP_BYTES_MAX];
static size_t own_backup_len;

void server_summary_set_identity(ServerIdentity identity) {
    own_identity = identity;
}

void server_summary_set_backup(Slice json) {
    own_backup_len = json.len <= sizeof own_backup ? json.len : 0;
    (void)bytes_put(own_backup, slice_first(json, own_backup_len));
}

/* This orders GroupFault, GroupHold and ReplicaLag, which all begin with the group. */
static int by_group(const void *a, const void *b) {
    uint32_t x = bytes_get_u32(a), y = bytes_get_u32(b);
    return (x > y) - (x < y);
}

/* ---- receiving ---- */

static bool is_fresh(const Catalog *catalog, const Received *received) {
    return catalog->js->home->now_ns - received->at_ns < SERVER_SILENCE_NS;
}

/* False: none is silent. */
static bool forget_one_silent(Catalog *catalog) {
    Slice name;
    void *received;

    for (size_t at = 0; map_next(&catalog->summaries, &at, &name, &received);)
        if (!is_fresh(catalog, received)) {
            mem_free(map_remove(&catalog->summaries, name));
            return true;
        }
    return false;
}

void server_summary_forget(Catalog *catalog, Slice server) {
    mem_free(map_remove(&catalog->summaries, server));
}

/* Takes the next of those that follow the parts. Empty: there is none. */
static Slice cut_appendix(Slice *rest) {
    uint32_t len;
    if (!bytes_cut_u32(rest, &len) || len > rest->len)
        return *rest = (Slice){0};
    const Slice appendix = slice_first(*rest, len);
    *rest = slice_from_at(*rest, len);
    return appendix;
}

static bool is_json_object(Slice text) {
    size_t at = 0;
    return slice_starts_with(text, LIT("{")) && json_check(text, &at, false, NULL) == OK &&
           at == text.len;
}

void server_summary_on_message(Catalog *catalog, Slice server, Slice body) {
    SummaryHead head;
    Slice parts[PARTS];
    uint64_t length = 0;

    if (body.len < sizeof head || server.len == 0)
        return;
    memcpy(&head, body.ptr, sizeof head);
    for (size_t i = 0; i < PARTS; i++)
        length += head.lengths[i];
    body = slice_from_at(body, sizeof head);
    if (length > body.len)
        return;
    if (catalog->cluster && !server_summary_of(catalog, server).is_fresh)
        own_report_note_return(catalog->cluster->own_report);
    server_summary_forget(catalog, server);
    if (catalog->summaries.len >= SUMMARIES_MAX && !forget_one_silent(catalog))
        return;

    Received *received = mem_alloc(sizeof *received + server.len + body.len);
    memcpy(received->bytes, server.ptr, server.len);
    (void)bytes_put(received->bytes + server.len, body);
    for (size_t i = 0, at = server.len; i < PARTS; at += head.lengths[i++])
        parts[i] = slice_from(received->bytes + at, head.lengths[i]);
    Slice rest = slice_from(received->bytes + server.len + length, body.len - length);
    const Slice holds = cut_appendix(&rest), backup = cut_appendix(&rest);
    const Slice heard = cut_appendix(&rest), lags = cut_appendix(&rest);
    const Slice report = cut_appendix(&rest);
    received->at_ns = catalog->js->home->now_ns;
    received->summary = (ServerSummary){
        .identity = {parts[PART_RELEASE], parts[PART_BUILD], parts[PART_MONITOR_URL]},
        .file_bytes = head.file_bytes,
        .memory_bytes = head.memory_bytes,
        .faults = parts[PART_FAULTS],
        .holds = holds,
        .backup = is_json_object(backup) ? backup : (Slice){0},
        .heard = heard,
        .lags = lags,
        .report = report,
        .partial = cut_appendix(&rest),
        .is_fresh = true};
    map_put(&catalog->summaries, slice_from(received->bytes, server.len), received);
}

void server_summaries_done(Catalog *catalog) {
    map_done_with_values(&catalog->summaries);
}

ServerSummary server_summary_of(const Catalog *catalog, Slice server) {
    const Received *received = map_get(&catalog->summaries, server);

    return received && is_fresh(catalog, received) ? received->summary : (ServerSummary){0};
}

static Slice just_heard(const Catalog *catalog, const Received *received) {
    return received && catalog->js->home->now_ns - received->at_ns < JUST_NOW_NS
               ? received->summary.heard
               : (Slice){0};
}

Slice server_summary_heard_by(const Catalog *catalog, Slice server) {
    return just_heard(catalog, map_get(&catalog->summaries, server));
}

bool server_summaries_hear(const Catalog *catalog, uint32_t server) {
    uint32_t number;
    Slice name;
    void *value;

    for (size_t at = 0; map_next(&catalog->summaries, &at, &name, &value);)
        for (Slice rest = just_heard(catalog, value); bytes_cut_u32(&rest, &number);)
            if (number == server)
                return true;
    return false;
}

Fault server_summary_fault(const ServerSummary *summary, uint32_t group) {
    const GroupFault key = {.group = group};
    size_t count = summary->faults.len / sizeof key;
    const GroupFault *found =
        count ? bsearch(&key, summary->faults.ptr, count, sizeof key, by_group) : NULL;

    if (found && found->fault < FAULT_KINDS)
        return found->fault;
    return found || count >= FAULTS_MAX ? FAULT_CATCHING_UP : FAULT_NONE;
}

static bool lists_group(Slice list, uint32_t group) {
    const size_t count = list.len / sizeof group;
    return count && bsearch(&group, list.ptr, count, sizeof group, by_group);
}

bool server_summary_lags_briefly(const ServerSummary *summary, uint32_t group) {
    return lists_group(summary->lags, group);
}

bool server_summary_has_partial_copy(const ServerSummary *summary, uint32_t group) {
    return lists_group(summary->partial, group);
}

const GroupHold *server_summary_hold(const ServerSummary *summary, uint32_t group) {
    const size_t count = summary->holds.len / sizeof(GroupHold);
    return count ? bsearch(&group, summary->holds.ptr, count, sizeof(GroupHold), by_group) : NULL;
}

/* Each record of the list begins with its group. */
static void select_listed(Slice list, size_t record_bytes, const Map64 *from, Map64 *into) {
    for (size_t at = 0; at + record_bytes <= list.len; at += record_bytes) {
        uint32_t group;
        memcpy(&group, list.ptr + at, sizeof group);
        void *value = map64_get(from, group);
        if (value)
            map64_put(into, group, value);
    }
}

bool server_summary_select(const ServerSummary *summary, const Map64 *from, Map64 *into) {
    if (!summary->is_fresh || summary->faults.len / sizeof(GroupFault) >= FAULTS_MAX)
        return false;
    select_listed(summary->faults, sizeof(GroupFault), from, into);
    select_listed(summary->holds, sizeof(GroupHold), from, into);
    return true;
}

/* ---- sending ---- */

static void append_heard(Buf *body, const Catalog *catalog) {
    uint32_t numbers[META_REPLICAS_MAX], count = 0;
    const Member *member;

    for (size_t i = 0; count < META_REPLICAS_MAX && (member = members_at(catalog->members, i)); i++)
        if (catalog_is_online(catalog, member->server->number) &&
            catalog->js->home->now_ns <
                atomic_count_get(&member->server->reported_ns) + JUST_NOW_NS)
            numbers[count++] = member->server->number;
    bytes_append_u32(body, count * (uint32_t)sizeof *numbers);
    buf_append_bytes(body, numbers, count * sizeof *numbers);
}

static void append_appendix(Buf *body, Slice appendix) {
    bytes_append_u32(body, (uint32_t)appendix.len);
    buf_append(body, appendix);
}

static void append_report(Buf *body, const Catalog *catalog, const Sweep *sweep) {
    OwnReport *report = catalog->cluster->own_report;
    Buf lags = {0};

    if (report)
        own_report_write_lags(report, sweep->lags.at, sweep->lags.len, &lags);
    append_appendix(body, buf_slice(&lags));
    append_appendix(body, report ? own_report_bytes(report) : (Slice){0});
    append_appendix(body, slice_from(sweep->partial.at, sweep->partial.len * sizeof(uint32_t)));
    buf_done(&lags);
}

static void send_summary(Catalog *catalog, const Sweep *sweep) {
    const JetStream *js = catalog->js;
    const Slice faults = slice_from(sweep->faults.at, sweep->faults.len * sizeof(GroupFault));
    Buf body = {0};
    SummaryHead head = {.file_bytes = usage_of_server(js, STORAGE_FILE),
                        .memory_bytes = usage_of_server(js, STORAGE_MEMORY)};

    const Slice parts[PARTS] = {own_identity.release, own_identity.build, own_identity.monitor_url,
                                faults};
    for (size_t i = 0; i < PARTS; i++)
        head.lengths[i] = (uint32_t)parts[i].len;
    buf_append_bytes(&body, &head, sizeof head);
    for (size_t i = 0; i < PARTS; i++)
        buf_append(&body, parts[i]);
    append_appendix(&body, slice_from(sweep->holds.at, sweep->holds.len * sizeof(GroupHold)));
    append_appendix(&body, slice_from(own_backup, own_backup_len));
    if (catalog->members)
        append_heard(&body, catalog);
    else
        append_appendix(&body, (Slice){0});
    append_report(&body, catalog, sweep);
    js->remote_ops->tell(js->remote_ops->cookie, (Slice){0}, CATALOG_SUMMARY, buf_slice(&body));
    server_summary_on_message(catalog, js->options->server_name, buf_slice(&body));
    buf_done(&body);
}

static void add_lag(Sweep *sweep, ReplicaLag lag, Fault fault) {
    if (sweep->faults.len == FAULTS_MAX)
        return;
    vec_push(&sweep->faults, ((GroupFault){lag.group, (uint8_t)fault}));
    vec_push(&sweep->lags, lag);
}

static void add_fault(Sweep *sweep, uint32_t group, Fault fault) {
    add_lag(sweep, (ReplicaLag){.group = group}, fault);
}

static void add_missing_accounts(Sweep *sweep, const Catalog *catalog) {
    uint64_t group;
    void *value;

    if (!catalog->group.is_reluctant) /* unfit_tick has found all accounts */
        return;
    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &value);) {
        const Asset *asset = value;
        if (catalog_is_here(catalog, asset) &&
            (!asset->account || asset->account_assets->is_unserved))
            add_fault(sweep, asset->group, FAULT_NO_ACCOUNT);
    }
}

static void check_replica(JournalGroup *group, void *cookie) {
    Sweep *sweep = cookie;
    ReplicaStatus status;

    if (group->id == 0 || group->offline || !journal_replica_status(group, &status))
        return;
    GroupReasons reasons = group_health_of_replica(&status);
    const Stream *stream = map64_get(&group->home->jetstream->streams, group->id);
    if (stream && stream_is_read_replica(stream))
        reasons &= ~(GroupReasons)REASON_NO_VOTE;
    if (reasons && (reasons & REASON_NO_VOTE || status.applied == 0) &&
        sweep->partial.len < FAULTS_MAX)
        vec_push(&sweep->partial, group->id);
    if (reasons & REASON_DAMAGED)
        add_fault(sweep, group->id, FAULT_CORRUPT);
    else if (reasons & REASON_NO_LEADER)
        add_fault(sweep, group->id, FAULT_NO_LEADER);
    else if (reasons)
        add_lag(sweep, (ReplicaLag){group->id, reasons == REASON_BEHIND}, FAULT_CATCHING_UP);
}

static Fault fault_of_offline(const JournalGroup *group) {
    if (group->offline != OFFLINE_INDEX_UNREADABLE)
        return FAULT_DATA_LOST;
    return journal_is_damaged(group) ? FAULT_CORRUPT : FAULT_INDEX_UNREADABLE;
}

static void add_offline(Sweep *sweep, const Journal *journal) {
    uint64_t id;
    void *group;

    for (size_t at = 0; map64_next(journal_offline_groups(journal), &at, &id, &group);)
        add_fault(sweep, (uint32_t)id, fault_of_offline(group));
}

static void add_holds(Sweep *sweep, const JetStream *js) {
    TxnChain chain;
    uint64_t group;
    void *stream;

    for (size_t at = 0;
         sweep->holds.len < HOLDS_MAX && map64_next(&js->overdue_holds, &at, &group, &stream);) {
        const bool is_held = txn_state_held_chain(stream, &chain);
        ASSERT(is_held);
        vec_push(&sweep->holds,
                 ((GroupHold){(uint32_t)group, (uint32_t)chain.streams[chain.at + 1].group,
                              (uint32_t)chain.streams[chain.count - 1].group}));
    }
}

static void on_sweep(Worker *here, Mail *mail) {
    Sweep *sweep = (Sweep *)mail;
    Catalog *catalog = here->jetstream->catalog;

    journal_each_awake(here->journal, check_replica, sweep);
    add_offline(sweep, here->journal);
    add_holds(sweep, here->jetstream);
    if (here->index > 0) {
        worker_post(here, here->all[here->index - 1], mail);
        return;
    }
    if (catalog->cluster) {
        add_missing_accounts(sweep, catalog);
        sort_vec(&sweep->faults, by_group);
        sort_vec(&sweep->holds, by_group);
        sort_vec(&sweep->lags, by_group);
        sort_vec(&sweep->partial, by_group);
        send_summary(catalog, sweep);
    }
    if (sweep->then)
        worker_post(here, here, sweep->then);
    vec_done(&sweep->lags);
    vec_done(&sweep->partial);
    vec_done(&sweep->faults);
    vec_done(&sweep->holds);
    mem_free(sweep);
}

void server_summary_share(Catalog *catalog, Mail *then) {
    Worker *home = catalog->js->home;
    Sweep *sweep = mem_zalloc(sizeof *sweep);

    sweep->mail.arrive = on_sweep;
    sweep->then = then;
    worker_post(home, home->all[home->count - 1], &sweep->mail);
}
