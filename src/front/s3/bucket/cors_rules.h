/* A bucket's CORS rules: their XML, the JSON in which they are stored, and what they allow. */
#pragma once

#include "front/s3/s3_error.h"
#include "front/s3/s3_xml.h"

enum {
    /* Over these, rules are refused. */
    CORS_RULES_MAX = 100,
    CORS_ID_LEN_MAX = 255,
    CORS_JSON_BYTES_MAX = 64 * 1024,
    /* No rule allows a request that names more. */
    CORS_ASKED_HEADERS_MAX = 256,
};

typedef struct CorsTexts {
    Slice *at;
    size_t len;
} CorsTexts;

typedef struct CorsRule {
    Slice id, max_age_s; /* empty: not given */
    CorsTexts origins, methods, headers, exposed;
} CorsRule;

typedef struct CorsRules {
    CorsRule *at;
    size_t len;
} CorsRules;

/* Results lie in arena, and in the tree. root may be NULL. With an error, out_why is static. */
S3Error cors_rules_from_xml(const XmlElement *root, Arena *arena, CorsRules *out_rules,
                            const char **out_why);
void cors_rules_write_xml(Buf *out, CorsRules rules);
/* What is not understood gives no rules, which allows nothing. */
CorsRules cors_rules_from_json(Slice json, Arena *arena);
void cors_rules_write_json(Buf *out, CorsRules rules);

/* One that a rule can allow. */
bool cors_is_method(Slice method);

typedef struct CorsMatch {
    const CorsRule *rule; /* the first that allows the request; NULL: none does */
    bool is_for_any_origin;
} CorsMatch;

/* headers: names with commas between them, as in Access-Control-Request-Headers. */
CorsMatch cors_rules_match(CorsRules rules, Slice origin, Slice method, Slice headers);
/* Whether such a list has that name. */
bool cors_names_header(Slice headers, Slice name);
