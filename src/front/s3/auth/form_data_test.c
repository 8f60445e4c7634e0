#include "front/s3/auth/form_data.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "front/s3/auth/form_policy.h"
#include "proto/base64.h"

#define PART(name)         "--b1\r\nContent-Disposition: form-data; name=\"" name "\"\r\n\r\n"
#define FIELD(name, value) PART(name) value "\r\n"
#define END                "--b1--\r\n"

/* out: "name=value;" for each field, and then the file. */
static S3Error parse(Slice body, size_t step, Buf *out) {
    Arena *arena = arena_new();
    FormData *form = NULL;
    Buf file = {0};
    S3Fault fault =
        form_data_new(LIT("Multipart/Form-Data; x; charset=utf-8; Boundary=\"b1\""), arena, &form);
    for (; body.len && !fault.error; body = slice_from_at(body, step)) {
        for (Slice piece = slice_first(body, step), bytes; piece.len && !fault.error;) {
            fault = form_data_parse(form, &piece, &bytes);
            buf_append(&file, bytes);
        }
    }
    if (!fault.error)
        fault = form_data_end(form);
    const ObjectPairs fields = form_data_fields(form);
    buf_clear(out);
    for (size_t i = 0; i < fields.len; i++)
        buf_printf(out, "%.*s=%.*s;", SLICE_ARG(fields.at[i].name), SLICE_ARG(fields.at[i].value));
    buf_append(out, buf_slice(&file));
    buf_done(&file);
    form_data_free(form);
    arena_free(arena);
    return fault.error;
}

static void a_form_is_the_same_however_it_arrives(void **state) {
    (void)state;
#define CONTENT "\r\r\n\r\n-\r\n--\r\n--b\r\n--b2--b1\r\n--b"
    const Slice body =
        LIT("preamble\r\n" FIELD("Key", "a/${filename}.${filename}") FIELD("x", "1")
                FIELD("empty", "") FIELD("X", "2") "--b1 \r\ncontent-disposition: form-data; "
                                                   "filename=\"C:\\d\\q\\\";name=x\"; name=FILE\r\n"
                                                   "Content-Type: text/plain\r\n\r\n" CONTENT
                                                   "\r\n" FIELD("submit", "Go") END "epilogue");
    Buf got = {0};
    for (size_t step = 1; step <= body.len; step++) {
        assert_int_equal(parse(body, step, &got), S3_OK);
        assert_string_equal(buf_text(&got), "key=a/q\";name=x.q\";name=x;x=1,2;empty=;" CONTENT);
    }
    buf_done(&got);
}

static void a_form_that_is_cut_or_malformed_is_refused(void **state) {
    (void)state;
    static const struct {
        const char *body;
        S3Error want;
    } cases[] = {
        {FIELD("key", "a") END, S3_InvalidArgument},
        {FIELD("file", "a") FIELD("file", "b") END, S3_InvalidArgument},
        {FIELD("key", "a") FIELD("key", "b") FIELD("file", "c") END, S3_InvalidArgument},
        {"--b1\r\n\r\na\r\n" END, S3_MalformedPOSTRequest},
        {FIELD("file", "a") "--b12\r\n" END, S3_MalformedPOSTRequest},
    };
    const Slice whole = LIT(FIELD("key", "a") FIELD("file", "bytes") "--b1--");
    Buf got = {0}, body = {0};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_int_equal(parse(slice_of_text(cases[i].body), 5, &got), cases[i].want);
    for (size_t len = 0; len <= whole.len; len++)
        assert_int_equal(parse(slice_first(whole, len), 5, &got),
                         len < whole.len ? S3_MalformedPOSTRequest : S3_OK);
    buf_printf(&body, FIELD("a", "%*s") FIELD("file", "") END, FORM_BYTES_BEFORE_FILE_MAX, "");
    assert_int_equal(parse(buf_slice(&body), body.len, &got), S3_MaxPostPreDataLengthExceededError);
    buf_clear(&body);
    buf_printf(&body, FIELD("file", "") FIELD("a", "%*s") END, FORM_BYTES_AFTER_FILE_MAX, "");
    assert_int_equal(parse(buf_slice(&body), body.len, &got), S3_MaxMessageLengthExceeded);
    buf_done(&body);
    buf_done(&got);
}

static S3Error check_policy(const char *json, FormSizes *sizes) {
    static const ObjectPair fields[] = {{LIT("key"), LIT("up/$a")},
                                        {LIT("content-type"), LIT("image/png, text/html")},
                                        {LIT("x-ignore-me"), LIT("1")},
                                        {LIT("bucket"), LIT("other")},
                                        {LIT("policy"), LIT("")}};
    Arena *arena = arena_new();
    Buf policy = {0};
    base64_write(&policy, slice_of_text(json));
    buf_append_char(&policy, '\n');
    const S3Fault fault = form_policy_check(buf_slice(&policy),
                                            (ObjectPairs){fields, sizeof fields / sizeof fields[0]},
                                            LIT("b"), INT64_C(1000000000), arena, sizes);
    buf_done(&policy);
    arena_free(arena);
    return fault.error;
}

#define POLICY(conditions)                                                                         \
    "{\"expiration\": \"1970-01-01T00:00:02.000Z\", \"conditions\": [" conditions "]}"
#define BUCKET   "{\"bucket\": \"b\"},"
#define ANY_TYPE "[\"StArTs-WiTh\", \"$Content-Type\", \"\"],"
#define COVERED  BUCKET ANY_TYPE "[\"eq\", \"$KEY\", \"up/\\$a\"],"

static void a_policy_must_be_valid_be_met_and_cover_every_field(void **state) {
    (void)state;
    static const struct {
        const char *json;
        S3Error want;
    } cases[] = {
        {POLICY(COVERED), S3_OK},
        {POLICY(COVERED "[\"starts-with\", \"$key\", \"up/\"]"), S3_OK},
        {POLICY(COVERED "[\"starts-with\", \"$key\", \"UP/\"]"), S3_AccessDenied},
        {POLICY(COVERED "[\"starts-with\", \"$content-type\", \"image/\"]"), S3_AccessDenied},
        {POLICY(COVERED "[\"starts-with\", \"$absent\", \"\"]"), S3_AccessDenied},
        {POLICY(COVERED "{\"bucket\": \"other\"}"), S3_AccessDenied},
        {POLICY(BUCKET ANY_TYPE), S3_AccessDenied},
        {POLICY(ANY_TYPE "{\"key\": \"up/$a\"}"), S3_AccessDenied},
        {"{\"expiration\": \"1970-01-01T00:00:01Z\", \"conditions\": [" COVERED "]}",
         S3_AccessDenied},
        {"{\"expiration\": \"2100-01-01 00:00:00\", \"conditions\": []}", S3_InvalidPolicyDocument},
        {"{\"expiration\": \"2100-01-01T00:00:00Z\", \"CONDITIONS\": []}",
         S3_InvalidPolicyDocument},
        {"{\"expiration\": \"2100-01-01T00:00:00Z\"}", S3_InvalidPolicyDocument},
        {"{\"conditions\": []}", S3_InvalidPolicyDocument},
        {"[]", S3_InvalidPolicyDocument},
        {POLICY(COVERED) "{}", S3_InvalidPolicyDocument},
        {POLICY(COVERED "{}"), S3_InvalidPolicyDocument},
        {POLICY(COVERED "[\"ends-with\", \"$key\", \"a\"]"), S3_InvalidPolicyDocument},
        {POLICY(COVERED "[\"content-length-range\", 0]"), S3_InvalidPolicyDocument},
        {POLICY(COVERED "[\"content-length-range\", -1, 0]"), S3_InvalidPolicyDocument},
    };
    FormSizes sizes = {0, 100};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (check_policy(cases[i].json, &sizes) != cases[i].want)
            fail_msg("%s", cases[i].json);
    assert_int_equal(
        check_policy(
            POLICY(COVERED
                   "[\"content-length-range\", \"3\", 200], [\"content-length-range\", 1, 9]"),
            &sizes),
        S3_OK);
    assert_int_equal(sizes.min, 3);
    assert_int_equal(sizes.max, 9);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_form_is_the_same_however_it_arrives),
        cmocka_unit_test(a_form_that_is_cut_or_malformed_is_refused),
        cmocka_unit_test(a_policy_must_be_valid_be_met_and_cover_every_field),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
