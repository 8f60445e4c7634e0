#include "proto/mqtt_topic.h"

#include <string.h>

#include "base/utf8.h"

/* No other topic gives a single slash within a token. */
#define ESCAPED_SPACE "/%20"
enum { ESCAPED_SPACE_LEN = sizeof ESCAPED_SPACE - 1 };

Status mqtt_topic_to_subject(Slice topic, bool is_filter, Buf *out) {
    char *const start = buf_reserve(out, ESCAPED_SPACE_LEN * topic.len + 1);
    char *to = start, *token = start;

    for (size_t i = 0; i < topic.len; i++) {
        const char c = topic.ptr[i];
        switch (c) {
        case '/':
            if (to == token)
                *to++ = '/';
            *to++ = '.';
            token = to;
            break;
        case '.':
            *to++ = '/';
            *to++ = '/';
            break;
        case '+':
        case '#':
            if (!is_filter)
                return ERR_SYNTAX;
            *to++ = c == '+' ? '*' : '>';
            break;
        case ' ':
            to = mempcpy(to, ESCAPED_SPACE, ESCAPED_SPACE_LEN);
            break;
        case '\t':
        case '\n':
        case '\r':
        case '\f':
        case 0x7f:
            return ERR_UNSUPPORTED;
        default:
            *to++ = c;
        }
    }
    if (to == token)
        *to++ = '/';
    out->len += (size_t)(to - start);
    return OK;
}

void mqtt_subject_to_topic(Slice subject, Buf *out) {
    char *const start = buf_reserve(out, subject.len);
    char *to = start;

    for (size_t i = 0; i < subject.len; i++) {
        const char c = subject.ptr[i];
        if (c == '.') {
            *to++ = '/';
        } else if (c != '/') {
            *to++ = c;
        } else if (i + 1 < subject.len && subject.ptr[i + 1] == '/') {
            *to++ = '.';
            i++;
        } else if (slice_starts_with(slice_from_at(subject, i), LIT(ESCAPED_SPACE))) {
            *to++ = ' ';
            i += ESCAPED_SPACE_LEN - 1;
        }
    }
    out->len += (size_t)(to - start);
}

static bool is_wildcard(char c) {
    return c == '+' || c == '#';
}

bool mqtt_topic_is_valid(Slice topic) {
    unsigned bits = 0;
    for (size_t i = 0; i < topic.len; i++) {
        if (topic.ptr[i] == 0 || is_wildcard(topic.ptr[i]))
            return false;
        bits |= (unsigned char)topic.ptr[i];
    }
    return topic.len > 0 && topic.len <= UINT16_MAX && (bits < 0x80 || utf8_is_valid(topic));
}

bool mqtt_filter_has_whole_wildcards(Slice filter) {
    for (Slice level; slice_cut(&filter, '/', &level);)
        for (size_t i = 0; level.len > 1 && i < level.len; i++)
            if (is_wildcard(level.ptr[i]))
                return false;
    return true;
}
