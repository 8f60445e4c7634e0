/* A depth-first search for an order, which remembers the states that have led nowhere. */
#include "cluster_object_history.h"

#include "base/hash.h"
#include "base/map.h"

typedef struct State {
    uint64_t placed[HISTORY_OPS_MAX / 64]; /* a bit for each operation */
    unsigned value;
    bool is_guessed; /* an uncertain write has made the value, and nothing has needed it yet */
} State;

typedef struct Search {
    const History *history;
    Map64 visited;
    const HistoryOp *furthest;
} Search;

uint64_t history_now(void) {
    static uint64_t now;
    return ++now;
}

static bool is_placed(const State *state, unsigned i) {
    return state->placed[i / 64] >> i % 64 & 1;
}

static State place(State state, unsigned i) {
    state.placed[i / 64] |= (uint64_t)1 << i % 64;
    return state;
}

static bool fits(const HistoryOp *op, unsigned value) {
    if (op->need == NEEDS_NOTHING)
        return true;
    if (op->need == NEEDS_VALUE)
        return value == op->needed;
    return value != op->needed && (op->need == NEEDS_OTHER || value != NO_OBJECT);
}

/* The first answer of those that are not placed. NULL: there is none. */
static const HistoryOp *next_due(const History *history, const State *state) {
    const HistoryOp *due = NULL;

    for (unsigned i = 0; i < history->len; i++)
        if (!is_placed(state, i) && history->ops[i].end < (due ? due->end : NEVER_ANSWERED))
            due = &history->ops[i];
    return due;
}

static bool is_new(Search *search, const State *state) {
    uint64_t hash = hash_u64(2 * state->value + state->is_guessed + 1);

    for (unsigned i = 0; i < HISTORY_OPS_MAX / 64; i++)
        hash = hash_u64(hash ^ state->placed[i]);
    return !map64_put(&search->visited, hash | 1, search);
}

static bool may_be_next(const History *history, const State *state, const HistoryOp *op,
                        const HistoryOp *due) {
    return !is_placed(state, (unsigned)(op - history->ops)) && op->begin <= due->end &&
           fits(op, state->value) &&
           (!op->follows || is_placed(state, (unsigned)(op->follows - history->ops)));
}

/* Another uncertain write does the same, and has less time for it. */
static bool has_earlier_twin(const History *history, const State *state, const HistoryOp *op,
                             const HistoryOp *due) {
    for (const HistoryOp *twin = history->ops; twin < history->ops + history->len; twin++)
        if (twin->effect == MAY_WRITE_IN_TIME && twin->written == op->written &&
            twin->adds == op->adds && twin->need == op->need && twin->needed == op->needed &&
            (twin->end < op->end || (twin->end == op->end && twin < op)) &&
            may_be_next(history, state, twin, due))
            return true;
    return false;
}

/* Three shortcuts lose no order: a read that fits is placed at once, an uncertain write that the
 * next one would only overwrite is left out, and of equal uncertain writes only one is tried. */
static bool find_order(Search *search, State state) {
    const History *history = search->history;
    const HistoryOp *due = next_due(history, &state);

    if (!due)
        return true;
    if (!is_new(search, &state))
        return false;
    if (!search->furthest || due->end > search->furthest->end)
        search->furthest = due;
    for (Effect effect = WRITES_NOTHING; effect <= MAY_WRITE_IN_TIME; effect++)
        for (unsigned i = 0; i < history->len; i++) {
            const HistoryOp *op = &history->ops[i];
            if (op->effect != effect || !may_be_next(history, &state, op, due) ||
                (effect == MAY_WRITE_IN_TIME && has_earlier_twin(history, &state, op, due)))
                continue;
            State next = place(state, i);
            if (effect == WRITES_NOTHING) {
                next.is_guessed &= op->need == NEEDS_NOTHING;
                return find_order(search, next);
            }
            next.value = op->adds ? state.value + 1 : op->written;
            next.is_guessed = effect == MAY_WRITE_IN_TIME;
            if (!(state.is_guessed && op->need == NEEDS_NOTHING && !op->adds) &&
                find_order(search, next))
                return true;
        }
    return due->effect == MAY_WRITE_IN_TIME &&
           find_order(search, place(state, (unsigned)(due - history->ops)));
}

const HistoryOp *history_find_violation(const History *history) {
    Search search = {history};
    const bool has_order = find_order(&search, (State){.value = NO_OBJECT});

    map64_done(&search.visited);
    return has_order ? NULL : search.furthest;
}
