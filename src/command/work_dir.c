#include "command/work_dir.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>

#include "store/format/path.h"

static AtomicCount is_stopped;

char *work_dir_make(const char *parent, Buf *out_error) {
    if (!parent || !parent[0])
        parent = getenv("TMPDIR");
    if (!parent || !parent[0])
        parent = "/var/tmp"; /* /tmp is often in memory */
    char *dir = path_join(parent, "holdwater-restore-XXXXXX");
    if (mkdtemp(dir))
        return dir;
    buf_printf(out_error, "cannot write to %s: %s. Name another folder with --work-dir", parent,
               strerror(errno));
    path_free(dir);
    return NULL;
}

static void on_signal(int number) {
    atomic_count_set(&is_stopped, true);
}

const AtomicCount *work_dir_catch_signals(void) {
    static const int signals[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
    for (size_t i = 0; i < sizeof signals / sizeof signals[0]; i++)
        (void)sigaction(signals[i], &(struct sigaction){.sa_handler = on_signal}, NULL);
    return &is_stopped;
}
