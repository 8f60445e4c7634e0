/* ScriptChild: the process holdwater-lua of one bucket, with its limits. It runs only for the units
 * of the bucket's round, and each function may wait on the round's fiber.
 *
 * When a function returns false, the unit has failed and the process is killed. */
#pragma once

#include "proto/redis/script_frame.h"
#include "redis/unit.h"

typedef struct ScriptChild ScriptChild;

/* This starts the process if need be, and the clocks of one script. NULL means that the unit has
 * failed. */
ScriptChild *script_child_begin(Unit *unit);
/* The child has given its last answer, or is killed. */
void script_child_end(ScriptChild *child);

/* This sends a frame, and returns the answer, whose body is borrowed until the next one. It grants
 * the memory that the child asks for meanwhile. It works also if the unit has failed. */
bool script_child_ask(ScriptChild *child, ScriptFrameType type, Slice body,
                      ScriptFrame *out_answer);
/* The child has sent what it must not. */
void script_child_reject(ScriptChild *child);
/* The child's data may take so much. */
size_t script_child_memory_max(const ScriptChild *child);
/* False means that the child has written too many lines to the log of late. */
bool script_child_may_log(ScriptChild *child);
