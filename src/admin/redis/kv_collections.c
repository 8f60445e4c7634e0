#include "admin/redis/kv_collections.h"

#include <string.h>

#include "base/arith.h"
#include "proto/base64.h"
#include "proto/bucket.h"
#include "proto/redis/resp_write.h"

enum {
    PAGE_BYTES = 256 * 1024,
    /* With the commands around them, a request has fewer than 1,000. */
    REQUEST_ELEMENTS_MAX = 990,
    REQUEST_BYTES_MAX = 4 * 1024 * 1024, /* HW.REDIS could not return a larger element. */
    COMMANDS_RESERVE_BYTES = 256,
};

/* Each request renews it. */
#define TEMPORARY_TTL_MS "600000"

/* ---- requests ---- */

static bool is_wanted(const Item *item) {
    return item->source.presence == KEY_PRESENT;
}

static Outcome skip(Item *item, Arena *arena, Slice reason) {
    Buf text = {0};

    buf_printf(&text, "the bucket does not take it as a large collection: %.*s", SLICE_ARG(reason));
    item_skip(item, arena_copy(arena, buf_slice(&text)));
    buf_done(&text);
    return OUTCOME_DONE;
}

static redisReply *parse_reply(const json_t *answer) {
    redisReader *reader = redisReaderCreate();
    void *reply = NULL;
    Buf bytes = {0};

    if (reader && base64_read(&bytes, slice_of_text(text_of(answer, "reply"))) == OK &&
        redisReaderFeed(reader, bytes.ptr, bytes.len) == REDIS_OK)
        (void)redisReaderGetReply(reader, &reply);
    redisReaderFree(reader);
    buf_done(&bytes);
    return reply;
}

/* The server does not answer what it does not permit, so that is asked only once. */
static Outcome on_silence(Target *target, natsStatus status) {
    const char *last = NULL;

    if (natsConnection_GetLastError(target->admin.side.connection, &last) != NATS_NOT_PERMITTED ||
        !strstr(last, ".HW.REDIS."))
        return target_outcome_of(target, status);
    buf_append(&target->refusal, slice_of_text(last));
    return OUTCOME_DONE;
}

/* This runs the commands as one unit. With OUTCOME_DONE, *out_reply has the array of their replies,
 * or is NULL, and the side's error then says why. */
static Outcome run_commands(Target *target, const char *verb, Slice commands,
                            redisReply **out_reply) {
    Side *side = &target->admin.side;
    natsMsg *message = NULL;

    if (target->refusal.len) {
        side_fail(side, "%s", buf_text(&target->refusal));
        return OUTCOME_DONE;
    }
    if (commands.len >
        least((size_t)natsConnection_GetMaxPayload(side->connection), REQUEST_BYTES_MAX)) {
        side_fail(side, "one of its elements is too large");
        return OUTCOME_DONE;
    }
    buf_clear(&target->subject);
    buf_printf(&target->subject, "$JS.API.HW.REDIS.%s." KV_STREAM_PREFIX "%s", verb,
               target->bucket);
    const natsStatus status =
        natsConnection_Request(&message, side->connection, buf_text(&target->subject), commands.ptr,
                               (int)commands.len, SIDE_ANSWER_MS);
    if (status != NATS_OK) {
        const Outcome outcome = on_silence(target, status);
        if (outcome == OUTCOME_DONE)
            side_fail(side, "%s", buf_text(&target->refusal));
        return outcome;
    }
    json_auto_t *answer = side_read(side, "HW.REDIS", message);
    natsMsg_Destroy(message);
    if (!answer)
        return side->code == 0 || side->code == CODE_UNAVAILABLE ||
                       side->code == CODE_TOO_MANY_REQUESTS
                   ? OUTCOME_AGAIN
                   : OUTCOME_DONE;
    redisReply *reply = parse_reply(answer);
    const redisReply *error = reply && reply->type == REDIS_REPLY_ERROR ? reply : NULL;
    for (size_t i = 0; reply && !error && i < reply->elements; i++)
        if (reply->element[i]->type == REDIS_REPLY_ERROR)
            error = reply->element[i];
    if (reply && reply->elements && !error) {
        *out_reply = reply;
        return OUTCOME_DONE;
    }
    const Slice reason = error ? reply_text(error) : LIT("its answer is not understood");
    const bool is_fatal = !error || slice_starts_with(reason, LIT("OOM"));
    side_fail(side, "%s%.*s", is_fatal ? "a large collection in the bucket: " : "",
              SLICE_ARG(reason));
    freeReplyObject(reply);
    return is_fatal ? OUTCOME_FAILED : OUTCOME_DONE;
}

/* ---- comparing ---- */

/* The key in the bucket is damaged, or has got another type meanwhile. */
static bool calls_for_new_copy(Slice error) {
    return slice_starts_with(error, LIT("WRONGTYPE")) ||
           slice_ends_with(error, LIT("DEL removes it"));
}

Outcome target_compare_elements(Target *target, Item *item, Arena *arena) {
    Walk walk = {item->type, item->key, least(PAGE_BYTES, target->value_bytes_max / 2)};
    Outcome outcome = OUTCOME_DONE;
    Buf commands = {0};
    bool may_be_equal = slice_equal(item->target.type, item->source.type);

    walk.seen.last_id = item->copied_last_id;
    while (may_be_equal && !walk.is_done) {
        OWNED_REPLY *reply = NULL;
        buf_clear(&commands);
        walk_write_length_command(&walk, &commands);
        walk_write_command(&walk, &commands);
        outcome = run_commands(target, "READ", buf_slice(&commands), &reply);
        const Slice error = buf_slice(target->admin.side.error);
        const bool is_refused = outcome == OUTCOME_DONE && !reply;
        if (is_refused && walk.more && slice_starts_with(error, LIT("TOOLARGE"))) {
            walk.more = 0;
            continue;
        }
        if (is_refused && !calls_for_new_copy(error))
            (void)skip(item, arena, error);
        may_be_equal = reply && reply->elements == 2 &&
                       (uint64_t)reply->element[0]->integer == item->summary.len &&
                       walk_take(&walk, reply->element[1]) && walk.seen.len <= item->summary.len;
    }
    item->has_same_elements = may_be_equal && summary_equal(&walk.seen, &item->summary);
    buf_done(&commands);
    return outcome;
}

/* ---- filling ---- */

void filling_init(Filling *filling, Target *target, Item *item, Arena *arena) {
    *filling = (Filling){target, item, arena};
    /* The inbox is random, and so differs between copies that run at once. */
    buf_printf(&filling->key, TEMPORARY_PREFIX "%s-%llu", strrchr(target->inbox, '.') + 1,
               (unsigned long long)++target->last_request);
}

/* This sends the commands. *out_reply is NULL if the item is skipped. */
static Outcome send_commands(Filling *filling, redisReply **out_reply) {
    Target *target = filling->target;
    const Outcome outcome = run_commands(target, "WRITE", buf_slice(&filling->commands), out_reply);

    buf_clear(&filling->commands);
    filling->element_count = 0;
    filling->has_key |= *out_reply != NULL;
    if (outcome == OUTCOME_DONE && !*out_reply)
        return skip(filling->item, filling->arena, buf_slice(target->admin.side.error));
    return outcome;
}

static void end_command(Filling *filling) {
    static const Slice names[COLLECTION_TYPES] = {[COLLECTION_LIST] = LIT("RPUSH"),
                                                  [COLLECTION_HASH] = LIT("HSET"),
                                                  [COLLECTION_SET] = LIT("SADD"),
                                                  [COLLECTION_ZSET] = LIT("ZADD"),
                                                  [COLLECTION_STREAM] = LIT("XADD")};
    const RespOut out = {&filling->commands};

    if (!filling->argument_count)
        return;
    resp_write_array(out, 2 + filling->argument_count);
    resp_write_bulk(out, names[filling->item->type]);
    resp_write_bulk(out, buf_slice(&filling->key));
    buf_append(out.buf, buf_slice(&filling->arguments));
    buf_clear(&filling->arguments);
    filling->argument_count = 0;
}

static Outcome flush(Filling *filling) {
    OWNED_REPLY *reply = NULL;

    if (!filling->element_count)
        return OUTCOME_DONE;
    end_command(filling);
    REDIS_WRITE(&filling->commands, LIT("PEXPIRE"), buf_slice(&filling->key),
                LIT(TEMPORARY_TTL_MS));
    return send_commands(filling, &reply);
}

/* This writes the arguments that add the element at items, and returns their number. */
static size_t write_element(RespOut out, CollectionType type, redisReply *const *items) {
    if (type == COLLECTION_STREAM) {
        const redisReply *fields = items[0]->element[1];
        resp_write_bulk(out, reply_text(items[0]->element[0]));
        for (size_t i = 0; i < fields->elements; i++)
            resp_write_bulk(out, reply_text(fields->element[i]));
        return 1 + fields->elements;
    }
    if (type == COLLECTION_ZSET)
        resp_write_bulk(out, reply_text(items[1]));
    resp_write_bulk(out, reply_text(items[0]));
    if (type == COLLECTION_HASH)
        resp_write_bulk(out, reply_text(items[1]));
    return walk_width(type);
}

Outcome filling_add(Filling *filling, const redisReply *page) {
    const CollectionType type = filling->item->type;
    const size_t bytes_max = least(PAGE_BYTES, filling->target->value_bytes_max);
    Outcome outcome = OUTCOME_DONE;
    Buf element = {0};

    for (size_t i = 0; i < page->elements; i += walk_width(type)) {
        buf_clear(&element);
        const size_t count = write_element((RespOut){&element}, type, page->element + i);
        if (filling->element_count == REQUEST_ELEMENTS_MAX ||
            filling->commands.len + filling->arguments.len + element.len + COMMANDS_RESERVE_BYTES >
                bytes_max)
            outcome = flush(filling);
        if (outcome != OUTCOME_DONE || !is_wanted(filling->item))
            break;
        buf_append(&filling->arguments, buf_slice(&element));
        filling->argument_count += count;
        filling->element_count++;
        if (type == COLLECTION_STREAM) {
            (void)entry_id_parse(reply_text(page->element[i]->element[0]), &filling->last_id);
            end_command(filling);
        }
    }
    buf_done(&element);
    return outcome;
}

/* The port has no XSETID, but a stream keeps the id of an entry that is deleted. */
static Outcome send_last_id(Filling *filling) {
    const EntryId last_id = filling->item->summary.last_id;
    const Slice key = buf_slice(&filling->key);
    Buf id = {0};

    if (entry_id_compare(filling->last_id, last_id) >= 0)
        return OUTCOME_DONE;
    entry_id_write(&id, last_id);
    REDIS_WRITE(&filling->commands, LIT("XADD"), key, buf_slice(&id), LIT(""), LIT(""));
    REDIS_WRITE(&filling->commands, LIT("XDEL"), key, buf_slice(&id));
    buf_done(&id);
    filling->element_count++;
    return flush(filling);
}

/* The temporary key is shorter if it has expired or was evicted on the way. */
static Outcome check_length(Filling *filling) {
    const Walk walk = {filling->item->type, buf_slice(&filling->key)};
    OWNED_REPLY *reply = NULL;

    walk_write_length_command(&walk, &filling->commands);
    const Outcome outcome = send_commands(filling, &reply);
    if (reply && (uint64_t)reply->element[0]->integer != filling->item->summary.len)
        return skip(filling->item, filling->arena, LIT("a part of it was evicted or has expired"));
    return outcome;
}

static Outcome rename_to_item(Filling *filling) {
    const Item *item = filling->item;
    OWNED_REPLY *reply = NULL;
    char digits[24];

    REDIS_WRITE(&filling->commands, LIT("RENAME"), buf_slice(&filling->key), item->key);
    if (item->source.expires_ms)
        REDIS_WRITE(&filling->commands, LIT("PEXPIREAT"), item->key,
                    slice_from(digits, u64_to_decimal((uint64_t)item->source.expires_ms, digits)));
    else
        REDIS_WRITE(&filling->commands, LIT("PERSIST"), item->key);
    const Outcome outcome = send_commands(filling, &reply);
    filling->has_key &= !reply;
    return outcome;
}

Outcome filling_commit(Filling *filling) {
    static Outcome (*const steps[])(Filling *filling) = {flush, send_last_id, check_length,
                                                         rename_to_item};
    Outcome outcome = OUTCOME_DONE;

    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++)
        if (outcome == OUTCOME_DONE && is_wanted(filling->item))
            outcome = steps[i](filling);
    return outcome;
}

void filling_done(Filling *filling) {
    Side *side = &filling->target->admin.side;
    Buf *const error = side->error;
    OWNED_REPLY *reply = NULL;
    Buf ignored = {0}; /* The key expires anyway, and an earlier failure keeps its reason. */

    if (filling->has_key) {
        buf_clear(&filling->commands);
        REDIS_WRITE(&filling->commands, LIT("DEL"), buf_slice(&filling->key));
        side->error = &ignored;
        (void)run_commands(filling->target, "WRITE", buf_slice(&filling->commands), &reply);
        side->error = error;
    }
    buf_done(&ignored);
    buf_done(&filling->key);
    buf_done(&filling->commands);
    buf_done(&filling->arguments);
}
