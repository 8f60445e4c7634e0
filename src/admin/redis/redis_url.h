/* redis://[[user]:password@]host[:port][/database]; with rediss:// over TLS. */
#pragma once

#include "base/arena.h"

typedef struct RedisUrl {
    Slice user, password; /* decoded; empty: none */
    Slice host;           /* with a zero behind it, and without brackets */
    unsigned port;
    uint64_t database;
    bool is_tls;
} RedisUrl;

/* NULL, or what is wrong, in words that do not quote the URL. The results lie in arena or text. */
const char *redis_url_parse(Slice text, Arena *arena, RedisUrl *out_url);

enum { REDIS_HOST_BYTES_MAX = 255 };

typedef struct RedisAddress {
    char host[REDIS_HOST_BYTES_MAX + 1];
    unsigned port;
} RedisAddress;

RedisAddress redis_address_from(Slice host, unsigned port);
bool redis_address_parse(Slice host, Slice port, RedisAddress *out_address);
bool redis_address_equal(const RedisAddress *a, const RedisAddress *b);
/* url borrows the host. */
void redis_address_use(const RedisAddress *address, RedisUrl *url);
