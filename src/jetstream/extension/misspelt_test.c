#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "rig/world.h"

/* No part of an extension is dropped in silence. */

#define API          "$JS.API."
#define H(line)      "NATS/1.0\r\n" line "\r\n\r\n"
#define TXN          API "HW.TXN"
#define TOUCH        API "HW.TOUCH.KV_b"
#define KEYS         API "HW.KEYS.KV_b"
#define OBJECT       API "HW.OBJECT.GET.o"
#define GET          API "DIRECT.GET.KV_b.$KV.b.k"
#define PUT          "$KV.b.k"
#define OP(fields)   "{\"bucket\":\"b\",\"key\":\"k\"," fields "}"
#define OPS(fields)  "{\"ops\":[" OP(fields) "]}"
#define PLAIN_TXN    OPS("\"text\":\"new\"")
#define HEADER(name) OPS("\"headers\":{\"" name "\":\"1\"}")

typedef struct Request {
    const char *subject, *headers, *body;
    const char *part; /* of the answer, without backslashes */
} Request;

static int setup(void **state) {
    (void)world_setup(state);
    world_succeed(API "STREAM.CREATE.KV_b", "{\"name\":\"KV_b\",\"subjects\":[\"$KV.b.>\"],"
                                            "\"allow_direct\":true,\"allow_msg_ttl\":true,"
                                            "\"allow_atomic\":true}");
    world_succeed(API "CONSUMER.CREATE.KV_b.c",
                  "{\"stream_name\":\"KV_b\",\"config\":{\"durable_name\":\"c\"}}");
    world_succeed(PUT, "old");
    return 0;
}

static void expect(const Request *request, const char *part) {
    const char *got =
        world_ask_with(request->subject, request->headers ? request->headers : "", request->body);
    char plain[1024];
    size_t len = 0;
    for (const char *at = got; *at && len + 1 < sizeof plain; at++)
        if (*at != '\\')
            plain[len++] = *at;
    plain[len] = 0;
    if (!strstr(plain, part))
        fail_msg("%s %s: %s lacks %s", request->subject, request->body, plain, part);
}

static void expect_refused(const Request *requests, size_t count, const char *format_begin) {
    for (size_t i = 0; i < count; i++) {
        char part[128];
        (void)snprintf(part, sizeof part, "%s\"%s\"?", format_begin, requests[i].part);
        expect(&requests[i], part);
    }
    assert_non_null(strstr(world_ask(API "STREAM.INFO.KV_b", ""), "\"last_seq\":1,"));
}

static void a_misspelt_name_is_refused_with_the_right_one(void **state) {
    (void)state;
    static const Request requests[] = {
        {TXN, NULL, OPS("\"revision\":9"), "expected_seq"},
        {TXN, NULL, OPS("\"expectedSeq\":9"), "expected_seq"},
        {TXN, NULL, OPS("\"expectd_seq\":9"), "expected_seq"},
        {TXN, NULL, OPS("\"expected_last_subject_sequence\":9"), "expected_seq"},
        {TXN, NULL, OPS("\"previousSeq\":9"), "expected_seq"},
        {TXN, NULL, " \n" OPS("\"r\\u0065v\":9"), "expected_seq"},
        {TXN, NULL, OPS("\"data\":\"bmV3\""), "value"},
        {TXN, NULL, OPS("\"vaule\":\"bmV3\""), "value"},
        {TXN, NULL, OPS("\"txt\":\"new\""), "text"},
        {TXN, NULL, OPS("\"operation\":\"delete\""), "op"},
        {TXN, NULL, OPS("\"header\":{}"), "headers"},
        {TXN, NULL, OPS("\"ttl\":\"1m\""), "headers.Nats-TTL"},
        {TXN, NULL, OPS("\"msgId\":\"a\""), "headers.Nats-Msg-Id"},
        {TXN, NULL, "{\"operations\":[]}", "ops"},
        {TXN, NULL, "{\"ops\":[" OP("\"text\":\"\"") "],\"expected_seq\":9}", "ops[].expected_seq"},
        {TXN, NULL, HEADER("nats-ttl"), "Nats-TTL"},
        {TXN, NULL, HEADER("Nats-Message-Id"), "Nats-Msg-Id"},
        {TXN, NULL, HEADER("Nats-Expected-Last-Subject-Seq"),
         "Nats-Expected-Last-Subject-Sequence"},
        {TXN, NULL, HEADER("Kv-Operation"), "KV-Operation"},
        {TXN, NULL, HEADER("Hw-Lease"), "HW-Lease"},
        {TOUCH, NULL, "{\"subject\":\"$KV.b.k\",\"ttl\":\"1s\",\"revision\":9}", "seq"},
        {TOUCH, NULL, "{\"key\":\"k\"}", "subject"},
        {KEYS, NULL, "{\"asOfSeq\":1}", "as_of_seq"},
        {KEYS, NULL, "{\"cursor\":\"a\"}", "after"},
        {OBJECT, NULL, "{\"name\":\"a\",\"lenght\":1}", "length"},
        {OBJECT, NULL, "{\"name\":\"a\",\"start\":1}", "offset"},
        {API "CONSUMER.RESET.KV_b.c", NULL, "{\"seq\":1,\"force\":true}", "hw_force"},
        {API "CONSUMER.RESET.KV_b.c", NULL, "{\"seq\":1,\"hwForce\":true}", "hw_force"},
        {API "STREAM.INFO.KV_b", NULL, "{\"hw_chunk\":true}", "hw_chunks"},
        {PUT, H("Hw-Lease: 1m"), "new", "HW-Lease"},
        {PUT, H("HW-Leas: 1m"), "new", "HW-Lease"},
        {PUT, H("Nats-Lease: 1m"), "new", "HW-Lease"},
        {PUT, H("X-HW-Lease-TTL: 1m"), "new", "HW-Lease"},
        {PUT, H("HW-Lease: 1m\r\nHW-Bind: a"), "new", "HW-Lease-Bind"},
        {PUT, H("HW-Lease: 1m\r\nhw_lease_bind: a"), "new", "HW-Lease-Bind"},
        {PUT, H("HW-Want-Value: 1"), "new", "HW-Want-Current"},
        {PUT,
         H("Nats-Batch-Id: a\r\nNats-Batch-Sequence: 1\r\nNats-Batch-Commit: 1\r\nhw-lease: 1m"),
         "new", "HW-Lease"},
        {GET, H("HW-Min-Sequence: 9"), "", "HW-Min-Seq"},
        {GET, H("Hw-Min-Seq: 9"), "", "HW-Min-Seq"},
        {GET, H("HW-Linearisable: 1"), "", "HW-Linearizable"},
        {GET, H("Linearizable: 1"), "", "HW-Linearizable"},
        {GET, H("HW-As-Of-Revision: 1"), "", "HW-As-Of-Seq"},
        {API "STREAM.MSG.GET.KV_b", H("HW-If-None-Match: 1"), "{\"seq\":1}", "HW-If-Not-Seq"},
    };
    expect_refused(requests, sizeof requests / sizeof requests[0], "did you mean ");
    world_close();
    world.options.limits.is_strict = false;
    world_open();
    expect_refused(requests, sizeof requests / sizeof requests[0], "did you mean ");
}

static void a_header_in_place_of_a_field_is_refused(void **state) {
    (void)state;
    static const Request requests[] = {
        {TXN, H("Nats-Msg-Id: a"), PLAIN_TXN, "ops[].headers"},
        {TXN, H("Nats-Expected-Last-Subject-Sequence: 9"), PLAIN_TXN, "ops[].expected_seq"},
        {TOUCH, H("Nats-TTL: 1m"), "{\"subject\":\"$KV.b.k\"}", "ttl"},
        {TOUCH, H("HW-Lease-Bind: a"), "{\"subject\":\"$KV.b.k\"}", "bind"},
        {KEYS, H("HW-As-Of-Seq: 1"), "", "as_of_seq"},
    };
    expect_refused(requests, sizeof requests / sizeof requests[0], "did you mean the field ");
}

static void expect_all(const Request *requests, size_t count) {
    for (size_t i = 0; i < count; i++)
        expect(&requests[i], requests[i].part);
}

static void a_header_that_would_have_no_effect_is_refused(void **state) {
    (void)state;
    static const Request requests[] = {
        {PUT, H("HW-Lease-Bind: a"), "new", "HW-Lease-Bind needs HW-Lease"},
        {TXN, NULL, HEADER("HW-Lease-Bind"), "HW-Lease-Bind needs HW-Lease"},
        {TXN, NULL,
         OPS("\"op\":\"check\",\"expected_seq\":1,\"headers\":{\"Nats-Expected-Last-Sequence\":"
             "\"9\"}"),
         "check tests only expected_seq"},
    };
    expect_all(requests, sizeof requests / sizeof requests[0]);
}

static void other_unknown_names_pass_and_a_transaction_lists_them(void **state) {
    (void)state;
    static const Request requests[] = {
        {TXN, NULL, PLAIN_TXN, "\"seq\":2}]}"},
        {TXN, NULL, OPS("\"TEXT\":\"new\",\"Expected_Seq\":2"), "\"seq\":3}]}"},
        {TXN, H("traceparent: 1"),
         "{\"id\":1,\"ops\":[" OP("\"note\":{\"revision\":1}") "," OP("\"ticket\":1") "],\"by\":2}",
         "\"ignored\":[\"id\",\"ops[0].note\",\"ops[1].ticket\",\"by\"]}"},
        {TXN, NULL, HEADER("TTL"), "\"seq\":6}]}"},
        {PUT, H("HW-Release: 1\r\nHW-Revision: 2\r\nLease: car\r\nnats-ttl: 1"), "", "\"seq\":7}"},
        {GET, H("HW-Model: 1\r\nTimeout: 1"), "", "Nats-Sequence: 7|"},
        {OBJECT, NULL, "{\"name\":\"a\",\"note\":1}", "404 No Bucket"},
        {API "CONSUMER.RESET.KV_b.c", NULL, "{\"sequence\":1}", "\"reset_seq\""},
        {TXN, NULL, OPS("\"expected_seq\" : null ,\"text\":\"null\",\"value\":null"),
         "\"seq\":8}],\"ignored\":[\"ops[0].expected_seq\",\"ops[0].value\"]}"},
        {TXN, NULL, "{\"ops\":[1,[],null],\"rev\":", "\"err_code\":10025"},
        {TXN, NULL, "{\"ops\":[1,[],null]}", "\"err_code\":10025"},
    };
    expect_all(requests, sizeof requests / sizeof requests[0]);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_misspelt_name_is_refused_with_the_right_one),
        TEST(a_header_in_place_of_a_field_is_refused),
        TEST(a_header_that_would_have_no_effect_is_refused),
        TEST(other_unknown_names_pass_and_a_transaction_lists_them),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
