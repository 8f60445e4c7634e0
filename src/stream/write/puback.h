/* PubAck: the answer to a publish. Built on the stack; bytes are exactly nats-server's. */
#pragma once

#include "stream/call/api_error.h"
#include "stream/message/stream_read.h"

/* The part before the sequence, made once per stream: {"stream":"S","seq":  or with the domain.
 * Owned by the caller. */
char *puback_prefix(Slice stream, Slice domain, size_t *out_len);

/* To reply when it is not empty and the stream acks. */
void puback_send(Stream *stream, Slice reply, uint64_t seq, bool is_duplicate);
/* A counter's ack has the total that payload says. */
void puback_send_counted(Stream *stream, Slice reply, uint64_t seq, Slice payload);
void puback_refuse(Stream *stream, Slice reply, ApiError error);
/* For a leader that has decided by its state: it answers only when a majority has confirmed its
 * lead. False: too many wait for that, and nothing is sent. */
MUST_CHECK bool puback_refuse_when_confirmed(Stream *stream, Slice reply, ApiError error);
/* The parts of an answer: the refusal's JSON; sending. */
void puback_write_error(Buf *out, Stream *stream, ApiError error);
void puback_send_bytes(Stream *stream, Slice reply, Slice headers, Slice payload);
/* For a whole batch: seq is the last one's. is_unsure, here and below: it is sent when it is
 * certain (late_answer.h). */
void puback_batch(Stream *stream, Slice reply, uint64_t seq, Slice batch, uint64_t count,
                  bool is_unsure);
/* Any text, also an empty one. */
void puback_text(Stream *stream, Slice reply, Slice text, bool is_unsure);
/* {"code":..,"err_code":..,"description":".."} */
void puback_write_api_error(Buf *out, ApiError error);
/* Status 429 with error 10167. */
void puback_too_many(Stream *stream, Slice reply);
