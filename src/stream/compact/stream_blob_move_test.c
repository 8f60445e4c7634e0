/* Chunks that are moved: out of segments, with the messages that refer to them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "rig/world_stream.h"
#include "stream/compact/stream_move.h"
#include "stream/message/blob_entry.h"

#define PLAIN  "{\"name\":\"S\",\"subjects\":[\"s.>\"]}"
#define PACKED "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"compression\":\"s2\"}"

enum { BIG = 40000, SEGMENTS_MAX = 64 };

static char big[BIG];
static unsigned done_count;
static uint64_t segments[SEGMENTS_MAX];

static void on_done(GroupMove *move) {
    (void)move;
    done_count++;
}

/* Capitals are noise. */
static Slice payload_of(char c) {
    uint64_t state = (uint64_t)c;
    for (size_t i = 0; i < sizeof big; i++) {
        state = state * 6364136223846793005u + 1442695040888963407u;
        big[i] = c < 'a' ? (char)(state >> 56) : i % 7 ? c : (char)('a' + (state >> 60));
    }
    return slice_from(big, sizeof big);
}

static void put(Stream *stream, const char *subject, const char *headers, char c) {
    world_publish(stream, subject, headers, payload_of(c), NULL);
    world_flush(stream);
}

static void holds(Stream *stream, uint64_t seq, const char *headers, char c) {
    StoredMsg msg;
    assert_int_equal(stream_read(stream, seq, &msg), OK);
    assert_true(slice_equal(msg.headers, slice_of_text(headers)));
    assert_true(slice_equal(msg.payload, payload_of(c)));
    stored_msg_done(&msg);
}

static void holds_all(Stream *stream, const char *all) {
    for (uint64_t seq = 1; all[seq - 1]; seq++)
        holds(stream, seq, "", all[seq - 1]);
}

/* Out of the segments of the entries [from, to); entry n has segment n + 1. */
static GroupMove order(size_t from, size_t to) {
    GroupMove move = {.segments = segments,
                      .bytes_left = UINT64_MAX,
                      .entry_bytes = 64 * 1024,
                      .piece_bytes = 64 * 1024,
                      .done = on_done};
    for (size_t i = from; i < to; i++)
        segments[move.segment_count++] = i + 1;
    return move;
}

static void run_move(Stream *stream, GroupMove *move) {
    done_count = 0;
    if (!stream_move(&stream->group, move))
        return;
    while (!done_count) {
        (void)world_run_ready();
        world_flush(stream);
    }
}

static void age(Stream *stream) {
    Buf unused = {0};
    for (int saves = 0; saves < DROP_AGES; saves++) {
        blob_table_age(script.js->blobs);
        stream_save(&stream->group, &unused);
    }
    buf_done(&unused);
}

static void what_refers_to_a_blob_moves_and_the_blob_once(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    put(stream, "s.a", NULL, 'x');
    put(stream, "s.b", "A: b\n", 'x');
    put(stream, "s.c", NULL, 'y');
    put(stream, "s.d", NULL, 'x');
    size_t old = script.entry_count;
    GroupMove move = order(0, old);
    run_move(stream, &move);
    assert_int_equal(move.records, 4 + 2);
    age(stream);
    for (size_t i = 0; i < old; i++) {
        assert_int_equal(script.entries[i].live, 0);
        script.entries[i].is_gone = true;
    }
    holds(stream, 1, "", 'x');
    holds(stream, 2, "NATS/1.0\r\nA: b\r\n\r\n", 'x');
    holds(stream, 3, "", 'y');
    holds(stream, 4, "", 'x');
    stream_delete(stream);
    for (size_t i = 0; i < script.entry_count; i++)
        assert_int_equal(script.entries[i].live, 0);
}

/* A checkpoint may have been made while it moved. */
static void where_a_blob_lay_is_kept_for_others_though_the_stream_goes(void **state) {
    (void)state;
    Stream *stream = world_stream(PLAIN);
    put(stream, "s.a", NULL, 'x');
    GroupMove move = order(0, script.entry_count);
    run_move(stream, &move);
    stream_delete(stream);
    assert_int_equal(script.entries[0].live, record_blob_bytes(BIG));
    assert_int_equal(script.entries[1].live, 0);
    for (int saves = 0; saves < 3; saves++)
        blob_table_age(script.js->blobs);
    assert_int_equal(script.entries[0].live, 0);
}

static GroupMove pack_order(GroupMoveKind kind) {
    return (GroupMove){.kind = kind,
                       .to_segment = UINT64_MAX,
                       .floor_segment = 100,
                       .bytes_left = UINT64_MAX,
                       .entry_bytes = 64 * 1024,
                       .piece_bytes = 64 * 1024,
                       .done = on_done};
}

static Stream *stream_with(const char *config, const char *all) {
    Stream *stream = world_stream(config);
    for (; *all; all++)
        put(stream, "s.a", NULL, *all);
    return stream;
}

static const ScriptEntry *packed_entry(size_t at) {
    const ScriptEntry *entry = &script.entries[at];
    assert_true(entry->record.type == RECORD_BLOB && entry->record.flags & RECORD_BLOB_PACKED);
    assert_int_equal(entry->live, record_bytes(&entry->record));
    return entry;
}

static void check_nothing_is_live(void) {
    for (size_t i = 0; i < script.entry_count; i++) {
        assert_int_equal(script.entries[i].live, 0);
        assert_int_equal(script.entries[i].dead, 0);
    }
}

/* Its own, which is gone, may have moved a blob that others were saved with before. */
static void end(Stream *stream) {
    stream_delete(stream);
    for (int saves = 0; saves < DROP_AGES; saves++)
        blob_table_age(script.js->blobs);
    check_nothing_is_live();
}

static void packing_takes_blobs_that_become_smaller_and_that_once(void **state) {
    (void)state;
    Stream *stream = stream_with(PACKED, "xxNyN");
    size_t old = script.entry_count;
    GroupMove look = pack_order(MOVE_LOOK);
    run_move(stream, &look);
    assert_int_equal(look.plain_bytes, 5 * record_blob_bytes(BIG));
    GroupMove move = pack_order(MOVE_PACK);
    run_move(stream, &move);
    assert_int_equal(script.entry_count, old + 2);
    assert_int_equal(move.packed_bytes, 2 * record_blob_bytes(BIG));
    assert_in_range(move.frame_bytes, 1, move.packed_bytes / 2);
    (void)packed_entry(old), (void)packed_entry(old + 1);
    holds_all(stream, "xxNyN");
    move = pack_order(MOVE_PACK);
    run_move(stream, &move);
    look = pack_order(MOVE_LOOK);
    run_move(stream, &look);
    assert_true(script.entry_count == old + 2 && look.plain_bytes == 0);
    age(stream);
    assert_int_equal(script.entries[0].live, 0);
    end(stream);
}

static void what_is_known_packed_or_not_is_not_stored_again(void **state) {
    (void)state;
    Stream *stream = stream_with(PACKED, "xN");
    GroupMove move = pack_order(MOVE_PACK);
    run_move(stream, &move);
    size_t old = script.entry_count;
    put(stream, "s.a", NULL, 'x');
    put(stream, "s.a", NULL, 'N');
    assert_int_equal(script.entry_count, old + 2);
    RecordRef ref;
    assert_true(record_ref_read(&script.entries[old].record, &ref));
    assert_true(ref.place == packed_entry(old - 1)->place);
    assert_int_equal(ref.bytes, record_bytes(&script.entries[old - 1].record));
    holds_all(stream, "xNxN");
    end(stream);
}

static void a_packed_blob_moves_as_it_is(void **state) {
    (void)state;
    Stream *stream = stream_with(PACKED, "xy");
    GroupMove move = order(0, script.entry_count);
    run_move(stream, &move);
    size_t old = script.entry_count;
    stream_config_free(stream->config);
    stream->config = world_config(PLAIN);
    move = order(0, old);
    run_move(stream, &move);
    unsigned packed = 0;
    for (size_t i = old; i < script.entry_count; i++)
        packed += script.entries[i].record.type == RECORD_BLOB && packed_entry(i) != NULL;
    assert_int_equal(packed, 2);
    age(stream);
    for (size_t i = 0; i < old; i++) {
        assert_int_equal(script.entries[i].live, 0);
        script.entries[i].is_gone = true;
    }
    holds_all(stream, "xy");
    end(stream);
}

/* By a checkpoint, by the whole log, and by what a message says of its blob alone. */
static void a_start_knows_what_packed_blobs_take(void **state) {
    (void)state;
    for (int form = 0; form < 3; form++) {
        Buf saved = {0};
        Stream *stream = stream_with(PACKED, "xy");
        GroupMove move = pack_order(MOVE_PACK);
        run_move(stream, &move);
        size_t packed = script.entry_count - 2;
        put(stream, "s.a", NULL, 'x');
        if (form == 0)
            stream_save(&stream->group, &saved);
        for (size_t i = 0; i < script.entry_count; i++)
            script.entries[i].live = script.entries[i].dead = 0;
        BlobTable *before = script.js->blobs;
        script.js->blobs = blob_table_new(NULL);
        Stream *copy = stream_new(script.js, stream->account, 7, world_config(PACKED), 1);
        if (form == 0)
            assert_int_equal(stream_load(&copy->group, buf_slice(&saved)), OK);
        for (size_t i = form == 2 ? packed + 2 : 0; form && i < script.entry_count; i++) {
            const ScriptEntry *entry = &script.entries[i];
            stream_group_ops.apply(&copy->group, &entry->record, entry->place, entry->bytes, NULL);
        }
        stream_start(copy);
        (void)packed_entry(packed);
        if (form < 2)
            (void)packed_entry(packed + 1);
        holds_all(copy, form < 2 ? "xyx" : "x");
        end(copy);
        blob_table_free(script.js->blobs);
        script.js->blobs = before;
        stream_free(stream);
        buf_done(&saved);
        script_end();
        script_begin();
    }
}

static void checkpoints_of_before_are_read(void **state) {
    (void)state;
    Stream *stream = stream_with(PLAIN, "xyx");
    Buf saved = {0}, part = {0};
    stream_blobs_save(stream, &part);
    stream_save(&stream->group, &saved);
    char *version = memmem(saved.ptr, saved.len, part.ptr, part.len);
    assert_true(version && *version == 3);
    *version = 2;
    BlobTable *before = script.js->blobs;
    script.js->blobs = blob_table_new(NULL);
    Stream *copy = stream_new(script.js, stream->account, 7, world_config(PLAIN), 1);
    assert_int_equal(stream_load(&copy->group, buf_slice(&saved)), OK);
    stream_start(copy);
    holds_all(copy, "xyx");
    *version = 4;
    Stream *other = stream_new(script.js, stream->account, 8, world_config(PLAIN), 1);
    assert_int_equal(stream_load(&other->group, buf_slice(&saved)), ERR_VERSION);
    stream_free(other);
    stream_free(copy);
    blob_table_free(script.js->blobs);
    script.js->blobs = before;
    stream_free(stream);
    buf_done(&saved);
    buf_done(&part);
}

static void a_damaged_packed_blob_gives_no_other_bytes(void **state) {
    (void)state;
    for (size_t at = RECORD_HEADER_BYTES; at < RECORD_HEADER_BYTES + 400; at += 3) {
        Stream *stream = stream_with(PACKED, "x");
        GroupMove move = pack_order(MOVE_PACK);
        run_move(stream, &move);
        StoredMsg msg;
        shared_bytes(packed_entry(script.entry_count - 1)->bytes)[at] ^= 4;
        assert_int_equal(stream_read(stream, 1, &msg), ERR_CORRUPT);
        put(stream, "s.b", NULL, 'x');
        holds(stream, 2, "", 'x');
        stream_free(stream);
        script_end();
        script_begin();
    }
}

static void what_cannot_be_its_length_is_refused(void **state) {
    (void)state;
    static const uint64_t lens[] = {0, 1, 200, RECORD_BYTES_MAX + 1, UINT64_MAX, 39999, 40001};
    Record plain = {.type = RECORD_BLOB,
                    .headers = slice_from("0123456789abcdefghijklmn", RECORD_BLOB_ID_BYTES),
                    .payload = payload_of('x')};
    BlobPacker packer = {0};
    Record packed;
    Shared *payload;
    assert_true(blob_packer_make(&packer, &plain, &packed));
    assert_int_equal(blob_unpack(&packed, &payload), OK);
    assert_true(
        slice_equal(slice_from(shared_bytes(payload), shared_len(payload)), payload_of('x')));
    shared_unref(payload);
    for (size_t i = 0; i < sizeof lens / sizeof *lens; i++) {
        memcpy(packer.head + RECORD_BLOB_ID_BYTES, &lens[i], sizeof lens[i]);
        assert_int_equal(blob_unpack(&packed, &payload), ERR_CORRUPT);
    }
    blob_packer_done(&packer);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, script_setup, script_teardown)
int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(what_refers_to_a_blob_moves_and_the_blob_once),
        TEST(where_a_blob_lay_is_kept_for_others_though_the_stream_goes),
        TEST(packing_takes_blobs_that_become_smaller_and_that_once),
        TEST(what_is_known_packed_or_not_is_not_stored_again),
        TEST(a_packed_blob_moves_as_it_is),
        TEST(a_start_knows_what_packed_blobs_take),
        TEST(checkpoints_of_before_are_read),
        TEST(a_damaged_packed_blob_gives_no_other_bytes),
        cmocka_unit_test(what_cannot_be_its_length_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
