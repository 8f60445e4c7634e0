#include "store/format/outcome_note.h"

enum { GROUP, INDEX, ENTRIES, BASE, RESULT, FIELDS };
enum { VERDICT_SHIFT = 2, SEQUENCES_SHIFT = 4, TWO_BITS = 3 };

void outcome_run_write(const OutcomeRun *run, Buf *out) {
    const EntryOutcome *first = &run->first;
    uint64_t fields[FIELDS] = {first->group, first->index, run->entries, first->base, first->kind};

    if (first->sequences <= UINT64_MAX >> SEQUENCES_SHIFT) /* a purge may skip even more */
        fields[RESULT] |= first->sequences << SEQUENCES_SHIFT | (uint64_t)first->verdict
                                                                    << VERDICT_SHIFT;
    for (size_t i = 0; i < FIELDS; i++) {
        for (; fields[i] >= 0x80; fields[i] >>= 7)
            buf_append_char(out, (char)(fields[i] | 0x80));
        buf_append_char(out, (char)fields[i]);
    }
}

bool outcome_run_read(Slice *from, OutcomeRun *out_run) {
    uint64_t fields[FIELDS] = {0}, end;
    size_t at = 0;

    for (unsigned i = 0, shift = 0; i < FIELDS; at++) {
        if (at == from->len || shift > 63)
            return false;
        const uint8_t byte = (uint8_t)from->ptr[at];
        fields[i] |= (uint64_t)(byte & 0x7f) << shift;
        shift = byte & 0x80 ? shift + 7 : 0;
        i += shift == 0;
    }
    const uint8_t verdict = fields[RESULT] >> VERDICT_SHIFT & TWO_BITS;
    if (fields[GROUP] > UINT32_MAX || fields[ENTRIES] == 0 || verdict > VERDICT_REFUSED ||
        __builtin_add_overflow(fields[INDEX], fields[ENTRIES], &end))
        return false;
    *out_run = (OutcomeRun){{.index = fields[INDEX],
                             .base = fields[BASE],
                             .sequences = fields[RESULT] >> SEQUENCES_SHIFT,
                             .group = (uint32_t)fields[GROUP],
                             .kind = fields[RESULT] & TWO_BITS,
                             .verdict = verdict},
                            fields[ENTRIES]};
    *from = slice_from_at(*from, at);
    return true;
}
