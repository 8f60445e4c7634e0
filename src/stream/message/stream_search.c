/* A search asks the subjects that its filters cover, and walks the messages beside that. The way
 * that ends first gives the answer.
 *
 * A step is abandoned at an index block that is not in memory (index_try.h). So the progress is
 * right at each look-up. */
#include "stream/message/stream_search.h"

#include "base/mem.h"
#include "proto/subject.h"
#include "stream/index/seq_sort.h"
#include "stream/index/subject_chain.h"
#include "stream/message/match_scan.h"
#include "stream/message/messages_private.h"
#include "stream/message/stream_index.h"

enum {
    AT_ONCE_MESSAGES = 4096,
    LOOKS_PER_STEP = 6144, /* at subjects, or along the chain of one */
    SLOTS_PER_STEP = 512,
    SORTS_PER_LOOK = 2,
    LOOKS_PER_FILTER = 8,
    LOOKS_PER_LINK = 4,     /* of a chain */
    HOLDING_STEPS_MAX = 16, /* then a search becomes a scan, if it can */
    /* This limit holds for a count that needs no chains, which would take far longer as a scan. */
    SUMMING_STEPS_MAX = 128,
    LINKS_MAX = HOLDING_STEPS_MAX * LOOKS_PER_STEP / LOOKS_PER_LINK,
    RESTARTS_MAX = 3,  /* then the search takes one turn, however long */
    WAITING_MAX = 1024 /* further callers search in one turn, which slows them down */
};

/* How far a search has come. */
typedef struct Progress {
    StreamState state; /* that it searches */
    uint64_t looks;    /* left in this step */
    size_t filter_at;
    uint64_t scan_looks; /* that the scans of the filters have taken */
    bool is_shared_scan; /* see filters_share_a_scan */
    SubjectCursor cursor;
    SubjectIdList chains; /* subjects that have messages on both sides of from */
    uint64_t chain_at;    /* in the last of them; 0 = it is not begun */
    uint64_t links;       /* about so many are to be followed in the chains */
    uint64_t slot_at, slot_count;
    size_t wanted_lasts; /* at or above from */
    size_t lasts_cap;
    SeqSort *sort; /* has the lasts */
} Progress;

struct Search {
    Link link;   /* in queue */
    List *queue; /* Messages.searches, .scans or .found */
    Stream *stream;
    SearchWanted wanted;
    FilterLookup *lookup; /* that it has made for them, or NULL */
    bool is_all;          /* the filters cover every subject */
    unsigned steps, restarts;
    bool is_over; /* the result of the last try */
    void (*done)(void *cookie);
    void *cookie;
    Progress progress;
    Found found;
};

static const Slice all_subjects = LIT(">");

static bool is_of_lasts(const Search *search) {
    return search->wanted.what == SEARCH_LASTS || search->wanted.what == SEARCH_FIRST_OF_LASTS;
}

/* Messages come only at the end, so the same numbers mean the same messages. */
static bool is_current(const Search *search) {
    const StreamState *then = &search->progress.state, *now = &search->stream->state;
    return then->last_seq == now->last_seq && then->messages == now->messages &&
           then->first_seq == now->first_seq && then->last_time_ns == now->last_time_ns &&
           then->damaged == now->damaged;
}

static void forget_progress(Search *search) {
    Progress *progress = &search->progress;
    mem_free(progress->sort ? seq_sort_end(progress->sort) : search->found.lasts);
    vec_done(&progress->chains);
}

static void start(Search *search) {
    Stream *stream = search->stream;
    forget_progress(search);
    search->is_all = stream_covers_all(stream, &search->wanted.filters);
    search->found = (Found){0};
    search->progress = (Progress){
        .state = stream->state,
        .cursor = subject_cursor_at(&stream->subjects, 0),
        .slot_at =
            search->wanted.what == SEARCH_LAST ? stream->state.last_seq : search->wanted.from,
    };
}

static void spend(Progress *progress, uint64_t looks) {
    progress->looks -= looks < progress->looks ? looks : progress->looks;
}

static void note_first(Found *found, uint64_t seq) {
    if (seq && (!found->first || seq < found->first))
        found->first = seq;
}

/* ---- by subjects ---- */

/* The messages of the subject on the shorter side of from, if they are evenly spread. */
static uint64_t guess_links(const Jumps *jumps, const SubjectEntry *entry, uint64_t from) {
    const double share = (double)jumps_distance(jumps, entry->first, from) /
                         (double)jumps_distance(jumps, entry->first, entry->last);
    return (uint64_t)(entry->count * (share < 0.5 ? share : 1 - share));
}

static void visit_from(Search *search, SubjectId id, const SubjectEntry *entry) {
    const uint64_t from = search->wanted.from;
    if (entry->last < from)
        return;
    if (entry->first >= from) {
        search->found.count += entry->count;
        note_first(&search->found, entry->first);
    } else {
        vec_push(&search->progress.chains, id);
        if (search->wanted.what == SEARCH_COUNT && entry->count < search->stream->state.messages)
            search->progress.links += guess_links(&search->stream->jumps, entry, from);
    }
}

/* False: there are more than the caller wants. */
static bool visit_last(Search *search, SubjectId id, const SubjectEntry *entry) {
    Stream *stream = search->stream;
    Progress *progress = &search->progress;
    const SearchWanted *wanted = &search->wanted;
    Found *found = &search->found;
    uint64_t seq = entry->last;
    if (wanted->upto && seq > wanted->upto)
        seq = subject_chain_upto(stream->index, &stream->subjects, id, wanted->upto);
    note_first(found, seq);
    if (!seq || wanted->what != SEARCH_LASTS)
        return true;
    if (found->last_count == progress->lasts_cap) {
        progress->lasts_cap = progress->lasts_cap ? progress->lasts_cap * 2 : 16;
        found->lasts = mem_realloc(found->lasts, progress->lasts_cap * sizeof *found->lasts);
    }
    found->lasts[found->last_count++] = seq;
    progress->wanted_lasts += seq >= wanted->from;
    return !wanted->max || progress->wanted_lasts <= wanted->max;
}

static bool visit(void *cookie, SubjectId id, SubjectEntry *entry) {
    Search *search = cookie;
    const Filters *filters = &search->wanted.filters;
    const Slice subject = subject_entry_text(entry);
    if ((search->progress.is_shared_scan && !filters_match(filters, subject)) ||
        filters_match_before(filters, search->progress.filter_at, subject))
        return true;
    if (is_of_lasts(search))
        return visit_last(search, id, entry);
    if (search->wanted.what != SEARCH_LAST)
        visit_from(search, id, entry);
    else if (entry->last > search->found.first)
        search->found.first = entry->last;
    return true;
}

/* True: all are visited, or enough. */
static bool scan_subjects(Search *search) {
    SubjectIndex *subjects = &search->stream->subjects;
    Progress *progress = &search->progress;
    const Filters filters = search->is_all ? (Filters){&all_subjects, 1} : search->wanted.filters;
    for (; progress->filter_at < filters.count; progress->filter_at++) {
        Slice pattern =
            progress->is_shared_scan ? all_subjects : filters.patterns[progress->filter_at];
        ScanEnd end;
        if (progress->looks < LOOKS_PER_FILTER)
            return false;
        spend(progress, LOOKS_PER_FILTER / 2);
        const uint64_t allowed = progress->looks;
        if (subject_has_wildcard(pattern))
            end = subject_index_scan_some(subjects, pattern, &progress->cursor, &progress->looks,
                                          visit, search);
        else
            end = subject_index_scan(subjects, pattern, visit, search) ? SCAN_WHOLE : SCAN_STOPPED;
        progress->scan_looks += allowed - progress->looks;
        search->stream->messages->looks += allowed - progress->looks;
        if (end == SCAN_PAUSED)
            return false;
        if (end == SCAN_STOPPED || progress->is_shared_scan)
            progress->filter_at = filters.count - 1;
        progress->is_shared_scan =
            filters_share_a_scan(&filters, search->stream, progress->scan_looks);
        progress->cursor = subject_cursor_at(subjects, 0);
    }
    return true;
}

/* Finds the subject's first message at or above from. Returns where its chain is to be walked to
 * count them, on the side that seems shorter; 0 = it need not be. */
static uint64_t begin_chain(Search *search, SubjectId id) {
    Stream *stream = search->stream;
    const SubjectEntry entry = *subject_index_entry(&stream->subjects, id);
    const uint64_t from = search->wanted.from;
    bool is_counted = search->wanted.what == SEARCH_COUNT;
    spend(&search->progress, LOOKS_PER_FILTER);
    if (is_counted && entry.count == stream->state.messages) {
        search->found.count = msg_index_count_from(stream->index, from);
        search->found.first = msg_index_next(stream->index, from);
        return 0;
    }
    const Jumps *jumps = &search->stream->jumps;
    if (is_counted &&
        jumps_distance(jumps, from, entry.last) >= jumps_distance(jumps, entry.first, from)) {
        search->found.count += entry.count;
        return entry.first;
    }
    uint64_t seq = 0, steps = SEEK_STEPS_MAX;
    if (!subject_chain_seek_within(stream->index, &stream->subjects, id, from, &steps, &seq))
        search->progress.links += LINKS_MAX; /* too many */
    spend(&search->progress, (SEEK_STEPS_MAX - steps) * LOOKS_PER_LINK);
    note_first(&search->found, seq);
    return is_counted ? seq : 0;
}

/* Before from it takes messages off the count, behind from it adds them. Returns the next one. */
static uint64_t walk_chain(Search *search, uint64_t seq) {
    const MsgIndex *index = search->stream->index;
    uint64_t next = subject_chain_next(index, seq, msg_index_get(index, seq));
    spend(&search->progress, LOOKS_PER_LINK);
    if (seq >= search->wanted.from) {
        search->found.count++;
        return next;
    }
    search->found.count--;
    if (next < search->wanted.from)
        return next;
    note_first(&search->found, next);
    return 0;
}

static bool walk_chains(Search *search) {
    Progress *progress = &search->progress;
    while (progress->links < LINKS_MAX) {
        if (!progress->chain_at && !progress->chains.len)
            return true;
        if (progress->looks == 0)
            return false;
        if (progress->chain_at) {
            progress->chain_at = walk_chain(search, progress->chain_at);
        } else {
            progress->chain_at = begin_chain(search, progress->chains.at[progress->chains.len - 1]);
            progress->chains.len--;
        }
    }
    return false;
}

static bool sort_lasts(Search *search) {
    Progress *progress = &search->progress;
    Found *found = &search->found;
    if (!progress->sort)
        progress->sort = seq_sort_new(found->lasts, found->last_count, progress->state.first_seq,
                                      progress->state.last_seq);
    if (!seq_sort_step(progress->sort, progress->looks * SORTS_PER_LOOK))
        return false;
    found->lasts = seq_sort_end(progress->sort);
    found->has_lasts = true;
    progress->sort = NULL;
    return true;
}

/* ---- by messages ---- */

static bool walk_slots(Search *search) {
    Stream *stream = search->stream;
    Progress *progress = &search->progress;
    const bool is_down = search->wanted.what == SEARCH_LAST;
    const MsgSlot *slot;
    MsgScan scan;
    uint64_t seq;
    unsigned left = SLOTS_PER_STEP;
    (is_down ? msg_scan_down : msg_scan_up)(&scan, stream->index, progress->slot_at);
    scan.is_as_stored = true;
    while ((slot = is_down ? msg_scan_next_down(&scan, &seq) : msg_scan_next_up(&scan, &seq))) {
        if (left-- == 0) {
            progress->slot_at = seq;
            return false;
        }
        const bool matches =
            slot->subject && filters_match(&search->wanted.filters,
                                           subject_index_text(&stream->subjects, slot->subject));
        progress->slot_at = is_down ? seq - 1 : seq + 1;
        if (!matches)
            continue;
        if (progress->slot_count++ == 0)
            search->found.first = seq;
        if (search->wanted.what != SEARCH_COUNT)
            break;
    }
    search->found.count = progress->slot_count;
    return true;
}

/* ---- steps ---- */

/* True: it was the last. */
static bool step(Search *search) {
    search->progress.looks = LOOKS_PER_STEP;
    if (is_of_lasts(search))
        return scan_subjects(search) && (search->wanted.what != SEARCH_LASTS || sort_lasts(search));
    if (search->wanted.what == SEARCH_COUNT)
        return (scan_subjects(search) && walk_chains(search)) || walk_slots(search);
    return walk_slots(search) || (scan_subjects(search) && walk_chains(search));
}

static void take_step(void *cookie) {
    Search *search = cookie;
    search->is_over = step(search);
    search->steps++;
}

static void take_scan_step(void *cookie) {
    Search *search = cookie;
    search->is_over =
        match_scan_step(search->stream->scan, &search->found.first, &search->found.count);
}

static void on_block(Wait *wait, WaitEnd end) {
    (void)end;
    Messages *messages = CONTAINER_OF(wait, Messages, search_wait);
    if (messages->search_count)
        worker_run_next_turn(messages->stream->group.home, &messages->search_task);
}

/* False: the stream's searches sleep until an index block has come. */
static bool try_step(Search *search, IndexLookups *take) {
    Messages *messages = search->stream->messages;
    if (stream_index_try(search->stream, take, search))
        return true;
    task_cancel(&messages->search_task);
    wait_cancel(&messages->search_wait);
    stream_index_wait(search->stream, &messages->search_wait);
    if (search->stream->is_searched)
        (void)stream_index_may_apply(search->stream, false); /* or an entry asks in each turn */
    return false;
}

static bool should_scan(const Search *search) {
    const Progress *progress = &search->progress;
    const bool is_sum =
        search->wanted.what == SEARCH_COUNT && !progress->chains.len && !progress->chain_at;
    return (search->wanted.what == SEARCH_NEXT || search->wanted.what == SEARCH_COUNT) &&
           (search->steps >= (is_sum ? SUMMING_STEPS_MAX : HOLDING_STEPS_MAX) ||
            progress->links >= LINKS_MAX);
}

static void note_done(Search *search) {
    if (search->wanted.what == SEARCH_LAST)
        search->found.count = search->found.first != 0;
    vec_done(&search->progress.chains);
    search->queue = &search->stream->messages->found;
    list_push_back(search->queue, &search->link);
}

static void enter_queue(Search *search) {
    Messages *messages = search->stream->messages;
    search->queue = should_scan(search) ? &messages->scans : &messages->searches;
    if (search->queue == &messages->scans)
        vec_done(&search->progress.chains);
    list_push_back(search->queue, &search->link);
    messages->search_count++;
    worker_run_next_turn(search->stream->group.home, &messages->search_task);
}

static void leave_queue(Search *search) {
    Messages *messages = search->stream->messages;
    if (messages->searches.next == &search->link)
        search->stream->is_searched = false;
    if (messages->scans.next == &search->link)
        match_scan_end(search->stream);
    list_remove(&search->link);
    if (--messages->search_count == 0)
        task_cancel(&messages->search_task);
}

static void finish(Search *search) {
    leave_queue(search);
    note_done(search);
    if (search->done)
        search->done(search->cookie);
}

static void advance_search(Search *search) {
    Stream *stream = search->stream;
    if (!is_current(search) ||
        subject_cursor_is_stale(&search->progress.cursor, &stream->subjects)) {
        search->restarts += stream->is_searched;
        start(search);
    }
    stream->is_searched = true;
    while (try_step(search, take_step)) {
        if (search->is_over) {
            finish(search);
            return;
        }
        if (should_scan(search)) {
            leave_queue(search);
            enter_queue(search);
            return;
        }
        if (search->restarts < RESTARTS_MAX)
            return;
    }
}

/* A purge of everything ends the stream's scan, which then begins again. */
static void advance_scan(Search *search) {
    Stream *stream = search->stream;
    const SearchWanted *wanted = &search->wanted;
    if (!stream->scan)
        match_scan_begin(stream, &wanted->filters, wanted->from, wanted->what == SEARCH_COUNT);
    if (!try_step(search, take_scan_step) || !search->is_over)
        return;
    search->progress.state = stream->state;
    search->is_all = false;
    finish(search);
}

static void on_turn(Task *task) {
    Messages *messages = CONTAINER_OF(task, Messages, search_task);
    worker_run_next_turn(messages->stream->group.home, task);
    if (!list_is_empty(&messages->scans))
        advance_scan(CONTAINER_OF(messages->scans.next, Search, link));
    if (!list_is_empty(&messages->searches))
        advance_search(CONTAINER_OF(messages->searches.next, Search, link));
}

bool stream_is_large(const Stream *stream) {
    return stream->state.messages > AT_ONCE_MESSAGES;
}

static bool is_quick(Stream *stream, const SearchWanted *wanted) {
    const Filters *filters = &wanted->filters;
    uint64_t seq;
    if (!stream_is_large(stream))
        return true;
    switch (wanted->what) {
    case SEARCH_NEXT:
        return stream_covers_all(stream, filters);
    case SEARCH_COUNT:
        return wanted->from > stream->state.last_seq - SLOTS_PER_STEP ||
               stream_covers_all(stream, filters) || search_found(stream, wanted);
    case SEARCH_LAST:
        return stream_last_nearby(stream, filters, &seq);
    default:
        return false;
    }
}

Search *search_begin(Stream *stream, const SearchWanted *wanted, void (*done)(void *cookie),
                     void *cookie) {
    Messages *messages = stream->messages;
    if (messages->search_count == WAITING_MAX || is_quick(stream, wanted))
        return NULL;
    Search *search = mem_alloc(sizeof *search);
    *search = (Search){.stream = stream, .wanted = *wanted, .done = done, .cookie = cookie};
    if (!wanted->filters.lookup)
        search->wanted.filters.lookup = search->lookup =
            filter_lookup_new(wanted->filters.patterns, wanted->filters.count);
    start(search);
    if (stream_index_try(stream, take_step, search) && search->is_over)
        note_done(search);
    else
        enter_queue(search);
    return search;
}

void search_hurry(Search *search) {
    Link *first = search->queue->next;
    if (first == &search->link)
        return;
    list_remove(&search->link);
    list_push_back(first->next, &search->link); /* in a ring, that is in front of the second */
}

bool search_is_done(const Search *search) {
    return search == NULL || search->queue == &search->stream->messages->found;
}

void search_free(Search *search) {
    if (search == NULL)
        return;
    if (search_is_done(search))
        list_remove(&search->link);
    else
        leave_queue(search);
    forget_progress(search);
    filter_lookup_free(search->lookup);
    mem_free(search);
}

void searches_init(Stream *stream) {
    list_init(&stream->messages->searches);
    list_init(&stream->messages->scans);
    list_init(&stream->messages->found);
    task_init(&stream->messages->search_task, on_turn);
    stream->messages->search_wait.done = on_block;
    link_init(&stream->messages->search_wait.link);
}

/* ---- what is found ---- */

static bool has_filters(const Search *search, const Filters *filters) {
    const Filters *own = &search->wanted.filters;
    if (search->is_all && filters->count == 0)
        return true;
    if (own->count != filters->count)
        return false;
    for (size_t i = 0; own->patterns != filters->patterns && i < own->count; i++)
        if (!slice_equal(own->patterns[i], filters->patterns[i]))
            return false;
    return true;
}

static bool answers(const Search *search, const SearchWanted *asked) {
    const SearchWanted *own = &search->wanted;
    const uint64_t first = search->found.first, last_seq = search->stream->state.last_seq;
    /* No match lies between the two places. */
    bool is_same_start = own->from <= asked->from && (!first || asked->from <= first);
    switch (asked->what) {
    case SEARCH_NEXT:
        return (own->what == SEARCH_NEXT || own->what == SEARCH_COUNT) && is_same_start;
    case SEARCH_COUNT:
        return own->what == SEARCH_LAST ? !first || asked->from == first
                                        : own->what == SEARCH_COUNT && is_same_start;
    case SEARCH_LAST:
        return own->what == SEARCH_LAST;
    case SEARCH_LASTS:
        return search->found.has_lasts && own->from == asked->from && own->max == asked->max &&
               (own->upto ? own->upto : last_seq) == (asked->upto ? asked->upto : last_seq);
    case SEARCH_FIRST_OF_LASTS:
        return is_of_lasts(search) && !own->upto && !own->max;
    }
    return false;
}

Found *search_found(Stream *stream, const SearchWanted *asked) {
    LIST_FOR_EACH(link, &stream->messages->found) {
        Search *search = CONTAINER_OF(link, Search, link);
        if (is_current(search) && answers(search, asked) && has_filters(search, &asked->filters))
            return &search->found;
    }
    return NULL;
}
