/* SettledCheck: may a server be taken away? Only if all groups are settled (group_health.h).
 *
 * The check asks every member, this one too. Each has the meta leader confirm its catalog, judges
 * all groups by it, and answers with its first reason. Silence is a reason too. If the diagnosis
 * shows a fault already, nobody is asked. */
#pragma once

#include "catalog/health/health.h"

/* Zero it and set the first four. */
typedef struct SettledCheck SettledCheck;
struct SettledCheck {
    Slice account, stream; /* borrowed; empty: all */
    /* With HEALTH_BUSY in place of HEALTH_SETTLED. Each server sends a new summary before its
     * answer, and the caller must look for faults in a diagnosis that it takes afterwards. */
    bool is_for_findings;
    void (*done)(SettledCheck *check); /* on home */
    Buf reason;                        /* empty: all is settled. The caller frees it */

    Mail mail; /* private, like the rest */
    Worker *home;
};

/* On any worker. Takes a few round trips, and REMOTE_ASK_WAIT_NS if a server is silent. Outside of
 * clusters all is settled. */
void settled_check_start(SettledCheck *check, Worker *home);

/* What a server with that health answers. */
void settled_check_write_reason(Buf *out, Slice server, const Health *health, Status journal);

/* CATALOG_ASK_SETTLED */
void settled_check_on_question(Catalog *catalog, Slice server, Slice question);
/* The workers have ended: posts the results of the checks that still wait. */
void settled_checks_end(Catalog *catalog);
