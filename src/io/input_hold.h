/* InputHold: stops the input of one connection behind the operation that is being acted on, while
 * that operation goes on in later turns. So what the peer has sent behind it cannot overtake it. */
#pragma once

#include "io/worker.h"

typedef struct InputHold { /* private */
    Link link;
    struct Conn *conn; /* NULL: it has closed */
} InputHold;

/* From within on_data, at any depth. The owner of the connection asks conn_yields after each
 * operation. False: the work comes from no connection, or from one whose input cannot wait. */
bool input_hold_begin(Worker *worker, InputHold *hold);
/* The input goes on in the next turn. The connection may have closed meanwhile. */
void input_hold_end(InputHold *hold);
