#include "space_client.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "jetstream_sim.h"
#include "journal/raft/replica_private.h"

enum {
    REQUESTS_MAX = 256,
    /* A request is sent again after an error, after a server's end, and after a silence. */
    RETRY_MS = 200,
    SILENCE_MS = 5000,
    /* Twice as long as a publish waits for the cleaner. */
    PATIENCE_MS = 60 * 1000,
    POLL_MS = 50,
    RECORD_OVERHEAD = 60,
    SCHEDULES = 8,
    NOISE_BYTES = 2 * MIB,
    TEXT_BYTES = 1024,
};

typedef struct Request {
    bool is_open;
    WriteKind kind;
    unsigned key;
    uint64_t attempt; /* in the reply subject */
    uint64_t bytes, began_ms, due_ms;
} Request;

static struct {
    ClientOptions options;
    Request requests[REQUESTS_MAX];
    unsigned open_count, refusals, ends_seen, via;
    uint64_t open_bytes, attempts, looked_ms;
    uint64_t *seqs;
    OnRefusal on_refusal;
    const char *rule;
    char *noise;
    /* ask() uses these. */
    uint64_t asked;
    bool has_answer;
    Buf headers, answer;
} client;

static bool leads(unsigned n, const char *name) {
    const Stream *stream = server_stream(n, name);
    return stream && (!stream->group.replica || stream->group.replica->is_leading);
}

[[noreturn]] static void fail(const char *what, Slice detail) {
    for (unsigned n = 0; n < world.count; n++)
        seed_tell("%s\n", server_describe(n));
    seed_fail("%s: %s %.*s; %s", client.rule, what, SLICE_ARG(detail), server_describe(client.via));
}

/* False: all servers are down. */
static bool choose_server(void) {
    for (unsigned i = 0; i < world.count && !world.servers[client.via].is_up; i++)
        client.via = (client.via + 1) % world.count;
    return world.servers[client.via].is_up;
}

static void send(unsigned n, const char *subject, uint64_t attempt, Slice headers, Slice payload) {
    char reply[32];
    (void)snprintf(reply, sizeof reply, "r.%" PRIu64, attempt);
    server_publish(n, &(Message){.subject = slice_of_text(subject),
                                 .reply = slice_of_text(reply),
                                 .headers = headers,
                                 .payload = payload});
}

/* ---- writes ---- */

/* Each key has values of its own, so that none is stored as a copy of another. */
static Slice value_of(unsigned key, uint64_t attempt) {
    const uint64_t head = (uint64_t)key << 32 | (uint32_t)attempt;
    memcpy(client.noise, &head, sizeof head);
    return slice_from(client.noise, client.options.value_bytes(key));
}

/* The key and so many letters, which no index file can compress. Borrowed until the next call. */
static const char *name_of(unsigned key, unsigned letters) {
    static char text[TEXT_BYTES / 2];
    size_t len = (size_t)snprintf(text, sizeof text, "%u", key);

    ASSERT(len + letters < sizeof text);
    for (uint64_t i = 0; i < letters; i++)
        text[len++] = (char)('a' + hash_u64(i << 32 | key) % 26);
    text[len] = 0;
    return text;
}

static Slice headers_of_put(unsigned key) {
    static char text[TEXT_BYTES];

    if (!client.options.id_bytes)
        return (Slice){0};
    (void)snprintf(text, sizeof text, "NATS/1.0\r\nNats-Msg-Id: %s\r\n\r\n",
                   name_of(key, client.options.id_bytes));
    return slice_of_text(text);
}

static void send_write(Request *request) {
    static const Slice headers[] = {
        [WRITE_DELETE] = LIT("NATS/1.0\r\nKV-Operation: DEL\r\n\r\n"),
        [WRITE_PURGE] = LIT("NATS/1.0\r\nKV-Operation: PURGE\r\nNats-Rollup: sub\r\n\r\n")};
    const unsigned key = request->key;
    char subject[TEXT_BYTES];

    request->attempt = ++client.attempts * REQUESTS_MAX + (uint64_t)(request - client.requests);
    request->due_ms = world.now_ms + (world.count > 1 ? SILENCE_MS : PATIENCE_MS);
    (void)snprintf(subject, sizeof subject, "$KV.S%u.%s", key % STREAMS,
                   name_of(key, client.options.key_bytes));
    if (choose_server())
        send(client.via, subject, request->attempt,
             request->kind == WRITE_PUT ? headers_of_put(key) : headers[request->kind],
             request->kind == WRITE_PUT ? value_of(key, client.attempts) : (Slice){0});
    else
        request->due_ms = world.now_ms + RETRY_MS;
}

static void close_request(Request *request) {
    request->is_open = false;
    client.open_count--;
    client.open_bytes -= request->bytes;
}

static void on_write_answer(Request *request, const char *answer) {
    const uint64_t code = number_after(answer, "\"err_code\":");
    const bool is_refused = code == JSStorageResourcesExceededErr || code == JSStreamStoreFailedF;

    if (answer[0] && has_succeeded(answer)) {
        const uint64_t seq = request->kind == WRITE_PUT ? number_after(answer, "\"seq\":") : 0;
        if (!seq || seq > client.seqs[request->key])
            client.seqs[request->key] = seq;
        close_request(request);
    } else if (code == JSStorageResourcesExceededErr && client.on_refusal == REFUSAL_FAILS) {
        fail("a write is refused", slice_of_text(answer));
    } else if (is_refused && client.on_refusal == REFUSAL_IS_COUNTED) {
        client.refusals++;
        close_request(request);
    } else {
        request->due_ms = world.now_ms + RETRY_MS;
    }
}

void client_on_message(const Message *message) {
    uint64_t attempt;
    if (slice_parse_u64(slice_from_at(message->subject, 2), &attempt) != OK)
        seed_fail("a message for %.*s", SLICE_ARG(message->subject));
    Request *request = &client.requests[attempt % REQUESTS_MAX];
    const bool is_write = request->is_open && request->attempt == attempt;

    if (!is_write && attempt != client.asked)
        return;
    buf_clear(&client.answer);
    buf_append(&client.answer, message->payload);
    if (is_write) {
        on_write_answer(request, buf_text(&client.answer));
        return;
    }
    buf_clear(&client.headers);
    buf_append(&client.headers, message->headers);
    client.has_answer = true;
}

static void step(void) {
    world_step(POLL_MS);
    if (world.now_ms < client.looked_ms + POLL_MS)
        return;
    client.looked_ms = world.now_ms;
    const bool has_lost_server = client.ends_seen != world.ends;
    client.ends_seen = world.ends;
    for (Request *request = client.requests; request < client.requests + REQUESTS_MAX; request++) {
        if (request->is_open && has_lost_server) {
            request->began_ms = world.now_ms;
            request->due_ms = world.now_ms + RETRY_MS;
        }
        if (request->is_open && world.now_ms >= request->began_ms + PATIENCE_MS)
            fail(request->kind == WRITE_PUT ? "a put is not stored" : "a delete is not stored",
                 buf_slice(&client.answer));
        if (request->is_open && world.now_ms >= request->due_ms)
            send_write(request);
    }
}

void client_write(WriteKind kind, unsigned key) {
    const uint64_t bytes = RECORD_OVERHEAD + client.options.key_bytes + client.options.id_bytes +
                           (kind == WRITE_PUT ? client.options.value_bytes(key) : 0);
    Request *request = &client.requests[key % REQUESTS_MAX];

    ASSERT(key < client.options.keys_max);
    while (request->is_open ||
           (client.open_count && client.open_bytes + bytes > client.options.window_bytes))
        step();
    *request = (Request){
        .is_open = true, .kind = kind, .key = key, .bytes = bytes, .began_ms = world.now_ms};
    client.open_count++;
    client.open_bytes += bytes;
    send_write(request);
}

void client_drain(void) {
    while (client.open_count)
        step();
}

void client_expect(OnRefusal what, const char *rule) {
    client_drain();
    seed_tell("%s; %s\n", rule, server_describe(client.via));
    client.on_refusal = what;
    client.rule = rule;
    client.refusals = 0;
}

unsigned client_refusals(void) {
    return client.refusals;
}

uint64_t client_seq(unsigned key) {
    return client.seqs[key];
}

unsigned client_leader(void) {
    for (unsigned n = 0; n < world.count; n++)
        if (leads(n, "KV_S0"))
            return n;
    seed_fail("the stream has no leader");
}

/* ---- other requests ---- */

/* False: no answer. */
static bool ask_once(unsigned n, const char *subject, Slice headers, const char *body) {
    const uint64_t until_ms = world.now_ms + SILENCE_MS;
    const unsigned ends = world.ends;

    client.asked = ++client.attempts * REQUESTS_MAX;
    client.has_answer = false;
    send(n, subject, client.asked, headers, slice_of_text(body));
    while (!client.has_answer && world.ends == ends && world.now_ms < until_ms)
        world_step(POLL_MS);
    return client.has_answer && !slice_starts_with(buf_slice(&client.headers), LIT("NATS/1.0 503"));
}

/* done_code: the error after an earlier attempt has taken effect. */
static void ask(const char *subject, Slice headers, const char *body, uint64_t done_code) {
    client_drain();
    for (const uint64_t until_ms = world.now_ms + PATIENCE_MS; world.now_ms < until_ms;) {
        if (choose_server() && ask_once(client.via, subject, headers, body) &&
            (has_succeeded(buf_text(&client.answer)) ||
             number_after(buf_text(&client.answer), "\"err_code\":") == done_code))
            return;
        world_run(RETRY_MS);
    }
    fail(subject, buf_slice(&client.answer));
}

static void configure(const char *verb, unsigned stream, const char *more) {
    char subject[64], body[TEXT_BYTES];
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.%s.KV_S%u", verb, stream);
    (void)snprintf(
        body, sizeof body,
        "{\"name\":\"KV_S%u\",\"subjects\":[\"$KV.S%u.>\"],\"num_replicas\":%u,"
        "\"max_msgs_per_subject\":1,\"allow_rollup_hdrs\":true,\"allow_direct\":true%s%s}",
        stream, stream, world.count, client.options.config ? client.options.config : "", more);
    ask(subject, (Slice){0}, body, 0);
}

static void create(unsigned stream, const char *more) {
    configure("CREATE", stream, more);
}

void client_begin(const ClientOptions *options) {
    client.options = *options;
    client.seqs = mem_zalloc(options->keys_max * sizeof *client.seqs);
    client.noise = mem_zalloc(NOISE_BYTES);
    client.via = pick(world.count);
    client.rule = "the streams are created";
    for (unsigned stream = 0; stream < STREAMS; stream++)
        create(stream, "");
}

void client_schedule(void) {
    char subject[32], headers[128];

    create(STREAMS, ",\"allow_msg_schedules\":true");
    for (unsigned i = 0; i < SCHEDULES; i++) {
        (void)snprintf(subject, sizeof subject, "$KV.S%u.schedule%u", STREAMS, i);
        (void)snprintf(headers, sizeof headers,
                       "NATS/1.0\r\nNats-Schedule: @every 1s\r\n"
                       "Nats-Schedule-Target: $KV.S%u.tick%u\r\n\r\n",
                       STREAMS, i);
        ask(subject, slice_of_text(headers), "tick", 0);
        world_run(1000 / SCHEDULES);
    }
}

void client_forget(unsigned stream, uint64_t seq) {
    for (unsigned key = stream; key < client.options.keys_max; key += STREAMS)
        if (!seq || client.seqs[key] < seq)
            client.seqs[key] = 0;
}

void client_purge_stream(unsigned stream, uint64_t seq) {
    char subject[64], body[64];
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.PURGE.KV_S%u", stream);
    (void)snprintf(body, sizeof body, "{\"seq\":%" PRIu64 "}", seq);
    ask(subject, (Slice){0}, body, 0);
    client_forget(stream, seq);
}

void client_limit_stream(unsigned stream, uint64_t seq) {
    char limit[64];
    unsigned count = 0;

    client_drain();
    for (unsigned key = stream; seq && key < client.options.keys_max; key += STREAMS)
        count += client.seqs[key] >= seq;
    (void)snprintf(limit, sizeof limit, ",\"max_msgs\":%u", count);
    configure("UPDATE", stream, limit);
    if (seq) /* a put that was sent twice may have a later sequence than the client knows */
        client_forget(stream, seq + (world.count > 1 ? REQUESTS_MAX : 0));
}

void client_replace_stream(unsigned stream) {
    char subject[64];
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.DELETE.KV_S%u", stream);
    ask(subject, (Slice){0}, "", JSStreamNotFoundErr);
    client_forget(stream, 0);
    create(stream, "");
}

/* ---- reads ---- */

static bool holds_value(unsigned key) {
    const uint64_t seq = number_after(buf_text(&client.headers), "Nats-Sequence: ");
    const Slice value = buf_slice(&client.answer);
    uint64_t head;

    if (seq == UINT64_MAX || seq < client.seqs[key] || value.len != client.options.value_bytes(key))
        return false;
    memcpy(&head, value.ptr, sizeof head);
    return slice_equal(value, value_of(key, head));
}

/* A new leader may not have applied all its entries yet. */
static void check_key(unsigned key) {
    char name[16], subject[TEXT_BYTES];

    (void)snprintf(name, sizeof name, "KV_S%u", key % STREAMS);
    (void)snprintf(subject, sizeof subject, "$JS.API.DIRECT.GET.%s.$KV.S%u.%s", name, key % STREAMS,
                   name_of(key, client.options.key_bytes));
    for (const uint64_t until_ms = world.now_ms + PATIENCE_MS; world.now_ms < until_ms;) {
        for (unsigned n = 0; n < world.count; n++)
            if (leads(n, name) && ask_once(n, subject, (Slice){0}, "") && holds_value(key))
                return;
        world_run(RETRY_MS);
    }
    fail(subject, buf_slice(&client.headers));
}

void client_check(unsigned count) {
    unsigned stored = 0;

    client_expect(REFUSAL_FAILS, "each acknowledged value can be read");
    for (unsigned key = 0; key < client.options.keys_max; key++)
        stored += client.seqs[key] != 0;
    for (unsigned key = 0; key < client.options.keys_max; key++)
        if (client.seqs[key] && pick(stored) < count)
            check_key(key);
}
