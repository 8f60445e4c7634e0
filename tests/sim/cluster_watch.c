#include "cluster_watch.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hash.h"
#include "catalog/catalog.h"
#include "cluster_clients.h"
#include "cluster_damage.h"
#include "cluster_followers.h"
#include "cluster_healing.h"
#include "cluster_object_clients.h"
#include "cluster_regions.h"
#include "cluster_watchers.h"
#include "journal/raft/replica_private.h"
#include "link_sim.h"
#include "machine_sim.h"
#include "stream/consumer/consumer.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/write/handoff.h"
#include "stream/write/object/slot_receipts.h"

enum { LOOK_MS = 200, FOLLOW_MS = 15 * 1000, SPREAD_MS = 60 * 1000 };

typedef enum Fact { LEADER_OF_TERM, ENTRY_AT, MESSAGES_AT, CONSUMERS_AT, FLOORS_AT } Fact;

/* What was seen of a replica last. */
typedef struct Seen {
    uint64_t applied, last, term, led_term;
} Seen;

typedef struct SeenGroup {
    Seen on[SERVERS_MAX];
    uint64_t newest_term; /* that had a leader */
    uint64_t losses;      /* facts from before the last one do not count */
    uint64_t outvoted;    /* a replica, or 0 */
} SeenGroup;

static Map64 facts;
static Map64 groups; /* id + 1 -> SeenGroup */

static SeenGroup *seen_group(uint32_t id) {
    SeenGroup *seen = map64_get(&groups, id + 1);
    if (!seen)
        (void)map64_put(&groups, id + 1, seen = mem_zalloc(sizeof *seen));
    return seen;
}

static uint64_t mix(uint64_t sum, uint64_t more) {
    return hash_u64(sum + 1) ^ more;
}

/* Whoever says it later must say the same. */
static void agree(Fact fact, uint32_t group, uint64_t index, uint64_t term, uint64_t value) {
    static const char *const texts[] = {
        "two leaders", "two entries", "replicas with other messages or receipts",
        "replicas with other consumers", "replicas with other ack floors"};
    void *said = (void *)(uintptr_t)(hash_u64(value) | 1);
    void *before = map64_put(
        &facts, mix(mix(mix(mix(fact, group), seen_group(group)->losses), index), term), said);
    if (before && before != said)
        seed_fail("%s: group %u, index %" PRIu64 ", term %" PRIu64 ", on n%u", texts[fact], group,
                  index, term, machine_entered());
}

static uint64_t digest_messages(const Stream *stream) {
    const StreamState *state = &stream->state;
    uint64_t sum = mix(mix(state->first_seq, state->last_seq), state->bytes), seq;
    MsgScan scan;
    msg_scan_up(&scan, stream->index, 0);
    for (const MsgSlot *slot; (slot = msg_scan_next_up(&scan, &seq)) != NULL;)
        sum = mix(sum + seq, (uint64_t)slot->time_ns);
    sum = mix(mix(sum, slot_receipts_first(stream)), slot_receipts_end(stream));
    return mix(mix(sum, write_receipts_first(stream)), write_receipts_end(stream));
}

static uint64_t digest_consumer(const Consumer *consumer) {
    const Acks *acks = consumer->acks;
    uint64_t sum = mix(mix(hash_slice(consumer_name(consumer)), consumer->delivered.sseq),
                       consumer->delivered.dseq);
    if (acks)
        sum += acks->max_delivered.len;
    seed_tell("        %.*s: floor %" PRIu64 ", delivered %" PRIu64 " as %" PRIu64
              ", %zu pending\n",
              SLICE_ARG(consumer_name(consumer)), consumer->floor.sseq, consumer->delivered.sseq,
              consumer->delivered.dseq, consumer_pending_count(consumer));
    for (const PendingEntry *entry = acks ? pending_above(&acks->pending, 0) : NULL; entry;
         entry = pending_above(&acks->pending, entry->sseq))
        sum = mix(mix(sum, entry->sseq), entry->deliveries);
    return hash_u64(sum);
}

static uint64_t digest_floor(const Consumer *consumer) {
    uint64_t floor = consumer_tracks_acks(consumer) ? consumer->floor.sseq : 0;
    return hash_u64(mix(hash_slice(consumer_name(consumer)), floor));
}

static uint64_t digest_consumers(const Stream *stream, uint64_t (*digest)(const Consumer *)) {
    uint64_t sum = 0;
    for (size_t i = 0; i < stream->consumers->all.len; i++)
        sum += digest(stream->consumers->all.at[i]);
    return sum;
}

/* The consumer that serves has delivered all that the log tells. */
static void watch_serving(const Stream *stream) {
    const Consumer *logged = consumer_set_find(stream->consumers, LIT("C"));
    const Consumer *serving = consumer_set_find(stream->serving, LIT("C"));
    if (logged && serving && serving->delivered.dseq < logged->delivered.dseq)
        seed_fail("the leader of group %u lacks deliveries of its log", stream->group.id);
}

/* Those that are new since the last look, and in memory. */
static void watch_entries(const Replica *replica, Seen *last) {
    uint64_t from = replica->group->index_applied, to = replica_tail_last(&replica->tail);
    if (replica->is_leading && replica->durable.term < replica->term)
        return; /* a lone voter sends nothing before its vote is durable, and may forget the term */
    if (replica->is_forced) /* likewise the seed of a rescue, which then writes its entries anew */
        return;
    if (replica->term == last->term && last->last > from)
        from = last->last;
    for (uint64_t index = from + 1; index <= to; index++) {
        Record record;
        Shared *owner;
        if (replica_read(replica, index, &record, &owner) != OK)
            continue;
        if (!world.has_garbled)
            agree(ENTRY_AT, record.group, index, record.term, hash_slice(record_raw(&record)));
        shared_unref(owner);
    }
    last->last = to;
    last->term = replica->term;
}

/* A start could make a seed the only member again. A rolled-back catalog may still have the mark.
 */
static void watch_seed(unsigned n, const Stream *stream) {
    const StreamAssignment *assigned = stream->assigned;

    if (assigned && assigned->assignment.is_restored && !world.servers[n].is_failed &&
        assignment_marks(&assigned->assignment, assigned->own) & MARK_SEED &&
        stream->group.replica->members.len > 1)
        seed_fail("the seed of group %u on n%u has added a member", stream->group.id, n);
}

static void watch_replica(unsigned n, const Replica *replica) {
    const JournalGroup *group = replica->group;
    SeenGroup *seen = seen_group(group->id);
    Seen *last = &seen->on[n];
    Stream *stream = group->id ? CONTAINER_OF(replica->group, Stream, group) : NULL;
    if (stream && ledger_is_outdated(stream))
        return;
    watch_entries(replica, last);
    if (stream && replica->is_leading) {
        regions_check_votes(stream);
        watch_seed(n, stream);
    }
    if (replica->is_leading)
        agree(LEADER_OF_TERM, group->id, 0, replica->term, replica->id);
    if (replica->has_announced_lead && replica->term != last->led_term) {
        last->led_term = replica->term;
        seed_tell("    n%u leads group %u in term %" PRIu64 "\n", n, group->id, replica->term);
        if (stream && ledger_book_of(stream) && replica->term > seen->newest_term)
            ledger_check_stream(ledger_book_of(stream), stream);
        if (replica->term > seen->newest_term)
            seen->newest_term = replica->term;
    }
    if (!stream || group->index_applied == last->applied || replica->is_in_steps)
        return;
    last->applied = group->index_applied;
    if (last->applied == 0 || group->snapshot_index) /* it waits for a snapshot */
        return;
    seed_tell("      n%u group %u at %" PRIu64 ": %" PRIu64 " messages, %" PRIu64 " to %" PRIu64
              "\n",
              n, group->id, last->applied, stream->state.messages, stream->state.first_seq,
              stream->state.last_seq);
    if (!replica->is_noted) /* a crash may undo its bootstrap, and other entries take the indexes */
        return;
    if (world.sync_interval_ns &&
        !world.keeps_unsynced) /* a majority may lose what was applied; the audit compares */
        return;
    if (replica->id == seen->outvoted)
        return;
    watch_serving(stream);
    agree(MESSAGES_AT, group->id, last->applied, 0, digest_messages(stream));
    agree(CONSUMERS_AT, group->id, last->applied, 0, digest_consumers(stream, digest_consumer));
    bool is_founder_unsaved = stream->assigned && stream->assigned->needs_checkpoint &&
                              replica->members.len == 1; /* nobody gets its state before that */
    if (!is_founder_unsaved)
        agree(FLOORS_AT, group->id, last->applied, 0, digest_consumers(stream, digest_floor));
}

/* It fails if somebody has changed a fact, and has not called stream_update_serving. */
static void watch_obstacles(unsigned n, const JetStream *js) {
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(&js->streams, &at, &group, &value);) {
        const Stream *stream = value;
        if (stream->is_started && stream_is_served(stream) != (stream_obstacles(stream) == 0))
            seed_fail("group %" PRIu64 " on n%u %s with the obstacles %#x", group, n,
                      stream_is_served(stream) ? "serves" : "does not serve",
                      stream_obstacles(stream));
    }
}

void watch_worker(unsigned n, Worker *worker) {
    healing_watch(n, worker);
    watch_obstacles(n, worker->jetstream);
    LIST_FOR_EACH(link, &worker->journal->replicas) {
        const Replica *replica = CONTAINER_OF(link, Replica, link);
        if (replica_is_incomplete(replica) && !world.servers[n].is_failed)
            seed_fail("n%u takes its replica of group %u for damaged", n, replica->group->id);
        if (!replica_is_damaged(replica) && !replica->quiescence.is_quiescent)
            watch_replica(n, replica);
    }
}

void watch_forget(void) {
    map64_done(&facts);
}

void watch_forget_group(uint32_t id) {
    seen_group(id)->losses++;
}

void watch_outvote(uint32_t group, uint64_t replica) {
    seen_group(group)->outvoted = replica;
}

/* ---- after the last fault ---- */

static Stream *replica_on(unsigned n, const Book *book) {
    Stream *stream = server_stream(n, book->name);
    return stream && ledger_book_of(stream) == book ? stream : NULL;
}

unsigned watch_leader_of(const Book *book) {
    unsigned leader = NOBODY;
    uint64_t term = 0;
    for (unsigned n = 0; n < world.count; n++) {
        const Stream *stream = replica_on(n, book);
        if (stream && stream->is_started && journal_term(&stream->group) >= term) {
            term = journal_term(&stream->group);
            leader = n;
        }
    }
    return leader;
}

bool watch_is_quiet(unsigned n, const Book *book) {
    const Replica *replica = replica_on(n, book)->group.replica;
    return !replica || replica->quiescence.is_quiescent;
}

/* A sender that has missed the end of its snapshot transfer waits for a time-out. */
static bool is_being_sent(const Book *book) {
    for (unsigned n = 0; n < world.count; n++) {
        const Stream *stream = replica_on(n, book);
        if (stream && stream->group.replica && stream->group.replica->sent_snapshots.len)
            return true;
    }
    return false;
}

/* NULL: it is settled. */
static const char *trouble_of(const Book *book) {
    unsigned leader = watch_leader_of(book), count = 0;
    const Stream *led = leader == NOBODY ? NULL : replica_on(leader, book);
    for (unsigned n = 0; n < world.count; n++) {
        const Stream *stream = replica_on(n, book);
        if (!stream)
            continue;
        count += !stream_is_read_replica(stream);
        if (book->deleted == YES)
            return "was deleted and is there";
        if (!led)
            return "has no leader";
        if (stream != led && stream->group.index_applied != led->group.index_last)
            return "has a replica that is behind";
        if (!watch_is_quiet(n, book) && !is_being_sent(book))
            return "is not quiet";
    }
    if (!led)
        return book_is_live(book) ? "is gone" : NULL;
    /* Behind a pause, the lock of a transaction, or a handoff that has failed. */
    if (led->group.held || handoff_state(led) == HANDOFF_RESUMING)
        return "has writes that wait";
    if (!regions_has_read_replicas(book, led))
        return "has other read replicas";
    return count == led->config->num_replicas ? NULL : "has another number of replicas";
}

/* A group whose transfer has failed is quiescent, but its leader keeps back writes until the
 * step-down ends. */
static bool has_step_downs(unsigned n) {
    for (unsigned i = 0; i < world.servers[n].all[0]->count; i++)
        if (world.servers[n].all[i]->jetstream->step_downs.len)
            return true;
    return false;
}

static const char *trouble_of_catalog(void) {
    const JournalGroup *first = catalog_group(world.servers[0].all[0]->jetstream->catalog);
    for (unsigned n = 0; n < world.count; n++) {
        const JournalGroup *group = catalog_group(world.servers[n].all[0]->jetstream->catalog);
        if (journal_health(world.servers[n].all[0]->journal) == ERR_IO)
            return "is on a disk that has failed";
        machine_enter(n);
        if (link_sim_is_connecting())
            return "is on a server whose links are not up yet";
        if (has_step_downs(n))
            return "is on a server with a step-down under way";
        if (!journal_leader(group))
            return "has no leader";
        if (group->index_applied != first->index_last)
            return "has a replica that is behind";
    }
    return healing_undo_evacuations() ? "has an evacuated server" : NULL;
}

static void tell_replicas(void) {
    for (unsigned n = 0; n < world.count; n++)
        for (unsigned i = 0; i < world.servers[n].all[0]->count; i++)
            LIST_FOR_EACH(link, &world.servers[n].all[i]->journal->replicas) {
                const Replica *one = CONTAINER_OF(link, Replica, link);
                ConsensusMember member;
                seed_tell("n%u group %u: id %" PRIx64 ", leader %" PRIx64 ", term %" PRIu64
                          ", applied %" PRIu64 " of %" PRIu64 ", %zu members%s%s\n",
                          n, one->group->id, one->id, one->leader, one->term,
                          one->group->index_applied, one->group->index_last,
                          journal_members(one->group, &member, 1),
                          one->quiescence.is_quiescent ? ", quiet" : "",
                          replica_is_damaged(one) ? ", damaged" : "");
            }
}

/* A disk counts as slow for some time after its fault, and gets no read replica meanwhile. */
static bool awaits_slow_disk(void) {
    bool is_any_slow = false;

    for (unsigned n = 0; n < world.count; n++)
        is_any_slow |= world.servers[n].all[0]->journal->has_slow_disk;
    for (unsigned i = 0; is_any_slow && i < ledger.book_count; i++) {
        const Book *book = &ledger.books[i];
        const unsigned leader = watch_leader_of(book);
        if (leader != NOBODY && !regions_has_read_replicas(book, replica_on(leader, book)))
            return true;
    }
    return false;
}

void watch_until_settled(uint64_t ms_max) {
    enum { LOOKS = 6 }; /* in a row: what was under way has come, acks are overdue */
    if (world.has_damage && world.has_dropped_block) /* it may wait for a store that is gone */
        ms_max += DROPPED_BLOCK_WAIT_MS;
    const uint64_t start_ms = world.now_ms;
    for (unsigned looks = 0; looks < LOOKS;) {
        world_run(LOOK_MS);
        if (ms_max < SPREAD_MS && (regions_is_restore_spreading_far() || awaits_slow_disk()))
            ms_max = SPREAD_MS;
        const char *name = "the catalog", *trouble = trouble_of_catalog();
        for (unsigned i = 0; i < ledger.book_count && !trouble; i++) {
            name = ledger.books[i].name;
            trouble = trouble_of(&ledger.books[i]);
        }
        looks = trouble ? 0 : looks + 1;
        const bool is_in_use = trouble && strcmp(trouble, "has no leader") != 0 &&
                               strcmp(name, OBJECTS_STREAM) == 0 &&
                               objects_last_completion_ms() > start_ms;
        if (trouble &&
            world.now_ms > (is_in_use ? objects_last_completion_ms() : start_ms) + ms_max) {
            tell_replicas();
            seed_fail("%" PRIu64 " ms after the last fault %s %s", ms_max, name, trouble);
        }
    }
    damage_check_repairs();
}

static bool is_fetching;

static void on_fetched(Wait *wait, WaitEnd end) {
    is_fetching = false;
}

Value *watch_read_next(unsigned n, const Book *book, uint64_t *seq) {
    static Wait wait = {.done = on_fetched};
    for (Stream *stream; (stream = replica_on(n, book)) != NULL &&
                         (*seq = stream_next_of_all(stream, *seq)) != 0;) {
        StoredMsg message;
        Status status = stream_read(stream, *seq, &message);
        if (status == OK && book->kind == BOOK_COUNTER) {
            ledger_note_total(ledger_book_of(stream), (*seq)++, message.payload);
            stored_msg_done(&message);
            continue;
        }
        if (status == OK) {
            Value *value =
                message.payload.len ? ledger_value_of(message.subject, message.payload) : NULL;
            stored_msg_done(&message);
            if (value)
                return value;
            ++*seq; /* a marker, a schedule, or what that has made */
            continue;
        }
        if (status != ERR_AGAIN)
            seed_fail("%s on n%u cannot read %" PRIu64 ": %s", book->name, n, *seq,
                      status_text(status));
        is_fetching = true;
        link_init(&wait.link);
        stream_fetch(stream, *seq, &wait);
        while (is_fetching)
            world_step(1);
    }
    return NULL;
}

/* The planner may begin to move a read replica during the audit. */
static void await_new_replica(unsigned n, const Book *book) {
    const Stream *stream = replica_on(n, book);
    if (stream && stream->assigned && stream->assigned->assignment.change == CHANGE_READ_REPLICAS)
        watch_until_settled(SPREAD_MS);
}

static void audit_replica(unsigned n, const Book *book) {
    Value *value;
    await_new_replica(n, book);
    for (uint64_t seq = 1; (value = watch_read_next(n, book, &seq)) != NULL; seq++)
        ledger_note_stored(value, seq);
    Stream *stream = replica_on(n, book);
    if (stream)
        ledger_check_stream(book, stream);
}

/* The next message that a follower must have, from seq on; 0: none. A queue removes only what its
 * follower has stored. */
static uint64_t next_due(const Book *origin, uint64_t seq) {
    if (!book_is_live(origin))
        return 0;
    if (origin->kind != BOOK_QUEUE)
        return stream_next_of_all(replica_on(watch_leader_of(origin), origin), seq);
    while (seq <= origin->last_seq && !origin->at[seq])
        seq++;
    return seq <= origin->last_seq ? seq : 0;
}

/* It has each message that is due, once and in order. The origin is audited. */
static void audit_follower(unsigned n, const Book *book) {
    uint64_t taken = 0;
    for (uint64_t seq = 1; replica_on(n, book); seq++) {
        Value *value = watch_read_next(n, book, &seq);
        if (value && book->is_mirror)
            ledger_note_stored(value, seq);
        if (value && !value->seq) /* it was removed, and nobody has heard of its sequence */
            continue;
        if (value && value->seq <= taken)
            seed_fail("%s on n%u has %" PRIu64 " of its origin after %" PRIu64, book->name, n,
                      value->seq, taken);
        uint64_t due = next_due(book->origin, taken + 1);
        if (due && (!value || due < value->seq))
            seed_fail("%s on n%u lacks %" PRIu64 " of its origin", book->name, n, due);
        if (!value)
            return;
        taken = value->seq;
    }
}

/* 0: none. */
static uint64_t first_undelivered(const Book *book) {
    const Stream *stream = replica_on(watch_leader_of(book), book);
    uint64_t seq = 1;
    while ((seq = stream_next_of_all(stream, seq)) != 0 &&
           (!book->at[seq] /* an account */ || book->at[seq]->acked != NO ||
            book->at[seq]->is_drained))
        seq++;
    return seq;
}

/* A pull may expire while the messages come from the disk. */
static void audit_deliveries(Book *book) {
    for (uint64_t before = 0, seq;; before = seq) {
        (void)client_wait(client_pull(pick(world.count), book, VALUES_MAX));
        if ((seq = first_undelivered(book)) == 0)
            return;
        if (seq == before)
            seed_fail("%s does not deliver %" PRIu64, book->name, seq);
    }
}

static void audit_book(Book *book) {
    for (unsigned n = 0; n < world.count; n++)
        audit_replica(n, book);
    ledger_check_conditions(book);
    ledger_check_fast_batches(book);
    for (unsigned n = 0; n < world.count; n++) {
        if (!client_wait(client_publish(n, book)) && book->kind != BOOK_MIXED) /* it may be full */
            seed_fail("%s takes no publish through n%u", book->name, n);
        if (!client_wait(client_info(n, book)))
            seed_fail("%s gives no info through n%u", book->name, n);
    }
    if (book->has_consumer == YES)
        audit_deliveries(book);
}

void watch_audit(void) {
    clients_begin_drain();
    for (unsigned i = 0; i < ledger.book_count; i++)
        if (book_is_live(&ledger.books[i]) && !ledger.books[i].origin)
            audit_book(&ledger.books[i]);
    watchers_audit();
    for (const Book *book = ledger.books; book < ledger.books + ledger.book_count; book++) {
        if (!book_is_live(book) || !book->origin)
            continue;
        world_run(FOLLOW_MS);
        for (unsigned n = 0; n < world.count; n++)
            (follower_has_seen_rollback(book) ? follower_audit_rollback : audit_follower)(n, book);
    }
}
