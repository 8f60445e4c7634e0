#include "catalog/health/archive_watch.h"

#include "base/mem.h"
#include "catalog/meta/catalog_cluster.h"
#include "io/disk.h"
#include "io/offload.h"

/* Further archives are only counted. */
enum { NAMES_MAX = 3 };

typedef struct Listing {
    size_t count;
    Buf names;
    Status status;
} Listing;

struct ArchiveWatch {
    OffloadJob job;
    JetStream *js;
    Buf dir;
    Listing shown, next; /* the job owns next */
    bool is_listing;
};

static void on_name(void *cookie, const char *name, bool is_dir) {
    Listing *listing = cookie;

    if (is_dir && slice_starts_with(slice_of_text(name), LIT("stream-")) &&
        listing->count++ < NAMES_MAX)
        buf_printf(&listing->names, "%s%s", listing->names.len ? ", " : "", name);
}

static void list(OffloadJob *job) {
    ArchiveWatch *watch = CONTAINER_OF(job, ArchiveWatch, job);
    watch->next.status = disk_list(watch->dir.ptr, on_name, &watch->next);
}

static void on_listed(Worker *here, OffloadJob *job) {
    ArchiveWatch *watch = CONTAINER_OF(job, ArchiveWatch, job);

    if (watch->next.status == OK || watch->next.status == ERR_NOT_FOUND) {
        buf_done(&watch->shown.names);
        watch->shown = watch->next;
    } else { /* the next tick tries again */
        buf_done(&watch->next.names);
        atomic_count_set(&watch->js->has_new_archive, true);
    }
    watch->next = (Listing){0};
    watch->is_listing = false;
}

ArchiveWatch *archive_watch_new(JetStream *js) {
    ArchiveWatch *watch = mem_zalloc(sizeof *watch);

    watch->js = js;
    buf_printf(&watch->dir, "%s/bad", log_dir(journal_log(js->journal)));
    (void)buf_text(&watch->dir);
    list(&watch->job);
    on_listed(js->home, &watch->job);
    return watch;
}

void archive_watch_free(ArchiveWatch *watch) {
    buf_done(&watch->dir);
    buf_done(&watch->shown.names);
    buf_done(&watch->next.names);
    mem_free(watch);
}

void archive_watch_tick(ArchiveWatch *watch) {
    if (watch->is_listing ||
        (!atomic_count_swap(&watch->js->has_new_archive, false) && watch->shown.count == 0))
        return;
    watch->is_listing = true;
    watch->job = (OffloadJob){.run = list, .done = on_listed, .home = watch->js->home};
    offload_submit(journal_offload(watch->js->journal), &watch->job);
}

bool archive_watch_write_archives(const Catalog *catalog, Buf *out) {
    const ArchiveWatch *watch = catalog->cluster ? catalog->cluster->archives : NULL;

    if (!watch || watch->shown.count == 0)
        return false;
    buf_printf(out, "%sarchived replicas in %s may have writes that their streams lack: %.*s",
               out->len ? "; " : "", watch->dir.ptr, SLICE_ARG(buf_slice(&watch->shown.names)));
    if (watch->shown.count > NAMES_MAX)
        buf_printf(out, " and %zu more", watch->shown.count - NAMES_MAX);
    return true;
}

void archive_watch_write_warning(const Catalog *catalog, Buf *out) {
    if (archive_watch_write_archives(catalog, out))
        buf_append_lit(out, ". " ARCHIVES_REMEDY);
}
