#include "cluster_ledger.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "journal/raft/replica.h"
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

bool ledger_is_outdated(const Stream *stream) {
    const uint64_t number = leading_number(stream->config->description);
    const Book *book = number < ledger.book_count ? &ledger.books[number] : NULL;

    for (size_t i = 0; book && i < book->outdated_replicas.len; i++)
        if (book->outdated_replicas.at[i] == journal_replica(&stream->group))
            return true;
    return false;
}

Book *ledger_book_of(const Stream *stream) {
    uint64_t number = leading_number(stream->config->description);
    if (number >= ledger.book_count || ledger_is_outdated(stream))
        return NULL;
    ledger.books[number].group = stream->group.id;
    return &ledger.books[number];
}

const char *ledger_payload(const Value *value, char text[PAYLOAD_BYTES_MAX]) {
    enum { MEDIUM_BYTES = 4984, LARGE_BYTES_MIN = 30 * 1000 };
    if (value->original)
        value = value->original;
    unsigned number = number_of(value);
    unsigned more = value->is_medium || number % 13 == 0 ? MEDIUM_BYTES : number % 40;
    if (value->is_large)
        more = LARGE_BYTES_MIN + number % 70 * 1000;
    int len = snprintf(text, PAYLOAD_BYTES_MAX, "%u.", number);
    if (ledger.has_marks) {
        mark_write(number, text + len);
        len += MARK_BYTES;
    }
    memset(text + len, 'a' + (int)(number % 26), more);
    text[len + more] = '\0';
    return text;
}

Value *ledger_find_equal(const Value *original, unsigned book_number, unsigned key) {
    for (unsigned i = number_of(original); i < ledger.value_count; i++) {
        Value *value = &ledger.values[i];
        if ((value == original || value->original == original) &&
            value->book->number == book_number && value->key == key)
            return value;
    }
    return NULL;
}

Value *ledger_value_of(Slice subject, Slice payload) {
    char text[PAYLOAD_BYTES_MAX];
    uint64_t number = leading_number(payload);
    if (number >= ledger.value_count ||
        !slice_equal(payload, slice_of_text(ledger_payload(&ledger.values[number], text))))
        seed_fail("nobody published \"%.*s\"", SLICE_ARG(payload));
    Value *value = &ledger.values[number];
    if (!value->is_medium)
        return value;
    unsigned key = (unsigned)(subject.ptr[subject.len - 1] - '0');
    value = ledger_find_equal(value, (unsigned)leading_number(slice_from_at(subject, 1)), key);
    if (!value)
        seed_fail("nobody published value %" PRIu64 " to %.*s", number, SLICE_ARG(subject));
    return value;
}

/* The value has had one outcome already, and has another one now. */
static void fail_for_two_outcomes(const Value *value) {
    seed_fail("%s has stored value %u twice, or stored and refused it", value->book->name,
              number_of(value));
}

static bool is_refused(const Value *value) {
    return value->refusals > value->retries;
}

void ledger_note_refused(Value *value) {
    value->refusals++;
    if (value->seq && is_refused(value))
        fail_for_two_outcomes(value);
}

void ledger_note_total(Book *book, uint64_t seq, Slice text) {
    char due[48];
    int len = snprintf(due, sizeof due, "\"val\":\"%" PRIu64 "\"", seq);
    if (!memmem(text.ptr, text.len, due, (size_t)len))
        seed_fail("%s has %.*s at %" PRIu64, book->name, SLICE_ARG(text), seq);
    if (seq > book->last_seq)
        book->last_seq = seq;
}

void ledger_note_acknowledged(Book *book, uint64_t seq, void *write) {
    if (map64_put(&book->acknowledged, seq, write))
        seed_fail("%s gives %" PRIu64 " to two acknowledged writes", book->name, seq);
}

static void forget_above(Book *book, uint64_t last) {
    memset(book->at + last + 1, 0, (VALUES_MAX - last - 1) * sizeof(Value *));
    memset(book->fates + last + 1, 0, (VALUES_MAX - last - 1) * sizeof(Fate));
    memset(book->last_of_key, 0, sizeof book->last_of_key);
    book->last_seq = book->last_applied = last;
    for (uint64_t seq = 1; seq <= last; seq++)
        if (book->at[seq])
            book->last_of_key[book->at[seq]->key] = seq;
    for (unsigned i = 0; i < MIXED_CONSUMERS; i++)
        book->consumers[i].life++;
}

void ledger_forget(Book *book) {
    forget_above(book, 0);
}

void ledger_write_off(Book *book) {
    seed_tell("%s is written off\n", book->name);
    ledger_forget(book);
    book->is_written_off = true;
    book->created = book->deleted = MAYBE;
}

bool ledger_is_unacked(const Consumer *consumer, uint64_t seq) {
    return (seq > consumer->delivered.sseq && seq >= consumer->next_seq) ||
           (consumer->acks && pending_find(&consumer->acks->pending, seq));
}

const Consumer *ledger_mixed_consumer(const Stream *stream, unsigned number) {
    const char name[] = {'D', (char)('0' + number)};
    return consumer_set_find(stream->consumers, slice_from(name, sizeof name));
}

static void doubt(Certainty *certainty) {
    if (*certainty == YES)
        *certainty = MAYBE;
}

/* What lies in its log and is not applied may come back. */
void ledger_go_back_to(Book *book, const Stream *survivor) {
    const Consumer *consumer = consumer_set_find(survivor->consumers, LIT("C"));
    uint64_t last = survivor->state.last_seq;
    seed_tell("%s goes back to %" PRIu64 "\n", book->name, last);
    forget_above(book, book->jumps ? 0 : last);
    book->last_applied = last;
    doubt(&book->deleted);
    if (!consumer)
        doubt(&book->has_consumer);
    if (book->purge_confirmed > survivor->state.first_seq)
        book->purge_confirmed = survivor->state.first_seq;
    for (Value *value = ledger.values; value < ledger.values + ledger.value_count; value++) {
        if (value->book != book)
            continue;
        if (!value->seq || value->seq > last) {
            value->seq = 0;
            value->is_confirmed = value->is_conditional = false;
        }
        if (!value->seq || msg_index_get(survivor->index, value->seq))
            doubt(&value->removed);
        if (!value->seq || !consumer || ledger_is_unacked(consumer, value->seq))
            doubt(&value->acked);
    }
}

static void note_one_stored(Value *value, uint64_t seq) {
    Book *book = value->book;
    ASSERT(seq < VALUES_MAX);
    if (is_refused(value) || (value->seq && value->seq != seq))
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

static bool has_limits(const Book *book) {
    return book->kind == BOOK_AGING || book->kind == BOOK_MIXED;
}

/* By anything but newer messages of its key. */
static Certainty is_removed(const Book *book, uint64_t seq) {
    const Value *value = book->at[seq];
    if (!value) /* forgotten since a read began */
        return MAYBE;
    Certainty asked = book->kind == BOOK_QUEUE ? value->acked : value->removed;
    if (seq < book->purge_confirmed || asked == YES)
        return YES;
    return seq < book->purge_asked || (has_limits(book) && book->fates[seq].may_be_gone) ? MAYBE
                                                                                         : asked;
}

bool ledger_is_expired(const Fate *fate, int64_t max_age_ns, int64_t now_ns) {
    if (fate->expires_ns == INT64_MAX)
        return false;
    return (fate->expires_ns && fate->expires_ns <= now_ns) ||
           (max_age_ns > 0 && fate->stored_ns <= now_ns - max_age_ns);
}

/* A read hides a message that has expired, also before an entry removes it. */
static bool may_be_hidden(const Book *book, uint64_t seq) {
    return has_limits(book) &&
           ledger_is_expired(&book->fates[seq], book->max_age_ns, world.latest_ns);
}

void ledger_note_read(const Book *book, unsigned key, uint64_t floor, uint64_t seq) {
    if (seq < floor && is_removed(book, floor) == NO && book->deleted == NO &&
        !may_be_hidden(book, floor))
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

static void check_mixed_acks(const Value *value, const Stream *stream) {
    for (unsigned i = 0; i < MIXED_CONSUMERS; i++) {
        if (!value->acked_in[i] || value->acked_in[i] != value->book->consumers[i].life)
            continue;
        const Consumer *consumer = ledger_mixed_consumer(stream, i);
        if (consumer && ledger_is_unacked(consumer, value->seq))
            seed_fail("D%u of %s has lost the ack of %" PRIu64, i, value->book->name, value->seq);
    }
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
        if (is_there)
            check_mixed_acks(book->at[seq], stream);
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
        if (!value->seq || value->fast_seq == 1)
            continue;
        /* A sudden rescue makes the ledger forget sequences, and no audit finds that of a message
         * which a client has deleted. Only stored messages are deleted. */
        if (value[-1].seq ? value[-1].seq > value->seq : value[-1].removed == NO)
            seed_fail("%s has %" PRIu64 " behind a gap in its fast batch", book->name, value->seq);
    }
}
