/* The hashes and encodings of which S3's signatures are made. */
#pragma once

#include "base/buf.h"

#define SHA256_OF_NOTHING "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

enum { SIGNING_HASH_LEN = 32, SIGNING_HEX_LEN = 2 * SIGNING_HASH_LEN };

/* A key of version 4 is derived from a secret for one day and region. */
typedef struct SigningKey4 {
    uint8_t bytes[SIGNING_HASH_LEN];
} SigningKey4;

/* scope: "20130524/us-east-1/s3/aws4_request". Costs four HMACs. */
void signing_derive_key(Slice secret, Slice scope, SigningKey4 *out_key);
/* Both take the same time wherever a signature differs. That of version 4 is in hexadecimal, that
 * of version 2 in base64. */
bool signing_matches_v4(const SigningKey4 *key, Slice text, Slice signature);
bool signing_matches_v2(Slice secret, Slice text, Slice signature);

/* Both append it in lower-case hexadecimal. */
void signing_write_v4(Buf *out, const SigningKey4 *key, Slice text);
void signing_write_sha256(Buf *out, Slice bytes);
/* Appends text with "%XX" for each byte but letters, digits, "-._~", and in a path "/". */
void signing_write_encoded(Buf *out, Slice text, bool is_path);
