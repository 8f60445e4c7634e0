/* A stream gives snapshots of itself while it changes, and then installs them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/hash.h"
#include "rig/world_stream.h"
#include "stream/write/replica/stream_snapshot.h"
#include "stream/write/stream_subscriptions.h"

enum { SEEDS = 30, BLOB_BYTES = 40 * 1024 };

typedef struct Taken {
    uint64_t position, digest, messages;
    Buf chunks, state;
} Taken;

static Rand dice;

static void change(Stream *stream, uint64_t count) {
    static char bytes[BLOB_BYTES];
    static const char *const headers[] = {NULL, NULL, "Nats-TTL: 1h\n", "KV-Operation: DEL\n"};
    while (count--) {
        char subject[16];
        uint64_t seq = msg_index_next(stream->index, rand_below(&dice, stream->state.last_seq + 1));
        size_t len = rand_below(&dice, 10) ? rand_below(&dice, 100) : BLOB_BYTES;
        (void)snprintf(subject, sizeof subject, "s.%u", (unsigned)rand_below(&dice, 40));
        bytes[0]++;
        if (rand_below(&dice, 400) == 0)
            stream_drop_all(stream, stream->state.last_seq + 1);
        else if (seq && rand_below(&dice, 5) == 0)
            stream_drop(stream, seq, false);
        else
            world_publish(stream, subject, headers[rand_below(&dice, 4)], slice_from(bytes, len),
                          "r");
        world_flush(stream);
    }
}

static uint64_t hash_messages(Stream *stream) {
    uint64_t sum = stream->parts->expiry.ttl_live;
    for (uint64_t seq = 0; (seq = msg_index_next(stream->index, seq + 1)) != 0;) {
        const MsgSlot slot = *msg_index_get(stream->index, seq);
        StoredMsg msg = {0};
        Status status = stream_read(stream, seq, &msg);
        assert_int_equal(status, slot.size & MSG_DAMAGED ? ERR_CORRUPT : OK);
        const uint64_t facts[] = {sum,
                                  seq,
                                  slot.size,
                                  slot.is_tombstone,
                                  (uint64_t)slot.time_ns,
                                  hash_slice(stream_slot_subject(stream, &slot)),
                                  hash_slice(msg.headers),
                                  hash_slice(msg.payload)};
        sum = hash_checksum(facts, sizeof facts);
        stored_msg_done(&msg);
    }
    return sum;
}

static Taken take(Stream *stream, uint64_t position, uint64_t changes_per_chunk) {
    Taken taken = {.position = position,
                   .digest = stream_snapshot_ops.digest(&stream->group),
                   .messages = hash_messages(stream)};
    ReplicaSnapshotReader *reader = stream_snapshot_open(&stream->group, position, &(Task){0});
    Record chunk;
    stream_give(&stream->group, &taken.state);
    change(stream, changes_per_chunk);
    for (Status status; (status = stream_snapshot_read(reader, &chunk)) != ERR_NOT_FOUND;) {
        assert_int_equal(status, OK);
        record_write(&chunk, buf_reserve(&taken.chunks, record_bytes(&chunk)));
        taken.chunks.len += record_bytes(&chunk);
        change(stream, changes_per_chunk);
    }
    stream_snapshot_close(reader);
    return taken;
}

static Status install_snapshot(Stream *stream, const Taken *taken) {
    Record chunk;
    size_t used;
    if (stream->is_started) {
        stream_unsubscribe(stream);
        stream_parts_abandon(stream);
    }
    stream->group.snapshot_index = 1;
    assert_int_equal(stream_snapshot_ops.begin(&stream->group, taken->position), OK);
    for (Slice rest = buf_slice(&taken->chunks); record_parse_trusted(rest, &chunk, &used) == OK;
         rest = slice_from_at(rest, used)) {
        while (stream_snapshot_write(&stream->group, &chunk) == ERR_AGAIN)
            continue;
        if (script.applied_count < script.entry_count)
            script.entries[script.applied_count].record.index = 0; /* a replica's note */
        world_flush(stream);
    }
    return stream_take(&stream->group, buf_slice(&taken->state));
}

static void taken_done(Taken *taken) {
    buf_done(&taken->chunks);
    buf_done(&taken->state);
}

static void install_and_compare(Stream *stream, Taken *taken) {
    assert_int_equal(install_snapshot(stream, taken), OK);
    assert_int_equal(hash_messages(stream), taken->messages);
    assert_int_equal(stream_snapshot_ops.digest(&stream->group), taken->digest);
    taken_done(taken);
}

static Stream *begin(uint64_t seed) {
    rand_init(&dice, seed);
    script_begin();
    script.has_consumers = true;
    return world_stream("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"max_msgs_per_subject\":3,"
                        "\"allow_msg_ttl\":true}");
}

static void end(Stream *stream) {
    stream_delete(stream);
    script_end();
}

static void a_snapshot_leaves_the_stream_of_its_moment(void **state) {
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        Stream *stream = begin(seed);
        change(stream, rand_below(&dice, 300));
        uint64_t position = stream->state.last_seq;
        Taken first = take(stream, 0, rand_below(&dice, 30));
        change(stream, rand_below(&dice, 100));
        Taken second = take(stream, position, rand_below(&dice, 30));
        install_and_compare(stream, &first);
        install_and_compare(stream, &second);
        end(stream);
    }
}

static void a_message_that_the_leader_cannot_read_arrives_as_damaged(void **state) {
    (void)state;
    Stream *stream = begin(1);
    for (int i = 0; i < 3; i++)
        (void)world_request(stream, "s.x", "Nats-TTL: 1h\n", "value");
    assert_true(stream_mark_damaged(stream, 2));
    Taken taken = take(stream, 0, 0);
    install_and_compare(stream, &taken);
    assert_int_equal(stream->state.damaged, 1);
    end(stream);
}

static void a_message_that_arrives_as_damaged_expires_as_on_the_leader(void **state) {
    (void)state;
    Stream *stream = begin(1);
    for (int i = 0; i < 3; i++)
        (void)world_request(stream, "s.x", "Nats-TTL: 1h\n", "value");
    int64_t due_ns = msg_index_get(stream->index, 3)->time_ns + 3600ll * 1000000000;
    assert_true(stream_mark_damaged(stream, 2));
    Taken taken = take(stream, 0, 0);
    install_and_compare(stream, &taken);
    assert_true(stream_expire(stream, due_ns - 1000000000, UINT64_MAX, false));
    assert_int_equal(stream->state.messages, 3);
    assert_true(stream_expire(stream, due_ns, UINT64_MAX, false));
    assert_int_equal(stream->state.messages, 0);
    end(stream);
}

/* The states of both snapshot transfers lack the time at which it expires. */
static void snapshots_resume_when_a_message_with_a_time_to_live_rots_meanwhile(void **state) {
    (void)state;
    Stream *stream = begin(1);
    ReplicaSnapshotReader *readers[2];
    Record chunk;
    (void)world_request(stream, "s.x", "Nats-TTL: 1h\n", "value");
    for (int i = 0; i < 2; i++)
        readers[i] = stream_snapshot_open(&stream->group, 0, &(Task){0});
    assert_true(stream_mark_damaged(stream, 1));
    for (int i = 0; i < 2; i++) {
        assert_int_equal(stream_snapshot_read(readers[i], &chunk), ERR_IO);
        stream_snapshot_close(readers[i]);
    }
    Taken taken = take(stream, 0, 0);
    install_and_compare(stream, &taken);
    end(stream);
}

static void
a_replica_that_lacks_an_older_message_fails_its_snapshot_and_keeps_the_others(void **state) {
    (void)state;
    Stream *stream = begin(1);
    for (int i = 0; i < 3; i++)
        (void)world_request(stream, "s.x", NULL, "value");
    Taken taken = take(stream, 3, 0);
    stream_drop(stream, 2, false);
    assert_int_equal(install_snapshot(stream, &taken), ERR_CORRUPT);
    assert_int_equal(stream_snapshot_ops.position(&stream->group), 3);
    assert_int_equal(stream->state.messages, 2);
    taken_done(&taken);
    end(stream);
}

static void a_good_snapshot_follows_any_garbled_one(void **state) {
    (void)state;
    Stream *stream = begin(1);
    for (int i = 0; i < 3; i++)
        (void)world_request(stream, "s.x", "Nats-TTL: 1h\n", "v");
    Taken taken = take(stream, 0, 0);
    for (size_t at = 0; at < taken.chunks.len; at++) {
        char before = taken.chunks.ptr[at];
        taken.chunks.ptr[at] = (char)rand_u64(&dice);
        (void)install_snapshot(stream, &taken);
        taken.chunks.ptr[at] = before;
    }
    install_and_compare(stream, &taken);
    end(stream);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_snapshot_leaves_the_stream_of_its_moment),
        cmocka_unit_test(a_message_that_the_leader_cannot_read_arrives_as_damaged),
        cmocka_unit_test(a_message_that_arrives_as_damaged_expires_as_on_the_leader),
        cmocka_unit_test(snapshots_resume_when_a_message_with_a_time_to_live_rots_meanwhile),
        cmocka_unit_test(
            a_replica_that_lacks_an_older_message_fails_its_snapshot_and_keeps_the_others),
        cmocka_unit_test(a_good_snapshot_follows_any_garbled_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
