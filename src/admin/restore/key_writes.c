#include "admin/restore/key_writes.h"

#include <string.h>

#include "admin/bucket/key_headers.h"
#include "io/clock.h"
#include "proto/bucket.h"
#include "proto/headers.h"

enum {
    /* A batch is answered before the next one is sent. */
    BATCH_WRITES_MAX = 256,
    BATCH_BYTES_MAX = 2 * 1024 * 1024,
    RETRY_PAUSE_MS = 250,
    RETRY_S_MAX = 60, /* for one batch; then the command stops */

    CODE_WRONG_SEQUENCE = 10071,
    CODE_WRONG_SEQUENCE_IN_FLIGHT = 10164,
    CODE_TOO_MANY_REQUESTS = 10167,
};

typedef struct Writes {
    KeyChanges *changes;
    KeyChange *batch[BATCH_WRITES_MAX];
    size_t len, bytes;
    bool is_repeated; /* an earlier attempt at the batch may have taken effect */
} Writes;

/* ---- one write ---- */

static natsStatus set_number(natsMsg *message, const char *name, uint64_t number) {
    char text[24];
    text[u64_to_decimal(number, text)] = '\0';
    return natsMsgHeader_Set(message, name, text);
}

/* The server's headers were conditions and orders for the first write. */
static natsStatus add_own_headers(natsMsg *message, Slice headers, bool keeps_expiry) {
    natsStatus status = NATS_OK;
    Slice name, value;

    for (size_t at = 0;
         status == NATS_OK && headers.len && header_next(headers, &at, &name, &value);) {
        if ((slice_starts_with(name, LIT("Nats-")) || slice_starts_with(name, LIT("HW-"))) &&
            !slice_equal(name, TYPE_HEADER) &&
            !(keeps_expiry && slice_equal(name, REDIS_EXPIRES_HEADER)))
            continue;
        char *name_text = slice_to_text(name), *value_text = slice_to_text(value);
        status = natsMsgHeader_Add(message, name_text, value_text);
        mem_free(name_text);
        mem_free(value_text);
    }
    return status;
}

static natsStatus mark_put(natsMsg *message, const KeyChange *change) {
    const Slice headers = buf_slice(&change->headers);
    const natsStatus status =
        add_own_headers(message, headers, key_has_exact_expiry(headers, change->expires_ns));
    const int64_t left_ns = change->expires_ns - clock_wall_ns();

    if (status != NATS_OK || change->expires_ns == 0)
        return status;
    if (change->expires_ns == INT64_MAX)
        return natsMsgHeader_Set(message, "Nats-TTL", "never");
    return set_number(message, "Nats-TTL", left_ns > 0 ? (uint64_t)left_ns / NS_PER_S + 1 : 1);
}

static natsStatus send_write(const KeyChanges *changes, const KeyChange *change,
                             const char *reply) {
    natsMsg *message = NULL;
    natsStatus status = natsMsg_Create(&message, change->subject, reply, change->payload.ptr,
                                       (int)change->payload.len);

    if (status == NATS_OK)
        status = set_number(message, "Nats-Expected-Last-Subject-Sequence", change->revision);
    if (status == NATS_OK)
        status = change->action == KEY_PUT ? mark_put(message, change)
                                           : natsMsgHeader_Set(message, KV_OPERATION, KV_DELETE);
    if (status == NATS_OK)
        status = natsConnection_PublishMsg(changes->to->connection, message);
    natsMsg_Destroy(message);
    return status;
}

static KeyResult result_of(const Writes *writes, KeyChange *change, natsMsg *reply) {
    Side *to = writes->changes->to;
    json_auto_t *ack = side_read(to, "the write", reply);
    bool is_restored = false;

    if (number_of(ack, "seq") > 0)
        return KEY_DONE;
    switch (to->code) {
    case 0:
    case CODE_UNAVAILABLE:
    case CODE_WRONG_SEQUENCE_IN_FLIGHT:
    case CODE_TOO_MANY_REQUESTS:
        return KEY_UNKNOWN;
    case CODE_WRONG_SEQUENCE:
        if (writes->is_repeated && !key_changes_is_restored(writes->changes, change, &is_restored))
            return KEY_UNKNOWN;
        return is_restored ? KEY_DONE : KEY_CHANGED;
    default:
        buf_append(&change->reason, buf_slice(to->error));
        return KEY_REFUSED;
    }
}

/* ---- batches ---- */

static bool is_open(const KeyChange *change) {
    return change->result == KEY_NOT_SENT || change->result == KEY_UNKNOWN;
}

/* Returns how many were sent. */
static size_t send_open(const Writes *writes, const char *inbox) {
    Buf reply = {0};
    size_t sent = 0;

    for (size_t i = 0; i < writes->len; i++) {
        KeyChange *change = writes->batch[i];
        if (!is_open(change))
            continue;
        buf_clear(&reply);
        buf_printf(&reply, "%s.%zu", inbox, i);
        const natsStatus status = send_write(writes->changes, change, buf_text(&reply));
        change->result = status == NATS_MAX_PAYLOAD ? KEY_REFUSED : KEY_UNKNOWN;
        if (change->result == KEY_REFUSED)
            buf_append_lit(&change->reason, "with its headers it exceeds max_payload");
        sent += status == NATS_OK;
    }
    buf_done(&reply);
    return sent;
}

static void receive(const Writes *writes, natsSubscription *replies, size_t count) {
    natsMsg *reply = NULL;

    while (count-- && natsSubscription_NextMsg(&reply, replies, SIDE_ANSWER_MS) == NATS_OK) {
        const char *token = strrchr(natsMsg_GetSubject(reply), '.');
        uint64_t i;
        if (token && slice_parse_u64(slice_of_text(token + 1), &i) == OK && i < writes->len &&
            is_open(writes->batch[i]))
            writes->batch[i]->result = result_of(writes, writes->batch[i], reply);
        natsMsg_Destroy(reply);
    }
}

/* Each attempt has its own inbox, so it gets no late replies. True: all have a result. */
static bool attempt(const Writes *writes) {
    natsConnection *connection = writes->changes->to->connection;
    natsSubscription *replies = NULL;
    natsInbox *inbox = NULL;
    Buf pattern = {0};

    if (natsInbox_Create(&inbox) != NATS_OK)
        return false;
    buf_printf(&pattern, "%s.*", inbox);
    if (natsConnection_SubscribeSync(&replies, connection, buf_text(&pattern)) == NATS_OK)
        receive(writes, replies, send_open(writes, inbox));
    side_unsubscribe(writes->changes->to, replies);
    natsInbox_Destroy(inbox);
    buf_done(&pattern);
    for (size_t i = 0; i < writes->len; i++)
        if (is_open(writes->batch[i]))
            return false;
    return true;
}

static bool flush(Writes *writes) {
    const uint64_t end_ns = clock_mono_ns() + (uint64_t)RETRY_S_MAX * NS_PER_S;
    Side *to = writes->changes->to;
    const char *last = NULL;

    for (writes->is_repeated = false; !attempt(writes); writes->is_repeated = true) {
        /* The server does not answer what it does not permit. */
        if (natsConnection_GetLastError(to->connection, &last) == NATS_NOT_PERMITTED)
            return side_fail(to, "%s", last);
        if (clock_mono_ns() > end_ns || natsConnection_IsClosed(to->connection))
            return side_fail(to, "the bucket does not answer. Run the command again");
        nats_Sleep(RETRY_PAUSE_MS);
    }
    writes->len = writes->bytes = 0;
    return true;
}

static bool write_all(KeyChanges *changes, KeyAction action) {
    Writes writes = {changes};

    for (size_t i = 0; i < changes->differing.len; i++) {
        KeyChange *change = changes->differing.at[i];
        if (change->action != action)
            continue;
        writes.batch[writes.len++] = change;
        writes.bytes += change->payload.len;
        if ((writes.len == BATCH_WRITES_MAX || writes.bytes >= BATCH_BYTES_MAX) && !flush(&writes))
            return false;
    }
    return flush(&writes);
}

/* Deletes go first, since a full bucket needs their room. */
bool key_writes_run(KeyChanges *changes) {
    return write_all(changes, KEY_DELETE) && write_all(changes, KEY_PUT);
}
