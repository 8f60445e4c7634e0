/* The members of queue groups on all workers and all linked servers, as far as this worker has
 * heard of them. */
#pragma once

#include "bus/bus.h"

/* This counts the members of the group that has exactly this subject and name. */
uint64_t account_group_members(Account *account, Slice subject, Slice name);
/* This visits each group of exactly that literal subject once. each must not change interest. */
void account_each_group(Account *account, Slice literal,
                        void (*each)(void *cookie, Slice name, uint64_t members), void *cookie);
