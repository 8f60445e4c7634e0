/* The part of a transaction that one stream has: what its home does. Private to txn*.c.
 *
 * A part is made on worker 0 and goes as mail to the home and back: hold, then store or let go. It
 * is owned by whoever has it; what its slices point into is the transaction's and does not change.
 */
#pragma once

#include "stream/write/batch/txn_decide.h"

typedef struct Txn Txn;

typedef struct TxnPart {
    Mail mail; /* first */
    Txn *txn;
    Worker *from;
    Slice stream; /* its name */
    uint32_t group;
    Worker *home;
    AuthorText author;
    TxnOp *ops;
    size_t op_count;
    void (*back)(struct TxnPart *part); /* on worker 0, after each step */

    /* From the home. */
    bool is_held;
    int64_t time_ns;     /* of the members: before those that wait for the release */
    unsigned error_code; /* 0: agreed */
    unsigned error_http;
    Buf error_text;
    size_t failed_number;
    uint64_t current_seq;
    Buf members;       /* as they will be stored */
    uint64_t last_seq; /* before them */
    bool is_memory;
    bool is_delete; /* each of them is, so they pass the storage limits */
    uint64_t bytes; /* what they take of the account's limit */

    /* For storing. */
    uint64_t index;
    LogPosition place;
    size_t members_at; /* in the payload of the entry */
    Shared *owner;
    Slice stored;
} TxnPart;

/* On worker 0: the part goes to its home; back is called there when that is done. Store runs at
 * once when the home is worker 0 itself, before anything else may look at the stream. */
void txn_part_hold(TxnPart *part);
void txn_part_store(TxnPart *part);
void txn_part_let_go(TxnPart *part);
