/* Networks: "10.0.0.0/8", "fd00::/8". */
#pragma once

#include "base/slice.h"

/* Whether the address lies in that network; false when one of them is no such text. */
bool network_has(Slice network, Slice address);
bool network_is_valid(Slice network);
