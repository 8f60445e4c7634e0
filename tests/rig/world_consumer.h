/* The consumers of a scripted stream (world_stream.h). What they send is read as a trace, one line
 * for each message. */
#pragma once

#include "rig/world_stream.h"
#include "stream/consumer/consumer.h"

typedef struct Rig {
    Stream *stream;
    ConsumerSet *set;
    VEC(Sub *) subs;
    Port slow; /* subscribes what rig_congest names */
    bool is_congested;
    size_t traced; /* of script.sent */
    Buf trace;
    bool holds_commits; /* rig_run leaves the consumers' entries alone */
    bool hides_advisories;
} Rig;

/* The one in use. */
extern Rig *rig;

/* Stream "S" with subjects "s.>"; its consumers are started. */
Rig *rig_new(Storage storage, Retention retention);
/* Before anything is stored: the stream behaves as the leader of several replicas. */
void rig_replicate(Rig *rig);
void rig_free(Rig *rig);
/* Recovery: the empty set of a second stream that has applied so many entries. Not started. */
ConsumerSet *rig_other_set(Rig *rig, size_t entries);
void rig_other_free(ConsumerSet *set);

void rig_sub(Rig *rig, const char *subject);
void rig_unsub(Rig *rig, const char *subject);
void rig_congest(Rig *rig, const char *subject, bool is_congested);

/* Stores a message and runs. Returns its sequence. */
uint64_t rig_store(Rig *rig, const char *subject, const char *payload);
uint64_t rig_store_with(Rig *rig, const char *subject, const char *headers, const char *payload);
void rig_delete(Rig *rig, uint64_t seq);
void rig_purge_below(Rig *rig, uint64_t seq);
void rig_purge_all(Rig *rig);

/* Tasks, coalesced work and commits until nothing is left. */
void rig_run(Rig *rig);
void rig_commit_one(Rig *rig);
/* Recovery: the entries from that one on are applied to the stream of such a set. */
void rig_replay(Rig *rig, ConsumerSet *set, size_t from);
/* The oldest proposals do not become durable. */
void rig_refuse(Rig *rig, Status why);
/* Time passes; timers fire in order. */
void rig_advance_ms(Rig *rig, int64_t ms);

/* Calls: config is the JSON of the config; the reply's text, or "<err_code> <text>". */
const char *rig_create(Rig *rig, const char *name, const char *config);
const char *rig_create_with(Rig *rig, const char *name, const char *config, ConsumerAction action);
const char *rig_delete_consumer(Rig *rig, const char *name);
const char *rig_reset(Rig *rig, const char *name, uint64_t seq);
const char *rig_pause(Rig *rig, const char *name, int64_t until_ns);
const char *rig_unpin(Rig *rig, const char *name, const char *group);
/* To the last call that was answered. */
const char *rig_reply(void);

Consumer *rig_consumer(Rig *rig, const char *name);
void rig_pull(Rig *rig, const char *name, const char *inbox, const char *body);
/* reply may be "". False: 503. */
bool rig_ack(Rig *rig, const char *name, const char *tokens, const char *body, const char *reply);
/* This works like rig_ack, but its turn has not ended yet. */
bool rig_collect_ack(Rig *rig, const char *name, const char *tokens, const char *body,
                     const char *reply);
void rig_flow_reply(Rig *rig, const char *name, const char *headers);
/* "delivered 1/2 floor 0/0 ack 1 redelivered 0 waiting 0 pending 3" */
const char *rig_info(Rig *rig, const char *name);
const char *rig_info_json(Rig *rig, const char *name);
/* What was sent since the last call; borrowed until the next. */
const char *rig_trace(Rig *rig);

/* Entries that wait. */
size_t rig_proposals(void);
bool rig_is_live(uint64_t seq);
ScriptEntry *rig_entry_of(uint64_t seq);
