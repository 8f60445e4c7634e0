#include "server/resolver/account_directory_private.h"

#include "base/mem.h"
#include "server/resolver/account_load.h"

/* The workers stand still for a reload: it takes milliseconds. */
#define TRY_AGAIN_NS ((uint64_t)5 * NS_PER_MS)

static void settle(Timer *timer);
static void on_expiry(Timer *timer);
static void watch_imports(AccountDirectory *directory);

AccountDirectory *account_directory_new(const AccountDirectoryFacts *facts) {
    AccountDirectory *directory = mem_zalloc(sizeof *directory);
    directory->facts = facts;
    directory->book = account_book_new();
    directory->fetchers = offload_new(FETCHES_MAX);
    list_init(&directory->unfetched);
    list_init(&directory->submitted);
    timer_init(&directory->settling, settle);
    timer_init(&directory->expiry, on_expiry);
    account_search_init(directory);
    return directory;
}

void account_directory_stop(AccountDirectory *directory) {
    if (directory)
        offload_stop(directory->fetchers);
}

void account_directory_free(AccountDirectory *directory) {
    if (!directory)
        return;
    account_search_done(directory);
    for (size_t i = 0; i < directory->finished.len; i++)
        account_request_free(directory->finished.at[i]);
    vec_done(&directory->finished);
    account_requests_free(&directory->unfetched);
    account_requests_free(&directory->submitted);
    map_done(&directory->file_users);
    account_book_free(directory->book);
    mem_free(directory);
}

const AccountBook *account_directory_book(const AccountDirectory *directory) {
    return directory->book;
}

bool account_directory_has_confirmed(const AccountDirectory *directory, Slice key) {
    return account_book_find(directory->book, key) && !account_book_is_stale(directory->book, key);
}

/* ---- at a start and by a reload ---- */

/* Operators are switched on or off, or the resolver is another one. */
static bool needs_restart(const Options *old, const Options *now) {
    const ResolverOptions *a = &old->operators.resolver, *b = &now->operators.resolver;
    return operator_is_set(&old->operators) != operator_is_set(&now->operators) ||
           a->kind != b->kind || !slice_equal(a->dir, b->dir);
}

Status account_directory_fill(AccountDirectory *directory, Options *now, bool is_start,
                              Buf *out_error) {
    if (!is_start && needs_restart(*directory->facts->options, now)) {
        buf_append_lit(out_error, "config reload not supported for TrustedOperators and Resolver: "
                                  "they are read at a start");
        return ERR_UNSUPPORTED;
    }
    if (!operator_is_set(&now->operators))
        return OK;
    if (!is_start)
        directory->before_reload = account_book_copy(directory->book);
    Status status =
        account_load(directory->book, now, directory->facts->keep_dir, is_start, out_error);
    if (status == OK)
        (void)account_book_apply(directory->book, now);
    if (status == OK && !is_start)
        watch_imports(directory);
    return status;
}

void account_directory_end_reload(AccountDirectory *directory, bool is_applied) {
    if (directory->before_reload && is_applied)
        account_store_preload(directory->book, directory->before_reload,
                              &(*directory->facts->options)->operators);
    if (directory->before_reload && !is_applied)
        account_book_restore(directory->book, directory->before_reload);
    else
        account_book_free(directory->before_reload);
    directory->before_reload = NULL;
}

void account_directory_start(AccountDirectory *directory) {
    const AccountDirectoryFacts *facts = directory->facts;
    account_search_start(directory);
    watch_imports(directory);
    if (facts->ask)
        account_sync_start(&directory->sync, directory, facts, directory->book);
}

void account_directory_on_peers(AccountDirectory *directory, size_t peers) {
    account_sync_on_peers(&directory->sync, peers);
}

bool account_directory_is_behind(const AccountDirectory *directory) {
    return account_sync_is_behind(&directory->sync);
}

/* ---- changes go to the workers ---- */

/* A client that waits for its account finds the imports in effect: it waits for the exporters too.
 */
void account_directory_finish(ResolverRequest *request) {
    AccountDirectory *directory = request->directory;
    const AccountJwt *token = account_book_find(directory->book, account_request_key(request));
    if (map_get(&directory->sought, account_request_key(request)) == request)
        account_search_end(directory, account_request_key(request));
    if (token && !directory->facts->is_stopping(directory->facts->cookie))
        account_search_exporters(directory, token, request->is_lookup ? request : NULL);
    for (; request && request->exporters == 0; request = request->importer) {
        vec_push(&directory->finished, request);
        if (request->importer)
            request->importer->exporters--;
    }
    if (directory->finished.len > 0 && !timer_is_set(&directory->settling))
        timer_set(directory->facts->main, &directory->settling, 0);
}

static void answer_applied(AccountDirectory *directory) {
    const size_t count = directory->applied;
    if (count == 0)
        return;
    for (size_t i = 0; i < count; i++) {
        ResolverRequest *request = directory->finished.at[i];
        request->done(request->cookie, account_request_key(request), buf_slice(&request->error));
        account_request_free(request);
    }
    directory->applied = 0;
    directory->finished.len -= count;
    memmove(directory->finished.at, directory->finished.at + count,
            directory->finished.len * sizeof(ResolverRequest *));
}

/* Sends all changes so far to the workers together. */
static void settle(Timer *timer) {
    AccountDirectory *directory = CONTAINER_OF(timer, AccountDirectory, settling);
    const AccountDirectoryFacts *facts = directory->facts;
    if (!facts->may_change(facts->cookie)) {
        timer_set(facts->main, timer, facts->main->now_ns + TRY_AGAIN_NS);
        return;
    }
    if (facts->is_spreading(facts->cookie))
        return;
    answer_applied(directory);
    directory->applied = directory->finished.len;
    if (directory->is_changed) {
        directory->is_changed = false;
        bool is_rearranged = account_book_apply(directory->book, *facts->options);
        facts->changed(facts->cookie, is_rearranged);
        watch_imports(directory);
    }
    if (!facts->is_spreading(facts->cookie))
        answer_applied(directory);
}

void account_directory_on_spread(AccountDirectory *directory) {
    if (directory->finished.len > 0 || directory->is_changed)
        timer_set(directory->facts->main, &directory->settling, 0);
}

/* The wall clock may be set meanwhile: it is read again each minute. */
static void on_expiry(Timer *timer) {
    AccountDirectory *directory = CONTAINER_OF(timer, AccountDirectory, expiry);
    Worker *main = directory->facts->main;
    int64_t due_s = account_book_due_s(directory->book), now_ns = clock_wall_ns();
    if (due_s > now_ns / NS_PER_S + (int64_t)(LOOK_AGAIN_NS / NS_PER_S)) {
        timer_set(main, timer, main->now_ns + LOOK_AGAIN_NS);
    } else if (due_s * NS_PER_S > now_ns) {
        timer_set(main, timer, main->now_ns + (uint64_t)(due_s * NS_PER_S - now_ns));
    } else if (due_s != 0) {
        directory->is_changed = true;
        timer_set(main, &directory->settling, 0);
    }
}

/* After the book was applied. */
static void watch_imports(AccountDirectory *directory) {
    Worker *main = directory->facts->main;
    timer_set(main, &directory->expiry, 0);
    if (!timer_is_set(&directory->search))
        timer_set(main, &directory->search, 0);
}
