#include "command/removal/removal_search.h"

#include "base/bytes.h"
#include "command/removal/removed_keys.h"
#include "io/clock.h"
#include "proto/bucket.h"
#include "proto/json_members.h"
#include "proto/subject.h"
#include "proto/timefmt.h"
#include "store/format/path.h"

enum {
    /* Behind the latest removal, the search goes on for others up to the first of these limits. */
    OTHERS_S_MAX = 24 * 3600,
    OTHERS_BYTES_MAX = 1024 * 1024 * 1024,
    SAME_REACH_S_MAX = 3600 /* the backups of two servers reach equally far back */
};

/* This is what one server's log tells. */
typedef struct Findings {
    RemovalRuns runs;
    int64_t begin_ns, end_ns;
    int64_t newest_ns; /* of the stream's entries; 0: it has none */
    bool is_known;     /* its catalog has or had the stream */
    bool has_replica;
    bool has_gap; /* that hides the latest removal, or may */
} Findings;

typedef struct RemovalSearch {
    BackupVisitor visitor;
    StreamSearch *search;
    RemovalWish wish;
    int64_t until_ns;
    bool is_known;                /* to any server's catalog */
    Buf similar;                  /* the stream of a bucket that has the name asked for */
    Findings best;                /* end_ns 0: none yet */
    int64_t exists_ns, absent_ns; /* the newest backups with and without the stream */
    int64_t vouched_ns;           /* the end of the newest log that leaves no doubt */
    int64_t doubted_ns;           /* and of the newest that has a gap */
    Buf gaps;                     /* lines */
    RemovedKeys removed;          /* since wish.since_ns, by all servers' logs */
} RemovalSearch;

typedef struct Reading {
    LogRewind rewind;
    RemovalSearch *owner;
    const char *server;
    Findings found;
    Map64 groups;     /* that the stream has had */
    int64_t floor_ns; /* another server's log has told all up to then */
    uint64_t bytes_to_latest;
    Effects effects;
} Reading;

static int64_t seconds_before(int64_t time_ns, int seconds) {
    return time_ns - (int64_t)seconds * NS_PER_S;
}

/* ---- shared with the list of all streams ---- */

Slice removal_deleted_stream(const Record *deletion, Slice account) {
    const Slice key = deletion->subject;

    if (key.len <= account.len || !slice_starts_with(key, account) || key.ptr[account.len] != ' ')
        return (Slice){0};
    const Slice name = slice_from_at(key, account.len + 1);
    return memchr(name.ptr, ' ', name.len) ? (Slice){0} : name; /* only an account has blanks */
}

bool removal_is_in_reach(const LogRewind *rewind, int64_t time_ns, uint64_t bytes_to_latest) {
    return time_ns > seconds_before(rewind->end_ns, OTHERS_S_MAX) &&
           rewind->bytes - bytes_to_latest < OTHERS_BYTES_MAX;
}

Status removal_rewind(StreamSearch *search, LogRewind *rewind, const Repositories *all,
                      Repository *own) {
    CLEANUP(path_free) char *folder = path_join(search->work_dir, "log-search");
    RestoreChoice choice;
    Buf why = {0};
    const Status status = restore_choose(all, own, stream_search_wish(search), &why, &choice);

    if (status == ERR_EXISTS)
        buf_printf(&search->problems, "%s\n", buf_text(&why));
    buf_done(&why);
    if (status == OK)
        log_rewind_repository(rewind, all, own, &choice, folder);
    return status;
}

void removal_take_damages(StreamSearch *search, LogRewind *rewind, const char *server) {
    for (Slice lines = buf_slice(&rewind->damages), line;
         lines.len && slice_cut(&lines, '\n', &line);)
        buf_printf(&search->problems, "backup of %s: %.*s\n", server, SLICE_ARG(line));
    buf_done(&rewind->damages);
}

void removal_write_gap(Buf *out, const char *server, const char *log, int64_t from_ns,
                       int64_t to_ns) {
    buf_printf(out, "backup of %s: it lacks the %s ", server, log);
    if (from_ns) {
        buf_append_lit(out, "after ");
        time_write(out, from_ns);
        buf_append_lit(out, " and ");
    }
    buf_append_lit(out, "before ");
    time_write(out, to_ns);
    buf_append_char(out, '\n');
}

void removal_write_members(Buf *out, const Removal *removal) {
    json_add_time(out, "point", removal->first_ns - 1);
    json_add_time(out, "last", removal->last_ns);
    json_add_u64(out, "deletes", removal->deletes);
    json_add_u64(out, "purges", removal->purges);
    json_add_bool(out, "stream_deleted", removal->is_deletion);
    name_sample_write(out, &removal->sample);
}

/* ---- one server ---- */

/* stream is one of the account's. */
static void note_similar(RemovalSearch *owner, Slice stream) {
    const Slice bucket = bucket_is_kv_stream(stream)
                             ? slice_from_at(stream, strlen(KV_STREAM_PREFIX))
                         : bucket_is_object_stream(stream) ? bucket_of_object_stream(stream)
                                                           : (Slice){0};

    if (!owner->similar.len && bucket.len && slice_equal(bucket, owner->search->name))
        buf_append(&owner->similar, stream);
}

static void take_effect(Reading *reading, const Effect *effect) {
    RemovalSearch *owner = reading->owner;
    const Slice filter = owner->wish.filter;

    if (effect->time_ns > owner->until_ns ||
        (filter.len && effect->subject.len &&
         !(subject_is_valid(effect->subject) && subject_overlaps(filter, effect->subject))))
        return;
    if (!owner->wish.since_ns)
        removal_runs_add(&reading->found.runs, effect);
    else if (effect->time_ns > owner->wish.since_ns)
        removed_keys_add(&owner->removed, effect);
}

static void note_time(Reading *reading, int64_t time_ns) {
    if (time_ns > reading->found.newest_ns && time_ns <= reading->owner->until_ns)
        reading->found.newest_ns = time_ns;
}

/* False: it is known. A single server writes a deletion twice. */
static bool add_group(Reading *reading, uint32_t group) {
    reading->found.is_known = reading->owner->is_known = true;
    return !map64_put(&reading->groups, group, reading);
}

static void take_deletion(Reading *reading, uint32_t group, int64_t time_ns) {
    if (!add_group(reading, group))
        return;
    note_time(reading, time_ns);
    take_effect(reading, &(Effect){EFFECT_DELETION, time_ns});
}

static void on_gap(LogRewind *rewind, int64_t from_ns, int64_t to_ns) {
    Reading *reading = CONTAINER_OF(rewind, Reading, rewind);
    RemovalSearch *owner = reading->owner;

    removal_runs_reach(&reading->found.runs, to_ns);
    if (from_ns >= owner->until_ns || to_ns <= owner->wish.since_ns ||
        reading->found.runs.has_latest || reading->found.has_gap ||
        (reading->found.runs.is_open && !removal_runs_is_unfinished(&reading->found.runs)))
        return;
    reading->found.has_gap = true;
    removal_write_gap(&owner->gaps, reading->server, "stream's log", from_ns, to_ns);
    if (to_ns > owner->doubted_ns)
        owner->doubted_ns = to_ns;
}

static const StreamSummary *find_stream(const StreamSearch *search, const StoreSummary *summary) {
    for (size_t i = 0; i < summary->streams.len; i++)
        if (slice_equal(summary->streams.at[i]->account, search->account) &&
            slice_equal(summary->streams.at[i]->name, search->name))
            return summary->streams.at[i];
    return NULL;
}

static bool on_catalog(LogRewind *rewind, const StoreSummary *summary, int64_t time_ns) {
    Reading *reading = CONTAINER_OF(rewind, Reading, rewind);
    RemovalSearch *owner = reading->owner;
    const StreamSummary *stream = find_stream(owner->search, summary);

    for (size_t i = 0; i < summary->streams.len; i++)
        if (slice_equal(summary->streams.at[i]->account, owner->search->account))
            note_similar(owner, summary->streams.at[i]->name);
    if (stream)
        reading->found.has_replica |= store_summary_holds(summary, stream, summary->store);
    if (rewind->bytes) { /* a stream that only this backup knows was deleted in the gap after it */
        if (stream)
            take_deletion(reading, stream->group, time_ns + 1);
        return true;
    }
    if (stream)
        (void)add_group(reading, stream->group);
    if (!owner->wish.if_deleted)
        return true;
    if (reading->found.has_gap) /* the catalog may lack a creation or a deletion */
        return !stream;
    int64_t *newest_ns = stream ? &owner->exists_ns : &owner->absent_ns;
    if (time_ns > *newest_ns)
        *newest_ns = time_ns;
    return owner->exists_ns <= owner->absent_ns;
}

static void take_entry(Reading *reading, const Record *entry) {
    if (!map64_get(&reading->groups, entry->group))
        return;
    reading->found.has_replica = true;
    note_time(reading, entry->time_ns);
    effects_add_entry(&reading->effects, reading->owner->search->name, entry);
    while (reading->effects.len)
        take_effect(reading, &vec_pop(&reading->effects));
}

static void on_record(LogRewind *rewind, const Record *record) {
    Reading *reading = CONTAINER_OF(rewind, Reading, rewind);
    Record rest = *record, part;
    uint32_t group;

    if (record->type == RECORD_SNAPSHOT) { /* the replica never got the entries before it */
        if (rewind->reached_ns <= reading->owner->until_ns &&
            (record->group ? map64_get(&reading->groups, record->group) != NULL
                           : !reading->found.is_known))
            on_gap(rewind, 0, rewind->reached_ns);
    } else if (record->type == RECORD_TRANSACTION) {
        while (transaction_cut_part(&rest, &part))
            take_entry(reading, &part);
    } else if (record->type == RECORD_STREAM_DELETE) {
        const Slice name = removal_deleted_stream(record, reading->owner->search->account);
        note_similar(reading->owner, name);
        if (slice_equal(name, reading->owner->search->name) &&
            bytes_cut_u32(&rest.payload, &group) && group)
            take_deletion(reading, group, record->time_ns);
    } else if (!record_is_note(record)) {
        take_entry(reading, record);
    }
}

static bool on_segment(LogRewind *rewind, int64_t time_ns) {
    Reading *reading = CONTAINER_OF(rewind, Reading, rewind);
    RemovalRuns *runs = &reading->found.runs;

    removal_runs_reach(runs, time_ns);
    if (atomic_count_get(reading->owner->search->is_stopped))
        return false;
    if (!runs->has_latest) {
        reading->bytes_to_latest = rewind->bytes;
        return runs->is_open || time_ns >= reading->floor_ns;
    }
    return time_ns >= reading->floor_ns &&
           removal_is_in_reach(rewind, time_ns, reading->bytes_to_latest);
}

static const RewindOps ops = {on_catalog, on_record, on_gap, on_segment};

/* ---- all servers ---- */

/* A server without a replica has the stream's creation and deletion, and no more. */
static bool leaves_no_doubt(const Findings *found) {
    return found->end_ns && !found->has_gap && (found->has_replica || !found->is_known);
}

static bool is_better(const Findings *a, const Findings *b) {
    const int order = removal_runs_compare(&a->runs, &b->runs);

    if (order)
        return order > 0;
    return leaves_no_doubt(a) != leaves_no_doubt(b) ? leaves_no_doubt(a) : a->end_ns > b->end_ns;
}

/* oldest_ns: of the server's backups; 0: it is not known. */
static Reading reading_begin(RemovalSearch *owner, const char *server, int64_t oldest_ns) {
    const Findings *best = &owner->best;
    Reading reading = {{&ops, owner->search->point.key, owner->search->key_before}, owner, server};

    if (leaves_no_doubt(best) && (best->runs.has_latest || owner->wish.since_ns ||
                                  oldest_ns >= seconds_before(best->begin_ns, SAME_REACH_S_MAX)))
        reading.floor_ns = best->newest_ns ? best->newest_ns : best->end_ns;
    if (reading.floor_ns < owner->wish.since_ns)
        reading.floor_ns = owner->wish.since_ns;
    return reading;
}

static void reading_end(Reading *reading) {
    RemovalSearch *owner = reading->owner;
    LogRewind *rewind = &reading->rewind;
    Findings *found = &reading->found;

    if (rewind->is_cut && found->runs.is_open)
        on_gap(rewind, 0, rewind->reached_ns);
    removal_runs_reach(&found->runs, INT64_MIN);
    removal_runs_done(&found->runs);
    found->begin_ns = rewind->reached_ns;
    found->end_ns = rewind->end_ns;
    if (leaves_no_doubt(found) && found->end_ns > owner->vouched_ns)
        owner->vouched_ns = found->end_ns;
    if (is_better(found, &owner->best))
        owner->best = *found;
    removal_take_damages(owner->search, rewind, reading->server);
    map64_done(&reading->groups);
    vec_done(&reading->effects);
}

static void visit_plain(BackupVisitor *visitor, const char *path, const char *server) {
    Reading reading = reading_begin(CONTAINER_OF(visitor, RemovalSearch, visitor), server, 0);

    log_rewind_plain(&reading.rewind, path);
    reading_end(&reading);
}

static bool visit_repository(BackupVisitor *visitor, const Repositories *all, Repository *own) {
    RemovalSearch *owner = CONTAINER_OF(visitor, RemovalSearch, visitor);
    Reading reading =
        reading_begin(owner, own->folder, own->backups.len ? own->backups.at[0].time_ns : 0);
    const Status status = removal_rewind(owner->search, &reading.rewind, all, own);

    if (status == ERR_EXISTS)
        owner->best = (Findings){0};
    if (status != OK)
        return status != ERR_EXISTS;
    reading_end(&reading);
    return owner->exists_ns <= owner->absent_ns;
}

/* ---- the result ---- */

/* True: the problems say why the result may be wrong. */
static bool note_doubts(RemovalSearch *owner) {
    const Findings *best = &owner->best;
    const int slack_s = best->runs.has_latest ? BACKUP_ROUND_S_MAX : 0;
    StreamSearch *search = owner->search;

    if (best->has_gap || owner->vouched_ns < seconds_before(owner->doubted_ns, slack_s)) {
        buf_append(&search->problems, buf_slice(&owner->gaps));
    } else if (best->is_known && !owner->vouched_ns && !best->runs.has_latest) {
        buf_append_lit(&search->problems, "none of these backups has a replica of the stream\n");
    } else {
        return !best->end_ns && search->problems.len;
    }
    return true;
}

static void write_result(RemovalSearch *owner, Buf *out) {
    const Findings *best = &owner->best;
    const bool exists = owner->exists_ns > owner->absent_ns;

    buf_append_lit(out, "{\"removals\":[");
    for (size_t i = 0; !exists && best->runs.has_latest && i <= best->runs.other_count; i++) {
        buf_append(out, i ? LIT(",{") : LIT("{"));
        removal_write_members(out, i ? &best->runs.others[i - 1] : &best->runs.latest);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
    if (owner->wish.since_ns)
        removed_keys_write(out, &owner->removed);
    if (best->end_ns) {
        json_add_time(out, "begin", best->begin_ns);
        json_add_time(out, "end", best->end_ns);
    }
    json_add_true_if(out, "exists", exists);
    json_add_true_if(out, "unknown", !owner->is_known);
    json_add_text_unless_empty(out, "similar", buf_slice(&owner->similar));
    json_add_true_if(out, "unsure", !exists && note_doubts(owner));
    stream_search_write_lines(out, "problems", buf_slice(&owner->search->problems));
    buf_append_char(out, '}');
}

void removal_search_run(StreamSearch *search, RemovalWish wish, Buf *out) {
    RemovalSearch owner = {{visit_plain, visit_repository, .is_newest_first = true},
                           search,
                           wish,
                           search->point.has_time ? search->point.time_ns : INT64_MAX};

    stream_search_visit(search, &owner.visitor);
    write_result(&owner, out);
    buf_done(&owner.similar);
    buf_done(&owner.gaps);
    removed_keys_done(&owner.removed);
}
