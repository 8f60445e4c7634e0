/* What clients of the simulated cluster were told, and what follows from it. Each publish has a
 * value of its own. An operation without an answer may take effect at any time, or never. Each
 * function ends the seed when the news contradicts the ledger. */
#pragma once

#include "cluster_world.h"
#include "stream/consumer/consumer.h"

enum { KEYS = 3, VALUES_MAX = 4096, BOOKS_MAX = 32, HISTORY = 2, MIXED_CONSUMERS = 6 };
enum { PAYLOAD_BYTES_MAX = 100 * 1000 };

typedef enum BookKind {
    BOOK_LOG,     /* keeps everything; purges and deletes */
    BOOK_BUCKET,  /* HISTORY messages a subject */
    BOOK_QUEUE,   /* an ack removes the message */
    BOOK_AGING,   /* max_age */
    BOOK_MIXED,   /* changing limits, times to live, rollups, schedules, several consumers */
    BOOK_COUNTER, /* one counter, which each message raises by 1 */
    BOOK_KINDS
} BookKind;

typedef enum Certainty { NO, MAYBE, YES } Certainty;

typedef struct Value {
    struct Book *book;
    unsigned key;
    bool is_conditional, has_id, is_large;
    bool is_medium;               /* large enough for a blob */
    const struct Value *original; /* it has the payload of that one, on another subject; or NULL */
    bool follows;                 /* the value before it, in one atomic batch */
    unsigned fast_seq;            /* in its fast batch, which fails at a gap; 0: it has none */
    bool is_confirmed;            /* by its fast batch, which does not tell the sequence */
    uint64_t least;               /* of a fast batch: no lower sequence can be its own */
    uint64_t expected;            /* last sequence of the key, if is_conditional */
    uint64_t seq;                 /* 0: not known */
    unsigned retries, refusals;   /* it is refused when each attempt was */
    Certainty removed, acked;
    bool is_drained;                    /* delivered after the last fault */
    unsigned acked_in[MIXED_CONSUMERS]; /* the MixedConsumer.life that has confirmed an ack */
} Value;

/* What the entries of a stream have done to one sequence (cluster_retention.h). */
typedef struct Fate {
    int64_t stored_ns;
    int64_t expires_ns; /* by its own time to live. 0: it has none; INT64_MAX: never */
    bool may_be_gone;
    bool is_superseded; /* by a later message of its key in a BOOK_BUCKET */
} Fate;

/* Each request to create or reset it begins a life, in which earlier acks do not count. */
typedef struct MixedConsumer {
    unsigned life;
    unsigned undecided; /* such requests that may yet take effect */
} MixedConsumer;

/* One life of a stream. */
typedef struct Book {
    char name[16];
    unsigned number; /* its subjects are "s<number>.<key>" */
    BookKind kind;
    const char *storage;       /* a member of its config */
    const char *read_replicas; /* for its metadata; NULL: none */
    unsigned replicas;         /* when it is created */
    struct Book *origin;       /* it mirrors or sources that one, and takes no publishes; or NULL */
    bool is_mirror, is_origin, is_restored;
    /* Its sequences jump after a loss; all others are dense, so that they can index the arrays
     * below. It has no values, only `acknowledged`, which no loss clears. */
    bool jumps;
    Map64 acknowledged;  /* sequence -> the write */
    bool is_written_off; /* a majority has lost it, and what it answered counts for nothing */
    Certainty created, deleted, has_consumer;
    unsigned unanswered;
    unsigned unanswered_changes; /* those that could change another stream of its name */
    uint32_t group;              /* 0: not seen yet */
    MixedConsumer consumers[MIXED_CONSUMERS];
    Fate fates[VALUES_MAX];
    int64_t max_age_ns;    /* the last one that it has had; 0: none */
    uint64_t last_applied; /* the highest sequence on any replica */
    Value *at[VALUES_MAX]; /* by sequence */
    uint64_t last_seq, last_of_key[KEYS];
    uint64_t purge_asked, purge_confirmed; /* sequences below these */
    VEC(uint64_t) outdated_replicas;       /* a failover went on without them */
} Book;

typedef struct Ledger {
    Book books[BOOKS_MAX];
    Value values[VALUES_MAX];
    unsigned book_count, value_count;
    bool has_marks; /* in its payloads: marks_sim.h */
} Ledger;

extern Ledger ledger;

static inline bool book_is_live(const Book *book) {
    return book->created == YES && book->deleted == NO;
}
/* It is a replica of a cluster that was lost, and has another history than the ledger. */
bool ledger_is_outdated(const Stream *stream);
/* NULL: a scenario has made it without one, or it is outdated. */
Book *ledger_book_of(const Stream *stream);
/* Returns text. */
const char *ledger_payload(const Value *value, char text[PAYLOAD_BYTES_MAX]);
Value *ledger_value_of(Slice subject, Slice payload);
/* The value with that payload and subject; NULL: none so far. */
Value *ledger_find_equal(const Value *original, unsigned book_number, unsigned key);

/* The book is a BOOK_COUNTER, and text has the total as a member "val". */
void ledger_note_total(Book *book, uint64_t seq, Slice text);
/* In a stream that jumps, no other write may ever get that sequence. */
void ledger_note_acknowledged(Book *book, uint64_t seq, void *write);
void ledger_note_refused(Value *value);
/* What was confirmed so far may be lost. */
void ledger_forget(Book *book);
/* No copy of the stream is left. The ledger knows nothing of it any more, nor does it learn from
 * answers that are still under way. */
void ledger_write_off(Book *book);
/* Only this replica is left. What it has applied is still required. */
void ledger_go_back_to(Book *book, const Stream *survivor);
void ledger_note_stored(Value *value, uint64_t seq);
/* A linearizable read found seq (0: nothing) as the last of its key; floor was when it began. */
void ledger_note_read(const Book *book, unsigned key, uint64_t floor, uint64_t seq);
bool ledger_is_expired(const Fate *fate, int64_t max_age_ns, int64_t now_ns);
/* The consumer has yet to deliver that message, or waits for its ack. */
bool ledger_is_unacked(const Consumer *consumer, uint64_t seq);
/* D0 to D5 of a BOOK_MIXED, as the entries tell; or NULL. */
const Consumer *ledger_mixed_consumer(const Stream *stream, unsigned number);
/* The stream has all that was confirmed so far, and nothing whose removal was. */
void ledger_check_stream(const Book *book, Stream *stream);
/* Each fast batch is stored from its beginning without a gap, at least as far as it was confirmed.
 * All messages of the stream have been noted. */
void ledger_check_fast_batches(const Book *book);
/* No other write came between a conditional one and what it expected. */
void ledger_check_conditions(const Book *book);
