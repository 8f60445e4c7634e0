#include "tls/tls_codec.h"

#include "tls/tls_rig.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string.h>

#include "base/mem.h"
#include "tls/tls_context_private.h"
#include "tls/tls_names.h"
#include "tls/tls_verify.h"

/* Both sides of a connection, without one: what one says is given to the other. */
static TlsRig rig;
static TlsContext *open_context, *strict_context, *client_context, *nameless_context;
static ConnCodec *server, *client;
static Buf heard[2]; /* by the server, by the client */

static const char *const NAMES[] = {"ca", "server", "guest", "wild"};

static TlsContext *make_context(const char *name, bool verifies) {
    char cert[128], key[128], ca[128], file[64];
    TlsContext *context;
    Buf error = {0};
    tls_rig_path(&rig, "ca.pem", ca);
    TlsPair pair = {0};
    if (name) {
        (void)snprintf(file, sizeof file, "%s.pem", name);
        tls_rig_path(&rig, file, cert);
        (void)snprintf(file, sizeof file, "%s.key", name);
        tls_rig_path(&rig, file, key);
        pair = (TlsPair){slice_of_text(cert), slice_of_text(key)};
    }
    const TlsOptions options = {.pairs = &pair,
                                .pair_count = name != NULL,
                                .ca_file = slice_of_text(ca),
                                .verify = verifies};
    if (tls_context_new(&options, &error, &context) != OK)
        fail_msg("%s", buf_text(&error));
    buf_done(&error);
    return context;
}

static int open_all(void **state) {
    (void)state;
    tls_rig_open(&rig);
    tls_rig_make(&rig, "server", "DNS:here.example,IP:127.0.0.1");
    tls_rig_make(&rig, "guest", "email:guest@here.example");
    open_context = make_context("server", false);
    strict_context = make_context("server", true);
    client_context = make_context("guest", false);
    nameless_context = make_context(NULL, false);
    return 0;
}

static int close_all(void **state) {
    (void)state;
    tls_context_unref(open_context);
    tls_context_unref(strict_context);
    tls_context_unref(client_context);
    tls_context_unref(nameless_context);
    tls_rig_close(&rig, NAMES, 4);
    return 0;
}

static void begin(TlsContext *of_server, TlsContext *of_client, const char *host) {
    server = tls_codec_accept(of_server, false);
    client = tls_codec_connect(of_client, slice_of_text(host));
}

static int tear_down(void **state) {
    (void)state;
    conn_codec_free(server);
    conn_codec_free(client);
    server = client = NULL;
    buf_done(&heard[0]);
    buf_done(&heard[1]);
    return 0;
}

/* As a connection does: handshakes are computed in a call of their own. */
static Status give(ConnCodec *to, Slice bytes, Buf *plain) {
    to->is_behind = false;
    Status status = to->ops->decode(to, bytes, plain);
    while (status == OK && to->is_behind) {
        to->is_behind = false;
        status = to->ops->decode(to, (Slice){0}, plain);
    }
    return status;
}

/* What from has said goes to the other, step bytes at a time. */
static Status carry(ConnCodec *from, size_t step) {
    ConnCodec *to = from == client ? server : client;
    Buf said = from->replies;
    Status status = OK;
    from->replies = (Buf){0};
    for (size_t at = 0; status == OK && at < said.len; at += step)
        status =
            give(to, slice_first(slice_from_at(buf_slice(&said), at), step), &heard[to == client]);
    buf_done(&said);
    return status;
}

static Status shake_hands(size_t step) {
    Status status = OK;
    while (status == OK && (client->replies.len || server->replies.len)) {
        status = carry(client, step);
        if (status == OK)
            status = carry(server, step);
    }
    return status;
}

static void say(ConnCodec *from, const char *text) {
    from->ops->encode(from, slice_of_text(text), &from->replies);
}

static void a_handshake_may_come_in_any_pieces(void **state) {
    static const size_t steps[] = {1, 7, 100, 1 << 20};
    (void)state;
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        TlsSession session;
        begin(open_context, nameless_context, "here.example");
        assert_false(tls_session(server, &session));
        assert_true(tls_codec_is_untouched(server));
        assert_int_equal(shake_hands(steps[i]), OK);
        assert_false(server->is_opening || client->is_opening);
        assert_true(tls_session(server, &session));
        assert_string_equal(session.version, "1.3");
        assert_string_equal(session.cipher_suite, "TLS_AES_128_GCM_SHA256");
        say(client, "hello");
        assert_int_equal(carry(client, steps[i]), OK);
        say(server, "good day");
        assert_int_equal(carry(server, steps[i]), OK);
        assert_string_equal(buf_text(&heard[0]), "hello");
        assert_string_equal(buf_text(&heard[1]), "good day");
        (void)tear_down(state);
    }
}

static void computing_waits_for_its_turn(void **state) {
    (void)state;
    begin(open_context, nameless_context, "here.example");
    assert_int_equal(server->ops->decode(server, buf_slice(&client->replies), &heard[0]), OK);
    assert_true(server->is_behind);
    assert_int_equal(server->replies.len, 0);
    server->is_behind = false;
    assert_int_equal(server->ops->decode(server, (Slice){0}, &heard[0]), OK);
    assert_true(server->replies.len > 0);
}

static void large_ones_go_in_full_records(void **state) {
    enum { LEN = 1000 * 1000, RECORDS = (LEN + 16383) / 16384 };
    (void)state;
    char *bytes = mem_alloc(LEN);
    for (size_t i = 0; i < LEN; i++)
        bytes[i] = (char)(i * 7 + i / 251);
    begin(open_context, nameless_context, "127.0.0.1");
    assert_int_equal(shake_hands(SIZE_MAX), OK);
    server->ops->encode(server, slice_from(bytes, LEN), &server->replies);
    assert_int_equal(server->replies.len, LEN + RECORDS * 22);
    assert_int_equal(carry(server, 65536), OK);
    assert_int_equal(heard[1].len, LEN);
    assert_memory_equal(heard[1].ptr, bytes, LEN);
    mem_free(bytes);
}

static void who_ends_says_so_and_what_is_cut_off_is_not_heard(void **state) {
    (void)state;
    begin(open_context, nameless_context, "here.example");
    assert_int_equal(shake_hands(SIZE_MAX), OK);
    say(client, "half");
    client->replies.len /= 2;
    assert_int_equal(carry(client, 1), OK);
    assert_int_equal(heard[0].len, 0);
    (void)tear_down(state);

    begin(open_context, nameless_context, "here.example");
    assert_int_equal(shake_hands(SIZE_MAX), OK);
    say(client, "last words");
    client->ops->end(client, &client->replies);
    assert_int_equal(carry(client, SIZE_MAX), ERR_CLOSED);
    assert_string_equal(buf_text(&heard[0]), "last words");
    assert_int_equal(server->ops->decode(server, (Slice){0}, &heard[0]), ERR_CLOSED);
    say(server, "still heard"); /* one may close its side alone */
    server->ops->end(server, &server->replies);
    assert_int_equal(carry(server, SIZE_MAX), ERR_CLOSED);
}

static void an_error_that_another_caller_has_left_ends_nothing(void **state) {
    (void)state;
    begin(open_context, nameless_context, "here.example");
    assert_int_equal(shake_hands(SIZE_MAX), OK);
    ERR_raise(ERR_LIB_USER, ERR_R_INTERNAL_ERROR);
    say(client, "hello");
    assert_int_equal(carry(client, 1), OK);
    assert_string_equal(buf_text(&heard[0]), "hello");
}

static void a_changed_byte_ends_it(void **state) {
    (void)state;
    begin(open_context, nameless_context, "here.example");
    assert_int_equal(shake_hands(SIZE_MAX), OK);
    say(client, "hello");
    client->replies.ptr[8] ^= 1;
    assert_int_equal(carry(client, SIZE_MAX), ERR_SYNTAX);
    assert_int_equal(heard[0].len, 0);
    assert_true(server->is_ended);
    assert_true(server->replies.len > 0); /* an alert */
}

static void failures_say_why(void **state) {
    (void)state;
    begin(open_context, nameless_context, "elsewhere.example");
    assert_int_equal(shake_hands(SIZE_MAX), ERR_SYNTAX);
    assert_non_null(strstr(client->why, "hostname mismatch (CN=server,O=Test SHA-256: "));
    assert_int_equal(carry(client, SIZE_MAX), ERR_SYNTAX);
    assert_string_equal(server->why, "remote error: tls: bad certificate");
    (void)tear_down(state);

    begin(strict_context, nameless_context, "here.example");
    assert_int_equal(shake_hands(SIZE_MAX), ERR_SYNTAX);
    assert_string_equal(server->why, "tls: client didn't provide a certificate");
    (void)tear_down(state);

    begin(open_context, nameless_context, "here.example");
    assert_int_equal(give(server, LIT("CONNECT {}\r\nPING\r\n"), &heard[0]), ERR_SYNTAX);
    assert_string_equal(server->why, "tls: first record does not look like a TLS handshake");
}

static void a_wildcard_stands_for_a_whole_label_only(void **state) {
    static const struct {
        const char *host, *other_host;
        Status status;
    } cases[] = {{"n1.all.example", NULL, OK},
                 {"n1.some.example", NULL, ERR_SYNTAX},
                 {"elsewhere.example", "n1.all.example", OK},
                 {"elsewhere.example", "n1.some.example", ERR_SYNTAX}};
    tls_rig_make(&rig, "wild", "DNS:*.all.example,DNS:n*.some.example");
    TlsContext *wild = make_context("wild", false);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        begin(wild, nameless_context, cases[i].host);
        if (cases[i].other_host)
            tls_codec_allow_host(client, slice_of_text(cases[i].other_host));
        assert_int_equal(shake_hands(SIZE_MAX), cases[i].status);
        (void)tear_down(state);
    }
    tls_context_unref(wild);
}

static void who_need_not_may_speak_plainly(void **state) {
    (void)state;
    server = tls_codec_accept(open_context, true);
    assert_int_equal(give(server, LIT("PING\r\n"), &heard[0]), OK);
    assert_string_equal(buf_text(&heard[0]), "PING\r\n");
    assert_true(server->is_needless && !server->is_opening);
    say(server, "PONG\r\n");
    assert_string_equal(buf_text(&server->replies), "PONG\r\n");
}

static void note_cert(void *cookie, const TlsPeerCert *cert) {
    assert_int_equal(strlen(cert->key_sha256), 64);
    assert_int_equal(strlen(cert->cert_sha256), 64);
    buf_append((Buf *)cookie, cert->subject);
}

static void a_certificate_names_its_owner(void **state) {
    (void)state;
    Arena *arena = arena_new();
    Buf subjects = {0};
    TlsNames names;
    TlsDistinguishedName name;
    begin(strict_context, client_context, "here.example");
    assert_int_equal(shake_hands(SIZE_MAX), OK);
    tls_each_peer_cert(server, note_cert, &subjects);
    assert_string_equal(buf_text(&subjects), "CN=guest,O=Test");
    assert_true(tls_peer_names(server, arena, &names));
    assert_int_equal(names.name_count, 1);
    assert_true(slice_equal(names.names[0], LIT("guest@here.example")));
    assert_true(tls_parse_name(LIT("cn=guest, o=Test"), arena, &name));
    assert_true(tls_name_equal(&name, &names.subject, false));
    assert_true(tls_parse_name(LIT("O=Test,CN=guest"), arena, &name));
    assert_false(tls_name_equal(&name, &names.subject, false));
    assert_true(tls_name_equal(&name, &names.subject, true));
    buf_done(&subjects);
    arena_free(arena);
}

/* In TLS 1.2 a client may ask for another handshake at any time: it is told no. */
static void renegotiation_is_refused(void **state) {
    (void)state;
    char cert[128], key[128];
    tls_rig_path(&rig, "server.pem", cert);
    tls_rig_path(&rig, "server.key", key);
    SSL_CTX *raw = SSL_CTX_new(TLS_client_method());
    (void)SSL_CTX_set_max_proto_version(raw, TLS1_2_VERSION);
    SSL *ssl = SSL_new(raw);
    BIO *in = BIO_new(BIO_s_mem()), *out = BIO_new(BIO_s_mem());
    SSL_set_bio(ssl, in, out);
    SSL_set_connect_state(ssl);
    server = tls_codec_accept(open_context, false);
    bool is_asked = false;
    for (int i = 0; i < 10; i++) {
        char *said, reply[16];
        (void)SSL_do_handshake(ssl);
        (void)SSL_read(ssl, reply, sizeof reply);
        if (SSL_is_init_finished(ssl) && !is_asked) {
            is_asked = true;
            assert_int_equal(SSL_renegotiate(ssl), 1);
            (void)SSL_do_handshake(ssl);
        }
        long len = BIO_get_mem_data(out, &said);
        Status status = give(server, slice_from(said, (size_t)len), &heard[0]);
        (void)BIO_reset(out);
        (void)BIO_write(in, server->replies.ptr, (int)server->replies.len);
        buf_clear(&server->replies);
        if (status != OK)
            break;
    }
    assert_true(is_asked);
    assert_int_equal(SSL_total_renegotiations(ssl), 1); /* it asked, and had none */
    assert_false(SSL_is_init_finished(ssl));
    SSL_free(ssl);
    SSL_CTX_free(raw);
}

/* The client offers *session and keeps the new one there. True: the server has resumed it. */
static bool visit(SSL_CTX *raw, SSL_SESSION **session, Status expected) {
    SSL *ssl = SSL_new(raw);
    BIO *in = BIO_new(BIO_s_mem()), *out = BIO_new(BIO_s_mem());
    Status status = OK;
    SSL_set_bio(ssl, in, out);
    SSL_set_connect_state(ssl);
    assert_int_equal(SSL_set_session(ssl, *session), 1);
    server = tls_codec_accept(strict_context, false);
    for (int i = 0; i < 4 && status == OK; i++) {
        char *said, reply[16];
        (void)SSL_read(ssl, reply, sizeof reply);
        long len = BIO_get_mem_data(out, &said);
        status = give(server, slice_from(said, (size_t)len), &heard[0]);
        (void)BIO_reset(out);
        (void)BIO_write(in, server->replies.ptr, (int)server->replies.len);
        buf_clear(&server->replies);
    }
    assert_int_equal(status, expected);
    bool is_resumed = SSL_session_reused(ssl);
    SSL_SESSION_free(*session);
    *session = SSL_get1_session(ssl);
    SSL_set_shutdown(ssl, SSL_SENT_SHUTDOWN); /* else SSL_free spoils the session */
    SSL_free(ssl);
    (void)tear_down(NULL);
    return is_resumed;
}

static SSL_CTX *raw_guest(int version, long ends_in_s) {
    char path[128];
    SSL_CTX *raw = SSL_CTX_new(TLS_client_method());
    (void)SSL_CTX_set_max_proto_version(raw, version);
    tls_rig_path(&rig, "guest.pem", path);
    assert_int_equal(SSL_CTX_use_certificate_file(raw, path, SSL_FILETYPE_PEM), 1);
    tls_rig_path(&rig, "guest.key", path);
    assert_int_equal(SSL_CTX_use_PrivateKey_file(raw, path, SSL_FILETYPE_PEM), 1);
    X509 *cert = SSL_CTX_get0_certificate(raw);
    (void)X509_gmtime_adj(X509_getm_notAfter(cert), ends_in_s);
    assert_true(X509_sign(cert, rig.authority_key, EVP_sha256()) > 0);
    return raw;
}

static void a_ticket_key_is_replaced_after_a_day_and_forgotten_after_two(void **state) {
    TlsTicketKeys *keys = &strict_context->ticket_keys;
    for (int version = TLS1_2_VERSION; version <= TLS1_3_VERSION; version++) {
        SSL_CTX *guest = raw_guest(version, 3600);
        SSL_SESSION *daily = NULL, *rare = NULL;
        assert_false(visit(guest, &daily, OK));
        assert_false(visit(guest, &rare, OK));
        for (int day = 0; day < 2; day++) {
            keys->made_s -= TLS_TICKET_KEY_PERIOD_S;
            assert_true(visit(guest, &daily, OK));
        }
        assert_false(visit(guest, &rare, OK));
        keys->made_s -= 2 * (int64_t)TLS_TICKET_KEY_PERIOD_S;
        assert_false(visit(guest, &daily, OK));
        SSL_SESSION_free(daily);
        SSL_SESSION_free(rare);
        SSL_CTX_free(guest);
    }
}

static void host_names_match_as_in_go(void **state) {
    static const struct {
        const char *names, *host;
        bool matches;
    } cases[] = {
        {"DNS:*.nats-headless", "nats-0.nats-headless", true},
        {"DNS:*.my_net.local", "N_0.My_Net.local", true},
        {"DNS:x,DNS:*.b.c", "a.b.c.", true},
        {"DNS:a.b", "a.b.", true},
        {"DNS:a.b.", "a.b.", true},
        {"IP:::1", "[::1]", true},
        {"DNS:a.b.", "a.b", false},
        {"DNS:*.b", "b", false},
        {"DNS:*.b", ".b", false},
        {"DNS:a.b", ".b", false},
        {"DNS:*.c", "a.b.c", false},
        {"DNS:*", "a", false},
        {"DNS:*.", "a.", false},
        {"DNS:a*.b.c", "ab.b.c", false},
        {"DNS:a.*.c", "a.b.c", false},
        {"DNS:*.0.0.1,DNS:127.0.0.1", "127.0.0.1", false},
        {"URI:a.b", "a.b", false},
        {"DNS:a", "", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        X509 *cert = X509_new();
        tls_rig_extend(cert, NID_subject_alt_name, cases[i].names);
        if (tls_cert_has_host(cert, slice_of_text(cases[i].host)) != cases[i].matches)
            fail_msg("%s for %s", cases[i].names, cases[i].host);
        X509_free(cert);
    }
}

static void a_session_is_resumed_until_its_certificate_ends(void **state) {
    static const int versions[] = {TLS1_2_VERSION, TLS1_3_VERSION};
    X509_VERIFY_PARAM *rules = SSL_CTX_get0_param(strict_context->ssl);
    (void)state;
    for (size_t i = 0; i < sizeof versions / sizeof versions[0]; i++) {
        SSL_CTX *valid = raw_guest(versions[i], 3600), *ended = raw_guest(versions[i], -600);
        SSL_SESSION *of_valid = NULL, *of_ended = NULL;
        for (int visits = 0; visits < 3; visits++)
            assert_int_equal(visit(valid, &of_valid, OK), visits > 0);

        X509_VERIFY_PARAM_set_time(rules, time(NULL) - 1200); /* when it was still valid */
        assert_false(visit(ended, &of_ended, OK));
        (void)X509_VERIFY_PARAM_clear_flags(rules, X509_V_FLAG_USE_CHECK_TIME);
        assert_false(visit(ended, &of_ended, ERR_SYNTAX));
        SSL_SESSION_free(of_valid);
        SSL_SESSION_free(of_ended);
        SSL_CTX_free(valid);
        SSL_CTX_free(ended);
    }
}

static void names_are_read_as_rfc_4514_has_them(void **state) {
    static const struct {
        Slice text;
        bool is_name;
        unsigned rdns;
        Slice type, value; /* of the last part */
    } cases[] = {
        {LIT("CN=a"), true, 1, LIT("CN"), LIT("a")},
        {LIT("CN=a b , O = c "), true, 2, LIT("O"), LIT("c")},
        {LIT("OU=a+OU=b,O=x"), true, 2, LIT("O"), LIT("x")},
        {LIT("CN=a\\,b"), true, 1, LIT("CN"), LIT("a,b")},
        {LIT("CN=\\41\\20"), true, 1, LIT("CN"), LIT("A ")},
        {LIT("derek"), false, 0, {0}, {0}},
        {LIT("CN=a,"), true, 1, LIT("CN"), LIT("a")},
        {LIT("CN=a\\"), false, 0, {0}, {0}},
        {LIT("CN=#0401"), false, 0, {0}, {0}},
        {LIT(""), false, 0, {0}, {0}},
        {LIT("a=\0a=\0a=\0a=b"), false, 0, {0}, {0}},
        {LIT("CN=a,O=b+"), false, 0, {0}, {0}},
        {LIT("=a"), false, 0, {0}, {0}},
    };
    (void)state;
    Arena *arena = arena_new();
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        TlsDistinguishedName name;
        assert_int_equal(tls_parse_name(cases[i].text, arena, &name), cases[i].is_name);
        if (!cases[i].is_name)
            continue;
        assert_int_equal(name.rdn_count, cases[i].rdns);
        assert_true(slice_equal(name.parts[name.count - 1].type, cases[i].type));
        assert_true(slice_equal(name.parts[name.count - 1].value, cases[i].value));
    }
    arena_free(arena);
}

static void the_systems_authorities_are_read_only_to_check_a_peer(void **state) {
    static const struct {
        TlsOptions options;
        int authorities;
    } cases[] = {{{.only_accepts = true}, 0},
                 {{.only_accepts = true, .verify = true}, 1},
                 {{.only_accepts = false}, 1}};
    char ca[128];
    (void)state;
    tls_rig_path(&rig, "ca.pem", ca);
    assert_int_equal(setenv("SSL_CERT_FILE", ca, 1), 0);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        TlsContext *context;
        Buf error = {0};
        assert_int_equal(tls_context_new(&cases[i].options, &error, &context), OK);
        X509_STORE *store = SSL_CTX_get_cert_store(context->ssl);
        assert_int_equal(sk_X509_OBJECT_num(X509_STORE_get0_objects(store)), cases[i].authorities);
        tls_context_unref(context);
    }
    assert_int_equal(unsetenv("SSL_CERT_FILE"), 0);
}

int main(void) {
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_handshake_may_come_in_any_pieces),
        TEST(computing_waits_for_its_turn),
        TEST(large_ones_go_in_full_records),
        TEST(who_ends_says_so_and_what_is_cut_off_is_not_heard),
        TEST(an_error_that_another_caller_has_left_ends_nothing),
        TEST(a_changed_byte_ends_it),
        TEST(failures_say_why),
        TEST(a_wildcard_stands_for_a_whole_label_only),
        TEST(who_need_not_may_speak_plainly),
        TEST(a_certificate_names_its_owner),
        TEST(the_systems_authorities_are_read_only_to_check_a_peer),
        TEST(a_session_is_resumed_until_its_certificate_ends),
        TEST(a_ticket_key_is_replaced_after_a_day_and_forgotten_after_two),
        cmocka_unit_test(host_names_match_as_in_go),
        TEST(renegotiation_is_refused),
        TEST(names_are_read_as_rfc_4514_has_them),
    };
    return cmocka_run_group_tests(tests, open_all, close_all);
}
