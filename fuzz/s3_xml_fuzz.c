/* Any bytes: as a document they parse or are refused; as text they are escaped into a document that
 * parses, and that gives them back if XML can hold them. */
#include <assert.h>
#include <stddef.h>

#include "base/utf8.h"
#include "front/s3/s3_xml.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static size_t count_elements(const XmlElement *element, size_t depth) {
    size_t count = 0;
    for (; element; element = element->next) {
        assert(depth <= S3_XML_DEPTH_MAX && utf8_is_valid(element->text));
        count += 1 + count_elements(element->first, depth + 1);
    }
    return count;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const Slice bytes = slice_from(data, size), text = slice_first(bytes, 4096);
    Arena *arena = arena_new();
    const XmlElement *root;
    if (xml_parse(bytes, arena, &root) == OK)
        assert(root->next == NULL && count_elements(root, 1) <= S3_XML_NODES_MAX);

    Buf document = {0};
    xml_add_text(&document, "a", text);
    assert(xml_parse(buf_slice(&document), arena, &root) == OK && root->first == NULL);
    buf_clear(&document);
    xml_add_key(&document, "a", text);
    if (utf8_is_valid(text) && xml_parse(buf_slice(&document), arena, &root) == OK)
        assert(slice_equal(root->text, text));
    buf_done(&document);
    arena_free(arena);
    return 0;
}
