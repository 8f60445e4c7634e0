#include "store/log/log_prefetch.h"

#include "base/mem.h"
#include "io/clock.h"
#include "io/disk.h"
#include "io/offload.h"
#include "store/format/path.h"
#include "store/log/log_private.h"

enum {
    /* So many page cache misses in a row, each within the pause after the one before, begin a
       round. */
    MISSES = 100,
    MISS_PAUSE_MS = 1000,
    /* The least time between two rounds; segments written meanwhile are cold again. */
    ROUND_PAUSE_S = 60,
    /* Only a log that fits into one part in so many of the machine's memory is prefetched. */
    RAM_PARTS = 4,
    /* A step asks for so much and waits for it, so as not to flood the disk. */
    STEP_BYTES = 1024 * 1024,
    /* Steps of one offload job, so that clients' reads get their turn. */
    JOB_STEPS = 4,
};

struct LogPrefetch {
    OffloadJob job; /* first */
    const Log *log;
    uint64_t ram_bytes;
    unsigned misses;
    uint64_t missed_ns, rest_until_ns;
    bool is_running;
    /* While it runs, only the job touches these. */
    uint64_t segment, offset; /* of the next step */
    DiskFile *file;           /* of segment; NULL = not opened */
    uint64_t bytes;           /* of file */
    bool is_over;
};

static void run(OffloadJob *job);
static void done(Worker *here, OffloadJob *job);

LogPrefetch *log_prefetch_new(const Log *log, Worker *home, uint64_t ram_bytes) {
    LogPrefetch *prefetch = mem_zalloc(sizeof *prefetch);
    prefetch->job = (OffloadJob){.run = run, .done = done, .home = home};
    prefetch->log = log;
    prefetch->ram_bytes = ram_bytes;
    return prefetch;
}

void log_prefetch_free(LogPrefetch *prefetch) {
    disk_close(prefetch->file);
    mem_free(prefetch);
}

/* Opens the next closed segment that has live records. False: there is none. */
static bool open_next(LogPrefetch *prefetch) {
    LogSegment segment;
    for (; log_segment_at(prefetch->log, prefetch->segment, &segment);
         prefetch->segment = segment.number + 1) {
        if (segment.number >= log_position_segment(log_head(prefetch->log)))
            return false;
        CLEANUP(path_free)
        char *path = path_numbered(prefetch->log->log_dir, "", segment.number, ".log");
        if (segment.live == 0 || disk_open(path, DISK_READ, &prefetch->file) != OK)
            continue;
        prefetch->segment = segment.number;
        prefetch->bytes = segment.bytes;
        prefetch->offset = 0;
        return true;
    }
    return false;
}

/* Prefetches the next step of the file; false at its end, or on an error, which the reader that
 * needs those bytes reports. */
static bool prefetch_step(LogPrefetch *prefetch) {
    if (prefetch->offset >= prefetch->bytes)
        return false;
    char last;
    uint64_t from = prefetch->offset, left = prefetch->bytes - from;
    prefetch->offset += left < STEP_BYTES ? left : STEP_BYTES;
    disk_prefetch(prefetch->file, prefetch->offset - from, from);
    return disk_read(prefetch->file, &last, sizeof last, prefetch->offset - 1) == OK;
}

static void run(OffloadJob *job) {
    LogPrefetch *prefetch = (LogPrefetch *)job;
    prefetch->is_over = prefetch->file == NULL && !open_next(prefetch);
    for (unsigned i = 0; i < JOB_STEPS && prefetch->file; i++)
        if (!prefetch_step(prefetch)) {
            disk_close(prefetch->file);
            prefetch->file = NULL;
            prefetch->segment++;
        }
}

static void done(Worker *here, OffloadJob *job) {
    LogPrefetch *prefetch = (LogPrefetch *)job;
    if (!prefetch->is_over) {
        offload_submit(prefetch->log->options.offload, job);
        return;
    }
    prefetch->is_running = false;
    prefetch->misses = 0;
    prefetch->rest_until_ns = here->now_ns + (uint64_t)ROUND_PAUSE_S * NS_PER_S;
}

bool log_prefetch_has_room(const LogPrefetch *prefetch) {
    return log_bytes_used(prefetch->log) <= prefetch->ram_bytes / RAM_PARTS;
}

void log_prefetch_on_miss(LogPrefetch *prefetch, uint64_t now_ns) {
    if (prefetch->is_running || now_ns < prefetch->rest_until_ns || !prefetch->log->options.offload)
        return;
    if (now_ns - prefetch->missed_ns > (uint64_t)MISS_PAUSE_MS * NS_PER_MS)
        prefetch->misses = 0;
    prefetch->missed_ns = now_ns;
    if (++prefetch->misses < MISSES || !log_prefetch_has_room(prefetch))
        return;
    prefetch->is_running = true;
    prefetch->segment = 0;
    offload_submit(prefetch->log->options.offload, &prefetch->job);
}
