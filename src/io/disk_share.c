#include "io/disk_share.h"

#include "base/arith.h"
#include "base/limits.h"
#include "io/clock.h"
#include "io/lock.h"
#include "io/thread.h"

enum {
    /* Workers renew shared_until_ns no more often, so its cache line stays with all of them. */
    RENEW_NS = 100 * NS_PER_MS,
    /* A sleeping job notices within this time that it is hurried. */
    SLEEP_NS_MAX = 5 * NS_PER_MS,
};

struct DiskShare {
    uint64_t scale;
    AtomicCount refs, shared_until_ns, is_suspended, queue_bytes;
    uint64_t cpu_seen_ns, cpu_wait_ns; /* of the thread that calls disk_share_watch_cpu */
    Lock lock;                         /* guards the rest */
    BulkRate rate;
    uint64_t paced_bytes;
};

static thread_local BulkJob current;

DiskShare *disk_share_new(void) {
    DiskShare *share = mem_zalloc(sizeof *share);
    share->scale = 1;
    share->rate = bulk_rate_initial();
    atomic_count_set(&share->queue_bytes, bulk_rate_queue_bytes(&share->rate));
    lock_init(&share->lock);
    return disk_share_ref(share);
}

DiskShare *disk_share_ref(DiskShare *share) {
    (void)atomic_count_add(&share->refs, 1);
    return share;
}

void disk_share_unref(DiskShare *share) {
    if (atomic_count_sub(&share->refs, 1) != 0)
        return;
    lock_done(&share->lock);
    mem_free(share);
}

void disk_share_set_scale(DiskShare *share, uint64_t scale) {
    share->scale = scale;
}

bool disk_share_is_large(const DiskShare *share, uint64_t bytes) {
    return bytes * share->scale >= LIMIT_LARGE_MESSAGE_BYTES;
}

void disk_share_note_small(DiskShare *share, uint64_t now_ns) {
    const uint64_t until_ns = now_ns + (uint64_t)DISK_SHARED_MS * NS_PER_MS;
    if (atomic_count_get(&share->shared_until_ns) + RENEW_NS < until_ns)
        atomic_count_set(&share->shared_until_ns, until_ns);
}

void disk_share_suspend(DiskShare *share, bool is_suspended) {
    if (atomic_count_get(&share->is_suspended) != is_suspended)
        atomic_count_set(&share->is_suspended, is_suspended);
}

bool disk_share_is_shared(const DiskShare *share, uint64_t now_ns) {
    return now_ns < atomic_count_get(&share->shared_until_ns) &&
           !atomic_count_get(&share->is_suspended);
}

void disk_share_observe(DiskShare *share, uint64_t now_ns, uint64_t bytes, uint64_t took_ns) {
    lock_take(&share->lock);
    bulk_rate_observe(&share->rate, now_ns, bytes, took_ns);
    lock_give(&share->lock);
}

uint64_t disk_share_charge(DiskShare *share, uint64_t now_ns, uint64_t bytes) {
    const bool is_shared = disk_share_is_shared(share, now_ns);

    lock_take(&share->lock);
    const uint64_t due_ns = bulk_rate_charge(&share->rate, now_ns, bytes * share->scale, is_shared);
    share->paced_bytes += is_shared ? bytes : 0;
    atomic_count_set(&share->queue_bytes, bulk_rate_queue_bytes(&share->rate));
    lock_give(&share->lock);
    return due_ns;
}

void disk_share_watch_cpu(DiskShare *share, uint64_t now_ns) {
    const uint64_t passed_ns = now_ns - share->cpu_seen_ns;

    if (passed_ns < BULK_PERIOD_NS || !disk_share_is_shared(share, now_ns))
        return;
    const uint64_t wait_ns = thread_cpu_wait_ns();
    lock_take(&share->lock);
    bulk_rate_observe_cpu(&share->rate, minus_or_zero(wait_ns, share->cpu_wait_ns), passed_ns);
    lock_give(&share->lock);
    share->cpu_seen_ns = now_ns;
    share->cpu_wait_ns = wait_ns;
}

uint64_t disk_share_queue_bytes(const DiskShare *share, uint64_t now_ns) {
    return disk_share_is_shared(share, now_ns) ? atomic_count_get(&share->queue_bytes)
                                               : DISK_QUEUE_BYTES_MAX;
}

DiskShareStats disk_share_stats(DiskShare *share) {
    const bool is_shared = disk_share_is_shared(share, clock_mono_ns());

    lock_take(&share->lock);
    const DiskShareStats stats = {is_shared ? share->rate.bytes_per_s : 0, share->paced_bytes};
    lock_give(&share->lock);
    return stats;
}

/* ---- jobs ---- */

void bulk_job_begin(BulkJob job) {
    current = job;
}

void bulk_job_end(void) {
    current = (BulkJob){0};
}

bool bulk_job_is_hurried(void) {
    return current.share && atomic_count_get(current.is_hurried);
}

bool bulk_job_is_paced(BulkKind kind) {
    return current.share && current.kind == kind && !bulk_job_is_hurried() &&
           disk_share_is_shared(current.share, clock_mono_ns());
}

void bulk_job_pay(size_t bytes, uint64_t began_ns) {
    uint64_t now_ns = clock_mono_ns();

    /* Even a short piece says nothing of a commit's latency, as it has no sync. */
    disk_share_observe(current.share, now_ns, BULK_PIECE_BYTES, now_ns - began_ns);
    const uint64_t due_ns = disk_share_charge(current.share, now_ns, bytes);
    for (; now_ns < due_ns && bulk_job_is_paced(current.kind); now_ns = clock_mono_ns())
        thread_sleep(least_nonzero(due_ns - now_ns, SLEEP_NS_MAX));
}
