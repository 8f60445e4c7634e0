/* Resolves the path of a store that a user gives. Servers keep it in the folder jetstream of the
 * directory that they are given, so either path names that store. */
#pragma once

/* A store of ours lies in dir itself, or an error hides whether one does. The functions below then
 * choose dir, and store_access_check names the error. */
bool store_path_may_have(const char *dir);
/* The store that dir names, or dir if there is none. A restore writes into the directory itself, so
 * a folder jetstream that does not exist names the store above it. Owned: mem_free. */
char *store_path_find(const char *dir);
/* The store of a server with that store_dir: the folder jetstream, unless that has none and
 * store_path_find finds one. Owned: mem_free. */
char *store_path_served(const char *dir);

/* Where the store is if nats-server has the folder jetstream at dir. store_path_find looks there
 * too; a server does in takeover_dir_find. NULL: dir has another name. Owned: mem_free. */
char *store_path_beside(const char *dir);
