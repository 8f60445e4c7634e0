/* The calls of multipart uploads. All but the write and the renewal can be repeated at will. The
 * leader holds one for about a second at most, and answers UPLOAD_AGAIN if it is not done by then.
 *
 * Packed (index/packed.h). A name is id | key. An answer begins with its UploadReply.
 *
 *   verb      request                                    answer
 *   create    id | head record
 *   claim     name | attempt | number | checksum name |  checksum name, and with UPLOAD_DONE:
 *             may wait                                   chunks before | state of the SHA-256 |
 *                                                        sequence before
 *   reclaim   name | attempt | number | sequence of
 *             its last confirmed chunk
 *   write     id | attempt | is in place | chunk write
 *   renew     id | attempt
 *   record    name | part record
 *   release   name | attempt
 *   complete  name | completion                          ETag | checksum name | is composite |
 *                                                        checksum; after an error only the fault
 *   abort     name
 *   expire    name with an empty key
 *   parts     name | after | max                         checksum name | is composite | has more |
 *                                                        count | of each: time | part record
 *   list      after sequence                             sequence to go on from, or 0 | count | of
 *                                                        each: name | time | checksum name |
 *                                                        is composite */
#pragma once

#include "object/object_call.h"
#include "object/upload/multipart.h"
#include "stream/index/packed.h"

/* Sent between servers: the values stay. */
typedef enum UploadReply {
    UPLOAD_DONE = 0,
    UPLOAD_AGAIN = 1,
    UPLOAD_WAIT = 2,  /* claim: it is not the part's turn yet */
    UPLOAD_STAGE = 3, /* claim: its turn will not come soon */
    UPLOAD_REPLIES,
} UploadReply;

extern const ObjectVerb UPLOAD_CREATE_VERB, UPLOAD_CLAIM_VERB, UPLOAD_RECLAIM_VERB,
    UPLOAD_WRITE_VERB, UPLOAD_RENEW_VERB, UPLOAD_RECORD_VERB, UPLOAD_RELEASE_VERB,
    UPLOAD_COMPLETE_VERB, UPLOAD_ABORT_VERB, UPLOAD_EXPIRE_VERB, UPLOAD_PARTS_VERB,
    UPLOAD_LIST_VERB;

#define UPLOAD_MALFORMED  ((ObjectResult){OBJECT_UNSUPPORTED, LIT("A call was not understood.")})
#define UPLOAD_DISK_FAILS ((ObjectResult){OBJECT_NOT_DONE, LIT("The disk cannot be read.")})

/* A call that is sent again after UPLOAD_AGAIN. Embedded in its owner. Zeroed, it is idle. */
typedef struct UploadCall UploadCall;
struct UploadCall {
    /* body: what follows the reply; with an error, all of the answer. */
    void (*done)(UploadCall *call, ObjectResult result, UploadReply reply, Slice body);
    Buf request; /* the owner fills it */
    /* Private. */
    ObjectCall call;
    const ObjectAccess *access;
    const ObjectVerb *verb;
};

/* Empties the request, and begins it with name. */
void upload_call_begin(UploadCall *call, UploadName name);
void upload_call_send(UploadCall *call, const ObjectAccess *access, const ObjectVerb *verb);
/* Cancels it, and frees the request. */
void upload_call_done(UploadCall *call);

/* On the leader: answers with OBJECT_OK. */
void upload_answer(ApiCall *call, UploadReply reply, Slice body);

void upload_name_write(Buf *out, UploadName name);
bool upload_name_read(Slice *from, UploadName *out_name);
bool upload_flag_read(Slice *from, bool *out_flag);
void upload_write_prefix_write(Buf *out, Slice id, uint64_t attempt, bool is_in_place);
void completion_write(Buf *out, const Completion *completion);
/* Its texts lie in bytes, its parts in arena. False: not understood. */
bool completion_read(Slice bytes, Arena *arena, Completion *out_completion);
