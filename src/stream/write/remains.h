/* Remains: the old index of a stream after very many messages were removed at once. The stream has
 * a new index, or is deleted. A chore frees what the messages took in the log or on the heap. */
#pragma once

#include <stdint.h>

typedef struct Stream Stream;

enum { REMAINS_MIN = 16384 }; /* fewer are dealt with at once */

/* Takes the stream's indexes, which are empty then. The bytes of an index file are not its concern.
 */
void remains_new(Stream *stream);
/* The stream goes. From now on its remains give their bytes straight back to the log. */
void remains_orphan(Stream *stream);
