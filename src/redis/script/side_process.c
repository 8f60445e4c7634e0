#include "redis/script/side_process.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "io/atomic_count.h"
#include "io/clock.h"
#include "io/lock.h"
#include "io/offload.h"

struct SideProcess {
    OffloadJob start, end;
    const char *program, *argument;
    int socket; /* It is the program's end. */
    Buf path;   /* It may be read once error is set. */
    AtomicCount pid, error;
};

static Lock opening = LOCK_INITIALIZER;
static Offload *parent; /* Its one thread runs the jobs in order. */

static void open_parent(void) {
    lock_take(&opening);
    if (!parent) {
        /* With SIGCHLD ignored, another process could get the pid before this one has killed it. */
        (void)signal(SIGCHLD, SIG_DFL);
        parent = offload_new(1);
    }
    lock_give(&opening);
}

static int spawn(SideProcess *process, pid_t *out_pid) {
    char own[PATH_MAX];
    posix_spawn_file_actions_t actions;

    if (!realpath((const char *)getauxval(AT_EXECFN), own))
        return errno;
    buf_printf(&process->path, "%.*s/%s", (int)(strrchr(own, '/') - own), own, process->program);
    char *path = (char *)buf_text(&process->path);
    int error = posix_spawn_file_actions_init(&actions);
    if (error)
        return error;
    error = posix_spawn_file_actions_adddup2(&actions, process->socket, STDIN_FILENO);
    if (!error)
        error = posix_spawn_file_actions_addclosefrom_np(&actions, STDIN_FILENO + 1);
    if (!error)
        error = posix_spawn(out_pid, path, &actions, NULL,
                            (char *[]){path, (char *)process->argument, NULL}, (char *[]){NULL});
    (void)posix_spawn_file_actions_destroy(&actions);
    return error;
}

static void run_start(OffloadJob *job) {
    SideProcess *process = CONTAINER_OF(job, SideProcess, start);
    pid_t pid = 0;
    const int error = spawn(process, &pid);

    atomic_count_publish(&process->pid, error ? 0 : (uint64_t)pid);
    atomic_count_publish(&process->error, (uint64_t)error);
    (void)close(process->socket);
}

static pid_t pid_of(const SideProcess *process) {
    return (pid_t)atomic_count_observe(&process->pid);
}

static void run_end(OffloadJob *job) {
    SideProcess *process = CONTAINER_OF(job, SideProcess, end);
    const pid_t pid = pid_of(process);

    if (pid && kill(pid, SIGKILL) == 0)
        while (waitpid(pid, NULL, 0) < 0 && errno == EINTR)
            continue;
    buf_done(&process->path);
    mem_free(process);
}

SideProcess *side_process_start(Worker *home, const char *program, const char *argument,
                                int *out_socket) {
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return NULL;
    (void)fcntl(ends[0], F_SETFL, O_NONBLOCK);
    SideProcess *process = mem_alloc(sizeof *process);
    *process = (SideProcess){.start = {.run = run_start, .home = home},
                             .end = {.run = run_end, .home = home},
                             .program = program,
                             .argument = argument,
                             .socket = ends[1]};
    open_parent();
    offload_submit(parent, &process->start);
    *out_socket = ends[0];
    return process;
}

void side_process_end(SideProcess *process) {
    offload_submit(parent, &process->end);
}

bool side_process_write_failure(const SideProcess *process, Buf *out) {
    const int error = (int)atomic_count_observe(&process->error);

    if (error)
        buf_printf(out, "%.*s: %s",
                   SLICE_ARG(process->path.len ? buf_slice(&process->path)
                                               : slice_of_text(process->program)),
                   strerrordesc_np(error));
    return error != 0;
}

uint64_t side_process_cpu_ns(const SideProcess *process) {
    const pid_t pid = pid_of(process);
    struct timespec time;
    clockid_t clock;

    if (!pid || clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &time) != 0)
        return 0;
    return (uint64_t)time.tv_sec * NS_PER_S + (uint64_t)time.tv_nsec;
}

Status side_process_limit_data(const SideProcess *process, uint64_t bytes) {
    const pid_t pid = pid_of(process);
    struct rlimit limit;

    if (!pid)
        return ERR_AGAIN;
    if (prlimit(pid, RLIMIT_DATA, NULL, &limit) != 0)
        return ERR_IO;
    limit.rlim_cur = bytes;
    return prlimit(pid, RLIMIT_DATA, &limit, NULL) == 0 ? OK : ERR_IO;
}
