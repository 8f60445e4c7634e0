#include "takeover/inventory.h"

#include "base/log.h"
#include "stream/index/packed.h"
#include "takeover/nats_meta.h"

/* ---- encoding: cluster, peers, term and index, then items to the end; all packed ---- */

static void write_state(Buf *out, const ArchiveConsumer *state) {
    packed_write_u64(out, state->delivered_dseq);
    packed_write_u64(out, state->delivered_sseq);
    packed_write_u64(out, state->floor_dseq);
    packed_write_u64(out, state->floor_sseq);
    packed_write_u64(out, state->pending_count);
    for (size_t i = 0; i < state->pending_count; i++) {
        const ArchivePending *pending = &state->pending[i];
        packed_write_u64(out, pending->sseq);
        packed_write_u64(out, pending->dseq);
        packed_write_u64(out, pending->deliveries);
        packed_write_i64(out, pending->time_ns);
        packed_write_u64(out, pending->is_given_up);
    }
}

static bool read_state(Slice *from, Arena *arena, ArchiveConsumer *state) {
    uint64_t count, is_given_up;
    if (!packed_read_u64(from, &state->delivered_dseq) ||
        !packed_read_u64(from, &state->delivered_sseq) ||
        !packed_read_u64(from, &state->floor_dseq) || !packed_read_u64(from, &state->floor_sseq) ||
        !packed_read_u64(from, &count) || count > from->len)
        return false;
    state->pending_count = count;
    state->pending = arena_alloc(arena, (count + 1) * sizeof *state->pending);
    for (size_t i = 0; i < count; i++) {
        ArchivePending *pending = &state->pending[i];
        if (!packed_read_u64(from, &pending->sseq) || !packed_read_u64(from, &pending->dseq) ||
            !packed_read_u64(from, &pending->deliveries) ||
            !packed_read_i64(from, &pending->time_ns) || !packed_read_u64(from, &is_given_up))
            return false;
        pending->is_given_up = is_given_up;
    }
    return true;
}

static void write_item(Buf *out, const InventoryItem *item) {
    packed_write_u64(out, item->kind);
    packed_write_slice(out, item->account);
    packed_write_slice(out, item->stream);
    packed_write_slice(out, item->consumer);
    packed_write_slice(out, item->config);
    packed_write_slice(out, item->cluster);
    packed_write_slice(out, item->peers);
    packed_write_i64(out, item->assigned_ns);
    for (size_t i = 0; i < PROGRESS_LEN; i++)
        packed_write_u64(out, item->progress[i]);
    write_state(out, &item->state);
}

static bool read_item(Slice *from, Arena *arena, InventoryItem *item) {
    uint64_t kind;
    if (!packed_read_u64(from, &kind) || kind > ITEM_REPLICA ||
        !packed_read_slice(from, &item->account) || !packed_read_slice(from, &item->stream) ||
        !packed_read_slice(from, &item->consumer) || !packed_read_slice(from, &item->config) ||
        !packed_read_slice(from, &item->cluster) || !packed_read_slice(from, &item->peers) ||
        !packed_read_i64(from, &item->assigned_ns))
        return false;
    item->kind = (ItemKind)kind;
    for (size_t i = 0; i < PROGRESS_LEN; i++)
        if (!packed_read_u64(from, &item->progress[i]))
            return false;
    return read_state(from, arena, &item->state);
}

const Inventory *inventory_parse(Slice server, Slice bytes, Arena *arena) {
    Inventory *inventory = arena_zalloc(arena, sizeof *inventory);
    VEC(InventoryItem) items = {0};
    Slice rest = arena_copy(arena, bytes);
    bool is_good = packed_read_slice(&rest, &inventory->cluster) &&
                   packed_read_slice(&rest, &inventory->peers) &&
                   packed_read_u64(&rest, &inventory->term) &&
                   packed_read_u64(&rest, &inventory->index);
    while (is_good && rest.len) {
        InventoryItem item = {.inventory = inventory};
        is_good = read_item(&rest, arena, &item);
        vec_push(&items, item);
    }
    inventory->server = arena_copy(arena, server);
    server_peer_id(server, inventory->id);
    inventory->count = items.len;
    inventory->items = arena_alloc(arena, (items.len + 1) * sizeof *items.at);
    for (size_t i = 0; i < items.len; i++)
        inventory->items[i] = items.at[i];
    vec_done(&items);
    return is_good ? inventory : NULL;
}

Nearness inventory_nearness(const Inventory *inventory, const InventoryItem *assignment) {
    const Slice ids = assignment->peers;
    for (size_t at = 0; at + SERVER_ID_LEN <= ids.len; at += SERVER_ID_LEN)
        if (memcmp(ids.ptr + at, inventory->id, SERVER_ID_LEN) == 0)
            return NEAR_ASSIGNED;
    return slice_equal(assignment->cluster, inventory->cluster) ? NEAR_CLUSTER : NEAR_NOT;
}

/* ---- reading the store ---- */

typedef struct Taking {
    NatsMeta meta;
    Buf *out;
} Taking;

static InventoryItem of_consumer(const ArchiveItem *read) {
    const ArchiveConsumer *state = &read->consumer;
    return (InventoryItem){.consumer = read->name,
                           .config = read->json,
                           .state = *state,
                           .progress = {state->delivered_sseq, state->delivered_dseq,
                                        state->floor_sseq, UINT64_MAX - state->pending_count}};
}

/* If whole replicas have the same end, the one with fewer messages has seen more removals. */
static InventoryItem of_stream(const TakeoverStream *stream) {
    const bool is_whole = stream->report.problem_count == 0;
    const uint64_t messages = stream->report.messages;
    return (InventoryItem){.progress = {nats_stream_last_seq(stream->reader), is_whole,
                                        is_whole ? UINT64_MAX - messages : messages}};
}

static void on_item(void *cookie, const TakeoverStream *stream, const ArchiveItem *read) {
    const Taking *taking = cookie;
    if (read->kind != ARCHIVE_CONSUMER && read->kind != ARCHIVE_END)
        return;
    InventoryItem item = read->kind == ARCHIVE_END ? of_stream(stream) : of_consumer(read);
    item.kind = ITEM_REPLICA;
    item.account = stream->dir->account;
    item.stream = stream->dir->name;
    const NatsAssignment *assignment =
        nats_meta_find(&taking->meta, item.account, item.stream, item.consumer);
    item.assigned_ns = assignment ? assignment->created_ns : 0;
    write_item(taking->out, &item);
}

void inventory_take(Takeover *takeover, Buf *out) {
    Taking taking = {.out = out};
    Slice key;
    void *value;
    nats_meta_read(&takeover->store, &takeover->options->journal.log.cipher, &taking.meta);
    if (taking.meta.index == 0)
        LOG_WARNING("The meta group's log of nats-server is empty or cannot be read:",
                    "streams that were deleted while this server was down may come back, path=%s",
                    takeover->store.meta);
    packed_write_slice(out, takeover->options->cluster_name);
    packed_write_slice(out, taking.meta.peers);
    packed_write_u64(out, taking.meta.term);
    packed_write_u64(out, taking.meta.index);
    for (size_t at = 0; map_next(&taking.meta.assignments, &at, &key, &value);) {
        const NatsAssignment *assignment = value;
        write_item(out, &(InventoryItem){.kind = ITEM_ASSIGNMENT,
                                         .account = assignment->account,
                                         .stream = assignment->stream,
                                         .consumer = assignment->consumer,
                                         .config = assignment->config,
                                         .cluster = assignment->cluster,
                                         .peers = assignment->peers,
                                         .assigned_ns = assignment->created_ns});
    }
    takeover_read_all(takeover, on_item, &taking);
    nats_meta_done(&taking.meta);
}
