#include "front/s3/read/s3_conditions.h"

#include "io/clock.h"
#include "proto/timefmt.h"

/* ---- ranges ---- */

/* One that is too large for 64 bits lies behind every object all the same. */
static bool parse_position(Slice text, uint64_t *out_position) {
    for (size_t i = 0; i < text.len; i++)
        if (text.ptr[i] < '0' || text.ptr[i] > '9')
            return false;
    if (slice_parse_u64(text, out_position) != OK)
        *out_position = UINT64_MAX;
    return text.len > 0;
}

bool s3_range_parse(Slice text, ObjectRange *out_range) {
    const Slice unit = LIT("bytes=");
    if (!slice_equal_ignoring_case(slice_first(text, unit.len), unit))
        return false;
    text = slice_trim(slice_from_at(text, unit.len));
    const size_t dash = slice_find(text, '-');
    const Slice from = slice_first(text, dash), to = slice_from_at(text, dash + 1);
    uint64_t first = 0, last = UINT64_MAX;
    if (dash == text.len || text.len == 1 || (from.len && !parse_position(from, &first)) ||
        (to.len && !parse_position(to, &last)) || last < first)
        return false;
    if (from.len == 0)
        *out_range = (ObjectRange){RANGE_SUFFIX, 0, last};
    else
        *out_range =
            (ObjectRange){RANGE_BYTES, first, last == UINT64_MAX ? last : last - first + 1};
    return true;
}

/* ---- dates ---- */

/* The next run of letters and digits; empty at the end. */
static Slice cut_word(Slice *text) {
    const Slice separators = LIT(" ,:-");
    while (text->len && slice_find(separators, text->ptr[0]) < separators.len)
        *text = slice_from_at(*text, 1);
    size_t len = 0;
    while (len < text->len && slice_find(separators, text->ptr[len]) == separators.len)
        len++;
    const Slice word = slice_first(*text, len);
    *text = slice_from_at(*text, len);
    return word;
}

/* From 1; 0: it is none. */
static unsigned month_of(Slice word) {
    static const char names[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
    for (size_t i = 0; i < 12; i++)
        if (slice_equal_ignoring_case(word, slice_from(names + 3 * i, 3)))
            return (unsigned)i + 1;
    return 0;
}

static bool is_number(Slice word, uint64_t max, uint64_t *out_number) {
    return slice_parse_u64(word, out_number) == OK && *out_number <= max;
}

/* Sun, 06 Nov 1994 08:49:37 GMT
 * Sunday, 06-Nov-94 08:49:37 GMT
 * Sun Nov  6 08:49:37 1994 */
bool s3_date_parse(Slice text, int64_t *out_unix_seconds) {
    Slice words[9];
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        words[i] = cut_word(&text);
    const bool is_month_first = month_of(words[1]) != 0;
    const unsigned month = month_of(words[is_month_first ? 1 : 2]);
    const Slice *time = &words[is_month_first ? 3 : 4], zone = words[7];
    const Slice year_text = words[is_month_first ? 6 : 3];
    uint64_t year, day, hour, minute, second;
    const bool is_utc = is_month_first
                            ? zone.len == 0
                            : slice_equal(zone, LIT("GMT")) || slice_equal(zone, LIT("UTC")) ||
                                  slice_equal(zone, LIT("+0000"));
    if (!month || !is_utc || words[8].len || !is_number(year_text, 9999, &year) ||
        !is_number(words[is_month_first ? 2 : 1], 31, &day) || day == 0 ||
        !is_number(time[0], 23, &hour) || !is_number(time[1], 59, &minute) ||
        !is_number(time[2], 60, &second))
        return false;
    if (year_text.len == 2)
        year += year < 70 ? 2000 : 1900;
    *out_unix_seconds = date_to_days((int64_t)year, month, (unsigned)day) * 86400 +
                        (int64_t)(hour * 3600 + minute * 60 + second);
    return true;
}

/* ---- conditions ---- */

/* S3 also takes a tag without its quotes. */
static bool is_same_tag(Slice tag, Slice etag, bool may_be_weak) {
    if (may_be_weak && slice_starts_with(tag, LIT("W/")))
        tag = slice_from_at(tag, 2);
    if (tag.len >= 2 && tag.ptr[0] == '"' && tag.ptr[tag.len - 1] == '"')
        tag = slice_from(tag.ptr + 1, tag.len - 2);
    return tag.len > 0 && slice_equal(tag, etag);
}

static bool lists_tag(Slice list, Slice etag, bool may_be_weak) {
    for (Slice tag; slice_cut(&list, ',', &tag);)
        if (slice_equal(slice_trim(tag), LIT("*")) ||
            is_same_tag(slice_trim(tag), etag, may_be_weak))
            return true;
    return false;
}

S3Verdict s3_conditions_judge(const S3Conditions *conditions, const ObjectInfo *info) {
    const int64_t modified = info->time_ns / NS_PER_S; /* as Last-Modified has it */
    int64_t date;
    if (conditions->if_match) {
        if (!lists_tag(*conditions->if_match, info->etag, false))
            return FAILED_IF_MATCH;
    } else if (conditions->if_unmodified_since &&
               s3_date_parse(*conditions->if_unmodified_since, &date) && modified > date) {
        return FAILED_IF_UNMODIFIED_SINCE;
    }
    if (conditions->if_none_match)
        return lists_tag(*conditions->if_none_match, info->etag, true) ? FAILED_IF_NONE_MATCH
                                                                       : CONDITIONS_HOLD;
    if (conditions->if_modified_since && s3_date_parse(*conditions->if_modified_since, &date) &&
        modified <= date)
        return FAILED_IF_MODIFIED_SINCE;
    return CONDITIONS_HOLD;
}

const char *s3_verdict_header(S3Verdict verdict) {
    static const char *const names[] = {
        [CONDITIONS_HOLD] = "",
        [FAILED_IF_MATCH] = "If-Match",
        [FAILED_IF_UNMODIFIED_SINCE] = "If-Unmodified-Since",
        [FAILED_IF_NONE_MATCH] = "If-None-Match",
        [FAILED_IF_MODIFIED_SINCE] = "If-Modified-Since",
    };
    return names[verdict];
}

bool s3_if_range_holds(Slice value, const ObjectInfo *info) {
    int64_t date;
    return s3_date_parse(value, &date) ? date == info->time_ns / NS_PER_S
                                       : is_same_tag(value, info->etag, false);
}
