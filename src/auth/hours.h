/* Hours: the times of day at which a user may be connected. */
#pragma once

#include "auth/claims.h"

/* Whether now is one of them, and for how long: out_left_s, INT64_MAX without any hours.
 * ERR_DENIED: it is not. ERR_NOT_FOUND: the time zone is not known. Reads the zone's file when one
 * is named. */
MUST_CHECK Status hours_check(const UserGrant *grant, int64_t now_s, int64_t *out_left_s);
