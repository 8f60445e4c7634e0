/* What allow and deny lists say about all subjects of a pattern. */
#pragma once

#include "auth/permissions.h"
#include "bus/rights.h"

/* O(rules); not cached. */
Grant grant_of_rules(const SubjectRules *rules, Slice pattern);
