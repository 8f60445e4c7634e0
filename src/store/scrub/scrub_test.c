/* Scrubbing with real files: what is whole is silent, each kind of damage is found where it is. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/buf.h"
#include "base/mem.h"
#include "io/dir_rig.h"
#include "io/disk.h"
#include "store/format/block.h"
#include "store/format/checkpoint.h"
#include "store/format/path.h"
#include "store/index_file/index_file.h"
#include "store/index_file/index_file_format.h"
#include "store/index_file/index_stack_write.h"
#include "store/log/log.h"
#include "store/scrub/scrub.h"

enum { RECORDS = 12, PAYLOAD = 200 * 1000 };

static bool is_encrypted; /* all tests run twice */
static Worker **all;
static Log *log_;
static Scrub *scrub;
static LogPosition places[RECORDS];
static size_t record_len;

static void visit(void *cookie, const Record *record, LogPosition at, uint64_t damaged_bytes) {
    (void)cookie, (void)record, (void)at, (void)damaged_bytes;
}

static void on_done(Worker *home, WriteBatch *batch) {
    static unsigned count;
    (void)home;
    assert_int_equal(batch->status, OK);
    places[count++ % RECORDS] = batch->place;
    log_add_live(log_, batch->place, batch->len);
    shared_unref(batch->bytes);
    mem_free(batch);
}

/* Four a segment, a block each. */
static void write_record(unsigned i) {
    char *payload = mem_alloc(PAYLOAD);
    memset(payload, 'a' + (int)i, PAYLOAD);
    Record record = {.type = RECORD_PUBLISH, .group = 1, .index = i + 1, .subject = LIT("s")};
    record.payload = slice_from(payload, PAYLOAD);
    record_len = record_bytes(&record);
    WriteBatch *batch = mem_zalloc(sizeof *batch);
    *batch = (WriteBatch){.home = all[0], .len = record_len, .record_count = 1, .done = on_done};
    batch->bytes = shared_new(record_len);
    record_write(&record, shared_bytes(batch->bytes));
    log_submit(log_, batch);
    log_commit_now(log_);
    mem_free(payload);
}

static uint64_t block_of(LogPosition place) {
    return log_position_offset(place) - BLOCK_HEAD_BYTES - (is_encrypted ? CIPHER_HEAD_BYTES : 0);
}

static void open_log(void) {
    LogReport report;
    LogOptions options = {.dir = dir, .segment_bytes = 1024 * 1024};
    if (is_encrypted)
        options.cipher = (CipherOptions){.kind = CIPHER_AES, .key = LIT("key")};
    assert_int_equal(log_open(&options, visit, NULL, &report, &log_), OK);
    log_report_done(&report);
}

static int setup(void **state) {
    if (rig_make_dir(state) != 0 || workers_new(1, &all) != OK)
        return -1;
    open_log();
    for (unsigned i = 0; i < RECORDS; i++)
        write_record(i);
    assert_true(log_position_segment(log_head(log_)) >= 3);
    scrub = scrub_new(log_, dir);
    return 0;
}

static int teardown(void **state) {
    scrub_free(scrub);
    log_close(log_);
    workers_free(all);
    return rig_remove_dir(state);
}

static void change(const char *name, uint64_t at, char bits) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    DiskFile *file;
    char byte;
    assert_int_equal(disk_open(path, DISK_READ | DISK_WRITE, &file), OK);
    assert_int_equal(disk_read(file, &byte, 1, at), OK);
    byte ^= bits;
    struct iovec part = {&byte, 1};
    assert_int_equal(disk_write(file, &part, 1, at), OK);
    disk_close(file);
}

/* More than a bit: that is set right. */
static void flip(const char *name, uint64_t at) {
    change(name, at, 0x30);
}

static void zero(const char *name, uint64_t at, size_t len) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    DiskFile *file;
    char *zeros = mem_zalloc(len);
    struct iovec part = {zeros, len};
    assert_int_equal(disk_open(path, DISK_WRITE, &file), OK);
    assert_int_equal(disk_write(file, &part, 1, at), OK);
    disk_close(file);
    mem_free(zeros);
}

static bool exists(const char *name) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    DiskFile *file;
    if (disk_open(path, DISK_READ, &file) != OK)
        return false;
    disk_close(file);
    return true;
}

/* Everything, once; the caller frees. */
static ScrubDamages pass(uint64_t *out_bytes) {
    ScrubFiles files = {0};
    ScrubFile file;
    ScrubDamages damages;
    uint64_t bytes;
    *out_bytes = 0;
    assert_int_equal(scrub_list(scrub, &files), OK);
    for (uint64_t from = 0; scrub_next_segment(log_, from, &file); from = file.number + 1)
        vec_push(&files, file);
    for (size_t i = 0; i < files.len; i++) {
        assert_int_equal(scrub_begin(scrub, &files.at[i]), OK);
        bool is_done = false;
        while (!is_done) {
            is_done = scrub_step(scrub, &bytes);
            assert_true(bytes <= SCRUB_PIECE_BYTES);
            *out_bytes += bytes;
        }
    }
    vec_done(&files);
    scrub_take(scrub, &damages);
    return damages;
}

static void a_whole_store_is_read_and_nothing_is_said(void **state) {
    (void)state;
    uint64_t bytes;
    ScrubDamages damages = pass(&bytes);
    assert_int_equal(damages.len, 0);
    /* Two closed segments, SUPER, and the written part of the head. */
    assert_int_equal(bytes, 2 * 1024 * 1024 + 8192 + log_position_offset(log_head(log_)));
    scrub_damages_done(&damages);
}

static void a_flipped_byte_hits_its_record_and_no_other(void **state) {
    (void)state;
    uint64_t bytes;
    flip("log/1.log", log_position_offset(places[1]) + 100000);
    ScrubDamages damages = pass(&bytes);
    assert_int_equal(damages.len, 1);
    assert_int_equal(damages.at[0].file.number, 1);
    assert_int_equal(damages.at[0].offset, block_of(places[1]));
    assert_string_equal(damages.at[0].what, "block checksum");
    for (unsigned i = 0; i < RECORDS; i++)
        for (int knows = 0; knows < 2; knows++)
            assert_int_equal(scrub_damage_hits(&damages.at[0], places[i], knows ? record_len : 0),
                             i == 1);
    char name[64];
    (void)snprintf(name, sizeof name, "bad/log-1-%llu.block",
                   (unsigned long long)damages.at[0].offset);
    assert_true(exists(name));
    scrub_damages_done(&damages);
}

static void a_flipped_bit_is_set_right(void **state) {
    (void)state;
    uint64_t bytes;
    /* A head of the encrypted body; a record's length, its checksum, its payload. */
    const int64_t offsets[] = {-8, 1, 5, 100000};
    for (size_t i = 0; i < sizeof offsets / sizeof offsets[0]; i++) {
        if (!is_encrypted && offsets[i] < 0)
            continue;
        change("log/1.log", log_position_offset(places[1]) + (uint64_t)offsets[i], 0x04);
        uint64_t before = scrub_healed(scrub);
        ScrubDamages damages = pass(&bytes);
        assert_int_equal(damages.len, 0);
        assert_int_equal(scrub_healed(scrub), before + 1);
        scrub_damages_done(&damages);
        log_commit_now(log_);
        damages = pass(&bytes);
        assert_int_equal(damages.len, 0);
        assert_int_equal(scrub_healed(scrub), before + 1);
        scrub_damages_done(&damages);
    }
}

static void one_bad_head_of_a_block_is_found(void **state) {
    (void)state;
    uint64_t bytes;
    uint64_t block = block_of(places[5]);
    flip("log/2.log", block + 20);
    ScrubDamages damages = pass(&bytes);
    assert_int_equal(damages.len, 1);
    assert_string_equal(damages.at[0].what, "one of two block heads");
    assert_int_equal(damages.at[0].offset, block);
    assert_false(scrub_damage_hits(&damages.at[0], places[5], record_len));
    scrub_damages_done(&damages);
}

static void a_block_without_heads_is_a_hole_with_its_records(void **state) {
    (void)state;
    uint64_t bytes;
    uint64_t from = block_of(places[5]), to = block_of(places[6]);
    zero("log/2.log", from, to - from);
    ScrubDamages damages = pass(&bytes);
    assert_int_equal(damages.len, 1);
    assert_string_equal(damages.at[0].what, "blocks unreadable");
    for (unsigned i = 0; i < RECORDS; i++)
        for (int knows = 0; knows < 2; knows++)
            assert_int_equal(scrub_damage_hits(&damages.at[0], places[i], knows ? record_len : 0),
                             i == 5);
    scrub_damages_done(&damages);
}

static void a_last_block_that_went_shows_by_the_next_segment(void **state) {
    (void)state;
    uint64_t bytes;
    unsigned last = 0;
    while (log_position_segment(places[last + 1]) == 1)
        last++;
    uint64_t from = block_of(places[last]);
    zero("log/1.log", from, 1024 * 1024 - from);
    ScrubDamages damages = pass(&bytes);
    assert_int_equal(damages.len, 1);
    assert_int_equal(damages.at[0].file.number, 1);
    assert_string_equal(damages.at[0].what, "blocks missing at the end");
    for (unsigned i = 0; i < RECORDS; i++)
        assert_int_equal(scrub_damage_hits(&damages.at[0], places[i], record_len), i == last);
    scrub_damages_done(&damages);
}

static void a_cut_segment_shows_by_the_next_one(void **state) {
    (void)state;
    uint64_t bytes;
    CLEANUP(path_free) char *path = path_join(dir, "log/1.log");
    assert_int_equal(truncate(path, (off_t)block_of(places[1])), 0);
    ScrubDamages damages = pass(&bytes);
    assert_int_equal(damages.len, 1);
    for (unsigned i = 0; i < RECORDS; i++)
        assert_int_equal(scrub_damage_hits(&damages.at[0], places[i], record_len),
                         i > 0 && log_position_segment(places[i]) == 1);
    scrub_damages_done(&damages);
}

static void restart(void) {
    scrub_free(scrub);
    log_close(log_);
    open_log();
    scrub = scrub_new(log_, dir);
}

static void recycle_the_second_segment(void) {
    for (unsigned i = 0; i < RECORDS; i++)
        if (log_position_segment(places[i]) == 2)
            log_drop_live(log_, places[i], record_len);
    log_set_floor(log_, log_position_of(3, 0));
    LogPosition first[RECORDS];
    memcpy(first, places, sizeof places);
    for (unsigned i = 0; i < RECORDS; i++) /* the log recycles when it begins another segment */
        write_record(i);
    memcpy(places, first, sizeof places);
    assert_false(exists("log/2.log"));
}

/* The one finding hits the records of that segment from the first one on. */
static void check_lost_from(unsigned first) {
    uint64_t bytes, segment = log_position_segment(places[first]);
    ScrubDamages damages = pass(&bytes);
    assert_int_equal(damages.len, 1);
    for (unsigned i = 0; i < RECORDS; i++)
        assert_int_equal(scrub_damage_hits(&damages.at[0], places[i], record_len),
                         i >= first && log_position_segment(places[i]) == segment);
    scrub_damages_done(&damages);
}

static void a_cut_segment_shows_without_the_next_one(void **state) {
    (void)state;
    uint64_t bytes;
    CLEANUP(path_free) char *path = path_join(dir, "log/1.log");
    recycle_the_second_segment();
    ScrubDamages damages = pass(&bytes);
    assert_int_equal(damages.len, 0);
    assert_int_equal(truncate(path, (off_t)block_of(places[2])), 0);
    check_lost_from(2);
    assert_int_equal(truncate(path, 0), 0);
    check_lost_from(0);
}

static void a_segment_that_was_cut_before_the_start_shows_by_half_a_block(void **state) {
    (void)state;
    CLEANUP(path_free) char *path = path_join(dir, "log/1.log");
    recycle_the_second_segment();
    assert_int_equal(truncate(path, (off_t)block_of(places[1]) + 1000), 0);
    restart();
    check_lost_from(1);
}

static void a_last_block_that_went_shows_by_the_open_segment(void **state) {
    (void)state;
    unsigned last = RECORDS - 1;
    assert_int_equal(log_position_segment(log_head(log_)), 3);
    while (log_position_segment(places[last]) == 3)
        last--;
    zero("log/2.log", block_of(places[last]), 1024 * 1024 - block_of(places[last]));
    check_lost_from(last);
}

static void a_damaged_checkpoint_is_moved_and_named(void **state) {
    (void)state;
    uint64_t bytes;
    LogPosition floor;
    char *state_bytes = mem_zalloc(600 * 1000);
    for (uint64_t generation = 1; generation <= 2; generation++) {
        CheckpointWriter *writer = checkpoint_begin(dir, generation);
        checkpoint_encrypt(writer, log_cipher(log_));
        checkpoint_add(writer, 0, 1, slice_from(state_bytes, 600 * 1000));
        assert_int_equal(checkpoint_finish(writer, 0, &floor), OK);
    }
    mem_free(state_bytes);
    ScrubDamages damages = pass(&bytes);
    assert_int_equal(damages.len, 0);
    flip("checkpoint.2", 599 * 1000);
    damages = pass(&bytes);
    assert_int_equal(damages.len, 1);
    assert_int_equal(damages.at[0].file.kind, SCRUB_CHECKPOINT);
    assert_int_equal(damages.at[0].file.number, 2);
    assert_true(exists("bad/checkpoint.2"));
    assert_false(exists("checkpoint.2"));
    assert_true(exists("checkpoint.1"));
    scrub_damages_done(&damages);
}

static Slice text_of(void *cookie, uint32_t name) {
    (void)cookie;
    (void)name;
    return LIT("a.subject");
}

static void page_of(void *cookie, size_t p, IndexFileFill *page) {
    (void)cookie;
    *page = (IndexFileFill){.number = p + 1, .count = INDEX_FILE_PAGE_SLOTS};
    memset(page->has, 0xff, sizeof page->has);
    for (uint64_t i = 0; i < INDEX_FILE_PAGE_SLOTS; i++) {
        uint64_t n = p * INDEX_FILE_PAGE_SLOTS + i;
        page->messages[i] = (IndexFileMessage){.place = log_position_of(1, 96 + n * 64),
                                               .time_ns = (int64_t)(n * n * 7919),
                                               .size = 10};
        page->bytes[i] = 64;
    }
}

static void write_a_run(void) {
    CLEANUP(path_free) char *runs = path_join(dir, "idx");
    IndexStack *stack;
    IndexInput input = {.folder = {runs, 7},
                        .generation = 3,
                        .end = UINT64_MAX,
                        .name_count = 1,
                        .text = text_of,
                        .page_count = 400,
                        .page = page_of,
                        .cipher = log_cipher(log_)};
    assert_int_equal(disk_make_dirs(runs), OK);
    assert_int_equal(index_stack_write(&input, &stack), OK);
    index_stack_free(stack);
}

static void each_part_of_a_run_is_checked(void **state) {
    (void)state;
    uint64_t bytes;
    write_a_run();
    CLEANUP(path_free) char *path = path_join(dir, "idx/7.3.run");
    DiskFile *file;
    IndexFileHead head;
    assert_int_equal(disk_open(path, DISK_READ, &file), OK);
    assert_int_equal(disk_read(file, &head, sizeof head, 0), OK);
    disk_close(file);
    const struct {
        uint64_t at;
        const char *what;
    } cases[] = {
        {30, "head"},
        {INDEX_FILE_HEAD_BYTES + 300 * 1000, "body"},
        {head.body_end - 1, "body"},
        {head.body_end + 3, "checksums"},
        {head.sections[INDEX_FILE_PLACES].at + head.sections[INDEX_FILE_PLACES].bytes / 2,
         "places"},
    };
    ScrubDamages damages = pass(&bytes);
    assert_int_equal(damages.len, 0);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        flip("idx/7.3.run", cases[i].at);
        damages = pass(&bytes);
        assert_int_equal(damages.len, 1);
        assert_int_equal(damages.at[0].file.kind, SCRUB_INDEX_FILE);
        assert_int_equal(damages.at[0].file.group, 7);
        assert_string_equal(damages.at[0].what, cases[i].what);
        scrub_damages_done(&damages);
        flip("idx/7.3.run", cases[i].at);
    }
}

static void a_damaged_run_is_never_merged_into_a_new_one(void **state) {
    (void)state;
    IndexStack *run, *merged = NULL;
    IndexLayout layout = {.files = {{3}, 1}};
    write_a_run();
    CLEANUP(path_free) char *runs = path_join(dir, "idx");
    assert_int_equal(index_stack_open((IndexFolder){runs, 7, NULL}, &layout, log_cipher(log_), NULL,
                                      &(uint64_t){0}, &run),
                     OK);
    assert_int_equal(index_file_verify(run->levels[0].file), OK);
    for (unsigned block = 0; block <= 16; block++) /* one more than its parity covers */
        flip("idx/7.3.run", INDEX_FILE_HEAD_BYTES + block * INDEX_FILE_BLOCK_BYTES);
    assert_int_equal(index_file_verify(run->levels[0].file), ERR_CORRUPT);
    IndexInput input = {.folder = {runs, 7}, .generation = 4, .end = UINT64_MAX, .base = run};
    assert_int_equal(index_stack_write(&input, &merged), ERR_CORRUPT);
    assert_false(exists("idx/7.4.run"));
    index_stack_free(run);
    index_stack_free(merged);
}

static void a_damaged_copy_of_super_is_found(void **state) {
    (void)state;
    uint64_t bytes;
    flip("SUPER.b", 60);
    ScrubDamages damages = pass(&bytes);
    assert_int_equal(damages.len, 1);
    assert_int_equal(damages.at[0].file.kind, SCRUB_SUPER);
    scrub_damages_done(&damages);
}

static void a_damaged_copy_of_the_key_is_found(void **state) {
    (void)state;
    uint64_t bytes;
    if (!is_encrypted)
        return;
    flip("KEY", 60);
    ScrubDamages damages = pass(&bytes);
    assert_int_equal(damages.len, 1);
    assert_string_equal(damages.at[0].what, "copy of the key");
    scrub_damages_done(&damages);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_whole_store_is_read_and_nothing_is_said),
        TEST(a_flipped_byte_hits_its_record_and_no_other),
        TEST(a_flipped_bit_is_set_right),
        TEST(one_bad_head_of_a_block_is_found),
        TEST(a_block_without_heads_is_a_hole_with_its_records),
        TEST(a_last_block_that_went_shows_by_the_next_segment),
        TEST(a_cut_segment_shows_by_the_next_one),
        TEST(a_cut_segment_shows_without_the_next_one),
        TEST(a_segment_that_was_cut_before_the_start_shows_by_half_a_block),
        TEST(a_last_block_that_went_shows_by_the_open_segment),
        TEST(a_damaged_checkpoint_is_moved_and_named),
        TEST(each_part_of_a_run_is_checked),
        TEST(a_damaged_run_is_never_merged_into_a_new_one),
        TEST(a_damaged_copy_of_super_is_found),
        TEST(a_damaged_copy_of_the_key_is_found),
    };
    int failed = cmocka_run_group_tests_name("plain", tests, NULL, NULL);
    is_encrypted = true;
    return failed + cmocka_run_group_tests_name("encrypted", tests, NULL, NULL);
}
