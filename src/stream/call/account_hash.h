/* How acks and flow control of the second form, and replies to mirrors and sources, name an
 * account. */
#pragma once

#include "base/buf.h"
#include "base/slice.h"

enum { ACCOUNT_HASH_LEN = 8 };

/* The first bytes of SHA-256 of the name, each as a base62 digit. */
void account_hash_write(Slice account, char out[ACCOUNT_HASH_LEN]);

/* "<domain>.<hash>.": stands before the stream's name in their subjects. No domain is "_". */
void account_prefix_write(Buf *out, Slice domain, Slice account);
