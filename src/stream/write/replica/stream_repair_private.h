/* What the files of a stream's repair share. Private to this folder. */
#pragma once

#include "stream/message/moved_entry.h"
#include "stream/write/replica/stream_repair.h"

typedef struct StreamRepair {
    Stream *stream;
    Timer timer;
    VEC(uint64_t) wanted; /* asked for from the end */
    uint64_t scan_seq;    /* the index is searched for damage from here on; 0: it is not */
    uint64_t probe_seq;
    unsigned probes_left;
    Wait probe;
    unsigned tries;
    VEC(uint64_t) lacking; /* replicas that had nothing for the last request */
    bool is_unanswered;    /* this pass has left messages that a silent replica may have */
    bool is_writing;
    bool has_news;           /* stream_repair_take_news */
    VEC(uint64_t) survivors; /* stream_repair_set_survivors */

    /* stream_repair_keep_dues */
    uint64_t kept_dues;
    bool are_dues_kept; /* no message was found damaged since */

    /* stream_repair_check */
    uint64_t checked_seq; /* no message up to this one is beyond repair */
    Wait check;

    /* stream_repair_verify */
    uint64_t round;
    uint64_t verify_seq;  /* the next message to read; 0: all are read */
    uint64_t verify_last; /* later ones were written after the round began */
    Wait verify;

    /* The last request of another replica. */
    uint64_t asker;
    Buf request;
    Slice unread; /* of request */
    MovedWriter reply;
    bool is_reply_unsure; /* a message may come later: it is not applied yet, or a read failed */
    Wait fetch;
} StreamRepair;

/* stream_repair.c */
StreamRepair *repair_of(Stream *stream);
void repair_run_in(StreamRepair *repair, uint64_t ms);
bool repair_is_lacking(const StreamRepair *repair, uint64_t replica);

/* stream_repair_find.c */
void repair_probe(Wait *wait, WaitEnd end);
void repair_verify_some(Wait *wait, WaitEnd end);

/* stream_repair_answer.c */
void repair_on_request(StreamRepair *repair, uint64_t from, Slice seqs);
void repair_on_fetched(Wait *wait, WaitEnd end);

/* stream_repair_store.c */
void repair_on_reply(StreamRepair *repair, uint64_t from, const Record *reply);
