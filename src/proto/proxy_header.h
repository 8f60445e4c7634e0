/* ProxyHeader: what a load balancer sends ahead of a client's bytes to name the client's address
 * (the PROXY protocol).
 *
 *   v1: "PROXY TCP4|TCP6 <source> <destination> <source port> <destination port>\r\n", or
 *       "PROXY UNKNOWN ...\r\n"; 107 bytes at most.
 *   v2: 12 bytes of signature | version, command | family, transport | u16 length, big-endian |
 *       both addresses | both ports | extensions, which are skipped. */
#pragma once

#include <stdint.h>

#include "base/slice.h"

enum { PROXY_HEADER_BYTES_MAX = 16 * 1024 }; /* a longer one is ERR_SYNTAX */

typedef struct ProxyHeader {
    size_t len;  /* 0: the bytes begin with no such header */
    char ip[46]; /* of the client; empty when the balancer speaks for itself */
    uint16_t port;
} ProxyHeader;

/* bytes: the first of a connection. ERR_AGAIN: more are needed. ERR_SYNTAX: out_why says why. */
MUST_CHECK Status proxy_header_parse(Slice bytes, const char **out_why, ProxyHeader *out);
