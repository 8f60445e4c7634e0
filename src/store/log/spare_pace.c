#include "store/log/spare_pace.h"

#include "io/clock.h"
#include "io/disk.h"

/* The spare is to be ready when about half of the head segment is used. */
static bool is_in_time(const SparePace *pace, const SpareProgress *progress) {
    double filled = (double)progress->done / (double)progress->bytes;
    return (double)pace->head_used <= (filled / 2 + 1.0 / 32) * (double)progress->head_bytes;
}

static void note_commits(SparePace *pace, const SpareProgress *progress) {
    uint64_t used = log_position_offset(progress->head);
    uint64_t commits = progress->last_block - pace->last_block;

    if (used <= pace->head_used + commits * SPARE_SMALL_COMMIT_BYTES_MAX)
        pace->small_commit_ns = progress->now_ns;
    pace->head_used = used;
}

SpareWrite spare_pace_next(SparePace *pace, const SpareProgress *progress) {
    const uint64_t now_ns = progress->now_ns, max_ns = (uint64_t)SPARE_PAUSE_MS_MAX * NS_PER_MS;
    SpareWrite write = {.bytes = progress->has_small_waits ? SPARE_WRITE_BYTES_GENTLE
                                                           : DISK_ZEROS_AT_ONCE_MAX};

    if (progress->done == 0)
        pace->small_commit_ns = pace->write_ns = now_ns;
    else if (progress->head != pace->head)
        note_commits(pace, progress);
    pace->head = progress->head;
    pace->last_block = progress->last_block;
    pace->is_disk_slow |= now_ns - pace->write_ns >= (uint64_t)SPARE_SLOW_WRITE_MS * NS_PER_MS;
    if (pace->may_pause && pace->is_disk_slow && is_in_time(pace, progress) &&
        now_ns - pace->small_commit_ns < (uint64_t)SPARE_QUIET_MS * NS_PER_MS) {
        uint64_t pause_ns = (now_ns - pace->write_ns) * SPARE_PAUSE_WRITES;
        write = (SpareWrite){pause_ns < max_ns ? pause_ns : max_ns, SPARE_WRITE_BYTES_PACED};
    }
    pace->write_ns = now_ns + write.pause_ns;
    return write;
}
