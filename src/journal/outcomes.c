#include "journal/outcomes.h"

#include "base/sort.h"
#include "journal/raft/replica_private.h"

/* ---- writing ---- */

bool journal_notes_outcomes(const JournalGroup *group) {
    const Replica *replica = group->replica;
    return replica ? replica->is_leading && !replica->needs_followers : !group->is_memory;
}

static bool continues(const OutcomeRun *run, const EntryOutcome *outcome) {
    const EntryOutcome next = outcome_run_at(run, run->entries);
    return next.group == outcome->group && next.kind == outcome->kind &&
           next.index == outcome->index && next.base == outcome->base &&
           next.sequences == outcome->sequences && next.verdict == outcome->verdict;
}

void journal_note_outcome(Journal *journal, const EntryOutcome *outcome) {
    OutcomeRuns *runs = &journal->outcomes.runs;
    uint32_t *last = &journal->outcomes.last[(outcome->group * 3 + outcome->kind) % OUTCOME_SLOTS];

    if (*last < runs->len && continues(&runs->at[*last], outcome)) {
        runs->at[*last].entries++;
        return;
    }
    *last = (uint32_t)runs->len;
    vec_push(runs, ((OutcomeRun){*outcome, 1}));
}

Record outcomes_take_note(PendingOutcomes *pending, size_t bytes_max) {
    buf_clear(&pending->payload);
    while (pending->runs.len && pending->payload.len + OUTCOME_RUN_BYTES_MAX <= bytes_max)
        outcome_run_write(&vec_pop(&pending->runs), &pending->payload);
    vec_clear(&pending->runs);
    return (Record){
        .type = RECORD_OUTCOMES, .group = OUTCOME_GROUP, .payload = buf_slice(&pending->payload)};
}

void outcomes_done(PendingOutcomes *pending) {
    vec_done(&pending->runs);
    buf_done(&pending->payload);
}

/* ---- reading ---- */

void outcomes_read_note(OutcomeRuns *runs, const Record *note) {
    OutcomeRun run;
    for (Slice rest = note->payload; outcome_run_read(&rest, &run);)
        vec_push(runs, run);
}

static int compare(const void *a, const void *b) {
    const EntryOutcome *x = a, *y = b;
    if (x->group != y->group)
        return x->group < y->group ? -1 : 1;
    return x->kind != y->kind ? x->kind - y->kind : compare_u64(&x->index, &y->index);
}

void outcomes_sort(OutcomeRuns *runs) {
    sort_vec(runs, compare);
}

/* The last run that begins at or before index, or NULL. */
static const OutcomeRun *find_run(const OutcomeRuns *runs, uint32_t group, OutcomeKind kind,
                                  uint64_t index) {
    const EntryOutcome key = {.index = index, .group = group, .kind = (uint8_t)kind};
    size_t low = 0, high = runs->len;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (compare(&runs->at[middle].first, &key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    const OutcomeRun *run = low ? &runs->at[low - 1] : NULL;
    return run && run->first.group == group && run->first.kind == kind ? run : NULL;
}

uint64_t outcomes_last_index(const OutcomeRuns *runs, uint32_t group) {
    uint64_t last = 0;
    for (OutcomeKind kind = OUTCOME_APPLIED; kind <= OUTCOME_QUEUED; kind++) {
        const OutcomeRun *run = find_run(runs, group, kind, UINT64_MAX);
        if (run && run->first.index + run->entries - 1 > last)
            last = run->first.index + run->entries - 1;
    }
    return last;
}

bool journal_find_outcome(const Journal *journal, const JournalGroup *group, OutcomeKind kind,
                          uint64_t index, EntryOutcome *out_outcome) {
    const OutcomeRun *run = find_run(&journal->store->outcomes, group->id, kind, index);
    if (!run || index - run->first.index >= run->entries)
        return false;
    *out_outcome = outcome_run_at(run, index - run->first.index);
    return true;
}

bool journal_is_past_damage(const Journal *journal, const JournalGroup *group) {
    return group->replica ? group->index_applied <= group->damaged_upto
                          : journal->store->is_past_damage;
}

uint64_t journal_lost_records_max(const Journal *journal) {
    return journal->store->damaged_bytes / RECORD_HEADER_BYTES;
}
