#include "front/s3/write/tag_rules.h"

#include "base/utf8.h"
#include "proto/url.h"

/* S3 allows the letters, digits and spaces of any script. Beyond ASCII, this refuses only control
 * characters and what XML cannot hold. */
static bool is_allowed(uint32_t rune) {
    if (rune >= 0x80)
        return rune >= 0xa0 && rune != 0xfffe && rune != 0xffff;
    const uint32_t lower = rune | 0x20;
    return (lower >= 'a' && lower <= 'z') || (rune >= '0' && rune <= '9') ||
           (rune != 0 && strchr(" +-=._:/@", (int)rune));
}

/* SIZE_MAX: it has a character that is not allowed. */
static size_t length_of(Slice text) {
    size_t units = 0;
    while (text.len) {
        uint32_t rune;
        const size_t len = utf8_cut_rune(text, &rune);
        if (len == 0 || !is_allowed(rune))
            return SIZE_MAX;
        units += rune > 0xffff ? 2 : 1;
        text = slice_from_at(text, len);
    }
    return units;
}

static bool repeats_key(const ObjectPair *tags, size_t at) {
    for (size_t i = 0; i < at; i++)
        if (slice_equal(tags[i].name, tags[at].name))
            return true;
    return false;
}

const char *tags_check(ObjectPairs tags, size_t count_max) {
    if (tags.len > count_max)
        return "There are too many tags: an object can have 10, a bucket 50.";
    for (size_t i = 0; i < tags.len; i++) {
        const size_t key_len = length_of(tags.at[i].name), value_len = length_of(tags.at[i].value);
        if (key_len == SIZE_MAX || value_len == SIZE_MAX)
            return "A tag may only have letters, digits, spaces and + - = . _ : / @.";
        if (key_len == 0 || key_len > S3_TAG_KEY_LEN_MAX)
            return "The key of a tag must have 1 to 128 characters.";
        if (value_len > S3_TAG_VALUE_LEN_MAX)
            return "The value of a tag may have at most 256 characters.";
        if (slice_equal_ignoring_case(slice_first(tags.at[i].name, 4), LIT("aws:")))
            return "The key of a tag must not begin with aws:.";
        if (repeats_key(tags.at, i))
            return "Two tags have the same key.";
    }
    return NULL;
}

bool tags_parse_header(Slice text, Arena *arena, ObjectPairs *out_tags) {
    ObjectPair *tags = arena_alloc(arena, (S3_OBJECT_TAGS_MAX + 1) * sizeof *tags);
    size_t count = 0;
    for (Slice pair; count <= S3_OBJECT_TAGS_MAX && slice_cut(&text, '&', &pair);) {
        if (pair.len == 0)
            continue;
        const size_t equals = slice_find(pair, '=');
        tags[count] = (ObjectPair){url_unescape(slice_first(pair, equals), true, arena),
                                   url_unescape(slice_from_at(pair, equals + 1), true, arena)};
        if (!utf8_is_valid(tags[count].name) || !utf8_is_valid(tags[count].value) ||
            repeats_key(tags, count))
            return false;
        count++;
    }
    *out_tags = (ObjectPairs){tags, count};
    return true;
}
