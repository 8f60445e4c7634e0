#include "front/s3/auth/form_policy.h"

#include "base/ascii.h"
#include "proto/base64.h"
#include "proto/json.h"
#include "proto/timefmt.h"

/* Clients look for these words. */
#define REFUSED "Invalid according to Policy: "

typedef struct Check {
    ObjectPairs fields;
    Slice bucket;
    Arena *arena;
    bool *is_covered; /* by a condition; for each field, and last for the bucket */
    Slice unmet;      /* the first such condition */
    FormSizes *sizes;
} Check;

static S3Fault invalid(const char *message, Slice about) {
    return (S3Fault){S3_InvalidPolicyDocument, message, about};
}

/* S3 also takes a comma before a closing bracket, and the escapes \$ and \v. */
static void write_strict_json(Buf *out, Slice text) {
    bool is_in_string = false;
    for (size_t i = 0; i < text.len; i++) {
        const Slice rest = slice_from_at(text, i);
        if (is_in_string && rest.ptr[0] == '\\' && rest.len > 1) {
            buf_append(out, rest.ptr[1] == '$'   ? LIT("$")
                            : rest.ptr[1] == 'v' ? LIT("\\u000b")
                                                 : slice_first(rest, 2));
            i++;
            continue;
        }
        is_in_string ^= rest.ptr[0] == '"';
        if (!is_in_string && rest.ptr[0] == ',') {
            const Slice next = slice_trim(slice_from_at(rest, 1));
            if (slice_starts_with(next, LIT("]")) || slice_starts_with(next, LIT("}")))
                continue;
        }
        buf_append_char(out, rest.ptr[0]);
    }
}

/* Empty: it is no JSON object. Some encoders break base64 into lines. */
static Slice decode(Slice policy, Arena *arena) {
    Buf digits = {0}, text = {0}, strict = {0};
    for (size_t i = 0; i < policy.len; i++)
        if (!ascii_is_blank(policy.ptr[i]))
            buf_append_char(&digits, policy.ptr[i]);
    if (base64_read(&text, buf_slice(&digits)) == OK)
        write_strict_json(&strict, slice_trim(buf_slice(&text)));
    const Slice json = arena_copy(arena, buf_slice(&strict));
    buf_done(&digits);
    buf_done(&text);
    buf_done(&strict);
    size_t end = 0;
    const bool is_valid = slice_starts_with(json, LIT("{")) &&
                          json_check(json, &end, false, NULL) == OK && end == json.len;
    return is_valid ? json : (Slice){0};
}

/* A string, or a number or a word as it is written. False: it is a list or an object. */
static bool read_text(Slice value, Arena *arena, Slice *out_text) {
    *out_text = value.ptr[0] == '"' ? json_unescape(slice_from(value.ptr + 1, value.len - 2), arena)
                                    : value;
    return !json_looks_structured(value);
}

/* The bucket is that of the URL, whatever a field says. NULL: the form has no such field. */
static const Slice *cover(Check *check, Slice name) {
    if (slice_equal_ignoring_case(name, LIT("bucket"))) {
        check->is_covered[check->fields.len] = true;
        return &check->bucket;
    }
    for (size_t i = 0; i < check->fields.len; i++) {
        if (slice_equal_ignoring_case(name, check->fields.at[i].name)) {
            check->is_covered[i] = true;
            return &check->fields.at[i].value;
        }
    }
    return NULL;
}

/* A browser believes the last of several types. */
static bool starts_with(Slice name, Slice value, Slice prefix) {
    if (!slice_equal_ignoring_case(name, LIT("content-type")))
        return slice_starts_with(value, prefix);
    for (Slice type; slice_cut(&value, ',', &type);)
        if (!slice_starts_with(slice_trim(type), prefix))
            return false;
    return true;
}

static void match(Check *check, Slice condition, Slice name, Slice wanted, bool is_prefix) {
    const Slice *value = cover(check, name);
    const bool is_met =
        value && (is_prefix ? starts_with(name, *value, wanted) : slice_equal(*value, wanted));
    if (!is_met && check->unmet.len == 0)
        check->unmet = condition;
}

/* {"name": "value"} */
static bool check_simple(Check *check, Slice condition) {
    Slice name, value, wanted;
    size_t count = 0;
    for (size_t at = 0; json_next_member(condition, &at, &name, &value); count++) {
        if (!read_text(value, check->arena, &wanted))
            return false;
        match(check, condition, json_unescape(name, check->arena), wanted, false);
    }
    return count == 1;
}

static bool narrow_sizes(FormSizes *sizes, Slice min_text, Slice max_text) {
    uint64_t min, max;
    if (slice_parse_u64(min_text, &min) != OK || slice_parse_u64(max_text, &max) != OK)
        return false;
    sizes->min = min > sizes->min ? min : sizes->min;
    sizes->max = max < sizes->max ? max : sizes->max;
    return true;
}

/* ["eq" or "starts-with", "$name", "value"], or ["content-length-range", min, max] */
static bool check_list(Check *check, Slice condition) {
    enum { WORDS = 3 };
    Slice words[WORDS], value;
    size_t count = 0;
    for (size_t at = 0; json_next_element(condition, &at, &value); count++)
        if (count == WORDS || !read_text(value, check->arena, &words[count]))
            return false;
    if (count < WORDS)
        return false;
    if (slice_equal_ignoring_case(words[0], LIT("content-length-range")))
        return narrow_sizes(check->sizes, words[1], words[2]);
    const bool is_prefix = slice_equal_ignoring_case(words[0], LIT("starts-with"));
    if (!is_prefix && !slice_equal_ignoring_case(words[0], LIT("eq")))
        return false;
    if (!slice_starts_with(words[1], LIT("$")))
        return false;
    match(check, condition, slice_from_at(words[1], 1), words[2], is_prefix);
    return true;
}

static S3Fault check_conditions(Check *check, Slice conditions) {
    Slice one;
    if (!slice_starts_with(conditions, LIT("[")))
        return invalid("The policy needs a list of conditions.", (Slice){0});
    for (size_t at = 0; json_next_element(conditions, &at, &one);) {
        const bool is_valid = one.ptr[0] == '{' ? check_simple(check, one)
                                                : one.ptr[0] == '[' && check_list(check, one);
        if (!is_valid)
            return invalid("A condition of the policy is invalid", one);
    }
    return S3_NO_FAULT;
}

static bool needs_condition(Slice name) {
    static const char *const exempt[] = {"awsaccesskeyid", "bucket", "policy", "signature",
                                         "x-amz-signature"};
    for (size_t i = 0; i < sizeof exempt / sizeof exempt[0]; i++)
        if (slice_equal(name, slice_of_text(exempt[i])))
            return false;
    return !slice_starts_with(name, LIT("x-ignore-"));
}

static S3Fault check_coverage(const Check *check) {
    for (size_t i = 0; i <= check->fields.len; i++) {
        const bool is_bucket = i == check->fields.len;
        const Slice name = is_bucket ? LIT("bucket") : check->fields.at[i].name;
        if (!check->is_covered[i] && (is_bucket || needs_condition(name)))
            return (S3Fault){S3_AccessDenied, REFUSED "Extra input fields", name};
    }
    return S3_NO_FAULT;
}

S3Fault form_policy_check(Slice policy, ObjectPairs fields, Slice bucket, int64_t now_ns,
                          Arena *arena, FormSizes *sizes) {
    const Slice json = decode(policy, arena);
    Slice name, value, expiration = {0}, conditions = {0};
    int64_t expiration_ns;
    if (json.len == 0)
        return invalid("The policy must be a JSON object in base64.", (Slice){0});
    for (size_t at = 0; json_next_member(json, &at, &name, &value);) {
        Slice *to = slice_equal(name, LIT("expiration"))   ? &expiration
                    : slice_equal(name, LIT("conditions")) ? &conditions
                                                           : NULL;
        if (!to || to->len)
            return invalid("A member of the policy is unknown or repeated", name);
        *to = value;
    }
    if (expiration.len == 0 || !read_text(expiration, arena, &value) ||
        time_parse(value, &expiration_ns) != OK)
        return invalid("The policy needs an expiration like 2030-12-31T12:00:00Z.", (Slice){0});
    Check check = {.fields = fields,
                   .bucket = bucket,
                   .arena = arena,
                   .is_covered = arena_zalloc(arena, (fields.len + 1) * sizeof(bool)),
                   .sizes = sizes};
    const S3Fault fault = check_conditions(&check, conditions);
    if (fault.error)
        return fault;
    if (now_ns >= expiration_ns)
        return s3_fault(S3_AccessDenied, REFUSED "Policy expired.");
    if (check.unmet.len)
        return (S3Fault){S3_AccessDenied, REFUSED "Policy Condition failed", check.unmet};
    return check_coverage(&check);
}
