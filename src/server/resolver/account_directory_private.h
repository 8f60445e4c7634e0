/* What the files of AccountDirectory share. account_request.c asks the URL resolver, the folder and
 * the other servers; account_directory.c sends the changes to the workers; account_search.c makes
 * the background look-ups. */
#pragma once

#include "io/clock.h"
#include "server/resolver/account_directory.h"
#include "server/resolver/account_sync.h"

enum { REQUESTS_MAX = 1024 }; /* under way; one more is refused */
/* Requests to the web server at a time, each on a thread. Further ones wait their turn. */
enum { FETCHES_MAX = 64 };
#define LOOK_AGAIN_NS ((uint64_t)60 * NS_PER_S)

typedef enum ResolverRequestKind {
    REQUEST_FIND,
    REQUEST_UPDATE,
    REQUEST_REMOVE
} ResolverRequestKind;

/* A look-up, update or removal of an account: it goes to an offload thread, comes back, and waits
 * for settle. */
typedef struct ResolverRequest {
    OffloadJob job; /* first */
    Link link;      /* while it waits to be sought or fetched, or its job runs */
    ResolverRequestKind kind;
    bool is_lookup;    /* it began as REQUEST_FIND */
    bool is_pushed;    /* else the change comes from the URL resolver or another server */
    uint64_t version;  /* of the account in the book, when it began */
    int64_t removed_s; /* of the account in the book, when it got its file */
    AccountDirectory *directory;
    AccountDone *done;
    void *cookie;
    char key[NKEY_TEXT_LEN + 1];
    AccountJwt *token; /* of an update; owned */
    /* These are the options as they were when the request began. */
    ResolverKind resolver;
    char *dir, *url;
    const char *keep_dir;
    TlsContext *tls;     /* a reference */
    uint64_t timeout_ns; /* for other servers */
    bool is_hard;
    Status status;
    bool is_deleted; /* an update was refused for that reason */
    Buf text, error;
    struct ResolverRequest *importer; /* that waits for this one, or NULL */
    size_t exporters;                 /* requests that this one waits for */
    struct ResolverRequest *next;     /* waits for the same account's file */
} ResolverRequest;

struct AccountDirectory {
    const AccountDirectoryFacts *facts;
    AccountBook *book;
    Offload *fetchers;               /* apart from the store's threads: anybody can cause a fetch */
    AccountBook *before_reload;      /* a copy, while a reload may fail */
    VEC(ResolverRequest *) finished; /* wait for the settling */
    size_t applied; /* so many of them only wait until all workers have their change */
    size_t under_way, fetches, searches;
    List unfetched, unsought; /* oldest first */
    List submitted;           /* to offload; a server that stops does not take their results */
    Map file_users; /* key -> the last request that uses that account's file, or waits for it */
    uint64_t pinned_refusals;
    bool is_changed;
    Timer settling;
    AccountSync sync;
    Timer expiry;    /* of the next activation */
    Timer search;    /* for exporters that are not known */
    Timer bootstrap; /* the same for the system account */
    Map sought;      /* key of an exporter, or a wanted one -> its Request */
    Map wanted;    /* keys that other servers have named, or stale ones; each value owns its key */
    Timer wanting; /* for those */
    uint64_t want_again_ns;
};

static inline Slice account_request_key(const ResolverRequest *request) {
    return slice_of_text(request->key);
}

/* The request has ended. The directory takes it, and answers when the workers have its change. */
void account_directory_finish(ResolverRequest *request);
/* The book has the account, and its JWT is not stale. */
bool account_directory_has_confirmed(const AccountDirectory *directory, Slice key);

ResolverRequest *account_request_new(AccountDirectory *directory, ResolverRequestKind kind,
                                     Slice key, AccountDone *done, void *cookie);
/* Takes request; account_directory_finish follows. */
void account_request_send(ResolverRequest *request);
void account_request_free(ResolverRequest *request);
/* Also frees the requests that wait behind them for the same files. */
void account_requests_free(List *requests);

void account_search_init(AccountDirectory *directory);
void account_search_done(AccountDirectory *directory);
/* The workers run: looks for stale accounts, and for a system account that is missing. */
void account_search_start(AccountDirectory *directory);
/* Looks for the exporters of token that the book lacks. importer waits for them, or is NULL. */
void account_search_exporters(AccountDirectory *directory, const AccountJwt *token,
                              ResolverRequest *importer);
/* Ends the search for key, and starts the one that has waited longest. */
void account_search_end(AccountDirectory *directory, Slice key);
