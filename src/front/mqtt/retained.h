/* Retained messages as $MQTT_rmsgs has them: the last message of each subject. An empty one is a
 * tombstone. It replaces the message, tells streams that copy this one, and is then deleted. */
#pragma once

#include "stream/client/requests.h"

typedef struct RetainedMessage {
    Slice subject, payload;
    Slice origin, source; /* the server that stored it, the user who published it */
    uint64_t flags;       /* of its PUBLISH */
} RetainedMessage;

/* Does not delete a tombstone. */
void retained_store(Job *job, OnAnswer *done, void *cookie, const RetainedMessage *retained);

/* The result lasts for the turn. False means that the message is malformed, which is logged, or a
 * tombstone, which job deletes. */
bool retained_read(Job *job, const Answer *loaded, RetainedMessage *out);

/* The value of one hex digit; more than 15 when text is anything else. */
unsigned flags_parse(Slice text);
