#include "cluster_clients.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/vec.h"
#include "cluster_followers.h"
#include "cluster_regions.h"
#include "cluster_watch.h"
#include "cluster_watchers.h"
#include "io/clock.h"
#include "jetstream_sim.h"
#include "journal/raft/replica.h"
#include "machine_sim.h"
#include "proto/archive.h"
#include "proto/s2.h"

enum { REQUESTS_MAX = 16384, WAIT_MS = 5000, TEXT_BYTES = 640 };

typedef struct Answer {
    const char *headers, *payload;
    bool is_success;
} Answer;

struct Request {
    Book *book;
    void (*on_answer)(const Request *request, const Answer *answer); /* may be NULL */
    Value *value;
    unsigned key; /* or the number of a consumer */
    unsigned via;
    uint64_t term; /* of a plain get: see term_at */
    uint64_t number;
    Certainty *confirms; /* MAYBE when it is sent, YES by a success; may be NULL */
    const char *control; /* NULL, or the end of its reply subject */
    bool is_change;      /* see Book.unanswered_changes */
    bool was_live;       /* its stream, when it was sent */
    bool had_receiver;   /* as far as its server knew */
    bool is_success;
    unsigned answer_count;
    uint64_t error;
    char *answer;  /* without a book; else NULL */
    bool may_jump; /* a publish to a stream that jumps */
};

typedef struct Unacked {
    Book *book;
    Value *value;
    char *ack_subject;
} Unacked;

static Request requests[REQUESTS_MAX];
static unsigned request_count, forgotten_count;
/* The last write of each key that was acknowledged through a server, and in which of its starts. */
static struct {
    uint64_t seq;
    unsigned start;
} written[SERVERS_MAX][BOOKS_MAX][KEYS];
static VEC(Unacked) unacked;
static bool is_draining, is_in_answer;

/* Valid for the next few calls. Not for the handlers of answers: those can run within a publish,
 * while the server still reads the texts of that request. */
__attribute__((format(printf, 1, 2))) static const char *text(const char *format, ...) {
    static char texts[8][TEXT_BYTES];
    static unsigned next;
    ASSERT(!is_in_answer);
    char *to = texts[next++ % 8];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(to, TEXT_BYTES, format, args);
    va_end(args);
    return to;
}

static bool changes_by_name(const char *subject) {
    return subject[0] == '$' && !strstr(subject, ".GET.") && !strstr(subject, ".INFO.") &&
           !strstr(subject, ".MSG.NEXT.");
}

static Request *ask(unsigned via, Request draft, const char *subject, const char *header,
                    const char *payload) {
    ASSERT(request_count < REQUESTS_MAX);
    unsigned number = request_count++;
    const Message message = {
        .subject = slice_of_text(subject),
        .reply = slice_of_text(text("r.%u.%u%s", via, number, draft.control ? draft.control : "")),
        .headers = slice_of_text(header[0] ? text("NATS/1.0\r\n%s\r\n\r\n", header) : ""),
        .payload = slice_of_text(payload)};
    draft.was_live = draft.book && book_is_live(draft.book);
    draft.is_change = draft.book && server_is_running(via) && changes_by_name(subject);
    draft.via = via;
    requests[number] = draft;
    if (draft.is_change)
        draft.book->unanswered_changes++;
    if (draft.book)
        draft.book->unanswered++;
    if (draft.confirms && *draft.confirms == NO)
        *draft.confirms = MAYBE;
    seed_tell("#%u via n%u: %s %s %.70s\n", number, via, subject, header, payload);
    requests[number].had_receiver = server_publish(via, draft.book == NULL, &message);
    return &requests[number];
}

static Request *call(unsigned via, Request draft, const char *endpoint, const char *payload) {
    return ask(via, draft, text("$JS.API.%s.%s", endpoint, draft.book->name), "", payload);
}

Request *client_ask(unsigned via, Book *book, const char *subject, const char *payload) {
    return ask(via, (Request){book}, subject, "", payload);
}

Request *client_ask_with(unsigned via, Book *book, const char *subject, const char *header,
                         const char *payload) {
    return ask(via, (Request){book}, subject, header, payload);
}

bool client_wait(const Request *request) {
    for (uint64_t until_ms = world.now_ms + WAIT_MS;
         request->answer_count == 0 && world.now_ms < until_ms;)
        world_step(WAIT_MS);
    return request->is_success;
}

uint64_t client_error_of(const Request *request) {
    return request->answer_count ? request->error : UINT64_MAX;
}

bool client_had_receiver(const Request *request) {
    return request->had_receiver;
}

const char *client_system_answer(const Request *request) {
    return request->answer ? request->answer : "";
}

unsigned client_answer_count(const Request *request) {
    return request->answer_count;
}

/* ---- streams ---- */

/* No request that is still under way could change a new stream of that name. */
static bool is_name_free(const char *name) {
    for (const Book *book = ledger.books; book < ledger.books + ledger.book_count; book++)
        if (strcmp(book->name, name) == 0 &&
            (book->deleted != YES || book->unanswered_changes || book->is_origin))
            return false;
    return true;
}

Book *client_new_book(BookKind kind, unsigned replicas) {
    ASSERT(ledger.book_count < BOOKS_MAX);
    Book *book = &ledger.books[ledger.book_count];
    unsigned name = 0;
    do
        (void)snprintf(book->name, sizeof book->name, "S%u", name++);
    while (!is_name_free(book->name));
    book->number = ledger.book_count++;
    book->kind = kind;
    book->storage = pick(3) ? "\"storage\":\"file\"" : "\"compression\":\"s2\"";
    if (replicas > 1 && pick(6) == 0) /* its replicas go through the log */
        book->storage = "\"storage\":\"memory\"";
    book->read_replicas = regions_any_read_replicas();
    book->replicas = replicas;
    return book;
}

Book *client_new_follower(Book *origin, unsigned replicas) {
    Book *book = client_new_book(BOOK_LOG, replicas);
    book->origin = origin;
    book->is_mirror = pick(2);
    origin->is_origin = true;
    return book;
}

#define ANY_OF(...)                                                                                \
    ((const char *[]){__VA_ARGS__})[pick(sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *))]

static const char *any_limits(void) {
    return text("\"allow_msg_ttl\":true,\"allow_rollup_hdrs\":true,%s%s%s\"retention\":\"%s\"",
                ANY_OF("", "\"max_msgs\":6,", "\"max_bytes\":6000,", "\"max_msgs_per_subject\":1,",
                       "\"max_age\":1500000000,"),
                ANY_OF("", "\"subject_delete_marker_ttl\":1000000000,"),
                ANY_OF("\"allow_msg_schedules\":true,", "\"allow_msg_schedules\":true,",
                       "\"discard\":\"new\",",
                       "\"discard\":\"new\",\"allow_atomic\":true,\"duplicate_window\":500000000,"),
                ANY_OF("limits", "limits", "interest"));
}

const char *client_settings_of(const Book *book) {
    if (strstr(book->storage, "\"metadata\"")) /* of a scenario */
        return book->storage;
    return text(
        "%s,\"metadata\":{%s\"holdwater.sequence_jump\":\"%s\"}", book->storage,
        book->read_replicas ? text("\"holdwater.read_replicas\":\"%s\",", book->read_replicas) : "",
        book->jumps ? "true" : "false");
}

static const char *config_of(const Book *book, unsigned replicas) {
    static const char *const kinds[BOOK_KINDS] = {
        [BOOK_LOG] =
            "\"duplicate_window\":3600000000000,\"allow_atomic\":true,\"allow_batched\":true",
        [BOOK_BUCKET] = "\"max_msgs_per_subject\":2",
        [BOOK_COUNTER] =
            "\"allow_msg_counter\":true,\"max_msgs_per_subject\":2,\"allow_atomic\":true",
        [BOOK_QUEUE] = "\"retention\":\"workqueue\"",
        [BOOK_AGING] = "\"max_age\":2000000000"};
    if (book->origin)
        return text(book->is_mirror ? "{\"mirror\":{\"name\":\"%s\"}%s"
                                    : "{\"sources\":[{\"name\":\"%s\"}]%s",
                    book->origin->name,
                    text(",\"num_replicas\":%u,%s,\"name\":\"%s\",\"description\":\"%u\"}",
                         replicas, client_settings_of(book), book->name, book->number));
    return text("{\"num_replicas\":%u,%s,%s,\"name\":\"%s\",\"description\":\"%u\","
                "\"subjects\":[\"s%u.*\"],\"allow_direct\":true}",
                replicas, book->kind == BOOK_MIXED ? any_limits() : kinds[book->kind],
                client_settings_of(book), book->name, book->number, book->number);
}

Request *client_create(unsigned via, Book *book) {
    return call(via, (Request){book, .confirms = &book->created}, "STREAM.CREATE",
                config_of(book, book->replicas));
}

/* It gets the newest medium payload that its subject has not had, or is the first to have one. */
static void repeat_payload(Value *value) {
    for (const Value *other = value; other-- > ledger.values && !value->original;)
        if (other->is_medium && !ledger_find_equal(other, value->book->number, value->key))
            value->original = other;
    value->is_medium = !value->original;
}

static Value *new_value(Book *book) {
    ASSERT(ledger.value_count < VALUES_MAX);
    Value *value = &ledger.values[ledger.value_count++];
    *value = (Value){.book = book, .key = pick(KEYS), .has_id = book->kind == BOOK_LOG && pick(2)};
    if (world.repeats_payloads && pick(4) == 0)
        repeat_payload(value);
    return value;
}

static char restore_subjects[BOOKS_MAX][TEXT_BYTES];

static void on_restore_begun(const Request *request, const Answer *answer) {
    const char *subject = strstr(answer->payload, "$JS.SNAPSHOT.RESTORE.");
    if (subject)
        (void)snprintf(restore_subjects[request->book->number], TEXT_BYTES, "%.*s",
                       (int)strcspn(subject, "\""), subject);
}

Request *client_begin_restore(unsigned via, Book *book) {
    book->is_restored = true;
    return call(via, (Request){book, on_restore_begun}, "STREAM.RESTORE",
                text("{\"config\":%s,\"state\":{}}", config_of(book, book->replicas)));
}

static void write_entry(Buf *archive, const char *name, uint64_t seq, const char *payload) {
    archive_write_head(
        archive, &(ArchiveEntry){slice_of_text(name), clock_wall_ns(), seq, 0, strlen(payload)});
    buf_append(archive, slice_of_text(payload));
}

static void on_restored(const Request *request, const Answer *answer) {
    for (uint64_t i = 0; answer->is_success && i < request->number; i++)
        ledger_note_stored(request->value + i, i + 1);
    if (answer->is_success && request->number)
        request->book->has_consumer = YES;
}

Request *client_end_restore(unsigned via, Book *book) {
    Request draft = {book, on_restored, ledger.values + ledger.value_count,
                     .number = book->kind == BOOK_LOG || book->kind == BOOK_QUEUE ? pick(30) : 0,
                     .confirms = &book->created};
    char payload[PAYLOAD_BYTES_MAX];
    const char *restore_subject = restore_subjects[book->number];
    Buf plain = {0}, packed = {0};
    archive_write_magic(&plain);
    write_entry(&plain, "state.json", 0, "{}");
    if (draft.number)
        write_entry(&plain, "consumers/C", 0,
                    "{\"config\":{\"durable_name\":\"C\",\"ack_policy\":\"explicit\","
                    "\"ack_wait\":1000000000},\"state\":{}}");
    for (uint64_t seq = 1; seq <= draft.number; seq++) {
        Value *value = new_value(book);
        value->has_id = false;
        write_entry(&plain, text("s%u.%u", book->number, value->key), seq,
                    ledger_payload(value, payload));
    }
    archive_write_end(&plain);
    s2_write_magic(&packed);
    s2_write_chunk(&packed, buf_slice(&plain));
    server_publish(via, false,
                   &(Message){.subject = slice_of_text(restore_subject),
                              .reply = LIT("nobody"),
                              .payload = buf_slice(&packed)});
    buf_done(&plain);
    buf_done(&packed);
    return ask(via, draft, restore_subject, "", "");
}

Request *client_scale(unsigned via, Book *book, unsigned replicas) {
    return call(via, (Request){book}, "STREAM.UPDATE", config_of(book, replicas));
}

Request *client_delete(unsigned via, Book *book) {
    return call(via, (Request){book, .confirms = &book->deleted}, "STREAM.DELETE", "");
}

Request *client_info(unsigned via, Book *book) {
    return call(via, (Request){book}, "STREAM.INFO", "");
}

Request *client_step_down(unsigned via, Book *book) {
    return book ? call(via, (Request){book}, "STREAM.LEADER.STEPDOWN", "")
                : ask(via, (Request){0}, "$JS.API.META.LEADER.STEPDOWN", "", "");
}

Request *client_remove_peer(unsigned via, Book *book, unsigned server) {
    return call(via, (Request){book}, "STREAM.PEER.REMOVE", text("{\"peer\":\"n%u\"}", server));
}

Request *client_remove_server(unsigned via, unsigned server) {
    return ask(via, (Request){0}, pick(3) ? "$JS.API.SERVER.REMOVE" : "$JS.API.SERVER.EVACUATE", "",
               text("{\"peer\":\"n%u\"}", server));
}

Request *client_move(unsigned via, Book *book) {
    if (pick(3) == 0)
        return call(via, (Request){book}, "STREAM.PEER.EVACUATE",
                    text("{\"peer\":\"n%u\"}", pick(world.count)));
    return call(via, (Request){book}, pick(2) ? "ACCOUNT.STREAM.MOVE.$G" : "STREAM.CANCEL_MOVE",
                "");
}

/* ---- messages ---- */

/* After a failed write, the entry may be on the disk all the same. */
static bool is_refusal(const Answer *answer) {
    return !answer->is_success && !strstr(answer->payload, "write error on the log");
}

static void on_committed(const Request *request, const Answer *answer) {
    Value *value = request->value;
    if (is_refusal(answer))
        ledger_note_refused(value);
    if (!answer->is_success)
        return;
    ledger_note_stored(value, number_after(answer->payload, "\"seq\":"));
    written[request->via][value->book->number][value->key].seq = value->seq;
    written[request->via][value->book->number][value->key].start =
        world.servers[request->via].starts;
}

static void on_published(const Request *request, const Answer *answer) {
    const Value *value = request->value;
    uint64_t last = number_after(answer->payload, "wrong last sequence: ");
    on_committed(request, answer);
    if (last != UINT64_MAX)
        ledger_note_read(value->book, value->key, value->expected, last);
}

static Request *send_value(unsigned via, Value *value) {
    const char *header = "";
    if (value->is_conditional)
        header = text("Nats-Expected-Last-Subject-Sequence: %" PRIu64, value->expected);
    else if (value->has_id)
        header = text("Nats-Msg-Id: %td", value - ledger.values);
    char payload[PAYLOAD_BYTES_MAX];
    return ask(via, (Request){value->book, on_published, value},
               text("s%u.%u", value->book->number, value->key), header,
               ledger_payload(value, payload));
}

static void on_counted(const Request *request, const Answer *answer) {
    if (answer->is_success)
        ledger_note_total(request->book, number_after(answer->payload, "\"seq\":"),
                          slice_of_text(answer->payload));
}

Request *client_publish(unsigned via, Book *book) {
    if (book->jumps)
        return ask(via, (Request){book, .may_jump = true}, text("s%u.%u", book->number, pick(KEYS)),
                   "", "");
    if (book->kind == BOOK_COUNTER)
        return ask(via, (Request){book, on_counted}, text("s%u.0", book->number), "Nats-Incr: +1",
                   "");
    Value *value = new_value(book);
    value->is_large = world.has_large_payloads && pick(8) == 0;
    return send_value(via, value);
}

Request *client_publish_equal(unsigned via, Book *book, unsigned key, const Value *original) {
    Value *value = new_value(book);
    *value = (Value){.book = book, .key = key, .is_medium = !original, .original = original};
    return send_value(via, value);
}

static void count_in_a_batch(unsigned via, Book *book) {
    for (unsigned at = 1, count = 2 + pick(3), id = request_count; at <= count; at++)
        (void)ask(via, (Request){book}, text("s%u.0", book->number),
                  text("Nats-Incr: +1\r\nNats-Batch-Id: c%u\r\nNats-Batch-Sequence: %u%s", id, at,
                       at == count ? "\r\nNats-Batch-Commit: 1" : ""),
                  "");
}

static void compare_and_swap(unsigned via, Book *book) {
    Value *value = new_value(book);
    value->is_conditional = true;
    value->expected = book->last_of_key[value->key];
    (void)send_value(via, value);
}

static void on_swap_in_vain(const Request *request, const Answer *answer) {
    const uint64_t last = number_after(answer->payload, "wrong last sequence: ");
    if (answer->is_success)
        seed_fail("%s takes a swap of a sequence that it never had", request->book->name);
    if (last != UINT64_MAX)
        ledger_note_read(request->book, request->key, request->number, last);
}

/* Its refusal names the key's last sequence, as a linearizable read would. */
static void swap_in_vain(unsigned via, Book *book) {
    const unsigned key = pick(KEYS);
    (void)ask(via, (Request){book, on_swap_in_vain, .key = key, .number = book->last_of_key[key]},
              text("s%u.%u", book->number, key), "Nats-Expected-Last-Subject-Sequence: 1000000",
              "");
}

static void publish_batch(unsigned via, Book *book) {
    char payload[PAYLOAD_BYTES_MAX];
    for (unsigned at = 1, count = 2 + pick(3), id = ledger.value_count; at <= count; at++) {
        Value *value = new_value(book);
        value->has_id = false;
        value->follows = at > 1;
        (void)ask(via, (Request){book, at == count ? on_committed : NULL, value},
                  text("s%u.%u", book->number, value->key),
                  text("Nats-Batch-Id: %u\r\nNats-Batch-Sequence: %u%s", id, at,
                       at == count ? "\r\nNats-Batch-Commit: 1" : ""),
                  ledger_payload(value, payload));
    }
}

static void on_fast_answer(const Request *request, const Answer *answer) {
    bool is_flow = strstr(answer->payload, "\"type\":\"ack\"") != NULL;
    uint64_t count = number_after(answer->payload, is_flow ? "\"seq\":" : "\"count\":");
    Value *first = request->value - (request->value->fast_seq - 1);
    for (uint64_t i = 0; answer->is_success && count != UINT64_MAX && i < count; i++)
        first[i].is_confirmed = true;
}

/* Time passes between its messages. */
static void publish_fast(unsigned via, Book *book) {
    char payload[PAYLOAD_BYTES_MAX];
    for (unsigned at = 1, count = 2 + pick(5), id = ledger.value_count; at <= count; at++) {
        Value *value = new_value(book);
        value->has_id = false;
        value->fast_seq = at;
        value->least = at > 1 ? value[-1].least : book->last_seq + 1;
        const char *control = text(".%u.2.fail.%u.%u.$FI", id, at, at == count ? 2 : at > 1);
        (void)ask(via, (Request){book, on_fast_answer, value, .control = control},
                  text("s%u.%u", book->number, value->key), "", ledger_payload(value, payload));
        world_run(pick(3) ? 0 : pick(10));
    }
}

/* An earlier publish with an id, acknowledged or not. */
static void retry(unsigned via, const Book *book) {
    for (unsigned i = ledger.value_count; i-- > 0;)
        if (ledger.values[i].book == book && ledger.values[i].has_id && pick(3) == 0) {
            ledger.values[i].retries++;
            (void)send_value(via, &ledger.values[i]);
            return;
        }
}

static void on_read(const Request *request, const Answer *answer) {
    uint64_t seq = number_after(answer->headers, "Nats-Sequence: ");
    if (seq != UINT64_MAX) {
        char name[32];
        (void)snprintf(name, sizeof name, "s%u.%u", request->book->number, request->key);
        const Slice subject = slice_of_text(name);
        if (answer->payload[0] || request->book->kind != BOOK_MIXED) /* else the server made it */
            ledger_note_stored(ledger_value_of(subject, slice_of_text(answer->payload)), seq);
        ledger_note_read(request->book, request->key, request->number, seq);
    } else if (strstr(answer->headers, "404 Message Not Found")) {
        ledger_note_read(request->book, request->key, request->number, 0);
    }
}

static Request *get(unsigned via, Book *book, unsigned key, const char *header) {
    /* A server that has missed the deletion of an earlier stream of that name answers plain gets
     * from that one. */
    const bool may_be_stale = !header[0] && server_group_of(via, book->name) < book->group;
    return ask(
        via,
        (Request){book, on_read, .key = key, .number = may_be_stale ? 0 : book->last_of_key[key]},
        text("$JS.API.DIRECT.GET.%s.s%u.%u", book->name, book->number, key), header, "");
}

Request *client_read(unsigned via, Book *book) {
    return get(via, book, pick(KEYS), "HW-Linearizable: 1");
}

static void on_read_by_api(const Request *request, const Answer *answer) {
    if (answer->is_success || strstr(answer->payload, "no message found"))
        ledger_note_read(request->book, request->key, request->number,
                         answer->is_success ? number_after(answer->payload, "\"seq\":") : 0);
}

static void read_by_api(unsigned via, Book *book) {
    unsigned key = pick(KEYS);
    (void)call(via, (Request){book, on_read_by_api, .key = key, .number = book->last_of_key[key]},
               "STREAM.MSG.GET", text("{\"last_by_subj\":\"s%u.%u\"}", book->number, key));
}

Request *client_get(unsigned via, Book *book, unsigned key) {
    return get(via, book, key, "");
}

/* 0: there is no replica, or it knows no leader. */
static uint64_t term_of(const Stream *stream, const Book *book) {
    return stream && ledger_book_of(stream) == book && journal_leader(&stream->group)
               ? journal_term(&stream->group)
               : 0;
}

/* The term is that of the replica that answers for that server. */
static uint64_t term_at(unsigned n, const Book *book) {
    const Stream *stream = server_stream(n, book->name);
    if (!stream)
        stream = server_stream(regions_server_that_reads(n, book), book->name);
    machine_enter(n);
    return term_of(stream, book);
}

/* A server whose own replica is behind asks its region's read replica too. */
static bool is_from_leaderless_read_replica(const Request *request, const Answer *answer) {
    if (!strstr(answer->headers, "HW-No-Leader-Since"))
        return false;
    const Book *book = request->book;
    const Stream *stream = server_stream(regions_server_that_reads(request->via, book), book->name);
    machine_enter(request->via);
    return term_of(stream, book) == 0;
}

/* A status names no stream, so any mirror may have sent it. */
static bool may_be_from(const Book *mirror, const Answer *answer) {
    char header[48];
    (void)snprintf(header, sizeof header, "Nats-Stream: %.15s\r\n", mirror->name);
    return !answer->is_success || strstr(answer->headers, header);
}

static void on_plain_get(const Request *request, const Answer *answer) {
    Request judged = *request;
    for (const Book *book = ledger.books; book < ledger.books + ledger.book_count; book++) {
        if (book->origin != request->book || !book->is_mirror || !may_be_from(book, answer))
            continue;
        /* A mirror learns that its origin was rolled back only when that answers again. */
        if (book->is_written_off || follower_has_seen_rollback(book))
            return;
        judged.number = 0;
    }
    if (!request->term || request->term != term_at(request->via, request->book) ||
        is_from_leaderless_read_replica(request, answer))
        judged.number = 0;
    on_read(&judged, answer);
}

/* While its server has a leader, it shows what was acknowledged through that server. A mirror may
 * answer for its origin, and promises nothing. */
static void get_plainly(unsigned via, Book *book) {
    Request draft = {book, on_plain_get, .key = pick(KEYS), .term = term_at(via, book)};
    if (written[via][book->number][draft.key].start == world.servers[via].starts)
        draft.number = written[via][book->number][draft.key].seq;
    (void)ask(via, draft, text("$JS.API.DIRECT.GET.%s.s%u.%u", book->name, book->number, draft.key),
              "", "");
}

static void on_purged(const Request *request, const Answer *answer) {
    if (answer->is_success && request->number > request->book->purge_confirmed)
        request->book->purge_confirmed = request->number;
}

Request *client_purge(unsigned via, Book *book) {
    uint64_t below = 1 + book->last_seq / 2;
    if (below > book->purge_asked)
        book->purge_asked = below;
    return call(via, (Request){book, on_purged, .number = below}, "STREAM.PURGE",
                text("{\"seq\":%" PRIu64 "}", below));
}

Request *client_remove_message(unsigned via, Value *value) {
    return call(via, (Request){value->book, .confirms = &value->removed}, "STREAM.MSG.DELETE",
                text("{\"seq\":%" PRIu64 ",\"no_erase\":%s}", value->seq, ANY_OF("true", "false")));
}

/* ---- the consumer ---- */

Request *client_add_consumer(unsigned via, Book *book) {
    return ask(via, (Request){book, .confirms = &book->has_consumer},
               text("$JS.API.CONSUMER.CREATE.%s.C", book->name), "",
               text("{\"stream_name\":\"%s\",\"config\":{\"durable_name\":\"C\","
                    "\"ack_policy\":\"explicit\",\"ack_wait\":1000000000}}",
                    book->name));
}

Request *client_pull(unsigned via, Book *book, unsigned batch) {
    return ask(via, (Request){book}, text("$JS.API.CONSUMER.MSG.NEXT.%s.C", book->name), "",
               text("{\"batch\":%u,\"expires\":500000000}", batch));
}

static void on_mixed_ack(const Request *request, const Answer *answer) {
    if (answer->is_success)
        request->value->acked_in[request->key] = (unsigned)request->number;
}

/* The delivery may be of an earlier life of the consumer. Its ack counts if this one waits for it.
 */
static void ack_mixed(unsigned via, const Unacked *one) {
    const char *kind =
        ANY_OF("+ACK", "+ACK", "-NAK", "-NAK {\"delay\":300000000}", "+TERM", "+WPI");
    const char *name = strstr(one->ack_subject, ".D");
    unsigned leader = watch_leader_of(one->book);
    Request draft = {one->book, .value = one->value,
                     .key = name ? (unsigned)(name[2] - '0') : MIXED_CONSUMERS};
    if (draft.key < MIXED_CONSUMERS && leader != NOBODY && strcmp(kind, "+ACK") == 0) {
        const Consumer *consumer =
            ledger_mixed_consumer(server_stream(leader, one->book->name), draft.key);
        draft.number = one->book->consumers[draft.key].life;
        if (consumer && consumer->acks && pending_find(&consumer->acks->pending, one->value->seq) &&
            !one->book->consumers[draft.key].undecided)
            draft.on_answer = on_mixed_ack;
    }
    (void)ask(via, draft, one->ack_subject, "", kind);
}

static void ack_some(unsigned via) {
    while (unacked.len && pick(8)) {
        size_t at = pick_wide(unacked.len);
        Unacked one = unacked.at[at];
        vec_remove_unordered(&unacked, at);
        if (one.book->deleted == NO && one.book->kind == BOOK_MIXED)
            ack_mixed(via, &one);
        else if (one.book->deleted == NO)
            (void)ask(via, (Request){one.book, .confirms = &one.value->acked}, one.ack_subject, "",
                      "+ACK");
        mem_free(one.ack_subject);
    }
}

uint64_t client_token(Slice subject, unsigned at) {
    Slice token = {0};
    uint64_t number;
    for (unsigned i = 0; i <= at; i++)
        (void)slice_cut(&subject, '.', &token);
    if (slice_parse_u64(token, &number) != OK)
        seed_fail("no number in a subject: %.*s", SLICE_ARG(token));
    return number;
}

static void on_delivery(const Message *message) {
    seed_tell("  delivered: %.*s\n", SLICE_ARG(message->reply));
    if (message->payload.len == 0) /* the server has made it */
        return;
    Value *value = ledger_value_of(message->subject, message->payload);
    /* A push consumer in a lost region goes on with the messages that the failover has given up. */
    if (value->book->is_written_off || world.servers[machine_entered()].has_no_clients)
        return;
    ledger_note_stored(value, client_token(message->reply, 5));
    if (is_draining && value->acked == YES)
        seed_fail("%s delivers %" PRIu64 " after its ack", value->book->name, value->seq);
    value->is_drained = is_draining;
    vec_push(&unacked, ((Unacked){value->book, value, slice_to_text(message->reply)}));
}

void clients_forget(void) {
    forgotten_count = request_count;
    memset(written, 0, sizeof written);
    while (unacked.len)
        mem_free(unacked.at[--unacked.len].ack_subject);
}

void clients_begin_drain(void) {
    is_draining = true;
}

/* ---- BOOK_MIXED ---- */

static void on_new(const Request *request, const Answer *answer) {
    if (!strstr(answer->payload, "\"duplicate\"")) /* the id was that of another value */
        on_committed(request, answer);
}

static void publish_with_features(unsigned via, Book *book) {
    char payload[PAYLOAD_BYTES_MAX];
    Value *value = new_value(book);
    const char *subject = text("s%u.%u", book->number, value->key);
    if (pick(8) == 0)
        (void)ask(
            via, (Request){book}, text("s%u.schedule", book->number),
            text("Nats-Schedule: @every 1s\r\nNats-Schedule-Target: %s\r\nNats-TTL: 3s", subject),
            "");
    else
        (void)ask(via, (Request){book, on_new, value}, subject,
                  ANY_OF("", "", "", "Nats-TTL: 1s", "Nats-TTL: 2s", "Nats-TTL: never",
                         "Nats-Rollup: sub", "Nats-Rollup: all", "HW-Lease: 1s",
                         "HW-Lease: 2s\r\nHW-Lease-Bind: r.0.lease",
                         text("Nats-Msg-Id: %u", value->key),
                         text("Nats-Expected-Last-Msg-Id: %u", value->key)),
                  ledger_payload(value, payload));
}

/* D0 to D5. The last one pushes to the client of server 0. */
static const char *any_consumer(const Book *book, unsigned number) {
    static const char *const kinds[MIXED_CONSUMERS] = {
        "\"ack_policy\":\"explicit\"",
        "\"ack_policy\":\"all\"",
        "\"ack_policy\":\"explicit\",\"deliver_policy\":\"last_per_subject\"",
        "\"ack_policy\":\"none\"",
        "\"ack_policy\":\"explicit\",\"mem_storage\":true,\"num_replicas\":1",
        "\"ack_policy\":\"explicit\",\"max_deliver\":3,\"deliver_subject\":\"push.0.0\""};
    /* Nobody acks while the cluster settles. The push consumer then takes three ack waits for every
     * two messages, and its stream is not quiet until it has sent them all. */
    const char *two_pending = number == MIXED_CONSUMERS - 1
                                  ? "\"ack_wait\":50000000,\"max_ack_pending\":2"
                                  : "\"ack_wait\":400000000,\"max_ack_pending\":2";
    const char *limit = ANY_OF("\"ack_wait\":400000000", two_pending,
                               "\"inactive_threshold\":1000000000,\"ack_wait\":400000000");
    return text("{\"stream_name\":\"%s\",\"config\":{\"durable_name\":\"D%u\",%s,%s%s,\"filter_"
                "subject\":\"s%u.%s\"}}",
                book->name, number, kinds[number], limit,
                number < 2 && pick(2) ? ",\"max_deliver\":2" : "", book->number,
                ANY_OF("*", "*", "0"));
}

static void on_consumer_changed(const Request *request, const Answer *answer) {
    if (answer->is_success || strstr(answer->payload, "consumer not found"))
        request->book->consumers[request->key].undecided--;
}

static void change_consumer(unsigned via, Book *book, unsigned number, const char *endpoint,
                            const char *payload) {
    book->consumers[number].life++;
    book->consumers[number].undecided += server_is_running(via);
    (void)ask(via, (Request){book, on_consumer_changed, .key = number},
              text("$JS.API.CONSUMER.%s.%s.D%u", endpoint, book->name, number), "", payload);
}

static void use_features(unsigned via, Book *book) {
    unsigned what = pick(24), consumer = pick(MIXED_CONSUMERS);
    if (what < 3)
        change_consumer(via, book, consumer, "CREATE", any_consumer(book, consumer));
    else if (what < 4)
        change_consumer(via, book, consumer, ANY_OF("DELETE", "RESET"), "");
    else if (what < 7)
        (void)ask(via, (Request){book},
                  text("$JS.API.CONSUMER.MSG.NEXT.%s.D%u", book->name, consumer), "",
                  "{\"batch\":3,\"expires\":500000000}");
    else if (what < 9)
        ack_some(via);
    else if (what < 10)
        (void)call(via, (Request){book}, "STREAM.PURGE",
                   ANY_OF("", "{\"keep\":2}", text("{\"filter\":\"s%u.1\"}", book->number),
                          text("{\"filter\":\"s%u.*\",\"keep\":%u}", book->number, pick(3))));
    else if (what < 11)
        (void)client_scale(via, book, book->replicas);
    else if (what < 12)
        (void)call(via, (Request){book}, "HW.TOUCH",
                   text("{\"subject\":\"s%u.%u\",\"ttl\":\"2s\"}", book->number, pick(KEYS)));
    else if (what < 13)
        publish_batch(via, book);
    else
        publish_with_features(via, book);
}

/* ---- all together ---- */

void client_do_anything(unsigned via, Book *book) {
    unsigned what = pick(20);
    book = book->origin && book_is_live(book->origin) ? book->origin : book;
    if (book->origin)
        return;
    Value *stored = book->at[pick_wide(book->last_seq + 1)];
    if (book->kind == BOOK_MIXED)
        use_features(via, book);
    else if (book->kind == BOOK_COUNTER && what < 4)
        count_in_a_batch(via, book);
    else if (book->kind == BOOK_COUNTER || book->jumps)
        (void)client_publish(via, book);
    else if (what < 1)
        read_by_api(via, book);
    else if (what < 4)
        (void)client_read(via, book);
    else if (what < 6 && book->has_consumer != YES)
        (void)client_add_consumer(via, book);
    else if (what < 6)
        (void)client_pull(via, book, 1 + pick(5));
    else if (what < 8)
        ack_some(via);
    else if (what < 10 && book->kind == BOOK_BUCKET)
        swap_in_vain(via, book);
    else if (what < 16 && book->kind == BOOK_BUCKET)
        compare_and_swap(via, book);
    else if (what < 9 && book->kind == BOOK_LOG && book->last_seq > 4)
        (void)client_purge(via, book);
    else if (what < 10 && book->kind == BOOK_LOG && stored)
        (void)client_remove_message(via, stored);
    else if (what < 12 && book->kind == BOOK_LOG)
        retry(via, book);
    else if (what < 14 && book->kind == BOOK_LOG)
        publish_batch(via, book);
    else if (what < 16 && book->kind == BOOK_LOG)
        publish_fast(via, book);
    else
        (void)client_publish(via, book);
}

void client_look(unsigned via, Book *book) {
    if (book->jumps)
        return;
    if (pick(8) == 0)
        watchers_add(via, book);
    else if (!book->origin && book->kind != BOOK_COUNTER)
        get_plainly(via, book);
}

static bool is_single_publish(const Request *request) {
    return request->on_answer == on_published || request->on_answer == on_committed ||
           request->on_answer == on_new || request->on_answer == on_counted;
}

static void note_answer(const Request *request, const Answer *answer) {
    if (request->confirms && answer->is_success)
        *request->confirms = YES;
    if (request->was_live && book_is_live(request->book) && !request->book->origin &&
        strstr(answer->payload, "stream not found"))
        seed_fail("%s is not found", request->book->name);
    is_in_answer = true;
    if (request->on_answer)
        request->on_answer(request, answer);
    is_in_answer = false;
}

void clients_on_message(const Message *message) {
    if (slice_starts_with(message->reply, LIT("$JS.ACK."))) {
        on_delivery(message);
        return;
    }
    Request *request = &requests[client_token(message->subject, 2)];
    char *headers = slice_to_text(message->headers), *payload = slice_to_text(message->payload);
    const char *error = strstr(payload, "\"error\"");
    const Answer answer = {headers, payload, !error && !strstr(headers, "NATS/1.0 ")};
    seed_tell("  #%td: %.*s %.130s\n", request - requests, (int)strcspn(headers, "\r"), headers,
              error ? error : payload);
    if (request->book && request->answer_count == 0)
        request->book->unanswered--;
    if (request->is_change && request->answer_count == 0)
        request->book->unanswered_changes--;
    if (request->answer_count++ && is_single_publish(request))
        seed_fail("publish #%td gets two answers", request - requests);
    request->is_success = answer.is_success;
    mem_free(request->answer);
    request->answer = request->book ? NULL : slice_to_text(message->payload);
    request->error = number_after(payload, "\"err_code\":");
    if (request->may_jump && answer.is_success)
        ledger_note_acknowledged(request->book, number_after(payload, "\"seq\":"), request);
    if (request >= requests + forgotten_count && (!request->book || !request->book->is_written_off))
        note_answer(request, &answer);
    mem_free(headers);
    mem_free(payload);
}
