/* A load generator for any server of the NATS protocol. It has one thread and shares no code with
 * the server. Each workload verifies what it gets, and the result is one line of JSON.
 *
 *   loadgen -w WORKLOAD -s IP:PORT[,...] [--pid PID[,...]] [options of options.h]
 *
 * Exit code 2: a check failed. 3: the workload could not run. */
#include <signal.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>

#include "conn.h"
#include "consume.h"
#include "control.h"
#include "measure.h"
#include "objects.h"
#include "options.h"
#include "pubsub.h"
#include "requests.h"
#include "scale.h"
#include "scan.h"
#include "store.h"
#include "watch.h"

static void run_pull(void) {
    run_consume(true);
}

static void run_push(void) {
    run_consume(false);
}

static void run_bucket(void) {
    control_open();
    create_bucket();
}

static const struct {
    const char *name;
    void (*run)(void);
} workloads[] = {
    {"pubsub", run_pubsub},     {"reqrep", run_reqrep}, {"jspub", run_jspub},
    {"kvput", run_kvput},       {"kvget", run_kvget},   {"kvcas", run_kvcas},
    {"kvwatch", run_kvwatch},   {"info", run_info},     {"pull", run_pull},
    {"push", run_push},         {"replay", run_replay}, {"objput", run_objput},
    {"objget", run_objget},     {"storm", run_storm},   {"idle", run_idle},
    {"submem", run_submem},     {"scan", run_scan},     {"bucket", run_bucket},
    {"objstore", run_objstore},
};

int main(int argc, char **argv) {
    options_parse(argv + 1);
    if ((size_t)options.size > sizeof pattern)
        die("--size is at most %zu", sizeof pattern);
    signal(SIGPIPE, SIG_IGN);
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        setrlimit(RLIMIT_NOFILE, &files);
    }
    epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    init_pattern();
    for (size_t i = 0; i < sizeof workloads / sizeof *workloads; i++) {
        if (strcmp(workloads[i].name, options.workload) == 0) {
            workloads[i].run();
            return print_result(options.workload, options.n);
        }
    }
    die("unknown workload %s", options.workload);
}
