/* Where the store is that somebody names: servers keep it in the folder jetstream of the directory
 * that they are given, so either path names that store. */
#pragma once

#include <stdbool.h>

/* A store of ours lies in dir itself. */
bool store_path_has(const char *dir);
/* dir, or its folder jetstream when the store lies there alone. Owned: mem_free. */
char *store_path_find(const char *dir);
