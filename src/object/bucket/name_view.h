/* NameView: the descriptions of a bucket in the order of their names, on its leader.
 *
 * The first listing builds it from the stream's index, without reading a message, and each later
 * one adds what was stored since. So writes do nothing for it. It goes with the lead, or when
 * nobody has listed for an hour. */
#pragma once

#include "object/bucket/description_order.h"
#include "stream/message/stream_read.h"

/* Has every message on a description's subject, but those that a listing has removed. Names are
 * UTF-8, also where the subject has Latin-1, and empty where it is not base64. Good for the turn,
 * while the stream does not change. NULL: it has taken a step, and needs more turns. */
DescriptionOrder *name_view_get(Stream *stream);
/* Appends the name that the last token of a description's subject stands for. */
void name_view_decode(Slice base64, Buf *out);

/* Above all numbers of versions. */
#define NO_VERSION_NUMBER UINT64_MAX

/* A second view, which has noncurrent versions too. They follow their key's description, newest
 * first: their name in the order is the key, a NUL, and their inverted number in hex. */
DescriptionOrder *name_view_with_versions(Stream *stream);
/* Turns a key into such a name. */
void name_view_append_version(Buf *key, uint64_t number);
/* The reverse, for the name of seq. NO_VERSION_NUMBER: seq is no noncurrent version. */
uint64_t name_view_cut_version(Stream *stream, uint64_t seq, Buf *name);
/* The newest noncurrent version of key with a number below that one, or NO_VERSION_NUMBER. False:
 * it has taken a step, and needs more turns. */
bool name_view_find_version(Stream *stream, Slice key, uint64_t below, uint64_t *out_number);
