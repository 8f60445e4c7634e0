/* AccountSync: keeps a resolver in step with the other servers. At each interval a full resolver
 * takes over the accounts that it lacks; a cache asks for newer JWTs and evicts old files. On the
 * main worker. */
#pragma once

#include "server/account_directory.h"

typedef struct AccountSync { /* private */
    AccountDirectory *directory;
    const AccountDirectoryFacts *facts;
    AccountBook *book;
    Timer timer;
} AccountSync;

/* Once, when the workers run. facts and book are those of directory; facts->ask is not NULL. */
void account_sync_start(AccountSync *sync, AccountDirectory *directory,
                        const AccountDirectoryFacts *facts, AccountBook *book);
/* The resolver has written a file: a cache keeps to its limit. Harmless before the start. */
void account_sync_on_stored(AccountSync *sync);
