/* Wait: work that goes on when something has happened: an index is applied, bytes are read, the
 * next turn has come. The waiter embeds it; whoever knows of the event keeps a List of them. */
#pragma once

#include <stdint.h>

#include "base/list.h"

typedef enum WaitEnd {
    WAIT_READY,
    WAIT_TIMED_OUT,
    WAIT_GONE,      /* the keeper of the list is deleted */
    WAIT_ABANDONED, /* the server stops or has lost the lead: the client gets no answer */
} WaitEnd;

typedef struct Wait Wait;
struct Wait {
    Link link;
    uint64_t mark; /* the index or sequence that it waits for, if any */
    /* Called once, outside any list. It may free the wait, wait again, and cancel other waits. */
    void (*done)(Wait *wait, WaitEnd end);
};

static inline void wait_add(List *waits, Wait *wait) {
    list_push_back(waits, &wait->link);
}

/* Keeps the list in the order of marks, equal ones as they came. O(waits with a higher mark). */
void wait_add_until(List *waits, Wait *wait, uint64_t mark);

/* done is not called. Harmless on a wait that has ended, or after link_init. */
static inline void wait_cancel(Wait *wait) {
    list_remove(&wait->link);
}

/* Ends all in order. Those that are added meanwhile stay. */
void waits_end(List *waits, WaitEnd end);
/* This ends the first waits with WAIT_READY, as far as their mark is not above this one. */
void waits_reach(List *waits, uint64_t mark);
