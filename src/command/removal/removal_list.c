#include "command/removal/removal_list.h"

#include "base/bytes.h"
#include "base/sort.h"
#include "command/removal/removal_search.h"
#include "io/clock.h"
#include "proto/json_members.h"

/* This says whether the backups of all servers together have a log. */
typedef struct Coverage {
    int64_t vouched_ns; /* the end of the newest copy without a gap */
    int64_t doubted_ns; /* the end of the newest gap */
} Coverage;

typedef struct ListedStream {
    char *name;
    RemovalRuns best; /* of all servers */
    Coverage coverage;
    int64_t exists_ns; /* the newest backup that has it */
    bool has_any_replica;

    /* These are of the server whose log is being read. */
    RemovalRuns runs;
    int64_t gap_ns;
    bool has_replica;
} ListedStream;

typedef struct RemovalList {
    BackupVisitor visitor;
    StreamSearch *search;
    int64_t until_ns;
    Map streams; /* by name */
    Coverage catalog;
    int64_t begin_ns, end_ns; /* of the newest log */
    Buf gaps;                 /* lines */
} RemovalList;

typedef struct Reading {
    LogRewind rewind;
    RemovalList *list;
    const char *server;
    Map64 groups;
    int64_t gap_ns, catalog_gap_ns; /* the ends of the newest; 0: there is none */
    bool is_gap_named;
    uint64_t bytes_to_latest;
    Effects effects;
} Reading;

/* ---- one server ---- */

static void note_gap(Reading *reading, int64_t *gap_ns, int64_t from_ns, int64_t to_ns) {
    if (from_ns >= reading->list->until_ns || *gap_ns)
        return;
    *gap_ns = to_ns;
    if (!reading->is_gap_named)
        removal_write_gap(&reading->list->gaps, reading->server, "log", from_ns, to_ns);
    reading->is_gap_named = true;
}

static void on_gap(LogRewind *rewind, int64_t from_ns, int64_t to_ns) {
    Reading *reading = CONTAINER_OF(rewind, Reading, rewind);
    note_gap(reading, &reading->gap_ns, from_ns, to_ns);
}

/* NULL: the group is known, or the stream is one that the server keeps for MQTT. */
static ListedStream *add_group(Reading *reading, Slice name, uint32_t group) {
    ListedStream *stream = map_get(&reading->list->streams, name);

    if (map64_get(&reading->groups, group) || slice_starts_with(name, LIT("$MQTT_")))
        return NULL;
    if (!stream) {
        stream = mem_zalloc(sizeof *stream);
        stream->name = slice_to_text(name);
        map_put(&reading->list->streams, slice_of_text(stream->name), stream);
    }
    map64_put(&reading->groups, group, stream);
    return stream;
}

static void take_effect(const Reading *reading, ListedStream *stream, const Effect *effect) {
    if (stream && effect->time_ns <= reading->list->until_ns)
        removal_runs_add(&stream->runs, effect);
}

static bool on_catalog(LogRewind *rewind, const StoreSummary *summary, int64_t time_ns) {
    Reading *reading = CONTAINER_OF(rewind, Reading, rewind);

    for (size_t i = 0; i < summary->streams.len; i++) {
        const StreamSummary *found = summary->streams.at[i];
        if (!slice_equal(found->account, reading->list->search->account))
            continue;
        ListedStream *stream = add_group(reading, found->name, found->group);
        if (!stream)
            continue;
        stream->has_replica |= store_summary_holds(summary, found, summary->store);
        if (rewind->bytes) /* a stream that only this backup knows was deleted in the gap */
            take_effect(reading, stream, &(Effect){EFFECT_DELETION, time_ns + 1});
        else if (rewind->end_ns > stream->exists_ns)
            stream->exists_ns = rewind->end_ns;
    }
    return true;
}

static void take_entry(Reading *reading, const Record *entry) {
    ListedStream *stream = map64_get(&reading->groups, entry->group);

    if (!stream)
        return;
    stream->has_replica = true;
    effects_add_entry(&reading->effects, slice_of_text(stream->name), entry);
    while (reading->effects.len)
        take_effect(reading, stream, &vec_pop(&reading->effects));
}

static void on_record(LogRewind *rewind, const Record *record) {
    Reading *reading = CONTAINER_OF(rewind, Reading, rewind);
    Record rest = *record, part;
    uint32_t group;

    if (record->type == RECORD_SNAPSHOT) { /* the replica never got the entries before it */
        ListedStream *stream = map64_get(&reading->groups, record->group);
        if (rewind->reached_ns <= reading->list->until_ns && (stream || !record->group))
            note_gap(reading, stream ? &stream->gap_ns : &reading->catalog_gap_ns, 0,
                     rewind->reached_ns);
    } else if (record->type == RECORD_TRANSACTION) {
        while (transaction_cut_part(&rest, &part))
            take_entry(reading, &part);
    } else if (record->type == RECORD_STREAM_DELETE) {
        const Slice name = removal_deleted_stream(record, reading->list->search->account);
        if (name.len && bytes_cut_u32(&rest.payload, &group) && group)
            take_effect(reading, add_group(reading, name, group),
                        &(Effect){EFFECT_DELETION, record->time_ns});
    } else if (!record_is_note(record)) {
        take_entry(reading, record);
    }
}

/* The limits count from the first removal that is found, and end no search for its beginning. */
static bool on_segment(LogRewind *rewind, int64_t time_ns) {
    Reading *reading = CONTAINER_OF(rewind, Reading, rewind);
    bool has_any = false, is_unfinished = false;
    Slice name;
    void *value;

    for (size_t at = 0; map_next(&reading->list->streams, &at, &name, &value);) {
        RemovalRuns *runs = &((ListedStream *)value)->runs;
        removal_runs_reach(runs, time_ns);
        if (!runs->is_open)
            removal_runs_done(runs);
        has_any |= runs->has_latest;
        is_unfinished |= removal_runs_is_unfinished(runs);
    }
    if (!has_any)
        reading->bytes_to_latest = rewind->bytes;
    return !atomic_count_get(reading->list->search->is_stopped) &&
           (!has_any || is_unfinished ||
            removal_is_in_reach(rewind, time_ns, reading->bytes_to_latest));
}

static const RewindOps ops = {on_catalog, on_record, on_gap, on_segment};

/* ---- all servers ---- */

static void cover(Coverage *coverage, const Reading *reading, int64_t own_gap_ns) {
    const int64_t gap_ns = own_gap_ns > reading->gap_ns ? own_gap_ns : reading->gap_ns;

    if (gap_ns > coverage->doubted_ns)
        coverage->doubted_ns = gap_ns;
    if (!gap_ns && reading->rewind.end_ns > coverage->vouched_ns)
        coverage->vouched_ns = reading->rewind.end_ns;
}

static bool is_in_doubt(const Coverage *coverage) {
    return coverage->vouched_ns < coverage->doubted_ns - (int64_t)BACKUP_ROUND_S_MAX * NS_PER_S;
}

static void end_stream(Reading *reading, ListedStream *stream) {
    RemovalRuns *runs = &stream->runs;

    if (reading->rewind.is_cut && removal_runs_is_unfinished(runs))
        note_gap(reading, &stream->gap_ns, 0, reading->rewind.reached_ns);
    removal_runs_reach(runs, INT64_MIN);
    removal_runs_done(runs);
    const int order = removal_runs_compare(runs, &stream->best);
    if (order > 0 || (order == 0 && runs->other_count > stream->best.other_count))
        stream->best = *runs;
    if (stream->has_replica)
        cover(&stream->coverage, reading, stream->gap_ns);
    stream->has_any_replica |= stream->has_replica;
    *runs = (RemovalRuns){0};
    stream->gap_ns = 0;
    stream->has_replica = false;
}

static Reading reading_begin(BackupVisitor *visitor, const char *server) {
    RemovalList *list = CONTAINER_OF(visitor, RemovalList, visitor);
    return (Reading){{&ops, list->search->point.key, list->search->key_before}, list, server};
}

static void reading_end(Reading *reading) {
    RemovalList *list = reading->list;
    Slice name;
    void *stream;

    for (size_t at = 0; map_next(&list->streams, &at, &name, &stream);)
        end_stream(reading, stream);
    cover(&list->catalog, reading, reading->catalog_gap_ns);
    if (reading->rewind.end_ns > list->end_ns) {
        list->begin_ns = reading->rewind.reached_ns;
        list->end_ns = reading->rewind.end_ns;
    }
    removal_take_damages(list->search, &reading->rewind, reading->server);
    map64_done(&reading->groups);
    vec_done(&reading->effects);
}

static void visit_plain(BackupVisitor *visitor, const char *path, const char *server) {
    Reading reading = reading_begin(visitor, server);

    log_rewind_plain(&reading.rewind, path);
    reading_end(&reading);
}

static bool visit_repository(BackupVisitor *visitor, const Repositories *all, Repository *own) {
    Reading reading = reading_begin(visitor, own->folder);
    const Status status = removal_rewind(reading.list->search, &reading.rewind, all, own);

    if (status == OK)
        reading_end(&reading);
    return status != ERR_EXISTS;
}

/* ---- the result ---- */

typedef struct Row {
    const char *stream;
    const Removal *removal;
} Row;

static int by_latest(const void *left, const void *right) {
    const int64_t a = ((const Row *)left)->removal->last_ns,
                  b = ((const Row *)right)->removal->last_ns;
    return (a < b) - (a > b);
}

static void write_removals(const RemovalList *list, Buf *out) {
    VEC(Row) rows = {0};
    Slice name;
    void *value;

    for (size_t at = 0; map_next(&list->streams, &at, &name, &value);) {
        const ListedStream *stream = value;
        const RemovalRuns *best = &stream->best;
        for (size_t i = 0; best->has_latest && i <= best->other_count; i++)
            vec_push(&rows, ((Row){stream->name, i ? &best->others[i - 1] : &best->latest}));
    }
    sort_vec(&rows, by_latest);
    buf_append_lit(out, "\"removals\":[");
    for (size_t i = 0; i < rows.len; i++) {
        buf_append(out, i ? LIT(",{") : LIT("{"));
        json_add_text(out, "stream", slice_of_text(rows.at[i].stream));
        removal_write_members(out, rows.at[i].removal);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
    vec_done(&rows);
}

/* True: the problems say why the list may lack removals. */
static bool note_doubts(const RemovalList *list) {
    Buf *problems = &list->search->problems;
    bool has_gap = is_in_doubt(&list->catalog), lacks_stream = false;
    Slice name;
    void *value;

    for (size_t at = 0; map_next(&list->streams, &at, &name, &value);) {
        const ListedStream *stream = value;
        has_gap |= is_in_doubt(&stream->coverage);
        if (stream->has_any_replica || stream->exists_ns != list->end_ns)
            continue;
        buf_printf(problems, "none of these backups has a replica of %s\n", stream->name);
        lacks_stream = true;
    }
    if (has_gap)
        buf_append(problems, buf_slice(&list->gaps));
    return has_gap || lacks_stream || (!list->end_ns && problems->len);
}

void removal_list_run(StreamSearch *search, Buf *out) {
    RemovalList list = {{visit_plain, visit_repository, .is_newest_first = true},
                        search,
                        search->point.has_time ? search->point.time_ns : INT64_MAX};
    Slice name;
    void *stream;

    stream_search_visit(search, &list.visitor);
    buf_append_char(out, '{');
    write_removals(&list, out);
    if (list.end_ns) {
        json_add_time(out, "begin", list.begin_ns);
        json_add_time(out, "end", list.end_ns);
    }
    json_add_true_if(out, "unsure", note_doubts(&list));
    stream_search_write_lines(out, "problems", buf_slice(&search->problems));
    buf_append_char(out, '}');
    for (size_t at = 0; map_next(&list.streams, &at, &name, &stream);)
        mem_free(((ListedStream *)stream)->name);
    map_done_with_values(&list.streams);
    buf_done(&list.gaps);
}
