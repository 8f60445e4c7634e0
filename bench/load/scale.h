/* The cost of connects, idle connections and subscriptions. */
#pragma once

void run_storm(void);
void run_idle(void);
void run_submem(void);
