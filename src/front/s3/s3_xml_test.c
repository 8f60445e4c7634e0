#include "front/s3/s3_xml.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static Status parse_and_free(Buf *document) {
    Arena *arena = arena_new();
    const XmlElement *root;
    Status status = xml_parse(buf_slice(document), arena, &root);
    arena_free(arena);
    buf_done(document);
    return status;
}

static void repeat(Buf *out, const char *text, size_t times) {
    for (size_t i = 0; i < times; i++)
        buf_append(out, slice_of_text(text));
}

static void a_document_becomes_a_tree(void **state) {
    (void)state;
    Arena *arena = arena_new();
    const XmlElement *root;
    Slice document = LIT("\n <?xml version='1.0'?><s:Delete xmlns:s='x'>\n <Quiet/><!-- c -->"
                         "<Object><Key> a&amp;<![CDATA[<b>]]>&#13;</Key></Object></s:Delete>");
    assert_int_equal(xml_parse(document, arena, &root), OK);
    assert_true(slice_equal(root->name, LIT("Delete")) && root->text.len == 0);
    assert_ptr_equal(root->first, xml_child(root, "Quiet"));
    assert_ptr_equal(root->first->next, xml_child(root, "Object"));
    assert_true(slice_equal(xml_child(root->first->next, "Key")->text, LIT(" a&<b>\r")));
    assert_null(xml_child(xml_child(root, "Key"), "Key"));
    arena_free(arena);
}

static void malformed_documents_and_doctypes_are_refused(void **state) {
    (void)state;
    static const char *const cases[] = {
        "",
        "text",
        "<a>",
        "<a></b>",
        "<a/><b/>",
        "<a>&b;</a>",
        "<a>\xff</a>",
        "<!DOCTYPE a><a/>",
        "<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>",
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf document = {0};
        repeat(&document, cases[i], 1);
        assert_int_equal(parse_and_free(&document), ERR_CORRUPT);
    }
}

static void limits_are_kept(void **state) {
    (void)state;
    for (size_t over = 0; over <= 1; over++) {
        const Status want = over ? ERR_CORRUPT : OK;
        Buf document = {0};
        repeat(&document, "<a>", S3_XML_DEPTH_MAX - 1 + over);
        repeat(&document, "<b/>", 1);
        repeat(&document, "</a>", S3_XML_DEPTH_MAX - 1 + over);
        assert_int_equal(parse_and_free(&document), want);

        repeat(&document, "<a>", 1);
        repeat(&document, "<b/>", S3_XML_NODES_MAX - 1 + over);
        repeat(&document, "</a>", 1);
        assert_int_equal(parse_and_free(&document), want);

        repeat(&document, "<a>", 1);
        repeat(&document, "x", S3_XML_BYTES_MAX - 7 + over);
        repeat(&document, "</a>", 1);
        assert_int_equal(parse_and_free(&document), want);

        repeat(&document, "<a><b c='", 1);
        repeat(&document, "x", (1 + over) * S3_XML_TAG_BYTES);
        repeat(&document, "'/></a>", 1);
        assert_int_equal(parse_and_free(&document), want);
    }
}

static void values_stay_text(void **state) {
    (void)state;
    Buf out = {0};
    xml_add_text(&out, "a", LIT("<é>&\"\r\n\x01\xff"));
    xml_add_key(&out, "b", LIT("\x01]]>"));
    xml_add_time(&out, "c", 1767323045987654321);
    xml_add_etag(&out, LIT("1-2"));
    assert_string_equal(buf_text(&out), "<a>&lt;é&gt;&amp;&quot;&#xD;&#xA;\uFFFD\uFFFD</a>"
                                        "<b>&#x1;]]&gt;</b><c>2026-01-02T03:04:05.000Z</c>"
                                        "<ETag>&quot;1-2&quot;</ETag>");
    buf_done(&out);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_document_becomes_a_tree),
        cmocka_unit_test(malformed_documents_and_doctypes_are_refused),
        cmocka_unit_test(limits_are_kept),
        cmocka_unit_test(values_stay_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
