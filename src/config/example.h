/* Examples of the options that have a form of their own, for messages about a wrong value. */
#pragma once

#include "proto/conf.h"

/* What people write for the password of the Redis port, as near_name_is_among takes it, and the end
 * of a message about such a name. */
#define REDIS_PASSWORD_NAMES "requirepass require_password redis_pass*"
#define REDIS_PASSWORD_HINT                                                                        \
    ": for a Redis password, write redis { authorization { token: PASSWORD } }"

/* NULL: the option has no example, or the value is of a type that it takes. */
const char *example_instead_of(const ConfValue *value);
