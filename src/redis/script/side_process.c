#include "redis/script/side_process.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/log.h"
#include "io/atomic_count.h"
#include "io/clock.h"
#include "io/lock.h"
#include "io/offload.h"

struct SideProcess {
    OffloadJob start, end;
    const char *program, *argument;
    int socket; /* It is the program's end. */
    int shared_fd;
    void *shared;
    size_t shared_bytes;
    Buf path; /* It may be read once error is set. */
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
        error = posix_spawn_file_actions_adddup2(&actions, process->shared_fd, STDOUT_FILENO);
    if (!error)
        error = posix_spawn_file_actions_addclosefrom_np(&actions, STDOUT_FILENO + 1);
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
    (void)close(process->shared_fd);
}

static pid_t pid_of(const SideProcess *process) {
    return (pid_t)atomic_count_observe(&process->pid);
}

static void run_end(OffloadJob *job) {
    SideProcess *process = CONTAINER_OF(job, SideProcess, end);
    const pid_t pid = pid_of(process);
    int status = 0;

    if (pid && kill(pid, SIGKILL) == 0)
        while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
            continue;
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGSYS)
        LOG_ERR("A seccomp filter has killed a process for a forbidden system call (SIGSYS):",
                "program=%s next=\"report this with the release of glibc; the kernel's log has the "
                "call's number\"",
                process->program);
    (void)munmap(process->shared, process->shared_bytes);
    buf_done(&process->path);
    mem_free(process);
}

/* The seals keep the program from cutting the memory off, which would be a SIGBUS here. */
static void *map_shared(int fd, size_t bytes) {
    return fd >= 0 && ftruncate(fd, (off_t)bytes) == 0 &&
                   fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) == 0
               ? mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_POPULATE, fd, 0)
               : MAP_FAILED;
}

SideProcess *side_process_start(Worker *home, const char *program, const char *argument,
                                size_t shared_bytes, int *out_socket) {
    int ends[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return NULL;
    const int shared_fd = memfd_create(program, MFD_CLOEXEC | MFD_ALLOW_SEALING);
    void *shared = map_shared(shared_fd, shared_bytes);
    if (shared == MAP_FAILED) {
        const int error = errno;
        if (shared_fd >= 0)
            (void)close(shared_fd);
        (void)close(ends[0]);
        (void)close(ends[1]);
        errno = error;
        return NULL;
    }
    (void)fcntl(ends[0], F_SETFL, O_NONBLOCK);
    SideProcess *process = mem_alloc(sizeof *process);
    *process = (SideProcess){.start = {.run = run_start, .home = home},
                             .end = {.run = run_end, .home = home},
                             .program = program,
                             .argument = argument,
                             .socket = ends[1],
                             .shared_fd = shared_fd,
                             .shared = shared,
                             .shared_bytes = shared_bytes};
    open_parent();
    offload_submit(parent, &process->start);
    *out_socket = ends[0];
    return process;
}

void *side_process_shared_memory(const SideProcess *process) {
    return process->shared;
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
