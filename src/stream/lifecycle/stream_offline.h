/* What clients and operators see of an offline stream (journal/offline.h), and how they end it. */
#pragma once

#include "stream/call/call.h"

/* A checkpoint that fails is not repeated by itself. */
enum { ACCEPTANCE_POLL_NS = 20 * 1000 * 1000, ACCEPTANCE_POLLS_PER_CHECKPOINT = 100 };

/* The cause and the next step. Static. */
const char *stream_offline_text(const Stream *stream);
/* This is the text for a server that has lost a part of its catalog, and NULL for any other. */
const char *catalog_loss_text(const JetStream *js);
/* Lies in the turn's arena. */
ApiError stream_offline_error(const Stream *stream);
void stream_offline_log(const Stream *stream);
/* For a new stream. True: replay has skipped its entries, so it is offline now. */
bool stream_offline_if_skipped(Stream *stream);

/* STREAM.ACCEPT_LOSS. Answers when a checkpoint has what is left, and the stream serves again. */
void api_on_stream_accept_loss(ApiCall *call);
/* This accepts the loss of all offline streams of this worker. Those that have their checkpoint
 * serve again. */
void streams_begin_acceptance(JetStream *js);
void streams_end_acceptance(JetStream *js);
/* The stream is freed. */
void stream_acceptance_free(Stream *stream);

/* Stream.on_index_lost: takes this replica offline, and ends all work that would use its index. Its
 * durable entries wait without an answer, as a snapshot or the next start has them. */
void stream_stop_unreadable(Stream *stream);
