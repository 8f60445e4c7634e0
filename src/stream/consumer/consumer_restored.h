/* The advisories for the consumers of a stream that was restored. */
#pragma once

typedef struct Stream Stream;

/* Tells of each consumer's creation, and of its pause. Those of a large set follow in steps. */
void consumers_advise_restored(Stream *stream);
