#include "catalog/meta/unfit.h"

#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "catalog/catalog_private.h"
#include "catalog/health/server_summary.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/link_probe.h"
#include "catalog/meta/step_down.h"
#include "journal/raft/replica.h"
#include "journal/store_memory.h"
#include "store/log/log_stats.h"
#include "stream/lifecycle/stream_lifecycle.h"
#include "stream/write/usage.h"

static void step_down_from_all(Worker *here, Mail *mail) {
    (void)step_down_all(here->jetstream);
    mem_free(mail);
}

static void step_down_where_reluctant(Worker *here, Mail *mail) {
    step_down_reluctant(here->jetstream);
    mem_free(mail);
}

static void tell_workers(Worker *home, void (*arrive)(Worker *here, Mail *mail)) {
    for (unsigned i = 0; i < home->count; i++) {
        Mail *mail = mem_zalloc(sizeof *mail);
        mail->arrive = arrive;
        worker_post(home, home->all[i], mail);
    }
}

typedef struct RoomNews {
    Mail mail; /* first */
    bool lacks_room[2];
} RoomNews;

void unfit_note_reluctance(JetStream *js) {
    uint64_t group;
    void *stream;

    for (size_t at = 0; map64_next(&js->streams, &at, &group, &stream);)
        stream_note_reluctance(stream);
}

static void take_room_news(Worker *here, Mail *mail) {
    JetStream *js = here->jetstream;

    memcpy(js->lacks_room, ((RoomNews *)mail)->lacks_room, sizeof js->lacks_room);
    unfit_note_reluctance(js);
    mem_free(mail);
}

/* JetStream.lacks_room changes after this tick. So the step-downs begin a tick later, when the
 * replicas that crossed their limits with the same message have said so too. */
static void note_room(const JetStream *js) {
    RoomNews news = {.mail.arrive = take_room_news};

    for (Storage storage = 0; storage < sizeof news.lacks_room; storage++)
        news.lacks_room[storage] = usage_lacks_room(js, storage, js->lacks_room[storage]) ||
                                   journal_memory_state(js->journal) == MEMORY_FULL;
    if (memcmp(news.lacks_room, js->lacks_room, sizeof news.lacks_room) == 0)
        return;
    for (unsigned i = 0; i < js->home->count; i++) {
        RoomNews *copy = mem_alloc(sizeof *copy);
        *copy = news;
        worker_post(js->home, js->home->all[i], &copy->mail);
    }
}

static bool lacks_an_account(const Catalog *catalog) {
    Slice name;
    void *assets;

    for (size_t at = 0; map_next(&catalog->accounts, &at, &name, &assets);)
        if (((const AccountAssets *)assets)->order.len > 0 &&
            !jetstream_enabled_account(catalog->js, name))
            return true;
    return false;
}

/* Its removal usually follows, and the nats tool cannot remove the meta leader. */
static bool is_evacuated(const Catalog *catalog) {
    const Member *own = members_find(catalog->members, members_own_number(catalog->members));
    return own && own->is_evacuated;
}

/* ---- a slow disk ---- */

typedef struct PeerDisks {
    uint32_t servers[CLUSTER_PEERS_MAX];
    uint64_t write_ms[CLUSTER_PEERS_MAX];
    size_t count;
    bool are_all_good;
} PeerDisks;

typedef struct DiskNews {
    Mail mail; /* first */
    bool is_slow;
    SlowDisk disk;
} DiskNews;

MemberDisk unfit_disk_report(const OwnDisk *disk) {
    const uint64_t ms = disk->watch.write_ms ? disk->watch.write_ms : 1;
    return (MemberDisk){ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX, (uint8_t)disk->watch.state};
}

bool unfit_has_failed_disk(const Catalog *catalog, const OwnDisk *disk) {
    return journal_health(catalog->js->journal) == ERR_IO || disk_is_hanging(&disk->watch);
}

static void list_peer_disks(const Catalog *catalog, PeerDisks *out) {
    const uint64_t now_ns = catalog->js->home->now_ns;
    const Member *member;

    out->count = 0;
    out->are_all_good = true;
    for (size_t i = 0;
         out->count < CLUSTER_PEERS_MAX && (member = members_at(catalog->members, i)) != NULL;
         i++) {
        const RemoteServer *server = member->server;
        if (server->number == members_own_number(catalog->members) || member_is_gone(member) ||
            !remote_server_is_online(server, now_ns))
            continue;
        out->servers[out->count] = server->number;
        out->write_ms[out->count++] = member->disk.write_ms;
        out->are_all_good &= member->disk.state == DISK_GOOD;
    }
}

static DiskSample take_sample(OwnDisk *disk, const Log *log) {
    LogStats stats;

    log_stats(log, &stats);
    const DiskSample sample = {.writes = stats.commits - disk->commits,
                               .writes_ms = stats.busy_ns / NS_PER_MS - disk->busy_ms,
                               .pending_ms = stats.pending_ns / NS_PER_MS};
    disk->commits += sample.writes;
    disk->busy_ms += sample.writes_ms;
    return sample;
}

static void take_disk_news(Worker *here, Mail *mail) {
    const DiskNews *news = (DiskNews *)mail;
    JetStream *js = here->jetstream;

    journal_set_slow_disk(js->journal, news->is_slow);
    if (news->is_slow)
        step_down_for_disk(js, &news->disk);
    mem_free(mail);
}

static void tell_disk_news(Worker *home, const DiskWatch *watch, const PeerDisks *peers) {
    DiskNews news = {.mail.arrive = take_disk_news,
                     .is_slow = watch->state == DISK_SLOW,
                     .disk.is_hanging = watch->write_ms >= DISK_HANGING_MS};

    for (size_t i = 0; i < peers->count; i++)
        if (disk_is_outrun_by(watch, peers->write_ms[i]))
            news.disk.faster[news.disk.faster_count++] = peers->servers[i];
    for (unsigned i = 0; i < home->count; i++) {
        DiskNews *copy = mem_alloc(sizeof *copy);
        *copy = news;
        worker_post(home, home->all[i], &copy->mail);
    }
}

/* While any disk is in doubt, all servers write. So each has a recent time to report, also without
 * clients. */
static void watch_disk(Catalog *catalog, OwnDisk *disk) {
    const JetStream *js = catalog->js;
    const char *dir = js->options->journal.log.dir;
    const bool was_slow = disk->watch.state == DISK_SLOW;
    PeerDisks peers;

    list_peer_disks(catalog, &peers);
    disk->watch = disk_watch_tick(disk->watch, take_sample(disk, journal_log(js->journal)),
                                  peers.write_ms, peers.count);
    const bool is_slow = disk->watch.state == DISK_SLOW;
    if (is_slow && !was_slow)
        LOG_WARNING("the disk is much slower than those of other servers, or hangs: this server "
                    "hands over its leaderships",
                    "dir=%s write_ms=%llu next=\"no data is lost; check or replace the disk\"", dir,
                    (unsigned long long)disk->watch.write_ms);
    else if (was_slow && !is_slow)
        LOG_INFO("the disk keeps up with the other servers again: this server may lead",
                 "dir=%s write_ms=%llu", dir, (unsigned long long)disk->watch.write_ms);
    if (is_slow || was_slow)
        tell_disk_news(js->home, &disk->watch, &peers);
    if (disk->watch.state != DISK_GOOD || !peers.are_all_good)
        journal_probe_disk(&catalog->group);
}

/* ---- a broken link ---- */

typedef struct SuccessorsMail {
    Mail mail; /* first */
    Successors successors;
} SuccessorsMail;

static void take_successors(Worker *here, Mail *mail) {
    step_down_for_link(here->jetstream, &((SuccessorsMail *)mail)->successors);
    mem_free(mail);
}

/* The reports lie in the memory of the turn. */
static LinkReports list_link_reports(const Catalog *catalog) {
    LinkReport *reports = arena_alloc(catalog->js->home->turn, META_REPLICAS_MAX * sizeof *reports);
    const Member *member;
    size_t count = 0;

    for (size_t i = 0; count < META_REPLICAS_MAX && (member = members_at(catalog->members, i)); i++)
        if (!member_is_gone(member))
            reports[count++] = (LinkReport){
                member->server->number,
                link_probes_correct(catalog->cluster->link_probes, member->server->number,
                                    server_summary_heard_by(catalog, member_name(member))),
                member_cluster(member)};
    return (LinkReports){reports, count};
}

static void leave_broken_link(const Catalog *catalog, LinkReports reports) {
    const uint32_t own = members_own_number(catalog->members);
    SuccessorsMail found = {.mail.arrive = take_successors};
    Worker *home = catalog->js->home;

    for (const LinkReport *other = reports.at; other < reports.at + reports.count; other++)
        if (members_find(catalog->members, other->server)->state == MEMBER_ACTIVE &&
            link_watch_is_better(&catalog->cluster->links, reports, other->server, own))
            found.successors.servers[found.successors.count++] = other->server;
    for (unsigned i = 0; found.successors.count && i < home->count; i++) {
        SuccessorsMail *copy = mem_alloc(sizeof *copy);
        *copy = found;
        worker_post(home, home->all[i], &copy->mail);
    }
}

static LinkState own_links(const Catalog *catalog) {
    return catalog_links_of(catalog, members_own_number(catalog->members));
}

static void follow_links(const Catalog *catalog, LinkReports reports, LinkState before) {
    const LinkState now = own_links(catalog);

    if (now == LINK_BROKEN && before == LINK_GOOD)
        LOG_WARNING("the link to another server is broken: this server hands over its leaderships",
                    "next=\"no data is lost; `holdwater status` names the link, repair it\"");
    else if (now == LINK_GOOD && before != LINK_GOOD)
        LOG_INFO("the links to the other servers have stayed up:", "leaderships may return");
    if (catalog->cluster->links.links.len) /* The meta leader may leave a whole region. */
        leave_broken_link(catalog, reports);
}

static void watch_links(const Catalog *catalog) {
    const LinkState before = own_links(catalog);
    const LinkReports reports = list_link_reports(catalog);

    link_watch_tick(&catalog->cluster->links, reports);
    follow_links(catalog, reports, before);
}

void unfit_note_broken_link(const Catalog *catalog, uint32_t one, uint32_t other) {
    if (link_watch_is_broken(&catalog->cluster->links, one, other))
        return;
    const LinkState before = own_links(catalog);
    const LinkReports reports = list_link_reports(catalog);
    link_watch_note_proof(&catalog->cluster->links, reports, one, other);
    follow_links(catalog, reports, before);
}

void unfit_tick(Catalog *catalog, OwnDisk *disk) {
    const JetStream *js = catalog->js;

    if (!catalog->members)
        return;
    journal_set_reluctant(&catalog->group, lacks_an_account(catalog) ||
                                               join_is_spoke(catalog->cluster) ||
                                               is_evacuated(catalog));
    note_room(js);
    watch_disk(catalog, disk);
    link_probes_on_heartbeats(catalog); /* of new members */
    watch_links(catalog);
    bool refuses_writes = journal_health(js->journal) != OK;
    bool delays_writes = disk->watch.state == DISK_SLOW || disk_is_hanging(&disk->watch);
    if (refuses_writes || delays_writes)
        js->remote_ops->tell(js->remote_ops->cookie, (Slice){0}, CATALOG_UNFIT, (Slice){0});
    if (delays_writes)
        members_note_unfit(catalog->members, js->options->server_name, UNFIT_DISK,
                           js->home->now_ns);
    if (refuses_writes) {
        tell_workers(js->home, step_down_from_all);
    } else if (catalog->group.is_reluctant || js->lacks_room[STORAGE_FILE] ||
               js->lacks_room[STORAGE_MEMORY] || (js->cut_off && js->cut_off->len)) {
        tell_workers(js->home, step_down_where_reluctant);
    }
}
