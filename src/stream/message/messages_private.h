/* struct Messages: what reading a stream keeps. Private to message/. */
#pragma once

#include "base/map.h"
#include "base/vec.h"
#include "stream/message/blob_read.h"
#include "stream/message/messages.h"
#include "stream/message/retained.h"
#include "stream/message/stream_search.h"

/* A message that the disk did not give: not asked for again until then. */
typedef struct Unreadable {
    uint64_t seq, until_ns;
    unsigned tries;
} Unreadable;
enum { UNREADABLE_MAX = 16 };

/* After that a replica suspects its disk. */
#define SLOW_READ_NS ((uint64_t)2 * NS_PER_S)

/* What the waits of a stream are for (stream_wait.c). */
typedef enum WaitEvent {
    FOR_TURN,
    FOR_END,
    FOR_CALL_INDEX, /* calls, which end with the lead */
    FOR_CALL_ROSTER,
    FOR_END_OF_INPUT,
    FOR_CALL_TURN,
    FOR_INDEX,
    FOR_SEQ,
    FOR_REPAIR,
    FOR_END_OF_HOLD,
    FOR_MEMORY, /* large_gets.c */
    WAIT_EVENTS,
} WaitEvent;

typedef struct Messages {
    Stream *stream;
    List fetches;                          /* StreamFetch under way */
    struct BlockFetches *blocks;           /* stream_index.c; NULL: no block was missed yet */
    Unreadable unreadable[UNREADABLE_MAX]; /* stream_read.c */
    unsigned unreadable_count;
    LogPosition lost_sector; /* in which a message was given up last; 0: none */
    struct Reread *reread;   /* stream_reread.c; NULL: no message was damaged yet */
    List waits[WAIT_EVENTS];
    Task turn_task, input_task;
    Timer large_get_timer;
    size_t state_wait_count, lead_wait_count;
    /* These are lists of Search. The first of searches and the first of scans take a step in each
     * turn. */
    List searches, scans, found;
    size_t search_count; /* of searches and scans */
    Task search_task;
    Wait search_wait; /* for an index block */
    uint64_t looks;   /* that scans of subjects and messages have taken, ever */
    List queries;     /* that wait for a turn's budget (msg_query.c) */
    size_t query_count;
    Task query_task;
    FilterLookup *subject_lookup; /* stream_subjects.h */
    RetainedMarks retained;
    struct MarkerRuns *marker_runs; /* derived_markers.c; NULL: there are none */
    Map64 blob_uses;                /* seq -> BlobUse (blob_read.h) */
} Messages;

/* One seek along a subject's chain takes at most so many steps. Beyond them, a search scans the
 * pages. */
enum { SEEK_STEPS_MAX = 2048 };

/* What a search has found. */
typedef struct Found {
    uint64_t first; /* the sequence that was sought; 0 = there is none */
    uint64_t count; /* damaged messages too */
    bool has_lasts; /* nobody has taken them */
    uint64_t *lasts;
    size_t last_count;
} Found;

/* Reads seq though it counts as damaged. OK: it is whole again, or gone. ERR_AGAIN: out_missing is
 * on disk only. */
MUST_CHECK Status stream_read_damaged(Stream *stream, uint64_t seq, BlobPart *out_missing);
/* seq counts as damaged because the disk has refused it. */
void stream_reread_later(Stream *stream, uint64_t seq);
void stream_reread_free(Stream *stream);

void searches_init(Stream *stream);
void msg_queries_init(Stream *stream);
/* NULL: no finished search knows that. */
Found *search_found(Stream *stream, const SearchWanted *asked);
bool filters_have_wildcard(const Filters *filters);
/* Whether one of the first count filters covers subject. */
bool filters_match_before(const Filters *filters, size_t count, Slice subject);
/* Each filter has a scan of its own, and these may pass over the same subjects again and again.
 * True: they have taken so many looks that the other filters share one scan of all subjects. */
bool filters_share_a_scan(const Filters *filters, const Stream *stream, uint64_t looks);

void stream_waits_init(Stream *stream);
void stream_end_fetch_waits(Stream *stream, WaitEnd end);

bool block_fetches_are_slow(const Stream *stream);
void block_fetches_end(Stream *stream, WaitEnd end);
void block_fetches_free(Stream *stream);
