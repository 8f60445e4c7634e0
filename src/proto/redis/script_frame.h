/* The frames between a server and holdwater-lua, the process that runs its scripts. The two take
 * turns, so each frame but SCRIPT_FAILED is answered before the next one is sent.
 *
 *   frame:      u32 length of the body | u8 type | body
 *   arguments:  of each: u32 length | bytes
 *
 * A script may have taken the child over, so the server trusts nothing that it sends. */
#pragma once

#include "base/bytes.h"
#include "base/handoff.h"
#include "proto/redis/redis_command.h"

/* It is the child's only argument, and changes with the frames. */
#define SCRIPT_PROTOCOL "2"

enum {
    SCRIPT_SHA_LEN = 40,
    SCRIPT_HEAD_BYTES = 5,
    /* The child always has room for such a body. SCRIPT_RESERVE comes before a larger one. */
    SCRIPT_SMALL_BODY_BYTES = 64 * 1024,
    /* The child begins with so much memory for its data, and can never have more than the most. */
    SCRIPT_FIRST_MEMORY_BYTES = 2 * 1024 * 1024,
    SCRIPT_MEMORY_BYTES_MAX = 64 * 1024 * 1024,
    /* Lua unpacks at most 8,000 values at once. */
    SCRIPT_CALL_ARGS_MAX = 16 * 1024,
};

typedef enum ScriptFrameType {
    /* The server sends these. */
    SCRIPT_COMPILE = 1, /* sha | u32 the child's limit of memory | text */
    SCRIPT_RUN,         /* sha | u8 1 for RESP3 | u32 number of keys | arguments */
    SCRIPT_RESERVE,     /* u32 length of the next body */
    SCRIPT_REPLY,       /* It answers the last four below. */
    SCRIPT_ABORT,       /* It answers SCRIPT_CALL, and the script ends with any result. */
    /* The child sends these. */
    SCRIPT_FAILED,  /* It says why the child cannot start. */
    SCRIPT_DONE,    /* It has compiled or reserved. */
    SCRIPT_UNKNOWN, /* It has not compiled that script, or has dropped it. */
    SCRIPT_RESULT,  /* It has the script's reply, or the error of its compilation. */
    SCRIPT_CALL,    /* u8 1 for RESP3 | arguments */
    SCRIPT_SHA1,    /* It has the bytes to hash. */
    SCRIPT_LOG,     /* u8 level | text */
    SCRIPT_MORE,    /* It needs more memory. */
} ScriptFrameType;

/* A frame goes through these if it can, and else through the socket, as the first two always do. */
typedef struct ScriptHandoffs {
    Handoff of_server, of_child;
} ScriptHandoffs;

typedef struct ScriptFrame {
    unsigned type; /* It may be none of the above. */
    Slice body;
} ScriptFrame;

static inline void script_head_put(char *head, ScriptFrameType type, size_t body_len) {
    bytes_put_u32(head, (uint32_t)body_len);
    head[SCRIPT_HEAD_BYTES - 1] = (char)type;
}

static inline void script_write_arg(Buf *out, Slice arg) {
    bytes_append_u32(out, (uint32_t)arg.len);
    buf_append(out, arg);
}

/* False means that the bytes are at their end, or cut off. */
static inline bool script_cut_arg(Slice *from, Slice *out_arg) {
    Slice rest = *from;
    uint32_t len;

    if (!bytes_cut_u32(&rest, &len) || len > rest.len)
        return false;
    *out_arg = slice_first(rest, len);
    *from = slice_from_at(rest, len);
    return true;
}

typedef struct Arena Arena;

/* This reads the body of a SCRIPT_CALL. The list has at least one argument, and is in arena. */
bool script_call_parse(Slice body, Arena *arena, bool *out_is_resp3, RedisArgs *out_args);

/* It checks in steps that bytes are exactly one reply, so that they cannot pass for the replies to
 * other commands. It begins with left at 1. */
typedef struct ReplyCheck {
    Slice rest;
    bool is_resp3;
    uint64_t left; /* So many values must follow. */
} ReplyCheck;

/* This takes the next value, of which one is left. False means that the bytes are no reply. They
 * are one if rest is empty when none is left. */
bool reply_check_next(ReplyCheck *check);
