/* S3Port: the listener of the S3 port, on the main worker. It hands each connection to the
 * S3Service of the worker that has the fewest. */
#pragma once

#include "front/s3/s3_options.h"
#include "front/s3/s3_stats.h"
#include "io/listener.h"

typedef struct S3Port S3Port;
struct Pages;

/* Before the workers start. Copies options. Fails as listener_open does. */
MUST_CHECK Status s3_port_open(Worker *main, const S3Options *options, S3Port **out_port);
/* The workers run. Until then a connection waits for a few seconds, and then gets 503. */
void s3_port_start(S3Port *port, struct Pages *pages);
/* Copies options, for the requests and connections to come. The address stays. */
void s3_port_configure(S3Port *port, const S3Options *options);
/* NULL after s3_port_stop_accepting. */
const Listener *s3_port_listener(const S3Port *port);
/* On any worker: adds that worker's counters. */
void s3_port_add_stats(const S3Port *port, const Worker *here, S3Stats *sum);

/* These three are NULL-safe. Open connections stay: Clients closes them. */
void s3_port_stop_accepting(S3Port *port);
/* After workers_join, before workers_drain: ends the connections that are left. */
void s3_port_close(S3Port *port);
/* After the last workers_drain. */
void s3_port_free(S3Port *port);
