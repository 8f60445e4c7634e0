/* A copy of the data key, for a thread that may outlive the log. */
#pragma once

#include "store/format/cipher.h"

/* NULL for NULL. Owned: cipher_free. */
Cipher *cipher_copy(const Cipher *cipher);
