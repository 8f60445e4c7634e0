/* Source: a server that is copied. It gets no command that writes. Functions return false when the
 * link has failed or the server cannot be trusted, and the link must then be closed. */
#pragma once

#include "admin/redis/redis_sentinel.h"
#include "admin/redis/redis_status.h"

typedef void OnKey(void *cookie, Slice key);

typedef struct Source {
    RedisOptions options; /* behind Sentinel, with the primary's address */
    RedisLink link;
    Sentinels sentinels;
    RedisAddress primary; /* that Sentinel has named */
    RedisStatus status;   /* at the last check */
    uint64_t checked_ns;
    uint64_t evicted; /* keys that Redis has evicted while it was being read */
    /* Rises whenever the data may have been replaced: with a new connection or replication ID. */
    uint64_t generation;
    bool lacks_field_expiry; /* it does not know HPTTL */
    bool lacks_expire_time;  /* it does not know or permit PEXPIRETIME */
} Source;

/* Connects, through Sentinel if the URL is that of one, and checks as source_check does. */
bool source_open(Source *source);
void source_close(Source *source);
/* Passes only if the server shows that it has all keys: it is the primary, or connected to it.
 * Of a cluster's node, the caller must check the slots. */
bool source_check(Source *source);
/* A replica calls a silent link "up" for a minute, so this waits until it hears from its primary.
 * An idle primary sends a heartbeat every 10 s. */
bool source_await_primary(Source *source);

bool source_count_keys(Source *source, uint64_t *out_count);
/* One step of a scan, which begins and ends with cursor 0. */
bool source_scan(Source *source, Slice pattern, uint64_t *cursor, OnKey *on_key, void *cookie);
/* Sets Item.source.presence to KEY_PRESENT or KEY_ABSENT, or to KEY_SKIPPED after an error. */
bool source_find_absent(Source *source, Batch *batch);
