/* URLs of other servers: "nats://user:password@host:port". */
#include "base/bytes.h"
#include "config/directive.h"

#define SLASH_HINT ": a \"/\" in its user or password must be escaped as %2F"

static Slice unescape(OptionsReader *reader, Slice text) {
    char *to = arena_alloc(reader->options->arena, text.len + 1);
    size_t len = 0;
    for (size_t i = 0; i < text.len; i++) {
        bool is_escape = text.ptr[i] == '%' && i + 2 < text.len &&
                         hex_digit_value(text.ptr[i + 1]) >= 0 &&
                         hex_digit_value(text.ptr[i + 2]) >= 0;
        to[len++] =
            is_escape
                ? (char)(hex_digit_value(text.ptr[i + 1]) * 16 + hex_digit_value(text.ptr[i + 2]))
                : text.ptr[i];
        i += is_escape ? 2 : 0;
    }
    return slice_from(to, len);
}

/* "host", "host:port", "[::1]:port". */
static bool split_host(Slice text, ServerUrl *url) {
    size_t colon = text.len;
    uint64_t port = url->port;
    while (colon > 0 && text.ptr[colon - 1] != ':' && text.ptr[colon - 1] != ']')
        colon--;
    Slice host = text;
    if (colon > 0 && text.ptr[colon - 1] == ':') {
        host = slice_first(text, colon - 1);
        if (slice_parse_u64(slice_from_at(text, colon), &port) != OK || port == 0 ||
            port > UINT16_MAX)
            return false;
    }
    if (host.len > 2 && host.ptr[0] == '[' && host.ptr[host.len - 1] == ']')
        host = slice_from(host.ptr + 1, host.len - 2);
    if (host.len == 0 && text.len > 0) /* ":7422" */
        host = LIT("127.0.0.1");
    url->host = host;
    url->port = (uint16_t)port;
    return host.len > 0;
}

/* What messages show of a URL: no user, no password. */
static Slice without_user(Slice url) {
    size_t user_end = url.len;
    while (user_end > 0 && url.ptr[user_end - 1] != '@')
        user_end--;
    return slice_from_at(url, user_end);
}

bool reader_url(OptionsReader *reader, Slice text, uint16_t port, ServerUrl *out,
                Slice *out_shown) {
    Slice rest = slice_trim(text);
    size_t sep = slice_find_slice(rest, LIT("://"));
    *out = (ServerUrl){.port = port};
    *out_shown = without_user(rest);
    if (sep < rest.len) {
        out->scheme = slice_first(rest, sep);
        rest = slice_from_at(rest, sep + 3);
    }
    size_t host_len = slice_find(rest, '/');
    out->path = slice_from_at(rest, host_len);
    while (out->path.len && out->path.ptr[out->path.len - 1] == '/')
        out->path.len--;
    rest = slice_first(rest, host_len);
    size_t user_len = rest.len;
    while (user_len > 0 && rest.ptr[user_len - 1] != '@')
        user_len--;
    if (user_len > 0) {
        Slice user = slice_first(rest, user_len - 1);
        size_t colon = slice_find(user, ':');
        out->user = unescape(reader, slice_first(user, colon));
        out->has_password = colon < user.len;
        out->password = unescape(reader, slice_from_at(user, colon + 1));
        rest = slice_from_at(rest, user_len);
    }
    /* The first "/" ends the host, so a login that has one leaves its "@" in the path. */
    const bool is_login_cut = slice_find(out->path, '@') < out->path.len;
    out->hint = is_login_cut ? SLASH_HINT : "";
    if (!split_host(rest, out))
        return false;
    if (is_login_cut)
        buf_printf(&reader->options->oddities,
                   "the URL that ends in \"%.*s\" leads to another host%s\n", SLICE_ARG(*out_shown),
                   out->hint);
    return true;
}
