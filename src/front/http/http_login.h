/* The login of the monitoring port: one token. Programs send it as a bearer token, and browsers as
 * the password of Basic authentication, with any user name. */
#pragma once

#include "base/slice.h"

#define HTTP_LOGIN_CHALLENGE "WWW-Authenticate: Basic realm=\"Holdwater monitoring\"\r\n"

/* authorization: the value of that header. */
bool http_login_has_token(Slice authorization, Slice token);
