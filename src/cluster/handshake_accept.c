/* The accepting side of a handshake: checks the peer's CONNECT, and answers. */
#include "cluster/handshake.h"
#include "cluster/tunnel.h"

/* The answer then proves the same password. */
static bool is_proven(PeerHandshake *handshake, const Hello *hello, Slice password) {
    if (!hello_is_proof(hello->proof, password, handshake->nonce, hello->server_id) &&
        !hello_is_proof(hello->prev_proof, password, handshake->nonce, hello->server_id))
        return false;
    handshake->secret = arena_copy(handshake->arena, password);
    return true;
}

static bool knows_secret(PeerHandshake *handshake, const Hello *hello) {
    const ClusterOptions *options = handshake_options(handshake);
    return !handshake_has_secret(handshake) ||
           (slice_equal(hello->user, options->user) &&
            (is_proven(handshake, hello, options->password) ||
             (options->prev_password.len && is_proven(handshake, hello, options->prev_password))));
}

/* NULL: a Holdwater server has come to the right port. */
static const char *reason_of_wrong_port(const PeerHandshake *handshake, const Hello *hello) {
    if (handshake->kind == LINK_GATEWAY && hello->gateway.len == 0)
        return "attempted to connect to gateway port";
    if (handshake->kind == LINK_GATEWAY && hello->link == 0)
        return "the gateways of Holdwater have a protocol of their own: connect nats-server by "
               "leafnodes";
    if (handshake->kind == LINK_ROUTE && (hello->link == 0 ? hello->lang.len : hello->gateway.len))
        return "attempted to connect to route port";
    if (hello->link == 0)
        return "this port joins servers of one cluster, with a protocol of their own: connect "
               "nats-server by leafnodes";
    return NULL;
}

/* NULL: servers of that cluster may come to this port. */
static const char *reason_of_wrong_cluster(const PeerHandshake *handshake, const Hello *hello,
                                           Buf *text) {
    ClusterMain *main = handshake->cluster->main;
    if (handshake->kind == LINK_ROUTE) {
        if (cluster_take_name(handshake->cluster, hello->cluster, hello->dynamic))
            return NULL;
        buf_printf(text, "Rejecting connection, cluster name \"%.*s\" does not match \"%s\"",
                   SLICE_ARG(hello->cluster), main->name);
    } else if (gateway_admits(main, hello->gateway)) {
        return NULL;
    } else {
        buf_printf(text, "Rejecting connection from gateway \"%.*s\": %s",
                   SLICE_ARG(hello->gateway),
                   slice_equal(hello->gateway, slice_of_text(main->name))
                       ? "that is the name of this cluster, whose servers connect by routes"
                       : "reject_unknown_cluster is set, and the gateways do not name it");
    }
    return buf_text(text);
}

/* NULL: it may join. Of texts for people, those that nats-server has are the same. */
static const char *reason_to_refuse(PeerHandshake *handshake, const Hello *hello, Buf *text) {
    Cluster *cluster = handshake->cluster;
    const char *wrong_port = reason_of_wrong_port(handshake, hello);
    if (wrong_port)
        return wrong_port;
    if (hello->link != LINK_VERSION) {
        buf_printf(text, "the links of this server have version %d, not %lld", LINK_VERSION,
                   (long long)hello->link);
        return buf_text(text);
    }
    if (hello_is_too_old(hello))
        return HELLO_TOO_OLD;
    if (hello->server_id.len == 0 || hello->server_name.len == 0 || hello->cluster.len == 0)
        return "malformed CONNECT";
    if (!handshake_is_certificate_known(handshake)) {
        HANDSHAKE_LOG(handshake, LOG_ERROR,
                      "authentication error - the certificate names neither a %s nor the user",
                      handshake->kind == LINK_GATEWAY ? "gateway" : "route");
        return "Authorization Violation";
    }
    if (!knows_secret(handshake, hello)) {
        HANDSHAKE_LOG(handshake, LOG_ERROR, "authentication error - User \"%.*s\"",
                      SLICE_ARG(hello->user));
        return "Authorization Violation";
    }
    if (cluster->facts->refusal.len) {
        buf_append(text, cluster->facts->refusal);
        return buf_text(text);
    }
    if (handshake_is_impostor(handshake))
        return "another server has that id";
    return reason_of_wrong_cluster(handshake, hello, text);
}

static void answer_agreed(PeerHandshake *handshake, unsigned lane, Slice early) {
    const Hello *hello = &handshake->hello;
    Hello reply = {.link = LINK_VERSION, .agreed = true};
    Buf proof = {0}, line = {0};
    if (handshake_has_secret(handshake)) {
        hello_prove(&proof, handshake->secret, hello->nonce, handshake->cluster->facts->server_id);
        reply.proof = buf_slice(&proof);
    }
    hello_write(&line, "INFO", &reply);
    if (hello->tunnel_to.len)
        handshake_open_tunnel(handshake, buf_slice(&line));
    else
        handshake_move_on(handshake, lane, buf_slice(&line), early);
    buf_done(&line);
    buf_done(&proof);
}

/* If two servers dial each other at once, the one with the lower id keeps its connection. */
static void on_control(PeerHandshake *handshake, Slice early) {
    Cluster *cluster = handshake->cluster;
    Slice id = handshake->hello.server_id;
    bool is_ours_kept = slice_compare(cluster->facts->server_id, id) < 0;
    Member *member = member_by_id(cluster->main, id);
    if ((member && member->is_dialled && is_ours_kept) ||
        (is_ours_kept && handshake_is_under_way(cluster->main, id))) {
        handshake_refuse(handshake, "Duplicate Route");
        return;
    }
    if (member) /* it would not dial if it still had that one */
        member_leave(member, "Duplicate Route");
    answer_agreed(handshake, LANE_CONTROL, early);
}

/* The peer reports a refusal: it is usual for a moment when a server has just left. */
static void on_tunnel_request(PeerHandshake *handshake, Slice early) {
    const char *refusal = handshake->kind != LINK_GATEWAY || early.len
                              ? "Protocol Violation"
                              : tunnel_refusal(handshake->cluster, handshake->hello.tunnel_to);
    if (refusal)
        handshake_refuse(handshake, refusal);
    else
        answer_agreed(handshake, LANE_CONTROL, early);
}

void handshake_on_connect(PeerHandshake *handshake, Slice json, Slice early) {
    Cluster *cluster = handshake->cluster;
    const Hello *hello = &handshake->hello;
    Buf text = {0};
    if (handshake->conn.pending_bytes) { /* it speaks before it has read */
        handshake_refuse(handshake, "Protocol Violation");
        return;
    }
    if (hello_read(json, handshake->arena, &handshake->hello) != OK) {
        handshake_refuse(handshake, "malformed CONNECT");
        return;
    }
    const char *reason = reason_to_refuse(handshake, hello, &text);
    if (!reason && slice_equal(hello->server_id, cluster->facts->server_id)) {
        handshake_leave(handshake); /* the dialling side sees it, too */
    } else if (!reason && handshake_is_name_taken(handshake, &text)) {
        reason = buf_text(&text);
        duplicate_name_on_given(cluster, hello->server_id, hello->server_name, handshake->ip);
    } else if (!reason && hello->tunnel_to.len) {
        on_tunnel_request(handshake, early);
    } else if (!reason && !hello->is_lane) {
        on_control(handshake, early);
    } else if (!reason) {
        if (hello->lane < 0 || hello->lane >= LINK_LANES ||
            !member_by_id(cluster->main, hello->server_id))
            handshake_refuse(handshake, "no such lane");
        else
            answer_agreed(handshake, (unsigned)hello->lane, early);
    }
    if (reason) {
        HANDSHAKE_LOG(handshake, LOG_ERROR, "%s", reason);
        handshake_refuse(handshake, reason);
    }
    buf_done(&text);
}
