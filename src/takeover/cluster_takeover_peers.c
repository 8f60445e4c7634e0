/* The messages of a cluster's takeover. Each may be lost: statuses are repeated, and they prompt
 * the others. */
#include "base/hash.h"
#include "stream/index/packed.h"
#include "takeover/cluster_takeover_private.h"

enum { PIECE_BYTES = 256 * 1024, INVENTORY_BYTES_MAX = 1 << 30 };

/* The first number of a message. */
typedef enum MessageKind {
    TELL_STATUS,         /* TakeoverStatus */
    ASK_FOR_PIECE,       /* offset in the inventory */
    TELL_PIECE,          /* offset, bytes */
    ASK_FOR_STREAM,      /* length of the account's name, that name, the config */
    ASK_FOR_LATE_STREAM, /* the same, for a meta leader that has finished too */
    ASK_FOR_PLACEHOLDER, /* the same, with the packed name of the cluster before the account */
} MessageKind;

static void tell(const ClusterTakeover *takeover, Slice server, MessageKind kind, uint64_t number,
                 Slice bytes) {
    Buf body = {0};
    packed_write_u64(&body, kind);
    packed_write_u64(&body, number);
    buf_append(&body, bytes);
    catalog_takeover_tell(takeover->catalog, server, buf_slice(&body));
    buf_done(&body);
}

void takeover_tell_status(const ClusterTakeover *takeover, Slice server) {
    tell(takeover, server, TELL_STATUS, 0, slice_from(&takeover->status, sizeof takeover->status));
}

TakeoverPeer *takeover_find_peer(const ClusterTakeover *takeover, Slice peer) {
    for (size_t i = 0; i < takeover->peers.len; i++)
        if (remote_server_is_called(takeover->peers.at[i].name, peer))
            return &takeover->peers.at[i];
    return NULL;
}

static bool is_under_way(const TakeoverStatus *status) {
    return status->state == TAKEOVER_WORKING || status->state == TAKEOVER_RESTORED;
}

bool takeover_has_answered(const ClusterTakeover *takeover, Slice name_or_id) {
    const TakeoverPeer *peer = takeover_find_peer(takeover, name_or_id);
    return peer ? peer->inventory || !is_under_way(&peer->status)
                : remote_server_is_called(takeover->inventory->server, name_or_id);
}

size_t takeover_count_missing(const ClusterTakeover *takeover, Slice ids) {
    size_t missing = 0;
    for (size_t at = 0; at + SERVER_ID_LEN <= ids.len; at += SERVER_ID_LEN)
        missing += !takeover_has_answered(takeover, slice_from(ids.ptr + at, SERVER_ID_LEN));
    return missing;
}

/* A server without such a store waits with the others while it hears of their takeover. A cluster
 * that has streams already must not stop for a newcomer. */
static void wait_with_others(ClusterTakeover *takeover, Slice server,
                             const TakeoverStatus *status) {
    Buf *wait = &takeover->hooks.wait;
    Worker *home = takeover->home;
    if (status->state == TAKEOVER_FINISHED) {
        takeover->status.state = TAKEOVER_FINISHED;
        timer_set(home, &takeover->timer, home->now_ns);
    } else if (is_under_way(status) &&
               (wait->len || catalog_stream_count(takeover->catalog) == 0)) {
        buf_clear(wait);
        buf_printf(wait, "taking over the cluster of nats-server: waiting for server \"%.*s\"",
                   SLICE_ARG(server));
        timer_set(home, &takeover->timer, home->now_ns + SERVER_SILENCE_NS);
    }
}

static void note_status(ClusterTakeover *takeover, Slice server, const TakeoverStatus *status) {
    if (!takeover_find_peer(takeover, server) && takeover->peers.len < TAKEOVER_PEERS_MAX)
        vec_push(&takeover->peers, ((TakeoverPeer){.name = arena_copy(takeover->arena, server)}));
    TakeoverPeer *peer = takeover_find_peer(takeover, server);
    if (!peer)
        return;
    if (peer->status.inventory_sum != status->inventory_sum) {
        buf_clear(&peer->received);
        peer->inventory = NULL;
    }
    peer->status = *status;
    if (!peer->inventory && is_under_way(status) && status->inventory_bytes <= INVENTORY_BYTES_MAX)
        tell(takeover, server, ASK_FOR_PIECE, peer->received.len, (Slice){0});
}

static void on_status(ClusterTakeover *takeover, Slice server, Slice bytes) {
    TakeoverStatus status;
    if (bytes.len < sizeof status)
        return;
    memcpy(&status, bytes.ptr, sizeof status);
    if (takeover->status.state == TAKEOVER_NO_STORE)
        wait_with_others(takeover, server, &status);
    if (is_under_way(&takeover->status))
        note_status(takeover, server, &status);
    else if (is_under_way(&status))
        takeover_tell_status(takeover, server);
}

static void on_piece(ClusterTakeover *takeover, Slice server, uint64_t offset, Slice piece) {
    TakeoverPeer *peer = takeover_find_peer(takeover, server);
    if (!peer || peer->inventory || offset != peer->received.len || piece.len == 0)
        return;
    buf_append(&peer->received, piece);
    if (peer->received.len < peer->status.inventory_bytes) {
        tell(takeover, server, ASK_FOR_PIECE, peer->received.len, (Slice){0});
        return;
    }
    if (hash_checksum(peer->received.ptr, peer->received.len) == peer->status.inventory_sum)
        peer->inventory = inventory_parse(server, buf_slice(&peer->received), takeover->arena);
    buf_done(&peer->received);
}

static void on_request(Catalog *catalog, Slice server, MessageKind kind, uint64_t account_len,
                       Slice bytes) {
    StreamConfig *config;
    Slice cluster = {0};
    if ((kind == ASK_FOR_PLACEHOLDER && !packed_read_slice(&bytes, &cluster)) ||
        account_len >= bytes.len ||
        stream_config_parse_stored(slice_from_at(bytes, account_len), &config) != OK)
        return;
    if (kind == ASK_FOR_PLACEHOLDER)
        catalog_propose_placeholder(catalog, slice_first(bytes, account_len), config, cluster);
    else
        catalog_propose_hidden(catalog, slice_first(bytes, account_len), config, server);
    stream_config_free(config);
}

static void request(ClusterTakeover *takeover, MessageKind kind, Slice cluster, Slice account,
                    const StreamConfig *config) {
    Buf bytes = {0};
    if (kind == ASK_FOR_PLACEHOLDER)
        packed_write_slice(&bytes, cluster);
    buf_append(&bytes, account);
    stream_config_write(&bytes, config, false);
    tell(takeover, (Slice){0}, kind, account.len, buf_slice(&bytes));
    on_request(takeover->catalog, takeover->inventory->server, kind, account.len,
               buf_slice(&bytes));
    buf_done(&bytes);
}

void takeover_request_stream(ClusterTakeover *takeover, Slice account, const StreamConfig *config) {
    request(takeover, takeover->hooks.is_late ? ASK_FOR_LATE_STREAM : ASK_FOR_STREAM, (Slice){0},
            account, config);
}

void takeover_request_placeholder(ClusterTakeover *takeover, const InventoryItem *assignment,
                                  const StreamConfig *config) {
    request(takeover, ASK_FOR_PLACEHOLDER, assignment->cluster, assignment->account, config);
}

void takeover_on_message(CatalogTakeover *hooks, Slice server, Slice body) {
    ClusterTakeover *takeover = CONTAINER_OF(hooks, ClusterTakeover, hooks);
    uint64_t kind, number;
    if (!packed_read_u64(&body, &kind) || !packed_read_u64(&body, &number))
        return;
    if (kind == TELL_STATUS)
        on_status(takeover, server, body);
    else if (kind == ASK_FOR_PIECE && number < takeover->encoded.len)
        tell(takeover, server, TELL_PIECE, number,
             slice_first(slice_from_at(takeover->encoded, number), PIECE_BYTES));
    else if (kind == TELL_PIECE)
        on_piece(takeover, server, number, body);
    else if (kind == ASK_FOR_LATE_STREAM || kind == ASK_FOR_PLACEHOLDER ||
             (kind == ASK_FOR_STREAM && takeover->status.state != TAKEOVER_FINISHED))
        on_request(takeover->catalog, server, (MessageKind)kind, number, body);
}
