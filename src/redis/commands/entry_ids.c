#include "redis/commands/entry_ids.h"

enum { ID_BYTES_MAX = 127 };

bool argument_entry_id(Unit *unit, Slice text, uint64_t default_seq, EntryId *out_id) {
    const size_t dash = slice_find(text, '-');
    EntryId id = {.seq = default_seq};

    if (text.len > ID_BYTES_MAX || !unsigned_parse(slice_first(text, dash), &id.ms) ||
        (dash < text.len && !unsigned_parse(slice_from_at(text, dash + 1), &id.seq)))
        return refuse(unit, "ERR Invalid stream ID specified as stream command argument");
    *out_id = id;
    return true;
}

bool entry_id_increment(EntryId *id) {
    if (entry_id_compare(*id, ENTRY_ID_MAX) == 0)
        return false;
    *id = id->seq == UINT64_MAX ? (EntryId){id->ms + 1, 0} : (EntryId){id->ms, id->seq + 1};
    return true;
}

bool entry_id_decrement(EntryId *id) {
    if (!id->ms && !id->seq)
        return false;
    *id = id->seq ? (EntryId){id->ms, id->seq - 1} : (EntryId){id->ms - 1, UINT64_MAX};
    return true;
}

uint64_t count_entries_before(Collection *stream, EntryId id) {
    return collection_count_before(stream, &(Element){.id = id});
}

uint64_t count_entries_up_to(Collection *stream, EntryId id) {
    return entry_id_increment(&id) ? count_entries_before(stream, id) : collection_len(stream);
}
