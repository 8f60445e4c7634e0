#include "backup/s3_listing.h"

#include "front/s3/s3_xml.h"

static Slice text_of(const XmlElement *parent, const char *name) {
    const XmlElement *child = xml_child(parent, name);
    return child ? child->text : (Slice){0};
}

static bool read_entry(const XmlElement *element, Slice prefix, TargetEach *each, void *cookie) {
    TargetEntry entry = {.is_folder = slice_equal(element->name, LIT("CommonPrefixes"))};
    if (!entry.is_folder && !slice_equal(element->name, LIT("Contents")))
        return true;
    const Slice key = text_of(element, entry.is_folder ? "Prefix" : "Key");
    if (!slice_starts_with(key, prefix) ||
        (!entry.is_folder && slice_parse_u64(text_of(element, "Size"), &entry.bytes) != OK))
        return false;
    const Slice storage = text_of(element, "StorageClass");
    entry.is_archived =
        slice_equal(storage, LIT("GLACIER")) || slice_equal(storage, LIT("DEEP_ARCHIVE"));
    entry.name = slice_from_at(key, prefix.len);
    entry.name.len -= entry.is_folder && slice_ends_with(entry.name, LIT("/"));
    if (entry.name.len && slice_find(entry.name, '/') == entry.name.len)
        each(cookie, &entry);
    return true;
}

static bool read_page(const XmlElement *root, Slice prefix, TargetEach *each, void *cookie,
                      Buf *out_token) {
    if (!slice_equal(root->name, LIT("ListBucketResult")))
        return false;
    for (const XmlElement *element = root->first; element; element = element->next)
        if (!read_entry(element, prefix, each, cookie))
            return false;
    buf_clear(out_token);
    if (slice_equal(text_of(root, "IsTruncated"), LIT("false")))
        return true;
    buf_append(out_token, text_of(root, "NextContinuationToken"));
    return out_token->len > 0;
}

Status s3_listing_parse(Slice xml, Slice prefix, TargetEach *each, void *cookie, Buf *out_token) {
    Arena *arena = arena_new();
    const XmlElement *root;
    while (prefix.len && !slice_ends_with(prefix, LIT("/")))
        prefix.len--;
    const bool is_good =
        xml_parse(xml, arena, &root) == OK && read_page(root, prefix, each, cookie, out_token);
    arena_free(arena);
    return is_good ? OK : ERR_CORRUPT;
}
