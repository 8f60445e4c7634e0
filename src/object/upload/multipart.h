/* Multipart: an operation on a multipart upload. part_writer.h sends the parts.
 *
 * Each function that begins one returns NULL if the user may not do it, and copies its arguments.
 * All of them go on at the next leader, and wait for as long as the leader is working on them. */
#pragma once

#include "object/upload/upload_record.h"

/* An id is valid only with the bucket and the key that it was made for. */
typedef struct UploadName {
    Slice key, id;
} UploadName;

/* A part as the client names it in its list. */
typedef struct ListedPart {
    uint32_t number;
    uint8_t md5[UPLOAD_MD5_LEN];
    PartChecksum checksum;
} ListedPart;

typedef struct Completion {
    const ListedPart *parts; /* at least one, by ascending number */
    size_t part_count;
    ObjectCondition condition;
    /* What the client expects of the object. */
    bool has_size, has_checksum_type;
    uint64_t size;
    ObjectChecksum
        checksum; /* is_composite counts with has_checksum_type; "-<parts>" is optional */
} Completion;

/* Why a completion is OBJECT_INVALID. Sent between servers: the values stay. */
typedef enum CompletionFault {
    FAULT_OTHER = 0,
    FAULT_CHECKSUM = 1, /* that of the object, or its type, is not the expected one */
    FAULT_GAP = 2,      /* a composite checksum needs consecutive part numbers */
    COMPLETION_FAULTS,
} CompletionFault;

typedef struct OpenUpload {
    UploadName name;
    int64_t time_ns;
    DigestKind checksum_kind;
    bool is_composite;
} OpenUpload;

/* Borrowed for the callback. */
typedef struct MultipartAnswer {
    Slice id;                /* create */
    Slice etag;              /* complete */
    ObjectChecksum checksum; /* complete; without text: list parts */
    CompletionFault fault;
    ObjectReport report; /* complete; the expiry of the upload: create, list parts */
    const UploadPart *parts;
    const OpenUpload *uploads;
    size_t count; /* of either */
    bool has_more;
} MultipartAnswer;

typedef struct Multipart Multipart;
typedef void MultipartDone(void *cookie, ObjectResult result, const MultipartAnswer *answer);

Multipart *multipart_create(const ObjectAccess *access, const UploadHead *head, MultipartDone *done,
                            void *cookie);
/* If it fails, the upload is as it was. It succeeds again while the key has the same object. */
Multipart *multipart_complete(const ObjectAccess *access, UploadName name,
                              const Completion *completion, MultipartDone *done, void *cookie);
/* When it succeeds, all messages of the upload are removed. */
Multipart *multipart_abort(const ObjectAccess *access, UploadName name, MultipartDone *done,
                           void *cookie);
/* At most max parts with a number above after. For users who may write the key, or read. */
Multipart *multipart_list_parts(const ObjectAccess *access, UploadName name, uint64_t after,
                                uint64_t max, MultipartDone *done, void *cookie);
/* All open uploads of the bucket, oldest first: done comes again while has_more is set. */
Multipart *multipart_list(const ObjectAccess *access, MultipartDone *done, void *cookie);
/* NULL-safe. The leader may still act. */
void multipart_free(Multipart *multipart);
