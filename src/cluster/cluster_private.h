/* How a server is connected to the other servers of its cluster or super-cluster.
 *
 * Every server has links to every other. A link is one TCP connection, which between clusters may
 * pass through a third server (tunnel.h). Two servers share eleven links, and each lives on one
 * worker thread, its home:
 *
 *     link              home               carries
 *     control           the main worker    gossip, heartbeats, the messages between catalogs
 *     lanes 0 to 7      lane % workers     interest, messages and requests of accounts; Raft
 *     the Raft lane     lane % workers     Raft, if the other server is far
 *     the bulk lane     lane % workers     snapshots and large appends, beside small writes
 *
 * An account's name selects its lane, so all that it sends to one server stays in order. Nothing
 * orders two links against each other.
 *
 * Each worker has a Cluster. Three types stand for another server:
 *
 *     Route     An address that is configured or gossiped. The main worker dials it until a server
 *               answers, and again when that server has gone (routes.c).
 *     Member    A server that has a control link. Only the main worker has Members (members.c).
 *     Peer      That server as one worker knows it, with the PeerLinks that live there (link.c).
 *
 * All links begin on the main worker:
 *
 * 1. One server dials, and the two shake hands (hello.h, handshake.c). If both have dialled, the
 *    connection of the one with the lower id stays. It is the control link, and makes a Member.
 * 2. The Member gets a session number, which is never used again, and by which workers name it in
 *    their mail. So mail about an earlier connection cannot touch a later one.
 * 3. The server that has dialled the control link dials the lanes, unless the two have different
 *    JetStreams. After its own handshake, each lane's socket is mailed to its home in a LinkSetup.
 * 4. Members gossip whom they are linked to, and the receiver makes Routes for those that it lacks.
 *    A server that stays out of reach is reported (missing_links.h).
 *
 * A link ends when its socket closes, its pings get no answer, or its outbox overflows. Frames that
 * were under way are lost then, and no link sends them again: each LinkHandler starts over at the
 * next `up`. A lane that ends is dialled again. When the control link ends, the Member leaves and
 * its lanes close; it is freed when the last home has reported that. */
#pragma once

#include "base/arena.h"
#include "base/log.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/vec.h"
#include "cluster/cluster.h"
#include "cluster/duplicate_name.h"
#include "cluster/hello.h"
#include "io/clock.h"
#include "io/conn.h"
#include "io/dial.h"
#include "tls/tls_codec.h"

enum {
    /* A line of a handshake: over it, the connection ends. */
    HELLO_LINE_BYTES_MAX = 16 * 1024,
    /* Gossiped servers that have no link yet: more are not dialled. */
    CLUSTER_ROUTES_MAX = 1024,
    /* Connections in their handshake: further ones are closed at once. */
    CLUSTER_HANDSHAKES_MAX = 4096,
    IP_TEXT_BYTES = 46,
    LINK_PINGS_MAX = 2,
    /* The distance of a server is the shortest of so many round trips, the newest. */
    DISTANCE_PINGS = 4,
    /* After so many lanes in a row have reached other servers, they ask those for a tunnel. A load
     * balancer that spreads its connections rarely misses so often. */
    LANE_MISSES_MAX = 24,
};

#define CLUSTER_AUTH_TIMEOUT_NS ((uint64_t)2 * NS_PER_S)
#define CLUSTER_HELLO_TIMEOUT_NS                                                                   \
    ((uint64_t)5 * NS_PER_S) /* of the dialling side, connecting included */
#define CLUSTER_RETRY_NS      ((uint64_t)1 * NS_PER_S)
#define CLUSTER_RETRY_MAX_NS  ((uint64_t)30 * NS_PER_S) /* with connect_backoff */
#define CLUSTER_LANE_RETRY_NS ((uint64_t)250 * NS_PER_MS)
#define CLUSTER_GOSSIP_NS     ((uint64_t)30 * NS_PER_S) /* repeated, though nothing has changed */
#define LINK_FIRST_PING_NS    ((uint64_t)1 * NS_PER_S)
#define LINK_DOUBT_NS         ((uint64_t)2 * NS_PER_S)
#define LINK_PING_NS          ((uint64_t)5 * NS_PER_S)

/* Why the handshake of a lane has failed. */
#define LANE_OTHER_SERVER    "another server is there now"
#define LANE_OTHER_JETSTREAM "Different JetStream"

/* Frames of the links themselves. */
enum {
    FRAME_PING = FRAME_LINK_FIRST, /* 8 bytes that the PONG echoes */
    FRAME_PONG,
    FRAME_GOSSIP, /* JSON, on the control link: see hello.h */
    FRAME_COUNT,  /* there too: see connection_counts.c */
};

typedef struct LinkRange {
    FrameType first, last;
    LinkHandler handler;
} LinkRange;

typedef struct ClusterMain ClusterMain;

/* link_pace.c */
typedef struct LinkPace {
    Timer timer;      /* set while frames are held */
    uint64_t paid_ns; /* each turn that sends moves it on by one interval */
    uint64_t turn_ns; /* of the last turn that sent at once */
} LinkPace;

/* link_distance.c: of a server that has a control link. */
typedef struct PeerDistance {
    uint64_t session;
    uint64_t name_hash;
    uint64_t rtt_ns;
} PeerDistance;

struct Cluster {
    Worker *home;
    const ClusterFacts *facts;
    VEC(LinkRange) ranges;                   /* in the order of cluster_handle */
    const LinkHandler *by_type[FRAME_TYPES]; /* into ranges; NULL: no handler */
    VEC(Peer *) peers;
    VEC(PeerLink *) links;
    LinkPace pace;
    VEC(PeerDistance) distances;
    uint64_t rtt_max_ns;            /* of these */
    ClusterStats ended[LINK_KINDS]; /* of lanes that have closed */
    bool is_ending;    /* the server stops: homes post nothing more to the main worker */
    ClusterMain *main; /* NULL on other workers */
};

static inline Worker *cluster_main_worker(const Cluster *cluster) {
    return cluster->home->all[cluster->home->count];
}

/* Members, routes and links name the cluster that they lead to, unless it is this server's. */
static inline LinkKind link_kind_for(Slice cluster) {
    return cluster.len ? LINK_GATEWAY : LINK_ROUTE;
}

/* One connection to another server, as one worker knows it. A server that comes back is another
 * Peer. */
struct Peer {
    uint64_t session; /* names the Member of the main worker */
    unsigned index;
    Slice id, name, cluster; /* behind the struct */
    PeerLink *control, *lanes[LINK_LANES];
    unsigned link_count; /* that refer to it */
};

/* ---- link.c: a connection after its handshake, on its home ---- */

enum { LANE_CONTROL = LINK_LANES };

/* A connection after its handshake, on its way to its home, which owns it. */
typedef struct LinkSetup {
    Mail mail;    /* first */
    Arena *arena; /* owned; holds the texts */
    int fd;
    ConnCodec *codec; /* NULL: without TLS */
    uint64_t id, session;
    unsigned index, lane; /* lane: LANE_CONTROL for that */
    Slice peer_id, peer_name, ip;
    Slice peer_cluster; /* see link_kind_for */
    Slice via;          /* as in Hello */
    uint64_t peer_jetstream_id;
    uint16_t port;
    bool takes_slow_receivers, takes_authors;
    bool is_dialled;
    Compression offered;    /* by this side: in the handshake, or since a reload */
    CompressionMode agreed; /* for this side */
    uint64_t ping_interval_ns, write_deadline_ns;
    bool retries_writes;
    unsigned ping_max;
    Slice handshake; /* sent first */
    Slice early;     /* input that followed the handshake */
} LinkSetup;

struct PeerLink {
    Conn conn; /* first: see io/conn.h */
    Cluster *cluster;
    Peer *peer;
    LinkSetup *setup; /* the result of its handshake */
    int64_t start_ns; /* wall */
    Timer timer;
    Timer backlog_timer; /* link_backlog.c, as the next two */
    bool has_short_backlog, is_backlog_stuck;
    uint64_t rtt_ns, sent_after_ns;
    uint64_t recent_rtts_ns[DISTANCE_PINGS], pongs; /* of a control link */
    CompressionMode level;                          /* at which it writes */
    unsigned pings_out;
    uint64_t doubted_ns; /* when link_doubt was called; 0 = it has answered since */
    bool is_up;
    const char *reason; /* why this server closed it */
    char *reserved;     /* between link_reserve and link_commit */
    FrameType reserved_type;
    LinkCounts counts;
};

/* Takes setup. Reports the link's end to the main worker, also when it fails to open. */
void link_open(Cluster *cluster, LinkSetup *setup);
/* Closes the link after its outbox is written. Calls `down` now, unless that was done. */
void link_close(PeerLink *link, const char *reason);
/* The peer may be dead: pings it, and closes the link unless anything comes soon. */
void link_doubt(PeerLink *link);
/* Calls `drained` of all handlers. */
void link_tell_drained(PeerLink *link);
/* After workers_join. */
void link_discard(PeerLink *link);
/* Closes the links of that session; with 0, all. */
void cluster_close_session(Cluster *cluster, uint64_t session, const char *reason);

/* link_distance.c */
/* The peer has answered a ping on its control link. */
void link_distance_on_pong(PeerLink *control);
/* Its control link has ended. */
void link_distance_forget(PeerLink *control);

/* link_backlog.c */
/* Sets when the link is congested, by its lane and the distance of its peer. */
void link_backlog_adapt(PeerLink *link);
void link_backlog_on_timer(Timer *timer);

/* link_compression.c */
/* What a server with these options offers. */
Compression link_compression_of(const ClusterOptions *options);
/* Sets setup->agreed, given the mode in the peer's Hello. False: that mode is not known. */
bool link_compression_agree(LinkSetup *setup, Slice theirs);
/* Starts the agreed compression behind what the link has sent so far. It takes the early input. */
void link_compression_begin(PeerLink *link);
/* The distance of the peer has changed. */
void link_compression_adapt(PeerLink *link);
/* On the main worker: the lanes of that session offer `now`. Those that need a new handshake for it
 * close, and are dialled again. */
void link_compression_change(Cluster *main, uint64_t session, Compression now);

/* "127.0.0.1:6222 - rid:5 - text"; a gateway has a "gid". */
void cluster_log_as(LogLevel level, LinkKind kind, Slice ip, uint16_t port, uint64_t id,
                    const char *format, ...) __attribute__((format(printf, 6, 7)));

/* The text of an errno: "connection refused". */
const char *cluster_os_error(int why, char text[128]);

/* ---- the rest is on the main worker ---- */

/* Another server with a control link. */
typedef struct Member {
    Cluster *main;
    uint64_t session;
    unsigned index;
    Arena *arena; /* id, name, ip, cluster, and the url */
    Slice id, name, ip;
    Slice cluster; /* see link_kind_for */
    uint16_t port; /* of the socket */
    char key[65];  /* of its certificate: tls_peer_key */
    bool is_dialled, is_leaving;
    bool is_tunnelled; /* its control link is, so ip is that of another server */
    uint64_t jetstream_id;
    bool may_have_lanes; /* its JetStream is no other than this server's */
    /* Dialled: how it was reached. */
    ClusterUrl url;
    DialAddress dialled;
    unsigned lane_misses;           /* up to LANE_MISSES_MAX */
    unsigned open_links;            /* control, and lanes on their homes */
    uint8_t open_lanes[LINK_LANES]; /* more than one while the older one ends */
    bool is_dialling[LINK_LANES];
    Timer timer;         /* to dial lanes that are down */
    Arena *gossip_arena; /* of the latest gossip; NULL: none yet */
    Gossip gossip;
    Slice gossip_text; /* as it came */
    Map counts;        /* of connection_counts.c */
} Member;

/* A password of ours as bcrypt gives it with a peer's salt. */
typedef struct KnownHash {
    Buf password, hash;
} KnownHash;

typedef struct Route Route;
typedef struct PeerHandshake PeerHandshake;
typedef struct Tunnel Tunnel;
typedef struct MissingLinks MissingLinks;

struct ClusterMain {
    Cluster *cluster;
    Arena *arena; /* texts of options */
    ClusterOptions options;
    GatewayOptions gateway; /* without a port, it names no cluster */
    char *name;             /* owned, zero-terminated */
    bool is_name_dynamic;
    Arena *urls_arena; /* of urls; NULL: none yet */
    UrlLists urls;
    VEC(Route *) routes;
    VEC(Member *) members; /* leaving ones too, until all their links are down */
    VEC(PeerHandshake *) handshakes;
    VEC(Tunnel *) tunnels;
    MissingLinks *missing;
    DuplicateName duplicate;
    uint64_t last_session, last_route;
    uint64_t jetstream_id; /* this server's */
    uint64_t served_id;    /* the JetStream that its clients reach: its own, or that of members */
    uint64_t started_ns;
    uint64_t tls_warning_ns;    /* before then, no further peer that speaks TLS is logged */
    uint64_t tunnel_warning_ns; /* the same for a member that a tunnel cannot reach */
    bool is_started, is_lame_duck, is_closed, has_warned_of_gateways;
    Task gossip; /* gossips to all members in this turn */
    Timer gossip_timer;
    Map counts; /* of connection_counts.c: this server's */
    /* That members have asked for. Beyond CLUSTER_PEERS_MAX the oldest is forgotten. */
    VEC(KnownHash) hashes;
};

static inline const ClusterOptions *cluster_options_of(const ClusterMain *main, LinkKind kind) {
    return kind == LINK_GATEWAY ? &main->gateway.link : &main->options;
}

static inline bool cluster_urls_meet(const ClusterUrl *a, const ClusterUrl *b) {
    return a->port == b->port && slice_equal_ignoring_case(a->host, b->host);
}

/* members.c */
/* NULL: none that is not leaving. */
Member *member_by_id(const ClusterMain *main, Slice id);
Member *member_by_name(const ClusterMain *main, Slice name);
Member *member_by_session(const ClusterMain *main, uint64_t session);
/* Those of that cluster (see link_kind_for) that are not leaving. */
size_t members_count_in(const ClusterMain *main, Slice cluster);
/* An address of its gossip. One without a host gets the member's, in the memory of the turn, or is
 * empty if that is not known. */
Slice member_address(const Member *member, Slice told);
/* Makes the member of a control link whose handshake is done, and fills in the session and index of
 * setup. NULL: there are too many members. url, dialled: NULL when the peer has dialled. */
Member *member_new(Cluster *main, LinkSetup *setup, const ClusterUrl *url,
                   const DialAddress *dialled);
void member_free(Member *member);
/* Takes setup and sends the link to its home. The member begins with its control link: the server
 * that dialled that one dials the lanes. */
void member_take_link(Member *member, LinkSetup *setup);
/* Another server has its name and may have replaced it: checks that the member is alive. */
void member_doubt(Member *member);
/* Closes all its links. It is no member from now on, and is freed when they are down. */
void member_leave(Member *member, const char *reason);
/* One of its links has closed, or (not was_open) a lane could not be dialled. */
void member_on_link_end(Cluster *main, uint64_t session, unsigned lane, bool was_open,
                        const char *reason);
/* After a reload: members whose key is not in pinned_certs leave. */
void members_check_pins(Cluster *main);
/* After a reload: lanes follow the option `compression`. */
void members_change_compression(Cluster *main);
/* Gossips the changes to all members, at the end of the turn. */
void members_tell_gossip(Cluster *main);
void members_init(Cluster *main);

/* cluster.c. Adopts the peer's cluster name when ours is generated, and the peer's is configured or
 * sorts higher. False: the names differ, and stay so. */
bool cluster_take_name(Cluster *main, Slice name, bool is_dynamic);
/* The host at which that port listens; empty: at all addresses. */
Slice cluster_listen_host(const Cluster *main, LinkKind kind);

/* gateways.c */
/* NULL: `gateways` does not name that cluster. */
const GatewayRemote *gateway_find(const ClusterMain *main, Slice cluster);
/* What the members in that cluster say of another of its servers; NULL: nothing. */
const GossipMember *gateway_find_server(const ClusterMain *main, Slice cluster, Slice id);
/* Whether servers of that other cluster may have a link to this one. */
bool gateway_admits(const ClusterMain *main, Slice cluster);
/* User and password for dialling a server of that cluster: those of its URL, else of another URL of
 * the cluster, else of the gateway block. Borrowed until a reload. */
ClusterUrl gateway_credentials(const ClusterMain *main, Slice cluster, const ClusterUrl *to);
/* After a reload: members of clusters that are no longer admitted leave. */
void gateways_check_members(Cluster *main);
/* Learns the servers of other clusters from the member's gossip. */
void gateways_learn(const Member *from);

/* connection_counts.c */
void connection_counts_tell_all(const Cluster *main, PeerLink *link);
/* False: body is no FRAME_COUNT. */
bool connection_counts_take(Member *member, Slice body);
void connection_counts_done(Map *counts);

/* routes.c */
/* What this server dials a connection for. */
typedef struct DialPurpose {
    uint64_t route;   /* 0: a lane */
    uint64_t session; /* of the lane's member */
    unsigned lane;
    Slice cluster;  /* see link_kind_for; borrowed */
    ClusterUrl url; /* borrowed */
    DialAddress address;
} DialPurpose;

void routes_configure(Cluster *main);
void routes_start(Cluster *main);
void routes_stop(Cluster *main);
void routes_free(Cluster *main);
/* A member gossips the address of a server: "host:port". cluster: see link_kind_for. */
void routes_learn(Cluster *main, Slice cluster, Slice address, Slice id);
/* The server with that id is no longer linked: routes that lead there are dialled again. */
void routes_on_member_gone(Cluster *main, Slice id, Slice name);
/* A server of that cluster has no link: its routes do not wait for their next attempt or probe. */
void routes_probe(Cluster *main, Slice cluster);
/* By a reload, while its attempt was under way. */
bool route_is_removed(const Cluster *main, uint64_t id);
/* An attempt to dial has ended. id: of the server that answered, or empty. reason NULL: it has
 * succeeded, or there is a link already. */
void route_on_handshake(Cluster *main, uint64_t route, Slice id, const char *reason);

/* handshake.c: the handshake. */
void handshake_accept(Cluster *main, LinkKind kind, int fd);
/* ERR_IO: see errno; no handshake has begun. */
MUST_CHECK Status handshake_dial(Cluster *main, const DialPurpose *purpose);
/* The handshake of a lane runs, or one with a server that has spoken. */
bool handshakes_are_running(const ClusterMain *main);
void handshakes_close(Cluster *main);
void handshakes_free(Cluster *main);
