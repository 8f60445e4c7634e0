#include "journal/maintenance/index_watch.h"

#include "base/mem.h"
#include "io/block_cache.h"
#include "io/clock.h"
#include "journal/journal_private.h"
#include "journal/maintenance/scrubber.h"

enum { FILES_PER_SECOND = 64 };

struct IndexWatch {
    OffloadJob job; /* first */
    JournalStore *store;
    Timer timer;
    bool is_job_out;
    uint64_t faults; /* of IndexFileStats, for which checkpoints were requested */
};

static void inspect(OffloadJob *job) {
    (void)job;
    index_file_inspect(FILES_PER_SECOND);
    block_cache_fit();
}

static void on_inspected(Worker *here, OffloadJob *job) {
    (void)here;
    ((IndexWatch *)job)->is_job_out = false;
}

static void on_timer(Timer *timer) {
    IndexWatch *watch = CONTAINER_OF(timer, IndexWatch, timer);
    watch->is_job_out = true;
    watch->job = (OffloadJob){.run = inspect, .done = on_inspected, .home = watch->store->all[0]};
    offload_submit(watch->store->offload, &watch->job);
}

IndexWatch *index_watch_new(JournalStore *store) {
    IndexWatch *watch = mem_zalloc(sizeof *watch);
    watch->store = store;
    watch->faults = index_file_stats().faults;
    timer_init(&watch->timer, on_timer);
    return watch;
}

void index_watch_consider(IndexWatch *watch) {
    if (!watch || watch->is_job_out || timer_is_set(&watch->timer) || !index_file_open_count())
        return;
    const uint64_t faults = index_file_stats().faults;
    if (faults != watch->faults)
        journal_request_checkpoints(watch->store);
    watch->faults = faults;
    timer_set(watch->store->all[0], &watch->timer, clock_mono_ns() + NS_PER_S);
}

void index_watch_free(IndexWatch *watch) {
    if (!watch)
        return;
    timer_cancel(watch->store->all[0], &watch->timer);
    mem_free(watch);
}
