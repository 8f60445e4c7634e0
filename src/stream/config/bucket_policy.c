#include "stream/config/bucket_policy.h"

#include "base/ascii.h"
#include "base/utf8.h"
#include "proto/json.h"

#define BUCKET_ARN LIT("arn:aws:s3:::")
#define IAM_ARN    LIT("arn:aws:iam::")

enum { QUOTED_BYTES_MAX = 200 }; /* of the user's text in an error */

static const Slice ACTIONS[] = {
    [MAY_GET] = LIT("s3:getobject"),
    [MAY_GET_VERSION] = LIT("s3:getobjectversion"),
    [MAY_GET_TAGS] = LIT("s3:getobjecttagging"),
    [MAY_GET_VERSION_TAGS] = LIT("s3:getobjectversiontagging"),
    [MAY_PUT] = LIT("s3:putobject"),
    [MAY_PUT_TAGS] = LIT("s3:putobjecttagging"),
    [MAY_PUT_VERSION_TAGS] = LIT("s3:putobjectversiontagging"),
    [MAY_DELETE] = LIT("s3:deleteobject"),
    [MAY_DELETE_VERSION] = LIT("s3:deleteobjectversion"),
    [MAY_DELETE_TAGS] = LIT("s3:deleteobjecttagging"),
    [MAY_DELETE_VERSION_TAGS] = LIT("s3:deleteobjectversiontagging"),
    [MAY_ABORT_UPLOAD] = LIT("s3:abortmultipartupload"),
    [MAY_LIST_PARTS] = LIT("s3:listmultipartuploadparts"),
    [MAY_LIST] = LIT("s3:listbucket"),
    [MAY_LIST_VERSIONS] = LIT("s3:listbucketversions"),
    [MAY_LIST_UPLOADS] = LIT("s3:listbucketmultipartuploads"),
    [MAY_GET_LOCATION] = LIT("s3:getbucketlocation"),
};

/* Sets of rights. */
#define WITH_PREFIX (1u << MAY_LIST | 1u << MAY_LIST_VERSIONS)
#define ON_BUCKET   (WITH_PREFIX | 1u << MAY_LIST_UPLOADS | 1u << MAY_GET_LOCATION)

typedef struct Texts {
    Slice *at;
    size_t len;
} Texts;

typedef struct Statement {
    bool is_public;
    Texts users;
    unsigned rights; /* those actions that its resources and conditions apply to */
    Texts keys;      /* patterns */
    /* The conditions on s3:prefix. Each list that is not empty must have a match. */
    Texts equal_prefixes, like_prefixes;
} Statement;

struct BucketPolicy {
    size_t count;
    Statement statements[];
};

/* ---- matching ---- */

static size_t after_character(Slice text, size_t at) {
    uint32_t rune;
    const size_t len = utf8_cut_rune(slice_from_at(text, at), &rune);
    return at + (len ? len : 1);
}

/* "*" matches any text and "?" one character. After a mismatch only the last "*" takes more. */
static bool is_like(Slice pattern, Slice text) {
    size_t p = 0, t = 0, after_star = 0, star_end = 0;

    while (t < text.len) {
        if (p < pattern.len && pattern.ptr[p] == '*') {
            if (++p == pattern.len)
                return true;
            after_star = p;
            star_end = t;
        } else if (p < pattern.len && (pattern.ptr[p] == '?' || pattern.ptr[p] == text.ptr[t])) {
            t = pattern.ptr[p++] == '?' ? after_character(text, t) : t + 1;
        } else if (after_star) {
            p = after_star;
            t = star_end = after_character(text, star_end);
        } else {
            return false;
        }
    }
    while (p < pattern.len && pattern.ptr[p] == '*')
        p++;
    return p == pattern.len;
}

static bool has_match(Texts texts, bool (*matches)(Slice, Slice), Slice text) {
    for (size_t i = 0; i < texts.len; i++)
        if (matches(texts.at[i], text))
            return true;
    return false;
}

static bool is_for_sender(const Statement *statement, const PolicyRequest *request) {
    return (statement->is_public && request->may_be_public) ||
           has_match(statement->users, slice_equal, request->principal.user) ||
           has_match(statement->users, slice_equal, request->principal.key_id);
}

static bool statement_allows(const Statement *statement, const PolicyRequest *request) {
    const Texts equal = statement->equal_prefixes, like = statement->like_prefixes;
    const unsigned right = 1u << request->right;

    if (!(statement->rights & right) || !is_for_sender(statement, request))
        return false;
    if (!(right & ON_BUCKET))
        return has_match(statement->keys, is_like, request->name);
    return (equal.len == 0 || has_match(equal, slice_equal, request->name)) &&
           (like.len == 0 || has_match(like, is_like, request->name));
}

bool bucket_policy_allows(const BucketPolicy *policy, const PolicyRequest *request) {
    for (size_t i = 0; policy && i < policy->count; i++)
        if (statement_allows(&policy->statements[i], request))
            return true;
    return false;
}

bool bucket_policy_is_empty(const BucketPolicy *policy) {
    return !policy || policy->count == 0;
}

bool bucket_policy_is_public(const BucketPolicy *policy) {
    for (size_t i = 0; policy && i < policy->count; i++)
        if (policy->statements[i].is_public)
            return true;
    return false;
}

bool bucket_policy_publishes_only(const BucketPolicy *policy, Slice keys) {
    for (size_t i = 0; policy && i < policy->count; i++) {
        const Statement *one = &policy->statements[i];
        if (one->is_public && (one->rights != 1u << MAY_GET || one->keys.len != 1 ||
                               !slice_equal(one->keys.at[0], keys)))
            return false;
    }
    return true;
}

/* ---- JSON. A function that returns false has set the parser's verdict ---- */

typedef struct Parser {
    Slice account, bucket;
    Arena *arena;
    PolicyVerdict verdict;
    Buf *why;
} Parser;

static bool refuse(Parser *parser, PolicyVerdict verdict, const char *what, Slice text) {
    parser->verdict = verdict;
    buf_printf(parser->why, "%s ", what);
    json_go_quote(parser->why, slice_first(text, QUOTED_BYTES_MAX));
    buf_append(parser->why, verdict == POLICY_UNSUPPORTED
                                ? LIT(" is not implemented, so the whole policy is refused.")
                                : LIT("."));
    return false;
}

static bool malformed(Parser *parser, const char *what, Slice text) {
    return refuse(parser, POLICY_MALFORMED, what, text);
}

static bool unsupported(Parser *parser, const char *what, Slice text) {
    return refuse(parser, POLICY_UNSUPPORTED, what, text);
}

static bool read_text(Parser *parser, Slice value, Slice *out_text) {
    if (!slice_starts_with(value, LIT("\"")))
        return malformed(parser, "Expected a string, got", value);
    *out_text = json_unescape(slice_from(value.ptr + 1, value.len - 2), parser->arena);
    return true;
}

/* A single value stands for a list of one. */
static bool read_list(Parser *parser, Slice value, Texts *out_values) {
    const bool is_list = slice_starts_with(value, LIT("["));
    size_t count = !is_list;
    Slice element;

    for (size_t at = 0; is_list && json_next_element(value, &at, &element);)
        count++;
    if (count == 0)
        return malformed(parser, "Expected at least one value, got", value);
    *out_values = (Texts){arena_alloc(parser->arena, count * sizeof(Slice)), count};
    out_values->at[0] = value;
    for (size_t at = 0, i = 0; is_list && json_next_element(value, &at, &element);)
        out_values->at[i++] = element;
    return true;
}

static bool read_texts(Parser *parser, Slice value, Texts *out_texts) {
    if (!read_list(parser, value, out_texts))
        return false;
    for (Slice *text = out_texts->at; text < out_texts->at + out_texts->len; text++) {
        if (!read_text(parser, *text, text))
            return false;
        if (slice_find_slice(*text, LIT("${")) < text->len)
            return unsupported(parser, "The policy variable in", *text);
    }
    return true;
}

typedef struct Element {
    const char *name; /* NULL ends a table */
    Slice *value;     /* stays empty if it is absent. NULL: the element is not implemented */
    bool is_required;
    bool ignores_case;
} Element;

static const Element *find_element(const Element *table, Slice name) {
    for (; table->name; table++)
        if (table->ignores_case ? slice_equal_ignoring_case(name, slice_of_text(table->name))
                                : slice_equal(name, slice_of_text(table->name)))
            return table;
    return NULL;
}

/* json_read would let the last of two elements win, and so drop a restriction. of_others: the
 * verdict for a name that is not in the table. */
static bool read_object(Parser *parser, Slice object, const Element *table,
                        PolicyVerdict of_others) {
    Slice name, value;

    if (!slice_starts_with(object, LIT("{")))
        return malformed(parser, "Expected an object, got", object);
    for (size_t at = 0; json_next_member(object, &at, &name, &value);) {
        const Element *element = find_element(table, json_unescape(name, parser->arena));
        if (!element && of_others == POLICY_MALFORMED)
            return malformed(parser, "Unknown element", name);
        if (!element || !element->value)
            return unsupported(parser, "The element", name);
        if (element->value->len)
            return malformed(parser, "Repeated element", name);
        *element->value = value;
    }
    for (; table->name; table++)
        if (table->is_required && table->value->len == 0)
            return malformed(parser, "Missing required element", slice_of_text(table->name));
    return true;
}

/* ---- statements ---- */

static bool read_effect(Parser *parser, Slice value) {
    if (!read_text(parser, value, &value))
        return false;
    if (slice_equal(value, LIT("Deny")))
        return unsupported(parser, "The effect", value);
    return slice_equal(value, LIT("Allow")) || malformed(parser, "Invalid effect", value);
}

static bool cut_prefix(Slice *text, Slice prefix) {
    if (!slice_starts_with(*text, prefix))
        return false;
    *text = slice_from_at(*text, prefix.len);
    return true;
}

static bool is_aws_account(Slice text) {
    enum { DIGITS = 12 };
    uint64_t number;
    return text.len == DIGITS && slice_parse_u64(text, &number) == OK;
}

/* A name, or "arn:aws:iam::<account>:user/<name>" with the bucket's account or none. */
static bool read_user(Parser *parser, Slice text, Slice *out_name) {
    Slice name = text;

    if (cut_prefix(&name, IAM_ARN)) {
        (void)cut_prefix(&name, parser->account);
        if (!cut_prefix(&name, LIT(":user/")))
            name = text;
    }
    if (slice_starts_with(name, LIT("arn:")) || is_aws_account(text))
        return unsupported(parser, "A principal that is no user of this account, such as", text);
    if (name.len == 0 || slice_find(name, '*') < name.len)
        return malformed(parser, "Invalid principal", text);
    *out_name = name;
    return true;
}

static bool read_principal(Parser *parser, Slice value, Statement *statement) {
    const bool is_bare = slice_starts_with(value, LIT("\""));
    Slice aws = {0};
    const Element table[] = {
        {"AWS", &aws, true}, {"CanonicalUser"}, {"Federated"}, {"Service"}, {0}};
    Texts names = {0};

    if ((!is_bare && !read_object(parser, value, table, POLICY_MALFORMED)) ||
        !read_texts(parser, is_bare ? value : aws, &names))
        return false;
    statement->users.at = names.at;
    for (size_t i = 0; i < names.len; i++) {
        if (slice_equal(names.at[i], LIT("*")))
            statement->is_public = true;
        else if (is_bare)
            return malformed(parser, "Expected \"*\" or {\"AWS\": ...} as the principal, got",
                             names.at[i]);
        else if (!read_user(parser, names.at[i], &names.at[statement->users.len++]))
            return false;
    }
    return true;
}

static Slice in_lower_case(Arena *arena, Slice text) {
    char *lower = arena_alloc(arena, text.len + 1);
    for (size_t i = 0; i < text.len; i++)
        lower[i] = ascii_lower(text.ptr[i]);
    return slice_from(lower, text.len);
}

static bool read_actions(Parser *parser, Slice value, Statement *statement) {
    Texts actions = {0};

    if (!read_texts(parser, value, &actions))
        return false;
    for (size_t i = 0; i < actions.len; i++) {
        const Slice pattern = in_lower_case(parser->arena, actions.at[i]);
        unsigned rights = 0;
        if (!slice_starts_with(pattern, LIT("s3:")) && !slice_equal(pattern, LIT("*")))
            return malformed(parser, "Invalid action", actions.at[i]);
        for (unsigned right = 0; right < sizeof ACTIONS / sizeof ACTIONS[0]; right++)
            rights |= (unsigned)is_like(pattern, ACTIONS[right]) << right;
        if (rights == 0)
            return unsupported(parser, "The action", actions.at[i]);
        statement->rights |= rights;
    }
    return true;
}

/* S3 has a dot where NATS has an underscore. */
static bool names_bucket(Slice spelled, Slice bucket) {
    for (size_t i = 0; i < spelled.len && i < bucket.len; i++)
        if ((spelled.ptr[i] == '.' ? '_' : spelled.ptr[i]) != bucket.ptr[i])
            return false;
    return spelled.len == bucket.len;
}

static bool read_resources(Parser *parser, Slice value, Statement *statement) {
    Texts resources = {0};
    unsigned applicable = 0;

    if (!read_texts(parser, value, &resources))
        return false;
    statement->keys.at = arena_alloc(parser->arena, resources.len * sizeof(Slice));
    for (size_t i = 0; i < resources.len; i++) {
        Slice key = resources.at[i], bucket;
        if (!cut_prefix(&key, BUCKET_ARN) || !slice_cut(&key, '/', &bucket) ||
            !names_bucket(bucket, parser->bucket))
            return malformed(parser, "Expected the ARN of this bucket or its objects, got",
                             resources.at[i]);
        applicable |= key.ptr ? ~ON_BUCKET : ON_BUCKET;
        if (key.ptr)
            statement->keys.at[statement->keys.len++] = key;
    }
    statement->rights &= applicable;
    return statement->rights ||
           malformed(parser, "No action of the statement applies to the resource", resources.at[0]);
}

static bool read_prefixes(Parser *parser, Slice value, Statement *statement, Texts *out_prefixes) {
    Slice prefixes = {0};
    const Element table[] = {{"s3:prefix", &prefixes, true, .ignores_case = true}, {0}};

    if (!read_object(parser, value, table, POLICY_UNSUPPORTED) ||
        !read_texts(parser, prefixes, out_prefixes))
        return false;
    statement->rights &= WITH_PREFIX;
    return statement->rights ||
           malformed(parser, "No action of the statement has the condition key", LIT("s3:prefix"));
}

static bool read_condition(Parser *parser, Slice value, Statement *statement) {
    Slice equal = {0}, like = {0};
    const Element table[] = {{"StringEquals", &equal}, {"StringLike", &like}, {0}};

    return read_object(parser, value, table, POLICY_UNSUPPORTED) &&
           (!equal.len || read_prefixes(parser, equal, statement, &statement->equal_prefixes)) &&
           (!like.len || read_prefixes(parser, like, statement, &statement->like_prefixes));
}

static bool read_statement(Parser *parser, Slice value, Statement *statement) {
    Slice id = {0}, effect = {0}, principal = {0}, actions = {0}, resources = {0}, condition = {0};
    const Element table[] = {{"Sid", &id},
                             {"Effect", &effect, true},
                             {"Principal", &principal, true},
                             {"Action", &actions, true},
                             {"Resource", &resources, true},
                             {"Condition", &condition},
                             {"NotPrincipal"},
                             {"NotAction"},
                             {"NotResource"},
                             {0}};

    return read_object(parser, value, table, POLICY_MALFORMED) &&
           (!id.len || read_text(parser, id, &id)) && read_effect(parser, effect) &&
           read_principal(parser, principal, statement) &&
           read_actions(parser, actions, statement) &&
           read_resources(parser, resources, statement) &&
           (!condition.len || read_condition(parser, condition, statement));
}

/* ---- the document ---- */

static bool read_version(Parser *parser, Slice value) {
    return read_text(parser, value, &value) &&
           (slice_equal(value, LIT("2012-10-17")) || slice_equal(value, LIT("2008-10-17")) ||
            malformed(parser, "Expected the version 2012-10-17, got", value));
}

static bool is_empty_list(Slice value) {
    return slice_starts_with(value, LIT("[")) &&
           !json_next_element(value, &(size_t){0}, &(Slice){0});
}

static bool is_one_json_value(Slice text) {
    size_t end = 0;
    return utf8_is_valid(text) && json_check(text, &end, false, NULL) == OK && end == text.len;
}

PolicyVerdict bucket_policy_parse(Slice json, Slice account, Slice bucket, Arena *arena,
                                  const BucketPolicy **out_policy, Buf *out_why) {
    Parser parser = {account, bucket, arena, POLICY_MALFORMED, out_why};
    Slice version = {0}, id = {0}, list = {0};
    const Element table[] = {
        {"Version", &version}, {"Id", &id, .ignores_case = true}, {"Statement", &list, true}, {0}};
    Texts statements = {0};

    if (json.len > POLICY_BYTES_MAX || !is_one_json_value(slice_trim(json))) {
        buf_append(out_why, json.len > POLICY_BYTES_MAX ? LIT("The policy is longer than 20 KiB.")
                                                        : LIT("The policy is not valid JSON."));
        return POLICY_MALFORMED;
    }
    if (!read_object(&parser, slice_trim(json), table, POLICY_MALFORMED) ||
        (version.len && !read_version(&parser, version)) ||
        (id.len && !read_text(&parser, id, &id)) ||
        (!is_empty_list(list) && !read_list(&parser, list, &statements)))
        return parser.verdict;
    BucketPolicy *policy = arena_zalloc(arena, sizeof *policy + statements.len * sizeof(Statement));
    policy->count = statements.len;
    for (size_t i = 0; i < statements.len; i++)
        if (!read_statement(&parser, statements.at[i], &policy->statements[i]))
            return parser.verdict;
    *out_policy = policy;
    return POLICY_VALID;
}

const BucketPolicy *bucket_policy_load(Slice json, Slice account, Slice bucket, Arena *arena) {
    const BucketPolicy *policy = NULL;
    Buf why = {0};

    if (json.len)
        (void)bucket_policy_parse(arena_copy(arena, json), account, bucket, arena, &policy, &why);
    buf_done(&why);
    return policy;
}
