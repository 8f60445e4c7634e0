#include "io/bulk_rate.h"

#include "base/arith.h"
#include "io/clock.h"

enum {
    FIRST_BYTES_PER_S = 32 << 20,
    BYTES_PER_S_MIN = 2 << 20,
    TOLERANCE_NS_MIN = 10 * NS_PER_MS,
    TOLERANCE_NS_MAX = 500 * NS_PER_MS,
    /* No job waits longer for its turn, however many there are. */
    WAIT_NS_MAX = NS_PER_S,
    /* Less than this is too little to delay anybody, in a request or in a period. */
    LITTLE_BYTES = 64 * 1024,
    /* A longer period was mostly a pause of the work, and says nothing of the disk. */
    PERIOD_NS_MAX = 3 * BULK_PERIOD_NS,
    /* The nth rise in a row adds n * n parts: slow near a known limit, and fast beyond it. */
    RISE_PARTS = 65536,
    RISES_MAX = 90,
    /* A disk at its limit is late again within so many periods. */
    WATCHED_PERIODS = 2,
    /* The queue lasts for four commits, and for this time in which workers refill it. */
    REFILL_NS = 3 * NS_PER_MS,
    /* A disk that stalls for so long in most periods, and misses the rate, has become slower. */
    STALL_NS = 50 * NS_PER_MS,
    SATURATED_PERIODS = 6,
};

BulkRate bulk_rate_initial(void) {
    return (BulkRate){.bytes_per_s = FIRST_BYTES_PER_S,
                      .good_bytes_per_s = FIRST_BYTES_PER_S,
                      .tolerance_ns = TOLERANCE_NS_MIN,
                      .rises = RISES_MAX};
}

/* What a request may take without any bulk work. */
static uint64_t usual_ns(const BulkRate *rate) {
    return 2 * rate->base_ns + rate->cpu_wait_ns;
}

static bool is_late(const BulkRate *rate) {
    return rate->period.is_shared && rate->period.slowest_ns > usual_ns(rate) + rate->tolerance_ns;
}

/* Any disk is late now and then, so only the second time ends the rise. A throttle lets the rate
 * exceed its limit for a while, and what the disk has reached is nearer to that limit. */
static void on_late(BulkRate *rate, uint64_t reached) {
    const uint64_t floor = most(rate->good_bytes_per_s / 2, BYTES_PER_S_MIN);

    if (rate->bytes_per_s <= floor) {
        rate->tolerance_ns = least(rate->period.slowest_ns, 4 * rate->tolerance_ns);
        rate->tolerance_ns = least(rate->tolerance_ns + rate->tolerance_ns / 2, TOLERANCE_NS_MAX);
        rate->rises = RISES_MAX;
        return;
    }
    if (rate->watched > 0) {
        rate->bytes_per_s = least(rate->bytes_per_s, reached);
        rate->rises = 0;
    }
    rate->bytes_per_s = most(rate->bytes_per_s - rate->bytes_per_s / 8, floor);
    rate->watched = WATCHED_PERIODS;
}

static void on_prompt(BulkRate *rate, uint64_t reached) {
    const uint64_t good = rate->good_bytes_per_s;

    if (rate->watched > 0) {
        rate->watched--;
        return;
    }
    if (!rate->period.has_waited || reached < rate->bytes_per_s / 2)
        return; /* the rate has not been tried */
    rate->good_bytes_per_s = most(good - good / 1024, reached);
    rate->rises += rate->rises < RISES_MAX;
    rate->bytes_per_s += rate->bytes_per_s / RISE_PARTS * rate->rises * rate->rises;
}

static void on_slower_disk(BulkRate *rate) {
    rate->bytes_per_s = most(rate->bytes_per_s / 4 * 3, BYTES_PER_S_MIN);
    rate->good_bytes_per_s = rate->bytes_per_s;
    rate->tolerance_ns = most(rate->tolerance_ns / 2, TOLERANCE_NS_MIN);
}

/* Each period weighs half as much as the next one. */
static uint64_t note_reached(BulkRate *rate, uint64_t passed_ns) {
    rate->recent_bytes = rate->recent_bytes / 2 + rate->period.bytes;
    rate->recent_ns = rate->recent_ns / 2 + least(passed_ns, PERIOD_NS_MAX);
    return rate->recent_bytes * 1000 / most(rate->recent_ns / NS_PER_MS, 1);
}

static void decide(BulkRate *rate, uint64_t passed_ns) {
    const BulkPeriod *period = &rate->period;
    const uint64_t reached = note_reached(rate, passed_ns);

    if (period->is_shared && period->slowest_ns > usual_ns(rate) + STALL_NS)
        rate->saturated += rate->saturated < SATURATED_PERIODS;
    else
        rate->saturated -= rate->saturated > 0;
    if (!period->is_shared) /* a throttle may allow twice its rate for a moment */
        rate->bytes_per_s = most(rate->bytes_per_s, reached / 3);
    else if (rate->saturated == SATURATED_PERIODS && reached < rate->bytes_per_s)
        on_slower_disk(rate);
    else if (is_late(rate))
        on_late(rate, reached);
    else
        on_prompt(rate, reached);
}

static void end_period_if_due(BulkRate *rate, uint64_t now_ns) {
    const BulkPeriod *period = &rate->period;
    const uint64_t passed_ns = minus_or_zero(now_ns, period->began_ns);

    if (passed_ns < BULK_PERIOD_NS && !(is_late(rate) && period->bytes >= LITTLE_BYTES))
        return;
    if (period->fastest_ns)
        rate->base_ns = least_nonzero(period->fastest_ns, rate->base_ns + rate->base_ns / 8);
    if (period->bytes >= LITTLE_BYTES)
        decide(rate, passed_ns);
    rate->tolerance_ns = most(rate->tolerance_ns - rate->tolerance_ns / 128, TOLERANCE_NS_MIN);
    rate->cpu_wait_ns = rate->cpu_wait_ns / 8 * 7;
    rate->period = (BulkPeriod){.began_ns = now_ns};
}

void bulk_rate_observe(BulkRate *rate, uint64_t now_ns, uint64_t bytes, uint64_t took_ns) {
    rate->period.slowest_ns = most(rate->period.slowest_ns, took_ns);
    if (bytes < LITTLE_BYTES)
        rate->period.fastest_ns = least_nonzero(rate->period.fastest_ns, took_ns);
    end_period_if_due(rate, now_ns);
}

/* A smaller sum consists of short waits, which make no request late. */
void bulk_rate_observe_cpu(BulkRate *rate, uint64_t waited_ns, uint64_t passed_ns) {
    if (waited_ns > passed_ns / 3)
        rate->cpu_wait_ns = most(rate->cpu_wait_ns, least(waited_ns, TOLERANCE_NS_MAX));
}

uint64_t bulk_rate_charge(BulkRate *rate, uint64_t now_ns, uint64_t bytes, bool is_shared) {
    end_period_if_due(rate, now_ns);
    rate->period.bytes += bytes;
    if (!is_shared)
        return 0;
    /* A job that wakes late may make up for it, as far as that delays nobody too much. */
    const uint64_t from_ns =
        most(rate->paid_ns, minus_or_zero(now_ns, usual_ns(rate) + rate->tolerance_ns / 2));
    rate->paid_ns = least(from_ns + bytes * NS_PER_S / rate->bytes_per_s, now_ns + WAIT_NS_MAX);
    rate->period.is_shared = true;
    if (rate->paid_ns <= now_ns)
        return 0;
    rate->period.has_waited = true;
    return rate->paid_ns;
}

uint64_t bulk_rate_queue_bytes(const BulkRate *rate) {
    const uint64_t lasts_us = (2 * usual_ns(rate) + REFILL_NS) / NS_PER_US;
    const uint64_t bytes = rate->bytes_per_s / 1000 * lasts_us / 1000;
    return most(DISK_QUEUE_BYTES_MIN, least(bytes, DISK_QUEUE_BYTES_MAX));
}
