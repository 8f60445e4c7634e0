/* Transactions in the simulated cluster. Two BOOK_BUCKETs, or one with itself, have a pair of
 * accounts: keys with a balance in their headers. A transfer takes 1 from the first account and
 * gives it to the second, each by compare-and-swap, so their sum stays 0. Each function ends the
 * seed when an answer contradicts that, or an earlier answer. */
#pragma once

#include "cluster_ledger.h"

typedef struct Transfer Transfer;

/* Faults of the steps between servers, for scenarios. */
typedef struct TransferFaults {
    bool loses_outcomes; /* what a stream has decided, or answers to a question, goes nowhere */
    bool asks_twice;
} TransferFaults;
extern TransferFaults transfer_faults;

/* One transaction with a transfer between each two of the buckets, or within a single one. */
Transfer *transfer_send(unsigned via, Book *const *books, unsigned count);
/* A plain compare-and-swap that keeps the balance of own's account with other. */
Transfer *transfer_put(unsigned via, Book *own, Book *other);
/* Reads that account. A plain get must be as new as a linearizable one: for where that is promised.
 */
Transfer *transfer_read(unsigned via, Book *own, Book *other, bool is_linearizable);
/* One of those, with other buckets by chance. */
void transfers_do_anything(unsigned via, Book *bucket);

bool transfer_is_answered(const Transfer *transfer);
/* Runs the world until the answer comes. Its err_code or status, or 0; UINT64_MAX: none in 5 s. */
uint64_t transfer_wait(const Transfer *transfer);
/* The read must be answered. This returns the number of transfers that the account has had. */
uint64_t transfer_count_read(const Transfer *read);

/* A stream has lost entries, which may have split transactions. All begin with new accounts. */
void transfers_forget(void);
/* In a settled cluster, the sum of each pair is 0, and it takes another transfer. */
void transfers_audit(void);

/* False: it is no answer to a request of these. */
bool transfers_on_message(const Message *message);
