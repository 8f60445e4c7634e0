#include "admin/bucket/key_puts.h"

#include <inttypes.h>

#include "base/mem.h"
#include "io/clock.h"
#include "proto/headers.h"
#include "proto/json_members.h"

enum {
    BATCH_BYTES_MAX = 2 * 1024 * 1024, /* a ping waits behind them */
    SILENCE_MS = 5000,                 /* then the puts without an answer are sent again */
    CODE_FORBIDDEN = 19120,
};

/* A longer TTL would overflow the server's nanoseconds. */
#define TTL_S_MAX ((int64_t)100 * 365 * 24 * 3600)

bool key_puts_init(KeyPuts *puts, KvBucket *bucket) {
    natsStatus status = natsInbox_Create(&puts->inbox);

    puts->bucket = bucket;
    puts->batch = mem_alloc(PUTS_MAX * sizeof *puts->batch);
    puts->arena = arena_new();
    puts->has_history = number_of(bucket->config, "max_msgs_per_subject") != 1;
    puts->may_read = true;
    puts->was_empty = state_of(bucket->info, "messages") == 0;
    buf_append_char(&puts->ack_start, '{');
    json_add_text(&puts->ack_start, "stream", buf_slice(&bucket->stream));
    if (status == NATS_OK) {
        buf_printf(&puts->reply, "%s.*", puts->inbox);
        status = natsConnection_SubscribeSync(&puts->replies, bucket->side->connection,
                                              buf_text(&puts->reply));
    }
    return status == NATS_OK || side_fail(bucket->side, "%s", natsStatus_GetText(status));
}

void key_puts_done(KeyPuts *puts) {
    if (puts->bucket)
        side_unsubscribe(puts->bucket->side, puts->replies);
    natsInbox_Destroy(puts->inbox);
    mem_free(puts->batch);
    map_done(&puts->subjects);
    arena_free(puts->arena);
    buf_done(&puts->reply);
    buf_done(&puts->ack_start);
}

/* ---- one put ---- */

static natsStatus add_headers(KeyPuts *puts, const Put *put, natsMsg *message) {
    natsStatus status = NATS_OK;
    Slice name, value;

    for (size_t at = 0; status == NATS_OK && header_next(put->headers, &at, &name, &value);) {
        char *name_text = slice_to_text(name), *value_text = slice_to_text(value);
        status = natsMsgHeader_Add(message, name_text, value_text);
        mem_free(name_text);
        mem_free(value_text);
    }
    if (status != NATS_OK || !put->expires_ns)
        return status;
    if (put->expires_ns == EXPIRES_NEVER)
        return natsMsgHeader_Set(message, "Nats-TTL", "never");
    const int64_t left_ns = put->expires_ns - clock_wall_ns();
    const int64_t ttl_s = left_ns > 0 ? (left_ns - 1) / NS_PER_S + 1 : 1;
    char text[24];
    text[u64_to_decimal((uint64_t)(ttl_s < TTL_S_MAX ? ttl_s : TTL_S_MAX), text)] = '\0';
    status = natsMsgHeader_Set(message, "Nats-TTL", text);
    /* An older value would come back when this one expires. */
    if (status == NATS_OK && puts->has_history &&
        json_is_true(json_object_get(puts->bucket->config, "allow_rollup_hdrs")))
        status = natsMsgHeader_Set(message, "Nats-Rollup", "sub");
    return status;
}

static natsStatus send_put(KeyPuts *puts, const Put *put) {
    natsConnection *connection = puts->bucket->side->connection;
    natsMsg *message = NULL;

    puts->reply.len = strlen(puts->inbox) + 1;
    buf_append_u64(&puts->reply, puts->first_request + (uint64_t)(put - puts->batch));
    if (!put->headers.len && !put->expires_ns)
        return natsConnection_PublishRequest(connection, put->subject.ptr, buf_text(&puts->reply),
                                             put->value.ptr, (int)put->value.len);
    natsStatus status = natsMsg_Create(&message, put->subject.ptr, buf_text(&puts->reply),
                                       put->value.ptr, (int)put->value.len);
    if (status == NATS_OK)
        status = add_headers(puts, put, message);
    if (status == NATS_OK)
        status = natsConnection_PublishMsg(connection, message);
    natsMsg_Destroy(message);
    return status;
}

/* NULL: the reply is a late one. */
static Put *put_of(const KeyPuts *puts, natsMsg *reply) {
    const Slice subject = slice_of_text(natsMsg_GetSubject(reply));
    uint64_t number;

    if (slice_parse_u64(slice_from_at(subject, strlen(puts->inbox) + 1), &number) != OK ||
        number < puts->first_request || number - puts->first_request >= puts->len)
        return NULL;
    Put *put = &puts->batch[number - puts->first_request];
    return put->is_done ? NULL : put;
}

/* False: the side has the error and its code. */
static bool take_ack(KeyPuts *puts, const Put *put, natsMsg *reply) {
    const Slice text = slice_from(natsMsg_GetData(reply), (size_t)natsMsg_GetDataLength(reply));
    Side *side = puts->bucket->side;
    Buf what = {0};

    if (slice_starts_with(text, buf_slice(&puts->ack_start)) &&
        slice_find_slice(text, LIT("\"error\":")) == text.len)
        return true;
    buf_printf(&what, "the key %s of line %" PRIu64 " was not stored",
               put->subject.ptr + puts->bucket->key_start.len, put->line_number);
    if (succeeded(side_read(side, buf_text(&what), reply)) || !text.len)
        side_fail(side, "%s: the bucket does not answer", buf_text(&what));
    buf_done(&what);
    return false;
}

/* ---- batches ---- */

static size_t count_open(const KeyPuts *puts) {
    size_t count = 0;

    for (size_t i = 0; i < puts->len; i++)
        count += !puts->batch[i].is_done;
    return count;
}

/* Puts that stay open leave the side with an error and its code. */
static void attempt(KeyPuts *puts) {
    Side *side = puts->bucket->side;
    natsStatus status = NATS_OK;
    size_t awaited = 0;

    side->code = 0;
    for (size_t i = 0; i < puts->len && status == NATS_OK; i++)
        if (!puts->batch[i].is_done) {
            status = send_put(puts, &puts->batch[i]);
            awaited++;
        }
    while (awaited && status == NATS_OK) {
        natsMsg *reply = NULL;
        status = natsSubscription_NextMsg(&reply, puts->replies, SILENCE_MS);
        Put *put = status == NATS_OK ? put_of(puts, reply) : NULL;
        if (put)
            put->is_done = take_ack(puts, put, reply);
        natsMsg_Destroy(reply);
        if (!bucket_error_passes(side->code))
            return;
        /* The library turns the reply "no responders" into a status. */
        if (put || status == NATS_NO_RESPONDERS)
            awaited--;
        if (status == NATS_NO_RESPONDERS) {
            side_fail(side, "the bucket does not answer: %s", natsStatus_GetText(status));
            status = NATS_OK;
        }
    }
    if (status != NATS_OK) {
        side->code = 0;
        side_fail(side, "the bucket does not answer: %s", natsStatus_GetText(status));
    }
}

/* An equal value would push an earlier one out of the key's history. */
static bool skip_equal(KeyPuts *puts, bool is_repeated) {
    size_t count = 0;

    if (!puts->has_history || !puts->may_read || (puts->was_empty && !is_repeated))
        return true;
    if (!key_puts_skip_equal(puts, &count)) {
        puts->may_read = false; /* a login may be allowed only to write */
        return puts->bucket->side->code == CODE_FORBIDDEN;
    }
    puts->unchanged += is_repeated ? 0 : count;
    return true;
}

/* A deleted bucket has no responders, just as one without a leader. */
static bool is_deleted(KeyPuts *puts) {
    Side *side = puts->bucket->side;
    Buf subject = {0}, error = {0};
    Side probe = *side;

    probe.error = &error;
    buf_printf(&subject, "$JS.API.STREAM.INFO.%s", buf_text(&puts->bucket->stream));
    const bool is_gone =
        !succeeded(side_probe(&probe, buf_text(&subject))) && probe.code == CODE_NO_STREAM;
    buf_done(&subject);
    buf_done(&error);
    return is_gone;
}

bool key_puts_flush(KeyPuts *puts) {
    Side *side = puts->bucket->side;
    uint64_t progress_ns = clock_mono_ns();

    for (size_t open = puts->len, attempts = 0; open > 0; attempts++) {
        if (attempts && !bucket_may_repeat(side, progress_ns))
            return false;
        if (attempts && is_deleted(puts))
            return side_fail(side, "the bucket %s has been deleted", puts->bucket->name);
        if (!skip_equal(puts, attempts > 0))
            return false;
        attempt(puts);
        const size_t left = count_open(puts);
        if (left < open)
            progress_ns = clock_mono_ns();
        puts->done += open - left;
        open = left;
    }
    puts->first_request += puts->len;
    puts->len = puts->bytes = 0;
    map_done(&puts->subjects);
    puts->subjects = (Map){0};
    arena_reset(puts->arena);
    return true;
}

static Slice subject_of(KeyPuts *puts, Slice key) {
    const Slice start = buf_slice(&puts->bucket->key_start);
    char *text = arena_alloc(puts->arena, start.len + key.len + 1);

    memcpy(text, start.ptr, start.len);
    memcpy(text + start.len, key.ptr, key.len);
    text[start.len + key.len] = '\0';
    return slice_from(text, start.len + key.len);
}

bool key_puts_add(KeyPuts *puts, const KeyLine *line, uint64_t line_number) {
    if ((puts->len == PUTS_MAX || puts->bytes >= BATCH_BYTES_MAX) && !key_puts_flush(puts))
        return false;
    const Slice subject = subject_of(puts, line->key);
    Put *put = map_get(&puts->subjects, subject);
    if (put) { /* the later line replaces it */
        puts->done++;
    } else {
        put = &puts->batch[puts->len++];
        (void)map_put(&puts->subjects, subject, put);
    }
    *put = (Put){subject, arena_copy(puts->arena, line->headers),
                 arena_copy(puts->arena, line->value), line->expires_ns, line_number};
    puts->bytes += subject.len + line->headers.len + line->value.len;
    return true;
}
