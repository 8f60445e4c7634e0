/* Roster: the definitions of the consumers of an unreplicated memory stream in a cluster. A restart
 * empties such a stream, and its consumers begin anew from the roster.
 *
 * The stream's group never touches the log, so the roster is a group of its own, on the stream's
 * home. A creation, update, pause or deletion is an entry of the roster first; once that is
 * durable, it becomes an entry of the stream. Deliveries and acks stay in memory. */
#pragma once

#include "stream/call/jetstream_root.h"

/* The id of a roster's group is that of its stream with this bit. */
#define ROSTER_GROUP_BIT ((uint32_t)1 << 31)

/* The group of the roster of the stream with that id. Creates the roster if there is none. */
JournalGroup *roster_group(JetStream *js, uint32_t stream_id);
bool roster_exists(const Stream *stream);
/* For a call that shows consumers. True: entries are in flight, so the roster has taken call, and
 * runs it when the stream has applied them. */
bool roster_delays(Stream *stream, ApiCall *call);
/* Frees the roster, if there is one, and refuses its entries in flight. Later checkpoints lack it.
 */
void roster_drop(JetStream *js, uint32_t stream_id);
void rosters_done(JetStream *js);

/* Before the stream's consumers start: creates those that the stream lacks. */
void roster_revive(Stream *stream);
/* The stream has become replicated, and applies an entry of a consumer. The roster follows, as a
 * start needs it until a checkpoint has the stream. */
void roster_follow(Stream *stream, const Record *record);
