/* Warns of servers whose logins differ, as after a forgotten reload. */
#pragma once

#include <jansson.h>

/* Each of servers may have its answer to LOGINZ as "logins". This removes it: reports get shared.
 */
void status_warn_of_logins(json_t *warnings, json_t *servers);
