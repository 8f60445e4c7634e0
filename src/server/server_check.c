#include "server/server_check.h"

#include <stdio.h>

#include "base/log.h"
#include "http_client/http_client.h"
#include "server/ocsp/staples.h"
#include "server/resolver/account_load.h"
#include "server/wiring.h"

static Status check_logins(const Options *options, Buf *out_error) {
    AuthOptions auth;
    Credentials *credentials;
    wiring_auth_options(options, &auth);
    Status status = credentials_new(&auth, out_error, &credentials);
    if (status == OK)
        credentials_free(credentials);
    return status;
}

/* Opens no folder, and asks no web server. */
static Status check_preloaded_accounts(const Options *options, Buf *out_error) {
    if (!operator_is_set(&options->operators))
        return OK;
    AccountBook *book = account_book_new();
    Status status = options->operators.resolver.kind == RESOLVER_MEMORY
                        ? account_load(book, options, NULL, true, out_error)
                        : account_check_preload(book, options, out_error);
    account_book_free(book);
    return status;
}

static bool needs_http_client(const Options *options) {
    TlsSection section;
    for (size_t i = 0; options_tls_at(options, i, &section); i++)
        if (section.tls->ocsp_peer.verify ||
            (section.accepts && staples_are_wanted(&options->ocsp, section.tls->context)))
            return true;
    return operator_is_set(&options->operators) && accounts_have_url(&options->operators);
}

Status server_check_start(const Options *options, Buf *out_error) {
    Status status = options_check_start(options, out_error);
    if (status == OK && needs_http_client(options))
        status = http_client_load(out_error);
    if (status == OK)
        status = server_check_websocket(options, out_error);
    return status == OK ? server_check_cluster(options, out_error) : status;
}

static void print_warning(LogLevel level, const char *event, const char *facts) {
    (void)fprintf(stderr, "%s ", event);
    for (const char *at = facts; *at; at++) /* they may quote a JWT */
        (void)fputc((unsigned char)*at < ' ' ? '?' : *at, stderr);
    (void)fputc('\n', stderr);
}

Status server_check_all(const Options *options, Buf *out_error) {
    log_init(print_warning, LOG_WARN);
    Status status = server_check_start(options, out_error);
    if (status == OK)
        status = check_preloaded_accounts(options, out_error);
    return status == OK ? check_logins(options, out_error) : status;
}
