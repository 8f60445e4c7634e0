/* What clients and operators see of an offline stream (journal/offline.h), and how they end it. */
#pragma once

#include "jetstream/call/call.h"

/* The cause and the next step. Static. */
const char *stream_offline_text(OfflineCause cause);
/* Lies in the turn's arena. */
ApiError stream_offline_error(const Stream *stream);
void stream_offline_log(const Stream *stream);

/* STREAM.ACCEPT_LOSS. Answers when a checkpoint has what is left, and the stream serves again. */
void api_on_stream_accept_loss(ApiCall *call);
/* The stream is freed. */
void stream_acceptance_free(Stream *stream);

/* Stream.on_index_lost: takes this replica offline, and ends all work that would use its index. Its
 * durable entries wait without an answer, as a snapshot or the next start has them. */
void stream_stop_unreadable(Stream *stream);
