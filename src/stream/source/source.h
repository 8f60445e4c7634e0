/* Sources: what takes a stream's messages from other streams: the mirror, or the sources.
 *
 * Each source has a consumer of its own at the origin, asked for and listened to over the bus, so
 * that the origin may live on another worker, in another account, or on another server. A message
 * that comes is appended as a RECORD_COPY; source_apply decides what it does. The position in the
 * origin is state: for a mirror the stream's last sequence, for a source a SourcePosition. A gap,
 * silence, or a message that could not be stored ends the consumer; the next one goes on behind the
 * position, once nothing is in flight any more.
 *
 * All on the stream's home. */
#pragma once

#include "stream/message/copy_entry.h"
#include "stream/source/source_positions.h"
#include "stream/write/stream_write.h"

typedef struct Sources Sources;
typedef struct SourceOrigin SourceOrigin;

/* Brings the sources to what the stream's config says: those that stay go on, with their position;
 * those that are gone give up their consumer at the origin. Very many take the steps of a job
 * (stream_job.h). */
void sources_configure(Stream *stream);
/* Takes the config that the stream had before, and frees it after those steps. */
void sources_release_config(Stream *stream, StreamConfig *old);
/* Takes the steps that are left at once. Call it before the stream's config is replaced. */
void sources_finish_change(Stream *stream);
/* The stream starts: after recovery, or as a new one. */
void sources_start(Stream *stream);
/* The stream is deleted: consumers at the origins are given up. */
void sources_stop(Stream *stream);
/* Another server goes on, with the same consumers where they have a name of their own. */
void sources_hand_over(Stream *stream);
/* NULL-safe; without effects. */
void sources_free(Sources *sources);

/* ,"mirror":{...} or ,"sources":[...] of stream info; nothing for other streams. */
void sources_info_write(Buf *out, Stream *stream);
/* The stream is a mirror whose origin no longer has the history that it copied. */
bool sources_has_stopped_mirror(const Stream *stream);
/* Why its mirror or one of its sources has stopped before a large Redis collection; or empty. */
Slice sources_find_refusal(const Stream *stream);
#define SOURCE_COLLECTION_REMEDY                                                                   \
    "Copy that bucket by a mirror without filter, transform or start, or leave the key out by a "  \
    "filter, or purge the key."

/* An entry of a mirror or source is applied, or was refused. */
void source_apply(Stream *stream, const Entry *applied);
void source_refused(Stream *stream, const Record *record);

/* Positions, for the stream's checkpoint. */
void sources_save(Stream *stream, Buf *out);
MUST_CHECK Status sources_load(Stream *stream, Slice bytes);

/* A stream that is restored: how far its sources were copied. header: Nats-Stream-Source of one of
 * its messages. name: "<origin> <filters> <destinations>", as that header has them. What is noted
 * last counts; it becomes state by sources_propose_noted. */
void sources_note_header(Stream *stream, Slice header);
void sources_note_position(Stream *stream, Slice name, uint64_t seq, Slice identity);
void sources_propose_noted(Stream *stream);
/* ,"hw_sources":{...} of an archive's state: the positions, which the stream's messages may no
 * longer tell. Nothing if there are none. */
void sources_write_archived(const Stream *stream, Buf *out);
/* json: that member's value, or empty. It counts more than headers. False: it is malformed. */
bool sources_note_archived(Stream *stream, Slice json);

/* The stream was transferred. Its consumers at the origins get new names, and the old ones go. */
void sources_note_former_account(Stream *stream, Slice account);
