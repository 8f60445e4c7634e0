#include "backup/liveness.h"

#include <stdlib.h>

#include "io/clock.h"

enum {
    GRACE_S = 10,
    UNSCHEDULED_S = 7 * 24 * 3600, /* stands in for an interval that is not known */
    PAUSES_MAX = 16,               /* that are looked at */
    PAUSE_S_MIN = 50,              /* backups by hand follow each other sooner */
    PAUSE_TOLERANCE_SHARE = 10,
};

bool liveness_is_overdue(int64_t last_ns, int64_t every_ns, int64_t now_ns) {
    return now_ns > last_ns && (now_ns - last_ns - (int64_t)GRACE_S * NS_PER_S) / 2 > every_ns;
}

/* The longest pause that has come twice. Further backups by hand only make shorter ones, and an
 * outage makes a single one. 0: there is none. */
static int64_t find_regular_pause(const Repository *repository, const BackupName *last) {
    int64_t pauses_ns[PAUSES_MAX], longest_ns = 0, later_ns = last->time_ns;
    size_t count = 0;

    for (const BackupName *backup = last; backup > repository->backups.at && count < PAUSES_MAX;) {
        if (!series_equal((--backup)->series, last->series))
            continue;
        const int64_t pause_ns = later_ns - backup->time_ns;
        later_ns = backup->time_ns;
        if (pause_ns < (int64_t)PAUSE_S_MIN * NS_PER_S)
            continue;
        for (size_t i = 0; i < count; i++)
            if (pause_ns > longest_ns &&
                llabs(pause_ns - pauses_ns[i]) <= pause_ns / PAUSE_TOLERANCE_SHARE)
                longest_ns = pause_ns;
        pauses_ns[count++] = pause_ns;
    }
    return longest_ns;
}

Liveness liveness_of(const Repository *repository, const BackupName *last, int64_t now_ns) {
    int64_t every_ns = repository_interval_at(repository, last->series, last->number);

    if (every_ns == 0)
        every_ns = find_regular_pause(repository, last);
    if (liveness_is_overdue(last->time_ns, every_ns ? every_ns : (int64_t)UNSCHEDULED_S * NS_PER_S,
                            now_ns))
        return LIVENESS_OVERDUE;
    return every_ns ? LIVENESS_ALIVE : LIVENESS_UNKNOWN;
}
