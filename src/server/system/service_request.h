/* ServiceRequest: the options of a request to $SYS.REQ, as the query of a monitoring page. */
#pragma once

#include "server/system/varz.h"

typedef struct ServiceRequest {
    Buf account;   /* that the subject names; empty = all. The caller sets it */
    Buf query;     /* each parameter with "&" in front */
    bool is_asked; /* a request to all servers may name those that shall answer */
    bool includes_unused;
    bool wants_status; /* "hw_status" has the ID of this server, which has no login */
} ServiceRequest;

/* Fills request from the JSON body. If that is invalid, why has the text for the client. */
MUST_CHECK Status service_request_read(Slice json, const VarzFacts *facts, Arena *arena,
                                       ServiceRequest *request, Buf *why);
