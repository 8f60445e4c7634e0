/* Servers that lose the lead of their streams, and lead them again: what replica.h does to a
 * stream, with nobody else there. Entries that are on their way then count all the same, but who
 * made them never hears of it. */
#pragma once

/* All streams lose it. */
void lead_sim_lose(void);
/* Those that have applied what was on its way lead again. False: some have not. */
bool lead_sim_take(void);
/* A server was opened. */
void lead_sim_reset(void);
