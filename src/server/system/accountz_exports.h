/* The exports and imports of an account in /accountz. */
#pragma once

#include "config/options.h"

/* Appends the members "exports" and "imports", where there are any. system: the name of the system
 * account; empty = there is none. */
void accountz_write_exports(Buf *out, const Options *options, size_t account, Slice system,
                            bool has_jetstream);

/* A member of "responses"; cookie: the Buf of that object. */
void accountz_write_response(void *cookie, const PendingResponse *response);

/* A member with keys and times, unless there are none. */
void accountz_write_revocations(Buf *out, const char *name, const Revocation *all, size_t count);
