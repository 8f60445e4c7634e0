/* Runs in which messages are erased under faults: in the end no server's files have them. */
#include "cluster_stage.h"
#include "cluster_transfers.h"
#include "journal/maintenance/erase.h"
#include "marks_sim.h"
#include "proto/json_members.h"

enum { STEPS = 120, ERASE_MS = 20 * 60 * 1000 };

/* No other request removes a message. */
static void erase_any(unsigned via) {
    char subject[64], body[32];
    Value *value = book->at[pick_wide(book->last_seq + 1)];
    if (!value || value->removed != NO)
        return;
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.MSG.DELETE.%s", book->name);
    (void)snprintf(body, sizeof body, "{\"seq\":%" PRIu64 "}", value->seq);
    value->removed = MAYBE;
    (void)client_ask(via, book, subject, body);
}

static void await_erasure(unsigned n) {
    for (uint64_t until_ms = world.now_ms + ERASE_MS;
         journal_store_is_erasing(world.servers[n].store); world_run(FAILOVER_MS))
        if (world.now_ms > until_ms)
            seed_fail("the erasure on n%u does not end", n);
}

static void expect_erased(unsigned n) {
    await_erasure(n);
    Marks erased = {0};
    Stream *stream = server_stream(n, book->name);
    for (uint64_t seq = 1; seq <= book->last_seq; seq++)
        if (book->at[seq] && book->at[seq]->removed != NO && stream_next_of_all(stream, seq) != seq)
            marks_add(&erased, (unsigned)(book->at[seq] - ledger.values));
    seed_tell("the disk of n%u is searched\n", n);
    marks_expect_gone(&erased);
}

static void erase_under_faults(const char *storage) {
    unsigned kinds = pick(UINT32_MAX);
    ledger.has_marks = true;
    begin_with(BOOK_LOG, storage);
    for (unsigned step = 0; step < STEPS; step++) {
        unsigned what = pick(20), n = pick(world.count);
        if (what < 2)
            fault_any(n, kinds);
        else if (what < 5)
            fault_heal(n);
        else if (what < 8)
            erase_any(n);
        else
            (void)client_publish(n, book);
        world_run(pick(pick(6) ? 20 : 1500));
    }
    cluster_finish();
    for (unsigned n = 0; n < world.count; n++)
        expect_erased(n);
    cluster_finish();
}

static void file_stream_erases(void) {
    erase_under_faults(pick(3) ? "\"storage\":\"file\"" : "\"compression\":\"s2\"");
}

static void memory_stream_erases(void) {
    erase_under_faults("\"storage\":\"memory\"");
}

enum { PART_MARK = 1 << 30 };

/* The outcome is lost, so the stream stays held. */
static void prepare_marked_part(const Book *deciding) {
    char mark[MARK_BYTES];
    Buf body = {0};
    mark_write(PART_MARK, mark);
    buf_printf(&body, "{\"ops\":[{\"stream\":\"%s\",\"subject\":\"s%u.part\"", book->name,
               book->number);
    json_add_text(&body, "text", slice_from(mark, sizeof mark));
    buf_printf(&body,
               "},{\"stream\":\"%s\",\"subject\":\"s%u.part\",\"op\":\"check\","
               "\"expected_seq\":0}]}",
               deciding->name, deciding->number);
    transfer_faults.loses_outcomes = true;
    (void)client_ask(a, book, "$JS.API.HW.TXN", buf_text(&body));
    buf_done(&body);
    world_run(FAILOVER_MS);
    if (server_stream(a, book->name)->hold == HOLD_NONE)
        seed_fail("the stream is not held");
}

/* With live messages, so that the cleaner leaves them alone. */
static void fill_segments(Book *other) {
    for (unsigned round = 0; round < 6; round++) {
        for (unsigned i = 0; i < 8; i++)
            (void)client_publish_equal(a, other, 0, NULL);
        publish(a, other, 1);
    }
}

/* The message lies in the entry of the outcome. Its copies are in an earlier segment: in the entry
 * of the part, and in the checkpoints and snapshots of the held stream. */
static void erase_part(void (*while_held)(void)) {
    char subject[64], body[32];
    world.is_never_encrypted = true;
    begin(3);
    Book *deciding = cluster_make_book(BOOK_LOG, 3);
    fill_segments(deciding);
    watch_until_settled(SETTLE_MS);
    prepare_marked_part(deciding);
    if (while_held)
        while_held();
    fill_segments(deciding);
    transfer_faults.loses_outcomes = false;
    world_run(FAILOVER_MS);
    watch_until_settled(SETTLE_MS);
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.MSG.DELETE.%s", book->name);
    (void)snprintf(body, sizeof body, "{\"seq\":%" PRIu64 "}", book->last_seq + 1);
    must(client_ask(a, book, subject, body), "an erasure");
    watch_until_settled(SETTLE_MS);
    for (unsigned n = 0; n < world.count; n++) {
        Marks erased = {0};
        await_erasure(n);
        machine_enter(n);
        seed_tell("the disk of n%u is searched\n", n);
        marks_add(&erased, PART_MARK);
        marks_expect_gone(&erased);
    }
    cluster_finish();
}

static void restart_from_checkpoints(void) {
    for (unsigned n = 0; n < world.count; n++)
        checkpoint(n);
    cut_all_power();
    world_run(ELECTIONS_MS);
}

static void send_a_follower_a_snapshot(void) {
    server_end(c, END_KILL);
    fault_wipe(c);
    server_start(c);
    world_run(SETTLE_MS);
}

static void prepared_part_is_erased(void) {
    erase_part(pick(2) ? restart_from_checkpoints : NULL);
}

static void prepared_part_is_erased_in_a_snapshot(void) {
    erase_part(send_a_follower_a_snapshot);
}

const ClusterScenario cluster_erase_scenarios[] = {
    SCENARIO(file_stream_erases),
    SCENARIO(memory_stream_erases),
    SCENARIO(prepared_part_is_erased),
    SCENARIO(prepared_part_is_erased_in_a_snapshot),
    {0},
};
