/* RECORD_ROUND: the writes of a round of Redis commands (redis/database_private.h). The leader has
 * decided on them while the stream was paused, so applying the entry checks nothing.
 *
 *   headers   count | subjects (len, bytes) that lose their messages first | receipts with replies
 *   payload   the messages, as that of a RECORD_BATCH */
#pragma once

#include "stream/write/stream_write.h"

/* It is embedded in the owner of an entry in flight, and exactly one of its functions runs. */
typedef struct RoundProposal RoundProposal;
struct RoundProposal {
    void (*applied)(RoundProposal *proposal);
    /* why is as for GroupOps.refused. may_count says that another replica, or the next start, may
     * still apply the entry. */
    void (*refused)(RoundProposal *proposal, Status why, bool may_count);
    uint64_t next_seq; /* The owner sets what stream_next_seq was in the state that it has read. */
};

/* The owner's pause (journal/queued_pause.h) has drained. With RECORD_DELETES the entry passes a
 * full disk. */
void round_entry_propose(Stream *stream, const Record *draft, RoundProposal *proposal);

/* This tries the index for the subjects that the entry clears, as entry_has_blocks does. */
bool round_entry_has_cleared(Stream *stream, const Record *record);
void round_entry_apply(Stream *stream, const Entry *entry);
void round_entry_refused(Stream *stream, const Record *record, RoundProposal *proposal, Status why);
