#include "server/resolver/account_load.h"

#include <errno.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "http_client/http_client.h"
#include "io/thread.h"
#include "server/resolver/account_folder.h"

typedef struct Loading {
    AccountBook *book;
    const OperatorOptions *operators;
    const char *keep_dir;
    Slice system_account;
    bool is_offline; /* the web server did not answer */
} Loading;

/* A file that is damaged or another operator's is of no use; its account stays out. */
static void take_file(void *cookie, Slice key, Slice text) {
    const Loading *loading = cookie;
    AccountJwt *token;
    Buf why = {0};
    if (account_book_read(loading->operators, text, key, &why, &token) == OK)
        (void)account_book_put(loading->book, token);
    else
        LOG_WARNING("Account is left out:", "%.*s: %s", SLICE_ARG(key), buf_text(&why));
    buf_done(&why);
}

static Status read_folder(AccountBook *book, const OperatorOptions *operators, Buf *error) {
    Loading loading = {.book = book, .operators = operators};
    char *dir = slice_to_text(operators->resolver.dir);
    char reason[128];
    Status status = account_folder_open(dir);
    if (status == OK)
        status = account_folder_each(dir, take_file, &loading);
    if (status != OK)
        buf_printf(error, "the resolver's dir %s can not be used: %s", dir,
                   strerror_r(errno, reason, sizeof reason));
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
static Status take_preload(AccountBook *book, const OperatorOptions *operators, bool is_start,
                           Buf *error) {
    const TextPairs *pairs = &operators->preload;
    bool has_folder = operators->resolver.dir.len > 0;
    char *dir = slice_to_text(operators->resolver.dir);
    Status status = OK;
    for (size_t i = 0; status == OK && i + 1 < pairs->count; i += 2) {
        AccountJwt *token;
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
        const AccountJwt *known = account_book_find(book, pairs->at[i]);
        if (has_folder && known && known->claims.jwt.issued_s >= token->claims.jwt.issued_s) {
            account_jwt_unref(token);
            continue;
        }
        if (has_folder && is_start && account_folder_write(dir, pairs->at[i], token->text) != OK) {
            buf_printf(error, "could not write to the resolver's dir %s", dir);
            status = ERR_IO;
        }
        (void)account_book_put(book, token);
    }
    mem_free(dir);
    return status;
}

Status account_check_preload(AccountBook *book, const Options *now, Buf *out_error) {
    return take_preload(book, &now->operators, false, out_error);
}

void account_store_preload(const AccountBook *book, const AccountBook *before,
                           const OperatorOptions *operators) {
    char *dir = slice_to_text(operators->resolver.dir);
    for (size_t i = 0; dir[0] && i < operators->preload.count; i += 2) {
        const Slice key = operators->preload.at[i];
        const AccountJwt *token = account_book_find(book, key);
        if (token && token != account_book_find(before, key))
            account_keep(dir, key, token->text);
    }
    mem_free(dir);
}

typedef struct Unlisted {
    AccountBook *book;
    const Options *options;
} Unlisted;

/* The system account stays: without it there is no server. */
static void remove_unless_preloaded(void *cookie, const AccountJwt *token) {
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

void account_url_write(const OperatorOptions *operators, Slice key, Buf *out) {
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

bool accounts_have_url(const OperatorOptions *operators) {
    return operators->resolver.kind == RESOLVER_URL || operators->resolver.kind == RESOLVER_NONE;
}

Status account_fetch(const char *url, const TlsContext *tls, Buf *out_text, Buf *out_why) {
    const HttpFetch request = {.url = url,
                               .tls = tls,
                               .bytes_max = JWT_BYTES_MAX,
                               .deadline_ns = clock_mono_ns() + ACCOUNT_FETCH_TIMEOUT_NS};
    return http_fetch(&request, out_text, out_why);
}

typedef struct Fetch {
    const OperatorOptions *operators;
    Slice key;
    Buf *text, *why;
    Status status;
} Fetch;

static void run_fetch(void *cookie) {
    Fetch *job = cookie;
    Buf url = {0};
    account_url_write(job->operators, job->key, &url);
    job->status = account_fetch(buf_text(&url), job->operators->tls.context, job->text, job->why);
    buf_done(&url);
}

/* At the start. libcurl may leave a thread behind that waits for DNS. That must not inherit the
 * open signals of the main thread, or a later SIGHUP or SIGTERM would kill the process. */
static Status fetch(const OperatorOptions *operators, Slice key, Buf *out_text, Buf *why) {
    Fetch job = {operators, key, out_text, why, ERR_IO};
    Thread *thread;
    if (thread_start("fetch", run_fetch, &job, &thread) == OK)
        thread_join(thread);
    else
        buf_append_lit(why, "the system refused a thread");
    return job.status;
}

void account_keep(const char *keep_dir, Slice key, Slice text) {
    if (keep_dir && account_folder_write(keep_dir, key, text) != OK)
        LOG_WARNING("Account can not be kept in", "%s", keep_dir);
}

void account_forget(const char *keep_dir, Slice key) {
    LOG_WARNING("Account is left out:", "%.*s: the web server lacks it", SLICE_ARG(key));
    if (keep_dir && account_folder_delete(keep_dir, key, true) != OK)
        LOG_WARNING("Account can not be removed from", "%s", keep_dir);
}

/* What is kept may be old: it is asked for again, unless the web server does not answer. */
static void take_kept(void *cookie, Slice key, Slice text) {
    Loading *loading = cookie;
    Buf fresh = {0}, why = {0};
    if (account_book_find(loading->book, key))
        return;
    Status status = loading->is_offline ? ERR_IO : fetch(loading->operators, key, &fresh, &why);
    if (status == ERR_IO && !loading->is_offline) {
        loading->is_offline = true;
        LOG_WARNING("Accounts are taken as they were:", "%s", buf_text(&why));
    }
    if (status == ERR_NOT_FOUND && !slice_equal(key, loading->system_account))
        account_forget(loading->keep_dir, key);
    else
        take_file(loading, key, status == OK ? buf_slice(&fresh) : text);
    if (status != OK)
        account_book_mark_stale(loading->book, key);
    else if (account_book_find(loading->book, key) && !slice_equal(text, buf_slice(&fresh)))
        account_keep(loading->keep_dir, key, buf_slice(&fresh));
    buf_done(&fresh);
    buf_done(&why);
}

static void read_kept(AccountBook *book, const Options *now, const char *dir) {
    Loading loading = {book, &now->operators, dir, now->system_account, false};
    if (dir && accounts_have_url(&now->operators) &&
        (account_folder_open(dir) != OK || account_folder_each(dir, take_kept, &loading) != OK))
        LOG_WARNING("Accounts can not be kept in", "%s", dir);
}

/* Without this, the first login would be the one to find a wrong URL. */
static void warn_if_unreachable(const OperatorOptions *operators) {
    Buf text = {0}, why = {0};
    if (fetch(operators, (Slice){0}, &text, &why) == ERR_IO)
        LOG_WARNING(
            "Could not fetch the account resolver's URL:",
            "%s. Check `resolver` and the web server: new accounts cannot be loaded without it",
            buf_text(&why));
    buf_done(&text);
    buf_done(&why);
}

static Status fetch_system_account(AccountBook *book, const Options *now, Buf *error) {
    const OperatorOptions *operators = &now->operators;
    Buf text = {0}, why = {0};
    AccountJwt *token;
    if (!accounts_have_url(operators))
        return OK;
    if (!nkey_is_public(now->system_account, NKEY_ACCOUNT) ||
        account_book_find(book, now->system_account)) {
        warn_if_unreachable(operators);
        return OK;
    }
    Status status = fetch(operators, now->system_account, &text, &why);
    if (status == OK)
        status = account_book_read(operators, buf_slice(&text), now->system_account, &why, &token);
    if (status == OK)
        (void)account_book_put(book, token);
    else if (status == ERR_NOT_FOUND)
        status = OK; /* the web server is there, and may get it later */
    else
        buf_printf(error, "could not fetch the system account: %s", buf_text(&why));
    buf_done(&text);
    buf_done(&why);
    return status;
}

Status account_load(AccountBook *book, const Options *now, const char *keep_dir, bool is_start,
                    Buf *out_error) {
    const OperatorOptions *operators = &now->operators;
    Status status = OK;
    if (is_start && operators->resolver.dir.len)
        status = read_folder(book, operators, out_error);
    if (status == OK)
        status = take_preload(book, operators, is_start, out_error);
    if (status == OK && is_start)
        status = fetch_system_account(book, now, out_error);
    if (status == OK && is_start)
        read_kept(book, now, keep_dir);
    if (status == OK && account_book_awaits_system(book, now)) {
        LOG_WARNING("Using bootstrapping system account:", "the resolver has no JWT of %.*s yet",
                    SLICE_ARG(now->system_account));
    } else if (status == OK && !slice_equal(now->system_account, LIT("$SYS")) &&
               !account_book_find(book, now->system_account)) {
        buf_append_lit(out_error, "error resolving system account: account missing");
        status = ERR_NOT_FOUND;
    }
    if (status == OK && !is_start && operators->resolver.kind == RESOLVER_MEMORY)
        account_book_each(book, remove_unless_preloaded, &(Unlisted){book, now});
    return status;
}
