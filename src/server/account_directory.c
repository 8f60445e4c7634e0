#include "server/account_directory.h"

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "server/account_folder.h"
#include "server/http_get.h"

enum {
    REQUESTS_MAX = 1024, /* under way; who asks for one more is refused */
    FETCH_TIMEOUT_S = 2, /* of a web server */
};
/* The workers stand still for a reload: it takes milliseconds. */
#define TRY_AGAIN_NS ((uint64_t)5 * NS_PER_MS)
/* Connections to other servers are made in the first seconds. */
#define FIRST_SYNC_NS ((uint64_t)3 * NS_PER_S)
#define BOOTSTRAP_NS  ((uint64_t)NS_PER_S)
#define SYNC_NS       ((uint64_t)60 * NS_PER_S)

typedef enum ResolverRequestKind {
    REQUEST_FIND,
    REQUEST_UPDATE,
    REQUEST_REMOVE
} ResolverRequestKind;

/* Something that somebody asked for, on its way: to a thread, back, and to the next settling. */
typedef struct ResolverRequest {
    OffloadJob job; /* first */
    ResolverRequestKind kind;
    bool is_lookup; /* it began as REQUEST_FIND */
    AccountDirectory *directory;
    AccountDone *done;
    void *cookie;
    char key[NKEY_TEXT_LEN + 1];
    AccountToken *token; /* of an update; owned */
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
} ResolverRequest;

struct AccountDirectory {
    const AccountDirectoryFacts *facts;
    AccountBook *book;
    VEC(ResolverRequest *) finished; /* wait for the settling */
    size_t applied; /* the first of those: they only wait until the change has spread */
    size_t under_way;
    uint64_t pinned_refusals;
    bool is_changed;
    Timer settling;
    Timer sync;      /* with other servers */
    Timer expiry;    /* of the next activation */
    Timer search;    /* for exporters that are not known */
    Timer bootstrap; /* the same for the system account */
    Map sought;      /* key of an exporter -> its Request */
};

static void settle(Timer *timer);
static void synchronise(Timer *timer);
static void on_expiry(Timer *timer);
static void on_search(Timer *timer);
static void on_bootstrap(Timer *timer);
static void watch_imports(AccountDirectory *directory);
static void seek_exporters(AccountDirectory *directory, const AccountToken *token,
                           ResolverRequest *importer);

AccountDirectory *account_directory_new(const AccountDirectoryFacts *facts) {
    AccountDirectory *directory = mem_zalloc(sizeof *directory);
    directory->facts = facts;
    directory->book = account_book_new();
    timer_init(&directory->settling, settle);
    timer_init(&directory->sync, synchronise);
    timer_init(&directory->expiry, on_expiry);
    timer_init(&directory->search, on_search);
    timer_init(&directory->bootstrap, on_bootstrap);
    return directory;
}

static void free_request(ResolverRequest *request) {
    account_token_unref(request->token);
    mem_free(request->dir);
    mem_free(request->url);
    tls_context_unref(request->tls);
    buf_done(&request->text);
    buf_done(&request->error);
    mem_free(request);
}

void account_directory_free(AccountDirectory *directory) {
    if (!directory)
        return;
    for (size_t i = 0; i < directory->finished.len; i++)
        free_request(directory->finished.at[i]);
    vec_done(&directory->finished);
    map_done(&directory->sought);
    account_book_free(directory->book);
    mem_free(directory);
}

const AccountBook *account_directory_book(const AccountDirectory *directory) {
    return directory->book;
}

/* ---- at a start and by a reload ---- */

typedef struct Filling {
    AccountDirectory *directory;
    const OperatorOptions *operators;
    bool is_offline; /* the web server did not answer */
} Filling;

/* A file that is damaged or another operator's is of no use; its account stays out. */
static void take_file(void *cookie, Slice key, Slice text) {
    const Filling *filling = cookie;
    AccountToken *token;
    Buf why = {0};
    if (account_book_read(filling->operators, text, key, &why, &token) == OK)
        (void)account_book_put(filling->directory->book, token);
    else
        LOG_WARNING("Account is left out:", "%.*s: %s", SLICE_ARG(key), buf_text(&why));
    buf_done(&why);
}

static Status read_folder(AccountDirectory *directory, const OperatorOptions *operators,
                          Buf *error) {
    Filling filling = {directory, operators, false};
    char *dir = slice_to_text(operators->resolver.dir);
    Status status = account_folder_open(dir);
    if (status == OK)
        status = account_folder_each(dir, take_file, &filling);
    if (status != OK)
        buf_printf(error, "the resolver's dir %s can not be used: %s", dir, status_text(status));
    mem_free(dir);
    return status;
}

static bool is_signed(Slice token) {
    Arena *arena = arena_new_small();
    Jwt jwt;
    Status status = jwt_read(token, arena, NULL, &jwt);
    arena_free(arena);
    return status == OK;
}

/* What a folder has may be newer than what the configuration began with. A damaged token refuses
 * the configuration; an account that may not come in only stays out. */
static Status take_preload(AccountDirectory *directory, const OperatorOptions *operators,
                           Buf *error) {
    const TextPairs *pairs = &operators->preload;
    bool has_folder = operators->resolver.dir.len > 0;
    char *dir = slice_to_text(operators->resolver.dir);
    Status status = OK;
    for (size_t i = 0; status == OK && i + 1 < pairs->count; i += 2) {
        AccountToken *token;
        buf_printf(error, "account %.*s of resolver_preload: ", SLICE_ARG(pairs->at[i]));
        status = account_book_read(operators, pairs->at[i + 1], pairs->at[i], error, &token);
        if (status != OK && is_signed(pairs->at[i + 1])) {
            LOG_WARNING("Account is left out:", "%s", buf_text(error));
            buf_clear(error);
            status = OK;
            continue;
        }
        if (status != OK)
            break;
        buf_clear(error);
        const AccountToken *known = account_book_find(directory->book, pairs->at[i]);
        if (has_folder && known && known->claims.jwt.issued_s >= token->claims.jwt.issued_s) {
            account_token_unref(token);
            continue;
        }
        if (has_folder && account_folder_write(dir, pairs->at[i], token->text) != OK) {
            buf_printf(error, "could not write to the resolver's dir %s", dir);
            status = ERR_IO;
        }
        (void)account_book_put(directory->book, token);
    }
    mem_free(dir);
    return status;
}

typedef struct Unlisted {
    AccountBook *book;
    const Options *options;
} Unlisted;

/* The system account stays: without it there is no server. */
static void remove_unless_preloaded(void *cookie, const AccountToken *token) {
    const Unlisted *all = cookie;
    const TextPairs *pairs = &all->options->operators.preload;
    Slice key = token->claims.jwt.subject;
    for (size_t i = 0; i + 1 < pairs->count; i += 2)
        if (slice_equal(pairs->at[i], key) &&
            slice_equal(slice_trim(pairs->at[i + 1]), token->text))
            return;
    if (!slice_equal(key, all->options->system_account))
        (void)account_book_remove(all->book, key);
}

static void append_url(const OperatorOptions *operators, Slice key, Buf *out) {
    Slice base = operators->resolver.url;
    if (base.len == 0) {
        buf_append(out, operators->account_server_url);
        buf_append_lit(out, "/accounts");
    } else {
        buf_append(out, base);
    }
    if (out->len == 0 || out->ptr[out->len - 1] != '/')
        buf_append_char(out, '/');
    buf_append(out, key);
}

static bool has_url(const OperatorOptions *operators) {
    return operators->resolver.kind == RESOLVER_URL || operators->resolver.kind == RESOLVER_NONE;
}

static Status fetch(const OperatorOptions *operators, Slice key, Buf *out_text, Buf *why) {
    Buf url = {0};
    append_url(operators, key, &url);
    Status status = http_get(buf_text(&url), operators->tls.context, JWT_BYTES_MAX, FETCH_TIMEOUT_S,
                             out_text, why);
    if (status != OK)
        buf_printf(why, " <%s>", buf_text(&url));
    buf_done(&url);
    return status;
}

/* What is kept may be old: it is asked for again, unless the web server does not answer. */
static void take_kept(void *cookie, Slice key, Slice text) {
    Filling *filling = cookie;
    Buf fresh = {0}, why = {0};
    if (account_book_find(filling->directory->book, key))
        return;
    if (!filling->is_offline && fetch(filling->operators, key, &fresh, &why) != OK) {
        filling->is_offline = true;
        LOG_WARNING("Accounts are taken as they were:", "%s", buf_text(&why));
    }
    take_file(filling, key, filling->is_offline ? text : buf_slice(&fresh));
    buf_done(&fresh);
    buf_done(&why);
}

static void read_kept(AccountDirectory *directory, const OperatorOptions *operators) {
    const char *dir = directory->facts->keep_dir;
    Filling filling = {directory, operators, false};
    if (dir && has_url(operators) &&
        (account_folder_open(dir) != OK || account_folder_each(dir, take_kept, &filling) != OK))
        LOG_WARNING("Accounts can not be kept in", "%s", dir);
}

static Status fetch_system_account(AccountDirectory *directory, const Options *now, Buf *error) {
    const OperatorOptions *operators = &now->operators;
    Buf text = {0}, why = {0};
    AccountToken *token;
    if (!has_url(operators) || !nkey_is_public(now->system_account, NKEY_ACCOUNT) ||
        account_book_find(directory->book, now->system_account))
        return OK;
    Status status = fetch(operators, now->system_account, &text, &why);
    if (status == OK)
        status = account_book_read(operators, buf_slice(&text), now->system_account, &why, &token);
    if (status == OK)
        (void)account_book_put(directory->book, token);
    else if (status == ERR_NOT_FOUND)
        status = OK; /* the web server is there, and may get it later */
    else
        buf_printf(error, "could not fetch the system account: %s", buf_text(&why));
    buf_done(&text);
    buf_done(&why);
    return status;
}

/* Who comes in by what, and where accounts are. */
static bool needs_restart(const Options *old, const Options *now) {
    const ResolverOptions *a = &old->operators.resolver, *b = &now->operators.resolver;
    return operator_is_set(&old->operators) != operator_is_set(&now->operators) ||
           a->kind != b->kind || !slice_equal(a->dir, b->dir);
}

Status account_directory_fill(AccountDirectory *directory, Options *now, bool is_start,
                              Buf *out_error) {
    const OperatorOptions *operators = &now->operators;
    Status status = OK;
    if (!is_start && needs_restart(*directory->facts->options, now)) {
        buf_append_lit(out_error, "config reload not supported for TrustedOperators and Resolver: "
                                  "they are read at a start");
        return ERR_UNSUPPORTED;
    }
    if (!operator_is_set(operators))
        return OK;
    if (is_start && operators->resolver.dir.len)
        status = read_folder(directory, operators, out_error);
    if (status == OK)
        status = take_preload(directory, operators, out_error);
    if (status == OK && is_start)
        status = fetch_system_account(directory, now, out_error);
    if (status == OK && is_start)
        read_kept(directory, operators);
    if (status == OK && account_book_awaits_system(directory->book, now)) {
        LOG_WARNING("Using bootstrapping system account:", "the resolver has no JWT of %.*s yet",
                    SLICE_ARG(now->system_account));
    } else if (status == OK && !slice_equal(now->system_account, LIT("$SYS")) &&
               !account_book_find(directory->book, now->system_account)) {
        buf_append_lit(out_error, "error resolving system account: account missing");
        status = ERR_NOT_FOUND;
    }
    if (status == OK && !is_start && operators->resolver.kind == RESOLVER_MEMORY)
        account_book_each(directory->book, remove_unless_preloaded,
                          &(Unlisted){directory->book, now});
    if (status == OK)
        (void)account_book_apply(directory->book, now);
    if (status == OK && !is_start)
        watch_imports(directory);
    return status;
}

/* ---- requests ---- */

static Slice key_of(const ResolverRequest *request) {
    return slice_of_text(request->key);
}

/* A client that waits for its account finds the imports in effect: it waits for the exporters too.
 */
static void finish(ResolverRequest *request) {
    AccountDirectory *directory = request->directory;
    const AccountToken *token = account_book_find(directory->book, key_of(request));
    if (map_get(&directory->sought, key_of(request)) == request)
        (void)map_remove(&directory->sought, key_of(request));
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

/* All that came until now is told to the workers together. */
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
    AccountToken *token;
    if (request->status != OK)
        return;
    if (account_book_read(operators, buf_slice(&request->text), key_of(request), &request->error,
                          &token) == OK)
        directory->is_changed |= account_book_put(directory->book, token);
}

static void send_request(ResolverRequest *request);

/* What another server has is kept here too, as an update. */
static void on_answer(void *cookie, Slice text) {
    ResolverRequest *request = cookie;
    const OperatorOptions *operators = &(*request->directory->facts->options)->operators;
    if (text.len > 0) {
        buf_clear(&request->error);
        account_token_unref(request->token);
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
    if (request->status == OK || request->url || !facts->ask)
        return false;
    buf_printf(&subject, "$SYS.REQ.ACCOUNT.%s.CLAIMS.LOOKUP", request->key);
    account_ask_send(facts->ask, buf_slice(&subject), (Slice){0}, false,
                     (uint64_t)request->timeout_s * NS_PER_S, on_answer, request);
    buf_done(&subject);
    return true;
}

static void request_done(Worker *here, OffloadJob *job) {
    ResolverRequest *request = CONTAINER_OF(job, ResolverRequest, job);
    AccountDirectory *directory = request->directory;
    (void)here;
    directory->under_way--;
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
    } else if (request->kind == REQUEST_REMOVE) {
        request->status =
            request->dir ? account_folder_delete(request->dir, key, request->is_hard) : OK;
    } else if (request->url) {
        request->status = http_get(request->url, request->tls, JWT_BYTES_MAX, request->timeout_s,
                                   &request->text, &request->error);
        if (request->status == OK && request->keep_dir &&
            account_folder_write(request->keep_dir, key, buf_slice(&request->text)) != OK)
            LOG_WARNING("Account can not be kept in", "%s", request->keep_dir);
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
    request->timeout_s =
        resolver->timeout_ns > 0 ? (int)(resolver->timeout_ns / NS_PER_S) + 1 : FETCH_TIMEOUT_S;
    if (kind == REQUEST_FIND && has_url(operators)) {
        Buf url = {0};
        append_url(operators, key, &url);
        request->url = slice_to_text(buf_slice(&url));
        request->keep_dir = directory->facts->keep_dir;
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
    offload_submit(directory->facts->offload, &request->job);
}

static void refuse_request(ResolverRequest *request, const char *why) {
    buf_printf(&request->error, "%s", why);
    finish(request);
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
    AccountToken *read = NULL;
    Buf why = {0};
    Status status = account_book_read(operators, token, subject, &why, &read);
    Slice key = read ? read->claims.jwt.subject : subject;
    ResolverRequest *request = new_request(directory, REQUEST_UPDATE, key, done, cookie);
    int64_t limit = operators->resolver.limit;
    if (status != OK) {
        refuse_request(request, buf_text(&why));
    } else if (limit > 0 && operators->resolver.kind == RESOLVER_FULL &&
               !account_book_find(directory->book, key) &&
               count_accounts(directory->book) >= (size_t)limit) {
        account_token_unref(read);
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
    else if (!account_book_find(directory->book, key))
        finish(request);
    else
        send_request(request);
}

/* ---- imports ---- */

/* The book logs the imports that are not in effect. */
static void on_exporter(void *cookie, Slice account, Slice error) {
    (void)cookie, (void)account, (void)error;
}

/* importer: the request that waits for the account, or NULL. */
static void seek(AccountDirectory *directory, Slice key, ResolverRequest *importer) {
    if (account_book_find(directory->book, key) || map_get(&directory->sought, key) ||
        !nkey_is_public(key, NKEY_ACCOUNT))
        return;
    ResolverRequest *request = new_request(directory, REQUEST_FIND, key, on_exporter, NULL);
    request->importer = importer;
    if (importer)
        importer->exporters++;
    (void)map_put(&directory->sought, key_of(request), request);
    send_request(request);
}

static void seek_exporters(AccountDirectory *directory, const AccountToken *token,
                           ResolverRequest *importer) {
    const ImportList *imports = &token->claims.imports;
    if ((*directory->facts->options)->operators.resolver.kind == RESOLVER_MEMORY)
        return;
    for (size_t i = 0; i < imports->count && directory->sought.len < REQUESTS_MAX / 2; i++)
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

static void seek_for(void *cookie, const AccountToken *token) {
    seek_exporters(cookie, token, NULL);
}

static void on_search(Timer *timer) {
    AccountDirectory *directory = CONTAINER_OF(timer, AccountDirectory, search);
    Worker *main = directory->facts->main;
    account_book_each(directory->book, seek_for, directory);
    if (directory->sought.len > 0)
        timer_set(main, timer, main->now_ns + SYNC_NS);
}

/* The wall clock may be set meanwhile: it is read again each minute. */
static void on_expiry(Timer *timer) {
    AccountDirectory *directory = CONTAINER_OF(timer, AccountDirectory, expiry);
    Worker *main = directory->facts->main;
    int64_t due_s = account_book_due_s(directory->book), now_ns = clock_wall_ns();
    if (due_s > now_ns / NS_PER_S + (int64_t)(SYNC_NS / NS_PER_S)) {
        timer_set(main, timer, main->now_ns + SYNC_NS);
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

/* ---- what other servers have ---- */

static void on_synced(void *cookie, Slice account, Slice error) {
    (void)cookie;
    if (error.len)
        LOG_WARNING("Account of another server is left out:", "%.*s: %.*s", SLICE_ARG(account),
                    SLICE_ARG(error));
}

/* Lines "account|token": of each the one that was issued last stays. */
static void on_pack(void *cookie, Slice text) {
    AccountDirectory *directory = cookie;
    Slice line, key;
    while (slice_cut(&text, '\n', &line)) {
        Arena *arena = arena_new_small();
        Jwt jwt;
        if (!slice_cut(&line, '|', &key) || jwt_read(line, arena, NULL, &jwt) != OK) {
            arena_free(arena);
            continue;
        }
        const AccountToken *known = account_book_find(directory->book, key);
        if (!known || known->claims.jwt.issued_s < jwt.issued_s)
            account_directory_update(directory, line, key, on_synced, directory);
        arena_free(arena);
    }
}

/* Of a cache: who else has the account may have a later token. */
static void on_fresh(void *cookie, Slice text) {
    AccountDirectory *directory = cookie;
    Arena *arena = arena_new_small();
    Jwt jwt;
    if (text.len > 0 && jwt_read(text, arena, NULL, &jwt) == OK) {
        const AccountToken *known = account_book_find(directory->book, jwt.subject);
        if (known && known->claims.jwt.issued_s < jwt.issued_s)
            account_directory_update(directory, text, jwt.subject, on_synced, directory);
    }
    arena_free(arena);
}

static void refresh(void *cookie, const AccountToken *token) {
    AccountDirectory *directory = cookie;
    Buf subject = {0};
    buf_printf(&subject, "$SYS.REQ.ACCOUNT.%.*s.CLAIMS.LOOKUP",
               SLICE_ARG(token->claims.jwt.subject));
    account_ask_send(directory->facts->ask, buf_slice(&subject), (Slice){0}, true,
                     (uint64_t)FETCH_TIMEOUT_S * NS_PER_S, on_fresh, directory);
    buf_done(&subject);
}

/* Files of a cache whose ttl is over. The accounts stay known until the server ends. */
typedef struct Eviction {
    OffloadJob job;       /* first */
    Slice system_account; /* only while the keys are collected */
    char *dir;
    Buf keys;
} Eviction;

/* A start needs the system account, and opens streams only for accounts that it knows. */
static void add_unless_needed(void *cookie, const AccountToken *token) {
    Eviction *eviction = cookie;
    const Slice key = token->claims.jwt.subject;
    if (!account_token_has_jetstream(token) && !slice_equal(key, eviction->system_account))
        buf_append(&eviction->keys, key);
}

static void run_eviction(OffloadJob *job) {
    const Eviction *eviction = CONTAINER_OF(job, Eviction, job);
    for (size_t at = 0; at < eviction->keys.len; at += NKEY_TEXT_LEN) {
        const Slice key = slice_from(eviction->keys.ptr + at, NKEY_TEXT_LEN);
        if (account_folder_delete(eviction->dir, key, true) != OK)
            LOG_WARNING("Account can not be removed from the cache:", "%.*s", SLICE_ARG(key));
    }
}

static void eviction_done(Worker *here, OffloadJob *job) {
    Eviction *eviction = CONTAINER_OF(job, Eviction, job);
    buf_done(&eviction->keys);
    mem_free(eviction->dir);
    mem_free(eviction);
}

static void evict(AccountDirectory *directory) {
    const AccountDirectoryFacts *facts = directory->facts;
    const Options *options = *facts->options;
    Eviction *eviction = mem_alloc(sizeof *eviction);
    *eviction = (Eviction){.job = {.run = run_eviction, .done = eviction_done, .home = facts->main},
                           .system_account = options->system_account,
                           .dir = slice_to_text(options->operators.resolver.dir)};
    account_book_age(directory->book, add_unless_needed, eviction);
    offload_submit(facts->offload, &eviction->job);
}

static void synchronise(Timer *timer) {
    AccountDirectory *directory = CONTAINER_OF(timer, AccountDirectory, sync);
    const AccountDirectoryFacts *facts = directory->facts;
    const ResolverOptions *resolver = &(*facts->options)->operators.resolver;
    int64_t interval_ns = resolver->interval_ns;
    uint8_t sum[ACCOUNT_BOOK_SUM_BYTES];
    if (resolver->kind == RESOLVER_FULL) {
        account_book_sum(directory->book, sum);
        account_ask_send(facts->ask, LIT("$SYS.REQ.CLAIMS.PACK"), slice_from(sum, sizeof sum), true,
                         (uint64_t)FETCH_TIMEOUT_S * NS_PER_S, on_pack, directory);
    } else if (resolver->kind == RESOLVER_CACHE) {
        account_book_each(directory->book, refresh, directory);
        interval_ns = resolver->ttl_ns;
        if (interval_ns > 0 && !facts->is_stopping(facts->cookie))
            evict(directory);
    } else {
        return;
    }
    uint64_t interval = interval_ns > 0 ? (uint64_t)interval_ns : SYNC_NS;
    timer_set(facts->main, timer, facts->main->now_ns + interval);
}

void account_directory_start(AccountDirectory *directory) {
    const AccountDirectoryFacts *facts = directory->facts;
    watch_imports(directory);
    timer_set(facts->main, &directory->bootstrap, facts->main->now_ns + BOOTSTRAP_NS);
    uint64_t interval_ns = (uint64_t)(*facts->options)->operators.resolver.interval_ns;
    if (facts->ask)
        timer_set(facts->main, &directory->sync,
                  facts->main->now_ns + (interval_ns > 0 && interval_ns < FIRST_SYNC_NS
                                             ? interval_ns
                                             : FIRST_SYNC_NS));
}

static void count_one(void *cookie, const AccountToken *token) {
    (void)token;
    ++*(size_t *)cookie;
}

static size_t count_accounts(const AccountBook *book) {
    size_t count = 0;
    account_book_each(book, count_one, &count);
    return count;
}
