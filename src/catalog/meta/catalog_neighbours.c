/* What catalogs report to each other each second, and how a server that reports becomes a member.
 */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "catalog/keys/catalog_keys.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/cluster_history.h"
#include "catalog/meta/cluster_level.h"
#include "catalog/meta/lone_member.h"
#include "catalog/meta/membership.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/redis_master.h"
#include "catalog/meta/super_cluster.h"
#include "stream/write/usage.h"

/* A report is little-endian. Behind its head come the cluster's name and the tags, each behind its
 * length, a ReportState, min_replicas (u8) and a ReportTail. Releases before 0.5.0 end after
 * min_replicas, or before it if that is not set. */
typedef struct __attribute__((packed)) ReportHead {
    uint64_t store, cluster, index_last, max_file, max_memory;
    uint32_t named;
    uint16_t tag_count;
    uint8_t has_streams;
} ReportHead;

typedef struct __attribute__((packed)) ReportState {
    MemberStatus status;
    uint64_t index_applied; /* of the catalog */
    uint32_t other_clusters;
    MemberDisk disk;
} ReportState;

typedef struct __attribute__((packed)) ReportTail {
    uint64_t file_bytes, memory_bytes, volume_size, volume_used; /* as in ServerRoom */
    uint8_t has_failed_disk, is_memory_full;
} ReportTail;

BootstrapServer neighbours_own_facts(const CatalogCluster *cluster) {
    const Catalog *catalog = cluster->catalog;
    return (BootstrapServer){
        .name = lone_member_name(catalog),
        .store = cluster->store,
        .cluster = catalog->members ? members_cluster(catalog->members) : 0,
        .index_last = catalog->group.index_last,
        .named = catalog->js->remote_ops->named(catalog->js->remote_ops->cookie),
        /* Keys count as streams: joining another meta group would lose them. */
        .has_streams = catalog->assets.len + catalog->hidden.len + catalog_key_count(catalog) > 0,
        .cluster_name =
            jetstream_has_gateway(catalog->js) ? catalog->js->options->cluster_name : LIT(""),
        .other_clusters = (uint32_t)jetstream_other_cluster_count(catalog->js),
    };
}

size_t neighbours_list_online(const CatalogCluster *cluster, BootstrapServer out[NEIGHBOURS_MAX]) {
    size_t count = 0;

    for (size_t i = 0; i < cluster->count; i++)
        if (neighbour_is_online(cluster, &cluster->all[i]))
            out[count++] = cluster->all[i].facts;
    return count;
}

void neighbour_done(Neighbour *neighbour) {
    mem_free((char *)(uintptr_t)neighbour->facts.name.ptr);
    mem_free((char *)(uintptr_t)neighbour->facts.cluster_name.ptr);
}

static void append_text(Buf *out, Slice text) {
    uint16_t len = (uint16_t)text.len;
    buf_append_bytes(out, &len, sizeof len);
    buf_append(out, slice_first(text, len));
}

void neighbours_tell_report(const CatalogCluster *cluster) {
    const Catalog *catalog = cluster->catalog;
    const JetStreamOptions *options = catalog->js->options;
    BootstrapServer own = neighbours_own_facts(cluster);
    const ServerRoom room = usage_server_room(catalog->js);
    const ReportTail tail = {room.stored[STORAGE_FILE],
                             room.stored[STORAGE_MEMORY],
                             room.volume_size,
                             room.volume_used,
                             unfit_has_failed_disk(catalog, &cluster->disk),
                             room.is_memory_full};
    Buf body = {0};
    ReportHead head = {
        .store = own.store,
        .cluster = own.cluster,
        .index_last = own.index_last,
        .max_file = room.limit[STORAGE_FILE],
        .max_memory = room.limit[STORAGE_MEMORY],
        .named = own.named,
        .tag_count = (uint16_t)options->tag_count,
        .has_streams = own.has_streams,
    };
    buf_append_bytes(&body, &head, sizeof head);
    append_text(&body, options->cluster_name);
    for (size_t i = 0; i < options->tag_count; i++)
        append_text(&body, options->tags[i]);
    const ReportState state = {meta_replica_status(catalog), catalog->group.index_applied,
                               own.other_clusters, unfit_disk_report(&cluster->disk)};
    buf_append_bytes(&body, &state, sizeof state);
    buf_append_char(&body, (char)options->min_replicas);
    buf_append_bytes(&body, &tail, sizeof tail);
    join_announce(cluster);
    cluster_history_tell(cluster->history);
    catalog->js->remote_ops->tell(catalog->js->remote_ops->cookie, (Slice){0}, CATALOG_REPORT,
                                  buf_slice(&body));
    membership_ask(catalog);
    if (catalog->members) {
        MemberReport report = {.name = own.name,
                               .cluster = options->cluster_name,
                               .tags = options->tags,
                               .tag_count = options->tag_count,
                               .store = own.store,
                               .status = state.status,
                               .index_applied = catalog->group.index_applied,
                               .has_failed_disk = tail.has_failed_disk,
                               .room = room};
        members_report(catalog->members, &report, catalog->js->home->now_ns);
    }
    buf_done(&body);
}

static bool cut_text(Slice *from, Slice *out) {
    uint16_t len;
    if (from->len < sizeof len)
        return false;
    memcpy(&len, from->ptr, sizeof len);
    *from = slice_from_at(*from, sizeof len);
    if (from->len < len)
        return false;
    *out = slice_first(*from, len);
    *from = slice_from_at(*from, len);
    return true;
}

/* Servers come and go under new names. One with streams is awaited until there is a cluster. */
static void forget_silent_neighbours(CatalogCluster *cluster) {
    const Catalog *catalog = cluster->catalog;
    for (size_t i = cluster->count; i-- > 0;) {
        Neighbour *one = &cluster->all[i];
        if (catalog->js->home->now_ns - one->heard_ns < NEIGHBOUR_SILENCE_NS ||
            (one->facts.has_streams && !catalog->group.replica))
            continue;
        neighbour_done(one);
        cluster->all[i] = cluster->all[--cluster->count];
        cluster->all[cluster->count] = (Neighbour){0};
    }
}

static Neighbour *need_neighbour(CatalogCluster *cluster, Slice name) {
    for (size_t i = 0; i < cluster->count; i++)
        if (slice_equal(cluster->all[i].facts.name, name))
            return &cluster->all[i];
    if (cluster->count == NEIGHBOURS_MAX)
        forget_silent_neighbours(cluster);
    if (cluster->count == NEIGHBOURS_MAX)
        return NULL;
    Neighbour *neighbour = &cluster->all[cluster->count++];
    neighbour->facts.name = slice_of_text(slice_to_text(name));
    cluster->newest_ns = cluster->catalog->js->home->now_ns;
    return neighbour;
}

typedef struct __attribute__((packed)) MemberSaid {
    uint32_t number;
    uint64_t store;
} MemberSaid;

void neighbours_propose_member(Catalog *catalog, Slice name, uint64_t store) {
    MemberSaid said = {members_last_number(catalog->members) + 1, store};
    Record draft = {.type = RECORD_MEMBER,
                    .time_ns = clock_wall_ns(),
                    .subject = name,
                    .payload = slice_from(&said, sizeof said)};
    ProposalContext context = {0};
    journal_append(catalog->js->journal, &catalog->group, &draft, &context, true);
}

bool catalog_add_member(Catalog *catalog, uint32_t number, uint64_t store, Slice name) {
    if (members_number_of(catalog->members, name, store) || members_find(catalog->members, number))
        return false;
    members_add(catalog->members, number, store, name);
    reconciler_wake(catalog, NULL);
    if (store != STORE_OF_NATS_SERVER)
        LOG_INFO("JetStream has a new server", "name=%.*s", SLICE_ARG(name));
    return true;
}

void catalog_apply_member(Catalog *catalog, const Record *record) {
    MemberSaid said;
    if (record->payload.len != sizeof said || !catalog->members)
        return;
    memcpy(&said, record->payload.ptr, sizeof said);
    /* In a super-cluster the server is proposed again, with its cluster. */
    if (members_have_clusters(catalog->members) && said.store != STORE_OF_NATS_SERVER)
        return;
    if (catalog_add_member(catalog, said.number, said.store, record->subject))
        catalog_tell_servers(catalog);
}

bool catalog_hears_other_store(const Catalog *catalog, Slice name, uint64_t store) {
    const CatalogCluster *cluster = catalog->cluster;

    for (size_t i = 0; i < cluster->count; i++)
        if (slice_equal(cluster->all[i].facts.name, name))
            return cluster->all[i].facts.store != store &&
                   !super_cluster_find_namesake(catalog, &cluster->all[i].facts) &&
                   catalog->js->home->now_ns - cluster->all[i].heard_ns < NEIGHBOUR_SILENCE_NS;
    return false;
}

bool catalog_expects_servers(const Catalog *catalog) {
    const CatalogCluster *cluster = catalog->cluster;
    uint64_t now_ns = catalog->js->home->now_ns;
    const Member *member;

    for (size_t i = 0; i < cluster->count; i++) { /* one that is about to join */
        const Neighbour *one = &cluster->all[i];
        if (!one->facts.cluster && !one->facts.has_streams && !one->is_refused &&
            now_ns - one->heard_ns < NEIGHBOUR_SILENCE_NS)
            return true;
    }
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (member->state == MEMBER_ACTIVE && member->status.level == 0 &&
            now_ns - cluster->alone_since_ns < NEIGHBOUR_SILENCE_NS)
            return true;
    return false;
}

static void admit(Catalog *catalog, Neighbour *neighbour, uint8_t level) {
    if (!cluster_level_admits(catalog, level))
        return;
    if (super_cluster_concerns(catalog, &neighbour->facts))
        super_cluster_admit(catalog, neighbour, level);
    else
        neighbours_propose_member(catalog, neighbour->facts.name, neighbour->facts.store);
}

bool neighbours_has_own_jetstream(const CatalogCluster *cluster) {
    return cluster->catalog->group.replica || neighbours_own_facts(cluster).has_streams;
}

bool neighbour_is_foreign(const CatalogCluster *cluster, const Neighbour *other) {
    const Members *members = cluster->catalog->members;

    return (other->has_begun || other->facts.has_streams) &&
           !(members && other->facts.cluster == members_cluster(members)) &&
           neighbours_has_own_jetstream(cluster);
}

bool neighbours_is_foreign(const CatalogCluster *cluster, Slice name) {
    for (size_t i = 0; i < cluster->count; i++)
        if (slice_equal(cluster->all[i].facts.name, name))
            return neighbour_is_foreign(cluster, &cluster->all[i]) ||
                   super_cluster_find_namesake(cluster->catalog, &cluster->all[i].facts);
    return false;
}

/* A made-up name may differ between the servers of one cluster, but not with a gateway. */
static void note_cluster_name(const Catalog *catalog, BootstrapServer *facts, Slice name) {
    if (!jetstream_has_gateway(catalog->js) || slice_equal(facts->cluster_name, name))
        return;
    mem_free((char *)(uintptr_t)facts->cluster_name.ptr);
    facts->cluster_name = slice_of_text(slice_to_text(name));
}

/* The tail begins with a whole ReportState. */
static void read_report_tail(Slice tail, MemberReport *report, BootstrapServer *facts) {
    ReportState state;
    ReportTail last;

    memcpy(&state, tail.ptr, sizeof state);
    report->status = state.status;
    report->index_applied = state.index_applied;
    report->disk = state.disk;
    facts->other_clusters = state.other_clusters;
    tail = slice_from_at(tail, sizeof state);
    if (tail.len && (uint8_t)tail.ptr[0] <= STREAM_REPLICAS_MAX)
        report->min_replicas = (uint8_t)tail.ptr[0];
    if (tail.len < 1 + sizeof last)
        return;
    memcpy(&last, tail.ptr + 1, sizeof last);
    report->has_failed_disk = last.has_failed_disk != 0;
    report->room = (ServerRoom){
        .stored = {[STORAGE_FILE] = last.file_bytes, [STORAGE_MEMORY] = last.memory_bytes},
        .volume_size = last.volume_size,
        .volume_used = last.volume_used,
        .is_memory_full = last.is_memory_full != 0};
}

void neighbours_on_report(CatalogCluster *cluster, Slice name, Slice body) {
    Catalog *catalog = cluster->catalog;
    Arena *arena = catalog->js->home->turn;
    ReportHead head;
    MemberReport report = {.name = name};

    if (body.len < sizeof head)
        return;
    memcpy(&head, body.ptr, sizeof head);
    body = slice_from_at(body, sizeof head);
    Slice *tags = arena_alloc(arena, (head.tag_count + 1) * sizeof *tags);
    bool is_whole = cut_text(&body, &report.cluster);
    for (size_t i = 0; is_whole && i < head.tag_count; i++)
        is_whole = cut_text(&body, &tags[i]);
    Neighbour *neighbour =
        is_whole && body.len >= sizeof(ReportState) ? need_neighbour(cluster, name) : NULL;
    if (!neighbour)
        return;
    bool is_back = catalog->js->home->now_ns - neighbour->heard_ns > NEIGHBOUR_SILENCE_NS;
    if (is_back) /* after a pause old reports arrive first: nobody bootstraps on these */
        cluster->newest_ns = catalog->js->home->now_ns;
    neighbour->heard_ns = catalog->js->home->now_ns;
    neighbour->facts = (BootstrapServer){
        .name = neighbour->facts.name,
        .store = head.store,
        .cluster = head.cluster,
        .index_last = head.index_last,
        .named = head.named,
        .has_streams = head.has_streams,
        .cluster_name = neighbour->facts.cluster_name,
    };
    note_cluster_name(catalog, &neighbour->facts, report.cluster);
    read_report_tail(body, &report, &neighbour->facts);
    neighbour->has_leader = report.status.has_leader;
    neighbour->has_begun = head.cluster && report.status.meta_replica;
    promise_judge(cluster);
    if (!catalog->members || cluster_level_refuses(catalog, neighbour, report.status.level))
        return;
    report.tags = tags;
    report.tag_count = head.tag_count;
    report.index_last = head.index_last;
    report.room.limit[STORAGE_FILE] = head.max_file;
    report.room.limit[STORAGE_MEMORY] = head.max_memory;
    report.store = head.store;
    const Member *member = members_report(catalog->members, &report, neighbour->heard_ns);
    if (member) {
        meta_replica_check(catalog, member);
        cluster_level_consider(catalog);
        redis_master_wake(catalog);
        catalog_release_for_servers(catalog, member->server);
    }
    if (is_back)
        catalog_tell_own_leads(catalog, name);
    if (member && head.cluster != 0 && catalog_is_leading(catalog) &&
        members_own_number(catalog->members) > catalog->founders)
        promise_invite(
            cluster, name); /* it may have missed that this server joined, and then cannot answer */
    if (head.cluster != 0)
        return;
    if (member)
        promise_invite(cluster, name); /* its promise is all that is missing */
    else if (!head.has_streams && catalog_is_leading(catalog) && !join_is_outnumbered(cluster))
        admit(catalog, neighbour, report.status.level);
}
