/* Turns a session's topic filters into subscriptions on the bus and entries of its stored record.
 *
 * A filter has one part, or two: "a/#" covers "a" too, which "a.>" does not. Each part is a plain
 * subscription, for messages that go out with QoS 0. With QoS 1 or 2 it also has a consumer, and a
 * subscription to that one's inbox. All functions need the session's client. */
#pragma once

#include "front/mqtt/session.h"

/* Sub.cookie */
enum {
    SUB_QOS = 3,
    SUB_HIDES_DOLLAR = 4, /* a filter that begins with a wildcard covers no "$..." topic */
    SUB_OF_MESSAGES = 8,  /* the inbox of a consumer */
    SUB_OF_RELEASES = 16,
};

enum { FILTER_PARTS_MAX = 2 };

typedef struct FilterPart {
    Slice subject, sid;
} FilterPart;

/* Returns their number. The texts live for the turn, at most as long as subject. */
size_t filter_parts(Worker *home, Slice subject, FilterPart out[FILTER_PARTS_MAX]);

/* Adds a filter or changes its QoS. New consumers are only planned. False: it is refused and
 * logged, and nothing has changed. */
bool subscriptions_add(Session *session, Slice subject, uint8_t qos);
void subscriptions_remove(Session *session, Slice subject);
/* Whether the consumers exist that the filter needs. */
bool subscriptions_are_served(const Session *session, Slice subject);
/* Takes a consumer out of service, and deletes it. NULL-safe. */
void subscriptions_drop_durable(Session *session, Durable *durable);

/* Plans the consumers that a filter of a loaded record lacks. */
void subscriptions_complete(Session *session, const Filter *filter);
/* Puts the next filter of the record on the bus if the client may have it, and else takes it off;
 * it stays in the record. *at begins as 0. False: none is left. */
bool subscriptions_restore_next(Session *session, size_t *at);
/* Removes the subscriptions to the inboxes of the consumers. */
void subscriptions_leave_durables(Session *session);
