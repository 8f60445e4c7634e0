#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "object/object.h"

#define DIGEST "SHA-256=47DEQpj8HBSa-_TImW-5JCeuQeRkm5NMpJWZG3hSuFU="

static Arena *arena;

static void expect(Slice text, const char *want) {
    assert_string_equal(arena_copy(arena, text).ptr, want);
}

static ObjectInfo parsed(Slice json) {
    ObjectInfo info;
    assert_int_equal(object_info_parse(json, arena, &info), OK);
    return info;
}

static Slice written(const ObjectInfo *info) {
    Buf json = {0};
    object_info_write(&json, LIT("b"), info);
    const Slice copy = arena_copy(arena, buf_slice(&json));
    buf_done(&json);
    return copy;
}

static void a_description_is_written_as_it_was_read(void **state) {
    static const char json[] =
        "{\"name\":\"é \\\"x\\\"\",\"description\":\"d\",\"headers\":{\"A\":[\"1\",\"2\"],"
        "\"B\":[\"\"]},\"metadata\":{\"k\":\"v\",\"l\":\"w\"},\"options\":{\"max_chunk_size\":7},"
        "\"bucket\":\"b\",\"nuid\":\"N\",\"size\":31,\"mtime\":\"1970-01-01T00:00:01Z\","
        "\"chunks\":5,\"digest\":\"" DIGEST "\",\"hw_s3\":{\"etag\":\"e-4\","
        "\"modified\":1000000000,\"checksum_kind\":\"CRC32\",\"checksum\":\"AAAAAA==-4\","
        "\"tags\":{\"t\":\"u\"},\"parts\":\"1-2:10,4:10,10000:1\","
        "\"part_checksums\":\"a,b,,d\"}}";
    ObjectInfo info = parsed(slice_of_text(json));

    object_info_set_message(&info, 5, 99);
    assert_int_equal(info.time_ns, 1000000000);
    assert_true(info.checksum.is_composite);
    assert_int_equal(info.attributes.headers.len, 3);
    assert_int_equal(info.part_count, 4);
    assert_int_equal(info.parts[3].number, 10000);
    expect(info.parts[3].checksum, "d");
    expect(written(&info), json);
    assert_int_equal(object_info_parse_brief(slice_of_text(json), arena, &info), OK);
    expect(info.etag, "e-4");
    assert_int_equal(info.part_count + info.attributes.metadata.len, 0);
}

static void descriptions_of_other_clients_get_an_etag(void **state) {
    static const char *const s3_members[] = {"null", "7", "{\"etag\":1}", "{\"parts\":\"1:5\"}",
                                             "{\"parts\":\"0-99999999:0\"}"};
    Buf json = {0};

    for (size_t i = 0; i < sizeof s3_members / sizeof s3_members[0]; i++) {
        buf_clear(&json);
        buf_printf(&json,
                   "{\"name\":\"a\",\"nuid\":\"N\",\"digest\":\"" DIGEST "\",\"metadata\":null,"
                   "\"headers\":{\"A\":\"text\",\"B\":5},\"options\":null,\"hw_s3\":%s}",
                   s3_members[i]);
        const ObjectInfo info = parsed(buf_slice(&json));
        expect(info.etag, "e3b0c44298fc1c149afbf4c8996fb924-1");
        assert_int_equal(info.attributes.headers.len, 1);
        assert_int_equal(info.part_count, 0);
    }
    buf_done(&json);
    const ObjectInfo link =
        parsed(LIT("{\"nuid\":\"N\",\"options\":{\"link\":{\"bucket\":\"c\",\"name\":\"n\"}}}"));
    expect(link.link_bucket, "c");
    expect(link.link_name, "n");
    assert_int_equal(link.etag.len, 34);
}

static void a_nuid_with_wildcards_is_refused(void **state) {
    ObjectInfo info;
    assert_int_equal(object_info_parse(LIT("{\"nuid\":\">\"}"), arena, &info), ERR_CORRUPT);
    assert_int_equal(object_info_parse(LIT("{\"nuid\":\"*\"}"), arena, &info), ERR_CORRUPT);
}

static void the_most_parts_fit_into_a_message(void **state) {
    static ObjectPartInfo parts[OBJECT_PART_NUMBER_MAX];
    ObjectInfo info = {.parts = parts, .part_count = OBJECT_PART_NUMBER_MAX};

    for (uint32_t i = 0; i < OBJECT_PART_NUMBER_MAX; i++) {
        parts[i] = (ObjectPartInfo){i + 1, 5000000000 + i,
                                    LIT("47DEQpj8HBSa+/TImW+5JCeuQeRkm5NMpJWZG3hSuFU=")};
        info.size += parts[i].size;
    }
    const Slice json = written(&info);
    assert_in_range(json.len, 1, 640 * 1024);
    assert_int_equal(parsed(json).parts[9999].size, parts[9999].size);
}

static void the_latin1_subject_names_no_other_object(void **state) {
    expect(object_description_subject(arena, LIT("b"), LIT("é")), "$O.b.M.w6k=");
    expect(object_form_subject(arena, LIT("b"), LIT("é"), NAME_LATIN1), "$O.b.M.6Q==");
    expect(object_form_subject(arena, LIT("b"), LIT("Ã©"), NAME_LATIN1), "");
    expect(object_form_subject(arena, LIT("b"), LIT("plain"), NAME_LATIN1), "");
    expect(object_form_subject(arena, LIT("b"), LIT("é€"), NAME_LATIN1), "");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_description_is_written_as_it_was_read),
        cmocka_unit_test(descriptions_of_other_clients_get_an_etag),
        cmocka_unit_test(a_nuid_with_wildcards_is_refused),
        cmocka_unit_test(the_most_parts_fit_into_a_message),
        cmocka_unit_test(the_latin1_subject_names_no_other_object),
    };
    arena = arena_new();
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(arena);
    return failed;
}
