#include "front/s3/bucket/s3_list_text.h"

#include "base/ascii.h"
#include "front/s3/s3_xml.h"
#include "proto/base64.h"

bool s3_read_encoding(S3Request *request, bool *out_is_url) {
    const Slice *type = s3_parameter(request, LIT("encoding-type"));
    if (type && !slice_equal_ignoring_case(*type, LIT("url"))) {
        s3_fail(request, S3_InvalidArgument, "The only encoding-type is \"url\".");
        return false;
    }
    *out_is_url = type != NULL;
    return true;
}

bool s3_read_count(S3Request *request, Slice parameter, uint64_t usual, uint64_t *out_count) {
    const Slice *text = s3_parameter(request, parameter);
    uint64_t count = usual;
    if (text && text->len && (slice_parse_u64(*text, &count) != OK || count > INT32_MAX)) {
        s3_fail(request, S3_InvalidArgument, "%.*s must be an integer from 0 to 2147483647.",
                SLICE_ARG(parameter));
        return false;
    }
    *out_count = count;
    return true;
}

static bool is_left_as_it_is(char c) {
    return (ascii_lower(c) >= 'a' && ascii_lower(c) <= 'z') || (c >= '0' && c <= '9') || c == '/' ||
           c == '-' || c == '_' || c == '.' || c == '*';
}

/* A space becomes "%20": all decoders read that, but only some read "+" as a space. */
void s3_add_name(Buf *out, const char *element, Slice name, bool is_url) {
    static const char digits[] = "0123456789ABCDEF";

    if (!is_url) {
        xml_add_key(out, element, name);
        return;
    }
    buf_append_char(out, '<');
    buf_append(out, slice_of_text(element));
    buf_append_char(out, '>');
    char *const start = buf_reserve(out, 3 * name.len), *to = start;
    for (size_t i = 0; i < name.len; i++) {
        if (is_left_as_it_is(name.ptr[i])) {
            *to++ = name.ptr[i];
            continue;
        }
        *to++ = '%';
        *to++ = digits[(unsigned char)name.ptr[i] >> 4];
        *to++ = digits[name.ptr[i] & 15];
    }
    out->len += (size_t)(to - start);
    buf_append_lit(out, "</");
    buf_append(out, slice_of_text(element));
    buf_append_char(out, '>');
}

Slice s3_parameter_text(const S3Request *request, Slice name) {
    const Slice *text = s3_parameter(request, name);
    return text ? *text : (Slice){0};
}

/* Before the name, so that most other texts are not taken for a token. */
#define TOKEN_MARK "1-"

bool s3_read_token(S3Request *request, Slice *out_name) {
    const Slice token = s3_parameter_text(request, LIT("continuation-token"));
    Buf name = {0};

    if (token.len == 0)
        return true;
    const bool is_valid = slice_starts_with(token, LIT(TOKEN_MARK)) &&
                          base64_read_url(&name, slice_from_at(token, sizeof TOKEN_MARK - 1)) == OK;
    if (is_valid)
        *out_name = arena_copy(request->arena, buf_slice(&name));
    else
        s3_fail(request, S3_InvalidArgument, "The continuation token is invalid.");
    buf_done(&name);
    return is_valid;
}

void s3_add_token(Buf *out, const char *element, Slice name) {
    buf_printf(out, "<%s>" TOKEN_MARK, element);
    base64_write_url(out, name);
    buf_printf(out, "</%s>", element);
}
