/* A config may not name the server's own subjects (store/format/private_subject.h). */
#pragma once

#include "stream/config/stream_config.h"

/* Checks the subjects and the destinations of a stream that a client creates or updates. old may be
 * NULL. What it has from an earlier release may stay, so that the stream can still be changed. */
ApiError private_subjects_check(const StreamConfig *config, const StreamConfig *old,
                                Arena *error_arena);
