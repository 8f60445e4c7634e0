#include "takeover/nats_meta.h"

#include "base/bytes.h"
#include "io/disk.h"
#include "proto/filestore.h"
#include "proto/s2.h"
#include "store/format/path.h"
#include "stream/call/remote_request.h"
#include "takeover/nats_stream.h"

enum {
    FILE_BYTES_MAX = 1 << 30,
    SNAPSHOT_PEERS_AT = 16,
    /* An append: leader, term, commit, previous term and index, u16 count; then the entries. */
    APPEND_TERM_AT = 8,
    APPEND_COUNT_AT = 40,
    ENTRY_NORMAL = 0,
};

typedef enum MetaOp {
    ASSIGN_STREAM = 0,
    ASSIGN_CONSUMER = 1,
    REMOVE_STREAM = 2,
    REMOVE_CONSUMER = 3,
    ASSIGN_COMPRESSED_CONSUMER = 9,
    UPDATE_STREAM = 11,
} MetaOp;

static const Slice group_name = LIT("_meta_");

/* ---- assignments ---- */

typedef struct Parsed {
    NatsAssignment assignment;
    Slice service_account, consumers;
    Slice *peers;
    size_t peer_count;
    bool has_time;
} Parsed;

static const JsonField client_rows[] = {
    JSON_ROW(Parsed, assignment.account, "acc", JSON_STRING),
    JSON_ROW(Parsed, service_account, "svc", JSON_STRING),
};
static const JsonSchema client_schema = JSON_SCHEMA("ClientInfo", client_rows);
static const JsonField name_rows[] = {JSON_ROW(Parsed, assignment.stream, "name", JSON_STRING)};
static const JsonSchema name_schema = JSON_SCHEMA("StreamConfig", name_rows);
static const JsonField group_rows[] = {
    JSON_ROW(Parsed, assignment.cluster, "cluster", JSON_STRING),
    JSON_LIST_ROW(Parsed, peers, peer_count, "peers", JSON_STRINGS),
};
static const JsonSchema group_schema = JSON_SCHEMA("raftGroup", group_rows);
static const JsonField stream_rows[] = {
    JSON_OBJECT_ROW("group", &group_schema, JSON_NONE),
    JSON_OBJECT_ROW("client", &client_schema, JSON_NONE),
    JSON_TIME_ROW(Parsed, assignment.created_ns, has_time, JSON_NONE, "created"),
    JSON_ROW(Parsed, assignment.config, "stream", JSON_RAW),
    JSON_ROW(Parsed, consumers, "consumers", JSON_RAW),
};
static const JsonSchema stream_schema = JSON_SCHEMA("streamAssignment", stream_rows);
static const JsonField consumer_rows[] = {
    JSON_OBJECT_ROW("client", &client_schema, JSON_NONE),
    JSON_TIME_ROW(Parsed, assignment.created_ns, has_time, JSON_NONE, "created"),
    JSON_ROW(Parsed, assignment.stream, "stream", JSON_STRING),
    JSON_ROW(Parsed, assignment.consumer, "name", JSON_STRING),
    JSON_ROW(Parsed, assignment.config, "consumer", JSON_RAW),
};
static const JsonSchema consumer_schema = JSON_SCHEMA("consumerAssignment", consumer_rows);

static bool parse(NatsMeta *meta, Slice json, const JsonSchema *schema, Parsed *parsed) {
    if (json_read(arena_copy(meta->arena, json), schema, JSON_LOOSE, meta->arena, parsed, NULL) !=
        OK)
        return false;
    if (parsed->service_account.len)
        parsed->assignment.account = parsed->service_account;
    return true;
}

/* The key of a stream is a prefix of those of its consumers. */
static Slice key_of(const NatsMeta *meta, const NatsAssignment *assignment) {
    Buf text = {0};
    buf_printf(&text, "%.*s/%.*s/", SLICE_ARG(assignment->account), SLICE_ARG(assignment->stream));
    buf_append(&text, assignment->consumer);
    Slice key = arena_copy(meta->arena, buf_slice(&text));
    buf_done(&text);
    return key;
}

const NatsAssignment *nats_meta_find(const NatsMeta *meta, Slice account, Slice stream,
                                     Slice consumer) {
    return map_get(&meta->assignments, key_of(meta, &(NatsAssignment){account, stream, consumer}));
}

static void put(NatsMeta *meta, const NatsAssignment *assignment) {
    NatsAssignment *kept = arena_alloc(meta->arena, sizeof *kept);
    *kept = *assignment;
    map_put(&meta->assignments, key_of(meta, kept), kept);
}

/* stream: in a snapshot, the one that lists the consumer; else NULL. */
static bool apply_consumer(NatsMeta *meta, MetaOp op, Slice json, const NatsAssignment *stream) {
    Parsed parsed = {0};
    NatsAssignment *consumer = &parsed.assignment;
    if (!parse(meta, json, &consumer_schema, &parsed) || !consumer->consumer.len)
        return false;
    if (stream) {
        consumer->account = stream->account;
        consumer->stream = stream->stream;
    }
    if (!consumer->account.len || !consumer->stream.len)
        return false;
    if (op == REMOVE_CONSUMER)
        map_remove(&meta->assignments, key_of(meta, consumer));
    else
        put(meta, consumer);
    return true;
}

static void remove_stream(NatsMeta *meta, const NatsAssignment *stream) {
    Slice prefix = key_of(meta, stream), key;
    void *value;
    for (size_t at = 0; map_next(&meta->assignments, &at, &key, &value);)
        if (slice_starts_with(key, prefix))
            map_remove(&meta->assignments, key);
}

static Slice join_peers(const NatsMeta *meta, const Parsed *parsed) {
    Buf ids = {0};
    for (size_t i = 0; i < parsed->peer_count; i++)
        if (parsed->peers[i].len == SERVER_ID_LEN)
            buf_append(&ids, parsed->peers[i]);
    const Slice joined = arena_copy(meta->arena, buf_slice(&ids));
    buf_done(&ids);
    return joined;
}

static bool apply_stream(NatsMeta *meta, MetaOp op, Slice json) {
    Parsed parsed = {0};
    const NatsAssignment *stream = &parsed.assignment;
    Slice consumer;
    if (!parse(meta, json, &stream_schema, &parsed) ||
        !parse(meta, stream->config, &name_schema, &parsed) || !stream->account.len ||
        !stream->stream.len)
        return false;
    parsed.assignment.peers = join_peers(meta, &parsed);
    if (op == REMOVE_STREAM)
        remove_stream(meta, stream);
    else
        put(meta, stream);
    if (!slice_starts_with(parsed.consumers, LIT("[")))
        return true;
    for (size_t at = 0; json_next_element(parsed.consumers, &at, &consumer);)
        if (!apply_consumer(meta, op, consumer, stream))
            return false;
    return true;
}

/* ---- the log ---- */

/* Releases differ in whether they write a block or a stream of S2. */
static bool apply_compressed(NatsMeta *meta, Slice packed) {
    S2Reader reader = {0};
    Buf json = {0};
    s2_reader_feed(&reader, packed);
    while (s2_reader_read(&reader, &json) == OK)
        continue;
    bool is_good = (json.len || s2_decode_block(packed, FILE_BYTES_MAX, &json) == OK) &&
                   apply_consumer(meta, ASSIGN_CONSUMER, buf_slice(&json), NULL);
    s2_reader_done(&reader);
    buf_done(&json);
    return is_good;
}

static bool apply_entry(NatsMeta *meta, Slice entry) {
    if (entry.len < 2 || entry.ptr[0] != ENTRY_NORMAL)
        return true;
    const MetaOp op = (uint8_t)entry.ptr[1];
    const Slice body = slice_from_at(entry, 2);
    switch (op) {
    case ASSIGN_STREAM:
    case UPDATE_STREAM:
    case REMOVE_STREAM:
        return apply_stream(meta, op, body);
    case ASSIGN_CONSUMER:
    case REMOVE_CONSUMER:
        return apply_consumer(meta, op, body, NULL);
    case ASSIGN_COMPRESSED_CONSUMER:
        return apply_compressed(meta, body);
    }
    return false;
}

static bool apply_append(NatsMeta *meta, uint64_t index, Slice append) {
    if (index <= meta->index)
        return true;
    if (index != meta->index + 1 || append.len < APPEND_COUNT_AT + 2)
        return false;
    const uint8_t *count = (const uint8_t *)append.ptr + APPEND_COUNT_AT;
    Slice rest = slice_from_at(append, APPEND_COUNT_AT + 2);
    meta->index = index;
    meta->term = bytes_get_u64(append.ptr + APPEND_TERM_AT);
    for (int left = count[0] | count[1] << 8; left > 0; left--) {
        uint32_t len;
        if (!bytes_cut_u32(&rest, &len) || len > rest.len ||
            !apply_entry(meta, slice_first(rest, len)))
            return false;
        rest = slice_from_at(rest, len);
    }
    return true;
}

static bool read_log(NatsMeta *meta, const char *path, const CipherOptions *cipher) {
    const NatsStreamDir dir = {.account = group_name, .name = group_name, .path = path};
    NatsReport report = {0};
    NatsStream *log = NULL;
    ArchiveItem item = {.kind = ARCHIVE_CONFIG};
    bool is_good = nats_stream_open(&dir, cipher, &report, &log) == OK;
    while (is_good && item.kind != ARCHIVE_END) {
        nats_stream_next(log, &item);
        is_good = item.kind != ARCHIVE_MESSAGE || apply_append(meta, item.seq, item.payload);
    }
    nats_stream_close(log);
    nats_report_done(&report);
    return is_good && report.problem_count == 0;
}

/* ---- snapshots and peers ---- */

/* Empty: it cannot be read. */
static Slice read_file(const NatsMeta *meta, const char *dir, const char *name) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    char *text;
    size_t len;
    if (disk_read_file(path, FILE_BYTES_MAX, &text, &len) != OK)
        return (Slice){0};
    Slice bytes = arena_copy(meta->arena, slice_from(text, len));
    mem_free(text);
    return bytes;
}

typedef struct Snapshots {
    NatsMeta *meta;
    const char *dir;
    Slice newest; /* from the length of its peers on, without the checksum */
} Snapshots;

static void note_snapshot(void *cookie, const char *name, bool is_dir) {
    Snapshots *snapshots = cookie;
    NatsMeta *meta = snapshots->meta;
    uint8_t key[FILESTORE_KEY_BYTES];
    Slice file = is_dir ? (Slice){0} : read_file(meta, snapshots->dir, name);
    if (file.len <= SNAPSHOT_PEERS_AT + FILESTORE_SUM_BYTES)
        return;
    file.len -= FILESTORE_SUM_BYTES;
    filestore_key(group_name, key);
    const uint64_t index = bytes_get_u64(file.ptr + sizeof meta->term);
    if (filestore_sum(key, file) != bytes_get_u64(file.ptr + file.len) || index < meta->index)
        return;
    meta->term = bytes_get_u64(file.ptr);
    meta->index = index;
    snapshots->newest = slice_from_at(file, SNAPSHOT_PEERS_AT);
}

static bool read_snapshot(NatsMeta *meta, const char *path) {
    CLEANUP(path_free) char *dir = path_join(path, "snapshots");
    Snapshots snapshots = {.meta = meta, .dir = dir};
    uint32_t peers_len;
    Buf json = {0};
    Slice stream;
    if (disk_list(dir, note_snapshot, &snapshots) != OK ||
        !bytes_cut_u32(&snapshots.newest, &peers_len) || peers_len >= snapshots.newest.len)
        return true; /* without a snapshot the log must begin at 1 */
    bool is_good =
        s2_decode_block(slice_from_at(snapshots.newest, peers_len), FILE_BYTES_MAX, &json) == OK &&
        json_check(buf_slice(&json), &(size_t){0}, false, NULL) == OK && json.ptr[0] == '[';
    for (size_t at = 0; is_good && json_next_element(buf_slice(&json), &at, &stream);)
        is_good = apply_stream(meta, ASSIGN_STREAM, stream);
    buf_done(&json);
    return is_good;
}

void nats_meta_read(const NatsStore *store, const CipherOptions *cipher, NatsMeta *out_meta) {
    NatsMeta meta = {.arena = arena_new()};
    Slice peers = read_file(&meta, store->meta, "peers.idx");
    uint32_t size, count;
    if (bytes_cut_u32(&peers, &size) && bytes_cut_u32(&peers, &count) &&
        count <= peers.len / SERVER_ID_LEN)
        meta.peers = slice_first(peers, (size_t)count * SERVER_ID_LEN);
    if (!read_snapshot(&meta, store->meta) || !read_log(&meta, store->meta, cipher)) {
        map_done(&meta.assignments);
        meta = (NatsMeta){.arena = meta.arena, .peers = meta.peers};
    }
    *out_meta = meta;
}

void nats_meta_done(NatsMeta *meta) {
    map_done(&meta->assignments);
    arena_free(meta->arena);
}
