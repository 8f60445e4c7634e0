#include "cluster_clients.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/vec.h"
#include "io/clock.h"
#include "jetstream_sim.h"
#include "proto/archive.h"
#include "proto/s2.h"

enum { REQUESTS_MAX = 8192, WAIT_MS = 5000, TEXT_BYTES = 512, MIXED_CONSUMERS = 6 };

typedef struct Answer {
    const char *headers, *payload;
    bool is_success;
} Answer;

struct Request {
    Book *book;
    void (*on_answer)(const Request *request, const Answer *answer); /* may be NULL */
    Value *value;
    unsigned key;
    uint64_t number;
    Certainty *confirms; /* MAYBE when it is sent, YES by a success; may be NULL */
    const char *control; /* NULL, or the end of its reply subject */
    bool was_live;       /* its stream, when it was sent */
    bool had_receiver;   /* as far as its server knew */
    bool is_success;
    unsigned answer_count;
    uint64_t error;
};

typedef struct Delivery {
    Book *book;
    Value *value; /* NULL: of a BOOK_MIXED, whose acks the ledger does not follow */
    char *ack_subject;
} Delivery;

static Request requests[REQUESTS_MAX];
static unsigned request_count;
static VEC(Delivery) unacked;
static bool is_draining;

/* Valid for the next few calls. */
__attribute__((format(printf, 1, 2))) static const char *text(const char *format, ...) {
    static char texts[8][TEXT_BYTES];
    static unsigned next;
    char *to = texts[next++ % 8];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(to, TEXT_BYTES, format, args);
    va_end(args);
    return to;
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
    requests[number] = draft;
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

unsigned client_answer_count(const Request *request) {
    return request->answer_count;
}

/* ---- streams ---- */

/* No request that is still under way could reach a new stream of that name. */
static bool is_name_free(const char *name) {
    for (const Book *book = ledger.books; book < ledger.books + ledger.book_count; book++)
        if (strcmp(book->name, name) == 0 &&
            (book->deleted != YES || book->unanswered || book->is_origin))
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
                         replicas, book->storage, book->name, book->number));
    return text("{\"num_replicas\":%u,%s,%s,\"name\":\"%s\",\"description\":\"%u\","
                "\"subjects\":[\"s%u.*\"],\"allow_direct\":true}",
                replicas, book->kind == BOOK_MIXED ? any_limits() : kinds[book->kind],
                book->storage, book->name, book->number, book->number);
}

Request *client_create(unsigned via, Book *book) {
    return call(via, (Request){book, .confirms = &book->created}, "STREAM.CREATE",
                config_of(book, book->replicas));
}

static Value *new_value(Book *book) {
    ASSERT(ledger.value_count < VALUES_MAX);
    Value *value = &ledger.values[ledger.value_count++];
    *value = (Value){.book = book, .key = pick(KEYS), .has_id = book->kind == BOOK_LOG && pick(2)};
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

static void on_published(const Request *request, const Answer *answer) {
    Value *value = request->value;
    uint64_t last = number_after(answer->payload, "wrong last sequence: ");
    if (answer->is_success)
        ledger_note_stored(value, number_after(answer->payload, "\"seq\":"));
    if (strstr(answer->headers, "NATS/1.0 503") && !value->has_id) /* one with an id is retried */
        ledger_note_refused(value);
    if (last == UINT64_MAX)
        return;
    ledger_note_refused(value);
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
    if (book->kind == BOOK_COUNTER)
        return ask(via, (Request){book, on_counted}, text("s%u.0", book->number), "Nats-Incr: +1",
                   "");
    return send_value(via, new_value(book));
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

static void on_committed(const Request *request, const Answer *answer) {
    if (answer->is_success)
        ledger_note_stored(request->value, number_after(answer->payload, "\"seq\":"));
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
            (void)send_value(via, &ledger.values[i]);
            return;
        }
}

static void on_read(const Request *request, const Answer *answer) {
    uint64_t seq = number_after(answer->headers, "Nats-Sequence: ");
    if (seq != UINT64_MAX) {
        ledger_note_stored(ledger_value_of(slice_of_text(answer->payload)), seq);
        ledger_note_read(request->book, request->key, request->number, seq);
    } else if (strstr(answer->headers, "404 Message Not Found")) {
        ledger_note_read(request->book, request->key, request->number, 0);
    }
}

/* The least sequence that a read may give. A server that has missed the deletion of an earlier
 * stream of that name answers from that one (docs/CLUSTER.md). */
static uint64_t read_floor(const Book *book, unsigned key) {
    for (unsigned n = 0; n < world.count; n++) {
        const Stream *stream = server_stream(n, book->name);
        if (stream && ledger_book_of(stream) < book)
            return 0;
    }
    return book->last_of_key[key];
}

static Request *get(unsigned via, Book *book, unsigned key, const char *header) {
    return ask(via, (Request){book, on_read, .key = key, .number = read_floor(book, key)},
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
    (void)call(via, (Request){book, on_read_by_api, .key = key, .number = read_floor(book, key)},
               "STREAM.MSG.GET", text("{\"last_by_subj\":\"s%u.%u\"}", book->number, key));
}

Request *client_get(unsigned via, Book *book, unsigned key) {
    return get(via, book, key, "");
}

static void on_purged(const Request *request, const Answer *answer) {
    if (answer->is_success && request->number > request->book->purge_confirmed)
        request->book->purge_confirmed = request->number;
}

Request *client_purge(unsigned via, Book *book) {
    uint64_t below = 1 + book->last_seq / 2;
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

static void ack_some(unsigned via) {
    while (unacked.len && pick(8)) {
        size_t at = pick_wide(unacked.len);
        Delivery one = unacked.at[at];
        vec_remove_unordered(&unacked, at);
        if (!one.value)
            (void)ask(
                via, (Request){one.book}, one.ack_subject, "",
                ANY_OF("+ACK", "+ACK", "-NAK", "-NAK {\"delay\":300000000}", "+TERM", "+WPI"));
        else if (one.book->deleted == NO)
            (void)ask(via, (Request){one.book, .confirms = &one.value->acked}, one.ack_subject, "",
                      "+ACK");
        mem_free(one.ack_subject);
    }
}

static uint64_t token_of(Slice subject, unsigned at) {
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
    Value *value = ledger_value_of(message->payload);
    if (!value->book->is_written_off)
        ledger_note_stored(value, token_of(message->reply, 5));
    if (is_draining && value->acked == YES)
        seed_fail("%s delivers %" PRIu64 " after its ack", value->book->name, value->seq);
    value->is_drained = is_draining;
    vec_push(&unacked, ((Delivery){value->book, value->book->kind == BOOK_MIXED ? NULL : value,
                                   slice_to_text(message->reply)}));
}

void clients_begin_drain(void) {
    is_draining = true;
}

/* ---- BOOK_MIXED: the ledger knows little of it, but its replicas must agree ---- */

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
    const char *limit =
        ANY_OF("\"ack_wait\":400000000", "\"ack_wait\":400000000,\"max_ack_pending\":2",
               "\"inactive_threshold\":1000000000,\"ack_wait\":400000000");
    return text("{\"stream_name\":\"%s\",\"config\":{\"durable_name\":\"D%u\",%s,%s%s,\"filter_"
                "subject\":\"s%u.%s\"}}",
                book->name, number, kinds[number], limit,
                number < 2 && pick(2) ? ",\"max_deliver\":2" : "", book->number,
                ANY_OF("*", "*", "0"));
}

static void use_features(unsigned via, Book *book) {
    unsigned what = pick(24), consumer = pick(MIXED_CONSUMERS);
    const char *endpoint = ANY_OF("DELETE", "RESET");
    if (what < 3)
        (void)ask(via, (Request){book},
                  text("$JS.API.CONSUMER.CREATE.%s.D%u", book->name, consumer), "",
                  any_consumer(book, consumer));
    else if (what < 4)
        (void)ask(via, (Request){book},
                  text("$JS.API.CONSUMER.%s.%s.D%u", endpoint, book->name, consumer), "", "");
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
    else if (book->kind == BOOK_COUNTER)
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

static void note_answer(const Request *request, const Answer *answer) {
    if (request->confirms && answer->is_success)
        *request->confirms = YES;
    if (request->was_live && book_is_live(request->book) && !request->book->origin &&
        strstr(answer->payload, "stream not found"))
        seed_fail("%s is not found", request->book->name);
    if (request->on_answer)
        request->on_answer(request, answer);
}

void clients_on_message(const Message *message) {
    if (slice_starts_with(message->reply, LIT("$JS.ACK."))) {
        on_delivery(message);
        return;
    }
    Request *request = &requests[token_of(message->subject, 2)];
    char *headers = slice_to_text(message->headers), *payload = slice_to_text(message->payload);
    const char *error = strstr(payload, "\"error\"");
    const Answer answer = {headers, payload, !error && !strstr(headers, "NATS/1.0 ")};
    seed_tell("  #%td: %.*s %.130s\n", request - requests, (int)strcspn(headers, "\r"), headers,
              error ? error : payload);
    if (request->book && request->answer_count == 0)
        request->book->unanswered--;
    request->answer_count++;
    request->is_success = answer.is_success;
    request->error = number_after(payload, "\"err_code\":");
    if (!request->book || !request->book->is_written_off)
        note_answer(request, &answer);
    mem_free(headers);
    mem_free(payload);
}
