/* Checks of Host and Origin, which keep foreign web pages from using a port that needs no login. */
#pragma once

#include "base/slice.h"

/* host is the value of a Host header, here and below. Without the port. */
Slice http_host_name(Slice host);
/* Only such a text goes into a response header. */
bool http_host_is_plain(Slice host);
/* A foreign site can point its own name at this server (DNS rebinding), but not an address,
 * localhost or one of names. Over TLS the browser has checked the name against the certificate. */
bool http_host_is_known(Slice host, const Slice *names, size_t name_count, bool is_secure);
/* A request without TLS may come from an https page, through a proxy. */
bool http_origin_is_own(Slice origin, Slice host, bool is_secure);
