#include "cluster_damage.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cluster_world.h"
#include "disk_sim.h"
#include "journal/journal_private.h"
#include "journal/scrubber.h"
#include "machine_sim.h"

/* Each kind of file is as likely. NULL: there is none. The caller frees it. */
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

static void rot(unsigned n, const char *path) {
    uint64_t at = pick_wide(written_bytes(path) + 1), len = pick(2) ? 1 : SECTOR_BYTES;
    seed_tell("%s of n%u rots at %" PRIu64 ", %" PRIu64 " bytes\n", path, n, at, len);
    while (len--)
        (void)disk_sim_flip(path, at++, pick(DISK_SIM_FLIPS));
}

/* A rotten last block looks like a torn write, and a running server may soon be alone with it. */
static void rot_unless_last(unsigned n, const char *path) {
    const char *segment = strstr(path, "/log/");
    if (!segment || log_position_of(strtoull(segment + strlen("/log/"), NULL, 10) + 1, 0) <=
                        world.servers[n].last_block_at)
        rot(n, path);
}

static void cut(unsigned n, const char *path) {
    uint64_t len = pick_wide(written_bytes(path) + 1), size;
    char *bytes = mem_copy(disk_sim_bytes(path, &size), len);
    seed_tell("%s of n%u is cut to %" PRIu64 " bytes\n", path, n, len);
    disk_sim_put(path, bytes, len);
    mem_free(bytes);
}

static void lose(unsigned n, const char *path) {
    seed_tell("%s of n%u is gone\n", path, n);
    if (disk_remove(path) != OK)
        seed_fail("%s is not removed", path);
}

static void harm_somehow(unsigned n, const char *path) {
    static void (*const harms[])(unsigned n, const char *path) = {rot, cut, lose};
    harms[pick(sizeof harms / sizeof harms[0])](n, path);
}

static void damage_some(unsigned n, void (*harm)(unsigned n, const char *path)) {
    machine_enter(n);
    world.has_damage = true;
    for (unsigned count = 1 + pick(2) * pick(6); count > 0; count--) {
        char *path = any_file();
        if (path)
            harm(n, path);
        mem_free(path);
    }
}

void damage_files(unsigned n) {
    damage_some(n, harm_somehow);
}

void damage_running(unsigned n) {
    damage_some(n, rot_unless_last);
    JournalStore *store = world.servers[n].store;
    store->is_started = true; /* a simulated store has no log thread, and so never is */
    (void)journal_scrub_now(store);
    store->is_started = false;
    world.servers[n].due = UINT32_MAX;
}
