/* What the leader of a bucket keeps for Redis calls, and how it runs them.
 *
 * A call that only reads runs at once, on the applied state (database.c). All others wait for a
 * round (round.c), and so does a read that is long. A bucket has one round at a time:
 *
 * 1. PAUSING    It pauses the stream, and waits until nothing is in flight. Other entries queue.
 * 2. RUNNING    The units of the waiting calls run in order, on a fiber. Each sees the applied
 * state and the writes before it (writes.h), and is kept or dropped as a whole.
 * 3. IN_FLIGHT  It appends one entry with the writes and the receipts, and ends the pause. It
 * answers when the entry is applied. A round without writes confirms the lead instead.
 *
 * So a round's entry directly follows the state that it has read, and Raft keeps that over a change
 * of leader. Nothing conflicts, and replicas see only values. A FLUSHDB has a round of its own,
 * which is PURGING in place of the third step. */
#pragma once

#include "io/fiber.h"
#include "io/timer.h"
#include "journal/queued_pause.h"
#include "object/object_store.h"
#include "proto/redis/collection_json.h"
#include "redis/collection/sweep.h"
#include "redis/key_message.h"
#include "redis/request.h"
#include "redis/writes.h"
#include "stream/write/batch/round_entry.h"
#include "stream/write/object/object_state.h"

typedef struct KeptCollections KeptCollections;
typedef struct Round Round;
typedef struct Waiters Waiters;

enum {
    /* A read does no more work at once, and a round no more in one turn. */
    WORK_US_MAX = 2000,
    /* A call's further units wait until its connection has taken so many bytes of replies. */
    CALL_REPLY_BYTES_MAX = 256 * 1024,
    /* A buffer that has grown beyond this is freed after its use. */
    KEPT_BUFFER_BYTES_MAX = 64 * 1024,
};

typedef enum UnitState {
    UNIT_GOOD,
    UNIT_FAILED,    /* Its reply is Unit.error. */
    UNIT_WAITS,     /* It is a read, and has begun to wait for the disk. */
    UNIT_POSTPONED, /* It needs a round, or the next one. */
    UNIT_UNSERVED,  /* The stream takes no writes now, and the sender should try again. */
    UNIT_EVICTED, /* It has missed a page of the key in Unit.error, and runs again without that. */
    UNIT_LACKS_TEXT,   /* It names a script that is unknown here, and that the sender may know. */
    UNIT_BLOCKED,      /* It is a blocking command, and waits for what Unit.awaited says. */
    UNIT_HELD,         /* a blocking command that runs after earlier waiters (waiters.c) */
    UNIT_LACKS_MEMORY, /* it runs again when other units have given theirs back */
} UnitState;

/* It runs one unit after the other. */
struct Unit {
    Database *database; /* It is NULL if the bucket is missing. */
    Round *round;       /* It is NULL in a read. */
    Worker *home;
    Account *account;
    Wait *wait;
    Arena *arena;
    size_t work_us; /* since the read or the turn began */
    uint64_t total_work_us;
    size_t claimed_bytes;  /* of SHARE_REDIS_UNITS, until the round or the read ends */
    KeptCollections *kept; /* It is NULL unless a collection was used just now. */

    /* These belong to the call. */
    ApiCall *call;
    size_t unseen_bytes; /* at the end of its units, which prefetch_next_units has not reached */
    Request request;     /* Its units are those that have not run yet. */
    RespOut out;
    size_t replies_at; /* in out */
    Buf watched, published, awaited;
    CallAnswer done, written; /* Their slices have only lengths. written ends at the last write. */

    /* These belong to the unit. */
    UnitState state;
    Buf error;
    int64_t now_ns;
    size_t reply_at;
    size_t granted_bytes; /* of replies and writes, up to which unit_check_size has nothing to do */
    Buf subject;          /* It begins with the prefix, and has the key that was used last. */
    size_t prefix_len;
    Buf headers;
    /* What reserve.c judges the unit by. */
    int64_t list_growth;               /* in elements, of all lists */
    uint64_t puts_before, expiry_puts; /* of Writes.puts: at its start; by EXPIRE and its kin */
    bool has_taken_element, has_taken_member; /* from a list; from a sorted set */
    bool has_renamed;
    uint64_t evicted_tree;
    StoredMsg read; /* The last value borrows from it. */

    /* These belong to the command. */
    struct Collection *collections;
    Map collections_by_key;
    size_t held_bytes;
};

typedef enum RoundPhase {
    ROUND_NONE,
    ROUND_PAUSING,
    ROUND_RUNNING,
    ROUND_IN_FLIGHT,
    ROUND_PURGING
} RoundPhase;

/* The journal has refused the entry of the round before, which runs again with fewer writes. */
typedef enum RoundAdmission { ADMITS_ALL, ADMITS_FREEING, ADMITS_NONE } RoundAdmission;

typedef struct RoundCall {
    ApiCall *call;
    size_t answer_at, answer_len; /* in Round.answers */
    bool has_written;
} RoundCall;

struct Round {
    RoundPhase phase;
    List waiting; /* ApiCall. Their connections and POOL_CALLS limit them. */
    Task task;
    Timer timer;
    QueuedPause pause;
    int64_t time_ns; /* of its entry */
    Fiber *fiber;
    Wait wait;
    bool is_asked, is_on_fiber, is_stopped;
    bool is_interrupted; /* It is stopped only because its worker quits, and runs again. */
    Unit unit;
    VEC(RoundCall) calls;
    Buf answers, receipts;
    Buf expired; /* expired_keys.c: the packed subjects of keys */
    Writes writes;
    bool may_grow, is_flush;
    bool has_drawn; /* on the reserve */
    RoundAdmission admission;
    ApiError refusal; /* Its text is static. */
    RoundProposal proposal;
    ObjectStep purge;
};

/* reserve.c */
typedef struct Reserve {
    uint64_t drawn_bytes;
    uint64_t bucket_bytes; /* when drawn_bytes was last brought up to date */
    bool has_workers;
} Reserve;

struct Database {
    ObjectState state;
    Unit reader;
    Buf read_answer;
    Round round;
    Map64 refreshes; /* refresh.c: sequence -> anything */
    Sweep sweep;
    Reserve reserve;
    Waiters *waiters;                          /* NULL until a command has blocked */
    int64_t first_arrival_ns, last_arrival_ns; /* that this leader has given to waiters, or 0 */
};

static inline void buf_reset(Buf *buf) {
    buf_clear(buf);
    if (buf->cap > KEPT_BUFFER_BYTES_MAX)
        buf_done(buf);
}

/* ---- database.c ---- */

extern const ObjectVerb REDIS_READ_VERB, REDIS_WRITE_VERB, REDIS_WAIT_VERB, REDIS_LEAVE_VERB;

Database *database_of(Stream *stream);
/* The bucket's config allows Redis calls. */
bool database_is_possible(const Stream *stream);
/* The arrival of a waiter: about now_ns, and later than all before it. */
int64_t database_next_arrival(Database *database, int64_t now_ns);

/* ---- unit.c: the keys ---- */

void unit_init(Unit *unit, Database *database, Slice bucket);
void unit_done(Unit *unit);
/* The unit has made its wait known to somebody. In a round this returns when that has ended, and
 * false means that the round is stopped. A read ends, and returns false. */
bool unit_await(Unit *unit);

typedef struct Key {
    KeyMessage message;
    uint64_t seq; /* It is 0 without a message, and for a write of the round. */
    bool exists;
    bool has_expired; /* Its value is still stored. */
} Key;

static inline uint64_t key_revision(const Key *key) {
    return key->message.revision ? key->message.revision : key->seq;
}

/* The result is in Unit.subject. */
Slice unit_subject_of(Unit *unit, Slice key);
Key unit_read(Unit *unit, Slice subject);
/* This also reads the message of a marker, which may have a revision. */
Key unit_read_with_marker(Unit *unit, Slice subject);
void unit_write(Unit *unit, Slice subject, const KeyMessage *message);

/* False means that the unit has failed, or needs a round for that. */
bool unit_may_write(Unit *unit);
/* The bucket removes its oldest messages when it is full. */
bool unit_evicts(const Unit *unit);

/* These are for the subjects of trees. The bytes are borrowed as those of a value. */
bool unit_read_private(Unit *unit, Slice subject, Slice *out_bytes);
/* It reads a private message that the caller can do without. The result is empty if there is none,
 * or if its only copy is damaged. */
Slice unit_read_hint(Unit *unit, Slice subject);
void unit_write_private(Unit *unit, Slice subject, Slice bytes);
void unit_remove_private(Unit *unit, Slice subject);
/* The key's tree lacks a page, which is an eviction or damage. */
void unit_miss_page(Unit *unit, Slice key, uint64_t tree);

/* ---- collection/collection_key.c ---- */

/* This writes and frees the collections that the command has opened. */
void collections_close(Unit *unit);

/* ---- collection/kept.c ---- */

/* This frees the collections that earlier commands have left parsed. */
void collections_forget(Unit *unit);

/* ---- unit_run.c: the units of a call ---- */

/* The replies will be appended to out. call is NULL if the bucket is missing. */
void unit_begin_call(Unit *unit, ApiCall *call, const Request *request, Buf *out);
/* This runs the next unit, which may have to run once more. False means that the call ends before
 * it, for the reason in Unit.state, or has none left. */
bool unit_run_next(Unit *unit, int64_t now_ns);
/* These enclose each unit. The second keeps or drops its writes, and tells whether it has kept any.
 */
void unit_begin(Unit *unit, int64_t now_ns);
bool unit_end(Unit *unit);
/* The call has run a unit, or its next one blocks or lacks a script's text. */
static inline bool unit_has_answer(const Unit *unit) {
    return unit->done.units || unit->state == UNIT_BLOCKED || unit->state == UNIT_LACKS_TEXT;
}
/* This completes the answer in out. */
void unit_end_call(Unit *unit);
/* This runs a command of the current unit, which may be any that a client has sent. */
void unit_run_command(Unit *unit, RedisArgs args);
/* The result is the length of the first unit if that is a FLUSHDB, or else 0. */
size_t request_flush_bytes(const Request *request, Arena *arena);

/* ---- unit_limits.c ---- */

/* Claims the memory for the replies and writes so far. Fails the unit if its own are too large, or
 * if the memory is short. */
void unit_check_size(Unit *unit);
/* The answers of the round or the read have left. */
void unit_give_memory(Unit *unit);
/* A unit that has lacked memory may try again. */
bool unit_may_find_memory(const Stream *stream);

/* ---- reserve.c ---- */

/* The command has made so many puts, and at least one. */
void unit_note_writes(Unit *unit, const RedisCommand *command, uint64_t puts);
/* Fails the unit if there is no room for its writes. */
void unit_check_room(Unit *unit);
/* The round's entry is applied. */
void reserve_on_applied(Round *round);

/* ---- watch.c ---- */

bool watched_keys_have_changed(Unit *unit, Slice watched);

/* ---- publish.c ---- */

/* This runs a PUBLISH whose permission the connection has checked. */
void unit_publish(Unit *unit, RedisArgs args);

/* ---- blocking.c ---- */

/* The unit is this one command. True: it blocks, and must not take anything before an earlier
 * waiter. The unit is then UNIT_HELD, or else finds nothing. */
bool unit_comes_behind_waiters(Unit *unit, RedisArgs args);
/* The unit is one command, and has run. */
void unit_block_if_null(Unit *unit);
/* It is 0-0 if the stream has no entries. */
EntryId last_entry_id(struct Collection *stream);

/* ---- waiters.c ---- */

void waiters_run_wait(ApiCall *call, Stream *stream, const ObjectMessage *message);
void waiters_run_leave(ApiCall *call, Stream *stream, const ObjectMessage *message);
/* The call of a woken waiter has reached the leader. */
void waiters_on_call(Waiters *all, uint64_t id);
/* These five are for a unit of a call, in a round, if the database has Waiters. */
bool waiters_are_before(Unit *unit, Slice name, CollectionType type);
/* The command waits for keys, and would take from name, which has len elements and earlier waiters.
 * False: none will be left for it. True: the call ends before the unit, or is taken if the unit is
 * its first. */
bool waiters_hold(Unit *unit, RedisArgs keys, CollectionType type, Slice name, uint64_t len);
bool waiter_has_left(const Unit *unit);
/* 0 if the unit's command has no place yet. */
int64_t waiter_arrival_ns(const Unit *unit);
/* The call has its answer. */
void waiters_on_answer(const Unit *unit);
/* The round's units have run. */
void waiters_look(Waiters *all);
/* The writes that the last look has seen are dropped. */
void waiters_look_again(Waiters *all);
void waiters_abandon(Waiters *all);

/* ---- prefetch.c ---- */

/* The unit has missed the cache. This begins to fetch the keys that its call and the waiting calls
 * name, so that those reads overlap. */
void prefetch_keys(Unit *unit);
/* Between two units, this brings the first keys of the call's next ones into the processor's
 * caches, unless it has done so. A call of one unit gains nothing, and is left alone. */
void prefetch_next_units(Unit *unit);

/* ---- round.c ---- */

void round_init(Database *database);
void round_stop(Round *round);
void round_done(Round *round);
/* This takes call. */
void round_add(Round *round, ApiCall *call);
/* Takes call, which runs before all that wait, and in the current round if that is still open. */
void round_add_first(Round *round, ApiCall *call);
/* Takes call, whose first unit is UNIT_LACKS_MEMORY. Later calls overtake it. */
void round_add_when_memory_is_back(Round *round, ApiCall *call);
/* A round begins in this turn, or after the current one. */
void round_ask(Round *round);
/* This is for the leader's own work, which can wait a moment for the round of a call. */
void round_ask_later(Round *round);

/* ---- round_run.c ---- */

/* It is the function of the round's fiber. */
void round_run(void *cookie);
/* The FLUSHDB of the round gets an error in place of its OK. */
void round_refuse_flush(Round *round, ObjectResult result);
/* This begins a unit of no call. unit_end ends it. */
void round_begin_own_unit(Round *round);

/* ---- expired_keys.c ---- */

/* The unit has found that key expired. A read then needs a round. */
void expired_keys_note(Unit *unit, Slice subject);
/* The round's units have run. */
void expired_keys_delete(Round *round);

/* ---- refresh.c: keys that are read stay ---- */

void refresh_note_read(Database *database, const Key *key);
/* The round's units have run. */
void refresh_write(Round *round);
