/* NameView: the descriptions of a bucket in the order of their names, on its leader.
 *
 * The first listing builds it from the stream's index, without reading a message, and each later
 * one adds what was stored since. So writes do nothing for it. It goes with the lead, or when
 * nobody has listed for an hour. */
#pragma once

#include "jetstream/message/stream_read.h"
#include "jetstream/object/bucket/description_order.h"

/* Has every message on a description's subject, but those that a listing has removed. Names are
 * UTF-8, also where the subject has Latin-1, and empty where it is not base64. Good for the turn,
 * while the stream does not change. NULL: it has taken a step, and needs more turns. */
DescriptionOrder *name_view_get(Stream *stream);
