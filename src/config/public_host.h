/* The host in links to this server's monitoring and S3 ports. */
#pragma once

#include "config/options.h"

/* That of client_advertise, which certificates name, or else listen_host. A port without TLS keeps
 * an address of its own, as the advertised name may not lead there. Borrows from the arguments. */
Slice public_host(const Options *options, Slice listen_host, bool has_tls);
