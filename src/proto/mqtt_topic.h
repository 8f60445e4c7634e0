/* MQTT topics as subjects and back, as nats-server converts them.
 *
 *   a/b  a.b      /a  /.a      a/  a./      a//b  a./.b      a.b  a//b      a/+/#  a.*.>
 *
 * A level becomes a token, an empty level the token "/", a dot two slashes. A space, which
 * nats-server refuses, becomes "/%20". */
#pragma once

#include "base/buf.h"
#include "base/slice.h"
#include "base/status.h"

/* Appends. ERR_UNSUPPORTED: topic has a tab, a line break, a form feed or DEL. ERR_SYNTAX: it has a
 * wildcard and is no filter. */
MUST_CHECK Status mqtt_topic_to_subject(Slice topic, bool is_filter, Buf *out);

/* Appends at most subject.len bytes. */
void mqtt_subject_to_topic(Slice subject, Buf *out);

/* Whether a PUBLISH may have it: 1 to 65,535 bytes of UTF-8, without NUL and wildcards. */
bool mqtt_topic_is_valid(Slice topic);
/* Whether each wildcard of a filter is a whole level. */
bool mqtt_filter_has_whole_wildcards(Slice filter);
