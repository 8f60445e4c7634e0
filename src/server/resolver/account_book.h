/* AccountBook: the accounts that are known by JWTs, each with its index among the server's
 * accounts. It checks new ones and enters them into the options, from which the workers get them.
 * On the main thread. */
#pragma once

#include "config/options.h"

typedef struct AccountBook AccountBook;

AccountBook *account_book_new(void);
/* NULL-safe. */
void account_book_free(AccountBook *book);
/* Another book with the same JWTs and indexes. */
AccountBook *account_book_copy(const AccountBook *book);
/* book becomes what copy is, and copy is freed. */
void account_book_restore(AccountBook *book, AccountBook *copy);

/* A JWT that may become an account's: of a trusted operator, with nothing in it that this server
 * cannot do. subject: whose it has to be; empty = anybody's. ERR_SYNTAX, ERR_DENIED: out_error says
 * why. */
MUST_CHECK Status account_book_read(const OperatorOptions *operators, Slice token, Slice subject,
                                    Buf *out_error, AccountJwt **out_token);

bool account_book_is_pinned_out(const OperatorOptions *operators, Slice account);

/* False for a new account when the server has as many as it can number. */
bool account_book_has_room(const AccountBook *book, Slice key);
/* Takes JWT, in the place of the one before. False when that was the same, or there is no room. */
bool account_book_put(AccountBook *book, AccountJwt *token);
/* The account has no JWT any more: nobody comes in. Its index stays. False: there was none. */
bool account_book_remove(AccountBook *book, Slice key);
/* Grows with each put and removal of the account. */
uint64_t account_book_version(const AccountBook *book, Slice key);
/* When the account's JWT that was removed last had been issued; 0: none was removed. */
int64_t account_book_removed_s(const AccountBook *book, Slice key);

/* Its JWT is a kept copy that the resolver could not confirm. That lasts until the next put. */
void account_book_mark_stale(AccountBook *book, Slice key);
bool account_book_is_stale(const AccountBook *book, Slice key);

/* NULL when it is not known. Borrowed until it is put or removed. */
const AccountJwt *account_book_find(const AccountBook *book, Slice key);
void account_book_each(const AccountBook *book, void (*each)(void *cookie, const AccountJwt *token),
                       void *cookie);

/* A cache asks this. True means that the account's file goes, and the book offers it no more until
 * it is put. */
typedef bool AccountEvict(void *cookie, const AccountJwt *token);
/* A period has ended. Calls evict, once, for a JWT that was not put during this whole period. */
void account_book_age(AccountBook *book, AccountEvict *evict, void *cookie);
/* Calls evict for the JWTs that were put longest ago, until limit are left. */
void account_book_trim(AccountBook *book, size_t limit, AccountEvict *evict, void *cookie);

bool account_jwt_has_jetstream(const AccountJwt *token);

/* The resolver has yet to get the system account's JWT. Meanwhile the trust has a stand-in. */
bool account_book_awaits_system(const AccountBook *book, const Options *options);

/* Enters all of them into options: accounts, grants and trust. True when accounts came or their
 * JetStream changed: the workers have to be rearranged. */
bool account_book_apply(AccountBook *book, Options *options);
/* Unix time when they are to be entered again, as an activation begins or expires; 0 = never. */
int64_t account_book_due_s(const AccountBook *book);

/* The sum covers all JWTs, whatever their order, so servers with the same sum have the same
 * JWTs. */
enum { ACCOUNT_BOOK_SUM_BYTES = 32 };
void account_book_sum(const AccountBook *book, uint8_t out_sum[ACCOUNT_BOOK_SUM_BYTES]);
