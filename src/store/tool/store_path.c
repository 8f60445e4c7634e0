#include "store/tool/store_path.h"

#include <string.h>

#include "base/mem.h"
#include "io/disk.h"
#include "store/format/path.h"

static bool has_file(const char *dir, const char *name) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    DiskFile *file;
    if (disk_open(path, DISK_READ, &file) != OK)
        return false;
    disk_close(file);
    return true;
}

bool store_path_has(const char *dir) {
    return has_file(dir, "SUPER.a") || has_file(dir, "SUPER.b") || has_file(dir, "log/1.log");
}

char *store_path_find(const char *dir) {
    char *inner = path_join(dir, "jetstream");
    if (!store_path_has(dir) && store_path_has(inner))
        return inner;
    path_free(inner);
    return mem_copy(dir, strlen(dir));
}
