/* The puts and deletes of NATS clients in a versioned bucket, on its leader.
 *
 * A client publishes a description, and then purges the chunks that it has replaced. The leader
 * turns the first into a commit, and leaves the second to the sweep. */
#pragma once

#include "stream/message/stream_read.h"

/* JetStream.commit_description. False: message is no description. Else it answers the publisher,
 * unless the outcome is unknown. */
bool client_write_description(Stream *stream, const Message *message);
/* Takes call, a purge of all messages that match filter. */
void client_write_purge(Stream *stream, ApiCall *call, Slice filter);
/* A client's commit has kept the chunks of nuid for a version, so their purge needs no sweep. */
void client_write_note_kept(Stream *stream, Slice nuid);
