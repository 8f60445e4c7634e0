/* struct Messages: what reading a stream keeps. Private to message/. */
#pragma once

#include "base/map.h"
#include "base/vec.h"
#include "jetstream/message/messages.h"
#include "jetstream/message/retained.h"

/* A message that the disk did not give: not asked for again until then. */
typedef struct Unreadable {
    uint64_t seq, until_ns;
    unsigned tries;
} Unreadable;
enum { UNREADABLE_MAX = 16 };

/* What the waits of a stream are for (stream_wait.c). */
typedef enum WaitEvent {
    FOR_TURN,
    FOR_END,
    FOR_CALL_INDEX, /* calls, which end with the lead */
    FOR_END_OF_INPUT,
    FOR_INDEX,
    FOR_SEQ,
    FOR_REPAIR,
    WAIT_EVENTS,
} WaitEvent;

typedef struct Messages {
    Stream *stream;
    List fetches;                          /* StreamFetch under way */
    Unreadable unreadable[UNREADABLE_MAX]; /* stream_read.c */
    unsigned unreadable_count;
    List waits[WAIT_EVENTS];
    Task turn_task, input_task;
    size_t state_wait_count;
    RetainedMarks retained;
    Map64 blob_uses; /* seq -> BlobUse (blob_read.h) */
} Messages;

void stream_waits_init(Stream *stream);
void stream_end_fetch_waits(Stream *stream, WaitEnd end);
