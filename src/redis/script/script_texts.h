/* The texts of scripts that this server knows, for any thread. Each has compiled somewhere.
 *
 * A *scope* is an account and the bucket of a login's database 0, so one application neither sees
 * nor flushes the scripts of another. When the cache is full, the largest scope loses the text that
 * it has used least recently. Texts that only EVAL has brought go first. */
#pragma once

#include "base/shared.h"
#include "bus/bus.h"
#include "proto/redis/script_frame.h"

enum {
    SCRIPT_TEXT_BYTES_MAX = 1024 * 1024,
    /* A scope keeps so much, and all together a 32nd of the server's memory, but no less. */
    SCRIPT_SCOPE_BYTES_MAX = 8 * 1024 * 1024,
};

typedef struct ScriptSha {
    char hex[SCRIPT_SHA_LEN]; /* It is in lower case. */
} ScriptSha;

static inline Slice script_sha_slice(const ScriptSha *sha) {
    return slice_from(sha->hex, sizeof sha->hex);
}

static inline Slice script_text_slice(Shared *text) {
    return slice_from(shared_bytes(text), shared_len(text));
}

/* The result is in arena. */
Slice script_scope(Arena *arena, const Account *account, Slice first_bucket);

ScriptSha script_sha_of(Slice text);
/* False means that text is not as long as a hash. */
bool script_sha_parse(Slice text, ScriptSha *out_sha);

/* The caller gets a reference, or NULL. */
Shared *script_texts_find(Slice scope, const ScriptSha *sha);
/* This copies the text, which is within the limit. is_loaded says that SCRIPT LOAD has brought it.
 */
void script_texts_add(Slice scope, const ScriptSha *sha, Slice text, bool is_loaded);
/* This drops the texts that were last added before that Unix time. */
void script_texts_flush(Slice scope, int64_t before_ns);

/* The configuration may refuse scripts, also those that other servers send to a leader here. */
void scripts_allow(bool are_allowed);
bool scripts_are_allowed(void);
#define SCRIPTS_ARE_OFF "ERR scripts are turned off in the server's configuration"
