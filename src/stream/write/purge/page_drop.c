#include "stream/write/purge/page_drop.h"

#include "base/arith.h"
#include "base/mem.h"
#include "journal/store_memory.h"
#include "stream/index/subject_base.h"
#include "stream/index/subject_order.h"
#include "stream/message/match_scan.h"
#include "stream/message/stream_index.h"
#include "stream/write/stream_parts.h"

enum {
    LOSS_BITS_MAX = 12,
    TAKEN_FEW = 1024, /* beyond that, the ids of the files' subjects are worth a table */
    /* After so many subjects have changed, their order is left to the next listing, for
     * which no write waits. */
    ORDERED_MAX = 64 * 1024,
    HEAP_WORK = 15, /* more for a message that frees memory or a blob */
    LOSS_WORK = 16,
    LOOKUP_WORK = 32,
};

/* The messages that a subject has lost since the last flush. Each index file has its own id for a
 * subject, so a subject may have several of these, which are applied in any order. */
typedef struct Loss {
    SubjectId stored; /* as the slots have it; 0: this one is free */
    SubjectId id;     /* on the heap */
    uint32_t count, subject_len;
    uint64_t seq;  /* of the first */
    uint64_t next; /* the subject's message behind them; 0 = none */
    uint64_t subject_last;
} Loss;

struct PageDrop {
    Stream *stream;
    uint64_t messages, bytes; /* removed since the last flush */
    uint64_t alike_until;     /* up to here, only the subject of a message matters to readers */

    unsigned loss_bits;
    Loss losses[]; /* by a hash of `stored`; a collision applies the older one */
};

PageDrop *page_drop_new(Stream *stream) {
    unsigned bits = 2;
    while (bits < LOSS_BITS_MAX && 1u << bits < 4 * stream->state.num_subjects)
        bits++;
    PageDrop *drop = mem_zalloc(sizeof *drop + (sizeof(Loss) << bits));
    drop->stream = stream;
    drop->loss_bits = bits;
    return drop;
}

void page_drop_free(PageDrop *drop) {
    mem_free(drop);
}

/* ---- subjects ---- */

/* Where the id for a subject of the index files is remembered; NULL: nowhere. */
static SubjectId *known_id(PageDrop *drop, SubjectId stored) {
    SubjectBase *base = drop->stream->subjects.base;

    if (!base->purged_ids && base->purge_lookups >= TAKEN_FEW)
        base->purged_ids = mem_zalloc(base->stack->ordinal_count * sizeof *base->purged_ids);
    return base->purged_ids ? &base->purged_ids[stored & ~SUBJECT_OF_BASE] : NULL;
}

/* Returns an id of the base only if seq is the subject's one message. Others are on the heap. */
static SubjectId find_subject(PageDrop *drop, uint64_t seq, SubjectId stored, PageWork *budget) {
    SubjectIndex *subjects = &drop->stream->subjects;
    IndexFileSubject state = {0};

    if (!subject_is_of_base(stored))
        return subject_index_own(subjects, stored);
    SubjectId *known = known_id(drop, stored);
    if (known && *known)
        return subject_index_own(subjects, *known);
    SubjectId id = msg_index_get(drop->stream->index, seq)->subject;
    *budget -= LOOKUP_WORK;
    if (subject_is_of_base(id))
        index_stack_subject(subjects->base->stack, id & ~SUBJECT_OF_BASE, &state);
    if (state.count == 1)
        return id;
    if (++subjects->base->purge_lookups == ORDERED_MAX)
        subject_order_end(subjects);
    if (subject_is_of_base(id)) /* it may stay on the heap until the next index file */
        journal_count_stored(drop->stream->js->journal, 1);
    id = subject_index_own(subjects, id);
    if (known)
        *known = id;
    return id;
}

static void tell_readers(Stream *stream, uint64_t seq, Slice subject, uint64_t count) {
    retained_on_removed(stream, seq, seq, false);
    consumer_set_on_removed_many(stream->consumers, seq, subject, count);
    if (stream->serving != stream->consumers)
        consumer_set_on_removed_many(stream->serving, seq, subject, count);
    if (stream->scan)
        match_scan_on_removed(stream->scan, seq, subject, count);
}

static void apply_loss(Stream *stream, Loss *loss) {
    if (!loss->stored)
        return;
    SubjectEntry *entry = subject_index_entry(&stream->subjects, loss->id);
    tell_readers(stream, loss->seq, subject_entry_text(entry), loss->count);
    ASSERT(entry->count >= loss->count);
    entry->count -= loss->count;
    if (loss->next > entry->first)
        entry->first = loss->next;
    stream_on_subject_shrunk(stream, loss->id);
    loss->stored = 0;
}

static Loss *loss_of(PageDrop *drop, const MsgSlot *slot) {
    return &drop->losses[slot->subject * 2654435761u >> (32 - drop->loss_bits)];
}

/* Returns the length of the subject. */
static size_t add_to_subject(PageDrop *drop, uint64_t seq, const MsgSlot *slot, PageWork *budget) {
    Stream *stream = drop->stream;
    Loss *loss = loss_of(drop, slot);

    if (loss->stored != slot->subject) {
        apply_loss(stream, loss);
        const SubjectId id = find_subject(drop, seq, slot->subject, budget);
        const SubjectEntry *entry = subject_index_entry(&stream->subjects, id);
        if (subject_is_of_base(id)) { /* as most keys of a bucket */
            tell_readers(stream, seq, subject_entry_text(entry), 1);
            subject_index_drop_of_base(&stream->subjects, id);
            stream->state.num_subjects--;
            return entry->len;
        }
        *loss = (Loss){slot->subject, id, 0, entry->len, seq, 0, entry->last};
        *budget -= LOSS_WORK;
    }
    loss->count++;
    if (slot->next && slot->next < INDEX_FILE_NEXT_WRAPS) {
        loss->next = seq + slot->next;
    } else if (seq != loss->subject_last) { /* the subject continues in a later file */
        loss->next = subject_chain_next(stream->index, seq, msg_index_get(stream->index, seq));
        *budget -= LOOKUP_WORK;
    }
    return loss->subject_len;
}

void page_drop_flush(PageDrop *drop) {
    Stream *stream = drop->stream;
    const StreamState *state = &stream->state;

    drop->alike_until = 0;
    if (drop->messages == 0)
        return;
    for (size_t i = 0; i < (size_t)1 << drop->loss_bits; i++)
        apply_loss(stream, &drop->losses[i]);
    stream_set_totals(stream, state->messages - drop->messages, state->bytes - drop->bytes);
    drop->messages = drop->bytes = 0;
    if (!msg_index_get_as_stored(stream->index, state->first_seq))
        stream_update_first(stream);
}

/* ---- pages ---- */

/* seq is any live message of the page. */
static void drop_records(Stream *stream, uint64_t seq, MsgDead dead) {
    if (dead.bytes == 0)
        return;
    stream_note_drop(stream, dead.place, dead.bytes);
    msg_index_drop_bytes(stream->index, seq, dead.place, dead.bytes);
}

static void drop_together(PageDrop *drop, const MsgBits *bits, const MsgSlot *slot,
                          PageWork *budget) {
    Stream *stream = drop->stream;
    const uint64_t first = msg_bits_first(bits);
    const bool is_on_heap = first >= msg_index_base_end(stream->index);
    MsgDead dead = {0}; /* of one segment */

    for (unsigned word = 0; word < MSG_PAGE_WORDS; word++)
        for (uint64_t rest = bits->words[word]; rest; rest &= rest - 1, slot++) {
            const uint64_t seq = msg_bits_seq(bits, word, rest);
            const size_t subject_len = add_to_subject(drop, seq, slot, budget);
            const LogPosition place = slot->place & ~MSG_REF;

            *budget -= is_on_heap || slot->place & MSG_REF ? 1 + HEAP_WORK : 1;
            drop->bytes += stream_accounted_bytes(stream, subject_len, slot->size);
            stream_forget_message(stream, seq, slot, subject_len);
            if (place & MSG_IN_HEAP)
                continue;
            if (!dead.bytes || log_position_segment(place) != log_position_segment(dead.place)) {
                drop_records(stream, first, dead);
                dead = (MsgDead){place, 0};
            }
            dead.bytes += stream_live_bytes(subject_len, slot->place, slot->size);
        }
    drop_records(stream, first, dead);
    drop->messages += msg_bits_count(bits);
    msg_index_remove_many(stream->index, bits);
}

static void drop_each(PageDrop *drop, const MsgBits *bits, PageWork *budget) {
    page_drop_flush(drop);
    for (unsigned word = 0; word < MSG_PAGE_WORDS; word++)
        for (uint64_t rest = bits->words[word]; rest; rest &= rest - 1) {
            stream_drop(drop->stream, msg_bits_seq(bits, word, rest), false);
            *budget -= STREAM_DROP_WORK;
        }
}

/* Counters, schedules and leases depend on single messages. */
static uint64_t find_alike_until(const Stream *stream, uint64_t seq) {
    if (stream->config->allow_msg_counter || stream->parts->schedules || stream->leases)
        return seq;
    uint64_t until = consumer_set_alike_until(stream->consumers, seq);
    if (stream->serving != stream->consumers)
        until = least(until, consumer_set_alike_until(stream->serving, seq));
    return stream->scan ? least(until, match_scan_alike_until(stream->scan, seq)) : until;
}

static bool are_undamaged(const MsgSlot *slots, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (!slots[i].subject || slots[i].size & (MSG_DAMAGED | MSG_UNSEEN))
            return false;
    return true;
}

typedef struct PageLookup {
    const MsgIndex *index;
    const MsgBits *bits;
    MsgSlot *slots;
} PageLookup;

static void look_up_page(void *cookie) {
    const PageLookup *lookup = cookie;
    msg_index_get_many(lookup->index, lookup->bits, lookup->slots);
}

/* Tries what add_to_subject will look up. */
static bool has_subjects(PageDrop *drop, const MsgBits *bits, const MsgSlot *slot) {
    uint64_t page = 0;
    bool has_all = true;

    for (unsigned word = 0; word < MSG_PAGE_WORDS; word++)
        for (uint64_t rest = bits->words[word]; rest; rest &= rest - 1, slot++) {
            if (!subject_is_of_base(slot->subject) ||
                (slot->next && loss_of(drop, slot)->stored == slot->subject))
                continue;
            const SubjectId *known = known_id(drop, slot->subject);
            if (!known || !*known || !slot->next)
                has_all &=
                    stream_index_has_next(drop->stream, msg_bits_seq(bits, word, rest), &page);
        }
    return has_all;
}

bool page_drop_add(PageDrop *drop, const MsgBits *bits, bool may_fail, PageWork *budget) {
    const uint64_t last = msg_bits_last(bits);
    MsgSlot slots[MSG_PAGE_SLOTS];

    PageLookup lookup = {drop->stream->index, bits, slots};
    if (last == 0)
        return true;
    if (last >= drop->alike_until) {
        page_drop_flush(drop);
        drop->alike_until = find_alike_until(drop->stream, msg_bits_first(bits));
    }
    if (!may_fail)
        look_up_page(&lookup);
    else if (!stream_index_try(drop->stream, look_up_page, &lookup) ||
             !has_subjects(drop, bits, slots))
        return false;
    if (last < drop->alike_until && are_undamaged(slots, msg_bits_count(bits)))
        drop_together(drop, bits, slots, budget);
    else
        drop_each(drop, bits, budget);
    return true;
}
