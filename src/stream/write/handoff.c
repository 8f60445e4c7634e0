#include "stream/write/handoff.h"

#include <assert.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "bus/generation.h"
#include "bus/trace.h"
#include "io/memory_share.h"
#include "journal/raft/replica.h"
#include "journal/raft/snapshot.h"
#include "stream/write/held_message.h"
#include "stream/write/publish_queue.h"
#include "stream/write/stream_parts.h"
#include "stream/write/stream_subscriptions.h"

enum {
    /* Both sides look at their state so often, and the leader repeats its last notice. */
    TICK_MS = 100,
    RESUME_TICK_MS = 10, /* publishes wait meanwhile */
    /* A server that stands still delays each of the two syncs by so much. Followers give up
     * their leader after as long a silence. */
    SYNC_MS = 1000,
    SYNC_ROUND_TRIPS = 4,
    /* The leader waits so long for the successor, and longer for each step of subscriptions. */
    ASK_MS = SYNC_MS + 1500,
    ASK_STEP_MS = 20,
    /* The successor gives up so long after the leader's last notice. Slow disks elect slowly. */
    STANDBY_MS = 10 * 1000,
    /* Further publishes are dropped, as are those over STREAM_IN_FLIGHT_BYTES_MAX. */
    KEPT_MAX = STREAM_IN_FLIGHT_MAX * STREAM_UNDER_WAY_FACTOR,
};

enum { NOTICE_STAND_BY = 1, NOTICE_READY, NOTICE_SEAL, NOTICE_CANCEL };

/* On the wire, little-endian. */
typedef struct __attribute__((packed)) Notice {
    uint8_t kind;
    uint64_t term, attempt; /* the leader's; a later attempt has a higher number */
    uint64_t generation;    /* READY: the highest in use. SEAL: the successor's first */
    uint64_t index;         /* SEAL: the leader's last */
} Notice;
static_assert(sizeof(Notice) == 33, "its size is part of the protocol");

typedef struct Handoff {
    Stream *stream;
    HandoffState state;
    uint64_t peer, term, attempt;
    uint64_t generation; /* the successor's first; until the leader picks it, the highest seen */
    uint64_t sealed_index;
    Timer timer;
    uint64_t until_ns; /* of this state */
    GenerationSync sync;
    List kept; /* HeldMessage */
    HeldTotals totals;
    uint64_t dropped;
} Handoff;

static void on_timer(Timer *timer);

/* ---- both sides ---- */

static Handoff *handoff_of(const Stream *stream) {
    return stream->parts->intake.handoff;
}

HandoffState handoff_state(const Stream *stream) {
    return handoff_of(stream) ? handoff_of(stream)->state : HANDOFF_NONE;
}

static void enter(Handoff *handoff, HandoffState state, uint64_t ms, unsigned round_trips) {
    const JetStream *js = handoff->stream->js;

    list_remove(&handoff->sync.link);
    handoff->state = state;
    handoff->until_ns =
        js->home->now_ns + ms * NS_PER_MS + round_trips * journal_rtt_ns(js->journal);
}

static bool is_overdue(const Handoff *handoff) {
    return handoff->stream->js->home->now_ns >= handoff->until_ns;
}

static void begin_sync(Handoff *handoff, HandoffState state) {
    enter(handoff, state, SYNC_MS, SYNC_ROUND_TRIPS);
    /* The successor has just waited for such a server, or only the leader's link to it is broken.
     */
    handoff->sync.skips_silent = state == HANDOFF_RAISING;
    generation_sync(handoff->stream->js->home->bus, handoff->generation, &handoff->sync);
}

static bool has_sync_ended(const Handoff *handoff) {
    return !link_is_listed(&handoff->sync.link) || is_overdue(handoff);
}

static Handoff *handoff_new(Stream *stream, uint64_t peer, uint64_t attempt) {
    ASSERT(!handoff_of(stream));
    Handoff *handoff = stream->parts->intake.handoff = mem_alloc(sizeof *handoff);

    *handoff = (Handoff){.stream = stream,
                         .peer = peer,
                         .term = journal_term(&stream->group),
                         .attempt = attempt,
                         .generation = GENERATION_FIRST,
                         .sync.wake = &handoff->timer};
    link_init(&handoff->sync.link);
    list_init(&handoff->kept);
    timer_init(&handoff->timer, on_timer);
    timer_set(stream->js->home, &handoff->timer, stream->js->home->now_ns);
    return handoff;
}

static void end(Handoff *handoff, bool stores) {
    Stream *stream = handoff->stream;

    stream->parts->intake.handoff = NULL;
    list_remove(&handoff->sync.link);
    timer_cancel(stream->js->home, &handoff->timer);
    while (!list_is_empty(&handoff->kept)) {
        HeldMessage *first = held_message_first(&handoff->kept);
        if (stores)
            stream_on_publish(stream, &first->message);
        held_message_free(&handoff->totals, first);
    }
    if (stores && handoff->dropped)
        LOG_WARNING("too many publishes came during a change of leader: some may be lost, and "
                    "their publishers get no ack and must send them again",
                    "account=%.*s stream=%.*s messages=%llu",
                    SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                    (unsigned long long)handoff->dropped);
    if (stores)
        stream_end_congestion(stream);
    mem_free(handoff);
}

void handoff_free(Stream *stream) {
    if (handoff_of(stream))
        end(handoff_of(stream), false);
}

static void tell(const Handoff *handoff, uint8_t kind) {
    JournalGroup *group = &handoff->stream->group;
    const Notice notice = {kind, handoff->term, handoff->attempt, handoff->generation,
                           group->index_last};

    if (group->replica)
        journal_tell(
            group, handoff->peer,
            &(Record){.type = HANDOFF_RECORD, .payload = slice_from(&notice, sizeof notice)});
}

/* Its trace ends here, as either server may store it. */
static void keep(Handoff *handoff, const Message *message, uint64_t generation) {
    Message copy = *message;

    if (handoff->totals.count >= KEPT_MAX || handoff->totals.bytes >= STREAM_IN_FLIGHT_BYTES_MAX ||
        memory_share_is_spent(SHARE_HELD)) {
        handoff->dropped++;
        return;
    }
    if (copy.trace)
        copy.headers = stream_trace_headers(handoff->stream, copy.headers);
    copy.trace = NULL;
    copy.generation = generation;
    held_message_keep(&handoff->totals, &handoff->kept, &copy);
}

bool handoff_takes(Stream *stream, const Message *message) {
    Handoff *handoff = handoff_of(stream);
    const uint64_t generation = message_generation(message, bus_generation(stream->js->home->bus));

    if (message->trace && message->trace->is_only)
        return !stream->is_started;
    if (handoff->state == HANDOFF_ASKING && generation > handoff->generation)
        handoff->generation = generation;
    if (handoff->state == HANDOFF_ASKING ||
        (handoff->state == HANDOFF_RAISING && generation < handoff->generation))
        return false;
    keep(handoff, message, generation);
    return true;
}

bool handoff_is_congested(const Stream *stream) {
    const HeldTotals *kept = &handoff_of(stream)->totals;
    const Intake *intake = &stream->parts->intake;

    return kept->count > intake->max / STREAM_CONGESTED_SHARE ||
           kept->bytes > intake->bytes_max / STREAM_CONGESTED_SHARE;
}

/* ---- the leader ---- */

void handoff_begin(Stream *stream, uint64_t successor) {
    ASSERT(stream_is_served(stream));
    const uint64_t steps = stream->config->subject_count / SUB_SET_STEP;

    enter(handoff_new(stream, successor, clock_mono_ns()), HANDOFF_ASKING,
          ASK_MS + steps * ASK_STEP_MS, ELECTION_ROUND_TRIPS);
}

static void on_ready(Handoff *handoff, uint64_t highest) {
    handoff->generation = 1 + (highest > handoff->generation ? highest : handoff->generation);
    begin_sync(handoff, HANDOFF_RAISING);
}

void handoff_confirm_seal(Stream *stream) {
    ASSERT(handoff_state(stream) == HANDOFF_SEALED);
    tell(handoff_of(stream), NOTICE_SEAL);
}

void handoff_cancel(Stream *stream) {
    Handoff *handoff = handoff_of(stream);

    if (!handoff || !stream->is_started || handoff->state == HANDOFF_RESUMING)
        return;
    tell(handoff, NOTICE_CANCEL);
    if (handoff->state != HANDOFF_SEALED) {
        end(handoff, stream_is_served(stream));
        return;
    }
    handoff->sealed_index = stream->group.index_last;
    enter(handoff, HANDOFF_RESUMING, STANDBY_MS + SYNC_MS, ELECTION_ROUND_TRIPS);
    timer_set(stream->js->home, &handoff->timer, stream->js->home->now_ns);
}

/* Any entry voids the seal. If the log takes none, the successor has given up in the end. */
static void tick_resuming(Handoff *handoff) {
    Stream *stream = handoff->stream;

    if (stream->group.index_applied > handoff->sealed_index || is_overdue(handoff))
        end(handoff, stream_is_served(stream));
    else if (!stream->parts->expiry.is_in_flight)
        stream_log_expiry(stream);
}

static void tick_leader(Handoff *handoff) {
    Stream *stream = handoff->stream;

    if (handoff->state == HANDOFF_RAISING && has_sync_ended(handoff) &&
        publish_queue_is_empty(stream->parts->intake.queue))
        enter(handoff, HANDOFF_SEALED, 0, 0);
    if (handoff->state == HANDOFF_ASKING && is_overdue(handoff))
        handoff_cancel(stream);
    else
        tell(handoff, handoff->state == HANDOFF_SEALED ? NOTICE_SEAL : NOTICE_STAND_BY);
}

/* ---- the successor ---- */

static bool has_seal(const Handoff *handoff) {
    return handoff->state == HANDOFF_ELECTING || handoff->state == HANDOFF_CANCELLED;
}

static void give_up(Handoff *handoff) {
    stream_orphan_subscriptions(handoff->stream, true);
    end(handoff, false);
}

static void stand_by(Stream *stream, uint64_t leader, const Notice *notice) {
    const bool *is_enabled = stream->js->options->account_is_enabled;
    Handoff *earlier = handoff_of(stream);

    if (stream->is_hidden || stream->is_leaving || journal_leader(&stream->group) != leader ||
        journal_term(&stream->group) != notice->term ||
        (earlier && earlier->term == notice->term && earlier->attempt > notice->attempt))
        return;
    if (earlier)
        give_up(earlier);
    enter(handoff_new(stream, leader, notice->attempt), HANDOFF_SUBSCRIBING, STANDBY_MS, 0);
    if (is_enabled && !is_enabled[account_index(stream->account)])
        return;
    stream_subscribe_in_steps(stream);
    stream_subscribe(stream);
}

static void answer_ready(Handoff *handoff) {
    handoff->generation = handoff->sync.highest;
    enter(handoff, HANDOFF_READY, STANDBY_MS, ELECTION_ROUND_TRIPS);
    tell(handoff, NOTICE_READY);
}

/* What is sent from now on is the successor's too, whatever its generation: that of a hub, or of a
 * server that has missed the sync. The pings show what that is. */
static void take_first_seal(Handoff *handoff, uint64_t generation) {
    Stream *stream = handoff->stream;
    Intake *intake = &stream->parts->intake;

    intake->first_generation = handoff->generation = generation;
    intake->standby_ns = intake->lead_ns;
    intake->lead_ns = clock_mono_ns();
    jetstream_ping_hubs(stream->js, intake->lead_ns);
    generation_sync(stream->js->home->bus, generation, NULL);
}

static void on_seal(Handoff *handoff, const Notice *notice) {
    if (handoff->state == HANDOFF_READY)
        take_first_seal(handoff, notice->generation);
    else if (handoff->state != HANDOFF_ELECTING)
        return;
    if (notice->index > handoff->sealed_index)
        handoff->sealed_index = notice->index;
    enter(handoff, HANDOFF_ELECTING, STANDBY_MS, ELECTION_ROUND_TRIPS);
}

static bool may_succeed(const Handoff *handoff) {
    const JournalGroup *group = &handoff->stream->group;
    const uint64_t term = journal_term(group), leader = journal_leader(group);

    if (!has_seal(handoff))
        return term == handoff->term && leader == handoff->peer;
    if (term == handoff->term)
        return handoff->state == HANDOFF_ELECTING || group->index_applied <= handoff->sealed_index;
    return term == handoff->term + 1 && (leader == 0 || leader == journal_replica(group));
}

static void tick_successor(Handoff *handoff) {
    if (handoff->state == HANDOFF_SUBSCRIBING && !stream_is_subscribing(handoff->stream))
        begin_sync(handoff, HANDOFF_ANNOUNCING);
    if (handoff->state == HANDOFF_ANNOUNCING && has_sync_ended(handoff))
        answer_ready(handoff);
    if (is_overdue(handoff) || !may_succeed(handoff))
        give_up(handoff);
}

void handoff_before_lead(Stream *stream) {
    Handoff *handoff = handoff_of(stream);

    if (!handoff)
        return;
    /* Its own first entry is applied. */
    if (!may_succeed(handoff) || stream->group.index_applied > handoff->sealed_index + 1) {
        give_up(handoff);
        return;
    }
    LIST_FOR_EACH(link, &handoff->kept) { /* stream_on_publish judges those of other servers */
        HeldMessage *held = CONTAINER_OF(link, HeldMessage, link);
        if (!(held->message.via & (VIA_PEER | VIA_HUB)) &&
            held->message.generation < handoff->generation)
            held_message_free(&handoff->totals, held);
    }
}

void handoff_after_lead(Stream *stream) {
    if (handoff_of(stream))
        end(handoff_of(stream), stream_is_served(stream));
}

/* ---- events ---- */

static void on_timer(Timer *timer) {
    Handoff *handoff = CONTAINER_OF(timer, Handoff, timer);
    Worker *home = handoff->stream->js->home;
    const bool is_resuming = handoff->state == HANDOFF_RESUMING;

    timer_set(home, timer,
              home->now_ns + (uint64_t)(is_resuming ? RESUME_TICK_MS : TICK_MS) * NS_PER_MS);
    if (is_resuming)
        tick_resuming(handoff);
    else if (handoff->stream->is_started)
        tick_leader(handoff);
    else
        tick_successor(handoff);
}

static void on_notice_of_leader(Handoff *handoff, const Notice *notice) {
    if (notice->kind == NOTICE_STAND_BY && handoff->state == HANDOFF_READY)
        answer_ready(handoff);
    else if (notice->kind == NOTICE_SEAL)
        on_seal(handoff, notice);
    else if (notice->kind == NOTICE_CANCEL && has_seal(handoff))
        handoff->state = HANDOFF_CANCELLED;
    else if (notice->kind == NOTICE_CANCEL)
        give_up(handoff);
}

void handoff_on_told(Stream *stream, uint64_t from, Slice payload) {
    Handoff *handoff = handoff_of(stream);
    Notice notice;

    if (payload.len < sizeof notice)
        return;
    memcpy(&notice, payload.ptr, sizeof notice);
    const bool is_current = handoff && handoff->peer == from && handoff->term == notice.term &&
                            handoff->attempt == notice.attempt;
    if (stream->is_started) {
        if (is_current && notice.kind == NOTICE_READY && handoff->state == HANDOFF_ASKING)
            on_ready(handoff, notice.generation);
    } else if (is_current) {
        on_notice_of_leader(handoff, &notice);
    } else if (notice.kind == NOTICE_STAND_BY) {
        stand_by(stream, from, &notice);
    }
}
