/* Any bytes as CORS rules, in XML and as they are stored: they survive storage, and can be matched.
 */
#include <assert.h>
#include <stddef.h>

#include "front/s3/bucket/cors_rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const Slice text = slice_from(data, size);
    Arena *arena = arena_new_small();
    CorsRules rules = cors_rules_from_json(text, arena);
    Buf json = {0}, before = {0}, after = {0};
    const XmlElement *root;
    const char *why;

    if (xml_parse(text, arena, &root) == OK &&
        cors_rules_from_xml(root, arena, &rules, &why) == S3_OK) {
        cors_rules_write_json(&json, rules);
        cors_rules_write_xml(&before, rules);
        cors_rules_write_xml(&after, cors_rules_from_json(buf_slice(&json), arena));
        assert(slice_equal(buf_slice(&before), buf_slice(&after)));
        assert(cors_rules_match(rules, rules.at->origins.at[0], rules.at->methods.at[0], LIT(""))
                   .rule == rules.at);
    }
    (void)cors_rules_match(rules, slice_first(text, 16), LIT("GET"), slice_first(text, 64));
    buf_done(&json);
    buf_done(&before);
    buf_done(&after);
    arena_free(arena);
    return 0;
}
