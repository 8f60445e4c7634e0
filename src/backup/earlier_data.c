#include "backup/earlier_data.h"

#include <inttypes.h>

#include "base/bytes.h"
#include "proto/timefmt.h"
#include "store/format/super.h"

#define UNKNOWN "the backups may have it, and cannot be checked: %s"

const BackupName *earlier_data_find(const BackupNames *all, uint64_t origin) {
    const BackupName *found = NULL;

    for (size_t i = 0; i < all->len; i++) {
        if (!backup_has_data(&all->at[i]))
            continue;
        if (all->at[i].root == origin)
            break;
        found = &all->at[i];
    }
    return found;
}

void earlier_data_write(Buf *out, const BackupName *earlier) {
    buf_append_lit(out, "this server began without the data in its backups up to ");
    time_write(out, earlier->time_ns);
    buf_printf(
        out,
        ", which are kept. To get that data back, stop all servers, move their stores away and run "
        "`holdwater restore`. To go on without it, set backup { to } to a new folder or prefix, or "
        "delete it with `holdwater backup --remove-history %016" PRIx64 "`",
        earlier->owner);
}

static Status read_store_id(const char *dir, uint64_t *out_id) {
    Super super;
    const Status status = super_read(dir, &super, &(bool){0});

    if (status == OK)
        *out_id = bytes_get_u64(super.store_id);
    return status;
}

/* A plain backup does not tell its cluster without the key. So it counts only while there are no
 * streams: otherwise this may be a member with a new disk. */
static void search_plain(const BackupJob *job, const char *target, uint64_t store, Buf *out_why) {
    uint64_t other = store;
    const Status status = job->identity->has_streams ? OK : read_store_id(target, &other);

    if (status != OK && status != ERR_NOT_FOUND)
        buf_printf(out_why, UNKNOWN, status_text(status));
    else if (other != store)
        buf_printf(out_why,
                   "this server began without the data in %s. Restore that, or move it away",
                   target);
}

/* True: it has written to out_why. */
static bool search_repository(Target *target, Slice folder, uint64_t origin, uint64_t store,
                              Buf *out_why) {
    Repository repository;

    repository_init(&repository, target, folder);
    const Status status = repository_list(&repository);
    const BackupName *earlier =
        status == OK ? earlier_data_find(&repository.backups, origin) : NULL;
    /* A single server that has just become a cluster still has its store. */
    const bool is_lost = earlier && earlier->series.store != store;
    if (status != OK)
        buf_printf(out_why, UNKNOWN, target_error(target));
    else if (is_lost)
        earlier_data_write(out_why, earlier);
    repository_done(&repository);
    return status != OK || is_lost;
}

static void search_target(const BackupJob *job, uint64_t store, Buf *out_why) {
    const uint64_t origin = job->identity->cluster_id ? job->identity->cluster_id : store;
    Buf folders = {0}, error = {0};
    Target *target = NULL;

    if (target_open(&job->target, job->is_stopped, &error, &target) != OK)
        buf_printf(out_why, UNKNOWN, buf_text(&error));
    else if (job->identity->members.len)
        buf_append(&folders, job->identity->members);
    else
        repository_write_folder(&folders, job->server);
    for (Slice rest = buf_slice(&folders), folder; rest.len && slice_cut(&rest, ' ', &folder);)
        if (search_repository(target, folder, origin, store, out_why))
            break;
    target_close(target);
    buf_done(&folders);
    buf_done(&error);
}

void earlier_data_search(const BackupJob *job, const char *plain_target, Buf *out_why) {
    History filed = {0};
    uint64_t store = 0;

    /* With a restore or a rescue, the operator has chosen the data. */
    if (job->identity->history.id || (history_file_read(job->dir, &filed) == OK && filed.id))
        return;
    if (read_store_id(job->dir, &store) != OK)
        buf_printf(out_why, UNKNOWN, "the store's file SUPER is not readable");
    else if (job->target.to.len)
        search_target(job, store, out_why);
    else
        search_plain(job, plain_target, store, out_why);
}
