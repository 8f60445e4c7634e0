#include "cluster_watchers.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster_clients.h"
#include "cluster_retention.h"
#include "proto/headers.h"

enum { WATCHERS_MAX = 3, HEARTBEAT_MS = 1000, SILENCE_MS = 2500, CATCH_UP_MS = 10 * 1000 };

static Watcher watchers[WATCHERS_MAX];
static unsigned consumer_count;

Watcher *watchers_add(unsigned via, Book *book) {
    if (book->origin || book->kind == BOOK_QUEUE || book->kind == BOOK_COUNTER)
        return NULL;
    for (Watcher *one = watchers; one < watchers + WATCHERS_MAX; one++) {
        if (one->book)
            continue;
        bool wants_history = book->kind != BOOK_BUCKET || pick(2);
        *one = (Watcher){book, via, .initial_upto = wants_history ? 0 : UINT64_MAX};
        return one;
    }
    return NULL;
}

static void unsubscribe(Watcher *watcher) {
    if (watcher->inbox)
        server_unsubscribe(watcher->via, watcher->inbox);
    watcher->inbox = NULL;
}

void watchers_stop(const Book *book) {
    for (Watcher *one = watchers; one < watchers + WATCHERS_MAX; one++) {
        if (one->book != book)
            continue;
        unsubscribe(one);
        one->book = NULL;
    }
}

void watchers_stop_ahead(const Book *book, uint64_t last_seq) {
    for (Watcher *one = watchers; one < watchers + WATCHERS_MAX; one++) {
        if (one->book != book ||
            (one->stream_seq <= last_seq && !world.servers[one->via].has_no_clients))
            continue;
        unsubscribe(one);
        one->book = NULL;
    }
}

void watchers_on_server_end(unsigned n) {
    for (Watcher *one = watchers; one < watchers + WATCHERS_MAX; one++) {
        if (one->via != n)
            continue;
        one->inbox = NULL;
        one->resume_ms = 0;
    }
}

void watcher_move(Watcher *watcher, unsigned via) {
    unsubscribe(watcher);
    watcher->via = via;
    watcher->resume_ms = 0;
}

static void resume(Watcher *watcher) {
    char inbox[32], subject[96], start[64], config[512];
    Book *book = watcher->book;
    unsubscribe(watcher);
    if (!world.servers[watcher->via].is_up)
        watcher->via = pick(world.count);
    if (!server_is_running(watcher->via))
        return;
    int replicas = book->kind == BOOK_MIXED ? 0 : 1; /* interest retention refuses 1 */
    unsigned number = watcher->number = consumer_count++;
    watcher->consumers++;
    (void)snprintf(inbox, sizeof inbox, "watch.%u", number);
    (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.%s.W%u", book->name, number);
    if (watcher->stream_seq)
        (void)snprintf(start, sizeof start, "\"by_start_sequence\",\"opt_start_seq\":%" PRIu64,
                       watcher->stream_seq + 1);
    else
        (void)snprintf(start, sizeof start, "\"%s\"",
                       watcher->initial_upto ? "last_per_subject" : "all");
    (void)snprintf(config, sizeof config,
                   "{\"config\":{\"deliver_policy\":%s,\"name\":\"W%u\",\"deliver_subject\":\"%s\","
                   "\"filter_subject\":\"s%u.*\",\"ack_policy\":\"none\",\"max_deliver\":1,"
                   "\"flow_control\":true,\"idle_heartbeat\":%d000000,\"mem_storage\":true,"
                   "\"num_replicas\":%d,\"inactive_threshold\":2000000000},\"stream_name\":\"%s\"}",
                   start, number, inbox, book->number, HEARTBEAT_MS, replicas, book->name);
    watcher->inbox = server_subscribe(watcher->via, inbox);
    watcher->consumer_seq = watcher->lost_upto = 0;
    watcher->resume_ms = world.now_ms + SILENCE_MS;
    (void)client_ask(watcher->via, book, subject, config);
}

void watchers_tick(void) {
    for (Watcher *one = watchers; one < watchers + WATCHERS_MAX; one++) {
        if (!one->book || world.servers[one->via].is_paused)
            continue;
        if (one->flow_reply[0])
            server_publish(one->via, false, &(Message){.subject = slice_of_text(one->flow_reply)});
        one->flow_reply[0] = '\0';
        if (!book_is_live(one->book))
            watchers_stop(one->book);
        else if (one->resume_ms <= world.now_ms)
            resume(one);
    }
}

/* The next message that it must not miss. It may be yet to come. */
static uint64_t next_due(const Watcher *watcher) {
    const Fate *fates = watcher->book->fates;
    uint64_t seq = watcher->stream_seq + 1;
    while (fates[seq].may_be_gone || (fates[seq].is_superseded && seq < watcher->initial_upto))
        seq++;
    return seq;
}

/* A replica without a leader begins a consumer behind the messages that are older than max_age. */
static void pass_aged(Watcher *watcher, uint64_t first) {
    const Book *book = watcher->book;
    for (uint64_t seq; book->max_age_ns && (seq = next_due(watcher)) < first &&
                       book->fates[seq].stored_ns + book->max_age_ns <= world.latest_ns;)
        watcher->stream_seq = seq;
}

static void on_delivery(Watcher *watcher, const Message *message) {
    const Book *book = watcher->book;
    uint64_t seq = client_token(message->reply, 5);
    if (client_token(message->reply, 6) <= watcher->lost_upto)
        return;
    seed_tell("  watched: %.*s\n", SLICE_ARG(message->reply));
    if (client_token(message->reply, 6) != ++watcher->consumer_seq) {
        watcher->resume_ms = 0;
        return;
    }
    if (watcher->consumer_seq == 1)
        watcher->listed = seq + client_token(message->reply, 8);
    retention_catch_up();
    if (watcher->initial_upto == UINT64_MAX)
        watcher->initial_upto = book->last_applied;
    if (watcher->consumer_seq == 1)
        pass_aged(watcher, seq);
    if (seq <= watcher->stream_seq || seq > next_due(watcher))
        seed_fail("a watcher of %s gets %" PRIu64 " after %" PRIu64 ", and not %" PRIu64,
                  book->name, seq, watcher->stream_seq, next_due(watcher));
    watcher->stream_seq = seq;
    if (message->payload.len)
        ledger_note_stored(ledger_value_of(message->subject, message->payload), seq);
}

/* A heartbeat, or flow control. */
static void on_status(Watcher *watcher, const Message *message) {
    Slice text, reply = message->reply;
    uint64_t sent;
    watcher->is_stale = header_get(message->headers, LIT("HW-Stale"), &text);
    if (header_get(message->headers, LIT("Nats-Last-Consumer"), &text) &&
        slice_parse_u64(text, &sent) == OK && sent != watcher->consumer_seq)
        watcher->resume_ms = 0;
    if (reply.len || header_get(message->headers, LIT("Nats-Consumer-Stalled"), &reply))
        (void)snprintf(watcher->flow_reply, sizeof watcher->flow_reply, "%.*s", SLICE_ARG(reply));
}

void watchers_on_message(const Sub *sub, const Message *message) {
    for (Watcher *one = watchers; one < watchers + WATCHERS_MAX; one++) {
        if (one->inbox != sub || !one->resume_ms || one->book->is_written_off)
            continue;
        one->resume_ms = world.now_ms + SILENCE_MS;
        if (slice_starts_with(message->reply, LIT("$JS.ACK.")))
            on_delivery(one, message);
        else
            on_status(one, message);
    }
}

void watchers_audit(void) {
    uint64_t until_ms = world.now_ms + CATCH_UP_MS;
    for (Watcher *one = watchers; one < watchers + WATCHERS_MAX; one++) {
        while (one->book && next_due(one) <= one->book->last_applied) {
            if (world.now_ms > until_ms)
                seed_fail("a watcher of %s does not get %" PRIu64, one->book->name, next_due(one));
            world_step(HEARTBEAT_MS);
        }
    }
}
