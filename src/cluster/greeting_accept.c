/* The accepting side of a handshake: checks the peer's CONNECT, and answers. */
#include "cluster/greeting.h"
#include "tls/tls_names.h"

static void check_secret(Greeting *greeting, const Hello *hello, bool *out_fits) {
    const ClusterOptions *options = &greeting->cluster->main->options;
    *out_fits =
        !greeting_has_secret(options) ||
        (slice_equal(hello->user, options->user) &&
         hello_is_proof(hello->proof, options->password, greeting->nonce, hello->server_id));
}

/* verify_cert_and_check_known_urls, verify_and_map: not every certificate of the authority joins.
 */
static bool is_certificate_known(Greeting *greeting) {
    const ClusterOptions *options = &greeting->cluster->main->options;
    TlsNames names = {0};
    bool is_known = !options->tls.checks_urls && !options->tls.map;
    for (size_t i = 0; options->tls.checks_urls && i < options->route_count; i++)
        is_known = is_known || tls_peer_has_host(greeting->conn.codec, options->routes[i].host);
    if (options->tls.map && options->user.len)
        (void)tls_peer_names(greeting->conn.codec, greeting->arena, &names);
    for (size_t i = 0; i < names.name_count; i++)
        is_known = is_known || slice_equal(names.names[i], options->user);
    for (size_t i = 0; i < names.subject_text_count; i++)
        is_known = is_known || slice_equal(names.subject_texts[i], options->user);
    return is_known;
}

/* NULL: it may join. Of texts for people, those that nats-server has are the same. */
static const char *reason_to_refuse(Greeting *greeting, const Hello *hello, Buf *text) {
    Cluster *cluster = greeting->cluster;
    bool fits;
    if (hello->link == 0)
        return hello->lang.len
                   ? "attempted to connect to route port"
                   : "this port joins servers of one cluster, with a protocol of their own: "
                     "connect nats-server by leafnodes";
    if (hello->link != LINK_VERSION) {
        buf_printf(text, "the links of this server have version %d, not %lld", LINK_VERSION,
                   (long long)hello->link);
        return buf_text(text);
    }
    if (hello->server_id.len == 0 || hello->server_name.len == 0 || hello->cluster.len == 0)
        return "malformed CONNECT";
    if (!is_certificate_known(greeting)) {
        GREETING_LOG(greeting, LOG_ERROR,
                     "authentication error - the certificate names neither a route nor the user");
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
    if (!cluster_take_name(cluster, hello->cluster, hello->dynamic)) {
        buf_printf(text, "Rejecting connection, cluster name \"%.*s\" does not match \"%s\"",
                   SLICE_ARG(hello->cluster), cluster->main->name);
        return buf_text(text);
    }
    return NULL;
}

static void answer_agreed(Greeting *greeting, unsigned lane, Slice early) {
    const ClusterOptions *options = &greeting->cluster->main->options;
    const Hello *hello = &greeting->hello;
    Hello reply = {.link = LINK_VERSION, .agreed = true};
    Buf proof = {0}, line = {0};
    if (greeting_has_secret(options)) {
        hello_prove(&proof, options->password, hello->nonce, greeting->cluster->facts->server_id);
        reply.proof = buf_slice(&proof);
    }
    hello_write(&line, "INFO", &reply);
    greeting_move_on(greeting, lane, buf_slice(&line), early);
    buf_done(&line);
    buf_done(&proof);
}

/* Of two servers that dial each other at once, the one with the lower id keeps its connection. */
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
