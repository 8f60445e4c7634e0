/* Go's OCSP library leaves the status out of a response when a revocation has no time, and it reads
 * a response without a status as "revoked". OpenSSL cannot parse such a response. */
#pragma once

#include "base/buf.h"

/* Appends the response with that status put in. Its signature is still that of out_signed, a part
 * of der. False: der is no such response, and what was appended is of no use. */
bool tls_ocsp_repair(Slice der, Buf *out, Slice *out_signed);
