/* Asks a bucket's leader for the part of its config that decides access. A worker has one such call
 * in flight for each bucket. Those who ask meanwhile share the next one, as the answer to this one
 * may be older than their requests. */
#pragma once

#include "base/map.h"
#include "object/object_call.h"
#include "stream/config/stream_config.h"

/* Embedded in its owner. Zeroed, it is idle. */
typedef struct RulesWait RulesWait;
struct RulesWait {
    /* config is borrowed, and NULL unless the result is OBJECT_OK. */
    void (*done)(RulesWait *wait, ObjectResult result, const StreamConfig *config);
    Link link; /* private */
};

void rules_wait_begin(RulesWait *wait, const ObjectAccess *access);
bool rules_wait_is_open(const RulesWait *wait);
/* done is not called. Harmless when idle. */
void rules_wait_cancel(RulesWait *wait);
/* JetStream shuts down: all waits become idle without done. */
void rules_calls_done(Map *calls);
