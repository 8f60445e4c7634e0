#include "jetstream/takeover/takeover_dir.h"

#include "base/mem.h"
#include "io/clock.h"
#include "proto/json_members.h"
#include "store/format/path.h"

static const char build_name[] = "takeover", whole_name[] = "takeover.whole",
                  mark_name[] = "TAKEOVER";

static bool is_there(const char *dir, const char *name) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    uint64_t available, total;
    return disk_free_bytes(path, &available, &total) == OK;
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

/* dir: takeover.whole. */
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

static Status install(const char *dir) {
    CLEANUP(path_free) char *whole = path_join(dir, whole_name);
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
    status = is_there(dir, whole_name) ? install(dir) : OK;
    disk_unlock(lock);
    return status;
}

Status takeover_dir_look(const char *dir, bool *out_is_there, bool *out_was_taken) {
    Status status = is_there(dir, whole_name) ? go_on(dir) : OK;
    if (status != OK)
        return status;
    *out_is_there =
        is_there(dir, "SUPER.a") || is_there(dir, "SUPER.b") ||
        (is_there(dir, "log") &&
         !is_there(dir,
                   "log/streams")); /* log/streams: an account of nats-server is called "log" */
    *out_was_taken = is_there(dir, mark_name);
    return OK;
}

/* ---- making it ---- */

static Status write_mark(const Takeover *takeover, const char *dir) {
    CLEANUP(path_free) char *path = path_join(dir, mark_name);
    Buf text = {0};
    buf_append_char(&text, '{');
    json_add_text(&text, "from", slice_of_text(takeover->store.dir));
    json_add_time(&text, "time", clock_wall_ns());
    json_add_u64(&text, "streams", takeover->streams.len);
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
           is_there(dir, "takeover.whole/streams");
}

/* The old store has changed during the takeover, so nats-server still runs. */
static bool has_changed(const Takeover *takeover) {
    NatsStore now;
    if (nats_store_scan(takeover->store.dir, &now) != OK)
        return true;
    bool is_same = now.bytes == takeover->store.bytes && now.streams.len == takeover->streams.len;
    nats_store_done(&now);
    return !is_same;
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

static bool is_whole(const Takeover *takeover) {
    Buf problems = {0};
    uint64_t count = takeover_write_problems(takeover, &problems);
    buf_done(&problems);
    return count == 0;
}

static Status build(Takeover *takeover, const char *dir) {
    CLEANUP(path_free) char *path = path_join(dir, build_name), *whole = path_join(dir, whole_name);
    if (is_there(dir, build_name) && remove_tree(dir, build_name) != OK)
        return ERR_IO;
    Status status = run_into(takeover, path);
    if (status == OK && !takeover->is_partial && !is_whole(takeover))
        status = ERR_CORRUPT;
    if (status == OK)
        status = write_mark(takeover, path);
    if (status == OK)
        status = disk_sync_dir(path);
    if (status == OK)
        status = disk_rename(path, whole);
    if (status != OK) {
        (void)remove_tree(dir, build_name);
        return status;
    }
    status = disk_sync_dir(dir);
    return status == OK ? install(dir) : status;
}

/* The store that is there has a lock of its own. */
static Status add(Takeover *takeover, const char *dir) {
    Status status = run_into(takeover, dir);
    bool is_beside = strcmp(dir, takeover->store.dir) == 0;
    return status == OK && is_beside && is_whole(takeover) ? write_mark(takeover, dir) : status;
}

Status takeover_dir_run(Takeover *takeover, const char *dir, uint64_t *out_needed) {
    CLEANUP(path_free) char *lock_path = path_join(dir, "LOCK");
    DiskFile *lock;
    bool has_store, was_taken;
    *out_needed = 0;
    if (has_name_of_ours(dir))
        return ERR_EXISTS;
    Status status = disk_make_dirs(dir);
    if (status == OK)
        status = takeover_dir_look(dir, &has_store, &was_taken);
    if (status == OK && !has_room(takeover, dir, out_needed))
        status = ERR_FULL;
    if (status == OK && has_store)
        return add(takeover, dir);
    if (status == OK)
        status = disk_lock(lock_path, &lock);
    if (status != OK)
        return status;
    status = build(takeover, dir);
    disk_unlock(lock);
    return status;
}
