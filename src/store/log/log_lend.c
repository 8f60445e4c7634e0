/* Frees space on a full volume, by truncating a spare segment or the head's unused end. That is
 * also the room for deletes, and another program may take what is freed. So loans to checkpoints
 * are small and ever rarer while no space stays free, and grow quickly while it does. */
#include "base/arith.h"
#include "base/mem.h"
#include "io/clock.h"
#include "store/log/log_private.h"
#include "store/log/log_space.h"

enum {
    /* The smallest loan, or that share of a small segment. */
    LOAN_BYTES_MIN = 128 * 1024,
    LOAN_SEGMENT_SHARE = 8,
    LOAN_PER_FREE_BYTE = 3,
    /* After a loan to a volume without free space. It doubles with each, until one is long ago. */
    PAUSE_MS_FIRST = 125,
    PAUSE_MS_MAX = 8000,
    PAUSE_RESET_MS = 30 * 1000,
    /* Space is freed only for a block of at most so many segments. A huge message must not take the
     * reserve. */
    BLOCK_SEGMENTS_MAX = 2,
};

typedef struct LendMail {
    Mail mail; /* first */
    Log *log;
} LendMail;

/* A start asks before the log has its limits. */
uint64_t log_loan_bytes_min(const Log *log) {
    const uint64_t segment =
        least_nonzero(log->options.segment_bytes, atomic_count_get(&log->segment_max));
    return least_nonzero(LOAN_BYTES_MIN, segment / LOAN_SEGMENT_SHARE);
}

/* False: the last pause has not ended. */
static bool begin_pause(Log *log) {
    const uint64_t now_ns = clock_mono_ns(), since_ms = (now_ns - log->lent_ns) / NS_PER_MS;

    if (since_ms < log->loan_pause_ms)
        return false;
    if (log->loan_pause_ms == 0 || since_ms >= PAUSE_RESET_MS)
        log->loan_pause_ms = PAUSE_MS_FIRST;
    else if (log->loan_pause_ms < PAUSE_MS_MAX)
        log->loan_pause_ms *= 2;
    log->lent_ns = now_ns;
    return true;
}

/* Half of the bytes stay at least. */
static uint64_t rest_after(uint64_t bytes, uint64_t loan) {
    return (loan < bytes / 2 ? bytes - loan : bytes / 2) & ~(uint64_t)(BLOCK_ALIGN - 1);
}

static const Segment *largest_spare(const Log *log) {
    const Segment *largest = NULL;
    for (size_t i = 0; i < log_spare_count(log); i++)
        if (!largest || log_spare_at(log, i)->bytes > largest->bytes)
            largest = log_spare_at(log, i);
    return largest;
}

static void on_lend(Worker *here, Mail *mail) {
    (void)here;
    Log *log = ((LendMail *)mail)->log;
    mem_free(mail);
    if (log_is_failed(log) || log->segments.len == 0)
        return; /* the helper may have the spares */
    uint64_t free_bytes, total;
    if (disk_free_bytes(log->dir, &free_bytes, &total) != OK)
        free_bytes = 0;
    const uint64_t loan_min = log_loan_bytes_min(log);
    if (free_bytes < loan_min / 2 && !begin_pause(log))
        return;
    const uint64_t loan = loan_min + LOAN_PER_FREE_BYTE * free_bytes;
    const uint64_t unused = log_head_segment(log)->bytes - log->offset;
    const Segment *spare = largest_spare(log);
    if (!spare || spare->bytes < unused)
        log_cut_head(log, log->offset + rest_after(unused, loan));
    else
        log_cut_spare(log, spare, rest_after(spare->bytes, loan));
    log_check_space(log);
}

void log_lend_space(Log *log) {
    LendMail *lend = mem_zalloc(sizeof *lend);
    lend->mail.arrive = on_lend;
    lend->log = log;
    mailbox_post(log->box, &lend->mail);
}

/* The rest of a head without blocks does not count: that segment must not become empty. */
static uint64_t unused_bytes(Log *log) {
    return (log->offset ? log_head_segment(log)->bytes - log->offset : 0) + log_spare_bytes(log);
}

void log_free_space_for_block(Log *log, uint64_t bytes) {
    const uint64_t free_min = atomic_count_get(&log->free_min);
    uint64_t free_bytes, total;

    if (log_is_failed(log) || bytes > BLOCK_SEGMENTS_MAX * atomic_count_get(&log->segment_max))
        return;
    /* Only space that has stayed free shows that no other program would take it. */
    if (log_is_contended(log) || disk_free_bytes(log->dir, &free_bytes, &total) != OK ||
        free_bytes < log_loan_bytes_min(log) / 2)
        return;
    uint64_t lack = (minus_or_zero(bytes + free_min, free_bytes) + BLOCK_ALIGN - 1) &
                    ~(uint64_t)(BLOCK_ALIGN - 1);
    if (lack > unused_bytes(log))
        return;
    for (size_t i = 0; i < log_spare_count(log) && lack; i++) {
        const Segment *spare = log_spare_at(log, i);
        const uint64_t rest = minus_or_zero(spare->bytes, lack);
        lack -= spare->bytes - rest;
        log_cut_spare(log, spare, rest);
    }
    if (lack)
        log_cut_head(log, log_head_segment(log)->bytes - lack);
}
