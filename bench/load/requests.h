/* Keeps a window of requests outstanding on each connection. */
#pragma once

#include <stdint.h>

#include "conn.h"

typedef struct {
    uint64_t ts, a, b; /* when the operation began; two values for the workload's own use */
    int step;
    bool busy;
} Slot;

extern Conn **senders;
extern Slot *slots;
extern uint64_t issued;
extern void (*issue)(Conn *, int, Slot *);
/* Returns 1 if the operation is done, 0 if it continues, -1 if it failed. */
extern int (*complete)(Conn *, int, Slot *, Message *);
extern void (*on_other_message)(Conn *, Message *);

void send_request(Conn *c, int s, const char *subject, int sl, const char *h, int hl,
                  const void *payload, int n);
/* Calls issue for each free slot and complete for each reply, until the count or time is up. */
void run_requests(void);
void run_reqrep(void);
