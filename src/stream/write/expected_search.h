/* Nats-Expected-Last-Subject-Sequence-Subject may have wildcards that match few of very many
 * subjects. Such a publish is decided when it is applied, after a search in steps
 * (stream_search.h). */
#pragma once

#include "stream/message/stream_read.h"
#include "stream/write/pub_headers.h"

/* Whether the header's last sequence takes long to find. */
bool expected_search_is_needed(Stream *stream, const PubHeaders *ask);
/* Begins the search for that entry if it needs one. False: the entry is to be applied again. */
bool expected_search_prepare(Stream *stream, uint64_t index, const PubHeaders *ask);
/* Both for the members of an atomic batch, whose searches come one after the other. */
bool expected_search_is_needed_by_batch(Stream *stream, const Record *batch);
bool expected_search_prepare_batch(Stream *stream, const Record *batch);
/* After the entry is decided, and before the stream is freed. */
void expected_search_free(Stream *stream);
