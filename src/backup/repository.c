#include "backup/repository.h"

#include <ctype.h>
#include <inttypes.h>

#include "base/hash.h"
#include "base/sort.h"
#include "proto/lz4_block.h"

void repository_write_folder(Buf *out, Slice server) {
    const Slice name = server.len ? server : LIT("server");
    for (size_t i = 0; i < name.len; i++) {
        const unsigned char c = (unsigned char)name.ptr[i];
        if (isalnum(c) || c == '-' || c == '_' || (c == '.' && i > 0))
            buf_append_char(out, (char)c);
        else
            buf_printf(out, "%%%02X", c);
    }
}

void repository_init(Repository *repository, Target *target, Slice folder) {
    *repository = (Repository){.target = target, .folder = slice_to_text(folder)};
}

void repository_done(Repository *repository) {
    mem_free(repository->folder);
    vec_done(&repository->backups);
    vec_done(&repository->unknown);
    vec_done(&repository->marks);
    vec_done(&repository->schedules);
    buf_done(&repository->path);
}

const char *repository_path(Repository *repository, const char *name) {
    buf_clear(&repository->path);
    buf_printf(&repository->path, "%s/%s", repository->folder, name);
    return buf_text(&repository->path);
}

const char *repository_manifest_path(Repository *repository, const BackupName *name) {
    (void)repository_path(repository, "manifests/");
    backup_name_write(&repository->path, name);
    return buf_text(&repository->path);
}

const char *repository_mark_path(Repository *repository, const HistoryMark *mark) {
    (void)repository_path(repository, "manifests/");
    history_mark_write(&repository->path, mark);
    return buf_text(&repository->path);
}

const char *repository_schedule_path(Repository *repository, const ScheduleMark *mark) {
    (void)repository_path(repository, "");
    schedule_mark_write(&repository->path, mark);
    return buf_text(&repository->path);
}

const char *repository_chunk_path(Repository *repository, Series series, Slice chunk_name) {
    (void)repository_path(repository, "chunks/");
    series_write(&repository->path, series);
    buf_printf(&repository->path, "/%.*s", SLICE_ARG(chunk_name));
    return buf_text(&repository->path);
}

/* The file is the one that was read last. */
static Status refuse_file(Repository *repository, Status status) {
    return target_fail(repository->target, status, "%s/%s is %s", target_name(repository->target),
                       buf_text(&repository->path),
                       status == ERR_VERSION ? "of a later release" : "corrupt");
}

/* ---- manifests ---- */

static void on_manifest(void *cookie, const TargetEntry *entry) {
    Repository *repository = cookie;
    BackupName name;
    HistoryMark mark;
    if (entry->is_folder || slice_ends_with(entry->name, LIT(".tmp")))
        return;
    repository->has_archived |= entry->is_archived && backup_name_parse(entry->name, &name);
    if (backup_name_parse(entry->name, &name))
        vec_push(&repository->backups, name);
    else if (history_mark_parse(entry->name, &mark))
        vec_push(&repository->marks, mark);
    else if (series_parse(slice_first(entry->name, slice_find(entry->name, '_')), &name.series))
        vec_push(&repository->unknown, name.series);
}

static int compare_backups(const void *left, const void *right) {
    const BackupName *a = left, *b = right;
    return a->number != b->number ? compare_u64(&a->number, &b->number)
                                  : compare_u64(&a->time_ns, &b->time_ns);
}

Status repository_list(Repository *repository) {
    vec_clear(&repository->backups);
    vec_clear(&repository->unknown);
    vec_clear(&repository->marks);
    Status status = target_list(repository->target, repository_path(repository, "manifests/"),
                                on_manifest, repository);
    backup_names_sort(&repository->backups);
    repository_assign_histories(repository);
    return status;
}

static void on_further_manifest(void *cookie, const TargetEntry *entry) {
    BackupNames *backups = cookie;
    BackupName name;

    if (entry->is_folder || !backup_name_parse(entry->name, &name) ||
        backup_names_have(backups, &name))
        return;
    vec_push(backups, name);
    backup_names_sort(backups);
}

Status repository_list_more(Repository *repository, Series series, uint64_t number) {
    (void)repository_path(repository, "manifests/");
    series_write(&repository->path, series);
    buf_printf(&repository->path, "_%" PRIu64 "_", number);
    const Status status = target_list(repository->target, buf_text(&repository->path),
                                      on_further_manifest, &repository->backups);
    repository_assign_histories(repository);
    return status;
}

const BackupName *repository_newest(const Repository *repository, Series series) {
    for (size_t i = repository->backups.len; i-- > 0;)
        if (series_equal(repository->backups.at[i].series, series))
            return &repository->backups.at[i];
    return NULL;
}

const BackupName *repository_newest_owned(const Repository *repository, uint64_t owner) {
    for (size_t i = repository->backups.len; i-- > 0;)
        if (repository->backups.at[i].owner == owner)
            return &repository->backups.at[i];
    return NULL;
}

History repository_history_at(const Repository *repository, Series series, uint64_t number) {
    History history = {0};
    for (size_t i = 0; i < repository->marks.len; i++) {
        const HistoryMark *mark = &repository->marks.at[i];
        if (series_equal(mark->series, series) && mark->number <= number &&
            mark->history.id > history.id)
            history = mark->history;
    }
    return history;
}

/* The first backup that was given with these two numbers. */
static const BackupName *first_with(Map64 *seen, uint64_t a, uint64_t b, BackupName *backup) {
    const uint64_t pair[] = {a, b}, key = hash_checksum(pair, sizeof pair);
    if (!map64_get(seen, key))
        map64_put(seen, key, backup);
    return map64_get(seen, key);
}

void repository_assign_histories(Repository *repository) {
    Map64 of_store = {0}, of_series = {0};
    for (size_t i = repository->backups.len; i-- > 0;) {
        BackupName *backup = &repository->backups.at[i];
        const Series series = backup->series;
        backup->history = repository_history_at(repository, series, backup->number);
        backup->root = first_with(&of_store, series.store, backup->history.id, backup)->origin;
        backup->owner =
            backup_history_key(first_with(&of_series, series.store, series.copy, backup));
    }
    map64_done(&of_store);
    map64_done(&of_series);
}

void backup_names_sort(BackupNames *names) {
    sort_vec(names, compare_backups);
}

bool backup_names_have(const BackupNames *sorted, const BackupName *name) {
    return sorted->len && bsearch(name, sorted->at, sorted->len, sizeof *name, compare_backups);
}

bool series_list_has(const SeriesList *list, Series series) {
    for (size_t i = 0; i < list->len; i++)
        if (series_equal(list->at[i], series))
            return true;
    return false;
}

void series_list_add(SeriesList *list, Series series) {
    if (!series_list_has(list, series))
        vec_push(list, series);
}

static Status read_manifest(Repository *repository, const BackupName *name,
                            Manifest *out_manifest) {
    Buf text = {0};
    Status status = target_get(repository->target, repository_manifest_path(repository, name),
                               MANIFEST_BYTES_MAX, &text);
    if (status == OK) {
        status = manifest_parse(buf_slice(&text), out_manifest);
        if (status == OK && compare_backups(name, &out_manifest->name) != 0) {
            manifest_done(out_manifest);
            status = ERR_CORRUPT;
        }
        if (status == OK)
            out_manifest->name.history = name->history;
        else
            (void)refuse_file(repository, status);
    }
    buf_done(&text);
    return status;
}

Status repository_read_manifest(Repository *repository, const BackupName *name,
                                Manifest *out_manifest) {
    const Status status = read_manifest(repository, name, out_manifest);
    return status == ERR_CORRUPT ? read_manifest(repository, name, out_manifest) : status;
}

/* ---- schedules ---- */

static void on_schedule(void *cookie, const TargetEntry *entry) {
    Repository *repository = cookie;
    ScheduleMark mark;
    if (!entry->is_folder && schedule_mark_parse(entry->name, &mark))
        vec_push(&repository->schedules, mark);
}

Status repository_list_schedules(Repository *repository) {
    vec_clear(&repository->schedules);
    return target_list(repository->target, repository_path(repository, ""), on_schedule,
                       repository);
}

/* A backup that failed may have left a mark with the same number. The next backup settles it. */
int64_t repository_interval_at(const Repository *repository, Series series, uint64_t number) {
    ScheduleMark found = {0};
    for (size_t i = 0; i < repository->schedules.len; i++) {
        const ScheduleMark *mark = &repository->schedules.at[i];
        if (series_equal(mark->series, series) && mark->number <= number &&
            (mark->number == found.number ? mark->every_ns > found.every_ns
                                          : mark->number > found.number))
            found = *mark;
    }
    return found.every_ns;
}

/* ---- all servers ---- */

static void on_part(void *is_repository, const TargetEntry *entry) {
    *(bool *)is_repository |=
        slice_equal(entry->name, entry->is_folder ? LIT("manifests") : LIT("INDEX"));
}

Status repository_is_at(Target *target, const char *folder, bool *out_is) {
    *out_is = false;
    return target_list(target, folder, on_part, out_is);
}

static void on_server(void *cookie, const TargetEntry *entry) {
    Repositories *all = cookie;
    Repository repository;
    if (!entry->is_folder || entry->name.ptr[0] == '.' ||
        slice_equal(entry->name, LIT("lost+found")))
        return;
    repository_init(&repository, NULL, entry->name);
    vec_push(all, repository);
}

static int compare_folders(const void *a, const void *b) {
    return strcmp(((const Repository *)a)->folder, ((const Repository *)b)->folder);
}

static bool has_several_histories(const BackupNames *backups) {
    for (size_t i = 1; i < backups->len; i++)
        if (backups->at[i].owner != backups->at[0].owner)
            return true;
    return false;
}

static Status read_locations(Repository *repository) {
    for (size_t i = 0; i < repository->backups.len; i++) {
        BackupName *backup = &repository->backups.at[i];
        Manifest manifest;
        if (backup != repository_newest_owned(repository, backup->owner))
            continue;
        const Status status = repository_read_manifest(repository, backup, &manifest);
        if (status == OK) {
            backup->location = manifest.name.location;
            manifest_done(&manifest);
        } else if (repository_is_damage(status) || status == ERR_VERSION) {
            backup->location = backup->owner; /* equals that of no other history */
        } else {
            return status;
        }
    }
    return OK;
}

Status repositories_list(Target *target, Repositories *out) {
    Status status = target_list(target, "", on_server, out);
    sort_vec(out, compare_folders);
    for (size_t i = out->len; status == OK && i-- > 0;) {
        bool is_repository;
        out->at[i].target = target;
        status = repository_is_at(target, repository_path(&out->at[i], ""), &is_repository);
        if (status == OK && is_repository) {
            status = repository_list(&out->at[i]);
            if (status == OK)
                status = repository_list_schedules(&out->at[i]);
            if (status == OK && has_several_histories(&out->at[i].backups))
                status = read_locations(&out->at[i]);
        } else {
            repository_done(&out->at[i]);
            vec_remove_ordered(out, i);
        }
    }
    return status;
}

void repositories_done(Repositories *all) {
    for (size_t i = 0; i < all->len; i++)
        repository_done(&all->at[i]);
    vec_done(all);
}

/* ---- chunks ---- */

/* Leaves no bytes if they are no such block. */
static void unpack(Buf *bytes, size_t plain_len) {
    Buf plain = {0};
    if (lz4_block_read(buf_slice(bytes), buf_reserve(&plain, plain_len), plain_len))
        plain.len = plain_len;
    buf_done(bytes);
    *bytes = plain;
}

/* A repair with another release of LZ4 may have changed the file's size. */
static Status read_chunk(Repository *repository, Series series, const char *path,
                         const Chunk *chunk, Buf *out) {
    (void)repository_chunk_path(repository, series, LIT(""));
    chunk_name_write(&repository->path, path, chunk);
    Status status = target_get(repository->target, buf_text(&repository->path), chunk->bytes, out);
    if (status == OK && chunk->packed_bytes && out->len < chunk->bytes)
        unpack(out, chunk->bytes);
    if (status == OK &&
        (out->len != chunk->bytes || hash_checksum(out->ptr, out->len) != chunk->checksum))
        return refuse_file(repository, ERR_CORRUPT);
    return status;
}

Status repository_read_chunk(Repository *repository, Series series, const char *path,
                             const Chunk *chunk, Buf *out) {
    const Status status = read_chunk(repository, series, path, chunk, out);
    return status == ERR_CORRUPT ? read_chunk(repository, series, path, chunk, out) : status;
}

typedef struct SizedName {
    uint64_t bytes;
    char name[];
} SizedName;

void chunk_set_add(ChunkSet *set, Slice name, uint64_t bytes) {
    SizedName *entry = mem_alloc(sizeof *entry + name.len);
    entry->bytes = bytes;
    memcpy(entry->name, name.ptr, name.len);
    mem_free(map_put(set, slice_from(entry->name, name.len), entry));
}

bool chunk_set_has(const ChunkSet *set, const char *path, const Chunk *chunk) {
    Buf name = {0};
    chunk_name_write(&name, path, chunk);
    const SizedName *entry = map_get(set, buf_slice(&name));
    buf_done(&name);
    return entry && entry->bytes == chunk_stored_bytes(chunk);
}

uint64_t chunk_set_bytes(const ChunkSet *set) {
    uint64_t sum = 0;
    Slice name;
    void *entry;
    for (size_t at = 0; map_next(set, &at, &name, &entry);)
        sum += ((const SizedName *)entry)->bytes;
    return sum;
}

uint64_t chunk_set_bytes_of(const ChunkSet *set, Slice name) {
    return ((const SizedName *)map_get(set, name))->bytes;
}

typedef struct ChunkListing {
    Repository *repository;
    ChunkSet *set;
} ChunkListing;

static void on_chunk(void *cookie, const TargetEntry *entry) {
    const ChunkListing *listing = cookie;
    listing->repository->has_archived |= entry->is_archived;
    if (!entry->is_folder)
        chunk_set_add(listing->set, entry->name, entry->is_archived ? 0 : entry->bytes);
}

Status repository_list_chunks(Repository *repository, Series series, ChunkSet *set) {
    return target_list(repository->target, repository_chunk_path(repository, series, LIT("")),
                       on_chunk, &(ChunkListing){repository, set});
}

static void on_series(void *cookie, const TargetEntry *entry) {
    SeriesList *list = cookie;
    Series series;
    if (entry->is_folder && series_parse(entry->name, &series))
        series_list_add(list, series);
}

Status repository_list_series(Repository *repository, SeriesList *out) {
    return target_list(repository->target, repository_path(repository, "chunks/"), on_series, out);
}

/* disk_write_file calls them "<name>.<pid>.tmp". */
static void on_unfinished(void *set, const TargetEntry *entry) {
    char path[MANIFEST_PATH_BYTES];
    if (entry->is_folder || !slice_ends_with(entry->name, LIT(".tmp")))
        return;
    const char *dot = memrchr(entry->name.ptr, '.', entry->name.len - strlen(".tmp"));
    const Slice name = slice_first(entry->name, dot ? (size_t)(dot - entry->name.ptr) : 0);
    if (slice_ends_with(name, LIT("INDEX")) || backup_name_parse(name, &(BackupName){0}) ||
        chunk_name_parse(name, path, &(Chunk){0}))
        chunk_set_add(set, entry->name, entry->bytes);
}

static Status remove_unfinished_in(Target *target, const char *folder, Slice prefix) {
    ChunkSet names = {0};
    Slice name;
    void *unused;
    Status status = target_list(target, folder, on_unfinished, &names);
    for (size_t at = 0; status == OK && map_next(&names, &at, &name, &unused);) {
        Buf path = {0};
        if (!slice_starts_with(name, prefix))
            continue;
        buf_printf(&path, "%s%.*s", folder, SLICE_ARG(name));
        status = target_remove(target, buf_text(&path));
        buf_done(&path);
    }
    map_done_with_values(&names);
    return status;
}

Status repository_remove_unfinished(Repository *repository, Series series) {
    Target *target = repository->target;
    if (target_is_s3(slice_of_text(target_name(target))))
        return OK;
    Buf own = {0};
    series_write(&own, series);
    Status status =
        remove_unfinished_in(target, repository_chunk_path(repository, series, LIT("")), LIT(""));
    if (status == OK)
        status = remove_unfinished_in(target, repository_path(repository, "manifests/"),
                                      buf_slice(&own));
    if (status == OK)
        status = remove_unfinished_in(target, repository_path(repository, ""), buf_slice(&own));
    buf_done(&own);
    return status;
}
