/* Pull and push consumers, and the replay of a bucket. */
#pragma once

#include <stdint.h>

extern uint64_t consumed;
extern uint64_t expected_count;
extern char delivery_inbox[64];

void await_messages(double secs);
void run_consume(bool pull);
/* All keys of a bucket, as a new watcher gets them. */
void run_replay(void);
