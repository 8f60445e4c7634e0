/* OwnServer: the server that a command belongs to, as in a container. HOLDWATER_CONFIG names its
 * configuration, or else it is process 1. */
#pragma once

#include "base/buf.h"
#include "base/vec.h"

typedef struct OwnServer {
    VEC(char *) words; /* its command line; empty: there is no such server */
    bool is_named;     /* by HOLDWATER_CONFIG */
    Buf text;          /* has the words */
} OwnServer;

OwnServer own_server_find(void);
void own_server_done(OwnServer *own);

/* Appends the path of its configuration. False: there is no such server, or it has no file. */
bool own_server_write_config(Buf *out_path);

/* Appends its address, CA and logins as a JSON object (admin/admin_connect.h), or "error" if its
 * configuration cannot be read. False: there is no such server. */
bool own_server_write_access(Buf *out_json);
