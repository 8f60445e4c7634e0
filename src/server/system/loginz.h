/* LOGINZ: checksums of the configured logins, which the servers compare with each other.
 * Only the system account can ask for them. */
#pragma once

#include "catalog/health/own_check.h"
#include "config/options.h"
#include "monitor/page.h"

LoginSums loginz_sums(const Options *options);

/* A PageHandler. cookie: the VarzFacts. */
void loginz_page(Page *page, void *cookie);
