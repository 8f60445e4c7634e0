/* Runs in which replicas turn repeated payloads into blobs. */
#include "cluster_stage.h"
#include "file_damage.h"
#include "journal/maintenance/erase.h"
#include "marks_sim.h"
#include "stream/blob/stream_blob.h"

enum { SHARE_MS = 20 * 1000, ERASE_MS = 20 * 60 * 1000, NO_CHECKPOINTS = 64 * 1024 * 1024 };

static bool has_equal_fingerprints;

typeof(blob_fingerprint) real_fingerprint __asm__("__real_blob_fingerprint"), weak_fingerprint
    __asm__("__wrap_blob_fingerprint");

void weak_fingerprint(const BlobTable *table, Slice payload,
                      uint8_t out_hash[RECORD_FINGERPRINT_BYTES]) {
    real_fingerprint(table, has_equal_fingerprints ? LIT("any") : payload, out_hash);
}

static Value *put(Book *to, unsigned key, const Value *original) {
    must(client_publish_equal(a, to, key, original), "a publish");
    return &ledger.values[ledger.value_count - 1];
}

/* Under each key. Returns the first. */
static Value *put_copies(Book *to) {
    Value *first = put(to, 0, NULL);
    for (unsigned key = 1; key < KEYS; key++)
        (void)put(to, key, first);
    return first;
}

static Blob *blob_of(unsigned n, const Value *value) {
    const Stream *stream = server_stream(n, value->book->name);
    const BlobUse *use = stream ? stream_blob_use(stream, value->seq) : NULL;
    return use ? use->blob : NULL;
}

static LogPosition blob_place(unsigned n, const Value *value) {
    Blob *blob = blob_of(n, value);
    return blob_state(world.servers[n].all[0]->jetstream->blobs, blob).place;
}

/* NULL: all messages that are there and have an equal one refer to one blob with it. */
static const Value *find_unshared(unsigned n) {
    for (const Value *copy = ledger.values; copy < ledger.values + ledger.value_count; copy++) {
        const Value *first = copy->original;
        if (first && first->seq && copy->seq && first->removed == NO && copy->removed == NO &&
            (!blob_of(n, copy) || blob_of(n, copy) != blob_of(n, first)))
            return copy;
    }
    return NULL;
}

static void await_shared_on(unsigned n) {
    for (uint64_t until_ms = world.now_ms + SHARE_MS; find_unshared(n); world_run(RETRY_MS))
        if (world.now_ms > until_ms)
            seed_fail("n%u does not share the payload of %" PRIu64, n, find_unshared(n)->seq);
}

static void await_shared(void) {
    for (unsigned n = 0; n < world.count; n++)
        await_shared_on(n);
}

static void finish_shared(void) {
    cluster_finish();
    await_shared();
    cluster_finish();
}

static void begin_with_copies(void) {
    begin(3);
    for (unsigned i = 0; i < 4; i++)
        (void)put_copies(book);
}

/* The state of each replica stays that of the others, which the simulation compares. */
static void replicas_share_equal_payloads(void) {
    begin(3);
    Book *other = cluster_make_book(BOOK_LOG, 3), *single = cluster_make_book(BOOK_LOG, 1);
    const Value *unique = put(book, 0, NULL), *first = put_copies(book);
    (void)put(other, 0, first);
    (void)put(other, 1, put(book, 1, NULL));
    await_shared();
    for (unsigned n = 0; n < world.count; n++)
        if (blob_of(n, unique))
            seed_fail("n%u has rewritten a unique payload", n);
    unsigned home = watch_leader_of(single);
    const Value *unreplicated = put(single, 0, unique);
    world_run(FAILOVER_MS);
    if (!blob_of(home, unique) || blob_of(home, unique) != blob_of(home, unreplicated))
        seed_fail("a replica does not use the blob of an unreplicated stream");
    cluster_finish();
}

/* C gets the entries from A's log, after A has shared their payloads and freed some blobs. */
static void late_follower_gets_whole_payloads(void) {
    begin(3);
    server_end(c, END_KILL);
    Value *gone = put_copies(book), *first = put_copies(book);
    await_shared_on(a);
    await_shared_on(b);
    for (unsigned key = 0; key < KEYS; key++)
        must(client_remove_message(a, gone + key), "a delete");
    must(client_remove_message(a, first), "a delete");
    for (unsigned i = 0; i < DROP_AGES + 1; i++)
        checkpoint(a);
    server_start(c);
    world_run(pick(300));
    server_end(a, END_KILL);
    publish_within(b, book, ELECTIONS_MS);
    finish_shared();
}

/* No checkpoint has the messages, so each start reads the notes before it applies the entries. */
static void start_meets_a_note_before_its_entry(void) {
    world.checkpoint_bytes = NO_CHECKPOINTS;
    begin_with_copies();
    for (unsigned i = 0; i < 3; i++) {
        await_shared();
        cut_all_power();
        watch_until_settled(SETTLE_MS);
    }
    finish_shared();
}

static void remove_quietly(Value *value) {
    char subject[64], body[64];
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.MSG.DELETE.%s", book->name);
    (void)snprintf(body, sizeof body, "{\"seq\":%" PRIu64 ",\"no_erase\":true}", value->seq);
    value->removed = MAYBE;
    must(client_ask(a, book, subject, body), "a delete");
}

/* The first start passes over a note, and recycles the segment of its blob. The second one reads
 * the note again, and knows the message by now. */
static void note_outlives_its_blob(void) {
    enum { SEGMENTS_OF_VALUES = 30 };
    world.checkpoint_bytes = NO_CHECKPOINTS;
    begin_with(BOOK_LOG, "\"storage\":\"file\"");
    Book *other = cluster_make_book(BOOK_LOG, 3);
    Value *first = put_copies(book);
    await_shared_on(b);
    for (unsigned i = 0; i < SEGMENTS_OF_VALUES; i++)
        remove_quietly(put(book, 0, NULL));
    for (unsigned i = 0; i < DROP_AGES + 1; i++)
        checkpoint(b);
    for (unsigned key = 0; key < KEYS; key++)
        remove_quietly(first + key);
    world_run(RETRY_MS);
    checkpoint(b);
    const Value *late = put(other, 0, first), *later = put(other, 1, first);
    for (unsigned ms = 0; ms < SHARE_MS && !(blob_of(b, late) && blob_of(b, later)); ms++)
        world_run(1);
    world.is_never_cleaned = true;
    restart(b, END_KILL);
    watch_until_settled(SETTLE_MS);
    checkpoint(b);
    restart(b, END_KILL);
    const Log *log = journal_log(world.servers[b].all[0]->journal);
    if (blob_of(b, late) && !log_size_of(log, log_position_segment(blob_place(b, late))))
        seed_fail("a message refers to a blob that is gone");
    cluster_finish();
}

/* A server ends in one of its next writes, while messages that it is sharing are deleted. */
static void sharing_is_interrupted(void) {
    world.checkpoint_bytes = pick(2) ? CHECKPOINT_BYTES_MIN : 0;
    begin(3);
    for (unsigned round = 0; round < 8; round++) {
        unsigned n = pick(3);
        Value *first = put_copies(book);
        (void)put_copies(book);
        if (pick(2))
            server_checkpoint(n);
        machine_enter(n);
        disk_sim_stop_after(1 + pick(8));
        world_run(pick(600));
        (void)client_remove_message(a, first + pick(KEYS));
        world_run(pick(600));
        server_end(n, pick(2) ? END_KILL : END_POWER_CUT);
        fault_heal_all();
        watch_until_settled(SETTLE_MS);
    }
    finish_shared();
}

static bool is_sharing(unsigned n) {
    return server_stream(n, book->name)->blobs->pinned.len > 0;
}

/* Returns the first of the copies, whose note is on its way to the stalled disk of B. */
static Value *stall_a_note(void) {
    enum { TRIES = 20, LOOK_MS = 700 };
    for (unsigned i = 0; i < TRIES; i++) {
        Value *first = put_copies(book);
        world_run(RETRY_MS);
        world.servers[b].is_disk_stalled = true;
        world_run(LOOK_MS);
        if (is_sharing(b))
            return first;
        world.servers[b].is_disk_stalled = false;
    }
    seed_fail("no note is seen on its way");
}

static void stream_is_deleted_under_a_note(void) {
    begin(3);
    (void)stall_a_note();
    (void)client_delete(a, book);
    world_run(pick(500));
    fault_heal_all();
    world_run(FAILOVER_MS);
    if (book->deleted != YES)
        must(client_delete(a, book), "a delete");
    cluster_finish();
    for (unsigned n = 0; n < world.count; n++)
        if (blob_table_totals(world.servers[n].all[0]->jetstream->blobs).blobs)
            seed_fail("n%u keeps a blob of a deleted stream", n);
}

static void note_is_refused(void) {
    begin(3);
    (void)stall_a_note();
    machine_enter(b);
    disk_sim_fail_for(1, 1 + pick(3));
    world.servers[b].is_disk_stalled = false;
    world_run(FAILOVER_MS);
    finish_shared();
}

/* With sync_interval a power cut may take a note with its blob, and leave the next note. The only
 * replica has nobody to repair the messages, which were synced long before. */
static void power_cut_takes_a_blob(void) {
    world.sync_interval_ns = (uint64_t)60 * NS_PER_S;
    world.is_never_cleaned = true;
    begin_with_copies();
    must(client_scale(a, book, 1), "a scaling");
    watch_until_settled(3 * SETTLE_MS);
    a = watch_leader_of(book);
    checkpoint(a);
    world.is_never_cleaned = false;
    restart(a, END_STOP);
    await_shared_on(a);
    damage_note_loss(a);
    restart(a, END_POWER_CUT);
    cluster_finish();
}

/* A blob with the same fingerprint must not replace another payload. */
static void fingerprints_collide(void) {
    has_equal_fingerprints = true;
    begin(3);
    for (unsigned i = 0; i < BLOB_CANDIDATES_MAX - 1; i++)
        (void)put_copies(book);
    finish_shared();
}

/* The next copy must not refer to it, and the others are repaired and shared again. */
static void shared_blob_rots(void) {
    enum { INTO_PAYLOAD = 2048 };
    begin_with(BOOK_LOG, "\"storage\":\"file\"");
    Book *other = cluster_make_book(BOOK_LOG, 3);
    const Value *first = put_copies(book);
    await_shared();
    for (unsigned i = 0; i < 20; i++)
        (void)put(book, 0, NULL);
    for (unsigned i = 0; i < 2 * DROP_AGES; i++) { /* no start reads it, no cache has it */
        checkpoint(b);
        world_run(FAILOVER_MS);
    }
    restart(b, END_STOP);
    watch_until_settled(SETTLE_MS);
    LogPosition rotten = blob_place(b, first);
    fault_rot_at(b, rotten + INTO_PAYLOAD);
    const Value *late = put(other, 0, first);
    for (unsigned ms = 0; ms < SHARE_MS && !blob_of(b, late); ms += RETRY_MS)
        world_run(RETRY_MS);
    if (!blob_of(b, late) || blob_place(b, late) == rotten)
        seed_fail("a copy does not get a whole blob");
    finish_shared();
}

static void flip_if_index_file(const char *path) {
    if (strstr(path, "/idx/") || strstr(path, "/parity."))
        (void)disk_sim_flip(path, 4096, 1);
}

static void index_file_of_shared_messages_rots(void) {
    begin_with_copies();
    publish(a, book, INDEX_FILE_PAGE_SLOTS);
    await_shared();
    server_stream(b, book->name)->group.wants_index_file = true;
    checkpoint(b);
    (void)put_copies(book);
    await_shared();
    server_end(b, END_KILL);
    machine_enter(b);
    files_harm_all(flip_if_index_file);
    server_start(b);
    if (server_stream(b, book->name)->state.damaged)
        seed_fail("n%u takes shared messages for lost", b);
    finish_shared();
}

static void erase(Value *value) {
    char subject[64], body[32];
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.MSG.DELETE.%s", book->name);
    (void)snprintf(body, sizeof body, "{\"seq\":%" PRIu64 "}", value->seq);
    value->removed = MAYBE;
    must(client_ask(a, book, subject, body), "an erasure");
}

static void expect_erased(const Marks *marks) {
    cluster_finish();
    for (unsigned n = 0; n < world.count; n++) {
        Marks copy = {0};
        uint64_t key;
        void *value;
        for (uint64_t until_ms = world.now_ms + ERASE_MS;
             journal_store_is_erasing(world.servers[n].store); world_run(FAILOVER_MS))
            if (world.now_ms > until_ms)
                seed_fail("the erasure on n%u does not end", n);
        for (size_t at = 0; map64_next(marks, &at, &key, &value);)
            (void)map64_put(&copy, key, value);
        machine_enter(n);
        marks_expect_gone(&copy);
    }
}

/* Before, during and after the sharing; and after a start that has passed over the notes. */
static void shared_payloads_are_erased(void) {
    static Marks erased;
    ledger.has_marks = true;
    world.is_never_encrypted = true;
    world.checkpoint_bytes = pick(2) ? NO_CHECKPOINTS : 0;
    begin(3);
    for (unsigned round = 0; round < 4; round++) {
        Value *first = pick(3) ? put_copies(book) : stall_a_note();
        for (unsigned i = pick(20); i > 0; i--) /* so that the note lies in another segment */
            (void)put(book, 0, NULL);
        world_run(pick(700));
        if (!world.servers[b].is_disk_stalled && pick(2))
            restart(b, END_KILL);
        for (unsigned key = 0; key < KEYS; key++)
            erase(first + key);
        marks_add(&erased, (unsigned)(first - ledger.values));
        expect_erased(&erased);
        give_lead_to(a);
    }
    erase(put_copies(book)); /* the others keep the payload */
    expect_erased(&erased);
    cluster_finish();
}

static void scaled_stream_shares_payloads(void) {
    begin(3);
    book = cluster_make_book(BOOK_LOG, 1);
    Book *other = cluster_make_book(BOOK_LOG, 3);
    const Value *first = put_copies(book);
    must(client_scale(a, book, 3), "a scaling");
    watch_until_settled(3 * SETTLE_MS);
    await_shared();
    (void)put(other, 0, first);
    (void)put_copies(book);
    finish_shared();
}

static void replica_from_a_snapshot_shares_payloads(void) {
    begin_with_copies();
    await_shared();
    server_end(c, END_KILL);
    fault_wipe(c);
    server_start(c);
    watch_until_settled(3 * SETTLE_MS);
    finish_shared();
}

/* Each start loads the fingerprints, so that a later copy finds its equal. */
static void copy_comes_after_a_restart(void) {
    begin(3);
    const Value *first = put(book, 0, NULL);
    world_run(FAILOVER_MS);
    for (unsigned n = 0; n < world.count; n++) {
        checkpoint(n);
        restart(n, END_STOP);
        const StreamBlobs *blobs = server_stream(n, book->name)->blobs;
        if (blobs->scan_seq || !map64_get(&blobs->inlines, first->seq))
            seed_fail("n%u has to read its payloads again", n);
        watch_until_settled(SETTLE_MS);
    }
    (void)put(book, 1, first);
    finish_shared();
}

static void dedup_is_off_and_then_on(void) {
    begin_with(BOOK_LOG, "\"metadata\":{\"_holdwater.dedup\":\"off\"}");
    const Value *first = put_copies(book);
    world_run(SHARE_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (blob_of(n, first) || blob_of(n, first + 1))
            seed_fail("n%u shares payloads of a stream that forbids it", n);
    book->storage = "\"metadata\":{\"_holdwater.dedup\":\"\"}";
    must(client_scale(a, book, 3), "an update");
    finish_shared();
}

const ClusterScenario cluster_dedup_scenarios[] = {
    SCENARIO(replicas_share_equal_payloads),
    SCENARIO(late_follower_gets_whole_payloads),
    SCENARIO(start_meets_a_note_before_its_entry),
    SCENARIO(note_outlives_its_blob),
    SCENARIO(sharing_is_interrupted),
    SCENARIO(stream_is_deleted_under_a_note),
    SCENARIO(note_is_refused),
    SCENARIO(power_cut_takes_a_blob),
    SCENARIO(fingerprints_collide),
    SCENARIO(shared_blob_rots),
    SCENARIO(index_file_of_shared_messages_rots),
    SCENARIO(shared_payloads_are_erased),
    SCENARIO(scaled_stream_shares_payloads),
    SCENARIO(replica_from_a_snapshot_shares_payloads),
    SCENARIO(copy_comes_after_a_restart),
    SCENARIO(dedup_is_off_and_then_on),
    {0},
};
