#include "store/tool/shared_space.h"

#include <libgen.h>
#include <string.h>

#include "base/arith.h"
#include "base/mem.h"
#include "io/disk.h"
#include "io/path_check.h"
#include "store/format/path.h"

enum {
    COMPARISONS_MAX = 4,        /* while others write, the figures change between two looks */
    EFFECT_BYTES_MIN = 1 << 20, /* a smaller loss may have any cause */
};

/* 0: not known. */
static uint64_t free_bytes_of(const char *path) {
    uint64_t bytes;
    return disk_free_bytes(path, &bytes, &(uint64_t){0}) == OK ? bytes : 0;
}

static bool have_equal_free_space(const char *store_dir, const char *target) {
    uint64_t before = free_bytes_of(store_dir);

    for (int i = 0; i < COMPARISONS_MAX; i++) {
        const uint64_t of_target = free_bytes_of(target), after = free_bytes_of(store_dir);
        if (of_target && (of_target == before || of_target == after))
            return true;
        if (after == before)
            break;
        before = after;
    }
    return false;
}

bool shared_space_is_evident(const char *store_dir, const char *target) {
    CLEANUP(path_free) char *copy = mem_copy(target, strlen(target));
    char *folder = copy;

    while (path_state(folder) == PATH_ABSENT && strcmp(folder, ".") != 0)
        folder = dirname(folder);
    return path_is_on_same_file_system(store_dir, folder) ||
           have_equal_free_space(store_dir, folder);
}

typedef struct FileSum {
    const char *folder;
    uint64_t bytes;
} FileSum;

static void add_file(void *cookie, const char *name, bool is_dir) {
    FileSum *sum = cookie;
    CLEANUP(path_free) char *path = path_join(sum->folder, name);
    uint64_t bytes;
    if (!is_dir && path_file_bytes(path, &bytes) == OK)
        sum->bytes += bytes;
}

static uint64_t bytes_in(const char *folder) {
    FileSum sum = {folder};
    return disk_list(folder, add_file, &sum) == OK ? sum.bytes : 0;
}

uint64_t shared_space_log_bytes(const char *store_dir) {
    CLEANUP(path_free) char *folder = path_join(store_dir, "log");
    return bytes_in(folder);
}

uint64_t shared_space_state_bytes(const char *store_dir) {
    CLEANUP(path_free) char *folder = path_join(store_dir, "idx");
    return bytes_in(store_dir) + bytes_in(folder);
}

static uint64_t capacity_of(const char *store_dir) {
    return free_bytes_of(store_dir) + shared_space_log_bytes(store_dir);
}

SharedSpace shared_space_measure(const char *store_dir, const char *target) {
    const bool is_shared = shared_space_is_evident(store_dir, target);
    return (SharedSpace){store_dir, target, is_shared, is_shared ? 0 : capacity_of(store_dir)};
}

bool shared_space_is_taken(const SharedSpace *space, uint64_t written) {
    if (space->is_shared || have_equal_free_space(space->store_dir, space->target))
        return true;
    if (written < EFFECT_BYTES_MIN)
        return false;
    const uint64_t lost = minus_or_zero(space->capacity, capacity_of(space->store_dir));
    return lost >= written / 2 && lost / 2 <= written;
}
