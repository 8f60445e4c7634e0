/* META.FAILOVER moves all streams of one cluster to another. Each request looks at a page of the
 * streams, takes the steps that are due, and answers with their states. The client repeats it until
 * all have arrived. Only members and assignments record the progress, so anybody may fail.
 *
 * While the old cluster is online, each stream makes an ordinary move. Otherwise, when forced:
 * 1. Its servers become MEMBER_LOST, by a rescue if the meta group has no quorum without them.
 * 2. Each stream that has a replica elsewhere gives up those in the lost cluster.
 * 3. The rescue and the repair of reassign.h continue it from the newest replica that is left.
 *
 * On the catalog's worker. */
#pragma once

#include "catalog/failover/replica_survey.h"
#include "catalog/meta/super_cluster.h"

/* Each allows the steps of those before it. */
typedef enum FailoverAction { FAILOVER_SHOW, FAILOVER_MOVE, FAILOVER_FORCE } FailoverAction;

/* One request, once its survey has ended. */
typedef struct Failover {
    Catalog *catalog;
    Slice from, to;
    ClusterCount from_servers, to_servers;
    FailoverAction action; /* what it may do to streams now */
    const ReplicaSurvey *survey;
    int64_t now_ns; /* the cluster's time */
} Failover;

/* Appends a comma unless the element is the first of its array, and opens it with the names. */
void failover_begin_element(Buf *out, const Asset *asset);

/* failover_stream.c. Takes the stream's next step, and appends its element of "streams". Does
 * nothing if the failover does not concern it. */
void failover_stream(const Failover *failover, Asset *asset, Buf *out);
/* An earlier request has sent the stream on its way. */
bool failover_has_sent(const Failover *failover, const Asset *asset);

/* split_transactions.c. Appends the elements of "split_transactions". */
void split_transactions_write(const Failover *failover, Buf *out);
