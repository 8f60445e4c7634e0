#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "rig/world_stream.h"
#include "sim/mutants.h"
#include "stream/index/packed.h"

enum { BIG = 40000 };
#define PLAIN "{\"name\":\"S\",\"subjects\":[\"s.>\"]}"

static char big[BIG];

static Slice filled_with(char c) {
    memset(big, c, sizeof big);
    return slice_from(big, sizeof big);
}

/* "ok", or what was answered. */
static const char *put(Stream *stream, const char *subject, const char *headers, char c) {
    size_t before = script.sent_count;
    world_publish(stream, subject, headers, filled_with(c), "reply");
    world_flush(stream);
    if (script.sent_count == before)
        return "";
    const char *answer = script.sent[script.sent_count - 1].payload;
    return strstr(answer, "\"seq\":") && !strstr(answer, "error") ? "ok" : answer;
}

static void holds(Stream *stream, uint64_t seq, const char *headers, char c) {
    StoredMsg msg;
    assert_int_equal(stream_read(stream, seq, &msg), OK);
    assert_int_equal(msg.seq, seq);
    assert_true(slice_equal(msg.headers, slice_of_text(headers)));
    assert_true(slice_equal(msg.payload, filled_with(c)));
    stored_msg_done(&msg);
}

static RecordType type_of(size_t entry) {
    return script.entries[entry].record.type;
}

static bool is_ref(size_t entry) {
    return type_of(entry) == RECORD_PUBLISH && script.entries[entry].record.flags & RECORD_REF;
}

static void save_three_times(Stream *stream) {
    for (unsigned i = 0; i < DROP_AGES; i++) {
        Buf state = {0};
        stream_save(&stream->group, &state);
        buf_done(&state);
    }
}

/* The entries as a start would replay them, from the `done`-th on, over state. */
static Stream *replayed(const Stream *stream, const Buf *state, size_t done) {
    memset(script.js->usage, 0, sizeof *script.js->usage);
    for (size_t i = 0; i < script.entry_count; i++)
        script.entries[i].live = 0;
    script.js->blobs = blob_table_new(NULL);
    Buf json = {0};
    stream_config_write(&json, stream->config, false);
    Stream *copy = stream_new(script.js, stream->account, 7, world_config(buf_text(&json)),
                              stream->created_ns);
    buf_done(&json);
    if (state)
        assert_int_equal(stream_load(&copy->group, buf_slice(state)), OK);
    for (size_t i = done; i < script.entry_count; i++) {
        const ScriptEntry *entry = &script.entries[i];
        if (entry->is_gone)
            stream_group_ops.lost(&copy->group, &entry->record, entry->place);
        else
            stream_group_ops.apply(&copy->group, &entry->record, entry->place, entry->bytes, NULL);
    }
    copy->group.index_last = stream->group.index_last;
    stream_start(copy);
    return copy;
}

/* Frees what replayed made. */
static void end_replay(Stream *copy, BlobTable *before) {
    stream_free(copy);
    blob_table_free(script.js->blobs);
    script.js->blobs = before;
}

static void equal_payloads_are_written_once(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    assert_string_equal(put(stream, "s.a", NULL, 'x'), "ok");
    assert_string_equal(put(stream, "s.b", "Foo: bar\n", 'x'), "ok");
    assert_string_equal(put(stream, "s.c", NULL, 'y'), "ok");
    assert_int_equal(script.entry_count, 5);
    assert_true(type_of(0) == RECORD_BLOB && is_ref(1));
    assert_true(is_ref(2));
    assert_true(type_of(3) == RECORD_BLOB && is_ref(4));
    assert_int_equal(script.entries[0].live, record_blob_bytes(BIG));
    holds(stream, 1, "", 'x');
    holds(stream, 2, "NATS/1.0\r\nFoo: bar\r\n\r\n", 'x');
    holds(stream, 3, "", 'y');
    assert_int_equal(stream->state.bytes, 3 * (3 + BIG + 30) + 22 + 4); /* as without blobs */
    assert_int_equal(stream->parts->intake.bytes, 0);
    assert_int_equal(script.js->usage[0].blob_messages, 3);
    assert_int_equal(script.js->usage[0].blob_bytes, 3 * BIG);
    Buf info = {0};
    stream_info_write(&info, stream, &(StreamInfoOptions){.chunks = true});
    assert_non_null(strstr(buf_text(&info), "\"hw_chunks\":{\"messages\":3,\"bytes\":120000}"));
    buf_done(&info);
    stream_free(stream);
}

static void what_is_small_or_switched_off_lies_in_its_message(void **state) {
    (void)state;
    static const char *const configs[] = {
        "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"storage\":\"memory\"}",
        "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"metadata\":{\"_holdwater.dedup\":\"off\"}}",
        "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"republish\":{\"src\":\">\",\"dest\":\"r.>\"}}",
        "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_msg_schedules\":true}",
    };
    for (size_t i = 0; i < sizeof configs / sizeof configs[0]; i++) {
        size_t before = script.entry_count;
        Stream *stream = world_stream(configs[i]);
        (void)put(stream, "s.a", NULL, 'x');
        assert_int_equal(script.entry_count, before + 1);
        assert_false(is_ref(before));
        stream_free(stream);
    }
    JetStreamAccountLimits limits = {-1, -1, -1, -1, -1, -1, -1, false, false};
    world.options.account_limits = &limits;
    for (unsigned i = 0; i < 2; i++) { /* the account's, then the server's */
        Stream *off = world_stream(PLAIN);
        (void)put(off, "s.a", NULL, 'x');
        assert_false(is_ref(script.entry_count - 1));
        stream_free(off);
        limits.is_deduplicated = true;
        world.options.is_deduplicated = i != 0;
    }
    Stream *stream = world_stream(PLAIN);
    size_t before = script.entry_count;
    world_publish(stream, "s.a", NULL, slice_from(big, BLOB_PAYLOAD_MIN - 1), "reply");
    assert_int_equal(script.entry_count, before + 1);
    world_publish(stream, "s.a", NULL, slice_from(big, BLOB_PAYLOAD_MIN), "reply");
    assert_int_equal(script.entry_count, before + 3);
    world_flush(stream);
    stream_free(stream);
}

static void remove_by_delete(Stream *stream) {
    stream_propose_delete(stream, 1, true, world_call());
}
static void remove_by_purge(Stream *stream) {
    stream_propose_purge(stream, (Slice){0}, 0, 0, world_call());
}
static void remove_by_filter(Stream *stream) {
    stream_propose_purge(stream, LIT("s.a"), 0, 0, world_call());
}
static void remove_by_purge_ahead(Stream *stream) {
    stream_propose_purge(stream, (Slice){0}, 100, 0, world_call());
}
static void remove_by_messages(Stream *stream) {
    stream_propose_config(stream,
                          world_config("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"max_msgs\":1}"),
                          world_call());
    world_flush(stream);
    (void)world_request(stream, "s.b", NULL, "small");
}
static void remove_by_bytes(Stream *stream) {
    stream_propose_config(stream,
                          world_config("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"max_bytes\":100}"),
                          world_call());
}
static void remove_by_subject(Stream *stream) {
    stream_propose_config(
        stream, world_config("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"max_msgs_per_subject\":1}"),
        world_call());
    world_flush(stream);
    (void)world_request(stream, "s.a", NULL, "small");
}
static void remove_by_age(Stream *stream) {
    stream_propose_config(
        stream,
        world_config("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"max_age\":1000000000,"
                     "\"duplicate_window\":1000000000}"),
        world_call());
    world_flush(stream);
    world.wall_ns += 2000000000;
    world_fire(stream);
    (void)world_request(stream, "s.b", NULL, "small");
}
static void remove_by_rollup(Stream *stream) {
    stream_propose_config(
        stream, world_config("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_rollup_hdrs\":true}"),
        world_call());
    world_flush(stream);
    (void)world_request(stream, "s.a", "Nats-Rollup: sub\n", "small");
}

static void however_a_message_goes_its_blob_goes_with_the_last(void **state) {
    (void)state;
    void (*const ways[])(Stream *) = {
        remove_by_delete,      remove_by_purge,    remove_by_filter,
        remove_by_purge_ahead, remove_by_messages, remove_by_bytes,
        remove_by_subject,     remove_by_age,      remove_by_rollup,
    };
    for (size_t i = 0; i < sizeof ways / sizeof ways[0]; i++) {
        Stream *stream = world_stream(PLAIN);
        size_t blob = script.entry_count;
        assert_string_equal(put(stream, "s.a", NULL, 'x'), "ok");
        assert_int_equal(type_of(blob), RECORD_BLOB);
        ways[i](stream);
        world_flush(stream);
        assert_null(msg_index_get(stream->index, 1));
        assert_int_equal(stream->blob_uses.len, 0);
        assert_int_equal(stream->blobs->bytes, 0);
        /* A start may still load a checkpoint that has the message. */
        assert_int_equal(script.entries[blob].live, record_blob_bytes(BIG));
        save_three_times(stream);
        assert_int_equal(script.entries[blob].live, 0);
        assert_int_equal(script.entries[blob + 1].live, 0);
        assert_int_equal(blob_table_totals(script.js->blobs).blobs, 0);
        stream_free(stream);
    }
}

static void a_deleted_stream_needs_no_blobs(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    (void)put(stream, "s.a", NULL, 'x');
    (void)put(stream, "s.a", NULL, 'y');
    remove_by_delete(stream);
    world_flush(stream);
    world_publish(stream, "s.a", NULL, filled_with('y'), "reply"); /* is on its way */
    stream_drop_log_bytes(stream);
    assert_int_equal(script.entries[0].live, 0);
    world_refuse(stream, ERR_CLOSED);
    stream_free(stream);
    for (size_t i = 0; i < script.entry_count; i++)
        assert_int_equal(script.entries[i].live, 0);
    assert_int_equal(blob_table_totals(script.js->blobs).blobs, 0);
}

static void what_was_deleted_is_known_until_checkpoints_forget_it(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    (void)put(stream, "s.a", NULL, 'x');
    remove_by_delete(stream);
    world_flush(stream);
    size_t before = script.entry_count;
    (void)put(stream, "s.a", NULL, 'x');
    assert_int_equal(script.entry_count, before + 1);
    save_three_times(stream);
    assert_int_equal(script.entries[0].live, record_blob_bytes(BIG));
    holds(stream, 2, "", 'x');
    stream_free(stream);
}

/* Between the look at the table and the entry's return nobody forgets the blob. */
static void a_message_on_its_way_keeps_its_blob(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    (void)put(stream, "s.a", NULL, 'x');
    remove_by_delete(stream);
    world_publish(stream, "s.a", NULL, filled_with('x'), "reply");
    size_t last = script.entry_count - 1;
    assert_true(is_ref(last));
    script.entry_count--; /* the delete alone */
    world_flush(stream);
    script.entry_count++;
    save_three_times(stream);
    assert_int_equal(script.entries[0].live, record_blob_bytes(BIG));
    world_flush(stream);
    holds(stream, 2, "", 'x');
    stream_free(stream);
}

static void a_message_whose_blob_was_refused_is_not_stored(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    (void)put(stream, "s.a", NULL, 'a');
    world_publish(stream, "s.a", NULL, filled_with('x'), "reply");
    size_t blob = script.applied_count++; /* the disk was full for a moment */
    ScriptEntry entry = script.entries[blob];
    stream->group.in_flight--;
    stream_group_ops.refused(&stream->group, &entry.record, &entry.context, ERR_FULL);
    world_flush(stream);
    assert_non_null(strstr(script.sent[script.sent_count - 1].payload, "10047"));
    assert_int_equal(stream->state.last_seq, 1);
    assert_int_equal(stream->parts->intake.bytes, 0);
    assert_string_equal(put(stream, "s.a", NULL, 'x'), "ok");
    holds(stream, 2, "", 'x');

    /* A start sees the message and not its blob, and no damage. */
    BlobTable *before = script.js->blobs;
    memmove(script.entries + blob, script.entries + blob + 1,
            (script.entry_count - blob - 1) * sizeof *script.entries);
    script.entry_count--;
    Stream *copy = replayed(stream, NULL, 0);
    assert_int_equal(copy->state.last_seq, 2);
    assert_int_equal(copy->state.damaged, 0);
    end_replay(copy, before);
    script.entries[script.entry_count++] = entry;
    stream_free(stream);
}

/* What cannot be compared is not believed to be the same, not even to repair what is damaged. */
static void what_is_damaged_is_stored_anew_for_new_messages(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    StoredMsg msg;
    (void)put(stream, "s.a", NULL, 'x');
    (void)put(stream, "s.b", "A: b\n", 'x');
    script.entries[0].is_gone = true;
    size_t before = script.entry_count;
    (void)put(stream, "s.c", NULL, 'x'); /* nobody knew */
    assert_int_equal(type_of(before), RECORD_BLOB);
    assert_int_equal(script.entries[before].record.flags, 0);
    assert_int_equal(blob_table_totals(script.js->blobs).damaged, 1);
    holds(stream, 3, "", 'x');
    assert_int_equal(stream_read(stream, 1, &msg), ERR_CORRUPT);
    assert_int_equal(stream_read(stream, 2, &msg), ERR_CORRUPT);
    assert_int_equal(stream->state.damaged, 2);
    (void)put(stream, "s.d", NULL, 'x');
    assert_true(script.entry_count == before + 3 && is_ref(before + 2));
    holds(stream, 4, "", 'x');
    stream_propose_delete(stream, 1, true, world_call());
    stream_propose_delete(stream, 2, true, world_call());
    world_flush(stream);
    save_three_times(stream);
    assert_int_equal(script.entries[0].live, 0);
    assert_int_equal(blob_table_totals(script.js->blobs).damaged, 0);
    assert_int_equal(script.entries[before].live, record_blob_bytes(BIG));
    stream_free(stream);
}

static void a_lost_blob_damages_its_messages_alone(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    StoredMsg msg;
    (void)put(stream, "s.a", NULL, 'x');
    (void)put(stream, "s.a", NULL, 'y');
    (void)put(stream, "s.a", NULL, 'x');
    script.entries[0].is_gone = true;
    BlobTable *table = script.js->blobs;
    Stream *copy = replayed(stream, NULL, 0);
    assert_int_equal(copy->state.last_seq, 3);
    assert_int_equal(copy->state.damaged, 2);
    assert_int_equal(copy->state.bytes, stream->state.bytes);
    assert_int_equal(stream_read(copy, 1, &msg), ERR_CORRUPT);
    holds(copy, 2, "", 'y');
    assert_int_equal(stream_read(copy, 3, &msg), ERR_CORRUPT);
    script.applied_count = script.entry_count;
    (void)put(copy, "s.a", NULL, 'x');
    holds(copy, 4, "", 'x');
    assert_int_equal(copy->state.damaged, 2);
    end_replay(copy, table);
    stream_free(stream);
}

/* Payloads of like hash and length are told apart by their bytes, live and by a start. */
static void equal_hashes_do_not_make_payloads_equal(void **state) {
    (void)state;
    mutant_has_equal_hashes = true;
    Stream *stream = world_stream(PLAIN);
    Buf saved = {0};
    for (const char *c = "xyzxyz"; *c; c++)
        (void)put(stream, "s.a", NULL, *c);
    assert_int_equal(script.entry_count, 9);
    assert_int_equal(blob_table_totals(script.js->blobs).blobs, 3);
    stream_save(&stream->group, &saved);
    BlobTable *table = script.js->blobs;
    for (unsigned way = 0; way < 2; way++) {
        Stream *copy = replayed(stream, way ? &saved : NULL, way ? script.entry_count : 0);
        for (uint64_t seq = 1; seq <= 6; seq++)
            holds(copy, seq, "", "zxyzxyz"[seq % 3]);
        assert_int_equal(blob_table_totals(script.js->blobs).blobs, 3);
        end_replay(copy, table);
    }
    for (uint64_t seq = 1; seq <= 6; seq++)
        holds(stream, seq, "", "zxyzxyz"[seq % 3]);
    stream_propose_delete(stream, 2, true, world_call());
    stream_propose_delete(stream, 5, true, world_call());
    world_flush(stream);
    save_three_times(stream);
    assert_int_equal(blob_table_totals(script.js->blobs).blobs, 2);
    holds(stream, 1, "", 'x');
    holds(stream, 3, "", 'z');
    buf_done(&saved);
    stream_free(stream);
}

static void publish_big(Stream *stream, const char *subject, char c) {
    world_publish(stream, subject, NULL, filled_with(c), "reply");
}

static void copy(Stream *stream, uint64_t seq, const char *headers, char c) {
    stream_propose_copy(stream,
                        &(StoredMsg){.seq = seq,
                                     .time_ns = 1000 + (int64_t)seq,
                                     .subject = LIT("s.a"),
                                     .headers = slice_of_text(headers),
                                     .payload = filled_with(c)},
                        (CopyEnd){0});
}

static void copies_refer_to_blobs_too(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    Buf saved = {0};
    (void)put(stream, "s.a", NULL, 'x');
    size_t before = script.entry_count;
    copy(stream, 7, "", 'x');
    copy(stream, 9, "NATS/1.0\r\nA: b\r\n\r\n", 'y');
    copy(stream, 10, "", 'y');
    world_flush(stream);
    assert_int_equal(script.entry_count, before + 4);
    assert_true(type_of(before) == RECORD_COPY && type_of(before + 1) == RECORD_BLOB);
    for (size_t i = 0; i < 4; i++)
        assert_true(i == 1 || script.entries[before + i].record.flags & RECORD_REF);
    assert_int_equal(stream->parts->intake.bytes, 0);
    assert_int_equal(stream->state.last_seq, 10);
    assert_int_equal(blob_table_totals(script.js->blobs).blobs, 2);
    assert_int_equal(stream->blobs->bytes, 4 * BIG);
    stream_save(&stream->group, &saved);
    BlobTable *table = script.js->blobs;
    for (unsigned way = 0; way < 2; way++) {
        Stream *again = replayed(stream, way ? &saved : NULL, way ? script.entry_count : 0);
        assert_int_equal(again->state.bytes, stream->state.bytes);
        assert_int_equal(msg_index_get(again->index, 9)->time_ns, 1009);
        holds(again, 7, "", 'x');
        holds(again, 9, "NATS/1.0\r\nA: b\r\n\r\n", 'y');
        holds(again, 10, "", 'y');
        end_replay(again, table);
    }
    holds(stream, 9, "NATS/1.0\r\nA: b\r\n\r\n", 'y');
    copy(stream, 11, "", 'z');
    copy(stream, 12, "", 'x');
    world_refuse(stream, ERR_FULL);
    assert_int_equal(script.restore_refused, ERR_FULL);
    assert_int_equal(stream->parts->intake.bytes, 0);
    script.restore_refused = OK;
    copy(stream, 11, "", 'z');
    ScriptEntry entry = script.entries[script.applied_count++]; /* the blob alone is refused */
    stream->group.in_flight--;
    stream_group_ops.refused(&stream->group, &entry.record, &entry.context, ERR_FULL);
    world_flush(stream);
    assert_int_equal(script.restore_refused, ERR_FULL);
    assert_int_equal(stream->parts->intake.bytes, 0);
    assert_int_equal(stream->state.last_seq, 10);
    stream_propose_purge(stream, (Slice){0}, 0, 0, world_call());
    world_flush(stream);
    save_three_times(stream);
    assert_int_equal(blob_table_totals(script.js->blobs).blobs, 0);
    for (size_t i = 0; i < script.entry_count; i++)
        assert_int_equal(script.entries[i].live, 0);
    buf_done(&saved);
    stream_free(stream);
}

/* One of equal payloads at a time goes to the log; all keep their order, small ones too. */
static void what_is_on_its_way_is_waited_for_in_order(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    publish_big(stream, "s.1", 'x');
    publish_big(stream, "s.2", 'y');
    publish_big(stream, "s.3", 'x');
    world_publish(stream, "s.4", NULL, LIT("small"), "reply");
    publish_big(stream, "s.5", 'y');
    publish_big(stream, "s.6", 'z');
    publish_big(stream, "s.7", 'z');
    assert_int_equal(script.entry_count, 4);
    assert_int_equal(stream->group.in_flight, 4 + 5);
    world_flush(stream);
    assert_int_equal(script.entry_count, 6 + 7 - 3);
    assert_int_equal(stream->group.in_flight, 0);
    assert_int_equal(stream->parts->intake.bytes, 0);
    assert_null(stream->group.pause);
    for (uint64_t seq = 1; seq <= 7; seq++) {
        StoredMsg msg;
        assert_int_equal(stream_read(stream, seq, &msg), OK);
        assert_int_equal(msg.subject.ptr[2], '0' + (int)seq);
        if (seq != 4)
            assert_int_equal(msg.payload.ptr[BIG - 1], "-xyx-yzz"[seq]);
        stored_msg_done(&msg);
    }
    publish_big(stream, "s.8", 'q');
    publish_big(stream, "s.9", 'q'); /* goes its own way when the other is refused */
    world_refuse(stream, ERR_IO);
    assert_null(stream->group.pause);
    assert_int_equal(stream->group.in_flight, 0);
    assert_int_equal(stream->parts->intake.bytes, 0);
    assert_string_equal(put(stream, "s.8", NULL, 'q'), "ok");
    holds(stream, 8, "", 'q');
    stream_free(stream);
}

static void fetched(Status status) {
    void (*done)(void *, Status) = script.fetch_done;
    assert_non_null(done);
    script.fetch_done = NULL;
    done(script.fetch_cookie, status);
}

static void what_is_cold_is_read_before_it_is_compared(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    (void)put(stream, "s.a", NULL, 'x');
    (void)put(stream, "s.a", NULL, 'y');
    size_t before = script.entry_count;
    script.is_cold = true;
    script.fetched = 0;
    publish_big(stream, "s.1", 'x');
    publish_big(stream, "s.2", 'y');
    world_publish(stream, "s.3", NULL, LIT("small"), "reply");
    assert_int_equal(script.entry_count, before);
    fetched(OK); /* the fake remembers one place: y is cold */
    assert_int_equal(script.entry_count, before + 1);
    assert_true(is_ref(before));
    fetched(OK);
    assert_int_equal(script.entry_count, before + 3);
    assert_true(is_ref(before + 1));
    world_flush(stream);
    script.is_cold = false;
    holds(stream, 3, "", 'x');
    holds(stream, 4, "", 'y');
    assert_int_equal(stream->state.last_seq, 5);
    stream_free(stream);
}

static void what_cannot_be_read_is_stored_anew(void **state) {
    (void)state;
    static const Status whys[] = {ERR_IO, ERR_CORRUPT, ERR_MEMORY, OK};
    for (size_t i = 0; i < sizeof whys / sizeof whys[0]; i++) {
        Stream *stream = world_stream(PLAIN);
        (void)put(stream, "s.a", NULL, 'x');
        size_t before = script.entry_count;
        script.is_cold = true;
        script.fetched = 0;
        publish_big(stream, "s.b", 'x');
        script.fetched = 0;
        fetched(whys[i]);
        if (whys[i] == OK) { /* it was gone again */
            assert_int_equal(script.entry_count, before);
            script.fetched = 0;
            fetched(OK);
        }
        script.is_cold = false;
        assert_int_equal(script.entry_count, before + 2);
        assert_int_equal(type_of(before), RECORD_BLOB);
        world_flush(stream);
        holds(stream, 2, "", 'x');
        assert_int_equal(blob_table_totals(script.js->blobs).damaged, whys[i] == ERR_CORRUPT);
        stream_drop_log_bytes(stream);
        stream_free(stream);
    }
}

static void a_stream_may_go_while_a_blob_is_read(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    (void)put(stream, "s.a", NULL, 'x');
    script.is_cold = true;
    script.fetched = 0;
    publish_big(stream, "s.b", 'x');
    stream_drop_log_bytes(stream);
    stream_free(stream);
    fetched(OK);
    assert_int_equal(blob_table_totals(script.js->blobs).blobs, 0);
}

static void a_checkpoint_says_where_blobs_lie(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    Buf saved = {0};
    (void)put(stream, "s.a", NULL, 'x');
    (void)put(stream, "s.b", "A: b\n", 'x');
    (void)put(stream, "s.c", NULL, 'y');
    stream_propose_delete(stream, 3, true, world_call());
    world_flush(stream);
    stream_save(&stream->group, &saved);
    size_t done = script.entry_count;
    (void)put(stream, "s.d", NULL, 'x');
    (void)put(stream, "s.e", NULL, 'z');
    BlobTable *table = script.js->blobs;
    Stream *copy = replayed(stream, &saved, done);
    assert_int_equal(copy->state.damaged, 0);
    holds(copy, 1, "", 'x');
    holds(copy, 2, "NATS/1.0\r\nA: b\r\n\r\n", 'x');
    holds(copy, 4, "", 'x');
    holds(copy, 5, "", 'z');
    assert_int_equal(blob_table_totals(script.js->blobs).blobs, 2);
    assert_int_equal(copy->blobs->bytes, 4 * BIG);
    assert_int_equal(script.entries[0].live, record_blob_bytes(BIG));
    end_replay(copy, table);
    buf_done(&saved);
    stream_free(stream);
}

/* The save comes between a blob and its message. */
static void a_checkpoint_knows_a_blob_whose_message_comes_next(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    Buf saved = {0};
    world_publish(stream, "s.a", NULL, filled_with('x'), "reply");
    script.entry_count--;
    world_flush(stream);
    stream_save(&stream->group, &saved);
    script.entry_count++;
    world_flush(stream);
    BlobTable *table = script.js->blobs;
    Stream *copy = replayed(stream, &saved, 1);
    holds(copy, 1, "", 'x');
    assert_int_equal(script.entries[0].live, record_blob_bytes(BIG));
    end_replay(copy, table);
    buf_done(&saved);
    stream_free(stream);
}

/* Nobody else knows the blob any more: its stream went after the message was decided on. */
static void a_message_names_the_place_of_its_blob(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    (void)put(stream, "s.a", NULL, 'x');
    (void)put(stream, "s.b", NULL, 'x');
    BlobTable *table = script.js->blobs;
    Stream *copy = replayed(stream, NULL, 2);
    holds(copy, 1, "", 'x');
    assert_int_equal(script.entries[0].live, record_blob_bytes(BIG));
    end_replay(copy, table);
    stream_free(stream);
}

static void a_damaged_checkpoint_is_not_believed(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    Buf saved = {0};
    (void)put(stream, "s.a", NULL, 'x');
    (void)put(stream, "s.b", "A: b\n", 'x');
    stream_blobs_save(stream, &saved);
    BlobTable *table = script.js->blobs;
    for (size_t len = 0; len <= saved.len; len++) {
        script.js->blobs = blob_table_new(NULL);
        memset(script.js->usage, 0, sizeof *script.js->usage);
        Stream *copy =
            stream_new(script.js, stream->account, 7, world_config(PLAIN), stream->created_ns);
        assert_int_equal(stream_blobs_load(copy, slice_from(saved.ptr, len)),
                         len == saved.len ? OK : ERR_CORRUPT);
        assert_int_equal(copy->blob_uses.len, 0); /* it has no such messages */
        end_replay(copy, table);
    }
    buf_done(&saved);
    stream_free(stream);
}

static void a_checkpoint_with_a_stray_blob_of_an_earlier_release_is_read(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    Buf saved = {0};
    packed_write_u64(&saved, 3); /* version */
    packed_write_u64(&saved, 0); /* no blob follows, */
    buf_append_lit(&saved, "and yet here is one's id");
    packed_write_u64(&saved, BIG);
    packed_write_u64(&saved, log_position_of(1, 4096));
    packed_write_u64(&saved, 0); /* flags */
    packed_write_u64(&saved, 0); /* uses */
    assert_int_equal(stream_blobs_load(stream, buf_slice(&saved)), OK);
    buf_done(&saved);
    stream_free(stream);
}

static unsigned ready_count;
static void on_ready(Wait *wait, WaitEnd end) {
    (void)wait;
    ready_count += end == WAIT_READY;
}

static void both_parts_are_fetched_when_they_are_cold(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    StoredMsg msg;
    Wait wait = {.done = on_ready};
    (void)put(stream, "s.a", "A: b\n", 'x');
    script.is_cold = true;
    ready_count = 0;
    for (unsigned part = 0; part < 2; part++) {
        assert_int_equal(stream_read(stream, 1, &msg), ERR_AGAIN);
        link_init(&wait.link);
        stream_fetch(stream, 1, &wait);
        script.fetch_done(script.fetch_cookie, OK);
        assert_int_equal(ready_count, part + 1);
        /* The fake remembers one place: the small one is warm now. */
        if (part == 0)
            assert_int_equal(script.fetched, script.entries[1].place);
        else
            assert_int_equal(script.fetched, script.entries[0].place);
        script.is_cold = part == 0;
    }
    holds(stream, 1, "NATS/1.0\r\nA: b\r\n\r\n", 'x');
    script.is_cold = true;
    script.fetched = 0;
    link_init(&wait.link);
    stream_fetch(stream, 1, &wait); /* of what is gone when it comes */
    stream_free(stream);
    script.fetch_done(script.fetch_cookie, OK);
    assert_int_equal(ready_count, 2);
}

static bool nothing(Slice subject) {
    (void)subject;
    return false;
}

/* Consumers get what came in; when none was there to wait for it, whoever comes reads it. */
static void a_known_payload_is_kept_for_who_waits(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    (void)put(stream, "s.a", NULL, 'x');
    (void)put(stream, "s.a", "A: b\n", 'x');
    assert_int_equal(script.stored_count, 2);
    assert_int_equal(script.unread_count, 0);
    script.wants = nothing;
    (void)put(stream, "s.a", NULL, 'x');
    assert_int_equal(script.stored_count, 3);
    assert_int_equal(script.unread_count, 1);
    script.wants = NULL;
    world_publish(stream, "s.a", NULL, filled_with('x'), "reply"); /* never comes back */
    world_publish(stream, "s.a", NULL, filled_with('x'), "reply");
    world_refuse(stream, ERR_IO);
    assert_int_equal(stream->blobs->kept.len, 0);
    world_publish(stream, "s.a", NULL, filled_with('x'), "reply");
    stream_free(stream);
}

/* As the cleaner moves it out of a segment. */
static void a_blob_that_moves_is_found_where_it_went(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    (void)put(stream, "s.a", "A: b\n", 'x');
    (void)put(stream, "s.b", NULL, 'x');
    Record again = script.entries[0].record;
    size_t moved = script.entry_count;
    again.flags = RECORD_BLOB_INSTEAD;
    journal_append(NULL, &stream->group, &again, &(ProposalContext){.kind = PROPOSED_CALL}, true);
    world_flush(stream);
    assert_int_equal(script.entries[moved].live, record_blob_bytes(BIG));
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(script.entries[0].live, record_blob_bytes(BIG)); /* others' checkpoints */
        blob_table_age(script.js->blobs);
    }
    assert_int_equal(script.entries[0].live, 0);
    script.entries[0].is_gone = true;
    holds(stream, 1, "NATS/1.0\r\nA: b\r\n\r\n", 'x');
    holds(stream, 2, "", 'x');
    (void)put(stream, "s.c", NULL, 'x');
    assert_true(is_ref(script.entry_count - 1) && script.entry_count == moved + 2);
    stream_propose_purge(stream, (Slice){0}, 0, 0, world_call());
    world_flush(stream);
    save_three_times(stream);
    assert_int_equal(script.entries[moved].live, 0);
    stream_free(stream);
}

/* The message behind it never came. */
static void a_blob_without_its_message_is_let_go(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    world_publish(stream, "s.a", NULL, filled_with('x'), "reply");
    script.entry_count--;
    world_flush(stream);
    script.entry_count++;
    world_refuse(stream, ERR_FULL);
    assert_int_equal(script.entries[0].live, record_blob_bytes(BIG));
    (void)world_request(stream, "s.a", NULL, "small");
    assert_int_equal(script.entries[0].live, 0);
    stream_free(stream);
}

static int forget_equal_hashes(void **state) {
    mutant_has_equal_hashes = false;
    return script_teardown(state);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, script_setup, script_teardown)
int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(equal_payloads_are_written_once),
        TEST(what_is_small_or_switched_off_lies_in_its_message),
        TEST(however_a_message_goes_its_blob_goes_with_the_last),
        TEST(a_deleted_stream_needs_no_blobs),
        TEST(what_was_deleted_is_known_until_checkpoints_forget_it),
        TEST(a_message_on_its_way_keeps_its_blob),
        TEST(a_message_whose_blob_was_refused_is_not_stored),
        TEST(what_is_damaged_is_stored_anew_for_new_messages),
        TEST(a_lost_blob_damages_its_messages_alone),
        cmocka_unit_test_setup_teardown(equal_hashes_do_not_make_payloads_equal, script_setup,
                                        forget_equal_hashes),
        TEST(copies_refer_to_blobs_too),
        TEST(what_is_on_its_way_is_waited_for_in_order),
        TEST(what_is_cold_is_read_before_it_is_compared),
        TEST(what_cannot_be_read_is_stored_anew),
        TEST(a_stream_may_go_while_a_blob_is_read),
        TEST(a_checkpoint_says_where_blobs_lie),
        TEST(a_checkpoint_knows_a_blob_whose_message_comes_next),
        TEST(a_message_names_the_place_of_its_blob),
        TEST(a_damaged_checkpoint_is_not_believed),
        TEST(a_checkpoint_with_a_stray_blob_of_an_earlier_release_is_read),
        TEST(a_blob_that_moves_is_found_where_it_went),
        TEST(a_blob_without_its_message_is_let_go),
        TEST(both_parts_are_fetched_when_they_are_cold),
        TEST(a_known_payload_is_kept_for_who_waits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
