/* Template: permissions of a signing key's scope, in which {{functions}} stand for what is known of
 * a user: {{name()}}, {{subject()}}, {{tag(x)}}, {{account-name()}}, {{account-subject()}},
 * {{account-tag(x)}}. They may stand anywhere in a subject or queue name. */
#pragma once

#include "auth/claims.h"

/* The permissions of that user; lists lie in arena. One that has several tags of a name gets a
 * subject for each. An allowed subject that comes out wrong, or wants a tag that is not there, is
 * left out; a denied one refuses the user: ERR_DENIED, as does an unknown function; out_error (may
 * be NULL) says why. */
MUST_CHECK Status template_fill(const PermissionsOptions *scope, const UserClaims *user,
                                const AccountClaims *account, Arena *arena, Buf *out_error,
                                PermissionsOptions *out);
