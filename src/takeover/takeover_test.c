/* A takeover names what it cannot open. */
#include "takeover/takeover.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/bytes.h"
#include "io/disk.h"
#include "proto/filestore.h"

#define STREAM "A/streams/S"

static const JetStreamOptions options;
static char root[40];
static Takeover takeover;
static Buf problems;

static void put(const char *path, Slice bytes) {
    assert_int_equal(disk_write_file(path, bytes, 0600), OK);
}

static uint64_t sum_of(const char *key_text, Slice bytes) {
    uint8_t key[FILESTORE_KEY_BYTES];
    filestore_key(slice_of_text(key_text), key);
    return filestore_sum(key, bytes);
}

/* One record without subject and payload. */
static void put_block(const char *path, const char *key_text, uint64_t seq) {
    char record[FILESTORE_RECORD_BYTES_MIN] = {0};
    bytes_put_u32(record, sizeof record);
    bytes_put_u64(record + 4, seq);
    bytes_put_u64(record + 22, sum_of(key_text, slice_from(record + 4, 16)));
    put(path, slice_from(record, sizeof record));
}

/* The store of a server that was killed: the second block removes the message of the first. */
static int begin(void **state) {
    const Slice meta = LIT("{\"name\":\"S\"}");
    char sum[2 * FILESTORE_SUM_BYTES + 1];
    (void)state;
    (void)snprintf(root, sizeof root, "/tmp/takeover-test-XXXXXX");
    assert_non_null(mkdtemp(root));
    assert_int_equal(chdir(root), 0);
    assert_int_equal(disk_make_dirs(STREAM "/msgs"), OK);
    (void)snprintf(sum, sizeof sum, "%016llx",
                   (unsigned long long)__builtin_bswap64(sum_of("S", meta)));
    put(STREAM "/meta.inf", meta);
    put(STREAM "/meta.sum", slice_of_text(sum));
    put_block(STREAM "/msgs/1.blk", "S-1", 1);
    put_block(STREAM "/msgs/2.blk", "S-2", 1 | 1ull << 62);
    return 0;
}

static int end(void **state) {
    char command[80];
    (void)state;
    takeover_done(&takeover);
    buf_done(&problems);
    assert_int_equal(chdir("/"), 0);
    (void)snprintf(command, sizeof command, "rm -rf %s", root);
    return system(command);
}

/* Nobody can open a link to itself, not even root. */
static void forbid(const char *path) {
    (void)rename(path, ".kept");
    assert_int_equal(symlink(strrchr(path, '/') + 1, path), 0);
}

static void scan(void) {
    assert_int_equal(takeover_begin(&takeover, root), OK);
    takeover.options = &options;
}

static void expect(uint64_t streams, const char *problem) {
    assert_int_equal(takeover_write_problems(&takeover, &problems), problem != NULL);
    assert_true(!problem || strstr(buf_text(&problems), problem));
    assert_int_equal(takeover_count(&takeover).streams, streams);
}

static void look(uint64_t streams, const char *problem) {
    scan();
    takeover_look(&takeover);
    expect(streams, problem);
}

static void a_stream_that_was_being_made_is_no_problem(void **state) {
    (void)state;
    assert_int_equal(disk_make_dirs("A/streams/NEW/msgs"), OK);
    assert_int_equal(disk_make_dirs("A/streams/EMPTY"), OK);
    put("A/streams/EMPTY/meta.inf", LIT(""));
    look(1, NULL);
    assert_int_equal(takeover_count(&takeover).messages, 0);
}

static void a_stream_that_does_not_open_is_named(void **state) {
    (void)state;
    assert_int_equal(disk_make_dirs("A/streams/T"), OK);
    forbid("A/streams/T/meta.inf");
    forbid("A/streams/T/msgs");
    look(1, "account=A stream=T: meta.inf: ");
}

static void a_stream_without_its_config_is_not_counted(void **state) {
    (void)state;
    assert_int_equal(remove(STREAM "/meta.sum"), 0);
    look(0, "account=A stream=S: meta.inf: missing");
}

static void an_account_that_does_not_open_is_named(void **state) {
    (void)state;
    assert_int_equal(disk_make_dirs("B"), OK);
    forbid("B/streams");
    look(1, "account=B stream=*: streams: ");
}

static void lost_and_found_of_the_file_system_is_no_account(void **state) {
    (void)state;
    assert_int_equal(disk_make_dirs("lost+found"), OK);
    forbid("lost+found/streams");
    look(1, NULL);
}

/* Else the message that it removes comes back without a word. */
static void a_block_that_fails_only_its_first_read_is_named(void **state) {
    ArchiveItem item = {.kind = ARCHIVE_CONFIG};
    (void)state;
    scan();
    TakeoverStream *stream = &takeover.streams.at[0];
    forbid(STREAM "/msgs/2.blk");
    assert_int_equal(nats_stream_open(stream->dir, &options.journal.log.cipher, &stream->report,
                                      &stream->reader),
                     OK);
    assert_int_equal(rename(".kept", STREAM "/msgs/2.blk"), 0);
    while (item.kind != ARCHIVE_END)
        nats_stream_next(stream->reader, &item);
    expect(1, "account=A stream=S: msgs/2.blk: ");
}

static void a_block_that_never_opens_is_named_once(void **state) {
    (void)state;
    forbid(STREAM "/msgs/2.blk");
    look(1, "account=A stream=S: msgs/2.blk: ");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_stream_that_was_being_made_is_no_problem),
        TEST(a_stream_that_does_not_open_is_named),
        TEST(a_stream_without_its_config_is_not_counted),
        TEST(an_account_that_does_not_open_is_named),
        TEST(lost_and_found_of_the_file_system_is_no_account),
        TEST(a_block_that_fails_only_its_first_read_is_named),
        TEST(a_block_that_never_opens_is_named_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
