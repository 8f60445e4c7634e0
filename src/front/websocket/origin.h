/* Origin: which web pages may connect: "same_origin" and "allowed_origins" of the websocket block.
 */
#pragma once

#include <stddef.h>

#include "base/slice.h"
#include "base/status.h"

/* The parts are borrowed from "https://host:port/...". The port is the scheme's when there is
 * none. */
typedef struct Origin {
    Slice scheme, host;
    unsigned port;
} Origin;

/* ERR_SYNTAX: no URL with scheme and host. */
MUST_CHECK Status origin_parse(Slice url, Origin *out);

/* The value of an Origin header, against the Host header of the request (same_host; empty = not
 * asked for) and a list (none = all). has_tls: the request came by TLS. */
bool origin_is_allowed(Slice origin, Slice same_host, bool has_tls, const Slice *allowed,
                       size_t count);
