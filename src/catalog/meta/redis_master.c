#include "catalog/meta/redis_master.h"

#include "base/bytes.h"
#include "catalog/meta/catalog_cluster.h"

/* Reports come each second. A server that is silent for so long is gone. */
static constexpr uint64_t SILENCE_NS = (uint64_t)3 * NS_PER_S;
/* A second less, so a master stops naming itself before the others can replace it. */
static constexpr uint64_t SURE_NS = (uint64_t)2 * NS_PER_S;
/* After a gap, old reports arrive first. */
static constexpr uint64_t SETTLE_NS = NS_PER_S;
/* The meta leader looks again so long after a proposal, which may be refused. */
static constexpr uint64_t RETRY_NS = (uint64_t)100 * NS_PER_MS;

/* CATALOG_REDIS_PORT, little-endian. The two hosts follow. */
typedef struct __attribute__((packed)) PortHead {
    uint64_t index; /* first: a new one alone is no news */
    uint32_t server, master;
    uint16_t own_port, passed_port;
    uint32_t own_len, passed_len;
} PortHead;

typedef struct HeardPort {
    uint64_t heard_ns;
    PortReport report;
    char hosts[];
} HeardPort;

struct RedisMaster {
    Catalog *catalog;
    Timer timer;
    MasterPort port; /* zero: this server has none */
    Buf host;        /* of port.address */
    Map64 heard;     /* server -> HeardPort */
    Buf told;        /* the last CATALOG_REDIS_PORT; empty: the next one is due */
    MasterView view;
    Buf view_host;
    uint64_t majority_ns; /* when it last heard a majority */
    uint64_t settled_ns;
    uint64_t proposed_index, retry_ns;
    bool is_handing_over;
};

static uint64_t now_of(const RedisMaster *master) {
    return master->catalog->js->home->now_ns;
}

/* True: that time is yet to come, and the timer will fire by then. */
static bool is_before(RedisMaster *master, uint64_t due_ns) {
    if (now_of(master) >= due_ns)
        return false;
    if (!timer_is_set(&master->timer) || due_ns < master->timer.due_ns)
        timer_set(master->catalog->js->home, &master->timer, due_ns);
    return true;
}

/* ---- who is heard ---- */

static bool is_own(const Catalog *catalog, const Member *member) {
    return member->server->number == members_own_number(catalog->members);
}

static bool is_voter(const Member *member) {
    return member->state == MEMBER_ACTIVE || member->state == MEMBER_LEAVING;
}

/* The majority is that of the member's region, or with NULL that of all members. */
static uint64_t majority_heard_ns(const Catalog *catalog, const Member *region) {
    uint64_t heard_ns[META_REPLICAS_MAX];
    const Member *member;
    size_t count = 0;

    for (size_t i = 0; count < META_REPLICAS_MAX && (member = members_at(catalog->members, i)); i++)
        if (is_voter(member) && (!region || member_is_near(member, region)))
            heard_ns[count++] = is_own(catalog, member) ? catalog->js->home->now_ns
                                : atomic_count_get(&member->server->is_lost)
                                    ? 0
                                    : atomic_count_get(&member->server->reported_ns);
    return master_majority_heard_ns(heard_ns, count);
}

static bool has_heard_majority(RedisMaster *master, uint64_t within_ns) {
    return master->majority_ns && is_before(master, master->majority_ns + within_ns);
}

/* The buckets of a region serve without the meta group, so the region's own majority counts too. */
static void note_majority(RedisMaster *master, const Member *own) {
    const Catalog *catalog = master->catalog;
    const uint64_t near_ns = majority_heard_ns(catalog, own),
                   all_ns = majority_heard_ns(catalog, NULL);

    if (!has_heard_majority(master, SURE_NS) ||
        !jetstream_has_level(catalog->js, SECOND_REDIS_LEVEL))
        master->settled_ns = now_of(master) + SETTLE_NS;
    master->majority_ns = catalog_is_shut_out(catalog) ? 0 : near_ns > all_ns ? near_ns : all_ns;
}

static bool is_sure(RedisMaster *master) {
    return has_heard_majority(master, SURE_NS) && !is_before(master, master->settled_ns);
}

/* ---- reports ---- */

/* NULL: none is recent, or its catalog is one that a rescue has left behind. */
static const PortReport *heard_report(RedisMaster *master, const Member *member) {
    const HeardPort *heard = map64_get(&master->heard, member->server->number);

    return heard && is_voter(member) && !member_has_outdated_meta_replica(member) &&
                   !atomic_count_get(&member->server->is_lost) &&
                   is_before(master, heard->heard_ns + SILENCE_NS)
               ? &heard->report
               : NULL;
}

static PortReport own_report(RedisMaster *master, const Member *own) {
    const Catalog *catalog = master->catalog;
    const Member *recorded = members_redis_master(catalog->members, own);
    const PortReport *its = recorded ? heard_report(master, recorded) : NULL;
    const bool can_serve = !master->port.is_leaving && own->state == MEMBER_ACTIVE &&
                           catalog->meta_replica.membership == MEMBERSHIP_CONFIRMED &&
                           has_heard_majority(master, SILENCE_NS);

    return (PortReport){.server = own->server->number,
                        .own = can_serve ? master->port.address : (RedisAddress){},
                        .index =
                            journal_is_stopped(&catalog->group) ? 0 : catalog->group.index_applied,
                        .master = recorded ? recorded->server->number : 0,
                        .passed = its ? its->own : (RedisAddress){}};
}

static MasterRank rank_of(const Catalog *catalog, const Member *member) {
    const uint32_t number = member->server->number;

    if (member->is_evacuated || member->has_failed_disk ||
        catalog_links_of(catalog, number) != LINK_GOOD ||
        catalog->js->home->now_ns < atomic_count_get(&member->server->unfit_until_ns))
        return MASTER_UNFIT;
    return number == members_leader(catalog->members) ? MASTER_LEADS_META : MASTER_GOOD;
}

/* Those of that member's region. They lie in room. */
static PortReports list_reports(RedisMaster *master, const Member *region, const PortReport *own,
                                PortReport room[META_REPLICAS_MAX]) {
    const Catalog *catalog = master->catalog;
    const Member *member;
    size_t count = 0;

    for (size_t i = 0; count < META_REPLICAS_MAX && (member = members_at(catalog->members, i));
         i++) {
        const PortReport *report = is_own(catalog, member) ? own : heard_report(master, member);
        if (!report || !member_is_near(member, region))
            continue;
        room[count] = *report;
        room[count++].rank = rank_of(catalog, member);
    }
    return (PortReports){room, count};
}

static void tell(RedisMaster *master, const PortReport *report) {
    const RemoteOps *remote = master->catalog->js->remote_ops;
    const PortHead head = {report->index,
                           report->server,
                           report->master,
                           report->own.port,
                           report->passed.port,
                           (uint32_t)report->own.host.len,
                           (uint32_t)report->passed.host.len};
    Buf body = {};

    buf_append_bytes(&body, &head, sizeof head);
    buf_append(&body, report->own.host);
    buf_append(&body, report->passed.host);
    if (!master->told.len ||
        !slice_equal(slice_from_at(buf_slice(&body), sizeof head.index),
                     slice_from_at(buf_slice(&master->told), sizeof head.index)))
        remote->tell(remote->cookie, (Slice){}, CATALOG_REDIS_PORT, buf_slice(&body));
    buf_done(&master->told);
    master->told = body;
}

void redis_master_on_message(RedisMaster *master, Slice server, Slice body) {
    const Members *members = master->catalog->members;
    PortHead head;

    if (!members || body.len < sizeof head)
        return;
    memcpy(&head, body.ptr, sizeof head);
    const Slice hosts = slice_from_at(body, sizeof head);
    const RemoteServer *sender = members_remote(members, head.server);
    if (!sender || !slice_equal(remote_server_name(sender), server) ||
        (uint64_t)head.own_len + head.passed_len > hosts.len)
        return;
    HeardPort *heard = mem_alloc(sizeof *heard + hosts.len);
    *heard = (HeardPort){
        now_of(master),
        {.server = head.server,
         .own = {slice_from(heard->hosts, head.own_len), head.own_port},
         .index = head.index,
         .master = head.master,
         .passed = {slice_from(heard->hosts + head.own_len, head.passed_len), head.passed_port}}};
    (void)bytes_put(heard->hosts, hosts);
    mem_free(map64_remove(&master->heard, head.server));
    map64_put(&master->heard, head.server, heard);
    redis_master_wake(master->catalog);
}

/* ---- the meta leader's choice ---- */

/* Looks for a member that should be the master of its region, and is not. Proposes one change at a
 * time, so that each is judged by a catalog that has the last one. */
static void choose(RedisMaster *master, const PortReport *own) {
    Catalog *catalog = master->catalog;
    PortReport room[META_REPLICAS_MAX];
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)); i++) {
        const Member *recorded = members_redis_master(catalog->members, member);
        const uint32_t before = recorded ? recorded->server->number : 0;
        if (member == recorded || master_choose(list_reports(master, member, own, room), before) !=
                                      member->server->number)
            continue;
        if (is_before(master, master->retry_ns))
            return;
        master->retry_ns = now_of(master) + RETRY_NS;
        (void)is_before(master, master->retry_ns);
        if (catalog->group.pause ||
            (catalog->group.in_flight > 0 && catalog->group.index_applied < master->proposed_index))
            return;
        server_change_propose(
            catalog, (ServerChange){member->server->number, SERVER_SET_REDIS_MASTER}, NULL);
        master->proposed_index = catalog->group.index_last;
        return;
    }
}

/* ---- what the port is told ---- */

/* A new cluster is about to commit the level, and must not name three masters meanwhile. */
static bool is_below_level(const Catalog *catalog) {
    const Member *member;

    if (jetstream_has_level(catalog->js, SECOND_REDIS_LEVEL))
        return false;
    for (size_t i = 0; (member = members_at(catalog->members, i)); i++) {
        const uint64_t level = atomic_count_get(&member->server->level);
        if (level && level < SECOND_REDIS_LEVEL)
            return true;
    }
    return false;
}

static void show(RedisMaster *master, MasterView view) {
    const MasterView shown = master->view;

    if (!master->port.on_view)
        return;
    atomic_count_set(master->port.sure_until_ns,
                     view.address.port ? master->majority_ns + SURE_NS : 0);
    if (view.hears_majority == shown.hears_majority &&
        view.is_below_level == shown.is_below_level &&
        redis_address_equal(view.address, shown.address))
        return;
    buf_clear(&master->view_host);
    buf_append(&master->view_host, view.address.host);
    view.address.host = buf_slice(&master->view_host);
    master->view = view;
    master->port.on_view(master->port.cookie, &view);
}

/* Returns the master's address, or none. */
static RedisAddress agree(RedisMaster *master, const Member *own) {
    const PortReport report = own_report(master, own);
    PortReport room[META_REPLICAS_MAX];
    const PortReports near = list_reports(master, own, &report, room);
    const RedisAddress address = master_address(near, master_newest(near));

    if (master->port.address.port || report.master)
        tell(master, &report);
    if (!is_sure(master))
        return (RedisAddress){};
    if (catalog_is_leading(master->catalog))
        choose(master, &report);
    master->is_handing_over = master->port.is_leaving && !address.port && master_choose(near, 0);
    return address;
}

static void update(RedisMaster *master) {
    const Catalog *catalog = master->catalog;
    const Member *own = catalog->members
                            ? members_find(catalog->members, members_own_number(catalog->members))
                            : NULL;
    MasterView view = {};

    timer_cancel(catalog->js->home, &master->timer);
    master->is_handing_over = false;
    if (own && jetstream_is_clustered(catalog->js)) {
        note_majority(master, own);
        view.hears_majority = has_heard_majority(master, SILENCE_NS);
        view.is_below_level = is_below_level(catalog);
        if (jetstream_has_level(catalog->js, SECOND_REDIS_LEVEL))
            view.address = agree(master, own);
    }
    show(master, view);
}

static void on_timer(Timer *timer) {
    update(CONTAINER_OF(timer, RedisMaster, timer));
}

RedisMaster *redis_master_new(Catalog *catalog) {
    RedisMaster *master = mem_zalloc(sizeof *master);

    master->catalog = catalog;
    timer_init(&master->timer, on_timer);
    return master;
}

void redis_master_free(RedisMaster *master) {
    timer_cancel(master->catalog->js->home, &master->timer);
    map64_done_with_values(&master->heard);
    buf_done(&master->host);
    buf_done(&master->told);
    buf_done(&master->view_host);
    mem_free(master);
}

static bool is_needed(const RedisMaster *master) {
    return master->port.address.port || master->heard.len;
}

void redis_master_tick(RedisMaster *master) {
    buf_clear(&master->told);
    if (is_needed(master))
        update(master);
}

void redis_master_wake(const Catalog *catalog) {
    if (catalog->cluster && is_needed(catalog->cluster->redis_master))
        timer_set(catalog->js->home, &catalog->cluster->redis_master->timer,
                  catalog->js->home->now_ns);
}

void redis_master_set_port(Catalog *catalog, const MasterPort *port) {
    if (!catalog->cluster)
        return;
    RedisMaster *master = catalog->cluster->redis_master;
    buf_clear(&master->host);
    buf_append(&master->host, port->address.host);
    master->port = *port;
    master->port.address.host = buf_slice(&master->host);
    update(master);
}

bool redis_master_is_handing_over(const Catalog *catalog) {
    return catalog->cluster && catalog->cluster->redis_master->is_handing_over;
}
