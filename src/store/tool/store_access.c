#include "store/tool/store_access.h"

#include <errno.h>
#include <fnmatch.h>
#include <string.h>

#include "base/mem.h"
#include "io/disk.h"
#include "store/format/path.h"
#include "store/tool/store_path.h"

typedef struct Part {
    const char *pattern;
    PathUse use;              /* PATH_READ: it is only ever replaced as a whole */
    const struct Part *parts; /* of a folder; the last has no pattern */
} Part;

static const Part log_parts[] = {{"[0-9]*.log", PATH_WRITE}, {"spare.[0-9]*", PATH_WRITE}, {0}};
static const Part index_parts[] = {{"[0-9]*.run", PATH_READ}, {0}};
static const Part store_parts[] = {
    {"SUPER.[ab]", PATH_WRITE},
    {"LOCK", PATH_WRITE},
    {"KEY", PATH_READ},
    {"WITNESS", PATH_READ},
    {"SERVER", PATH_READ},
    {"HISTORY", PATH_READ},
    {"JUMP", PATH_READ},
    {"RESTORING", PATH_READ},
    {"RESTORED", PATH_READ},
    {"BACKUP", PATH_READ},
    {"BACKUP.lock", PATH_WRITE},
    {"TAKEOVER", PATH_READ},
    {"TAKEOVER.begun", PATH_READ},
    {"takeover.whole", PATH_WRITE},
    {"imported", PATH_READ},
    {"checkpoint.[0-9]*", PATH_READ},
    {"checkpoint.tmp", PATH_WRITE},
    {"parity.[0-9]*", PATH_READ},
    {"positions.[0-9]*", PATH_READ},
    {"positions.tmp", PATH_WRITE},
    {"log", PATH_WRITE, log_parts},
    {"idx", PATH_WRITE, index_parts},
    {"bad", PATH_READ},
    {0},
};

typedef struct Folder {
    const char *path;
    const Part *parts;
    PathUse use;
    Buf *why;
    Status status;
} Folder;

static Status check_folder(Folder folder);

/* A fault of the disk is corruption, which the readers report and a replica repairs. */
static Status check_file(const char *path, PathUse use, Buf *why) {
    const size_t len = why->len;
    Status status = path_check(path, use, why);
    if (status == OK || (errno != EIO && errno != EUCLEAN && errno != EBADMSG))
        return status;
    why->len = len;
    return OK;
}

static void check_entry(void *cookie, const char *name, bool is_dir) {
    Folder *folder = cookie;
    const Part *part = folder->parts;
    while (part->pattern && fnmatch(part->pattern, name, 0) != 0)
        part++;
    if (!part->pattern || folder->status != OK)
        return;
    CLEANUP(path_free) char *path = path_join(folder->path, name);
    const PathUse use = folder->use == PATH_READ ? PATH_READ : part->use;
    folder->status = part->parts ? check_folder((Folder){path, part->parts, use, folder->why})
                                 : check_file(path, use, folder->why);
}

/* Whoever makes the folder reports a file that is in its place. */
static Status check_folder(Folder folder) {
    char text[128];
    Status status = path_check(folder.path, folder.use, folder.why);
    if (status != OK)
        return status;
    status = disk_list(folder.path, check_entry, &folder);
    if (status == OK || status == ERR_NOT_FOUND || errno == ENOTDIR || folder.status != OK)
        return folder.status;
    buf_printf(folder.why, "cannot list \"%s\": %s", folder.path,
               strerror_r(errno, text, sizeof text));
    return ERR_IO;
}

static Status check_no_store(const char *other, const char *dir, Buf *why) {
    if (!store_path_may_have(other))
        return OK;
    Status status = check_folder((Folder){other, store_parts, PATH_READ, why});
    if (status != OK)
        return status;
    if (store_path_may_have(dir))
        buf_printf(why,
                   "there are two stores in one folder, \"%s\" and \"%s\". Move one of them "
                   "elsewhere; `holdwater check-store` then lists the streams of each",
                   dir, other);
    else
        buf_printf(why,
                   "\"%s\" is a store, so the folder is not empty and cannot take a second one in "
                   "\"%s\". Move it away, or choose another folder",
                   other, dir);
    return ERR_EXISTS;
}

/* Without these files a restored member would vote as if it had all that it has acknowledged, and
 * streams would reuse sequences. */
static Status check_marks_of_copy(const char *dir, Buf *why) {
    enum { BYTES_MAX = 1024 * 1024 };
    static const char *const names[] = {"WITNESS", "RESTORED", "JUMP"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        CLEANUP(path_free) char *path = path_join(dir, names[i]);
        char *bytes = NULL, text[128];
        if (path_state(path) != PATH_ABSENT &&
            disk_read_file(path, BYTES_MAX, &bytes, &(size_t){0}) == ERR_IO) {
            buf_printf(why,
                       "cannot read \"%s\": %s. Back the store up, and restore it to a sound disk",
                       path, strerror_r(errno, text, sizeof text));
            return ERR_IO;
        }
        mem_free(bytes);
    }
    return OK;
}

/* A store_dir has its store in itself, or in one of two folders. */
static Status check_only_store(const char *dir, Buf *why) {
    static const char *const names[] = {"jetstream", "jetstream.holdwater"};
    Slice path = slice_of_text(dir);
    Status status = OK;

    while (slice_ends_with(path, LIT("/")))
        path.len--;
    const char *slash = memrchr(path.ptr, '/', path.len);
    const size_t name_at = slash ? (size_t)(slash - path.ptr) + 1 : 0;
    CLEANUP(path_free)
    char *above = slice_to_text(slash ? slice_first(path, name_at - 1) : LIT("."));
    for (size_t i = 0; i < 2 && status == OK; i++) {
        CLEANUP(path_free) char *inner = path_join(dir, names[i]);
        CLEANUP(path_free) char *beside = path_join(above, names[1 - i]);
        status = check_no_store(inner, dir, why);
        if (status != OK || !slice_equal(slice_from_at(path, name_at), slice_of_text(names[i])))
            continue;
        status = check_no_store(above, dir, why);
        if (status == OK)
            status = check_no_store(beside, dir, why);
    }
    return status;
}

Status store_access_check(const char *dir, PathUse use, Buf *out_why) {
    Status status = check_folder((Folder){dir, store_parts, use, out_why});
    if (status == OK && use == PATH_WRITE)
        status = check_marks_of_copy(dir, out_why);
    return status == OK ? check_only_store(dir, out_why) : status;
}
