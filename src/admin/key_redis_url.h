/* The REDIS_URL of an access key. */
#pragma once

#include "admin/side.h"

/* key is the server's answer with its secret. If it has Redis databases, this adds "redis_url" for
 * the server that side is connected to, or else a warning that says why there is none. */
void key_add_redis_url(Side *side, json_t *key);
