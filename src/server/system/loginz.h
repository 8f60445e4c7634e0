/* LOGINZ: checksums of the configured logins, which `holdwater status` compares between servers.
 * Only the system account can ask for them. */
#pragma once

#include "monitor/page.h"

/* A PageHandler. cookie: the VarzFacts. */
void loginz_page(Page *page, void *cookie);
