/* The report of "holdwater status": what the servers say of themselves, as one JSON object. It is
 * also the output of --json, which docs/reference/monitoring.md describes. */
#pragma once

#include "admin/side.h"

enum { TOLERANT_SERVERS_MIN = 3 }; /* fewer have no majority without one of them */

/* side: open, as a user of the system account, or on a server without logins. The caller owns the
 * report. NULL: the state is unknown, and side->error says why. */
json_t *status_report_take(Side *side);
/* This makes the report from one answer to CLUSTERZ that has findings, without asking each
 * server. */
json_t *status_report_of_page(const json_t *view);
/* The answer to CLUSTERZ of the connected server, or of a member that stands in for it. Owner and
 * failure as for status_report_take. */
json_t *status_ask_for_view(Side *side);
