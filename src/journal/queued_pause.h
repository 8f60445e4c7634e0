/* QueuedPause: a pause for an owner that reads the group's state, and then appends one entry that
 * must directly follow that state. Any number of them may wait, beside a journal_pause. Each keeps
 * its place among the entries and counts as one in flight, so nothing changes the state meanwhile,
 * not even expiry. */
#pragma once

#include "journal/journal.h"

/* It is embedded in its owner. Zeroed but for drained, it is idle. */
typedef struct QueuedPause QueuedPause;
struct QueuedPause {
    /* It runs once, maybe at once, when all earlier entries are applied or refused. */
    void (*drained)(QueuedPause *pause);
    struct HeldEntry *held; /* It is NULL while the pause is idle. */
};

/* Entries that are appended from now on wait. The owner uses journal_append_past_pause. */
void journal_queue_pause(Journal *journal, JournalGroup *group, QueuedPause *pause);
/* The owner may call this at any time, and must before the group leaves. */
void journal_end_pause(Journal *journal, JournalGroup *group, QueuedPause *pause);
/* This ends a pause that is not idle, and lets nothing behind it go on. The group leaves next. */
void journal_forget_pause(JournalGroup *group, QueuedPause *pause);
