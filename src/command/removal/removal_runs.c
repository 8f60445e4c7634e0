#include "command/removal/removal_runs.h"

#include "base/hash.h"
#include "io/clock.h"

enum {
    PAUSE_S_MAX = 60,
    PART_PAUSE_S_MAX = 10,   /* between the parts of one purge */
    DELETED_SLOTS = 1 << 18, /* a write whose delete is displaced counts as no loss */
    /* A client that empties a bucket and then deletes it may race with so many writes. */
    RACING_WRITES_MAX = 100,
};

/* It may have taken anything that was written before. */
static bool is_wide(const Removal *removal) {
    return removal->is_deletion || removal->purges;
}

static bool is_larger(const Removal *a, const Removal *b) {
    return is_wide(a) != is_wide(b) ? is_wide(a) : a->deletes > b->deletes;
}

static void keep_other(RemovalRuns *runs, const Removal *removal) {
    size_t least = 0;

    if (runs->other_count == OTHER_REMOVALS_MAX) {
        for (size_t i = 1; i < OTHER_REMOVALS_MAX; i++)
            if (!is_larger(&runs->others[i], &runs->others[least]))
                least = i;
        if (!is_larger(removal, &runs->others[least]))
            return;
        for (runs->other_count--; least < runs->other_count; least++)
            runs->others[least] = runs->others[least + 1];
    }
    runs->others[runs->other_count++] = *removal;
}

static void close_run(RemovalRuns *runs) {
    if (runs->has_latest)
        keep_other(runs, &runs->best);
    else
        runs->latest = runs->best;
    runs->has_latest = true;
    runs->is_open = false;
}

void removal_runs_reach(RemovalRuns *runs, int64_t time_ns) {
    if (runs->is_open && time_ns < runs->best.first_ns - (int64_t)PAUSE_S_MAX * NS_PER_S)
        close_run(runs);
}

static bool is_spent(const RemovalRuns *runs) {
    const bool may_race = runs->best.is_deletion && runs->best.deletes;
    return runs->gain <= (may_race ? -RACING_WRITES_MAX : 0);
}

bool removal_runs_is_unfinished(const RemovalRuns *runs) {
    return !runs->has_latest && runs->is_open && runs->gain > 0;
}

/* The mark differs for each removal, so that the table need not be cleared. */
static uint64_t *slot_of(RemovalRuns *runs, Slice subject, uint64_t *out_mark) {
    const uint64_t hash = hash_checksum(subject.ptr, subject.len);

    if (!runs->deleted)
        runs->deleted = mem_zalloc(DELETED_SLOTS * sizeof *runs->deleted);
    *out_mark = hash + runs->number;
    return &runs->deleted[hash % DELETED_SLOTS];
}

static void add_write(RemovalRuns *runs, Slice subject) {
    uint64_t mark, *slot = slot_of(runs, subject, &mark);

    runs->gain -= is_wide(&runs->walked) || *slot == mark;
    if (*slot == mark)
        *slot = 0;
}

static uint64_t filter_hash(const Effect *purge) {
    return hash_checksum(purge->subject.len ? purge->subject.ptr : "", purge->subject.len) | 1;
}

/* Publishers go on between the parts of a large purge. */
static bool is_earlier_part(const RemovalRuns *runs, const Effect *effect) {
    return runs->is_open && effect->may_be_part && runs->purge_filter == filter_hash(effect) &&
           effect->time_ns >= runs->best.first_ns - (int64_t)PART_PAUSE_S_MAX * NS_PER_S;
}

/* A purge that would not move the beginning must not be lost from the list. */
static bool begins_another(const RemovalRuns *runs, const Effect *effect) {
    return effect->kind == EFFECT_DELETION || is_spent(runs) ||
           (effect->kind == EFFECT_PURGE && runs->gain < runs->best_gain);
}

static void add_removal(RemovalRuns *runs, const Effect *effect) {
    Removal *walked = &runs->walked;
    uint64_t mark;

    if (runs->is_open && begins_another(runs, effect))
        close_run(runs);
    if (!runs->is_open) {
        *walked = (Removal){effect->time_ns, effect->time_ns,
                            .is_deletion = effect->kind == EFFECT_DELETION};
        runs->gain = runs->best_gain = 0;
        runs->number++;
        runs->is_open = true;
    }
    if (effect->time_ns < walked->first_ns) /* the catalog and a stream have their own clocks */
        walked->first_ns = effect->time_ns;
    walked->deletes += effect->kind == EFFECT_DELETE;
    walked->purges += effect->kind == EFFECT_PURGE;
    if (effect->kind == EFFECT_DELETE && effect->subject.len) {
        uint64_t *slot = slot_of(runs, effect->subject, &mark);
        if (*slot != mark)
            name_sample_add(&walked->sample, effect->subject);
        *slot = mark;
    }
    if (++runs->gain <= runs->best_gain)
        return;
    runs->best = *walked;
    runs->best_gain = runs->gain;
    runs->purge_filter = effect->kind == EFFECT_PURGE ? filter_hash(effect) : 0;
}

void removal_runs_add(RemovalRuns *runs, const Effect *effect) {
    removal_runs_reach(runs, effect->time_ns);
    if (is_earlier_part(runs, effect)) {
        runs->best.first_ns = effect->time_ns;
        runs->walked = runs->best;
        runs->gain = runs->best_gain;
    } else if (effect->kind != EFFECT_WRITE) {
        add_removal(runs, effect);
    } else if (runs->is_open && effect->subject.len) {
        add_write(runs, effect->subject);
    }
}

int removal_runs_compare(const RemovalRuns *a, const RemovalRuns *b) {
    const Removal *one = &a->latest, *other = &b->latest;

    if (a->has_latest != b->has_latest)
        return a->has_latest ? 1 : -1;
    if (one->last_ns != other->last_ns)
        return one->last_ns > other->last_ns ? 1 : -1;
    return (one->first_ns < other->first_ns) - (one->first_ns > other->first_ns);
}

void removal_runs_done(RemovalRuns *runs) {
    mem_free(runs->deleted);
    runs->deleted = NULL;
}
