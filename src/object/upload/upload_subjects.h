/* The subjects of a multipart upload in its stream, and what the index knows of them. */
#pragma once

#include "object/upload/upload_record.h"
#include "stream/message/stream_read.h"

#define UPLOAD_HEADS_FILTER LIT(UPLOAD_SUBJECT_PREFIX "*")

/* In the order of their removal: after each step, what is left is a valid upload. */
typedef enum UploadSubject {
    SUBJECT_PARTS,    /* $HW.U.<id>.*, the records of the parts */
    SUBJECT_STAGED,   /* $O.<bucket>.C.<id>.* */
    SUBJECT_IN_PLACE, /* $O.<bucket>.C.<id> */
    SUBJECT_HEAD,     /* $HW.U.<id> */
    UPLOAD_SUBJECTS,
} UploadSubject;

/* Moves text into arena. */
Slice upload_text_in(Arena *arena, Buf *text);

/* Slices lie in the turn's arena. */
Slice upload_subject(Stream *stream, Slice id, UploadSubject which);
Slice upload_staged_subject(Stream *stream, Slice id, uint64_t attempt);
Slice upload_record_subject(Stream *stream, Slice id, uint32_t number);
Slice upload_chunk_subject(Stream *stream, Slice nuid);
/* Where the chunks of a part are. */
Slice upload_part_nuid(Stream *stream, Slice id, const UploadPart *part);
/* The id in the subject of a head. */
Slice upload_id_of(Slice subject);

/* which has no wildcard. */
SubjectState upload_subject_state(Stream *stream, Slice id, UploadSubject which);
/* The chunk of subject that follows the one at seq. 0: there is none, or seq is no such chunk. */
uint64_t upload_next_chunk(Stream *stream, Slice subject, uint64_t seq);
bool upload_is_chunk(Stream *stream, Slice subject, uint64_t seq);
/* All its chunks are stored, and none is known to be damaged. O(chunks). */
bool upload_part_is_whole(Stream *stream, Slice id, const UploadPart *part);
/* Nothing of the upload has been stored for upload_timeout. O(parts) if its head is that old. */
bool upload_is_abandoned(Stream *stream, Slice id);
/* The time of its head; now if it has none. */
int64_t upload_began_ns(Stream *stream, Slice id);

bool upload_is_read_only(Stream *stream);
/* Proposes a purge for which nobody waits, if the bucket allows one. */
void upload_discard(Stream *stream, Slice subject);
