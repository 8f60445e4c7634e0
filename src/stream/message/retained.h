/* Retained: a summary of what a stream has removed. A read of an earlier state sees only messages
 * that the stream still has; these marks tell whether its answer is exact all the same. */
#pragma once

#include "stream/message/stream_read.h"

typedef struct RetainedMarks {
    uint64_t hole_min,
        hole_max;         /* removed while an older message of the subject stayed; 0 = none */
    bool has_others;      /* removed by anything but the limit per subject */
    uint64_t subject_max; /* smallest limit per subject ever in force; 0 = none */
} RetainedMarks;

/* is_by_subject_limit: the subject has newer ones and got too many. */
void retained_on_removed(Stream *stream, uint64_t seq, uint64_t first_of_subject,
                         bool is_by_subject_limit);
/* All were. */
void retained_on_removed_all(Stream *stream);
/* What was before is not known. */
void retained_forget(Stream *stream);
void retained_on_config(Stream *stream);

/* A subject's newest message at or below upto (0 = none is there); count: its live messages. True:
 * at that point of the stream it was the newest one, for sure. */
bool retained_is_exact(Stream *stream, uint64_t found, uint64_t upto, uint64_t count);
/* True: every subject that existed then is still known. */
bool retained_has_all_subjects(Stream *stream, uint64_t upto);

/* Checkpoints. */
void retained_save(Stream *stream, Buf *out);
MUST_CHECK Status retained_load(Stream *stream, Slice bytes);
