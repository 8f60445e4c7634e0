/* ConsumerProgress: what a durable consumer waits for, and whether it is stuck. The findings, the
 * metrics and consumer info all show this one judgement. On the stream's home.
 *
 * A wait that the application has chosen is no fault: a pause, the delay of a NAK, a backoff, a
 * rate limit, or the ack wait of a first delivery. The times are not logged, so they begin anew
 * with each leader. */
#pragma once

#include "stream/consumer/consumer_set.h"

typedef enum ProgressState {
    PROGRESS_IDLE,
    PROGRESS_PAUSED,
    PROGRESS_DELAYED,
    PROGRESS_DELIVERING,     /* messages are ready, and a worker asks for them */
    PROGRESS_NO_WORKER,      /* messages are ready, and no worker asks at this moment */
    PROGRESS_UNACKNOWLEDGED, /* a worker has the oldest message, and has not failed on it */
    PROGRESS_FAILING,        /* the oldest message comes again and again */
    PROGRESS_GAVE_UP,
} ProgressState;

/* The message that a consumer waits for. */
typedef struct AwaitedMessage {
    uint64_t seq;        /* 0: there is none */
    uint64_t ack_dseq;   /* the consumer sequence with which an ack of it counts */
    uint32_t deliveries; /* 0: the consumer has given it up */
    bool is_with_worker; /* then age_ns has passed since its delivery, or its last +WPI */
    uint64_t age_ns;
} AwaitedMessage;

typedef struct ConsumerProgress {
    const Stream *stream;
    Slice name, ack_prefix; /* borrowed from the consumer */
    ProgressState state;
    uint64_t waited_ns; /* in that state, without progress */
    bool is_stuck;
    bool has_limit;  /* an operator has said when it is stuck */
    bool is_unasked; /* a worker has not acknowledged the oldest message, and none asks for more */
    uint64_t ready;  /* messages that a worker could get now, max_ack_pending aside */
    uint64_t held_back; /* new messages, while max_ack_pending is reached */
    uint64_t given_up;
    AwaitedMessage message;
    uint64_t retry_seq; /* with PROGRESS_GAVE_UP: a reset to it skips nothing that is open */
    bool delivers_all;  /* its deliver policy allows any reset */
} ConsumerProgress;

/* False: this server does not judge it. It is served elsewhere, is not durable, or belongs to a
 * mirror, a source or an MQTT session. O(log of its pending messages), and O(its pulls) if it is
 * stuck. */
MUST_CHECK bool consumer_progress(Consumer *consumer, ConsumerProgress *out_progress);

/* Visits the stuck consumers that this server serves for the stream. Returns how many consumers it
 * has looked at: only those that have had work. */
size_t consumers_each_stuck(const Stream *stream,
                            void (*each)(void *cookie, const ConsumerProgress *progress),
                            void *cookie);
