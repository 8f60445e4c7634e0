#include "space_mutants.h"
#include "store/log/log.h"
#include "store/log/log_space.h"

#define log_size_of(log, segment)                                                                  \
    (space_mutation == CLEAN_WHAT_BARELY_FITS ? 0 : log_size_of(log, segment))
#define log_file_bytes(log) (space_mutation == IGNORE_CONTENTION ? 0 : log_file_bytes(log))
#include "journal/maintenance/clean_room.c"
