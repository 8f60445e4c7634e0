#include "stream/lifecycle/stream_discard.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "journal/retire.h"
#include "proto/json_members.h"
#include "stream/archive/snapshot_file.h"
#include "stream/call/advisory.h"
#include "stream/lifecycle/stream_lifecycle.h"

/* A deletion reaches a connected server within this time. */
#define DELETION_NS ((int64_t)2 * NS_PER_S)

enum {
    APPLY_POLL_MS = 10,
    NAME_BYTES_MAX = 64,    /* of an account or a stream, in the name of a folder */
    FAILURES_PER_LINE = 60, /* in the log */
};

/* ---- the decision ---- */

static Removal removal_of(Slice account, RemovalCause cause) {
    Removal removal = {.cause = cause};
    (void)snprintf(removal.account, sizeof removal.account, "%.*s", SLICE_ARG(account));
    return removal;
}

/* Publishes that race with a deletion go with the stream, unless the server was cut off. */
Removal removal_of_deletion(Slice account, int64_t proposed_ns, int64_t now_ns) {
    Removal removal = removal_of(account, REMOVAL_DELETED);
    removal.deleted_ns = proposed_ns + (now_ns - proposed_ns > DELETION_NS ? 0 : DELETION_NS);
    return removal;
}

/* A catalog that has streams and no entry has begun anew: the meta group went on without it, and
 * may never have heard of a stream. */
Removal removal_of_snapshot(Slice account, const JournalGroup *catalog) {
    bool was_left_out = catalog->index_applied == 0 || journal_may_be_ahead(catalog);
    return removal_of(account, was_left_out ? REMOVAL_LEFT_OUT : REMOVAL_UNLISTED);
}

/* A rescue goes on from the best of the replicas that it has not given up. Only a rescue of the
 * meta group takes an epoch back. */
Removal removal_of_assignment(Slice account, const Assignment *before, const Assignment *next,
                              uint64_t own) {
    bool was_given_up = assignment_marks(before, own) & MARK_ABANDONED &&
                        before->rescue_epoch >= replica_incarnation(own);
    bool has_missed_rescue =
        next->rescue_epoch != before->rescue_epoch || next->epoch <= before->epoch;
    if (!was_given_up && !has_missed_rescue)
        return removal_of(account, REMOVAL_REASSIGNED);
    if (!next->seed_seq || next->change == CHANGE_REPLACE) /* it may have a single copy so far */
        return removal_of(account, REMOVAL_LEFT_OUT);
    Removal removal = removal_of(account, REMOVAL_FAILOVER);
    removal.kept_seq = next->seed_seq;
    removal.kept_time_ns = next->seed_time_ns;
    return removal;
}

/* NULL: its messages are on other servers, or a client has deleted them. Recovery asks again after
 * a crash, so the answer rests on what the log has. */
static const char *why_keep(const Stream *stream, const Removal *removal) {
    const JournalGroup *group = &stream->group;

    if (!jetstream_is_clustered(stream->js) || stream->is_hidden ||
        (stream->state.messages == 0 && group->index_applied == group->index_last))
        return NULL;
    if (removal->cause == REMOVAL_DELETED) {
        bool has_later = stream->state.last_time_ns > removal->deleted_ns ||
                         journal_recovered_ns(group) > removal->deleted_ns;
        return has_later ? "it took messages after the stream was deleted" : NULL;
    }
    if (removal->cause == REMOVAL_FAILOVER)
        return "the stream has failed over to another cluster, which may lack its last messages";
    if (journal_may_be_ahead(group))
        return "it may have acknowledged messages that the other replicas lack";
    if (removal->cause == REMOVAL_LEFT_OUT)
        return "the cluster went on without this server";
    return journal_is_only_replica(group) ? "it was the only replica that this server knew of"
                                          : NULL;
}

/* ---- the archive ---- */

typedef struct DiscardedStream {
    Stream *stream;
    Removal removal;
    const char *why;
    Timer apply;
    Buf path;
    SnapshotFile *file; /* NULL while it applies the rest of its log */
    unsigned failures;
} DiscardedStream;

/* Returns its stream. */
static Stream *discarded_free(DiscardedStream *discarded) {
    Stream *stream = discarded->stream;

    (void)map64_remove(&stream->js->discarded, (uintptr_t)stream);
    timer_cancel(stream->js->home, &discarded->apply);
    snapshot_file_free(discarded->file);
    buf_done(&discarded->path);
    mem_free(discarded);
    return stream;
}

static void add_name(Buf *path, Slice name) {
    buf_append_char(path, '-');
    for (size_t i = 0; i < name.len && i < NAME_BYTES_MAX; i++)
        buf_append(path,
                   isalnum((unsigned char)name.ptr[i]) ? slice_from(name.ptr + i, 1) : LIT("_"));
}

/* A replica gets the same path again after a crash. */
static void make_path(DiscardedStream *discarded) {
    const Stream *stream = discarded->stream;

    buf_printf(&discarded->path, "%s/bad/stream", log_dir(journal_log(stream->js->journal)));
    add_name(&discarded->path, slice_of_text(discarded->removal.account));
    add_name(&discarded->path, stream_name(stream));
    buf_printf(&discarded->path, "-%u-%llu-%lld", stream->group.id,
               (unsigned long long)stream->state.last_seq, (long long)stream->state.last_time_ns);
}

/* The line ends with a shell command that has the archive's path between before and after. */
static void log_command(const DiscardedStream *discarded, LogLevel level, const char *event,
                        const char *why, const char *before, const char *after) {
    const Stream *stream = discarded->stream;
    Buf quoted = {0};

    for (const char *at = discarded->path.ptr; *at; at++)
        buf_append(&quoted, *at == '\'' ? LIT("'\\''") : slice_from(at, 1));
    LOG_AT(level, event, "account=%s stream=%.*s messages=%llu bytes=%llu why=\"%s\"; %s '%s'%s",
           discarded->removal.account, SLICE_ARG(stream_name(stream)),
           (unsigned long long)stream->state.messages, (unsigned long long)stream->state.bytes, why,
           before, buf_text(&quoted), after);
    buf_done(&quoted);
}

static void announce(const DiscardedStream *discarded) {
    const Stream *stream = discarded->stream;
    JetStream *js = stream->js;
    bool is_encrypted = journal_cipher(js->journal) != NULL;
    const uint64_t kept_seq = discarded->removal.kept_seq;
    Buf tail = {0}, fields = {0}, why = {0};

    atomic_count_set(&js->home->all[0]->jetstream->has_new_archive, true);
    buf_printf(&why, "%s", discarded->why);
    if (kept_seq && stream->state.last_seq > kept_seq)
        buf_printf(&why, ": up to %llu, after sequence %llu",
                   (unsigned long long)(stream->state.last_seq - kept_seq),
                   (unsigned long long)kept_seq);
    log_command(discarded, LOG_WARN, "replica was archived before it was discarded", buf_text(&why),
                is_encrypted
                    ? "to read it, run where no stream has its name: holdwater decrypt-archive"
                    : "to read it, run where no stream has its name: nats backup restore stream "
                      "--replicas 1",
                is_encrypted ? " archive && nats backup restore stream --replicas 1 archive" : "");
    buf_printf(&tail, "ADVISORY.STREAM.REPLICA_ARCHIVED.%.*s", SLICE_ARG(stream_name(stream)));
    json_add_text(&fields, "account", slice_of_text(discarded->removal.account));
    json_add_text(&fields, "stream", stream_name(stream));
    json_add_text(&fields, "server", js->options->server_name);
    json_add_text(&fields, "reason", slice_of_text(discarded->why));
    json_add_text(
        &fields, "archive",
        slice_from_at(buf_slice(&discarded->path), strlen(log_dir(journal_log(js->journal))) + 1));
    json_add_u64(&fields, "messages", stream->state.messages);
    json_add_u64(&fields, "last_seq", stream->state.last_seq);
    if (discarded->removal.cause == REMOVAL_FAILOVER)
        json_add_u64(&fields, "kept_seq", discarded->removal.kept_seq);
    api_advisory(js, stream->account, buf_slice(&tail), LIT("stream_replica_archived"),
                 buf_slice(&fields));
    if (stream->account != js->system)
        api_advisory(js, js->system, buf_slice(&tail), LIT("stream_replica_archived"),
                     buf_slice(&fields));
    buf_done(&why);
    buf_done(&tail);
    buf_done(&fields);
}

static void on_report(void *cookie, Status status) {
    DiscardedStream *discarded = cookie;

    if (status == OK)
        announce(discarded);
    else if (status == ERR_CLOSED)
        log_command(discarded, LOG_WARN, "replica was discarded without an archive",
                    "an operator has skipped it", "to clean up: rm -r", "");
    else if (discarded->failures++ % FAILURES_PER_LINE == 0)
        log_command(discarded, LOG_ERROR, "replica cannot be archived, and checkpoints wait for it",
                    status_text(status), "free or repair the disk, or give the messages up: touch",
                    ".skip");
    if (status == OK || status == ERR_CLOSED)
        stream_delete_replica(discarded_free(discarded));
}

/* Sequences are used again after a failover, but not with the same times. */
static bool has_only_kept_messages(const Stream *stream, const Removal *removal) {
    return removal->cause == REMOVAL_FAILOVER && stream->state.last_seq == removal->kept_seq &&
           stream->state.last_time_ns == removal->kept_time_ns;
}

static void on_apply_timer(Timer *timer) {
    DiscardedStream *discarded = CONTAINER_OF(timer, DiscardedStream, apply);
    Stream *stream = discarded->stream;

    if (!journal_apply_rest(&stream->group)) {
        timer_set(stream->js->home, timer, clock_mono_ns() + APPLY_POLL_MS * NS_PER_MS);
    } else if (stream->state.messages == 0) {
        stream_delete_replica(discarded_free(discarded));
    } else if (has_only_kept_messages(stream, &discarded->removal)) {
        LOG_INFO("replica needs no archive: the failover has kept all its messages",
                 "account=%s stream=%.*s", discarded->removal.account,
                 SLICE_ARG(stream_name(stream)));
        stream_delete_replica(discarded_free(discarded));
    } else {
        make_path(discarded);
        discarded->file =
            snapshot_file_new(stream, buf_text(&discarded->path), on_report, discarded);
    }
}

void stream_discard(Stream *stream, const Removal *removal) {
    const char *why = why_keep(stream, removal);

    if (!why) {
        bool is_deleted = removal->cause == REMOVAL_DELETED || removal->cause == REMOVAL_UNLISTED;
        (is_deleted && !stream->is_leaving ? stream_delete : stream_delete_replica)(stream);
        return;
    }
    LOG_INFO("replica is being archived", "account=%s stream=%.*s", removal->account,
             SLICE_ARG(stream_name(stream)));
    stream_retire(stream);
    DiscardedStream *discarded = mem_alloc(sizeof *discarded);
    *discarded = (DiscardedStream){.stream = stream, .removal = *removal, .why = why};
    map64_put(&stream->js->discarded, (uintptr_t)stream, discarded);
    timer_init(&discarded->apply, on_apply_timer);
    timer_set(stream->js->home, &discarded->apply, clock_mono_ns());
}

void discarded_streams_on_accounts(JetStream *js) {
    uint64_t key;
    void *discarded;

    for (size_t at = 0; map64_next(&js->discarded, &at, &key, &discarded);)
        stream_on_account(((DiscardedStream *)discarded)->stream);
}

void discarded_streams_free(JetStream *js) {
    uint64_t key;
    void *discarded;

    while (map64_next(&js->discarded, &(size_t){0}, &key, &discarded))
        stream_free(discarded_free(discarded));
    map64_done(&js->discarded);
}
