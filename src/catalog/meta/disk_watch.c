#include "catalog/meta/disk_watch.h"

#include "base/arith.h"

enum {
    /* A tick counts no more: when it is late, the whole process has stood still. */
    TICK_MS = 1000,
    /* The smallest majority of a group that does not need this server. */
    FASTER_PEERS_MIN = 2,
};

static size_t count_faster(uint64_t write_ms, const uint64_t *peers_ms, size_t peer_count) {
    const DiskWatch own = {.write_ms = write_ms};
    size_t count = 0;

    for (size_t i = 0; i < peer_count; i++)
        count += disk_is_outrun_by(&own, peers_ms[i]);
    return count;
}

DiskWatch disk_watch_tick(DiskWatch watch, DiskSample sample, const uint64_t *peers_ms,
                          size_t peer_count) {
    const uint64_t busy_ms = minus_or_zero(sample.writes_ms + sample.pending_ms, watch.pending_ms);

    watch.pending_ms = sample.pending_ms;
    if (sample.writes)
        watch.write_ms = sample.writes_ms / sample.writes;
    else if (sample.pending_ms > watch.write_ms)
        watch.write_ms = sample.pending_ms;

    if (watch.state == DISK_SLOW) { /* it has to be twice as good as would have spared it */
        const bool is_behind = count_faster(2 * watch.write_ms, peers_ms, peer_count) > 0;
        watch.fast_ticks = is_behind ? 0 : watch.fast_ticks + (sample.writes > 0);
        watch.state = watch.fast_ticks < DISK_RECOVERY_TICKS ? DISK_SLOW : DISK_GOOD;
        watch.waited_ms = 0;
    } else if (count_faster(watch.write_ms, peers_ms, peer_count) >= FASTER_PEERS_MIN) {
        watch.waited_ms += busy_ms < TICK_MS ? busy_ms : TICK_MS;
        watch.state = watch.waited_ms < DISK_PATIENCE_MS ? DISK_SUSPECT : DISK_SLOW;
        watch.fast_ticks = 0;
    } else {
        watch.state = DISK_GOOD;
        watch.waited_ms = 0;
    }
    return watch;
}
