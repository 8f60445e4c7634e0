#include "catalog/store_summary.h"

#include "base/bytes.h"
#include "base/sort.h"
#include "catalog/meta/meta_members.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "store/format/checkpoint.h"
#include "store/format/replica_record.h"
#include "store/tool/store_scan.h"
#include "stream/config/s3_metadata.h"
#include "stream/config/sequence_jump.h"
#include "stream/config/settings.h"
#include "stream/config/versioning.h"

enum {
    MEMBERS_VERSION = 3, /* of the catalog's state */
    INTEGRITY_VERSION = 9,
    CAPACITY_VERSION = 11,
    PROMISE_HEAD_BYTES = 20, /* cluster id, first index, founders */
    NAMED_STREAMS_MAX = 100, /* in the text; JSON has all */
};

typedef struct Reading {
    StoreSummary *summary;
    StoreScan scan;
    Map streams;  /* "<account> <stream>" -> StreamSummary */
    Map64 hidden; /* group -> StreamSummary */
    Buf snapshot; /* that another server has sent */
    uint64_t saved_index;
} Reading;

/* ---- the catalog's state and entries (docs/internals/format.md) ---- */

static void take_config(StreamSummary *stream, Slice json) {
    StreamConfig *config;
    if (!json.len || stream_config_parse_stored(json, &config) != OK)
        return;
    stream->reuses_sequences = sequences_are_reused(config, true);
    stream->has_lifecycle_rules = s3_metadata_get(config, S3_LIFECYCLE_KEY).len > 0;
    stream->has_backups_off = !settings_want_backups(config);
    stream_config_free(config);
}

static StreamSummary *new_stream(Arena *arena, Slice key, const AssetFacts *facts) {
    StreamSummary *stream = arena_alloc(arena, sizeof *stream);
    size_t at = key.len;
    while (at > 0 && key.ptr[at - 1] != ' ')
        at--;
    *stream = (StreamSummary){slice_first(key, at ? at - 1 : 0), slice_from_at(key, at),
                              (uint32_t)facts->group, facts->assignment};
    if (stream->assignment.count == 0) /* it is older than the cluster */
        stream->assignment.replicas[stream->assignment.count++] = replica_of(1, 1);
    take_config(stream, facts->config);
    return stream;
}

static void take_stream(Reading *reading, RecordType type, Slice key, Slice json) {
    Arena *arena = reading->summary->arena;
    StreamSummary *known = map_get(&reading->streams, key);
    AssetFacts facts;
    if (asset_facts_read(json, arena, &facts) != OK)
        return;
    key = arena_copy(arena, key);
    if (known && known->group == facts.group)
        take_config(known, facts.config);
    if (type == RECORD_ASSIGNMENT) {
        if (known && known->group == facts.group &&
            facts.assignment.epoch > known->assignment.epoch)
            known->assignment = facts.assignment;
    } else if (facts.is_hidden) {
        map64_put(&reading->hidden, facts.group, new_stream(arena, key, &facts));
    } else if (!known && !facts.is_update) {
        StreamSummary *stream = facts.is_reveal ? map64_remove(&reading->hidden, facts.group)
                                                : new_stream(arena, key, &facts);
        if (stream)
            map_put(&reading->streams, key, stream);
    }
}

static Slice key_in(Arena *arena, Slice account, const StreamSummary *stream) {
    const size_t len = account.len + 1 + stream->name.len;
    char *key = arena_alloc(arena, len);
    (void)bytes_put(bytes_put(bytes_put(key, account), LIT(" ")), stream->name);
    return slice_from(key, len);
}

static void take_transfer(Reading *reading, Slice from, Slice to) {
    Arena *arena = reading->summary->arena;
    VEC(StreamSummary *) streams = {0};
    bool is_refused = false;
    Slice key;
    void *value;
    for (size_t at = 0; map_next(&reading->streams, &at, &key, &value);) {
        if (!slice_equal(((StreamSummary *)value)->account, from))
            continue;
        vec_push(&streams, value);
        is_refused |= map_get(&reading->streams, key_in(arena, to, value)) != NULL;
    }
    for (size_t i = 0; i < streams.len && !is_refused; i++) {
        map_remove(&reading->streams, key_in(arena, from, streams.at[i]));
        streams.at[i]->account = arena_copy(arena, to);
        map_put(&reading->streams, key_in(arena, to, streams.at[i]), streams.at[i]);
    }
    if (!is_refused)
        key_table_transfer(&reading->summary->s3_keys, from, to);
    vec_done(&streams);
}

static void take_members(StoreSummary *summary, Slice promise) {
    if (promise.len < PROMISE_HEAD_BYTES)
        return;
    Members *members = members_new(bytes_get_u64(promise.ptr), LIT(""), summary->store);
    Slice rest = slice_from_at(promise, PROMISE_HEAD_BYTES);
    const bool is_good = members_load(members, &rest) == OK;
    members_free(is_good ? summary->members : members);
    if (is_good)
        summary->members = members;
}

static void take_state(Reading *reading, Slice state) {
    uint32_t version, last, count, key_len, json_len;
    if (!bytes_cut_u32(&state, &version) || !bytes_cut_u32(&state, &last) ||
        !bytes_cut_u32(&state, &count))
        return;
    map_done(&reading->streams);
    for (; count; count--) {
        if (!bytes_cut_u32(&state, &key_len) || !bytes_cut_u32(&state, &json_len) ||
            (uint64_t)key_len + json_len > state.len)
            return;
        take_stream(reading, RECORD_STREAM_PUT, slice_first(state, key_len),
                    slice_first(slice_from_at(state, key_len), json_len));
        state = slice_from_at(state, (size_t)key_len + json_len);
    }
    key_table_done(&reading->summary->s3_keys);
    if (version & STATE_HAS_KEYS && key_table_load(&reading->summary->s3_keys, &state) != OK)
        return;
    version &= ~(uint32_t)(STATE_HAS_KEYS | STATE_HAS_GRANTS | STATE_HAS_VERSIONS);
    reading->summary->has_integrity_level = version >= INTEGRITY_VERSION;
    reading->summary->has_capacity_level = version >= CAPACITY_VERSION;
    if (version >= MEMBERS_VERSION)
        take_members(reading->summary, state);
}

static void take_server(Members *members, const Record *record) {
    Slice payload = record->payload;
    uint32_t number;
    if (!members || !bytes_cut_u32(&payload, &number) || !number || payload.len < sizeof(uint64_t))
        return;
    Member *member = members_find(members, number);
    if (record->subject.len &&
        !members_number_of(members, record->subject, bytes_get_u64(payload.ptr)))
        members_add(members, number, bytes_get_u64(payload.ptr), record->subject);
    else if (!member || record->type != RECORD_SERVER)
        return;
    else if (payload.ptr[0] == SERVER_REMOVE)
        member->state = MEMBER_REMOVED;
    else if (payload.ptr[0] == SERVER_REPLACE)
        member->state = MEMBER_REPLACED;
    else if (payload.ptr[0] == SERVER_LOSE)
        member->state = MEMBER_LOST;
    else if (payload.ptr[0] == SERVER_NEW_META_REPLICA)
        member->state = MEMBER_ACTIVE;
}

/* A snapshot counts when the note of its state follows. */
static void take_note(Reading *reading, const Record *record) {
    ReplicaNote note;
    if (record->type == RECORD_SNAPSHOT) {
        if (record->subject.len != sizeof(uint64_t) || bytes_get_u64(record->subject.ptr) == 0)
            buf_clear(&reading->snapshot);
        buf_append(&reading->snapshot, record->payload);
    } else if (replica_note_read(record, &note) && note.kind == REPLICA_NOTE_STATE) {
        if (note.index == 0) /* a new replica begins */
            reading->saved_index = 0;
        if (reading->snapshot.len && note.index > reading->saved_index) {
            take_state(reading, buf_slice(&reading->snapshot));
            reading->summary->index = reading->saved_index = note.index;
        }
        buf_clear(&reading->snapshot);
    }
}

static void take_record(Reading *reading, const Record *record) {
    const StreamSummary *known = map_get(&reading->streams, record->subject);
    Slice payload = record->payload;
    uint32_t group;
    if (record->index && record->index <= reading->saved_index)
        return;
    if (record->index)
        reading->summary->index = record->index;
    reading->summary->has_capacity_level |=
        record->type >= RECORD_LEVEL_13 && record->type <= RECORD_LEVEL_14;
    if (record->type == RECORD_STREAM_PUT || record->type == RECORD_ASSIGNMENT)
        take_stream(reading, record->type, record->subject, payload);
    else if (record->type == RECORD_S3_KEY)
        (void)(key_table_apply(&reading->summary->s3_keys, record) == OK);
    else if (record->type >= RECORD_LEVEL_11 && record->type <= RECORD_LEVEL_14)
        reading->summary->has_integrity_level = true;
    else if (record->type == RECORD_TRANSFER)
        take_transfer(reading, record->subject, payload);
    else if (record->type == RECORD_CLUSTER)
        take_members(reading->summary, payload);
    else if (record->type == RECORD_MEMBER || record->type == RECORD_SERVER ||
             record->type == RECORD_SERVER_CLUSTER)
        take_server(reading->summary->members, record);
    else if (record->type == RECORD_SNAPSHOT || record->type == RECORD_REPLICA)
        take_note(reading, record);
    else if (record->type == RECORD_STREAM_DELETE && known && bytes_cut_u32(&payload, &group) &&
             known->group == group)
        map_remove(&reading->streams, record->subject);
}

/* ---- the files ---- */

static void on_state(void *cookie, uint32_t group, uint64_t index, Slice state) {
    Reading *reading = cookie;
    if (group != 0)
        return;
    reading->summary->index = reading->saved_index = index;
    take_state(reading, state);
}

/* Returns its floor. */
static LogPosition read_checkpoint(Reading *reading, uint64_t generation_max) {
    const StoreScan *scan = &reading->scan;
    LogPosition floor;
    for (size_t i = scan->checkpoints.len; i-- > 0;)
        if (scan->checkpoints.at[i] <= generation_max &&
            checkpoint_read(scan->dir, scan->checkpoints.at[i], scan->cipher, on_state, reading,
                            &floor) == OK)
            return floor;
    return 0;
}

/* False: it has a record after until_ns. */
static bool read_segment(Reading *reading, LogPosition floor, int64_t until_ns) {
    StoreScan *scan = &reading->scan;
    ScanBlock block;
    BlockHead previous;
    Record record;
    Slice rest;
    size_t used;
    for (uint64_t at = 0; store_scan_next(scan, at, at ? &previous : NULL, &block);) {
        previous = block.head;
        at = scan_block_end(&block);
        if (store_scan_records(scan, &block, &rest) != OK)
            continue;
        for (; record_parse(rest, &record, &used) == OK; rest = slice_from_at(rest, used)) {
            if (record.time_ns > until_ns)
                return false;
            if (record.time_ns > reading->summary->time_ns)
                reading->summary->time_ns = record.time_ns;
            if (record.group == 0 && log_position_of(scan->segment, at) > floor)
                take_record(reading, &record);
        }
    }
    return true;
}

static int by_name(const void *left, const void *right) {
    const StreamSummary *a = *(StreamSummary *const *)left, *b = *(StreamSummary *const *)right;
    int order = slice_compare(a->account, b->account);
    return order ? order : slice_compare(a->name, b->name);
}

static Status read_catalog(Reading *reading, SummaryPoint point) {
    StoreSummary *summary = reading->summary;
    const ScanNumbers *segments = &reading->scan.segments;
    const LogPosition floor = read_checkpoint(reading, point.checkpoint);
    const Member *member;
    Slice key;
    void *stream;
    Status status = OK;

    for (size_t i = 0; i < segments->len && status == OK; i++) {
        if (segments->at[i] < log_position_segment(floor))
            continue;
        status = store_scan_read(&reading->scan, segments->at[i]);
        if (status == OK && !read_segment(reading, floor, point.time_ns))
            break;
        if (status == ERR_NOT_FOUND) /* a running server has recycled it */
            status = OK;
    }
    for (size_t at = 0; map_next(&reading->streams, &at, &key, &stream);)
        vec_push(&summary->streams, stream);
    sort_vec(&summary->streams, by_name);
    for (size_t i = 0; summary->members && (member = members_at(summary->members, i)) != NULL; i++)
        if (member->store == summary->store)
            summary->names.server = member_name(member);
    map_done(&reading->streams);
    map64_done(&reading->hidden);
    buf_done(&reading->snapshot);
    return status;
}

Status store_summary_read(const char *dir, Slice key, const SummaryPoint *point,
                          StoreSummary *out_summary) {
    Reading reading = {.summary = out_summary};
    StoreScan *scan = &reading.scan;
    *out_summary = (StoreSummary){.arena = arena_new()};
    Status status = store_scan_open(dir, scan);
    if (status != OK)
        return status;
    out_summary->names = server_file_read(scan->dir, out_summary->arena);
    out_summary->store = bytes_get_u64(scan->super.store_id);
    out_summary->is_backup = scan->mark_status != ERR_NOT_FOUND;
    out_summary->cipher = (CipherKind)scan->super.key.kind;
    out_summary->is_locked =
        out_summary->cipher != CIPHER_NONE && (!key.len || store_scan_unlock(scan, key) != OK);
    if (!out_summary->is_locked)
        status = read_catalog(&reading, point ? *point : (SummaryPoint){INT64_MAX, UINT64_MAX});
    if (scan->mark.time_ns)
        out_summary->time_ns = scan->mark.time_ns;
    store_scan_done(scan);
    return status;
}

void store_summary_done(StoreSummary *summary) {
    members_free(summary->members);
    vec_done(&summary->streams);
    key_table_done(&summary->s3_keys);
    arena_free(summary->arena);
}

/* ---- reports ---- */

bool store_summary_holds(const StoreSummary *summary, const StreamSummary *stream, uint64_t store) {
    for (size_t i = 0; summary->members && i < stream->assignment.count; i++) {
        const Member *member =
            members_find(summary->members, replica_server(stream->assignment.replicas[i]));
        if (member && member->store == store)
            return true;
    }
    return !summary->members;
}

static void write_servers(Buf *out, const Members *members, Slice separator) {
    const Member *member;
    for (size_t i = 0, count = 0; (member = members_at(members, i)) != NULL; i++) {
        if (member_is_gone(member))
            continue;
        if (count++)
            buf_append(out, separator);
        json_write_string(out, member_name(member));
    }
}

void store_summary_write_json(Buf *out, const StoreSummary *summary, bool with_streams) {
    json_add_text_unless_empty(out, "server", summary->names.server);
    json_add_text_unless_empty(out, "cluster", summary->names.cluster);
    if (summary->members) {
        json_add_name(out, "cluster_id");
        buf_printf(out, "\"%016llx\",\"servers\":[",
                   (unsigned long long)members_cluster(summary->members));
        write_servers(out, summary->members, LIT(","));
        buf_append_char(out, ']');
    }
    if (!with_streams || summary->is_locked)
        return;
    json_add_name(out, "streams");
    buf_append_char(out, '[');
    for (size_t i = 0, count = 0; i < summary->streams.len; i++) {
        const StreamSummary *stream = summary->streams.at[i];
        if (!store_summary_holds(summary, stream, summary->store))
            continue;
        buf_append(out, count++ ? LIT(",{") : LIT("{"));
        json_add_text(out, "account", stream->account);
        json_add_text(out, "name", stream->name);
        json_add_u64(out, "replicas", assignment_voters(&stream->assignment));
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

static void write_stream_line(Buf *out, const StoreSummary *summary) {
    size_t count = 0;
    buf_append_lit(out, "streams:");
    for (size_t i = 0; i < summary->streams.len; i++) {
        const StreamSummary *stream = summary->streams.at[i];
        if (!store_summary_holds(summary, stream, summary->store) || ++count > NAMED_STREAMS_MAX)
            continue;
        buf_append(out, count > 1 ? LIT(", ") : LIT(" "));
        json_go_escape(out, stream->account);
        buf_append_lit(out, " > ");
        json_go_escape(out, stream->name);
    }
    if (count > NAMED_STREAMS_MAX)
        buf_printf(out, " and %zu more (--json lists all)", count - NAMED_STREAMS_MAX);
    if (count == 0)
        buf_append_lit(out, " none");
    if (count < summary->streams.len)
        buf_printf(out, "; %zu more on other servers only", summary->streams.len - count);
    buf_append_char(out, '\n');
}

void store_summary_write_text(Buf *out, const StoreSummary *summary) {
    buf_append(out, summary->is_backup ? LIT("backup") : LIT("store"));
    if (summary->names.server.len) {
        buf_append_lit(out, " of server ");
        json_go_quote(out, summary->names.server);
    } else {
        buf_append_lit(out, " of an unnamed server");
    }
    if (summary->names.cluster.len) {
        buf_append_lit(out, " in cluster ");
        json_go_quote(out, summary->names.cluster);
    }
    if (summary->members) {
        buf_append_lit(out, " (members: ");
        write_servers(out, summary->members, LIT(", "));
        buf_append_char(out, ')');
    }
    if (summary->time_ns) {
        buf_append_lit(out, ", as of ");
        time_write(out, summary->time_ns);
    }
    buf_append_char(out, '\n');
    if (!summary->is_locked)
        write_stream_line(out, summary);
}

static void write_reusing_json(Buf *out, const StoreSummary *summary) {
    buf_append_lit(out, ",\"reusing_sequences\":[");
    for (size_t i = 0, count = 0; i < summary->streams.len; i++) {
        const StreamSummary *stream = summary->streams.at[i];
        if (!stream->reuses_sequences)
            continue;
        buf_append(out, count++ ? LIT(",{") : LIT("{"));
        json_add_text(out, "account", stream->account);
        json_add_text(out, "name", stream->name);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

static void write_reusing_text(Buf *out, const StoreSummary *summary) {
    enum { NAMED_MAX = 100 }; /* JSON has the others */
    size_t count = 0;

    for (size_t i = 0; i < summary->streams.len; i++) {
        const StreamSummary *stream = summary->streams.at[i];
        if (!stream->reuses_sequences || ++count > NAMED_MAX)
            continue;
        if (count == 1)
            buf_append_lit(out, "these streams reuse the sequences of lost writes; reset the "
                                "clients that keep one:\n");
        buf_append_lit(out, "  ");
        json_go_quote(out, stream->account);
        buf_append_lit(out, " > ");
        json_go_quote(out, stream->name);
        buf_append_char(out, '\n');
    }
    if (count > NAMED_MAX)
        buf_printf(out, "  and %zu more, which --json names\n", count - NAMED_MAX);
    if (summary->is_locked)
        buf_append_lit(
            out,
            "streams may reuse the sequences of lost writes; without the key they are not named\n");
    if (summary->is_locked || count < summary->streams.len)
        buf_append_lit(out, "restart the watchers of buckets: they may keep keys that are lost\n");
}

void store_summary_write_reusing(Buf *out, const StoreSummary *summary, bool is_json) {
    if (!is_json)
        write_reusing_text(out, summary);
    else if (!summary->is_locked)
        write_reusing_json(out, summary);
}
