/* A stream's info as the answer to one client's request. */
#pragma once

#include "stream/call/call.h"
#include "stream/lifecycle/stream_lifecycle.h"

/* The header of a request whose sender may use STREAM.MSG.GET, but not direct gets. Client
 * libraries choose between the two by allow_direct. A bucket with read replicas has that from the
 * server, so such a sender does not see it. */
#define LACKS_DIRECT_GETS LIT("HW-No-Direct-Gets")

/* stream_info_write for the sender of call. */
void stream_answer_write(Buf *out, Stream *stream, const StreamInfoOptions *options,
                         const ApiCall *call);
/* Takes call, an update whose config the stream has. */
void stream_answer_update(Stream *stream, ApiCall *call);
