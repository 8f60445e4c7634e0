/* Finds messages by filter and time, from the indexes alone: it never reads a message. */
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "proto/subject.h"
#include "stream/index/seq_sort.h"
#include "stream/index/subject_chain.h"
#include "stream/message/messages_private.h"
#include "stream/message/stream_index.h"

enum {
    /* A search alternates: it scans so many slots, then asks the subject index about as many
       subjects. Each round takes four times as many. */
    LOOK_FIRST = 64,
    LOOK_MOST = 16384,
    /* Up to this round, the search visits at most PASSES_NEARBY subjects, matching or not. */
    LOOK_NEARBY = 4096,
    PASSES_NEARBY = 2048,
    SUBJECTS_FEW = 64, /* up to so many matching subjects are sought one by one */
    CACHE_SLOTS = 512,
    SUBJECTS_PER_SLOT = 4, /* counting so many costs as much as matching one slot's subject */
    LOOKS_PER_LOOKUP = 4,  /* of a subject among many filters */
    UNITS_PER_LOOK = 2,    /* of the turn's budget */
    SAMPLES = 64,
    SAMPLE_HITS_MIN = 4, /* fewer may be chance */
};

bool filters_match_before(const Filters *filters, size_t count, Slice subject) {
    if (filters->lookup)
        return count && filter_lookup_covers(filters->lookup, count, subject);
    for (size_t i = 0; i < count; i++)
        if (subject_matches(filters->patterns[i], subject))
            return true;
    return false;
}

bool filters_match(const Filters *filters, Slice subject) {
    return filters->count == 0 || filters_match_before(filters, filters->count, subject);
}

bool filters_share_a_scan(const Filters *filters, const Stream *stream, uint64_t looks) {
    return filters->lookup && looks > stream->state.num_subjects * LOOKS_PER_LOOKUP;
}

bool filters_have_wildcard(const Filters *filters) {
    for (size_t i = 0; i < filters->count; i++)
        if (subject_has_wildcard(filters->patterns[i]))
            return true;
    return false;
}

/* The pattern is like "a.b.>", and every subject of the stream matches it. */
static bool is_below_all(Stream *stream, Slice pattern) {
    if (pattern.len < 3 || pattern.ptr[pattern.len - 1] != '>' || stream->state.damaged)
        return false;
    Slice prefix = slice_first(pattern, pattern.len - 1);
    return !subject_has_wildcard(prefix) && subject_index_is_all_below(&stream->subjects, prefix);
}

bool stream_covers_all(Stream *stream, const Filters *filters) {
    for (size_t i = 0; !filters->lookup && i < filters->count; i++)
        if (stream_all_filter(filters->patterns[i]) || is_below_all(stream, filters->patterns[i]))
            return true;
    return filters->count == 0;
}

uint64_t stream_next_of_all(const Stream *stream, uint64_t from) {
    return msg_index_next(stream->index, from);
}

/* ---- every matching subject, each once ---- */

typedef struct EachMatch {
    const Filters *filters;
    size_t at;
    SubjectEach *each;
    void *cookie;
} EachMatch;

static bool each_once(void *cookie, SubjectId id, SubjectEntry *entry) {
    const EachMatch *match = cookie;
    return filters_match_before(match->filters, match->at, subject_entry_text(entry)) ||
           match->each(match->cookie, id, entry);
}

static bool each_of_the_rest(void *cookie, SubjectId id, SubjectEntry *entry) {
    const EachMatch *match = cookie;
    return !filters_match(match->filters, subject_entry_text(entry)) ||
           each_once(cookie, id, entry);
}

/* Subtracts the subjects that it visits from *looks. */
static bool scan_filters(Stream *stream, EachMatch *match, uint64_t *looks) {
    SubjectIndex *subjects = &stream->subjects;
    for (const uint64_t allowed = *looks; match->at < match->filters->count; match->at++) {
        Slice pattern = match->filters->patterns[match->at];
        SubjectCursor cursor = subject_cursor_at(subjects, 0);
        if (filters_share_a_scan(match->filters, stream, allowed - *looks))
            return subject_index_scan_some(subjects, LIT(">"), &cursor, looks, each_of_the_rest,
                                           match) == SCAN_WHOLE;
        if (subject_has_wildcard(pattern)
                ? subject_index_scan_some(subjects, pattern, &cursor, looks, each_once, match) !=
                      SCAN_WHOLE
                : !subject_index_scan(subjects, pattern, each_once, match))
            return false;
    }
    return true;
}

/* False: each has stopped it, or wildcards have led to more than looks subjects. */
static bool each_match_within(Stream *stream, const Filters *filters, uint64_t looks,
                              SubjectEach *each, void *cookie) {
    if (stream_covers_all(stream, filters))
        return subject_index_scan(&stream->subjects, LIT(">"), each, cookie);
    uint64_t left = looks;
    bool is_whole = scan_filters(stream, &(EachMatch){filters, 0, each, cookie}, &left);
    stream->messages->looks += looks - left;
    return is_whole;
}

static void each_match(Stream *stream, const Filters *filters, SubjectEach *each, void *cookie) {
    (void)each_match_within(stream, filters, UINT64_MAX, each, cookie);
}

/* ---- a cache of match results for scans of slots ---- */

typedef struct FilterCache {
    Stream *stream;
    const Filters *filters;
    SubjectId last;
    bool last_matches;
    unsigned asked;
    uint64_t known[CACHE_SLOTS]; /* subject << 1 | matches; cleared when it is first used */
} FilterCache;

static void cache_init(FilterCache *cache, Stream *stream, const Filters *filters) {
    cache->stream = stream;
    cache->filters = filters;
    cache->last = 0;
    cache->last_matches = false;
    cache->asked = 0;
}

static bool cache_matches(FilterCache *cache, SubjectId id) {
    if (id == cache->last)
        return cache->last_matches;
    if (++cache->asked == 32)
        memset(cache->known, 0, sizeof cache->known);

    uint64_t *known = cache->asked >= 32 ? &cache->known[id * 2654435761u >> 23] : NULL;
    bool matches;
    if (known && *known >> 1 == id) {
        matches = *known & 1;
    } else {
        const SubjectIndex *subjects = &cache->stream->subjects;
        matches = filters_match(cache->filters, subject_index_text(subjects, id));
        if (known)
            *known = (uint64_t)id << 1 | matches;
    }
    cache->last = id;
    cache->last_matches = matches;
    return matches;
}

static void scan_for_filters(MsgScan *scan, const Stream *stream, uint64_t from) {
    msg_scan_up(scan, stream->index, from);
    scan->is_as_stored = true;
}

/* ---- next ---- */

typedef struct Seek {
    Stream *stream;
    uint64_t from;
    uint64_t bound; /* no match lies before it */
    unsigned seen, seen_max;
    unsigned few;
    SubjectId ids[SUBJECTS_FEW];
} Seek;

static bool narrow(void *cookie, SubjectId id, SubjectEntry *entry) {
    Seek *seek = cookie;
    if (++seek->seen > seek->seen_max)
        return false;
    if (entry->last < seek->from)
        return true;
    uint64_t low = entry->first > seek->from ? entry->first : seek->from;
    if (low < seek->bound)
        seek->bound = low;
    if (seek->few < SUBJECTS_FEW)
        seek->ids[seek->few] = id;
    seek->few++;
    return true;
}

/* Lowers *best (0 = none) to the subject's first message at or above from. False: that is not
 * nearby, and look_max says that it has to be. */
static bool seek_subject(Stream *stream, SubjectId id, uint64_t from, uint64_t look_max,
                         uint64_t *best) {
    uint64_t seq, steps = look_max <= LOOK_NEARBY ? SEEK_STEPS_MAX : UINT64_MAX;
    if (!subject_chain_seek_within(stream->index, &stream->subjects, id, from, &steps, &seq))
        return false;
    if (seq && (!*best || seq < *best))
        *best = seq;
    return true;
}

/* Asks the subject index for the earliest possible match (*out_bound). True: *out_seq is the
 * answer; 0 = none. */
static bool ask_subjects(Stream *stream, const Filters *filters, uint64_t from, unsigned look,
                         uint64_t *out_seq, uint64_t *out_bound) {
    Seek seek = {.stream = stream, .from = from, .bound = UINT64_MAX, .seen_max = look};
    uint64_t passes =
        look <= LOOK_NEARBY ? (look < PASSES_NEARBY / 4 ? look * 4 : PASSES_NEARBY) : UINT64_MAX;
    *out_bound = from;
    if (!each_match_within(stream, filters, passes, narrow, &seek))
        return false;
    *out_seq = 0;
    if (seek.few == 0)
        return true;
    *out_bound = seek.bound;
    if (seek.few > SUBJECTS_FEW)
        return false;
    for (unsigned i = 0; i < seek.few; i++)
        if (!seek_subject(stream, seek.ids[i], from, look, out_seq))
            return false;
    return true;
}

static bool next_of_literals(Stream *stream, const Filters *filters, uint64_t from,
                             uint64_t look_max, uint64_t *out_seq) {
    *out_seq = 0;
    for (size_t i = 0; i < filters->count; i++) {
        SubjectId id = subject_index_find(&stream->subjects, filters->patterns[i]);
        if (id && !seek_subject(stream, id, from, look_max, out_seq))
            return false;
    }
    return true;
}

/* False: the round of look_max has not found it. */
static bool next_by_scan(Stream *stream, const Filters *filters, uint64_t from, uint64_t look_max,
                         uint64_t *out_seq) {
    FilterCache cache;
    MsgScan scan;
    const MsgSlot *slot;
    uint64_t seq, bound;
    unsigned look = LOOK_FIRST;
    size_t left = look > filters->count ? look : filters->count;

    cache_init(&cache, stream, filters);
    scan_for_filters(&scan, stream, from);
    while ((slot = msg_scan_next_up(&scan, &seq))) {
        if (slot->subject && cache_matches(&cache, slot->subject))
            break;
        stream->messages->looks++;
        if (--left)
            continue;
        if (!filters_have_wildcard(filters))
            return next_of_literals(stream, filters, seq + 1, look_max, out_seq);
        if (ask_subjects(stream, filters, seq + 1, look, out_seq, &bound))
            return true;
        if (look >= look_max)
            return false;
        if (bound > seq + 1)
            scan_for_filters(&scan, stream, bound);
        look = look < LOOK_MOST ? look * 4 : look;
        left = look > filters->count ? look : filters->count;
    }
    *out_seq = slot ? seq : 0;
    return true;
}

static bool find_next(Stream *stream, const Filters *filters, uint64_t from, uint64_t look_max,
                      uint64_t *out_seq) {
    const Found *found;
    if (stream_covers_all(stream, filters))
        *out_seq = msg_index_next(stream->index, from);
    else if (from > stream->state.last_seq)
        *out_seq = 0;
    else if (!list_is_empty(&stream->messages->found) &&
             (found = search_found(stream, &(SearchWanted){SEARCH_NEXT, *filters, from})))
        *out_seq = found->first;
    else if (!filters->lookup && !filters_have_wildcard(filters))
        return next_of_literals(stream, filters, from, look_max, out_seq);
    else
        return next_by_scan(stream, filters, from, look_max, out_seq);
    return true;
}

uint64_t stream_next(Stream *stream, const Filters *filters, uint64_t from) {
    uint64_t seq = 0;
    (void)find_next(stream, filters, from, UINT64_MAX, &seq);
    return seq;
}

typedef struct Nearby {
    Stream *stream;
    const Filters *filters;
    uint64_t from, *seq;
    bool is_found;
} Nearby;

static void find_next_nearby(void *cookie) {
    Nearby *nearby = cookie;
    nearby->is_found =
        find_next(nearby->stream, nearby->filters, nearby->from, LOOK_NEARBY, nearby->seq);
}

bool stream_next_nearby(Stream *stream, const Filters *filters, uint64_t from, uint64_t *out_seq) {
    const uint64_t looks = stream->messages->looks;
    Nearby nearby = {stream, filters, from, out_seq, false};
    const bool is_found = stream_index_try(stream, find_next_nearby, &nearby) && nearby.is_found;
    worker_spend(stream->group.home, (stream->messages->looks - looks) * UNITS_PER_LOOK);
    return is_found;
}

/* ---- last ---- */

typedef struct Newest {
    Stream *stream;
    uint64_t upto, best;
} Newest;

static bool take_newest(void *cookie, SubjectId id, SubjectEntry *entry) {
    Newest *newest = cookie;
    uint64_t seq = entry->last;
    if (seq <= newest->best || entry->first > newest->upto)
        return true;
    if (seq > newest->upto)
        seq =
            subject_chain_upto(newest->stream->index, &newest->stream->subjects, id, newest->upto);
    if (seq > newest->best)
        newest->best = seq;
    return true;
}

/* False: it is not among the newest messages, and the filters have a wildcard. */
static bool find_last(Stream *stream, const Filters *filters, uint64_t upto, uint64_t *out_seq) {
    Newest newest = {stream, upto, 0};
    if (stream_covers_all(stream, filters)) {
        *out_seq = msg_index_prev(stream->index, upto);
        return true;
    }
    if (!filters_have_wildcard(filters)) {
        each_match(stream, filters, take_newest, &newest);
        *out_seq = newest.best;
        return true;
    }
    FilterCache cache;
    MsgScan scan;
    cache_init(&cache, stream, filters);
    msg_scan_down(&scan, stream->index, upto);
    for (unsigned left = LOOK_FIRST; left; left--) {
        uint64_t seq;
        const MsgSlot *slot = msg_scan_next_down(&scan, &seq);
        if (!slot || (slot->subject && cache_matches(&cache, slot->subject))) {
            *out_seq = slot ? seq : 0;
            return true;
        }
    }
    return false;
}

static void find_last_nearby(void *cookie) {
    Nearby *nearby = cookie;
    Newest newest = {nearby->stream, UINT64_MAX, 0};
    nearby->is_found =
        find_last(nearby->stream, nearby->filters, UINT64_MAX, &newest.best) ||
        each_match_within(nearby->stream, nearby->filters, PASSES_NEARBY, take_newest, &newest);
    if (nearby->is_found)
        *nearby->seq = newest.best;
}

bool stream_last_nearby(Stream *stream, const Filters *filters, uint64_t *out_seq) {
    Nearby nearby = {stream, filters, 0, out_seq, false};
    return stream_index_try(stream, find_last_nearby, &nearby) && nearby.is_found;
}

uint64_t stream_last(Stream *stream, const Filters *filters, uint64_t upto) {
    Newest newest = {stream, upto ? upto : UINT64_MAX, 0};
    if (find_last(stream, filters, newest.upto, &newest.best))
        return newest.best;
    const Found *found = upto ? NULL : search_found(stream, &(SearchWanted){SEARCH_LAST, *filters});
    if (found)
        return found->first;
    each_match(stream, filters, take_newest, &newest);
    return newest.best;
}

/* ---- counts and lists ---- */

uint64_t stream_seq_at_time(Stream *stream, int64_t time_ns) {
    uint64_t seq = msg_index_at_time(stream->index, time_ns);
    return seq ? seq : stream->state.last_seq + 1;
}

typedef struct Count {
    Stream *stream;
    uint64_t from, total;
} Count;

static bool add_count(void *cookie, SubjectId id, SubjectEntry *entry) {
    Count *count = cookie;
    count->total +=
        subject_chain_count(count->stream->index, &count->stream->subjects, id, entry, count->from);
    return true;
}

static uint64_t count_by_slots(Stream *stream, const Filters *filters, uint64_t from) {
    FilterCache cache;
    MsgScan scan;
    const MsgSlot *slot;
    uint64_t seq, count = 0;
    cache_init(&cache, stream, filters);
    scan_for_filters(&scan, stream, from);
    while ((slot = msg_scan_next_up(&scan, &seq)))
        count += slot->subject && cache_matches(&cache, slot->subject);
    return count;
}

/* Scans from the newest message until it has seen all damaged ones. */
static uint64_t count_damaged(const Stream *stream, const Filters *filters, uint64_t from,
                              bool is_all) {
    uint64_t found = 0, count = 0, seq;
    const MsgSlot *slot;
    MsgScan scan;
    if (!stream->state.damaged)
        return 0;
    msg_scan_down(&scan, stream->index, stream->state.last_seq);
    while (found < stream->state.damaged && (slot = msg_scan_next_down(&scan, &seq)) &&
           seq >= from) {
        if (!(slot->size & MSG_DAMAGED))
            continue;
        found++;
        count +=
            is_all || (slot->subject && filters_match(filters, stream_slot_subject(stream, slot)));
    }
    return count;
}

uint64_t stream_count(Stream *stream, const Filters *filters, uint64_t from) {
    bool is_all = stream_covers_all(stream, filters);
    if (from > stream->state.last_seq)
        return 0;
    uint64_t slots = jumps_distance(&stream->jumps, from, stream->state.last_seq) + 1;
    /* Beyond so many subjects it is cheaper to look at the messages. */
    uint64_t looks = slots < UINT32_MAX ? slots * SUBJECTS_PER_SLOT + filters->count : UINT64_MAX;
    Count count = {stream, from, 0};
    const Found *found = search_found(stream, &(SearchWanted){SEARCH_COUNT, *filters, from});
    if (is_all)
        count.total = msg_index_count_from(stream->index, from);
    else if (found)
        count.total = found->count;
    else if (!each_match_within(stream, filters, looks, add_count, &count))
        count.total = count_by_slots(stream, filters, from);
    return count.total - count_damaged(stream, filters, from, is_all);
}

typedef struct Lasts {
    Stream *stream;
    uint64_t upto;
    uint64_t from;
    size_t left; /* of those at or above from */
    uint64_t *at;
    size_t len, cap;
} Lasts;

static bool add_last(void *cookie, SubjectId id, SubjectEntry *entry) {
    Lasts *lasts = cookie;
    uint64_t seq = entry->last;
    if (seq > lasts->upto)
        seq = subject_chain_upto(lasts->stream->index, &lasts->stream->subjects, id, lasts->upto);
    if (!seq)
        return true;
    if (lasts->len == lasts->cap) {
        lasts->cap = lasts->cap ? lasts->cap * 2 : 16;
        lasts->at = mem_realloc(lasts->at, lasts->cap * sizeof *lasts->at);
    }
    lasts->at[lasts->len++] = seq;
    return seq < lasts->from || lasts->left-- > 0;
}

static bool take_first_last(void *cookie, SubjectId id, SubjectEntry *entry) {
    uint64_t *first = cookie;
    if (!*first || entry->last < *first)
        *first = entry->last;
    return true;
}

uint64_t stream_first_of_lasts(Stream *stream, const Filters *filters) {
    const Found *found = search_found(stream, &(SearchWanted){SEARCH_FIRST_OF_LASTS, *filters});
    uint64_t first = found ? found->first : 0;
    if (!found)
        each_match(stream, filters, take_first_last, &first);
    return first;
}

size_t stream_last_per_subject(Stream *stream, const Filters *filters, uint64_t upto,
                               uint64_t **out_seqs) {
    return stream_few_last_per_subject(stream, filters, upto, 0, SIZE_MAX, out_seqs);
}

size_t stream_few_last_per_subject(Stream *stream, const Filters *filters, uint64_t upto,
                                   uint64_t from, size_t max, uint64_t **out_seqs) {
    Lasts lasts = {.stream = stream, .upto = upto ? upto : UINT64_MAX, .from = from, .left = max};
    Found *found = search_found(
        stream, &(SearchWanted){SEARCH_LASTS, *filters, from, upto, max == SIZE_MAX ? 0 : max});
    if (found) {
        *out_seqs = found->lasts;
        found->lasts = NULL;
        found->has_lasts = false;
        return found->last_count;
    }
    each_match(stream, filters, add_last, &lasts);
    SeqSort *sort =
        seq_sort_new(lasts.at, lasts.len, stream->state.first_seq, stream->state.last_seq);
    (void)seq_sort_step(sort, SIZE_MAX);
    *out_seqs = seq_sort_end(sort);
    return lasts.len;
}

static bool begins_like_a_filter(const Filters *filters, Slice subject) {
    for (size_t i = 0; i < filters->count; i++)
        if (slice_starts_with(subject, subject_literal_begin(filters->patterns[i])))
            return true;
    return false;
}

/* Samples the messages at uneven distances, as subjects often alternate. */
static uint64_t guess_subjects_below(Stream *stream, const Filters *filters) {
    const StreamState *state = &stream->state;
    uint64_t span = state->messages + stream_deleted_count(stream), hits = 0;
    for (uint64_t i = 0; state->messages && i < SAMPLES; i++) {
        uint64_t seq = msg_index_next(
            stream->index, jumps_advance(&stream->jumps, state->first_seq, hash_u64(i) % span));
        const MsgSlot *slot = seq ? msg_index_get(stream->index, seq) : NULL;
        hits += slot && slot->subject &&
                begins_like_a_filter(filters, stream_slot_subject(stream, slot));
    }
    return hits < SAMPLE_HITS_MIN ? 0 : state->num_subjects * hits / SAMPLES;
}

static bool go_on(void *cookie, SubjectId id, SubjectEntry *entry) {
    return true;
}

typedef struct Guess {
    Stream *stream;
    const Filters *filters;
    uint64_t few, subjects;
} Guess;

static void make_guess(void *cookie) {
    Guess *guess = cookie;
    const uint64_t subjects = guess_subjects_below(guess->stream, guess->filters);
    if (subjects > guess->few &&
        !each_match_within(guess->stream, guess->filters, guess->few, go_on, NULL))
        guess->subjects = subjects;
}

/* A guess is not worth a wait for the disk. */
uint64_t stream_guess_scan(Stream *stream, const Filters *filters, uint64_t few) {
    Guess guess = {stream, filters, few, 0};
    if (stream_covers_all(stream, filters))
        return stream->state.num_subjects > few ? stream->state.num_subjects : 0;
    return filters_have_wildcard(filters) && stream_index_try(stream, make_guess, &guess)
               ? guess.subjects
               : 0;
}

typedef struct SomeLasts {
    Stream *stream;
    const Filters *filters;
    uint64_t at, upto;
    size_t left, len;
    uint64_t *seqs;
} SomeLasts;

static void find_some_lasts(void *cookie) {
    SomeLasts *some = cookie;
    Stream *stream = some->stream;
    bool is_all = stream_covers_all(stream, some->filters);
    MsgScan scan;
    const MsgSlot *slot;
    uint64_t seq;
    msg_scan_up(&scan, stream->index, some->at);
    for (; (slot = msg_scan_next_up(&scan, &seq)) && seq <= some->upto; some->at = seq + 1) {
        if (some->left-- == 0)
            return;
        if (!slot->subject)
            continue;
        uint64_t next = subject_chain_next(stream->index, seq, slot);
        if ((next == 0 || next > some->upto) &&
            (is_all || filters_match(some->filters, stream_slot_subject(stream, slot))))
            some->seqs[some->len++] = seq;
    }
    some->at = 0;
}

/* A missing index block only ends the step early. */
size_t stream_some_lasts(Stream *stream, const Filters *filters, uint64_t *at, uint64_t upto,
                         size_t max, uint64_t *out_seqs) {
    SomeLasts some = {stream, filters, *at ? *at : 1, upto, max, 0, out_seqs};
    (void)stream_index_try(stream, find_some_lasts, &some);
    *at = some.at;
    return some.len;
}

void stream_subject_state(Stream *stream, Slice subject, SubjectState *out_state) {
    const SubjectEntry *entry = subject_index_live(&stream->subjects, subject);
    *out_state = (SubjectState){.subject = subject};
    if (entry)
        *out_state = (SubjectState){subject, entry->count, entry->first, entry->last};
}
