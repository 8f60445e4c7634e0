/* What a stream of a cluster does for transactions, and keeps of them (txn_entry.h).
 *
 * A transaction within one stream is one entry, which is decided when it is applied.
 *
 * One over several streams goes along its chain and back. Each stream but the last prepares its
 * part, and is then *held*: its leader appends no other change until the outcome. The last stream
 * stores its part at once, and that commits the transaction. The outcome then goes back, and each
 * stream stores or drops its part before the one ahead of it does.
 *
 * A stream that stays held asks the next one in the chain that still exists. For each stream that
 * has come before it in a chain, a stream keeps a *fence*: the serial of that stream's newest part
 * whose outcome is settled here, and whether it was committed. A question about a higher serial
 * raises the fence, so the transaction is aborted for good, even if it arrives later. */
#pragma once

#include "stream/write/batch/txn_entry.h"
#include "stream/write/stream_write.h"

enum {
    /* Transactions that wait for one stream, or for a single server: over it, 10167. */
    TXN_WAITING_MAX = 1000,
};

/* ---- the leader ---- */

/* Proposes an entry of txn_entry.h. Takes call, for txn_on_applied or txn_on_refused. */
void txn_state_propose(Stream *stream, const Record *draft, const TxnChain *chain, ApiCall *call);
/* This proposes a transaction without a chain, on a single server too. The call's endpoint has
 * on_applied and on_refused. If it frees as much as it stores, it passes a full disk. */
void txn_state_propose_alone(Stream *stream, const Record *draft, ApiCall *call, bool frees_room);
bool txn_state_is_crowded(const Stream *stream);
/* The transaction holds the stream. */
bool txn_state_is_held_by(const Stream *stream, uint64_t id);
/* Its part is proposed, and no overdue transaction is ahead of it. */
bool txn_state_is_coming(const Stream *stream, uint64_t id);
/* It is the last one that has held the stream, and was committed. */
bool txn_state_was_committed(const Stream *stream, uint64_t id);

/* What applying an entry has led to. Borrowed for the call. */
typedef struct TxnResult {
    TxnOutcome outcome;    /* TXN_OPEN: the transaction holds the stream */
    bool is_repeat;        /* of an outcome: the stream was not held any more */
    const TxnChain *chain; /* NULL, or with new serials: of a prepared part, or of fences */
    Slice seqs;            /* of accepted operations, packed: number | sequence */
    ApiError error;        /* of a refused one */
    size_t failed_op;
    const uint64_t *current_seq; /* NULL: its subject was not looked at */
} TxnResult;

/* extension/txn_cluster.c implements these three. The first two take call. */
void txn_on_applied(Stream *stream, ApiCall *call, const Record *record, const TxnResult *result);
void txn_on_refused(Stream *stream, ApiCall *call, const Record *record, Status why);
/* The stream is still held, and should ask for the outcome. */
void txn_on_overdue(Stream *stream, const TxnChain *chain);

/* ---- for lifecycle/ ---- */

void txn_state_apply(Stream *stream, const Entry *entry);
/* Whether the state accepts an entry with operations now, and how many sequences it takes then. */
bool txn_state_would_accept(Stream *stream, const Record *record, uint64_t *out_sequences);
void txn_state_refused(Stream *stream, const Record *record, ApiCall *call, Status why);
/* Recovery: the disk has lost that entry, of any type. True: it stored the messages in its payload.
 */
bool txn_state_lost(Stream *stream, const Record *record);

/* The stream begins to lead, and has appended nothing yet; it has ended to lead. */
void txn_state_start(Stream *stream);
void txn_state_stop(Stream *stream);
/* Forgets the hold and the fences. */
void txn_state_free(Stream *stream);

/* Section of the checkpoint, packed: count | of each fence: group | serial | id if committed, or 0.
 * While held: chain (len, bytes) | messages (len, bytes). */
void txn_state_save(Stream *stream, Buf *out);
MUST_CHECK Status txn_state_load(Stream *stream, Slice bytes);

/* The messages that an outcome has to bring along. Borrowed until the hold ends. */
Slice txn_state_held_messages(const Stream *stream);
/* The chain is borrowed until the hold ends. False means that the stream is not held. */
bool txn_state_held_chain(const Stream *stream, TxnChain *out_chain);

typedef struct Fence {
    uint64_t serial;
    uint64_t committed_id; /* 0: that part was aborted */
} Fence;
/* That of the stream's own group is of its last part that has ended. Zeros: it has none. */
Fence txn_state_fence(const Stream *stream, uint64_t group);

/* In a super-cluster a stream remembers the last transaction that it has committed with each other
 * stream, and the last from before a failover of either. So the two can be compared after one.
 * commit.serial is the time at which the transaction began. */
void txn_state_each_shared(const Stream *stream,
                           void (*each)(void *cookie, uint32_t partner, Fence commit),
                           void *cookie);

/* The member "hw_held" of the stream's info, while its hold is overdue. */
void txn_state_info_write(Buf *out, const Stream *stream);
