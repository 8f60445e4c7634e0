/* The internal calls that commit objects and discard chunks. They check no permission. */
#pragma once

#include "object/write/object_commit.h"

/* Has the leader run object_commit. commit has no `others`, and the version of access. If a
 * COMMIT_OBJECT is refused, the leader purges its chunks, as the caller may have gone by then. */
void write_verb_commit(ObjectCall *call, const ObjectAccess *access, const ObjectCommit *commit);
/* Sets seq, time_ns and report from the answer to a commit. */
void write_verb_read_answer(const ObjectMessage *answer, ObjectInfo *info);
/* Tells the leader that the PUT goes on (write/object/open_puts.h). Nobody waits for it. */
void write_verb_heartbeat(const ObjectAccess *access, Slice nuid);
/* Purges the chunks of a nuid that no description names. Nobody waits for it. */
void write_verb_discard(const ObjectAccess *access, Slice nuid);
