#include "journal/journal.h"
#include "space_mutants.h"

#define journal_health(journal) (space_mutation == KEEP_OLD_SNAPSHOT ? OK : journal_health(journal))
#include "journal/raft/replica_snapshot.c"
