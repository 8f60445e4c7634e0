#include "store/tool/store_path.h"

#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "io/path_check.h"
#include "store/format/path.h"

static PathState state_of(const char *dir, const char *name) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    return path_state(path);
}

/* A folder log alone may be another program's, and closed to this one. */
bool store_path_may_have(const char *dir) {
    return state_of(dir, "SUPER.a") != PATH_ABSENT || state_of(dir, "SUPER.b") != PATH_ABSENT ||
           state_of(dir, "RESTORING") != PATH_ABSENT ||
           state_of(dir, "log/1.log") == PATH_PRESENT ||
           (state_of(dir, "WITNESS") != PATH_ABSENT && state_of(dir, "log") != PATH_ABSENT);
}

/* The directory above, if dir is a folder jetstream that does not exist; else NULL. */
static char *above_absent_folder(const char *dir) {
    const Slice folder = LIT("/jetstream");
    Slice name = slice_of_text(dir);
    while (slice_ends_with(name, LIT("/")))
        name.len--;
    if (!slice_ends_with(name, folder) || path_state(dir) != PATH_ABSENT)
        return NULL;
    return slice_to_text(slice_first(name, name.len - folder.len));
}

char *store_path_beside(const char *dir) {
    Slice name = slice_of_text(dir);
    Buf path = {0};
    while (slice_ends_with(name, LIT("/")))
        name.len--;
    if (!slice_ends_with(name, LIT("/jetstream")) && !slice_equal(name, LIT("jetstream")))
        return NULL;
    buf_printf(&path, "%.*s.holdwater", SLICE_ARG(name));
    char *beside = slice_to_text(buf_slice(&path));
    buf_done(&path);
    return beside;
}

/* NULL: dir has a store, or nothing lies beside it. */
static char *find_beside(const char *dir) {
    char *beside = store_path_beside(dir);
    if (beside && !store_path_may_have(dir) && store_path_may_have(beside))
        return beside;
    mem_free(beside);
    return NULL;
}

static char *find_within(const char *dir) {
    char *other = above_absent_folder(dir);
    if (other == NULL)
        other = path_join(dir, "jetstream");
    if (!store_path_may_have(dir) && store_path_may_have(other))
        return other;
    path_free(other);
    return mem_copy(dir, strlen(dir));
}

char *store_path_find(const char *dir) {
    CLEANUP(path_free) char *inner = path_join(dir, "jetstream");
    char *found = find_within(dir);
    if (store_path_may_have(found))
        return found;
    char *beside = find_beside(inner);
    if (!beside)
        beside = find_beside(dir);
    if (beside)
        path_free(found);
    return beside ? beside : found;
}

char *store_path_served(const char *dir) {
    char *inner = path_join(dir, "jetstream"), *found = find_within(dir);
    const bool is_inner = store_path_may_have(inner) || !store_path_may_have(found);
    path_free(is_inner ? found : inner);
    return is_inner ? inner : found;
}
