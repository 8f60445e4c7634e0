#include "front/s3/bucket/cors_rules.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define ORIGIN(text) "<AllowedOrigin>" text "</AllowedOrigin>"
#define METHOD(text) "<AllowedMethod>" text "</AllowedMethod>"
#define HEADER(text) "<AllowedHeader>" text "</AllowedHeader>"
#define RULE(text)   "<CORSRule>" text "</CORSRule>"
#define RULES(text)  "<CORSConfiguration" S3_XMLNS ">" text "</CORSConfiguration>"
#define ANY_GET      ORIGIN("*") METHOD("GET")

static const char DOCUMENT[] = RULES(
    RULE("<ID>a&amp;b</ID>" ORIGIN("https://*.example.com") ORIGIN("http://aba*aba") METHOD("PUT")
             METHOD("GET") "<MaxAgeSeconds>0</MaxAgeSeconds><ExposeHeader>ETag</"
                           "ExposeHeader>" HEADER("x-amz-*") HEADER("Content-Type")) RULE(ANY_GET));

static S3Error parse(const char *document, Arena *arena, CorsRules *out_rules) {
    const XmlElement *root;
    const char *why;
    assert_int_equal(xml_parse(slice_of_text(document), arena, &root), OK);
    return cors_rules_from_xml(root, arena, out_rules, &why);
}

static void the_first_rule_that_allows_all_of_a_request_matches(void **state) {
    static const struct {
        const char *origin, *method, *headers;
        int rule; /* -1: none */
    } cases[] = {
        {"https://app.example.com", "PUT", "", 0},
        {"https://app.example.com", "GET", "", 0},
        {"https://APP.Example.com", "PUT", "content-type, X-Amz-Date,,x-amz-", 0},
        {"https://app.example.com", "PUT", "content-type,authorization", -1},
        {"https://app.example.com", "put", "", -1},
        {"https://app.example.com", "DELETE", "", -1},
        {"https://app.example.com.other.test", "PUT", "", -1},
        {"https://appexample.com", "PUT", "", -1},
        {"http://app.example.com", "PUT", "", -1},
        {"http://abaaba", "PUT", "", 0},
        {"http://ababa", "PUT", "", -1}, /* what stands before and behind "*" must not overlap */
        {"null", "GET", "", 1},
        {"null", "GET", "range", -1},
        {"null", "HEAD", "", -1},
    };
    Arena *arena = arena_new_small();
    CorsRules rules;

    (void)state;
    assert_int_equal(parse(DOCUMENT, arena, &rules), S3_OK);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const CorsMatch match =
            cors_rules_match(rules, slice_of_text(cases[i].origin), slice_of_text(cases[i].method),
                             slice_of_text(cases[i].headers));
        if (match.rule != (cases[i].rule < 0 ? NULL : &rules.at[cases[i].rule]))
            fail_msg("case %zu", i);
        assert_int_equal(match.is_for_any_origin, cases[i].rule == 1);
    }
    arena_free(arena);
}

static void rules_come_back_from_storage_as_they_were_given(void **state) {
    Arena *arena = arena_new_small();
    Buf json = {0}, xml = {0};
    CorsRules rules;

    (void)state;
    assert_int_equal(parse(DOCUMENT, arena, &rules), S3_OK);
    cors_rules_write_json(&json, rules);
    cors_rules_write_xml(&xml, cors_rules_from_json(buf_slice(&json), arena));
    assert_string_equal(buf_text(&xml), DOCUMENT);
    assert_int_equal(cors_rules_from_json(LIT("{\"rules\":[{\"origins\":7}]}"), arena).len, 0);
    buf_done(&json);
    buf_done(&xml);
    arena_free(arena);
}

static void invalid_rules_are_refused(void **state) {
    static const struct {
        const char *document;
        S3Error error;
    } cases[] = {
        {RULES(""), S3_MalformedXML},
        {"<Other>" RULE(ANY_GET) "</Other>", S3_MalformedXML},
        {RULES(RULE(ANY_GET) "<Other/>"), S3_MalformedXML},
        {RULES(RULE(ORIGIN("*"))), S3_MalformedXML},
        {RULES(RULE(METHOD("GET"))), S3_MalformedXML},
        {RULES(RULE(ANY_GET "<AllowedOrigins/>")), S3_MalformedXML},
        {RULES(RULE(ANY_GET "<ID>a</ID><ID>b</ID>")), S3_MalformedXML},
        {RULES(RULE(ANY_GET "<MaxAgeSeconds>-1</MaxAgeSeconds>")), S3_MalformedXML},
        {RULES(RULE(ANY_GET METHOD("OPTIONS"))), S3_InvalidRequest},
        {RULES(RULE(ANY_GET ORIGIN("*.*"))), S3_InvalidRequest},
        {RULES(RULE(ANY_GET HEADER("**"))), S3_InvalidRequest},
        {RULES(RULE(ANY_GET "<ExposeHeader>*</ExposeHeader>")), S3_InvalidRequest},
    };
    Arena *arena = arena_new_small();
    CorsRules rules;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (parse(cases[i].document, arena, &rules) != cases[i].error)
            fail_msg("%s", cases[i].document);
    arena_free(arena);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_rule_that_allows_all_of_a_request_matches),
        cmocka_unit_test(rules_come_back_from_storage_as_they_were_given),
        cmocka_unit_test(invalid_rules_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
