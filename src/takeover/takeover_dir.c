#include "takeover/takeover_dir.h"

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/path_check.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "store/format/jump_file.h"
#include "store/format/path.h"
#include "store/format/restore_mark.h"
#include "store/tool/store_path.h"
#include "store/tool/store_scan.h"
#include "takeover/standalone.h"

static const char build_name[] = "takeover", whole_name[] = "takeover.whole",
                  mark_name[] = "TAKEOVER", begun_name[] = "TAKEOVER.begun";

/* Also if an error hides it: using it then fails, and store_access_check says why. */
static bool is_there(const char *dir, const char *name) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    return path_state(path) != PATH_ABSENT;
}

typedef VEC(char *) Names;

static void note(void *cookie, const char *name, bool is_dir) {
    Names *names = cookie;
    (void)is_dir;
    vec_push(names, slice_to_text(slice_of_text(name)));
}

/* Visits all names in dir. It lists them first, as visit may remove them. */
static Status each(const char *dir, Status (*visit)(const char *dir, const char *name)) {
    Names names = {0};
    Status status = disk_list(dir, note, &names);
    for (size_t i = 0; i < names.len; i++) {
        if (status == OK)
            status = visit(dir, names.at[i]);
        mem_free(names.at[i]);
    }
    vec_done(&names);
    return status;
}

static Status remove_tree(const char *dir, const char *name) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    if (disk_remove(path) == OK)
        return OK;
    Status status = each(path, remove_tree); /* a folder that is not empty */
    return status == OK ? disk_remove(path) : status;
}

/* ---- into place ---- */

static Status move_up(const char *dir, const char *name) {
    CLEANUP(path_free) char *from = path_join(dir, name);
    Buf to = {0};
    if (strcmp(name, "LOCK") ==
        0) /* the store's folder has its own LOCK, which a process may hold */
        return disk_remove(from);
    buf_printf(&to, "%s/../%s", dir, name);
    Status status = disk_rename(from, buf_text(&to));
    buf_done(&to);
    return status;
}

static Status install(const char *dir, const char *name) {
    CLEANUP(path_free) char *whole = path_join(dir, name);
    Status status = each(whole, move_up);
    if (status == OK)
        status = disk_sync_dir(dir);
    if (status == OK)
        status = disk_remove(whole);
    return status == OK ? disk_sync_dir(dir) : status;
}

static Status go_on(const char *dir) {
    CLEANUP(path_free) char *lock_path = path_join(dir, "LOCK");
    DiskFile *lock;
    Status status = disk_lock(lock_path, &lock);
    if (status != OK)
        return status;
    status = is_there(dir, whole_name) ? install(dir, whole_name) : OK;
    disk_unlock(lock);
    return status;
}

static Status read_mark(const char *dir, TakeoverFindings *findings) {
    enum { MARK_BYTES_MAX = 64 * 1024 };
    static const JsonField rows[] = {JSON_ROW(TakeoverFindings, was_cluster, "cluster", JSON_BOOL)};
    static const JsonSchema schema = JSON_SCHEMA("TakeoverMark", rows);
    CLEANUP(path_free) char *path = path_join(dir, mark_name);
    char *text;
    size_t len;
    Status status = disk_read_file(path, MARK_BYTES_MAX, &text, &len);
    if (status != OK)
        return status;
    Arena *arena = arena_new_small();
    if (json_read(slice_from(text, len), &schema, JSON_LOOSE, arena, findings, NULL) != OK)
        findings->was_cluster = false;
    arena_free(arena);
    mem_free(text);
    return OK;
}

static Status look(const char *dir, TakeoverFindings *out_findings) {
    Status status = is_there(dir, whole_name) ? go_on(dir) : OK;
    if (status != OK)
        return status;
    *out_findings =
        (TakeoverFindings){.has_import = is_there(dir, TAKEOVER_IMPORTED) &&
                                         !is_there(dir, TAKEOVER_IMPORTED "/streams"),
                           .is_import_partial = is_there(dir, TAKEOVER_IMPORTED "/PARTIAL"),
                           .is_begun = is_there(dir, begun_name),
                           .was_taken = is_there(dir, mark_name)};
    out_findings->has_store =
        is_there(dir, "SUPER.a") || is_there(dir, "SUPER.b") ||
        (is_there(dir, "log") &&
         !is_there(dir,
                   "log/streams")); /* log/streams: an account of nats-server is called "log" */
    return out_findings->was_taken ? read_mark(dir, out_findings) : OK;
}

/* A rename cannot leave a volume, not even for another mount of the same device. */
static Status make_beside(const char *dir, const char *beside) {
    CLEANUP(path_free) char *probe = path_join(dir, ".holdwater");
    CLEANUP(path_free) char *parent = path_join(beside, "..");
    NatsStore store;
    if (is_there(beside, ".") || nats_store_scan(dir, &store) != OK)
        return OK;
    bool is_of_nats = store.meta != NULL;
    for (size_t i = 0; i < store.streams.len; i++)
        is_of_nats |= store.streams.at[i].status == OK;
    nats_store_done(&store);
    if (!is_of_nats || disk_make_dirs(probe) != OK)
        return OK;
    if (disk_rename(probe, beside) != OK) {
        LOG_WARNING(
            "The store shares its directory with the files of nats-server:",
            "\"%s\" cannot be made on the same volume. Move the folders log, idx and bad out of "
            "\"%s\" before you go back to nats-server",
            beside, dir);
        return disk_remove(probe);
    }
    if (!is_there(dir, "takeover/streams") && !is_there(dir, "takeover/_js_"))
        (void)remove_tree(dir, build_name); /* an earlier release has left it */
    return disk_sync_dir(parent);
}

Status takeover_dir_find(const char *dir, char **out_dir, TakeoverFindings *out_findings) {
    CLEANUP(path_free) char *beside = store_path_beside(dir);
    Status status = look(dir, out_findings);
    if (status == OK && beside && !out_findings->has_store && !out_findings->has_import &&
        !store_path_may_have(dir)) {
        status = make_beside(dir, beside);
        if (status == OK && is_there(beside, ".")) {
            dir = beside;
            status = look(dir, out_findings);
        }
    }
    *out_dir = mem_copy(dir, strlen(dir));
    return status;
}

/* ---- making it ---- */

static Status write_mark(const Takeover *takeover, const char *dir, bool is_cluster) {
    CLEANUP(path_free) char *path = path_join(dir, mark_name);
    Buf text = {0};
    buf_append_char(&text, '{');
    json_add_text(&text, "from", slice_of_text(takeover->store.dir));
    json_add_time(&text, "time", clock_wall_ns());
    json_add_u64(&text, "streams", takeover->streams.len);
    json_add_true_if(&text, "cluster", is_cluster);
    buf_append_lit(&text, "}\n");
    Status status = disk_write_file(path, buf_slice(&text), 0640);
    buf_done(&text);
    return status;
}

/* A takeover writes all data a second time. */
static bool has_room(const Takeover *takeover, const char *dir, uint64_t *out_needed) {
    enum { SHARE_MORE = 16, LEAST = 64 * 1024 * 1024 };
    uint64_t available, total;
    *out_needed = takeover->store.bytes + takeover->store.bytes / SHARE_MORE + LEAST;
    return disk_free_bytes(dir, &available, &total) != OK || available >= *out_needed;
}

/* An account of nats-server has the name of one of our folders. */
static bool has_name_of_ours(const char *dir) {
    return is_there(dir, "log/streams") || is_there(dir, "idx/streams") ||
           is_there(dir, "bad/streams") || is_there(dir, "takeover/streams") ||
           is_there(dir, "takeover.whole/streams") || is_there(dir, TAKEOVER_IMPORTED "/streams");
}

static bool is_like(const Takeover *takeover, const char *dir) {
    NatsStore other;
    if (nats_store_scan(dir, &other) != OK)
        return false;
    bool is_same = other.streams.len == takeover->streams.len;
    for (size_t i = 0; is_same && i < other.streams.len; i++) {
        const NatsStreamDir *a = &other.streams.at[i], *b = &takeover->store.streams.at[i];
        is_same = a->bytes == b->bytes && slice_equal(a->name, b->name);
    }
    nats_store_done(&other);
    return is_same;
}

/* The old store has changed during the takeover, so nats-server still runs. */
static bool has_changed(const Takeover *takeover) {
    return !is_like(takeover, takeover->store.dir);
}

static Status run_into(Takeover *takeover, const char *dir) {
    const JetStreamOptions *given = takeover->options;
    JetStreamOptions options = *given;
    options.journal.log.dir = dir;
    takeover->options = &options;
    Status status = takeover_run(takeover);
    takeover->options = given;
    return status == OK && has_changed(takeover) ? ERR_AGAIN : status;
}

static Status build(Takeover *takeover, const char *dir) {
    CLEANUP(path_free) char *path = path_join(dir, build_name), *whole = path_join(dir, whole_name);
    if (is_there(dir, build_name) && remove_tree(dir, build_name) != OK)
        return ERR_IO;
    Status status = run_into(takeover, path);
    if (status == OK && !takeover->is_partial && !takeover_is_whole(takeover))
        status = ERR_CORRUPT;
    if (status == OK)
        status = write_mark(takeover, path, false);
    if (status == OK)
        status = disk_sync_dir(path);
    if (status == OK)
        status = disk_rename(path, whole);
    if (status != OK) {
        (void)remove_tree(dir, build_name);
        return status;
    }
    status = disk_sync_dir(dir);
    return status == OK ? install(dir, whole_name) : status;
}

/* The store that is there has a lock of its own. */
static Status add(Takeover *takeover, const char *dir) {
    Status status = run_into(takeover, dir);
    CLEANUP(path_free) char *beside = store_path_beside(takeover->store.dir);
    bool is_beside = strcmp(dir, takeover->store.dir) == 0 || (beside && strcmp(dir, beside) == 0);
    return status == OK && is_beside && takeover_is_whole(takeover)
               ? write_mark(takeover, dir, false)
               : status;
}

Status takeover_dir_run(Takeover *takeover, const char *dir, uint64_t *out_needed) {
    CLEANUP(path_free) char *lock_path = path_join(dir, "LOCK");
    DiskFile *lock;
    TakeoverFindings found;
    *out_needed = 0;
    if (has_name_of_ours(dir))
        return ERR_EXISTS;
    Status status = disk_make_dirs(dir);
    if (status == OK)
        status = look(dir, &found);
    if (status == OK && !has_room(takeover, dir, out_needed))
        status = ERR_FULL;
    if (status == OK && found.has_store)
        return add(takeover, dir);
    if (status == OK)
        status = disk_lock(lock_path, &lock);
    if (status != OK)
        return status;
    status = build(takeover, dir);
    CLEANUP(path_free) char *imported = path_join(dir, TAKEOVER_IMPORTED);
    if (status == OK && strcmp(imported, takeover->store.dir) == 0 && takeover_is_whole(takeover))
        (void)remove_tree(dir, TAKEOVER_IMPORTED);
    disk_unlock(lock);
    return status;
}

/* ---- a member of a cluster ---- */

static Status check_member(const Takeover *takeover, const char *dir, uint64_t *out_needed) {
    *out_needed = 0;
    if (has_name_of_ours(dir))
        return ERR_EXISTS;
    if (!takeover->is_partial && !takeover_is_whole(takeover))
        return ERR_CORRUPT;
    Status status = disk_make_dirs(dir);
    if (status == OK && !is_there(dir, begun_name) && !has_room(takeover, dir, out_needed))
        return ERR_FULL;
    return status == OK && has_changed(takeover) ? ERR_AGAIN : status;
}

typedef struct TreeCopy {
    const char *from, *to;
    unsigned depth; /* that is left: links may form a cycle */
    bool is_partial;
    Status status;
} TreeCopy;

static Status copy_tree(TreeCopy copy);

static void copy_entry(void *cookie, const char *name, bool is_dir) {
    TreeCopy *copy = cookie;
    CLEANUP(path_free) char *from = path_join(copy->from, name);
    CLEANUP(path_free) char *to = path_join(copy->to, name);
    CLEANUP(path_free) char *temporary = path_join(copy->to, "copy.tmp");
    if (copy->status == OK && !is_dir)
        copy->status = store_scan_copy_file(from, to, temporary, &(uint64_t){0});
    else if (copy->status == OK && copy->depth)
        copy->status = copy_tree((TreeCopy){from, to, copy->depth - 1, copy->is_partial});
    if (copy->status == ERR_NOT_FOUND && copy->is_partial)
        copy->status = OK;
}

static Status copy_tree(TreeCopy copy) {
    Status status = disk_make_dirs(copy.to);
    if (status == OK)
        status = disk_list(copy.from, copy_entry, &copy);
    if (status == OK)
        status = copy.status;
    return status == OK ? disk_sync_dir(copy.to) : status;
}

/* path: of a stream or of the meta group. */
static Status copy_folder(const Takeover *takeover, const char *path, const char *to_dir) {
    enum { DEPTH = 2 }; /* obs/<consumer> */
    CLEANUP(path_free) char *to = path_join(to_dir, path + strlen(takeover->store.dir) + 1);
    return copy_tree((TreeCopy){path, to, DEPTH, takeover->is_partial});
}

static Status copy_member(const Takeover *takeover, const char *dir) {
    CLEANUP(path_free) char *path = path_join(dir, build_name);
    CLEANUP(path_free) char *imported = path_join(dir, TAKEOVER_IMPORTED);
    Status status = is_there(dir, build_name) ? remove_tree(dir, build_name) : OK;
    if (status == OK)
        status = copy_folder(takeover, takeover->store.meta, path);
    for (size_t i = 0; i < takeover->streams.len && status == OK; i++)
        if (takeover->streams.at[i].refusal.len == 0)
            status = copy_folder(takeover, takeover->streams.at[i].dir->path, path);
    if (status == OK && takeover->is_partial) {
        CLEANUP(path_free) char *partial = path_join(path, "PARTIAL");
        status = disk_make_dirs(partial);
    }
    if (status == OK && has_changed(takeover))
        status = ERR_AGAIN;
    if (status == OK)
        status = disk_rename(path, imported);
    if (status != OK)
        (void)remove_tree(dir, build_name);
    return status == OK ? disk_sync_dir(dir) : status;
}

Status takeover_dir_import(const Takeover *takeover, const char *dir, uint64_t *out_needed) {
    CLEANUP(path_free) char *lock_path = path_join(dir, "LOCK");
    DiskFile *lock;
    Status status = check_member(takeover, dir, out_needed);
    if (status == OK)
        status = disk_lock(lock_path, &lock);
    if (status != OK)
        return status;
    status = copy_member(takeover, dir);
    disk_unlock(lock);
    return status;
}

bool takeover_dir_has_copy(const Takeover *takeover, const char *dir) {
    CLEANUP(path_free) char *imported = path_join(dir, TAKEOVER_IMPORTED);
    return is_like(takeover, imported);
}

Status takeover_dir_begin_cluster(const Takeover *takeover, const char *dir, uint64_t *out_needed) {
    CLEANUP(path_free) char *path = path_join(dir, begun_name);
    Status status = check_member(takeover, dir, out_needed);
    if (status == OK)
        status = disk_write_file(path, LIT("\n"), 0640);
    return status == OK ? disk_sync_dir(dir) : status;
}

Status takeover_dir_end_cluster(const Takeover *takeover, const char *dir, bool keeps_import) {
    Status status = write_mark(takeover, dir, true);
    if (status == OK)
        status = disk_sync_dir(dir);
    if (status != OK)
        return status;
    (void)remove_tree(dir, begun_name);
    if (!keeps_import)
        (void)remove_tree(dir, TAKEOVER_IMPORTED);
    return OK;
}

/* ---- a member of one of our clusters ---- */

static const char member_name[] = "member";

static Status move_down(const char *dir, const char *name) {
    CLEANUP(path_free) char *from = path_join(dir, name);
    CLEANUP(path_free) char *member = path_join(dir, member_name);
    CLEANUP(path_free) char *to = path_join(member, name);
    const bool stays = strcmp(name, member_name) == 0 || strcmp(name, "RESTORING") == 0 ||
                       strcmp(name, "lost+found") == 0;
    return stays ? OK : disk_rename(from, to);
}

Status takeover_dir_make_standalone(Takeover *takeover) {
    const JetStreamOptions *given = takeover->options;
    const char *dir = given->journal.log.dir;
    CLEANUP(path_free) char *member = path_join(dir, member_name);
    CLEANUP(path_free) char *path = path_join(dir, build_name);
    JetStreamOptions options = *given;
    int64_t restored_ns = 0;
    Status status = restore_mark_set(dir);
    if (status == OK)
        status = jump_file_read(dir, &restored_ns);
    if (status == OK)
        status = disk_make_dirs(member);
    if (status == OK)
        status = each(dir, move_down);
    options.journal.log.dir = path;
    takeover->options = &options;
    if (status == OK)
        status = standalone_copy(takeover, member);
    takeover->options = given;
    if (status == OK)
        status = remove_tree(dir, member_name);
    if (status == OK)
        status = install(dir, build_name);
    if (status == OK)
        status = jump_file_write(dir, restored_ns);
    return status == OK ? restore_mark_clear(dir) : status;
}
