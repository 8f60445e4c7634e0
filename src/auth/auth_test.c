#include "auth/auth.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "auth/callout.h"
#include "auth/nonce.h"
#include "proto/base64.h"
#include "proto/nkey.h"

/* "secret" at cost 4 */
#define HASH "$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"

static Credentials *make(const AuthOptions *options) {
    Credentials *credentials = NULL;
    assert_int_equal(credentials_new(options, NULL, &credentials), OK);
    return credentials;
}

static void without_users_everyone_is_anonymous(void **state) {
    (void)state;
    AuthOptions options = {0};
    Credentials *credentials = make(&options);
    AuthClaim claim = {.user = LIT("any"), .password = LIT("thing")};
    const AuthUser *user = NULL;
    Slice secret;
    assert_false(auth_is_required(credentials, AUTH_STANDARD));
    assert_int_equal(auth_check(credentials, &claim, &user, &secret, NULL), AUTH_GRANTED);
    assert_int_equal(user->name.len, 0);
    assert_ptr_equal(auth_anonymous(credentials, AUTH_STANDARD), user);
    credentials_free(credentials);
}

static void users_are_checked_by_name_and_password(void **state) {
    (void)state;
    static const UserOptions users[] = {
        {.name = {"ann", 3}, .password = {"pw", 2}, .account = 2},
        {.name = {"bob", 3}, .password = {HASH, sizeof HASH - 1}, .account = 3},
    };
    static const struct {
        const char *user, *password, *token;
        AuthVerdict want;
    } cases[] = {
        {"ann", "pw", "", AUTH_GRANTED},   {"ann", "pW", "", AUTH_DENIED},
        {"ann", "", "", AUTH_DENIED},      {"ann", "pwpw", "", AUTH_DENIED},
        {"bob", "x", "", AUTH_CHECK_HASH}, {"eve", "pw", "", AUTH_DENIED},
        {"", "", "", AUTH_DENIED},         {"", "", "pw", AUTH_DENIED},
    };
    AuthOptions options = {.users = users, .user_count = 2};
    Credentials *credentials = make(&options);
    assert_true(auth_is_required(credentials, AUTH_STANDARD));
    assert_null(auth_anonymous(credentials, AUTH_STANDARD));
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AuthClaim claim = {slice_of_text(cases[i].user), slice_of_text(cases[i].password),
                           slice_of_text(cases[i].token)};
        const AuthUser *user = NULL;
        Slice secret;
        assert_int_equal(auth_check(credentials, &claim, &user, &secret, NULL), cases[i].want);
        if (cases[i].want == AUTH_GRANTED)
            assert_int_equal(user->account, 2);
    }
    credentials_free(credentials);
}

static void hashes_fit_only_their_secret(void **state) {
    (void)state;
    static const char kinds[] = "abxy";
    for (size_t i = 0; i < 4; i++) {
        char hash[] = HASH;
        hash[2] = kinds[i];
        assert_true(auth_hash_matches(slice_of_text(hash), LIT("secret")));
        assert_false(auth_hash_matches(slice_of_text(hash), slice_of_text(hash)));
    }
    assert_false(auth_hash_matches(LIT(HASH), LIT("secreT")));
    assert_false(auth_hash_matches(LIT(HASH), LIT("secret\0x")));
    assert_false(auth_hash_matches(LIT("$2a$xx"), LIT("secret")));
    assert_false(auth_hash_matches(LIT("secret"), LIT("secret")));
}

static void a_hash_is_no_password(void **state) {
    static const char *const hashes[] = {"$2a$04$a", "$2b$04$a", "$2x$04$a", "$2y$04$a"};
    for (size_t i = 0; i < sizeof hashes / sizeof hashes[0]; i++) {
        UserOptions joe = {.name = LIT("joe"), .password = slice_of_text(hashes[i])};
        AuthOptions options = {.users = &joe, .user_count = 1};
        Credentials *credentials = make(&options);
        AuthClaim claim = {.user = joe.name, .password = joe.password};
        const AuthUser *user;
        Slice secret;
        assert_int_equal(auth_check(credentials, &claim, &user, &secret, NULL), AUTH_CHECK_HASH);
        credentials_free(credentials);
    }
}

static void a_token_is_checked(void **state) {
    (void)state;
    AuthOptions options = {.token = LIT("t0ken")};
    Credentials *credentials = make(&options);
    const AuthUser *user = NULL;
    Slice secret;
    AuthClaim claim = {.token = LIT("t0ken")};
    assert_int_equal(auth_check(credentials, &claim, &user, &secret, NULL), AUTH_GRANTED);
    claim.token = LIT("no");
    assert_int_equal(auth_check(credentials, &claim, &user, &secret, NULL), AUTH_DENIED);
    credentials_free(credentials);
}

static void no_auth_user_stands_in_for_who_gives_nothing(void **state) {
    (void)state;
    static const UserOptions users[] = {{.name = {"ann", 3}, .password = {"pw", 2}}};
    AuthOptions options = {.users = users, .user_count = 1, .no_auth_user = LIT("ann")};
    Credentials *credentials = make(&options);
    const AuthUser *user = NULL;
    Slice secret;
    AuthClaim claim = {{0}, {0}, {0}};
    assert_int_equal(auth_check(credentials, &claim, &user, &secret, NULL), AUTH_GRANTED);
    assert_true(slice_equal(user->name, LIT("ann")));
    claim.user = LIT("eve");
    assert_int_equal(auth_check(credentials, &claim, &user, &secret, NULL), AUTH_DENIED);
    credentials_free(credentials);

    options.no_auth_user = LIT("nobody");
    Buf error = {0};
    assert_int_equal(credentials_new(&options, &error, &credentials), ERR_NOT_FOUND);
    assert_non_null(strstr(buf_text(&error), "no_auth_user: \"nobody\" not present"));
    buf_done(&error);
}

static void a_name_alone_is_no_certificate(void **state) {
    (void)state;
    static const UserOptions users[] = {{.name = {"ann", 3}, .needs_certificate = true},
                                        {.name = {"web", 3}, .needs_certificate = true}};
    AuthOptions options = {.users = users, .user_count = 2, .no_auth_user = LIT("web")};
    Credentials *credentials = make(&options);
    const AuthUser *user = NULL;
    Slice secret;
    AuthClaim claim = {.user = LIT("ann"), .key = LIT("x"), .user_jwt = LIT("x")};
    assert_true(auth_goes_by_name(credentials, &claim));
    assert_int_equal(auth_check(credentials, &claim, &user, &secret, NULL), AUTH_DENIED);
    claim.is_certified = true;
    assert_int_equal(auth_check(credentials, &claim, &user, &secret, NULL), AUTH_GRANTED);
    claim = (AuthClaim){.user = LIT("web")};
    assert_int_equal(auth_check(credentials, &claim, &user, &secret, NULL), AUTH_GRANTED);
    options.no_auth_user = (Slice){0};
    Credentials *without = make(&options);
    Status why;
    assert_null(auth_same_user(without, auth_find(credentials, LIT("web")), AUTH_STANDARD, &why));
    assert_non_null(
        auth_same_user(without, auth_find(credentials, LIT("ann")), AUTH_STANDARD, &why));
    credentials_free(without);
    credentials_free(credentials);
}

static void a_key_is_proven_by_a_signature(void **state) {
    (void)state;
    const uint8_t seed[NKEY_BYTES] = {1, 2, 3};
    uint8_t signature[NKEY_SIGNATURE_BYTES];
    char key[NKEY_TEXT_LEN + 1], nonce[NONCE_LEN], other[NONCE_LEN];
    NonceSecret secret;
    Buf text = {0};
    assert_int_equal(nkey_public_of_seed(NKEY_USER, seed, key), OK);
    const UserOptions users[] = {
        {.name = slice_of_text(key), .has_key = true, .account = 2},
        {.name = slice_of_text(key), .password = LIT("pw"), .account = 3},
    };
    AuthOptions options = {.users = users, .user_count = 2};
    Credentials *credentials = make(&options);
    const AuthUser *user = NULL;
    Slice checked;

    nonce_secret_new(&secret);
    nonce_write(&secret, 1, nonce);
    nonce_write(&secret, 2, other);
    assert_memory_not_equal(nonce, other, NONCE_LEN);
    assert_int_equal(nkey_sign(seed, slice_from(nonce, NONCE_LEN), signature), OK);
    base64_write_url(&text, slice_from(signature, sizeof signature));

    AuthClaim claim = {.key = slice_of_text(key), .nonce = slice_from(nonce, NONCE_LEN)};
    Status why;
    assert_true(auth_wants_signatures(credentials));
    assert_int_equal(auth_check(credentials, &claim, &user, &checked, NULL), AUTH_DENIED);
    claim.signature = slice_first(buf_slice(&text), 80);
    assert_int_equal(auth_check(credentials, &claim, &user, &checked, NULL), AUTH_DENIED);
    claim.signature = buf_slice(&text);
    assert_int_equal(auth_check(credentials, &claim, &user, &checked, NULL), AUTH_GRANTED);
    assert_int_equal(user->account, 2);
    assert_ptr_equal(auth_same_user(credentials, user, AUTH_STANDARD, &why), user);
    claim.nonce = slice_from(other, NONCE_LEN);
    assert_int_equal(auth_check(credentials, &claim, &user, &checked, NULL), AUTH_DENIED);
    buf_done(&text);
    credentials_free(credentials);
}

static void others_decide_but_about_their_own_users(void **state) {
    (void)state;
    static const UserOptions users[] = {{.name = {"desk", 4}, .password = {"pw", 2}},
                                        {.name = {"ann", 3}, .password = {"pw", 2}}};
    static Slice spared[] = {{"desk", 4}};
    const CalloutOptions callout = {.issuer = LIT("AX"), .users = {spared, 1}};
    AuthOptions options = {
        .users = users, .user_count = 2, .no_auth_user = LIT("ann"), .callout = &callout};
    static const struct {
        const char *user, *password;
        AuthVerdict want;
    } cases[] = {
        {"desk", "pw", AUTH_GRANTED},    {"desk", "x", AUTH_DENIED},
        {"ann", "pw", AUTH_ASK_CALLOUT}, {"", "", AUTH_ASK_CALLOUT},
        {"eve", "x", AUTH_ASK_CALLOUT},
    };
    Credentials *credentials = make(&options);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AuthClaim claim = {.user = slice_of_text(cases[i].user),
                           .password = slice_of_text(cases[i].password)};
        const AuthUser *user = NULL;
        Slice issuer;
        assert_int_equal(auth_check(credentials, &claim, &user, &issuer, NULL), cases[i].want);
    }
    assert_null(auth_anonymous(credentials,
                               AUTH_STANDARD)); /* who says nothing at all is not asked about */
    credentials_free(credentials);
}

static void a_callout_alone_closes_the_listener(void **state) {
    (void)state;
    const CalloutOptions callout = {.issuer = LIT("AX")};
    AuthOptions options = {.callout = &callout};
    Credentials *credentials = make(&options);
    AuthClaim claim = {.user = LIT("any")};
    const AuthUser *user = NULL;
    Slice issuer;
    assert_true(auth_is_required(credentials, AUTH_STANDARD));
    assert_null(auth_anonymous(credentials, AUTH_STANDARD));
    assert_int_equal(auth_check(credentials, &claim, &user, &issuer, NULL), AUTH_ASK_CALLOUT);
    credentials_free(credentials);
}

static void who_is_spared_is_who_comes_in(void **state) {
    (void)state;
    const UserOptions users[] = {{.name = LIT("desk"), .password = LIT("pw")},
                                 {.name = LIT("web"), .password = LIT("pw")},
                                 {.name = LIT("UK"), .has_key = true}};
    static Slice spared[] = {{"desk", 4}, {"UK", 2}};
    const CalloutOptions callout = {.issuer = LIT("AX"), .users = {spared, 2}};
    static const struct {
        AuthClaim claim;
        size_t users;
        AuthVerdict want;
    } cases[] = {
        {{.key = {"desk", 4}}, 2, AUTH_ASK_CALLOUT}, /* no keys are known: it says nothing */
        {{.key = {"desk", 4}}, 3, AUTH_ASK_CALLOUT},
        {{.user = {"desk", 4}, .key = {"UX", 2}}, 3, AUTH_ASK_CALLOUT},
        {{.user = {"web", 3}, .key = {"UK", 2}}, 3, AUTH_DENIED}, /* it is not signed */
        {{.user = {"web", 3}, .password = {"pw", 2}, .key = {"UK", 2}}, 2, AUTH_ASK_CALLOUT},
        {{.user = {"UK", 2}}, 3, AUTH_ASK_CALLOUT},
        {{.user = {"desk", 4}, .password = {"pw", 2}, .key = {"UK", 2}}, 2, AUTH_GRANTED},
        {{.token = {"desk", 4}}, 3, AUTH_ASK_CALLOUT},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        AuthOptions options = {.users = users,
                               .user_count = cases[i].users,
                               .no_auth_user = LIT("web"),
                               .callout = &callout};
        Credentials *credentials = make(&options);
        const AuthUser *user = NULL;
        Slice issuer;
        assert_int_equal(auth_check(credentials, &cases[i].claim, &user, &issuer, NULL),
                         cases[i].want);
        credentials_free(credentials);
    }
}

static void a_user_stays_the_same_while_secret_and_account_do(void **state) {
    Status why;
    (void)state;
    UserOptions users[] = {{.name = LIT("ann"), .password = LIT("pw"), .account = 2}};
    AuthOptions options = {.users = users, .user_count = 1};
    Credentials *old = make(&options), *same = make(&options);
    users[0].password = LIT("new");
    Credentials *other_password = make(&options);
    users[0].password = LIT("pw");
    users[0].account = 3;
    Credentials *other_account = make(&options);
    options.user_count = 0;
    Credentials *open = make(&options);
    const AuthUser *ann = auth_find(old, LIT("ann"));

    assert_ptr_equal(auth_same_user(same, ann, AUTH_STANDARD, &why), auth_find(same, LIT("ann")));
    assert_null(auth_same_user(other_password, ann, AUTH_STANDARD, &why));
    assert_null(auth_same_user(other_account, ann, AUTH_STANDARD, &why));
    assert_null(auth_same_user(open, ann, AUTH_STANDARD, &why));
    assert_null(auth_same_user(old, auth_anonymous(open, AUTH_STANDARD), AUTH_STANDARD, &why));
    assert_non_null(auth_same_user(open, auth_anonymous(open, AUTH_STANDARD), AUTH_STANDARD, &why));
    credentials_free(old);
    credentials_free(same);
    credentials_free(other_password);
    credentials_free(other_account);
    credentials_free(open);
}

static void secrets_are_compared_whole(void **state) {
    static const Slice wrong[] = {LIT(""),         LIT("secre"),  LIT("secretsecret"),
                                  LIT("secret\0"), LIT("Secret"), LIT("secreT")};
    CLEANUP(credentials_free) Credentials *credentials = NULL;
    const AuthUser *user;
    Slice secret;
    assert_int_equal(credentials_new(&(AuthOptions){.token = LIT("secret")}, NULL, &credentials),
                     OK);
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_int_equal(
            auth_check(credentials, &(AuthClaim){.token = wrong[i]}, &user, &secret, NULL),
            AUTH_DENIED);
    assert_int_equal(
        auth_check(credentials, &(AuthClaim){.token = LIT("secret")}, &user, &secret, NULL),
        AUTH_GRANTED);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(secrets_are_compared_whole),
        cmocka_unit_test(without_users_everyone_is_anonymous),
        cmocka_unit_test(users_are_checked_by_name_and_password),
        cmocka_unit_test(hashes_fit_only_their_secret),
        cmocka_unit_test(a_hash_is_no_password),
        cmocka_unit_test(a_token_is_checked),
        cmocka_unit_test(no_auth_user_stands_in_for_who_gives_nothing),
        cmocka_unit_test(a_name_alone_is_no_certificate),
        cmocka_unit_test(a_key_is_proven_by_a_signature),
        cmocka_unit_test(others_decide_but_about_their_own_users),
        cmocka_unit_test(a_callout_alone_closes_the_listener),
        cmocka_unit_test(who_is_spared_is_who_comes_in),
        cmocka_unit_test(a_user_stays_the_same_while_secret_and_account_do),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
