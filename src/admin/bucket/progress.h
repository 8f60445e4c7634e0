/* Progress: tells standard error how far a long command has come. A terminal gets one line that
 * changes each second, and a log gets a line after 2 s and then every 10 s. */
#pragma once

#include <stdint.h>

typedef struct Progress {
    const char *verb, *noun; /* "Exported", "keys" */
    uint64_t total;          /* 0: unknown */
    uint64_t began_ns, due_ns;
    bool is_terminal, has_open_line;
} Progress;

Progress progress_begin(const char *verb, const char *noun, uint64_t total);
void progress_show(Progress *progress, uint64_t count);
/* Call it before anything else is printed. */
void progress_clear(Progress *progress);

/* The ending of a noun for so many. */
static inline const char *plural_of(uint64_t count) {
    return count == 1 ? "" : "s";
}
