/* The other servers that this one has links to, on the main worker. */
#include <string.h>

#include "cluster/cluster_private.h"
#include "cluster/missing_links.h"
#include "tls/tls_names.h"

static void on_timer(Timer *timer);
static void tell_all(Task *task);
static void review_lanes(Cluster *cluster);

Member *member_by_id(const ClusterMain *main, Slice id) {
    for (size_t i = 0; i < main->members.len; i++) {
        Member *member = main->members.at[i];
        if (!member->is_leaving && slice_equal(member->id, id))
            return member;
    }
    return NULL;
}

Member *member_by_name(const ClusterMain *main, Slice name) {
    for (size_t i = 0; i < main->members.len; i++) {
        Member *member = main->members.at[i];
        if (!member->is_leaving && slice_equal(member->name, name))
            return member;
    }
    return NULL;
}

Member *member_by_session(const ClusterMain *main, uint64_t session) {
    for (size_t i = 0; i < main->members.len; i++)
        if (main->members.at[i]->session == session)
            return main->members.at[i];
    return NULL;
}

size_t members_count_in(const ClusterMain *main, Slice cluster) {
    size_t count = 0;
    for (size_t i = 0; i < main->members.len; i++)
        count +=
            !main->members.at[i]->is_leaving && slice_equal(main->members.at[i]->cluster, cluster);
    return count;
}

/* ---- begin and end ---- */

typedef struct LeaveMail {
    Mail mail; /* first */
    uint64_t session;
    const char *reason; /* static */
} LeaveMail;

static void leave_arrives(Worker *here, Mail *mail) {
    LeaveMail *leave = CONTAINER_OF(mail, LeaveMail, mail);
    cluster_close_session(here->cluster, leave->session, leave->reason);
    mem_free(leave);
}

static void close_lanes(Member *member, const char *reason) {
    Worker *home = member->main->home;
    timer_cancel(home, &member->timer);
    for (unsigned i = 0; i < home->count; i++) {
        LeaveMail *mail = mem_zalloc(sizeof *mail);
        *mail = (LeaveMail){{.arrive = leave_arrives}, member->session, reason};
        worker_post(home, home->all[i], &mail->mail);
    }
}

/* A server has one set of lanes: what its old ones still bring would come out of order. */
static void close_old_lanes(const ClusterMain *main, Slice name) {
    for (size_t i = 0; i < main->members.len; i++)
        if (main->members.at[i]->is_leaving && slice_equal(main->members.at[i]->name, name))
            close_lanes(main->members.at[i], "Duplicate Route");
}

/* CLUSTER_PEERS_MAX: none is free. */
static unsigned free_index(const ClusterMain *main) {
    bool is_used[CLUSTER_PEERS_MAX] = {0};
    unsigned index = 0;
    for (size_t i = 0; i < main->members.len; i++)
        is_used[main->members.at[i]->index] = true;
    while (index < CLUSTER_PEERS_MAX && is_used[index])
        index++;
    return index;
}

Member *member_new(Cluster *main, LinkSetup *setup, const ClusterUrl *url,
                   const DialAddress *dialled) {
    unsigned index = free_index(main->main);
    if (index == CLUSTER_PEERS_MAX) {
        LOG_ERR("No room for another server in the cluster:", "%.*s", SLICE_ARG(setup->peer_name));
        return NULL;
    }
    Member *namesake = member_by_name(main->main, setup->peer_name);
    if (namesake && namesake->cluster.len) /* see handshake_is_name_taken */
        member_leave(namesake, "Duplicate Server Name");
    close_old_lanes(main->main, setup->peer_name);
    Member *member = mem_zalloc(sizeof *member);
    Arena *arena = arena_new_small();
    *member = (Member){
        .main = main,
        .session = ++main->main->last_session,
        .index = index,
        .arena = arena,
        .id = arena_copy(arena, setup->peer_id),
        .name = arena_copy(arena, setup->peer_name),
        .ip = arena_copy(arena, setup->ip),
        .cluster = arena_copy(arena, setup->peer_cluster),
        .port = setup->port,
        .is_dialled = url != NULL,
        .is_tunnelled = setup->via.len > 0,
        .lane_misses = setup->via.len ? LANE_MISSES_MAX : 0,
        .jetstream_id = setup->peer_jetstream_id,
    };
    if (url) {
        member->url = (ClusterUrl){arena_copy(arena, url->host), arena_copy(arena, url->user),
                                   arena_copy(arena, url->password), url->port};
        member->dialled = *dialled;
    }
    tls_peer_key(setup->codec, member->key);
    timer_init(&member->timer, on_timer);
    vec_push(&main->main->members, member);
    missing_links_on_linked(main->main->missing, member);
    return member;
}

void member_free(Member *member) {
    timer_cancel(member->main->home, &member->timer);
    if (member->gossip_arena)
        arena_free(member->gossip_arena);
    connection_counts_done(&member->counts);
    arena_free(member->arena);
    mem_free(member);
}

static void free_when_down(Member *member) {
    ClusterMain *main = member->main->main;
    for (size_t i = 0; i < main->members.len && member->open_links == 0; i++)
        if (main->members.at[i] == member) {
            const ClusterFacts *facts = member->main->facts;
            facts->on_members(facts->cookie); /* its index is free for another server */
            vec_remove_ordered(&main->members, i);
            member_free(member);
            return;
        }
}

/* The server is no member any more. */
static void leave(Member *member) {
    Cluster *cluster = member->main;
    member->is_leaving = true;
    review_lanes(cluster);
    members_tell_gossip(cluster);
    cluster->facts->on_members(cluster->facts->cookie);
    routes_on_member_gone(cluster, member->id, member->name);
}

void member_leave(Member *member, const char *reason) {
    if (member->is_leaving)
        return;
    close_lanes(member, reason);
    leave(member);
    cluster_close_session(member->main, member->session, reason); /* control */
}

static bool is_ended_by_peer(const char *reason) {
    return strcmp(reason, conn_end_text(CONN_END_PEER, NULL)) == 0 ||
           strcmp(reason, conn_end_text(CONN_END_READ_ERROR, NULL)) == 0 ||
           strcmp(reason, conn_end_text(CONN_END_WRITE_ERROR, NULL)) == 0;
}

/* A server that stops closes all its links, and the end of the control link overtakes the last
 * messages on the lanes. So these get one ping interval to end by themselves. */
static void on_control_end(Member *member, const char *reason) {
    Worker *home = member->main->home;
    int64_t interval_ns = member->main->main->options.ping_interval_ns;
    if (is_ended_by_peer(reason))
        timer_set(home, &member->timer,
                  home->now_ns + (interval_ns > 0 ? (uint64_t)interval_ns : LINK_PING_NS));
    else
        close_lanes(member, reason);
    leave(member);
}

void member_doubt(Member *member) {
    const Cluster *cluster = member->main;
    for (size_t i = 0; i < cluster->links.len; i++)
        if (cluster->links.at[i]->peer->session == member->session)
            link_doubt(cluster->links.at[i]);
}

static void dial_lanes(Member *member) {
    for (unsigned lane = 0; member->may_have_lanes && lane < LINK_LANES; lane++) {
        const DialPurpose purpose = {.session = member->session,
                                     .lane = lane,
                                     .cluster = member->cluster,
                                     .url = member->url,
                                     .address = member->dialled};
        if (member->is_dialling[lane] || member->open_lanes[lane])
            continue;
        if (handshake_dial(member->main, &purpose) == OK)
            member->is_dialling[lane] = true;
        else
            timer_set(member->main->home, &member->timer,
                      member->main->home->now_ns + CLUSTER_LANE_RETRY_NS);
    }
}

static void on_timer(Timer *timer) {
    Member *member = CONTAINER_OF(timer, Member, timer);
    if (member->is_leaving)
        close_lanes(member, "Stale Connection");
    else
        dial_lanes(member);
}

static size_t count_with_id(const ClusterMain *main, uint64_t id) {
    size_t count = 0;
    for (size_t i = 0; id != 0 && id != JETSTREAM_ID_UNKNOWN && i < main->members.len; i++)
        count += !main->members.at[i]->is_leaving && main->members.at[i]->jetstream_id == id;
    return count;
}

/* A server without a JetStream of its own serves the one that most members have. */
static uint64_t choose_served_id(const ClusterMain *main) {
    uint64_t chosen = main->served_id;

    if (main->jetstream_id != 0)
        return main->jetstream_id;
    for (size_t i = 0; i < main->members.len; i++) {
        uint64_t id = main->members.at[i]->jetstream_id;
        if (id != chosen && count_with_id(main, id) > count_with_id(main, chosen))
            chosen = id;
    }
    return count_with_id(main, chosen) ? chosen : 0;
}

/* Opens and closes lanes, so that a message from here reaches one JetStream at most. */
static void review_lanes(Cluster *cluster) {
    ClusterMain *main = cluster->main;

    missing_links_review_soon(main->missing);
    main->served_id = choose_served_id(main);
    for (size_t i = 0; i < main->members.len && !main->is_closed; i++) {
        Member *member = main->members.at[i];
        bool fits = main->served_id != JETSTREAM_ID_UNKNOWN &&
                    (member->jetstream_id == 0 || member->jetstream_id == main->served_id);
        if (member->is_leaving || member->may_have_lanes == fits)
            continue;
        member->may_have_lanes = fits;
        if (!fits)
            close_lanes(member, LANE_OTHER_JETSTREAM);
        else if (member->is_dialled)
            dial_lanes(member);
        cluster->facts->on_members(cluster->facts->cookie);
    }
}

void cluster_set_jetstream_id(Cluster *main, uint64_t id) {
    if (main->main->jetstream_id == id)
        return;
    main->main->jetstream_id = id;
    members_tell_gossip(main);
    review_lanes(main);
}

/* What this server offers on its lanes to the member. */
static Compression compression_for(const Member *member) {
    return link_compression_of(
        cluster_options_of(member->main->main, link_kind_for(member->cluster)));
}

void members_change_compression(Cluster *main) {
    for (size_t i = 0; i < main->main->members.len; i++) {
        const Member *member = main->main->members.at[i];
        link_compression_change(main, member->session, compression_for(member));
    }
}

void member_take_link(Member *member, LinkSetup *setup) {
    Cluster *cluster = member->main;
    unsigned lane = setup->lane;
    member->open_links++;
    if (lane == LANE_CONTROL) {
        link_open(cluster, setup);
        review_lanes(cluster);
        members_tell_gossip(cluster);
        return;
    }
    const Compression now = compression_for(member);
    bool was_reloaded = !compression_equal(&setup->offered, &now); /* during the handshake */
    member->is_dialling[lane] = false;
    member->open_lanes[lane]++;
    if (!setup->via.len)
        member->lane_misses = 0;
    worker_post(cluster->home, cluster->home->all[lane % cluster->home->count], &setup->mail);
    if (was_reloaded)
        link_compression_change(cluster, member->session, now);
}

static bool is_miss(const char *reason) {
    return reason && strcmp(reason, LANE_OTHER_SERVER) == 0;
}

/* Behind a load balancer, a lane is dialled until the right server answers or passes it on. */
static uint64_t lane_retry_ns(Cluster *main, const char *reason) {
    if (is_miss(reason))
        return CLUSTER_LANE_RETRY_NS / 20 +
               rand_below(&main->home->rand, CLUSTER_LANE_RETRY_NS / 5);
    return CLUSTER_LANE_RETRY_NS;
}

void member_on_link_end(Cluster *main, uint64_t session, unsigned lane, bool was_open,
                        const char *reason) {
    Member *member = member_by_session(main->main, session);
    if (!member)
        return;
    if (was_open)
        member->open_links--;
    if (lane == LANE_CONTROL && !member->is_leaving) {
        on_control_end(member, reason);
    } else if (lane != LANE_CONTROL) {
        if (was_open)
            member->open_lanes[lane]--;
        else
            member->is_dialling[lane] = false;
        member->lane_misses += is_miss(reason) && member->lane_misses < LANE_MISSES_MAX;
        missing_links_on_failure(main->main->missing, member->id, reason);
        missing_links_review_soon(main->main->missing);
        if (member->is_dialled && !member->is_leaving && main->main->is_started)
            timer_set(main->home, &member->timer, main->home->now_ns + lane_retry_ns(main, reason));
    }
    if (member->is_leaving)
        free_when_down(member);
}

/* ---- gossip ---- */

Slice member_address(const Member *member, Slice told) {
    Buf text = {0};
    if (told.len == 0)
        return told;
    if (told.ptr[0] != ':')
        return told;
    if (member->is_tunnelled)
        return (Slice){0};
    bool is_v6 = slice_find(member->ip, ':') < member->ip.len;
    buf_printf(&text, is_v6 ? "[%.*s]%.*s" : "%.*s%.*s", SLICE_ARG(member->ip), SLICE_ARG(told));
    Slice address = arena_copy(member->main->home->turn, buf_slice(&text));
    buf_done(&text);
    return address;
}

static void tell_all(Task *task) {
    ClusterMain *main = CONTAINER_OF(task, ClusterMain, gossip);
    Cluster *cluster = main->cluster;
    Arena *turn = cluster->home->turn;
    GossipMember *members = arena_zalloc(turn, (main->members.len + 1) * sizeof *members);
    GossipMember *gateways = arena_zalloc(turn, (main->members.len + 1) * sizeof *gateways);
    Gossip gossip = {.cluster = slice_of_text(main->name),
                     .dynamic = main->is_name_dynamic,
                     .ldm = main->is_lame_duck,
                     .counts = true,
                     .jetstream =
                         cluster->facts->has_jetstream ? JETSTREAM_PRESENT : JETSTREAM_ABSENT,
                     .jetstream_id = main->jetstream_id,
                     .address = cluster_own_address(cluster, LINK_ROUTE),
                     .gateway_address = cluster_own_address(cluster, LINK_GATEWAY),
                     .gateway_host = cluster_listen_host(cluster, LINK_GATEWAY),
                     .gateway_port = cluster_port(cluster, LINK_GATEWAY),
                     .client_urls = (Slice *)main->urls.at[CLIENT_URLS],
                     .client_url_count = main->urls.count[CLIENT_URLS],
                     .websocket_urls = (Slice *)main->urls.at[WEBSOCKET_URLS],
                     .websocket_url_count = main->urls.count[WEBSOCKET_URLS],
                     .leafnode_urls = (Slice *)main->urls.at[LEAFNODE_URLS],
                     .leafnode_url_count = main->urls.count[LEAFNODE_URLS],
                     .redis_urls = (Slice *)main->urls.at[REDIS_URLS],
                     .redis_url_count = main->urls.count[REDIS_URLS],
                     .members = members,
                     .gateways = gateways};
    Buf json = {0};
    for (size_t i = 0; i < main->members.len; i++) {
        const Member *member = main->members.at[i];
        if (member->is_leaving)
            continue;
        GossipMember one = {.id = member->id,
                            .name = member->name,
                            .gateway_address =
                                member_address(member, member->gossip.gateway_address),
                            .cluster = member->cluster,
                            .jetstream = member->gossip.jetstream == JETSTREAM_PRESENT};
        if (member->cluster.len) {
            gateways[gossip.gateway_count++] = one;
        } else {
            one.address = member_address(member, member->gossip.address);
            members[gossip.member_count++] = one;
        }
    }
    gossip_write(&json, &gossip);
    Slice body = buf_slice(&json);
    for (size_t i = 0; i < cluster->links.len; i++)
        if (link_is_control(cluster->links.at[i]))
            link_send(cluster->links.at[i], FRAME_GOSSIP, &body, 1, NULL);
    buf_done(&json);
}

void members_tell_gossip(Cluster *main) {
    if (!main->main->is_closed)
        worker_run_this_turn(main->home, &main->main->gossip);
}

void cluster_find_without_jetstream(const Cluster *main, bool out[CLUSTER_PEERS_MAX]) {
    for (size_t i = 0; i < main->main->members.len; i++) {
        const Member *member = main->main->members.at[i];
        out[member->index] = member->gossip.jetstream == JETSTREAM_ABSENT;
    }
}

/* Whether two members have a link to this server, but none to each other. */
static bool lacks_a_member(const Cluster *cluster, const Gossip *gossip, const Member *from) {
    const ClusterMain *main = cluster->main;
    for (size_t i = 0; i < main->members.len; i++) {
        const Member *member = main->members.at[i];
        bool is_there = member == from || member->is_leaving;
        for (size_t k = 0; k < gossip->member_count && !is_there; k++)
            is_there = slice_equal(gossip->members[k].id, member->id);
        for (size_t k = 0; k < gossip->gateway_count && !is_there; k++)
            is_there = slice_equal(gossip->gateways[k].id, member->id);
        if (!is_there)
            return true;
    }
    return false;
}

/* With connect_retries, also one that has dialled first: this server dials when it is gone. */
static void learn_members(Cluster *cluster, const Gossip *gossip) {
    const bool retries = cluster->main->options.connect_retries > 0;
    for (size_t i = 0; i < gossip->member_count; i++)
        if (!slice_equal(gossip->members[i].id, cluster->facts->server_id) &&
            (retries || !member_by_id(cluster->main, gossip->members[i].id)))
            routes_learn(cluster, (Slice){0}, gossip->members[i].address, gossip->members[i].id);
}

/* False: it cannot be read, and nothing changed. */
static bool take_gossip(Member *member, Slice text) {
    Arena *arena = arena_new_small();
    Gossip gossip;
    if (gossip_read(text, arena, &gossip) != OK) {
        arena_free(arena);
        return false;
    }
    if (member->gossip_arena)
        arena_free(member->gossip_arena);
    member->gossip_arena = arena;
    member->gossip = gossip;
    member->gossip_text = arena_copy(arena, text);
    return true;
}

static void on_gossip(void *cookie, PeerLink *link, FrameType type, Slice body, Shared *owner) {
    Cluster *cluster = cookie;
    Member *member = member_by_session(cluster->main, link_peer(link)->session);
    if (!member || member->is_leaving)
        return;
    if (type == FRAME_COUNT && connection_counts_take(member, body))
        return;
    bool is_first = member->gossip_arena == NULL;
    bool is_same = slice_equal(member->gossip_text, body);
    if (type != FRAME_GOSSIP || !take_gossip(member, body)) {
        link_fail(link, "its news cannot be read");
        return;
    }
    const Gossip *gossip = &member->gossip;
    if (!member->cluster.len && !cluster_take_name(cluster, gossip->cluster, gossip->dynamic)) {
        LOG_ERR("Another cluster name came by way of a member:", "\"%.*s\" does not match \"%s\"",
                SLICE_ARG(gossip->cluster), cluster->main->name);
        member_leave(member, "Cluster Name Conflict");
        return;
    }
    if (member->jetstream_id != gossip->jetstream_id) {
        member->jetstream_id = gossip->jetstream_id;
        review_lanes(cluster);
    }
    if (!member->cluster.len) /* another cluster has no say in where the cluster's password goes */
        learn_members(cluster, gossip);
    gateways_learn(member);
    missing_links_review_soon(cluster->main->missing);
    if (is_first)
        connection_counts_tell_all(cluster, link);
    if (is_same)
        return;
    if (lacks_a_member(cluster, gossip, member))
        members_tell_gossip(cluster);
    cluster->facts->on_members(cluster->facts->cookie);
}

void members_init(Cluster *main) {
    const LinkHandler handler = {.cookie = main, .frame = on_gossip};
    task_init(&main->main->gossip, tell_all);
    cluster_handle(main, FRAME_GOSSIP, FRAME_LINK_LAST, &handler);
}

void members_check_pins(Cluster *main) {
    for (size_t i = main->main->members.len; i-- > 0;) {
        Member *member = main->main->members.at[i];
        const TlsContext *tls =
            cluster_options_of(main->main, link_kind_for(member->cluster))->tls.context;
        if (!member->is_leaving && !tls_context_accepts_hash(tls, member->key))
            member_leave(member, "TLS Handshake Failure");
    }
}
