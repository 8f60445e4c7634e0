/* The config of a bucket that the server has created from a declaration. Applications create or
 * update it too, each with the defaults of its client library. */
#pragma once

#include "stream/config/stream_config.h"

/* "true". A setting (settings.h), so the rules below outlast the declaration itself. */
#define DECLARED_KEY LIT("holdwater.declared")

bool declared_config_is_marked(const StreamConfig *config);
/* After which every key or object expires, by max_age or a lifecycle rule; 0: never. */
int64_t declared_config_ttl_ns(const StreamConfig *config);
/* If old is declared, gives a request its values where the request has a client's default. One
 * that has DECLARED_KEY was made from the bucket's own config, so its values count. */
void declared_config_keep(StreamConfig *asked, const StreamConfig *old);

/* The fields that a create asks for and the bucket lacks, with commas between them. */
typedef struct DeclaredDifference {
    Buf refused; /* a program would rely on them. A new field of the config counts here */
    Buf ignored;
} DeclaredDifference;

/* asked is completed and checked. The caller frees both buffers. */
DeclaredDifference declared_config_compare(const StreamConfig *asked, const StreamConfig *old);
