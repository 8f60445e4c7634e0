/* What the engine returns: it has no numbers of its own (src/consensus/src/abi.rs). */
#include "base/status.h"

extern const Status consensus_statuses[8];
const Status consensus_statuses[8] = {OK,         ERR_SYNTAX, ERR_NOT_FOUND, ERR_EXISTS,
                                      ERR_CLOSED, ERR_DENIED, ERR_CORRUPT,   ERR_BUSY};
