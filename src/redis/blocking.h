/* Blocking commands. Outside a MULTI or script, one that finds nothing is not answered. The leader
 * ends the call before it, and says what it waits for. The connection sends that in a wait, which
 * is a read that the leader answers when a key has something. The connection then sends its call
 * again. So a wait takes nothing, and may be repeated or lost.
 *
 *   CallAnswer.awaited:  the unit in its new form (len, bytes; empty if it stays) | keys
 *   keys:                type | count | of each: key (len, bytes) | id of its last entry (ms, seq)
 *                        | arrival at the leader, from SECOND_REDIS_LEVEL on
 *   wait:                waiter | server | arrival | hold_ms | keys
 *   its answer:          one byte if the waiter is woken, or nothing if it should wait anew
 *   leave:               waiter */
#pragma once

#include "object/object_call.h"
#include "proto/redis/collection_json.h"
#include "proto/redis/redis_command.h"

/* A command with more keys gets an error if it would have to wait. */
enum { BLOCKING_KEYS_MAX = 10000 };

typedef struct Blocking {
    CollectionType type;
    size_t first_key, key_count; /* in the arguments */
    uint64_t timeout_ms;         /* 0 means for ever. */
} Blocking;

/* False means that the command does not block, or that its timeout is invalid. */
bool blocking_parse(RedisArgs args, Blocking *out_blocking);

typedef struct WaitRequest {
    uint64_t waiter;    /* It is random and not 0, and stays for all waits of one command. */
    uint64_t server;    /* It is the same for all waiters of one process. */
    int64_t arrival_ns; /* the order in which waiters are served */
    uint64_t hold_ms;   /* The leader answers after so long at the latest. */
    Slice keys;
} WaitRequest;

/* The answer is OBJECT_FULL if the leader has too many waiters. */
void blocking_send_wait(ObjectCall *call, const ObjectAccess *access, const WaitRequest *request);
/* The waiter will not send its call again, so the leader wakes the next one in its place. */
void blocking_send_leave(const ObjectAccess *access, uint64_t waiter);
bool wait_request_parse(Slice body, WaitRequest *out_request);
/* Reads the next key, and the id of its last entry. */
bool blocking_read_key(Slice *keys, Slice *out_name, uint64_t *out_ms, uint64_t *out_seq);
/* The arrival that a leader has put behind the keys, or otherwise. */
int64_t blocking_arrival_ns(Slice keys, int64_t otherwise);

/* All blocked connections and waiters of a server have half of POOL_CALLS. False means that this
 * has not taken the bytes. For any thread. */
bool blocking_take_memory(size_t bytes);
void blocking_give_memory(size_t bytes);
/* So much memory stands behind a call besides its body. */
enum { BLOCKING_CALL_BYTES = 2048 };
