/* The state of all streams, as their entries tell it: messages, sequences, and where consumers
 * stand. A replay of the same entries must come to the same state, whatever was done by the server
 * that made them. */
#pragma once

/* Call this on the open server when nothing is on its way: what it has now is to be found again. */
void state_sim_note(void);
/* A server was opened, and has done nothing yet. Fails the seed when the state is another one than
 * was noted, which is forgotten. */
void state_sim_compare(void);
/* What was noted does not hold any more. */
void state_sim_forget(void);
