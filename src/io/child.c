#include "io/child.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

/* Tells a result from the exit code of a child that gave up by itself. */
enum { RESULT_BASE = 100 };

Status child_run(Status (*run)(void *cookie), void *cookie, Status crashed) {
    int how;

    (void)fflush(NULL);
    (void)signal(SIGCHLD, SIG_DFL); /* if it is ignored, the result is thrown away */
    const pid_t pid = fork();
    if (pid < 0)
        return ERR_MEMORY;
    if (pid == 0)
        _exit(RESULT_BASE + (int)run(cookie));
    while (waitpid(pid, &how, 0) < 0)
        if (errno != EINTR)
            return ERR_IO;
    if (WIFEXITED(how) && WEXITSTATUS(how) >= RESULT_BASE)
        return (Status)(WEXITSTATUS(how) - RESULT_BASE);
    return WIFSIGNALED(how) && WTERMSIG(how) == SIGKILL ? ERR_MEMORY : crashed;
}
