/* Only the server where a request comes in knows its sender's permissions. */
#pragma once

#include "bus/bus.h"

/* Returns message, a request to the API, or a copy in the turn's arena with LACKS_DIRECT_GETS
 * (lifecycle/stream_answer.h). */
const Message *direct_rights_mark(const Message *message);
