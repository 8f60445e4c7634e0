#include "admin/redis/copy_run.h"

#include <stdio.h>

#include "admin/redis/copy_listing.h"
#include "io/clock.h"
#include "proto/redis/redis_key.h"
#include "proto/url.h"

enum {
    /* Beyond it, a new pass takes the place of the keys that Redis has reported. */
    PENDING_KEYS_MAX = 2 * 1000 * 1000,
    /* A pass finds so many keys, and goes on when they are copied. */
    ROUND_KEYS_MIN = 4 * BATCH_KEYS_MAX,
    ROUND_KEYS_MAX = 100 * BATCH_KEYS_MAX,
    RECHECK_PAUSE_MS = 1000,
    PASS_PAUSE_MS = 1000, /* where Redis reports no changes */
    CHECK_INTERVAL_S = 1,
    PROGRESS_S = 2,
    FOLLOW_PROGRESS_S = 10,
    RETRY_PAUSE_MS = 500,
    PATIENCE_S = 60, /* with a bucket that does not answer; following waits for ever */
};

typedef enum Phase {
    PHASE_LOOK_FOR_LOSS,
    PHASE_BEGIN,
    PHASE_SCAN,
    PHASE_LIST,
    PHASE_LAST_KEYS,
    PHASE_FOLLOW,
} Phase;

typedef struct Run {
    Copy *copy;
    Phase phase;
    uint64_t generation; /* of the source, which the phase is about */
    uint64_t passes;     /* completed in that generation */
    ScanPosition scan;
    Listing listing;
    uint64_t size, looked; /* keys that Redis has, and that the scan has seen */
    size_t round_left;     /* of the pending keys, so many are copied before the pass goes on */
    uint64_t said_ns, said_changes;
    uint64_t failing_since_ns; /* 0: the last step has worked */
    Buf said_failure;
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
    const bool is_following =
        run->phase == PHASE_FOLLOW || (run->passes && !copy->shards.is_tracking);

    if (now_ns - run->said_ns <
            (uint64_t)(is_following ? FOLLOW_PROGRESS_S : PROGRESS_S) * NS_PER_S ||
        (is_following && changes == run->said_changes))
        return;
    run->said_ns = now_ns;
    run->said_changes = changes;
    if (run->phase == PHASE_SCAN)
        printf("Scanning Redis, %llu of %llu keys: ", (unsigned long long)run->looked,
               (unsigned long long)run->size);
    else if (run->phase == PHASE_LIST || run->phase == PHASE_LOOK_FOR_LOSS)
        printf("Listing the bucket, %llu keys: ", (unsigned long long)run->listing.listed);
    else
        printf("%zu keys pending: ", key_set_len(&copy->pending));
    say_counts(copy);
}

static void say_ttl(const Target *target) {
    if (target_can_exempt(target))
        printf("The bucket has a TTL: a plain put expires after %lld s. Copied keys keep the "
               "expiry that they have in Redis, or none.\n",
               target->max_age_ns / NS_PER_S);
    else
        printf(
            "The bucket has a TTL: keys expire there after %lld s at most, whatever Redis says.\n",
            target->max_age_ns / NS_PER_S);
}

static void say_bucket(const Target *target) {
    if (target->is_new)
        printf("Created the bucket %s with %lld replica%s.\n", target->bucket, target->replicas,
               target->replicas == 1 ? "" : "s");
    if (target->max_age_ns && !target->ttl_ns)
        say_ttl(target);
    if (target->history != 1 && target->marker_ttl_ns > NS_PER_S)
        printf(
            "The bucket has a history, so no key expires there before its marker TTL of %lld s.\n",
            target->marker_ttl_ns / NS_PER_S);
}

/* ---- changes ---- */

static void repeat_pass(Run *run) {
    if (run->phase > PHASE_BEGIN)
        run->phase = PHASE_BEGIN;
}

static void on_flush(void *cookie) {
    Run *run = cookie;

    if (run->phase > PHASE_BEGIN)
        puts("Redis was flushed, or changes faster than it is copied: beginning a new pass.");
    repeat_pass(run);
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
    const Tracker callbacks = {.on_key = on_changed, .on_flush = on_flush, .cookie = run};

    if (copy->shards.is_connected)
        return OUTCOME_DONE;
    if (!shards_connect(&copy->shards))
        return copy_disconnect(copy);
    if (copy->mode != MODE_FOLLOW)
        return OUTCOME_DONE;
    if (!shards_track(&copy->shards, &callbacks, redis_pattern_prefix(copy->pattern)))
        return copy_disconnect(copy);
    if (!copy->shards.is_tracking)
        printf("%s. Following by one pass after another instead, which reads all keys each time.\n",
               buf_text(copy->error));
    return OUTCOME_DONE;
}

/* ---- a pass ---- */

static void begin_generation(Run *run) {
    const Copy *copy = run->copy;

    run->generation = copy->shards.generation;
    run->passes = 0;
    listing_reset(&run->listing);
    run->phase =
        copy->mode == MODE_VERIFY || copy->allows_mass_delete ? PHASE_BEGIN : PHASE_LOOK_FOR_LOSS;
}

static Outcome look_for_loss(Run *run) {
    const Outcome outcome = listing_look_for_loss(&run->listing, run->copy);

    if (outcome == OUTCOME_DONE && run->listing.after.len == 0)
        run->phase = PHASE_BEGIN;
    return outcome;
}

static Outcome begin_pass(Run *run) {
    Copy *copy = run->copy;
    Slice key;
    void *value;

    if (!shards_count_keys(&copy->shards, &run->size))
        return copy_disconnect(copy);
    for (size_t at = 0; map_next(&copy->skipped, &at, &key, &value);) /* they may be gone */
        key_set_add(&copy->pending, key);
    copy->counts.unchanged = copy->counts.foreign = 0;
    run->scan = (ScanPosition){0};
    run->looked = run->round_left = 0;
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

    if (!shards_scan(&copy->shards, copy->pattern, &run->scan, on_scanned, run))
        return copy_disconnect(copy);
    if (run->scan.shard == copy->shards.count) {
        listing_reset(&run->listing);
        run->phase = PHASE_LIST;
    }
    return OUTCOME_DONE;
}

static Outcome list_on(Run *run) {
    const Outcome outcome = listing_queue_absent(&run->listing, run->copy);

    if (outcome == OUTCOME_DONE && run->listing.after.len == 0)
        run->phase = PHASE_LAST_KEYS;
    return outcome;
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

/* A first or shorter TTL waits for the end of a pass, which has exempted the copied keys. */
static Outcome apply_ttl(Run *run) {
    Copy *copy = run->copy;
    Target *target = &copy->target;

    if (!shards_check(&copy->shards)) /* else the pass may have missed keys */
        return copy_disconnect(copy);
    if (copy->counts.foreign || run->listing.listed > run->listing.matched) {
        side_fail(&target->admin.side,
                  "the keys are copied, but --ttl is not set: the bucket has other keys too, which "
                  "could expire at once. To set it anyway: nats kv edit %s --ttl %llds",
                  target->bucket, target->ttl_ns / NS_PER_S);
        return OUTCOME_FAILED;
    }
    const Outcome outcome = target_apply_ttl(target);
    if (outcome == OUTCOME_DONE)
        say_ttl(target);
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
    run->passes++;
    if (copy->mode == MODE_FOLLOW && (run->passes == 1 || copy->shards.is_tracking)) {
        printf("Copied, and following changes: ");
        say_counts(copy);
    }
}

static Outcome step(Run *run) {
    Copy *copy = run->copy;
    Outcome outcome = OUTCOME_DONE;

    if (run->phase == PHASE_BEGIN && !shards_check(&copy->shards)) /* a resync looks like a flush */
        return copy_disconnect(copy);
    if (run->generation != copy->shards.generation)
        begin_generation(run);
    if (run->phase == PHASE_LOOK_FOR_LOSS)
        return look_for_loss(run);
    if (run->round_left == 0 && run->phase == PHASE_LAST_KEYS && copy->target.ttl_ns)
        return apply_ttl(run);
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
    return run->phase == PHASE_FOLLOW && key_set_len(&run->copy->pending) == 0 &&
           run->generation == run->copy->shards.generation;
}

/* ---- the loop ---- */

typedef enum Listening {
    LISTENING,
    STOPPING, /* the changes up to now are still wanted */
    DEAF,
} Listening;

static Outcome take_changes(Run *run) {
    Shards *shards = &run->copy->shards;

    if (shards->is_tracking) {
        if (is_idle(run))
            shards_wait(shards);
        return shards_take_changes(shards, tracker_drain) ? OUTCOME_DONE
                                                          : copy_disconnect(run->copy);
    }
    if (is_idle(run)) {
        nats_Sleep(PASS_PAUSE_MS);
        repeat_pass(run);
    }
    return OUTCOME_DONE;
}

static Outcome take_last_changes(Run *run) {
    Copy *copy = run->copy;
    const json_int_t max_age_ns = copy->target.max_age_ns;
    const Outcome outcome =
        copy->mode == MODE_FOLLOW ? target_refresh(&copy->target) : OUTCOME_DONE;

    if (outcome != OUTCOME_DONE)
        return outcome;
    if (copy->target.max_age_ns != max_age_ns) /* keys have been written for another TTL */
        repeat_pass(run);
    if (!shards_await_primary(&copy->shards))
        return copy_disconnect(copy);
    if (!copy->shards.is_tracking)
        repeat_pass(run);
    else if (!shards_take_changes(&copy->shards, tracker_sync))
        return copy_disconnect(copy);
    return OUTCOME_DONE;
}

static Outcome listen_to_changes(Run *run, Listening *listening) {
    if (*listening != STOPPING)
        return *listening == LISTENING ? take_changes(run) : OUTCOME_DONE;
    const Outcome outcome = take_last_changes(run);
    if (outcome == OUTCOME_DONE)
        *listening = DEAF;
    return outcome;
}

static bool is_finished(const Run *run, Listening listening) {
    return listening == DEAF && is_idle(run) && run->copy->shards.is_connected;
}

/* Each second, and after the last read. */
static Outcome check_source(Run *run, Listening listening) {
    Shards *shards = &run->copy->shards;
    const bool is_due = is_finished(run, listening) || clock_mono_ns() - shards->checked_ns >
                                                           (uint64_t)CHECK_INTERVAL_S * NS_PER_S;

    return !is_due || shards_check(shards) ? OUTCOME_DONE : copy_disconnect(run->copy);
}

/* False: it gives up. */
static bool pause_after_failure(Run *run, Listening listening) {
    const uint64_t now_ns = clock_mono_ns();
    const bool has_lost_redis = !run->copy->shards.is_connected;
    const Slice failure = buf_slice(run->copy->error);

    if (run->failing_since_ns == 0 || !slice_equal(failure, buf_slice(&run->said_failure))) {
        printf("%.*s. Trying again.\n", SLICE_ARG(failure));
        buf_clear(&run->said_failure);
        buf_append(&run->said_failure, failure);
    }
    if (run->failing_since_ns == 0) {
        run->failing_since_ns = now_ns;
    } else if (listening == STOPPING && has_lost_redis) {
        return false;
    }
    nats_Sleep(RETRY_PAUSE_MS);
    return listening == LISTENING ||
           now_ns - run->failing_since_ns < (uint64_t)PATIENCE_S * NS_PER_S;
}

static bool run_to_end(Run *run, const AtomicCount *stops) {
    Listening listening = run->copy->mode == MODE_FOLLOW ? LISTENING : STOPPING;

    while (!is_finished(run, listening)) {
        if (listening == LISTENING && atomic_count_get(stops)) {
            listening = STOPPING;
            puts("Finishing what is pending. Another signal ends the copy at once.");
        }
        run->copy->is_listening = listening == LISTENING;
        Outcome outcome = reconnect(run);
        if (outcome == OUTCOME_DONE)
            outcome = listen_to_changes(run, &listening);
        if (outcome == OUTCOME_DONE)
            outcome = step(run);
        if (outcome == OUTCOME_DONE)
            outcome = check_source(run, listening);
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

static void name_origin(Copy *copy) {
    const Source *source = &copy->shards.given.source;
    char database[24];

    if (copy->source_name)
        buf_append(&copy->origin, slice_of_text(copy->source_name));
    else if (source->sentinels.count)
        buf_append(&copy->origin, buf_slice(&source->sentinels.master));
    else
        url_write_address(&copy->origin, source->options.url.host, source->options.url.port);
    (void)snprintf(database, sizeof database, "/%llu",
                   (unsigned long long)source->options.url.database);
    if (!slice_ends_with(buf_slice(&copy->origin), slice_of_text(database)))
        buf_append(&copy->origin, slice_of_text(database));
    copy->target.origin = buf_text(&copy->origin);
}

/* Redis comes first, so that a wrong address leaves no empty bucket behind. */
static bool open_sides(Run *run) {
    Copy *copy = run->copy;
    Source *source = &copy->shards.given.source;

    if (reconnect(run) != OUTCOME_DONE || !shards_count_keys(&copy->shards, &run->size))
        return false;
    if (source->sentinels.master.len && !source->sentinels.count)
        return redis_fail(&source->link, "this is no Sentinel, which --sentinel-master needs");
    name_origin(copy);
    if (!target_open(&copy->target, copy->mode != MODE_VERIFY))
        return false;
    printf("Redis at %s has %llu keys.\n", copy->target.origin, (unsigned long long)run->size);
    if (copy->shards.map)
        printf("It is a Redis Cluster, with all %d slots on %zu primar%s.\n", REDIS_SLOTS,
               copy->shards.count, copy->shards.count == 1 ? "y" : "ies");
    if (source->status.other_databases[0])
        printf("The databases with these numbers have keys too, and are left out: %s.\n",
               source->status.other_databases);
    if (!source->status.used_memory)
        puts("Redis refuses INFO, so evictions will not be noticed. Give its user +info.");
    if (copy->mode == MODE_VERIFY && copy->target.ttl_ns) {
        puts("The bucket's TTL differs from --ttl.");
        copy->counts.different++;
        copy->target.ttl_ns = 0;
    }
    say_bucket(&copy->target);
    return true;
}

static int say_result(Copy *copy) {
    if (copy->counts.foreign)
        puts("The bucket also has keys that this copy did not write. They stay; --verify names "
             "them.");
    if (copy->doubtful_origin.len)
        printf("Keys that Redis lacks were copied from %s. If that is this Redis, copy with "
               "--source-name %s to delete them. If not, copy with --source-name %s.\n",
               buf_text(&copy->doubtful_origin), buf_text(&copy->doubtful_origin),
               copy->target.origin);
    if (copy->shards.evicted)
        printf("Redis has evicted %llu keys meanwhile, which the bucket may lack too. Reading "
               "needs some of its memory: raise maxmemory.\n",
               (unsigned long long)copy->shards.evicted);
    printf("Done: ");
    say_counts(copy);
    const bool is_equal = !copy->counts.different && !copy->skipped.len &&
                          !copy->doubtful_origin.len && !copy->shards.evicted &&
                          !key_set_len(&copy->with_groups);
    return is_equal ? EXIT_EQUAL : EXIT_DIFFERENT;
}

int copy_run(Copy *copy, const AtomicCount *stops) {
    Run run = {.copy = copy, .said_ns = clock_mono_ns()};

    const bool is_done = open_sides(&run) && run_to_end(&run, stops);
    listing_reset(&run.listing);
    buf_done(&run.said_failure);
    if (is_done)
        return say_result(copy);
    (void)fprintf(stderr, "copy-redis: %s\n", buf_text(copy->error));
    return EXIT_NOT_DONE;
}
