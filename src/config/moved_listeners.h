/* A reload cannot close or move a listener: the listener stays where it is until a restart. Its TLS
 * and its login do change at once, so a block that is deleted would leave its listener open to
 * everybody. */
#pragma once

#include "config/options.h"

/* Before options_compare. ERR_UNSUPPORTED: now closes or moves a listener, and takes away what
 * guards it; out_error names the listener. */
MUST_CHECK Status moved_listeners_check(const Options *old, const Options *now, Buf *out_error);
