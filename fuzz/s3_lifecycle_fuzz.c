/* Any bytes as lifecycle rules, in XML and as they are stored: what is accepted survives storage
 * and being sent back, and can be judged. */
#include <assert.h>
#include <stddef.h>

#include "front/s3/bucket/lifecycle_xml.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool read_xml(Slice text, Arena *arena, LifecycleRules *out_rules) {
    const XmlElement *root;
    Rand rand;
    rand_init(&rand, 1);
    return xml_parse(text, arena, &root) == OK &&
           lifecycle_from_xml(root, arena, &rand, out_rules).error == S3_OK;
}

static Expiry judge(const LifecycleRules *rules, const LifecycleRule *rule, ExpiryKind kind) {
    const ExpiryCandidate candidate = {
        kind, rule->prefix, rule->tags, rule->tag_count, rule->size_min, 1, rule->newer_versions};
    return lifecycle_rules_judge(rules, &candidate);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const Slice text = slice_from(data, size);
    Arena *arena = arena_new_small();
    LifecycleRules rules = {0}, again;
    Buf json = {0}, xml = {0};

    if (read_xml(text, arena, &rules)) {
        lifecycle_rules_write(&json, &rules);
        assert(!lifecycle_rules_parse(buf_slice(&json), arena, &again).why);
        lifecycle_write_xml(&xml, &again);
        assert(read_xml(buf_slice(&xml), arena, &again));
    } else if (!lifecycle_rules_parse(text, arena, &rules).why) {
        lifecycle_rules_write(&json, &rules);
        assert(!lifecycle_rules_parse(buf_slice(&json), arena, &again).why);
        lifecycle_write_xml(&xml, &again);
    }
    for (size_t i = 0; i < rules.len; i++)
        for (ExpiryKind kind = EXPIRY_CURRENT; kind <= EXPIRY_UPLOAD; kind++)
            assert(judge(&rules, &rules.at[i], kind).due_ns ==
                   judge(&again, &rules.at[i], kind).due_ns);
    buf_done(&json);
    buf_done(&xml);
    arena_free(arena);
    return 0;
}
