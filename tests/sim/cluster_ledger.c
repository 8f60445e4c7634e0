#include "cluster_ledger.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "marks_sim.h"

Ledger ledger;

static unsigned number_of(const Value *value) {
    return (unsigned)(value - ledger.values);
}

static uint64_t leading_number(Slice text) {
    Slice digits;
    uint64_t number;
    return slice_cut(&text, '.', &digits) && slice_parse_u64(digits, &number) == OK ? number
                                                                                    : UINT64_MAX;
}

Book *ledger_book_of(const Stream *stream) {
    return &ledger.books[leading_number(stream->config->description)];
}

const char *ledger_payload(const Value *value, char text[PAYLOAD_BYTES_MAX]) {
    enum { LARGE_BYTES = PAYLOAD_BYTES_MAX - 16 };
    unsigned number = number_of(value), more = number % 13 == 0 ? LARGE_BYTES : number % 40;
    int len = snprintf(text, PAYLOAD_BYTES_MAX, "%u.", number);
    if (ledger.has_marks) {
        mark_write(number, text + len);
        len += MARK_BYTES;
    }
    memset(text + len, 'a' + (int)(number % 26), more);
    text[len + more] = '\0';
    return text;
}

Value *ledger_value_of(Slice payload) {
    char text[PAYLOAD_BYTES_MAX];
    uint64_t number = leading_number(payload);
    if (number >= ledger.value_count ||
        !slice_equal(payload, slice_of_text(ledger_payload(&ledger.values[number], text))))
        seed_fail("nobody published \"%.*s\"", SLICE_ARG(payload));
    return &ledger.values[number];
}

/* The value has had one outcome already, and has another one now. */
static void fail_for_two_outcomes(const Value *value) {
    seed_fail("%s has stored value %u twice, or stored and refused it", value->book->name,
              number_of(value));
}

void ledger_note_refused(Value *value) {
    if (value->seq)
        fail_for_two_outcomes(value);
    value->is_refused = true;
}

void ledger_note_total(Book *book, uint64_t seq, Slice text) {
    char due[48];
    int len = snprintf(due, sizeof due, "\"val\":\"%" PRIu64 "\"", seq);
    if (!memmem(text.ptr, text.len, due, (size_t)len))
        seed_fail("%s has %.*s at %" PRIu64, book->name, SLICE_ARG(text), seq);
    if (seq > book->last_seq)
        book->last_seq = seq;
}

void ledger_forget(Book *book) {
    memset(book->at, 0, sizeof book->at);
    memset(book->last_of_key, 0, sizeof book->last_of_key);
    book->last_seq = 0;
}

static void note_one_stored(Value *value, uint64_t seq) {
    Book *book = value->book;
    ASSERT(seq < VALUES_MAX);
    if (value->is_refused || (value->seq && value->seq != seq))
        fail_for_two_outcomes(value);
    if (book->at[seq] && book->at[seq] != value)
        seed_fail("%s has values %u and %u at %" PRIu64, book->name, number_of(book->at[seq]),
                  number_of(value), seq);
    value->seq = seq;
    book->at[seq] = value;
    if (seq > book->last_seq)
        book->last_seq = seq;
    if (seq > book->last_of_key[value->key])
        book->last_of_key[value->key] = seq;
}

/* An atomic batch is stored as a whole. */
void ledger_note_stored(Value *value, uint64_t seq) {
    for (; value->follows; value--)
        seq--;
    do
        note_one_stored(value++, seq++);
    while (value < ledger.values + ledger.value_count && value->follows);
}

/* By anything but newer messages of its key. */
static Certainty is_removed(const Book *book, uint64_t seq) {
    const Value *value = book->at[seq];
    if (!value) /* forgotten since a read began */
        return MAYBE;
    Certainty asked = book->kind == BOOK_QUEUE ? value->acked : value->removed;
    if (seq < book->purge_confirmed || asked == YES)
        return YES;
    return seq < book->purge_asked || book->kind == BOOK_AGING || book->kind == BOOK_MIXED ? MAYBE
                                                                                           : asked;
}

void ledger_note_read(const Book *book, unsigned key, uint64_t floor, uint64_t seq) {
    if (seq < floor && is_removed(book, floor) == NO && book->deleted == NO)
        seed_fail("stale read of %s, key %u: %" PRIu64 " after %" PRIu64 " was confirmed",
                  book->name, key, seq, floor);
}

static bool is_displaced(const Book *book, Stream *stream, uint64_t seq) {
    char subject[32];
    SubjectState state;
    if (book->kind != BOOK_BUCKET)
        return false;
    (void)snprintf(subject, sizeof subject, "s%u.%u", book->number, book->at[seq]->key);
    stream_subject_state(stream, slice_of_text(subject), &state);
    return state.count == HISTORY && state.first_seq > seq;
}

void ledger_check_stream(const Book *book, Stream *stream) {
    Slice server = stream->js->options->server_name;
    if (stream->state.last_seq < book->last_seq)
        seed_fail("%s on %.*s ends at %" PRIu64 "; confirmed was %" PRIu64, book->name,
                  SLICE_ARG(server), stream->state.last_seq, book->last_seq);
    for (uint64_t seq = 1; seq <= book->last_seq; seq++) {
        if (!book->at[seq])
            continue;
        bool is_there = stream_next_of_all(stream, seq) == seq;
        if (is_there && is_removed(book, seq) == YES)
            seed_fail("%s on %.*s has %" PRIu64 ", which was removed", book->name,
                      SLICE_ARG(server), seq);
        if (!is_there && is_removed(book, seq) == NO && !is_displaced(book, stream, seq))
            seed_fail("%s on %.*s has lost %" PRIu64, book->name, SLICE_ARG(server), seq);
    }
}

void ledger_check_conditions(const Book *book) {
    uint64_t last[KEYS] = {0};
    for (uint64_t seq = 1; seq <= book->last_seq; seq++) {
        const Value *value = book->at[seq];
        if (!value)
            continue;
        if (value->is_conditional && value->expected != last[value->key])
            seed_fail("%s stored %" PRIu64 ", which expected %" PRIu64 ", after %" PRIu64,
                      book->name, seq, value->expected, last[value->key]);
        last[value->key] = seq;
    }
}

void ledger_check_fast_batches(const Book *book) {
    for (const Value *value = ledger.values; value < ledger.values + ledger.value_count; value++) {
        if (value->book != book || !value->fast_seq || value->least < book->purge_asked)
            continue;
        if (value->is_confirmed && !value->seq)
            seed_fail("%s has lost value %u of a fast batch", book->name, number_of(value));
        if (value->seq && value->fast_seq > 1 && (!value[-1].seq || value[-1].seq > value->seq))
            seed_fail("%s has %" PRIu64 " behind a gap in its fast batch", book->name, value->seq);
    }
}
