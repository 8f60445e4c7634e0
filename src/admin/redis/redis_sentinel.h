/* Sentinels: the servers that know which Redis is the primary. The user names one, which names the
 * others, so that a failover is followed even if the first one fails with the primary. */
#pragma once

#include "admin/redis/redis_link.h"

enum { SENTINELS_MAX = 16 };

typedef struct Sentinels {
    Buf master;           /* the name under which they monitor Redis; empty: their only one */
    const char *password; /* NULL: none, or that of Redis */
    RedisAddress known[SENTINELS_MAX];
    size_t count; /* 0: Redis is reached without Sentinel */
    size_t at;    /* the one that the link is for */
    RedisOptions options;
    RedisLink link;
} Sentinels;

/* Whether a Sentinel answers at that URL. Later failures are described in error. */
bool sentinels_open(Sentinels *sentinels, const RedisOptions *given, Buf *error);
void sentinels_close(Sentinels *sentinels);
/* False: none of them can tell. */
bool sentinels_find_primary(Sentinels *sentinels, RedisAddress *out_address);
