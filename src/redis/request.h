/* The bodies of a Redis call and of its answer. Servers send them to each other, and receipts store
 * answers. Numbers are packed (stream/index/packed.h) unless they have a width.
 *
 *   request:    units | client | texts | the bucket of its channels | u8 length of that | u64
 * waiter | u32 the largest value | u32 length of texts | u8 flags (request.c)
 *
 *   client:     with its flag, from SECOND_REDIS_LEVEL on: JSON | u8 its length
 *
 *   unit:       arguments, or of a MULTI: 0 | watched (len, bytes) | count | queue (len, bytes)
 *
 *   queue:      of each: arguments, or 0 | reply (len, bytes)
 *
 *   arguments:  count | of each: len, bytes
 *
 *   answer:     replies | watched | published | awaited | u32 length of each of those three
 *               | u32 units | u32 their bytes in the request
 *
 *   published:  of each message: channel (len, bytes) | payload (len, bytes)
 *
 * An answer without units, in which nothing is awaited, asks for the texts of scripts. */
#pragma once

#include "base/arena.h"
#include "proto/redis/redis_command.h"

typedef struct Request {
    Slice units, channel_bucket;
    Slice texts;  /* With has_texts, these are the scripts that the sender knows (script_call.h). */
    Slice client; /* as ApiCall.client, for the log line of a FLUSHDB; may be empty */
    uint64_t waiter; /* The first unit has blocked under that id, unless it is 0. */
    uint32_t value_bytes_max;
    bool is_resp3, may_write, may_flush, may_publish, has_texts;
} Request;

/* It is a unit, or a part of a MULTI's queue. */
typedef struct RequestItem {
    RedisArgs args; /* Without any, the other fields count. */
    Slice reply;
    Slice watched, queue;
    uint64_t count;
} RequestItem;

void request_write_args(Buf *out, RedisArgs args);
void request_write_reply(Buf *out, Slice reply);
void request_write_multi(Buf *out, Slice watched, uint64_t count, Slice queue);
/* out has the units already. */
void request_write_end(Buf *out, const Request *request);

/* The readers borrow from the bytes, and put lists of arguments into arena. False means that the
 * bytes are at their end, or are not understood. */
bool request_parse(Slice body, Request *out_request);
bool request_read_unit(Slice *from, Arena *arena, RequestItem *out_item);
bool request_read_queued(Slice *from, Arena *arena, RequestItem *out_item);

typedef struct CallAnswer {
    Slice replies, watched, published;
    Slice awaited; /* Unless it is empty, the next unit blocks (blocking.h). */
    uint32_t units, request_bytes;
} CallAnswer;

/* out has the replies already. */
void call_answer_write_end(Buf *out, const CallAnswer *answer);
bool call_answer_parse(Slice body, CallAnswer *out_answer);
