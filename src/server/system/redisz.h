/* /redisz: whether a bucket is a Redis database. */
#pragma once

#include "server/system/varz.h"

/* facts must live on. */
void redisz_add_page(Pages *pages, const VarzFacts *facts);
