/* A look-up, update or removal of an account, on its way to the web server, the resolver's folder
 * and the other servers. */
#include "base/mem.h"
#include "server/resolver/account_directory_private.h"
#include "server/resolver/account_folder.h"
#include "server/resolver/account_load.h"

ResolverRequest *account_request_new(AccountDirectory *directory, ResolverRequestKind kind,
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
    request->version = account_book_version(directory->book, key);
    request->resolver = resolver->kind;
    request->dir = resolver->dir.len ? slice_to_text(resolver->dir) : NULL;
    request->is_hard = resolver->hard_delete || resolver->kind == RESOLVER_CACHE;
    request->timeout_ns =
        resolver->timeout_ns > 0 ? (uint64_t)resolver->timeout_ns : ACCOUNT_FETCH_TIMEOUT_NS;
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

void account_request_free(ResolverRequest *request) {
    account_jwt_unref(request->token);
    mem_free(request->dir);
    mem_free(request->url);
    tls_context_unref(request->tls);
    buf_done(&request->text);
    buf_done(&request->error);
    mem_free(request);
}

void account_requests_free(List *requests) {
    for (Link *link; (link = list_pop_front(requests));) {
        for (ResolverRequest *request = CONTAINER_OF(link, ResolverRequest, link); request;) {
            ResolverRequest *next = request->next;
            account_request_free(request);
            request = next;
        }
    }
}

static void take_found(ResolverRequest *request) {
    AccountDirectory *directory = request->directory;
    const OperatorOptions *operators = &(*directory->facts->options)->operators;
    AccountJwt *token;
    if (request->status != OK)
        return;
    if (account_book_read(operators, buf_slice(&request->text), account_request_key(request),
                          &request->error, &token) == OK)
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
        (void)(account_book_read(operators, text, account_request_key(request), &request->error,
                                 &request->token) == OK);
    } else if (request->token) {
        request->kind = REQUEST_UPDATE;
        account_request_send(request);
    } else {
        account_directory_finish(request);
    }
}

/* False: it is known. */
static bool ask_others(ResolverRequest *request) {
    const AccountDirectoryFacts *facts = request->directory->facts;
    Buf subject = {0};
    if (request->status == OK)
        return false;
    buf_printf(&subject, "$SYS.REQ.ACCOUNT.%s.CLAIMS.LOOKUP", request->key);
    const AccountQuestion question = {.subject = buf_slice(&subject),
                                      .timeout_ns = request->timeout_ns,
                                      .heard = on_answer,
                                      .cookie = request};
    account_ask_send(facts->ask, &question);
    buf_done(&subject);
    return true;
}

static void submit(ResolverRequest *request) {
    AccountDirectory *directory = request->directory;
    list_push_back(&directory->submitted, &request->link);
    offload_submit(request->url ? directory->fetchers : directory->facts->offload, &request->job);
}

/* A server that stops asks for no more. */
static void fetch_next(AccountDirectory *directory) {
    const AccountDirectoryFacts *facts = directory->facts;
    while (directory->fetches < FETCHES_MAX && !list_is_empty(&directory->unfetched)) {
        ResolverRequest *request =
            CONTAINER_OF(list_pop_front(&directory->unfetched), ResolverRequest, link);
        if (facts->is_stopping(facts->cookie)) {
            directory->under_way--;
            account_directory_finish(request);
        } else {
            directory->fetches++;
            submit(request);
        }
    }
}

static void refuse_request(ResolverRequest *request, const char *why) {
    buf_printf(&request->error, "%s", why);
    account_directory_finish(request);
}

/* The account has changed while an answer about it was on its way here, and the answer has no later
 * JWT. */
static bool is_overtaken(const ResolverRequest *request) {
    const AccountBook *book = request->directory->book;
    const Slice key = account_request_key(request);
    if (request->kind == REQUEST_FIND || request->is_pushed ||
        account_book_version(book, key) == request->version)
        return false;
    const AccountJwt *known = account_book_find(book, key);
    return !known || !request->token ||
           known->claims.jwt.issued_s >= request->token->claims.jwt.issued_s;
}

/* Gives the file of an account to the first of the requests that wait for it; NULL: none does. The
 * book has what all earlier ones have changed. */
static void pass_file(AccountDirectory *directory, Slice key, ResolverRequest *request) {
    const bool is_stopping = directory->facts->is_stopping(directory->facts->cookie);
    for (; request && (is_stopping || is_overtaken(request)); request = request->next) {
        directory->under_way--;
        refuse_request(request, is_stopping ? "the server is shutting down" : "");
    }
    if (request) {
        request->removed_s = account_book_removed_s(directory->book, key);
        submit(request);
    } else {
        (void)map_remove(&directory->file_users, key);
    }
}

/* Requests for one account take turns, so that the file and the book end with the last one. */
static void wait_for_file(ResolverRequest *request) {
    AccountDirectory *directory = request->directory;
    ResolverRequest *last = map_remove(&directory->file_users, account_request_key(request));
    request->next = NULL;
    (void)map_put(&directory->file_users, account_request_key(request), request);
    if (last)
        last->next = request;
    else
        pass_file(directory, account_request_key(request), request);
}

static bool is_news(const ResolverRequest *request) {
    const AccountDirectory *directory = request->directory;
    const Slice key = account_request_key(request);
    return !account_directory_has_confirmed(directory, key) ||
           !slice_equal(account_book_find(directory->book, key)->text, buf_slice(&request->text));
}

/* The web server's JWT is kept as an update is. A stale account that it lacks is removed. */
static void on_fetched(ResolverRequest *request) {
    AccountDirectory *directory = request->directory;
    const Slice key = account_request_key(request);
    mem_free(request->url);
    request->url = NULL;
    if (request->status == ERR_NOT_FOUND && account_book_is_stale(directory->book, key) &&
        account_book_find(directory->book, key) &&
        !slice_equal(key, (*directory->facts->options)->system_account)) {
        mem_free(map_remove(&directory->wanted, key));
        request->kind = REQUEST_REMOVE;
        account_request_send(request);
        return;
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
    if (request->kind == REQUEST_FIND) {
        take_found(request);
    } else if (request->is_deleted) {
        buf_append_lit(&request->error,
                       "it was deleted here: delete it at the other server too, or push it again");
    } else if (request->status != OK) {
        buf_printf(&request->error, "could not write to the resolver's dir: %s",
                   status_text(request->status));
    } else if (request->kind == REQUEST_UPDATE) {
        directory->is_changed |= account_book_put(directory->book, request->token);
        request->token = NULL;
        account_sync_on_stored(&directory->sync);
    } else {
        directory->is_changed |= account_book_remove(directory->book, account_request_key(request));
    }
    pass_file(directory, account_request_key(request), request->next);
    if (request->kind != REQUEST_FIND || !ask_others(request))
        account_directory_finish(request);
}

/* The JWT comes from a server that has missed its deletion. Blocks. */
static bool was_deleted(const ResolverRequest *request) {
    if (request->is_pushed || request->resolver != RESOLVER_FULL)
        return false;
    int64_t deleted_s = account_folder_deleted_s(request->dir, account_request_key(request));
    if (deleted_s < request->removed_s)
        deleted_s = request->removed_s;
    return deleted_s != 0 && deleted_s >= request->token->claims.jwt.issued_s;
}

static void run_request(OffloadJob *job) {
    ResolverRequest *request = CONTAINER_OF(job, ResolverRequest, job);
    Slice key = account_request_key(request);
    if (request->kind == REQUEST_UPDATE && was_deleted(request)) {
        request->is_deleted = true;
    } else if (request->kind == REQUEST_UPDATE) {
        request->status =
            request->dir ? account_folder_write(request->dir, key, request->token->text) : OK;
        account_keep(request->keep_dir, key, request->token->text);
    } else if (request->kind == REQUEST_REMOVE) {
        request->status =
            request->dir ? account_folder_delete(request->dir, key, request->is_hard) : OK;
        if (!request->is_pushed)
            account_forget(request->keep_dir, key);
    } else if (request->url) {
        request->status =
            account_fetch(request->url, request->tls, &request->text, &request->error);
    } else {
        request->status =
            request->dir ? account_folder_read(request->dir, key, &request->text) : ERR_NOT_FOUND;
    }
}

void account_request_send(ResolverRequest *request) {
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

/* ---- what others ask for ---- */

void account_directory_find(AccountDirectory *directory, Slice key, AccountDone *done,
                            void *cookie) {
    ResolverRequest *request = account_request_new(directory, REQUEST_FIND, key, done, cookie);
    if (account_book_is_pinned_out(&(*directory->facts->options)->operators, key)) {
        directory->pinned_refusals++;
        refuse_request(request, "not listed as operator pinned account");
    } else if (!request->dir && !request->url) {
        account_directory_finish(request);
    } else if (directory->under_way >= REQUESTS_MAX) {
        refuse_request(request, "too many accounts are looked for");
    } else {
        account_request_send(request);
    }
}

uint64_t account_directory_pinned_refusals(const AccountDirectory *directory) {
    return directory->pinned_refusals;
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

static void update(AccountDirectory *directory, Slice token, Slice subject, bool is_pushed,
                   AccountDone *done, void *cookie) {
    const OperatorOptions *operators = &(*directory->facts->options)->operators;
    AccountJwt *read = NULL;
    Buf why = {0};
    Status status = account_book_read(operators, token, subject, &why, &read);
    Slice key = read ? read->claims.jwt.subject : subject;
    ResolverRequest *request = account_request_new(directory, REQUEST_UPDATE, key, done, cookie);
    int64_t limit = operators->resolver.limit;
    if (status != OK) {
        refuse_request(request, buf_text(&why));
    } else if (is_pushed && read->claims.flaw.len) { /* one that is in use already is only logged */
        refuse_request(request, read->claims.flaw.ptr);
        account_jwt_unref(read);
    } else if (!account_book_has_room(directory->book, key) ||
               (limit > 0 && operators->resolver.kind == RESOLVER_FULL &&
                !account_book_find(directory->book, key) &&
                count_accounts(directory->book) >= (size_t)limit)) {
        account_jwt_unref(read);
        refuse_request(request, "the resolver's limit of accounts is reached");
    } else {
        request->token = read;
        request->is_pushed = is_pushed;
        account_request_send(request);
    }
    buf_done(&why);
}

void account_directory_update(AccountDirectory *directory, Slice token, Slice subject,
                              AccountDone *done, void *cookie) {
    update(directory, token, subject, true, done, cookie);
}

void account_directory_take_over(AccountDirectory *directory, Slice token, Slice subject,
                                 AccountDone *done, void *cookie) {
    update(directory, token, subject, false, done, cookie);
}

void account_directory_remove(AccountDirectory *directory, Slice key, AccountDone *done,
                              void *cookie) {
    ResolverRequest *request = account_request_new(directory, REQUEST_REMOVE, key, done, cookie);
    request->is_pushed = true;
    if (slice_equal(key, (*directory->facts->options)->system_account))
        refuse_request(request, "not allowed to delete system account");
    else
        account_request_send(request);
}
