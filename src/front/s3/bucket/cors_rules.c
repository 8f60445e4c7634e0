#include "front/s3/bucket/cors_rules.h"

#include "proto/json.h"

#define TEXTS_ROW(at, len, name)                                                                   \
    JSON_LIST_ROW(CorsRule, at, len, name, JSON_STRINGS, .flags = JSON_OMIT_EMPTY)

static const JsonField rule_rows[] = {
    JSON_ROW(CorsRule, id, "id", JSON_STRING, .flags = JSON_OMIT_EMPTY),
    TEXTS_ROW(origins.at, origins.len, "origins"),
    TEXTS_ROW(methods.at, methods.len, "methods"),
    TEXTS_ROW(headers.at, headers.len, "headers"),
    TEXTS_ROW(exposed.at, exposed.len, "expose_headers"),
    JSON_ROW(CorsRule, max_age_s, "max_age_seconds", JSON_STRING, .flags = JSON_OMIT_EMPTY),
};
static const JsonSchema rule_schema = JSON_SCHEMA("CorsRule", rule_rows);
static const JsonField rules_rows[] = {
    JSON_STRUCTS_ROW(CorsRules, at, len, CorsRule, "rules", &rule_schema, "[]CorsRule"),
};
static const JsonSchema rules_schema = JSON_SCHEMA("CorsRules", rules_rows);

CorsRules cors_rules_from_json(Slice json, Arena *arena) {
    CorsRules rules = {0};
    if (json.len == 0 || json_read(json, &rules_schema, JSON_LOOSE, arena, &rules, NULL) != OK)
        return (CorsRules){0};
    return rules;
}

void cors_rules_write_json(Buf *out, CorsRules rules) {
    json_write(out, &rules_schema, &rules);
}

bool cors_is_method(Slice method) {
    return slice_equal(method, LIT("GET")) || slice_equal(method, LIT("HEAD")) ||
           slice_equal(method, LIT("PUT")) || slice_equal(method, LIT("POST")) ||
           slice_equal(method, LIT("DELETE"));
}

static size_t count_children(const XmlElement *parent, const char *name) {
    size_t count = 0;
    for (const XmlElement *child = parent->first; child; child = child->next)
        count += !name || slice_equal(child->name, slice_of_text(name));
    return count;
}

static CorsTexts read_texts(const XmlElement *parent, const char *name, Arena *arena) {
    CorsTexts texts = {arena_alloc(arena, (count_children(parent, name) + 1) * sizeof(Slice)), 0};
    for (const XmlElement *child = parent->first; child; child = child->next)
        if (slice_equal(child->name, slice_of_text(name)))
            texts.at[texts.len++] = slice_trim(child->text);
    return texts;
}

/* False: it has an unknown or repeated element, or lacks one. */
static bool read_rule(const XmlElement *element, Arena *arena, CorsRule *out_rule) {
    const XmlElement *id = xml_child(element, "ID"), *age = xml_child(element, "MaxAgeSeconds");
    const CorsRule rule = {
        .id = id ? id->text : (Slice){0},
        .max_age_s = age ? slice_trim(age->text) : (Slice){0},
        .origins = read_texts(element, "AllowedOrigin", arena),
        .methods = read_texts(element, "AllowedMethod", arena),
        .headers = read_texts(element, "AllowedHeader", arena),
        .exposed = read_texts(element, "ExposeHeader", arena),
    };
    const size_t known = rule.origins.len + rule.methods.len + rule.headers.len + rule.exposed.len +
                         (id != NULL) + (age != NULL);
    uint64_t seconds;

    *out_rule = rule;
    return known == count_children(element, NULL) && rule.origins.len && rule.methods.len &&
           (!age || (slice_parse_u64(rule.max_age_s, &seconds) == OK && seconds <= INT32_MAX));
}

static bool has_more_wildcards(CorsTexts texts, size_t max) {
    for (size_t i = 0; i < texts.len; i++) {
        size_t count = 0;
        for (size_t at = 0; at < texts.at[i].len; at++)
            count += texts.at[i].ptr[at] == '*';
        if (count > max)
            return true;
    }
    return false;
}

/* NULL: it has none. */
static const char *fault_of(const CorsRule *rule) {
    for (size_t i = 0; i < rule->methods.len; i++)
        if (!cors_is_method(rule->methods.at[i]))
            return "An AllowedMethod must be GET, HEAD, PUT, POST or DELETE.";
    if (has_more_wildcards(rule->origins, 1) || has_more_wildcards(rule->headers, 1))
        return "An AllowedOrigin or AllowedHeader can have one wildcard at most.";
    if (has_more_wildcards(rule->exposed, 0))
        return "An ExposeHeader can have no wildcard.";
    return rule->id.len > CORS_ID_LEN_MAX ? "The ID of a rule is longer than 255 bytes." : NULL;
}

S3Error cors_rules_from_xml(const XmlElement *root, Arena *arena, CorsRules *out_rules,
                            const char **out_why) {
    const size_t count = root ? count_children(root, "CORSRule") : 0;

    if (count == 0 || !slice_equal(root->name, LIT("CORSConfiguration")) ||
        count != count_children(root, NULL)) {
        *out_why = "The body must be a CORSConfiguration with at least one CORSRule.";
        return S3_MalformedXML;
    }
    if (count > CORS_RULES_MAX) {
        *out_why = "A bucket can have 100 CORS rules at most.";
        return S3_InvalidRequest;
    }
    CorsRules rules = {arena_alloc(arena, count * sizeof(CorsRule)), 0};
    for (const XmlElement *child = root->first; child; child = child->next) {
        CorsRule *rule = &rules.at[rules.len++];
        if (!read_rule(child, arena, rule)) {
            *out_why = "A CORSRule needs AllowedOrigin and AllowedMethod. It may have "
                       "AllowedHeader, ExposeHeader, an ID and a number as MaxAgeSeconds.";
            return S3_MalformedXML;
        }
        *out_why = fault_of(rule);
        if (*out_why)
            return S3_InvalidRequest;
    }
    *out_rules = rules;
    return S3_OK;
}

static void write_texts(Buf *out, const char *name, CorsTexts texts) {
    for (size_t i = 0; i < texts.len; i++)
        xml_add_text(out, name, texts.at[i]);
}

void cors_rules_write_xml(Buf *out, CorsRules rules) {
    buf_append_lit(out, "<CORSConfiguration" S3_XMLNS ">");
    for (size_t i = 0; i < rules.len; i++) {
        const CorsRule *rule = &rules.at[i];
        buf_append_lit(out, "<CORSRule>");
        if (rule->id.len)
            xml_add_text(out, "ID", rule->id);
        write_texts(out, "AllowedOrigin", rule->origins);
        write_texts(out, "AllowedMethod", rule->methods);
        if (rule->max_age_s.len)
            xml_add_text(out, "MaxAgeSeconds", rule->max_age_s);
        write_texts(out, "ExposeHeader", rule->exposed);
        write_texts(out, "AllowedHeader", rule->headers);
        buf_append_lit(out, "</CORSRule>");
    }
    buf_append_lit(out, "</CORSConfiguration>");
}

/* Schemes, hosts and the names of headers are all without case. */
static bool pattern_covers(Slice pattern, Slice text) {
    const size_t star = slice_find(pattern, '*');
    const Slice after = slice_from_at(pattern, star + 1);

    if (star == pattern.len)
        return slice_equal_ignoring_case(pattern, text);
    return text.len >= star + after.len &&
           slice_equal_ignoring_case(slice_first(pattern, star), slice_first(text, star)) &&
           slice_equal_ignoring_case(after, slice_from_at(text, text.len - after.len));
}

static const Slice *find_covering(CorsTexts patterns, Slice text) {
    for (size_t i = 0; i < patterns.len; i++)
        if (pattern_covers(patterns.at[i], text))
            return &patterns.at[i];
    return NULL;
}

static bool allows_headers(const CorsRule *rule, Slice headers) {
    size_t count = 0;
    for (Slice name; slice_cut(&headers, ',', &name);)
        if (++count > CORS_ASKED_HEADERS_MAX ||
            (slice_trim(name).len && !find_covering(rule->headers, slice_trim(name))))
            return false;
    return true;
}

CorsMatch cors_rules_match(CorsRules rules, Slice origin, Slice method, Slice headers) {
    if (!cors_is_method(method))
        return (CorsMatch){0};
    for (size_t i = 0; i < rules.len; i++) {
        const CorsRule *rule = &rules.at[i];
        const Slice *pattern = find_covering(rule->origins, origin);
        if (pattern && find_covering(rule->methods, method) && allows_headers(rule, headers))
            return (CorsMatch){rule, slice_equal(*pattern, LIT("*"))};
    }
    return (CorsMatch){0};
}

bool cors_names_header(Slice headers, Slice name) {
    for (Slice other; slice_cut(&headers, ',', &other);)
        if (slice_equal_ignoring_case(slice_trim(other), name))
            return true;
    return false;
}
