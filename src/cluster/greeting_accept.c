/* The accepting side of a handshake: checks the peer's CONNECT, and answers. */
#include "cluster/greeting.h"
#include "cluster/tunnel.h"

static void check_secret(Greeting *greeting, const Hello *hello, bool *out_fits) {
    const ClusterOptions *options = greeting_options(greeting);
    *out_fits =
        !greeting_has_secret(greeting) ||
        (slice_equal(hello->user, options->user) &&
         hello_is_proof(hello->proof, options->password, greeting->nonce, hello->server_id));
}

/* NULL: a Holdwater server has come to the right port. */
static const char *reason_of_wrong_port(const Greeting *greeting, const Hello *hello) {
    if (greeting->kind == LINK_GATEWAY && hello->gateway.len == 0)
        return "attempted to connect to gateway port";
    if (greeting->kind == LINK_GATEWAY && hello->link == 0)
        return "the gateways of Holdwater have a protocol of their own: connect nats-server by "
               "leafnodes";
    if (greeting->kind == LINK_ROUTE && (hello->link == 0 ? hello->lang.len : hello->gateway.len))
        return "attempted to connect to route port";
    if (hello->link == 0)
        return "this port joins servers of one cluster, with a protocol of their own: connect "
               "nats-server by leafnodes";
    return NULL;
}

/* NULL: servers of that cluster may come to this port. */
static const char *reason_of_wrong_cluster(const Greeting *greeting, const Hello *hello,
                                           Buf *text) {
    ClusterMain *main = greeting->cluster->main;
    if (greeting->kind == LINK_ROUTE) {
        if (cluster_take_name(greeting->cluster, hello->cluster, hello->dynamic))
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
static const char *reason_to_refuse(Greeting *greeting, const Hello *hello, Buf *text) {
    Cluster *cluster = greeting->cluster;
    const char *wrong_port = reason_of_wrong_port(greeting, hello);
    bool fits;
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
    if (!greeting_is_certificate_known(greeting)) {
        GREETING_LOG(greeting, LOG_ERROR,
                     "authentication error - the certificate names neither a %s nor the user",
                     greeting->kind == LINK_GATEWAY ? "gateway" : "route");
        return "Authorization Violation";
    }
    check_secret(greeting, hello, &fits);
    if (!fits) {
        GREETING_LOG(greeting, LOG_ERROR, "authentication error - User \"%.*s\"",
                     SLICE_ARG(hello->user));
        return "Authorization Violation";
    }
    if (cluster->facts->refusal.len) {
        buf_append(text, cluster->facts->refusal);
        return buf_text(text);
    }
    if (greeting_is_impostor(greeting))
        return "another server has that id";
    return reason_of_wrong_cluster(greeting, hello, text);
}

static void answer_agreed(Greeting *greeting, unsigned lane, Slice early) {
    const ClusterOptions *options = greeting_options(greeting);
    const Hello *hello = &greeting->hello;
    Hello reply = {.link = LINK_VERSION, .agreed = true};
    Buf proof = {0}, line = {0};
    if (greeting_has_secret(greeting)) {
        hello_prove(&proof, options->password, hello->nonce, greeting->cluster->facts->server_id);
        reply.proof = buf_slice(&proof);
    }
    hello_write(&line, "INFO", &reply);
    if (hello->tunnel_to.len)
        greeting_open_tunnel(greeting, buf_slice(&line));
    else
        greeting_move_on(greeting, lane, buf_slice(&line), early);
    buf_done(&line);
    buf_done(&proof);
}

/* If two servers dial each other at once, the one with the lower id keeps its connection. */
static void on_control(Greeting *greeting, Slice early) {
    Cluster *cluster = greeting->cluster;
    Slice id = greeting->hello.server_id;
    bool is_ours_kept = slice_compare(cluster->facts->server_id, id) < 0;
    Member *member = member_by_id(cluster->main, id);
    if ((member && member->is_dialled && is_ours_kept) ||
        (is_ours_kept && greeting_is_under_way(cluster->main, id))) {
        greeting_refuse(greeting, "Duplicate Route");
        return;
    }
    if (member) /* it would not dial if it still had that one */
        member_leave(member, "Duplicate Route");
    answer_agreed(greeting, LANE_CONTROL, early);
}

/* The peer reports a refusal: it is usual for a moment when a server has just left. */
static void on_tunnel_request(Greeting *greeting, Slice early) {
    const char *refusal = greeting->kind != LINK_GATEWAY || early.len
                              ? "Protocol Violation"
                              : tunnel_refusal(greeting->cluster, greeting->hello.tunnel_to);
    if (refusal)
        greeting_refuse(greeting, refusal);
    else
        answer_agreed(greeting, LANE_CONTROL, early);
}

void greeting_on_connect(Greeting *greeting, Slice json, Slice early) {
    Cluster *cluster = greeting->cluster;
    const Hello *hello = &greeting->hello;
    Buf text = {0};
    if (greeting->conn.pending_bytes) { /* it speaks before it has read */
        greeting_refuse(greeting, "Protocol Violation");
        return;
    }
    if (hello_read(json, greeting->arena, &greeting->hello) != OK) {
        greeting_refuse(greeting, "malformed CONNECT");
        return;
    }
    const char *reason = reason_to_refuse(greeting, hello, &text);
    if (!reason && slice_equal(hello->server_id, cluster->facts->server_id)) {
        greeting_leave(greeting); /* the dialling side sees it, too */
    } else if (!reason && greeting_is_name_taken(greeting, &text)) {
        reason = buf_text(&text);
        duplicate_name_on_given(cluster, hello->server_id, hello->server_name, greeting->ip);
    } else if (!reason && hello->tunnel_to.len) {
        on_tunnel_request(greeting, early);
    } else if (!reason && !hello->is_lane) {
        on_control(greeting, early);
    } else if (!reason) {
        if (hello->lane < 0 || hello->lane >= LINK_LANES ||
            !member_by_id(cluster->main, hello->server_id))
            greeting_refuse(greeting, "no such lane");
        else
            answer_agreed(greeting, (unsigned)hello->lane, early);
    }
    if (reason) {
        GREETING_LOG(greeting, LOG_ERROR, "%s", reason);
        greeting_refuse(greeting, reason);
    }
    buf_done(&text);
}
