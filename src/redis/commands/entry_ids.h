/* The ids of a stream's entries as arguments. */
#pragma once

#include "redis/commands/elements.h"

static constexpr EntryId ENTRY_ID_MAX = {UINT64_MAX, UINT64_MAX};

/* The text is "ms-seq", or "ms" with the default. False means that an error is the reply. */
bool argument_entry_id(Unit *unit, Slice text, uint64_t default_seq, EntryId *out_id);
/* These step to the neighbour. False means that there is none. */
bool entry_id_increment(EntryId *id);
bool entry_id_decrement(EntryId *id);

uint64_t count_entries_before(Collection *stream, EntryId id);
uint64_t count_entries_up_to(Collection *stream, EntryId id);
