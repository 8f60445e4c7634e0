/* Consumer: a position in a stream, and who gets what lies behind it. Private to consumer/.
 *
 * All on the stream's home. Parts that most consumers lack are allocated when first needed: an idle
 * watcher stays below 1 KB. Deliveries act in memory at once and are logged at the end of the turn,
 * or with their acks (DELIVERY_WAIT_NS). Their messages may have to wait (unsent.h).
 * Acks of a logged consumer are logged too, and act when that entry is applied; an unlogged
 * consumer (memory stream, or mem_storage) acts at once. A restart ends it, unless its stream's
 * roster has its definition. */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "base/limits.h"
#include "base/list.h"
#include "base/name_order.h"
#include "base/vec.h"
#include "io/worker.h"
#include "stream/call/account_hash.h"
#include "stream/call/call.h"
#include "stream/consumer/consumer_delta.h"
#include "stream/consumer/consumer_options.h"
#include "stream/consumer/consumer_set.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/consumer/max_delivered.h"
#include "stream/consumer/pending.h"
#include "stream/index/filter_index.h"
#include "stream/index/seq_queue.h"
#include "stream/message/stream_search.h"

typedef struct SeqPair {
    uint64_t dseq, sseq;
} SeqPair;

/* What was delivered and waits for an ack. */
typedef struct Acks {
    Pending pending;
    SeqQueue queue; /* due again, in order; entries are flagged PENDING_QUEUED, others are stale */
    MaxDeliveredSet max_delivered;
    size_t queued;        /* entries flagged so */
    size_t acking;        /* entries flagged so */
    size_t redelivered;   /* pending entries with more than one delivery */
    uint64_t acking_all;  /* ack all: entries up to here were flagged PENDING_ACKING */
    uint64_t acking_dseq; /* ack all: the consumer sequence of the last logged ack */
    uint64_t given_up_ns; /* mono: max_delivered has not been empty since */
} Acks;

/* last_per_subject: what lay in the stream at the start. */
typedef struct Initial {
    uint64_t *seqs; /* ascending */
    size_t at, len;
} Initial;
typedef struct InitialList InitialList;
typedef struct Listing Listing;

/* Rate limit and replay with the original gaps. */
typedef struct Pacing {
    uint64_t bytes_per_s; /* 0 = no limit */
    uint64_t burst_bytes;
    double tokens;
    uint64_t filled_ns;
    uint64_t replay_until;   /* sequence; 0 = not replaying */
    int64_t replay_time_ns;  /* of the last message sent */
    uint64_t replay_sent_ns; /* when that was; 0 = none yet */
    uint64_t due_ns;         /* nothing before; 0 = now */
} Pacing;

/* The log has one write in flight, so an ack that comes during the sync of its delivery waits for
 * two syncs. While a consumer's acks come within this time, a first delivery that was sent waits as
 * long for an entry to share. A leader that dies meanwhile leaves it unlogged. It is shorter than a
 * step-down. */
#define DELIVERY_WAIT_NS ((uint64_t)5 * NS_PER_MS)

/* What is to be logged at the end of the turn. */
typedef struct Delta {
    Consumer *consumer;
    DeltaWriter writer;
    Buf replies; /* NUL separated: who asked for the answer to an ack */
    Task soon;
    Timer late;             /* while it has only deliveries that wait */
    uint64_t consumed_sseq; /* ack none: the entries up to here are applied */
    uint32_t resets;        /* not applied yet, or not answered yet */
    bool has_fast_acks;     /* the last one came within DELIVERY_WAIT_NS */
} Delta;

typedef struct Pull Pull;
typedef struct Push Push;
typedef struct Priority Priority;
typedef struct Stub Stub;
typedef struct Hosting Hosting;
typedef struct Unsent Unsent;
typedef struct UnsentSet UnsentSet;

struct Consumer {
    Worker *home;
    ConsumerSet *set;
    ConsumerOptions *options;
    ConsumerFilters *filters; /* NULL = everything */
    Push *push;               /* exactly one of push and pull */
    Pull *pull;
    Acks *acks;           /* NULL until something is pending */
    uint64_t num_pending; /* matching, at or above next_seq (and in initial) */
    uint64_t next_seq;    /* nothing undelivered is below, but for initial */
    /* The last messages that it was told of: filters that cross find it twice. */
    uint64_t offered_seq, removed_seq;
    SeqPair delivered, floor;
    int64_t delivered_at_ns, acked_at_ns; /* wall; 0 = never since the start */
    /* These are mono, and tell whether it is stuck (consumer_progress.h). */
    uint64_t progress_ns; /* of the last ack or +WPI, or of a delivery while nothing was open */
    uint64_t ready_ns;    /* of the last delivery, or when it last had nothing ready */
    uint8_t ack_policy;
    bool is_started : 1;
    bool is_logged : 1;
    bool is_durable : 1;
    bool has_given_name : 1;      /* config.name is shown */
    bool is_deleting : 1;         /* proposed */
    bool is_gone : 1;             /* freed soon */
    bool is_untold : 1;           /* the log refused what was delivered */
    bool is_state_refused : 1;    /* the log refused the entry of consumer_enter_log */
    bool may_lack_deliveries : 1; /* recovery: the disk lost an entry since its last delivery */
    bool is_adopted : 1;          /* another server has hosted it before */
    bool is_paused : 1;
    bool is_fetching : 1;
    bool is_counting : 1; /* its search is for num_pending, which is too high meanwhile */
    bool owes_reply : 1;  /* counted_reply.h */
    bool is_initial : 1;  /* last_per_subject, not beyond initial_upto */
    bool was_corrupt : 1; /* logged */
    bool is_pumping : 1;
    bool is_deferred : 1; /* it would have pumped, but the turn's budget was spent */
    bool knows_all : 1;   /* of this pump: whether it sees all */
    bool sees_all : 1;    /* its filters cover every message */
    bool has_pending_outside_filters : 1; /* something may be pending that its filters do not cover
                                           */
    uint16_t name_at, name_len;
    uint32_t set_at;    /* in set->all */
    uint32_t saved_in;  /* set->save_round: is in the state that is being saved */
    FilterLink link;    /* of the only filter, or of none */
    FilterLinks *links; /* of several */
    Link behind;        /* in set->behind unless quiet */
    Delta *delta;       /* NULL when nothing need be applied later */
    Unsent *unsent;     /* NULL until a delivery has waited */
    Pacing *pacing;
    Priority *priority;
    Listing *listing; /* NULL unless it is a watcher that has initial values left */
    Initial *initial;
    uint64_t initial_upto; /* what is not in initial is past; 0 = none of it */
    uint64_t inactive_ns;  /* mono, from when it is so; 0 = is active */
    int64_t created_ns;
    Timer timer;
    Task pump_task;
    Wait fetch;
    Search *search;    /* for its next message, or its count; NULL = none */
    Stub *stub;        /* not NULL: another server hosts it (hosting.h) */
    uint32_t reported; /* a hash of its numbers in the host's last report; 0: there was none */
    char text[]; /* "$JS.ACK.<stream>.<name>.", or "$JS.ACK.<domain>.<account>.<stream>.<name>." */
};

/* The last time that was written in decimal, with a point behind it. */
typedef struct TimeText {
    int64_t time_ns;
    uint8_t len;
    char digits[21];
} TimeText;

/* What the clients of a set's consumers are yet to hear. */
typedef enum SetEnd { SET_END_NONE, SET_END_LEAD_LOST, SET_END_DELETED } SetEnd;

struct ConsumerSet {
    Worker *home;
    Stream *stream;        /* NULL: the set has ended, and is freed in steps */
    Account *last_account; /* of the stream, from then on */
    Map by_name;
    VEC(Consumer *) all;
    VEC(Consumer *) gone;  /* sweep ends the pulls that they still have, and frees them */
    List answers;          /* ApiCall: deletions whose pulls have yet to end */
    size_t pull_count;     /* that wait, in all and gone */
    Map64 searching;       /* address -> Consumer that has a search */
    Map creating;          /* name -> Creating: its creation or update is on its way */
    FilterIndex in_flight; /* of a work queue: what those want; owners are Creating */
    List drafts;           /* ConsumerDraft that wait for those */
    List initial_lists;    /* of drafts that wait for them */
    List behind; /* consumers with something undelivered, pending or given up, and quiet ones that
                    nobody has looked at since */
    size_t lagging_count, outside_filters_count;
    NameOrder order; /* without direct ones; kept from the first page on, or once it is large */
    bool is_ordered;
    FilterIndex index;
    Map64 options;       /* hash -> ConsumerOptions */
    VEC(void *) retired; /* memory that a sender may still look at */
    Task sweep;
    uint64_t step_ns; /* mono: of the last step of sweep, or of its end */
    /* The set is no longer served, and all.at below this index may have pulls that sweep is yet to
     * end. No pull gets a message meanwhile. */
    size_t unended;
    Task start;
    size_t unstarted; /* all.at below this index may not have started with the set yet */
    Task reconfigure;
    size_t unconfigured; /* all.at below this index may not know the stream's new config yet */
    uint32_t direct_count;
    uint32_t sourcing_count; /* of those that are not direct */
    bool is_started;
    bool owes_advisories; /* of the deletion of its consumers: they go out as it is freed */
    SetEnd end;           /* likewise */
    uint64_t seen_seq;    /* messages up to here were offered to, or counted by, the consumers */
    TimeText time_text;
    int64_t wall_ns;               /* of this event */
    struct PreparedPut *prepared;  /* NULL, or what consumer_set_prepare works on */
    struct ConsumerSaving *saving; /* NULL: none is under way */
    uint32_t save_round;
    struct ConsumerCopying *copying; /* NULL: no copy is made ahead */
    UnsentSet *unsent;               /* NULL until a delivery has waited */
    List archivings;                 /* consumer_archiving.h */
    /* Only Stream.consumers has these, and each may be NULL. That set passes on to local what it
     * hears of the stream. */
    Hosting *hosting;
    ConsumerSet *local;
};

/* consumer_state.c: a consumer that is not yet in the state that is being saved goes into it. */
void consumer_save_early(Consumer *consumer);
/* consumer_archiving.c: the same for the archives that are being written. */
void consumer_archive_early(Consumer *consumer);
/* Before what is saved or archived of it changes. A pointer to a pending entry stays good. */
static inline void consumer_will_change(Consumer *consumer) {
    const ConsumerSet *set = consumer->set;
    if (__builtin_expect(set->saving == NULL && list_is_empty(&set->archivings), 1))
        return;
    if (consumer->acks)
        pending_pin(&consumer->acks->pending);
    if (set->saving)
        consumer_save_early(consumer);
    if (!list_is_empty(&set->archivings))
        consumer_archive_early(consumer);
    if (consumer->acks)
        pending_unpin(&consumer->acks->pending);
}

/* What its consumers have done with decides what the stream keeps. */
static inline bool consumer_set_decides(const ConsumerSet *set) {
    return set == set->stream->consumers;
}

/* A follower serves its consumers, which propose nothing. */
static inline bool consumer_set_is_local(const ConsumerSet *set) {
    return set == set->stream->consumers->local;
}

/* It is deleted, or its set has ended. Until it is freed its timers, tasks and watches still call
 * back, and must do nothing. */
static inline bool consumer_is_over(const Consumer *consumer) {
    return consumer->is_gone || consumer->set->stream == NULL;
}

/* Then it neither delivers nor takes acknowledgements. Their entry would follow the reset in the
 * log, and the replicas would apply it to another state. */
static inline bool consumer_is_resetting(const Consumer *consumer) {
    return consumer->delta && consumer->delta->resets > 0;
}

/* The wall clock for what happens now. */
void consumer_set_note_time(ConsumerSet *set);

static inline Slice consumer_ack_prefix(const Consumer *consumer) {
    return slice_from(consumer->text, (size_t)consumer->name_at + consumer->name_len + 1);
}
static inline Stream *consumer_stream(const Consumer *consumer) {
    return consumer->set->stream;
}
static inline const ConsumerConfig *consumer_config(const Consumer *consumer) {
    return &consumer->options->config;
}
/* As the stream is asked: none for everything. */
static inline Filters consumer_filters(const Consumer *consumer) {
    const ConsumerFilters *own = consumer->filters;
    return own && !own->is_everything ? (Filters){own->patterns, own->count, own->lookup}
                                      : (Filters){NULL, 0};
}
static inline bool consumer_tracks_acks(const Consumer *consumer) {
    return consumer->ack_policy != ACK_NONE;
}
static inline size_t consumer_pending_count(const Consumer *consumer) {
    return consumer->acks ? consumer->acks->pending.count : 0;
}
/* max_ack_pending: messages whose ack is on its way to the disk do not count. */
static inline bool consumer_is_at_ack_limit(const Consumer *consumer) {
    int64_t max = consumer_config(consumer)->max_ack_pending;
    return max > 0 && consumer->acks && consumer_tracks_acks(consumer) &&
           consumer->acks->pending.count - consumer->acks->acking >= (size_t)max;
}
/* A worker that asked now would get a message. */
static inline bool consumer_has_ready(const Consumer *consumer) {
    return (consumer->acks && consumer->acks->queued > 0) ||
           (consumer->num_pending > 0 && !consumer_is_at_ack_limit(consumer));
}
/* The ack floor as clients see it. Acks from before a failover can take the consumer sequence
 * beyond the deliveries (consumer_ack.c). */
static inline SeqPair consumer_shown_floor(const Consumer *consumer) {
    SeqPair floor = consumer_tracks_acks(consumer) ? consumer->floor : consumer->delivered;
    if (consumer_stream(consumer)->is_replicated && floor.dseq > consumer->delivered.dseq)
        floor.dseq = consumer->delivered.dseq;
    return floor;
}
/* Nothing of the stream below its end concerns it. */
static inline bool consumer_is_caught_up(const Consumer *consumer) {
    return consumer->num_pending == 0 && consumer->initial == NULL &&
           (consumer->acks == NULL ||
            (consumer->acks->pending.count == 0 && consumer->acks->max_delivered.len == 0));
}

/* consumer.c: life */
/* What a creation's entry says beside the config. */
typedef struct ConsumerCreation {
    Slice name;
    bool is_logged;
    int64_t created_ns;
    InitialList *initial; /* whole, and emptied by the consumer; NULL = none was made */
    /* No message between the start time and this sequence matches; 0 = not known. The leader
     * searches for it before it appends the entry, so that no replica has to while it applies it.
     */
    uint64_t no_match_below;
} ConsumerCreation;
/* config is borrowed. At the start position that the config asks for. Not started. */
Consumer *consumer_new(ConsumerSet *set, const ConsumerConfig *config,
                       const ConsumerCreation *creation);
/* This copies a logged consumer into a set that has only such copies. The copy has its config and
 * times, but no position, and is not started. */
Consumer *consumer_new_copy(ConsumerSet *set, const Consumer *original);
/* Without a position. Copies stub. */
Consumer *consumer_new_stub(ConsumerSet *set, const ConsumerConfig *config, Slice name,
                            int64_t created_ns, const Stub *stub);
/* It is a consumer like any other from now on, and has yet to start. */
void consumer_leave_stub(Consumer *consumer);
/* Into another started set of its stream, with all that it waits for. */
void consumer_move(Consumer *consumer, ConsumerSet *to);
/* Before it starts: it delivers nothing below seq. */
void consumer_skip_to(Consumer *consumer, uint64_t seq);
/* Timers, interest, exact num_pending, first pump. With may_search a long count goes in steps, and
 * the consumer delivers after them. */
void consumer_start(Consumer *consumer, bool may_search);
/* Without effects. It needs no stream, unless the consumer has a search. */
void consumer_free(Consumer *consumer);
/* The consumer is deleted: answers requests, advisory, leaves the set; freed later. Very many
 * requests, or any when the turn's budget is spent, get their answer later too. */
void consumer_remove(Consumer *consumer);
/* It leaves the set without an advisory, as another server may have it. Its pulls hear of a change
 * of leader. */
void consumer_discard(Consumer *consumer);
/* It has no search, and takes this one, which may be NULL. */
void consumer_keep_search(Consumer *consumer, Search *search);
void consumer_stop_search(Consumer *consumer);
/* Takes the new config over (already allowed), counts anew. */
void consumer_change(Consumer *consumer, const ConsumerConfig *config);
void consumer_reset(Consumer *consumer, uint64_t seq);
/* It starts over with the last message of each subject, whatever its policy. */
void consumer_reset_to_lasts(Consumer *consumer);
/* Messages of the filter were purged: goes on behind them, if none of its own is left there. */
void consumer_pass_purged(Consumer *consumer, Slice filter, uint64_t first_kept);
/* Everything up to last_seq left the stream at once. */
void consumer_pass_all(Consumer *consumer, uint64_t last_seq);
void consumer_on_stream_config(Consumer *consumer);
/* The whole config, names included; borrowed from consumer. */
ConsumerConfig consumer_whole_config(const Consumer *consumer);
/* Counts num_pending anew, from where delivery stands. */
void consumer_recount(Consumer *consumer);
/* Into set->behind when it is not quiet. */
void consumer_note_lagging(Consumer *consumer);
/* Out of it. */
void consumer_leave_lagging(Consumer *consumer);
/* What is pending may lie outside its filters: until that is known, it hears of every removal. */
void consumer_doubt_filters(Consumer *consumer);
/* After recovery: messages that are gone are not pending, and what its filters cover is known. When
 * it has started deadlines go on. */
void consumer_settle_pending(Consumer *consumer);
/* Nothing below is still needed by it. */
uint64_t consumer_first_needed(const Consumer *consumer);
/* One comes that pages show, or goes. */
void consumer_set_note_shown(ConsumerSet *set, Consumer *consumer);
void consumer_set_note_hidden(ConsumerSet *set, const Consumer *consumer);
/* A large set keeps its order before anybody asks, as sorting it at once would take too long. */
void consumer_set_order_if_large(ConsumerSet *set);
Acks *consumer_need_acks(Consumer *consumer);
void consumer_forget_acks(Consumer *consumer);
/* Frees memory; later when the consumer is sending from it. */
void consumer_retire(Consumer *consumer, void *memory);

/* consumer_timer.c */
/* The log may refuse a position, or the deletion of an inactive consumer. */
#define PROPOSE_AGAIN_NS ((uint64_t)1 * NS_PER_S)
/* The timer fires at due_ns (mono) or before. 0 is harmless. */
void consumer_arm(Consumer *consumer, uint64_t due_ns);
void consumer_on_timer(Timer *timer);
/* Makes is_paused true or false by the config and the clock. */
void consumer_refresh_pause(Consumer *consumer);
/* Somebody is interested (a push consumer's subscription, a pull request), or not any more. */
void consumer_set_active(Consumer *consumer, bool is_active);
/* Somebody works on its messages until then (mono; 0 = no time): a pull consumer is inactive from
 * that time at the earliest, or from its next request. */
void consumer_note_work(Consumer *consumer, uint64_t until_ns);

/* consumer_pump.c: the only sender */
/* Now, as far as the turn's budget lasts; the rest soon. */
void consumer_pump(Consumer *consumer);
/* In order with the other consumers of its worker (io/deferred.h). */
void consumer_pump_soon(Consumer *consumer);
/* Sends what only the budget has held back, whatever is left of that. */
void consumer_pump_deferred(Consumer *consumer);
/* In this turn, once all that arrived with it was acted on. */
void consumer_pump_after_input(Consumer *consumer);
/* A message that matches was stored; num_pending was raised. True: it was sent, or the consumer has
 * looked up its receivers in vain, which takes about as long. Without may_send_now the consumer
 * sends it soon. */
bool consumer_offer(Consumer *consumer, const StoredMsg *msg, bool may_send_now);
void consumer_on_fetched(Wait *wait, WaitEnd end);

/* consumer_progress.c */
/* Its workers get their whole time again before it counts as stuck. */
void consumer_restart_progress(Consumer *consumer);

/* consumer_deliver.c */
/* "$JS.ACK.<domain>.<account>.<stream>.<name>." */
enum { ACK_START_BYTES_MAX = 8 + LIMIT_DOMAIN_BYTES + ACCOUNT_HASH_LEN + 2 * LIMIT_NAME_BYTES + 4 };
typedef struct Delivery {
    const StoredMsg *msg;
    uint32_t deliveries;  /* with this one */
    uint64_t num_pending; /* after it */
    uint64_t dseq;
    Slice headers, payload; /* after headers_only */
    Slice ack_subject;
    size_t bytes;                             /* as limits count them */
    bool has_byte_limit;                      /* its pull has max_bytes */
    char ack_text[ACK_START_BYTES_MAX + 128]; /* and five numbers */
} Delivery;
/* Headers that must be made lie in the turn arena. */
void delivery_prepare(Delivery *delivery, const Consumer *consumer, const StoredMsg *msg,
                      uint32_t deliveries, uint64_t num_pending);
/* Now or later (unsent.h). pin: NULL = no pin header. */
void delivery_send(const Delivery *delivery, Consumer *consumer, Slice to, const Slice *pin);
/* A message of headers only: status is "404 No Messages" and the like; extra are whole lines. */
void consumer_send_status(const Consumer *consumer, Slice to, Slice reply, Slice status,
                          Slice extra);
/* Nats-Last-Consumer and Nats-Last-Stream. False: its heartbeats have ended (hosting_is_silent). */
MUST_CHECK bool consumer_heartbeat_lines(const Consumer *consumer, Buf *out);
void consumer_send_empty(const Consumer *consumer, Slice to);

/* consumer_deadline.c */
/* How long the n-th delivery may take; 0 = for ever. */
int64_t consumer_wait_of(const ConsumerConfig *config, uint32_t deliveries);
int64_t consumer_ack_wait(const Consumer *consumer, uint32_t deliveries);
/* The entry is due one whole wait from now. */
void consumer_begin_ack_wait(Consumer *consumer, PendingEntry *entry);
/* After a change of the config: deadlines of what is pending follow the new waits; with is_due all
 * of it is delivered again at once. O(pending). */
void consumer_redate(Consumer *consumer, const ConsumerConfig *old, bool is_due);
/* wall_ns is the stream's clock. When it was delivered, or said to be in progress, last: its
 * deadline less the wait. Before the consumer starts 0 = not known. */
int64_t consumer_delivered_at(const Consumer *consumer, const PendingEntry *entry, int64_t wall_ns);
/* The entry has PENDING_DELAYED. The result is wall time. */
uint64_t consumer_delayed_until(const Consumer *consumer, const PendingEntry *entry,
                                int64_t wall_ns);
/* The consumer starts: the entry's deadline goes on, one full wait from now at most. */
void consumer_wake_entry(Consumer *consumer, PendingEntry *entry, uint64_t now_ns, int64_t wall_ns);
/* What was due before the start is due so much later. */
uint64_t consumer_wake_ns(const Consumer *consumer);

/* consumer_ack.c */
void consumer_apply_ack(Consumer *consumer, uint64_t dseq, uint64_t sseq);
void consumer_apply_ack_all(Consumer *consumer, uint64_t dseq, uint64_t sseq);
void consumer_apply_max_delivered(Consumer *consumer, uint64_t sseq);
void consumer_ack_refused(Consumer *consumer, DeltaKind kind, uint64_t sseq);
void consumer_queue(Consumer *consumer, PendingEntry *entry);
/* All that is pending is due again, in the order of the stream. O(pending). */
void consumer_queue_all(Consumer *consumer);
void consumer_give_up(Consumer *consumer, PendingEntry *entry);
/* The message is gone from the stream: as if acknowledged, but nothing is consumed. Whether it was
 * pending or given up. */
bool consumer_drop_removed(Consumer *consumer, uint64_t sseq);
MaxDelivered *consumer_find_max_delivered(const Consumer *consumer, uint64_t sseq);
/* Ack policy flow control: what an answer says was received. */
void consumer_ack_up_to(Consumer *consumer, uint64_t dseq, uint64_t sseq, Slice reply);

/* consumer_apply.c */
void consumer_log_op(Consumer *consumer, DeltaKind kind, uint64_t dseq, uint64_t sseq,
                     uint64_t count);
/* A delivery has left. If it is not logged yet, it is soon. */
void consumer_log_sent(Consumer *consumer);
void consumer_log_reply(Consumer *consumer, Slice reply);
/* What was collected is proposed now. */
void consumer_log_flush(Consumer *consumer);
void consumer_delta_free(Consumer *consumer);
Delta *consumer_need_delta(Consumer *consumer);
/* Proposes (or, unlogged, does) its end. call may be NULL. */
void consumer_propose_delete(Consumer *consumer, ApiCall *call);
/* seq: the next one to deliver. consumes: what it skips counts as acknowledged. */
void consumer_propose_reset(Consumer *consumer, uint64_t seq, bool consumes, ApiCall *call);

/* consumer_set.c */
/* Its set starts in steps, and somebody asks for it before its turn. */
void consumer_start_if_due(Consumer *consumer);
/* By name. */
void consumer_sort(Consumer **consumers, size_t n);

/* consumer_set_messages.c: marks, which tell what a consumer has finished with */
/* It has finished with more messages. This only saves time. */
void consumer_raise_marks(const Consumer *consumer);
/* It may need messages again that it had finished with. */
void consumer_lower_marks(const Consumer *consumer);

/* consumer_set_end.c */
void consumer_set_run_sweep(Task *task);
/* As consumer_set_end_pulls, but the sweep ends very many. */
void consumer_set_end_pulls_in_steps(ConsumerSet *set);
/* Takes call, a deletion. It succeeds once the consumers that are gone have ended their pulls. */
void consumer_set_answer_later(ConsumerSet *set, ApiCall *call);

/* consumer_sourcing.c */
/* Fits the request of a mirror or source to the stream's retention; returns the name to use. */
Slice consumer_prepare_sourcing(ConsumerSet *set, ConsumerConfig *config, Slice name);

/* consumer_state.c */
/* A stream that is being restored: not started yet. */
void consumer_set_apply_restore(ConsumerSet *set, const Record *record, bool is_recovery);
/* Adds a copy of original, if that is logged. */
void consumer_copy_into(ConsumerSet *copy, Consumer *original, Buf *scratch);
/* Its positions and what awaits an ack, as a checkpoint has them. */
void consumer_save_positions(const Consumer *consumer, Buf *out);
/* Replaces those of a consumer that has not started. ERR_CORRUPT. */
MUST_CHECK Status consumer_load_positions(Consumer *consumer, Slice saved);
/* Proposes its state, unless the log keeps it already. From now on it does. */
void consumer_enter_log(Consumer *consumer);

/* consumer_archiving.c */
/* It has become visible after the archives that are being written began. */
void consumer_archive_never(Consumer *consumer);
/* The set goes: these archives get what they lack. */
void consumer_set_archive_rest(ConsumerSet *set);

/* hosting.c: the server stops, so the other replicas learn the last positions. */
void consumer_set_report_hosted(ConsumerSet *set);

/* consumer_advisory.c */
void consumer_advise_action(const Consumer *consumer, bool is_create);
/* This takes names, for a consumer whose stream may be gone. */
void consumer_advise_action_of(JetStream *js, Account *account, Slice stream, Slice name,
                               bool is_create);
void consumer_advise_leader(const Consumer *consumer);
void consumer_advise_pause(const Consumer *consumer);
void consumer_advise_nak(const Consumer *consumer, uint64_t dseq, uint64_t sseq,
                         uint64_t deliveries);
void consumer_advise_terminated(const Consumer *consumer, uint64_t dseq, uint64_t sseq,
                                uint64_t deliveries, Slice reason);
/* It is skipped, since the disk does not give it. */
void consumer_advise_damaged(const Consumer *consumer, uint64_t sseq);
void consumer_advise_max_deliver(const Consumer *consumer, uint64_t sseq, uint64_t deliveries);
void consumer_advise_pinned(const Consumer *consumer, Slice group, Slice pin);
void consumer_advise_unpinned(const Consumer *consumer, Slice group, Slice reason);
void consumer_advise_ack(const Consumer *consumer, uint64_t dseq, uint64_t sseq,
                         uint64_t deliveries, int64_t ack_time_ns);

/* consumer_info.c: replies; take call */
void consumer_reply_info(Consumer *consumer, ApiCall *call);
void consumer_reply_reset(Consumer *consumer, ApiCall *call);
void consumer_reply_pause(const Consumer *consumer, ApiCall *call);

/* consumer_create.c */
/* Creates a consumer of config->name, unless one exists. False: the config is not valid. */
bool consumer_set_ensure(ConsumerSet *set, ConsumerConfig *config);
/* Whether such a consumer is kept in the log. */
bool consumer_set_logs(const ConsumerSet *set, const ConsumerConfig *config);
/* This decides for a request. Where replicas can host it, an ordered consumer is not logged,
 * whatever its storage. */
bool consumer_set_will_log(const ConsumerSet *set, const ConsumerConfig *config);
/* It has max_deliver, and is no ordered consumer, which sets that only to get no redeliveries. */
bool consumer_limits_deliveries(const Consumer *consumer);
/* Whether the stream's roster keeps the definition of such a consumer, which is not logged. */
bool consumer_set_enrolls(const ConsumerSet *set, const ConsumerConfig *config);
/* Whether an update, a pause or its deletion takes an entry. */
bool consumer_changes_by_entry(const Consumer *consumer);
/* The pause of that config, with its effects. */
void consumer_take_pause(Consumer *consumer, const ConsumerConfig *with);
void consumer_set_apply_put(ConsumerSet *set, const Record *record, ApiCall *call,
                            bool is_recovery);
/* Creations that waited for another one are decided now. */
void consumer_set_run_drafts(ConsumerSet *set);
/* That RECORD_CONSUMER_PUT is applied or refused. */
void consumer_set_end_put(ConsumerSet *set, const Record *record);
/* Frees those that wait; has_answers: the stream is gone, they are told. */
void consumer_set_drop_drafts(ConsumerSet *set, bool has_answers);
