/* A stream on several index files has the messages and subjects of a model: while it changes, after
 * a start, and after a start with a corrupt file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/rand.h"
#include "proto/subject.h"
#include "rig/world_index_file.h"
#include "sim/disk_sim.h"
#include "stream/compact/stream_move.h"
#include "stream/index/msg_base.h"
#include "stream/index/subject_order.h"
#include "stream/message/match_scan.h"

#define PLAIN "{\"name\":\"S\",\"subjects\":[\"s.>\"]}"

enum {
    MESSAGES_MAX = 8192,
    KEYS_MAX = 900,
    TEXT_BYTES = 24,
    ROUNDS = 10,
    DENSE_SEEDS = 24,
    SEEDS = 48
};

static struct {
    Rand rand;
    unsigned key_count;
    uint64_t last;
    unsigned key_of[MESSAGES_MAX]; /* by the number of the message; 0: it was removed */
    uint64_t seq_of[MESSAGES_MAX]; /* likewise */
    uint64_t next_seq;
} model;

static uint64_t number_of(uint64_t seq) {
    uint64_t n = model.last;
    while (model.seq_of[n] != seq)
        n--;
    return n;
}

/* Their order differs from that of their bytes. */
static Slice text_of(unsigned key, char *text) {
    snprintf(text, TEXT_BYTES, "s.k%u%c%u", key % 10, key % 3 ? '.' : '-', key);
    return slice_of_text(text);
}

static void publish(Stream *stream, uint64_t count) {
    char text[TEXT_BYTES];
    for (; count && model.last + 1 < MESSAGES_MAX; count--) {
        const unsigned key = 1 + (unsigned)rand_below(&model.rand, model.key_count);
        world_publish(stream, text_of(key, text).ptr, NULL,
                      slice_from("0123456789", model.last % 11), NULL);
        world_flush(stream);
        model.key_of[++model.last] = key;
        model.seq_of[model.last] = model.next_seq++;
    }
}

/* The distances are on both sides of each limit of a link (index_file_next). */
static void jump(Stream *stream) {
    static const uint64_t distances[] = {INDEX_FILE_NEXT_WRAPS, INDEX_FILE_NEXT_FAR,
                                         (uint64_t)INDEX_FILE_NEXT_PERIOD << 17, 1ull << 47};
    const uint64_t from = model.next_seq - 1;
    const uint64_t to = from + distances[rand_below(&model.rand, 4)] - rand_below(&model.rand, 100);
    assert_true(jumps_add(&stream->jumps, (Jump){.from = from, .to = to}));
    model.next_seq = to + 1;
}

static void delete_one(Stream *stream, uint64_t n) {
    if (!model.key_of[n])
        return;
    stream_propose_delete(stream, model.seq_of[n], false, world_call());
    world_flush(stream);
    buf_clear(&script.api);
    model.key_of[n] = 0;
}

/* The first, the last and the middle messages of subjects, and now and then all of one. */
static void delete_some(Stream *stream, uint64_t count) {
    for (; count; count--) {
        const uint64_t n = 1 + rand_below(&model.rand, model.last);
        const uint64_t kind = rand_below(&model.rand, model.key_count > 100 ? 4 : 3);
        const unsigned key = model.key_of[n];
        char text[TEXT_BYTES];
        const SubjectEntry *entry = subject_index_live(&stream->subjects, text_of(key, text));
        if (!entry)
            continue;
        delete_one(stream, kind == 0   ? number_of(entry->first)
                           : kind == 1 ? number_of(entry->last)
                                       : n);
        for (uint64_t other = 1; kind == 3 && other <= model.last; other++)
            if (model.key_of[other] == key)
                delete_one(stream, other);
    }
}

static Slice some_filter(char *text) {
    static const char *const patterns[] = {">", "s.*", "s.*.*", "s.k1.*", "*.k2.>", "s.*.7"};
    const uint64_t i = rand_below(&model.rand, 8);
    return i < 6 ? slice_of_text(patterns[i])
                 : text_of(1 + (unsigned)rand_below(&model.rand, model.key_count), text);
}

static bool is_match(Slice filter, uint64_t n) {
    char text[TEXT_BYTES];
    return model.key_of[n] && subject_matches(filter, text_of(model.key_of[n], text));
}

/* Up to `most` of the oldest matches, by a sequence or by a number to keep. */
static void purge_some(Stream *stream, uint64_t most) {
    char text[TEXT_BYTES];
    const Slice filter = some_filter(text);
    uint64_t left = rand_below(&model.rand, most), below = 1, keep = 0;
    for (uint64_t n = 1; n <= model.last; n++) {
        if (is_match(filter, n) && left) {
            model.key_of[n] = 0;
            below = model.seq_of[n] + 1;
            left--;
        }
        keep += is_match(filter, n);
    }
    const bool is_by_keep = rand_below(&model.rand, 2);
    stream_propose_purge(stream, filter, is_by_keep ? 0 : below, is_by_keep ? keep : 0,
                         world_call());
    world_flush(stream);
    buf_clear(&script.api);
}

static void on_moved(GroupMove *move) {
    move->done = NULL;
}

static void move_some(Stream *stream) {
    const uint64_t first = 1 + rand_below(&model.rand, script.entry_count - 3);
    const uint64_t segments[] = {first, first + 1, first + 3};
    GroupMove move = {.segments = segments,
                      .segment_count = 3,
                      .bytes_left = UINT64_MAX,
                      .entry_bytes = 1000,
                      .piece_bytes = 2000,
                      .done = on_moved};
    if (!stream_move(&stream->group, &move))
        return;
    while (move.done) {
        (void)world_run_ready();
        world_flush(stream);
    }
}

/* ---- checks ---- */

static bool count_subject(void *cookie, SubjectId id, SubjectEntry *entry) {
    ++*(uint64_t *)cookie;
    return true;
}

static uint64_t count_in_order(Stream *stream) {
    Buf before = {0};
    uint64_t count = 0;
    if (!stream->subjects.order)
        subject_order_begin(&stream->subjects);
    assert_true(subject_order_build(stream->subjects.order, UINT32_MAX));
    OrderCursor cursor = subject_order_seek(stream->subjects.order, (Slice){0}, false);
    for (SubjectId id; (id = subject_order_next(stream->subjects.order, &cursor));) {
        const SubjectEntry *entry = subject_index_entry(&stream->subjects, id);
        count += entry->count > 0;
        assert_true(subject_order_compare(buf_slice(&before), subject_entry_text(entry)) < 0);
        buf_clear(&before);
        buf_append(&before, subject_entry_text(entry));
    }
    buf_done(&before);
    return count;
}

static void check_subjects(Stream *stream, const IndexFileSubject *states) {
    uint64_t count = 0, below = 0, scanned = 0;
    char text[TEXT_BYTES];
    for (unsigned key = 1; key <= model.key_count; key++) {
        const SubjectEntry *entry = subject_index_live(&stream->subjects, text_of(key, text));
        assert_int_equal(entry ? entry->count : 0, states[key].count);
        assert_true(!entry ||
                    (entry->first == states[key].first && entry->last == states[key].last));
        count += entry != NULL;
        below += entry && key % 10 == 1 && key % 3;
    }
    assert_int_equal(stream->state.num_subjects, count);
    assert_int_equal(count_in_order(stream), count);
    assert_true(subject_index_scan(&stream->subjects, LIT("s.k1.*"), count_subject, &scanned));
    assert_int_equal(scanned, below);
}

static void check_scan(Stream *stream) {
    char text[TEXT_BYTES];
    const Slice filter = some_filter(text);
    const uint64_t from = 1 + rand_below(&model.rand, model.last);
    uint64_t first, count, true_first = 0, true_count = 0;
    for (uint64_t n = model.last; n >= from; n--) {
        true_first = is_match(filter, n) ? n : true_first;
        true_count += true_first == n;
    }
    match_scan_begin(stream, &(Filters){&filter, 1}, model.seq_of[from - 1] + 1, true);
    while (!match_scan_step(stream->scan, &first, &count)) {
    }
    match_scan_end(stream);
    assert_int_equal(first, model.seq_of[true_first]);
    assert_int_equal(count, true_count);
}

static void check(Stream *stream) {
    static IndexFileSubject states[KEYS_MAX + 1];
    char text[TEXT_BYTES];
    uint64_t bytes = 0;
    memset(states, 0, sizeof states);
    for (uint64_t n = model.last; n; n--) {
        const uint64_t seq = model.seq_of[n];
        IndexFileSubject *state = &states[model.key_of[n]];
        const MsgSlot *slot = msg_index_get(stream->index, seq);
        assert_int_equal(slot != NULL, model.key_of[n] != 0);
        if (!slot)
            continue;
        assert_int_equal(subject_chain_next(stream->index, seq, slot), state->first);
        assert_int_equal(slot->subject,
                         subject_index_find(&stream->subjects, text_of(model.key_of[n], text)));
        const MsgSlot *stored = msg_index_get_as_stored(stream->index, seq);
        assert_true(stored->place == slot->place && stored->size == slot->size);
        assert_true(slice_equal(subject_index_text(&stream->subjects, stored->subject),
                                slice_of_text(text)));
        bytes += stream_accounted_bytes(stream, strlen(text), slot->size);
        state->first = seq;
        if (state->count++ == 0)
            state->last = seq;
    }
    check_subjects(stream, states);
    assert_int_equal(stream->state.bytes, bytes);
    assert_int_equal(stream->state.first_seq, msg_index_next(stream->index, 0));
    check_scan(stream);
}

static void check_copy(Stream *copy, uint64_t seq) {
    if (seq == copy->state.first_seq)
        check(copy);
}

/* ---- checkpoints ---- */

static void on_frozen(GroupFreeze *freeze) {
    buf_done(&freeze->state);
}

/* The stream changes meanwhile, and some files cannot be written. */
static void checkpoint_under_load(Stream *stream, uint64_t generation) {
    GroupFreeze freeze = {.generation = generation, .done = on_frozen};
    const bool is_disk_full = rand_below(&model.rand, 6) == 0;
    disk_sim_set_capacity(is_disk_full ? 1 : UINT32_MAX);
    stream->group.wants_index_file = true;
    assert_true(stream_freeze(&stream->group, &freeze));
    for (unsigned step = 0; stream->parts->build; step++) {
        publish(stream, step < 3 ? rand_below(&model.rand, 20) : 0);
        delete_some(stream, step < 3 ? rand_below(&model.rand, 5) : 0);
        purge_some(stream, step < 3 ? 8 : 1);
        (void)world_run_ready();
    }
    assert_int_equal(freeze.status != OK, is_disk_full);
    disk_sim_set_capacity(UINT32_MAX);
}

/* Returns how many files the start has. */
static size_t check_start(Stream *stream, uint64_t seed) {
    stream->group.wants_index_file = true;
    world_freeze(stream, ROUNDS + 2);
    if (seed % 2) { /* changes since the newest file are in the state */
        publish(stream, 30);
        delete_some(stream, 30);
        move_some(stream);
        buf_clear(&world_frozen);
        stream_save(&stream->group, &world_frozen);
    }
    const IndexFileList files = stream_state_index_files(buf_slice(&world_frozen));
    assert_int_equal(files.len, subject_index_stack(&stream->subjects)->len);
    world_check_loaded(stream, PLAIN, buf_slice(&world_frozen), false, model.seq_of[model.last],
                       check_copy);
    world_flip_index_file(files.at[rand_below(&model.rand, files.len - (files.len > 1))]);
    world_check_loaded(stream, PLAIN, buf_slice(&world_frozen), true, model.seq_of[model.last],
                       check_copy);
    buf_done(&world_frozen);
    return files.len;
}

static void end_stream(Stream *stream) {
    for (size_t i = 0; i < script.entry_count; i++)
        script.entries[i].live = script.entries[i].dead = 1ll << 40;
    stream_free(stream);
    script_end();
    script_begin();
}

static Stream *begin_stream(uint64_t seed, unsigned key_count) {
    memset(&model, 0, sizeof model);
    rand_init(&model.rand, seed);
    model.key_count = key_count;
    model.next_seq = 1;
    Stream *stream = world_stream(PLAIN);
    publish(stream, 2500);
    stream->group.wants_index_file = true;
    world_freeze(stream, 1);
    buf_done(&world_frozen);
    return stream;
}

static void a_stream_on_several_files_is_as_the_model(void **state) {
    static const unsigned key_counts[] = {2, 30, KEYS_MAX};
    unsigned deep = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        Stream *stream = begin_stream(seed, key_counts[seed % 3]);
        for (uint64_t round = 0; round < ROUNDS; round++) {
            if (seed > DENSE_SEEDS && rand_below(&model.rand, 3) == 0)
                jump(stream);
            publish(stream, rand_below(&model.rand, 4) ? rand_below(&model.rand, 400) : 0);
            delete_some(stream, rand_below(&model.rand, 12));
            move_some(stream);
            purge_some(stream, round % 4 == 3 ? 400 : 8);
            checkpoint_under_load(stream, round + 2);
            check(stream);
        }
        deep += check_start(stream, seed) > 2;
        end_stream(stream);
    }
    assert_in_range(deep, SEEDS / 4, SEEDS);
}

static size_t files_after_checkpoint(Stream *stream, uint64_t generation) {
    world_freeze(stream, generation);
    const size_t count = stream_state_index_files(buf_slice(&world_frozen)).len;
    assert_int_equal(world_frozen.ptr[0], count == 1 ? 5 : 6); /* the version */
    buf_done(&world_frozen);
    check(stream);
    return count;
}

static void a_pinned_level_keeps_the_format_of_one_file(void **state) {
    Stream *stream = begin_stream(1, 30);
    publish(stream, 300);
    assert_int_equal(files_after_checkpoint(stream, 2), 2);
    world.options.max_cluster_level = INDEX_STACK_LEVEL - 1;
    assert_int_equal(files_after_checkpoint(stream, 3), 1);
    publish(stream, 300);
    assert_int_equal(files_after_checkpoint(stream, 4), 1);
    end_stream(stream);
}

static void a_read_does_not_look_for_the_newest_entry_of_a_subject(void **state) {
    const Filters filters = {&LIT("s.*.*"), 1};
    Stream *stream = begin_stream(1, 30);
    char text[TEXT_BYTES];
    publish(stream, 300);
    world_freeze(stream, 2);
    buf_done(&world_frozen);
    assert_int_equal(subject_index_stack(&stream->subjects)->len, 2);
    IndexLookup *lookup = &stream->index->base->lookup;
    index_lookup_done(lookup);
    *lookup = (IndexLookup){0};
    for (uint64_t seq = 1; seq <= 2000; seq++) {
        StoredMsg msg;
        assert_int_equal(stream_next(stream, &filters, seq) == seq, model.key_of[seq] % 3 != 0);
        assert_int_equal(stream_read(stream, seq, &msg), OK);
        assert_true(slice_equal(msg.subject, text_of(model.key_of[seq], text)));
        stored_msg_done(&msg);
    }
    assert_null(lookup->known);
    end_stream(stream);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_stream_on_several_files_is_as_the_model, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(a_pinned_level_keeps_the_format_of_one_file, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(a_read_does_not_look_for_the_newest_entry_of_a_subject,
                                        script_setup, script_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
