/* After a restore or rescue a stream logs RECORD_JUMP ahead of any write. Its next message then
 * gets a sequence above all that lost writes can have had. The last sequence stays until then
 * (docs/internals/decisions/039-sequences-jump.md). */
#pragma once

#include "stream/message/stream_read.h"

/* For a stream that may append. Does nothing if event_ns is 0, or has its jump already. */
void stream_jump_propose(Stream *stream, int64_t event_ns);
/* Proposes a refused jump again. False: none was refused. */
bool stream_jump_retry(Stream *stream);
/* At its start: jumps if a hole in the log may have taken its last writes. */
void stream_jump_after_hole(Stream *stream);
/* Jumps without an entry. For an offline stream, which serves only once a checkpoint has that. */
void stream_jump_at_once(Stream *stream);
/* For an entry that makes the stream jump now, if its config wants that. */
Jump stream_jump_draft(const Stream *stream, int64_t event_ns);

void stream_jump_apply(Stream *stream, const Record *record);
void stream_jump_refused(Stream *stream);

/* The member "hw_jump" of the stream's info, if it has ever skipped sequences. */
void stream_jump_info_write(Buf *out, const Stream *stream);
void stream_jump_save(Stream *stream, Buf *out);
MUST_CHECK Status stream_jump_load(Stream *stream, Slice bytes);
