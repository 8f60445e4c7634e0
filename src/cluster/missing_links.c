#include "cluster/missing_links.h"

#include "base/hash.h"

enum {
    MISSING_MAX = CLUSTER_PEERS_MAX, /* further ones wait until these have a link */
    NAMED_MAX = 8,                   /* the others are only counted in a warning */
};

#define REVIEW_NS ((uint64_t)250 * NS_PER_MS)
/* A tunnel depends on a third server and is not replaced, so direct dials get a head start. */
#define DIRECT_NS    ((uint64_t)3 * NS_PER_S)
#define RETRY_NS_MAX ((uint64_t)8 * NS_PER_S)
/* Members notice a dead server up to a ping interval apart, and gossip it until then. */
#define FIRST_WARNING_NS (2 * LINK_PING_NS)
#define NEXT_WARNING_NS  ((uint64_t)60 * NS_PER_S)

typedef struct MissingLink {
    Arena *arena;                             /* of the next three */
    Slice id, name, cluster;                  /* cluster: see link_kind_for */
    Buf failure;                              /* of the last attempt */
    uint64_t review;                          /* the last one that found it missing */
    uint64_t probe_ns, tunnel_ns, warning_ns; /* when each is due */
    uint64_t retry_ns;
    bool is_reported;
} MissingLink;

struct MissingLinks {
    Cluster *main;
    VEC(MissingLink) links;
    uint64_t review;
    Timer timer;
    /* Hashed names of the servers whose last link was a tunnel: their next one does not wait.
     * Beyond MISSING_MAX the oldest is forgotten. */
    VEC(uint64_t) tunnelled;
};

static MissingLink *find(const MissingLinks *all, Slice id) {
    for (size_t i = 0; i < all->links.len; i++)
        if (slice_equal(all->links.at[i].id, id))
            return &all->links.at[i];
    return NULL;
}

static void forget(MissingLinks *all, size_t at) {
    arena_free(all->links.at[at].arena);
    buf_done(&all->links.at[at].failure);
    vec_remove_ordered(&all->links, at);
}

/* ---- tunnels ---- */

/* The length of the list if the name is not in it. */
static size_t find_tunnelled(const MissingLinks *all, Slice name) {
    const uint64_t hash = hash_slice(name);
    size_t at = 0;
    while (at < all->tunnelled.len && all->tunnelled.at[at] != hash)
        at++;
    return at;
}

void missing_links_on_linked(MissingLinks *all, const Member *member) {
    const size_t at = find_tunnelled(all, member->name);
    if (at < all->tunnelled.len)
        vec_remove_ordered(&all->tunnelled, at);
    if (member->is_tunnelled)
        vec_push(&all->tunnelled, hash_slice(member->name));
    if (all->tunnelled.len > MISSING_MAX)
        vec_remove_ordered(&all->tunnelled, 0);
}

void missing_links_on_failure(MissingLinks *all, Slice id, const char *reason) {
    MissingLink *link = find(all, id);
    if (!link || !reason)
        return;
    buf_clear(&link->failure);
    buf_append(&link->failure, slice_of_text(reason));
}

/* A member of its own cluster knows it, and so could pass a connection on. */
static bool may_have_tunnel(const MissingLinks *all, const MissingLink *link) {
    const ClusterMain *main = all->main->main;
    return link->cluster.len && !member_by_id(main, link->id) &&
           gateway_find_server(main, link->cluster, link->id);
}

static bool wants_tunnel(const MissingLinks *all, const MissingLink *link, Slice cluster) {
    return slice_equal(link->cluster, cluster) && all->main->home->now_ns >= link->tunnel_ns &&
           may_have_tunnel(all, link);
}

bool missing_links_want_tunnel(const MissingLinks *all, Slice cluster) {
    for (size_t i = 0; i < all->links.len; i++)
        if (wants_tunnel(all, &all->links.at[i], cluster))
            return true;
    return false;
}

Slice missing_links_take_next(MissingLinks *all, const Member *reached) {
    for (size_t i = 0; i < all->links.len; i++) {
        MissingLink *link = &all->links.at[i];
        if (!wants_tunnel(all, link, reached->cluster) ||
            !gossip_find_member(&reached->gossip, link->id))
            continue;
        link->probe_ns = link->tunnel_ns = all->main->home->now_ns + link->retry_ns;
        if (link->retry_ns < RETRY_NS_MAX)
            link->retry_ns *= 2;
        return link->id;
    }
    return (Slice){0};
}

/* ---- reports ---- */

static void write_remedy(const MissingLinks *all, const MissingLink *link, Buf *out) {
    const ClusterMain *main = all->main->main;
    if (!link->cluster.len)
        buf_append_lit(out, "check the cluster port and login of both servers");
    else if (main->gateway.link.port == 0)
        buf_append_lit(out, "give this server a gateway block");
    else if (!gateway_admits(main, link->cluster))
        buf_printf(out,
                   "reject_unknown_cluster keeps \"%s\" and \"%.*s\" apart, but JetStream needs "
                   "links between all its clusters: name each in the gateways of the other",
                   main->name, SLICE_ARG(link->cluster));
    else
        buf_append_lit(out, "check the gateway blocks of both servers and any load balancer "
                            "between them, and open the gateway port within each cluster");
}

static void write_server(const MissingLink *link, Buf *out) {
    buf_printf(out, "\"%.*s\"", SLICE_ARG(link->name));
    if (link->cluster.len)
        buf_printf(out, " of cluster \"%.*s\"", SLICE_ARG(link->cluster));
}

static void write_consequence(const MissingLinks *all, const MissingLink *link, Buf *out) {
    buf_append_lit(out, ", which other servers reach, so messages are lost: ");
    write_remedy(all, link, out);
    if (link->failure.len)
        buf_printf(out, " (last error: %.*s)", SLICE_ARG(buf_slice(&link->failure)));
}

static void report(const MissingLinks *all, MissingLink *link) {
    Buf text = {0};
    link->is_reported = true;
    link->warning_ns = all->main->home->now_ns + NEXT_WARNING_NS;
    write_server(link, &text);
    write_consequence(all, link, &text);
    LOG_WARNING("No link to server", "%s", buf_text(&text));
    buf_done(&text);
}

size_t cluster_missing_link_count(const Cluster *main) {
    const MissingLinks *all = main->main->missing;
    size_t count = 0;
    for (size_t i = 0; i < all->links.len; i++)
        count += all->links.at[i].is_reported;
    return count;
}

/* The list is in order of age, so the reported ones come first. */
void cluster_write_missing_links(const Cluster *main, Buf *out) {
    const size_t count = main ? cluster_missing_link_count(main) : 0;
    if (count == 0)
        return;
    const MissingLinks *all = main->main->missing;
    buf_printf(out, "%sno link to server", out->len ? "; " : "");
    for (size_t i = 0; i < count && i < NAMED_MAX; i++) {
        buf_append(out, i ? LIT(", ") : LIT(" "));
        write_server(&all->links.at[i], out);
    }
    if (count > NAMED_MAX)
        buf_printf(out, " and %zu more", count - NAMED_MAX);
    write_consequence(all, &all->links.at[0], out);
}

/* ---- the review ---- */

static void note(MissingLinks *all, Slice id, Slice name, Slice cluster) {
    const uint64_t now_ns = all->main->home->now_ns;
    MissingLink *known = find(all, id);
    if (known)
        known->review = all->review;
    if (known || all->links.len == MISSING_MAX)
        return;
    Arena *arena = arena_new_small();
    const MissingLink link = {
        .arena = arena,
        .id = arena_copy(arena, id),
        .name = arena_copy(arena, name),
        .cluster = arena_copy(arena, cluster),
        .review = all->review,
        .tunnel_ns = now_ns + (find_tunnelled(all, name) < all->tunnelled.len ? 0 : DIRECT_NS),
        .warning_ns = now_ns + FIRST_WARNING_NS,
        .retry_ns = CLUSTER_RETRY_NS,
    };
    vec_push(&all->links, link);
}

/* Clusters may reject each other on purpose, unless they share a JetStream. */
static bool is_needed(const Cluster *main, const GossipMember *server, Slice cluster) {
    return !cluster.len || !main->main->gateway.rejects_unknown ||
           gateway_admits(main->main, cluster) || (main->facts->has_jetstream && server->jetstream);
}

/* linked: the names of this server and its members. Gossip may still have their former ids. */
static void review_gossip(MissingLinks *all, const Map *linked, const GossipMember *server,
                          Slice cluster) {
    if (slice_equal(cluster, cluster_name(all->main)))
        cluster = (Slice){0};
    if (server->name.len && !map_get(linked, server->name) && is_needed(all->main, server, cluster))
        note(all, server->id, server->name, cluster);
}

static void review_member(MissingLinks *all, const Map *linked, const Member *member) {
    const Gossip *gossip = &member->gossip;
    for (unsigned lane = 0; member->may_have_lanes && lane < LINK_LANES; lane++)
        if (!member->open_lanes[lane])
            note(all, member->id, member->name, member->cluster);
    for (size_t i = 0; i < gossip->member_count; i++)
        review_gossip(all, linked, &gossip->members[i], member->cluster);
    for (size_t i = 0; i < gossip->gateway_count; i++)
        review_gossip(all, linked, &gossip->gateways[i], gossip->gateways[i].cluster);
}

static void review(MissingLinks *all) {
    const ClusterMain *main = all->main->main;
    Map linked = {0};

    all->review++;
    (void)map_put(&linked, all->main->facts->server_name, all);
    for (size_t i = 0; i < main->members.len; i++)
        if (!main->members.at[i]->is_leaving)
            (void)map_put(&linked, main->members.at[i]->name, all);
    for (size_t i = 0; i < main->members.len; i++)
        if (!main->members.at[i]->is_leaving)
            review_member(all, &linked, main->members.at[i]);
    for (size_t i = all->links.len; i-- > 0;)
        if (all->links.at[i].review != all->review)
            forget(all, i);
    map_done(&linked);
}

static void on_timer(Timer *timer) {
    MissingLinks *all = CONTAINER_OF(timer, MissingLinks, timer);
    const uint64_t now_ns = all->main->home->now_ns;

    if (all->main->main->is_closed)
        return;
    review(all);
    for (size_t i = 0; i < all->links.len; i++) {
        MissingLink *link = &all->links.at[i];
        if (now_ns >= link->probe_ns && may_have_tunnel(all, link)) {
            link->probe_ns = now_ns < link->tunnel_ns ? link->tunnel_ns : now_ns + RETRY_NS_MAX;
            routes_probe(all->main, link->cluster);
        }
        if (now_ns >= link->warning_ns)
            report(all, link);
    }
    if (all->links.len)
        missing_links_review_soon(all);
}

void missing_links_review_soon(MissingLinks *all) {
    if (all->main->main->is_started && !timer_is_set(&all->timer))
        timer_set(all->main->home, &all->timer, all->main->home->now_ns + REVIEW_NS);
}

MissingLinks *missing_links_new(Cluster *main) {
    MissingLinks *all = mem_zalloc(sizeof *all);
    all->main = main;
    timer_init(&all->timer, on_timer);
    return all;
}

void missing_links_free(MissingLinks *all) {
    timer_cancel(all->main->home, &all->timer);
    while (all->links.len)
        forget(all, all->links.len - 1);
    vec_done(&all->links);
    vec_done(&all->tunnelled);
    mem_free(all);
}
