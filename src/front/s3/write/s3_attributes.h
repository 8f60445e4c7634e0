/* What the headers of a write say about its object. All return false when they have failed the
 * request. Results lie in its arena. */
#pragma once

#include "front/s3/s3_request.h"

/* For S3Operation.headers: what s3_read_attributes judges. */
#define S3_ATTRIBUTE_HEADERS                                                                       \
    "x-amz-meta-* x-amz-tagging x-amz-acl x-amz-storage-class "                                    \
    "x-amz-bypass-governance-retention x-amz-server-side-encryption"

enum {
    /* Over either: MetadataTooLarge. */
    S3_METADATA_BYTES_MAX = 2048,       /* names without "x-amz-meta-", and values */
    S3_STORED_HEADERS_BYTES_MAX = 8192, /* the values of Content-Type and its kin */
};

/* headers: the request's, or the fields of a form; their names are in lower case. */
bool s3_read_attributes(S3Request *request, ObjectPairs headers, ObjectAttributes *out);
/* Whether the user may give request->key these tags when it writes the object. */
bool s3_check_may_tag(S3Request *request, ObjectPairs tags);
/* If-Match and If-None-Match. */
bool s3_read_condition(S3Request *request, ObjectCondition *out);
/* Whether request->key can be the name of an object. */
bool s3_check_key(S3Request *request);
/* The algorithm in x-amz-checksum-algorithm; DIGEST_NONE without that header. */
bool s3_read_checksum_algorithm(S3Request *request, DigestKind *out);

/* A request that creates something may name any canned ACL, which grants nothing. */
bool s3_accept_acl(S3Request *request, ObjectPairs headers);
/* x-amz-acl, if it is among headers, must give access to the owner alone. */
bool s3_check_acl(S3Request *request, ObjectPairs headers);
/* An <AccessControlPolicy> must give access to the owner alone too. */
struct XmlElement;
bool s3_check_acl_document(S3Request *request, const struct XmlElement *root);
void s3_respond_private_acl(S3Request *request);

/* Without its quotes, if it has any. */
Slice s3_unquote_etag(Slice etag);
