/* A reload cannot close or move a door: the door stays where it is until a restart. Its TLS and its
 * login do change at once, so a block that is deleted would leave its door open to everybody. */
#pragma once

#include "server/config/options.h"

/* Before options_compare. ERR_UNSUPPORTED: now closes or moves a door, and takes away what guards
 * it; out_error names the door. */
MUST_CHECK Status moved_doors_check(const Options *old, const Options *now, Buf *out_error);
