/* The consumers of a session: one for each subscription of QoS 1 or 2, and one for its PUBRELs.
 * The stored record names a consumer before it is created and until it is deleted, so a crash
 * leaves none behind that would keep messages for nobody. */
#pragma once

#include "front/mqtt/session.h"

/* The sid of the consumer of PUBRELs. */
#define RELEASES_SID LIT("")

static inline Durable *durable_of(const Session *session, Slice sid) {
    return map_get(&session->record.durables, sid);
}

/* Adds one to the record, unless sid has one. */
void durables_plan(Session *session, Slice sid, Slice subject);
/* Creates those of the record that do not exist. A failure is logged, and leaves exists false. */
void durables_create(Session *session);
/* This works like durables_create for a loaded record. Its consumers mostly exist, so it asks
 * first. */
void durables_check(Session *session);
bool durables_exist(const Session *session);
/* Also from the record. A failure fails the session. */
void durables_delete(Session *session, Durable *durable);
void durables_delete_all(Session *session);
