#include "cluster_redis_rivals.h"

#include <inttypes.h>
#include <stdio.h>

#include "cluster_clients.h"
#include "cluster_redis_calls.h"
#include "cluster_redis_keys.h"
#include "jetstream_sim.h"

enum { RIVALS_MAX = 2048, OPEN_MAX = 3, WAIT_MS = 5000, SUBJECT_BYTES = 96 };

#define KEYS_PREFIX  "$KV." DATABASE_BUCKET "."
#define LINEARIZABLE "HW-Linearizable: 1\r\n"

typedef struct Rival {
    KeyUse *uses[DATABASE_KEYS];
    unsigned count;
    bool has_side; /* Its transaction writes to the side bucket too. */
    bool is_answered, is_success, is_absent;
    uint64_t sent_ms;
    Buf headers, payload;
} Rival;

/* The newest message of a key that a NATS client has seen. */
typedef struct Revision {
    uint64_t seq;
    unsigned value;
} Revision;

static Rival rivals[RIVALS_MAX];
static unsigned rival_count, forgotten_count;
static Revision seen[DATABASE_KEYS];

/* ---- requests ---- */

static Rival *rival_new(void) {
    ASSERT(rival_count < RIVALS_MAX);
    Rival *rival = &rivals[rival_count++];

    rival->sent_ms = world.now_ms;
    buf_append_lit(&rival->headers, "NATS/1.0\r\n");
    return rival;
}

static KeyUse *add_use(Rival *rival, Key key, Action action) {
    return rival->uses[rival->count++] = use_begin(key, action);
}

static void send(Rival *rival, unsigned via, const char *prefix, const char *name) {
    char subject[SUBJECT_BYTES], reply[32];

    (void)snprintf(subject, sizeof subject, "%s%s", prefix, name);
    (void)snprintf(reply, sizeof reply, "r.%u.k.%td", via, rival - rivals);
    seed_tell("k%td via n%u: %s %.200s\n", rival - rivals, via, subject, buf_text(&rival->payload));
    buf_append_lit(&rival->headers, "\r\n");
    (void)server_publish(via, false,
                         &(Message){.subject = slice_of_text(subject),
                                    .reply = slice_of_text(reply),
                                    .headers = buf_slice(&rival->headers),
                                    .payload = buf_slice(&rival->payload)});
    buf_done(&rival->headers);
    buf_done(&rival->payload);
}

static Rival *get(unsigned via, Key key, const char *header) {
    Rival *rival = rival_new();

    (void)add_use(rival, key, ACTION_GET);
    buf_append(&rival->headers, slice_of_text(header));
    send(rival, via, "$JS.API.DIRECT.GET." DATABASE_STREAM "." KEYS_PREFIX, key_name(key));
    return rival;
}

static void put(unsigned via, Key key, bool is_conditional) {
    Rival *rival = rival_new();
    KeyUse *use = add_use(rival, key, ACTION_SET);

    if (is_conditional) {
        use_expect(use, seen[key].value);
        buf_printf(&rival->headers, "Nats-Expected-Last-Subject-Sequence: %" PRIu64 "\r\n",
                   seen[key].seq);
    }
    use_write_value(use, &rival->payload);
    send(rival, via, KEYS_PREFIX, key_name(key));
}

static void delete_key(unsigned via, Key key) {
    Rival *rival = rival_new();

    (void)add_use(rival, key, ACTION_PURGE);
    buf_printf(&rival->headers, "KV-Operation: %s\r\n",
               pick(2) ? "DEL" : "PURGE\r\nNats-Rollup: sub");
    send(rival, via, KEYS_PREFIX, key_name(key));
}

/* DATABASE_KEYS stands for all. */
static void purge(unsigned via, Key only) {
    Rival *rival = rival_new();

    for (Key key = 0; key < DATABASE_KEYS; key++)
        if (only == key || only == DATABASE_KEYS)
            (void)add_use(rival, key, ACTION_PURGE);
    if (only != DATABASE_KEYS)
        buf_printf(&rival->payload, "{\"filter\":\"" KEYS_PREFIX "%s\"}", key_name(only));
    send(rival, via, "$JS.API.STREAM.PURGE.", DATABASE_STREAM);
}

/* It writes that key and the next one. */
static void transact(unsigned via, Key first, bool is_conditional) {
    Rival *rival = rival_new();
    Buf *body = &rival->payload;

    buf_append_lit(body, "{\"ops\":[");
    for (Key key = first; key <= first + 1; key++) {
        KeyUse *use = add_use(rival, key, ACTION_SET);
        buf_printf(body, "%s{\"bucket\":\"" DATABASE_BUCKET "\",\"key\":\"%s\",",
                   key == first ? "" : ",", key_name(key));
        if (is_conditional) {
            use_expect(use, seen[key].value);
            buf_printf(body, "\"expected_seq\":%" PRIu64 ",", seen[key].seq);
        }
        buf_append_lit(body, "\"text\":\"");
        use_write_value(use, body);
        buf_append_lit(body, "\"}");
    }
    rival->has_side = pick(3);
    if (rival->has_side)
        buf_printf(body, ",{\"bucket\":\"" SIDE_BUCKET "\",\"key\":\"%td\",\"text\":\"x\"}",
                   rival - rivals);
    buf_append_lit(body, "]}");
    send(rival, via, "$JS.API.HW.TXN", "");
}

static bool has_room(void) {
    unsigned open = 0;

    for (const Rival *rival = rivals; rival < rivals + rival_count; rival++)
        open += !rival->is_answered && world.now_ms < rival->sent_ms + WAIT_MS;
    return open < OPEN_MAX && keys_have_room();
}

/* NATS clients see a value for up to a second after its expiry, so they do not read that key. */
void rivals_use(unsigned via, bool may_flush) {
    static const Key swapped[] = {KEY_FIRST, KEY_SECOND, KEY_COUNTER};
    const unsigned what = pick(40);

    if (!has_room())
        return;
    if (what < 9) {
        (void)get(via, pick(5) ? swapped[pick(3)] : KEY_LIST, LINEARIZABLE);
    } else if (what < 13) {
        (void)get(via, KEY_LEFT, LINEARIZABLE);
        (void)get(via, KEY_RIGHT, LINEARIZABLE);
    } else if (what < 19) {
        put(via, pick(KEY_COUNTER), false);
    } else if (what < 27) {
        put(via, swapped[pick(3)], true);
    } else if (what < 29) {
        delete_key(via, pick(KEY_COUNTER));
    } else if (what < 31) {
        purge(via, may_flush ? pick(2) ? pick(KEY_LEFT) : DATABASE_KEYS : pick(KEY_COUNTER));
    } else if (what < 35 && seen[KEY_LEFT].value == seen[KEY_RIGHT].value) {
        transact(via, KEY_LEFT, true);
    } else {
        transact(via, KEY_FIRST, pick(3) == 0);
    }
}

/* ---- answers ---- */

static void note_seen(Key key, uint64_t seq, unsigned value) {
    if (seq != UINT64_MAX && seq > seen[key].seq)
        seen[key] = (Revision){seq, value};
}

/* A marker has no payload. */
static void note_read(const Rival *rival, const char *headers, Slice payload) {
    KeyUse *use = rival->uses[0];

    use_note_reply(use, payload.len ? payload : LIT("nil"), NULL);
    note_seen(use->key, number_after(headers, "Nats-Sequence: "), use->found);
    if (rival->is_absent)
        seen[use->key] = (Revision){0};
}

static void note_written(const Rival *rival, const char *payload) {
    for (unsigned i = 0; i < rival->count; i++) {
        KeyUse *use = rival->uses[i];
        use_note_reply(use, LIT("OK"), NULL);
        payload = payload ? strstr(payload + 1, "\"seq\":") : NULL;
        note_seen(use->key, number_after(payload, "\"seq\":"), use->op->written);
    }
}

/* After a failed write, the entry may be on the disk all the same. A status says nothing. */
static void note_answer(const Rival *rival, const char *headers, const char *payload) {
    if (rival->uses[0]->action == ACTION_GET) {
        if (rival->is_success || rival->is_absent)
            note_read(rival, headers, slice_of_text(payload));
    } else if (rival->is_success) {
        note_written(rival, payload);
    } else if (payload[0] && !strstr(payload, "write error on the log") &&
               rival->uses[0]->action != ACTION_PURGE) {
        for (unsigned i = 0; i < rival->count; i++)
            use_note_refusal(rival->uses[i]);
    }
}

/* A silent leader and the next one may both answer a read. */
bool rivals_on_message(const Message *message) {
    if (!slice_starts_with(message->subject, LIT("r.")) ||
        slice_find_slice(message->subject, LIT(".k.")) >= message->subject.len)
        return false;
    Rival *rival = &rivals[client_token(message->subject, 3)];
    char *headers = slice_to_text(message->headers), *payload = slice_to_text(message->payload);
    seed_tell("  k%td: %.*s %.200s\n", rival - rivals, (int)strcspn(headers, "\r"), headers,
              payload);
    if (!rival->is_answered && rival >= rivals + forgotten_count) {
        rival->is_answered = true;
        rival->is_success = has_succeeded(payload) && !strstr(headers, "NATS/1.0 ");
        rival->is_absent = strstr(headers, "404 Message Not Found");
        if (rival->count)
            note_answer(rival, headers, payload);
    }
    mem_free(headers);
    mem_free(payload);
    return true;
}

/* ---- after the last fault ---- */

static void await_read(const Rival *rival) {
    while (!rival->is_answered && world.now_ms < rival->sent_ms + WAIT_MS)
        world_step(WAIT_MS);
    if (!rival->is_success && !rival->is_absent)
        seed_fail("the read k%td fails in a settled cluster", rival - rivals);
}

void rivals_audit_replicas(void) {
    for (unsigned n = 0; n < world.count; n++)
        for (Key key = 0; key < DATABASE_KEYS; key++)
            if (key != KEY_EXPIRING && server_stream(n, DATABASE_STREAM))
                await_read(get(n, key, ""));
}

static bool is_in_side_bucket(const Rival *transaction) {
    Rival *read = rival_new();
    char key[24];

    (void)snprintf(key, sizeof key, "%td", transaction - rivals);
    buf_append_lit(&read->headers, LINEARIZABLE);
    send(read, pick(world.count), "$JS.API.DIRECT.GET." SIDE_STREAM ".$KV." SIDE_BUCKET ".", key);
    await_read(read);
    return read->is_success;
}

void rivals_audit_transactions(void) {
    for (Rival *rival = rivals + forgotten_count, *end = rivals + rival_count; rival < end;
         rival++) {
        if (!rival->has_side)
            continue;
        const bool is_stored = is_in_side_bucket(rival);
        if (rival->uses[0]->op->effect == (is_stored ? WRITES_NOTHING : WRITES))
            seed_fail("the side bucket contradicts the answer to k%td", rival - rivals);
        for (unsigned i = 0; rival->uses[i] && rival->uses[i]->op->end == NEVER_ANSWERED; i++)
            if (is_stored)
                use_note_reply(rival->uses[i], LIT("OK"), NULL);
            else
                use_note_refusal(rival->uses[i]);
    }
}

void rivals_forget(void) {
    forgotten_count = rival_count;
    memset(seen, 0, sizeof seen);
}
