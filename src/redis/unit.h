/* Unit: one command or one MULTI while it runs at the leader of its database. Commands are straight
 * code on the functions below. They see the applied state of the bucket, with the writes of their
 * own round on top. Nothing else changes the bucket until the unit ends.
 *
 * Any of these functions may wait for the disk or for the next turn. So a command keeps nothing
 * from the worker's turn arena across them, and calls none of them inside index_try.
 *
 * A unit can fail: a key is damaged, a limit is passed, the lead is lost. From then on every key
 * looks absent and writes do nothing. The command just ends, and its writes and its reply are
 * dropped. A loop whose length the client chooses looks at unit_has_failed. A unit that was dropped
 * may run again, so a command has no other effects that matter. */
#pragma once

#include "base/arena.h"
#include "proto/redis/redis_command.h"
#include "stream/message/stream_read.h"

typedef struct Unit Unit;

typedef struct Value {
    Slice type; /* It is the header HW-Type, as "hash". A string has none. */
    Slice bytes;
    uint64_t tree;      /* It is the id of a large collection (collection/pages.h), or 0. */
    int64_t expires_ms; /* It is in Unix time. 0 means never. */
    /* The bucket's own TTL ends the key then, whatever expires_ms says; 0 means never. TTL and its
     * kin report the earlier of both. unit_set ignores it, as each write begins that time anew. */
    int64_t ages_out_ms;
    /* No other value of any key has it during the round. In a read it is the sequence. unit_set
     * ignores it. */
    uint64_t version;
} Value;

/* The command writes exactly one reply there. */
RespOut unit_out(const Unit *unit);
/* The time is in Unix milliseconds, and stands still during a unit. */
int64_t unit_now_ms(const Unit *unit);
/* What is allocated there lasts at least until the command ends. */
Arena *unit_arena(const Unit *unit);
/* unit_set fails the unit for a larger value. A command that builds one checks its size first. */
size_t unit_value_bytes_max(const Unit *unit);

/* False means that the key is absent, deleted or expired. The bytes of *out_value are borrowed
 * until the next call of a function below; unit_set may be given them. */
bool unit_get(Unit *unit, Slice key, Value *out_value);
/* This copies the value. One whose expires_ms is not after unit_now_ms deletes the key. */
void unit_set(Unit *unit, Slice key, const Value *value);
/* False means that the key was absent. */
bool unit_delete(Unit *unit, Slice key);
/* A FLUSHDB has deleted so many keys, which the log will say if the unit is kept. */
void unit_note_flush(Unit *unit, uint64_t keys);

/* The error, which begins with its code, becomes the reply of the whole unit. */
void unit_fail(Unit *unit, const char *format, ...) __attribute__((format(printf, 2, 3)));
bool unit_has_failed(const Unit *unit);
/* The command has done work of about so many microseconds, and lets the worker go on if the turn's
 * budget is spent. The three functions for keys count their own work. This also fails the unit if
 * its reply has become too large. */
void unit_count_work(Unit *unit, size_t microseconds);
/* The command is about to hold so many bytes in all, besides its reply and its writes. This fails
 * the unit if they are too many, or if the server lacks them. */
void unit_check_memory(Unit *unit, size_t bytes);

/* ---- for commands that walk all keys ---- */

/* NULL means that the bucket does not exist. The stream lacks the writes of the round. */
Stream *unit_stream(const Unit *unit);
/* The subject of each key begins with it: "$KV.<bucket>.". */
Slice unit_subject_prefix(const Unit *unit);
/* This runs lookups by the rules of index_try.h until they miss no block. It may wait in between,
 * which outdates cursors and borrowed subjects. False means that the unit has failed. */
bool unit_look_up(Unit *unit, void (*lookups)(void *cookie), void *cookie);
/* This tells whether the key of a subject exists for the unit, as unit_get would. It reads the
 * message only if the index cannot tell, and does not count as a use of the key. seq is 0, or the
 * last sequence of the subject as this unit has found it in the index, which saves a look-up. */
bool unit_has_subject(Unit *unit, Slice subject, uint64_t seq);
/* This never reads a message, so it is also true for a key that has expired within about the last
 * second. DBSIZE counts such keys in Redis too. */
bool unit_counts_subject(Unit *unit, Slice subject, uint64_t seq);

/* It is what the index alone knows of a key. */
typedef enum Presence : uint8_t {
    PRESENCE_UNKNOWN,
    PRESENCE_DELETED,
    PRESENCE_EXPIRING, /* It counts, but only its message tells whether it still exists. */
    PRESENCE_CERTAIN,
} Presence;

/* This is a look-up by the rules of index_try.h, for the last sequence of a subject. It ignores the
 * writes of the round. */
Presence unit_presence_of(const Unit *unit, uint64_t seq);
/* This waits until the stream has its SubjectOrder. False means that the unit has failed. */
bool unit_wait_for_order(Unit *unit);
/* The round has written so many subjects so far, deleted ones included. The stream may lack them.
 * Each is borrowed until the unit ends. */
size_t unit_written_count(const Unit *unit);
Slice unit_written_subject(const Unit *unit, size_t number);

/* ---- the commands ---- */

/* redis_command_check has passed args. A FLUSHDB that is a unit of its own and has valid arguments
 * does not come here, as the round purges the stream for it. */
#define DATABASE(name, ...) void command_##name(Unit *unit, RedisArgs args);
#include "proto/redis/redis_commands.def"
