#include "server/account_directory.h"

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "server/account_folder.h"
#include "server/account_load.h"
#include "server/account_sync.h"
#include "server/http_get.h"

enum {
    REQUESTS_MAX = 1024,             /* under way; one more is refused */
    SEARCHES_MAX = REQUESTS_MAX / 2, /* of those, for exporters and wanted accounts; others wait */
    /* Anybody can have an account looked for, and the store needs the offload threads too. Further
     * requests to the web server wait their turn. */
    FETCHES_MAX = 2,
};
/* The workers stand still for a reload: it takes milliseconds. */
#define TRY_AGAIN_NS      ((uint64_t)5 * NS_PER_MS)
#define BOOTSTRAP_NS      ((uint64_t)NS_PER_S)
#define WANT_AGAIN_NS_MIN ((uint64_t)NS_PER_S) /* it doubles up to LOOK_AGAIN_NS */
#define LOOK_AGAIN_NS     ((uint64_t)60 * NS_PER_S)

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
    bool is_lookup; /* it began as REQUEST_FIND */
    AccountDirectory *directory;
    AccountDone *done;
    void *cookie;
    char key[NKEY_TEXT_LEN + 1];
    AccountJwt *token; /* of an update; owned */
    /* Of the options, as they were when it began. */
    ResolverKind resolver;
    char *dir, *url;
    const char *keep_dir;
    TlsContext *tls; /* a reference */
    int timeout_s;
    bool is_hard;
    Status status;
    Buf text, error;
    struct ResolverRequest *importer; /* that waits for this one, or NULL */
    size_t exporters;                 /* requests that this one waits for */
    struct ResolverRequest *next;     /* waits for the same account's file */
} ResolverRequest;

struct AccountDirectory {
    const AccountDirectoryFacts *facts;
    AccountBook *book;
    AccountBook *before_reload;      /* a copy, while a reload may fail */
    VEC(ResolverRequest *) finished; /* wait for the settling */
    size_t applied; /* the first of those: they only wait until the change has spread */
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
    Map wanted;      /* keys that others have named, or stale ones; each value owns its key */
    Timer wanting;   /* for those */
    uint64_t want_again_ns;
};

static void settle(Timer *timer);
static void on_expiry(Timer *timer);
static void on_search(Timer *timer);
static void on_bootstrap(Timer *timer);
static void on_wanting(Timer *timer);
static void watch_imports(AccountDirectory *directory);
static void send_request(ResolverRequest *request);
static void seek_exporters(AccountDirectory *directory, const AccountJwt *token,
                           ResolverRequest *importer);

AccountDirectory *account_directory_new(const AccountDirectoryFacts *facts) {
    AccountDirectory *directory = mem_zalloc(sizeof *directory);
    directory->facts = facts;
    directory->book = account_book_new();
    list_init(&directory->unfetched);
    list_init(&directory->unsought);
    list_init(&directory->submitted);
    timer_init(&directory->settling, settle);
    timer_init(&directory->expiry, on_expiry);
    timer_init(&directory->search, on_search);
    timer_init(&directory->bootstrap, on_bootstrap);
    timer_init(&directory->wanting, on_wanting);
    return directory;
}

static void free_request(ResolverRequest *request) {
    account_jwt_unref(request->token);
    mem_free(request->dir);
    mem_free(request->url);
    tls_context_unref(request->tls);
    buf_done(&request->text);
    buf_done(&request->error);
    mem_free(request);
}

/* With those that wait for their files. */
static void free_requests(List *requests) {
    for (Link *link; (link = list_pop_front(requests));) {
        for (ResolverRequest *request = CONTAINER_OF(link, ResolverRequest, link); request;) {
            ResolverRequest *next = request->next;
            free_request(request);
            request = next;
        }
    }
}

void account_directory_free(AccountDirectory *directory) {
    Slice key;
    void *wanted;
    if (!directory)
        return;
    for (size_t at = 0; map_next(&directory->wanted, &at, &key, &wanted);)
        mem_free(wanted);
    map_done(&directory->wanted);
    for (size_t i = 0; i < directory->finished.len; i++)
        free_request(directory->finished.at[i]);
    vec_done(&directory->finished);
    free_requests(&directory->unsought);
    free_requests(&directory->unfetched);
    free_requests(&directory->submitted);
    map_done(&directory->sought);
    map_done(&directory->file_users);
    account_book_free(directory->book);
    mem_free(directory);
}

const AccountBook *account_directory_book(const AccountDirectory *directory) {
    return directory->book;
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
    if (directory->before_reload && !is_applied)
        account_book_restore(directory->book, directory->before_reload);
    else
        account_book_free(directory->before_reload);
    directory->before_reload = NULL;
}

/* ---- requests ---- */

static Slice key_of(const ResolverRequest *request) {
    return slice_of_text(request->key);
}

/* The search that has waited longest takes the place of the one that ends. */
static void end_search(AccountDirectory *directory, Slice key) {
    (void)map_remove(&directory->sought, key);
    if (list_is_empty(&directory->unsought) ||
        directory->facts->is_stopping(directory->facts->cookie))
        directory->searches--;
    else
        send_request(CONTAINER_OF(list_pop_front(&directory->unsought), ResolverRequest, link));
}

/* A client that waits for its account finds the imports in effect: it waits for the exporters too.
 */
static void finish(ResolverRequest *request) {
    AccountDirectory *directory = request->directory;
    const AccountJwt *token = account_book_find(directory->book, key_of(request));
    if (map_get(&directory->sought, key_of(request)) == request)
        end_search(directory, key_of(request));
    if (token && !directory->facts->is_stopping(directory->facts->cookie))
        seek_exporters(directory, token, request->is_lookup ? request : NULL);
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
        request->done(request->cookie, key_of(request), buf_slice(&request->error));
        free_request(request);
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

static void take_found(ResolverRequest *request) {
    AccountDirectory *directory = request->directory;
    const OperatorOptions *operators = &(*directory->facts->options)->operators;
    AccountJwt *token;
    if (request->status != OK)
        return;
    if (account_book_read(operators, buf_slice(&request->text), key_of(request), &request->error,
                          &token) == OK)
        directory->is_changed |= account_book_put(directory->book, token);
}

/* What another server has is kept here too, as an update. */
static void on_answer(void *cookie, Slice text) {
    ResolverRequest *request = cookie;
    const OperatorOptions *operators = &(*request->directory->facts->options)->operators;
    if (text.len > 0) {
        buf_clear(&request->error);
        account_jwt_unref(request->token);
        request->token = NULL;
        (void)(account_book_read(operators, text, key_of(request), &request->error,
                                 &request->token) == OK);
    } else if (request->token) {
        request->kind = REQUEST_UPDATE;
        send_request(request);
    } else {
        finish(request);
    }
}

/* False: it is known, or nobody can be asked. */
static bool ask_others(ResolverRequest *request) {
    const AccountDirectoryFacts *facts = request->directory->facts;
    Buf subject = {0};
    if (request->status == OK || !facts->ask)
        return false;
    buf_printf(&subject, "$SYS.REQ.ACCOUNT.%s.CLAIMS.LOOKUP", request->key);
    account_ask_send(facts->ask, buf_slice(&subject), (Slice){0}, false,
                     (uint64_t)request->timeout_s * NS_PER_S, on_answer, request);
    buf_done(&subject);
    return true;
}

static void submit(ResolverRequest *request) {
    list_push_back(&request->directory->submitted, &request->link);
    offload_submit(request->directory->facts->offload, &request->job);
}

/* A server that stops asks for no more. */
static void fetch_next(AccountDirectory *directory) {
    const AccountDirectoryFacts *facts = directory->facts;
    while (directory->fetches < FETCHES_MAX && !list_is_empty(&directory->unfetched)) {
        ResolverRequest *request =
            CONTAINER_OF(list_pop_front(&directory->unfetched), ResolverRequest, link);
        if (facts->is_stopping(facts->cookie)) {
            directory->under_way--;
            finish(request);
        } else {
            directory->fetches++;
            submit(request);
        }
    }
}

static void refuse_request(ResolverRequest *request, const char *why) {
    buf_printf(&request->error, "%s", why);
    finish(request);
}

/* Gives the file of an account to the first of the requests that wait for it; NULL: none does. */
static void pass_file(AccountDirectory *directory, Slice key, ResolverRequest *request) {
    const AccountDirectoryFacts *facts = directory->facts;
    for (; request && facts->is_stopping(facts->cookie); request = request->next) {
        directory->under_way--;
        refuse_request(request, "the server is shutting down");
    }
    if (request)
        submit(request);
    else
        (void)map_remove(&directory->file_users, key);
}

/* Requests for one account take turns, so that the file and the book end with the last one. */
static void wait_for_file(ResolverRequest *request) {
    AccountDirectory *directory = request->directory;
    ResolverRequest *last = map_remove(&directory->file_users, key_of(request));
    request->next = NULL;
    (void)map_put(&directory->file_users, key_of(request), request);
    if (last)
        last->next = request;
    else
        pass_file(directory, key_of(request), request);
}

static bool is_confirmed(const AccountDirectory *directory, Slice key) {
    return account_book_find(directory->book, key) && !account_book_is_stale(directory->book, key);
}

/* False when the book has that JWT, or a push has overtaken the search for it. */
static bool is_news(const ResolverRequest *request) {
    const AccountDirectory *directory = request->directory;
    const Slice key = key_of(request);
    return !is_confirmed(directory, key) ||
           (map_get(&directory->sought, key) != request &&
            !slice_equal(account_book_find(directory->book, key)->text, buf_slice(&request->text)));
}

/* The web server's JWT is kept as an update is. */
static void on_fetched(ResolverRequest *request) {
    AccountDirectory *directory = request->directory;
    const Slice key = key_of(request);
    mem_free(request->url);
    request->url = NULL;
    if (request->status == ERR_NOT_FOUND && account_book_is_stale(directory->book, key) &&
        !slice_equal(key, (*directory->facts->options)->system_account) &&
        account_book_remove(directory->book, key)) {
        LOG_WARNING("Account is left out:", "%.*s: the web server lacks it", SLICE_ARG(key));
        mem_free(map_remove(&directory->wanted, key));
        directory->is_changed = true;
    }
    if (request->status == OK && request->text.len > 0 && is_news(request))
        on_answer(request, buf_slice(&request->text));
    on_answer(request, (Slice){0});
}

static void request_done(Worker *here, OffloadJob *job) {
    ResolverRequest *request = CONTAINER_OF(job, ResolverRequest, job);
    AccountDirectory *directory = request->directory;
    (void)here;
    list_remove(&request->link);
    directory->under_way--;
    if (request->url) {
        directory->fetches--;
        fetch_next(directory);
        on_fetched(request);
        return;
    }
    pass_file(directory, key_of(request), request->next);
    if (request->kind == REQUEST_FIND) {
        if (ask_others(request))
            return;
        take_found(request);
    } else if (request->status != OK) {
        buf_printf(&request->error, "could not write to the resolver's dir: %s",
                   status_text(request->status));
    } else if (request->kind == REQUEST_UPDATE) {
        directory->is_changed |= account_book_put(directory->book, request->token);
        request->token = NULL;
        account_sync_on_stored(&directory->sync);
    } else {
        directory->is_changed |= account_book_remove(directory->book, key_of(request));
    }
    finish(request);
}

static void run_request(OffloadJob *job) {
    ResolverRequest *request = CONTAINER_OF(job, ResolverRequest, job);
    Slice key = key_of(request);
    if (request->kind == REQUEST_UPDATE) {
        request->status =
            request->dir ? account_folder_write(request->dir, key, request->token->text) : OK;
        account_keep(request->keep_dir, key, request->token->text);
    } else if (request->kind == REQUEST_REMOVE) {
        request->status =
            request->dir ? account_folder_delete(request->dir, key, request->is_hard) : OK;
    } else if (request->url) {
        request->status = http_get(request->url, request->tls, JWT_BYTES_MAX, request->timeout_s,
                                   &request->text, &request->error);
    } else {
        request->status =
            request->dir ? account_folder_read(request->dir, key, &request->text) : ERR_NOT_FOUND;
    }
}

static ResolverRequest *new_request(AccountDirectory *directory, ResolverRequestKind kind,
                                    Slice key, AccountDone *done, void *cookie) {
    const OperatorOptions *operators = &(*directory->facts->options)->operators;
    const ResolverOptions *resolver = &operators->resolver;
    ResolverRequest *request = mem_zalloc(sizeof *request);
    request->kind = kind;
    request->is_lookup = kind == REQUEST_FIND;
    request->directory = directory;
    request->done = done;
    request->cookie = cookie;
    memcpy(request->key, key.ptr, key.len < NKEY_TEXT_LEN ? key.len : NKEY_TEXT_LEN);
    request->resolver = resolver->kind;
    request->dir = resolver->dir.len ? slice_to_text(resolver->dir) : NULL;
    request->is_hard = resolver->hard_delete || resolver->kind == RESOLVER_CACHE;
    request->timeout_s = resolver->timeout_ns > 0 ? (int)(resolver->timeout_ns / NS_PER_S) + 1
                                                  : ACCOUNT_FETCH_TIMEOUT_S;
    request->keep_dir = accounts_have_url(operators) ? directory->facts->keep_dir : NULL;
    if (kind == REQUEST_FIND && accounts_have_url(operators)) {
        Buf url = {0};
        account_url_write(operators, key, &url);
        request->url = slice_to_text(buf_slice(&url));
        request->tls = tls_context_ref(operators->tls.context);
        buf_done(&url);
    }
    return request;
}

static void send_request(ResolverRequest *request) {
    AccountDirectory *directory = request->directory;
    request->job.run = run_request;
    request->job.done = request_done;
    request->job.home = directory->facts->main;
    directory->under_way++;
    if (request->url) {
        list_push_back(&directory->unfetched, &request->link);
        fetch_next(directory);
    } else {
        wait_for_file(request);
    }
}

void account_directory_find(AccountDirectory *directory, Slice key, AccountDone *done,
                            void *cookie) {
    ResolverRequest *request = new_request(directory, REQUEST_FIND, key, done, cookie);
    if (account_book_is_pinned_out(&(*directory->facts->options)->operators, key)) {
        directory->pinned_refusals++;
        refuse_request(request, "not listed as operator pinned account");
    } else if (!request->dir && !request->url) {
        finish(request);
    } else if (directory->under_way >= REQUESTS_MAX) {
        refuse_request(request, "too many accounts are looked for");
    } else {
        send_request(request);
    }
}

uint64_t account_directory_pinned_refusals(const AccountDirectory *directory) {
    return directory->pinned_refusals;
}

static size_t count_accounts(const AccountBook *book);

void account_directory_update(AccountDirectory *directory, Slice token, Slice subject,
                              AccountDone *done, void *cookie) {
    const OperatorOptions *operators = &(*directory->facts->options)->operators;
    AccountJwt *read = NULL;
    Buf why = {0};
    Status status = account_book_read(operators, token, subject, &why, &read);
    Slice key = read ? read->claims.jwt.subject : subject;
    ResolverRequest *request = new_request(directory, REQUEST_UPDATE, key, done, cookie);
    int64_t limit = operators->resolver.limit;
    if (status != OK) {
        refuse_request(request, buf_text(&why));
    } else if (!account_book_has_room(directory->book, key) ||
               (limit > 0 && operators->resolver.kind == RESOLVER_FULL &&
                !account_book_find(directory->book, key) &&
                count_accounts(directory->book) >= (size_t)limit)) {
        account_jwt_unref(read);
        refuse_request(request, "the resolver's limit of accounts is reached");
    } else {
        request->token = read;
        send_request(request);
    }
    buf_done(&why);
}

void account_directory_remove(AccountDirectory *directory, Slice key, AccountDone *done,
                              void *cookie) {
    ResolverRequest *request = new_request(directory, REQUEST_REMOVE, key, done, cookie);
    if (slice_equal(key, (*directory->facts->options)->system_account))
        refuse_request(request, "not allowed to delete system account");
    else
        send_request(request);
}

/* ---- imports ---- */

/* The book logs the imports that are not in effect. */
static void on_exporter(void *cookie, Slice account, Slice error) {
    (void)cookie, (void)account, (void)error;
}

/* importer: the request that waits for the account, or NULL. It does not wait behind other
 * searches. */
static void seek(AccountDirectory *directory, Slice key, ResolverRequest *importer) {
    if (is_confirmed(directory, key) || map_get(&directory->sought, key) ||
        !nkey_is_public(key, NKEY_ACCOUNT))
        return;
    ResolverRequest *request = new_request(directory, REQUEST_FIND, key, on_exporter, NULL);
    (void)map_put(&directory->sought, key_of(request), request);
    if (directory->searches == SEARCHES_MAX) {
        list_push_back(&directory->unsought, &request->link);
        return;
    }
    directory->searches++;
    request->importer = importer;
    if (importer)
        importer->exporters++;
    send_request(request);
}

static void seek_exporters(AccountDirectory *directory, const AccountJwt *token,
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
    seek_exporters(cookie, token, NULL);
}

static void on_search(Timer *timer) {
    AccountDirectory *directory = CONTAINER_OF(timer, AccountDirectory, search);
    Worker *main = directory->facts->main;
    account_book_each(directory->book, seek_for, directory);
    if (directory->sought.len > 0)
        timer_set(main, timer, main->now_ns + LOOK_AGAIN_NS);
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

/* ---- accounts of other servers, and stale ones ---- */

static void on_wanting(Timer *timer) {
    AccountDirectory *directory = CONTAINER_OF(timer, AccountDirectory, wanting);
    const AccountDirectoryFacts *facts = directory->facts;
    Slice key;
    void *wanted;
    if (facts->is_stopping(facts->cookie))
        return;
    for (size_t at = 0; map_next(&directory->wanted, &at, &key, &wanted);) {
        if (is_confirmed(directory, key)) {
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
    if ((!accounts_have_url(operators) && operators->resolver.kind != RESOLVER_CACHE) ||
        !nkey_is_public(key, NKEY_ACCOUNT) || account_book_is_pinned_out(operators, key) ||
        map_get(&directory->wanted, key))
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

void account_directory_start(AccountDirectory *directory) {
    const AccountDirectoryFacts *facts = directory->facts;
    account_book_each(directory->book, want_if_stale, directory);
    watch_imports(directory);
    timer_set(facts->main, &directory->bootstrap, facts->main->now_ns + BOOTSTRAP_NS);
    if (facts->ask)
        account_sync_start(&directory->sync, directory, facts, directory->book);
}

static void count_one(void *cookie, const AccountJwt *token) {
    (void)token;
    ++*(size_t *)cookie;
}

static size_t count_accounts(const AccountBook *book) {
    size_t count = 0;
    account_book_each(book, count_one, &count);
    return count;
}
