#include "store/format/witness_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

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

static uint64_t birth_ns(void) {
    DiskFile *file;
    assert_int_equal(disk_open(path, DISK_READ, &file), OK);
    uint64_t birth = disk_birth_ns(file);
    disk_close(file);
    return birth;
}

static void peers_come_back_and_a_copy_shows(void **state) {
    WitnessFile written = {0}, read;
    char *bytes;
    size_t len;
    assert_int_equal(witness_file_read(dir, &read), ERR_NOT_FOUND);
    vec_push(&written.peers, ((PeerBlock){2, 77, 1000}));
    assert_int_equal(witness_file_write(dir, &written), OK);
    assert_int_equal(witness_file_read(dir, &read), OK);
    assert_false(read.is_copy);
    assert_int_equal(read.peers.len, 1);
    assert_memory_equal(read.peers.at, written.peers.at, sizeof(PeerBlock));
    vec_done(&read.peers);
    vec_done(&written.peers);

    uint64_t birth = birth_ns();
    assert_int_equal(disk_read_file(path, 4096, &bytes, &len), OK);
    do /* the clock of files is coarse */
        assert_int_equal(disk_write_file(path, slice_from(bytes, len), 0600), OK);
    while (birth && birth_ns() == birth);
    assert_int_equal(witness_file_read(dir, &read), OK);
    assert_int_equal(read.is_copy, birth != 0);
    vec_done(&read.peers);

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
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(peers_come_back_and_a_copy_shows, make_dir, remove_dir),
        cmocka_unit_test_setup_teardown(a_store_stays_a_copy_until_it_says_otherwise, make_dir,
                                        remove_dir),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
