/* For owners of an arena that account for their memory. */
#pragma once

#include "base/arena.h"

/* The bytes of all its blocks. O(blocks). */
size_t arena_size(const Arena *arena);
