/* OcspCache: OCSP responses about the certificates of peers, on the main worker. It verifies
 * nothing: whoever gets a response does. Its file, cache.json, is that of nats-server:
 *
 *   {"<SHA-256 of the certificate, base64>": {"subject", "cached_at", "resp_status",
 *     "resp_expires", "resp": <the response as an S2 stream, base64>}, ...} */
#pragma once

#include "config/options.h"
#include "io/offload.h"
#include "tls/tls_ocsp.h"

typedef struct OcspCache OcspCache;

/* offload writes the file. */
OcspCache *ocsp_cache_new(Worker *main, Offload *offload);
/* Reads the file when the folder is new to it; a damaged one is logged and counts as empty. */
void ocsp_cache_configure(OcspCache *cache, const OcspCacheOptions *options);
/* After offload_stop. Saves what has changed. NULL-safe. */
void ocsp_cache_close(OcspCache *cache);

/* Empty = none. Borrowed until the cache changes. */
Slice ocsp_cache_get(const OcspCache *cache, Slice fingerprint);
/* What ocsp_cache_get gave was of use; or not: then it goes, but for a preserved revocation. */
void ocsp_cache_hit(OcspCache *cache);
void ocsp_cache_miss(OcspCache *cache, Slice fingerprint);
void ocsp_cache_put(OcspCache *cache, Slice fingerprint, Slice subject, Slice der,
                    const TlsOcspResponse *response);

/* The member "ocsp_peer_cache" of /varz; nothing when it is off. */
void ocsp_cache_write_varz(const OcspCache *cache, Buf *out);
