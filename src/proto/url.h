/* Parts of URLs: the target in an HTTP request line, and host and port. Codec only. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/slice.h"

typedef struct UrlTarget {
    Slice path;  /* unescaped: "/varz" */
    Slice query; /* still escaped, without "?" */
    /* Empty, or the same target without doubled slashes and dot segments, still escaped: where the
     * client is to ask instead. "//varz?a=b" -> "/varz?a=b". */
    Slice location;
} UrlTarget;

/* target: "/varz?a=b", or with scheme and host in front, as clients send it to proxies. The results
 * lie in target or in arena. */
UrlTarget url_target_parse(Slice target, Arena *arena);

/* Bytes for their "%41"; a blank for "+" in queries. What is no such pair stays as it is. */
Slice url_unescape(Slice raw, bool is_query, Arena *arena);

/* "host:port", with an IPv6 address in brackets. */
void url_write_address(Buf *out, Slice host, unsigned port);
