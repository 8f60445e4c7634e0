#include "admin/server_program.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <spawn.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#include "base/buf.h"

int server_program_start(const char *const *words, pid_t *out_child, FILE **out_output) {
    posix_spawn_file_actions_t actions;
    char own[PATH_MAX];
    Buf path = {0};
    int ends[2];

    if (!realpath((const char *)getauxval(AT_EXECFN), own) || pipe2(ends, O_CLOEXEC) != 0)
        return errno;
    buf_printf(&path, "%.*s/holdwater", (int)(strrchr(own, '/') - own), own);
    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
    const int error = posix_spawn(out_child, buf_text(&path), &actions, NULL,
                                  (char *const *)(uintptr_t)words, environ);
    (void)posix_spawn_file_actions_destroy(&actions);
    (void)close(ends[1]);
    buf_done(&path);
    *out_output = fdopen(ends[0], "r");
    return *out_output ? error : errno;
}
