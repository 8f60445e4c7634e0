/* What a backup leaves of a volume that it shares with the store. */
#include "backup/backup_room.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "io/disk.h"
#include "store/format/path.h"

enum { MIB = 1024 * 1024, INDEX_BYTES = 300 * MIB, CHECKPOINT_BYTES = 100 * MIB };
enum { FREE_BYTES = 1024 * MIB };

static char root[] = "/tmp/backup-room-test-XXXXXX";

Status __wrap_disk_free_bytes(const char *path, uint64_t *out_free, uint64_t *out_total);
Status __wrap_disk_free_bytes(const char *path, uint64_t *out_free, uint64_t *out_total) {
    *out_free = *out_total = FREE_BYTES;
    return OK;
}

static void put_sparse_file(const char *name, off_t bytes) {
    CLEANUP(path_free) char *path = path_join(root, name);
    assert_int_equal(disk_write_file(path, LIT("x"), 0600), OK);
    assert_int_equal(truncate(path, bytes), 0);
}

static Status check_backup_of(uint64_t bytes) {
    CLEANUP(path_free) char *folder = path_join(root, "backups");
    Repository repository = {0};
    BackupRoom room;
    Buf error = {0};

    assert_int_equal(
        target_open(&(TargetSettings){slice_of_text(folder)}, NULL, &error, &repository.target),
        OK);
    backup_room_init(&room, &(RetentionRequest){&repository}, root);
    const Status status = backup_room_check(&room, 0, bytes);
    target_close(repository.target);
    buf_done(&error);
    return status;
}

static void the_store_keeps_the_room_for_its_checkpoints_and_a_merge(void **state) {
    CLEANUP(path_free) char *index_dir = path_join(root, "idx");
    const uint64_t needed = backup_room_needed(root);

    assert_int_equal(check_backup_of(FREE_BYTES - INDEX_BYTES), OK);
    assert_int_equal(disk_make_dirs(index_dir), OK);
    put_sparse_file("idx/1.1.idx", INDEX_BYTES);
    put_sparse_file("checkpoint.1", CHECKPOINT_BYTES);
    assert_int_equal(check_backup_of(FREE_BYTES - INDEX_BYTES), ERR_FULL);
    assert_int_equal(check_backup_of(FREE_BYTES - 2 * INDEX_BYTES), OK);
    assert_int_equal(backup_room_needed(root), needed + INDEX_BYTES + CHECKPOINT_BYTES);
}

static int set_up(void **state) {
    return mkdtemp(root) ? 0 : -1;
}

static int tear_down(void **state) {
    char command[80];
    (void)snprintf(command, sizeof command, "rm -rf %s", root);
    return system(command);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_store_keeps_the_room_for_its_checkpoints_and_a_merge),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
