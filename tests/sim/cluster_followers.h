/* Mirrors and sources whose origin has lost messages: what docs/reference/regions.md promises. */
#pragma once

#include "cluster_ledger.h"

/* A rescue leaves only this replica of the follower, and its origin ends at origin_last_seq. Before
 * the ledger goes back for the origin. */
void follower_note_rollback(Book *book, const Stream *survivor, uint64_t origin_last_seq);
bool follower_has_seen_rollback(const Book *book);
/* This audits its replica on server n, if there is one. The origin is audited. */
void follower_audit_rollback(unsigned n, const Book *book);
