#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "config/command_line.h"
#include "config/options.h"

static Status no_file(void *cookie, const char *path, Buf *out_text, Buf *out_error) {
    return ERR_NOT_FOUND;
}

static const char *no_variable(void *cookie, const char *name) {
    return NULL;
}

static Status load(const char *text, const CommandLine *line, Buf *errors, Buf *warnings,
                   Options **out) {
    static const ConfSource source = {NULL, no_file, no_variable};
    return options_parse(line, NULL, LIT("f.conf"), slice_of_text(text), &source, errors, warnings,
                         out);
}

static void assert_slice(Slice have, const char *want) {
    if (!slice_equal(have, slice_of_text(want)))
        fail_msg("have \"%.*s\", want \"%s\"", SLICE_ARG(have), want);
}

static void the_block_is_read_whole(void **state) {
    Buf errors = {0}, warnings = {0};
    Options *options = NULL;
    const char *text =
        "cluster { name: C1, listen: \"127.0.0.1:6222\", advertise: \"h:1\", no_advertise: true\n"
        "  authorization { user: u, password: p, timeout: 3 }, pool_size: 5, accounts: [A]\n"
        "  routes: [\"nats-route://a%40:b@[::1]:99\", \"nats://h\", \"tls://i:7/\", host]\n"
        "  permissions { import: \"a.>\", export: { deny: b } }, compression: s2_fast\n"
        "  connect_retries: 4, connect_backoff: true, ping_interval: \"5s\", ping_max: 7\n"
        "  write_deadline: \"2s\", write_timeout: close }\n";
    if (load(text, NULL, &errors, &warnings, &options) != OK)
        fail_msg("%s", buf_text(&errors));
    assert_string_equal(buf_text(&warnings), "");
    const ClusterOptions *cluster = &options->cluster;
    assert_slice(cluster->name, "C1");
    assert_slice(cluster->host, "127.0.0.1");
    assert_int_equal(cluster->port, 6222);
    assert_slice(cluster->user, "u");
    assert_slice(cluster->password, "p");
    assert_true(cluster->auth_timeout_s == 3);
    assert_int_equal(cluster->compression.mode, COMPRESSION_S2_FAST);
    assert_int_equal(cluster->route_count, 4);
    assert_slice(cluster->routes[0].host, "::1");
    assert_slice(cluster->routes[0].user, "a@");
    assert_slice(cluster->routes[0].password, "b");
    assert_int_equal(cluster->routes[0].port, 99);
    assert_int_equal(cluster->routes[1].port, 6222);
    assert_int_equal(cluster->routes[2].port, 7);
    assert_slice(cluster->routes[3].host, "host");
    assert_slice(cluster->permissions.publish.allow[0], "a.>");
    assert_slice(cluster->permissions.subscribe.deny[0], "b");
    assert_int_equal(cluster->connect_retries, 4);
    assert_true(cluster->has_backoff && cluster->no_advertise);
    assert_int_equal(cluster->ping_interval_ns, INT64_C(5000000000));
    assert_int_equal(cluster->ping_max, 7);
    assert_int_equal(cluster->write_deadline_ns, INT64_C(2000000000));
    options_free(options);
    buf_done(&errors);
    buf_done(&warnings);
}

/* Texts as nats-server has them. */
static void mistakes_are_named(void **state) {
    static const char *const cases[][2] = {
        {"cluster: 5", "Expected map to define cluster"},
        {"cluster { name: \"a b\" }", "cluster name cannot contain spaces"},
        {"cluster { listen: \"x\" }", "could not parse address string \"x\""},
        {"cluster { authorization { users: [{user: a}] } }", "does not allow multiple users"},
        {"cluster { authorization { token: b } }", "does not support tokens"},
        {"cluster { routes: [\"nats://h:xx\"] }", "error parsing route url [\"nats://h:xx\"]"},
        {"cluster { routes: [\"nats://u:secret@h:x\"] }", "error parsing route url [\"h:x\"]"},
        {"cluster { permissions { allow_responses: true } }", "do not support dynamic responses"},
        {"cluster { ping_interval: \"x\" }", "duration"},
        {"cluster { compression: 5 }", "should be a boolean or a structure"},
        {"cluster { bogus: 1 }", "unknown field \"bogus\""},
        {"cluster { tls { cert_file: a } }", "missing 'key_file'"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf errors = {0}, warnings = {0};
        Options *options = NULL;
        assert_int_equal(load(cases[i][0], NULL, &errors, &warnings, &options), ERR_SYNTAX);
        if (strstr(buf_text(&errors), cases[i][1]) == NULL)
            fail_msg("%s\n%s", cases[i][0], buf_text(&errors));
        buf_done(&errors);
        buf_done(&warnings);
    }
}

static void what_is_harmless_is_warned_of(void **state) {
    static const char *const cases[][2] = {
        {"cluster { routes: [\"nats://h:1\", \"nats://h:1\"] }", "Duplicate route entry detected"},
        {"cluster { ping_interval: \"5m\" }", "will reset to 30s"},
        {"cluster { authorization { user: a, password: b, permissions { publish: x } } }",
         "within cluster authorization block is deprecated"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf errors = {0}, warnings = {0};
        Options *options = NULL;
        assert_int_equal(load(cases[i][0], NULL, &errors, &warnings, &options), OK);
        if (strstr(buf_text(&warnings), cases[i][1]) == NULL)
            fail_msg("%s\n%s", cases[i][0], buf_text(&warnings));
        options_free(options);
        buf_done(&errors);
        buf_done(&warnings);
    }
}

static void flags_override_the_block(void **state) {
    static char *const words[] = {
        "hw",       "--cluster",       "nats://u:p@[::1]:-1", "--cluster_name",    "C2",
        "--routes", "nats://a:1, b:2", "--no_advertise",      "--connect_retries", "3"};
    Buf errors = {0}, warnings = {0};
    CommandLine line;
    Options *options = NULL;
    assert_int_equal(
        command_line_parse(sizeof words / sizeof words[0], (char **)words, &errors, &line), OK);
    if (load("cluster { name: C1, port: 5, routes: [\"nats://c\"] }", &line, &errors, &warnings,
             &options) != OK)
        fail_msg("%s", buf_text(&errors));
    const ClusterOptions *cluster = &options->cluster;
    assert_slice(cluster->name, "C2");
    assert_slice(cluster->host, "::1");
    assert_int_equal(cluster->port, -1);
    assert_slice(cluster->user, "u");
    assert_slice(cluster->password, "p");
    assert_int_equal(cluster->route_count, 2);
    assert_slice(cluster->routes[1].host, "b");
    assert_int_equal(cluster->routes[1].port, 2);
    assert_true(cluster->no_advertise);
    assert_int_equal(cluster->connect_retries, 3);
    options_free(options);
    command_line_done(&line);
    buf_done(&errors);
    buf_done(&warnings);
}

static void what_cannot_start_is_said(void **state) {
    static const char *const cases[][2] = {
        {"cluster { routes: [\"nats://h\"] }", "solicited routes require cluster capabilities"},
        {"jetstream: true, cluster { port: 1, routes: [\"nats://h\"] }",
         "jetstream cluster requires `server_name` to be set"},
        {"server_name: a, jetstream: true, cluster { port: 1, routes: [\"nats://h\"] }",
         "jetstream cluster requires `cluster.name` to be set"},
        {"jetstream: true, cluster { port: 1 }", ""},
        {"cluster { port: 1, advertise: \"a:b:c\" }", "too many colons in address"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf errors = {0}, warnings = {0};
        Options *options = NULL;
        assert_int_equal(load(cases[i][0], NULL, &errors, &warnings, &options), OK);
        Status status = options_check_start(options, &errors);
        assert_int_equal(status == OK, cases[i][1][0] == 0);
        if (strstr(buf_text(&errors), cases[i][1]) == NULL)
            fail_msg("%s\n%s", cases[i][0], buf_text(&errors));
        options_free(options);
        buf_done(&errors);
        buf_done(&warnings);
    }
}

static void gateways_have_their_own_pings_or_those_of_the_cluster(void **state) {
    static const struct {
        const char *block;
        int64_t seconds, max;
    } cases[] = {
        {"ping_max: 4", 20, 4}, {"ping_interval: \"3s\"", 3, 7}, {"ping_interval: \"1m\"", 15, 7}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf text = {0}, messages = {0};
        Options *options = NULL;
        buf_printf(
            &text,
            "cluster { ping_interval: \"20s\", ping_max: 7 }\ngateway { name: A, port: 1, %s }",
            cases[i].block);
        assert_int_equal(load(buf_text(&text), NULL, &messages, &messages, &options), OK);
        assert_int_equal(options->gateway.link.ping_interval_ns, cases[i].seconds * 1000000000);
        assert_int_equal(options->gateway.link.ping_max, cases[i].max);
        options_free(options);
        buf_done(&text);
        buf_done(&messages);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_block_is_read_whole),
        cmocka_unit_test(mistakes_are_named),
        cmocka_unit_test(what_is_harmless_is_warned_of),
        cmocka_unit_test(flags_override_the_block),
        cmocka_unit_test(what_cannot_start_is_said),
        cmocka_unit_test(gateways_have_their_own_pings_or_those_of_the_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
