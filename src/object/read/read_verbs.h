/* The calls between an ObjectReader and the replicas of its bucket. Their bodies are packed:
 *
 *   verb   request                                           answer
 *   open   reader | name | kind | offset | length | window   seq | time_ns | description | cursor
 *   read   nuid | cursor | offset | length | window          cursor
 *   pin    reader | nuid | duration_ms (0: unpin)
 *
 *   cursor: last_seq | count | seq | offset
 *
 * The chunks of an answer are the next bytes of the range, window at most, and its cursor stands
 * behind them. An open of a link, or of a range that the object lacks, has only the description.
 *
 * An open may end with a version id, and its answer with an ObjectReport; with OBJECT_NOT_FOUND
 * that is all of it. A leader below level 10 would ignore the id, so one other than VERSION_NULL
 * needs OBJECT_OPEN_VERSION_VERB. */
#pragma once

#include "object/object_call.h"
#include "stream/write/object/chunk_walk.h"

enum { READ_ANSWER_BYTES_MAX = 1024 * 1024 };

extern const ObjectVerb OBJECT_OPEN_VERB, OBJECT_OPEN_VERSION_VERB, OBJECT_READ_VERB,
    OBJECT_PIN_VERB;

void chunk_cursor_write(Buf *out, const ChunkCursor *cursor);
bool chunk_cursor_read(Slice *from, ChunkCursor *out_cursor);
