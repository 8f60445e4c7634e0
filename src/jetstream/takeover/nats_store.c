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

/* Of files that go while they are counted: 0. */
static uint64_t size_of(const char *path) {
    DiskFile *file;
    uint64_t bytes = 0;
    if (disk_open(path, DISK_READ, &file) != OK)
        return 0;
    if (disk_size(file, &bytes) != OK)
        bytes = 0;
    disk_close(file);
    return bytes;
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

static Status scan_account(NatsStore *store, Slice account) {
    Listing listing = {.arena = store->arena};
    const char *dir = join(store->arena, join(store->arena, store->dir, account), LIT("streams"));
    Status status = disk_list(dir, note, &listing);
    if (status == ERR_NOT_FOUND) /* something else lies there */
        status = OK;
    for (size_t i = 0; status == OK && i < listing.folders.len; i++) {
        Slice name = listing.folders.at[i];
        NatsStreamDir stream = {account, name, join(store->arena, dir, name), 0};
        stream.bytes = block_bytes(store->arena, stream.path);
        if (name.ptr[0] == '.' ||
            (stream.bytes == 0 && size_of(join(store->arena, stream.path, LIT("meta.inf"))) == 0))
            continue; /* it was being deleted, or made, when nats-server ended */
        store->bytes += stream.bytes;
        vec_push(&store->streams, stream);
    }
    listing_done(&listing);
    return status;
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
        status = scan_account(&store, listing.folders.at[i]);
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
