/* DirectQuery: which messages of a stream a DIRECT.GET asks for, and their sending. */
#pragma once

#include "stream/call/call.h"
#include "stream/message/get_options.h"
#include "stream/message/stream_read.h"

/* The body asks for several messages: by batch or multi_last. */
bool direct_query_is_of_many(Arena *arena, Slice body);

/* Answers by what the stream holds now. rest: the subject behind the stream's name, or empty: then
 * the body says what is asked for. */
void direct_query(Api *api, Stream *stream, Slice rest, const Message *message,
                  const GetOptions *options);
