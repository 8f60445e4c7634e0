#include "stream/config/lifecycle_rules.h"

#include "base/map.h"
#include "proto/timefmt.h"

enum { ID_LEN_MAX = 255, PREFIX_LEN_MAX = 1024, TAGS_MAX = 10, NEWER_VERSIONS_MAX = 100 };

static const char *const SYNTAX_NAMES[] = {"filter", "and", "prefix", NULL};
static const char *const MARKER_NAMES[] = {"unset", "keep", "remove", NULL};
static const JsonChoices SYNTAXES = {.names = SYNTAX_NAMES, .refusal = "unknown syntax %s"};
static const JsonChoices MARKER_ACTIONS = {.names = MARKER_NAMES, .refusal = "unknown action %s"};

#define ROW(member, name, kind, ...)                                                               \
    JSON_ROW(LifecycleRule, member, name, kind, .flags = JSON_OMIT_EMPTY, __VA_ARGS__)
static const JsonField rule_rows[] = {
    ROW(id, "id", JSON_STRING),
    ROW(is_disabled, "disabled", JSON_BOOL),
    ROW(syntax, "syntax", JSON_ENUM, .choices = &SYNTAXES),
    ROW(has_empty_prefix, "empty_prefix", JSON_BOOL),
    ROW(prefix, "prefix", JSON_STRING),
    JSON_LIST_ROW(LifecycleRule, tags, tag_count, "tags", JSON_MAP, .flags = JSON_OMIT_EMPTY),
    ROW(size_min, "size_min", JSON_UINT),
    ROW(size_below, "size_below", JSON_UINT),
    ROW(days, "days", JSON_UINT),
    ROW(date, "date", JSON_STRING),
    ROW(markers, "markers", JSON_ENUM, .choices = &MARKER_ACTIONS),
    ROW(noncurrent_days, "noncurrent_days", JSON_UINT),
    ROW(newer_versions, "newer_versions", JSON_UINT),
    ROW(abort_days, "abort_days", JSON_UINT),
};
static const JsonSchema rule_schema = JSON_SCHEMA("LifecycleRule", rule_rows);
static const JsonField rules_rows[] = {
    JSON_STRUCTS_ROW(LifecycleRules, at, len, LifecycleRule, "rules", &rule_schema,
                     "[]LifecycleRule"),
    JSON_ROW(LifecycleRules, transition_minimum, "transition_minimum", JSON_STRING,
             .flags = JSON_OMIT_EMPTY),
};
static const JsonSchema rules_schema = JSON_SCHEMA("LifecycleRules", rules_rows);

bool lifecycle_rule_expires_objects(const LifecycleRule *rule) {
    return rule->days || rule->date.len || rule->markers == MARKERS_REMOVE ||
           rule->noncurrent_days || rule->newer_versions;
}

/* ---- checks ---- */

static const char *check_values(LifecycleRule *rule) {
    if (rule->id.len == 0 || rule->id.len > ID_LEN_MAX)
        return "The ID of a rule must have 1 to 255 bytes.";
    if (rule->prefix.len > PREFIX_LEN_MAX)
        return "The Prefix of a rule is longer than 1024 bytes.";
    if (rule->days > INT32_MAX || rule->noncurrent_days > INT32_MAX || rule->abort_days > INT32_MAX)
        return "A number of days is above 2147483647.";
    if (rule->newer_versions > NEWER_VERSIONS_MAX)
        return "NewerNoncurrentVersions must be from 1 to 100.";
    if (rule->tag_count > TAGS_MAX)
        return "A rule can have 10 tags at most.";
    for (size_t i = 0; i < rule->tag_count; i++)
        if (rule->tags[i].key.len == 0)
            return "A Tag needs a Key.";
    /* time_parse gives INT64_MAX for dates after 2262. */
    if (rule->date.len && (time_parse(rule->date, &rule->date_ns) != OK ||
                           (rule->date_ns != LIFECYCLE_NEVER && rule->date_ns % LIFECYCLE_DAY_NS)))
        return "A Date must be at midnight UTC.";
    return NULL;
}

static const char *check_combination(const LifecycleRule *rule) {
    const bool looks_at_objects = rule->tag_count || rule->size_min || rule->size_below;
    if (!lifecycle_rule_expires_objects(rule) && !rule->markers && !rule->abort_days)
        return "A rule needs at least one action.";
    if (rule->days && rule->date.len)
        return "An Expiration cannot have both Days and Date.";
    if (looks_at_objects && (rule->abort_days || rule->markers == MARKERS_REMOVE))
        return "A rule with AbortIncompleteMultipartUpload or ExpiredObjectDeleteMarker cannot "
               "filter by tags or sizes.";
    if (rule->syntax == SYNTAX_PREFIX && (rule->newer_versions || looks_at_objects))
        return "NewerNoncurrentVersions, tags and sizes need a Filter.";
    if (rule->size_below && rule->size_min > rule->size_below)
        return "ObjectSizeGreaterThan must be below ObjectSizeLessThan.";
    for (size_t i = 0; i < rule->tag_count; i++)
        for (size_t k = 0; k < i; k++)
            if (slice_equal(rule->tags[i].key, rule->tags[k].key))
                return "The tags of a rule must have different keys.";
    return NULL;
}

RuleFault lifecycle_rules_check(LifecycleRules *rules) {
    RuleFault fault = {0};
    Map ids = {0};
    if (rules->len == 0 || rules->len > LIFECYCLE_RULES_MAX)
        return (RuleFault){"A bucket can have 1 to 1000 lifecycle rules.", true};
    for (size_t i = 0; i < rules->len && !fault.why; i++) {
        LifecycleRule *rule = &rules->at[i];
        fault = (RuleFault){check_values(rule), false};
        if (!fault.why && map_put(&ids, rule->id, rule))
            fault.why = "Two rules have the same ID.";
        if (!fault.why)
            fault = (RuleFault){check_combination(rule), true};
    }
    map_done(&ids);
    return fault;
}

/* An unknown member may be a condition, without which the rule would delete too much. */
RuleFault lifecycle_rules_parse(Slice json, Arena *arena, LifecycleRules *out_rules) {
    LifecycleRules rules = {0};
    if (json_read(json, &rules_schema, JSON_STRICT, arena, &rules, NULL) != OK)
        return (RuleFault){"The lifecycle rules are not in the form that the S3 port stores.",
                           false};
    const RuleFault fault = lifecycle_rules_check(&rules);
    if (!fault.why)
        *out_rules = rules;
    return fault;
}

void lifecycle_rules_write(Buf *out, const LifecycleRules *rules) {
    json_write(out, &rules_schema, rules);
}

/* ---- when something expires ---- */

static bool has_tag(const ExpiryCandidate *candidate, JsonPair tag) {
    for (size_t i = 0; i < candidate->tag_count; i++)
        if (slice_equal(candidate->tags[i].key, tag.key))
            return slice_equal(candidate->tags[i].value, tag.value);
    return false;
}

static bool applies(const LifecycleRule *rule, const ExpiryCandidate *candidate) {
    if (rule->is_disabled || !slice_starts_with(candidate->name, rule->prefix) ||
        candidate->size < rule->size_min ||
        (rule->size_below && candidate->size >= rule->size_below))
        return false;
    for (size_t i = 0; i < rule->tag_count; i++)
        if (!has_tag(candidate, rule->tags[i]))
            return false;
    return true;
}

/* Rounded up to midnight UTC. */
static int64_t after_days(int64_t since_ns, uint64_t days) {
    const int64_t day = since_ns / LIFECYCLE_DAY_NS + 1 + (int64_t)days;
    return days && day <= INT64_MAX / LIFECYCLE_DAY_NS ? day * LIFECYCLE_DAY_NS : LIFECYCLE_NEVER;
}

static int64_t due_by(const LifecycleRule *rule, const ExpiryCandidate *candidate) {
    const int64_t since_ns = candidate->since_ns;
    if (candidate->kind == EXPIRY_UPLOAD)
        return after_days(since_ns, rule->abort_days);
    if (candidate->kind == EXPIRY_MARKER && rule->markers == MARKERS_REMOVE)
        return since_ns;
    if (candidate->kind != EXPIRY_NONCURRENT)
        return rule->date.len ? rule->date_ns : after_days(since_ns, rule->days);
    if (candidate->newer_versions < rule->newer_versions)
        return LIFECYCLE_NEVER;
    return rule->newer_versions && !rule->noncurrent_days
               ? since_ns
               : after_days(since_ns, rule->noncurrent_days);
}

Expiry lifecycle_rules_judge(const LifecycleRules *rules, const ExpiryCandidate *candidate) {
    Expiry first = {.due_ns = LIFECYCLE_NEVER};
    for (size_t i = 0; i < rules->len; i++) {
        const LifecycleRule *rule = &rules->at[i];
        const int64_t due_ns = applies(rule, candidate) ? due_by(rule, candidate) : LIFECYCLE_NEVER;
        if (due_ns < first.due_ns)
            first = (Expiry){rule->id, due_ns};
    }
    return first;
}
