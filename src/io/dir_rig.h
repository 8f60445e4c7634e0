/* For tests that need real files: a temporary folder, as a setup and a teardown of cmocka. */
#pragma once

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>

static char dir[64];

static inline int rig_make_dir(void **state) {
    (void)snprintf(dir, sizeof dir, "/tmp/holdwater_test.XXXXXX");
    return mkdtemp(dir) ? 0 : -1;
}

static inline int rig_remove_one(const char *path, const struct stat *info, int type,
                                 struct FTW *at) {
    return remove(path);
}

static inline int rig_remove_dir(void **state) {
    enum { OPEN_DIRS_MAX = 16 };
    return nftw(dir, rig_remove_one, OPEN_DIRS_MAX, FTW_DEPTH | FTW_PHYS);
}
