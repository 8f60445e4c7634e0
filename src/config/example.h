/* Examples of the options that have a form of their own, for messages about a wrong value. */
#pragma once

#include "proto/conf.h"

/* NULL: the option has no example, or the value is of a type that it takes. */
const char *example_instead_of(const ConfValue *value);
