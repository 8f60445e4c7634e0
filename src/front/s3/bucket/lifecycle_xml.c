/* No element is skipped: it may be a condition, without which the rule would delete too much. */
#include "front/s3/bucket/lifecycle_xml.h"

#include "base/nuid.h"
#include "front/s3/s3_route.h"
#include "proto/timefmt.h"

#define CONDITIONS "Prefix Tag ObjectSizeGreaterThan ObjectSizeLessThan"

typedef struct Parser {
    Arena *arena;
    S3Fault fault; /* the first */
} Parser;

static void fail(Parser *parser, S3Error error, const char *message, Slice about) {
    if (parser->fault.error == S3_OK)
        parser->fault = (S3Fault){error, message, about};
}

/* Checks that its children have those names, and that only Rule and Tag are repeated. Returns their
 * number. parent may be NULL. */
static size_t check_children(Parser *parser, const XmlElement *parent, const char *names) {
    size_t count = 0;
    if (!parent)
        return 0;
    if (slice_trim(parent->text).len)
        fail(parser, S3_MalformedXML, "This element cannot have text", parent->name);
    for (const XmlElement *child = parent->first; child; child = child->next, count++) {
        if (!s3_list_has(names, child->name))
            fail(parser, S3_MalformedXML, "This element is unknown here", child->name);
        if (parser->fault.error || s3_list_has("Rule Tag", child->name))
            continue;
        for (const XmlElement *other = child->next; other; other = other->next)
            if (slice_equal(other->name, child->name))
                fail(parser, S3_MalformedXML, "This element is repeated", child->name);
    }
    return count;
}

static Slice read_text(Parser *parser, const XmlElement *parent, const char *name) {
    const XmlElement *element = xml_child(parent, name);
    if (element && element->first)
        fail(parser, S3_MalformedXML, "This element can have only text", element->name);
    return element ? element->text : (Slice){0};
}

/* 0: it is absent. */
static uint64_t read_number(Parser *parser, const XmlElement *parent, const char *name,
                            int64_t min) {
    int64_t number = 0;
    if (!xml_child(parent, name))
        return 0;
    if (slice_parse_i64(slice_trim(read_text(parser, parent, name)), &number) != OK)
        fail(parser, S3_MalformedXML, "This must be an integer", slice_of_text(name));
    else if (number < min)
        fail(parser, S3_InvalidArgument, min ? "This must be positive" : "This cannot be negative",
             slice_of_text(name));
    return (uint64_t)number;
}

static void read_conditions(Parser *parser, const XmlElement *parent, size_t count,
                            LifecycleRule *rule) {
    rule->prefix = read_text(parser, parent, "Prefix");
    rule->has_empty_prefix = xml_child(parent, "Prefix") && rule->prefix.len == 0;
    if (xml_child(parent, "ObjectSizeGreaterThan"))
        rule->size_min = read_number(parser, parent, "ObjectSizeGreaterThan", 0) + 1;
    rule->size_below = read_number(parser, parent, "ObjectSizeLessThan", 1);
    rule->tags = arena_alloc(parser->arena, (count + 1) * sizeof *rule->tags);
    for (const XmlElement *tag = parent->first; tag; tag = tag->next) {
        if (!slice_equal(tag->name, LIT("Tag")))
            continue;
        (void)check_children(parser, tag, "Key Value");
        rule->tags[rule->tag_count++] =
            (JsonPair){read_text(parser, tag, "Key"), read_text(parser, tag, "Value")};
    }
}

static void read_filter(Parser *parser, const XmlElement *element, LifecycleRule *rule) {
    const XmlElement *filter = xml_child(element, "Filter"), *all = xml_child(filter, "And");
    if (!filter && !xml_child(element, "Prefix"))
        return; /* minio-go leaves out an empty Filter */
    if (filter && xml_child(element, "Prefix")) {
        fail(parser, S3_MalformedXML, "A rule cannot have both a Filter and a Prefix.", (Slice){0});
    } else if (!filter) {
        rule->syntax = SYNTAX_PREFIX;
        rule->prefix = read_text(parser, element, "Prefix");
    } else if (check_children(parser, filter, "And " CONDITIONS) > 1) {
        fail(parser, S3_MalformedXML, "A Filter with several conditions needs an And.", (Slice){0});
    } else if (all) {
        rule->syntax = SYNTAX_AND;
        read_conditions(parser, all, check_children(parser, all, CONDITIONS), rule);
    } else {
        read_conditions(parser, filter, 1, rule);
    }
}

static const XmlElement *find_action(Parser *parser, const XmlElement *rule, const char *name,
                                     const char *children) {
    const XmlElement *action = xml_child(rule, name);
    if (action && check_children(parser, action, children) == 0)
        fail(parser, S3_MalformedXML, "This action is empty", action->name);
    return action;
}

static void read_expiration(Parser *parser, const XmlElement *element, LifecycleRule *rule) {
    const XmlElement *action =
        find_action(parser, element, "Expiration", "Days Date ExpiredObjectDeleteMarker");
    const Slice markers = slice_trim(read_text(parser, action, "ExpiredObjectDeleteMarker"));
    rule->days = read_number(parser, action, "Days", 1);
    rule->date = slice_trim(read_text(parser, action, "Date"));
    if (xml_child(action, "Date") && time_parse(rule->date, &rule->date_ns) != OK)
        fail(parser, S3_MalformedXML, "A Date must be like 2030-01-01T00:00:00Z.", (Slice){0});
    if (slice_equal_ignoring_case(markers, LIT("true")))
        rule->markers = MARKERS_REMOVE;
    else if (slice_equal_ignoring_case(markers, LIT("false")))
        rule->markers = MARKERS_KEEP;
    else if (xml_child(action, "ExpiredObjectDeleteMarker"))
        fail(parser, S3_MalformedXML, "ExpiredObjectDeleteMarker is true or false.", (Slice){0});
    if ((rule->days > 0) + (rule->date.len > 0) + (rule->markers == MARKERS_REMOVE) > 1)
        fail(parser, S3_MalformedXML,
             "An Expiration has only one of Days, Date and ExpiredObjectDeleteMarker.", (Slice){0});
}

static void read_rule(Parser *parser, const XmlElement *element, LifecycleRule *rule) {
    if (xml_child(element, "Transition") || xml_child(element, "NoncurrentVersionTransition"))
        fail(parser, S3_NotImplemented, "A lifecycle rule with a Transition", (Slice){0});
    (void)check_children(parser, element,
                         "ID Status Filter Prefix Expiration NoncurrentVersionExpiration "
                         "AbortIncompleteMultipartUpload");
    const Slice status = slice_trim(read_text(parser, element, "Status"));
    rule->id = read_text(parser, element, "ID");
    rule->is_disabled = slice_equal(status, LIT("Disabled"));
    if (!rule->is_disabled && !slice_equal(status, LIT("Enabled")))
        fail(parser, S3_MalformedXML, "The Status of a rule is Enabled or Disabled.", (Slice){0});
    read_filter(parser, element, rule);
    read_expiration(parser, element, rule);

    const XmlElement *action = find_action(parser, element, "NoncurrentVersionExpiration",
                                           "NoncurrentDays NewerNoncurrentVersions");
    rule->noncurrent_days = read_number(parser, action, "NoncurrentDays", 1);
    rule->newer_versions = read_number(parser, action, "NewerNoncurrentVersions", 1);
    action = find_action(parser, element, "AbortIncompleteMultipartUpload", "DaysAfterInitiation");
    rule->abort_days = read_number(parser, action, "DaysAfterInitiation", 1);
}

S3Fault lifecycle_from_xml(const XmlElement *root, Arena *arena, Rand *rand,
                           LifecycleRules *out_rules) {
    Parser parser = {.arena = arena};
    const size_t count = check_children(&parser, root, "Rule");
    /* Some SDKs name the root after the shape in AWS's model. */
    if (count == 0 || count > LIFECYCLE_RULES_MAX ||
        !s3_list_has("LifecycleConfiguration BucketLifecycleConfiguration", root->name))
        return s3_fault(S3_MalformedXML,
                        "The body must be a LifecycleConfiguration with 1 to 1000 Rules.");
    LifecycleRules rules = {.at = arena_zalloc(arena, count * sizeof(LifecycleRule))};
    for (const XmlElement *element = root->first; element; element = element->next) {
        LifecycleRule *rule = &rules.at[rules.len++];
        read_rule(&parser, element, rule);
        if (parser.fault.error)
            return parser.fault;
        if (rule->id.len == 0) {
            char *id = arena_alloc(arena, NUID_LEN);
            nuid_write(rand, id, NUID_LEN);
            rule->id = slice_from(id, NUID_LEN);
        }
    }
    const RuleFault fault = lifecycle_rules_check(&rules);
    if (fault.why)
        return s3_fault(fault.is_combination ? S3_InvalidRequest : S3_InvalidArgument, fault.why);
    *out_rules = rules;
    return S3_NO_FAULT;
}

/* ---- writing ---- */

static void add_if_set(Buf *out, const char *name, uint64_t number) {
    if (number)
        xml_add_u64(out, name, number);
}

static void write_filter(Buf *out, const LifecycleRule *rule) {
    buf_append(out, rule->syntax == SYNTAX_AND ? LIT("<Filter><And>") : LIT("<Filter>"));
    if (rule->prefix.len || rule->has_empty_prefix)
        xml_add_text(out, "Prefix", rule->prefix);
    for (size_t i = 0; i < rule->tag_count; i++) {
        buf_append_lit(out, "<Tag>");
        xml_add_text(out, "Key", rule->tags[i].key);
        xml_add_text(out, "Value", rule->tags[i].value);
        buf_append_lit(out, "</Tag>");
    }
    if (rule->size_min)
        xml_add_u64(out, "ObjectSizeGreaterThan", rule->size_min - 1);
    add_if_set(out, "ObjectSizeLessThan", rule->size_below);
    buf_append(out, rule->syntax == SYNTAX_AND ? LIT("</And></Filter>") : LIT("</Filter>"));
}

static void write_actions(Buf *out, const LifecycleRule *rule) {
    if (rule->days || rule->date.len || rule->markers) {
        buf_append_lit(out, "<Expiration>");
        add_if_set(out, "Days", rule->days);
        if (rule->date.len)
            xml_add_text(out, "Date", rule->date);
        if (rule->markers)
            xml_add_bool(out, "ExpiredObjectDeleteMarker", rule->markers == MARKERS_REMOVE);
        buf_append_lit(out, "</Expiration>");
    }
    if (rule->noncurrent_days || rule->newer_versions) {
        buf_append_lit(out, "<NoncurrentVersionExpiration>");
        add_if_set(out, "NoncurrentDays", rule->noncurrent_days);
        add_if_set(out, "NewerNoncurrentVersions", rule->newer_versions);
        buf_append_lit(out, "</NoncurrentVersionExpiration>");
    }
    if (rule->abort_days) {
        buf_append_lit(out, "<AbortIncompleteMultipartUpload>");
        xml_add_u64(out, "DaysAfterInitiation", rule->abort_days);
        buf_append_lit(out, "</AbortIncompleteMultipartUpload>");
    }
}

void lifecycle_write_xml(Buf *out, const LifecycleRules *rules) {
    buf_append_lit(out, "<LifecycleConfiguration" S3_XMLNS ">");
    for (size_t i = 0; i < rules->len; i++) {
        const LifecycleRule *rule = &rules->at[i];
        buf_append_lit(out, "<Rule>");
        xml_add_text(out, "ID", rule->id);
        if (rule->syntax == SYNTAX_PREFIX)
            xml_add_text(out, "Prefix", rule->prefix);
        else
            write_filter(out, rule);
        xml_add_text(out, "Status", rule->is_disabled ? LIT("Disabled") : LIT("Enabled"));
        write_actions(out, rule);
        buf_append_lit(out, "</Rule>");
    }
    buf_append_lit(out, "</LifecycleConfiguration>");
}
