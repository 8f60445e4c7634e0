#include "io/file_limit.h"

#include <errno.h>
#include <limits.h>
#include <sys/resource.h>

#include "base/log.h"
#include "io/atomic_count.h"
#include "io/clock.h"

enum { KEPT_SHARE = 4, KEPT_MIN = 192, KEPT_MAX = 16384 };
#define REPORT_INTERVAL_NS ((uint64_t)60 * NS_PER_S)

uint64_t file_limit(void) {
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_max < INT_MAX ? limit.rlim_max
                                                                             : INT_MAX;
}

uint64_t file_limit_kept(void) {
    const uint64_t limit = file_limit(), share = limit / KEPT_SHARE;

    if (share < KEPT_MIN)
        return limit / 2 < KEPT_MIN ? limit / 2 : KEPT_MIN;
    return share < KEPT_MAX ? share : KEPT_MAX;
}

void file_limit_report(FileShortage shortage) {
    static AtomicCount silent_until_ns[2];
    const int why = errno;
    const uint64_t now_ns = clock_mono_ns();

    if (now_ns < atomic_count_get(&silent_until_ns[shortage]))
        return;
    atomic_count_set(&silent_until_ns[shortage], now_ns + REPORT_INTERVAL_NS);
    LOG_WARNING(
        shortage == SHORTAGE_OF_FILE ? "too many open files: reads and writes of the store may fail"
                                     : "too many open files: new connections are refused",
        "limit=%llu next=\"no data is lost; raise the hard limit (LimitNOFILE, ulimit -n)\"",
        (unsigned long long)file_limit());
    errno = why;
}
