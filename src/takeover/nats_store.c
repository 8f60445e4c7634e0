#include "takeover/nats_store.h"

#include <errno.h>

#include "base/buf.h"
#include "base/sort.h"
#include "io/disk.h"
#include "io/path_check.h"
#include "io/symlink.h"
#include "store/format/path.h"

/* What lies in a folder. A link that leads nowhere counts as a file. */
typedef struct Listing {
    Arena *arena;
    VEC(Slice) folders, files;
} Listing;

static void note(void *cookie, const char *name, bool is_dir) {
    Listing *listing = cookie;
    Slice copy = arena_copy(listing->arena, slice_of_text(name));
    if (is_dir)
        vec_push(&listing->folders, copy);
    else
        vec_push(&listing->files, copy);
}

static void listing_done(Listing *listing) {
    vec_done(&listing->folders);
    vec_done(&listing->files);
}

static const char *join(Arena *arena, const char *dir, Slice name) {
    Buf path = {0};
    buf_printf(&path, "%s/%.*s", dir, SLICE_ARG(name));
    const char *copy = arena_copy(arena, buf_slice(&path)).ptr;
    buf_done(&path);
    return copy;
}

/* A file that goes while it is counted has 0 bytes. */
static uint64_t size_of(const char *path) {
    uint64_t bytes = 0;
    return path_file_bytes(path, &bytes) == OK ? bytes : 0;
}

static bool is_missing_or_empty(const char *path) {
    uint64_t bytes = 0;
    Status status = path_file_bytes(path, &bytes);
    return status == ERR_NOT_FOUND || (status == OK && bytes == 0);
}

static uint64_t block_bytes(Arena *arena, const char *stream) {
    Listing listing = {.arena = arena};
    const char *dir = join(arena, stream, LIT("msgs"));
    uint64_t bytes = 0;
    if (disk_list(dir, note, &listing) == OK)
        for (size_t i = 0; i < listing.files.len; i++)
            if (slice_ends_with(listing.files.at[i], LIT(".blk")))
                bytes += size_of(join(arena, dir, listing.files.at[i]));
    listing_done(&listing);
    return bytes;
}

/* Such a folder may be closed to the server's user. */
static bool is_of_file_system(Slice name) {
    return name.ptr[0] == '.' || slice_equal(name, LIT("lost+found"));
}

/* At path, or up to depth levels below it. Who reads there takes it for a file that was never
 * written. */
static const char *find_dangling(Arena *arena, const char *path, unsigned depth) {
    Listing listing = {.arena = arena};
    const char *found = symlink_is_dangling(path) ? path : NULL;
    if (!found && depth && disk_list(path, note, &listing) == OK) {
        for (size_t i = 0; !found && i < listing.files.len; i++)
            found = find_dangling(arena, join(arena, path, listing.files.at[i]), 0);
        for (size_t i = 0; !found && i < listing.folders.len; i++)
            found = find_dangling(arena, join(arena, path, listing.folders.at[i]), depth - 1);
    }
    listing_done(&listing);
    return found;
}

static bool is_readable(const char *folder) {
    Buf why = {0};
    const Status status = path_check_tree(folder, NATS_STREAM_DEPTH, &why);
    buf_done(&why);
    return status == OK;
}

static void scan_stream(NatsStore *store, Slice account, const char *dir, Slice name) {
    if (name.ptr[0] == '.') /* it was being deleted when nats-server ended */
        return;
    NatsStreamDir stream = {account, name, join(store->arena, dir, name)};
    stream.bytes = block_bytes(store->arena, stream.path);
    stream.dangling = find_dangling(store->arena, stream.path, NATS_STREAM_DEPTH);
    if (!stream.dangling && stream.bytes == 0 &&
        is_missing_or_empty(join(store->arena, stream.path, LIT("meta.inf"))) &&
        is_readable(stream.path))
        return; /* it was being made */
    store->bytes += stream.bytes;
    vec_push(&store->streams, stream);
}

/* Without its meta group, a member would pass for a single server whose replicas are current. */
static void scan_meta(NatsStore *store, Slice account, const char *meta) {
    const bool is_hidden = !is_readable(meta);
    if (is_hidden)
        vec_push(&store->streams, ((NatsStreamDir){account, LIT("*"), meta, 0, ERR_IO}));
    if (is_hidden || !is_missing_or_empty(join(store->arena, meta, LIT("meta.inf"))))
        store->meta = meta;
}

static void scan_account(NatsStore *store, Slice account) {
    Listing listing = {.arena = store->arena};
    const char *top = join(store->arena, store->dir, account);
    const char *dir = join(store->arena, top, LIT("streams"));
    const char *dangling = symlink_is_dangling(top) ? top : symlink_is_dangling(dir) ? dir : NULL;
    Status status = disk_list(dir, note, &listing);
    if (status != OK && (status != ERR_NOT_FOUND || dangling) && !is_of_file_system(account))
        vec_push(&store->streams, ((NatsStreamDir){account, LIT("*"), dir, 0, status, dangling}));
    else if (!is_of_file_system(account))
        scan_meta(store, account, join(store->arena, top, LIT("_js_/_meta_")));
    for (size_t i = 0; status == OK && i < listing.folders.len; i++)
        scan_stream(store, account, dir, listing.folders.at[i]);
    for (size_t i = 0; status == OK && i < listing.files.len; i++)
        if (symlink_is_broken(join(store->arena, dir, listing.files.at[i])))
            scan_stream(store, account, dir, listing.files.at[i]);
    listing_done(&listing);
}

static int by_name(const void *a, const void *b) {
    const NatsStreamDir *left = a, *right = b;
    int order = slice_compare(left->account, right->account);
    return order ? order : slice_compare(left->name, right->name);
}

Status nats_store_scan(const char *dir, NatsStore *out_store) {
    NatsStore store = {.arena = arena_new()};
    store.dir = arena_copy(store.arena, slice_of_text(dir)).ptr;
    Listing listing = {.arena = store.arena};
    Status status = disk_list(dir, note, &listing);
    if (status != OK && errno == ENOTDIR)
        status = ERR_NOT_FOUND;
    for (size_t i = 0; status == OK && i < listing.folders.len; i++)
        scan_account(&store, listing.folders.at[i]);
    for (size_t i = 0; status == OK && i < listing.files.len; i++)
        if (symlink_is_broken(join(store.arena, dir, listing.files.at[i])))
            scan_account(&store, listing.files.at[i]);
    listing_done(&listing);
    if (status == OK && store.streams.len == 0 && !store.meta)
        status = ERR_NOT_FOUND;
    if (status != OK) {
        nats_store_done(&store);
        return status;
    }
    sort_vec(&store.streams, by_name);
    *out_store = store;
    return OK;
}

void nats_store_done(NatsStore *store) {
    vec_done(&store->streams);
    if (store->arena)
        arena_free(store->arena);
    store->arena = NULL;
}
