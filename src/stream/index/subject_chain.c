#include "stream/index/subject_chain.h"

#include <stdckdint.h>

#include "base/assert.h"
#include "store/index_file/index_link.h"

/* next_seq 0: seq is the last. */
static void set_next(MsgIndex *index, uint64_t seq, uint64_t next_seq) {
    msg_index_edit(index, seq)->next = (next_seq ? index_link(seq, next_seq) : 0) & MSG_NEXT_FAR;
}

void subject_chain_add(MsgIndex *index, const SubjectIndex *subjects, SubjectId id, uint64_t seq,
                       MsgSlot *slot) {
    SubjectEntry *entry = subject_index_entry(subjects, id);
    slot->subject = id;
    if (entry->count == 0)
        entry->first = seq;
    else
        set_next(index, entry->last, seq);
    entry->last = seq;
    entry->count++;
}

/* The subject's first message that is a whole number of periods above candidate. It looks only at
 * periods that have messages. */
static uint64_t find_wrapped(const MsgIndex *index, SubjectId subject, uint64_t candidate) {
    for (uint64_t live; (live = msg_index_next(index, candidate)) != 0;) {
        candidate = live - (live - candidate) % INDEX_FILE_NEXT_PERIOD;
        if (candidate == live && msg_index_get(index, live)->subject == subject)
            return live;
        if (ckd_add(&candidate, candidate, INDEX_FILE_NEXT_PERIOD))
            break;
    }
    return 0;
}

uint64_t subject_chain_next(const MsgIndex *index, uint64_t seq, const MsgSlot *slot) {
    if (slot->next < INDEX_FILE_NEXT_WRAPS)
        return slot->next ? seq + slot->next : 0;
    if (slot->next != MSG_NEXT_FAR)
        return find_wrapped(index, slot->subject, seq + slot->next);
    return msg_index_next_of_subject(index, seq + MSG_NEXT_FAR, slot->subject);
}

bool subject_chain_seek_within(const MsgIndex *index, const SubjectIndex *subjects, SubjectId id,
                               uint64_t from, uint64_t *steps, uint64_t *out_seq) {
    id = subject_index_settle(subjects, id);
    const SubjectEntry *entry = subject_index_entry(subjects, id);
    if (entry->count == 0 || from > entry->last || from <= entry->first) {
        *out_seq = entry->count && from <= entry->first ? entry->first : 0;
        return true;
    }
    const MsgSlot *before = msg_index_get(index, from - 1);
    if (before && before->subject == id) {
        *out_seq = subject_chain_next(index, from - 1, before);
        return true;
    }

    MsgScan scan;
    uint64_t chained = entry->first, scanned;
    msg_scan_up(&scan, index, from);
    for (; *steps; --*steps) {
        const MsgSlot *slot = msg_scan_next_up(&scan, &scanned);
        chained = slot && slot->subject == id
                      ? scanned
                      : subject_chain_next(index, chained, msg_index_get(index, chained));
        if (chained == 0 || chained >= from) {
            *out_seq = chained;
            return true;
        }
    }
    return false;
}

uint64_t subject_chain_seek(const MsgIndex *index, const SubjectIndex *subjects, SubjectId id,
                            uint64_t from) {
    uint64_t seq = 0;
    (void)subject_chain_seek_within(index, subjects, id, from, &(uint64_t){UINT64_MAX}, &seq);
    return seq;
}

uint64_t subject_chain_upto(const MsgIndex *index, const SubjectIndex *subjects, SubjectId id,
                            uint64_t upto) {
    id = subject_index_settle(subjects, id);
    const SubjectEntry *entry = subject_index_entry(subjects, id);
    if (entry->count == 0 || upto < entry->first)
        return 0;
    if (upto >= entry->last)
        return entry->last;

    MsgScan scan;
    uint64_t chained = entry->first, scanned;
    msg_scan_down(&scan, index, upto);
    for (;;) {
        const MsgSlot *slot = msg_scan_next_down(&scan, &scanned);
        if (slot && slot->subject == id)
            return scanned;
        uint64_t next = subject_chain_next(index, chained, msg_index_get(index, chained));
        if (next == 0 || next > upto)
            return chained;
        chained = next;
    }
}

void subject_chain_remove(MsgIndex *index, const SubjectIndex *subjects, uint64_t seq,
                          const MsgSlot *slot) {
    SubjectEntry *entry = subject_index_entry(subjects, slot->subject);
    ASSERT(entry->count > 0);

    if (entry->count == 1) {
        entry->count = 0;
        return;
    }
    uint64_t next = subject_chain_next(index, seq, slot);
    if (seq == entry->first) {
        entry->first = next;
    } else {
        uint64_t before = subject_chain_upto(index, subjects, slot->subject, seq - 1);
        set_next(index, before, next);
        if (seq == entry->last)
            entry->last = before;
    }
    entry->count--;
}

uint64_t subject_chain_count(const MsgIndex *index, const SubjectIndex *subjects, SubjectId id,
                             const SubjectEntry *entry, uint64_t from) {
    if (entry->count == 0 || from > entry->last)
        return 0;
    if (from <= entry->first)
        return entry->count;
    if (entry->count == index->live)
        return msg_index_count_from(index, from);

    bool is_near_end = entry->last - from < from - entry->first;
    uint64_t counted = 0;
    uint64_t seq = is_near_end ? subject_chain_seek(index, subjects, id, from) : entry->first;
    for (; seq && (is_near_end || seq < from); counted++)
        seq = subject_chain_next(index, seq, msg_index_get(index, seq));
    return is_near_end ? counted : entry->count - counted;
}
