#include "move/redis/copy_run.h"

#include <stdio.h>

#include "io/clock.h"
#include "move/redis/redis_key.h"
#include "move/redis/redis_tracker.h"

enum {
    /* Beyond it, a new pass takes the place of the keys that Redis has reported. */
    PENDING_KEYS_MAX = 2 * 1000 * 1000,
    /* A pass finds so many keys, and goes on when they are copied. */
    ROUND_KEYS_MIN = 4 * BATCH_KEYS_MAX,
    ROUND_KEYS_MAX = 100 * BATCH_KEYS_MAX,
    RECHECK_PAUSE_MS = 1000,
    PROGRESS_S = 2,
    FOLLOW_PROGRESS_S = 10,
    RETRY_PAUSE_MS = 500,
    PATIENCE_S = 60, /* with a bucket that does not answer; following waits for ever */
};

typedef enum Phase { PHASE_BEGIN, PHASE_SCAN, PHASE_LIST, PHASE_LAST_KEYS, PHASE_FOLLOW } Phase;

typedef struct Run {
    Copy *copy;
    Tracker tracker;
    Phase phase;
    uint64_t cursor;       /* of the scan */
    Buf after;             /* of the listing */
    uint64_t size, looked; /* keys that Redis has, and that this phase has seen */
    size_t round_left;     /* of the pending keys, so many are copied before the pass goes on */
    uint64_t said_ns, said_changes;
    uint64_t failing_since_ns; /* 0: the last step has worked */
} Run;

/* ---- what the user sees ---- */

static void say_counts(const Copy *copy) {
    const CopyCounts *counts = &copy->counts;

    if (copy->mode == MODE_VERIFY)
        printf("%llu equal, %llu differ", (unsigned long long)counts->unchanged,
               (unsigned long long)counts->different);
    else
        printf("%llu written, %llu unchanged, %llu deleted", (unsigned long long)counts->written,
               (unsigned long long)counts->unchanged, (unsigned long long)counts->deleted);
    printf(", %zu skipped\n", copy->skipped.len);
}

static void say_progress(Run *run) {
    const Copy *copy = run->copy;
    const uint64_t now_ns = clock_mono_ns(), changes = copy->counts.written + copy->counts.deleted;
    const bool is_following = run->phase == PHASE_FOLLOW;

    if (now_ns - run->said_ns <
            (uint64_t)(is_following ? FOLLOW_PROGRESS_S : PROGRESS_S) * NS_PER_S ||
        (is_following && changes == run->said_changes))
        return;
    run->said_ns = now_ns;
    run->said_changes = changes;
    if (run->phase == PHASE_SCAN)
        printf("Scanning Redis, %llu of %llu keys: ", (unsigned long long)run->looked,
               (unsigned long long)run->size);
    else if (run->phase == PHASE_LIST)
        printf("Listing the bucket, %llu keys: ", (unsigned long long)run->looked);
    else
        printf("%zu keys pending: ", key_set_len(&copy->pending));
    say_counts(copy);
}

static void say_bucket(const Target *target) {
    if (target->is_new)
        printf("Created the bucket %s with %lld replica%s.\n", target->bucket, target->replicas,
               target->replicas == 1 ? "" : "s");
    if (target->max_age_ns)
        printf(
            "The bucket has a TTL: keys expire there after %lld s at most, whatever Redis says.\n",
            target->max_age_ns / NS_PER_S);
    if (target->history != 1 && target->marker_ttl_ns > NS_PER_S)
        printf(
            "The bucket has a history, so no key expires there before its marker TTL of %lld s.\n",
            target->marker_ttl_ns / NS_PER_S);
}

/* ---- changes ---- */

static void on_flush(void *cookie) {
    Run *run = cookie;

    if (run->phase != PHASE_BEGIN)
        puts("Redis was flushed, or changes faster than it is copied: beginning a new pass.");
    run->phase = PHASE_BEGIN;
}

static void on_changed(void *cookie, Slice key) {
    Run *run = cookie;

    if (key_set_len(&run->copy->pending) >= PENDING_KEYS_MAX) {
        key_set_clear(&run->copy->pending);
        on_flush(run);
    }
    copy_note_key(run->copy, key);
}

/* Tracking begins before the pass, so that no change falls between the two. */
static Outcome reconnect(Run *run) {
    Copy *copy = run->copy;
    RedisLink *tracking = &run->tracker.link;

    if (!copy->link.bio && !redis_open(&copy->link))
        return copy_drop_link(copy, &copy->link);
    if (copy->mode != MODE_FOLLOW || tracking->bio)
        return OUTCOME_DONE;
    run->phase = PHASE_BEGIN;
    return tracker_open(&run->tracker, redis_pattern_prefix(copy->pattern))
               ? OUTCOME_DONE
               : copy_drop_link(copy, tracking);
}

/* ---- a pass ---- */

static Outcome begin_pass(Run *run) {
    Copy *copy = run->copy;
    Buf others = {0};
    const bool is_inspected = source_inspect(&copy->link, &run->size, &others);
    Slice key;
    void *value;

    buf_done(&others);
    if (!is_inspected)
        return copy_drop_link(copy, &copy->link);
    for (size_t at = 0; map_next(&copy->skipped, &at, &key, &value);) /* they may be gone */
        key_set_add(&copy->pending, key);
    copy->counts.unchanged = copy->counts.foreign = 0;
    run->cursor = run->looked = run->round_left = 0;
    run->phase = PHASE_SCAN;
    return OUTCOME_DONE;
}

static void on_scanned(void *cookie, Slice key) {
    Run *run = cookie;
    run->looked++;
    key_set_add(&run->copy->pending, key);
}

static Outcome scan_on(Run *run) {
    Copy *copy = run->copy;

    if (!source_scan(&copy->link, copy->pattern, &run->cursor, on_scanned, run))
        return copy_drop_link(copy, &copy->link);
    if (run->cursor == 0) {
        buf_clear(&run->after);
        run->looked = 0;
        run->phase = PHASE_LIST;
    }
    return OUTCOME_DONE;
}

static Outcome list_on(Run *run) {
    Copy *copy = run->copy;
    Batch *page = &copy->batch;
    Slice keys[BATCH_KEYS_MAX];
    size_t count = 0;
    Buf key = {0};

    arena_reset(page->arena);
    page->len = 0;
    const Outcome outcome = target_list(&copy->target, &run->after, page);
    if (outcome != OUTCOME_DONE)
        return outcome;
    for (size_t i = 0; i < page->len; i++) {
        buf_clear(&key);
        if (!redis_key_decode(&key, page->items[i].kv_key)) {
            if (redis_key_matches(copy->pattern, page->items[i].kv_key))
                copy_note_foreign(copy, page->items[i].kv_key);
        } else if (redis_key_matches(copy->pattern, buf_slice(&key))) {
            keys[count++] = arena_copy(page->arena, buf_slice(&key));
        }
    }
    buf_done(&key);
    run->looked += page->len;
    if (!source_find_absent(&copy->link, keys, count, copy_note_key, copy)) {
        run->phase = PHASE_BEGIN;
        return copy_drop_link(copy, &copy->link);
    }
    if (run->after.len == 0)
        run->phase = PHASE_LAST_KEYS;
    return OUTCOME_DONE;
}

/* Changes and the pass get about the same share of the work, so that neither starves. */
static Outcome find_keys(Run *run) {
    const KeySet *pending = &run->copy->pending;
    const Phase phase = run->phase;
    const size_t before = key_set_len(pending);
    const size_t wanted = before + (before < ROUND_KEYS_MIN   ? ROUND_KEYS_MIN
                                    : before < ROUND_KEYS_MAX ? before
                                                              : ROUND_KEYS_MAX);
    Outcome outcome = OUTCOME_DONE;

    for (size_t asked = before; outcome == OUTCOME_DONE && asked < wanted;
         asked += BATCH_KEYS_MAX) {
        outcome = phase == PHASE_SCAN ? scan_on(run) : list_on(run);
        if (run->phase != phase)
            break;
    }
    run->round_left = key_set_len(pending);
    return outcome;
}

static void end_pass(Run *run) {
    Copy *copy = run->copy;

    if (key_set_len(&copy->suspects)) {
        if (key_set_len(&copy->pending))
            return;
        nats_Sleep(RECHECK_PAUSE_MS);
        key_set_clear(&copy->pending);
        copy->pending = copy->suspects;
        copy->suspects = (KeySet){0};
    }
    copy->is_rechecking = true;
    run->phase = PHASE_FOLLOW;
    if (copy->mode == MODE_FOLLOW) {
        printf("Copied, and following changes: ");
        say_counts(copy);
    }
}

static Outcome step(Run *run) {
    Copy *copy = run->copy;
    Outcome outcome = OUTCOME_DONE;

    if (run->phase == PHASE_BEGIN)
        outcome = begin_pass(run);
    else if (run->round_left == 0 && run->phase == PHASE_LAST_KEYS)
        end_pass(run);
    else if (run->round_left == 0 && run->phase != PHASE_FOLLOW)
        outcome = find_keys(run);
    if (outcome != OUTCOME_DONE || key_set_len(&copy->pending) == 0)
        return outcome;
    outcome = copy_some_keys(copy);
    if (outcome == OUTCOME_DONE)
        run->round_left -= copy->batch.len < run->round_left ? copy->batch.len : run->round_left;
    else if (run->round_left) /* its keys are last now */
        run->round_left = key_set_len(&copy->pending);
    return outcome;
}

static bool is_idle(const Run *run) {
    return run->phase == PHASE_FOLLOW && key_set_len(&run->copy->pending) == 0;
}

/* ---- the loop ---- */

typedef enum Listening {
    LISTENING,
    STOPPING, /* the changes up to now are still wanted */
    DEAF,
} Listening;

static Outcome listen_to_changes(Run *run, Listening *listening) {
    Tracker *tracker = &run->tracker;

    if (*listening == DEAF)
        return OUTCOME_DONE;
    if (*listening == LISTENING && is_idle(run))
        redis_wait(&tracker->link);
    if (!(*listening == LISTENING ? tracker_drain(tracker) : tracker_sync(tracker)))
        return copy_drop_link(run->copy, &tracker->link);
    if (*listening == STOPPING)
        *listening = DEAF;
    return OUTCOME_DONE;
}

/* False: it gives up. */
static bool pause_after_failure(Run *run, Listening listening) {
    const uint64_t now_ns = clock_mono_ns();
    const bool has_lost_redis = !run->copy->link.bio || !run->tracker.link.bio;

    if (run->failing_since_ns == 0) {
        run->failing_since_ns = now_ns;
        printf("%s. Trying again.\n", buf_text(&run->copy->error));
    } else if (listening == STOPPING && has_lost_redis) {
        return false;
    }
    nats_Sleep(RETRY_PAUSE_MS);
    return listening == LISTENING ||
           now_ns - run->failing_since_ns < (uint64_t)PATIENCE_S * NS_PER_S;
}

static bool run_to_end(Run *run, const AtomicCount *stops) {
    Listening listening = run->copy->mode == MODE_FOLLOW ? LISTENING : DEAF;

    while (listening != DEAF || !is_idle(run)) {
        if (listening == LISTENING && atomic_count_get(stops)) {
            listening = STOPPING;
            puts("Finishing what is pending. Another signal ends the copy at once.");
        }
        Outcome outcome = reconnect(run);
        if (outcome == OUTCOME_DONE)
            outcome = listen_to_changes(run, &listening);
        if (outcome == OUTCOME_DONE)
            outcome = step(run);
        if (outcome == OUTCOME_FAILED ||
            (outcome == OUTCOME_AGAIN && !pause_after_failure(run, listening)))
            return false;
        if (outcome == OUTCOME_DONE) {
            run->failing_since_ns = 0;
            say_progress(run);
        }
    }
    return true;
}

/* Redis comes first, so that a wrong address leaves no empty bucket behind. */
static bool open_sides(Run *run) {
    Copy *copy = run->copy;
    Buf others = {0};
    const bool is_open = reconnect(run) == OUTCOME_DONE &&
                         source_inspect(&copy->link, &run->size, &others) &&
                         target_open(&copy->target, copy->mode != MODE_VERIFY);

    if (is_open) {
        printf("Redis at %s has %llu keys.\n", copy->target.origin, (unsigned long long)run->size);
        if (others.len)
            printf("Its other databases with keys are left out: %s.\n", buf_text(&others));
        say_bucket(&copy->target);
    }
    buf_done(&others);
    return is_open;
}

int copy_run(Copy *copy, const AtomicCount *stops) {
    Run run = {.copy = copy, .said_ns = clock_mono_ns()};

    run.tracker =
        (Tracker){.link = copy->link, .on_key = on_changed, .on_flush = on_flush, .cookie = &run};
    const bool is_done = open_sides(&run) && run_to_end(&run, stops);
    redis_close(&run.tracker.link);
    buf_done(&run.after);
    if (!is_done) {
        (void)fprintf(stderr, "copy-redis: %s\n", buf_text(&copy->error));
        return EXIT_NOT_DONE;
    }
    if (copy->counts.foreign)
        printf("The bucket also has keys that this copy did not write. They stay; --verify names "
               "them.\n");
    printf("Done: ");
    say_counts(copy);
    return copy->counts.different || copy->skipped.len ? EXIT_DIFFERENT : EXIT_EQUAL;
}
