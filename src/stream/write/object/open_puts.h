/* The S3 PUTs that are storing chunks in a bucket, as its leader knows them.
 *
 * The server that takes a PUT gives it a nuid with OPEN_PUT_PREFIX, and sends heartbeats however
 * slow its client is. Without them, the sweep (chunk_sweep.h) removes its chunks.
 *
 * The rewrite of a multipart upload counts as a PUT too, as only the leader that makes it knows its
 * nuid. That has the prefix behind the upload's id, and the open upload protects its chunks. */
#pragma once

#include "stream/message/stream_read.h"

/* The nuids of NATS clients have only letters and digits. */
#define OPEN_PUT_PREFIX "hw-s3-"

enum { OPEN_PUT_HEARTBEAT_MS = 3000, OPEN_PUT_SILENCE_MS = 20 * 1000, MULTIPART_ID_LEN = 32 };

/* A heartbeat or a chunk has arrived. Other nuids are ignored. */
void open_put_note(Stream *stream, Slice nuid);
/* The PUT is committed, or its chunks are purged. */
void open_put_end(Stream *stream, Slice nuid);
/* For chunks that no description names: whether they are of a PUT without heartbeats. If the leader
 * is too new to tell, it sweeps again when it can. */
bool open_put_is_abandoned(Stream *stream, Slice nuid);

/* For a write that has found the bucket full. The wait ends when each open PUT has sent a heartbeat
 * or is given up, and a sweep has proposed its purges; after 25 s at the latest. WAIT_ABANDONED:
 * the leadership has ended. False: there is nothing to wait for. */
bool open_puts_await_room(Stream *stream, Wait *wait);
