/* Ends the multipart uploads of a bucket to which nothing was added for upload_timeout, and removes
 * what an interrupted completion has left. It also removes the records of parts whose upload has
 * lost its head to a purge or a limit; chunk_sweep.h removes their chunks. */
#pragma once

#include "stream/message/stream_read.h"

/* On the leader. It goes through the uploads one by one, unless it is doing so already. */
void upload_sweep(Stream *stream);
