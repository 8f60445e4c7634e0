/* A stream's jobs: the work of an entry that is too much for one turn. Jobs run in order, one step
 * a turn, and the stream's later entries wait until all are done (lifecycle/stream_apply.c). */
#pragma once

#include "stream/message/stream_read.h"

/* ---- jobs that remove messages ---- */

/* A config took effect at now_ns: what its limits no longer allow goes, as in nats-server. */
void stream_job_add_trim(Stream *stream, const StreamConfig *before, int64_t now_ns);
/* What filter covers (empty: all) below seq. */
void stream_job_add_rollup(Stream *stream, Slice filter, uint64_t seq);
/* What filters cover at from and above, and below end, unless a consumer needs it. Few go at once.
 */
void stream_job_add_unwanted(Stream *stream, const Filters *filters, uint64_t from, uint64_t end);
/* What the filter of a consumer covers, unless a consumer needs it. */
void stream_job_add_consumed(Stream *stream);
/* Each of seqs, unless a consumer needs it. It takes seqs (mem_free). Few go at once. */
void stream_job_add_acknowledged(Stream *stream, uint64_t *seqs, size_t count);

/* ---- other jobs ---- */

/* Calls step until it returns true. The stream keeps the state of that work. */
void stream_job_add_steps(Stream *stream, bool (*step)(Stream *stream));

/* ---- running them: these need stream->jobs, which is NULL when there are none ---- */

/* Takes a step. True: all are done. */
bool stream_jobs_step(Stream *stream);
/* The entry with that index has made them, and takes their steps. Else a task does. */
void stream_jobs_bind(Stream *stream, uint64_t index);
bool stream_jobs_are_of(const Stream *stream, uint64_t index);
void stream_jobs_free(Stream *stream);

/* While there are jobs. The first one removes what a config's limits do not allow, and an index
 * file may be written between its steps. */
bool stream_jobs_trim_now(const Stream *stream);
/* While there are jobs. Applying their entry anew would do all that is left of them. */
bool stream_jobs_are_resumable(const Stream *stream);
/* A section of the checkpoint: the next entry has begun to shorten the history. */
void stream_trim_save(Stream *stream, Buf *out);
MUST_CHECK Status stream_trim_load(Stream *stream, Slice bytes);
