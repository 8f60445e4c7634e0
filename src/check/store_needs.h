/* StoreNeeds: whether a store has the index files and segments that its newest checkpoint refers
 * to. The log cannot tell: a segment that is lost before the floor looks like a recycled one. */
#pragma once

#include "store/tool/store_check.h"

/* Adds what dir lacks to check. dir is a store, also one in use, or a backup's target. visit->state
 * gets the checkpoint's states. Sets check->is_locked if they are encrypted and key is empty; a
 * running server gives its cipher instead, others NULL. Errors as store_check; ERR_AGAIN: each
 * checkpoint was replaced while it was read. Reads the positions of all messages, and a block of
 * each segment. */
MUST_CHECK Status store_needs_check(const char *dir, Slice key, const Cipher *cipher,
                                    const StoreVisitor *visit, StoreCheck *check);
/* The JSON is the payload of the catalog's entries 8 and 50, {"group":N,...}. The result is 0 if it
 * names no group. */
uint32_t store_needs_group_of(Slice json);
