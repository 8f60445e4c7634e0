/* Looks for the accounts that no login asks for: exporters, a system account that is missing,
 * accounts that other servers have, and stale ones. */
#include "base/mem.h"
#include "server/resolver/account_directory_private.h"

enum { SEARCHES_MAX = REQUESTS_MAX / 2 }; /* under way; others wait */
#define BOOTSTRAP_NS      ((uint64_t)NS_PER_S)
#define WANT_AGAIN_NS_MIN ((uint64_t)NS_PER_S) /* it doubles up to LOOK_AGAIN_NS */

/* The book logs the imports that are not in effect. */
static void on_exporter(void *cookie, Slice account, Slice error) {
    (void)cookie, (void)account, (void)error;
}

/* importer: the request that waits for the account, or NULL. It does not wait behind other
 * searches. */
static void seek(AccountDirectory *directory, Slice key, ResolverRequest *importer) {
    if (account_directory_has_confirmed(directory, key) || map_get(&directory->sought, key) ||
        !nkey_is_public(key, NKEY_ACCOUNT))
        return;
    ResolverRequest *request = account_request_new(directory, REQUEST_FIND, key, on_exporter, NULL);
    (void)map_put(&directory->sought, account_request_key(request), request);
    if (directory->searches == SEARCHES_MAX) {
        list_push_back(&directory->unsought, &request->link);
        return;
    }
    directory->searches++;
    request->importer = importer;
    if (importer)
        importer->exporters++;
    account_request_send(request);
}

void account_search_end(AccountDirectory *directory, Slice key) {
    (void)map_remove(&directory->sought, key);
    if (list_is_empty(&directory->unsought) ||
        directory->facts->is_stopping(directory->facts->cookie))
        directory->searches--;
    else
        account_request_send(
            CONTAINER_OF(list_pop_front(&directory->unsought), ResolverRequest, link));
}

void account_search_exporters(AccountDirectory *directory, const AccountJwt *token,
                              ResolverRequest *importer) {
    const ImportList *imports = &token->claims.imports;
    if ((*directory->facts->options)->operators.resolver.kind == RESOLVER_MEMORY)
        return;
    for (size_t i = 0; i < imports->count; i++)
        if (!account_book_find(directory->book, imports->at[i].account))
            seek(directory, imports->at[i].account, importer);
}

static void on_bootstrap(Timer *timer) {
    AccountDirectory *directory = CONTAINER_OF(timer, AccountDirectory, bootstrap);
    const AccountDirectoryFacts *facts = directory->facts;
    if (!account_book_awaits_system(directory->book, *facts->options) ||
        facts->is_stopping(facts->cookie))
        return;
    seek(directory, (*facts->options)->system_account, NULL);
    timer_set(facts->main, timer, facts->main->now_ns + BOOTSTRAP_NS);
}

static void seek_for(void *cookie, const AccountJwt *token) {
    account_search_exporters(cookie, token, NULL);
}

static void on_search(Timer *timer) {
    AccountDirectory *directory = CONTAINER_OF(timer, AccountDirectory, search);
    Worker *main = directory->facts->main;
    account_book_each(directory->book, seek_for, directory);
    if (directory->sought.len > 0)
        timer_set(main, timer, main->now_ns + LOOK_AGAIN_NS);
}

static void on_wanting(Timer *timer) {
    AccountDirectory *directory = CONTAINER_OF(timer, AccountDirectory, wanting);
    const AccountDirectoryFacts *facts = directory->facts;
    Slice key;
    void *wanted;
    if (facts->is_stopping(facts->cookie))
        return;
    for (size_t at = 0; map_next(&directory->wanted, &at, &key, &wanted);) {
        if (account_directory_has_confirmed(directory, key)) {
            mem_free(map_remove(&directory->wanted, key));
            directory->want_again_ns = WANT_AGAIN_NS_MIN;
        } else {
            seek(directory, key, NULL);
        }
    }
    if (directory->wanted.len > 0)
        timer_set(facts->main, timer, facts->main->now_ns + directory->want_again_ns);
    if (directory->want_again_ns < LOOK_AGAIN_NS)
        directory->want_again_ns *= 2;
}

void account_directory_want(AccountDirectory *directory, Slice key) {
    const OperatorOptions *operators = &(*directory->facts->options)->operators;
    const ResolverOptions *resolver = &operators->resolver;
    if (resolver->kind == RESOLVER_FULL && resolver->limit > 0)
        return; /* AccountSync takes as many as the limit allows */
    if (resolver->kind == RESOLVER_MEMORY || !nkey_is_public(key, NKEY_ACCOUNT) ||
        account_book_is_pinned_out(operators, key) || map_get(&directory->wanted, key))
        return;
    char *wanted = slice_to_text(key);
    (void)map_put(&directory->wanted, slice_of_text(wanted), wanted);
    directory->want_again_ns = WANT_AGAIN_NS_MIN;
    timer_set(directory->facts->main, &directory->wanting, 0);
}

static void want_if_stale(void *cookie, const AccountJwt *token) {
    AccountDirectory *directory = cookie;
    if (account_book_is_stale(directory->book, token->claims.jwt.subject))
        account_directory_want(directory, token->claims.jwt.subject);
}

void account_search_init(AccountDirectory *directory) {
    list_init(&directory->unsought);
    timer_init(&directory->search, on_search);
    timer_init(&directory->bootstrap, on_bootstrap);
    timer_init(&directory->wanting, on_wanting);
}

void account_search_start(AccountDirectory *directory) {
    Worker *main = directory->facts->main;
    account_book_each(directory->book, want_if_stale, directory);
    timer_set(main, &directory->bootstrap, main->now_ns + BOOTSTRAP_NS);
}

void account_search_done(AccountDirectory *directory) {
    map_done_with_values(&directory->wanted);
    account_requests_free(&directory->unsought);
    map_done(&directory->sought);
}
