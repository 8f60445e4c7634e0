/* The world of JetStream's unit tests: workers, bus, API, journal and store as they are, stepped by
 * the test in one thread, on a simulated disk and a clock that the test moves.
 *
 * A test is a client of it (below), or drives one stream entry by entry (world_stream.h), with its
 * consumers if it likes (world_consumer.h). */
#pragma once

#include "jetstream/start/jetstream.h"

enum { WORLD_WORKERS = 2, WORLD_ACCOUNTS = 3 }; /* $G, $SYS, and "other", which has JetStream too */

typedef struct WorldReply {
    char *subject, *reply, *headers, *payload;
    bool had_owner; /* so a receiver needs no copy */
} WorldReply;

typedef struct World {
    Worker **all;
    JournalStore *store;
    Offload *offload;
    bool holds_jobs; /* offloaded work, such as reading the disk, waits */
    JetStreamOptions options;
    JetStreamAccountLimits limits[WORLD_ACCOUNTS];
    bool enabled[WORLD_ACCOUNTS];
    Arena *arena; /* of texts given out */

    int64_t wall_ns;       /* moves both clocks */
    uint64_t mono_ns;      /* by how much the monotonic one is ahead */
    uint64_t mono_step_ns; /* each reading of it takes so long */

    Port port;       /* the client, on worker 0 */
    WorldReply *got; /* what came to "_INBOX.>" and whatever else it has subscribed */
    size_t got_count, got_seen;
    const char *denied; /* patterns, blanks between: where it may not publish; or NULL */
    char refused[128];  /* the last subject that it was refused */
} World;
extern World world;

/* An empty disk; options may be changed before world_open. */
void world_new(void);
void world_open(void);
/* This leaves out the first steps. */
void world_open_still(void);
/* Stops and frees all but the disk. */
void world_close(void);
/* world_close, and away with the disk. */
void world_done(void);
/* A test's setup and teardown: an empty store with the usual options. */
int world_setup(void **state);
int world_teardown(void **state);

/* In a step each worker has a turn, the log commits, offloaded jobs run, a millisecond passes. */
void world_step(unsigned steps);

/* The stream of that name in account $G, on whichever worker it lives; or NULL. */
Stream *world_find_stream(const char *name);

/* ---- the client ---- */

/* Publishes in account $G and steps until a message came: its payload with times replaced by T, or,
 * with headers, "<headers>|<payload>" with line ends as '|'. "silence": none came in a quarter of a
 * simulated second. Borrowed until world_done. */
const char *world_ask(const char *subject, const char *body);
const char *world_ask_with(const char *subject, const char *headers, const char *body);
/* This asks from another account, by index. */
const char *world_ask_as(size_t account, const char *subject, const char *body);
/* world_ask, which must bring JSON without an error. */
void world_succeed(const char *subject, const char *body);
/* The next message that came for a subscription, as "<subject> <text>". */
const char *world_next(void);
Sub *world_subscribe(const char *subject);
/* Publishes without waiting. */
void world_tell(const char *subject, const char *reply, const char *body);
/* Text: before, then count JSON strings, each a number between left and right, then after. Borrowed
 * until world_done. */
const char *world_long_body(unsigned count, const char *before, const char *left, const char *right,
                            const char *after);

/* For world.c. */
void world_client_connect(void);
void world_client_forget(void);
