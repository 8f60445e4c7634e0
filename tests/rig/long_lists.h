/* For tests whose requests and answers have very long lists. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "rig/world.h"

enum { LISTED = 10000 };

/* The body is world_long_body with LISTED strings. */
static inline const char *ask_long(const char *subject, const char *before, const char *left,
                                   const char *right, const char *after) {
    return world_ask(subject, world_long_body(LISTED, before, left, right, after));
}

static inline void expect(const char *answer, const char *part) {
    if (!strstr(answer, part))
        fail_msg("no %s in %.300s", part, answer);
}

static inline void expect_success(const char *answer) {
    if (answer[0] != '{' || strstr(answer, "\"error\""))
        fail_msg("%.300s", answer);
}
