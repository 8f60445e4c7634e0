/* The subjects of a stream's config, for callers that ask often whether they cover a subject. */
#pragma once

#include "stream/message/stream_read.h"

/* Borrowed until the config changes; the first call makes it. NULL: the subjects are few. */
FilterLookup *stream_subject_lookup(const Stream *stream);
/* Whether one of them covers subject. */
bool stream_takes_subject(const Stream *stream, Slice subject);
/* `holdwater move` has taken them away: the stream's messages are being copied, or have been. */
bool stream_is_fenced(const Stream *stream);
/* The stream has a new config. */
void stream_subjects_on_config(Stream *stream);
