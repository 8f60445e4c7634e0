#include "stream/consumer/listing.h"

#include "base/log.h"
#include "io/clock.h"
#include "journal/store_memory.h"
#include "journal/store_space.h"
#include "proto/bucket.h"
#include "stream/index/subject_chain.h"
#include "stream/message/derived_markers.h"
#include "stream/message/removed_msgs.h"

enum {
    /* The kept messages of all listings may take this part of the server's memory. */
    MEMORY_SHARE = 8,
    /* The heap of kept messages doubles, so each one is charged twice. */
    KEPT_BYTES = 2 * sizeof(RemovedMsg),
};

/* Kept messages pin segments of the log. So often a listing looks whether it may go on doing so. */
#define CHECK_NS ((uint64_t)1 * NS_PER_S)
#define STALL_NS ((uint64_t)600 * NS_PER_S)

struct Listing {
    Consumer *consumer;
    uint64_t upto;
    uint64_t left; /* of num_pending, those up to upto; never 0 */
    RemovedMsgs kept;
    size_t kept_max;  /* the heap does not shrink */
    uint64_t charged; /* its part of kept_bytes */
    uint64_t sent_ns; /* mono: of the last delivery, or the beginning */
    Task on_fetched;
    Timer check;
};

/* All workers share it. */
static AtomicCount kept_bytes;

bool consumer_is_watcher(const Consumer *consumer) {
    const Slice stream = stream_name(consumer_stream(consumer));
    const ConsumerConfig *config = consumer_config(consumer);
    return consumer->ack_policy == ACK_NONE && config->flow_control && !config->direct &&
           !config->sourcing && (bucket_is_kv_stream(stream) || bucket_is_object_stream(stream));
}

/* Only nats.js asks for an ordered consumer without memory storage. */
bool listing_may_end_at_heartbeat(const Consumer *consumer) {
    const ConsumerConfig *config = consumer_config(consumer);
    return consumer->num_pending > 0 && !config->mem_storage && config->max_deliver == 1 &&
           config->num_replicas == 1 && !consumer->is_durable && consumer_stream(consumer) &&
           consumer_is_watcher(consumer);
}

bool listing_may_take_updates(const Consumer *consumer) {
    return listing_may_end_at_heartbeat(consumer) &&
           (consumer_config(consumer)->headers_only ||
            bucket_is_object_stream(stream_name(consumer_stream(consumer))));
}

static void charge(Listing *listing, uint64_t bytes) {
    (void)atomic_count_add(&kept_bytes, bytes - listing->charged);
    listing->charged = bytes;
}

void listing_end(Consumer *consumer) {
    Listing *listing = consumer->listing;

    if (!listing)
        return;
    consumer->listing = NULL;
    consumer->num_pending -= listing->kept.heap.len;
    charge(listing, 0);
    removed_msgs_done(&listing->kept);
    task_cancel(&listing->on_fetched);
    timer_cancel(consumer->home, &listing->check);
    mem_free(listing);
}

static void give_up(Consumer *consumer, const char *why) {
    const Stream *stream = consumer_stream(consumer);

    LOG_WARNING("a listing no longer keeps overwritten values",
                "account=%.*s stream=%.*s consumer=%.*s why=\"%s\" "
                "next=\"no data is lost, but its client may omit those keys; list them again\"",
                SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                SLICE_ARG(consumer_name(consumer)), why);
    listing_end(consumer);
    consumer_pump_soon(consumer); /* it may have waited for a fetch */
}

static void on_check(Timer *timer) {
    Listing *listing = CONTAINER_OF(timer, Listing, check);
    Consumer *consumer = listing->consumer;
    const uint64_t now_ns = consumer->home->now_ns;

    if (consumer_is_over(consumer) || listing->kept.heap.len == 0)
        return;
    if (journal_shown_health(listing->kept.js->journal) == ERR_FULL)
        give_up(consumer, "the disk is full");
    else if (now_ns - listing->sent_ns >= STALL_NS)
        give_up(consumer, "its client has read nothing for ten minutes");
    else
        timer_set(consumer->home, timer, now_ns + CHECK_NS);
}

static void on_fetched(Task *task) {
    Consumer *consumer = CONTAINER_OF(task, Listing, on_fetched)->consumer;

    if (!consumer_is_over(consumer))
        consumer_pump(consumer);
}

void listing_begin(Consumer *consumer) {
    const Stream *stream = consumer_stream(consumer);

    if (consumer->num_pending == 0 || consumer->is_durable || consumer->listing ||
        stream->config->retention != RETENTION_LIMITS || !consumer_is_watcher(consumer))
        return;
    Listing *listing = consumer->listing = mem_alloc(sizeof *listing);
    *listing = (Listing){.consumer = consumer,
                         .upto = stream->state.last_seq,
                         .left = consumer->num_pending,
                         .sent_ns = consumer->home->now_ns};
    removed_msgs_init(&listing->kept, stream->js, &listing->on_fetched);
    task_init(&listing->on_fetched, on_fetched);
    timer_init(&listing->check, on_check);
}

uint64_t listing_upto(const Consumer *consumer) {
    return consumer->listing->upto;
}

static void count_down(Consumer *consumer) {
    if (--consumer->listing->left == 0)
        listing_end(consumer);
}

/* The key had this value when the listing began, and has got another one since. */
static bool is_overwritten(const Stream *stream, uint64_t seq, const MsgSlot *slot, uint64_t upto) {
    const uint64_t next =
        slot->subject && !slot->is_tombstone ? subject_chain_next(stream->index, seq, slot) : 0;
    return next > upto && !msg_index_get(stream->index, next)->is_tombstone;
}

/* Clients wait for a key with nothing pending behind it, and nats.js 2 does so for ever. A marker
 * that replaces the key ends the list in its place. */
static bool ends_list_of_keys(const Consumer *consumer, uint64_t seq, const MsgSlot *slot) {
    return consumer->listing->left == 1 && consumer_config(consumer)->headers_only &&
           slot->subject && !subject_chain_next(consumer_stream(consumer)->index, seq, slot);
}

/* False: the server has no room for the message. */
static bool charge_for(Listing *listing, const MsgSlot *slot) {
    const MemoryRoom room = journal_memory_room(listing->kept.js->journal);
    const uint64_t before = listing->charged;

    if (listing->kept_max == listing->kept.heap.len)
        listing->kept_max++;
    charge(listing, listing->kept_max * KEPT_BYTES + listing->kept.held_bytes +
                        (slot_has_heap(slot) ? shared_len(slot_heap(slot)) : 0));
    return listing->charged <= before ||
           (atomic_count_get(&kept_bytes) <= room.limit / MEMORY_SHARE &&
            listing->charged - before <= room.for_merge);
}

bool listing_keep(Consumer *consumer, uint64_t seq, Slice subject) {
    Listing *listing = consumer->listing;
    Stream *stream = consumer_stream(consumer);

    if (seq > listing->upto)
        return false;
    const MsgSlot slot = *msg_index_get(stream->index, seq);
    if (!is_overwritten(stream, seq, &slot, listing->upto) &&
        !ends_list_of_keys(consumer, seq, &slot)) {
        count_down(consumer);
        return false;
    }
    if (!charge_for(listing, &slot)) {
        give_up(consumer, "the memory for them is used up");
        return false;
    }
    if (!removed_msgs_add(&listing->kept, stream, seq, &slot, subject.len)) {
        give_up(consumer, "one of them is corrupt");
        return false;
    }
    if (!timer_is_set(&listing->check))
        timer_set(consumer->home, &listing->check, consumer->home->now_ns + CHECK_NS);
    return true;
}

void listing_on_damaged(Consumer *consumer, uint64_t seq, bool is_damaged) {
    if (seq > consumer->listing->upto)
        return;
    if (is_damaged)
        count_down(consumer);
    else
        consumer->listing->left++;
}

uint64_t listing_first(const Consumer *consumer, uint64_t seq) {
    const uint64_t kept = removed_msgs_first(&consumer->listing->kept);
    return kept && (!seq || kept < seq) ? kept : seq;
}

Status listing_read(Consumer *consumer, uint64_t seq, StoredMsg *out_msg) {
    RemovedMsgs *kept = &consumer->listing->kept;

    if (removed_msgs_first(kept) != seq)
        return ERR_NOT_FOUND;
    const Status status = removed_msgs_read(kept, consumer_stream(consumer), out_msg);
    if (status == OK || status == ERR_AGAIN)
        return status;
    give_up(consumer, "the disk does not give one of them");
    return ERR_NOT_FOUND;
}

uint64_t listing_pending_behind(const Consumer *consumer, uint64_t seq) {
    return (seq <= consumer->listing->upto ? consumer->listing->left : consumer->num_pending) - 1;
}

void listing_on_delivered(Consumer *consumer, uint64_t seq) {
    Listing *listing = consumer->listing;

    listing->sent_ns = consumer->home->now_ns;
    removed_msgs_pass(&listing->kept, seq);
    if (seq > listing->upto)
        listing_end(consumer);
    else
        count_down(consumer);
}
