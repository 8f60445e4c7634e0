#include "catalog/meta/stream_sizes.h"

#include <string.h>

#include "base/arith.h"
#include "base/mem.h"
#include "catalog/catalog_private.h"
#include "stream/write/usage.h"

/* Long enough for the elections that follow a start. */
#define BUSY_NS              ((uint64_t)10 * NS_PER_S)
#define REPEAT_NS            ((uint64_t)30 * NS_PER_S)
#define REPEAT_NS_PER_STREAM ((uint64_t)10 * NS_PER_MS)
/* A larger size is taken as this, so that the sums of a server do not overflow. */
#define SIZE_BYTES_MAX ((uint64_t)1 << 48)

enum { CHANGE_BYTES_MIN = 1024, CHANGE_DIVISOR = 32, SIZES_PER_MESSAGE = 8192 };

/* CATALOG_SIZES is a list of these, little-endian. */
typedef struct __attribute__((packed)) StreamSize {
    uint32_t group;
    uint64_t bytes;
} StreamSize;

/* Visits each worker in turn, and ends on the catalog's. */
typedef struct Sweep {
    Mail mail; /* first */
    bool wants_all;
    Buf sizes;
} Sweep;

void stream_sizes_on_message(Catalog *catalog, Slice body) {
    StreamSize size;

    for (; body.len >= sizeof size; body = slice_from_at(body, sizeof size)) {
        memcpy(&size, body.ptr, sizeof size);
        Asset *asset = map64_get(&catalog->by_group, size.group);
        if (!asset)
            continue;
        catalog_count_replicas(catalog, asset, -1);
        asset->bytes = size.bytes < SIZE_BYTES_MAX ? size.bytes : SIZE_BYTES_MAX;
        catalog_count_replicas(catalog, asset, 1);
    }
}

static uint64_t untold_change(uint64_t told) {
    return CHANGE_BYTES_MIN + told / CHANGE_DIVISOR;
}

uint64_t stream_sizes_least(uint64_t told) {
    return minus_or_zero(told, untold_change(told));
}

static bool has_changed(const Stream *stream) {
    const uint64_t now = stream->state.bytes, told = stream->reported_bytes;
    return told == 0 || (now > told ? now - told : told - now) >= untold_change(told);
}

static void tell(Catalog *catalog, Slice sizes) {
    const RemoteOps *remote = catalog->js->remote_ops;

    stream_sizes_on_message(catalog, sizes);
    while (sizes.len) {
        const Slice part = slice_first(sizes, SIZES_PER_MESSAGE * sizeof(StreamSize));
        remote->tell(remote->cookie, (Slice){0}, CATALOG_SIZES, part);
        sizes = slice_from_at(sizes, part.len);
    }
}

static void on_sweep(Worker *here, Mail *mail) {
    Sweep *sweep = (Sweep *)mail;
    JetStream *js = here->jetstream;
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(&js->streams, &at, &group, &value);) {
        Stream *stream = value;
        if (!stream->is_started) {
            stream->reported_bytes = 0; /* it tells as soon as it leads */
        } else if (sweep->wants_all || has_changed(stream)) {
            const StreamSize size = {(uint32_t)group, stream->state.bytes};
            stream->reported_bytes = size.bytes ? size.bytes : 1;
            buf_append_bytes(&sweep->sizes, &size, sizeof size);
        }
    }
    if (here->index > 0) {
        worker_post(here, here->all[here->index - 1], mail);
        return;
    }
    if (js->catalog->cluster)
        tell(js->catalog, buf_slice(&sweep->sizes));
    buf_done(&sweep->sizes);
    mem_free(sweep);
}

void stream_sizes_tick(Catalog *catalog, SizeReports *reports) {
    const JetStream *js = catalog->js;
    Worker *home = js->home;
    const uint64_t bytes = usage_of_server(js, STORAGE_FILE) + usage_of_server(js, STORAGE_MEMORY);
    const bool wants_all = home->now_ns >= reports->repeat_ns;

    if (bytes != reports->server_bytes || catalog->group.index_applied != reports->catalog_index)
        reports->busy_until_ns = home->now_ns + BUSY_NS;
    reports->server_bytes = bytes;
    reports->catalog_index = catalog->group.index_applied;
    if (wants_all)
        reports->repeat_ns =
            home->now_ns + REPEAT_NS + catalog->by_group.len * REPEAT_NS_PER_STREAM;
    else if (home->now_ns >= reports->busy_until_ns)
        return;
    Sweep *sweep = mem_alloc(sizeof *sweep);
    *sweep = (Sweep){.mail.arrive = on_sweep, .wants_all = wants_all};
    worker_post(home, home->all[home->count - 1], &sweep->mail);
}
