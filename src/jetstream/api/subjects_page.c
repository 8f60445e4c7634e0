#include "jetstream/api/subjects_page.h"

#include "base/limits.h"
#include "base/mem.h"
#include "catalog/listings.h"
#include "proto/json.h"
#include "proto/subject.h"
#include "stream/index/subject_order.h"
#include "stream/message/messages.h"
#include "stream/message/stream_index.h"
#include "stream/message/stream_search.h"
#include "stream/message/stream_wait.h"
#include "stream/write/first_subjects.h"
#include "stream/write/stream_keys.h"

enum {
    FEW_SUBJECTS = 8192, /* gathered in one turn, and put in order */
    SUBJECTS_PER_TURN = 8192,
};

typedef void PageReady(ApiCall *call, Stream *stream, const SubjectsPage *page);

static void write_one(Buf *out, Slice subject, uint64_t count) {
    if (out->len)
        buf_append_char(out, ',');
    json_write_string(out, subject);
    buf_append_char(out, ':');
    buf_append_u64(out, count);
}

/* ---- few ---- */

static bool take_few(void *cookie, SubjectId id, SubjectEntry *entry) {
    (void)id;
    FirstSubjects *subjects = cookie;
    if (subjects->len == FEW_SUBJECTS)
        return false;
    first_subjects_add(
        subjects, &(SubjectState){.subject = subject_entry_text(entry), .count = entry->count});
    return true;
}

static void write_few(FirstSubjects *subjects, uint64_t offset, SubjectsPage *page) {
    first_subjects_sort(subjects);
    page->total = subjects->len;
    for (size_t i = offset; i < subjects->len; i++)
        write_one(&page->list, subjects->at[i].subject, subjects->at[i].count);
}

typedef struct FewScan {
    Stream *stream;
    Slice filter;
    FirstSubjects subjects;
    ScanEnd end;
} FewScan;

static void scan_few(void *cookie) {
    FewScan *scan = cookie;
    SubjectIndex *index = &scan->stream->subjects;
    SubjectCursor cursor = subject_cursor_at(index, 0);
    uint64_t looks = SUBJECTS_PER_TURN;
    if (scan->stream->state.num_subjects > FEW_SUBJECTS && subject_has_wildcard(scan->filter))
        scan->end = subject_index_scan_some(index, scan->filter, &cursor, &looks, take_few,
                                            &scan->subjects);
    else
        scan->end = subject_index_scan(index, scan->filter, take_few, &scan->subjects)
                        ? SCAN_WHOLE
                        : SCAN_STOPPED;
}

/* SCAN_STOPPED: many match. SCAN_PAUSED: it takes more than a turn to tell, or the disk. */
static ScanEnd make_of_few(Stream *stream, Slice filter, uint64_t offset, SubjectsPage *page) {
    FewScan scan = {.stream = stream, .filter = filter, .end = SCAN_PAUSED};
    bool begins_open = filter.ptr[0] == '*' || filter.ptr[0] == '>';
    if (stream->state.num_subjects > FEW_SUBJECTS && begins_open)
        return SCAN_STOPPED;
    first_subjects_init(&scan.subjects, FEW_SUBJECTS);
    if (stream_index_try(stream, scan_few, &scan) && scan.end == SCAN_WHOLE)
        write_few(&scan.subjects, offset, page);
    first_subjects_done(&scan.subjects);
    return scan.end;
}

/* This makes the page when a search has found the last message of each subject. False means that
 * many match, or that those messages are cold. */
static bool make_of_found(Stream *stream, Slice filter, uint64_t offset, SubjectsPage *page) {
    FirstSubjects subjects;
    uint64_t *lasts;
    const size_t count =
        stream_few_last_per_subject(stream, &(Filters){&filter, 1}, 0, 0, FEW_SUBJECTS, &lasts);
    bool is_made = count <= FEW_SUBJECTS;
    for (size_t i = 0; is_made && i < count; i++)
        is_made = stream_index_has_message(stream, lasts[i]);
    if (is_made) {
        first_subjects_init(&subjects, FEW_SUBJECTS);
        for (size_t i = 0; i < count; i++) {
            const SubjectId id = msg_index_get(stream->index, lasts[i])->subject;
            (void)take_few(&subjects, id, subject_index_entry(&stream->subjects, id));
        }
        write_few(&subjects, offset, page);
        first_subjects_done(&subjects);
    }
    mem_free(lasts);
    return is_made ||
           (count <= FEW_SUBJECTS && make_of_few(stream, filter, offset, page) == SCAN_WHOLE);
}

/* ---- many ---- */

typedef struct PageWalk {
    SubjectsPage page;
    Wait wait;
    ApiCall *call;
    Stream *stream;
    PageReady *ready;
    Buf filter, after; /* after: the last one that was looked at */
    Slice literal;     /* what every match begins with */
    Slice pattern;     /* the filter, for the search */
    Search *search;    /* whether few match; NULL once that is known */
    uint64_t offset, seen, count;
    bool is_total_known, is_over;
    Buf end; /* the last one on the page, when it is full */
} PageWalk;

static void walk_free(PageWalk *walk) {
    search_free(walk->search);
    listing_end_walk(walk->stream->js);
    buf_done(&walk->page.list);
    buf_done(&walk->filter);
    buf_done(&walk->after);
    buf_done(&walk->end);
    mem_free(walk);
}

static void finish(PageWalk *walk) {
    if (!walk->is_total_known)
        walk->page.total = walk->seen;
    if (walk->end.len)
        stream_keys_mark(walk->stream,
                         &(KeyMark){.filter = buf_slice(&walk->filter),
                                    .after = buf_slice(&walk->end),
                                    .offset = walk->offset + LIMIT_API_SUBJECTS_PER_PAGE,
                                    .total = walk->page.total});
    walk->ready(walk->call, walk->stream, &walk->page);
    walk_free(walk);
}

/* False: all that is wanted is known. */
static bool take_one(PageWalk *walk, const SubjectEntry *entry) {
    Slice subject = subject_entry_text(entry);
    if (!slice_starts_with(subject, walk->literal))
        return false;
    if (!entry->count || !subject_matches(buf_slice(&walk->filter), subject) ||
        walk->seen++ < walk->offset)
        return true;
    if (walk->count < LIMIT_API_SUBJECTS_PER_PAGE) {
        write_one(&walk->page.list, subject, entry->count);
        if (++walk->count == LIMIT_API_SUBJECTS_PER_PAGE)
            buf_append(&walk->end, subject);
    }
    return !walk->is_total_known || walk->count < LIMIT_API_SUBJECTS_PER_PAGE;
}

static void take_some(void *cookie) {
    PageWalk *walk = cookie;
    const SubjectIndex *subjects = &walk->stream->subjects;
    bool has_begun = walk->after.len > 0;
    OrderCursor cursor = subject_order_seek(
        subjects->order, has_begun ? buf_slice(&walk->after) : walk->literal, has_begun);

    for (unsigned left = SUBJECTS_PER_TURN; left; left--) {
        const SubjectId id = subject_order_next(subjects->order, &cursor);
        const SubjectEntry *entry = id ? subject_index_entry(subjects, id) : NULL;
        walk->is_over = !entry || !take_one(walk, entry);
        if (walk->is_over)
            return;
        buf_clear(&walk->after);
        buf_append(&walk->after, subject_entry_text(entry));
    }
}

static void walk_on(PageWalk *walk) {
    Stream *stream = walk->stream;
    if (!stream_keys_are_ordered(stream, &walk->wait))
        return;
    if (!stream_index_try(stream, take_some, walk))
        stream_index_wait(stream, &walk->wait);
    else if (walk->is_over)
        finish(walk);
    else
        stream_wait_for_turn(stream, &walk->wait);
}

static void on_waited(Wait *wait, WaitEnd end) {
    PageWalk *walk = CONTAINER_OF(wait, PageWalk, wait);
    if (end == WAIT_READY) {
        walk_on(walk);
        return;
    }
    stream_end_call(walk->call, end);
    walk_free(walk);
}

static void on_searched(void *cookie) {
    PageWalk *walk = cookie;
    wait_cancel(&walk->wait);
    if (make_of_found(walk->stream, walk->pattern, walk->offset, &walk->page)) {
        walk->ready(walk->call, walk->stream, &walk->page);
        walk_free(walk);
        return;
    }
    search_free(walk->search);
    walk->search = NULL;
    walk_on(walk);
}

/* Where the page before ended. */
static void resume(PageWalk *walk) {
    const KeyMark *mark =
        stream_keys_find_mark(walk->stream, buf_slice(&walk->filter), walk->offset);
    if (!mark)
        return;
    buf_append(&walk->after, mark->after);
    walk->seen = mark->offset;
    walk->page.total = mark->total;
    walk->is_total_known = true;
}

static void make_of_many(ApiCall *call, Stream *stream, Slice filter, uint64_t offset,
                         bool may_be_few, PageReady *ready) {
    PageWalk *walk = mem_zalloc(sizeof *walk);
    walk->call = call;
    walk->stream = stream;
    walk->ready = ready;
    walk->offset = offset;
    buf_append(&walk->filter, filter);
    walk->literal = subject_literal_begin(buf_slice(&walk->filter));
    walk->wait.done = on_waited;
    link_init(&walk->wait.link);
    walk->pattern = buf_slice(&walk->filter);
    resume(walk);
    if (stream_all_filter(filter)) {
        walk->page.total = stream->state.num_subjects;
        walk->is_total_known = true;
    }
    /* A search is several times quicker than a walk in order, but holds the stream's writes. */
    if (may_be_few && offset < FEW_SUBJECTS)
        walk->search = search_begin(
            stream, &(SearchWanted){SEARCH_LASTS, {&walk->pattern, 1}, .max = FEW_SUBJECTS},
            on_searched, walk);
    if (!walk->search)
        walk_on(walk);
    else if (search_is_done(walk->search))
        on_searched(walk);
    else
        stream_wait_for_end(stream, &walk->wait);
}

void subjects_page_make(ApiCall *call, Stream *stream, Slice filter, uint64_t offset,
                        PageReady *ready) {
    SubjectsPage page = {0};
    const ScanEnd end = make_of_few(stream, filter, offset, &page);
    if (end != SCAN_WHOLE) {
        if (listing_begin_walk(call))
            make_of_many(call, stream, filter, offset, end == SCAN_PAUSED, ready);
        return;
    }
    ready(call, stream, &page);
    buf_done(&page.list);
}
