/* What the files of a move share. */
#pragma once

#include "base/vec.h"
#include "io/timer.h"
#include "stream/compact/stream_move.h"

/* The message's record, or the blob that it refers to. */
typedef struct Candidate {
    uint64_t seq;
    LogPosition place;
    bool is_blob;
} Candidate;

typedef struct ReadyFrame {
    size_t heads_len, block_len;
} ReadyFrame;

typedef enum Phase { PHASE_WALKING, PHASE_READING, PHASE_SHARING, PHASE_LANDING } Phase;

struct StreamMove {
    Stream *stream;
    Phase phase;
    GroupMove *move;
    Task task;
    Timer timer;
    Wait block;                   /* of the index */
    uint64_t seq;                 /* all below it were looked at */
    VEC(Candidate) found;         /* to be read, in order */
    VEC(LogPosition) found_blobs; /* of found, which may be needed by several messages */
    size_t read_at;               /* in found */
    uint64_t found_bytes;         /* of their records */
    MovedWriter entry;            /* being made */
    FrameWriter frame;            /* likewise; it may go on with what is found next */
    /* Frames that are made: appended together, so that they share blocks. Heads and block of each,
     * one behind the other. */
    Buf ready;
    VEC(ReadyFrame) ready_frames;
    unsigned failures;                    /* frames in a row that were not worth it */
    unsigned frames;                      /* that were made */
    unsigned passed;                      /* pieces that were not even tried since */
    struct MoveFetch *fetch;              /* NULL: none under way */
    struct BlobPacking *packing, *packed; /* likewise; packed: it is done */
    struct Sharing *sharing;              /* of MOVE_SHARE */
    Status fetched;                       /* the outcome of the last fetch, */
    LogPosition fetched_place;            /* and what it read */
    unsigned in_flight;                   /* entries that were appended */
    bool has_failed;                      /* one was refused */
    bool is_walked;                       /* nothing more will be found */
};

/* Outlives the move when that ends first. */
typedef struct MoveFetch {
    StreamMove *move;
    uint64_t seq;
    LogPosition place;
    bool is_blob;
} MoveFetch;

/* Records that are on their way are waited for before the next piece. */
void stream_move_append(StreamMove *self, const Record *draft);
/* The move goes on behind it. */
void stream_move_fetch(StreamMove *self, const Candidate *one, size_t bytes);

/* stream_move_blob.c: moves a blob. False: it has to wait; the move goes on with it then. */
bool stream_move_blob(StreamMove *self, const Candidate *one);
/* Forgets what is being compressed. */
void stream_move_leave_blob(StreamMove *self);

/* stream_move_share.c. False: nothing, or not now; the stream then asks for another round. */
bool stream_has_payloads_to_share(Stream *stream);
/* Appends the notes of one piece. False: it has to wait; the move goes on with it then. */
bool stream_move_share(StreamMove *self, uint64_t began_ns);
/* Those notes are applied or refused. */
void stream_move_end_sharing_piece(StreamMove *self);
void stream_move_leave_sharing(StreamMove *self);

/* stream_move_find.c: from self->seq on, until there is enough to be read, or no more. False: there
 * was no time for more. */
bool stream_move_find(StreamMove *self, uint64_t began_ns);
/* left: looks until the clock is asked again. */
bool stream_move_has_time(uint64_t began_ns, unsigned look, unsigned *left);
