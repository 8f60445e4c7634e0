#include "server/server_check.h"

#include "server/account_load.h"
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

/* Other resolvers open a folder or ask a web server. */
static Status check_preloaded_accounts(const Options *options, Buf *out_error) {
    if (!operator_is_set(&options->operators) ||
        options->operators.resolver.kind != RESOLVER_MEMORY)
        return OK;
    AccountBook *book = account_book_new();
    Status status = account_load(book, options, NULL, true, out_error);
    account_book_free(book);
    return status;
}

Status server_check_start(const Options *options, Buf *out_error) {
    Status status = options_check_start(options, out_error);
    if (status == OK)
        status = server_check_websocket(options, out_error);
    return status == OK ? server_check_cluster(options, out_error) : status;
}

Status server_check_all(const Options *options, Buf *out_error) {
    Status status = server_check_start(options, out_error);
    if (status == OK)
        status = check_preloaded_accounts(options, out_error);
    return status == OK ? check_logins(options, out_error) : status;
}
