#include "store/log/log_wipe.h"
#include "store/tool/backup.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/mem.h"
#include "io/disk.h"
#include "store/format/checkpoint.h"
#include "store/format/path.h"
#include "store/format/super.h"
#include "store/log/log.h"
#include "store/tool/store_check.h"

typedef struct Rig {
    char root[40];
    char *store, *target, *copy;
    Worker **all;
    Log *log;
    uint64_t index;
} Rig;
static Rig rig;
static bool is_encrypted; /* all tests run twice */

static void ignore(void *cookie, const Record *record, LogPosition at, uint64_t damaged_bytes) {
    (void)record;
    (void)at;
    *(uint64_t *)cookie += damaged_bytes;
}

static void open_log(void) {
    LogReport report;
    uint64_t damaged = 0;
    LogOptions options = {.dir = rig.store, .segment_bytes = 64 * 1024};
    if (is_encrypted)
        options.cipher = (CipherOptions){.kind = CIPHER_CHACHA, .key = LIT("key")};
    assert_int_equal(log_open(&options, ignore, &damaged, &report, &rig.log), OK);
    log_report_done(&report);
}

static int begin(void **state) {
    (void)state;
    rig = (Rig){0};
    memcpy(rig.root, "/tmp/backup-test-XXXXXX", 24);
    assert_non_null(mkdtemp(rig.root));
    rig.store = path_join(rig.root, "store");
    rig.target = path_join(rig.root, "target");
    rig.copy = path_join(rig.root, "copy");
    assert_int_equal(workers_new(1, &rig.all), OK);
    open_log();
    return 0;
}

static int end(void **state) {
    char command[80];
    (void)state;
    if (rig.log)
        log_close(rig.log);
    workers_free(rig.all);
    path_free(rig.store);
    path_free(rig.target);
    path_free(rig.copy);
    (void)snprintf(command, sizeof command, "rm -rf %s", rig.root);
    return system(command);
}

static void done(Worker *home, WriteBatch *batch) {
    (void)home;
    assert_int_equal(batch->status, OK);
    shared_unref(batch->bytes);
    mem_free(batch);
}

/* One block of two records, at that time. */
static void put(int64_t time_ns, Slice payload) {
    WriteBatch *batch = mem_zalloc(sizeof *batch);
    Record record = {.type = RECORD_PUBLISH, .group = 1, .time_ns = time_ns, .subject = LIT("s")};
    record.payload = payload;
    batch->home = rig.all[0];
    batch->bytes = shared_new(2 * record_bytes(&record));
    for (int i = 0; i < 2; i++) {
        record.index = ++rig.index;
        record.time_ns = time_ns + i;
        record_write(&record, shared_bytes(batch->bytes) + batch->len);
        batch->len += record_bytes(&record);
        batch->record_count++;
    }
    batch->done = done;
    log_submit(rig.log, batch);
    log_commit_now(rig.log);
}

/* A replica's vote or the like, in a block of its own. It has no index. */
static void put_note(RecordType type, int64_t time_ns) {
    WriteBatch *batch = mem_zalloc(sizeof *batch);
    const Record record = {.type = type, .group = 1, .time_ns = time_ns};
    batch->home = rig.all[0];
    batch->len = record_bytes(&record);
    batch->bytes = shared_new(batch->len);
    batch->record_count = 1;
    batch->done = done;
    record_write(&record, shared_bytes(batch->bytes));
    log_submit(rig.log, batch);
    log_commit_now(rig.log);
}

static void put_checkpoint(uint64_t generation) {
    LogPosition older_floor;
    CheckpointWriter *writer = checkpoint_begin(rig.store, generation);
    checkpoint_encrypt(writer, log_cipher(rig.log));
    checkpoint_add(writer, 0, 0, LIT("catalogue"));
    checkpoint_add(writer, 1, rig.index, LIT("state"));
    assert_int_equal(checkpoint_finish(writer, log_head(rig.log), &older_floor), OK);
}

static BackupReport back_up(void) {
    BackupReport report;
    assert_int_equal(backup_run(rig.store, rig.target, &report), OK);
    assert_int_equal(report.damaged_blocks, 0);
    return report;
}

static StoreCheck look(const char *dir) {
    StoreCheck check;
    assert_int_equal(store_check(dir, LIT("key"), NULL, &check), OK);
    return check;
}

static void check_copy(uint64_t records, uint64_t checkpoints) {
    StoreCheck check = look(rig.copy);
    assert_true(store_check_is_whole(&check));
    assert_int_equal(check.records, records);
    assert_int_equal(check.checkpoints.len, checkpoints);
    store_check_done(&check);
}

static void restore_at(int64_t time_ns, uint64_t records, uint64_t checkpoint) {
    RestoreReport report;
    RestorePoint point = {.has_time = true, .time_ns = time_ns, .key = LIT("key")};
    char command[80];
    (void)snprintf(command, sizeof command, "rm -rf %s", rig.copy);
    assert_int_equal(system(command), 0);
    assert_int_equal(backup_restore(rig.target, rig.copy, &point, &report), OK);
    assert_int_equal(report.records, records);
    assert_int_equal(report.checkpoint, checkpoint);
    assert_int_equal(report.damaged_blocks, 0);
    check_copy(records, checkpoint != 0);
}

static void a_backup_grows_by_what_is_new(void **state) {
    (void)state;
    for (int i = 0; i < 40; i++)
        put(1000 + i, LIT("payload"));
    BackupReport first = back_up(), again = back_up();
    assert_int_equal(first.last_block, 40);
    assert_true(first.segments > 1);
    assert_int_equal(again.bytes_written, 0);
    put(2000, LIT("more"));
    again = back_up();
    assert_int_equal(again.segments_written, 1);
    assert_int_equal(again.bytes_written, BLOCK_ALIGN);
    restore_at(INT64_MAX, 82, 0);
}

static void a_restored_log_goes_on(void **state) {
    (void)state;
    put(1000, LIT("a"));
    put(2000, LIT("b"));
    (void)back_up();
    restore_at(1500, 2, 0);
    log_close(rig.log);
    path_free(rig.store);
    rig.store = path_join(rig.copy, "");
    open_log();
    put(3000, LIT("c"));
    check_copy(4, 0);
}

static void the_cut_goes_through_a_block(void **state) {
    (void)state;
    put(1000, LIT("a"));
    put(2000, LIT("b"));
    (void)back_up();
    restore_at(1000, 1, 0);
    restore_at(1999, 2, 0);
    restore_at(2000, 3, 0);
    restore_at(2001, 4, 0);
}

static void before_the_first_entry_there_is_nothing_to_restore(void **state) {
    (void)state;
    RestoreReport report;
    RestorePoint point = {.has_time = true, .time_ns = 999, .key = LIT("key")};
    put(1000, LIT("a"));
    (void)back_up();
    assert_int_equal(backup_restore(rig.target, rig.copy, &point, &report), ERR_RANGE);
    assert_int_equal(report.first_time_ns, 1000);
}

static void a_checkpoint_that_knows_more_is_not_taken(void **state) {
    (void)state;
    put(1000, LIT("a"));
    put_checkpoint(1);
    put(2000, LIT("b"));
    put_checkpoint(2);
    put(3000, LIT("c"));
    (void)back_up();
    restore_at(INT64_MAX, 6, 2);
    restore_at(2500, 4, 2);
    restore_at(2000, 3, 1);
    restore_at(1500, 2, 1);
    restore_at(1000, 1, 0);
}

/* The store recycles segment 1 before a backup has copied block 2, as it does after an erasure. */
static void back_up_with_a_gap(void) {
    put(1000, LIT("a"));
    put_checkpoint(1);
    (void)back_up();
    put(2000, LIT("never copied"));
    log_leave_segment(rig.log, 1);
    put(3000, LIT("c"));
    put(4000, LIT("d"));
    put_checkpoint(2);
    put_checkpoint(3);
    log_set_floor(rig.log, log_head(rig.log));
    log_commit_now(rig.log);
    (void)back_up();
}

static void no_point_is_restored_across_blocks_that_were_never_copied(void **state) {
    (void)state;
    RestoreReport report;
    back_up_with_a_gap();
    const RestorePoint point = {.has_time = true, .time_ns = 3500, .key = LIT("key")};
    assert_int_equal(backup_restore(rig.target, rig.copy, &point, &report), ERR_RANGE);
    assert_int_equal(backup_restore(rig.target, rig.copy, &(RestorePoint){0}, &report), OK);
    assert_int_equal(report.checkpoint, 3);
}

static void no_point_within_a_gap_is_restored(void **state) {
    (void)state;
    RestoreReport report;
    back_up_with_a_gap();
    RestorePoint point = {.has_time = true, .time_ns = 2500, .key = LIT("key")};
    assert_int_equal(backup_restore(rig.target, rig.copy, &point, &report), ERR_RANGE);
    assert_int_equal(report.gap_time_ns, 1001);
    point = (RestorePoint){.last_block = 2, .key = LIT("key")};
    assert_int_equal(backup_restore(rig.target, rig.copy, &point, &report), ERR_RANGE);
    point.last_block = 1;
    assert_int_equal(backup_restore(rig.target, rig.copy, &point, &report), OK);
    restore_at(1001, 2, 1);
}

static bool is_whole(const char *dir) {
    StoreCheck check = look(dir);
    bool whole = store_check_is_whole(&check);
    store_check_done(&check);
    return whole;
}

static void shell(const char *line) {
    char command[200];
    (void)snprintf(command, sizeof command, "cd %s && %s", rig.root, line);
    assert_int_equal(system(command), 0);
}

/* What earlier releases write: it lists no segments. */
static void write_short_mark(uint64_t last_block, uint64_t checkpoint) {
    char text[80];
    CLEANUP(path_free) char *path = path_join(rig.target, "BACKUP");
    (void)snprintf(text, sizeof text, "{\"version\":1,\"last_block\":%llu,\"checkpoint\":%llu}\n",
                   (unsigned long long)last_block, (unsigned long long)checkpoint);
    assert_int_equal(disk_write_file(path, slice_of_text(text), 0600), OK);
}

static void a_gap_in_the_history_is_no_damage(void **state) {
    (void)state;
    back_up_with_a_gap();
    assert_true(is_whole(rig.target));
    restore_at(INT64_MAX, 6, 3);
    write_short_mark(4, 3);
    assert_true(is_whole(rig.target));
    restore_at(INT64_MAX, 6, 3);
    shell("truncate -s +4096 target/log/1.log");
    assert_false(is_whole(rig.target));
}

static void expect_loss(void) {
    RestoreReport report;
    assert_false(is_whole(rig.target));
    shell("rm -rf copy");
    Status status = backup_restore(rig.target, rig.copy, &(RestorePoint){0}, &report);
    assert_true(status == OK ? report.damaged_blocks > 0 : status == ERR_RANGE);
}

static void a_target_that_has_lost_what_the_store_needs_is_damaged(void **state) {
    static const char *const losses[] = {
        "rm target/log/1.log",
        "truncate -s 8192 target/log/1.log",
        "rm target/log/3.log",
        "truncate -s 8192 target/log/3.log",
        "rm target/log/4.log",
        "truncate -s 8192 target/log/4.log",
        "dd if=/dev/zero of=target/log/3.log bs=4096 seek=2 count=1 conv=notrunc status=none",
    };
    (void)state;
    for (int i = 0; i < 55; i++)
        put(1000, LIT("payload"));
    put_checkpoint(1);
    log_add_live(rig.log, log_position_of(1, 0), 1);
    log_add_live(rig.log, log_position_of(3, 0), 1);
    log_set_floor(rig.log, log_head(rig.log));
    log_commit_now(rig.log);
    for (size_t i = 0; i < sizeof losses / sizeof losses[0]; i++) {
        (void)back_up();
        assert_true(is_whole(rig.target));
        shell(losses[i]);
        expect_loss();
    }
}

static void a_restore_names_the_file_that_is_in_its_way(void **state) {
    static const char *const losses[][2] = {
        {"rm target/log/1.log", "log/1.log is missing"},
        {"rm target/log/2.log", "log/2.log is missing"},
        {"truncate -s 8192 target/log/2.log", "log/2.log has lost its end"},
        {"dd if=/dev/zero of=target/log/3.log bs=4096 seek=2 count=1 conv=notrunc status=none",
         "log/3.log has lost blocks"},
    };
    RestoreReport report;
    for (int i = 0; i < 55; i++)
        put(1000, LIT("payload"));
    for (size_t i = 0; i < sizeof losses / sizeof losses[0]; i++) {
        shell("rm -rf target");
        (void)back_up();
        shell(losses[i][0]);
        assert_int_equal(backup_restore(rig.target, rig.copy, &(RestorePoint){0}, &report),
                         ERR_RANGE);
        assert_string_equal(report.loss, losses[i][1]);
    }
}

static void a_restore_tells_a_lost_checkpoint_or_old_segment_from_a_gap(void **state) {
    const RestorePoint in_gap = {.last_block = 2, .key = LIT("key")},
                       first = {.last_block = 1, .key = LIT("key")};
    RestoreReport report;
    back_up_with_a_gap();
    assert_int_equal(backup_restore(rig.target, rig.copy, &in_gap, &report), ERR_RANGE);
    assert_string_equal(report.loss, "");
    shell("rm target/checkpoint.[123]");
    assert_int_equal(backup_restore(rig.target, rig.copy, &(RestorePoint){0}, &report), ERR_RANGE);
    assert_string_equal(report.loss, "checkpoint.3 is missing");
    shell("rm target/log/1.log");
    assert_int_equal(backup_restore(rig.target, rig.copy, &first, &report), ERR_RANGE);
    assert_string_equal(report.loss, "log/1.log is missing");
}

#define ROT(file, at) "printf rot | dd of=" file " bs=1 seek=" #at " conv=notrunc status=none"

static BackupReport repair(void) {
    BackupReport report;
    assert_int_equal(backup_repair(rig.store, rig.target, &report), OK);
    return report;
}

/* The target's only good copy of another block is in the same segment. */
static void a_repair_replaces_what_has_rotted_in_the_target(void **state) {
    for (int i = 0; i < 40; i++)
        put(1000, LIT("payload"));
    (void)back_up();
    assert_int_equal(repair().repaired_files, 0);
    shell(ROT("target/log/1.log", 4250) " && " ROT("target/log/3.log", 10));
    put(1000, LIT("payload"));
    (void)back_up();
    assert_false(is_whole(rig.target));
    shell(ROT("store/log/1.log", 8346) " && " ROT("store/log/2.log", 4250));
    const BackupReport report = repair();
    assert_int_equal(report.repaired_files, 2);
    assert_int_equal(report.segments_written, 2);
    assert_false(report.is_target_damaged);
    restore_at(INT64_MAX, 82, 0);
}

static void a_repair_tells_of_damage_that_the_store_cannot_replace(void **state) {
    back_up_with_a_gap();
    assert_false(repair().is_target_damaged);
    shell(ROT("target/log/1.log", 154));
    assert_true(repair().is_target_damaged);
}

static void the_mark_tells_a_lost_end_and_a_lost_checkpoint(void **state) {
    (void)state;
    put(1000, LIT("a"));
    put_checkpoint(1);
    put(2000, LIT("b"));
    (void)back_up();
    shell("rm target/checkpoint.1");
    assert_false(is_whole(rig.target));
    (void)back_up();
    shell("truncate -s 20 target/BACKUP");
    assert_false(is_whole(rig.target));
    restore_at(INT64_MAX, 4, 1);
    write_short_mark(2, 1);
    assert_true(is_whole(rig.target));
    shell("truncate -s 4096 target/log/1.log");
    expect_loss();
}

static void a_target_that_has_lost_history_stays_damaged_until_its_mark_is_new(void **state) {
    static const char *const losses[] = {"rm target/log/1.log", "truncate -s 0 target/log/1.log",
                                         "rm target/checkpoint.1"};
    (void)state;
    back_up_with_a_gap();
    shell("mv target whole");
    for (size_t i = 0; i < sizeof losses / sizeof losses[0]; i++) {
        shell("rm -rf target && cp -r whole target");
        shell(losses[i]);
        assert_false(is_whole(rig.target));
        (void)back_up();
        assert_false(is_whole(rig.target));
        shell("rm -f target/BACKUP target/log/1.log");
        (void)back_up();
        assert_true(is_whole(rig.target));
    }
}

/* A start that sets a checkpoint aside gives its generation to the next one. */
static void a_checkpoint_replaces_another_of_its_generation_if_it_is_whole(void **state) {
    (void)state;
    BackupReport report;
    put(1000, LIT("a"));
    put_checkpoint(1);
    (void)back_up();
    put(2000, LIT("b"));
    put_checkpoint(1);
    (void)back_up();
    shell("cmp -s store/checkpoint.1 target/checkpoint.1");
    shell("truncate -s 10 store/checkpoint.1");
    assert_int_equal(backup_run(rig.store, rig.target, &report), OK);
    assert_int_equal(report.damaged_checkpoints, 0);
    assert_true(is_whole(rig.target));
    shell("rm -r target");
    assert_int_equal(backup_run(rig.store, rig.target, &report), OK);
    assert_int_equal(report.damaged_checkpoints, 1);
}

static void a_target_without_a_readable_super_is_not_restored(void **state) {
    (void)state;
    RestoreReport report;
    put(1000, LIT("a"));
    (void)back_up();
    shell("for f in target/SUPER.?; do truncate -s 4000 $f && truncate -s 4096 $f; done");
    assert_int_equal(backup_restore(rig.target, rig.copy, &(RestorePoint){0}, &report),
                     ERR_CORRUPT);
}

static void a_store_that_was_set_back_is_refused_by_its_target_for_good(void **state) {
    (void)state;
    BackupReport report;
    for (int i = 1; i <= 3; i++)
        put(1000 * i, LIT("old"));
    (void)back_up();
    restore_at(1500, 2, 0);
    log_close(rig.log);
    shell("rm -r store && mv copy store");
    open_log();
    for (int i = 0; i < 20; i++)
        put(5000, LIT("new"));
    log_set_floor(rig.log, log_head(rig.log));
    log_commit_now(rig.log);
    assert_int_equal(backup_run(rig.store, rig.target, &report), ERR_EXISTS);
    shell("rm -r target");
    (void)back_up();
    (void)back_up();
}

static void a_members_store_is_cut_before_a_note(void **state) {
    (void)state;
    put(1000, LIT("a"));
    put_checkpoint(1);
    put_note(RECORD_REPLICA, 2000);
    put_checkpoint(2);
    put(3000, LIT("b"));
    (void)back_up();
    restore_at(2500, 3, 2);
    restore_at(1500, 2, 1);
}

/* The second checkpoint begins before the cut, and saves the stream after the cleaner has moved one
 * of its messages behind the cut. */
static void a_checkpoint_that_may_know_a_later_move_is_not_taken(void **state) {
    (void)state;
    put(1000, LIT("a"));
    put_checkpoint(1);
    put_checkpoint(2);
    put_note(RECORD_REPLICA, 2000);
    put_note(RECORD_MOVED, 0);
    (void)back_up();
    restore_at(1500, 2, 1);
}

/* Its floor is held back, as by an entry that waits for its commit. */
static void put_held_checkpoint(uint64_t generation, LogPosition floor) {
    static const char no_traces[16];
    CheckpointWriter *writer = checkpoint_begin(rig.store, generation);
    checkpoint_encrypt(writer, log_cipher(rig.log));
    checkpoint_add(writer, 0, 0, LIT("catalogue"));
    checkpoint_add(writer, 1, rig.index, LIT("state"));
    checkpoint_add(writer, CHECKPOINT_TRACES, log_head(rig.log),
                   slice_from(no_traces, sizeof no_traces));
    assert_int_equal(checkpoint_finish(writer, floor, &(LogPosition){0}), OK);
}

/* No entry follows the point, so neither an index nor the floor shows that the last two checkpoints
 * know a move. That comes at once, or after an hour. */
static void a_later_checkpoint_of_an_idle_store_is_not_taken_for_its_floor(void **state) {
    (void)state;
    const int64_t hour_ns = 3600ll * 1000000000;
    put(1000, LIT("a"));
    const LogPosition floor = log_head(rig.log);
    put_checkpoint(1);
    (void)back_up();
    put_note(RECORD_REPLICA, 2000);
    put_note(RECORD_REPLICA, hour_ns);
    put_note(RECORD_MOVED, 0);
    put_held_checkpoint(2, floor);
    put_held_checkpoint(3, floor);
    (void)back_up();
    restore_at(1500, 2, 1);
    restore_at(2500, 3, 0);
}

static void check_file(const char *dir, const char *name, Slice want) {
    char *bytes = NULL;
    size_t len = 0;
    CLEANUP(path_free) char *path = path_join(dir, name);
    assert_int_equal(disk_read_file(path, 1 << 20, &bytes, &len), OK);
    assert_true(slice_equal(slice_from(bytes, len), want));
    mem_free(bytes);
}

static void index_runs_are_taken_along_and_brought_back(void **state) {
    (void)state;
    RestoreReport report;
    RestorePoint point = {.has_time = true, .time_ns = INT64_MAX, .key = LIT("key")};
    CLEANUP(path_free) char *idx = path_join(rig.store, "idx");
    CLEANUP(path_free) char *run = path_join(idx, "1.3.run");
    CLEANUP(path_free) char *unfinished = path_join(idx, "1.4.run.tmp");
    put(1000, LIT("a"));
    put_checkpoint(3);
    assert_int_equal(disk_make_dirs(idx), OK);
    assert_int_equal(disk_write_file(run, LIT("a run"), 0600), OK);
    assert_int_equal(disk_write_file(unfinished, LIT("no run"), 0600), OK);
    (void)back_up();
    check_file(rig.target, "idx/1.3.run", LIT("a run"));
    assert_int_equal(backup_restore(rig.target, rig.copy, &point, &report), OK);
    check_file(rig.copy, "idx/1.3.run", LIT("a run"));
    CLEANUP(path_free) char *none = path_join(rig.copy, "idx/1.4.run.tmp");
    assert_true(access(none, F_OK) != 0);
}

static void an_index_file_that_is_being_written_is_left_out(void **state) {
    (void)state;
    CLEANUP(path_free) char *unfinished = path_join(rig.store, "idx/1.4.run~");
    CLEANUP(path_free) char *idx = path_join(rig.store, "idx");
    CLEANUP(path_free) char *copy = path_join(rig.target, "idx/1.4.run~");
    put(1000, LIT("a"));
    assert_int_equal(disk_make_dirs(idx), OK);
    assert_int_equal(disk_write_file(unfinished, LIT("half a run"), 0600), OK);
    (void)back_up();
    assert_true(access(copy, F_OK) != 0);
}

/* Nobody can open a link to itself, not even root. */
static void an_index_file_that_does_not_open_fails_the_backup(void **state) {
    (void)state;
    BackupReport report;
    CLEANUP(path_free) char *idx = path_join(rig.store, "idx");
    CLEANUP(path_free) char *run = path_join(idx, "1.3.run");
    put(1000, LIT("a"));
    assert_int_equal(disk_make_dirs(idx), OK);
    assert_int_equal(symlink(run, run), 0);
    assert_int_equal(backup_run(rig.store, rig.target, &report), ERR_IO);
    assert_string_equal(report.why, "index file not copied");
}

/* A store that crashed before its checkpoint was durable may give the name to another file. */
static void an_index_file_that_is_cut_does_not_replace_its_copy(void **state) {
    (void)state;
    static const char *const stored[] = {"a whole run", "a whole", "", "another"};
    CLEANUP(path_free) char *idx = path_join(rig.store, "idx");
    CLEANUP(path_free) char *run = path_join(idx, "1.3.run");
    put(1000, LIT("a"));
    assert_int_equal(disk_make_dirs(idx), OK);
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(disk_write_file(run, slice_of_text(stored[i]), 0600), OK);
        (void)back_up();
        check_file(rig.target, "idx/1.3.run", slice_of_text(stored[i < 3 ? 0 : i]));
    }
}

static void wrong_paths_are_refused(void **state) {
    (void)state;
    BackupReport report;
    RestoreReport restored;
    RestorePoint point = {0};
    put(1000, LIT("a"));
    assert_int_equal(backup_run(rig.copy, rig.target, &report), ERR_NOT_FOUND);
    assert_int_equal(backup_run(rig.store, rig.store, &report), ERR_EXISTS);
    assert_int_equal(backup_restore(rig.target, rig.copy, &point, &restored), ERR_NOT_FOUND);
    assert_int_equal(backup_restore(rig.store, rig.copy, &point, &restored), ERR_NOT_FOUND);
    (void)back_up();
    assert_int_equal(backup_restore(rig.target, rig.store, &point, &restored), ERR_EXISTS);
}

static void make_dir(const char *name) {
    CLEANUP(path_free) char *path = path_join(rig.store, name);
    assert_int_equal(disk_make_dirs(path), OK);
}

static void only_an_unknown_folder_with_files_stops_a_backup(void **state) {
    (void)state;
    BackupReport report;
    put(1000, LIT("a"));
    make_dir("$G/streams/ORDERS");
    make_dir("$SYS/_js_");
    make_dir("lost+found");
    (void)back_up();
    make_dir("later");
    CLEANUP(path_free) char *path = path_join(rig.store, "later/data");
    assert_int_equal(disk_write_file(path, LIT("x"), 0600), OK);
    assert_int_equal(backup_run(rig.store, rig.target, &report), ERR_VERSION);
}

static void damage_is_counted_and_named(void **state) {
    (void)state;
    BackupReport report;
    for (int i = 0; i < 3; i++)
        put(1000, LIT("payload"));
    CLEANUP(path_free) char *log = path_join(rig.store, "log");
    CLEANUP(path_free) char *path = path_numbered(log, "", 1, ".log");
    DiskFile *file;
    char byte;
    assert_int_equal(disk_open(path, DISK_READ | DISK_WRITE, &file), OK);
    uint64_t at = BLOCK_ALIGN + BLOCK_HEAD_BYTES + RECORD_HEADER_BYTES + 3;
    at += is_encrypted ? CIPHER_HEAD_BYTES : 0;
    assert_int_equal(disk_read(file, &byte, 1, at), OK);
    byte ^= 1;
    struct iovec part = {&byte, 1};
    assert_int_equal(disk_write(file, &part, 1, at), OK);
    disk_close(file);

    StoreCheck check = look(rig.store);
    assert_false(store_check_is_whole(&check));
    assert_int_equal(check.damages.len, 1);
    assert_int_equal(check.damages.at[0].segment, 1);
    assert_int_equal(check.damages.at[0].offset, BLOCK_ALIGN);
    assert_int_equal(check.damages.at[0].groups.len, 1);
    assert_int_equal(check.damages.at[0].groups.at[0], 1);
    assert_int_equal(check.records, 5);
    store_check_done(&check);
    assert_int_equal(backup_run(rig.store, rig.target, &report), OK);
    assert_int_equal(report.damaged_blocks, 1);
}

static void overwrite(uint64_t segment, uint64_t at, size_t len, int byte) {
    CLEANUP(path_free) char *log = path_join(rig.store, "log");
    CLEANUP(path_free) char *path = path_numbered(log, "", segment, ".log");
    char bytes[BLOCK_ALIGN];
    struct iovec part = {memset(bytes, byte, len), len};
    DiskFile *file;
    assert_int_equal(disk_open(path, DISK_WRITE, &file), OK);
    assert_int_equal(disk_write(file, &part, 1, at), OK);
    disk_close(file);
}

/* Each block takes a page, and a segment holds 16. Each step adds to the damage before it. */
static void check_rot_at_the_end(uint64_t blocks) {
    CLEANUP(path_free) char *path = path_join(rig.store, "log/1.log");
    uint64_t last = ((blocks < 16 ? blocks : 16) - 1) * BLOCK_ALIGN;
    BackupReport report;
    for (uint64_t i = 0; i < blocks; i++)
        put(1000, LIT("payload"));
    (void)back_up();
    overwrite(1, BLOCK_ALIGN + BLOCK_HEAD_BYTES, 8, 'x');
    for (int step = 0; step < 5; step++) {
        if (step == 0)
            overwrite(1, last + BLOCK_HEAD_BYTES, 8, 'x');
        else if (step == 1)
            overwrite(1, last + BLOCK_ALIGN - 8, 8, 'x');
        else if (step == 2)
            overwrite(1, last, BLOCK_ALIGN, 0);
        else
            assert_int_equal(truncate(path, (off_t)(last - (step == 3 ? 0 : 100))), 0);
        Status status = backup_run(rig.store, rig.target, &report);
        assert_true(status == OK ? report.damaged_blocks > 0 : status == ERR_EXISTS);
        restore_at(INT64_MAX, 2 * blocks, 0);
    }
}

static void rot_at_the_end_of_the_log_does_not_replace_a_good_copy(void **state) {
    (void)state;
    check_rot_at_the_end(5);
}

static void rot_at_the_end_of_a_closed_segment_does_not_replace_a_good_copy(void **state) {
    (void)state;
    check_rot_at_the_end(20);
}

/* The store gives its number to another block, at the same place or in the next segment. */
static void a_block_that_a_crash_took_from_the_store_leaves_the_backup(void **state) {
    static char large[30 * 1024];
    Super before;
    bool is_half;
    (void)state;
    put(1000, LIT("payload"));
    for (uint64_t kept = 1; kept <= 2; kept++) {
        assert_int_equal(super_read(rig.store, &before, &is_half), OK);
        put(1000, LIT("lost"));
        (void)back_up();
        LogPosition end = log_head(rig.log);
        log_close(rig.log);
        assert_int_equal(super_write(rig.store, &before, true), OK);
        overwrite(log_position_segment(end), log_position_offset(end) - BLOCK_ALIGN, BLOCK_ALIGN,
                  0);
        open_log();
        put(2000, kept == 1 ? LIT("other") : slice_from(large, sizeof large));
        (void)back_up();
        restore_at(INT64_MAX, 2 * (kept + 1), 0);
        restore_at(1999, 2, 0);
    }
}

static void without_its_key_an_encrypted_store_is_verified_and_restored_as_a_whole(void **state) {
    (void)state;
    if (!is_encrypted)
        return;
    StoreCheck check;
    RestoreReport report;
    RestorePoint point = {0};
    put(1000, LIT("a"));
    put_checkpoint(1);
    put(2000, LIT("b"));
    (void)back_up();
    assert_int_equal(store_check(rig.store, LIT("other"), NULL, &check), ERR_DENIED);
    assert_int_equal(store_check(rig.store, (Slice){0}, NULL, &check), OK);
    assert_true(store_check_is_whole(&check) && check.is_locked);
    assert_int_equal(check.records, 4);
    assert_int_equal(check.checkpoints.len, 1);
    store_check_done(&check);
    assert_int_equal(backup_restore(rig.target, rig.copy, &point, &report), OK);
    assert_int_equal(report.records, 4);
    assert_int_equal(report.checkpoint, 1);
    check_copy(4, 1);
    restore_at(1000, 1, 0);
    CLEANUP(path_free) char *other = path_join(rig.root, "other");
    point = (RestorePoint){.has_time = true, .time_ns = 1500};
    assert_int_equal(backup_restore(rig.target, other, &point, &report), ERR_DENIED);
    assert_non_null(strstr(report.why, "--key-file"));
    point = (RestorePoint){.last_block = 1};
    assert_int_equal(backup_restore(rig.target, other, &point, &report), ERR_DENIED);
    point.key = LIT("other");
    assert_int_equal(backup_restore(rig.target, other, &point, &report), ERR_DENIED);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_backup_grows_by_what_is_new),
        TEST(a_restored_log_goes_on),
        TEST(the_cut_goes_through_a_block),
        TEST(before_the_first_entry_there_is_nothing_to_restore),
        TEST(a_checkpoint_that_knows_more_is_not_taken),
        TEST(no_point_is_restored_across_blocks_that_were_never_copied),
        TEST(no_point_within_a_gap_is_restored),
        TEST(a_gap_in_the_history_is_no_damage),
        TEST(a_target_that_has_lost_what_the_store_needs_is_damaged),
        TEST(a_restore_names_the_file_that_is_in_its_way),
        TEST(a_restore_tells_a_lost_checkpoint_or_old_segment_from_a_gap),
        TEST(a_repair_replaces_what_has_rotted_in_the_target),
        TEST(a_repair_tells_of_damage_that_the_store_cannot_replace),
        TEST(the_mark_tells_a_lost_end_and_a_lost_checkpoint),
        TEST(a_target_that_has_lost_history_stays_damaged_until_its_mark_is_new),
        TEST(a_checkpoint_replaces_another_of_its_generation_if_it_is_whole),
        TEST(a_target_without_a_readable_super_is_not_restored),
        TEST(a_store_that_was_set_back_is_refused_by_its_target_for_good),
        TEST(a_members_store_is_cut_before_a_note),
        TEST(a_checkpoint_that_may_know_a_later_move_is_not_taken),
        TEST(a_later_checkpoint_of_an_idle_store_is_not_taken_for_its_floor),
        TEST(index_runs_are_taken_along_and_brought_back),
        TEST(an_index_file_that_is_cut_does_not_replace_its_copy),
        TEST(an_index_file_that_is_being_written_is_left_out),
        TEST(an_index_file_that_does_not_open_fails_the_backup),
        TEST(wrong_paths_are_refused),
        TEST(only_an_unknown_folder_with_files_stops_a_backup),
        TEST(damage_is_counted_and_named),
        TEST(rot_at_the_end_of_the_log_does_not_replace_a_good_copy),
        TEST(rot_at_the_end_of_a_closed_segment_does_not_replace_a_good_copy),
        TEST(a_block_that_a_crash_took_from_the_store_leaves_the_backup),
        TEST(without_its_key_an_encrypted_store_is_verified_and_restored_as_a_whole),
    };
    int failed = cmocka_run_group_tests_name("plain", tests, NULL, NULL);
    is_encrypted = true;
    return failed + cmocka_run_group_tests_name("encrypted", tests, NULL, NULL);
}
