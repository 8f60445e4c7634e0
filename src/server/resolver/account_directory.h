/* AccountDirectory: the account resolver. It finds, updates and removes the accounts of operators
 * while the server runs. Offload threads do what blocks. The directory then sends each change to
 * all workers at once, and only then lets the waiting logins go on. On the main thread. */
#pragma once

#include "io/offload.h"
#include "server/resolver/account_ask.h"
#include "server/resolver/account_book.h"

typedef struct AccountDirectory AccountDirectory;

typedef struct AccountDirectoryFacts {
    /* Where the accounts of a URL resolver are kept, so that a start can open their streams before
     * any of their users connects. NULL = nowhere. */
    const char *keep_dir;
    Worker *main; /* this and the next: after the first account_directory_fill */
    Offload *offload;
    AccountAsk *ask;         /* NULL without operators */
    bool is_alone;           /* neither a cluster nor leafnodes are configured */
    Options *const *options; /* the newest */
    void *cookie;
    /* The workers run, and may be changed now. */
    bool (*may_change)(void *cookie);
    /* The server stops: no more look-ups. */
    bool (*is_stopping)(void *cookie);
    /* Options have other accounts, or other claims of them. */
    void (*changed)(void *cookie, bool is_rearranged);
    /* A worker has yet to confirm the last change; account_directory_on_spread follows. */
    bool (*is_spreading)(void *cookie);
} AccountDirectoryFacts;

/* facts must live on. */
AccountDirectory *account_directory_new(const AccountDirectoryFacts *facts);
/* Waits for the fetches that run. Before the workers are freed. NULL-safe. */
void account_directory_stop(AccountDirectory *directory);
/* After the offload threads were stopped and the workers drained. NULL-safe. */
void account_directory_free(AccountDirectory *directory);

/* At the start, before the accounts are made, and by a reload: reads the accounts that now has, and
 * at a start those in its folder, and enters them into it. Blocks. ERR_SYNTAX, ERR_DENIED, ERR_IO,
 * ERR_UNSUPPORTED: out_error says why. */
MUST_CHECK Status account_directory_fill(AccountDirectory *directory, Options *now, bool is_start,
                                         Buf *out_error);

/* A reload has ended. Unless it is applied, the accounts are again what they were before it. */
void account_directory_end_reload(AccountDirectory *directory, bool is_applied);

/* The workers run: from now on, what other servers have and this one lacks is taken over at each
 * interval of the resolver. Accounts that the start could not fetch are asked for again. */
void account_directory_start(AccountDirectory *directory);

/* Routes have come or gone, and lead to so many servers now. A full resolver asks them for the JWTs
 * that it lacks. */
void account_directory_on_peers(AccountDirectory *directory, size_t peers);
/* A full resolver has yet to store the JWTs of its peers, so these may have the only copies. */
bool account_directory_is_behind(const AccountDirectory *directory);

/* All workers have the accounts, and know what each other's subscribers want of the imports. */
void account_directory_on_spread(AccountDirectory *directory);

/* Reports the end of a request, in a later turn. error: empty on success. */
typedef void AccountDone(void *cookie, Slice account, Slice error);

/* Looks for an account that is not known, or not valid any more. */
void account_directory_find(AccountDirectory *directory, Slice key, AccountDone *done,
                            void *cookie);
/* Another server of the cluster has that account, whose streams may need this one. The resolver
 * looks for it until it has it. */
void account_directory_want(AccountDirectory *directory, Slice key);
/* Another JWT of an account. subject: whose it has to be; empty = anybody's. */
void account_directory_update(AccountDirectory *directory, Slice token, Slice subject,
                              AccountDone *done, void *cookie);
/* This takes a JWT that another server has. It gives way to a change that overtakes it, and a full
 * resolver refuses it if it has deleted that JWT or a later one. */
void account_directory_take_over(AccountDirectory *directory, Slice token, Slice subject,
                                 AccountDone *done, void *cookie);
/* The account has none any more; the system account stays. */
void account_directory_remove(AccountDirectory *directory, Slice key, AccountDone *done,
                              void *cookie);
const AccountBook *account_directory_book(const AccountDirectory *directory);

/* How many logins named an account that resolver_pinned_accounts leaves out. */
uint64_t account_directory_pinned_refusals(const AccountDirectory *directory);
