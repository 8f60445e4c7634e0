/* OcspPeers: judges the certificates of TLS peers by OCSP (ocsp_peer), on the main worker. Each
 * link of a chain that names a responder has to be good. Responders are asked on threads of their
 * own, once for all connections that wait for the same certificate. */
#pragma once

#include "config/options.h"
#include "io/worker.h"

typedef struct OcspPeers OcspPeers;

/* subject: what follows "$SYS.SERVER.<id>."; members: of the JSON, a comma in front of each. */
typedef void OcspAdvise(void *cookie, Slice subject, const char *type, Slice members);

OcspPeers *ocsp_peers_new(Worker *main, OcspAdvise *advise, void *cookie);
/* Before connections use the TLS contexts of options. */
void ocsp_peers_configure(OcspPeers *peers, const Options *options);
/* Its member of /varz, if it has one. NULL-safe. */
void ocsp_peers_write_varz(const OcspPeers *peers, Buf *out);
/* After workers_join, before workers_free. NULL-safe. */
void ocsp_peers_free(OcspPeers *peers);
