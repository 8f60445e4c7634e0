/* AccountSync: keeps a resolver in step with the other servers. At each interval, and when a route
 * comes, a full resolver takes over the accounts that it lacks; a cache asks for newer JWTs and
 * evicts old files. On the main worker. */
#pragma once

#include "server/resolver/account_directory.h"

typedef struct AccountSync { /* private */
    AccountDirectory *directory;
    const AccountDirectoryFacts *facts;
    AccountBook *book;
    Timer timer;
    /* Only a full resolver uses these. */
    Timer catch_up; /* set until all peers have answered */
    unsigned tries;
    size_t peers;
    bool has_caught_up; /* once since the start */
    size_t storing;     /* JWTs that came before that, and are not stored yet */
} AccountSync;

/* Once, when the workers run. facts and book are those of directory; facts->ask is not NULL. */
void account_sync_start(AccountSync *sync, AccountDirectory *directory,
                        const AccountDirectoryFacts *facts, AccountBook *book);
/* The resolver has written a file: a cache keeps to its limit. Harmless before the start. */
void account_sync_on_stored(AccountSync *sync);
/* As account_directory_on_peers and account_directory_is_behind. Harmless before the start. */
void account_sync_on_peers(AccountSync *sync, size_t peers);
bool account_sync_is_behind(const AccountSync *sync);
