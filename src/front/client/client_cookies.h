/* ClientCookies: credentials that a browser sent as cookies when it opened its WebSocket. They
 * stand in for what its CONNECT leaves out, so that the scripts of a page never see them. */
#pragma once

#include "base/slice.h"

/* Names of the four cookies, or their values; empty = none. */
typedef struct ClientCookies {
    Slice jwt, user, password, token;
} ClientCookies;

/* Copies the values of these names from a Cookie header. NULL when it has none of them. */
ClientCookies *client_cookies_new(Slice header, const ClientCookies *names);
/* NULL-safe. */
void client_cookies_free(ClientCookies *cookies);
