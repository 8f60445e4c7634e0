/* The log with real files and its own threads; faults are tests/sim's business. */
#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/buf.h"
#include "base/mem.h"
#include "io/dir_rig.h"
#include "io/disk.h"
#include "io/loop.h"
#include "io/offload.h"
#include "store/format/path.h"
#include "store/log/log_prefetch.h"
#include "store/log/log_private.h"

static Worker **all;
static bool is_encrypted; /* all tests run twice */

static int make_dir(void **state) {
    return rig_make_dir(state) == 0 && workers_new(1, &all) == OK ? 0 : -1;
}

static int remove_dir(void **state) {
    workers_free(all);
    return rig_remove_dir(state);
}

typedef struct Seen {
    uint64_t records, damaged_bytes, index_last;
} Seen;

static void visit(void *cookie, const Record *record, LogPosition at, uint64_t damaged_bytes) {
    (void)at;
    Seen *seen = cookie;
    if (damaged_bytes) {
        seen->damaged_bytes += damaged_bytes;
        return;
    }
    assert_true(record->index == seen->index_last + 1);
    seen->index_last = record->index;
    seen->records++;
}

/* This visitor allows gaps behind damage. */
static void visit_damaged(void *cookie, const Record *record, LogPosition at,
                          uint64_t damaged_bytes) {
    Seen *seen = cookie;
    if (damaged_bytes == 0 && seen->damaged_bytes > 0 && record->index > seen->index_last)
        seen->index_last = record->index - 1;
    visit(cookie, record, at, damaged_bytes);
}

static LogOptions options(void) {
    LogOptions opts = {.dir = dir, .segment_bytes = 1024 * 1024};
    if (is_encrypted)
        opts.cipher = (CipherOptions){.kind = CIPHER_AES, .key = LIT("key")};
    return opts;
}

static Log *open_log(const LogOptions *opts, Seen *out_seen) {
    Log *log;
    LogReport report;
    memset(out_seen, 0, sizeof *out_seen);
    assert_int_equal(log_open(opts, visit, out_seen, &report, &log), OK);
    log_report_done(&report);
    return log;
}

static WriteBatch *last_done;
static unsigned done_count;

static void on_done(Worker *home, WriteBatch *batch) {
    assert_ptr_equal(home, all[0]);
    assert_int_equal(batch->status, OK);
    done_count++;
    if (last_done) {
        shared_unref(last_done->bytes);
        mem_free(last_done);
    }
    last_done = batch;
}

static void forget_last(void) {
    shared_unref(last_done->bytes);
    mem_free(last_done);
    last_done = NULL;
}

static uint64_t next_index;
static bool needs_sync;
static LogSource *batch_source;

static void submit(Log *log, size_t payload_len, unsigned records) {
    char *payload = mem_zalloc(payload_len);
    Buf bytes = {0};
    for (unsigned i = 0; i < records; i++) {
        Record record = {.type = RECORD_PUBLISH, .group = 1, .index = ++next_index};
        record.subject = LIT("a.subject");
        record.payload = slice_from(payload, payload_len);
        record_write(&record, buf_reserve(&bytes, record_bytes(&record)));
        bytes.len += record_bytes(&record);
    }
    WriteBatch *batch = mem_zalloc(sizeof *batch);
    batch->home = all[0];
    batch->bytes = shared_new(bytes.len);
    memcpy(shared_bytes(batch->bytes), bytes.ptr, bytes.len);
    batch->len = bytes.len;
    batch->record_count = records;
    batch->needs_sync = needs_sync;
    batch->source = batch_source;
    batch->done = on_done;
    buf_done(&bytes);
    mem_free(payload);
    log_submit(log, batch);
}

static void wait_for(unsigned count) {
    while (done_count < count)
        worker_turn(all[0], true);
}

static void begin(void) {
    needs_sync = false;
    batch_source = NULL;
    next_index = 0;
    done_count = 0;
}

static void what_the_log_thread_committed_is_there_after_a_restart(void **state) {
    (void)state;
    static const uint64_t intervals[] = {0, 1000000, 3600000000000};
    begin();
    for (size_t i = 0; i < sizeof intervals / sizeof intervals[0]; i++) {
        LogOptions opts = options();
        opts.sync_interval_ns = intervals[i];
        Seen seen;
        Log *log = open_log(&opts, &seen);
        assert_true(seen.records == next_index);
        assert_true(seen.damaged_bytes == 0);
        assert_int_equal(log_start(log), OK);
        unsigned goal = done_count + 200;
        for (unsigned n = 0; n < 200; n++)
            submit(log, n * 100, 1 + n % 3); /* over several segments */
        wait_for(goal);
        forget_last();
        log_stop(log);
        log_close(log);
    }
    LogOptions opts = options();
    Seen seen;
    Log *log = open_log(&opts, &seen);
    assert_true(seen.records == next_index);
    log_close(log);
}

/* The helper zeroes each segment until the log takes it. */
static void the_helper_s_zeros_overwrite_no_block(void **state) {
    (void)state;
    enum { COMMITS = 300 };
    begin();
    LogOptions opts = options();
    opts.segment_bytes *= 4;
    Seen seen;
    Log *log = open_log(&opts, &seen);
    atomic_count_set(&log->segment_max, 16 * BLOCK_ALIGN);
    assert_int_equal(log_start(log), OK);
    for (unsigned n = 1; n <= COMMITS; n++) {
        submit(log, n == 1 ? opts.segment_bytes - 2 * BLOCK_ALIGN : 100, 1);
        wait_for(n);
    }
    forget_last();
    log_stop(log);
    assert_true(log_position_segment(log_head(log)) > COMMITS / 16);
    log_close(log);
    log_close(open_log(&opts, &seen));
    assert_int_equal(seen.records, COMMITS);
    assert_int_equal(seen.damaged_bytes, 0);
}

/* As after long use: one segment keeps old messages, and very many later ones have gone. */
static void segments_are_found_across_wide_gaps(void **state) {
    (void)state;
    static const uint64_t numbers[] = {1, 256, 257, 258, 769, 100000};
    enum { COUNT = sizeof numbers / sizeof numbers[0] };
    begin();
    LogOptions opts = options();
    Seen seen;
    LogSegment segment;
    Log *log = open_log(&opts, &seen);
    for (unsigned i = 0; i < COUNT; i++) {
        log_has_reached(log, log_position_of(numbers[i], 0));
        submit(log, opts.segment_bytes / 4 * 3, 1);
        log_commit_now(log);
    }
    for (unsigned i = 0; i < COUNT; i++) {
        uint64_t from = i ? numbers[i - 1] + 1 : 0;
        assert_true(log_segment_at(log, from, &segment));
        assert_int_equal(segment.number, numbers[i]);
        assert_int_equal(log_bytes_after(log, log_position_of(from, 0)),
                         (COUNT - 1 - i) * opts.segment_bytes + log_position_offset(log_head(log)));
    }
    assert_false(log_segment_at(log, segment.number + 1, &segment));
    forget_last();
    log_close(log);
}

static void a_batch_that_needs_a_sync_does_not_wait_for_the_interval(void **state) {
    (void)state;
    begin();
    LogOptions opts = options();
    opts.sync_interval_ns = 3600000000000;
    Seen seen;
    Log *log = open_log(&opts, &seen);
    assert_int_equal(log_start(log), OK);
    submit(log, 100, 1);
    wait_for(1);
    assert_true(log->durable < log_last_block(log));
    needs_sync = true;
    submit(log, 100, 1);
    wait_for(2);
    needs_sync = false;
    assert_true(log->durable == log_last_block(log));
    forget_last();
    log_stop(log);
    log_close(log);
}

/* Consumes the signal. */
static bool was_woken(const Mailbox *box) {
    struct pollfd wake = {.fd = mailbox_fd(box), .events = POLLIN};
    eventfd_t count;
    return poll(&wake, 1, 0) == 1 && eventfd_read(wake.fd, &count) == 0;
}

static void a_source_may_skip_the_wake_for_one_durable_batch(void **state) {
    (void)state;
    static const struct {
        unsigned batches;
        bool takes_back, is_refused, wakes;
    } cases[] = {
        {1},
        {2, .wakes = true},
        {1, .takes_back = true, .wakes = true},
        {1, .is_refused = true, .wakes = true},
    };
    Mailbox *box = all[0]->loop->box;
    begin();
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        LogOptions opts = options();
        LogSource source = {.refusals = cases[i].is_refused};
        Seen seen;
        Log *log = open_log(&opts, &seen);
        assert_int_equal(log_start(log), OK);
        (void)was_woken(box);
        assert_true(mailbox_sleep(box));
        log_skip_wake(batch_source = &source, true);
        if (cases[i].takes_back)
            log_skip_wake(&source, false);
        for (unsigned n = 0; n < cases[i].batches; n++)
            submit(log, 100, 1);
        batch_source = NULL;
        log_stop(log);
        assert_int_equal(was_woken(box), cases[i].wakes);
        for (Mail *mail = mailbox_take(box), *next; mail; mail = next) {
            next = mail->next;
            last_done = CONTAINER_OF(mail, WriteBatch, mail);
            forget_last();
        }
        log_close(log);
    }
}

static unsigned open_files(void) {
    unsigned n = 0;
    DIR *files = opendir("/proc/self/fd");
    assert_non_null(files);
    while (readdir(files))
        n++;
    (void)closedir(files);
    return n;
}

/* As when an answer that comes last asks for more. */
static void what_a_helper_is_asked_when_it_has_ended_is_given_back(void **state) {
    (void)state;
    begin();
    LogOptions opts = options();
    opts.sync_interval_ns = 1;
    Seen seen;
    char path[sizeof dir + 8];
    DiskFile *file;
    Log *log = open_log(&opts, &seen);
    unsigned before = open_files();
    assert_int_equal(mailbox_open(&log->helper_box), OK);
    log->is_threaded = true;
    log->is_helper_stopping = true;
    assert_int_equal(thread_start("log-helper", log_helper_run, log, &log->helper), OK);
    (void)snprintf(path, sizeof path, "%s/used", dir);
    assert_int_equal(disk_create_zeroed(path, DISK_ALIGN, ZEROS_WRITTEN), OK);
    assert_int_equal(disk_open(path, O_RDWR, &file), OK);
    log_retire_file(log, file);
    log_ask_for_spare(log, 0);
    assert_int_equal(log->jobs_out, 2);
    log_helper_stop(log);
    assert_int_equal(log->jobs_out, 0);
    assert_int_equal(open_files(), before);
    log->is_threaded = false;
    log_close(log);
}

static void a_record_larger_than_a_block_is_committed(void **state) {
    (void)state;
    begin();
    LogOptions opts = {.dir = dir};
    Seen seen;
    Log *log = open_log(&opts, &seen);
    assert_int_equal(log_start(log), OK);
    submit(log, 10, 1);
    submit(log, 20 * 1024 * 1024, 1);
    submit(log, 10, 1);
    wait_for(3);
    forget_last();
    log_stop(log);
    log_close(log);
    log = open_log(&opts, &seen);
    assert_true(seen.records == 3);
    log_close(log);
}

static void dead_segments_before_the_floor_are_used_again(void **state) {
    (void)state;
    begin();
    LogOptions opts = options();
    Seen seen;
    Log *log = open_log(&opts, &seen);
    assert_int_equal(log_start(log), OK);
    for (unsigned n = 0; n < 400; n++) { /* 40 MB through segments of 1 MiB */
        submit(log, 100 * 1000, 1);
        wait_for(n + 1);
        log_set_floor(log, last_done->place);
        assert_true(log_bytes_used(log) < 8 * 1024 * 1024);
    }
    forget_last();
    log_stop(log);
    log_close(log);
    Log *again;
    assert_int_equal(log_open_dir(&opts, &again), OK);
    assert_true(log_floor(again) > 0);
    log_close(again);
}

static void what_is_live_keeps_its_segment(void **state) {
    (void)state;
    begin();
    LogOptions opts = options();
    Seen seen;
    Log *log = open_log(&opts, &seen);
    LogReader *reader = log_reader_new(log, all[0], 64 * 1024);
    assert_int_equal(log_start(log), OK);
    submit(log, 3000, 1);
    wait_for(1);
    LogPosition kept = last_done->place;
    size_t bytes = last_done->len;
    log_add_live(log, kept, bytes);
    for (unsigned n = 1; n < 50; n++) {
        submit(log, 100 * 1000, 1);
        wait_for(n + 1);
        log_set_floor(log, last_done->place);
    }
    Record record;
    Shared *owner;
    assert_int_equal(log_reader_read(reader, kept, bytes, &record, &owner), OK);
    assert_true(record.index == 1);
    shared_unref(owner);
    log_drop_live(log, kept, bytes);
    forget_last();
    log_stop(log);
    log_reader_free(reader);
    log_close(log);
    CLEANUP(path_free) char *first = path_join(dir, "log/1.log");
    DiskFile *file;
    assert_int_equal(disk_open(first, DISK_READ, &file), ERR_NOT_FOUND);
}

static uint64_t size_of(const char *name) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    DiskFile *file;
    uint64_t bytes = 0;
    assert_int_equal(disk_open(path, DISK_READ, &file), OK);
    assert_int_equal(disk_size(file, &bytes), OK);
    disk_close(file);
    return bytes;
}

/* Until a smaller segment is there, blocks go where they went before. */
static unsigned shrink_to(Log *log, uint64_t bytes) {
    const uint64_t before = log_position_segment(log_head(log));
    unsigned submitted = 0;
    log_shrink(log, bytes);
    while (log_position_segment(log_head(log)) == before) {
        const unsigned done = done_count;
        submit(log, 10, 1);
        wait_for(done + 1);
        submitted++;
    }
    return submitted;
}

static void a_segment_left_early_gives_back_what_was_not_written(void **state) {
    (void)state;
    enum { COUNT = 60, BYTES = 1000 };
    begin();
    LogOptions opts = options();
    Seen seen;
    Record record;
    Shared *owner;
    LogPosition places[COUNT];
    Log *log = open_log(&opts, &seen);
    LogReader *reader = log_reader_new(log, all[0], 1);
    assert_int_equal(log_start(log), OK);
    for (unsigned n = 0; n < COUNT; n++) {
        submit(log, BYTES, 1);
        wait_for(n + 1);
        places[n] = last_done->place;
    }
    const size_t bytes = last_done->len;
    /* This opens the file while it is larger. */
    assert_int_equal(log_reader_read(reader, places[0], bytes, &record, &owner), OK);
    shared_unref(owner);
    unsigned more = shrink_to(log, 64 * 1024);
    uint64_t left = size_of("log/1.log");
    assert_true(left <= (uint64_t)(COUNT + more) * BLOCK_ALIGN);
    assert_true(log_size_of(log, 1) == left);
    assert_true(log_position_offset(places[COUNT - 1]) + bytes <= left);
    for (unsigned n = 1; n < COUNT; n++) { /* in a row, so that it reads ahead */
        assert_int_equal(log_reader_read(reader, places[n], bytes, &record, &owner), OK);
        assert_true(record.index == n + 1);
        shared_unref(owner);
    }
    forget_last();
    log_stop(log);
    log_reader_free(reader);
    log_close(log);
    log = open_log(&opts, &seen);
    assert_true(seen.records == COUNT + more && seen.damaged_bytes == 0);
    log_close(log);
}

static void a_second_opener_is_told_that_it_is_busy(void **state) {
    (void)state;
    LogOptions opts = options();
    Seen seen;
    Log *log = open_log(&opts, &seen), *other = NULL;
    assert_int_equal(log_open_dir(&opts, &other), ERR_BUSY);
    log_close(log);
}

static void write_text(const char *name, const char *text) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    assert_int_equal(disk_write_file(path, slice_of_text(text), 0600), OK);
}

static bool is_there(const char *name) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    DiskFile *file;
    if (disk_open(path, DISK_READ, &file) != OK)
        return false;
    disk_close(file);
    return true;
}

static void somebody_elses_directory_is_left_alone(void **state) {
    (void)state;
    write_text("SUPER.a", "Super, thanks for asking!");
    LogOptions opts = options();
    Log *log;
    assert_int_equal(log_open_dir(&opts, &log), ERR_VERSION);
    assert_false(is_there("SUPER.b"));
}

static void a_super_whose_magic_is_rotten_is_ours(void **state) {
    (void)state;
    LogOptions opts = options();
    Seen seen;
    log_close(open_log(&opts, &seen));
    write_text("SUPER.a", "what rot has left of it");
    write_text("SUPER.b", "");
    log_close(open_log(&opts, &seen));
    assert_int_equal(super_read(dir, &(Super){0}, &(bool){0}), OK);
}

static void unknown_files_are_set_aside(void **state) {
    (void)state;
    LogOptions opts = options();
    Seen seen;
    log_close(open_log(&opts, &seen));
    write_text("log/notes.txt", "mine");
    write_text("log/01.log", "mine");
    log_close(open_log(&opts, &seen));
    assert_false(is_there("log/notes.txt"));
    assert_true(is_there("bad/notes.txt"));
    assert_true(is_there("bad/01.log"));
}

static Status fetched;
static bool is_fetched;

static void check_cut_segment(off_t bytes) {
    begin();
    LogOptions opts = options();
    Seen seen;
    Log *log = open_log(&opts, &seen);
    assert_int_equal(log_start(log), OK);
    for (unsigned i = 0; i < 30; i++) {
        submit(log, 100 * 1024, 1);
        wait_for(i + 1);
    }
    forget_last();
    log_stop(log);
    log_close(log);
    char *path = path_join(dir, "log/2.log");
    assert_int_equal(truncate(path, bytes), 0);
    mem_free(path);

    LogReport report;
    Seen *after = &(Seen){0};
    assert_int_equal(log_open(&opts, visit_damaged, after, &report, &log), OK);
    assert_true(after->damaged_bytes >= 1);
    assert_true(after->records < 30 && after->records > 0);
    assert_int_equal(after->index_last, 30);
    log_report_done(&report);
    log_close(log);
}

static void a_segment_cut_to_nothing_is_reported_as_damage(void **state) {
    (void)state;
    check_cut_segment(0);
}

static void a_segment_cut_between_two_blocks_too(void **state) {
    (void)state;
    check_cut_segment(104 * 1024);
}

typedef struct Told {
    Buf text;            /* all that the visitor was told */
    uint64_t soon[2];    /* index of the last record told in advance, in each step */
    uint64_t in_advance; /* records that were told in both before they came */
} Told;

static void tell(void *cookie, const Record *record, LogPosition at, uint64_t damaged_bytes) {
    Told *told = cookie;
    buf_printf(&told->text, "%llu %llu %llu %zu\n",
               (unsigned long long)(record ? record->index : 0), (unsigned long long)at,
               (unsigned long long)damaged_bytes, record ? record->payload.len : 0);
    if (!damaged_bytes && told->soon[0] >= record->index && told->soon[1] >= record->index)
        told->in_advance++;
}

static void tell_soon(void *cookie, const Record *record, unsigned step) {
    Told *told = cookie;
    assert_true(step < 2 && record->index > told->soon[step]);
    assert_true(step == 0 || told->soon[0] >= record->index);
    assert_int_equal(slice_equal(record->subject, LIT("a.subject")), true);
    told->soon[step] = record->index;
}

static void recover_copy(bool is_read_ahead, Told *out_told, LogReport *out_report) {
    char command[400], *copy = path_join(dir, "copy");
    Log *log;
    (void)snprintf(command, sizeof command,
                   "rm -rf %s/copy && mkdir %s/copy && cp -r %s/log %s/SUPER.* %s/copy", dir, dir,
                   dir, dir, dir);
    assert_int_equal(system(command), 0);
    if (is_encrypted) {
        (void)snprintf(command, sizeof command, "cp %s/KEY %s/copy", dir, dir);
        assert_int_equal(system(command), 0);
    }
    LogOptions opts = options();
    opts.dir = copy;
    opts.is_read_ahead = is_read_ahead;
    assert_int_equal(log_open_dir(&opts, &log), OK);
    assert_int_equal(log_recover(log, 0, tell, tell_soon, out_told, out_report), OK);
    assert_true(log_records(log) == out_report->records);
    log_close(log);
    mem_free(copy);
}

static void flip(const char *name, long at, int bits) {
    char *path = path_join(dir, name);
    FILE *file = fopen(path, "r+");
    assert_non_null(file);
    assert_int_equal(fseek(file, at, SEEK_SET), 0);
    int byte = fgetc(file);
    assert_int_equal(fseek(file, at, SEEK_SET), 0);
    assert_int_equal(fputc(byte ^ bits, file), byte ^ bits);
    assert_int_equal(fclose(file), 0);
    mem_free(path);
}

/* More than a bit: that is set right. */
static void damage(const char *name, long at) {
    flip(name, at, 3);
}

/* The last block's, too, which nothing says to have been finished but its checksum. */
static void a_flipped_bit_costs_nothing(void **state) {
    (void)state;
    begin();
    LogOptions opts = options();
    Seen seen;
    Log *log = open_log(&opts, &seen);
    assert_int_equal(log_start(log), OK);
    for (unsigned i = 0; i < 3; i++) {
        submit(log, 75, 1 + i % 2);
        wait_for(i + 1);
    }
    uint64_t last = log_head(log) & ~(uint64_t)(BLOCK_ALIGN - 1);
    forget_last();
    log_stop(log);
    log_close(log);
    long start = (long)log_position_offset(last) - BLOCK_ALIGN;
    for (long at = start; at < start + 400; at += 13) {
        Told told = {0};
        LogReport report;
        flip("log/1.log", at, 1 << at % 8);
        recover_copy(false, &told, &report);
        flip("log/1.log", at, 1 << at % 8);
        assert_true(report.records == 4 && report.damaged_records == 0 && report.torn_bytes == 0);
        buf_done(&told.text);
        log_report_done(&report);
    }
}

static void reading_ahead_tells_the_same_as_reading_in_turn(void **state) {
    (void)state;
    begin();
    LogOptions opts = options();
    Seen seen;
    Log *log = open_log(&opts, &seen);
    assert_int_equal(log_start(log), OK);
    for (unsigned i = 0; i < 200; i++) {
        submit(log, 900, 40);
        wait_for(i + 1);
    }
    assert_true(log_records(log) == 8000);
    forget_last();
    log_stop(log);
    log_close(log);
    damage("log/2.log", 100000);
    damage("log/3.log", 4096 + 20); /* a head */
    damage("log/4.log", 500000);
    damage("log/4.log", 700000);

    Told told[2] = {0};
    LogReport reports[2];
    for (unsigned i = 0; i < 2; i++)
        recover_copy(i, &told[i], &reports[i]);
    assert_true(slice_equal(buf_slice(&told[0].text), buf_slice(&told[1].text)));
    assert_true(slice_equal(buf_slice(&reports[0].text), buf_slice(&reports[1].text)));
    assert_true(reports[0].records == reports[1].records && reports[0].records > 7000);
    assert_true(reports[0].damaged_records > 0);
    assert_true(reports[0].damaged_records == reports[1].damaged_records);
    assert_true(told[1].in_advance > 5000 && told[0].in_advance == told[1].in_advance);
    for (unsigned i = 0; i < 2; i++) {
        buf_done(&told[i].text);
        log_report_done(&reports[i]);
    }
}

static void on_fetched(void *cookie, Status status) {
    (void)cookie;
    fetched = status;
    is_fetched = true;
}

static Status fetch(LogReader *reader, LogPosition place, size_t bytes) {
    is_fetched = false;
    log_reader_fetch(reader, place, bytes, on_fetched, NULL);
    while (!is_fetched)
        worker_turn(all[0], true);
    return fetched;
}

static void read_one(LogReader *reader, LogPosition place, size_t bytes, uint64_t index) {
    Record record;
    Shared *owner;
    Status status = log_reader_peek(reader, place, bytes, &record, &owner);
    if (status == ERR_AGAIN) {
        assert_int_equal(fetch(reader, place, bytes), OK);
        status = log_reader_peek(reader, place, bytes, &record, &owner);
    }
    assert_int_equal(status, OK);
    assert_true(record.index == index);
    shared_unref(owner);
}

static Log *open_with_offload(Offload **out_offload) {
    Seen seen;
    *out_offload = offload_new(1);
    LogOptions opts = options();
    opts.offload = *out_offload;
    return open_log(&opts, &seen);
}

/* The test writes 100 batches, which together fit into the cache. */
static unsigned count_cached(Log *log, bool is_unread) {
    enum { COUNT = 100 };
    LogReader *reader = log_reader_new(log, all[0], 256 * 1024);
    LogPosition places[COUNT];
    unsigned cached = 0, before = done_count;
    for (unsigned n = 0; n < COUNT; n++) {
        submit(log, 2000, 1);
        wait_for(before + n + 1);
        places[n] = last_done->place;
        last_done->unread_count = is_unread;
        log_reader_keep(reader, last_done);
    }
    for (unsigned n = 0; n < COUNT; n++) {
        Record record;
        Shared *owner = NULL;
        cached += log_reader_peek(reader, places[n], last_done->len, &record, &owner) == OK;
        shared_unref(owner);
    }
    log_reader_free(reader);
    return cached;
}

static void the_cache_stays_small_for_records_that_nobody_reads(void **state) {
    (void)state;
    begin();
    Offload *offload;
    Log *log = open_with_offload(&offload);
    assert_int_equal(log_start(log), OK);
    assert_int_equal(count_cached(log, false), 100);
    assert_in_range(count_cached(log, true), 10, 20);
    forget_last();
    log_stop(log);
    offload_stop(offload);
    log_close(log);
}

static void the_reader_keeps_four_records_that_exceed_its_cache(void **state) {
    begin();
    Offload *offload;
    Log *log = open_with_offload(&offload);
    LogReader *reader = log_reader_new(log, all[0], 4096);
    LogPosition places[4];
    assert_int_equal(log_start(log), OK);
    for (unsigned n = 0; n < 4; n++) {
        submit(log, 20000, 1);
        wait_for(n + 1);
        places[n] = last_done->place;
        assert_int_equal(fetch(reader, places[n], last_done->len), OK);
    }
    for (unsigned n = 0; n < 4; n++) {
        Record record;
        Shared *owner;
        assert_int_equal(log_reader_look(reader, places[n], &record, &owner), OK);
        shared_unref(owner);
    }
    forget_last();
    log_stop(log);
    offload_stop(offload);
    log_reader_free(reader);
    log_close(log);
}

static void a_reader_that_is_freed_ends_its_fetches(void **state) {
    begin();
    Offload *offload;
    Log *log = open_with_offload(&offload);
    LogReader *reader = log_reader_new(log, all[0], 256 * 1024);
    assert_int_equal(log_start(log), OK);
    submit(log, 2000, 1);
    wait_for(1);
    is_fetched = false;
    log_reader_fetch(reader, last_done->place, last_done->len, on_fetched, NULL);
    forget_last();
    log_stop(log);
    offload_stop(offload);
    log_reader_free(reader);
    assert_true(is_fetched);
    assert_int_equal(fetched, ERR_CLOSED);
    log_close(log);
}

static void the_reader_finds_new_records_in_memory_and_old_ones_on_disk(void **state) {
    (void)state;
    begin();
    Offload *offload;
    Log *log = open_with_offload(&offload);
    LogReader *reader = log_reader_new(log, all[0], 256 * 1024);
    assert_int_equal(log_start(log), OK);
    enum { COUNT = 300 };
    LogPosition places[COUNT];
    size_t bytes = 0;
    for (unsigned n = 0; n < COUNT; n++) {
        submit(log, 2000, 1);
        wait_for(n + 1);
        places[n] = last_done->place;
        bytes = last_done->len;
        log_reader_keep(reader, last_done);
    }
    Record record;
    Shared *owner;
    assert_int_equal(log_reader_peek(reader, places[COUNT - 1], bytes, &record, &owner), OK);
    assert_true(record.index == COUNT);
    shared_unref(owner);
    assert_int_equal(log_reader_peek(reader, places[0], bytes, &record, &owner), ERR_AGAIN);
    for (unsigned n = 0; n < COUNT; n++)
        read_one(reader, places[n], bytes, n + 1);
    assert_int_equal(fetch(reader, places[3] + 8, bytes), ERR_CORRUPT); /* none begins there */

    /* A reader that does not know how long they are finds them too: in order, and here and
     * there. */
    for (unsigned step = 1; step <= 7; step += 6) {
        log_reader_free(reader);
        reader = log_reader_new(log, all[0], 256 * 1024);
        for (unsigned n = 0; n < COUNT; n++)
            read_one(reader, places[n * step % COUNT], 0, n * step % COUNT + 1);
    }
    assert_int_equal(log_reader_read(reader, places[7], 0, &record, &owner), OK);
    assert_true(record.index == 8);
    shared_unref(owner);
    assert_int_equal(fetch(reader, places[3] + 8, 0), ERR_CORRUPT);
    assert_int_equal(log_reader_read(reader, places[5] + 8, 0, &record, &owner), ERR_CORRUPT);
    forget_last();
    log_stop(log);
    offload_stop(offload);
    log_reader_free(reader);
    log_close(log);
}

static bool is_in_memory(const char *name) {
    char path[256], page[DISK_ALIGN];
    (void)snprintf(path, sizeof path, "%s/log/%s", dir, name);
    DiskFile *file;
    uint64_t bytes, at = 0;
    assert_int_equal(disk_open(path, DISK_READ, &file), OK);
    assert_int_equal(disk_size(file, &bytes), OK);
    while (at < bytes && disk_read_cached(file, page, sizeof page, at) == OK)
        at += sizeof page;
    disk_close(file);
    return at == bytes;
}

static void a_log_that_memory_has_room_for_is_brought_there_after_many_misses(void **state) {
    (void)state;
    begin();
    Offload *offload;
    Log *log = open_with_offload(&offload);
    assert_int_equal(log_start(log), OK);
    for (unsigned n = 0; log_position_segment(log_head(log)) < 4; n++) {
        submit(log, 100000, 1);
        wait_for(n + 1);
        log_add_live(log, last_done->place, last_done->len);
    }
    LogPrefetch *prefetch = log_prefetch_new(log, all[0], 5 * log_bytes_used(log));
    for (int i = 0; i < 1000; i++)
        log_prefetch_on_miss(prefetch, all[0]->now_ns);
    while (!is_in_memory("1.log") || !is_in_memory("2.log") || !is_in_memory("3.log"))
        worker_turn(all[0], false);
    forget_last();
    log_stop(log);
    offload_stop(offload);
    log_prefetch_free(prefetch);
    log_close(log);
}

static void who_reads_a_flipped_bit_sets_it_right(void **state) {
    (void)state;
    begin();
    LogOptions opts = options();
    Seen seen;
    Log *log = open_log(&opts, &seen);
    assert_int_equal(log_start(log), OK);
    enum { COUNT = 300, FLIPPED = 50, DAMAGED = 60 };
    LogPosition places[COUNT];
    size_t bytes = 0;
    for (unsigned n = 0; n < COUNT; n++) {
        submit(log, 2000, 1);
        wait_for(n + 1);
        places[n] = last_done->place;
        bytes = last_done->len;
    }
    assert_true(log_position_segment(places[DAMAGED]) == 1 &&
                log_position_segment(places[COUNT - 1]) == 2);
    flip("log/1.log", (long)log_position_offset(places[FLIPPED]) + 500, 4);
    damage("log/1.log", (long)log_position_offset(places[DAMAGED]) + 500);
    LogReader *reader = log_reader_new(log, all[0], 0);
    Record record;
    Shared *owner;
    read_one(reader, places[FLIPPED - 1], bytes, FLIPPED);
    read_one(reader, places[FLIPPED], bytes, FLIPPED + 1);
    assert_int_equal(log_reader_peek(reader, places[DAMAGED], bytes, &record, &owner), ERR_AGAIN);
    assert_int_equal(fetch(reader, places[DAMAGED], bytes), ERR_CORRUPT);
    assert_int_equal(log_reader_peek(reader, places[DAMAGED], bytes, &record, &owner), ERR_CORRUPT);
    log_reader_free(reader);

    /* On disk too. */
    forget_last();
    log_stop(log);
    reader = log_reader_new(log, all[0], 0);
    assert_int_equal(log_reader_read(reader, places[FLIPPED], bytes, &record, &owner), OK);
    shared_unref(owner);
    log_reader_free(reader);
    log_close(log);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_dir, remove_dir)

static void wide_damage_is_given_up_in_few_fetches_and_no_further_than_it_reaches(void **state) {
    (void)state;
    begin();
    LogOptions opts = options();
    Seen seen;
    Log *log = open_log(&opts, &seen);
    assert_int_equal(log_start(log), OK);
    enum { COUNT = 300, FIRST = 10, FLIPPED = 110 };
    LogPosition places[COUNT];
    size_t bytes = 0;
    for (unsigned n = 0; n < COUNT; n++) {
        submit(log, 2000, 1);
        wait_for(n + 1);
        places[n] = last_done->place;
        bytes = last_done->len;
    }
    for (unsigned n = FIRST; n < FLIPPED; n++) {
        long at = (long)log_position_offset(places[n]);
        damage("log/1.log", at - at % BLOCK_ALIGN + 20); /* the head of its block */
        damage("log/1.log", at + 500);
    }
    flip("log/1.log", (long)log_position_offset(places[FLIPPED]) + 500, 4);
    LogReader *reader = log_reader_new(log, all[0], 0);
    unsigned fetches = 0;
    for (unsigned n = FIRST; n < FLIPPED; n++) {
        Record record;
        Shared *owner;
        Status status = log_reader_peek(reader, places[n], bytes, &record, &owner);
        fetches += status == ERR_AGAIN;
        assert_int_equal(status == ERR_AGAIN ? fetch(reader, places[n], bytes) : status,
                         ERR_CORRUPT);
    }
    assert_in_range(fetches, 1, (FLIPPED - FIRST) / 5);
    read_one(reader, places[FLIPPED], bytes, FLIPPED + 1);
    log_reader_free(reader);
    forget_last();
    log_stop(log);
    log_close(log);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(what_a_helper_is_asked_when_it_has_ended_is_given_back),
        TEST(what_the_log_thread_committed_is_there_after_a_restart),
        TEST(the_helper_s_zeros_overwrite_no_block),
        TEST(segments_are_found_across_wide_gaps),
        TEST(a_batch_that_needs_a_sync_does_not_wait_for_the_interval),
        TEST(a_source_may_skip_the_wake_for_one_durable_batch),
        TEST(a_record_larger_than_a_block_is_committed),
        TEST(dead_segments_before_the_floor_are_used_again),
        TEST(what_is_live_keeps_its_segment),
        TEST(a_segment_left_early_gives_back_what_was_not_written),
        TEST(a_second_opener_is_told_that_it_is_busy),
        TEST(somebody_elses_directory_is_left_alone),
        TEST(a_super_whose_magic_is_rotten_is_ours),
        TEST(unknown_files_are_set_aside),
        TEST(a_segment_cut_to_nothing_is_reported_as_damage),
        TEST(a_segment_cut_between_two_blocks_too),
        TEST(a_flipped_bit_costs_nothing),
        TEST(reading_ahead_tells_the_same_as_reading_in_turn),
        TEST(the_cache_stays_small_for_records_that_nobody_reads),
        TEST(the_reader_finds_new_records_in_memory_and_old_ones_on_disk),
        TEST(a_reader_that_is_freed_ends_its_fetches),
        TEST(the_reader_keeps_four_records_that_exceed_its_cache),
        TEST(a_log_that_memory_has_room_for_is_brought_there_after_many_misses),
        TEST(who_reads_a_flipped_bit_sets_it_right),
        TEST(wide_damage_is_given_up_in_few_fetches_and_no_further_than_it_reaches),
    };
    int failed = cmocka_run_group_tests_name("plain", tests, NULL, NULL);
    is_encrypted = true;
    return failed + cmocka_run_group_tests_name("encrypted", tests, NULL, NULL);
}
