/* Routes: addresses where other servers may be, from the configuration or from members. Those of
 * gateways name their cluster. Each is dialled until there is a link to the server behind it, and
 * again when that is gone. A name that may stand for further servers is looked up again and again,
 * and an address that may be a load balancer's is probed. On the main worker. */
#include <errno.h>
#include <string.h>

#include "cluster/cluster_private.h"
#include "cluster/lookup.h"
#include "cluster/missing_links.h"
#include "cluster/remote_calls.h"

enum {
    REPORT_EVERY = 3600, /* attempts that fail for the same reason */
    REFUSED_RETRY_S_MAX = 8,
    PROBED_ROUTES_MAX = 2, /* more routes than these are taken for a list of the servers */
};
#define LOOK_UP_AGAIN_NS ((uint64_t)10 * NS_PER_S)
#define FIRST_PROBE_NS   ((uint64_t)50 * NS_PER_MS)
/* Servers that have a route to this one have dialled it by then. */
#define SEED_WAIT_NS ((uint64_t)3 * NS_PER_S)

struct Route {
    Cluster *main;
    uint64_t id;
    Arena *arena;
    Slice cluster;  /* see link_kind_for */
    ClusterUrl url; /* of a gateway: without credentials, which gateway_credentials has */
    bool is_configured;
    bool is_shared;      /* several servers of its cluster advertise it */
    uint64_t named_by;   /* the configured route whose name has this address among others; or 0 */
    uint64_t probe_ns;   /* the last wait between two probes */
    bool has_several;    /* its name once had several addresses */
    bool is_under_way;   /* looked up, dialled or in its handshake */
    bool is_gone;        /* freed when nothing is under way */
    char *leads_to;      /* owned: id of the server that was there; NULL: not known */
    char *lost_name;     /* owned: of that server, after its link has ended; may be NULL */
    char *failure;       /* owned: the last one that was logged */
    unsigned attempts;   /* since it worked */
    DialAddress dialled; /* last */
    DialAddress reached; /* where leads_to was */
    Timer timer;
};

static void on_timer(Timer *timer);
static bool has_arrived(const Route *route);
static bool lacks_members(const Route *route);

static void free_route(Route *route) {
    ClusterMain *main = route->main->main;
    for (size_t i = 0; i < main->routes.len; i++)
        if (main->routes.at[i] == route) {
            vec_remove_ordered(&main->routes, i);
            break;
        }
    timer_cancel(route->main->home, &route->timer);
    arena_free(route->arena);
    mem_free(route->leads_to);
    mem_free(route->lost_name);
    mem_free(route->failure);
    mem_free(route);
}

static Route *find_route(const Cluster *main, uint64_t id) {
    for (size_t i = 0; i < main->main->routes.len; i++)
        if (main->main->routes.at[i]->id == id)
            return main->main->routes.at[i];
    return NULL;
}

bool route_is_removed(const Cluster *main, uint64_t id) {
    const Route *route = find_route(main, id);
    return !route || route->is_gone;
}

static void dial_in(Route *route, uint64_t delay_ns) {
    Cluster *main = route->main;
    if (main->main->is_started && !route->is_under_way && !route->is_gone)
        timer_set(main->home, &route->timer, main->home->now_ns + delay_ns);
}

static Route *add_route(Cluster *main, Slice cluster, const ClusterUrl *url, bool is_configured) {
    Route *route = mem_zalloc(sizeof *route);
    Arena *arena = arena_new_small();
    *route = (Route){
        .main = main,
        .id = ++main->main->last_route,
        .arena = arena,
        .cluster = arena_copy(arena, cluster),
        .url = {arena_copy(arena, url->host), arena_copy(arena, url->user),
                arena_copy(arena, url->password), url->port},
        .is_configured = is_configured,
    };
    timer_init(&route->timer, on_timer);
    vec_push(&main->main->routes, route);
    dial_in(route, 0);
    return route;
}

static Route *find_by_address(const Cluster *main, Slice cluster, const ClusterUrl *url) {
    for (size_t i = 0; i < main->main->routes.len; i++) {
        Route *route = main->main->routes.at[i];
        if (!route->is_gone && slice_equal(route->cluster, cluster) &&
            cluster_urls_meet(&route->url, url))
            return route;
    }
    return NULL;
}

/* ---- configuration ---- */

static bool is_wanted_gateway(const GatewayOptions *options, const Route *route) {
    for (size_t i = 0; i < options->remote_count; i++) {
        const GatewayRemote *remote = &options->remotes[i];
        for (size_t k = 0; k < remote->url_count; k++)
            if (slice_equal(remote->name, route->cluster) &&
                cluster_urls_meet(&remote->urls[k], &route->url))
                return true;
    }
    return false;
}

static bool is_wanted(const Route *route) {
    const ClusterOptions *options = &route->main->main->options;
    if (route->cluster.len)
        return is_wanted_gateway(&route->main->main->gateway, route);
    for (size_t i = 0; i < options->route_count; i++)
        if (cluster_urls_meet(&options->routes[i], &route->url) &&
            slice_equal(options->routes[i].user, route->url.user) &&
            slice_equal(options->routes[i].password, route->url.password))
            return true;
    return false;
}

static void forget_addresses(const Route *route) {
    const ClusterMain *main = route->main->main;
    for (size_t i = 0; i < main->routes.len; i++)
        if (main->routes.at[i]->named_by == route->id)
            main->routes.at[i]->named_by = 0;
}

static void remove_route(Route *route) {
    ClusterMain *main = route->main->main;
    Member *member = route->leads_to ? member_by_id(main, slice_of_text(route->leads_to)) : NULL;
    route->is_gone = true;
    forget_addresses(route);
    timer_cancel(route->main->home, &route->timer);
    if (!route->is_under_way)
        free_route(route);
    if (member && member->is_dialled && !member->cluster.len) /* gossip would bring it back */
        member_leave(member, "Route Removed");
}

static void configure_one(Cluster *main, Slice cluster, const ClusterUrl *url) {
    Route *known = find_by_address(main, cluster, url);
    if (!known) {
        (void)add_route(main, cluster, url, true);
    } else if (!known->is_configured) { /* members told of it: its link stays */
        known->is_configured = true;
        known->url.user = arena_copy(known->arena, url->user);
        known->url.password = arena_copy(known->arena, url->password);
    }
}

static void configure_gateway(Cluster *main, const GatewayRemote *remote) {
    for (size_t i = 0; i < remote->url_count && gateway_admits(main->main, remote->name); i++)
        configure_one(main, remote->name,
                      &(ClusterUrl){.host = remote->urls[i].host, .port = remote->urls[i].port});
}

void routes_configure(Cluster *main) {
    const ClusterOptions *options = &main->main->options;
    for (size_t i = main->main->routes.len; i-- > 0;) {
        Route *route = i < main->main->routes.len ? main->main->routes.at[i] : NULL;
        if (route && route->is_configured && !route->is_gone && !is_wanted(route))
            remove_route(route);
    }
    for (size_t i = 0; i < options->route_count; i++)
        configure_one(main, (Slice){0}, &options->routes[i]);
    for (size_t i = 0; i < main->main->gateway.remote_count; i++)
        configure_gateway(main, &main->main->gateway.remotes[i]);
}

void routes_start(Cluster *main) {
    main->main->is_started = true;
    main->main->started_ns = clock_mono_ns();
    for (size_t i = 0; i < main->main->routes.len; i++)
        dial_in(main->main->routes.at[i], 0);
}

void routes_stop(Cluster *main) {
    main->main->is_started = false;
    for (size_t i = 0; i < main->main->routes.len; i++)
        timer_cancel(main->home, &main->main->routes.at[i]->timer);
}

void routes_free(Cluster *main) {
    while (main->main->routes.len)
        free_route(main->main->routes.at[0]);
    vec_done(&main->main->routes);
}

/* ---- what members tell ---- */

/* A gateway that has led to one member is said to lead to a server without a link, too. */
static void note_if_shared(Route *route, Slice id) {
    if (!route->cluster.len || !has_arrived(route) || member_by_id(route->main->main, id))
        return;
    route->is_shared = true;
    mem_free(route->leads_to);
    route->leads_to = slice_to_text(id);
    dial_in(route, 0);
}

void routes_learn(Cluster *main, Slice cluster, Slice address, Slice id) {
    ClusterUrl url = {0};
    if (!dial_parse_address(address, &url.host, &url.port))
        return;
    Route *route = find_by_address(main, cluster, &url);
    if (route) {
        note_if_shared(route, id);
    } else if (main->main->routes.len < CLUSTER_ROUTES_MAX) {
        route = add_route(main, cluster, &url, false);
        route->leads_to = id.len ? slice_to_text(id) : NULL;
    }
}

void cluster_each_gateway_url(const Cluster *main, Slice cluster,
                              void (*each)(void *cookie, const ClusterUrl *url), void *cookie) {
    for (size_t i = 0; i < main->main->routes.len; i++) {
        const Route *route = main->main->routes.at[i];
        if (!route->is_gone && slice_equal(route->cluster, cluster))
            each(cookie, &route->url);
    }
}

void cluster_each_configured(const Cluster *main, void (*each)(void *cookie, Slice id),
                             void *cookie) {
    for (size_t i = 0; i < main->main->routes.len; i++) {
        const Route *route = main->main->routes.at[i];
        if (route->is_configured && route->leads_to)
            each(cookie, slice_of_text(route->leads_to));
    }
}

void routes_on_member_gone(Cluster *main, Slice id, Slice name) {
    for (size_t i = 0; i < main->main->routes.len; i++) {
        Route *route = main->main->routes.at[i];
        if (!route->leads_to || !slice_equal(slice_of_text(route->leads_to), id))
            continue;
        mem_free(route->lost_name);
        route->lost_name = slice_to_text(name);
        dial_in(route, CLUSTER_RETRY_NS / 4 + rand_below(&main->home->rand, CLUSTER_RETRY_NS / 4));
    }
}

void routes_probe(Cluster *main, Slice cluster) {
    for (size_t i = 0; i < main->main->routes.len; i++) {
        Route *route = main->main->routes.at[i];
        if (!slice_equal(route->cluster, cluster))
            continue;
        route->probe_ns = 0;
        dial_in(route, 0);
    }
}

/* ---- an attempt ---- */

/* Any server that answers there can pass the connection on to a missing one. */
static bool seeks_tunnel(const Route *route) {
    return missing_links_want_tunnel(route->main->main->missing, route->cluster);
}

static bool is_self(const Route *route) {
    return route->leads_to &&
           slice_equal(slice_of_text(route->leads_to), route->main->facts->server_id);
}

/* A load balancer leads to another server with each connection. */
static bool is_probed(const Route *route) {
    const ClusterMain *main = route->main->main;
    size_t configured = 0;
    for (size_t i = 0; i < main->routes.len; i++)
        configured += main->routes.at[i]->is_configured &&
                      slice_equal(main->routes.at[i]->cluster, route->cluster);
    return seeks_tunnel(route) || (route->is_shared && lacks_members(route)) ||
           (route->is_configured && configured <= PROBED_ROUTES_MAX);
}

/* This server has no link into the route's cluster, or a member there knows more of its servers. A
 * member of another cluster does not count itself, and one of this cluster counts this server. */
static bool lacks_members(const Route *route) {
    const ClusterMain *main = route->main->main;
    size_t count = members_count_in(main, route->cluster);
    for (size_t i = 0; i < main->members.len; i++) {
        const Member *member = main->members.at[i];
        if (slice_equal(member->cluster, route->cluster) &&
            member->gossip.member_count + (member->cluster.len > 0) > count)
            return true;
    }
    return count == 0;
}

/* The first probes come before a bootstrap can. Chance keeps servers from taking turns at a
 * balancer in step. */
static uint64_t next_probe_ns(Route *route) {
    uint64_t max_ns = lacks_members(route) ? CLUSTER_RETRY_NS : LOOK_UP_AGAIN_NS;
    route->probe_ns = route->probe_ns ? route->probe_ns * 3 / 2 : FIRST_PROBE_NS;
    if (route->probe_ns > max_ns)
        route->probe_ns = max_ns;
    return route->probe_ns - rand_below(&route->main->home->rand, route->probe_ns / 2);
}

static const ClusterOptions *options_of(const Route *route) {
    return cluster_options_of(route->main->main, link_kind_for(route->cluster));
}

static uint64_t delay_of(const Route *route, bool was_refused) {
    bool has_backoff = options_of(route)->has_backoff;
    uint64_t max_ns = has_backoff ? CLUSTER_RETRY_MAX_NS : REFUSED_RETRY_S_MAX * CLUSTER_RETRY_NS;
    uint64_t delay_ns = CLUSTER_RETRY_NS;
    for (unsigned i = 1; i < route->attempts && delay_ns < max_ns && (has_backoff || was_refused);
         i++)
        delay_ns *= 2;
    return delay_ns < max_ns ? delay_ns : max_ns;
}

/* A gossiped gateway that has never worked may be behind a firewall, or have other credentials. */
static void log_failure(const Route *route, const char *reason) {
    const bool is_explicit = route->is_configured || route->named_by;
    if (route->cluster.len)
        LOG_AT(is_explicit || !route->lost_name ? LOG_ERROR : LOG_DEBUG_LEVEL,
               "Error connecting to", "%s gateway \"%.*s\" at %.*s:%u (attempt %u): %s",
               is_explicit ? "explicit" : "implicit", SLICE_ARG(route->cluster),
               SLICE_ARG(route->url.host), route->url.port, route->attempts, reason);
    else
        LOG_AT(is_explicit ? LOG_ERROR : LOG_DEBUG_LEVEL, "Error trying to connect to route",
               "%.*s:%u (attempt %u): %s", SLICE_ARG(route->url.host), route->url.port,
               route->attempts, reason);
}

static void report(Route *route, const char *reason) {
    bool is_news = !route->failure || strcmp(route->failure, reason) != 0;
    if (is_news || route->attempts % REPORT_EVERY == 0)
        log_failure(route, reason);
    if (is_news) {
        mem_free(route->failure);
        route->failure = slice_to_text(slice_of_text(reason));
    }
}

/* A server has answered with an error, so it is up. */
static bool is_route_error(const char *reason) {
    return slice_starts_with(slice_of_text(reason), LIT("Route Error")) ||
           slice_starts_with(slice_of_text(reason), LIT("Gateway Error"));
}

void cluster_write_refusing_routes(const Cluster *main, Buf *out) {
    for (size_t i = 0; main && i < main->main->routes.len; i++) {
        const Route *route = main->main->routes.at[i];
        if (route->is_gone || route->cluster.len || !route->failure ||
            !strstr(route->failure, "Authorization Violation") || has_arrived(route))
            continue;
        buf_printf(out, "%s%.*s:%u", out->len ? ", " : "", SLICE_ARG(route->url.host),
                   route->url.port);
        if (route->lost_name)
            buf_printf(out, " (%s)", route->lost_name);
    }
}

/* JetStream has to tell a server that has stopped from one that is cut off. */
static void tell_of_failure(const Route *route, const char *reason) {
    const DialAddress *now = &route->dialled, *then = &route->reached;
    char refused[128];

    if (route->cluster.len && then->len == 0) /* the address may never have led there */
        return;
    if (route->lost_name && (then->len == 0 || (now->len == then->len &&
                                                memcmp(now->bytes, then->bytes, now->len) == 0)))
        remote_calls_note_failed_dial(route->main->home, slice_of_text(route->lost_name),
                                      strcmp(reason, cluster_os_error(ECONNREFUSED, refused)) == 0);
}

/* A configured cluster that is cut off may come back without the servers that the URLs name. */
static bool is_kept(const Route *route) {
    const ClusterMain *main = route->main->main;
    return route->is_configured || route->named_by ||
           (gateway_find(main, route->cluster) && members_count_in(main, route->cluster) == 0);
}

static void attempt_ended(Route *route, const char *reason) {
    bool was_refused = reason && is_route_error(reason);
    route->is_under_way = false;
    if (reason && !route->is_gone) {
        report(route, reason);
        tell_of_failure(route, reason);
    }
    int64_t tries = options_of(route)->connect_retries + 1;
    if (route->is_gone || (reason && !is_kept(route) && (int64_t)route->attempts >= tries)) {
        free_route(route);
        return;
    }
    if (!reason) {
        route->attempts = 0;
        mem_free(route->failure);
        route->failure = NULL;
    }
    /* The timer looks whether there is a link. */
    dial_in(route,
            !reason && is_probed(route) ? next_probe_ns(route) : delay_of(route, was_refused));
}

void route_on_handshake(Cluster *main, uint64_t id, Slice server_id, const char *reason) {
    Route *route = find_route(main, id);
    if (!route || !route->is_under_way)
        return;
    if (server_id.len) {
        mem_free(route->leads_to);
        route->leads_to = slice_to_text(server_id);
        route->reached = route->dialled;
    }
    bool is_double = reason && slice_find_slice(slice_of_text(reason), LIT("Duplicate Route")) <
                                   slice_of_text(reason).len;
    attempt_ended(route, is_double ? NULL : reason);
}

/* A name may stand for several servers: the others are dialled too. Only the addresses of one
 * family count as servers, since a host may have one of each. */
static void learn_others(const Route *route, const Lookup *lookup, const DialAddress *used) {
    size_t in_family = 0;

    if (lookup->status != OK)
        return;
    forget_addresses(route);
    for (size_t i = 0; i < lookup->count; i++)
        in_family += lookup->addresses[i].len == used->len;
    for (size_t i = 0; i < lookup->count; i++) {
        const DialAddress *address = &lookup->addresses[i];
        bool counts = route->is_configured && in_family > 1 && address->len == used->len;
        char ip[IP_TEXT_BYTES];
        if (!counts && address->len == used->len &&
            memcmp(address->bytes, used->bytes, used->len) == 0)
            continue;
        dial_address_text(address, ip);
        const ClusterUrl url = {slice_of_text(ip), route->url.user, route->url.password,
                                lookup->port};
        Route *other = find_by_address(route->main, route->cluster, &url);
        if (!other && route->main->main->routes.len < CLUSTER_ROUTES_MAX)
            other = add_route(route->main, route->cluster, &url, false);
        if (other && counts)
            other->named_by = route->id;
    }
}

static void dial_address(Route *route, DialAddress address) {
    const DialPurpose purpose = {
        .route = route->id, .cluster = route->cluster, .url = route->url, .address = address};
    char reason[128];
    route->dialled = address;
    route->is_under_way = true;
    if (handshake_dial(route->main, &purpose) != OK)
        attempt_ended(route, cluster_os_error(errno, reason));
}

static void dial(Route *route, const Lookup *lookup) {
    const DialAddress *address = &lookup->addresses[route->attempts % lookup->count];
    route->probe_ns = 0;
    learn_others(route, lookup, address);
    dial_address(route, *address);
}

/* It leads to this server or to a member: there is nothing to dial. */
static bool has_arrived(const Route *route) {
    return is_self(route) ||
           (route->leads_to && member_by_id(route->main->main, slice_of_text(route->leads_to)));
}

ClusterDials cluster_dials(const Cluster *main) {
    ClusterDials dials = {.is_connecting = handshakes_are_running(main->main)};
    for (size_t i = 0; i < main->main->routes.len; i++) {
        const Route *route = main->main->routes.at[i];
        if (route->is_gone || has_arrived(route))
            continue;
        dials.is_connecting |= !route->failure;
        dials.failed += !route->cluster.len && route->failure && !route->is_under_way &&
                        !is_route_error(route->failure);
    }
    return dials;
}

/* Servers behind such a name may know of each other only by it, after a partition too. Other names
 * are left alone: a silent DNS server would hold a thread for each. */
static bool may_name_more(const Route *route) {
    return route->is_configured &&
           (route->has_several || (is_self(route) && !tls_host_is_address(route->url.host)));
}

static void learn_more(Route *route, const Lookup *lookup) {
    learn_others(route, lookup, &route->reached);
    if (is_probed(route) && route->reached.len) {
        dial_address(route, route->reached);
        return;
    }
    route->is_under_way = false;
    route->attempts = 0;
    dial_in(route, LOOK_UP_AGAIN_NS);
}

/* A route whose server has dialled first has no address yet that could be probed. */
static bool needs_dial(const Route *route) {
    return !has_arrived(route) || (!route->reached.len && seeks_tunnel(route));
}

static void lookup_done(const Lookup *lookup) {
    Route *route = find_route(lookup->main, lookup->asker);
    if (route && lookup->count > 1)
        route->has_several = true;
    if (route && (route->is_gone || !lookup->main->main->is_started))
        attempt_ended(route, NULL);
    else if (route && !needs_dial(route))
        learn_more(route, lookup);
    else if (route && lookup->status == OK)
        dial(route, lookup);
    else if (route)
        attempt_ended(route, lookup->why);
}

static void on_timer(Timer *timer) {
    Route *route = CONTAINER_OF(timer, Route, timer);
    Cluster *main = route->main;
    if (!needs_dial(route) && !may_name_more(route)) {
        if (is_probed(route) && route->reached.len)
            dial_address(route, route->reached);
        return; /* else again when that member is gone */
    }
    route->is_under_way = true;
    route->attempts++;
    LOG_DEBUG("Trying to connect to route on", "%.*s:%u", SLICE_ARG(route->url.host),
              route->url.port);
    lookup_start(main, &route->url, route->id, lookup_done);
}

static bool lacks_jetstream(const Route *route) {
    const Member *member =
        route->leads_to ? member_by_id(route->main->main, slice_of_text(route->leads_to)) : NULL;
    return member && member->gossip.jetstream == JETSTREAM_ABSENT;
}

/* A member has it, or one without it tells of a server that has no link here yet. */
static bool others_may_have_jetstream(const Cluster *main) {
    for (size_t i = 0; i < main->main->members.len; i++) {
        const Gossip *gossip = &main->main->members.at[i]->gossip;
        if (main->main->members.at[i]->cluster.len)
            continue;
        if (gossip->jetstream == JETSTREAM_PRESENT)
            return true;
        for (size_t k = 0; gossip->jetstream == JETSTREAM_ABSENT && k < gossip->member_count; k++) {
            const Member *other = member_by_id(main->main, gossip->members[k].id);
            if (!slice_equal(gossip->members[k].id, main->facts->server_id) &&
                !(other && other->gossip_arena))
                return true;
        }
    }
    return false;
}

/* Behind NAT a server may be unable to reach the address that it advertises. */
static bool is_own_address(const Route *route) {
    ClusterUrl own = {0};
    return dial_parse_address(cluster_own_address(route->main, LINK_ROUTE), &own.host, &own.port) &&
           cluster_urls_meet(&own, &route->url);
}

/* A name with several addresses leaves the counting to them. */
static bool names_a_server(const Route *route) {
    const ClusterMain *main = route->main->main;
    for (size_t i = 0; route->has_several && i < main->routes.len; i++)
        if (main->routes.at[i]->named_by == route->id)
            return false;
    return !route->is_gone && !route->cluster.len && (route->is_configured || route->named_by);
}

size_t cluster_named_count(const Cluster *main) {
    size_t count = 1, linked = 1;
    for (size_t i = 0; i < main->main->routes.len; i++) {
        const Route *route = main->main->routes.at[i];
        bool is_new = names_a_server(route) && !lacks_jetstream(route) &&
                      !(route->leads_to ? is_self(route) : is_own_address(route));
        for (size_t k = 0; k < i && is_new && route->leads_to; k++) {
            const Route *other = main->main->routes.at[k];
            is_new = !(other->leads_to && strcmp(other->leads_to, route->leads_to) == 0 &&
                       names_a_server(other));
        }
        count += is_new;
    }
    for (size_t i = 0; i < main->main->members.len; i++) {
        const Member *member = main->main->members.at[i];
        linked += !member->is_leaving && !member->cluster.len &&
                  member->gossip.jetstream == JETSTREAM_PRESENT;
    }
    count = linked > count ? linked : count;
    return count + (count == 1 && others_may_have_jetstream(main));
}

bool cluster_may_have_peers(const Cluster *main) {
    const ClusterMain *own = main->main;
    bool has_name = !slice_equal(main->facts->server_name, main->facts->server_id);

    if (has_name && (main->facts->ports[LINK_ROUTE] || main->facts->ports[LINK_GATEWAY]) &&
        (!own->started_ns || main->home->now_ns < own->started_ns + SEED_WAIT_NS))
        return true;
    for (size_t i = 0; i < own->routes.len; i++) /* it may be the only one with JetStream */
        if (names_a_server(own->routes.at[i]) && lacks_jetstream(own->routes.at[i]))
            return false;
    size_t other_clusters; /* it waits for these, so it does not begin a JetStream alone */
    (void)cluster_others_with_jetstream(main, &other_clusters);
    return own->options.route_count > 0 && other_clusters == 0;
}
