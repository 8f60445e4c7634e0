/* Signature: what a request says about its signer, in the Authorization header, the URL or the
 * fields of a form. signature.c parses it, and signature_check.c verifies it. Neither does I/O, and
 * they use a request only as plain data. */
#pragma once

#include "front/s3/auth/signing.h"
#include "front/s3/s3_fault.h"
#include "front/s3/s3_request.h"

enum {
    SIGNATURE_SKEW_S_MAX = 15 * 60,
    SIGNATURE_EXPIRES_S_MAX = 7 * 24 * 3600, /* of a URL of version 4 */
    SIGNED_HEADERS_MAX = 512,                /* more do not match */
};

typedef enum SignatureVersion { SIGNATURE_NONE, SIGNATURE_V2, SIGNATURE_V4 } SignatureVersion;
typedef enum SignaturePlace { SIGNED_IN_HEADER, SIGNED_IN_URL, SIGNED_IN_FORM } SignaturePlace;

/* Its slices lie in the request. */
typedef struct Signature {
    SignatureVersion version;
    SignaturePlace place;
    Slice key_id, value;
    Slice time;                  /* as it stands in the signed text */
    Slice scope, signed_headers; /* of version 4 */
    Slice policy;                /* of a form, in base64 */
} Signature;

/* Also checks that it is valid at now_s, which is Unix time. out is set in any case. */
S3Fault signature_parse(const S3Request *request, int64_t now_s, Signature *out);
S3Fault signature_parse_form(ObjectPairs fields, Signature *out);

/* What was signed, which S3 shows after a mismatch. The caller frees both. */
typedef struct SignedTexts {
    Buf canonical_request, string_to_sign;
} SignedTexts;

/* key is derived from the secret and the signature's scope. */
S3Fault signature_check_v4(const S3Request *request, const Signature *signature,
                           const SigningKey4 *key, SignedTexts *out_texts);
S3Fault signature_check_v2(const S3Request *request, const Signature *signature, Slice secret,
                           SignedTexts *out_texts);

/* The value of x-amz-content-sha256, from the URL or else the header. NULL: there is none. */
const Slice *signature_payload_hash(const S3Request *request);
/* As s3_find_pair, but empty if there is none. */
Slice signature_value(ObjectPairs pairs, Slice name);
