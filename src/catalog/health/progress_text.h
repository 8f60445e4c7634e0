/* A consumer's progress in words: its cause and the next step, for findings and consumer info. */
#pragma once

#include "stream/consumer/consumer_progress.h"

/* It begins in lower case, and has no full stop. */
void progress_write_cause(Buf *out, const ConsumerProgress *progress);
/* Whole sentences, or nothing if there is nothing to do. */
void progress_write_remedy(Buf *out, const ConsumerProgress *progress);
/* Adds the member hw_progress to a consumer's info, if this server judges the consumer. */
void progress_add_to_info(Buf *out, Consumer *consumer);
