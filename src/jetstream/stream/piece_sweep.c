#include "jetstream/stream/piece_sweep.h"

#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "jetstream/message/messages.h"
#include "jetstream/stream/stream_parts.h"
#include "jetstream/stream/stream_propose.h"
#include "proto/json.h"

enum {
    READS_PER_TURN = 32,
    RETRY_MS = 50, /* while something is on its way to the stream */
    TIME_SHARE = 100,
};

struct Sweep {
    Stream *stream;
    Task task;
    Timer timer;
    Wait wait;
    bool is_waiting;
    uint64_t began_ns;
    Buf names, pieces; /* the filters */
    uint64_t *seqs;    /* of what names pieces */
    size_t len, at;
    uint64_t listed; /* the stream's last sequence then: what is newer is listed next */
    Map64 named;     /* hashes of their nuids */
};

typedef struct Naming {
    Slice nuid;
} Naming;
static int64_t upload_timeout_ns(const Stream *stream) {
    int64_t timeout_ns = stream->js->options->upload_timeout_ns;
    return timeout_ns > 0 ? timeout_ns : (int64_t)12 * 3600 * NS_PER_S;
}

/* From one sweep to the next, if the stream changed; longer, where one takes more than a hundredth
 * of that. */
static uint64_t interval_ns(const Stream *stream) {
    return (uint64_t)upload_timeout_ns(stream) / 12;
}

static const JsonField naming_rows[] = {JSON_ROW(Naming, nuid, "nuid", JSON_STRING)};
static const JsonSchema naming_schema = JSON_SCHEMA("ObjectInfo", naming_rows);

static Filters filter_of(Buf *text, Slice *out_pattern) {
    *out_pattern = buf_slice(text);
    return (Filters){out_pattern, 1};
}

static void sweep_free(Stream *stream) {
    struct Sweep *sweep = stream->parts->piece_sweep.sweep;
    if (!sweep)
        return;
    if (sweep->is_waiting)
        wait_cancel(&sweep->wait);
    task_cancel(&sweep->task);
    timer_cancel(stream->group.home, &sweep->timer);
    mem_free(sweep->seqs);
    map64_done(&sweep->named);
    buf_done(&sweep->names);
    buf_done(&sweep->pieces);
    mem_free(sweep);
    stream->parts->piece_sweep.sweep = NULL;
}

static void end(Stream *stream) {
    PieceSweep *state = &stream->parts->piece_sweep;
    uint64_t now_ns = clock_mono_ns(), took_ns = now_ns - state->sweep->began_ns;
    sweep_free(stream);
    timer_set(stream->group.home, &state->timer,
              now_ns + (took_ns * TIME_SHARE > interval_ns(stream) ? took_ns * TIME_SHARE
                                                                   : interval_ns(stream)));
}

/* ---- what is named ---- */

/* Those that came since the last time. */
static void list_names(struct Sweep *sweep) {
    Slice pattern;
    Filters filters = filter_of(&sweep->names, &pattern);
    mem_free(sweep->seqs);
    sweep->len = stream_last_per_subject(sweep->stream, &filters, 0, &sweep->seqs);
    sweep->at = 0;
    while (sweep->at < sweep->len && sweep->seqs[sweep->at] <= sweep->listed)
        sweep->at++;
    sweep->listed = sweep->stream->state.last_seq;
}

static Status read_one(struct Sweep *sweep) {
    Stream *stream = sweep->stream;
    Naming naming = {0};
    StoredMsg msg;
    Status status = stream_read(stream, sweep->seqs[sweep->at], &msg);
    if (status == ERR_NOT_FOUND)
        return OK; /* another took its place: it is listed next */
    if (status != OK)
        return status;
    status =
        json_read(msg.payload, &naming_schema, JSON_LOOSE, stream->group.home->turn, &naming, NULL);
    if (status == OK && naming.nuid.len)
        map64_put(&sweep->named, hash_slice(naming.nuid), sweep);
    stored_msg_done(&msg);
    return status == OK ? OK : ERR_CORRUPT;
}

static void on_fetched(Wait *wait, WaitEnd end) {
    if (end != WAIT_READY)
        return;
    struct Sweep *sweep = CONTAINER_OF(wait, struct Sweep, wait);
    sweep->is_waiting = false;
    worker_run_next_turn(sweep->stream->group.home, &sweep->task);
}

/* ---- what is not ---- */

static void count_pieces(Stream *stream, Slice subject, UnnamedPieces *counts) {
    Filters filters = {&subject, 1};
    counts->uploads++;
    for (uint64_t seq = 0; (seq = stream_next(stream, &filters, seq + 1)) != 0;) {
        counts->messages++;
        counts->bytes += msg_index_get(stream->index, seq)->size & MSG_LEN_MASK;
    }
}

/* In one go: nothing is in flight, and all names are known. */
static void remove_unnamed(struct Sweep *sweep) {
    Stream *stream = sweep->stream;
    PieceSweep *state = &stream->parts->piece_sweep;
    int64_t now_ns = stream_clock(stream);
    UnnamedPieces young = {0}, old = {0};
    uint64_t *seqs;
    Slice pattern, subject;
    Filters filters = filter_of(&sweep->pieces, &pattern);
    size_t len = stream_last_per_subject(stream, &filters, 0, &seqs);
    for (size_t i = 0; i < len; i++) {
        const MsgSlot *slot = msg_index_get(stream->index, seqs[i]);
        if (!slot || stream_subject_of(stream, seqs[i], &subject) != OK ||
            map64_get(&sweep->named, hash_slice(slice_from_at(subject, pattern.len - 1))))
            continue;
        bool is_old = clock_step_stored_ns(stream, seqs[i], slot->time_ns, now_ns) <=
                      now_ns - upload_timeout_ns(stream);
        subject = arena_copy(stream->group.home->turn, subject);
        count_pieces(stream, subject, is_old ? &old : &young);
        if (is_old)
            stream_propose_purge(stream, subject, 0, 0, NULL);
    }
    mem_free(seqs);
    state->unnamed = young;
    state->swept_seq = stream->state.last_seq;
    if (old.uploads)
        LOG_INFO("pieces of unfinished uploads removed",
                 "stream=%.*s uploads=%llu messages=%llu bytes=%llu",
                 SLICE_ARG(stream_name(stream)), (unsigned long long)old.uploads,
                 (unsigned long long)old.messages, (unsigned long long)old.bytes);
}

static void run_some(Task *task) {
    struct Sweep *sweep = CONTAINER_OF(task, struct Sweep, task);
    Stream *stream = sweep->stream;
    Worker *home = stream->group.home;
    for (unsigned n = 0; n < READS_PER_TURN && sweep->at < sweep->len; n++, sweep->at++) {
        Status status = read_one(sweep);
        if (status == ERR_AGAIN) {
            sweep->is_waiting = true;
            stream_fetch(stream, sweep->seqs[sweep->at], &sweep->wait);
            return;
        }
        if (status != OK) { /* what it names is not known */
            end(stream);
            return;
        }
    }
    if (sweep->at == sweep->len && sweep->listed != stream->state.last_seq)
        list_names(sweep);
    if (sweep->at < sweep->len) {
        worker_run_next_turn(home, &sweep->task);
    } else if (stream->group.in_flight) {
        timer_set(home, &sweep->timer, clock_mono_ns() + (uint64_t)RETRY_MS * NS_PER_MS);
    } else {
        remove_unnamed(sweep);
        end(stream);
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
    return slice_starts_with(config->name, LIT("OBJ_")) && !config->sealed && !config->deny_purge &&
           !stream->sources;
}

static void begin(Stream *stream) {
    struct Sweep *sweep = mem_zalloc(sizeof *sweep);
    Slice bucket = slice_from_at(stream->config->name, 4);
    stream->parts->piece_sweep.sweep = sweep;
    sweep->stream = stream;
    sweep->began_ns = clock_mono_ns();
    sweep->wait.done = on_fetched;
    task_init(&sweep->task, run_some);
    timer_init(&sweep->timer, on_retry);
    buf_printf(&sweep->names, "$O.%.*s.M.>", SLICE_ARG(bucket));
    buf_printf(&sweep->pieces, "$O.%.*s.C.*", SLICE_ARG(bucket));
    list_names(sweep);
    worker_run_next_turn(stream->group.home, &sweep->task);
}

static void on_timer(Timer *timer) {
    PieceSweep *state = CONTAINER_OF(timer, PieceSweep, timer);
    StreamParts *parts = CONTAINER_OF(state, StreamParts, piece_sweep);
    Stream *stream = parts->stream;
    bool has_news = state->swept_seq != stream->state.last_seq || state->unnamed.uploads;
    if (has_news && is_swept(stream))
        begin(stream);
    else
        timer_set(stream->group.home, timer, clock_mono_ns() + interval_ns(stream));
}

void piece_sweep_init(Stream *stream) {
    timer_init(&stream->parts->piece_sweep.timer, on_timer);
}

void piece_sweep_start(Stream *stream) {
    if (slice_starts_with(stream->config->name, LIT("OBJ_")))
        timer_set(stream->group.home, &stream->parts->piece_sweep.timer,
                  clock_mono_ns() + interval_ns(stream));
}

void piece_sweep_done(Stream *stream) {
    timer_cancel(stream->group.home, &stream->parts->piece_sweep.timer);
    sweep_free(stream);
}

void piece_sweep_info_write(Buf *out, const Stream *stream) {
    const UnnamedPieces *unnamed = &stream->parts->piece_sweep.unnamed;
    if (unnamed->uploads)
        buf_printf(out,
                   ",\"hw_unnamed_pieces\":{\"uploads\":%llu,\"messages\":%llu,\"bytes\":%llu}",
                   (unsigned long long)unnamed->uploads, (unsigned long long)unnamed->messages,
                   (unsigned long long)unnamed->bytes);
}
