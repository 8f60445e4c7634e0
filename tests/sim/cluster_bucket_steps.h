/* The steps of a random run in which the clients of one bucket are alone: requests, step-downs,
 * long outages, and the faults that lose nothing. */
#pragma once

#include "cluster_ledger.h"

/* This begins a request on server via, which is running. */
typedef void BucketUse(unsigned via);

/* fault_kinds is as for fault_any. The last faults are not healed. */
void bucket_steps_run(Book *bucket, BucketUse *use, unsigned fault_kinds);
