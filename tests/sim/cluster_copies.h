/* Counts the copies of streams in the servers themselves, whatever the health checks say. */
#pragma once

#include "cluster_ledger.h"

/* Call it as time passes. From then on a copy must have the entries of some seconds ago. */
void copies_note_entries(void);
/* Replicas on running servers that are whole and vote. */
unsigned copies_count(const Book *book);
/* Ends the seed if a live stream has fewer copies, or fewer than all if it is to have fewer. */
void copies_require(const Book *book, unsigned least);
/* Each stream has all its copies and no other voter. Just the servers vote in the meta group. */
void copies_require_all(void);
