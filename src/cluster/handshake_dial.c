/* The dialling side of a handshake: checks the peer's INFO, and sends CONNECT. */
#include "auth/auth.h"
#include "cluster/handshake.h"
#include "cluster/missing_links.h"

enum { COST_AT = 4, COST_MAX = 17 }; /* of bcrypt: "$2a$11$" */

static ClusterUrl credentials_of(const PeerHandshake *handshake) {
    const ClusterUrl *url = &handshake->purpose.url;
    const ClusterOptions *options = handshake_options(handshake);
    if (handshake->kind == LINK_GATEWAY)
        return gateway_credentials(handshake->cluster->main, handshake->purpose.cluster, url);
    if (url->user.len || url->password.len)
        return *url;
    return (ClusterUrl){.user = options->user, .password = options->password};
}

/* A URL with a login of its own has no previous password. */
static Slice prev_password_of(const PeerHandshake *handshake) {
    const ClusterUrl *url = &handshake->purpose.url;
    return handshake->kind == LINK_ROUTE && !url->user.len && !url->password.len
               ? handshake_options(handshake)->prev_password
               : (Slice){0};
}

/* secret: what the other side has in its configuration. */
static void send_connect(PeerHandshake *handshake, Slice secret) {
    Hello hello = handshake_own_hello(handshake);
    Buf proof = {0}, prev_proof = {0};
    handshake->prev_secret = arena_copy(handshake->arena, prev_password_of(handshake));
    if (handshake->hello.auth_required) {
        hello.user = credentials_of(handshake).user;
        hello_prove(&proof, secret, handshake->hello.nonce, hello.server_id);
        hello.proof = buf_slice(&proof);
        if (handshake->prev_secret.len)
            hello_prove(&prev_proof, handshake->prev_secret, handshake->hello.nonce,
                        hello.server_id);
        hello.prev_proof = buf_slice(&prev_proof);
    }
    hello.is_lane = handshake_is_for_lane(handshake);
    hello.lane = hello.is_lane ? handshake->purpose.lane : 0;
    if (handshake->path == PATH_ASKS_FOR_TUNNEL)
        hello.tunnel_to = handshake->wanted;
    else
        hello.via = handshake->via;
    handshake->secret = arena_copy(handshake->arena, secret);
    handshake->phase = AWAITS_ANSWER;
    handshake_send(handshake, "CONNECT", &hello);
    buf_done(&proof);
    buf_done(&prev_proof);
}

typedef struct HashJob {
    OffloadJob job; /* first */
    Cluster *main;
    uint64_t handshake;
    Buf password, salt, hash;
    Status status;
} HashJob;

static void run_hash(OffloadJob *job) {
    HashJob *hash = CONTAINER_OF(job, HashJob, job);
    hash->status = auth_hash(buf_slice(&hash->password), buf_slice(&hash->salt), &hash->hash);
}

/* Empty: that password has not been hashed with that salt. */
static Slice known_hash(const ClusterMain *main, Slice password, Slice salt) {
    for (size_t i = 0; i < main->hashes.len; i++) {
        const KnownHash *known = &main->hashes.at[i];
        if (slice_equal(buf_slice(&known->password), password) &&
            slice_starts_with(buf_slice(&known->hash), salt))
            return buf_slice(&known->hash);
    }
    return (Slice){0};
}

/* Takes the buffers of known. */
static void remember_hash(ClusterMain *main, KnownHash known) {
    if (main->hashes.len == CLUSTER_PEERS_MAX) {
        buf_done(&main->hashes.at[0].password);
        buf_done(&main->hashes.at[0].hash);
        vec_remove_ordered(&main->hashes, 0);
    }
    vec_push(&main->hashes, known);
}

static void hash_done(Worker *here, OffloadJob *job) {
    HashJob *hash = CONTAINER_OF(job, HashJob, job);
    ClusterMain *main = hash->main->main;
    for (size_t i = 0; i < main->handshakes.len; i++) {
        PeerHandshake *handshake = main->handshakes.at[i];
        if (handshake->id != hash->handshake || handshake->phase != AWAITS_HASH)
            continue;
        if (hash->status == OK)
            send_connect(handshake, buf_slice(&hash->hash));
        else /* anybody could prove an empty hash */
            handshake_fail(handshake, "the password cannot be hashed with its salt");
        break;
    }
    if (hash->status == OK) { /* its lanes ask for the same */
        remember_hash(main, (KnownHash){hash->password, hash->hash});
    } else {
        buf_done(&hash->password);
        buf_done(&hash->hash);
    }
    buf_done(&hash->salt);
    mem_free(hash);
}

/* The peer has proved nothing yet, and must not keep a thread hashing for days. */
static bool is_usable_salt(Slice salt) {
    uint64_t cost;
    return salt.len == SALT_LEN && conf_password_kind(salt) == PASSWORD_BCRYPT &&
           slice_parse_u64(slice_from(salt.ptr + COST_AT, 2), &cost) == OK && cost <= COST_MAX;
}

static void answer_secret(PeerHandshake *handshake) {
    const ClusterMain *main = handshake->cluster->main;
    Slice salt = handshake->hello.salt;
    Slice password = credentials_of(handshake).password;
    Slice known = known_hash(main, password, salt);
    if (salt.len == 0 || slice_starts_with(password, salt)) {
        send_connect(handshake, password);
    } else if (known.len) {
        send_connect(handshake, known);
    } else if (!is_usable_salt(salt)) {
        handshake_fail(handshake,
                       "the password cannot be hashed with its salt: use bcrypt, with a cost of 17 "
                       "at most");
    } else {
        HashJob *hash = mem_zalloc(sizeof *hash);
        hash->job =
            (OffloadJob){.run = run_hash, .done = hash_done, .home = handshake->cluster->home};
        hash->main = handshake->cluster;
        hash->handshake = handshake->id;
        buf_append(&hash->password, password);
        buf_append(&hash->salt, salt);
        handshake->phase = AWAITS_HASH;
        offload_submit(handshake->cluster->facts->offload, &hash->job);
    }
}

/* When a lane is dialled, the server behind the address may be another one by now. */
static bool is_expected(const PeerHandshake *handshake) {
    const Member *member = member_by_session(handshake->cluster->main, handshake->purpose.session);
    return member && slice_equal(member->id, handshake->hello.server_id);
}

/* NULL: that is the right port of a Holdwater server, in the cluster that was dialled. */
static const char *reason_of_wrong_port(const PeerHandshake *handshake, Buf *text) {
    const Hello *hello = &handshake->hello;
    if (handshake->kind == LINK_ROUTE) {
        if (hello->gateway.len)
            return "that is no cluster port, but one for gateways";
        if (hello->link != 0)
            return NULL;
        return hello->route_pool_size
                   ? "nats-server is there, whose routes are another protocol: connect it by "
                     "leafnodes"
                   : "that is no cluster port, but one for clients";
    }
    if (hello->gateway.len == 0)
        return "wrong port: it is not one for gateways";
    if (hello->link == 0)
        return "nats-server is there, whose gateways are another protocol: connect it by leafnodes";
    if (slice_equal(hello->gateway, handshake->purpose.cluster))
        return NULL;
    buf_printf(text, "remote gateway name is \"%.*s\"", SLICE_ARG(hello->gateway));
    return buf_text(text);
}

/* A link carries messages both ways. So a gateway that is dialled has to prove as much as one that
 * dials, or it would get round this server's port by gossip. A cluster with a tls block of its own
 * is judged by that block. NULL: it may join. */
static const char *reason_to_distrust(PeerHandshake *handshake) {
    const ClusterMain *main = handshake->cluster->main;
    if (handshake->kind == LINK_ROUTE)
        return NULL;
    const GatewayRemote *remote = gateway_find(main, handshake->purpose.cluster);
    if (!gateway_admits(main, handshake->purpose.cluster))
        return "reject_unknown_cluster is set, and the gateways do not name it";
    if (!(remote && remote->tls.is_set) && !handshake_is_certificate_known(handshake))
        return "its certificate names neither a gateway nor the user";
    if (handshake_has_secret(handshake) && !handshake->hello.auth_required)
        return "it asks for no password, so it has to dial this server with this gateway's";
    return NULL;
}

/* NULL: the handshake with that server may go on. */
static const char *reason_to_leave(const PeerHandshake *handshake, Buf *text) {
    const Hello *hello = &handshake->hello;
    if (hello->link != LINK_VERSION)
        return "its links have another version: update the older server";
    if (hello_is_too_old(hello))
        return HELLO_TOO_OLD;
    if (hello->server_id.len == 0 || hello->server_name.len == 0)
        return "malformed INFO";
    if (handshake->path == PATH_ASKS_FOR_TUNNEL)
        return NULL;
    if (handshake->path == PATH_IN_TUNNEL && !slice_equal(hello->server_id, handshake->wanted))
        return "another server answers at the wanted one's gateway port";
    if (handshake_is_for_lane(handshake))
        return is_expected(handshake) ? NULL : LANE_OTHER_SERVER;
    return slice_equal(hello->server_id, handshake->cluster->facts->server_id) ||
                   !handshake_is_name_taken(handshake, text)
               ? NULL
               : buf_text(text);
}

/* The id of the server to which the one that was reached should pass this connection on, if any. */
static Slice choose_wanted(const PeerHandshake *handshake) {
    const ClusterMain *main = handshake->cluster->main;
    if (!handshake_is_for_lane(handshake)) {
        const Member *reached = member_by_id(main, handshake->hello.server_id);
        return reached && slice_equal(reached->cluster, handshake->purpose.cluster)
                   ? missing_links_take_next(main->missing, reached)
                   : (Slice){0};
    }
    const Member *member = member_by_session(main, handshake->purpose.session);
    return member && member->lane_misses == LANE_MISSES_MAX && !is_expected(handshake) ? member->id
                                                                                       : (Slice){0};
}

static void consider_tunnel(PeerHandshake *handshake) {
    if (handshake->kind != LINK_GATEWAY || handshake->path != PATH_DIRECT)
        return;
    const Slice wanted = choose_wanted(handshake);
    if (!wanted.len)
        return;
    handshake->path = PATH_ASKS_FOR_TUNNEL;
    handshake->wanted = arena_copy(handshake->arena, wanted);
    handshake->via = handshake->hello.server_name;
    if (!handshake_is_for_lane(handshake)) /* the route works, whatever becomes of the tunnel */
        route_on_handshake(handshake->cluster, handshake->purpose.route, handshake->hello.server_id,
                           NULL);
}

static void on_first_info(PeerHandshake *handshake) {
    Cluster *cluster = handshake->cluster;
    const Hello *hello = &handshake->hello;
    Buf text = {0};
    const char *reason = reason_of_wrong_port(handshake, &text);
    if (reason) { /* the route does not lead to that server, though it may be a member */
        handshake->hello.server_id = (Slice){0};
    } else {
        consider_tunnel(handshake);
        reason = reason_to_leave(handshake, &text);
        if (slice_equal(hello->server_name, cluster->facts->server_name) &&
            !slice_equal(hello->server_id, cluster->facts->server_id))
            duplicate_name_on_met(cluster);
    }
    if (reason) {
        handshake_fail(handshake, reason);
    } else if (!handshake_is_for_lane(handshake) && handshake->path != PATH_ASKS_FOR_TUNNEL &&
               (slice_equal(hello->server_id, cluster->facts->server_id) ||
                member_by_id(cluster->main, hello->server_id) ||
                handshake_is_under_way(cluster->main, hello->server_id))) {
        handshake_leave(handshake); /* this server itself, or one that another route has reached */
    } else if (!handshake_is_for_lane(handshake) && handshake->path == PATH_DIRECT &&
               route_is_removed(cluster, handshake->purpose.route)) {
        handshake_fail(handshake, "Route Removed");
    } else if (reason_to_distrust(handshake)) {
        handshake_fail(handshake, reason_to_distrust(handshake));
    } else {
        answer_secret(handshake);
    }
    buf_done(&text);
}

/* Such a server joins, as in nats-server: else a running cluster could not get a password. */
static void warn_if_unproven(const PeerHandshake *handshake) {
    if (!handshake->hello.auth_required && handshake_has_secret(handshake))
        HANDSHAKE_LOG(handshake, LOG_WARN,
                      "Server \"%.*s\" asks for no cluster password, and joins without proving it",
                      SLICE_ARG(handshake->hello.server_name));
}

static bool proves_secret(const PeerHandshake *handshake, Slice proof) {
    const Slice id = handshake->hello.server_id;
    return hello_is_proof(proof, handshake->secret, handshake->nonce, id) ||
           (handshake->prev_secret.len &&
            hello_is_proof(proof, handshake->prev_secret, handshake->nonce, id));
}

static void on_agreed(PeerHandshake *handshake, const Hello *answer, Slice early) {
    const Hello *hello = &handshake->hello;
    ClusterMain *main = handshake->cluster->main;
    const DialPurpose *purpose = &handshake->purpose;
    bool is_lane = handshake_is_for_lane(handshake);
    Member *member =
        is_lane ? member_by_session(main, purpose->session) : member_by_id(main, hello->server_id);
    Buf text = {0};
    if (hello->auth_required && !proves_secret(handshake, answer->proof)) {
        handshake_fail(handshake, "it asks for a password that it does not know itself");
    } else if (is_lane && (!member || member->is_leaving)) {
        handshake_fail(handshake, "Client Closed");
    } else if (handshake_is_impostor(handshake)) {
        handshake_fail(handshake, "another server has that id");
    } else if (handshake->path == PATH_ASKS_FOR_TUNNEL) {
        handshake_enter_tunnel(handshake, early);
    } else if (is_lane) {
        handshake_move_on(handshake, purpose->lane, (Slice){0}, early);
    } else if (reason_to_distrust(handshake)) { /* after a reload */
        handshake_fail(handshake, reason_to_distrust(handshake));
    } else if (handshake->kind == LINK_GATEWAY && handshake_is_name_taken(handshake, &text)) {
        handshake_fail(handshake, buf_text(&text));
    } else if (handshake->kind == LINK_ROUTE &&
               !cluster_take_name(handshake->cluster, hello->cluster, hello->dynamic)) {
        handshake_fail(handshake, "Cluster Name Conflict"); /* another route was quicker */
    } else {
        warn_if_unproven(handshake);
        if (member) /* the other side has let that one go */
            member_leave(member, "Duplicate Route");
        handshake_move_on(handshake, LANE_CONTROL, (Slice){0}, early);
    }
    buf_done(&text);
}

void handshake_on_info(PeerHandshake *handshake, Slice json, Slice early) {
    Hello hello;
    if (hello_read(json, handshake->arena, &hello) != OK) {
        handshake_fail(handshake, "malformed INFO");
    } else if (handshake->phase == AWAITS_INFO) {
        handshake->hello = hello;
        on_first_info(handshake);
    } else if (hello.agreed) {
        on_agreed(handshake, &hello, early);
    }
}
