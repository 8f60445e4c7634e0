#include "mutants.h"
#include "stream/consumer/priority.h"
#include "stream/consumer/pull.h"

#define priority_admits(consumer, request)                                                         \
    (is_mutant(SHARE_PIN) || priority_admits(consumer, request))
#include "stream/consumer/pull.c"
