/* The rule that no writer takes room below its level in SpaceBudget. Each record that reaches the
 * log is judged by the room that its worker can have seen since its last turn. */
#pragma once

#include "io/worker.h"

/* These concern the machine whose turn it is. */
void levels_before_input(const Worker *worker);
void levels_after_turn(const Worker *worker);
