#include "stream/consumer/unsent.h"

#include "journal/raft/replica.h"
#include "stream/consumer/pull.h"
#include "stream/consumer/push.h"
#include "stream/index/packed.h"

enum {
    /* So many round trips of a stream may be under way. Later deliveries share the next one. */
    ROUNDS_MAX = 4,
    /* Further status messages of a consumer overtake its deliveries. */
    STATUSES_MAX = 8192,
    /* A smaller payload is copied. */
    SHARED_BYTES_MIN = 4096,
    /* Sending a message takes so much of the turn's budget. */
    SEND_UNITS = WORKER_BUDGET / 8192,
};

/* In place of a round's number: only the commit lets the delivery go. */
#define ROUND_NONE UINT64_MAX

typedef struct UnsentMessage {
    Link link;
    uint64_t round;      /* that it waits for; 0 for a status */
    uint64_t dseq, sseq; /* 0 for a status */
    uint32_t deliveries;
    size_t pull_bytes; /* that it has taken of its pull's max_bytes */
    size_t cost_bytes;
    Account *account; /* the stream may get another one meanwhile */
    Shared *owner;    /* of the payload; NULL: it is in bytes */
    Slice to, subject, reply, headers, payload;
    char bytes[];
} UnsentMessage;

typedef enum AdvisoryKind { ADVISORY_MAX_DELIVER, ADVISORY_TERMINATED } AdvisoryKind;

/* It waits packed, as all pending messages of a consumer can be given up in one turn. */
typedef struct UnsentAdvisory {
    uint64_t round, kind, dseq, sseq, deliveries;
    Slice reason;
} UnsentAdvisory;

struct Unsent {
    Consumer *consumer;
    List messages; /* UnsentMessage */
    size_t bytes, statuses;
    Link waiting; /* in UnsentSet.waiting while it has messages */
    Link blocked; /* in UnsentSet.blocked */
    Buf advisories;
    Link advising; /* in UnsentSet.advising while it has advisories */
};

typedef struct Round {
    JournalRead read; /* listed while it is under way */
    UnsentSet *all;
    uint64_t number;
} Round;

struct UnsentSet {
    Stream *stream;
    List waiting, blocked, advising; /* Unsent */
    size_t bytes;
    uint64_t wanted, begun, confirmed; /* the highest numbers of rounds */
    Task begin_round;
    Round rounds[ROUNDS_MAX];
};

static void on_confirmed(JournalRead *read);

/* This runs at the end of the turn, so the question travels with the turn's entries. */
static void begin_round(Task *task) {
    UnsentSet *all = CONTAINER_OF(task, UnsentSet, begin_round);

    for (Round *round = all->rounds; round < all->rounds + ROUNDS_MAX; round++) {
        if (link_is_listed(&round->read.link))
            continue;
        round->number = ++all->begun;
        journal_confirm(all->stream->js->journal, &all->stream->group, &round->read);
        return;
    }
}

/* Returns the number of the next round, since one that has begun says nothing about now. */
static uint64_t want_round(UnsentSet *all) {
    if (!task_is_listed(&all->begin_round))
        worker_run_this_turn(all->stream->group.home, &all->begin_round);
    return all->wanted = all->begun + 1;
}

static UnsentSet *need_set(ConsumerSet *set) {
    if (set->unsent)
        return set->unsent;
    UnsentSet *all = set->unsent = mem_zalloc(sizeof *all);
    all->stream = set->stream;
    list_init(&all->waiting);
    list_init(&all->blocked);
    list_init(&all->advising);
    task_init(&all->begin_round, begin_round);
    for (Round *round = all->rounds; round < all->rounds + ROUNDS_MAX; round++) {
        link_init(&round->read.link);
        round->read.ready = on_confirmed;
        round->all = all;
    }
    return all;
}

static Unsent *need_unsent(Consumer *consumer) {
    if (consumer->unsent)
        return consumer->unsent;
    Unsent *unsent = consumer->unsent = mem_zalloc(sizeof *unsent);
    unsent->consumer = consumer;
    list_init(&unsent->messages);
    link_init(&unsent->waiting);
    link_init(&unsent->blocked);
    link_init(&unsent->advising);
    return unsent;
}

bool unsent_is_empty(const Consumer *consumer) {
    return !consumer->unsent || list_is_empty(&consumer->unsent->messages);
}

bool unsent_has_room(Consumer *consumer) {
    UnsentSet *all = consumer->set->unsent;
    const JetStream *js = consumer_stream(consumer)->js;

    if (js->is_stopping && consumer_limits_deliveries(consumer))
        return false;
    if (!all || all->bytes == 0)
        return true;
    Unsent *unsent = need_unsent(consumer);
    if (unsent->bytes < UNSENT_CONSUMER_BYTES_MAX && all->bytes < UNSENT_STREAM_BYTES_MAX &&
        js->unsent_bytes < UNSENT_WORKER_BYTES_MAX)
        return true;
    if (!link_is_listed(&unsent->blocked))
        list_push_back(&all->blocked, &unsent->blocked);
    return false;
}

/* ---- the queue ---- */

/* NULL: the payload is small, or a reference would keep much else in memory. */
static Shared *holder_of(const Message *message) {
    const Slice payload = message->payload;

    if (payload.len < SHARED_BYTES_MIN || !shared_holds(message->owner, payload))
        return NULL;
    Shared *holder = shared_holder(message->owner, payload);
    return shared_len(holder) >= payload.len && shared_len(holder) / 2 < payload.len ? holder
                                                                                     : NULL;
}

static Slice copy_to(char **at, Slice from) {
    const Slice copy = slice_from(*at, from.len);

    if (from.len)
        memcpy(*at, from.ptr, from.len);
    *at += from.len;
    return copy;
}

static UnsentMessage *add(Unsent *unsent, Slice to, const Message *message) {
    UnsentSet *all = need_set(unsent->consumer->set);
    Shared *holder = holder_of(message);
    const size_t size = sizeof(UnsentMessage) + to.len + message->subject.len + message->reply.len +
                        message->headers.len + (holder ? 0 : message->payload.len);
    UnsentMessage *one = mem_alloc(size);

    *one = (UnsentMessage){.cost_bytes = size + (holder ? shared_len(holder) : 0),
                           .account = all->stream->account,
                           .owner = holder ? shared_ref(holder) : NULL};
    char *at = one->bytes;
    one->to = copy_to(&at, to);
    one->subject = copy_to(&at, message->subject);
    one->reply = copy_to(&at, message->reply);
    one->headers = copy_to(&at, message->headers);
    one->payload = holder ? message->payload : copy_to(&at, message->payload);
    if (list_is_empty(&unsent->messages))
        list_push_back(&all->waiting, &unsent->waiting);
    list_push_back(&unsent->messages, &one->link);
    unsent->bytes += one->cost_bytes;
    all->bytes += one->cost_bytes;
    all->stream->js->unsent_bytes += one->cost_bytes;
    return one;
}

/* NULL: nothing waits. */
static UnsentMessage *first_of(const Consumer *consumer) {
    return unsent_is_empty(consumer)
               ? NULL
               : CONTAINER_OF(consumer->unsent->messages.next, UnsentMessage, link);
}

static void take_out(Consumer *consumer, UnsentMessage *one) {
    Unsent *unsent = consumer->unsent;
    UnsentSet *all = consumer->set->unsent;

    list_remove(&one->link);
    if (list_is_empty(&unsent->messages))
        list_remove(&unsent->waiting);
    unsent->statuses -= one->dseq == 0;
    unsent->bytes -= one->cost_bytes;
    all->bytes -= one->cost_bytes;
    all->stream->js->unsent_bytes -= one->cost_bytes;
    for (Link *link; (link = list_pop_front(&all->blocked)) != NULL;)
        consumer_pump_soon(CONTAINER_OF(link, Unsent, blocked)->consumer);
}

static void message_free(UnsentMessage *one) {
    shared_unref(one->owner);
    mem_free(one);
}

void unsent_add_delivery(Consumer *consumer, const Delivery *delivery, Slice to,
                         const Message *message) {
    UnsentMessage *one = add(need_unsent(consumer), to, message);

    one->dseq = delivery->dseq;
    one->sseq = delivery->msg->seq;
    one->deliveries = delivery->deliveries;
    one->pull_bytes = delivery->has_byte_limit ? delivery->bytes : 0;
    one->round =
        consumer_limits_deliveries(consumer) ? ROUND_NONE : want_round(consumer->set->unsent);
}

bool unsent_add_status(const Consumer *consumer, Slice to, const Message *message) {
    if (unsent_is_empty(consumer) || consumer->unsent->statuses >= STATUSES_MAX)
        return false;
    consumer->unsent->statuses++;
    (void)add(consumer->unsent, to, message);
    return true;
}

/* ---- advisories ---- */

static bool add_advisory(Consumer *consumer, UnsentAdvisory one) {
    if (!consumer->is_logged || !consumer_stream(consumer)->group.replica)
        return false;
    UnsentSet *all = need_set(consumer->set);
    Unsent *unsent = need_unsent(consumer);
    Buf *out = &unsent->advisories;

    packed_write_u64(out, want_round(all));
    packed_write_u64(out, one.kind);
    packed_write_u64(out, one.dseq);
    packed_write_u64(out, one.sseq);
    packed_write_u64(out, one.deliveries);
    packed_write_slice(out, out->len < UNSENT_CONSUMER_BYTES_MAX ? one.reason : (Slice){0});
    if (!link_is_listed(&unsent->advising))
        list_push_back(&all->advising, &unsent->advising);
    return true;
}

static bool read_advisory(Slice *from, UnsentAdvisory *out) {
    return packed_read_u64(from, &out->round) && packed_read_u64(from, &out->kind) &&
           packed_read_u64(from, &out->dseq) && packed_read_u64(from, &out->sseq) &&
           packed_read_u64(from, &out->deliveries) && packed_read_slice(from, &out->reason);
}

bool unsent_add_max_deliver(Consumer *consumer, uint64_t sseq, uint64_t deliveries) {
    return add_advisory(
        consumer,
        (UnsentAdvisory){.kind = ADVISORY_MAX_DELIVER, .sseq = sseq, .deliveries = deliveries});
}

bool unsent_add_terminated(Consumer *consumer, uint64_t dseq, uint64_t sseq, uint64_t deliveries,
                           Slice reason) {
    return add_advisory(consumer,
                        (UnsentAdvisory){0, ADVISORY_TERMINATED, dseq, sseq, deliveries, reason});
}

bool unsent_has_advisories(const Consumer *consumer) {
    return consumer->unsent && consumer->unsent->advisories.len > 0;
}

static void send_advisory(Consumer *consumer, const UnsentAdvisory *one) {
    if (one->kind == ADVISORY_TERMINATED) {
        consumer_advise_terminated(consumer, one->dseq, one->sseq, one->deliveries, one->reason);
    } else if (consumer_find_max_delivered(consumer, one->sseq)) {
        consumer_log_op(consumer, DELTA_MAX_DELIVERED, 0, one->sseq, 0);
        consumer_advise_max_deliver(consumer, one->sseq, one->deliveries);
    }
}

/* What it sends may come back to the consumer and add more, so it sends from a buffer of its own.
 */
static void release_advisories(UnsentSet *all, Unsent *unsent) {
    Consumer *consumer = unsent->consumer;
    Buf taken = unsent->advisories;
    Slice later = buf_slice(&taken);
    UnsentAdvisory one;

    for (Slice rest = later; read_advisory(&rest, &one) && one.round <= all->confirmed;)
        later = rest;
    unsent->advisories = (Buf){0};
    if (later.len) {
        buf_append(&unsent->advisories, later);
        list_push_back(&all->advising, &unsent->advising);
    }
    taken.len -= later.len;
    for (Slice rest = buf_slice(&taken); !consumer_is_over(consumer) && read_advisory(&rest, &one);)
        send_advisory(consumer, &one);
    buf_done(&taken);
}

/* ---- sending ---- */

static void publish(const UnsentMessage *one) {
    const Message message = {.subject = one->subject,
                             .reply = one->reply,
                             .headers = one->headers,
                             .payload = one->payload,
                             .owner = one->owner};
    if (one->to.len)
        (void)bus_publish(one->account, one->to, &message, NULL);
}

/* NULL: the message awaits no ack, or a later delivery of it waits too. */
static PendingEntry *end_wait(Consumer *consumer, const UnsentMessage *one) {
    PendingEntry *entry = consumer->acks ? pending_find(&consumer->acks->pending, one->sseq) : NULL;

    if (!entry || entry->deliveries != one->deliveries)
        return NULL;
    consumer_will_change(consumer);
    entry->flags &= ~(uint32_t)PENDING_UNSENT;
    return entry;
}

static void take_back(Consumer *consumer, const UnsentMessage *one) {
    PendingEntry *entry = end_wait(consumer, one);

    if (!entry)
        return;
    entry->flags |= PENDING_TAKEN_BACK;
    consumer_queue(consumer, entry);
    consumer_pump_soon(consumer);
}

static bool has_receiver(const Consumer *consumer, const UnsentMessage *one) {
    if (consumer->push)
        return push_is_active(consumer) && slice_equal(push_subject(consumer), one->to);
    return one->to.len == 0 || bus_has_interest(one->account, one->to);
}

/* A consumer without acks repeats nothing, so the log learns its position only now. A position
 * behind a reset would undo that. */
static void send_delivery(Consumer *consumer, const UnsentMessage *one) {
    if (!consumer_tracks_acks(consumer)) {
        if (one->round != ROUND_NONE && !consumer_is_resetting(consumer))
            consumer_log_op(consumer, DELTA_POSITION, one->dseq, one->sseq, 0);
        publish(one);
        return;
    }
    consumer_log_sent(consumer);
    if (!has_receiver(consumer, one)) {
        take_back(consumer, one);
        return;
    }
    PendingEntry *entry = end_wait(consumer, one);
    if (entry && !(entry->flags & (PENDING_QUEUED | PENDING_DELAYED)))
        consumer_begin_ack_wait(consumer, entry);
    publish(one);
}

/* An entry that this leader has committed confirms its lead too. */
static void release(Consumer *consumer, uint64_t committed_dseq) {
    const bool was_pumping = consumer->is_pumping;

    consumer->is_pumping = true; /* what it sends must not come back to it before the end */
    for (UnsentMessage *one; (one = first_of(consumer)) != NULL;) {
        if (one->round > consumer->set->unsent->confirmed && one->dseq > committed_dseq)
            break;
        take_out(consumer, one);
        if (one->dseq)
            send_delivery(consumer, one);
        else
            publish(one);
        message_free(one);
        worker_spend(consumer->home, SEND_UNITS);
    }
    consumer->is_pumping = was_pumping;
}

void unsent_on_commit(Consumer *consumer, uint64_t dseq) {
    release(consumer, dseq);
}

static void move_all(List *from, List *to) {
    for (Link *link; (link = list_pop_front(from)) != NULL;)
        list_push_back(to, link);
}

static void on_confirmed(JournalRead *read) {
    const Round *round = CONTAINER_OF(read, Round, read);
    UnsentSet *all = round->all;
    List due;

    if (round->number > all->confirmed)
        all->confirmed = round->number;
    if (all->wanted > all->begun)
        worker_run_this_turn(all->stream->group.home, &all->begin_round);
    list_init(&due);
    move_all(&all->advising, &due);
    for (Link *link; (link = list_pop_front(&due)) != NULL;)
        release_advisories(all, CONTAINER_OF(link, Unsent, advising));
    move_all(&all->waiting, &due);
    for (Link *link; (link = list_pop_front(&due)) != NULL;) {
        list_push_back(&all->waiting, link);
        release(CONTAINER_OF(link, Unsent, waiting)->consumer, 0);
    }
}

/* ---- dropping ---- */

/* The heartbeats and flow control of a push consumer count the dropped deliveries, and go too. */
static void drop(Consumer *consumer, void (*undo)(Consumer *, const UnsentMessage *)) {
    const bool was_pumping = consumer->is_pumping;

    consumer->is_pumping = true;
    for (UnsentMessage *one; (one = first_of(consumer)) != NULL; message_free(one)) {
        take_out(consumer, one);
        if (one->dseq)
            undo(consumer, one);
        else if (consumer->pull)
            publish(one);
    }
    consumer->is_pumping = was_pumping;
}

void unsent_take_back(Consumer *consumer) {
    if (unsent_is_empty(consumer))
        return;
    drop(consumer, take_back);
    consumer_log_sent(consumer);
}

static void reopen_pull(Consumer *consumer, const UnsentMessage *one) {
    if (consumer->pull && one->to.len)
        pull_reopen(consumer, one->to, one->pull_bytes);
}

void unsent_end(Consumer *consumer) {
    drop(consumer, reopen_pull);
}

void unsent_end_all(ConsumerSet *set) {
    while (set->unsent && !list_is_empty(&set->unsent->waiting))
        unsent_end(CONTAINER_OF(set->unsent->waiting.next, Unsent, waiting)->consumer);
}

void unsent_free(Consumer *consumer) {
    if (!consumer->unsent)
        return;
    list_remove(&consumer->unsent->blocked);
    list_remove(&consumer->unsent->advising);
    buf_done(&consumer->unsent->advisories);
    for (UnsentMessage *one; (one = first_of(consumer)) != NULL; message_free(one))
        take_out(consumer, one);
    mem_free(consumer->unsent);
    consumer->unsent = NULL;
}

void unsent_free_all(ConsumerSet *set) {
    UnsentSet *all = set->unsent;

    if (!all)
        return;
    while (list_pop_front(&all->blocked) || list_pop_front(&all->advising))
        continue;
    while (!list_is_empty(&all->waiting))
        unsent_free(CONTAINER_OF(all->waiting.next, Unsent, waiting)->consumer);
    task_cancel(&all->begin_round);
    for (Round *round = all->rounds; round < all->rounds + ROUNDS_MAX; round++)
        list_remove(&round->read.link);
    mem_free(all);
    set->unsent = NULL;
}
