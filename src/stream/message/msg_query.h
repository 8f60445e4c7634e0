/* MsgQuery: the messages that a get asks for, as the bodies of STREAM.MSG.GET and DIRECT.GET name
 * them. */
#pragma once

#include "proto/json.h"
#include "stream/message/stream_read.h"

typedef struct MsgQuery {
    uint64_t seq, up_to_seq;
    Slice last_by_subj, next_by_subj;
    int64_t batch, max_bytes, start_time_ns, up_to_time_ns;
    bool has_start_time, has_up_to_time, no_hdr;
    Slice *multi_last;
    size_t multi_last_count;
    Filters multi; /* of multi_last: those that can match something, each once; for MsgQueryDone */
} MsgQuery;

extern const JsonSchema MSG_QUERY_SCHEMA;

/* Where it begins: seq, or that of start_time. */
uint64_t msg_query_start(const MsgQuery *query, Stream *stream);
/* This says where multi_last ends: by up_to_seq, up_to_time or the stream. */
uint64_t msg_query_upto(const MsgQuery *query, Stream *stream);
/* The one message; 0 = none is known to match, a seq that was asked for may be gone. */
uint64_t msg_query_find(const MsgQuery *query, Stream *stream);

/* More subjects than these are too many for multi_last. */
enum { MULTI_LAST_MAX = 1024 };

/* Whether the answer may take a scan of subjects, a search (stream_search.h), or a read of an index
 * block. */
bool msg_query_may_be_long(const MsgQuery *query, Stream *stream);
/* Makes that search, and calls done with a copy of query, at once or in a later turn. With
 * WAIT_READY the answer is quick to find during that call. Its scans spend the turn's budget. */
typedef void MsgQueryDone(void *cookie, Stream *stream, const MsgQuery *query, WaitEnd end);
void msg_query_search(const MsgQuery *query, Stream *stream, MsgQueryDone *done, void *cookie);
