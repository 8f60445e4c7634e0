/* The name under which a login's writes are recorded. */
#pragma once

#include "auth/auth.h"
#include "bus/author.h"

/* Borrowed from user. */
static inline Author auth_user_author(const AuthUser *user) {
    return author_of(!user->name.len && user->password.len ? AUTHOR_TOKEN : AUTHOR_LOGIN,
                     user->name);
}
