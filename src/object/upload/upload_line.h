/* UploadLine: the chunks on the subject of an upload's own nuid, and who may add to them.
 *
 * The records say which parts are in place there. The chunks behind the last of them belong to the
 * holder of the *claim*: a request with the next part, or a copy (part_copy.h). When a claim ends
 * without a record, its chunks are deleted before anybody gets the next one. A claim is only in the
 * leader's memory. A new leader that finds such chunks keeps them under an inherited claim, until
 * their writer reclaims them, the part is sent again, or nobody renews the claim. */
#pragma once

#include "object/upload/upload_record.h"

typedef struct UploadSession UploadSession;

/* The attempts of writers are odd. */
enum { CLAIM_INHERITED = 2 };

typedef struct Claim {
    uint64_t attempt; /* 0: nobody holds it */
    uint32_t number;  /* of the part; 0: a completion holds it */
    uint64_t chunks_before, seq_before;
    uint64_t heard_ns;
} Claim;

typedef struct UploadLine {
    /* Chunks or records are missing, or chunks cannot be deleted: further parts are staged. */
    bool is_broken;
    bool may_have_deleted;     /* chunks from its subject */
    uint32_t placed;           /* the parts from 1 up to it are in place */
    uint64_t chunks, last_seq; /* of those */
    uint32_t in_place;         /* more than placed if an earlier part has been replaced */
    Claim claim;
    struct PartCopy *copy; /* NULL, or the holder of the claim */
    uint64_t still_ns;     /* 0, or since then parts wait and nothing is written in place */
    bool is_tidying;       /* chunks of an earlier claim are not removed yet */
    uint64_t removed_seq;  /* 0, or the last chunk whose removal was proposed */
    /* Why the last copy has failed. No other begins unasked until a part is recorded. */
    ObjectStatus failure;
    Buf failure_reason;
    bool is_copy_awaited; /* by a completion, which reports the failure */
} UploadLine;

/* Notes a part that is recorded, in place of an earlier one of that number. */
void upload_line_put(UploadSession *session, const UploadPart *part);
/* All its records are put, and its state is set. */
void upload_line_on_loaded(UploadSession *session);
/* Part placed + 1 can be written in place. */
bool upload_line_can_grow(const UploadLine *line);
/* The parts in place can become the beginning of the object. Not if a mirror, which does not follow
 * deletes, may have other chunks among them. */
bool upload_line_is_usable(const UploadSession *session);
/* Nobody holds the claim, and nothing is left of the last one. */
bool upload_line_is_free(const UploadLine *line);
/* The state of the SHA-256 behind the parts in place; empty if there are none. */
Slice upload_line_state(const UploadSession *session);

/* The line is free. */
void upload_line_claim(UploadSession *session, uint64_t attempt, uint32_t number);
/* Gives a writer the claim that it had under an earlier leader. last_seq: of its last confirmed
 * chunk, or its claim's seq_before. False: the line has gone on without it. */
bool upload_line_reclaim(UploadSession *session, uint64_t attempt, uint32_t number,
                         uint64_t last_seq);
/* Ends the claim, and the copy that holds it. Harmless without one. */
void upload_line_release(UploadSession *session);

/* For an open session in which no request runs. The first ends a claim that has been silent, and
 * takes a step in removing what claims have left. The second begins to copy the next part if that
 * is staged. */
void upload_line_tidy(UploadSession *session);
void upload_line_place_next(UploadSession *session);
void upload_line_done(UploadSession *session);
