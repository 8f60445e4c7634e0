/* A connection whose call begins with a command that blocks (redis/blocking.h). It is blocked from
 * the first answer that says so until that command has its reply, and reads nothing meanwhile. */
#pragma once

#include "front/redis/redis_private.h"

/* keys are those of RedisAnswer.awaited. They are empty if no leader has answered. This may answer
 * the call, or close the connection. */
void redis_block(RedisConnection *connection, Slice keys);
/* The command has its reply, or the connection closes. It need not be blocked. */
void redis_unblock(RedisConnection *connection, bool is_answered);
/* These two close a blocked connection if its client has left, or may not run its call any more. */
void redis_blocked_on_hung_up(RedisConnection *connection);
void redis_blocked_recheck(RedisConnection *connection);
/* A command blocks, and its call is not under way. */
bool redis_is_asleep(const RedisConnection *connection);
