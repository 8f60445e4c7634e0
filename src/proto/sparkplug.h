/* Sparkplug B, a convention on top of MQTT. A server that is aware of it keeps the last birth
 * message of each node as a retained certificate, and gives a death message, which is a will and
 * was written long before, the time of its delivery. */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"

/* Stands before the subject of a birth message. */
#define SPARKPLUG_CERTIFICATES "$sparkplug.certificates."

typedef enum SparkplugKind {
    SPARKPLUG_OTHER,
    SPARKPLUG_BIRTH,
    SPARKPLUG_DEATH,
    SPARKPLUG_CERTIFICATE,
} SparkplugKind;

/* The subject is a topic that was converted (mqtt_topic.h). */
SparkplugKind sparkplug_kind(Slice subject);

/* Appends payload with its timestamp replaced or added; unchanged when it is no protocol buffer. */
void sparkplug_stamp(Slice payload, uint64_t time_ms, Buf *out);
