/* Very many keys expire at once and leave markers. The tests count what lies on the heap, and tell
 * the store that as its memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "io/block_cache.h"
#include "journal/offline.h"
#include "rig/world_stream.h"
#include "rig/wrap.h"
#include "sim/disk_sim.h"
#include "store/format/path.h"
#include "store/tool/backup.h"
#include "stream/index/msg_base.h"
#include "stream/index/packed.h"
#include "stream/lifecycle/stream_save.h"
#include "stream/message/derived_markers.h"
#include "stream/write/stream_build_private.h"
#include "stream/write/stream_job.h"

#define API "$JS.API."

enum {
    KEYS = 50000,
    HOUR_S = 3600,
    SUBJECT_BYTES = 200,
    MARKER_BYTES = 400,
    LIMIT_BYTES = 6 << 20, /* all keys on the heap take more */
    STEPS_MAX = 20000,
    PINNED = 12,
};

static Stream *measured;
static uint64_t memory_limit, other_bytes, peak_bytes;

static uint64_t heap_bytes(void) {
    if (!measured)
        return 0;
    const SubjectIndex *subjects = &measured->subjects;
    return SUBJECT_BYTES *
               (subjects->entry_count + (subjects->below ? subjects->below->entry_count : 0)) +
           MARKER_BYTES * measured->parts->heap_count;
}

static MemoryUse measure(void) {
    return (MemoryUse){.size = heap_bytes() + other_bytes, .limit = memory_limit};
}

static void note_peak(void) {
    if (heap_bytes() > peak_bytes)
        peak_bytes = heap_bytes();
}

WRAP(void, stream_drop, Stream *stream, uint64_t seq, bool has_advisory) {
    __real_stream_drop(stream, seq, has_advisory);
    measured = stream;
    note_peak();
}

static Stream *bucket(void) {
    return world_find_stream("KV_b");
}

static void expect(const char *answer, const char *part) {
    if (!strstr(answer, part))
        fail_msg("no %s in %.400s", part, answer);
}

__attribute__((format(printf, 1, 2))) static const char *text(const char *format, ...) {
    char *to = arena_alloc(world.arena, 512);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(to, 512, format, arguments);
    va_end(arguments);
    return to;
}

static const char *config(unsigned history, unsigned age_s, unsigned marker_s) {
    return text("{\"name\":\"KV_b\",\"subjects\":[\"$KV.b.>\"],\"max_msgs_per_subject\":%u,"
                "\"allow_rollup_hdrs\":true,\"allow_direct\":true,\"allow_atomic\":true,"
                "\"allow_msg_ttl\":true,\"duplicate_window\":1000000000,\"max_age\":%llu,"
                "\"subject_delete_marker_ttl\":%llu}",
                history, age_s * 1000000000ull, marker_s * 1000000000ull);
}

static void begin(uint8_t level, uint64_t checkpoint_bytes) {
    measured = NULL;
    memory_limit = UINT64_C(1) << 40;
    other_bytes = peak_bytes = 0;
    world_new();
    world.options.max_cluster_level = level;
    world.options.journal.checkpoint_bytes = checkpoint_bytes;
    world.options.journal.measure_memory = measure;
    world_open();
}

#define STEP_UNTIL(condition)                                                                      \
    for (unsigned steps = 0; !(condition); world_step(1), note_peak())                             \
    assert_in_range(++steps, 0, STEPS_MAX)

static void make_checkpoint(void) {
    Journal *journal = world.all[0]->journal;
    const uint64_t number = journal_want_checkpoint(journal);
    STEP_UNTIL(journal_has_checkpoint(journal, number));
}

static void put_keys(unsigned count) {
    const uint64_t last_seq = bucket()->state.last_seq + count;
    for (unsigned i = 1; i <= count; i++) {
        char subject[32];
        (void)snprintf(subject, sizeof subject, "$KV.b.%u", i);
        world_tell(subject, "", "v");
        world_step(i % 1000 == 0);
    }
    STEP_UNTIL(bucket()->state.last_seq == last_seq);
}

static void fill_bucket(void) {
    world_succeed(API "STREAM.CREATE.KV_b", config(1, HOUR_S, 600));
    put_keys(KEYS);
    make_checkpoint();
}

static void let_pass(unsigned seconds) {
    world.wall_ns += seconds * (int64_t)NS_PER_S;
}

static void lose_power(void) {
    disk_sim_stop_now();
    world_close();
    measured = NULL;
    disk_sim_power_cut();
    peak_bytes = 0;
}

/* The key n had the sequence n. */
static void expect_markers(void) {
    Stream *stream = bucket();

    assert_int_equal(stream->state.first_seq, KEYS + 1);
    assert_int_equal(stream->state.messages, KEYS);
    for (unsigned n = 1; n <= KEYS; n++) {
        char subject[32];
        StoredMsg msg;
        (void)snprintf(subject, sizeof subject, "$KV.b.%u", n);
        assert_int_equal(stream_read_now(stream, KEYS + n, &msg), OK);
        assert_true(slice_equal(msg.subject, slice_of_text(subject)) && !msg.payload.len);
        assert_true(slice_equal(msg.headers,
                                LIT("NATS/1.0\r\nNats-Marker-Reason: MaxAge\r\nNats-TTL: 10m0s\r\n"
                                    "Nats-Rollup: sub\r\nKV-Operation: PURGE\r\n\r\n")));
        stored_msg_done(&msg);
    }
}

static void expect_markers_to_end_in_time(void) {
    let_pass(500);
    world_step(200);
    assert_int_equal(bucket()->state.messages, KEYS);
    let_pass(100);
    STEP_UNTIL(bucket()->state.messages == 0);
    assert_int_equal(bucket()->state.last_seq, 2 * KEYS);
    assert_int_equal(bucket()->parts->expiry.ttl_live, 0);
}

/* ---- memory ---- */

static void expect_bounded_expiry(void) {
    const uint64_t index = bucket()->group.index_applied;

    STEP_UNTIL(bucket()->state.first_seq > KEYS);
    assert_in_range(bucket()->group.index_applied - index, KEYS / 4096, KEYS / 1024);
    assert_in_range(peak_bytes, 1, LIMIT_BYTES);
    assert_in_range(bucket()->parts->expiry.ttls.len, 1, KEYS / 10);
    expect_markers();
    lose_power();
    world_open();
    STEP_UNTIL(bucket()->state.first_seq > KEYS);
    assert_in_range(peak_bytes, 0, LIMIT_BYTES);
    expect_markers();
    expect_markers_to_end_in_time();
    world_done();
}

static void keys_expire_in_bounded_entries_after_an_outage(void **state) {
    begin(0, 0);
    fill_bucket();
    lose_power();
    memory_limit = LIMIT_BYTES;
    let_pass(HOUR_S);
    world_open();
    expect_bounded_expiry();
}

static void keys_expire_in_bounded_entries_when_the_ttl_is_lowered(void **state) {
    begin(0, 0);
    fill_bucket();
    lose_power();
    memory_limit = LIMIT_BYTES;
    let_pass(HOUR_S / 2);
    world_open();
    world_succeed(API "STREAM.UPDATE.KV_b", config(1, HOUR_S / 2, 600));
    expect_bounded_expiry();
}

static void expiry_waits_for_a_checkpoint_and_a_purge_passes(void **state) {
    begin(0, 0);
    fill_bucket();
    lose_power();
    memory_limit = LIMIT_BYTES;
    world_open();
    let_pass(HOUR_S);
    STEP_UNTIL(bucket()->parts->build);
    world.holds_jobs = true;
    world_step(1000);
    assert_in_range(peak_bytes, 1, LIMIT_BYTES);
    assert_in_range(bucket()->state.first_seq, 2, KEYS);
    world.holds_jobs = false;
    world_succeed(API "STREAM.PURGE.KV_b", "");
    assert_int_equal(bucket()->state.messages, 0);
    assert_in_range(bucket()->state.last_seq, KEYS + 1, 2 * KEYS - 1);
    world_done();
}

/* Earlier releases wrote such an entry too. */
static void a_start_replays_one_entry_for_all_keys_within_its_memory(void **state) {
    begin(PINNED, 0);
    fill_bucket();
    const uint64_t index = bucket()->group.index_applied;
    let_pass(HOUR_S);
    STEP_UNTIL(bucket()->group.index_applied > index);
    expect_markers();
    lose_power();
    memory_limit = LIMIT_BYTES;
    world_open();
    assert_in_range(peak_bytes, 1, LIMIT_BYTES);
    expect_markers();
    expect_markers_to_end_in_time();
    world_done();
}

static void a_checkpoint_is_made_within_one_entry_for_all_keys(void **state) {
    begin(PINNED, 0);
    fill_bucket();
    lose_power();
    memory_limit = LIMIT_BYTES;
    world_open();
    const uint64_t index = bucket()->group.index_applied;
    let_pass(HOUR_S);
    STEP_UNTIL(bucket()->state.first_seq > KEYS / 4 * 3);
    assert_int_equal(bucket()->group.index_applied, index);
    assert_in_range(peak_bytes, 1, LIMIT_BYTES);
    lose_power();
    let_pass(50); /* a new entry would give the rest a later time */
    world_open();
    assert_int_equal(bucket()->group.index_loaded, index);
    assert_in_range(peak_bytes, 1, LIMIT_BYTES);
    expect_markers();
    assert_int_equal(msg_index_get(bucket()->index, KEYS + 1)->time_ns,
                     msg_index_get(bucket()->index, 2 * KEYS)->time_ns);
    expect_markers_to_end_in_time();
    world_done();
}

static void a_start_keeps_few_of_the_markers_of_a_checkpoint(void **state) {
    begin(PINNED, 0);
    fill_bucket();
    let_pass(HOUR_S);
    STEP_UNTIL(bucket()->state.first_seq > KEYS);
    make_checkpoint();
    assert_int_equal(bucket()->parts->heap_count, KEYS); /* the release before can read them */
    lose_power();
    memory_limit = LIMIT_BYTES;
    world_open();
    assert_in_range(bucket()->parts->heap_count, 1, KEYS / 10);
    make_checkpoint();
    lose_power();
    world_open();
    expect_markers();
    expect_markers_to_end_in_time();
    world_done();
}

typedef enum Removal { BY_AGE, BY_LOWER_TTL, BY_LOWER_HISTORY, BY_PURGE, REMOVALS } Removal;

static void begin_removal(Removal how) {
    if (how == BY_LOWER_TTL)
        world_tell(API "STREAM.UPDATE.KV_b", "_INBOX.x", config(2, HOUR_S, 0));
    else if (how == BY_LOWER_HISTORY)
        world_tell(API "STREAM.UPDATE.KV_b", "_INBOX.x", config(1, 2 * HOUR_S, 0));
    else if (how == BY_PURGE)
        world_tell(API "STREAM.PURGE.KV_b", "_INBOX.x", text("{\"keep\":%u}", KEYS));
}

/* Each key keeps its newer value, so its subject comes onto the heap. */
static void put_old_and_new_values(Removal how) {
    world_succeed(API "STREAM.CREATE.KV_b", config(2, how == BY_AGE ? HOUR_S : 2 * HOUR_S, 0));
    put_keys(KEYS);
    let_pass(HOUR_S / 2);
    put_keys(KEYS);
    make_checkpoint();
}

static void restart_with_little_memory(void) {
    lose_power();
    memory_limit = LIMIT_BYTES;
    let_pass(HOUR_S / 2);
    world_open();
    measured = bucket();
}

static void check_removal_of_old_values(Removal how) {
    begin(0, 0);
    put_old_and_new_values(how);
    restart_with_little_memory();
    begin_removal(how);
    const uint64_t crash_seq = how == BY_PURGE ? KEYS : KEYS / 4 * 3; /* a purge would not go on */
    STEP_UNTIL(bucket()->state.first_seq > crash_seq);
    assert_in_range(peak_bytes, 1, LIMIT_BYTES);
    lose_power();
    world_open();
    STEP_UNTIL(bucket()->state.first_seq > KEYS);
    assert_in_range(peak_bytes, 0, LIMIT_BYTES);
    assert_int_equal(bucket()->state.messages, KEYS);
    assert_int_equal(bucket()->state.num_subjects, KEYS);
    world_done();
}

static void old_values_are_removed_within_the_memory(void **state) {
    for (Removal how = 0; how < REMOVALS; how++)
        check_removal_of_old_values(how);
}

static void ignore_position(void *cookie, LogPosition place) {
}

/* The state has the new config, and the entry that brought it is applied again. */
static uint64_t count_after_resumed_trim(Slice sections) {
    Buf saved = {0};

    script_begin();
    Stream *stream = world_stream(config(2, 0, 0));
    for (unsigned i = 0; i < 2; i++)
        expect(world_request(stream, "$KV.b.1", NULL, "v"), "\"seq\":");
    ((StreamConfig *)stream->config)->max_msgs_per_subject = 1;
    stream_save(&stream->group, &saved);
    Slice rest = buf_slice(&saved), consumers;
    assert_true(stream_state_positions(&rest, &(StatePositions){.each = ignore_position}) &&
                packed_read_slice(&rest, &consumers));
    saved.len -= rest.len;
    buf_append(&saved, sections);

    Stream *copy = stream_new(script.js, stream->account, 7, world_config(config(2, 0, 0)), 1);
    assert_int_equal(stream_load(&copy->group, buf_slice(&saved)), OK);
    stream_start(copy);
    stream_job_add_trim(copy, copy->config, world.wall_ns);
    assert_true(stream_jobs_step(copy));
    const uint64_t count = copy->state.messages;
    stream_free(copy);
    stream_free(stream);
    buf_done(&saved);
    script_end();
    return count;
}

/* Stores have these bytes: one section, its tag 27, its length, and version 1. */
static void the_stored_section_of_a_lower_history_resumes_the_trim(void **state) {
    assert_int_equal(count_after_resumed_trim(LIT("\x00")), 2);
    assert_int_equal(count_after_resumed_trim(LIT("\x01\x1b\x01\x01")), 1);
}

/* ---- a small block cache ---- */

enum { LONG_KEYS = 8192, TOKEN_WORDS = 24, SMALL_MEMORY_BYTES = 64 << 20 };

/* The keys' order by name differs from their order by age, as that of session ids does. */
static void put_long_keys(const char *header) {
    for (uint64_t i = 1; i <= LONG_KEYS; i++) {
        Buf subject = {0};
        buf_printf(&subject, "$KV.b.");
        for (unsigned word = 0; word < TOKEN_WORDS; word++)
            buf_printf(&subject, "%016llx", (unsigned long long)hash_u64(i * TOKEN_WORDS + word));
        expect(world_ask_with(text("%.*s", SLICE_ARG(buf_slice(&subject))), header, "v"),
               "\"seq\":");
        buf_done(&subject);
    }
}

static void check_expiry_with_small_cache(bool has_own_ttl, unsigned marker_s) {
    begin(0, 0);
    world_succeed(API "STREAM.CREATE.KV_b", config(1, has_own_ttl ? 0 : HOUR_S, marker_s));
    put_long_keys(has_own_ttl ? "NATS/1.0\r\nNats-TTL: 1h\r\n\r\n" : NULL);
    bucket()->group.wants_index_file = true;
    make_checkpoint();
    lose_power();
    memory_limit = SMALL_MEMORY_BYTES;
    other_bytes = SMALL_MEMORY_BYTES / 3 * 2;
    /* The cache goes by the real size of the process. */
    char *ballast = memset(mem_alloc(SMALL_MEMORY_BYTES), 1, SMALL_MEMORY_BYTES);
    block_cache_set_memory(SMALL_MEMORY_BYTES);
    world_open();
    disk_sim_set_cold_index(true);
    const uint64_t reads = index_file_stats().reads;
    let_pass(HOUR_S);
    STEP_UNTIL(bucket()->state.first_seq > LONG_KEYS / 2);
    assert_in_range(index_file_stats().reads - reads, 1, 4 * LONG_KEYS);
    disk_sim_set_cold_index(false);
    block_cache_set_memory(0);
    mem_free(ballast);
    world_done();
}

static void a_step_of_an_expiry_fits_into_the_block_cache(void **state) {
    check_expiry_with_small_cache(false, 600);
    check_expiry_with_small_cache(true, 600);
    check_expiry_with_small_cache(false, 0);
}

/* ---- checkpoints that have a part of an entry ---- */

/* The simulated disk does not know a folder by a path that ends with a slash. */
WRAP(char *, path_join, const char *dir, const char *name) {
    return *name ? __real_path_join(dir, name) : mem_copy(dir, strlen(dir));
}

static void back_up(void) {
    BackupReport report;
    assert_int_equal(backup_run(world.options.journal.log.dir, "/backup", &report), OK);
}

/* It restores the present store to wall_ns, and starts the copy at that time. */
static void expect_all_values_at(int64_t wall_ns) {
    const RestorePoint point = {.has_time = true, .time_ns = wall_ns};
    RestoreReport report;

    back_up();
    lose_power();
    assert_int_equal(backup_restore("/backup", "/restored", &point, &report), OK);
    world.wall_ns = wall_ns;
    world.options.journal.log.dir = "/restored";
    world_open();
    assert_int_equal(bucket()->state.messages, 2 * KEYS);
    assert_int_equal(bucket()->config->max_msgs_per_subject, 2);
}

/* The floor of the checkpoints stays before the point, as it does for a replica that is late. */
static void a_restore_has_no_part_of_a_later_expiry(void **state) {
    begin(0, 0);
    put_old_and_new_values(BY_AGE);
    back_up();
    const int64_t point_ns = world.wall_ns;
    restart_with_little_memory();
    journal_keep_floor(world.all[0]->journal, true);
    make_checkpoint();
    make_checkpoint();
    assert_in_range(bucket()->state.first_seq, 2, KEYS);
    expect_all_values_at(point_ns);
    world_done();
}

/* A checkpoint saves the catalog before the update, and waits for another stream's index file.
 * Then it saves the bucket with a part of the update. */
static void check_restore_before_update(Removal how) {
    begin(0, 0);
    world_succeed(API "STREAM.CREATE.A", "{\"name\":\"A\"}");
    world_succeed(API "STREAM.CREATE.B", "{\"name\":\"B\"}");
    put_old_and_new_values(how);
    back_up();
    restart_with_little_memory();
    Stream *other = world_find_stream("A");
    if (other->group.home != world.all[0])
        other = world_find_stream("B");
    for (unsigned i = 0; i < 2 * MSG_PAGE_SLOTS; i++)
        world_tell(text("%.*s", SLICE_ARG(stream_name(other))), "", "v");
    STEP_UNTIL(other->state.messages == 2 * MSG_PAGE_SLOTS);
    other->group.wants_index_file = true;
    const uint64_t checkpoint = journal_want_checkpoint(world.all[0]->journal);
    STEP_UNTIL(other->parts->build);
    world.holds_jobs = true;
    const int64_t point_ns = world.wall_ns;
    let_pass(1);
    begin_removal(how);
    STEP_UNTIL(bucket()->state.first_seq > 1);
    world.holds_jobs = false;
    STEP_UNTIL(journal_has_checkpoint(world.all[0]->journal, checkpoint));
    assert_in_range(bucket()->state.first_seq, 2, KEYS);
    expect_all_values_at(point_ns);
    world_done();
}

static void a_restore_has_no_part_of_a_later_update(void **state) {
    check_restore_before_update(BY_LOWER_TTL);
    check_restore_before_update(BY_LOWER_HISTORY);
}

static void an_entry_that_is_resumed_late_is_no_step_of_the_clock(void **state) {
    begin(0, 0);
    put_old_and_new_values(BY_LOWER_HISTORY);
    restart_with_little_memory();
    expect(world_ask_with("$KV.b.0", "NATS/1.0\r\nNats-TTL: 1h\r\n\r\n", "v"), "\"seq\":");
    world_succeed(API "HW.TOUCH.KV_b", "{\"subject\":\"$KV.b.0\",\"ttl\":\"10m\"}");
    const uint64_t index = bucket()->group.index_applied, seq = bucket()->state.last_seq;
    begin_removal(BY_LOWER_HISTORY);
    STEP_UNTIL(bucket()->group.is_resumable);
    let_pass(300);
    (void)stream_clock(bucket()); /* as any request does */
    STEP_UNTIL(bucket()->state.first_seq > KEYS / 4 * 3);
    lose_power();
    world_open();
    assert_int_equal(bucket()->group.index_loaded, index);
    let_pass(200);
    world_step(200);
    assert_non_null(msg_index_get(bucket()->index, seq));
    let_pass(100);
    STEP_UNTIL(!msg_index_get(bucket()->index, seq));
    world_done();
}

/* ---- reads and writes meanwhile ---- */

enum { FEW_KEYS = 3000, SMALL_CHECKPOINT_BYTES = 128 * 1024 }; /* an entry takes two keys then */

static const char *get(unsigned key) {
    return world_ask(text(API "DIRECT.GET.KV_b.$KV.b.%u", key), "");
}

static const char *put_if(unsigned key, uint64_t seq) {
    return world_ask_with(text("$KV.b.%u", key),
                          text("NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: %llu\r\n\r\n",
                               (unsigned long long)seq),
                          "new");
}

static uint64_t last_of(unsigned key) {
    return stream_last_of(bucket(), slice_of_text(text("$KV.b.%u", key)));
}

static void check_overdue_keys(bool has_own_ttl) {
    unsigned key = FEW_KEYS;

    begin(0, SMALL_CHECKPOINT_BYTES);
    world_succeed(API "STREAM.CREATE.KV_b", config(1, has_own_ttl ? 0 : HOUR_S, 600));
    for (unsigned i = 1; has_own_ttl && i <= FEW_KEYS; i++)
        (void)world_ask_with(text("$KV.b.%u", i), "NATS/1.0\r\nNats-TTL: 1h\r\n\r\n", "v");
    put_keys(has_own_ttl ? 0 : FEW_KEYS);
    let_pass(HOUR_S / 2);
    expect(world_ask_with("$KV.b.0", "NATS/1.0\r\nNats-TTL: 1h\r\n\r\n", "lives"), "\"seq\":3001");
    let_pass(HOUR_S / 2 + 1);
    STEP_UNTIL(bucket()->state.first_seq > 1);

    expect(get(key), "404");
    expect(world_ask(API "STREAM.MSG.GET.KV_b", text("{\"seq\":%u}", key)), "10037");
    expect(world_ask(API "HW.KEYS.KV_b", "{\"prefix\":\"$KV.b.3000\"}"), "[]");
    expect(put_if(key, key), "10071");

    /* A client creates a key whose marker it has read. */
    expect(put_if(--key, 0), "10071");
    expect(get(key), "Nats-Marker-Reason: MaxAge");
    expect(put_if(key, last_of(key)), "\"seq\":");
    expect(get(key), "new");

    expect(world_ask(API "HW.TOUCH.KV_b", text("{\"subject\":\"$KV.b.%u\",\"ttl\":\"1h\"}", --key)),
           "10037");
    key--;
    expect(world_ask(API "HW.TXN", text("{\"ops\":[{\"bucket\":\"b\",\"key\":\"%u\",\"text\":\"x\","
                                        "\"expected_seq\":%u}]}",
                                        key, key)),
           "\"error\"");
    expect(get(key), "Nats-Marker-Reason: MaxAge");
    key--;
    expect(world_ask_with(text("$KV.b.%u", key),
                          text("NATS/1.0\r\nNats-Batch-Id: b\r\nNats-Batch-Sequence: 1\r\n"
                               "Nats-Batch-Commit: 1\r\n"
                               "Nats-Expected-Last-Subject-Sequence: %u\r\n\r\n",
                               key),
                          "x"),
           "10071");
    expect(put_if(0, FEW_KEYS + 1), "\"seq\":");
    assert_in_range(bucket()->state.first_seq, 2, FEW_KEYS / 2); /* none waited for the rest */

    expect(world_ask_with("$KV.b.0",
                          "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: 2000\r\n"
                          "Nats-Expected-Last-Subject-Sequence-Subject: $KV.*.2000\r\n\r\n",
                          "x"),
           "10071");
    STEP_UNTIL(bucket()->state.first_seq > FEW_KEYS);
    const uint64_t last_seq = bucket()->state.last_seq, marker = last_of(FEW_KEYS);
    assert_int_equal(last_seq, 2 * FEW_KEYS + 3);
    lose_power();
    world_open();
    assert_int_equal(bucket()->state.last_seq, last_seq);
    assert_int_equal(last_of(FEW_KEYS), marker);
    world_done();
}

static void nobody_sees_a_key_whose_marker_waits(void **state) {
    check_overdue_keys(false);
    check_overdue_keys(true);
}

/* ---- keys with their own TTL ---- */

static void an_index_file_copies_only_the_ttls_of_its_new_messages(void **state) {
    enum { ROUNDS = 8, ROUND_KEYS = 512 };

    begin(0, UINT64_C(1) << 20);
    world_succeed(API "STREAM.CREATE.KV_b", config(1, 0, 0));
    for (unsigned round = 0; round < ROUNDS; round++) {
        for (unsigned i = 0; i < ROUND_KEYS; i++)
            (void)world_ask_with(text("$KV.b.%u.%u", round, i),
                                 text("NATS/1.0\r\nNats-TTL: %uh\r\n\r\n", round + 1), "v");
        bucket()->group.wants_index_file = true;
        (void)journal_want_checkpoint(world.all[0]->journal);
        STEP_UNTIL(bucket()->parts->build);
        assert_in_range(bucket()->parts->build->dues.len, 1, ROUND_KEYS);
        make_checkpoint();
    }
    lose_power();
    world_open();
    for (unsigned round = 1; round <= ROUNDS; round++) {
        let_pass(HOUR_S);
        world_step(200);
        assert_int_equal(bucket()->state.messages, (ROUNDS - round) * ROUND_KEYS);
    }
    world_done();
}

/* ---- a lost index file ---- */

enum { OLD_KEYS = 8192, ALL_KEYS = OLD_KEYS + 1024, VALUE_BYTES = 100000 };
enum { OLD_KEY = OLD_KEYS / 2, NEW_KEY = OLD_KEYS + 512 }; /* their markers are derived */

static uint64_t marker_of[ALL_KEYS + 1];

static void expire_keys(unsigned first, unsigned last) {
    for (unsigned key = first; key <= last; key++)
        (void)world_ask_with(text("$KV.b.%u", key), "NATS/1.0\r\nNats-TTL: 100s\r\n\r\n", "v");
    const uint64_t last_seq = bucket()->state.last_seq + last - first + 1;
    let_pass(100);
    STEP_UNTIL(bucket()->state.last_seq == last_seq);
    for (unsigned key = first; key <= last; key++)
        marker_of[key] = last_of(key);
    bucket()->group.wants_index_file = true;
    make_checkpoint();
}

/* Which of the stream's index files has the key's marker. */
static size_t level_of(unsigned key) {
    const IndexStack *stack = bucket()->index->base->stack;
    size_t page;

    assert_true(index_stack_find_page(stack, marker_of[key] / MSG_PAGE_SLOTS, &page));
    return (size_t)(index_stack_level_of_page(stack, page) - stack->levels);
}

static char *path_of(size_t level) {
    Stream *stream = bucket();
    return index_folder_path(journal_index_folder(stream->js->journal, stream->group.id),
                             stream->index->base->stack->layout.files.at[level]);
}

/* Both checkpoints need two files with derived markers, and the log has lost its beginning. */
static void fill_two_files_with_markers(void) {
    begin(0, UINT64_C(1) << 20);
    world_succeed(API "STREAM.CREATE.KV_b", config(1, 0, 600));
    char *value = memset(arena_alloc(world.arena, VALUE_BYTES + 1), 'v', VALUE_BYTES);
    value[VALUE_BYTES] = 0;
    for (unsigned i = 0; i < 10; i++)
        expect(world_ask("$KV.b.0", value), "\"seq\":");
    expect(world_ask("$KV.b.0", "lives"), "\"seq\":");
    expire_keys(1, OLD_KEYS);
    expire_keys(OLD_KEYS + 1, ALL_KEYS);
    for (unsigned i = 0; i < 2; i++) {
        expect(world_ask("$KV.b.0", "lives"), "\"seq\":");
        make_checkpoint();
    }
    STEP_UNTIL(!log_is_complete(journal_log(world.all[0]->journal)));
    assert_true(level_of(OLD_KEY) < level_of(NEW_KEY));
}

/* Returns the number of markers that only this file had, and takes them out of marker_of. */
static uint64_t lose_power_and_index_file(size_t level) {
    Stream *stream = bucket();
    const IndexStack *stack = stream->index->base->stack;
    CLEANUP(path_free) char *path = path_of(level);
    uint64_t lost = 0;

    for (unsigned key = 1; key <= ALL_KEYS; key++) {
        const uint64_t seq = marker_of[key];
        if (seq >= index_stack_end(stack, level) && seq < index_stack_end(stack, level + 1) &&
            marker_run_of(stream, seq)) {
            lost += last_of(key) == seq;
            marker_of[key] = 0;
        }
    }
    assert_in_range(lost, 1, ALL_KEYS / 10 * 9);
    lose_power();
    assert_int_equal(disk_remove(path), OK);
    return lost;
}

static void expect_markers_but_for(unsigned created_key) {
    for (unsigned key = 1; key <= ALL_KEYS; key++)
        if (key != created_key)
            assert_int_equal(last_of(key), marker_of[key]);
    expect(get(0), "lives");
}

static void check_lost_file(unsigned key, unsigned other_key) {
    fill_two_files_with_markers();
    expect(put_if(key, marker_of[key]), "\"seq\":");
    const StreamState before = bucket()->state;
    const uint64_t lost = lose_power_and_index_file(level_of(key));
    assert_int_equal(marker_of[key], 0);

    for (unsigned start = 0; start < 2; start++) {
        world_open();
        assert_int_equal(bucket()->group.offline, OFFLINE_NONE);
        assert_int_equal(bucket()->state.last_seq, before.last_seq);
        assert_int_equal(bucket()->state.messages, before.messages - lost);
        assert_int_equal(bucket()->state.damaged, 0);
        expect(get(key), "new");
        expect_markers_but_for(key);
        expect(get(other_key), "Nats-Marker-Reason: MaxAge");
        make_checkpoint();
        lose_power();
    }
    world_open();
    expect(put_if(key + 1, 0), "\"seq\":");
    let_pass(600);
    STEP_UNTIL(bucket()->state.messages == 3);
    assert_int_equal(bucket()->parts->expiry.ttl_live, 0);
    world_done();
}

/* The last write expects the sequence of a marker that is then lost. */
static void a_lost_index_file_costs_only_its_markers(void **state) {
    check_lost_file(OLD_KEY, NEW_KEY);
    check_lost_file(NEW_KEY, OLD_KEY);
}

static void a_full_volume_keeps_the_intact_files_with_markers(void **state) {
    uint64_t bytes;

    fill_two_files_with_markers();
    CLEANUP(path_free) char *intact = path_of(level_of(OLD_KEY));
    (void)lose_power_and_index_file(level_of(NEW_KEY));
    assert_non_null(disk_sim_bytes(intact, &bytes));
    disk_sim_set_capacity(disk_sim_used() + bytes);
    world_open_still();
    assert_non_null(disk_sim_bytes(intact, &bytes));
    lose_power();
    disk_sim_set_capacity(0);
    world_open();
    expect_markers_but_for(0);
    world_done();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_expire_in_bounded_entries_after_an_outage),
        cmocka_unit_test(keys_expire_in_bounded_entries_when_the_ttl_is_lowered),
        cmocka_unit_test(expiry_waits_for_a_checkpoint_and_a_purge_passes),
        cmocka_unit_test(a_start_replays_one_entry_for_all_keys_within_its_memory),
        cmocka_unit_test(a_checkpoint_is_made_within_one_entry_for_all_keys),
        cmocka_unit_test(a_start_keeps_few_of_the_markers_of_a_checkpoint),
        cmocka_unit_test(old_values_are_removed_within_the_memory),
        cmocka_unit_test(the_stored_section_of_a_lower_history_resumes_the_trim),
        cmocka_unit_test(a_step_of_an_expiry_fits_into_the_block_cache),
        cmocka_unit_test(a_restore_has_no_part_of_a_later_expiry),
        cmocka_unit_test(a_restore_has_no_part_of_a_later_update),
        cmocka_unit_test(an_entry_that_is_resumed_late_is_no_step_of_the_clock),
        cmocka_unit_test(nobody_sees_a_key_whose_marker_waits),
        cmocka_unit_test(an_index_file_copies_only_the_ttls_of_its_new_messages),
        cmocka_unit_test(a_lost_index_file_costs_only_its_markers),
        cmocka_unit_test(a_full_volume_keeps_the_intact_files_with_markers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
