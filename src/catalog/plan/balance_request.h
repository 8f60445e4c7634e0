/* The requests behind `holdwater balance`, for the meta leader. The client keeps the plan, so a
 * balance stops with its command, and outlasts a change of the meta leader. Each takes call. */
#pragma once

#include "stream/call/call.h"

/* META.BALANCE.PLAN changes nothing. */
void catalog_on_balance_plan(ApiCall *call);
/* META.BALANCE.MOVE starts those of the listed moves that may start, and tells the state of each.
 * It can be repeated. */
void catalog_on_balance_move(ApiCall *call);
