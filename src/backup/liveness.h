/* Liveness: whether a server still makes backups, as far as a target tells. It does while its last
 * one is within two intervals. histories.h builds on this. No I/O. */
#pragma once

#include "backup/repository.h"

typedef enum Liveness {
    LIVENESS_OVERDUE,
    LIVENESS_UNKNOWN, /* it has no schedule, and its last backup is not two weeks old */
    LIVENESS_ALIVE,
} Liveness;

/* Two intervals and a few seconds have passed since last_ns. every_ns is not 0. */
bool liveness_is_overdue(int64_t last_ns, int64_t every_ns, int64_t now_ns);
/* This judges the server whose last backup that is. Its interval is that of its ScheduleMark.
 * Without one, as with release 0.4 or cron, it is the time that regularly lies between its last
 * backups. */
Liveness liveness_of(const Repository *repository, const BackupName *last, int64_t now_ns);
