/* SHA-256 of short texts. It cannot fail, however OpenSSL is configured. */
#pragma once

#include <stdint.h>

#include "base/slice.h"

enum { SHA256_BYTES = 32 };

void sha256(Slice bytes, uint8_t out_hash[SHA256_BYTES]);
