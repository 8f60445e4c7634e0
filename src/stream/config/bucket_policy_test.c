#include "stream/config/bucket_policy.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* In these documents ' stands for ". */
#define POLICY(members) "{'Statement':{" members "}}"
#define ALLOW           "'Effect':'Allow',"
#define ANYBODY         ALLOW "'Principal':'*',"
#define OBJECTS         "'Resource':'arn:aws:s3:::a.b/*'"
#define FOR(principal)  POLICY(ALLOW "'Principal':" principal ",'Action':'*'," OBJECTS)
#define TO(action)      POLICY(ANYBODY "'Action':" action "," OBJECTS)
#define ON(resource)    POLICY(ANYBODY "'Action':'*','Resource':'arn:aws:s3:::" resource "'")
#define WHEN(condition)                                                                            \
    POLICY(ANYBODY "'Action':'*','Resource':['arn:aws:s3:::a.b','arn:aws:s3:::a.b/*'],"            \
                   "'Condition':{" condition "}")

static PolicyVerdict parse(const char *text, Arena *arena, const BucketPolicy **out_policy) {
    const size_t len = strlen(text);
    char *json = arena_alloc(arena, len + 1);
    Buf why = {0};

    for (size_t i = 0; i < len; i++)
        json[i] = (char)(text[i] == '\'' ? '"' : text[i]);
    const PolicyVerdict verdict =
        bucket_policy_parse(slice_from(json, len), LIT("A"), LIT("a_b"), arena, out_policy, &why);
    buf_done(&why);
    return verdict;
}

static void expect(PolicyVerdict verdict, const char *const *texts) {
    Arena *arena = arena_new();
    const BucketPolicy *policy = NULL;

    for (; *texts; texts++)
        if (parse(*texts, arena, &policy) != verdict || policy)
            fail_msg("%s", *texts);
    arena_free(arena);
}

static void mistakes_are_malformed(void **state) {
    static const char *const texts[] = {
        "",
        "[]",
        "{}",
        "{'Statement':[[]]}",
        "{'Statement':[null]}",
        ON("a.b") "{}",
        ON("a.b/\xff"),
        "{'Version':'1','Statement':{" ANYBODY "'Action':'*'," OBJECTS "}}",
        POLICY("'Effect':'Deny'," ANYBODY "'Action':'*'," OBJECTS),
        POLICY(ALLOW "'Action':'*'," OBJECTS),
        TO("'*','Conditions':{}"),
        TO("'*','Condition':null"),
        TO("[]"),
        TO("7"),
        TO("'GetObject'"),
        TO("'s3:ListBucket'"),
        TO("'*','Condition':{'StringLike':{'s3:prefix':'a'}}"),
        FOR("'ann'"),
        FOR("{}"),
        FOR("{'AWS':''}"),
        FOR("{'AWS':'a*'}"),
        FOR("{'AWS':'arn:aws:iam:::user/*'}"),
        ON("*"),
        ON("a.b*"),
        ON("a.bc/*"),
        ON("a/*"),
        ON(""),
        WHEN("'StringLike':{}"),
        WHEN("'StringLike':{'s3:prefix':[]}"),
        WHEN("'StringLike':{'s3:prefix':'a','S3:Prefix':'*'}"),
        NULL,
    };
    expect(POLICY_MALFORMED, texts);
}

static void what_cannot_be_honoured_is_unsupported(void **state) {
    static const char *const texts[] = {
        POLICY("'Effect':'Deny','Principal':'*','Action':'*'," OBJECTS),
        POLICY(ANYBODY "'NotAction':'s3:PutObject'," OBJECTS),
        TO("['s3:GetObject','s3:PutObjectAcl']"),
        TO("'s3:PutBucket*'"),
        ON("a.b/${aws:username}/*"),
        FOR("{'Service':'logging'}"),
        FOR("{'AWS':'123456789012'}"),
        FOR("{'AWS':'arn:aws:iam::A:root'}"),
        FOR("{'AWS':'arn:aws:iam::AB:user/ann'}"),
        WHEN("'IpAddress':{'aws:SourceIp':'10.0.0.0/8'}"),
        WHEN("'StringLike':{'s3:prefix':'a','aws:Referer':'b'}"),
        NULL,
    };
    expect(POLICY_UNSUPPORTED, texts);
}

static void a_request_needs_principal_action_resource_and_conditions(void **state) {
    static const char both[] =
        WHEN("'StringLike':{'s3:prefix':'a*'},'StringEquals':{'s3:prefix':['ab','b','a*']}");
    static const struct {
        const char *policy, *name;
        ObjectRight right;
        bool is_allowed;
    } cases[] = {
        {ON("a.b/p/*"), "p/", MAY_GET, true},
        {ON("a_b/p/*"), "p/q/r", MAY_PUT, true},
        {ON("a.b/p/*"), "p", MAY_GET, false},
        {ON("a.b/p/*"), "P/q", MAY_GET, false},
        {ON("a.b/p"), "pq", MAY_GET, false},
        {ON("a.b/p"), "*", MAY_GET, false},
        {ON("a.b/*.png"), "a.png.png", MAY_GET, true},
        {ON("a.b/*.png"), "a.png.txt", MAY_GET, false},
        {ON("a.b/?"), "é", MAY_GET, true},
        {ON("a.b/*?*?"), "é", MAY_GET, false},
        {ON("a.b/*"), "", MAY_LIST, false},
        {ON("a.b"), "k", MAY_GET, false},
        {ON("a.b"), "", MAY_LIST, true},
        {WHEN(""), "", MAY_CONFIGURE_BUCKET, false},
        {TO("'S3:getOBJECT'"), "k", MAY_GET, true},
        {TO("'s3:GetObject'"), "k", MAY_GET_VERSION, false},
        {TO("'s3:Get*'"), "k", MAY_GET_TAGS, true},
        {TO("'s3:Get*'"), "k", MAY_PUT, false},
        {FOR("{'AWS':['bob','ann']}"), "k", MAY_GET, true},
        {FOR("{'AWS':'Ann'}"), "k", MAY_GET, false},
        {FOR("{'AWS':'arn:aws:iam::A:user/ann'}"), "k", MAY_GET, true},
        {both, "ab", MAY_LIST, true},
        {both, "ac", MAY_LIST, false},
        {both, "b", MAY_LIST, false},
        {both, "ab", MAY_GET, false},
        {both, "ab", MAY_LIST_UPLOADS, false},
    };
    Arena *arena = arena_new();

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const PolicyRequest request = {
            {LIT("ann")}, true, cases[i].right, slice_of_text(cases[i].name)};
        const BucketPolicy *policy;
        if (parse(cases[i].policy, arena, &policy) != POLICY_VALID ||
            bucket_policy_allows(policy, &request) != cases[i].is_allowed)
            fail_msg("%s for %s", cases[i].policy, cases[i].name);
    }
    arena_free(arena);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(mistakes_are_malformed),
        cmocka_unit_test(what_cannot_be_honoured_is_unsupported),
        cmocka_unit_test(a_request_needs_principal_action_resource_and_conditions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
