#include "io/file_lease.h"

#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <unistd.h>

#include "io/thread.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t started = PTHREAD_COND_INITIALIZER;
static Thread *listener; /* runs until the process ends */
static pid_t listener_id;
static void (*tell_break)(void);

static void listen_for_breaks(void *cookie) {
    (void)cookie;
    sigset_t set;
    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGIO);
    (void)pthread_mutex_lock(&lock);
    listener_id = gettid();
    (void)pthread_cond_broadcast(&started);
    (void)pthread_mutex_unlock(&lock);
    for (;;)
        if (sigwaitinfo(&set, NULL) == SIGIO)
            tell_break();
}

/* Returns the id of the thread; 0 when it cannot be started. */
static pid_t start_listener(void (*on_break)(void)) {
    (void)pthread_mutex_lock(&lock);
    if (!listener) {
        tell_break = on_break;
        (void)(thread_start("leases", listen_for_breaks, NULL, &listener) == OK);
    }
    while (listener && !listener_id)
        (void)pthread_cond_wait(&started, &lock);
    pid_t id = listener_id;
    (void)pthread_mutex_unlock(&lock);
    return id;
}

/* The kernel gives out the lowest free descriptor. Clients and the log need the upper half more. */
static bool can_spare(int fd) {
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) == 0 && (rlim_t)fd < limit.rlim_cur / 2;
}

int file_lease_open(const char *path, void (*on_break)(void)) {
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    /* The owner comes first: SIGIO would end the process if another thread got it. */
    struct f_owner_ex owner = {.type = F_OWNER_TID, .pid = start_listener(on_break)};
    if (owner.pid && can_spare(fd) && fcntl(fd, F_SETOWN_EX, &owner) == 0 &&
        fcntl(fd, F_SETLEASE, F_RDLCK) == 0)
        return fd;
    (void)close(fd);
    return -1;
}

bool file_lease_is_broken(int lease) {
    return fcntl(lease, F_GETLEASE) != F_RDLCK;
}

void file_lease_close(int lease) {
    if (lease < 0)
        return;
    (void)fcntl(lease, F_SETLEASE, F_UNLCK); /* a child process may share the descriptor */
    (void)close(lease);
}
