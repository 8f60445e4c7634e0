/* KeyLine: one line of an export (docs/reference/bucket-commands.md). Codec only. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"

#define EXPIRES_NEVER INT64_MAX /* not even by the bucket's TTL */

typedef enum LineKind { LINE_BLANK, LINE_KEY, LINE_BEGIN, LINE_END } LineKind;

typedef struct KeyLine {
    LineKind kind;
    Slice key, value;   /* any bytes */
    Slice headers;      /* a block of proto/headers.h, or empty */
    int64_t expires_ns; /* 0: the line does not say */
    bool is_lease;
    uint64_t left_out; /* LINE_END: the entries that the export could not write */
} KeyLine;

/* Each appends a whole line. */
void key_line_write(Buf *out, const KeyLine *line);
void key_line_write_begin(Buf *out, Slice bucket, Slice prefix, int64_t now_ns);
void key_line_write_end(Buf *out, uint64_t keys, uint64_t left_out);
/* These append a member to an open object: "value" or "base64", and "headers" if there are any. */
void key_line_add_value(Buf *out, Slice value);
void key_line_add_headers(Buf *out, Slice headers);
/* Whether a line can hold these headers. */
bool key_line_takes_headers(Slice headers);

/* The line's texts lie in arena. False: out_why gets the cause, and quotes no value. */
bool key_line_parse(Slice text, Arena *arena, KeyLine *out_line, Buf *out_why);
