/* The lifecycle rules of an S3 bucket, as its metadata has them (docs/internals/format.md). */
#pragma once

#include "proto/json.h"

enum { LIFECYCLE_RULES_MAX = 1000, LIFECYCLE_JSON_BYTES_MAX = 120 * 1024 };

#define LIFECYCLE_NEVER  INT64_MAX
#define LIFECYCLE_DAY_NS ((int64_t)86400 * 1000000000)

/* Where the XML had the conditions. Tools compare the rules that they get with those they sent. */
typedef enum RuleSyntax { SYNTAX_FILTER, SYNTAX_AND, SYNTAX_PREFIX } RuleSyntax;
/* ExpiredObjectDeleteMarker. */
typedef enum MarkerAction { MARKERS_UNSET, MARKERS_KEEP, MARKERS_REMOVE } MarkerAction;

/* A number is 0 if it is not set. */
typedef struct LifecycleRule {
    Slice id;
    bool is_disabled;

    RuleSyntax syntax;
    bool has_empty_prefix;
    Slice prefix;
    JsonPair *tags;
    size_t tag_count;
    uint64_t size_min, size_below;

    uint64_t days;
    Slice date;
    int64_t date_ns; /* set by lifecycle_rules_check */
    MarkerAction markers;
    uint64_t noncurrent_days, newer_versions;
    uint64_t abort_days;
} LifecycleRule;

typedef struct LifecycleRules {
    LifecycleRule *at;
    size_t len;
    Slice transition_minimum; /* a header that is only echoed */
} LifecycleRules;

typedef struct RuleFault {
    const char *why;     /* NULL: there is none */
    bool is_combination; /* each value is valid by itself */
} RuleFault;

RuleFault lifecycle_rules_check(LifecycleRules *rules);
/* Also checks them. They lie in arena or json. */
RuleFault lifecycle_rules_parse(Slice json, Arena *arena, LifecycleRules *out_rules);
void lifecycle_rules_write(Buf *out, const LifecycleRules *rules);

typedef enum ExpiryKind {
    EXPIRY_CURRENT,
    EXPIRY_NONCURRENT,
    EXPIRY_MARKER, /* a delete marker that is the only version of its key */
    EXPIRY_UPLOAD,
} ExpiryKind;

typedef struct ExpiryCandidate {
    ExpiryKind kind;
    Slice name;
    const JsonPair *tags;
    size_t tag_count;
    uint64_t size;
    int64_t since_ns;        /* its own time; for a noncurrent version, that of the next one */
    uint64_t newer_versions; /* noncurrent ones of its key */
} ExpiryCandidate;

typedef struct Expiry {
    Slice rule_id; /* empty: no rule applies */
    int64_t due_ns;
} Expiry;

/* By the enabled rule that acts first. O(rules). */
Expiry lifecycle_rules_judge(const LifecycleRules *rules, const ExpiryCandidate *candidate);

static inline bool expiry_is_due(Expiry expiry, int64_t now_ns) {
    return expiry.rule_id.len && expiry.due_ns <= now_ns;
}

/* It has an action for objects, versions or delete markers. */
bool lifecycle_rule_expires_objects(const LifecycleRule *rule);
