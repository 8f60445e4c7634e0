/* Limits the process's memory and system calls. It is done with prctl, which systemd's
 * @system-service and the usual profiles of containers allow. */
#include <errno.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/futex.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <time.h>

#include "lua/lua_private.h"

#if defined(__x86_64__)
#define OWN_ARCH AUDIT_ARCH_X86_64
#elif defined(__aarch64__) && __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
#define OWN_ARCH AUDIT_ARCH_AARCH64
#else
#define OWN_ARCH 0
#endif

enum {
    /* Lua nests 200 calls of C functions, and some have a buffer of 8 KiB. */
    STACK_BYTES_MAX = 4 * 1024 * 1024,
    CODE_BYTES_MAX = 12 * 1024 * 1024,
};

/* An argument is read by its low half, which is all that the kernel uses of these. */
#define LOAD(field)    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define ALLOW          BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)
#define KILL           BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS)
#define FAIL(error)    BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (error))
#define IF(value, len) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 0, len)
#define REQUIRE(field, value) LOAD(field), BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 1, 0), KILL
#define EITHER(field, a, b)   LOAD(field), IF(a, 1), ALLOW, IF(b, 1), ALLOW, KILL

enum { REQUIRE_LEN = 3, EITHER_LEN = 6 };

// clang-format off
static struct sock_filter filter[] = {
    REQUIRE(arch, OWN_ARCH),
    LOAD(nr),
    IF(SYS_futex, EITHER_LEN), EITHER(args[1], FUTEX_WAIT, FUTEX_WAKE),
    IF(SYS_read, 1), ALLOW, /* The socket is the only descriptor. */
    IF(SYS_write, 1), ALLOW,
    IF(SYS_brk, 1), ALLOW,
    IF(SYS_munmap, 1), ALLOW,
    IF(SYS_mremap, 1), ALLOW,
    IF(SYS_exit_group, 1), ALLOW,
    IF(SYS_getcpu, 1), ALLOW,
    IF(SYS_clock_gettime, EITHER_LEN), EITHER(args[0], CLOCK_PROCESS_CPUTIME_ID, CLOCK_MONOTONIC),
    /* Depending on its release and its settings, malloc asks for huge pages and names its mappings.
     * It does without both if they are refused. */
    IF(SYS_madvise, 1), FAIL(EINVAL),
    IF(SYS_prctl, REQUIRE_LEN + 1), REQUIRE(args[0], PR_SET_VMA), FAIL(EINVAL),
    IF(SYS_mmap, REQUIRE_LEN + 4),
    REQUIRE(args[2], PROT_READ | PROT_WRITE),
    LOAD(args[3]), IF(MAP_PRIVATE | MAP_ANONYMOUS, 1), ALLOW, FAIL(ENOMEM),
    KILL,
};
// clang-format on

/* A limit that is lower already stays. */
static bool limit(int resource, rlim_t soft, rlim_t hard) {
    struct rlimit now;

    if (getrlimit(resource, &now) != 0)
        return false;
    now.rlim_max = hard < now.rlim_max ? hard : now.rlim_max;
    now.rlim_cur = soft < now.rlim_max ? soft : now.rlim_max;
    return setrlimit(resource, &now) == 0;
}

const char *confine(void) {
    const struct sock_fprog program = {sizeof filter / sizeof *filter, filter};
    const rlim_t all_bytes = SCRIPT_MEMORY_BYTES_MAX + STACK_BYTES_MAX + CODE_BYTES_MAX;
    sigset_t signals;

    if (!OWN_ARCH) {
        errno = ENOSYS;
        return "a seccomp filter for this processor";
    }
    /* A signal to the whole service must not end scripts while the server still serves. */
    (void)sigfillset(&signals);
    (void)sigprocmask(SIG_SETMASK, &signals, NULL);
    /* If the server has died before this, the socket is closed. */
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0)
        return "PR_SET_PDEATHSIG";
    if (!limit(RLIMIT_CORE, 0, 0) || !limit(RLIMIT_STACK, STACK_BYTES_MAX, STACK_BYTES_MAX) ||
        !limit(RLIMIT_AS, all_bytes, all_bytes) ||
        !limit(RLIMIT_DATA, SCRIPT_FIRST_MEMORY_BYTES, SCRIPT_MEMORY_BYTES_MAX))
        return "setrlimit";
    /* A handler of core dumps ignores RLIMIT_CORE, and a dump would have the values of keys. */
    if (prctl(PR_SET_DUMPABLE, 0) != 0)
        return "PR_SET_DUMPABLE";
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
        prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) != 0)
        return "the seccomp filter";
    return NULL;
}
