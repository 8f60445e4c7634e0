/* Runs in which messages are erased under faults: in the end no server's files have them. */
#include "cluster_stage.h"
#include "journal/maintenance/erase.h"
#include "marks_sim.h"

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

static void expect_erased(unsigned n) {
    for (uint64_t until_ms = world.now_ms + ERASE_MS;
         journal_store_is_erasing(world.servers[n].store); world_run(FAILOVER_MS))
        if (world.now_ms > until_ms)
            seed_fail("the erasure on n%u does not end", n);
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

const ClusterScenario cluster_erase_scenarios[] = {
    SCENARIO(file_stream_erases),
    SCENARIO(memory_stream_erases),
    {0},
};
