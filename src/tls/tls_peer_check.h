/* TlsPeerCheck: after a handshake, a connection waits for a verdict on the other side's chain of
 * certificates. The check goes by mail to the worker of whoever judges, and back. */
#pragma once

#include <openssl/x509.h>

#include "io/conn_codec.h"
#include "io/worker.h"
#include "tls/tls_context.h"

typedef struct TlsPeerCheck TlsPeerCheck;

typedef struct TlsPeerJudge {
    Worker *home;
    void (*judge)(TlsPeerCheck *check); /* on home; takes check until tls_peer_check_answer */
    void *cookie;
    const char *kind; /* of the connections: "Client" */
    OcspPeerOptions options;
} TlsPeerJudge;

struct TlsPeerCheck {
    Mail mail; /* first */
    TlsPeerJudge judge;
    STACK_OF(X509) * chain; /* verified: from the peer's up to the authority's */
    int position;           /* the judge's to use */
    const char *refusal;    /* the reason, should the peer be refused */
    /* Private. */
    Worker *asker;
    ConnCodec *codec; /* NULL: the connection has gone. Only the asker touches it */
    bool is_accepted;
};

/* Before a connection uses context. Its sessions are not resumed then. */
void tls_context_set_judge(TlsContext *context, const TlsPeerJudge *judge);
/* On the judge's home. Takes check. */
void tls_peer_check_answer(TlsPeerCheck *check, bool is_accepted);
/* This frees a check that was not answered, after workers_join. */
void tls_peer_check_free(TlsPeerCheck *check);
