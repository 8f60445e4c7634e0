/* Compares passwords and tokens, plain or bcrypt. auth.h declares the calls that other folders use.
 */
#pragma once

#include "base/slice.h"

bool secret_is_hash(Slice secret);
/* Takes as long for a wrong secret as for the right one. */
bool secret_equal(Slice want, Slice have);
