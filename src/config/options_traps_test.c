/* Configurations that are easily written, and easily misread. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "config/options.h"

static Status no_file(void *cookie, const char *path, Buf *out_text, Buf *out_error) {
    return ERR_NOT_FOUND;
}

static const char *empty_variable(void *cookie, const char *name) {
    return "";
}

/* NULL: it is refused. out_said gets the errors, or what the log warns of. */
static Options *start_with(const char *text, Buf *out_said) {
    static const ConfSource source = {NULL, no_file, empty_variable};
    Buf warnings = {0};
    Options *options = NULL;
    Status status = options_parse(NULL, NULL, LIT("f.conf"), slice_of_text(text), &source, out_said,
                                  &warnings, &options);
    buf_done(&warnings);
    if (status != OK || options_check_start(options, out_said) != OK) {
        options_free(options);
        return NULL;
    }
    buf_append(out_said, buf_slice(&options->oddities));
    return options;
}

static Options *must_start(const char *text) {
    Buf said = {0};
    Options *options = start_with(text, &said);
    if (options == NULL || said.len > 0)
        fail_msg("%.200s\n%s", text, buf_text(&said));
    buf_done(&said);
    return options;
}

static void expect_said(const char *const cases[][2], size_t count, bool starts) {
    for (size_t i = 0; i < count; i++) {
        Buf said = {0};
        Options *options = start_with(cases[i][0], &said);
        if ((options != NULL) != starts || strstr(buf_text(&said), cases[i][1]) == NULL)
            fail_msg("%s gave %s", cases[i][0], buf_text(&said));
        options_free(options);
        buf_done(&said);
    }
}

static void a_long_list_of_account_names_is_read_whole(void **state) {
    enum { COUNT = 3000 };
    Buf text = {0};
    buf_append_lit(&text, "accounts: [");
    for (int i = 0; i < COUNT; i++)
        buf_printf(&text, "A%d\n", i);
    buf_append_char(&text, ']');
    Options *options = must_start(buf_text(&text));
    assert_int_equal(options->accounts.len, COUNT + 2);
    for (size_t i = 2; i < options->accounts.len; i++)
        assert_true(options->accounts.at[i].is_configured);
    options_free(options);
    buf_done(&text);
}

static void no_other_account_is_the_system_when_the_global_one_is_named_so(void **state) {
    Options *options = must_start("system_account: \"$G\"\naccounts { A {} }");
    assert_true(options_find_account(options, LIT("A")) > ACCOUNT_SYSTEM);
    options_free(options);
}

static void an_empty_list_of_pinned_accounts_shuts_nobody_out(void **state) {
    Options *options = must_start("resolver_pinned_accounts: []");
    assert_int_equal(options->operators.pinned.count, 0);
    options_free(options);
}

static void url_and_urls_of_a_remote_add_up(void **state) {
    Options *options = must_start(
        "leafnodes { remotes: [ { url: \"nats://a\", urls: [\"nats://b\", \"nats://c\"] } ] }");
    const LeafRemoteOptions *remote = &options->leafnodes.remotes[0];
    assert_int_equal(remote->url_count, 3);
    assert_true(slice_equal(remote->urls[0].host, LIT("a")));
    assert_true(slice_equal(remote->urls[2].host, LIT("c")));
    options_free(options);
}

static void a_tab_may_stand_between_subject_and_queue(void **state) {
    Options *options = must_start("cluster { permissions { export: \"a\tq\" } }");
    Permissions *permissions;
    assert_int_equal(permissions_new(&options->cluster.permissions, NULL, &permissions), OK);
    permissions_free(permissions);
    options_free(options);
}

static void numbers_that_would_wrap_are_refused(void **state) {
    static const char *const cases[][2] = {
        {"websocket { listen: 70000, no_tls: true }", "f.conf:1:13: port 70000 is out of range"},
        {"cluster { listen: 4294967297 }", "f.conf:1:11: port 4294967297 is out of range"},
        {"leafnodes { listen: -2 }", "port -2 is out of range"},
        {"write_deadline: \"-1s\"", "write_deadline can not be negative"},
        {"websocket { ping_interval: \"-1s\" }", "ping_interval can not be negative"},
        {"tls { handshake_first: \"-1s\" }", "value \"-1s\" is invalid"},
        {"authorization { timeout: 99999999999 }", "f.conf:1:17: 'timeout' is out of range"},
    };
    expect_said(cases, sizeof cases / sizeof cases[0], false);
}

static void an_empty_variable_does_not_hand_trust_to_the_systems_authorities(void **state) {
    static const char *const cases[][2] = {
        {"resolver_tls { ca_file: $CA }", "\"ca_file\" is empty, since variable 'CA' is"}};
    expect_said(cases, 1, false);
}

static void the_log_warns_of_what_has_no_effect(void **state) {
    static const char *const cases[][2] = {
        {"authorization { password: x }", "authorization has a password but no user"},
        {"cluster { authorization { password: x } }", "cluster has a password but no user"},
        {"leafnodes { authorization { password: x } }", "leafnodes has a password but no user"},
        {"authorization { user: a, permissions { publish: x } }", "permissions have no effect"},
        {"authorization { token: a, default_permissions { publish: x } }", "have no effect"},
        {"jetstream { max_file: $SIZE }", "1:13: \"max_file\" is empty, since variable 'SIZE' is"},
        {"accounts { A {} }\naccounts { B {} }",
         "f.conf:2:1: \"accounts\" replaces the one at f.conf:1:1"},
        {"authorization { users: [ { user: a, permissions { publish { deny: [a], deny: b } } } ] }",
         "\"deny\" replaces the one at"},
    };
    expect_said(cases, sizeof cases / sizeof cases[0], true);
}

static void a_value_or_a_variable_may_be_given_again_without_a_warning(void **state) {
    options_free(must_start("port: 1\nport: 2"));
    options_free(must_start("T: [a]\nserver_tags: $T\nT: [b]\nconsole_hosts: $T"));
}

#define S3_SERVER     "jetstream {}\nauthorization { users: [{user: app, password: p}] }\n"
#define S3_KEYS(keys) S3_SERVER "s3 { port: 9000, keys: [\n" keys "] }"

static void a_wrong_s3_block_is_refused_with_its_line_and_without_its_secret(void **state) {
    static const char *const cases[][2] = {
        {S3_KEYS("{id: K, secret: hidden, user: ap}"),
         "f.conf:4:1: s3: key \"K\" names the unknown"},
        {S3_KEYS("{id: K, secret: hidden, user: app}\n{id: K, secret: hidden, user: app}"),
         "f.conf:5:1: s3: duplicate key \"K\""},
        {S3_KEYS("{id: app, secret: hidden, user: app}"), "also the name of a user"},
        {S3_KEYS("{id: K, secret: hidden}"), "needs a user"},
        {S3_KEYS("{id: K, secret: hidden, jwt: hidden}"), "needs an operator"},
        {S3_KEYS("{id: K, user: app}"), "needs a secret"},
        {S3_KEYS("{id: K, secret: $EMPTY, user: app}"), "\"secret\" is empty"},
        {S3_KEYS("{id: K, secret: \"$2a$11$hidden\", user: app}"), "is a hash"},
        {S3_KEYS("{secret: hidden, user: app}"), "needs an id"},
        {S3_KEYS("{id: \"a/b\", secret: hidden, user: app}"), "without spaces, slashes or commas"},
        {S3_KEYS("\"K:hidden\""), "expected keys such as"},
        {S3_SERVER "s3 { port: 1, keys: \"K:hidden\" }", "expected keys such as"},
        {S3_SERVER "s3 { port: 1, no_auth_user: ap }", "no_auth_user names the unknown user"},
        {S3_SERVER "s3 { port: 1, domain: \"https://s3.example\" }", "not a host name"},
        {S3_SERVER "s3 { port: 1, replicas: 6 }", "at most 5"},
        {S3_SERVER "s3 { port: 1, replicas: 3 }",
         "f.conf:3:1: s3: replicas above 1 need a cluster"},
        {S3_SERVER "s3 { port: 1, idle_timeout: \"0s\" }", "must be longer than 0"},
        {S3_SERVER "s3: 9000", "s3: { port: 9000 }"},
        {"s3 { port: 1 }", "f.conf:1:1: the S3 port needs JetStream"},
    };
    const size_t count = sizeof cases / sizeof cases[0];

    expect_said(cases, count, false);
    for (size_t i = 0; i < count; i++) {
        Buf said = {0};
        assert_null(start_with(cases[i][0], &said));
        assert_null(strstr(buf_text(&said), "hidden"));
        buf_done(&said);
    }
}

static void the_s3_port_is_no_more_open_than_that_of_clients(void **state) {
    Options *options =
        must_start(S3_SERVER "host: 127.0.0.1\ns3 { port: 9000, domain: \"S3.Example.\" }");
    assert_true(slice_equal(options->s3.host, LIT("127.0.0.1")));
    assert_true(slice_equal(options->s3.domain, LIT("s3.example")));
    options_free(options);
}

static void a_secret_that_looks_like_a_variable_is_noted(void **state) {
    (void)state;
#define NOTE "looks like a variable"
    static const char *const cases[][2] = {
        {"jetstream {}, s3 { port: 9000, keys: [{id: K, secret: \"$S3_SECRET\"}] }", NOTE},
        {"authorization { user: a, Password: '${WORD}' }", NOTE},
        {"authorization { token: \"$(TOKEN)\" }", NOTE},
        {"accounts { A { users: [{user: a, pass: \"$word\"}] } }", NOTE},
        {"jetstream { key: \"$THE_KEY_OF_THE_STORE\" }", NOTE},
        {"leafnodes { remotes: [{urls: [\"nats://a:$WORD@127.0.0.1:7422\"]}] }", NOTE},
    };
#undef NOTE
    expect_said(cases, sizeof cases / sizeof cases[0], true);
    options_free(must_start("WORD: x, authorization { user: \"$a\", password: $WORD }"));
    options_free(must_start("authorization { token: "
                            "\"$2a$04$abcdefghijklmnopqrstuuFmEfrkTQnczNzw475xE2VhDrK1uwJiC\" }"));
}

static void each_way_to_write_requirepass_is_told_of_token(void **state) {
    static const char *const cases[][2] = {
        {"requirepass secret", "token: PASSWORD"},
        {"redis_password: secret", "token: PASSWORD"},
        {"authorization { requirepass: secret }", "token: PASSWORD"},
        {"redis { RequirePass: secret }", "token: PASSWORD"},
        {"redis { password: secret }", "token: PASSWORD"},
        {"redis { token: secret }", "token: PASSWORD"},
        {"redis { auth { password: secret } }", "token: PASSWORD"},
        {"redis { authorization: secret }", "password: $PASSWORD }"},
        {"redis { authorization { require-pass: secret } }", "token: PASSWORD"},
        {"redis { authorization { password: secret } }", "write token"},
    };
    static const char *const warned[][2] = {{"authorization { password: secret }", "write token"}};

    expect_said(cases, sizeof cases / sizeof cases[0], false);
    expect_said(warned, 1, true);
}

static void a_bucket_with_the_name_of_a_database_needs_a_kind(void **state) {
#define PAGES "jetstream {}\nredis { port: 1, databases: [jobs, pages] }\n"
    static const char *const cases[][2] = {
        {PAGES "buckets: [{name: pages, max_bytes: 8MB, evict: true}]", "add kind: kv"},
        {PAGES "buckets: [pages]", "add kind: kv"},
        {"jetstream {}\nredis { port: 1 }\nbuckets: [{name: redis15, ttl: 1d}]", "add kind: kv"},
    };

    expect_said(cases, sizeof cases / sizeof cases[0], false);
    options_free(must_start(PAGES "buckets: [redis0, {name: pages, kind: objects}]"));
    options_free(must_start(PAGES "buckets: [{name: pages, versions: true}]"));
    options_free(must_start(PAGES "buckets: [pages, {name: pages, kind: kv}]"));
    options_free(must_start("jetstream {}\nbuckets: [redis0]"));
#undef PAGES
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_secret_that_looks_like_a_variable_is_noted),
        cmocka_unit_test(a_long_list_of_account_names_is_read_whole),
        cmocka_unit_test(no_other_account_is_the_system_when_the_global_one_is_named_so),
        cmocka_unit_test(an_empty_list_of_pinned_accounts_shuts_nobody_out),
        cmocka_unit_test(url_and_urls_of_a_remote_add_up),
        cmocka_unit_test(each_way_to_write_requirepass_is_told_of_token),
        cmocka_unit_test(a_bucket_with_the_name_of_a_database_needs_a_kind),
        cmocka_unit_test(a_tab_may_stand_between_subject_and_queue),
        cmocka_unit_test(numbers_that_would_wrap_are_refused),
        cmocka_unit_test(an_empty_variable_does_not_hand_trust_to_the_systems_authorities),
        cmocka_unit_test(the_log_warns_of_what_has_no_effect),
        cmocka_unit_test(a_value_or_a_variable_may_be_given_again_without_a_warning),
        cmocka_unit_test(a_wrong_s3_block_is_refused_with_its_line_and_without_its_secret),
        cmocka_unit_test(the_s3_port_is_no_more_open_than_that_of_clients),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
