#include "config/s3_address.h"

#include <ctype.h>

#include "base/utf8.h"

bool s3_address_is_word(Slice text, const char *signs) {
    for (size_t i = 0; i < text.len; i++)
        if (!isalnum((unsigned char)text.ptr[i]) && !(text.ptr[i] && strchr(signs, text.ptr[i])))
            return false;
    return text.len > 0;
}

/* Listings are XML. */
static bool fits_listing(Slice text) {
    while (text.len) {
        uint32_t rune = 0;
        const size_t len = utf8_cut_rune(text, &rune);
        if (len == 0 || (rune < ' ' && rune != '\t') || rune == 0xfffe || rune == 0xffff)
            return false;
        text = slice_from_at(text, len);
    }
    return true;
}

const char *s3_address_check_target(Slice to) {
    Slice rest = slice_from_at(to, strlen("s3://")), part;
    while (slice_ends_with(rest, LIT("/")))
        rest.len--;
    bool is_good = slice_cut(&rest, '/', &part) && s3_address_is_word(part, "-._");
    while (is_good && slice_cut(&rest, '/', &part))
        is_good = !slice_starts_with(LIT(".."), part) && fits_listing(part);
    return is_good ? NULL : "the target must look like s3://bucket/prefix";
}

Slice s3_address_host(Slice endpoint) {
    if (slice_starts_with(endpoint, LIT("http://")) || slice_starts_with(endpoint, LIT("https://")))
        endpoint = slice_from_at(endpoint, slice_find(endpoint, ':') + strlen("://"));
    endpoint.len -= slice_ends_with(endpoint, LIT("/"));
    return endpoint;
}

const char *s3_address_check_endpoint(Slice endpoint) {
    return !endpoint.len || s3_address_is_word(s3_address_host(endpoint), "-._:[]")
               ? NULL
               : "the endpoint must look like https://host:port, without login, bucket or path";
}

const char *s3_address_check(Slice to, Slice endpoint) {
    if (!slice_starts_with(to, LIT("s3://")))
        return NULL;
    const char *fault = s3_address_check_target(to);
    return fault ? fault : s3_address_check_endpoint(endpoint);
}
