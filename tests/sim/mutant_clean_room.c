#include "base/arith.h"
#include "space_mutants.h"
#include "store/log/log.h"

#define log_size_of(log, segment)                                                                  \
    (space_mutation == CLEAN_WHAT_BARELY_FITS ? 0 : log_size_of(log, segment))
#define least_nonzero(percent, dense_percent)                                                      \
    least_nonzero(percent, space_mutation == CLEAN_IN_VAIN ? 0 : (dense_percent))
#include "journal/maintenance/clean_room.c"
