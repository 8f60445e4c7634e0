#include "config/options.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/limits.h"
#include "config/command_line.h"
#include "config/feature_flags.h"

#define SECOND INT64_C(1000000000)

static Status no_file(void *cookie, const char *path, Buf *out_text, Buf *out_error) {
    buf_printf(out_error, "open %s: no such file or directory", path);
    return ERR_NOT_FOUND;
}

static const char *no_variable(void *cookie, const char *name) {
    return NULL;
}

static const ConfSource source = {NULL, no_file, no_variable};

static Status load(const char *text, const CommandLine *line, const Options *previous, Buf *errors,
                   Buf *warnings, Options **out) {
    const TextList known =
        previous ? options_account_names(previous, previous->arena) : (TextList){0};
    return options_parse(line, previous ? &known : NULL, LIT("f.conf"), slice_of_text(text),
                         &source, errors, warnings, out);
}

static Options *must_load(const char *text) {
    Buf errors = {0}, warnings = {0};
    Options *options = NULL;
    if (load(text, NULL, NULL, &errors, &warnings, &options) != OK)
        fail_msg("%s\n%s", text, buf_text(&errors));
    buf_done(&errors);
    buf_done(&warnings);
    return options;
}

static void assert_slice(Slice have, const char *want) {
    if (!slice_equal(have, slice_of_text(want)))
        fail_msg("have \"%.*s\", want \"%s\"", SLICE_ARG(have), want);
}

static void nothing_configured_gives_the_defaults(void **state) {
    Options *options = must_load("");
    assert_int_equal(options->port, 4222);
    assert_slice(options->host, "0.0.0.0");
    assert_int_equal(options->max_payload, 1048576);
    assert_int_equal(options->max_pending, 64 * 1048576);
    assert_int_equal(options->max_connections, 65536);
    assert_int_equal(options->ping_interval_ns, 120 * SECOND);
    assert_int_equal(options->ping_max, 2);
    assert_int_equal(options->write_deadline_ns, 10 * SECOND);
    assert_int_equal(options->lame_duck_duration_ns, 120 * SECOND);
    assert_int_equal(options->lame_duck_grace_ns, 10 * SECOND);
    assert_true(options->logtime);
    assert_false(options->jetstream.is_enabled);
    assert_int_equal(options->jetstream.sync_interval_ns, 0);
    assert_int_equal(options->jetstream.scrub_interval_ns, 7 * 86400 * SECOND);
    assert_int_equal(options->jetstream.scrub_rate, 20 * 1048576);
    assert_int_equal(options->accounts.len, 2);
    assert_slice(options->accounts.at[ACCOUNT_GLOBAL].name, "$G");
    assert_slice(options->accounts.at[ACCOUNT_SYSTEM].name, "$SYS");
    assert_true(options->accounts.at[ACCOUNT_GLOBAL].has_jetstream);
    options_free(options);
}

static void limits_may_be_left_open_by_zero_or_minus_one(void **state) {
    Options *options =
        must_load("max_payload: 0\nmax_pending: 0\nmax_control_line: 0\nmax_subs: -1\n"
                  "max_traced_msg_len: -1\n"
                  "jetstream { max_buffered_msgs: -1, max_buffered_size: -1\n"
                  "  limits { batch { max_msgs: -1, max_inflight_total: -1\n"
                  "                   max_inflight_per_stream: -1 } } }\n");
    assert_int_equal(options->max_payload, 1048576);
    assert_int_equal(options->max_pending, 64 * 1048576);
    assert_int_equal(options->max_control_line, 4096);
    options_free(options);
}

static void numbers_and_flags_may_stand_in_quotes(void **state) {
    Options *options = must_load("port: \"4300\"\nmax_payload: '2MB'\ndebug: \"yes\"");
    assert_int_equal(options->port, 4300);
    assert_int_equal(options->max_payload, 2 * 1048576);
    assert_true(options->debug);
    options_free(options);
}

static void a_websocket_handshake_may_be_given_in_seconds(void **state) {
    Buf errors = {0}, warnings = {0};
    Options *options = NULL;
    const char *text = "websocket { port: 8080, no_tls: true, handshake_timeout: 3 }";
    assert_int_equal(load(text, NULL, NULL, &errors, &warnings, &options), OK);
    assert_int_equal(warnings.len, 0);
    assert_int_equal(options->websocket.handshake_timeout_ns, INT64_C(3000000000));
    options_free(options);
}

static void values_that_look_otherwise_than_they_are_are_noted(void **state) {
    static const char *const cases[][2] = {
        {"server_name: caf\xE9", "f.conf:1:1: \"server_name\" holds bytes that are no UTF-8"},
        {"authorization { user: a, password: \"b\xC2\xA0\" }",
         "f.conf:1:26: \"password\" holds a blank that is no plain space"},
        {"server_name: \xE2\x80\x9C"
         "a\xE2\x80\x9D",
         "f.conf:1:1: \"server_name\" begins with a typographic quote"},
        {"gateway { name: a, port: 7222 }, leafnodes { remotes: [{ url: \"nats://hub\" }] }",
         "a leafnode remote has no cluster_name"},
        {"server_tags: [a, \"b\xE2\x80\x8B\"]", "f.conf:1:18: \"server_tags\" holds a blank"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf errors = {0}, warnings = {0};
        Options *options = NULL;
        assert_int_equal(load(cases[i][0], NULL, NULL, &errors, &warnings, &options), OK);
        if (strstr(buf_text(&options->oddities), cases[i][1]) == NULL)
            fail_msg("%s gave %s", cases[i][0], buf_text(&options->oddities));
        assert_int_equal(warnings.len, 0);
        options_free(options);
    }
}

static void scrubbing_is_set_in_several_ways(void **state) {
    static const struct {
        const char *text;
        int64_t interval_ns, rate;
    } cases[] = {
        {"jetstream { scrub: off }", 0, 20 * 1048576},
        {"jetstream { scrub: false }", 0, 20 * 1048576},
        {"jetstream { scrub: \"3d\" }", 3 * 86400 * SECOND, 20 * 1048576},
        {"jetstream { scrub: { interval: \"12h\", rate: \"5M\" } }", 12 * 3600 * SECOND,
         5 * 1048576},
        {"jetstream { scrub: { rate: 1000 } }", 7 * 86400 * SECOND, 1000},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Options *options = must_load(cases[i].text);
        assert_int_equal(options->jetstream.scrub_interval_ns, cases[i].interval_ns);
        assert_int_equal(options->jetstream.scrub_rate, cases[i].rate);
        options_free(options);
    }
}

static void storing_equal_payloads_once_can_be_switched_off(void **state) {
    static const struct {
        const char *text;
        bool server, account;
    } cases[] = {
        {"jetstream {}\naccounts { A { jetstream { max_streams: 1 } } }", true, true},
        {"jetstream { dedup: off }\naccounts { A { jetstream: enabled } }", false, true},
        {"jetstream { dedup: on }\naccounts { A { jetstream { dedup: off } } }", true, false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Options *options = must_load(cases[i].text);
        assert_int_equal(options->jetstream.dedup, cases[i].server);
        assert_int_equal(options->accounts.at[2].jetstream.dedup, cases[i].account);
        options_free(options);
    }
}

static void top_level_options_are_read(void **state) {
    Options *options = must_load(
        "server_name: one\nlisten: \"[::1]:4333\"\nhttp: 127.0.0.1:-1\nworkers: 3\n"
        "debug: true\ntrace: on\nlogtime: false\nlog_file: '/tmp/l'\nlog_size_limit: 1MB\n"
        "max_conn: 5\nmax_control_line: 2KB\nmax_payload: 64KB\nmax_pending: 128KB\n"
        "max_subs: 7\nmax_subscription_tokens: 8\nping_interval: \"30s\"\nping_max: 4\n"
        "write_deadline: 3s\nlame_duck_duration: \"40s\"\nlame_duck_grace_period: \"5s\"\n"
        "server_tags: [a, b]\nserver_metadata { k: v }\nfeature_flags { f: true }\n"
        "pid_file: p\nports_file_dir: q\nno_header_support: true\n"
        "jetstream { store_dir: s, max_mem: 1G, max_file: \"2G\", domain: hub, strict: false\n"
        "  sync_interval: \"10s\"\n  limits { max_ack_pending: 5, duplicate_window: \"1h\" } }\n");
    assert_slice(options->server_name, "one");
    assert_slice(options->host, "::1");
    assert_int_equal(options->port, 4333);
    assert_slice(options->http_host, "127.0.0.1");
    assert_int_equal(options->http_port, -1);
    assert_int_equal(options->workers, 3);
    assert_true(options->debug && options->trace && !options->logtime);
    assert_int_equal(options->log_size_limit, 1048576);
    assert_int_equal(options->max_connections, 5);
    assert_int_equal(options->max_control_line, 2048);
    assert_int_equal(options->max_payload, 65536);
    assert_int_equal(options->max_subs, 7);
    assert_int_equal(options->max_sub_tokens, 8);
    assert_int_equal(options->ping_interval_ns, 30 * SECOND);
    assert_int_equal(options->write_deadline_ns, 3 * SECOND);
    assert_int_equal(options->lame_duck_duration_ns, 40 * SECOND);
    assert_int_equal(options->lame_duck_grace_ns, 5 * SECOND);
    assert_int_equal(options->tags.count, 2);
    assert_slice(options->tags.at[1], "b");
    assert_int_equal(options->metadata.count, 2);
    assert_slice(options->metadata.at[1], "v");
    assert_true(options->feature_flags.len == 1 && options->feature_flags.at[0].is_on);
    assert_true(options->jetstream.is_enabled && !options->jetstream.is_strict);
    assert_slice(options->jetstream.store_dir, "s");
    assert_slice(options->jetstream.domain, "hub");
    assert_int_equal(options->jetstream.max_memory, 1000000000);
    assert_int_equal(options->jetstream.max_file, INT64_C(2) << 30);
    assert_int_equal(options->jetstream.sync_interval_ns, 10 * SECOND);
    assert_int_equal(options->jetstream.limits.max_ack_pending, 5);
    assert_int_equal(options->jetstream.limits.duplicate_window_ns, 3600 * SECOND);
    options_free(options);
}

static void accounts_and_users_are_read(void **state) {
    Options *options = must_load(
        "accounts {\n"
        " A { jetstream: enabled, users: [ {user: a, password: $2a$04$abcdefghijklmnopqrstuv} ]\n"
        "   default_permissions { publish: \"a.>\", allow_responses: { max: 3, expires: \"1m\" } "
        "}\n"
        "   mappings { x: y, z: [ {dest: z1, weight: 50%}, {dest: z2, weight: 50} ] }\n"
        "   limits { max_connections: 10, max_subs: 20, max_payload: 1kb } }\n"
        " B { jetstream { max_mem: 1MB, max_streams: 2 }\n"
        "   users: [ { user: b, pass: p, permissions { subscribe: {allow: [\"q.> g\", r], deny: d} "
        "} } ] }\n"
        " $SYS { users: [ { user: admin, password: p } ] }\n"
        "}\nno_auth_user: a\n");
    assert_int_equal(options->accounts.len, 4);
    const AccountOptions *a = &options->accounts.at[options_find_account(options, LIT("A"))];
    assert_true(a->has_jetstream);
    assert_int_equal(a->max_connections, 10);
    assert_int_equal(a->max_subs, 20);
    assert_int_equal(a->max_payload, 1024);
    assert_int_equal(a->mappings.len, 2);
    assert_int_equal(a->mappings.at[1].count, 2);
    assert_int_equal(a->mappings.at[1].dests[0].weight_percent, 50);
    const AccountOptions *b = &options->accounts.at[options_find_account(options, LIT("B"))];
    assert_int_equal(b->jetstream.max_memory, 1048576);
    assert_int_equal(b->jetstream.max_streams, 2);
    assert_int_equal(b->jetstream.max_file, -1);
    assert_false(options->accounts.at[ACCOUNT_GLOBAL].has_jetstream);

    const AuthorizationOptions *auth = &options->authorization;
    assert_int_equal(auth->users.len, 3);
    assert_slice(auth->users.at[0].password, "$2a$04$abcdefghijklmnopqrstuv");
    assert_true(auth->users.at[0].permissions.is_set);
    assert_slice(auth->users.at[0].permissions.publish.allow[0], "a.>");
    assert_true(auth->users.at[0].permissions.has_responses);
    assert_int_equal(auth->users.at[0].permissions.responses_max, 3);
    assert_int_equal(auth->users.at[0].permissions.responses_expire_ns, 60 * SECOND);
    assert_int_equal(auth->users.at[1].permissions.subscribe.allow_count, 2);
    assert_int_equal(auth->users.at[1].permissions.subscribe.deny_count, 1);
    assert_false(auth->users.at[1].permissions.publish.has_allow);
    assert_int_equal(auth->users.at[2].account, ACCOUNT_SYSTEM);
    assert_true(options->has_plain_passwords);
    options_free(options);
}

static void authorization_gives_users_of_the_global_account(void **state) {
    Options *options =
        must_load("authorization { default_permissions { publish: x }\n timeout: \"500ms\"\n"
                  " users: [ {user: a, password: b}, {user: c, password: d, permissions: {}} ] }");
    const AuthorizationOptions *auth = &options->authorization;
    assert_int_equal(auth->users.len, 2);
    assert_int_equal(auth->users.at[0].account, ACCOUNT_GLOBAL);
    assert_slice(auth->users.at[0].permissions.publish.allow[0], "x");
    assert_false(auth->users.at[1].permissions.publish.has_allow);
    assert_true(auth->timeout_s == 0.5);
    options_free(options);

    options = must_load("authorization { user: a, password: b }");
    assert_int_equal(options->authorization.users.len, 1);
    assert_slice(options->authorization.users.at[0].name, "a");
    options_free(options);
}

static void users_of_the_system_account_alone_let_others_in_without_any(void **state) {
    Options *options = must_load("accounts { $SYS { users: [ {user: s, password: p} ] } }");
    assert_int_equal(options->authorization.users.len, 2);
    assert_true(slice_equal(options->no_auth_user, options->authorization.users.at[1].name));
    assert_int_equal(options->authorization.users.at[1].account, ACCOUNT_GLOBAL);
    options_free(options);

    options =
        must_load("system_account: ADM\naccounts { ADM { users: [ {user: s, password: p} ] } }");
    assert_slice(options->accounts.at[ACCOUNT_SYSTEM].name, "ADM");
    assert_true(slice_equal(options->no_auth_user, options->authorization.users.at[1].name));
    options_free(options);
}

static void what_is_wrong_is_said_with_its_line(void **state) {
    static const char *const cases[][2] = {
        {"port 4222\nbogus: 1", "f.conf:2:1: unknown field \"bogus\"\n"},
        {"debug: 3", "f.conf:1:1: expected true or false for \"debug\", but got \"3\"\n"},
        {"jetstreem: on", "f.conf:1:1: unknown field \"jetstreem\", did you mean \"jetstream\"?\n"},
        {"maxPayloud: 1",
         "f.conf:1:1: unknown field \"maxPayloud\", did you mean \"max_payload\"?\n"},
        {"max_file_store: 1",
         "f.conf:1:1: unknown field \"max_file_store\": it belongs in jetstream { ... }\n"},
        {"port: [1]",
         "f.conf:1:1: expected a whole number for \"port\", such as 100 or 64MB, but got a list\n"},
        {"a1: 1\nb1: 2", "f.conf:1:1: unknown field \"a1\"\nf.conf:2:1: unknown field \"b1\"\n"},
        {"listen: \"a:b:1\"", "f.conf:1:1: could not parse address string \"a:b:1\"\n"},
        {"listen: \"a:b\"", "f.conf:1:1: could not parse port \"b\"\n"},
        {"listen: { }", "f.conf:1:1: expected port or host:port, got a block; instead of a block "
                        "write, for example, listen: \"127.0.0.1:4222\"\n"},
        {"ping_interval: \"abc\"",
         "f.conf:1:1: error parsing ping_interval: time: invalid duration \"abc\"; write, for "
         "example, \"250ms\", \"2m\" or \"1h30m\"\n"},
        {"lame_duck_duration: \"5s\"",
         "f.conf:1:1: invalid lame_duck_duration of 5s, minimum is 30 seconds\n"},
        {"server_name: 'a b'", "f.conf:1:1: server name cannot contain spaces\n"},
        {"max_payload: 3GB", "f.conf:1:1: max_payload value is too big: at most 2147483647\n"},
        {"workers: 0", "f.conf:1:1: workers value can not be less than 1\n"},
        {"write_timeout: foo", "f.conf:1:1: write_timeout must be 'default', 'close' or 'retry'\n"},
        {"jetstream: foo",
         "f.conf:1:1: Expected 'enabled' or 'disabled' for string value, got 'foo'\n"},
        {"jetstream: 5",
         "f.conf:1:1: Expected map, bool or string to define JetStream, got a whole number; "
         "instead of \"5\" write, for example, jetstream: { max_file: 10GB }\n"},
        {"jetstream { cipher: foo, key: a }", "f.conf:1:13: Unknown cipher type: \"foo\"\n"},
        {"jetstream { takeover: half }",
         "f.conf:1:13: takeover must be \"whole\", \"partial\" or \"off\"\n"},
        {"jetstream { key: 5 }", "f.conf:1:13: expected a string for \"key\", such as \"text\" "
                                 "with quotes, but got a whole number\n"},
        {"jetstream {\n bogus: 1 }", "f.conf:2:2: unknown field \"bogus\"\n"},
        {"store_dir: a\njetstream { store_dir: b }",
         "f.conf:2:13: Duplicate 'store_dir' configuration\n"},
        {"jetstream { limits { duplicate_window: 1 } }",
         "f.conf:1:22: expected a string for \"duplicate_window\", such as \"text\" with quotes, "
         "but got a whole number\n"},
        {"authorization { user: a, token: t }", "f.conf:1:1: Cannot have a user/pass and token\n"},
        {"authorization { user: a, users: [{user: b, password: c}] }",
         "f.conf:1:1: Can not have a single user/pass and a users array\n"},
        {"authorization { users: [{user: b, password: c},\n {user: b, password: d}] }",
         "f.conf:2:2: Duplicate user \"b\" detected\n"},
        {"authorization { users: 4 }",
         "f.conf:1:17: Expected users field to be an array, got 4; instead of \"4\" write, for "
         "example, users: [{ user: app, password: $APP_PASSWORD }]\n"},
        {"authorization { users: [{password: c}] }", "f.conf:1:25: User entry requires a user\n"},
        {"authorization { users: [{user: b, permissions {publish: \"a..b\"}}] }",
         "f.conf:1:48: subject \"a..b\" is not a valid subject\n"},
        {"accounts { A { msg_trace: \"a.*\" } }",
         "f.conf:1:16: Trace destination \"a.*\" is not valid\n"},
        {"accounts { A { trace_dest: 5 } }", "f.conf:1:16: Expected account message trace "
                                             "\"trace_dest\" to be a string or a map/struct, "
                                             "got a whole number\n"},
        {"accounts { A { msg_trace: {dest: x, sampling: \"x%\"} } }",
         "f.conf:1:37: Invalid trace destination sampling value \"x%\"\n"},
        {"accounts { A { msg_trace: {dest: x, sampling: 101} } }",
         "f.conf:1:37: Ttrace destination sampling value 101 is invalid, needs to be [1..100]\n"},
        {"accounts { A { msg_trace: {sampling: 5} } }",
         "f.conf:1:16: Trace destination sampling ignored since no destination was set\n"},
        {"accounts { $G {} }", "f.conf:1:12: \"$G\" is a Reserved Account\n"},
        {"accounts: [A, A]", "f.conf:1:15: Duplicate Account Entry: A\n"},
        {"accounts { A: 1 }", "f.conf:1:12: Expected map entries for accounts\n"},
        {"mappings { a: [{dest: b}] }",
         "f.conf:1:16: Missing weight for mapping destination \"b\"\n"},
        {"mappings { a: [{dest: b, weight: 101}] }",
         "f.conf:1:26: Invalid weight 101 for mapping destination\n"},
        {"mappings { \"a..b\": c }", "f.conf:1:12: Subject \"a..b\" is not a valid subject\n"},
        {"feature_flags { a: 1 }",
         "f.conf:1:17: error parsing feature flag \"a\": expected bool, got a whole number\n"},
        {"a: [", "Parse error on line 1: 'Unexpected EOF processing array.' (f.conf:1:5): the "
                 "array that begins in line 1 is not closed\n"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf errors = {0}, warnings = {0};
        Options *options = NULL;
        assert_int_equal(load(cases[i][0], NULL, NULL, &errors, &warnings, &options), ERR_SYNTAX);
        assert_string_equal(buf_text(&errors), cases[i][1]);
        buf_done(&errors);
        buf_done(&warnings);
    }
}

static const char *some_variables(void *cookie, const char *name) {
    static const char *const set[][2] = {
        {"DIGITS", "12345678"},   {"SIZE", "5MB"},      {"WORD", "true"},
        {"SPACED", "two words"},  {"SEMICOLON", "a;b"}, {"COMMA", "a,b"},
        {"BRACE", "a}b"},         {"DASH", "-x"},       {"QUOTE", "it's"},
        {"BACKSLASH", "a\\b"},    {"LIST", "[a"},       {"DOLLAR", "$ecret"},
        {"QUOTED", "'7\"'"},      {"LINE_END", "7\n"},  {"EMPTY", ""},
        {"EMPTY_QUOTED", "\"\""}, {"BLANK", " \n"},     {"SHA", "$6$salt$hash"},
        {"BCRYPT", "$2x$04$a"}};
    for (size_t i = 0; i < sizeof set / sizeof set[0]; i++)
        if (strcmp(name, set[i][0]) == 0)
            return set[i][1];
    return NULL;
}

static Status load_with_variables(const char *text, Buf *errors, Options **out) {
    static const ConfSource variables = {NULL, no_file, some_variables};
    Buf warnings = {0};
    Status status = options_parse(NULL, NULL, LIT("f.conf"), slice_of_text(text), &variables,
                                  errors, &warnings, out);
    buf_done(&warnings);
    return status;
}

static void a_password_from_the_environment_is_text_whatever_it_looks_like(void **state) {
    static const char *const cases[][2] = {
        {"DIGITS", "12345678"},  {"SIZE", "5MB"},      {"WORD", "true"},
        {"SPACED", "two words"}, {"SEMICOLON", "a;b"}, {"COMMA", "a,b"},
        {"BRACE", "a}b"},        {"DASH", "-x"},       {"QUOTE", "it's"},
        {"BACKSLASH", "a\\b"},   {"LIST", "[a"},       {"DOLLAR", "$ecret"},
        {"QUOTED", "7\""},       {"LINE_END", "7"},    {"BCRYPT", "$2x$04$a"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf text = {0}, errors = {0};
        Options *options = NULL;
        buf_printf(&text,
                   "server_name: $DIGITS\nauthorization { user: $%s, password: $%s }\n"
                   "jetstream { key: $DIGITS }\nleafnodes { authorization { user: u, pass: $%s } }",
                   cases[i][0], cases[i][0], cases[i][0]);
        if (load_with_variables(buf_text(&text), &errors, &options) != OK)
            fail_msg("%s\n%s", buf_text(&text), buf_text(&errors));
        assert_slice(options->server_name, "12345678");
        assert_slice(options->jetstream.key, "12345678");
        assert_slice(options->authorization.users.at[0].name, cases[i][1]);
        assert_slice(options->authorization.users.at[0].password, cases[i][1]);
        assert_slice(options->leafnodes.password, cases[i][1]);
        options_free(options);
        buf_done(&text);
        buf_done(&errors);
    }
}

static void a_secret_left_empty_by_its_variable_is_refused(void **state) {
    static const char *const uses[][2] = {
        {"authorization { token: $%s }", "\"token\""},
        {"authorization { user: u, password: $%s }", "\"password\""},
        {"authorization { user: $%s, password: p }", "\"user\""},
        {"authorization { users: [ {user: u, pass: $%s} ] }", "\"pass\""},
        {"authorization { users: [ {nkey: $%s} ] }", "\"nkey\""},
        {"accounts { A { users: [ {user: u, password: $%s} ] } }", "\"password\""},
        {"leafnodes { authorization { user: u, password: $%s } }", "\"password\""},
        {"leafnodes { authorization { nkey: $%s } }", "\"nkey\""},
        {"leafnodes { authorization { users: [ {user: u, password: $%s} ] } }", "\"password\""},
        {"websocket { authorization: $%s }", "\"authorization\""},
        {"operator: $%s", "\"operator\""},
        {"jetstream { key: $%s }", "\"key\""},
    };
    static const char *const names[] = {"EMPTY", "EMPTY_QUOTED", "BLANK", "OF_THE_FILE"};
    for (size_t i = 0; i < sizeof uses / sizeof uses[0]; i++)
        for (size_t k = 0; k < sizeof names / sizeof names[0]; k++) {
            Buf text = {0}, errors = {0};
            Options *options = NULL;
            Slice use = slice_of_text(uses[i][0]);
            size_t at = slice_find(use, '%');
            buf_printf(&text, "OF_THE_FILE: ''\n%.*s%s%s\nunused: $OF_THE_FILE", (int)at, use.ptr,
                       names[k], use.ptr + at + 2);
            assert_int_equal(load_with_variables(buf_text(&text), &errors, &options), ERR_SYNTAX);
            if (!strstr(buf_text(&errors), uses[i][1]) || !strstr(buf_text(&errors), names[k]))
                fail_msg("%s\n%s", buf_text(&text), buf_text(&errors));
            buf_done(&text);
            buf_done(&errors);
        }
}

static void hashes_of_unknown_kinds_are_refused_by_user(void **state) {
    static const char *const cases[][2] = {
        {"authorization { user: joe, password: $6$salt$hashhashhash }", "password of user joe"},
        {"authorization { user: joe, password: \"$6$hash\" }", "password of user joe"},
        {"authorization { user: joe, password: $SHA }", "password of user joe"},
        {"authorization { token: \"$argon2id$hash\" }", "the token is"},
        {"authorization { users: [ {user: joe, pass: \"$1$hash\"} ] }", "pass of user joe"},
        {"accounts { A { users: [ {pass: \"$y$hash\", username: joe} ] } }", "pass of user joe"},
        {"leaf { authorization { user: joe, password: \"$5$hash\" } }", "password of user joe"},
        {"leaf { authorization { users: [{user: joe, pass: \"$5$hash\"}] } }", "pass of user joe"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf errors = {0};
        Options *options = NULL;
        assert_int_equal(load_with_variables(cases[i][0], &errors, &options), ERR_SYNTAX);
        if (!strstr(buf_text(&errors), cases[i][1]) || strstr(buf_text(&errors), "hashhash") ||
            strstr(buf_text(&errors), "$hash"))
            fail_msg("%s\n%s", cases[i][0], buf_text(&errors));
        buf_done(&errors);
    }
}

static void variables_that_are_no_values_are_told_where_text_will_not_do(void **state) {
    Buf errors = {0};
    Options *options = NULL;
    assert_int_equal(load_with_variables("port: $LIST", &errors, &options), ERR_SYNTAX);
    assert_string_equal(
        buf_text(&errors),
        "f.conf:1:1: expected a whole number for \"port\", such as 100 or 64MB, but got the value "
        "of $LIST, a string: variable reference for 'LIST' could not be parsed: Parse error on "
        "line "
        "1: 'Expected an array value terminator \",\" or an array terminator \"]\", but got 'EOF' "
        "instead.' (environment:1:6)\n");
    buf_done(&errors);
}

static void the_block_of_leafnodes_is_read_whole(void **state) {
    Buf errors = {0}, warnings = {0};
    Options *options = NULL;
    const char *text =
        "accounts { A { users: [ {user: a, password: a} ] } }\n"
        "leafnodes { listen: \"127.0.0.1:-1\", no_advertise: true, min_version: \"2.9.0\",\n"
        "  authorization { users: [ {user: u, pass: p, account: A} ], timeout: 3 }, compression: "
        "off,\n"
        "  reconnect: \"3s\", isolate_leafnode_interest: true, remotes: [\n"
        "    { urls: [\"nats-leaf://u%40:p%3a@[::1]:99\", \"nats://h\"], account: A, hub: true,\n"
        "      deny_imports: [a.b, \"c.>\"], deny_export: d, no_randomize: true } ] }\n";
    if (load(text, NULL, NULL, &errors, &warnings, &options) != OK)
        fail_msg("%s", buf_text(&errors));
    assert_string_equal(buf_text(&warnings), "");
    const LeafOptions *leafnodes = &options->leafnodes;
    assert_true(slice_equal(leafnodes->host, LIT("127.0.0.1")));
    assert_int_equal(leafnodes->port, -1);
    assert_true(leafnodes->no_advertise && leafnodes->is_isolated);
    assert_int_equal(leafnodes->user_count, 1);
    size_t account = options_find_account(options, LIT("A"));
    assert_int_equal(leafnodes->users[0].account, account);
    assert_int_equal(leafnodes->reconnect_ns, INT64_C(3000000000));
    assert_int_equal(leafnodes->remote_count, 1);
    const LeafRemoteOptions *remote = &leafnodes->remotes[0];
    assert_int_equal(remote->url_count, 2);
    assert_true(slice_equal(remote->urls[0].host, LIT("::1")));
    assert_true(slice_equal(remote->urls[0].user, LIT("u@")));
    assert_true(slice_equal(remote->urls[0].password, LIT("p:")));
    assert_int_equal(remote->urls[0].port, 99);
    assert_int_equal(remote->urls[1].port, 7422);
    assert_int_equal(remote->account, account);
    assert_int_equal(remote->deny_import_count, 2);
    assert_int_equal(remote->deny_export_count, 1);
    assert_true(remote->is_hub && remote->is_in_order);
    options_free(options);
    buf_done(&errors);
    buf_done(&warnings);
}

static void compression_of_leafnodes_is_taken_in_each_form(void **state) {
    static const struct {
        const char *text;
        CompressionMode mode;
    } cases[] = {
        {"{ rtt_thresholds: [\"10ms\", \"50ms\"] }", COMPRESSION_S2_AUTO},
        {"{ mode: s2_auto, rtts: [\"10ms\"] }", COMPRESSION_S2_AUTO},
        {"{ mode: off, thresholds: [] }", COMPRESSION_OFF},
        {"{}", COMPRESSION_S2_AUTO},
        {"s2_fast", COMPRESSION_S2_FAST},
        {"\"\"", COMPRESSION_S2_AUTO},
        {"true", COMPRESSION_S2_AUTO},
        {"accept", COMPRESSION_ACCEPT},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf text = {0}, errors = {0}, warnings = {0};
        Options *options = NULL;
        buf_printf(
            &text,
            "leafnodes { compression: %s\n remotes: [ { url: \"nats://h\", compression: %s } "
            "] }",
            cases[i].text, cases[i].text);
        if (load(buf_text(&text), NULL, NULL, &errors, &warnings, &options) != OK || warnings.len)
            fail_msg("%s\n%s%s", buf_text(&text), buf_text(&errors), buf_text(&warnings));
        assert_int_equal(options->leafnodes.compression.mode, cases[i].mode);
        assert_int_equal(options->leafnodes.remotes[0].compression.mode, cases[i].mode);
        options_free(options);
        buf_done(&text);
        buf_done(&errors);
        buf_done(&warnings);
    }
}

static void resolver_tls_beside_a_plain_url_gets_a_warning(void **state) {
    Buf errors = {0}, warnings = {0};
    Options *options = NULL;
    assert_int_equal(load("resolver: URL(http://h/)\nresolver_tls { insecure: true }", NULL, NULL,
                          &errors, &warnings, &options),
                     OK);
    assert_non_null(strstr(buf_text(&options->oddities), "resolver_tls has no effect"));
    options_free(options);
    buf_done(&errors);
    buf_done(&warnings);
}

static void leafnodes_that_make_no_sense_are_refused(void **state) {
    static const char *const cases[][2] = {
        {"leafnodes: 5", "Expected map to define a leafnode"},
        {"leafnodes { foo: 1 }", "foo"},
        {"leafnodes { min_version: \"2.7.0\" }", "the minimum version should be at least 2.8.0"},
        {"leafnodes { compression { bogus: 1 } }", "unknown field \"bogus\""},
        {"leafnodes { compression { rtts: [\"x\"] } }", "wants durations"},
        {"leafnodes { compression { rtts: ['2s', '1s'] } }", "ascending order"},
        {"leaf { remotes: [ {url: 'ws://h', proxy: {url: 'ftp://p'}} ] }", "must be http or https"},
        {"leafnodes { compression: fastest }", "unknown compression mode \"fastest\""},
        {"leafnodes { remotes: [ {url: \"nats://h:x\"} ] }", "error parsing leafnode url"},
        {"leafnodes { remotes: [ {url: \"nats://u:p/w@h:x\"} ] }", "leafnode url [\"h:x\"]"},
        {"leafnodes { remotes: [ {account: A} ] }", "has no url"},
        {"leafnodes { remotes: [ {url: \"nats://h\", deny_imports: \"a..b\"} ] }",
         "not a valid subject"},
        {"leafnodes { authorization { user: a, users: [ {user: b} ] } }",
         "single user/pass and a users"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf errors = {0}, warnings = {0};
        Options *options = NULL;
        assert_int_equal(load(cases[i][0], NULL, NULL, &errors, &warnings, &options), ERR_SYNTAX);
        if (!strstr(buf_text(&errors), cases[i][1]))
            fail_msg("%s\n%s", cases[i][0], buf_text(&errors));
        buf_done(&errors);
        buf_done(&warnings);
    }
}

static void options_of_later_releases_are_refused_by_name(void **state) {
    static const char *const cases[][2] = {
        {"tls { cert_store: WindowsCurrentUser }", "cert_store"},
        {"jetstream { tpm { keys_file: a } }", "tpm"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf errors = {0}, warnings = {0}, want = {0};
        Options *options = NULL;
        buf_printf(&want, "option \"%s\" is not supported yet", cases[i][1]);
        assert_int_equal(load(cases[i][0], NULL, NULL, &errors, &warnings, &options), ERR_SYNTAX);
        if (strstr(buf_text(&errors), buf_text(&want)) == NULL)
            fail_msg("%s\n%s", cases[i][0], buf_text(&errors));
        buf_done(&errors);
        buf_done(&warnings);
        buf_done(&want);
    }
}

static void what_asks_for_nothing_is_accepted(void **state) {
    options_free(must_load("cluster {}\ntls {}\nsyslog: false\nhttps_port: 0\naccounts { A { "
                           "exports: [], imports: [] } }"));
    options_free(must_load("prof_block_rate: 1\nconnect_error_reports: 5\nno_sublist_cache: true\n"
                           "jetstream { unique_tag: az, max_buffered_msgs: 5, cipher: aes }"));
    options_free(must_load("PORT_OF_MINE: 4333\nport: $PORT_OF_MINE"));
}

static void numbers_for_durations_are_seconds_with_a_warning(void **state) {
    Buf errors = {0}, warnings = {0};
    Options *options = NULL;
    assert_int_equal(load("ping_interval: 5", NULL, NULL, &errors, &warnings, &options), OK);
    assert_int_equal(options->ping_interval_ns, 5 * SECOND);
    assert_string_equal(buf_text(&warnings),
                        "f.conf:1:1: invalid use of field \"ping_interval\": ping_interval should "
                        "be converted to a duration\n");
    options_free(options);
    buf_done(&warnings);
    buf_done(&errors);
}

static void the_command_line_wins(void **state) {
    char *args[] = {"/x/nats-server", "-p",     "-1", "--name=n", "-DV", "-js",
                    "-sd=/s",         "--user", "u",  "--pass=p", NULL};
    Buf errors = {0}, warnings = {0};
    CommandLine line;
    Options *options = NULL;

    assert_int_equal(command_line_parse(10, args, &errors, &line), OK);
    assert_true(line.is_nats_server);
    assert_int_equal(
        load("port: 5000\ndebug: false\nserver_name: m", &line, NULL, &errors, &warnings, &options),
        OK);
    assert_int_equal(options->port, -1);
    assert_slice(options->server_name, "n");
    assert_true(options->debug && options->trace && options->jetstream.is_enabled);
    assert_slice(options->jetstream.store_dir, "/s");
    assert_int_equal(options->authorization.users.len, 1);
    assert_slice(options->authorization.users.at[0].password, "p");
    options_free(options);
    command_line_done(&line);
    buf_done(&errors);
    buf_done(&warnings);
}

static void starts_are_refused_when_options_contradict(void **state) {
    static const char *const cases[][2] = {
        {"lame_duck_grace_period: \"5m\"",
         "lame duck grace period (5m0s) should be strictly lower than lame duck duration (2m0s)"},
        {"max_payload: 2MB\nmax_pending: 1MB",
         "max_payload (2097152) cannot be higher than max_pending (1048576)"},
        {"system_account: X", "error resolving system account: account missing"},
        {"no_auth_user: d\nauthorization { users: [{user: a, password: b}] }",
         "no_auth_user: \"d\" not present as user or nkey in authorization block or account "
         "configuration"},
        {"jetstream: enabled\naccounts { $SYS { jetstream: enabled } }",
         "jetstream can not be enabled on the system account"},
        {"client_advertise: \"me:x\"",
         "Error setting server INFO with ClientAdvertise value of me:x, err=strconv.Atoi: parsing "
         "\"x\": invalid syntax"},
        {"client_advertise: \"nats://me:1\"",
         "Error setting server INFO with ClientAdvertise value of nats://me:1, err=address "
         "nats://me:1: too many colons in address"},
        {"client_advertise: \"[::1\"",
         "Error setting server INFO with ClientAdvertise value of [::1, err=address [::1: missing "
         "']' in address"},
        {"websocket { advertise: \"me:65536\" }",
         "Unable to get websocket connect URLs: me:65536, err=address me:65536: port is out of "
         "range"},
        {"leafnodes { advertise: \"::1\" }", "Error setting server INFO with LeafNode.Advertise "
                                             "value of ::1, err=address ::1: too many "
                                             "colons in address"},
        {"ping_interval: \"-1s\"", "ping_interval can not be negative"},
        {"jetstream { domain: a.b }",
         "invalid domain name: may not contain \".\", \"*\", \">\" or blanks"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf error = {0};
        Options *options = must_load(cases[i][0]);
        assert_int_equal(options_check_start(options, &error), ERR_SYNTAX);
        assert_string_equal(buf_text(&error), cases[i][1]);
        options_free(options);
        buf_done(&error);
    }
}

static void a_domain_must_fit_into_subjects(void **state) {
    char text[512];
    for (int len = LIMIT_DOMAIN_BYTES; len <= LIMIT_DOMAIN_BYTES + 1; len++) {
        Buf error = {0};
        (void)snprintf(text, sizeof text, "jetstream { domain: x%0*d }", len - 1, 0);
        Options *options = must_load(text);
        bool fits = len <= LIMIT_DOMAIN_BYTES;
        assert_int_equal(options_check_start(options, &error), fits ? OK : ERR_SYNTAX);
        assert_string_equal(buf_text(&error),
                            fits ? "" : "invalid domain name: longer than 255 bytes");
        options_free(options);
        buf_done(&error);
    }
}

static void feature_flags_are_as_configured_or_their_defaults(void **state) {
    Options *options = must_load("feature_flags { js_ack_fc_v2: true, js_raft_delete_range: false, "
                                 "other: true, JS_API_REPLY_V2: true }");
    Buf shown = {0};
    feature_flags_write(&shown, options);
    assert_string_equal(buf_text(&shown), "{\"js_ack_fc_v2\":true,\"js_api_reply_v2\":false,"
                                          "\"js_raft_delete_range\":false,"
                                          "\"js_snapshot_sources\":false}");
    assert_true(feature_flag_is_on(options, FLAG_LONG_ACKS));
    assert_false(feature_flag_is_on(options, LIT("other")));
    assert_false(feature_flag_is_known(LIT("other")));
    buf_done(&shown);
    options_free(options);
}

static void a_reload_takes_all_but_what_waits_for_a_restart(void **state) {
    static const struct {
        const char *old, *now, *restart, *changed;
    } cases[] = {
        {"port: 1", "port: 1", "", ""},
        {"jetstream: off", "jetstream: on\nstore_dir: x", "", "jetstream\n"},
        {"port: 1", "port: 2\ndebug: yes", "Port: old=1, new=2\n", "debug = true\n"},
        {"server_name: a", "server_name: b", "ServerName: old=a, new=b\n", ""},
        {"debug: no", "debug: yes\nmax_payload: 5", "", "debug = true\nmax_payload = 5\n"},
        {"ping_interval: 1s", "ping_interval: \"90s\"", "", "ping_interval = 1m30s\n"},
        {"jetstream { store_dir: a, max_file: 1G }", "jetstream { store_dir: b, max_file: 2G }",
         "StoreDir: old=a, new=b\n", "max_file_store = 2000000000\njetstream\n"},
        {"jetstream { store_dir: a, domain: d }", "port: 0", "", "enabled = false\njetstream\n"},
        {"server_tags: [a]", "server_tags: [a, b]", "", "server_tags = [a b]\n"},
        {"max_subs: 5", "max_subs: 6\nmax_pending: 70M", "",
         "max_pending = 70000000\nmax_subscriptions = 6\n"},
        {"feature_flags { b: true, a: false }", "feature_flags { a: false, b: true }", "", ""},
        {"", "feature_flags { js_ack_fc_v2: true }",
         "FeatureFlags: old=map[], new=map[js_ack_fc_v2:true]\n", "feature_flags\n"},
        {"accounts { A {} }", "accounts { A {}, B {} }", "", "accounts\n"},
        {"accounts { A {}, B {} }", "accounts { B {users: [{user: u, password: p}]} }", "",
         "accounts\n"},
        {"accounts { A {} }\nsystem_account: A", "accounts { B {} }\nsystem_account: B",
         "SystemAccount: old=A, new=B\n", "accounts\n"},
        {"authorization { user: a, password: b }", "authorization { user: a, password: c }", "",
         "authorization\n"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf restart = {0}, changed = {0}, warnings = {0}, again = {0}, unused = {0};
        Options *old = must_load(cases[i].old), *now = NULL;
        old->jetstream.is_open = old->jetstream.is_enabled;
        assert_int_equal(load(cases[i].now, NULL, old, &restart, &warnings, &now), OK);
        options_compare(old, now, &restart, &changed);
        options_compare_blocks(old, now, &changed);
        assert_string_equal(buf_text(&restart), cases[i].restart);
        assert_string_equal(buf_text(&changed), cases[i].changed);
        options_compare(old, now, &again, &unused); /* what waits was taken back */
        assert_int_equal(again.len, 0);
        options_free(old);
        options_free(now);
        buf_done(&restart);
        buf_done(&changed);
        buf_done(&warnings);
        buf_done(&again);
        buf_done(&unused);
    }
}

static bool holds(Slice text, const char *word) {
    return memmem(text.ptr, text.len, word, strlen(word)) != NULL;
}

static void keys_are_forgotten_and_still_compared(void **state) {
    static const struct {
        const char *old, *now;
        bool waits;
        const char *changed;
    } cases[] = {
        {"jetstream { key: one }", "jetstream { key: one }", false, ""},
        {"K: one\njetstream { key: $K }", "K: one\njetstream { key: $K }", false, ""},
        {"jetstream { key: one }", "jetstream { key: \"tw\\x6f\", prev_key: one }", false,
         "key\njetstream\n"},
        {"jetstream { key: one }", "jetstream { key: two, prev_key: three }", true, ""},
        {"jetstream { key: one }", "jetstream { key: two }", true, ""},
        {"jetstream { key: one }", "jetstream {}", true, ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf error = {0}, changed = {0}, warnings = {0}, shown = {0};
        Options *old = must_load(cases[i].old), *now = NULL;
        assert_true(slice_equal(old->jetstream.key, LIT("one")));
        options_forget_keys(old);
        assert_int_equal(old->jetstream.key.len, 3);
        assert_false(holds(old->jetstream.key, "one"));
        conf_write_json(&shown, conf_root(old->conf));
        assert_false(holds(buf_slice(&shown), "one"));
        assert_int_equal(load(cases[i].now, NULL, old, &error, &warnings, &now), OK);
        old->jetstream.is_open = true;
        options_compare(old, now, &error, &changed);
        options_compare_blocks(old, now, &changed);
        assert_int_equal(error.len > 0, cases[i].waits);
        if (!cases[i].waits)
            assert_string_equal(buf_text(&changed), cases[i].changed);
        options_free(old);
        options_free(now);
        buf_done(&error);
        buf_done(&changed);
        buf_done(&warnings);
        buf_done(&shown);
    }
    Options *shared = must_load("K: one\njetstream { key: $K }\n"
                                "authorization { user: a, password: $K }");
    options_forget_keys(shared);
    assert_true(slice_equal(shared->authorization.password, LIT("one")));
    options_free(shared);
}

static void accounts_keep_their_indexes_over_a_reload(void **state) {
    Buf error = {0}, warnings = {0};
    Options *old = must_load("accounts { A {}, B {} }"), *now = NULL;
    assert_int_equal(load("accounts { B {}, A {} }", NULL, old, &error, &warnings, &now), OK);
    assert_int_equal(options_find_account(now, LIT("A")), options_find_account(old, LIT("A")));
    assert_int_equal(options_find_account(now, LIT("B")), options_find_account(old, LIT("B")));
    options_free(old);
    options_free(now);
    buf_done(&error);
    buf_done(&warnings);
}

static void the_digest_is_that_of_the_values(void **state) {
    Options *one = must_load("port: 4222\ndebug: yes"),
            *two = must_load("# other\ndebug = true, port 4222"),
            *other = must_load("port: 4223\ndebug: yes");
    assert_string_equal(one->digest, two->digest);
    assert_string_not_equal(one->digest, other->digest);
    assert_int_equal(strlen(one->digest), 7 + 64);
    Options *known =
        must_load("X: 4222\nport: $X\n"); /* what nats-server prints for these values */
    assert_string_equal(known->digest,
                        "sha256:379c40ebde1eb2ec39ca129bfebd816184e7d146c335e9eac0dafab53952a65b");
    options_free(known);
    options_free(one);
    options_free(two);
    options_free(other);
}

/* Without quotes the language reads 2m as two million. */
static void bare_minutes_are_minutes_everywhere(void **state) {
    Buf errors = {0}, warnings = {0};
    Options *options = NULL;
    assert_int_equal(
        load("jetstream { sync_interval: 2m, limits { duplicate_window: 3M } }\n"
             "ping_interval: 1m\nlame_duck_duration: 4m\nauthorization { timeout: 1m, users [ "
             "{ user: a, permissions { allow_responses { expires: 5m } } } ] }",
             NULL, NULL, &errors, &warnings, &options),
        OK);
    assert_int_equal(options->jetstream.sync_interval_ns, 120 * SECOND);
    assert_int_equal(options->jetstream.limits.duplicate_window_ns, 180 * SECOND);
    assert_int_equal(options->ping_interval_ns, 60 * SECOND);
    assert_int_equal(options->lame_duck_duration_ns, 240 * SECOND);
    assert_true(options->authorization.timeout_s == 60);
    assert_int_equal(options->authorization.users.at[0].permissions.responses_expire_ns,
                     300 * SECOND);
    assert_non_null(strstr(buf_text(&warnings),
                           "f.conf:1:13: invalid use of field \"sync_interval\": 2m without quotes "
                           "is the number 2000000; it is taken as minutes, write \"2m\"\n"));
    options_free(options);
    buf_done(&errors);
    buf_done(&warnings);
}

static void other_letters_behind_a_bare_number_are_no_duration(void **state) {
    static const char *const texts[] = {"ping_interval: 2k",
                                        "write_deadline: 2mb",
                                        "jetstream { sync: 1G }",
                                        "lame_duck_duration: -1m",
                                        "jetstream { scrub: 5K }",
                                        "authorization { timeout: 2ki }",
                                        "ping_interval: 9000000000000m"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        Buf errors = {0}, warnings = {0};
        Options *options = NULL;
        assert_int_equal(load(texts[i], NULL, NULL, &errors, &warnings, &options), ERR_SYNTAX);
        assert_true(errors.len > 0);
        buf_done(&errors);
        buf_done(&warnings);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_configured_gives_the_defaults),
        cmocka_unit_test(limits_may_be_left_open_by_zero_or_minus_one),
        cmocka_unit_test(numbers_and_flags_may_stand_in_quotes),
        cmocka_unit_test(a_websocket_handshake_may_be_given_in_seconds),
        cmocka_unit_test(values_that_look_otherwise_than_they_are_are_noted),
        cmocka_unit_test(scrubbing_is_set_in_several_ways),
        cmocka_unit_test(storing_equal_payloads_once_can_be_switched_off),
        cmocka_unit_test(top_level_options_are_read),
        cmocka_unit_test(accounts_and_users_are_read),
        cmocka_unit_test(authorization_gives_users_of_the_global_account),
        cmocka_unit_test(users_of_the_system_account_alone_let_others_in_without_any),
        cmocka_unit_test(what_is_wrong_is_said_with_its_line),
        cmocka_unit_test(options_of_later_releases_are_refused_by_name),
        cmocka_unit_test(a_password_from_the_environment_is_text_whatever_it_looks_like),
        cmocka_unit_test(a_secret_left_empty_by_its_variable_is_refused),
        cmocka_unit_test(hashes_of_unknown_kinds_are_refused_by_user),
        cmocka_unit_test(variables_that_are_no_values_are_told_where_text_will_not_do),
        cmocka_unit_test(the_block_of_leafnodes_is_read_whole),
        cmocka_unit_test(resolver_tls_beside_a_plain_url_gets_a_warning),
        cmocka_unit_test(compression_of_leafnodes_is_taken_in_each_form),
        cmocka_unit_test(leafnodes_that_make_no_sense_are_refused),
        cmocka_unit_test(what_asks_for_nothing_is_accepted),
        cmocka_unit_test(numbers_for_durations_are_seconds_with_a_warning),
        cmocka_unit_test(bare_minutes_are_minutes_everywhere),
        cmocka_unit_test(other_letters_behind_a_bare_number_are_no_duration),
        cmocka_unit_test(the_command_line_wins),
        cmocka_unit_test(starts_are_refused_when_options_contradict),
        cmocka_unit_test(a_domain_must_fit_into_subjects),
        cmocka_unit_test(feature_flags_are_as_configured_or_their_defaults),
        cmocka_unit_test(a_reload_takes_all_but_what_waits_for_a_restart),
        cmocka_unit_test(keys_are_forgotten_and_still_compared),
        cmocka_unit_test(accounts_keep_their_indexes_over_a_reload),
        cmocka_unit_test(the_digest_is_that_of_the_values),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
