/* Reads accounts into the book at a start and by a reload: from resolver_preload, the resolver's
 * folder and its URL. */
#pragma once

#include "io/clock.h"
#include "server/resolver/account_book.h"

/* How long a web server, or another server, may take to send an account. */
#define ACCOUNT_FETCH_TIMEOUT_NS ((uint64_t)2 * NS_PER_S)

/* Blocks. keep_dir: as in AccountDirectoryFacts. Fails as account_directory_fill does. */
MUST_CHECK Status account_load(AccountBook *book, const Options *now, const char *keep_dir,
                               bool is_start, Buf *out_error);

/* Reads resolver_preload alone, and touches neither folder nor web server. */
MUST_CHECK Status account_check_preload(AccountBook *book, const Options *now, Buf *out_error);

/* Blocks. A reload is applied: writes the preloaded JWTs that it has brought to the resolver's
 * folder. A failure is logged; the next start takes them from the configuration again. */
void account_store_preload(const AccountBook *book, const AccountBook *before,
                           const OperatorOptions *operators);

/* Blocks. Keeps the JWT of a URL resolver's account; a failure is logged. keep_dir may be NULL. */
void account_keep(const char *keep_dir, Slice key, Slice text);

/* Blocks. The web server lacks the account: logs that, and deletes what account_keep has kept. */
void account_forget(const char *keep_dir, Slice key);

/* Whether accounts come from a web server; appends the URL of one. */
bool accounts_have_url(const OperatorOptions *operators);
void account_url_write(const OperatorOptions *operators, Slice key, Buf *out);

/* Blocks. Appends the JWT at url. tls, and failures: as http_fetch. */
MUST_CHECK Status account_fetch(const char *url, const TlsContext *tls, Buf *out_text,
                                Buf *out_why);
