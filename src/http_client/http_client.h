/* The HTTP client of the URL resolver, OCSP and backups. It loads libcurl when it is first needed:
 * with the thirty libraries that come along, linking it would cost every server time and memory. */
#pragma once

#include "base/buf.h"
#include "io/atomic_count.h"
#include "tls/tls_context.h"

typedef struct HttpFetch {
    const char *url;       /* http:// or https://; its user and password are sent */
    const TlsContext *tls; /* NULL: trusts whom the system trusts */
    Slice body;            /* of a POST; empty: a GET */
    const char *header;    /* "Name: value", or NULL */
    bool takes_proxy;      /* that of the environment, for http:// */
    bool keeps_error_body; /* http_fetch appends the body whatever the status */
    size_t bytes_max;      /* of the response's body */
    uint64_t deadline_ns;  /* monotonic */
} HttpFetch;

/* Any thread. ERR_UNSUPPORTED: out_error says what to install. */
MUST_CHECK Status http_client_load(Buf *out_error);

/* Blocks: on a thread whose signals are blocked. Follows redirects, and appends the body of a
 * response with status 200. ERR_IO, and ERR_NOT_FOUND for status 404: out_error gets the cause and
 * the URL without user and password. */
MUST_CHECK Status http_fetch(const HttpFetch *request, Buf *out_body, Buf *out_error);

/* Requests of one thread that share a connection. They fail within a second of *is_stopped (may be
 * NULL), and when they stall; they have no deadline. */
typedef struct HttpSession HttpSession;
MUST_CHECK Status http_session_open(const AtomicCount *is_stopped, Buf *out_error,
                                    HttpSession **out_session);
void http_session_close(HttpSession *session); /* NULL-safe */
/* Blocks, and follows no redirect. headers: one in a line. Replaces out_body, whatever the status
 * code. ERR_FULL: the body is too long. ERR_IO: out_error says why there is no response. */
MUST_CHECK Status http_session_send(HttpSession *session, const char *method,
                                    const HttpFetch *request, Slice headers, long *out_code,
                                    Buf *out_body, Buf *out_error);

/* The process ends: running requests fail within a second, and later ones at once. */
void http_client_give_up(void);
