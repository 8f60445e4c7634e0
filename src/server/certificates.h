/* Certificates: which ones the listeners and remotes have, and when they end. 30 days before, 7
 * days before and at the end the log says so; monitoring shows it all the time. On the main worker.
 */
#pragma once

#include "base/buf.h"
#include "catalog/health/own_check.h"
#include "config/options.h"
#include "io/timer.h"
#include "io/worker.h"
#include "tls/tls_context.h"

typedef struct Certificates {
    Worker *home;
    const Options *options;
    int64_t checked_ns; /* wall; what was due until then was said */
    Timer timer;
} Certificates;

/* At the start, and by each reload. options must live until the next call. */
void certificates_watch(Certificates *certificates, Worker *main, const Options *options);

/* Each file once. */
void certificates_each(const Options *options, void (*each)(void *cookie, const TlsTerm *term),
                       void *cookie);
/* "certificate server.pem ends in 6 days", of those that have 30 days at most; empty: there is
 * none. */
void certificates_write_warning(const Options *options, Buf *out);
/* This reports those certificates as findings. */
void certificates_add_findings(const Options *options, OwnCheck *check);
