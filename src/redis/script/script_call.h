/* Scripts at the server that sends a call. It keeps the texts that its clients have brought, and
 * sends them along when the leader lacks one. */
#pragma once

#include "redis/redis_call.h"

static inline bool is_script_command(const RedisCommand *command) {
    return command->id == REDIS_COMMAND_evalsha || command->id == REDIS_COMMAND_eval ||
           command->id == REDIS_COMMAND_evalsha_ro || command->id == REDIS_COMMAND_eval_ro ||
           command->id == REDIS_COMMAND_script;
}

/* This appends each text that the units name by its hash, if this server has it, once. */
void script_call_write_texts(Buf *out, const RedisAccess *access, Slice units);
/* This finds a text among those. */
bool script_call_find_text(Slice texts, Slice sha, Slice *out_text);
/* The leader has given the replies to the units. This does to the cache here what they did to its.
 */
void script_call_note_answer(const RedisAccess *access, Slice units, Slice replies);
