#include "store/format/witness_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "io/disk.h"

static char dir[64], path[96];

static int make_dir(void **state) {
    (void)snprintf(dir, sizeof dir, "/tmp/witness_file_test.XXXXXX");
    if (!mkdtemp(dir))
        return -1;
    (void)snprintf(path, sizeof path, "%s/WITNESS", dir);
    return 0;
}

static int remove_dir(void **state) {
    return remove(path) || remove(dir);
}

static uint64_t ask_file(uint64_t (*ask)(DiskFile *file)) {
    DiskFile *file;
    assert_int_equal(disk_open(path, DISK_READ, &file), OK);
    uint64_t answer = ask(file);
    disk_close(file);
    return answer;
}

static void peers_come_back_and_a_copy_shows(void **state) {
    WitnessFile written = {0}, read;
    char *bytes;
    size_t len;
    assert_int_equal(witness_file_read(dir, &read), ERR_NOT_FOUND);
    vec_push(&written.peers, ((PeerBlock){2, 77, 1000, 3, 44}));
    vec_push(&written.runs, ((OwnRun){44, 900}));
    written.unsynced_boot = 5;
    written.has_dropped_block = true;
    written.peers_to_warn = 4;
    assert_int_equal(witness_file_write(dir, &written), OK);
    assert_int_equal(witness_file_read(dir, &read), OK);
    assert_false(read.is_copy);
    assert_int_equal(read.peers.len, 1);
    assert_memory_equal(read.peers.at, written.peers.at, sizeof(PeerBlock));
    assert_int_equal(read.runs.len, 1);
    assert_memory_equal(read.runs.at, written.runs.at, sizeof(OwnRun));
    assert_int_equal(read.unsynced_boot, 5);
    assert_true(read.has_dropped_block);
    assert_int_equal(read.peers_to_warn, 4);
    assert_false(read.lacks_misses);
    witness_file_done(&read);
    witness_file_done(&written);

    uint64_t birth = ask_file(disk_birth_ns);
    assert_int_equal(disk_read_file(path, 4096, &bytes, &len), OK);
    do /* the clock of files is coarse */
        assert_int_equal(disk_write_file(path, slice_from(bytes, len), 0600), OK);
    while (birth && ask_file(disk_birth_ns) == birth);
    assert_int_equal(witness_file_read(dir, &read), OK);
    assert_int_equal(read.is_copy, birth != 0 || ask_file(disk_inode) != 0);
    witness_file_done(&read);

    bytes[20] ^= 1;
    for (size_t cut = 0; cut <= len; cut += 8) {
        assert_int_equal(disk_write_file(path, slice_from(bytes, cut), 0600), OK);
        assert_int_equal(witness_file_read(dir, &read), ERR_CORRUPT);
    }
    mem_free(bytes);
}

static void a_store_stays_a_copy_until_it_says_otherwise(void **state) {
    WitnessFile read;
    for (int is_copy = 1; is_copy >= 0; is_copy--) {
        assert_int_equal(witness_file_write(dir, &(WitnessFile){.is_copy = is_copy}), OK);
        assert_int_equal(witness_file_read(dir, &read), OK);
        assert_int_equal(read.is_copy, is_copy);
        witness_file_done(&read);
    }
}

static void a_file_of_version_1_is_read_and_an_inode_number_shows_a_copy(void **state) {
    WitnessFile read;
    DiskFile *file;
    assert_int_equal(disk_open(path, DISK_WRITE | DISK_CREATE, &file), OK);
    uint64_t inode = disk_inode(file),
             words[] = {0, inode ? inode | UINT64_C(1) << 63 : 0, 2, 77, 1000, 0};
    memcpy(words, "HWWITNS1", sizeof *words);
    words[5] = hash_checksum(words, 5 * sizeof *words);
    assert_int_equal(disk_write(file, &(struct iovec){words, sizeof words}, 1, 0), OK);
    disk_close(file);
    for (int is_copy = 0; is_copy <= (inode != 0); is_copy++) {
        assert_int_equal(witness_file_read(dir, &read), OK);
        assert_int_equal(read.is_copy, is_copy);
        assert_memory_equal(read.peers.at, (&(PeerBlock){2, 77, 1000}), sizeof(PeerBlock));
        witness_file_done(&read);
        assert_int_equal(disk_write_file(path, slice_from(words, sizeof words), 0600), OK);
    }
}

/* Release 0.2 keeps the entry of version 3 as it is, and later ones write it anew or not at all. */
static void a_file_that_an_earlier_release_wrote_last_lacks_the_misses(void **state) {
    enum { HEAD_WORDS = 6, RUN = 44 };
    static const struct {
        size_t words;
        uint64_t version, run;
        bool lacks_misses;
    } cases[] = {{0, 0, 0, true}, {5, 0, 0, true}, {5, 3, RUN - 2, true}, {5, 3, RUN, false}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint64_t words[] = {0, 0, 0, 1, RUN, 900, UINT64_MAX, 1, 0, cases[i].version, cases[i].run,
                            0};
        const size_t count = HEAD_WORDS + cases[i].words;
        WitnessFile read;
        memcpy(words, "HWWITNS2", sizeof *words);
        words[count] = hash_checksum(words, count * sizeof *words);
        assert_int_equal(
            disk_write_file(path, slice_from(words, (count + 1) * sizeof *words), 0600), OK);
        assert_int_equal(witness_file_read(dir, &read), OK);
        assert_int_equal(read.lacks_misses, cases[i].lacks_misses);
        assert_int_equal(read.peers.len, 0);
        witness_file_done(&read);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_file_that_an_earlier_release_wrote_last_lacks_the_misses,
                                        make_dir, remove_dir),
        cmocka_unit_test_setup_teardown(
            a_file_of_version_1_is_read_and_an_inode_number_shows_a_copy, make_dir, remove_dir),
        cmocka_unit_test_setup_teardown(peers_come_back_and_a_copy_shows, make_dir, remove_dir),
        cmocka_unit_test_setup_teardown(a_store_stays_a_copy_until_it_says_otherwise, make_dir,
                                        remove_dir),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
