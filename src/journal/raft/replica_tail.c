#include "journal/raft/replica_tail.h"

#include "base/assert.h"

/* What a read for one entry may pass over. */
enum { SPAN_BYTES_MAX = 1024 * 1024 };

static uint64_t span_last(const TailSpan *span) {
    return span->first + span->count - 1;
}

void replica_tail_begin(ReplicaTail *tail, uint64_t index, uint64_t term) {
    tail->before = index;
    tail->before_term = (uint32_t)term;
    tail->aside = 0;
    tail->contradicted = 0;
    vec_clear(&tail->spans);
    vec_clear(&tail->changes);
    vec_clear(&tail->reappended);
}

void replica_tail_done(ReplicaTail *tail) {
    vec_done(&tail->spans);
    vec_done(&tail->changes);
    vec_done(&tail->reappended);
}

uint64_t replica_tail_last(const ReplicaTail *tail) {
    return tail->spans.len ? span_last(&tail->spans.at[tail->spans.len - 1]) : tail->before;
}

/* This finds the span that index lies in. */
static size_t find_span(const ReplicaTail *tail, uint64_t index) {
    ASSERT(index > tail->before && index <= replica_tail_last(tail));
    size_t from = 0, to = tail->spans.len;
    while (to - from > 1) {
        size_t middle = from + (to - from) / 2;
        if (tail->spans.at[middle].first <= index)
            from = middle;
        else
            to = middle;
    }
    return from;
}

uint64_t replica_tail_term(const ReplicaTail *tail, uint64_t index) {
    if (index == tail->before)
        return tail->before_term;
    return tail->spans.at[find_span(tail, index)].term;
}

static bool lies_near(LogPosition from, LogPosition place) {
    if (!from || !place)
        return from == place; /* neither is durable */
    return log_position_segment(from) == log_position_segment(place) && place > from &&
           place - from < SPAN_BYTES_MAX;
}

/* index follows what is there. */
static void add(TailSpans *spans, uint64_t index, uint64_t term, LogPosition place) {
    TailSpan *last = spans->len ? &spans->at[spans->len - 1] : NULL;
    if (last && last->term == term && last->count < UINT32_MAX && lies_near(last->place, place))
        last->count++;
    else
        vec_push(spans, ((TailSpan){index, 1, (uint32_t)term, place}));
}

static void add_entry(ReplicaTail *tail, const ConsensusEntry *entry, LogPosition place) {
    uint64_t index = replica_tail_last(tail) + 1;
    add(&tail->spans, index, entry->term, place);
    if (entry->kind >= ENTRY_ADD_VOTER)
        vec_push(&tail->changes, ((ConsensusChange){index, *entry}));
}

void replica_tail_read(ReplicaTail *tail, uint64_t index, const ConsensusEntry *entry,
                       LogPosition place) {
    uint64_t last = replica_tail_last(tail);
    /* Terms never fall along a log: what is older than the state's last entry was replaced with it,
     * and the note of that may be lost. */
    if (index <= tail->before || entry->term < tail->before_term)
        return;
    if (index > last + 1) {
        if (index > tail->aside)
            tail->aside = index;
        return;
    }
    uint64_t term = replica_tail_term(tail, index <= last ? index : last);
    bool is_known = index <= last;
    bool fits = is_known ? entry->term == term : entry->term >= term;
    if (!fits && (!tail->contradicted || index < tail->contradicted))
        tail->contradicted = index;
    if (!is_known)
        add_entry(tail, entry, place);
}

bool replica_tail_is_whole(const ReplicaTail *tail, uint64_t commit) {
    uint64_t last = replica_tail_last(tail);
    return !tail->contradicted && tail->aside <= last && commit <= last;
}

void replica_tail_append(ReplicaTail *tail, const ConsensusEntry *entry) {
    vec_clear(&tail->reappended);
    add_entry(tail, entry, 0);
}

void replica_tail_cut(ReplicaTail *tail, uint64_t index) {
    /* Only entries that were there are cut, and all before them were there too. */
    tail->aside = index > replica_tail_last(tail) + 1 ? index - 1 : 0;
    if (tail->contradicted >= index)
        tail->contradicted = 0;
    vec_clear(&tail->reappended);
    while (tail->spans.len) {
        TailSpan *last = &tail->spans.at[tail->spans.len - 1];
        if (last->first < index) {
            if (span_last(last) >= index)
                last->count = (uint32_t)(index - last->first);
            break;
        }
        tail->spans.len--;
    }
    while (tail->changes.len && tail->changes.at[tail->changes.len - 1].index >= index)
        tail->changes.len--;
}

static void begin_note(ReplicaTail *tail, uint64_t index) {
    LogPosition place = replica_tail_floor(tail, index - 1);
    if (place && (!tail->notes_cut || place < tail->notes_cut))
        tail->notes_cut = place;
    tail->notes++;
}

void replica_tail_overwrite(ReplicaTail *tail, uint64_t index) {
    begin_note(tail, index);
    replica_tail_cut(tail, index);
}

void replica_tail_replace(ReplicaTail *tail, uint64_t index, uint64_t term) {
    begin_note(tail, replica_tail_first(tail));
    replica_tail_begin(tail, index, term);
}

void replica_tail_noted(ReplicaTail *tail) {
    ASSERT(tail->notes);
    if (--tail->notes == 0)
        tail->notes_cut = 0;
}

/* So that a span begins at index, which lies in span i; returns which one. */
static size_t split(TailSpans *spans, size_t i, uint64_t index) {
    TailSpan rest = spans->at[i];
    uint32_t before = (uint32_t)(index - rest.first);
    if (!before)
        return i;
    vec_push(spans, rest);
    memmove(spans->at + i + 2, spans->at + i + 1, (spans->len - i - 2) * sizeof rest);
    spans->at[i].count = before;
    rest.first = index;
    rest.count -= before;
    spans->at[i + 1] = rest;
    return i + 1;
}

void replica_tail_place(ReplicaTail *tail, uint64_t first, uint64_t count, uint64_t term,
                        LogPosition place) {
    uint64_t last = replica_tail_last(tail), end = first + count;
    if (tail->notes && (!tail->notes_cut || place < tail->notes_cut))
        tail->notes_cut = place; /* cut before it was durable, perhaps */
    if (first <= tail->before)
        first = tail->before + 1;
    if (end > last + 1)
        end = last + 1;
    while (first < end) {
        size_t i = find_span(tail, first);
        uint64_t next = span_last(&tail->spans.at[i]) + 1;
        if (!tail->spans.at[i].place && tail->spans.at[i].term == term) {
            i = split(&tail->spans, i, first);
            if (next > end) {
                (void)split(&tail->spans, i, end);
                next = end;
            }
            tail->spans.at[i].place = place;
        }
        first = next;
    }
}

LogPosition replica_tail_find(const ReplicaTail *tail, uint64_t index) {
    return tail->spans.at[find_span(tail, index)].place;
}

LogPosition replica_tail_floor(const ReplicaTail *tail, uint64_t index) {
    LogPosition floor = tail->notes_cut;
    for (size_t i = tail->spans.len; i-- > 0 && span_last(&tail->spans.at[i]) > index;) {
        LogPosition place = tail->spans.at[i].place;
        if (place && (!floor || place < floor))
            floor = place;
    }
    return floor;
}

void replica_tail_forget(ReplicaTail *tail, LogPosition floor, uint64_t applied) {
    size_t gone = 0;
    while (gone < tail->spans.len) {
        const TailSpan *span = &tail->spans.at[gone];
        if (!span->place || span->place >= floor || span_last(span) > applied)
            break;
        tail->before = span_last(span);
        tail->before_term = span->term;
        gone++;
    }
    if (!gone)
        return;
    tail->spans.len -= gone;
    memmove(tail->spans.at, tail->spans.at + gone, tail->spans.len * sizeof *tail->spans.at);
    while (tail->changes.len && tail->changes.at[0].index <= tail->before)
        vec_remove_ordered(&tail->changes, 0);
}

bool replica_tail_reappended(ReplicaTail *tail, uint64_t index, uint64_t term, LogPosition place) {
    TailSpans *again = &tail->reappended;
    uint64_t last = replica_tail_last(tail);
    bool is_there = index > tail->before && index <= last && replica_tail_term(tail, index) == term;
    if (again->len && (!is_there || index != span_last(&again->at[again->len - 1]) + 1))
        vec_clear(again);
    if (!is_there)
        return false;
    add(again, index, term, place);
    if (index < last)
        return false;
    while (span_last(&again->at[0]) <= tail->before) /* forgotten meanwhile */
        vec_remove_ordered(again, 0);
    TailSpan *oldest = &again->at[0];
    uint64_t first = oldest->first > tail->before ? oldest->first : tail->before + 1;
    oldest->count -= (uint32_t)(first - oldest->first);
    oldest->first = first;
    size_t kept = split(&tail->spans, find_span(tail, first), first);
    tail->spans.len = kept;
    vec_reserve(&tail->spans, again->len);
    memcpy(tail->spans.at + kept, again->at, again->len * sizeof *again->at);
    tail->spans.len += again->len;
    vec_clear(again);
    return true;
}
