/* Placement: which servers of the cluster get the replicas of a stream. Decided by the meta leader
 * from what the servers say of themselves, before the entry is written that holds the result. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"
#include "base/status.h"

/* A server, as its last report describes it. */
typedef struct PlacementServer {
    Slice name, cluster;
    const Slice *tags;
    size_t tag_count;
    bool is_online;
    uint64_t free_bytes; /* that no stream has reserved, of the storage that is asked for */
    uint32_t replicas;   /* that it has of all streams */
    bool has_reported;   /* its tags and its room are known, also if it is offline now */
    uint32_t ha_assets;  /* its replicas of streams that have several */
    bool is_unfit;       /* its disk is full or has failed, or it is a lame duck: a last resort */
    bool lacks_account;  /* of the stream. It may come soon, so the server is a last resort */
    bool lacks_storage;  /* its limit for the storage that is asked for is 0, or too low */
} PlacementServer;

typedef struct PlacementAsk {
    Slice cluster; /* empty: any */
    /* Tried in turn, each by itself, if cluster has too few servers that suit. */
    const Slice *other_clusters;
    size_t other_cluster_count;
    const Slice *tags; /* all of them; "!tag": without that one */
    size_t tag_count;
    Slice unique_tag; /* "az:": no two replicas on servers with the same tag of that prefix */
    size_t replicas;
    uint64_t bytes;     /* that each replica reserves */
    const size_t *kept; /* servers that have one and keep it while they suit */
    size_t kept_count;
    bool keeps_all;        /* also those that do not */
    const size_t *avoided; /* servers that shall have none */
    size_t avoided_count;
    bool takes_offline;    /* a minority may go to offline servers, if no others suit */
    int64_t ha_assets_max; /* a server with so many gets no further one; <= 0: no limit */
} PlacementAsk;

/* out: room for ask->replicas indexes into servers, kept ones first, then those with the fewest
 * replicas. ERR_NOT_FOUND: out_why has the words of error 10005. */
MUST_CHECK Status placement_choose(const PlacementServer *servers, size_t count,
                                   const PlacementAsk *ask, size_t *out, Buf *out_why);
