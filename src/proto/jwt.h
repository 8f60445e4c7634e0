/* Jwt: claims that the owner of an nkey has signed: base64url of a header, of the claims and of the
 * signature, with dots between them. In tokens of version 1 the signature is of the claims alone,
 * and their type, tags and issuer_account stand beside "nats", not in it. Whether the issuer is one
 * to trust is not asked here. */
#pragma once

#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "proto/nkey.h"

/* A token that is longer is none: what a client shows comes in a control line, accounts have their
 * imports and exports in theirs. */
enum { JWT_BYTES_MAX = 1024 * 1024 };

/* All texts lie in the arena. Times are seconds since 1970; 0 = not given. */
typedef struct Jwt {
    Slice id, issuer, subject, name, audience;
    int64_t issued_s, expires_s, not_before_s;
    Slice type; /* "user", "account" ... */
    int64_t version;
    Slice nats;    /* the object with what that type claims; checked JSON */
    Slice payload; /* all claims as JSON */
} Jwt;

/* Checks the form and the signature by the issuer, an nkey of one of two kinds. ERR_SYNTAX: no such
 * token, out_error (may be NULL) says why, without any of its bytes; ERR_DENIED: the signature is
 * another's. About 0.2 ms. */
MUST_CHECK Status jwt_read(Slice token, Arena *arena, Buf *out_error, Jwt *out);
/* This skips the signature, for a token that jwt_read has accepted before. */
MUST_CHECK Status jwt_read_again(Slice token, Arena *arena, Buf *out_error, Jwt *out);

/* Appends a token. claims: JSON of all of it, in which "iss" names the key of seed. */
MUST_CHECK Status jwt_write(Buf *out, Slice claims, const uint8_t seed[NKEY_BYTES]);
