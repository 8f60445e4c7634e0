/* Dial: connections that we make. A name is looked up first, which blocks; connecting does not. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"
#include "base/status.h"

enum { DIAL_ADDRESSES_MAX = 16 };

/* An address with its port. */
typedef struct DialAddress {
    uint32_t len;
    alignas(8) char bytes[28];
} DialAddress;

/* Splits "host:port" or "[::1]:6222". False: the host or the port is missing, or the port is 0. */
bool dial_parse_address(Slice text, Slice *out_host, uint16_t *out_port);

/* Blocks: for offload threads. host may be an address. At most DIAL_ADDRESSES_MAX of what there is.
 * ERR_NOT_FOUND: no such host; text of getaddrinfo in out_reason (may be NULL). */
MUST_CHECK Status dial_resolve(const char *host, uint16_t port, DialAddress *out_addresses,
                               size_t *out_count, const char **out_reason);
/* The server stops: look-ups of names fail from now on, also those that wait for a DNS server. */
void dial_give_up_lookups(void);

/* Starts to connect. The socket is non-blocking, without delay, closed on exec: conn_open takes it
 * at once. Whether it came about shows when it can be read or written. ERR_IO: errno. */
MUST_CHECK Status dial_start(const DialAddress *address, int *out_fd);

/* The socket takes no more while so many of its bytes are not sent, whatever is on its way already.
 * So the backlog stays with the owner. 0 lifts the limit. Without effect on other sockets than
 * TCP's. */
void dial_limit_unsent(int fd, int bytes);

/* "127.0.0.1". out has 46 bytes. */
void dial_address_text(const DialAddress *address, char *out);
