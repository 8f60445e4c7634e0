/* Admin: the connection of a command that administers a running server or cluster.
 *
 * Servers, CA and login come from cluster.json in the folder that --operator-dir or
 * HOLDWATER_OPERATOR_DIR names. Without a folder they come from NATS_URL (default:
 * nats://127.0.0.1:4222), NATS_USER, NATS_PASSWORD, NATS_TOKEN, NATS_CREDS, NATS_NKEY, NATS_CA,
 * NATS_CERT and NATS_KEY. A flag overrides either, and so does a login in the URL.
 *
 * What the variables leave open comes from the server that the command belongs to. holdwater reads
 * its configuration (command/own_server.h), and passes the result in HOLDWATER_OWN_SERVER.
 *
 *     Admin admin = admin_from_flags(arguments, "holdwater status");
 *     if (!admin_connect(&admin, ADMIN_SYSTEM))
 *         fprintf(stderr, "%s\n", buf_text(&admin.error));
 *     admin_close(&admin);
 */
#pragma once

#include "admin/side.h"
#include "base/arena.h"
#include "cli/arguments.h"

/* Which login of cluster.json is used. The environment has only one. */
typedef enum AdminRole { ADMIN_SYSTEM, ADMIN_APP } AdminRole;

typedef struct Admin {
    const char *operator_dir;
    Side side;               /* side.connection is open after admin_connect */
    const char *app_account; /* from cluster.json; NULL without it */
    Buf error;               /* why the last call failed, also of side_*; never has a password */
    Arena *arena;
} Admin;

/* From --server and the login options. program names the connection. */
Admin admin_from_flags(const Arguments *arguments, const char *program);
/* Connects to any server that accepts the login, and later fails over to the others. It does not
 * check the user's account. admin must not move afterwards. */
bool admin_connect(Admin *admin, AdminRole role);
/* A request of the system account gets no answer in another, and would be repeated for a minute. */
bool admin_check_system_user(Admin *admin);
/* Also after a failure. Call nats_CloseAndWait before the process ends. */
void admin_close(Admin *admin);
