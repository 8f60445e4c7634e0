#include "jetstream/extension/lease.h"

#include <string.h>

#include "base/arith.h"
#include "base/mem.h"
#include "bus/extensions.h"
#include "io/clock.h"
#include "jetstream/extension/stream_refresh.h"
#include "proto/subject.h"
#include "stream/index/packed.h"
#include "stream/message/stream_subjects.h"
#include "stream/write/purge/delete_marker.h"

enum { ENDS_PER_TICK = 1000, QUEUE_SLACK = 1024 };
static const int64_t ns_per_second = 1000000000, retry_ns = 2000000000ll,
                     sleep_max_ns = 10000000000ll, /* the wall clock may be set meanwhile */
    ttl_max_ns = 366ll * 86400 * 1000000000;
static const Slice expired = LIT("expired"), unbound = LIT("gone ");

/* The leases of one stream. */
typedef struct Leases {
    Stream *stream;
    Map64 by_seq;
    TtlQueue dues; /* with some that are no longer so */
    Timer timer;
} Leases;

Lease *lease_find(const Stream *stream, uint64_t seq) {
    return stream->leases ? map64_get(&stream->leases->by_seq, seq) : NULL;
}

static size_t count_leases(const Stream *stream) {
    return stream->leases ? stream->leases->by_seq.len : 0;
}

static bool has_lease(const Stream *stream, uint64_t seq) {
    return lease_find(stream, seq) != NULL;
}

int64_t lease_ends_at(const Lease *lease) {
    return lease->bind.len ? lease->unbound_ns : lease->due_ns;
}

/* ---- time ---- */

/* A touch may give any time to live. INT64_MAX: never. */
static int64_t after(int64_t time_ns, int64_t ttl_ns) {
    return time_ns > INT64_MAX - ttl_ns ? INT64_MAX : time_ns + ttl_ns;
}

static void set_due(Lease *lease, int64_t due_ns) {
    const uint64_t cut_ns = due_ns < lease->due_ns ? (uint64_t)lease->due_ns - (uint64_t)due_ns : 0;
    clock_step_forget_lease(lease->stream, lease->seq);
    lease->due_ns = due_ns;
    if (lease->bind.len)
        return;
    /* The clock may have jumped since the entry was proposed, so what was left before counts too,
     * less what the entry has cut off. */
    const int64_t now_ns = jetstream_now_ns(lease->stream->js);
    const uint64_t mono_ns = clock_mono_ns(), ttl_ns = (uint64_t)lease->ttl_ns;
    const uint64_t left_ns = due_ns > now_ns ? (uint64_t)due_ns - (uint64_t)now_ns : 0;
    const uint64_t before_ns = minus_or_zero(minus_or_zero(lease->held_until_ns, mono_ns), cut_ns);
    lease->held_until_ns = mono_ns + least(most(left_ns, before_ns), ttl_ns);
}

/* A mirror's leases rest: it gets their ends from its origin. */
static bool ends_leases(const Stream *stream) {
    return stream_is_served(stream) && !stream->config->has_mirror;
}

/* Its leases were stored below LIMITS_LEVEL. Nothing announces that level, so the timer looks. */
static bool awaits_keeping(const Stream *stream) {
    return stream_is_served(stream) && count_leases(stream) && !stream_keeps_leases(stream);
}

static void wake_within(Leases *leases, int64_t wait_ns) {
    wait_ns = wait_ns < 0 ? 0 : wait_ns > sleep_max_ns ? sleep_max_ns : wait_ns;
    uint64_t due_ns = clock_mono_ns() + (uint64_t)wait_ns;
    if (!timer_is_set(&leases->timer) || due_ns < leases->timer.due_ns)
        timer_set(leases->stream->group.home, &leases->timer, due_ns);
}

static void arm(Stream *stream) {
    Leases *leases = stream->leases;
    if (ends_leases(stream) && leases->dues.len)
        wake_within(leases, leases->dues.heap[0].due_ns - jetstream_now_ns(stream->js));
    if (awaits_keeping(stream))
        wake_within(leases, ns_per_second);
}

static bool is_current(void *cookie, TtlDue due) {
    const Lease *lease = lease_find(cookie, due.seq);
    return lease && lease_ends_at(lease) <= due.due_ns;
}

static void queue(Stream *stream, uint64_t seq, int64_t due_ns) {
    Leases *leases = stream->leases;
    if (due_ns == INT64_MAX)
        return;
    ttl_queue_push(&leases->dues, due_ns, seq);
    if (leases->dues.len > 2 * leases->by_seq.len + QUEUE_SLACK)
        ttl_queue_keep(&leases->dues, is_current, stream);
    arm(stream);
}

/* The headers of the marker that ends a lease, as a client would delete the key. */
static void write_end(const Stream *stream, uint64_t seq, Slice bind, Buf *out) {
    buf_append_lit(out, "NATS/1.0\r\nKV-Operation: DEL\r\nNats-Expected-Last-Subject-Sequence: ");
    buf_append_u64(out, seq);
    buf_append_lit(out, "\r\nHW-Lease-Ended: ");
    buf_append(out, bind.len ? unbound : expired);
    buf_append(out, bind);
    if (stream_has_markers(stream)) {
        buf_append_lit(out, "\r\nNats-TTL: ");
        duration_write(out, stream->config->subject_delete_marker_ttl_ns);
    }
    buf_append_lit(out, "\r\n\r\n");
}

/* A marker that no consumer of an interest stream wants ends only a kept lease. In a fenced stream
 * it would fail the move. */
static void propose_end(Stream *stream, const Lease *lease) {
    Buf headers = {0};
    Slice subject;
    const bool is_kept = stream_keeps_leases(stream);
    if (stream_subject_of(stream, lease->seq, &subject) ||
        (!is_kept && stream_passes_by(stream, subject)) || stream_is_fenced(stream))
        return;
    subject = arena_copy(stream->group.home->turn, subject); /* admitting it may expire others */
    write_end(stream, lease->seq, lease->bind, &headers);

    Record draft = {.type = RECORD_PUBLISH,
                    .time_ns = stream_clock(stream),
                    .subject = subject,
                    .headers = buf_slice(&headers)};
    PubHeaders ask;
    PubVerdict verdict;
    pub_headers_parse(draft.headers, &ask);
    draft.flags = is_kept ? RECORD_DELETES : delete_marker_flag_of(stream, &draft, &ask);
    if (!stream_is_crowded(stream) && stream_fits(stream, &draft) &&
        stream_admit(stream, &draft, &ask, &verdict))
        stream_submit(stream, &draft, &(ProposalContext){.kind = PROPOSED_PUBLISH});
    buf_done(&headers);
}

static void end_due(Stream *stream) {
    int64_t now_ns = stream_clock(stream);
    TtlQueue *dues = &stream->leases->dues;

    for (unsigned left = ENDS_PER_TICK; left && dues->len && dues->heap[0].due_ns <= now_ns;
         left--) {
        uint64_t seq = dues->heap[0].seq;
        ttl_queue_pop(dues);
        const Lease *lease = lease_find(stream, seq);
        if (!lease || lease_ends_at(lease) > now_ns)
            continue;
        const uint64_t mono_ns = clock_mono_ns();
        if (lease->held_until_ns > mono_ns) {
            queue(stream, seq, after(now_ns, (int64_t)(lease->held_until_ns - mono_ns)));
            continue;
        }
        propose_end(stream, lease);
        ttl_queue_push(dues, now_ns + retry_ns, seq); /* unless it is gone by then */
    }
}

static void on_timer(Timer *timer) {
    Stream *stream = CONTAINER_OF(timer, Leases, timer)->stream;
    if (awaits_keeping(stream))
        stream_propose_keeping(stream, stream_clock(stream));
    if (ends_leases(stream))
        end_due(stream);
    arm(stream);
}

/* ---- who listens ---- */

/* How much of the lease's time is left since a link was lost, behind which its holder may be. */
static int64_t grace_after_loss(const Lease *lease) {
    const uint64_t lost_ns = account_lost_ns(lease->stream->account);
    const int64_t since_ns = (int64_t)(lease->stream->group.home->now_ns - lost_ns);
    return lost_ns && since_ns < lease->ttl_ns ? lease->ttl_ns - since_ns : 0;
}

static void note_listeners(Lease *lease, int64_t grace_ns) {
    Stream *stream = lease->stream;
    lease->unbound_ns = lease->watch.count ? INT64_MAX : after(stream_clock(stream), grace_ns);
    lease->held_until_ns = clock_mono_ns() + (uint64_t)grace_ns;
    queue(stream, lease->seq, lease->unbound_ns);
}

static void on_interest(InterestWatch *watch) {
    Lease *lease = CONTAINER_OF(watch, Lease, watch);
    note_listeners(lease, watch->lost ? grace_after_loss(lease) : 0);
}

static void watch_bind(Lease *lease, int64_t grace_ns) {
    Stream *stream = lease->stream;
    if (!lease->bind.len || lease->is_watched)
        return;
    lease->watch = (InterestWatch){.subject = lease->bind, .changed = on_interest};
    interest_watch_add(stream->account, &lease->watch);
    lease->is_watched = true;
    note_listeners(lease, grace_ns);
}

static void unwatch(Lease *lease) {
    if (lease->is_watched)
        interest_watch_remove(lease->stream->account, &lease->watch);
    lease->is_watched = false;
}

/* ---- what entries do ---- */

static void set_bind(Lease *lease, Slice bind) {
    unwatch(lease);
    mem_free((void *)(uintptr_t)lease->bind.ptr);
    lease->bind = (Slice){0};
    if (bind.len)
        lease->bind = slice_from(slice_to_text(bind), bind.len);
}

static void lease_free(Lease *lease) {
    unwatch(lease);
    mem_free((void *)(uintptr_t)lease->bind.ptr);
    mem_free(lease);
}

static Leases *leases_of(Stream *stream) {
    if (!stream->leases) {
        stream->leases = mem_zalloc(sizeof *stream->leases);
        stream->leases->stream = stream;
        timer_init(&stream->leases->timer, on_timer);
    }
    return stream->leases;
}

static Lease *put(Stream *stream, uint64_t seq, int64_t ttl_ns, int64_t due_ns, Slice bind) {
    Lease *lease = mem_zalloc(sizeof *lease);
    *lease = (Lease){.seq = seq, .ttl_ns = ttl_ns, .unbound_ns = INT64_MAX, .stream = stream};
    set_bind(lease, bind);
    set_due(lease, due_ns);
    map64_put(&leases_of(stream)->by_seq, seq, lease);
    return lease;
}

static void tend(Lease *lease) {
    if (awaits_keeping(lease->stream))
        arm(lease->stream);
    if (!ends_leases(lease->stream))
        return;
    if (lease->bind.len)
        watch_bind(lease, grace_after_loss(lease));
    else
        queue(lease->stream, lease->seq, lease->due_ns);
}

static Status parse_ttl(Slice text, int64_t *out_ns) {
    int64_t ns;
    if (duration_parse(text, &ns) || ns < ns_per_second || ns > ttl_max_ns)
        return ERR_SYNTAX;
    *out_ns = ns;
    return OK;
}

static ApiError invalid(const PubCase *pub, const char *why) {
    return pub->texts ? api_error_with(pub->texts, HWLeaseInvalidF, slice_of_text(why))
                      : api_error(HWLeaseInvalidF);
}

static ApiError check_end(const PubCase *pub) {
    const PubHeaders *ask = pub->ask;
    uint64_t seq;
    const Lease *lease = slice_parse_u64(ask->expected_subject_seq, &seq) == OK
                             ? lease_find(pub->stream, seq)
                             : NULL;
    bool is_over = false;
    if (lease && lease->bind.len)
        is_over = slice_starts_with(ask->lease_ended, unbound) &&
                  slice_equal(slice_from_at(ask->lease_ended, unbound.len), lease->bind);
    else if (lease)
        is_over = slice_equal(ask->lease_ended, expired) && lease->due_ns <= pub->message->time_ns;
    return is_over ? API_OK : invalid(pub, "it has not ended");
}

ApiError lease_wrong_last(Arena *texts, uint64_t seq) {
    return texts ? api_error_with_u64(texts, JSStreamWrongLastSequenceErrF, seq)
                 : api_error(JSStreamWrongLastSequenceErrF);
}

static ApiError check_free(const PubCase *pub, uint64_t *out_current) {
    uint64_t seq = stream_last_of(pub->stream, pub->message->subject);
    const MsgSlot *slot = seq ? msg_index_get(pub->stream->index, seq) : NULL;
    if (!slot || slot->is_tombstone)
        return API_OK;
    *out_current = seq;
    return lease_wrong_last(pub->texts, seq);
}

static ApiError check(const PubCase *pub, uint64_t *out_current) {
    const Stream *stream = pub->stream;
    const StreamConfig *config = stream->config;
    const PubHeaders *ask = pub->ask;
    int64_t ttl_ns;
    if (ask->lease_ended.len)
        return check_end(pub);
    if (parse_ttl(ask->lease, &ttl_ns))
        return invalid(pub, "a duration of a second or more is expected");
    if (slice_equal(ask->lease_bind, EXTENSION_BIND_REFUSED))
        return invalid(pub, "no permission to subscribe to the subject that it is bound to");
    if (ask->lease_bind.len > LEASE_BIND_BYTES_MAX ||
        (ask->lease_bind.len && !subject_is_valid(ask->lease_bind)))
        return invalid(pub, "what it is bound to is no subject");
    if (pub->view)
        return invalid(pub, "not in a batch");
    if ((config->retention != RETENTION_LIMITS && !stream_keeps_leases(stream)) ||
        config->allow_msg_counter ||
        (config->discard == DISCARD_NEW && config->discard_new_per_subject))
        return invalid(pub, "not on such a stream");
    if (pub_headers_are_tombstone(ask))
        return invalid(pub, "a delete cannot be leased");
    if (stream->leases && stream->leases->by_seq.len >= LEASES_MAX)
        return api_error(HWTooManyLeasesErr);
    return ask->expected_subject_seq.len ? API_OK : check_free(pub, out_current);
}

static ApiError admit(Stream *stream, const PubHeaders *ask) {
    const int64_t max = stream->config->max_msg_size;
    Buf end = {0};
    if (max < 0)
        return API_OK;
    write_end(stream, stream_next_seq(stream) + stream->group.in_flight, ask->lease_bind, &end);
    bool fits = end.len <= (uint64_t)max;
    buf_done(&end);
    return fits ? API_OK
                : api_error_with(stream->group.home->turn, HWLeaseInvalidF,
                                 LIT("the marker that ends it would exceed max_msg_size"));
}

static void forget(Stream *stream, uint64_t seq) {
    Map64 *leases = &stream->leases->by_seq;
    Lease *lease = leases->len ? map64_remove(leases, seq) : NULL;
    if (!lease)
        return;
    clock_step_forget_lease(stream, seq);
    lease_free(lease);
}

static void on_stored(Stream *stream, const StoreMsg *msg, uint64_t before, uint64_t seq) {
    int64_t ttl_ns;
    if (stream->leases)
        forget(stream, before);
    if (!msg->ask || !msg->ask->lease.len || parse_ttl(msg->ask->lease, &ttl_ns) ||
        !msg_index_get(stream->index, seq))
        return;
    tend(put(stream, seq, ttl_ns, msg->time_ns + ttl_ns, msg->ask->lease_bind));
}

void lease_refresh(Lease *lease, int64_t now_ns, int64_t ttl_ns, Slice bind) {
    if (ttl_ns > 0)
        lease->ttl_ns = ttl_ns;
    set_due(lease, after(now_ns, lease->ttl_ns));
    if (bind.len && !slice_equal(bind, lease->bind))
        set_bind(lease, bind);
    tend(lease);
}

/* ---- life ---- */

static void leases_free(Stream *stream) {
    Leases *leases = stream->leases;
    uint64_t seq;
    void *lease;
    timer_cancel(stream->group.home, &leases->timer);
    for (size_t at = 0; map64_next(&leases->by_seq, &at, &seq, &lease);)
        lease_free(lease);
    map64_done(&leases->by_seq);
    ttl_queue_done(&leases->dues);
    mem_free(leases);
    stream->leases = NULL;
}

static void start(Stream *stream) {
    uint64_t seq;
    void *value;
    if (awaits_keeping(stream)) {
        stream_propose_keeping(stream, stream_clock(stream));
        arm(stream);
    }
    if (stream->config->has_mirror)
        return;
    for (size_t at = 0; map64_next(&stream->leases->by_seq, &at, &seq, &value);) {
        Lease *lease = value;
        if (lease->bind.len)
            watch_bind(lease, lease->ttl_ns);
        else
            queue(stream, seq, lease->due_ns);
    }
}

static void restart(Stream *stream, int64_t now_ns) {
    uint64_t seq;
    void *value;
    for (size_t at = 0; map64_next(&stream->leases->by_seq, &at, &seq, &value);) {
        Lease *lease = value;
        set_due(lease, after(now_ns, lease->ttl_ns));
    }
    if (stream_is_served(stream))
        start(stream);
}

static void stop(Stream *stream) {
    uint64_t seq;
    void *lease;
    timer_cancel(stream->group.home, &stream->leases->timer);
    for (size_t at = 0; map64_next(&stream->leases->by_seq, &at, &seq, &lease);)
        unwatch(lease);
}

static void save(Stream *stream, Buf *out) {
    uint64_t seq;
    void *value;
    if (!stream->leases || !stream->leases->by_seq.len)
        return;
    packed_write_u64(out, stream->leases->by_seq.len);
    for (size_t at = 0; map64_next(&stream->leases->by_seq, &at, &seq, &value);) {
        const Lease *lease = value;
        packed_write_u64(out, seq);
        packed_write_i64(out, lease->ttl_ns);
        packed_write_i64(out, lease->due_ns);
        packed_write_slice(out, lease->bind);
    }
}

/* Takes more leases and longer binds than check allows: not every stored message passes there. */
static Status load(Stream *stream, Slice bytes) {
    uint64_t count, seq;
    int64_t ttl_ns, due_ns;
    Slice bind;
    if (!packed_read_u64(&bytes, &count))
        return ERR_CORRUPT;
    for (; count; count--) {
        if (!packed_read_u64(&bytes, &seq) || !packed_read_i64(&bytes, &ttl_ns) ||
            !packed_read_i64(&bytes, &due_ns) || !packed_read_slice(&bytes, &bind) ||
            ttl_ns < ns_per_second || lease_find(stream, seq))
            return ERR_CORRUPT;
        if (msg_index_get(stream->index, seq))
            put(stream, seq, ttl_ns, due_ns, bind);
        else if (!stream->group.is_index_file_lost)
            return ERR_CORRUPT;
    }
    return OK;
}

static void set_back(Stream *stream, int64_t now_ns, Map64 *moved) {
    uint64_t seq;
    void *value;
    for (size_t at = 0; map64_next(&stream->leases->by_seq, &at, &seq, &value);) {
        Lease *lease = value;
        int64_t latest_ns = after(now_ns, lease->ttl_ns);
        if (lease->due_ns > latest_ns && moved)
            map64_put(moved, seq, stream);
        if (lease->due_ns > latest_ns)
            lease->due_ns = latest_ns;
        if (lease->unbound_ns != INT64_MAX && lease->unbound_ns > latest_ns)
            lease->unbound_ns = latest_ns;
        queue(stream, seq, lease_ends_at(lease));
    }
}

static void undo_set_back(Stream *stream, uint64_t seq, int64_t from_ns) {
    Lease *lease = lease_find(stream, seq);
    lease->due_ns = after(from_ns, lease->ttl_ns);
    queue(stream, seq, lease_ends_at(lease));
}

const LeaseOps lease_ops = {
    .admit = admit,
    .check = check,
    .on_stored = on_stored,
    .count = count_leases,
    .has = has_lease,
    .propose_keeping = stream_propose_keeping,
    .forget = forget,
    .apply_refresh = stream_apply_refresh,
    .propose_due = stream_propose_due,
    .set_back = set_back,
    .undo_set_back = undo_set_back,
    .restart = restart,
    .start = start,
    .stop = stop,
    .free = leases_free,
    .save = save,
    .load = load,
};
