#include "admin/bucket/progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "io/clock.h"

enum { TERMINAL_EVERY_S = 1, LOG_FIRST_S = 2, LOG_EVERY_S = 10 };

Progress progress_begin(const char *verb, const char *noun, uint64_t total) {
    const uint64_t now_ns = clock_mono_ns();
    const bool is_terminal = isatty(STDERR_FILENO);
    const uint64_t wait_s = is_terminal ? TERMINAL_EVERY_S : LOG_FIRST_S;

    return (Progress){verb, noun, total, now_ns, now_ns + wait_s * NS_PER_S, is_terminal};
}

void progress_show(Progress *progress, uint64_t count) {
    const uint64_t now_ns = clock_mono_ns();
    const uint64_t wait_s = progress->is_terminal ? TERMINAL_EVERY_S : LOG_EVERY_S;

    if (now_ns < progress->due_ns)
        return;
    progress->due_ns = now_ns + wait_s * NS_PER_S;
    progress_clear(progress);
    (void)fprintf(stderr, "%s %" PRIu64, progress->verb, count);
    if (progress->total && count <= progress->total)
        (void)fprintf(stderr, " of %" PRIu64, progress->total);
    (void)fprintf(stderr, " %s so far, %.0f a second%s", progress->noun,
                  (double)count * NS_PER_S / (double)(now_ns - progress->began_ns),
                  progress->is_terminal ? "" : "\n");
    progress->has_open_line = progress->is_terminal;
}

void progress_clear(Progress *progress) {
    if (progress->has_open_line)
        (void)fputs("\r\x1b[K", stderr);
    progress->has_open_line = false;
}
