/* Compiles and runs a script in the child of the unit's bucket, and runs the commands it calls. */
#pragma once

#include "redis/script/script_texts.h"
#include "redis/unit.h"

typedef struct Script {
    Slice scope;
    ScriptSha sha;
    Slice text;
    Slice code;     /* It is the text without its shebang. */
    bool is_cached; /* If not, it gets into the cache once it has compiled. */
    bool is_read_only;
} Script;

/* False means that it has written the error, or that the unit has failed. */
bool script_compile(Unit *unit, const Script *script);
/* This writes the reply. The first key_count of args are keys. It resets the unit's arena. */
void script_run(Unit *unit, const Script *script, RedisArgs args, size_t key_count);
