#include "file_damage.h"

#include <inttypes.h>
#include <string.h>

#include "base/mem.h"
#include "base/slice.h"
#include "base/vec.h"
#include "disk_sim.h"
#include "seed_sim.h"

typedef struct SavedFile {
    char *path, *bytes;
    uint64_t len, birth_ns;
} SavedFile;

static VEC(SavedFile) backup;

void files_forget_backup(void) {
    for (size_t i = 0; i < backup.len; i++) {
        mem_free(backup.at[i].path);
        mem_free(backup.at[i].bytes);
    }
    vec_done(&backup);
}

void files_back_up(void) {
    files_forget_backup();
    for (const char *path; (path = disk_sim_name(backup.len)) != NULL;) {
        SavedFile file = {.path = mem_copy(path, strlen(path)),
                          .birth_ns = *disk_sim_birth_ns(path)};
        const char *bytes = disk_sim_bytes(path, &file.len);
        file.bytes = mem_copy(bytes, file.len);
        vec_push(&backup, file);
    }
}

void files_put_back(void) {
    for (size_t i = 0; i < backup.len; i++)
        disk_sim_put(backup.at[i].path, backup.at[i].bytes, backup.at[i].len);
}

void files_put_back_births(void) {
    for (size_t i = 0; i < backup.len; i++)
        *disk_sim_birth_ns(backup.at[i].path) = backup.at[i].birth_ns;
}

/* NULL: there is none. The caller frees it. */
static char *any_file(void) {
    static const char *const kinds[] = {"/log/", "/log/", "/checkpoint.", "/idx/", "/sim/"};
    const char *kind = kinds[pick(sizeof kinds / sizeof kinds[0])], *chosen = NULL, *path;
    unsigned count = 0;
    for (size_t i = 0; (path = disk_sim_name(i)) != NULL; i++)
        if (slice_starts_with(slice_of_text(path), LIT("/sim/")) && strstr(path, kind) &&
            !strstr(path, "spare") && pick(++count) == 0)
            chosen = path;
    return chosen ? slice_to_text(slice_of_text(chosen)) : NULL;
}

/* Segments end in zeros. */
static uint64_t written_bytes(const char *path) {
    uint64_t len;
    const char *bytes = disk_sim_bytes(path, &len);
    while (len && bytes[len - 1] == 0)
        len--;
    return len;
}

void file_rot(const char *path) {
    uint64_t at = pick_wide(written_bytes(path) + 1), len = pick(2) ? 1 : SECTOR_BYTES;
    seed_tell("%s rots at %" PRIu64 ", %" PRIu64 " bytes\n", path, at, len);
    while (len--)
        (void)disk_sim_flip(path, at++, pick(DISK_SIM_FLIPS));
}

void file_cut(const char *path) {
    uint64_t len = pick_wide(written_bytes(path) + 1), size;
    char *bytes = mem_copy(disk_sim_bytes(path, &size), len);
    seed_tell("%s is cut to %" PRIu64 " bytes\n", path, len);
    disk_sim_put(path, bytes, len);
    mem_free(bytes);
}

void file_lose(const char *path) {
    seed_tell("%s is gone\n", path);
    if (disk_remove(path) != OK)
        seed_fail("%s is not removed", path);
}

static void zero(const char *path) {
    uint64_t at = pick_wide(written_bytes(path) / SECTOR_BYTES + 1) * SECTOR_BYTES, size;
    uint64_t len = (uint64_t)SECTOR_BYTES << pick(6);
    const char *stored = disk_sim_bytes(path, &size);
    char *bytes = mem_copy(stored, size);
    seed_tell("%s is zeroed at %" PRIu64 ", %" PRIu64 " bytes\n", path, at, len);
    if (at < size)
        memset(bytes + at, 0, len < size - at ? len : size - at);
    disk_sim_put(path, bytes, size);
    mem_free(bytes);
}

/* Its own older copy, or else that of any file. */
static void put_back(const char *path) {
    const SavedFile *file = backup.len ? &backup.at[pick((unsigned)backup.len)] : NULL;
    for (size_t i = 0; i < backup.len; i++)
        if (strcmp(backup.at[i].path, path) == 0)
            file = &backup.at[i];
    if (!file || !slice_starts_with(slice_of_text(file->path), LIT("/sim/")))
        return;
    seed_tell("%s is put back\n", file->path);
    disk_sim_put(file->path, file->bytes, file->len);
}

void file_harm_somehow(const char *path) {
    static FileHarm *const harms[] = {file_rot, file_cut, file_lose, zero, put_back};
    harms[pick(sizeof harms / sizeof harms[0])](path);
}

void files_damage(FileHarm *harm) {
    for (unsigned count = 1 + pick(pick(2) ? 1 : pick(3) ? 6 : 20); count > 0; count--) {
        char *path = any_file();
        if (path)
            harm(path);
        mem_free(path);
    }
}

void files_harm_all(FileHarm *harm) {
    VEC(char *) paths = {0};
    for (const char *path; (path = disk_sim_name(paths.len)) != NULL;)
        vec_push(&paths, slice_to_text(slice_of_text(path)));
    for (size_t i = 0; i < paths.len; i++) {
        if (!strstr(paths.at[i], "KEY"))
            harm(paths.at[i]);
        mem_free(paths.at[i]);
    }
    vec_done(&paths);
}
