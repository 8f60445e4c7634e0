#include "admin/redis/redis_url.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "proto/url.h"

enum { DEFAULT_PORT = 6379 };

static bool cut_scheme(Slice *rest, bool *out_is_tls) {
    const size_t end = slice_find_slice(*rest, LIT("://"));
    const Slice scheme = slice_first(*rest, end);

    if (end >= rest->len)
        return true;
    *rest = slice_from_at(*rest, end + 3);
    *out_is_tls = slice_equal_ignoring_case(scheme, LIT("rediss")) ||
                  slice_equal_ignoring_case(scheme, LIT("valkeys"));
    return *out_is_tls || slice_equal_ignoring_case(scheme, LIT("redis")) ||
           slice_equal_ignoring_case(scheme, LIT("valkey"));
}

/* Up to the last '@', so a password needs no escapes but for '%'. Without a colon it is the
 * password, as for redis-cli. */
static void cut_login(Slice *rest, Arena *arena, RedisUrl *url) {
    size_t end = rest->len;
    while (end > 0 && rest->ptr[end - 1] != '@')
        end--;
    if (end == 0)
        return;
    Slice login = slice_first(*rest, end - 1);
    const size_t colon = slice_find(login, ':');
    if (colon < login.len) {
        url->user = url_unescape(slice_first(login, colon), false, arena);
        login = slice_from_at(login, colon + 1);
    }
    url->password = url_unescape(login, false, arena);
    *rest = slice_from_at(*rest, end);
}

static bool is_host(Slice host) {
    for (size_t i = 0; i < host.len; i++)
        if (!isalnum((unsigned char)host.ptr[i]) && (!host.ptr[i] || !strchr(".-_:%", host.ptr[i])))
            return false;
    return host.len > 0;
}

static const char *parse_address(Slice address, Arena *arena, RedisUrl *url) {
    const bool has_brackets = slice_starts_with(address, LIT("["));
    const size_t end = slice_find(address, has_brackets ? ']' : ':');
    const Slice host = slice_from_at(slice_first(address, end), has_brackets);
    const Slice rest = slice_from_at(address, end + has_brackets);
    uint64_t port = DEFAULT_PORT;

    if (!is_host(host) || (has_brackets && end == address.len))
        return "its host is missing or invalid";
    if (rest.len && (rest.ptr[0] != ':' || slice_parse_u64(slice_from_at(rest, 1), &port) != OK ||
                     port == 0 || port > UINT16_MAX))
        return "its port must be a number from 1 to 65535";
    url->host = arena_copy(arena, host);
    url->port = (unsigned)port;
    return NULL;
}

const char *redis_url_parse(Slice text, Arena *arena, RedisUrl *out_url) {
    Slice rest = slice_trim(text);
    RedisUrl url = {0};

    if (!cut_scheme(&rest, &url.is_tls))
        return "it must begin with redis:// or rediss://";
    cut_login(&rest, arena, &url);
    if (slice_find(rest, '?') < rest.len)
        return "it takes no options after a question mark";
    const size_t slash = slice_find(rest, '/');
    const Slice database = slice_from_at(rest, slash + 1);
    if (database.len && slice_parse_u64(database, &url.database) != OK)
        return "its path must be the number of a database";
    const char *mistake = parse_address(slice_first(rest, slash), arena, &url);
    if (!mistake)
        *out_url = url;
    return mistake;
}

bool redis_address_equal(const RedisAddress *a, const RedisAddress *b) {
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

void redis_address_use(const RedisAddress *address, RedisUrl *url) {
    url->host = slice_of_text(address->host);
    url->port = address->port;
}

RedisAddress redis_address_from(Slice host, unsigned port) {
    RedisAddress address = {.port = port};
    (void)snprintf(address.host, sizeof address.host, "%.*s", SLICE_ARG(host));
    return address;
}

bool redis_address_parse(Slice host, Slice port, RedisAddress *out_address) {
    uint64_t number;

    if (!host.len || host.len > REDIS_HOST_BYTES_MAX || slice_parse_u64(port, &number) != OK ||
        number > UINT16_MAX)
        return false;
    *out_address = redis_address_from(host, (unsigned)number);
    return true;
}
