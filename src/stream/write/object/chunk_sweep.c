#include "stream/write/object/chunk_sweep.h"

#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "proto/json.h"
#include "stream/write/object/chunk_publish.h"
#include "stream/write/object/object_pins.h"
#include "stream/write/object/open_puts.h"
#include "stream/write/object/version_guard.h"
#include "stream/write/object/write_receipts.h"
#include "stream/write/stream_parts.h"

enum {
    LOOKS_PER_TURN = 256, /* at messages */
    READS_PER_TURN = 32,
    RECEIPTS_PER_TURN = 4096,
    RETRY_MS = 50, /* while something is on its way to the stream */
    TIME_SHARE = 100,
    /* Before a requested sweep: so many times as long as the last one took, and REST_MS. */
    REST_FACTOR = 3,
    REST_MS = 500,
    PURGES_IN_FLIGHT_MAX = 1024, /* beyond them the sweep waits */
    /* After a release, a sweep waits so many times as long as the last one took. */
    RELEASE_FACTOR = 30,
    RELEASE_WAIT_S_MAX = 50,
    RELEASES_MAX = 100000, /* further chunks wait for upload_timeout */
};

/* Or upload_timeout, if that is shorter. Watchers see the delete meanwhile. */
#define DELETE_MARKER_NS ((int64_t)3600 * NS_PER_S)

struct Sweep {
    Stream *stream;
    Task task;
    Timer timer;
    Wait wait;
    bool is_waiting;
    uint64_t began_ns;
    Buf names, chunks;             /* the filters */
    uint64_t names_at, chunks_at;  /* where the two walks go on */
    uint64_t last_seq;             /* the walk for chunks ends there */
    uint64_t seqs[LOOKS_PER_TURN]; /* descriptions that are listed, and from at on not read */
    size_t len, at;
    Map64 named;    /* hash of a nuid -> the sequence of its description */
    Map64 released; /* hash_checksum of a nuid -> the sequence at which S3 deleted or replaced it */
    uint64_t receipts_at, receipts_end; /* those that are not in released yet */
    Map64 shared;                       /* for ChunkSweep */
    Map64 coming; /* hashes of the nuids in descriptions that were proposed during the sweep */
    uint64_t awaited_index; /* entries up to it may name other nuids; 0: it is not known yet */
    bool has_markers;
    UnnamedChunks young, old;
};

int64_t chunk_sweep_timeout_ns(const Stream *stream) {
    int64_t timeout_ns = stream->js->options->upload_timeout_ns;
    return timeout_ns > 0 ? timeout_ns : (int64_t)12 * 3600 * NS_PER_S;
}

/* From one sweep to the next, if the stream changed; longer, where one takes more than a hundredth
 * of that. */
uint64_t chunk_sweep_interval_ns(const Stream *stream) {
    return (uint64_t)chunk_sweep_timeout_ns(stream) / 12;
}

/* Puts the last message of each matching subject among the next ones into out_seqs. */
static size_t walk_on(Stream *stream, Filters filters, uint64_t *at, uint64_t *out_seqs) {
    size_t len =
        stream_some_lasts(stream, &filters, at, stream->state.last_seq, LOOKS_PER_TURN, out_seqs);
    if (*at == 0)
        *at = stream->state.last_seq + 1;
    return len;
}

static void sweep_free(Stream *stream) {
    struct Sweep *sweep = stream->parts->chunk_sweep.sweep;
    if (!sweep)
        return;
    if (sweep->is_waiting)
        wait_cancel(&sweep->wait);
    task_cancel(&sweep->task);
    timer_cancel(stream->group.home, &sweep->timer);
    map64_done(&sweep->named);
    map64_done(&sweep->coming);
    map64_done(&sweep->released);
    map64_done(&sweep->shared);
    buf_done(&sweep->names);
    buf_done(&sweep->chunks);
    mem_free(sweep);
    stream->parts->chunk_sweep.sweep = NULL;
}

/* It does nothing during a sweep. */
static void begin_by(Stream *stream, uint64_t due_ns) {
    ChunkSweep *state = &stream->parts->chunk_sweep;
    if (timer_is_set(&state->timer) && due_ns < state->timer.due_ns)
        timer_set(stream->group.home, &state->timer, due_ns);
}

static void schedule_releases(Stream *stream) {
    const ChunkSweep *state = &stream->parts->chunk_sweep;
    const uint64_t max_ns = (uint64_t)RELEASE_WAIT_S_MAX * NS_PER_S;
    const uint64_t wait_ns = state->took_ns * RELEASE_FACTOR + (uint64_t)REST_MS * NS_PER_MS;
    const uint64_t due_ns = clock_mono_ns() + (wait_ns < max_ns ? wait_ns : max_ns);
    begin_by(stream, due_ns > state->rested_ns ? due_ns : state->rested_ns);
}

static void end(Stream *stream) {
    ChunkSweep *state = &stream->parts->chunk_sweep;
    uint64_t now_ns = clock_mono_ns(), took_ns = now_ns - state->sweep->began_ns;
    sweep_free(stream);
    timer_set(stream->group.home, &state->timer,
              now_ns + (took_ns * TIME_SHARE > chunk_sweep_interval_ns(stream)
                            ? took_ns * TIME_SHARE
                            : chunk_sweep_interval_ns(stream)));
    state->rested_ns = now_ns + took_ns * REST_FACTOR + (uint64_t)REST_MS * NS_PER_MS;
    state->took_ns = took_ns;
    if (state->is_requested)
        chunk_sweep_request(stream);
    if (state->released.len)
        schedule_releases(stream);
}

static bool is_older(Stream *stream, uint64_t seq, int64_t age_ns) {
    int64_t now_ns = stream_clock(stream), time_ns = msg_index_get(stream->index, seq)->time_ns;
    return clock_step_stored_ns(stream, seq, time_ns, now_ns) <= now_ns - age_ns;
}

/* ---- delete markers and receipts ---- */

typedef struct Marker {
    bool is_of_s3;
    Slice version;
} Marker;

static const JsonField s3_rows[] = {JSON_ROW(Marker, version, "version", JSON_STRING)};
static const JsonSchema s3_schema = JSON_SCHEMA("S3", s3_rows);
static const JsonField marker_rows[] = {
    JSON_OBJECT_ROW("hw_s3", &s3_schema, offsetof(Marker, is_of_s3))};
static const JsonSchema marker_schema = JSON_SCHEMA("ObjectInfo", marker_rows);

/* The purge ends at the marker, so a description that is in flight stays. A mirror or consumer
 * that is away learns of the delete only by the marker. One that is a version stays. */
static void sweep_marker(struct Sweep *sweep, const StoredMsg *msg, Slice nuid) {
    Stream *stream = sweep->stream;
    const int64_t timeout_ns = chunk_sweep_timeout_ns(stream);
    Marker marker = {0};
    if (json_read(msg->payload, &marker_schema, JSON_LOOSE, stream->group.home->turn, &marker,
                  NULL) != OK ||
        !marker.is_of_s3 || marker.version.len)
        return;
    sweep->has_markers = true;
    map64_put(&sweep->released, hash_checksum(nuid.ptr, nuid.len), (void *)(uintptr_t)msg->seq);
    if (is_older(stream, msg->seq, timeout_ns < DELETE_MARKER_NS ? timeout_ns : DELETE_MARKER_NS) &&
        !stream->js->is_mirrored(stream) &&
        !consumer_set_needs(stream->consumers, msg->seq, msg->subject))
        upload_purge(stream, msg->subject, msg->seq + 1);
}

static void read_receipt(const Stream *stream, uint64_t number, Map64 *released) {
    const WriteReceipt *receipt = write_receipts_at(stream, number);
    if (receipt && receipt->replaced)
        map64_put(released, receipt->replaced, (void *)(uintptr_t)receipt->seq);
}

static void read_receipts(struct Sweep *sweep) {
    for (unsigned n = 0; n < RECEIPTS_PER_TURN && sweep->receipts_at < sweep->receipts_end; n++)
        read_receipt(sweep->stream, sweep->receipts_at++, &sweep->released);
}

/* ---- what is named ---- */

static void note_name(struct Sweep *sweep, Slice nuid, uint64_t seq) {
    const uint64_t hash = hash_slice(nuid);
    const uintptr_t other = (uintptr_t)map64_put(&sweep->named, hash, (void *)(uintptr_t)seq);
    if (other && msg_index_get(sweep->stream->index, other))
        map64_put(&sweep->shared, hash, sweep->stream);
}

static Status read_one(struct Sweep *sweep) {
    Stream *stream = sweep->stream;
    ObjectMeta object;
    StoredMsg msg;
    Status status = stream_read(stream, sweep->seqs[sweep->at], &msg);
    if (status == ERR_NOT_FOUND)
        return OK; /* another took its place: it is listed next */
    if (status != OK)
        return status;
    status = object_meta_parse(msg.payload, stream->group.home->turn, &object);
    if (status == OK && object.deleted)
        sweep_marker(sweep, &msg, object.nuid);
    else if (status == OK && object.nuid.len)
        note_name(sweep, object.nuid, msg.seq);
    stored_msg_done(&msg);
    return status;
}

static bool knows_all_names(const struct Sweep *sweep) {
    return sweep->receipts_at == sweep->receipts_end && sweep->at == sweep->len &&
           sweep->names_at > sweep->stream->state.last_seq;
}

/* ERR_AGAIN: the next description is on the disk only. */
static Status read_names(struct Sweep *sweep) {
    if (sweep->at == sweep->len) {
        const Slice patterns[] = {buf_slice(&sweep->names), LIT(VERSION_SUBJECT_PREFIX ">")};
        sweep->len = walk_on(sweep->stream, (Filters){patterns, 2}, &sweep->names_at, sweep->seqs);
        sweep->at = 0;
    }
    for (unsigned n = 0; n < READS_PER_TURN && sweep->at < sweep->len; n++, sweep->at++) {
        Status status = read_one(sweep);
        if (status != OK)
            return status;
    }
    return OK;
}

static void on_fetched(Wait *wait, WaitEnd end) {
    if (end != WAIT_READY)
        return;
    struct Sweep *sweep = CONTAINER_OF(wait, struct Sweep, wait);
    sweep->is_waiting = false;
    worker_run_next_turn(sweep->stream->group.home, &sweep->task);
}

void chunk_sweep_note_description(Stream *stream, Slice json) {
    struct Sweep *sweep = stream->parts->chunk_sweep.sweep;
    ObjectMeta object;
    if (!sweep)
        return;
    if (object_meta_parse(json, stream->group.home->turn, &object) != OK)
        sweep->awaited_index = 0;
    else if (!object.deleted)
        map64_put(&sweep->coming, hash_slice(object.nuid), stream);
}

/* Entries that are held have no index yet. */
static void await_entries(struct Sweep *sweep) {
    const JournalGroup *group = &sweep->stream->group;
    if (!sweep->awaited_index && !group->held)
        sweep->awaited_index = group->index_last;
}

/* Each description in flight has been noted. */
static bool knows_coming_names(struct Sweep *sweep) {
    const JournalGroup *group = &sweep->stream->group;
    await_entries(sweep);
    return !group->in_flight ||
           (sweep->awaited_index && group->index_applied >= sweep->awaited_index);
}

/* ---- what is not ---- */

/* The nuids of a multipart upload begin with its id, and it has a record while it is open. */
static bool is_of_multipart_upload(Stream *stream, Slice nuid) {
    char subject[] = "$HW.U.12345678901234567890123456789012";
    const size_t len = sizeof subject - 1;
    if (nuid.len < MULTIPART_ID_LEN)
        return false;
    memcpy(subject + len - MULTIPART_ID_LEN, nuid.ptr, MULTIPART_ID_LEN);
    return stream_last_of(stream, slice_from(subject, len)) != 0;
}

/* One token, or "<id>.<attempt>" of a staged part. */
static bool is_nuid(Slice name) {
    const size_t dot = slice_find(name, '.');
    return dot == name.len || dot == MULTIPART_ID_LEN;
}

static void count_upload(Stream *stream, Slice subject, UnnamedChunks *counts) {
    Chunks chunks = upload_stored_chunks(stream, subject);
    counts->uploads++;
    counts->messages += chunks.count;
    counts->bytes += chunks.bytes;
}

/* last_seq: of its chunks. Later ones than the release belong to a copy that has the same nuid. */
static bool is_released(const struct Sweep *sweep, Slice nuid, uint64_t last_seq) {
    return last_seq <= (uintptr_t)map64_get(&sweep->released, hash_checksum(nuid.ptr, nuid.len));
}

/* All names are known. False: old chunks must wait, as what is in flight may name them. */
static bool sweep_chunks(struct Sweep *sweep) {
    Stream *stream = sweep->stream;
    const bool may_purge = knows_coming_names(sweep);
    uint64_t seqs[LOOKS_PER_TURN];
    const Slice pattern = buf_slice(&sweep->chunks);
    size_t len = walk_on(stream, (Filters){&pattern, 1}, &sweep->chunks_at, seqs);
    for (size_t i = 0; i < len && seqs[i] <= sweep->last_seq; i++) {
        Slice subject;
        if (!msg_index_get(stream->index, seqs[i]) ||
            stream_subject_of(stream, seqs[i], &subject) != OK ||
            !is_nuid(slice_from_at(subject, sweep->chunks.len - 1)) ||
            map64_get(&sweep->named, hash_slice(slice_from_at(subject, sweep->chunks.len - 1))))
            continue;
        subject = arena_copy(stream->group.home->turn, subject);
        const Slice nuid = slice_from_at(subject, sweep->chunks.len - 1);
        const bool is_garbage =
            is_released(sweep, nuid, seqs[i]) || open_put_is_abandoned(stream, nuid);
        const bool has_upload = is_of_multipart_upload(stream, nuid);
        stream->parts->chunk_sweep.awaits_upload_end |= is_garbage && has_upload;
        if (!(is_garbage || is_older(stream, seqs[i], chunk_sweep_timeout_ns(stream))) ||
            has_upload || map64_get(&sweep->coming, hash_slice(nuid)) ||
            chunk_publish_in_flight(stream, subject)) {
            count_upload(stream, subject, &sweep->young);
        } else if (!may_purge) {
            sweep->chunks_at = seqs[i];
            return false;
        } else if (object_chunks_are_used(stream, subject)) {
            count_upload(stream, subject, &sweep->young);
            if (is_garbage)
                object_chunks_release(stream, nuid);
        } else {
            count_upload(stream, subject, &sweep->old);
            upload_purge(stream, subject, 0);
        }
    }
    return true;
}

static void finish(struct Sweep *sweep) {
    Stream *stream = sweep->stream;
    const UnnamedChunks *old = &sweep->old;
    stream->parts->chunk_sweep.unnamed = sweep->young;
    /* The log may have refused a purge, so the next sweep looks again. */
    stream->parts->chunk_sweep.swept_seq = old->uploads || sweep->has_markers ? 0 : sweep->last_seq;
    map64_done(&stream->parts->chunk_sweep.shared);
    stream->parts->chunk_sweep.shared = sweep->shared;
    sweep->shared = (Map64){0};
    if (old->uploads)
        LOG_INFO(stream_is_versioned(stream)
                     ? "chunks of deleted versions or unfinished uploads removed"
                     : "chunks of unfinished uploads removed",
                 "account=%.*s stream=%.*s uploads=%llu messages=%llu bytes=%llu",
                 SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                 (unsigned long long)old->uploads, (unsigned long long)old->messages,
                 (unsigned long long)old->bytes);
    end(stream);
}

static void report_unreadable(Stream *stream, uint64_t seq) {
    Slice subject;
    if (stream_subject_of(stream, seq, &subject) == OK)
        LOG_WARNING(
            "object metadata is unreadable",
            "account=%.*s stream=%.*s subject=%.*s "
            "next=\"deleted versions free no space until that object or version is deleted\"",
            SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
            SLICE_ARG(subject));
}

static void retry_later(struct Sweep *sweep) {
    timer_set(sweep->stream->group.home, &sweep->timer,
              clock_mono_ns() + (uint64_t)RETRY_MS * NS_PER_MS);
}

static void run_some(Task *task) {
    struct Sweep *sweep = CONTAINER_OF(task, struct Sweep, task);
    Stream *stream = sweep->stream;
    if (upload_purges_in_flight(stream) > PURGES_IN_FLIGHT_MAX) {
        retry_later(sweep);
        return;
    }
    read_receipts(sweep);
    Status status = read_names(sweep);
    if (status == ERR_AGAIN) {
        sweep->is_waiting = true;
        stream_fetch(stream, sweep->seqs[sweep->at], &sweep->wait);
    } else if (status != OK) { /* what it names is not known */
        if (stream_is_versioned(stream))
            report_unreadable(stream, sweep->seqs[sweep->at]);
        end(stream);
    } else if (sweep->chunks_at > sweep->last_seq) {
        finish(sweep);
    } else if (knows_all_names(sweep) && !sweep_chunks(sweep)) {
        retry_later(sweep);
    } else {
        worker_run_next_turn(stream->group.home, task);
    }
}

static void on_retry(Timer *timer) {
    struct Sweep *sweep = CONTAINER_OF(timer, struct Sweep, timer);
    worker_run_next_turn(sweep->stream->group.home, &sweep->task);
}

/* ---- when ---- */

/* One that takes from others has what they have; where nothing may be removed, nothing is. */
static bool is_swept(const Stream *stream) {
    const StreamConfig *config = stream->config;
    return !config->sealed && !config->deny_purge && !stream->sources && !stream->group.offline;
}

static void begin(Stream *stream) {
    struct Sweep *sweep = mem_zalloc(sizeof *sweep);
    Slice bucket = object_store_bucket(stream);
    stream->parts->chunk_sweep.sweep = sweep;
    sweep->stream = stream;
    sweep->began_ns = clock_mono_ns();
    sweep->names_at = sweep->chunks_at = 1;
    sweep->last_seq = stream->state.last_seq;
    sweep->receipts_at = write_receipts_first(stream);
    sweep->receipts_end = write_receipts_end(stream);
    sweep->released = stream->parts->chunk_sweep.released;
    stream->parts->chunk_sweep.released = (Map64){0};
    sweep->wait.done = on_fetched;
    await_entries(sweep);
    task_init(&sweep->task, run_some);
    timer_init(&sweep->timer, on_retry);
    object_subject_write(&sweep->names, bucket, OBJECT_META, LIT(">"));
    object_subject_write(&sweep->chunks, bucket, OBJECT_CHUNK, LIT(">"));
    worker_run_next_turn(stream->group.home, &sweep->task);
}

static bool has_news(const Stream *stream) {
    const ChunkSweep *state = &stream->parts->chunk_sweep;
    return state->swept_seq != stream->state.last_seq || state->unnamed.uploads;
}

static void on_timer(Timer *timer) {
    ChunkSweep *state = CONTAINER_OF(timer, ChunkSweep, timer);
    StreamParts *parts = CONTAINER_OF(state, StreamParts, chunk_sweep);
    Stream *stream = parts->stream;
    const bool is_needed = state->is_requested || state->released.len || has_news(stream);
    state->is_requested = false;
    if (!stream->group.offline)
        stream->js->sweep_uploads(stream);
    if (is_needed && is_swept(stream))
        begin(stream);
    else
        timer_set(stream->group.home, timer, clock_mono_ns() + chunk_sweep_interval_ns(stream));
}

void chunk_sweep_init(Stream *stream) {
    timer_init(&stream->parts->chunk_sweep.timer, on_timer);
}

void chunk_sweep_start(Stream *stream) {
    ChunkSweep *state = &stream->parts->chunk_sweep;
    if (!stream_is_object_store(stream))
        return;
    state->started_ns = state->rested_ns = clock_mono_ns();
    state->is_requested = false;
    timer_set(stream->group.home, &state->timer,
              state->started_ns + chunk_sweep_interval_ns(stream));
    if (stream->state.messages == 0)
        return;
    /* After a long stop the first write drops all receipts, before the sweep has begun. */
    for (uint64_t at = write_receipts_first(stream), end_at = write_receipts_end(stream);
         at < end_at; at++)
        read_receipt(stream, at, &state->released);
    state->rested_ns += (uint64_t)(OBJECT_PIN_NEW_LEADER_MS + REST_MS) * NS_PER_MS;
    chunk_sweep_request(stream);
}

uint64_t chunk_sweep_started_ns(const Stream *stream) {
    return stream->parts->chunk_sweep.started_ns;
}

void chunk_sweep_request(Stream *stream) {
    ChunkSweep *state = &stream->parts->chunk_sweep;
    state->is_requested = true;
    begin_by(stream, state->rested_ns);
}

void chunk_sweep_release(Stream *stream, Slice nuid) {
    ChunkSweep *state = &stream->parts->chunk_sweep;
    if (!stream->is_started)
        return;
    /* A client that gives up a put may still have chunks in flight. */
    const uint64_t seq = stream_next_seq(stream) - 1 + stream->group.in_flight;
    if (state->released.len < RELEASES_MAX)
        map64_put(&state->released, hash_checksum(nuid.ptr, nuid.len), (void *)(uintptr_t)seq);
    schedule_releases(stream);
}

bool chunk_sweep_needs_release(Stream *stream, Slice nuid) {
    Buf subject = {0};
    if (slice_starts_with(nuid, LIT(OPEN_PUT_PREFIX)))
        return false;
    object_subject_write(&subject, object_store_bucket(stream), OBJECT_CHUNK, nuid);
    const uint64_t seq = stream_last_of(stream, buf_slice(&subject));
    buf_done(&subject);
    return seq && !is_older(stream, seq, chunk_sweep_timeout_ns(stream));
}

void chunk_sweep_on_full(Stream *stream) {
    const ChunkSweep *state = &stream->parts->chunk_sweep;
    if (state->released.len ||
        (has_news(stream) && !state->sweep && clock_mono_ns() >= state->rested_ns))
        chunk_sweep_request(stream);
}

void chunk_sweep_on_upload_end(Stream *stream) {
    ChunkSweep *state = &stream->parts->chunk_sweep;
    if (state->awaits_upload_end)
        chunk_sweep_request(stream);
    state->awaits_upload_end = false;
}

bool chunk_sweep_is_pending(const Stream *stream) {
    return stream->parts->chunk_sweep.is_requested || stream->parts->chunk_sweep.sweep;
}

void chunk_sweep_done(Stream *stream) {
    timer_cancel(stream->group.home, &stream->parts->chunk_sweep.timer);
    map64_done(&stream->parts->chunk_sweep.shared);
    map64_done(&stream->parts->chunk_sweep.released);
    sweep_free(stream);
}

bool chunk_sweep_saw_shared(const Stream *stream, Slice subject) {
    const size_t prefix_len =
        sizeof OBJECT_SUBJECT_PREFIX ".C." - 1 + object_store_bucket(stream).len;
    return map64_get(&stream->parts->chunk_sweep.shared,
                     hash_slice(slice_from_at(subject, prefix_len))) != NULL;
}

void chunk_sweep_info_write(Buf *out, const Stream *stream) {
    const UnnamedChunks *unnamed = &stream->parts->chunk_sweep.unnamed;
    if (unnamed->uploads)
        buf_printf(out,
                   ",\"hw_unnamed_pieces\":{\"uploads\":%llu,\"messages\":%llu,\"bytes\":%llu}",
                   (unsigned long long)unnamed->uploads, (unsigned long long)unnamed->messages,
                   (unsigned long long)unnamed->bytes);
}
