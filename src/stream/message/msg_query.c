#include "stream/message/msg_query.h"

#include "base/arena.h"
#include "proto/subject.h"
#include "stream/index/subject_table.h"
#include "stream/message/messages_private.h"
#include "stream/message/stream_index.h"
#include "stream/message/stream_wait.h"

enum { QUERIES_WAITING_MAX = 8192 }; /* for the budget; further ones do not wait for it */

static const JsonField rows[] = {
    JSON_ROW(MsgQuery, seq, "seq", JSON_UINT),
    JSON_ROW(MsgQuery, last_by_subj, "last_by_subj", JSON_STRING),
    JSON_ROW(MsgQuery, next_by_subj, "next_by_subj", JSON_STRING),
    JSON_ROW(MsgQuery, batch, "batch", JSON_INT, .go_type = "int"),
    JSON_ROW(MsgQuery, max_bytes, "max_bytes", JSON_INT, .go_type = "int"),
    JSON_TIME_ROW(MsgQuery, start_time_ns, has_start_time, JSON_NONE, "start_time"),
    JSON_LIST_ROW(MsgQuery, multi_last, multi_last_count, "multi_last", JSON_STRINGS),
    JSON_ROW(MsgQuery, up_to_seq, "up_to_seq", JSON_UINT),
    JSON_TIME_ROW(MsgQuery, up_to_time_ns, has_up_to_time, JSON_NONE, "up_to_time"),
    JSON_ROW(MsgQuery, no_hdr, "no_hdr", JSON_BOOL),
};
const JsonSchema MSG_QUERY_SCHEMA = JSON_SCHEMA("JSApiMsgGetRequest", rows);

static void index_multi(MsgQuery *query, Arena *arena) {
    Slice *patterns = arena_alloc(arena, query->multi_last_count * sizeof *patterns);
    size_t count = 0;
    SubjectTable seen;
    subject_table_init(&seen, query->multi_last, query->multi_last_count);
    for (size_t i = 0; i < query->multi_last_count; i++)
        if (subject_is_valid(query->multi_last[i]) && subject_table_add(&seen, i) == i)
            patterns[count++] = query->multi_last[i];
    subject_table_done(&seen);
    query->multi = (Filters){patterns, count, filter_lookup_new(patterns, count)};
}

uint64_t msg_query_start(const MsgQuery *query, Stream *stream) {
    return query->has_start_time ? stream_seq_at_time(stream, query->start_time_ns) : query->seq;
}

uint64_t msg_query_upto(const MsgQuery *query, Stream *stream) {
    if (query->has_up_to_time)
        return stream_seq_at_time(stream, query->up_to_time_ns) - 1;
    return query->up_to_seq ? query->up_to_seq : stream->state.last_seq;
}

uint64_t msg_query_find(const MsgQuery *query, Stream *stream) {
    if (query->last_by_subj.len) {
        Filters filters = {&query->last_by_subj, 1};
        return stream_last(stream, &filters, 0);
    }
    Filters filters = {&query->next_by_subj, query->next_by_subj.len > 0};
    uint64_t seq = msg_query_start(query, stream);
    if (query->next_by_subj.len || query->has_start_time)
        seq = stream_next(stream, &filters, seq);
    return seq;
}

static bool needs_search(const MsgQuery *query) {
    return query->multi_last_count || (query->batch && query->next_by_subj.len) ||
           subject_has_wildcard(query->last_by_subj) || subject_has_wildcard(query->next_by_subj);
}

typedef struct QueryLookup {
    const MsgQuery *query;
    Stream *stream;
} QueryLookup;

/* A search tries its own look-ups. */
static void look_up(void *cookie) {
    const MsgQuery *query = ((QueryLookup *)cookie)->query;
    Stream *stream = ((QueryLookup *)cookie)->stream;

    if (needs_search(query)) {
        (void)msg_query_start(query, stream);
        (void)msg_query_upto(query, stream);
    } else {
        (void)msg_index_get(stream->index, msg_query_find(query, stream));
    }
}

static bool has_blocks(const MsgQuery *query, Stream *stream) {
    return !stream->index->base || stream_index_try(stream, look_up, &(QueryLookup){query, stream});
}

bool msg_query_may_be_long(const MsgQuery *query, Stream *stream) {
    return needs_search(query) || !has_blocks(query, stream);
}

/* A query while it waits for the budget of a turn or an index block, and while its search is made.
 */
typedef struct QueryWait {
    Wait wait;
    Arena *arena; /* has it, and the query's texts */
    Stream *stream;
    MsgQuery query;
    Search *search;
    MsgQueryDone *done;
    void *cookie;
    Link link; /* in Messages.queries */
} QueryWait;

static void leave_queue(QueryWait *waiting) {
    Messages *messages = waiting->stream->messages;
    list_remove(&waiting->link);
    if (--messages->query_count == 0)
        task_cancel(&messages->query_task);
}

static void on_end(Wait *wait, WaitEnd end) {
    QueryWait *waiting = CONTAINER_OF(wait, QueryWait, wait);
    if (link_is_listed(&waiting->link))
        leave_queue(waiting);
    waiting->done(waiting->cookie, waiting->stream, &waiting->query, end);
    search_free(waiting->search);
    filter_lookup_free(waiting->query.multi.lookup);
    arena_free(waiting->arena);
}

static void on_searched(void *cookie) {
    QueryWait *waiting = cookie;
    wait_cancel(&waiting->wait);
    on_end(&waiting->wait, WAIT_READY);
}

static void keep_texts(MsgQuery *query, Arena *arena) {
    const Slice *patterns = query->multi_last;
    query->last_by_subj = arena_copy(arena, query->last_by_subj);
    query->next_by_subj = arena_copy(arena, query->next_by_subj);
    query->multi_last = arena_alloc(arena, (query->multi_last_count + 1) * sizeof *patterns);
    for (size_t i = 0; i < query->multi_last_count; i++)
        query->multi_last[i] = arena_copy(arena, patterns[i]);
}

static SearchWanted wanted_by(const MsgQuery *query, Stream *stream) {
    uint64_t from = msg_query_start(query, stream);
    bool has_end = query->up_to_seq || query->has_up_to_time;
    if (query->multi_last_count)
        return (SearchWanted){SEARCH_LASTS, query->multi, from,
                              has_end ? msg_query_upto(query, stream) : 0, MULTI_LAST_MAX};
    if (query->last_by_subj.len)
        return (SearchWanted){SEARCH_LAST, {&query->last_by_subj, 1}};
    return (SearchWanted){
        query->batch ? SEARCH_COUNT : SEARCH_NEXT, {&query->next_by_subj, 1}, from};
}

static void begin(QueryWait *waiting);

static void on_block(Wait *wait, WaitEnd end) {
    wait->done = on_end;
    if (end == WAIT_READY)
        begin(CONTAINER_OF(wait, QueryWait, wait));
    else
        on_end(wait, end);
}

static void begin(QueryWait *waiting) {
    Stream *stream = waiting->stream;
    if (!has_blocks(&waiting->query, stream)) {
        waiting->wait.done = on_block;
        stream_index_wait(stream, &waiting->wait);
        return;
    }
    const uint64_t looks = stream->messages->looks;
    if (waiting->query.multi_last_count)
        index_multi(&waiting->query, waiting->arena);
    if (stream_is_large(stream) && needs_search(&waiting->query)) {
        const SearchWanted wanted = wanted_by(&waiting->query, stream);
        waiting->search = search_begin(stream, &wanted, on_searched, waiting);
    }
    if (search_is_done(waiting->search))
        on_end(&waiting->wait, WAIT_READY);
    else
        stream_wait_for_end(stream, &waiting->wait);
    worker_spend(stream->group.home, stream->messages->looks - looks);
}

/* The first one goes in each turn, whatever others have left of the budget. */
static void on_turn(Task *task) {
    Messages *messages = CONTAINER_OF(task, Messages, query_task);
    Worker *home = messages->stream->group.home;
    worker_run_next_turn(home, task);
    do {
        QueryWait *waiting = CONTAINER_OF(messages->queries.next, QueryWait, link);
        leave_queue(waiting);
        wait_cancel(&waiting->wait);
        begin(waiting);
    } while (messages->query_count && !worker_is_spent(home));
}

void msg_queries_init(Stream *stream) {
    list_init(&stream->messages->queries);
    task_init(&stream->messages->query_task, on_turn);
}

/* A connection of this worker yields when the budget is spent. Mail cannot, so its queries wait. */
void msg_query_search(const MsgQuery *query, Stream *stream, MsgQueryDone *done, void *cookie) {
    Messages *messages = stream->messages;
    Arena *arena = arena_new_small();
    QueryWait *waiting = arena_alloc(arena, sizeof *waiting);
    *waiting = (QueryWait){{.done = on_end}, arena, stream, *query, NULL, done, cookie};
    link_init(&waiting->link);
    keep_texts(&waiting->query, arena);
    if (messages->query_count ? messages->query_count == QUERIES_WAITING_MAX
                              : !worker_is_spent(stream->group.home)) {
        begin(waiting);
        return;
    }
    list_push_back(&messages->queries, &waiting->link);
    messages->query_count++;
    stream_wait_for_end(stream, &waiting->wait);
    worker_run_next_turn(stream->group.home, &messages->query_task);
}
