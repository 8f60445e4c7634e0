/* Advertise: the address by which a server wants others to reach it: "host", "host:port",
 * "[::1]:4222". */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"
#include "base/status.h"

typedef struct Advertised {
    Slice host;
    uint16_t port;
} Advertised;

/* port: where it listens, for a text without one (or with 0 or -1). ERR_SYNTAX: out_error says why
 * in nats-server's words. */
MUST_CHECK Status advertise_parse(Slice text, uint16_t port, Buf *out_error, Advertised *out);
