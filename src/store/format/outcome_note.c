#include "store/format/outcome_note.h"

#include <stdckdint.h>

#include "base/varint.h"

enum { GROUP, INDEX, ENTRIES, BASE, RESULT, FIELDS };
enum { VERDICT_SHIFT = 2, SEQUENCES_SHIFT = 4, TWO_BITS = 3 };

void outcome_run_write(const OutcomeRun *run, Buf *out) {
    const EntryOutcome *first = &run->first;
    uint64_t fields[FIELDS] = {first->group, first->index, run->entries, first->base, first->kind};

    if (first->sequences <= UINT64_MAX >> SEQUENCES_SHIFT) /* a purge may skip even more */
        fields[RESULT] |= first->sequences << SEQUENCES_SHIFT | (uint64_t)first->verdict
                                                                    << VERDICT_SHIFT;
    for (size_t i = 0; i < FIELDS; i++)
        varint_write(out, fields[i]);
}

bool outcome_run_read(Slice *from, OutcomeRun *out_run) {
    uint64_t fields[FIELDS] = {0}, end;
    Slice rest = *from;

    for (size_t i = 0; i < FIELDS; i++)
        if (varint_read(&rest, &fields[i]) != OK)
            return false;
    const uint8_t verdict = fields[RESULT] >> VERDICT_SHIFT & TWO_BITS;
    if (fields[GROUP] > UINT32_MAX || fields[ENTRIES] == 0 || verdict > VERDICT_REFUSED ||
        ckd_add(&end, fields[INDEX], fields[ENTRIES]))
        return false;
    *out_run = (OutcomeRun){{.index = fields[INDEX],
                             .base = fields[BASE],
                             .sequences = fields[RESULT] >> SEQUENCES_SHIFT,
                             .group = (uint32_t)fields[GROUP],
                             .kind = fields[RESULT] & TWO_BITS,
                             .verdict = verdict},
                            fields[ENTRIES]};
    *from = rest;
    return true;
}
