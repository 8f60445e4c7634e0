/* ApiError: what a client of the JetStream API sees. Every published error is a row of
 * api_error.def; texts with a placeholder are completed with api_error_with. */
#pragma once

#include <stdint.h>

#include "base/arena.h"
#include "base/slice.h"

typedef struct ApiError {
    uint16_t http;
    uint16_t code;  /* err_code, 10002 ..; 0 = no error */
    Slice text;     /* static, or in the arena that api_error_with was given */
    bool is_unsure; /* ERR_UNSURE: said when it is certain (late_answer.h) */
} ApiError;

#define API_OK ((ApiError){0})

enum {
#define ROW(name, http, code, text) name = code,
#include "stream/call/api_error.def"
#undef ROW
};

/* The row's http code and text as published ("{seq}" and the like still in it). */
ApiError api_error(unsigned code);

/* The row with its placeholder replaced: "wrong last sequence: {seq}" and "7". A text that is one
 * placeholder is replaced whole. */
ApiError api_error_with(Arena *arena, unsigned code, Slice value);
/* This works like api_error_with for a row with two placeholders. */
ApiError api_error_with_both(Arena *arena, unsigned code, Slice first, Slice second);
ApiError api_error_with_u64(Arena *arena, unsigned code, uint64_t value);

/* Error 10023, with a text that names the cause. */
ApiError api_error_no_memory(void);

static inline bool api_failed(ApiError error) {
    return error.code != 0;
}
