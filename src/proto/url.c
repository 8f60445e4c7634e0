#include "proto/url.h"

#include "base/bytes.h"

Slice url_unescape(Slice raw, bool is_query, Arena *arena) {
    char *text = arena_alloc(arena, raw.len + 1);
    size_t len = 0;
    for (size_t i = 0; i < raw.len; i++) {
        char c = raw.ptr[i];
        if (c == '%' && i + 2 < raw.len && hex_digit_value(raw.ptr[i + 1]) >= 0 &&
            hex_digit_value(raw.ptr[i + 2]) >= 0) {
            c = (char)(hex_digit_value(raw.ptr[i + 1]) * 16 + hex_digit_value(raw.ptr[i + 2]));
            i += 2;
        } else if (c == '+' && is_query) {
            c = ' ';
        }
        text[len++] = c;
    }
    return slice_from(text, len);
}

/* "http://host/varz" -> "/varz"; "http://host" -> "/". */
static Slice without_host(Slice target) {
    size_t scheme = slice_find_slice(target, LIT("://"));
    if (slice_starts_with(target, LIT("/")) || scheme == target.len)
        return target;
    Slice rest = slice_from_at(target, scheme + 3);
    size_t path = 0;
    while (path < rest.len && rest.ptr[path] != '/' && rest.ptr[path] != '?')
        path++;
    return slice_from_at(rest, path);
}

/* Without empty and "." segments; ".." takes the one before it away. A slash at the end stays. */
static Slice clean_path(Slice path, Arena *arena) {
    char *text = arena_alloc(arena, path.len + 2);
    size_t len = 0;
    Slice segment, last = {0};
    text[len++] = '/';
    for (Slice rest = path; slice_cut(&rest, '/', &segment);) {
        last = segment;
        if (segment.len == 0 || slice_equal(segment, LIT(".")))
            continue;
        if (slice_equal(segment, LIT(".."))) {
            len -= len > 1; /* the slash at the end */
            while (text[len - 1] != '/')
                len--;
            continue;
        }
        memcpy(text + len, segment.ptr, segment.len);
        len += segment.len;
        text[len++] = '/';
    }
    if (len > 1 && last.len != 0)
        len--;
    return slice_from(text, len);
}

UrlTarget url_target_parse(Slice target, Arena *arena) {
    target = without_host(target);
    size_t mark = slice_find(target, '?');
    Slice path = slice_first(target, mark), clean = clean_path(path, arena);
    UrlTarget parsed = {.path = url_unescape(clean, false, arena),
                        .query = slice_from_at(target, mark + 1)};
    if (path.len == 0 || slice_equal(path, clean))
        return parsed;
    char *location = arena_alloc(arena, clean.len + target.len - path.len + 1);
    memcpy(location, clean.ptr, clean.len);
    if (mark < target.len)
        memcpy(location + clean.len, target.ptr + mark, target.len - mark);
    parsed.location = slice_from(location, clean.len + target.len - path.len);
    return parsed;
}

void url_write_address(Buf *out, Slice host, unsigned port) {
    bool is_v6 = slice_find(host, ':') < host.len;
    buf_printf(out, is_v6 ? "[%.*s]:%u" : "%.*s:%u", SLICE_ARG(host), port);
}
