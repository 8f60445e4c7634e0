#include "admin/redis/kv_target.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "io/clock.h"
#include "proto/bucket.h"

#define COPIED_FROM    "HW-Copied-From"
#define COPIED_ID      "HW-Copied-Id"
#define COPIED_LAST_ID "HW-Copied-Last-Id"
#define TYPE           "HW-Type"
#define TREE           "HW-Tree"
#define EXPIRES        "HW-Expires"

enum {
    IN_FLIGHT_BYTES_MAX = 2 * 1024 * 1024, /* a ping waits behind them */
    /* The reserves are what a request needs of the server's max_control_line and max_payload
     * besides key and value. */
    LINE_BYTES = 4096,
    LINE_RESERVE_BYTES = 128,
    HEADER_RESERVE_BYTES = 200,
    MARKER_TTL_S = 60,
    LEASE_S_MAX = 366 * 24 * 3600,
    USUAL_REPLICAS = 3,

    CODE_NO_PEERS = 10005,
    CODE_WRONG_SEQUENCE = 10071,
    CODE_NO_CLUSTER = 10074,
    CODE_WRONG_SEQUENCE_IN_FLIGHT = 10164,
    CODE_TTL_DISABLED = 10166,
    CODE_TOO_MANY_LEASES = 19111,
};

/* A longer TTL would overflow the server's nanoseconds. */
#define TTL_S_MAX ((int64_t)100 * 365 * 24 * 3600)

/* ---- the bucket ---- */

static json_t *create_with(Target *target, json_int_t replicas) {
    buf_clear(&target->subject);
    buf_printf(&target->subject, KV_SUBJECT_PREFIX "%s.>", target->bucket);
    json_t *config =
        json_pack("{s:s+, s:[s], s:i, s:s, s:s, s:I, s:b, s:b, s:b, s:b, s:I, s:I}", "name",
                  KV_STREAM_PREFIX, target->bucket, "subjects", buf_text(&target->subject),
                  "max_msgs_per_subject", 1, "discard", "new", "storage", "file", "num_replicas",
                  replicas, "allow_rollup_hdrs", true, "deny_delete", true, "allow_direct", true,
                  "allow_msg_ttl", true, "subject_delete_marker_ttl",
                  (json_int_t)MARKER_TTL_S * NS_PER_S, "max_age", target->ttl_ns);
    return side_call(&target->admin.side, config, "STREAM.CREATE." KV_STREAM_PREFIX "%s",
                     target->bucket);
}

static json_t *create(Target *target) {
    json_t *info = create_with(target, target->replicas ? target->replicas : USUAL_REPLICAS);

    if (!info && !target->replicas && target->admin.side.code == CODE_NO_CLUSTER)
        info = create_with(target, 1);
    if (!info && target->admin.side.code == CODE_NO_PEERS)
        buf_append_lit(target->admin.side.error, ". Start all servers, or lower --replicas");
    target->is_new = true;
    return info;
}

static bool adopt_config(Target *target, const json_t *config) {
    const size_t reserve = HEADER_RESERVE_BYTES + strlen(target->origin);
    const json_int_t own_max = number_of(config, "max_msg_size");
    size_t max = (size_t)natsConnection_GetMaxPayload(target->admin.side.connection);

    if (own_max > 0 && (size_t)own_max < max)
        max = (size_t)own_max;
    target->value_bytes_max = max > reserve ? max - reserve : 0;
    target->key_bytes_max = LINE_BYTES - LINE_RESERVE_BYTES - 2 * strlen(target->bucket);
    target->history = number_of(config, "max_msgs_per_subject");
    target->marker_ttl_ns = number_of(config, "subject_delete_marker_ttl");
    target->max_age_ns = number_of(config, "max_age");
    if (target->ttl_ns == target->max_age_ns)
        target->ttl_ns = 0;
    target->allows_key_ttl = json_is_true(json_object_get(config, "allow_msg_ttl"));
    target->replicas = number_of(config, "num_replicas");
    if (json_object_get(config, "mirror"))
        return side_fail(&target->admin.side, "the bucket %s is a mirror", target->bucket);
    return json_is_true(json_object_get(config, "allow_direct")) ||
           side_fail(&target->admin.side,
                     "the bucket must allow direct gets: nats stream edit KV_%s --allow-direct",
                     target->bucket);
}

static bool subscribe(Target *target) {
    natsStatus status = natsInbox_Create(&target->inbox);

    buf_clear(&target->reply);
    if (status == NATS_OK) {
        buf_printf(&target->reply, "%s.*", target->inbox);
        status = natsConnection_SubscribeSync(&target->replies, target->admin.side.connection,
                                              buf_text(&target->reply));
    }
    if (status == NATS_OK)
        status = natsSubscription_SetPendingLimits(target->replies, -1, -1);
    return status == NATS_OK || side_fail(&target->admin.side, "%s", natsStatus_GetText(status));
}

static json_t *read_info(Target *target) {
    return side_call(&target->admin.side, NULL, "STREAM.INFO." KV_STREAM_PREFIX "%s",
                     target->bucket);
}

static bool update_ttl(Target *target, const json_t *info, json_int_t max_age_ns) {
    json_t *config = json_deep_copy(json_object_get(info, "config"));
    const json_int_t window_ns = number_of(config, "duplicate_window");

    json_object_set_new(config, "allow_msg_ttl", json_true());
    json_object_set_new(config, "max_age", json_integer(max_age_ns));
    if (window_ns == target->max_age_ns || (max_age_ns && window_ns > max_age_ns))
        json_object_del(config, "duplicate_window"); /* its default follows the TTL */
    json_auto_t *updated = side_call(&target->admin.side, config,
                                     "STREAM.UPDATE." KV_STREAM_PREFIX "%s", target->bucket);
    return updated && adopt_config(target, json_object_get(updated, "config"));
}

static bool prepare_for_ttl(Target *target, const json_t *info) {
    const bool is_longer = target->max_age_ns && target->ttl_ns > target->max_age_ns;

    if (target->history != 1)
        return side_fail(&target->admin.side,
                         "--ttl needs a bucket without history: nats kv edit %s --history 1",
                         target->bucket);
    if (is_longer)
        return update_ttl(target, info, target->ttl_ns);
    return target->allows_key_ttl || update_ttl(target, info, target->max_age_ns);
}

bool target_open(Target *target, bool may_change) {
    const bool sets_ttl = may_change && target->ttl_ns;
    Side *side = &target->admin.side;

    if (!admin_connect(&target->admin, ADMIN_APP))
        return false;
    json_auto_t *info = read_info(target);
    if (!info && side->code == CODE_NO_STREAM) {
        if (!may_change)
            return side_fail(side, "there is no bucket %s", target->bucket);
        info = create(target);
    }
    return info && adopt_config(target, json_object_get(info, "config")) &&
           (!sets_ttl || prepare_for_ttl(target, info)) && subscribe(target);
}

void target_close(Target *target) {
    side_unsubscribe(&target->admin.side, target->replies);
    natsInbox_Destroy(target->inbox);
    admin_close(&target->admin);
    buf_done(&target->subject);
    buf_done(&target->reply);
    buf_done(&target->refusal);
}

/* ---- expiries ---- */

/* With a history, an exempt value would come back when the one after it expires. */
bool target_can_exempt(const Target *target) {
    return target->allows_key_ttl && target->history == 1;
}

/* ttl_s 0: for ever. */
static bool needs_exemption(const Target *target, int64_t ttl_s) {
    const int64_t limit_ns = target->ttl_ns ? target->ttl_ns : target->max_age_ns;
    return limit_ns && target_can_exempt(target) && (ttl_s == 0 || ttl_s > limit_ns / NS_PER_S);
}

/* Rounded up; 0: none. */
static int64_t ttl_s_of(const Item *item) {
    const int64_t expires_ms = item->source.expires_ms;

    if (expires_ms == 0)
        return 0;
    const int64_t ttl_s =
        expires_ms > item->read_ms ? (expires_ms - item->read_ms - 1) / 1000 + 1 : 1;
    return ttl_s < TTL_S_MAX ? ttl_s : TTL_S_MAX;
}

bool target_drops_expiry(const Target *target, const Item *item) {
    return ttl_s_of(item) > LEASE_S_MAX && needs_exemption(target, ttl_s_of(item));
}

/* ---- many requests at a time ---- */

typedef struct Exchange {
    bool (*is_wanted)(const Item *item);
    natsStatus (*send)(Target *target, const Item *item);
    Outcome (*take)(Target *target, Batch *batch, Item *item, natsMsg *reply);
} Exchange;

Outcome target_outcome_of(Target *target, natsStatus status) {
    const char *last = NULL;

    /* The server does not answer what it does not permit. */
    if (natsConnection_GetLastError(target->admin.side.connection, &last) == NATS_NOT_PERMITTED &&
        !slice_equal(slice_of_text(last), buf_slice(&target->refusal))) {
        side_fail(&target->admin.side, "%s", last);
        return OUTCOME_FAILED;
    }
    side_fail(&target->admin.side, "the bucket does not answer: %s", natsStatus_GetText(status));
    return natsConnection_IsClosed(target->admin.side.connection) ? OUTCOME_FAILED : OUTCOME_AGAIN;
}

/* Takes one reply to the requests from first on. *out_item: NULL for one of an earlier batch. */
static Outcome receive(Target *target, Batch *batch, const Exchange *exchange, uint64_t first,
                       Item **out_item) {
    natsMsg *reply = NULL;
    uint64_t number = 0;
    const natsStatus status = natsSubscription_NextMsg(&reply, target->replies, SIDE_ANSWER_MS);

    if (status != NATS_OK)
        return target_outcome_of(target, status);
    const Slice subject = slice_of_text(natsMsg_GetSubject(reply));
    Outcome outcome = OUTCOME_DONE;
    if (slice_parse_u64(slice_from_at(subject, strlen(target->inbox) + 1), &number) == OK &&
        number >= first && number - first < batch->len) {
        *out_item = &batch->items[number - first];
        outcome = exchange->take(target, batch, *out_item, reply);
    }
    natsMsg_Destroy(reply);
    return outcome;
}

static Outcome run_exchange(Target *target, Batch *batch, const Exchange *exchange) {
    const uint64_t first = target->last_request + 1;
    bool is_open[BATCH_KEYS_MAX] = {0};
    size_t open = 0, bytes = 0;

    target->last_request += batch->len;
    for (size_t next = 0; next < batch->len || open > 0;) {
        Item *item = NULL;
        if (next < batch->len && bytes < IN_FLIGHT_BYTES_MAX) {
            item = &batch->items[next++];
            if (!exchange->is_wanted(item))
                continue;
            buf_clear(&target->reply);
            buf_printf(&target->reply, "%s.%llu", target->inbox,
                       (unsigned long long)(first + next - 1));
            const natsStatus status = exchange->send(target, item);
            if (status != NATS_OK)
                return target_outcome_of(target, status);
            is_open[next - 1] = true;
            open++;
            bytes += item->source.value.len;
            continue;
        }
        const Outcome outcome = receive(target, batch, exchange, first, &item);
        if (outcome != OUTCOME_DONE)
            return outcome;
        if (item && is_open[item - batch->items]) {
            is_open[item - batch->items] = false;
            open--;
            bytes -= item->source.value.len;
        }
    }
    return OUTCOME_DONE;
}

/* "": absent. */
static Slice header_of(natsMsg *message, const char *name) {
    const char *value = NULL;
    return natsMsgHeader_Get(message, name, &value) == NATS_OK ? slice_of_text(value) : LIT("");
}

static natsStatus set_number(natsMsg *message, const char *name, uint64_t number) {
    char text[24];
    text[u64_to_decimal(number, text)] = '\0';
    return natsMsgHeader_Set(message, name, text);
}

/* ---- reading ---- */

static bool has_kv_key(const Item *item) {
    return item->kv_key.len > 0;
}

static natsStatus send_get(Target *target, const Item *item) {
    natsMsg *message = NULL;

    buf_clear(&target->subject);
    buf_printf(&target->subject,
               "$JS.API.DIRECT.GET." KV_STREAM_PREFIX "%s." KV_SUBJECT_PREFIX "%s.%.*s",
               target->bucket, target->bucket, SLICE_ARG(item->kv_key));
    natsStatus status =
        natsMsg_Create(&message, buf_text(&target->subject), buf_text(&target->reply), NULL, 0);
    if (status == NATS_OK)
        status = natsMsgHeader_Set(message, "HW-Linearizable", "1");
    if (status == NATS_OK)
        status = natsConnection_PublishMsg(target->admin.side.connection, message);
    natsMsg_Destroy(message);
    return status;
}

static void take_expiry(const Target *target, Item *item, natsMsg *reply) {
    const Slice ttl = header_of(reply, "Nats-TTL");
    const bool is_exempt = slice_equal(ttl, LIT("never"));
    const bool expires = is_exempt ? header_of(reply, "HW-Lease").len : ttl.len;
    int64_t ttl_s;

    if (slice_parse_i64(header_of(reply, EXPIRES), &item->target.expires_ms) != OK && expires)
        item->target.expires_ms = 1; /* at a time that the clock of Redis has no part in */
    if (slice_parse_i64(ttl, &ttl_s) != OK)
        ttl_s = 0;
    item->is_cut_short = !is_exempt && needs_exemption(target, ttl_s);
}

static Outcome take_value(Target *target, Batch *batch, Item *item, natsMsg *reply) {
    const Slice status = header_of(reply, "Status");
    const Slice value = slice_from(natsMsg_GetData(reply), (size_t)natsMsg_GetDataLength(reply));

    if (slice_equal(status, LIT("404")))
        return OUTCOME_DONE;
    if (status.len || slice_parse_u64(header_of(reply, "Nats-Sequence"), &item->revision) != OK) {
        side_fail(&target->admin.side, "the bucket cannot be read: %.*s %.*s", SLICE_ARG(status),
                  SLICE_ARG(header_of(reply, "Description")));
        return OUTCOME_AGAIN;
    }
    if (header_of(reply, KV_OPERATION).len || header_of(reply, "Nats-Marker-Reason").len)
        return OUTCOME_DONE;
    item->target = (Held){.presence = KEY_PRESENT,
                          .value = arena_copy(batch->arena, value),
                          .type = arena_copy(batch->arena, header_of(reply, TYPE)),
                          .tree = arena_copy(batch->arena, header_of(reply, TREE))};
    if (!entry_id_parse(header_of(reply, COPIED_LAST_ID), &item->copied_last_id))
        item->copied_last_id = (EntryId){0};
    item->copied_from = arena_copy(batch->arena, header_of(reply, COPIED_FROM));
    item->copied_id = replication_id_from(header_of(reply, COPIED_ID));
    take_expiry(target, item, reply);
    return OUTCOME_DONE;
}

Outcome target_read(Target *target, Batch *batch) {
    static const Exchange gets = {has_kv_key, send_get, take_value};
    return run_exchange(target, batch, &gets);
}

/* ---- writing ---- */

static bool has_action(const Item *item) {
    return item->action != ACTION_NONE;
}

static natsStatus mark_ttl(const Target *target, int64_t ttl_s, natsMsg *message) {
    char lease[24];

    if (!needs_exemption(target, ttl_s))
        return ttl_s ? set_number(message, "Nats-TTL", (uint64_t)ttl_s) : NATS_OK;
    const natsStatus status = natsMsgHeader_Set(message, "Nats-TTL", "never");
    if (status != NATS_OK || ttl_s == 0 || ttl_s > LEASE_S_MAX)
        return status;
    (void)snprintf(lease, sizeof lease, "%llds", (long long)ttl_s);
    return natsMsgHeader_Set(message, "HW-Lease", lease);
}

/* An empty text sets no header. */
static natsStatus set_text(natsMsg *message, const char *name, Slice text) {
    Buf copy = {0};

    buf_append(&copy, text);
    const natsStatus status =
        text.len ? natsMsgHeader_Set(message, name, buf_text(&copy)) : NATS_OK;
    buf_done(&copy);
    return status;
}

static natsStatus mark_collection(const Item *item, natsMsg *message) {
    natsStatus status = set_text(message, TYPE, item->source.type);
    Buf last_id = {0};

    if (item->is_large && item->type == COLLECTION_STREAM)
        entry_id_write(&last_id, item->summary.last_id);
    if (status == NATS_OK)
        status = set_text(message, TREE, item->source.tree);
    if (status == NATS_OK)
        status = set_text(message, COPIED_LAST_ID, buf_slice(&last_id));
    buf_done(&last_id);
    return status;
}

static natsStatus mark_put(const Target *target, const Item *item, natsMsg *message) {
    natsStatus status = natsMsgHeader_Set(message, COPIED_FROM, target->origin);

    if (status == NATS_OK && item->source_id.text[0])
        status = natsMsgHeader_Set(message, COPIED_ID, item->source_id.text);
    if (status == NATS_OK)
        status = mark_collection(item, message);
    if (status == NATS_OK)
        status = mark_ttl(target, ttl_s_of(item), message);
    if (status != NATS_OK || item->source.expires_ms == 0)
        return status;
    status = set_number(message, EXPIRES, (uint64_t)item->source.expires_ms);
    if (status == NATS_OK && target->history != 1) /* else an older value would outlive it */
        status = natsMsgHeader_Set(message, "Nats-Rollup", "sub");
    return status;
}

/* The marker expires too, unless that would bring an older value back. */
static natsStatus mark_delete(const Target *target, natsMsg *message) {
    const natsStatus status = natsMsgHeader_Set(message, KV_OPERATION, KV_DELETE);
    if (status != NATS_OK || target->history != 1 || target->marker_ttl_ns < NS_PER_S)
        return status;
    return set_number(message, "Nats-TTL", (uint64_t)(target->marker_ttl_ns / NS_PER_S));
}

static natsStatus send_write(Target *target, const Item *item) {
    const Slice value = item->action == ACTION_PUT ? item->source.value : (Slice){0};
    natsMsg *message = NULL;

    buf_clear(&target->subject);
    buf_printf(&target->subject, KV_SUBJECT_PREFIX "%s.%.*s", target->bucket,
               SLICE_ARG(item->kv_key));
    natsStatus status = natsMsg_Create(&message, buf_text(&target->subject),
                                       buf_text(&target->reply), value.ptr, (int)value.len);
    if (status == NATS_OK)
        status = set_number(message, "Nats-Expected-Last-Subject-Sequence", item->revision);
    if (status == NATS_OK)
        status = item->action == ACTION_PUT ? mark_put(target, item, message)
                                            : mark_delete(target, message);
    if (status == NATS_OK)
        status = natsConnection_PublishMsg(target->admin.side.connection, message);
    natsMsg_Destroy(message);
    return status;
}

static Outcome take_ack(Target *target, Batch *batch, Item *item, natsMsg *reply) {
    Side *side = &target->admin.side;

    if (succeeded(side_read(side, "a write to the bucket", reply)))
        return OUTCOME_DONE;
    switch (side->code) {
    case CODE_WRONG_SEQUENCE:
    case CODE_WRONG_SEQUENCE_IN_FLIGHT:
        item->source.presence = KEY_CHANGING;
        return OUTCOME_DONE;
    case 0:
    case CODE_UNAVAILABLE:
    case CODE_TOO_MANY_REQUESTS:
        return OUTCOME_AGAIN;
    case CODE_TTL_DISABLED:
        side_fail(side,
                  "keys expire in Redis, but the bucket allows no TTLs for keys: "
                  "nats kv edit %s --marker-ttl 1m",
                  target->bucket);
        return OUTCOME_FAILED;
    case CODE_TOO_MANY_LEASES:
        side_fail(side, "too many keys expire later than the bucket's TTL, and each takes a lease. "
                        "Copy again with a longer --ttl");
        return OUTCOME_FAILED;
    default:
        return OUTCOME_FAILED;
    }
}

Outcome target_write(Target *target, Batch *batch) {
    static const Exchange writes = {has_action, send_write, take_ack};
    return run_exchange(target, batch, &writes);
}

/* ---- single requests ---- */

static Outcome outcome_of_call(Target *target) {
    if (target->admin.side.code == 0)
        return target_outcome_of(target, NATS_TIMEOUT);
    return target->admin.side.code == CODE_UNAVAILABLE ? OUTCOME_AGAIN : OUTCOME_FAILED;
}

Outcome target_refresh(Target *target) {
    json_auto_t *info = read_info(target);

    if (!info)
        return outcome_of_call(target);
    return adopt_config(target, json_object_get(info, "config")) ? OUTCOME_DONE : OUTCOME_FAILED;
}

Outcome target_apply_ttl(Target *target) {
    json_auto_t *info = read_info(target);
    return info && update_ttl(target, info, target->ttl_ns) ? OUTCOME_DONE
                                                            : outcome_of_call(target);
}

Outcome target_list(Target *target, Buf *after, Batch *out_batch) {
    const size_t prefix_len = strlen(KV_SUBJECT_PREFIX ".") + strlen(target->bucket);
    /* The filter leaves out the pages of large collections. */
    json_t *body = json_pack("{s:i, s:s++}", "limit", BATCH_KEYS_MAX, "filter", KV_SUBJECT_PREFIX,
                             target->bucket, ".>");

    if (after->len)
        json_object_set_new(body, "after", json_string(buf_text(after)));
    json_auto_t *page =
        side_call(&target->admin.side, body, "HW.KEYS." KV_STREAM_PREFIX "%s", target->bucket);
    if (!page)
        return outcome_of_call(target);
    const json_t *keys = json_object_get(page, "keys");
    for (size_t i = 0; i < json_array_size(keys) && out_batch->len < BATCH_KEYS_MAX; i++) {
        const json_t *key = json_array_get(keys, i);
        const Slice subject = slice_from(json_string_value(key), json_string_length(key));
        out_batch->items[out_batch->len++] =
            (Item){.kv_key = arena_copy(out_batch->arena, slice_from_at(subject, prefix_len))};
    }
    buf_clear(after);
    if (json_is_true(json_object_get(page, "more")))
        buf_append(after, slice_of_text(text_of(page, "last")));
    return OUTCOME_DONE;
}
