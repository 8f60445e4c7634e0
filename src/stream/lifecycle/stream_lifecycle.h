/* Stream: made, changed and described. How it is read: message/stream_read.h. */
#pragma once

#include "stream/lifecycle/serve_obstacles.h"
#include "stream/write/stream_propose.h"
#include "stream/write/stream_state_info.h"

/* Takes config. In set-up too. Does not subscribe yet. */
Stream *stream_new(JetStream *js, Account *account, uint32_t group, StreamConfig *config,
                   int64_t created_ns);
/* Other servers have replicas of it. Before it starts, and before anything of it is loaded or
 * applied. */
void stream_replicate(Stream *stream);
/* Subscribes its subjects, starts timers and consumers: after recovery, or at once for a new
 * stream. */
void stream_start(Stream *stream);
/* A replicated stream has lost the lead, and only applies entries until the next stream_start. It
 * tells waiting pulls and watchers; requests that wait for an entry get no answer. GroupOps.refused
 * returns the entries in flight, before this or later. */
void stream_stop(Stream *stream);
/* A set of ServeObstacle, by the facts of this moment. In any state. */
unsigned stream_obstacles(const Stream *stream);
/* Whoever changes one of the ServeFacts calls this: a started stream then serves if it has no
 * obstacle, and else does not. Harmless when that is so already, and before stream_start. */
void stream_update_serving(Stream *stream);
/* This updates all streams of a worker. */
void streams_update_serving(JetStream *js);
/* The account's limits, or its usage table, have changed. */
void stream_on_account(Stream *stream);
/* A stream that is parked in the system account goes to its own. It may not while it is hidden, or
 * leads with entries in flight. */
bool stream_may_unpark(const Stream *stream);
void stream_unpark(Stream *stream, Account *account);
/* For a transfer, in any state. */
void stream_change_account(Stream *stream, Account *account);
/* Another server shall lead the stream if its account has no JetStream here or is cut off from its
 * hub, or if this server lacks room for its kind of storage. */
void stream_note_reluctance(Stream *stream);
/* A new stream that nobody shall see yet, and the end of that (before stream_start). */
void stream_hide(Stream *stream);
void stream_reveal(Stream *stream);
/* Unsubscribes, answers the waiting requests, drops its bytes, frees. Consumers' requests get 409
 * Consumer Deleted. */
void stream_delete(Stream *stream);
/* This takes the place of stream_delete when the stream lives on elsewhere: nobody is told that it
 * is gone. */
void stream_delete_replica(Stream *stream);
/* It serves nobody any more, and its group may be given to another Stream. Its messages and
 * consumers stay readable until stream_delete_replica (journal/retire.h). */
void stream_retire(Stream *stream);
/* Frees without effects (shutdown). */
void stream_free(Stream *stream);

/* Takes config (already checked). call may be NULL (recovery found the catalog ahead). */
void stream_propose_config(Stream *stream, StreamConfig *config, ApiCall *call);

/* Whole info: config, created, state, cluster, ts ... without the braces' opening (the caller has
 * begun the object). */
typedef struct StreamInfoOptions {
    bool has_cluster; /* also on a single server, {"leader": its name}: STREAM.INFO only */
    Slice alternates; /* a JSON list, or empty */
    bool has_domain;
    bool is_list; /* metadata as stored, without the server's version and level: STREAM.LIST */
    bool chunks;
    StateInfoOptions state;
} StreamInfoOptions;
/* The object "cluster". */
void stream_cluster_write(Buf *out, const Stream *stream);
/* The member "cluster" of one of its consumers, which is shown on so many replicas at most. */
void stream_cluster_write_for_consumer(Buf *out, const Stream *stream, size_t replicas);
/* "S-R3F-" and eight characters that stay with the group; the same as a JSON member. */
void stream_group_name(Buf *out, const Stream *stream);
void stream_add_group_name(Buf *out, const char *member, const Stream *stream);
void stream_info_write(Buf *out, Stream *stream, const StreamInfoOptions *options);

/* The stream was restored or rescued, and this replica has yet to hear how it went on. */
bool stream_has_missed_rollback(const Stream *stream);
