#include "front/http/http_host.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>

Slice http_host_name(Slice host) {
    return slice_first(host, slice_starts_with(host, LIT("[")) ? slice_find(host, ']') + 1
                                                               : slice_find(host, ':'));
}

bool http_host_is_plain(Slice host) {
    for (size_t i = 0; i < host.len; i++)
        if (!isalnum((unsigned char)host.ptr[i]) && !memchr(".-_:[]", host.ptr[i], 6))
            return false;
    return host.len > 0;
}

static bool is_address(Slice name) {
    char text[INET6_ADDRSTRLEN];
    struct in6_addr address;
    bool is_v6 = slice_starts_with(name, LIT("[")) && slice_ends_with(name, LIT("]"));
    if (is_v6)
        name = slice_from(name.ptr + 1, name.len - 2);
    return snprintf(text, sizeof text, "%.*s", SLICE_ARG(name)) < (int)sizeof text &&
           inet_pton(is_v6 ? AF_INET6 : AF_INET, text, &address) == 1;
}

bool http_host_is_known(Slice host, const Slice *names, size_t name_count, bool is_secure) {
    if (!http_host_is_plain(host))
        return false;
    Slice name = http_host_name(host);
    for (size_t i = 0; i < name_count; i++)
        if (slice_equal_ignoring_case(name, names[i]))
            return true;
    return is_secure || is_address(name) || slice_equal_ignoring_case(name, LIT("localhost"));
}

bool http_origin_is_own(Slice origin, Slice host, bool is_secure) {
    Slice scheme =
        is_secure || slice_starts_with(origin, LIT("https:")) ? LIT("https://") : LIT("http://");
    return slice_starts_with(origin, scheme) &&
           slice_equal_ignoring_case(slice_from_at(origin, scheme.len), host);
}
