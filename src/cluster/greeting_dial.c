/* The dialling side of a handshake: checks the peer's INFO, and sends CONNECT. */
#include "auth/auth.h"
#include "cluster/greeting.h"
#include "cluster/missing_links.h"

enum { COST_AT = 4, COST_MAX = 17 }; /* of bcrypt: "$2a$11$" */

static ClusterUrl credentials_of(const Greeting *greeting) {
    const ClusterUrl *url = &greeting->purpose.url;
    const ClusterOptions *options = greeting_options(greeting);
    if (greeting->kind == LINK_GATEWAY)
        return gateway_credentials(greeting->cluster->main, greeting->purpose.cluster, url);
    if (url->user.len || url->password.len)
        return *url;
    return (ClusterUrl){.user = options->user, .password = options->password};
}

/* secret: what the other side has in its configuration. */
static void send_connect(Greeting *greeting, Slice secret) {
    Hello hello = greeting_own_hello(greeting);
    Buf proof = {0};
    if (greeting->hello.auth_required) {
        hello.user = credentials_of(greeting).user;
        hello_prove(&proof, secret, greeting->hello.nonce, hello.server_id);
        hello.proof = buf_slice(&proof);
    }
    hello.is_lane = greeting_is_for_lane(greeting);
    hello.lane = hello.is_lane ? greeting->purpose.lane : 0;
    if (greeting->path == PATH_ASKS_FOR_TUNNEL)
        hello.tunnel_to = greeting->wanted;
    else
        hello.via = greeting->via;
    greeting->secret = arena_copy(greeting->arena, secret);
    greeting->phase = AWAITS_ANSWER;
    greeting_send(greeting, "CONNECT", &hello);
    buf_done(&proof);
}

typedef struct HashJob {
    OffloadJob job; /* first */
    Cluster *main;
    uint64_t greeting;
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
    for (size_t i = 0; i < main->greetings.len; i++) {
        Greeting *greeting = main->greetings.at[i];
        if (greeting->id != hash->greeting || greeting->phase != AWAITS_HASH)
            continue;
        if (hash->status == OK)
            send_connect(greeting, buf_slice(&hash->hash));
        else /* anybody could prove an empty hash */
            greeting_fail(greeting, "the password cannot be hashed with its salt");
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

static void answer_secret(Greeting *greeting) {
    const ClusterMain *main = greeting->cluster->main;
    Slice salt = greeting->hello.salt;
    Slice password = credentials_of(greeting).password;
    Slice known = known_hash(main, password, salt);
    if (salt.len == 0 || slice_starts_with(password, salt)) {
        send_connect(greeting, password);
    } else if (known.len) {
        send_connect(greeting, known);
    } else if (!is_usable_salt(salt)) {
        greeting_fail(greeting,
                      "the password cannot be hashed with its salt: use bcrypt, with a cost of 17 "
                      "at most");
    } else {
        HashJob *hash = mem_zalloc(sizeof *hash);
        hash->job =
            (OffloadJob){.run = run_hash, .done = hash_done, .home = greeting->cluster->home};
        hash->main = greeting->cluster;
        hash->greeting = greeting->id;
        buf_append(&hash->password, password);
        buf_append(&hash->salt, salt);
        greeting->phase = AWAITS_HASH;
        offload_submit(greeting->cluster->facts->offload, &hash->job);
    }
}

/* When a lane is dialled, the server behind the address may be another one by now. */
static bool is_expected(const Greeting *greeting) {
    const Member *member = member_by_session(greeting->cluster->main, greeting->purpose.session);
    return member && slice_equal(member->id, greeting->hello.server_id);
}

/* NULL: that is the right port of a Holdwater server, in the cluster that was dialled. */
static const char *reason_of_wrong_port(const Greeting *greeting, Buf *text) {
    const Hello *hello = &greeting->hello;
    if (greeting->kind == LINK_ROUTE) {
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
    if (slice_equal(hello->gateway, greeting->purpose.cluster))
        return NULL;
    buf_printf(text, "remote gateway name is \"%.*s\"", SLICE_ARG(hello->gateway));
    return buf_text(text);
}

/* A link carries messages both ways. So a gateway that is dialled has to prove as much as one that
 * dials, or it would get round this server's port by gossip. A cluster with a tls block of its own
 * is judged by that block. NULL: it may join. */
static const char *reason_to_distrust(Greeting *greeting) {
    const ClusterMain *main = greeting->cluster->main;
    if (greeting->kind == LINK_ROUTE)
        return NULL;
    const GatewayRemote *remote = gateway_find(main, greeting->purpose.cluster);
    if (!gateway_admits(main, greeting->purpose.cluster))
        return "reject_unknown_cluster is set, and the gateways do not name it";
    if (!(remote && remote->tls.is_set) && !greeting_is_certificate_known(greeting))
        return "its certificate names neither a gateway nor the user";
    if (greeting_has_secret(greeting) && !greeting->hello.auth_required)
        return "it asks for no password, so it has to dial this server with this gateway's";
    return NULL;
}

/* NULL: the handshake with that server may go on. */
static const char *reason_to_leave(const Greeting *greeting, Buf *text) {
    const Hello *hello = &greeting->hello;
    if (hello->link != LINK_VERSION)
        return "its links have another version: update the older server";
    if (hello_is_too_old(hello))
        return HELLO_TOO_OLD;
    if (hello->server_id.len == 0 || hello->server_name.len == 0)
        return "malformed INFO";
    if (greeting->path == PATH_ASKS_FOR_TUNNEL)
        return NULL;
    if (greeting->path == PATH_IN_TUNNEL && !slice_equal(hello->server_id, greeting->wanted))
        return "another server answers at the wanted one's gateway port";
    if (greeting_is_for_lane(greeting))
        return is_expected(greeting) ? NULL : LANE_OTHER_SERVER;
    return slice_equal(hello->server_id, greeting->cluster->facts->server_id) ||
                   !greeting_is_name_taken(greeting, text)
               ? NULL
               : buf_text(text);
}

/* The id of the server to which the one that was reached should pass this connection on, if any. */
static Slice choose_wanted(const Greeting *greeting) {
    const ClusterMain *main = greeting->cluster->main;
    if (!greeting_is_for_lane(greeting)) {
        const Member *reached = member_by_id(main, greeting->hello.server_id);
        return reached && slice_equal(reached->cluster, greeting->purpose.cluster)
                   ? missing_links_take_next(main->missing, reached)
                   : (Slice){0};
    }
    const Member *member = member_by_session(main, greeting->purpose.session);
    return member && member->lane_misses == LANE_MISSES_MAX && !is_expected(greeting) ? member->id
                                                                                      : (Slice){0};
}

static void consider_tunnel(Greeting *greeting) {
    if (greeting->kind != LINK_GATEWAY || greeting->path != PATH_DIRECT)
        return;
    const Slice wanted = choose_wanted(greeting);
    if (!wanted.len)
        return;
    greeting->path = PATH_ASKS_FOR_TUNNEL;
    greeting->wanted = arena_copy(greeting->arena, wanted);
    greeting->via = greeting->hello.server_name;
    if (!greeting_is_for_lane(greeting)) /* the route works, whatever becomes of the tunnel */
        route_on_greeted(greeting->cluster, greeting->purpose.route, greeting->hello.server_id,
                         NULL);
}

static void on_first_info(Greeting *greeting) {
    Cluster *cluster = greeting->cluster;
    const Hello *hello = &greeting->hello;
    Buf text = {0};
    const char *reason = reason_of_wrong_port(greeting, &text);
    if (reason) { /* the route does not lead to that server, though it may be a member */
        greeting->hello.server_id = (Slice){0};
    } else {
        consider_tunnel(greeting);
        reason = reason_to_leave(greeting, &text);
        if (slice_equal(hello->server_name, cluster->facts->server_name) &&
            !slice_equal(hello->server_id, cluster->facts->server_id))
            duplicate_name_on_met(cluster);
    }
    if (reason) {
        greeting_fail(greeting, reason);
    } else if (!greeting_is_for_lane(greeting) && greeting->path != PATH_ASKS_FOR_TUNNEL &&
               (slice_equal(hello->server_id, cluster->facts->server_id) ||
                member_by_id(cluster->main, hello->server_id) ||
                greeting_is_under_way(cluster->main, hello->server_id))) {
        greeting_leave(greeting); /* this server itself, or one that another route has reached */
    } else if (!greeting_is_for_lane(greeting) && greeting->path == PATH_DIRECT &&
               route_is_removed(cluster, greeting->purpose.route)) {
        greeting_fail(greeting, "Route Removed");
    } else if (reason_to_distrust(greeting)) {
        greeting_fail(greeting, reason_to_distrust(greeting));
    } else {
        answer_secret(greeting);
    }
    buf_done(&text);
}

/* Such a server joins, as in nats-server: else a running cluster could not get a password. */
static void warn_if_unproven(const Greeting *greeting) {
    if (!greeting->hello.auth_required && greeting_has_secret(greeting))
        GREETING_LOG(greeting, LOG_WARN,
                     "Server \"%.*s\" asks for no cluster password, and joins without proving it",
                     SLICE_ARG(greeting->hello.server_name));
}

static void on_agreed(Greeting *greeting, const Hello *answer, Slice early) {
    const Hello *hello = &greeting->hello;
    ClusterMain *main = greeting->cluster->main;
    const DialPurpose *purpose = &greeting->purpose;
    bool is_lane = greeting_is_for_lane(greeting);
    Member *member =
        is_lane ? member_by_session(main, purpose->session) : member_by_id(main, hello->server_id);
    Buf text = {0};
    if (hello->auth_required &&
        !hello_is_proof(answer->proof, greeting->secret, greeting->nonce, hello->server_id)) {
        greeting_fail(greeting, "it asks for a password that it does not know itself");
    } else if (is_lane && (!member || member->is_leaving)) {
        greeting_fail(greeting, "Client Closed");
    } else if (greeting_is_impostor(greeting)) {
        greeting_fail(greeting, "another server has that id");
    } else if (greeting->path == PATH_ASKS_FOR_TUNNEL) {
        greeting_enter_tunnel(greeting, early);
    } else if (is_lane) {
        greeting_move_on(greeting, purpose->lane, (Slice){0}, early);
    } else if (reason_to_distrust(greeting)) { /* after a reload */
        greeting_fail(greeting, reason_to_distrust(greeting));
    } else if (greeting->kind == LINK_GATEWAY && greeting_is_name_taken(greeting, &text)) {
        greeting_fail(greeting, buf_text(&text));
    } else if (greeting->kind == LINK_ROUTE &&
               !cluster_take_name(greeting->cluster, hello->cluster, hello->dynamic)) {
        greeting_fail(greeting, "Cluster Name Conflict"); /* another route was quicker */
    } else {
        warn_if_unproven(greeting);
        if (member) /* the other side has let that one go */
            member_leave(member, "Duplicate Route");
        greeting_move_on(greeting, LANE_CONTROL, (Slice){0}, early);
    }
    buf_done(&text);
}

void greeting_on_info(Greeting *greeting, Slice json, Slice early) {
    Hello hello;
    if (hello_read(json, greeting->arena, &hello) != OK) {
        greeting_fail(greeting, "malformed INFO");
    } else if (greeting->phase == AWAITS_INFO) {
        greeting->hello = hello;
        on_first_info(greeting);
    } else if (hello.agreed) {
        on_agreed(greeting, &hello, early);
    }
}
