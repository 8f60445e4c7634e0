#include "jetstream/takeover/nats_store.h"

#include "base/buf.h"
#include "base/sort.h"
#include "io/disk.h"

/* What lies in a folder. */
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

static Status read_size(const char *path, uint64_t *out_bytes) {
    DiskFile *file;
    Status status = disk_open(path, DISK_READ, &file);
    if (status != OK)
        return status;
    status = disk_size(file, out_bytes);
    disk_close(file);
    return status;
}

/* Of files that go while they are counted: 0. */
static uint64_t size_of(const char *path) {
    uint64_t bytes = 0;
    return read_size(path, &bytes) == OK ? bytes : 0;
}

static bool is_missing_or_empty(const char *path) {
    uint64_t bytes = 0;
    Status status = read_size(path, &bytes);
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

static void scan_account(NatsStore *store, Slice account) {
    Listing listing = {.arena = store->arena};
    const char *dir = join(store->arena, join(store->arena, store->dir, account), LIT("streams"));
    Status status = disk_list(dir, note, &listing);
    if (status != OK && status != ERR_NOT_FOUND && !is_of_file_system(account))
        vec_push(&store->streams, ((NatsStreamDir){account, LIT("*"), dir, 0, status}));
    for (size_t i = 0; status == OK && i < listing.folders.len; i++) {
        Slice name = listing.folders.at[i];
        NatsStreamDir stream = {account, name, join(store->arena, dir, name), 0, OK};
        stream.bytes = block_bytes(store->arena, stream.path);
        if (name.ptr[0] == '.' ||
            (stream.bytes == 0 &&
             is_missing_or_empty(join(store->arena, stream.path, LIT("meta.inf")))))
            continue; /* it was being deleted, or made, when nats-server ended */
        store->bytes += stream.bytes;
        vec_push(&store->streams, stream);
    }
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
    for (size_t i = 0; status == OK && i < listing.folders.len; i++)
        scan_account(&store, listing.folders.at[i]);
    listing_done(&listing);
    if (status == OK && store.streams.len == 0)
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
