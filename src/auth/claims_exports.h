/* The exports and imports in an account's token: a part of claims_read_account. */
#pragma once

#include "auth/claims.h"

/* Reads them from claims->jwt, with their activation tokens, and holds them to the operator's
 * limits. ERR_SYNTAX: out_error (may be NULL) says why. */
MUST_CHECK Status claims_read_exports(AccountClaims *claims, Arena *arena, Buf *out_error);

/* claims.c defines this. It returns ERR_SYNTAX, and error may be NULL. */
Status claims_fail(Buf *error, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* json: an object of keys and times, or empty. */
MUST_CHECK Status claims_read_revocations(Slice json, Arena *arena, Buf *out_error,
                                          Revocation **out_list, size_t *out_count);

/* Sets AccountClaims.ignored or flaw, unless it is set. */
void claims_note(Slice *note, Arena *arena, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* "a.>.b": nsc signs such a subject, and nothing matches it. */
bool claims_matches_nothing(Slice subject);
/* Notes a flaw in the description or info_url of the account, or of an export. */
void claims_check_info(AccountClaims *claims, Slice description, Slice url, Arena *arena);
