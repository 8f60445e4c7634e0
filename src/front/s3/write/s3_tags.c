#include "front/s3/write/s3_tags.h"

#include "base/sort.h"

static bool read_tag(const XmlElement *tag, ObjectPair *out) {
    const XmlElement *key = xml_child(tag, "Key"), *value = xml_child(tag, "Value");
    if (!slice_equal(tag->name, LIT("Tag")) || !key || !value || key->first || value->first ||
        tag->first->next->next)
        return false;
    *out = (ObjectPair){key->text, value->text};
    return true;
}

bool s3_read_tag_set(S3Request *request, const XmlElement *root, size_t tags_max,
                     ObjectPairs *out) {
    const XmlElement *set = xml_child(root, "TagSet");
    if (!set || !slice_equal(root->name, LIT("Tagging")) || root->first->next) {
        s3_fail(request, S3_MalformedXML, "The body must be a Tagging with one TagSet.");
        return false;
    }
    ObjectPair *tags = arena_alloc(request->arena, (tags_max + 1) * sizeof *tags);
    size_t count = 0;
    for (const XmlElement *tag = set->first; tag && count <= tags_max; tag = tag->next)
        if (!read_tag(tag, &tags[count++])) {
            s3_fail(request, S3_MalformedXML, "Each Tag must have one Key and one Value.");
            return false;
        }
    const char *fault = tags_check((ObjectPairs){tags, count}, tags_max);
    if (fault) {
        s3_fail(request, S3_InvalidTag, "%s", fault);
        return false;
    }
    *out = (ObjectPairs){tags, count};
    return true;
}

static int by_name(const void *a, const void *b) {
    return slice_compare(((const ObjectPair *)a)->name, ((const ObjectPair *)b)->name);
}

void s3_respond_tag_set(S3Request *request, ObjectPairs tags) {
    ObjectPair *sorted = arena_alloc(request->arena, (tags.len + 1) * sizeof *sorted);
    Buf xml = {0};

    for (size_t i = 0; i < tags.len; i++)
        sorted[i] = tags.at[i];
    sort_array(sorted, tags.len, by_name);
    buf_append_lit(&xml, "<Tagging" S3_XMLNS "><TagSet>");
    for (size_t i = 0; i < tags.len; i++) {
        buf_append_lit(&xml, "<Tag>");
        xml_add_text(&xml, "Key", sorted[i].name);
        xml_add_text(&xml, "Value", sorted[i].value);
        buf_append_lit(&xml, "</Tag>");
    }
    buf_append_lit(&xml, "</TagSet></Tagging>");
    s3_respond_xml(request, buf_slice(&xml));
    buf_done(&xml);
}
