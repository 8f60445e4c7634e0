/* Whether a consumer was made to read one subject, as clients make one to download an object. */
#pragma once

#include "stream/consumer/consumer_set.h"

/* A consumer has subject as its only filter. Those that other servers host count too.
 * O(consumers). */
bool consumer_set_names_subject(const ConsumerSet *set, Slice subject);
