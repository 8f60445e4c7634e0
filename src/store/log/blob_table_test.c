#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/rand.h"
#include "io/atomic_count.h"
#include "io/thread.h"
#include "sim/mutants.h"
#include "store/log/blob_table.h"
#include "store/log/log_traces.h"

/* The log's live bytes, by segment. */
enum { SEGMENTS = 8, LEN = 1000, THREADS = 4, ROUNDS = 20000, CONTENTS = 6 };
static AtomicCount live[SEGMENTS], dead[SEGMENTS];

void log_add_live(Log *log, LogPosition place, uint64_t bytes) {
    (void)log;
    (void)atomic_count_add(&live[log_position_segment(place)], bytes);
}
void log_drop_live(Log *log, LogPosition place, uint64_t bytes) {
    (void)log;
    (void)atomic_count_sub(&live[log_position_segment(place)], bytes);
}
void log_note_copy(Log *log, LogPosition place, LogTrace what) {
    (void)log, (void)place, (void)what;
}
void log_note_late_copy(Log *log, LogPosition from, LogPosition to) {
    (void)log, (void)from, (void)to;
}
void log_add_dead(Log *log, LogPosition place, uint64_t bytes) {
    (void)log;
    (void)atomic_count_add(&dead[log_position_segment(place)], bytes);
}
void log_revive(Log *log, LogPosition place, uint64_t bytes) {
    (void)log;
    (void)atomic_count_sub(&dead[log_position_segment(place)], bytes);
}
void log_drop_dead(Log *log, LogPosition place, uint64_t bytes) {
    log_revive(log, place, bytes);
    log_drop_live(log, place, bytes);
}

static const uint8_t id[RECORD_BLOB_ID_BYTES] = {1, 2, 3};
static uint64_t whole;

static bool is_good(BlobTable *table, const Blob *blob) {
    BlobState state = blob_state(table, blob);
    return blob_state_is_good(&state);
}

static int setup(void **state) {
    memset(live, 0, sizeof live);
    memset(dead, 0, sizeof dead);
    whole = record_blob_bytes(LEN);
    *state = blob_table_new(NULL);
    return 0;
}

static int teardown(void **state) {
    blob_table_free(*state);
    return 0;
}

static BlobSpot spot(LogPosition place) {
    return (BlobSpot){place, (uint32_t)record_blob_bytes(LEN)};
}

static void a_blob_is_live_once_until_the_last_reference_goes(void **state) {
    BlobTable *table = *state;
    Blob *blob = blob_take(table, 0, id, LEN);
    assert_false(is_good(table, blob));
    blob_offer(table, blob, spot(log_position_of(1, 64)), false);
    assert_true(is_good(table, blob));
    assert_ptr_equal(blob_take(table, 0, id, LEN), blob);
    assert_ptr_equal(blob_ref(table, blob), blob);
    assert_int_equal(atomic_count_get(&live[1]), whole);
    blob_unref(table, blob);
    blob_unref(table, blob);
    assert_int_equal(atomic_count_get(&live[1]), whole);
    assert_int_equal(blob_table_totals(table).blobs, 1);
    assert_int_equal(blob_table_totals(table).bytes, LEN);
    assert_ptr_equal(blob_find(table, 0, id, LEN), blob);
    blob_unref(table, blob);
    assert_int_equal(atomic_count_get(&live[1]), 0);
    assert_null(blob_find(table, 0, id, LEN));
    assert_int_equal(blob_table_totals(table).blobs, 0);
}

static void what_only_checkpoints_may_ask_for_is_dead(void **state) {
    BlobTable *table = *state;
    Blob *blob = blob_take(table, 0, id, LEN);
    blob_offer(table, blob, spot(log_position_of(1, 64)), false);
    (void)blob_ref(table, blob);
    blob_retire(table, blob);
    assert_int_equal(atomic_count_get(&dead[1]), 0);
    blob_retire(table, blob);
    assert_int_equal(atomic_count_get(&dead[1]), whole);
    assert_int_equal(atomic_count_get(&live[1]), whole);
    assert_ptr_equal(blob_take(table, 0, id, LEN), blob); /* put again */
    assert_int_equal(atomic_count_get(&dead[1]), 0);
    blob_unref(table, blob);
    assert_int_equal(atomic_count_get(&dead[1]), whole);
    blob_offer(table, blob, spot(log_position_of(2, 64)), true); /* was on its way elsewhere */
    assert_int_equal(atomic_count_get(&dead[1]), whole);
    assert_int_equal(atomic_count_get(&dead[2]), whole);
    blob_unref_retired(table, blob);
    blob_unref_retired(table, blob);
    assert_int_equal(atomic_count_get(&dead[2]), 0);
    assert_int_equal(atomic_count_get(&live[2]), 0);
}

static void accounts_and_lengths_keep_apart(void **state) {
    BlobTable *table = *state;
    Blob *blob = blob_take(table, 1, id, LEN);
    assert_null(blob_find(table, 2, id, LEN));
    assert_null(blob_find(table, 1, id, LEN + 1));
    assert_ptr_equal(blob_find(table, 1, id, LEN), blob);
    assert_int_equal(blob_len(blob), LEN);
    assert_memory_equal(blob_id(blob), id, sizeof id);
}

static void a_second_record_of_known_content_is_not_live(void **state) {
    BlobTable *table = *state;
    Blob *blob = blob_take(table, 0, id, LEN);
    blob_offer(table, blob, spot(log_position_of(1, 64)), false);
    blob_offer(table, blob, spot(log_position_of(2, 64)), false);
    blob_offer(table, blob, spot(log_position_of(1, 64)), true);
    assert_int_equal(atomic_count_get(&live[1]), whole);
    assert_int_equal(atomic_count_get(&live[2]), 0);
    assert_int_equal(blob_state(table, blob).place, log_position_of(1, 64));
}

static void a_newer_record_takes_the_place_of_one_that_moves_or_is_damaged(void **state) {
    BlobTable *table = *state;
    Blob *blob = blob_take(table, 0, id, LEN);
    blob_offer(table, blob, spot(log_position_of(1, 64)), false);
    blob_mark_damaged(table, blob, log_position_of(2, 64)); /* not that one */
    assert_true(is_good(table, blob));
    blob_mark_damaged(table, blob, log_position_of(1, 64));
    blob_mark_damaged(table, blob, log_position_of(1, 64));
    assert_false(is_good(table, blob));
    assert_int_equal(blob_table_totals(table).damaged, 1);
    blob_offer(table, blob, spot(log_position_of(3, 64)), true);
    assert_true(is_good(table, blob));
    assert_int_equal(blob_table_totals(table).damaged, 0);
    assert_int_equal(blob_table_totals(table).blobs, 1);
    assert_int_equal(atomic_count_get(&live[1]), whole); /* the caller's */
    assert_int_equal(atomic_count_get(&live[3]), whole);
    blob_offer(table, blob, spot(log_position_of(2, 64)), true); /* older */
    assert_int_equal(blob_state(table, blob).place, log_position_of(3, 64));
    blob_unref(table, blob);
    assert_int_equal(atomic_count_get(&live[3]), 0);
}

static void a_packed_record_counts_as_what_it_takes(void **state) {
    BlobTable *table = *state;
    Blob *blob = blob_take(table, 0, id, LEN);
    BlobSpot packed = {log_position_of(2, 64), 160};
    blob_offer(table, blob, spot(log_position_of(1, 64)), false);
    blob_offer(table, blob, packed, true);
    assert_int_equal(atomic_count_get(&live[1]), whole);
    assert_int_equal(atomic_count_get(&live[2]), packed.bytes);
    assert_int_equal(blob_state(table, blob).bytes, packed.bytes);
    blob_offer(table, blob, spot(log_position_of(3, 64)), true);
    assert_int_equal(blob_table_totals(table).bytes, LEN);
    for (int checkpoints = 0; checkpoints < 3; checkpoints++) {
        assert_true(atomic_count_get(&live[1]) == whole &&
                    atomic_count_get(&live[2]) == packed.bytes);
        blob_table_age(table);
    }
    assert_true(!atomic_count_get(&live[1]) && !atomic_count_get(&live[2]));
    blob_unref(table, blob);
    assert_int_equal(atomic_count_get(&live[3]), 0);
}

static void a_suggested_place_is_the_last_resort(void **state) {
    BlobTable *table = *state;
    Blob *blob = blob_take(table, 0, id, LEN);
    blob_suspect(table, blob);
    blob_suggest(table, blob, spot(log_position_of(1, 64)));
    blob_suggest(table, blob, spot(log_position_of(2, 64)));
    assert_int_equal(atomic_count_get(&live[1]), whole);
    assert_int_equal(atomic_count_get(&live[2]), 0);
    assert_false(is_good(table, blob));
    blob_mark_whole(table, blob, log_position_of(1, 64));
    assert_true(is_good(table, blob));
    blob_suspect(table, blob);
    blob_offer(table, blob, spot(log_position_of(3, 64)), false);
    assert_true(is_good(table, blob));
}

typedef struct Actor {
    BlobTable *table;
    uint64_t seed;
} Actor;

static void candidates_are_whole_blobs_of_like_content(void **state) {
    BlobTable *table = *state;
    static const uint8_t key[16] = {7}, other_key[16] = {8};
    uint8_t fingerprint[RECORD_FINGERPRINT_BYTES], like[RECORD_FINGERPRINT_BYTES],
        unlike[RECORD_FINGERPRINT_BYTES];
    Blob *found[BLOB_CANDIDATES_MAX], *blobs[BLOB_CANDIDATES_MAX + 2];
    blob_table_set_key(table, key);
    blob_fingerprint(table, LIT("some payload"), fingerprint);
    blob_fingerprint(table, LIT("some payload"), like);
    blob_fingerprint(table, LIT("some payloae"), unlike);
    assert_memory_equal(fingerprint, like, sizeof fingerprint);
    assert_memory_not_equal(fingerprint, unlike, sizeof fingerprint);
    enum { COUNT = sizeof blobs / sizeof blobs[0] };
    for (unsigned i = 0; i < COUNT; i++) {
        assert_int_equal(blob_candidates(table, 0, fingerprint, LEN, found), i ? 1 : 0);
        if (i)
            blob_unref(table, found[0]);
        blobs[i] =
            blob_add(table, 0, fingerprint, LEN, 5); /* the number is taken from the second on */
        if (i == 0)
            blob_offer(table, blobs[0], spot(log_position_of(1, 64)), false);
    }
    for (unsigned i = 1; i < COUNT; i++)
        blob_offer(table, blobs[i], spot(log_position_of(1, 64 + i * 4096)), false);
    blob_mark_damaged(table, blobs[COUNT - 1], blob_state(table, blobs[COUNT - 1]).place);
    assert_int_equal(blob_candidates(table, 1, fingerprint, LEN, found), 0);
    assert_int_equal(blob_candidates(table, 0, unlike, LEN, found), 0);
    assert_int_equal(blob_candidates(table, 0, fingerprint, LEN + 1, found), 0);
    assert_int_equal(blob_candidates(table, 0, fingerprint, LEN, found), BLOB_CANDIDATES_MAX);
    for (unsigned i = 0; i < BLOB_CANDIDATES_MAX; i++) {
        assert_ptr_equal(found[i], blobs[COUNT - 2 - i]);
        blob_unref(table, found[i]);
    }
    static const unsigned order[COUNT] = {5, 2, 0, 4, 1, 3};
    for (unsigned i = 0; i < COUNT; i++) {
        for (unsigned j = i; j < COUNT; j++)
            assert_ptr_equal(blob_find(table, 0, blob_id(blobs[order[j]]), LEN), blobs[order[j]]);
        blob_unref(table, blobs[order[i]]);
    }
    assert_int_equal(atomic_count_get(&live[1]), 0);
    blob_table_set_key(table, other_key);
    blob_fingerprint(table, LIT("some payload"), like);
    assert_memory_not_equal(fingerprint, like, sizeof fingerprint);
    mutant_has_equal_hashes = true;
    blob_fingerprint(table, LIT("a"), fingerprint);
    blob_fingerprint(table, LIT("b"), like);
    assert_memory_equal(fingerprint, like, sizeof fingerprint);
    mutant_has_equal_hashes = false;
}

/* As a stream does: takes one, says where it lies when nobody knows, has it for a while. */
static void act(void *cookie) {
    const Actor *actor = cookie;
    BlobTable *table = actor->table;
    Blob *held[4] = {0};
    Rand rnd;
    rand_init(&rnd, actor->seed);
    for (unsigned i = 0; i < ROUNDS; i++) {
        Blob **at = &held[rand_below(&rnd, 4)];
        if (*at)
            blob_unref(table, *at);
        uint8_t content[RECORD_BLOB_ID_BYTES] = {(uint8_t)rand_below(&rnd, CONTENTS)};
        *at = blob_take(table, 0, content, LEN);
        if (blob_find(table, 0, content, LEN) != *at)
            fail();
        LogPosition place = log_position_of(1 + rand_below(&rnd, SEGMENTS - 1), 64);
        if (!is_good(table, *at) || rand_below(&rnd, 8) == 0) {
            BlobSpot spot = {place, rand_below(&rnd, 2) ? 64 : (uint32_t)whole};
            blob_offer(table, *at, spot, rand_below(&rnd, 2));
        }
        if (rand_below(&rnd, 64) == 0)
            blob_table_age(table);
        if (rand_below(&rnd, 16) == 0)
            blob_mark_damaged(table, *at, blob_state(table, *at).place);
    }
    for (unsigned i = 0; i < 4; i++)
        if (held[i])
            blob_unref(table, held[i]);
}

static void workers_share_it(void **state) {
    Thread *threads[THREADS];
    Actor actors[THREADS];
    for (unsigned i = 0; i < THREADS; i++) {
        actors[i] = (Actor){*state, i + 1};
        assert_int_equal(thread_start("actor", act, &actors[i], &threads[i]), OK);
    }
    for (unsigned i = 0; i < THREADS; i++)
        thread_join(threads[i]);
    for (unsigned i = 0; i < 3; i++)
        blob_table_age(*state);
    BlobTotals totals = blob_table_totals(*state);
    assert_true(totals.blobs == 0 && totals.bytes == 0 && totals.damaged == 0);
    for (unsigned i = 0; i < SEGMENTS; i++)
        assert_int_equal(atomic_count_get(&live[i]), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_blob_is_live_once_until_the_last_reference_goes),
        TEST(what_only_checkpoints_may_ask_for_is_dead),
        TEST(accounts_and_lengths_keep_apart),
        TEST(a_second_record_of_known_content_is_not_live),
        TEST(a_newer_record_takes_the_place_of_one_that_moves_or_is_damaged),
        TEST(a_packed_record_counts_as_what_it_takes),
        TEST(a_suggested_place_is_the_last_resort),
        TEST(candidates_are_whole_blobs_of_like_content),
        TEST(workers_share_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
