/* Servers up to release 0.4 have no findings. During a rolling upgrade, `holdwater status` derives
 * theirs from their other answers. */
#pragma once

#include "admin/side.h"

/* Adds one to the list, which stays sorted. An equal one only gets the further server, which may
 * be NULL. Takes finding: an object with all members but "servers". */
void status_add_finding(json_t *findings, json_t *finding, const json_t *server);

/* From the "cluster" of such a server's /clusterz. */
void status_add_earlier_view(json_t *findings, const json_t *cluster);
/* From the members "health" and "backup" of such a server. */
void status_add_earlier_server(json_t *findings, const json_t *server);
/* From the members "logins" of all servers, which it removes. The result replaces what the other
 * servers have found among themselves. */
void status_compare_logins(json_t *findings, json_t *servers);
