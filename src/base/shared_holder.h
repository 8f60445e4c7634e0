/* For those who keep a part of a Shared, and count the memory that this costs. */
#pragma once

#include "base/shared.h"

/* Borrowed: shared, or the one under it that has part among its own bytes. One without bytes of its
 * own stands for a piece of a pool (io/io_pool.h), and is never passed over. */
Shared *shared_holder(Shared *shared, Slice part);
