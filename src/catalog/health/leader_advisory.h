/* Advisories and log lines about leaders: one was elected, or a group has been without for long.
 * They go to the stream's account and to the system account. */
#pragma once

#include "stream/call/jetstream_root.h"

/* On the stream's home: this server leads it now, and so its consumers. The advisories of many
 * consumers follow in steps. */
void advise_stream_leader(Stream *stream);
/* This tells the leader of a replicated consumer that was just made. */
void advise_consumer_leader(Stream *stream, Slice consumer);
/* The meta group has another leader, here or elsewhere. */
void advise_meta_leader(Catalog *catalog);
/* Each second or so, on the catalog's worker: now and then all workers send advisories for their
 * streams that have no leader. diagnosis_log.h logs them. */
void advise_lost_quorums(Catalog *catalog);
