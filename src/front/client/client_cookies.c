#include "front/client/client_cookies.h"

#include "base/bytes.h"
#include "base/mem.h"

static Slice find_cookie(Slice header, Slice name) {
    Slice pair, value = {0};
    while (name.len && slice_cut(&header, ';', &pair)) {
        size_t equals = slice_find(pair, '=');
        if (slice_equal(slice_trim(slice_first(pair, equals)), name))
            value = slice_trim(slice_from_at(pair, equals + 1));
    }
    bool is_quoted = value.len >= 2 && value.ptr[0] == '"' && value.ptr[value.len - 1] == '"';
    return is_quoted ? slice_from(value.ptr + 1, value.len - 2) : value;
}

static size_t bytes_of(const ClientCookies *cookies) {
    return cookies->jwt.len + cookies->user.len + cookies->password.len + cookies->token.len;
}

ClientCookies *client_cookies_new(Slice header, const ClientCookies *names) {
    const ClientCookies found = {find_cookie(header, names->jwt), find_cookie(header, names->user),
                                 find_cookie(header, names->password),
                                 find_cookie(header, names->token)};
    if (bytes_of(&found) == 0)
        return NULL;
    ClientCookies *cookies = mem_alloc(sizeof *cookies + bytes_of(&found));
    char *to = (char *)(cookies + 1);
    cookies->jwt = bytes_keep(&to, found.jwt);
    cookies->user = bytes_keep(&to, found.user);
    cookies->password = bytes_keep(&to, found.password);
    cookies->token = bytes_keep(&to, found.token);
    return cookies;
}

void client_cookies_free(ClientCookies *cookies) {
    if (cookies)
        explicit_bzero(cookies + 1, bytes_of(cookies));
    mem_free(cookies);
}
