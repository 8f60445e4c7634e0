/* What a stream tells its consumers about its messages (stored, removed, damaged, purged), and what
 * it asks them: whether any wants or still needs one. */
#include "io/crowd.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/consumer_prefetch.h"
#include "stream/consumer/consumer_set.h"
#include "stream/consumer/hosting_private.h"
#include "stream/consumer/initial_list.h"
#include "stream/consumer/listing.h"
#include "stream/consumer/pull.h"

enum {
    /* So many consumers try to send a message as it is stored. Further ones read it in later turns.
     */
    OFFER_TRIES_MAX = 8192,
    /* So many take as long as a usual entry. */
    TRIES_PER_ENTRY = 2,
    VISITS_PER_ENTRY = 32,
    /* So few consumers are asked about a message as quickly without marks. */
    CONSUMERS_FEW = 16,
    /* If more are behind, a purge does not ask each where it stands. */
    ALIKE_CONSUMERS_MAX = 1024,
};

/* A message that was stored. */
typedef struct Offer {
    Worker *home;
    const StoredMsg *msg;
    size_t visits, tries;
} Offer;

static bool offer_to_node(void *cookie, FilterNode *node) {
    Offer *offer = cookie;
    const StoredMsg *msg = offer->msg;
    const size_t n = node->slots.len;
    if (n > CROWD_SHARE) /* no publisher waits for credit, so the writes need no pause */
        crowd_begin(offer->home, 0);
    for (size_t i = 0; i < n; i++) {
        Consumer *consumer = node->slots.at[i].owner;
        if (i + 2 * PREFETCH_STRIDE < n) {
            consumer_prefetch(node->slots.at[i + 2 * PREFETCH_STRIDE].owner);
            consumer_prefetch_pump(node->slots.at[i + PREFETCH_STRIDE].owner);
        }
        if (consumer == NULL || !consumer->is_started || msg->seq < consumer->next_seq ||
            consumer->offered_seq == msg->seq)
            continue;
        consumer->offered_seq = msg->seq;
        consumer->num_pending++;
        offer->tries += consumer_offer(consumer, msg, offer->tries < OFFER_TRIES_MAX);
    }
    if (n > CROWD_SHARE)
        crowd_end(offer->home);
    offer->visits += n;
    return false;
}

void consumer_set_on_stored(ConsumerSet *set, const StoredMsg *msg) {
    ASSERT_HOME(set);
    if (set->local)
        hosting_on_applied(set->hosting);
    set = set->local ? set->local : set;
    if (!set->is_started)
        return;
    set->seen_seq = msg->seq;
    if (set->index.links == 0)
        return;
    consumer_set_note_time(set);
    Offer offer = {set->home, msg, 0, 0};
    (void)filter_index_visit(&set->index, msg->subject, offer_to_node, &offer);
    if (offer.visits > 1)
        journal_count_work(set->stream->js->journal,
                           offer.tries / TRIES_PER_ENTRY + offer.visits / VISITS_PER_ENTRY);
}

static bool is_in_initial(const Consumer *consumer, uint64_t seq) {
    const Initial *initial = consumer->initial;
    size_t low = initial->at, high = initial->len;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (initial->seqs[middle] < seq)
            low = middle + 1;
        else
            high = middle;
    }
    return low < initial->len && initial->seqs[low] == seq;
}

/* Counted in num_pending, unless it is damaged: seen, not delivered, wanted. */
static bool is_awaited(const Consumer *consumer, uint64_t seq, Slice subject) {
    if (!consumer->is_started || seq > consumer->set->seen_seq)
        return false;
    if (consumer->initial && is_in_initial(consumer, seq))
        return true;
    Filters filters = consumer_filters(consumer);
    return seq >= consumer->next_seq && filters_match(&filters, subject);
}

static void on_removed(Consumer *consumer, uint64_t seq, Slice subject, uint64_t count,
                       bool has_advisory) {
    PendingEntry *entry = consumer->acks ? pending_find(&consumer->acks->pending, seq) : NULL;
    if (is_awaited(consumer, seq, subject) && !stream_is_damaged(consumer->set->stream, seq) &&
        !(consumer->listing && listing_keep(consumer, seq, subject))) {
        ASSERT(consumer->num_pending >= count);
        consumer->num_pending -= count;
    }
    if (entry && has_advisory)
        consumer_advise_terminated(consumer, entry->dseq, seq, entry->deliveries,
                                   LIT("Unacknowledged message was deleted"));
    bool was_stalling = consumer_drop_removed(consumer, seq);
    if ((was_stalling && consumer->num_pending > 0) ||
        (consumer->is_started && pull_has_no_wait(consumer)))
        consumer_pump_soon(consumer);
}

/* A message that goes, or count messages that are alike. */
typedef struct Removal {
    uint64_t seq;
    Slice subject;
    uint64_t count;
    bool has_advisory;
    size_t slots; /* of the nodes that cover subject */
} Removal;

static void pass_removed(Consumer *consumer, const Removal *removal) {
    on_removed(consumer, removal->seq, removal->subject, removal->count, removal->has_advisory);
    if (consumer_is_caught_up(consumer)) /* not started: as far as it was told of deliveries */
        consumer_leave_lagging(consumer);
}

static bool count_slots(void *cookie, FilterNode *node) {
    Removal *removal = cookie;
    removal->slots += node->slots.len;
    return false;
}

static bool pass_removed_to_node(void *cookie, FilterNode *node) {
    const Removal *removal = cookie;
    for (size_t i = 0, n = node->slots.len; i < n; i++) {
        Consumer *consumer = node->slots.at[i].owner;
        if (!consumer || !link_is_listed(&consumer->behind) ||
            consumer->removed_seq == removal->seq)
            continue;
        consumer->removed_seq = removal->seq;
        pass_removed(consumer, removal);
    }
    return false;
}

/* To those that are behind, or to those whose filters cover the subject: whichever are fewer.
 * A message that all have finished with concerns none. */
static void tell_removed(ConsumerSet *set, uint64_t seq, Slice subject, uint64_t count,
                         RemovalKind kind) {
    if (!list_is_empty(&set->initial_lists))
        initial_lists_on_removed(set, seq);
    if (list_is_empty(&set->behind))
        return;
    if (set->is_started)
        consumer_set_note_time(set);
    Removal removal = {seq, subject, count, kind == REMOVAL_ADVISED, 0};
    bool is_covered_known =
        set->outside_filters_count == 0 && subject.len > 0 && set->lagging_count > 1;
    if (is_covered_known && set->lagging_count > CONSUMERS_FEW &&
        set->stream->config->retention != RETENTION_LIMITS &&
        (kind == REMOVAL_UNNEEDED || !consumer_set_needs(set, seq, subject)))
        return;
    if (is_covered_known) {
        (void)filter_index_visit(&set->index, subject, count_slots, &removal);
        if (removal.slots < set->lagging_count) {
            (void)filter_index_visit(&set->index, subject, pass_removed_to_node, &removal);
            return;
        }
    }
    LIST_FOR_EACH(link, &set->behind)
    pass_removed(CONTAINER_OF(link, Consumer, behind), &removal);
}

void consumer_set_on_removed(ConsumerSet *set, uint64_t seq, Slice subject, RemovalKind kind) {
    ASSERT_HOME(set);
    tell_removed(set, seq, subject, 1, kind);
    if (set->local)
        tell_removed(set->local, seq, subject, 1, kind == REMOVAL_UNNEEDED ? REMOVAL_SILENT : kind);
}

void consumer_set_on_removed_many(ConsumerSet *set, uint64_t seq, Slice subject, uint64_t count) {
    ASSERT_HOME(set);
    for (; set; set = set->local)
        tell_removed(set, seq, subject, count, REMOVAL_SILENT);
}

static void lower_to(uint64_t *until, uint64_t seq) {
    *until = seq < *until ? seq : *until;
}

static uint64_t alike_until(const Consumer *consumer, uint64_t seq) {
    uint64_t until = consumer->next_seq > seq ? consumer->next_seq : UINT64_MAX;
    if ((consumer->initial && seq <= consumer->initial_upto) ||
        (consumer->listing && seq <= listing_upto(consumer)))
        return seq;
    if (!consumer->acks)
        return until;
    const PendingEntry *pending = pending_above(&consumer->acks->pending, seq - 1);
    const MaxDelivered *given_up = max_delivered_above(&consumer->acks->max_delivered, seq - 1);
    lower_to(&until, pending ? pending->sseq : UINT64_MAX);
    lower_to(&until, given_up ? given_up->sseq : UINT64_MAX);
    return until;
}

uint64_t consumer_set_alike_until(const ConsumerSet *set, uint64_t seq) {
    uint64_t until = UINT64_MAX;
    for (; set; set = set->local) {
        if (!list_is_empty(&set->initial_lists) || set->lagging_count > ALIKE_CONSUMERS_MAX)
            return seq;
        if (set->seen_seq >= seq)
            lower_to(&until, set->seen_seq + 1);
        LIST_FOR_EACH(link, &set->behind)
        lower_to(&until, alike_until(CONTAINER_OF(link, Consumer, behind), seq));
    }
    return until;
}

void consumer_set_on_damaged(ConsumerSet *set, uint64_t seq, Slice subject, bool is_damaged) {
    ASSERT_HOME(set);
    set = set->local ? set->local : set;
    if (!set->is_started)
        return;
    for (size_t i = 0; i < set->all.len; i++) {
        Consumer *consumer = set->all.at[i];
        if (!is_awaited(consumer, seq, subject))
            continue;
        if (!is_damaged)
            consumer->num_pending++;
        else if (consumer->num_pending > 0)
            consumer->num_pending--;
        if (consumer->listing)
            listing_on_damaged(consumer, seq, is_damaged);
        consumer_note_lagging(consumer);
        if (!is_damaged)
            consumer_pump_soon(consumer);
    }
}

typedef struct Purged {
    Slice filter;
    uint64_t first_kept;
    Map64 told; /* consumers with several filters, which several nodes may have */
} Purged;

static bool pass_purged_to_node(void *cookie, FilterNode *node) {
    Purged *purged = cookie;
    for (size_t i = 0, n = node->slots.len; i < n; i++) {
        Consumer *consumer = node->slots.at[i].owner;
        if (consumer &&
            (!consumer->links || !map64_put(&purged->told, (uintptr_t)consumer, consumer)))
            consumer_pass_purged(consumer, purged->filter, purged->first_kept);
    }
    return false;
}

void consumer_set_on_purged(ConsumerSet *set, Slice filter, uint64_t first_kept) {
    ASSERT_HOME(set);
    Purged purged = {.filter = filter, .first_kept = first_kept};
    (void)filter_index_visit_overlaps(&set->index, filter, pass_purged_to_node, &purged);
    map64_done(&purged.told);
    if (set->local)
        consumer_set_on_purged(set->local, filter, first_kept);
}

void consumer_set_on_purged_all(ConsumerSet *set, uint64_t last_seq) {
    ASSERT_HOME(set);
    if (set->local)
        consumer_set_on_purged_all(set->local, last_seq);
    initial_lists_on_purged_all(set);
    if (set->is_started)
        consumer_set_note_time(set);
    for (size_t i = 0; i < set->all.len; i++) {
        if (i + 2 * PREFETCH_STRIDE < set->all.len) {
            consumer_prefetch(set->all.at[i + 2 * PREFETCH_STRIDE]);
            consumer_prefetch_pump(set->all.at[i + PREFETCH_STRIDE]);
        }
        consumer_pass_all(set->all.at[i], last_seq);
    }
}

static bool needs(const Consumer *consumer, uint64_t seq) {
    if (consumer->acks && consumer_find_max_delivered(consumer, seq))
        return true;
    if (!consumer_tracks_acks(consumer))
        return seq > (consumer->delta ? consumer->delta->consumed_sseq : consumer->delivered.sseq);
    if (seq > consumer->delivered.sseq)
        return true;
    return consumer->acks && pending_find(&consumer->acks->pending, seq);
}

/* Marks spare a look at each of very many consumers. A consumer needs nothing below the mark of its
 * slot in the index. None of a node, but the one at last_at, needs anything below the node's mark.
 * Marks may be too low, so they change no answer. */

/* An archive may have given a consumer without acks some messages that it has given up. */
static uint64_t mark_of(const Consumer *consumer) {
    return consumer->acks && !consumer_tracks_acks(consumer) ? 0 : consumer_first_needed(consumer);
}

static void mark_slot(const FilterLink *link, uint64_t seq) {
    FilterNode *node = link->node;
    if (node == NULL)
        return;
    node->slots.at[link->at].mark = seq;
    if (seq < node->mark && link->at != node->last_at)
        node->mark = seq;
}

void consumer_lower_marks(const Consumer *consumer) {
    mark_slot(&consumer->link, 0);
    for (size_t i = 0; consumer->links && i < consumer->links->count; i++)
        mark_slot(&consumer->links->at[i], 0);
}

void consumer_raise_marks(const Consumer *consumer) {
    const ConsumerSet *set = consumer->set;
    if (set->all.len <= CONSUMERS_FEW || set->stream->config->retention == RETENTION_LIMITS)
        return;
    const FilterLink *links = consumer->links ? consumer->links->at : &consumer->link;
    const size_t count = consumer->links ? consumer->links->count : 1;
    for (size_t i = 0; i < count && i < FILTERS_FEW; i++)
        if (links[i].node && links[i].node->slots.len > CONSUMERS_FEW)
            mark_slot(&links[i], mark_of(consumer));
}

static bool slot_needs(FilterSlot *slot, uint64_t seq) {
    if (seq < slot->mark || slot->owner == NULL)
        return false;
    if (needs(slot->owner, seq))
        return true;
    slot->mark = mark_of(slot->owner);
    return false;
}

/* Whoever needed the last message that was asked for is asked first: of many equal consumers, each
 * is passed over once on the way to the slowest. */
static bool node_needs(void *cookie, FilterNode *node) {
    const uint64_t seq = *(const uint64_t *)cookie;
    const size_t len = node->slots.len;
    size_t at = node->last_at < len ? node->last_at : 0;
    uint64_t least = UINT64_MAX;
    if (node->slots.at[at].owner && needs(node->slots.at[at].owner, seq))
        return true;
    if (seq < node->mark)
        return false;
    for (size_t i = 1; i < len; i++) {
        at = at + 1 < len ? at + 1 : 0;
        FilterSlot *slot = &node->slots.at[at];
        if (i > PREFETCH_STRIDE && seq >= slot->mark && at + 3 * PREFETCH_STRIDE < len) {
            consumer_prefetch(slot[3 * PREFETCH_STRIDE].owner);
            consumer_prefetch_acks(slot[2 * PREFETCH_STRIDE].owner);
            consumer_prefetch_pending(slot[PREFETCH_STRIDE].owner);
        }
        if (slot_needs(slot, seq)) {
            node->last_at = (uint32_t)at;
            node->mark = 0;
            return true;
        }
        least = slot->mark < least ? slot->mark : least;
    }
    node->mark = least;
    return false;
}

/* Asking changes no owner of the index, only marks and the count of visits. */
static FilterIndex *index_of(const ConsumerSet *set) {
    return (FilterIndex *)&set->index;
}

bool consumer_set_needs(const ConsumerSet *set, uint64_t seq, Slice subject) {
    return filter_index_visit(index_of(set), subject, node_needs, &seq);
}

static bool node_wants(void *cookie, FilterNode *node) {
    (void)cookie;
    for (size_t i = 0; i < node->slots.len; i++)
        if (node->slots.at[i].owner)
            return true;
    return false;
}

bool consumer_set_wants(const ConsumerSet *set, Slice subject) {
    return filter_index_visit(index_of(set), subject, node_wants, NULL);
}
