/* MsgBits: some messages of one page of a MsgIndex. Long counts and purges work on these. */
#pragma once

#include "stream/index/msg_index.h"

/* Work on pages is counted in units of about 15 ns. */
typedef int64_t PageWork;

typedef struct MsgBits {
    uint64_t number; /* of the page */
    uint64_t words[MSG_PAGE_WORDS];
} MsgBits;

static inline unsigned msg_bits_count(const MsgBits *bits) {
    return index_file_count(bits->words);
}

/* The sequence of the lowest bit of rest, which is a part of that word. */
static inline uint64_t msg_bits_seq(const MsgBits *bits, unsigned word, uint64_t rest) {
    return bits->number * MSG_PAGE_SLOTS + word * 64 + (unsigned)__builtin_ctzll(rest);
}

/* The lowest and the highest sequence; 0 when there is none. */
static inline uint64_t msg_bits_first(const MsgBits *bits) {
    for (unsigned word = 0; word < MSG_PAGE_WORDS; word++)
        if (bits->words[word])
            return msg_bits_seq(bits, word, bits->words[word]);
    return 0;
}

static inline uint64_t msg_bits_last(const MsgBits *bits) {
    for (unsigned word = MSG_PAGE_WORDS; word-- > 0;)
        if (bits->words[word])
            return msg_bits_seq(bits, word, 1ull << (63 - __builtin_clzll(bits->words[word])));
    return 0;
}

static inline void msg_bits_clear(MsgBits *bits, uint64_t seq) {
    bits->words[seq % MSG_PAGE_SLOTS / 64] &= ~(1ull << (seq % 64));
}

/* The first live message at or above from, with the later ones of its page. False: there is none.
 */
bool msg_index_bits_from(const MsgIndex *index, uint64_t from, MsgBits *out_bits);

/* In the following, bits has at least one message, and all are live. */

/* The index file that has them, and their page in it. NULL: they are on the heap. */
IndexFile *msg_index_file_of(const MsgIndex *index, const MsgBits *bits,
                             const IndexFilePage **out_page);
/* Their slots in ascending order, as msg_index_get_as_stored gives them. */
void msg_index_get_many(const MsgIndex *index, const MsgBits *bits, MsgSlot *out_slots);
void msg_index_remove_many(MsgIndex *index, const MsgBits *bits);
