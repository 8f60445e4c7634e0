/* One stream of the world, driven by a script: its entries wait until the test applies or refuses
 * them, each lies in a segment of its own, and tasks and timers run when the test says so. */
#pragma once

#include "journal/raft/replica.h"
#include "rig/world.h"
#include "stream/call/call.h"
#include "stream/lifecycle/stream_group_ops.h"
#include "stream/write/stream_parts.h"

typedef struct ScriptEntry {
    Record record; /* borrows from bytes */
    Shared *bytes;
    LogPosition place;
    ProposalContext context; /* data is owned */
    int64_t live;            /* bytes that the stream says are live */
    int64_t dead;            /* of these, bytes that it gives up later */
    bool is_gone;            /* with its segment */
    bool is_unreadable;      /* the disk answers with an error */
} ScriptEntry;

typedef struct ScriptSent {
    char *to, *subject, *reply, *headers, *payload;
} ScriptSent;

typedef struct Script {
    Worker *worker; /* the stream's home; NULL: no script runs */
    JetStream *js;
    Account *account;

    /* The log (world_log.c). */
    ScriptEntry *entries; /* all that were appended */
    size_t entry_count, applied_count;
    void (*before_apply)(const ScriptEntry *entry);
    bool is_again; /* the entry that is being applied comes again */
    void (*between_steps)(Stream *stream);
    Status health, read_status;
    bool is_cold; /* reads say ERR_AGAIN until they were fetched */
    LogPosition fetched;
    void (*fetch_done)(void *cookie, Status status);
    void *fetch_cookie;
    JournalRead *read;   /* waits for a majority */
    uint64_t inline_max; /* messages that are saved without an index file */

    /* What the stream tells others, and asks them. */
    ScriptSent *sent;
    size_t sent_count;
    bool is_caught_up; /* nothing is remembered of what is sent */
    Buf api;           /* answers to calls and advisories, one a line */
    Status restore_refused;
    uint64_t stored_count, unread_count, removed_count;
    bool has_consumers;           /* real ones. Else the next three speak for them */
    bool (*wants)(Slice subject); /* NULL: everything */
    bool (*needs)(uint64_t seq);
    size_t consumer_count;
} Script;
extern Script script;

/* With a new world. */
void script_begin(void);
void script_end(void);
/* These do that as a test's setup and teardown. */
int script_setup(void **state);
int script_teardown(void **state);

/* From JSON, as created through the API. */
Stream *world_stream(const char *json);
StreamConfig *world_config(const char *json);

/* Delivers to the stream; headers without the first and last line, lines end in \n; NULL = none. */
void world_publish(Stream *stream, const char *subject, const char *headers, Slice payload,
                   const char *reply);
/* Publishes and applies; the answer, "" when there was none. */
const char *world_request(Stream *stream, const char *subject, const char *headers,
                          const char *payload);
/* A call to hand to stream_propose_*; its answer goes to script.api. */
ApiCall *world_call(void);
/* The answers since the last time; borrowed until the next one. */
const char *world_api_text(void);
/* A subscriber on the stream's home. */
Sub *world_listen(Slice subject, Slice queue);

/* Runs one task, or else one offloaded job; false: there was none. */
bool world_run_ready(void);
/* The one that is due first; NULL: none is set. */
Timer *world_timer(void);
/* Runs it if it is due, and applies what it appended. */
void world_fire(Stream *stream);

/* Applies the oldest entry that waits; all of them; refuses all of them. */
void world_apply_one(Stream *stream);
void world_flush(Stream *stream);
void world_refuse(Stream *stream, Status why);
/* The newest entry goes before those that wait, as if it had been appended before them. */
void world_overtake(void);
/* Forgets all entries but the first ones. */
void world_forget(size_t kept);
