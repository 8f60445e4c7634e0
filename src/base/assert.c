#include "base/assert.h"

#include <stdio.h>
#include <stdlib.h>

[[noreturn]] void assert_failed(const char *condition, const char *file, int line) {
    (void)fprintf(stderr, "%s:%d: broken invariant: %s\n", file, line, condition);
    abort();
}
