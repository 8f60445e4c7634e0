/* The names of configured users, for a protocol whose logins may lack one. */
#pragma once

#include "auth/auth.h"

/* Also the user of a listener's own authorization block. */
bool auth_has_user(const Credentials *credentials, AuthConnection way, Slice name);
