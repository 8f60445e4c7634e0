/* The lives of the process under test: some steps, an end in order or in the midst of something,
 * a kill or a power cut, and the next one. */
#pragma once

#include "jetstream_sim.h"

/* The process has died, or its streams have lost the lead: nobody is answered any more, and
 * life_end is next. */
bool life_is_over(void);
/* It will be soon: within so many calls that change the disk, or in one of the next turns. */
void life_endanger(const SimOptions *options, unsigned calls_max);
/* Up to steps_max steps. In two of three lives the last one is in danger. */
void life_live(const SimOptions *options, unsigned steps_max, unsigned calls_max,
               void (*step)(void));
/* Ends it, in half of the cases where it stands; the power goes with it, or not. Where only the
 * lead was lost the process goes on. */
void life_end(void);
/* Only what becomes of the disk. */
void life_cut(void);
/* The process went on: life_begin has its streams lead again. */
bool life_goes_on(void);
/* What is on the disk is opened by 1 to 3 workers, without faults. */
void life_begin(SimOptions *options);
