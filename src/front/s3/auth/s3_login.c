#include "front/s3/auth/s3_login.h"

#include "auth/access_key.h"
#include "auth/grant.h"
#include "auth/jwt_user.h"
#include "auth/send_only.h"
#include "auth/user_author.h"
#include "base/log.h"
#include "base/mem.h"
#include "front/http/http_host.h"
#include "front/s3/auth/auth_private.h"
#include "front/s3/auth/key_guard.h"
#include "front/s3/auth/signature.h"
#include "front/s3/s3_connection.h"
#include "front/s3/s3_service.h"
#include "io/clock.h"
#include "object/object_access.h"
#include "proto/json.h"
#include "proto/nkey.h"
#include "proto/url.h"
#include "tls/tls_codec.h"

/* The limit is that of the whole server. More are neither logged nor reported to the system
 * account. */
enum { REFUSALS_LOGGED_PER_S = 20 };
enum { LOGGED_KEY_BYTES_MAX = 128 };

/* Whether the request may go on without a login, because its bucket is public. */
typedef enum PublicAccess {
    PUBLIC_NO,
    PUBLIC_UNKNOWN, /* it is unsigned, and names a bucket */
    PUBLIC_YES,     /* S3Login.rules has the policy */
} PublicAccess;

/* The login of the current request. */
typedef struct Attempt {
    S3Request *request; /* NULL: there is none, or it is decided */
    S3LoginDone *done;
    Signature signature;
    KeyKind kind;
    bool is_unprotected; /* as in KeyHolder */
    bool has_asked_for_account;
    PublicAccess public_access;
    uint64_t began_ns; /* mono */
} Attempt;

struct S3Login {
    Port port; /* first */
    Attempt attempt;
    char ip[46];
    uint16_t peer_port;
    /* What follows was found in these credentials, and pointers into them are only compared. */
    uint64_t credentials_id;
    const AuthUser *user; /* NULL; one with a JWT; or copy */
    const void *user_source;
    bool is_send_only;
    AuthUser copy;
    ChunkSigning signing; /* its key is derived from secret_source for scope */
    const char *secret_source;
    Buf scope;
    const StoredKey *stored_key; /* referenced; NULL: the last request had none */
    Wait confirmation;           /* of the stored keys */
    KeyGuard guard;
    RulesFetch rules;
};

typedef enum Step { STEP_DONE, STEP_WAITS, STEP_REFUSED } Step;

static void pump(S3Login *login, S3Fault fault);

static bool may_log_refusal(void) {
    static AtomicCount second, count;
    if (atomic_count_raise(&second, clock_mono_ns() / NS_PER_S))
        atomic_count_set(&count, 0);
    const uint64_t number = atomic_count_add(&count, 1);
    if (number == REFUSALS_LOGGED_PER_S + 1)
        LOG_WARNING("Not all refused S3 requests are logged:", "more than %d in a second",
                    REFUSALS_LOGGED_PER_S);
    return number <= REFUSALS_LOGGED_PER_S;
}

static void write_peer(Buf *out, const S3Login *login) {
    url_write_address(out, slice_of_text(login->ip), login->peer_port);
    buf_printf(out, " - s3:%llu - ", (unsigned long long)login->port.id);
}

/* ---- the user ---- */

static Permissions *permissions_of(Port *port) {
    return CONTAINER_OF(port, S3Login, port)->user->permissions;
}

static bool is_unrestricted(Port *port) {
    return permissions_of(port) == NULL && !CONTAINER_OF(port, S3Login, port)->is_send_only;
}

static Grant grant(Port *port, Slice pattern) {
    static const SubjectRules NO_RULES = {0};
    const SubjectRules *rules =
        permissions_of(port) ? &permissions_options(permissions_of(port))->publish : &NO_RULES;
    const Grant granted = grant_of_rules(rules, pattern);
    if (granted >= GRANT_ALLOWED && CONTAINER_OF(port, S3Login, port)->is_send_only &&
        !send_only_may_request(rules, pattern))
        return GRANT_UNLISTED;
    return granted;
}

static bool may_subscribe(Port *port, Slice subject) {
    return permissions_of(port) &&
           permissions_may_subscribe(permissions_of(port), subject, (Slice){0});
}

/* Names the subject that the user's permissions lack, or the grant that its key lacks. */
static void on_refused(Port *port, Slice subject) {
    const S3Login *login = CONTAINER_OF(port, S3Login, port);
    if (!may_log_refusal())
        return;
    Buf line = {0};
    write_peer(&line, login);
    buf_append_lit(&line, "Publish Violation - User ");
    json_go_quote(&line, login->user->name);
    buf_append(&line, slice_starts_with(subject, LIT("$")) ? LIT(", Subject ") : LIT(": "));
    json_go_quote(&line, subject);
    if (login->is_send_only)
        buf_append_lit(&line,
                       " (the user cannot subscribe, so it reads only what an allow rule names)");
    LOG_ERR(buf_text(&line), "%s", "");
    buf_done(&line);
}

static const Rights LOGIN_RIGHTS = {.is_unrestricted = is_unrestricted,
                                    .grant = grant,
                                    .may_subscribe = may_subscribe,
                                    .on_refused = on_refused};
static const PortOps LOGIN_PORT_OPS = {.kind = PORT_CLIENT, .rights = &LOGIN_RIGHTS};

static void forget_user(S3Login *login) {
    auth_release(login->user);
    mem_free((void *)(uintptr_t)login->copy.name.ptr);
    permissions_free(login->copy.permissions);
    login->copy = (AuthUser){0};
    login->user = NULL;
    login->user_source = NULL;
}

/* What was derived from a key is recognised by its address, so it must not outlive the key. */
static void set_stored_key(S3Login *login, const StoredKey *key) {
    if (login->stored_key == key)
        return;
    forget_user(login);
    login->secret_source = NULL;
    stored_key_unref(login->stored_key);
    login->stored_key = stored_key_ref(key);
}

static const AuthUser *copy_user(S3Login *login, const AuthUser *user) {
    login->copy = (AuthUser){.name = slice_from(slice_to_text(user->name), user->name.len),
                             .has_key = user->has_key,
                             /* Monitoring knows a token by a password without a name. */
                             .password = user->password.len ? LIT("-") : LIT(""),
                             .account = user->account};
    if (user->permissions) {
        const Status status =
            permissions_new(permissions_options(user->permissions), NULL, &login->copy.permissions);
        ASSERT(status == OK); /* the same input as before */
    }
    return &login->copy;
}

static bool is_expired(const AuthUser *user) {
    return user->token && user->token->until_s &&
           clock_wall_ns() / NS_PER_S >= user->token->until_s;
}

/* ---- the bucket's policy ---- */

static void finish(S3Login *login) {
    S3Request *request = login->attempt.request;
    login->attempt.request = NULL;
    login->attempt.done(request);
}

/* NULL: there is none. */
static Account *public_account(const S3Request *request) {
    const JetStream *js = request->home->jetstream;
    return jetstream_enabled_account(js, js->options->s3_port.public_account);
}

static void on_rules(RulesFetch *fetch, ObjectResult result) {
    S3Login *login = CONTAINER_OF(fetch, S3Login, rules);
    S3Request *request = login->attempt.request;

    if (result.status != OBJECT_OK) {
        s3_fail_with(request, result);
        request->access.user = NULL;
        finish(login);
    } else if (fetch->access.is_anonymous) {
        login->attempt.public_access =
            bucket_policy_is_public(fetch->access.rules.policy) ? PUBLIC_YES : PUBLIC_NO;
        pump(login, S3_NO_FAULT);
    } else {
        request->access.rules = fetch->access.rules;
        finish(login);
    }
}

/* True: the login waits to learn whether the bucket is public. */
static bool ask_whether_public(S3Login *login) {
    const S3Request *request = login->attempt.request;
    ObjectAccess access = request->access;

    access.account =
        login->attempt.public_access == PUBLIC_UNKNOWN ? public_account(request) : NULL;
    access.is_anonymous = true;
    if (access.account)
        object_fetch_rules(&login->rules, &access, MAY_GET, request->arena);
    return access.account != NULL;
}

/* Operations decide without waiting, so the rules are fetched first if the user may need them. */
static Step fetch_rules(S3Login *login) {
    const S3Request *request = login->attempt.request;
    const ObjectRight right = s3_is_read(request) ? MAY_READ : MAY_WRITE;
    const bool changes_bucket =
        request->key.len == 0 && (request->method == S3_PUT || request->method == S3_DELETE);

    if (request->bucket.len == 0 || changes_bucket ||
        !object_needs_rules(&request->access, right, request->key))
        return STEP_DONE;
    object_fetch_rules(&login->rules, &request->access, right, request->arena);
    return STEP_WAITS;
}

/* ---- refusals ---- */

static const Credentials *credentials_of(const S3Request *request) {
    return s3_service_credentials(request->connection->service);
}

/* Somebody may have given a token or a seed as the key. */
static Slice shown_key(const S3Login *login) {
    const Slice key = login->attempt.signature.key_id;
    const bool is_secret =
        nkey_looks_secret(key) || access_key_may_be_token(credentials_of(login->attempt.request));
    return key.len && is_secret ? LIT("[REDACTED]") : slice_first(key, LOGGED_KEY_BYTES_MAX);
}

/* Unsigned requests are usual: clients and load balancers probe with them. */
static void log_refusal(const S3Login *login, const char *why) {
    S3Connection *connection = login->attempt.request->connection;
    const Slice key = shown_key(login);
    const LogLevel level = key.len ? LOG_ERROR : LOG_DEBUG_LEVEL;
    if (key.len ? !may_log_refusal() : !log_wants(level))
        return;
    Buf line = {0};
    write_peer(&line, login);
    buf_append_lit(&line, "authentication error");
    if (key.len) {
        buf_append_lit(&line, " - Key ");
        json_go_quote(&line, key);
        s3_service_report_refusal(connection, key);
    }
    buf_append_lit(&line, ": ");
    json_go_escape(&line, slice_of_text(why));
    const JetStream *js = login->attempt.request->home->jetstream;
    const Slice id = login->attempt.signature.key_id;
    const StoredKey *stored =
        js && js->keys && stored_key_is_id(id) ? key_cache_find(js->keys, id) : NULL;
    if (stored)
        buf_printf(&line, " (key %.*s)", SLICE_ARG(stored->name));
    LOG_AT(level, buf_text(&line), "%s", "");
    buf_done(&line);
}

/* Unless the request is unsigned and its bucket is public. why: for the log. */
static Step refuse(S3Login *login, S3Fault fault, const char *why) {
    if (ask_whether_public(login))
        return STEP_WAITS;
    log_refusal(login, why);
    (void)s3_passes(login->attempt.request, fault);
    return STEP_REFUSED;
}

/* ---- who it is ---- */

static KeyHolder find_key(const Credentials *credentials, const Signature *signature) {
    return signature->version == SIGNATURE_NONE ? access_key_find_anonymous(credentials)
                                                : access_key_find(credentials, signature->key_id);
}

static bool names_stored_key(const S3Request *request, const Signature *signature) {
    return stored_key_is_id(signature->key_id) &&
           !access_key_is_configured(credentials_of(request), signature->key_id);
}

static Step find_stored_key(S3Login *login, KeyHolder *out_holder) {
    KeyCache *keys = login->port.home->jetstream->keys;
    const Slice id = login->attempt.signature.key_id;

    switch (key_cache_check(keys, id, login->attempt.began_ns)) {
    case KEY_STATE_UNCONFIRMED:
        key_cache_await(keys, id, &login->confirmation);
        return STEP_WAITS;
    case KEY_STATE_ABSENT:
        return refuse(login, s3_fault(S3_InvalidAccessKeyId, NULL),
                      "the key was revoked, or never existed");
    case KEY_STATE_EXPIRED:
        return refuse(login, s3_fault(S3_InvalidAccessKeyId, "The access key has expired."),
                      "the key has expired");
    case KEY_STATE_VALID:
        break;
    }
    set_stored_key(login, key_cache_find(keys, id));
    *out_holder = (KeyHolder){.kind = KEY_SIGNS,
                              .secret = login->stored_key->secret,
                              .buckets = login->stored_key->buckets,
                              .is_of_s3 = true};
    return STEP_DONE;
}

/* With verify_and_map the certificate names the user. One that has a password must sign too. A
 * stored key needs the certificate of any user of its account. */
static Step find_certified(S3Login *login, KeyHolder *holder) {
    const S3Request *request = login->attempt.request;
    const AuthUser *user = NULL;
    TlsNames names = {0};
    if (tls_peer_names(request->connection->conn.codec, request->arena, &names))
        user = auth_find_certified(credentials_of(request), &names, AUTH_S3, request->arena);
    if (!user)
        return refuse(login, s3_fault(S3_AccessDenied, "The client certificate names no user."),
                      "no user is called as its certificate");
    if (login->stored_key &&
        slice_equal(login->stored_key->account,
                    account_name(bus_account(request->home->bus, user->account))))
        return STEP_DONE;
    if (user->password.len == 0 && !login->stored_key)
        *holder = (KeyHolder){
            .kind = KEY_OPEN, .user = user, .buckets = holder->buckets, .is_unprotected = true};
    if (holder->kind != KEY_UNKNOWN && holder->user != user)
        return refuse(login,
                      s3_fault(S3_AccessDenied, "The client certificate names another user."),
                      "its certificate names another user");
    return STEP_DONE;
}

static Step find_holder(S3Login *login, KeyHolder *out_holder) {
    const S3Request *request = login->attempt.request;
    const Signature *signature = &login->attempt.signature;
    const Credentials *credentials = credentials_of(request);
    if (names_stored_key(request, signature)) {
        const Step step = find_stored_key(login, out_holder);
        if (step != STEP_DONE)
            return step;
    } else {
        set_stored_key(login, NULL);
        *out_holder = find_key(credentials, signature);
    }
    if (request->options->tls.map && auth_goes_by_name(credentials, &(AuthClaim){0})) {
        const Step step = find_certified(login, out_holder);
        if (step != STEP_DONE)
            return step;
    }
    if (request->options->refuses_client_logins && !out_holder->is_of_s3)
        return refuse(
            login,
            s3_fault(S3_AccessDenied, "The client port requires TLS, so this login needs `tls` "
                                      "in the s3 block too."),
            "the client port requires TLS, and the s3 block has neither tls nor this key");
    if (out_holder->kind != KEY_UNKNOWN)
        return STEP_DONE;
    const S3Error error =
        signature->version == SIGNATURE_NONE ? S3_AccessDenied : S3_InvalidAccessKeyId;
    return refuse(login, s3_fault(error, NULL), out_holder->why_unknown);
}

/* ---- the proof ---- */

static bool is_secure(const S3Request *request) {
    TlsSession session;
    return tls_session(request->connection->conn.codec, &session);
}

static bool is_in_domain(const S3Request *request) {
    return request->is_virtual_hosted ||
           (request->options->domain.len &&
            slice_equal_ignoring_case(http_host_name(request->host), request->options->domain));
}

/* Without a secret, only the browser's own headers tell a web page from the developer's tools. */
static Step check_host(S3Login *login) {
    const S3Request *request = login->attempt.request;
    const S3Options *options = request->options;
    if (is_in_domain(request) ||
        http_host_is_known(request->host, options->hosts, options->host_count, is_secure(request)))
        return STEP_DONE;
    return refuse(login,
                  s3_fault(S3_AccessDenied,
                           "Without a secret key, the server does not answer to this host name. "
                           "Start it with --user and --pass and use them as access key and secret, "
                           "use its IP address or localhost, or add the name to console_hosts."),
                  "the host name is not in console_hosts");
}

static const SigningKey4 *signing_key(S3Login *login, Slice secret) {
    const Slice scope = login->attempt.signature.scope;
    if (login->secret_source != secret.ptr || !slice_equal(buf_slice(&login->scope), scope)) {
        signing_derive_key(secret, scope, &login->signing.key);
        login->secret_source = secret.ptr;
        buf_clear(&login->scope);
        buf_append(&login->scope, scope);
    }
    return &login->signing.key;
}

static S3Fault try_secret(S3Login *login, Slice secret, SignedTexts *texts) {
    S3Request *request = login->attempt.request;
    const Signature *signature = &login->attempt.signature;

    buf_clear(&texts->string_to_sign);
    buf_clear(&texts->canonical_request);
    return signature->version == SIGNATURE_V4
               ? signature_check_v4(request, signature, signing_key(login, secret), texts)
               : signature_check_v2(request, signature, secret, texts);
}

/* After a rotation it may set the holder's secret to an old one. A wrong link or form says nothing
 * of the application that holds the key, as anybody can alter one. */
static S3Fault try_old_secrets(S3Login *login, KeyHolder *holder, S3Fault fault,
                               SignedTexts *texts) {
    const uint64_t lasts_ns = (uint64_t)60 * NS_PER_S; /* S3 clients keep no login open */
    const JetStream *js = login->attempt.request->home->jetstream;
    const OldSecrets old = stored_key_old_secrets(login->stored_key, jetstream_now_ns(js));

    for (size_t i = 0; fault.error && i < old.len; i++) {
        holder->secret = old.at[i].text;
        fault = try_secret(login, holder->secret, texts);
        if (!fault.error)
            key_cache_note_old_secret(js->keys, login->stored_key, &old.at[i], lasts_ns);
    }
    if (fault.error == S3_SignatureDoesNotMatch &&
        login->attempt.signature.place == SIGNED_IN_HEADER)
        key_cache_note_refusal(js->keys, login->stored_key);
    return fault;
}

static Step check_signature(S3Login *login, KeyHolder *holder) {
    S3Request *request = login->attempt.request;
    const Signature *signature = &login->attempt.signature;
    SignedTexts texts = {0};
    if (signature->version == SIGNATURE_NONE)
        return STEP_DONE; /* the no_auth_user */
    S3Fault fault = try_secret(login, holder->secret, &texts);
    if (fault.error && holder->prev_secret.len)
        fault = try_secret(login, holder->prev_secret, &texts);
    if (fault.error && login->stored_key)
        fault = try_old_secrets(login, holder, fault, &texts);
    if (fault.error && texts.string_to_sign.len)
        s3_add_error_detail(request, "StringToSign", buf_slice(&texts.string_to_sign));
    if (fault.error && texts.canonical_request.len)
        s3_add_error_detail(request, "CanonicalRequest", buf_slice(&texts.canonical_request));
    buf_done(&texts.string_to_sign);
    buf_done(&texts.canonical_request);
    const char *why = fault.message ? fault.message : "the signature does not match";
    if (fault.error == S3_SignatureDoesNotMatch && !fault.message &&
        login->attempt.signature.place != SIGNED_IN_FORM)
        fault.message = "The signature does not match. Check the secret key, and that no proxy "
                        "changes the method, the path or a signed header, such as Host.";
    if (fault.error)
        return refuse(login, fault, why);
    return STEP_DONE;
}

/* ---- letting in ---- */

/* A stored key acts as a user without permissions of its own, whom monitoring shows by its name. */
static AuthVerdict admit_stored_key(const S3Login *login, AuthUser *out_user, Buf *out_why) {
    const StoredKey *key = login->stored_key;
    const AuthVerdict verdict =
        access_key_admit_account(credentials_of(login->attempt.request), key->account, out_why);
    const Account *account = jetstream_enabled_account(login->port.home->jetstream, key->account);

    if (verdict != AUTH_GRANTED)
        return verdict;
    if (!account) {
        buf_printf(out_why, "this server has no account %.*s with JetStream",
                   SLICE_ARG(key->account));
        return AUTH_DENIED;
    }
    *out_user = (AuthUser){.name = key->name, .account = account_index(account)};
    return AUTH_GRANTED;
}

static Step take_user(S3Login *login, const KeyHolder *holder) {
    Attempt *attempt = &login->attempt;
    const void *source = holder->user ? (const void *)holder->user : holder->jwt.ptr;
    if (!login->stored_key && login->user_source == source && !is_expired(login->user))
        return STEP_DONE;
    const AuthClaim claim = {.address = slice_of_text(login->ip), .arena = attempt->request->arena};
    AuthUser of_key = {0};
    const AuthUser *user = &of_key;
    Slice account = login->stored_key ? login->stored_key->account : (Slice){0};
    Buf why = {0};
    Step step = STEP_DONE;
    forget_user(login);
    const AuthVerdict verdict = login->stored_key
                                    ? admit_stored_key(login, &of_key, &why)
                                    : access_key_admit(credentials_of(attempt->request), holder,
                                                       &claim, &user, &account, &why);
    if (verdict == AUTH_GRANTED) {
        login->user = user->token ? user : copy_user(login, user);
        login->user_source = source;
        login->is_send_only = user_is_send_only(user);
    } else if (verdict == AUTH_ASK_ACCOUNT && !attempt->has_asked_for_account &&
               s3_service_find_account(attempt->request->connection, account)) {
        attempt->has_asked_for_account = true;
        step = STEP_WAITS;
    } else {
        const S3Fault fault =
            s3_fault(S3_AccessDenied, "The user may not log in. The server's log says why.");
        step = refuse(login, fault, buf_text(&why));
    }
    buf_done(&why);
    return step;
}

static bool has_configured_namesake(const S3Login *login) {
    const S3Request *request = login->attempt.request;
    const AuthUser *user = auth_find(credentials_of(request), login->user->name);

    return user ? user->account == login->user->account
                : access_key_is_configured(credentials_of(request), login->user->name);
}

/* What a policy gives to a user goes neither to its configured keys that are limited to some
 * buckets, nor to a stored key that had the name first. */
static Principal principal_of(const S3Login *login, const KeyHolder *holder) {
    const bool has_name =
        login->stored_key ? !has_configured_namesake(login) : holder->buckets.len == 0;
    return (Principal){.user = has_name ? login->user->name : (Slice){0},
                       .key_id = holder->is_of_s3 ? login->attempt.signature.key_id : (Slice){0}};
}

/* In the request's arena. */
static Slice author_of_request(const S3Login *login, const S3Request *request) {
    const Principal *principal = &request->access.principal;
    AuthorText text;

    author_text_write(&text, !principal->user.len && principal->key_id.len
                                 ? author_of(AUTHOR_LOGIN, principal->key_id)
                                 : auth_user_author(login->user));
    return arena_copy(request->arena, author_text(&text));
}

static Step join_account(S3Login *login, const KeyHolder *holder) {
    S3Request *request = login->attempt.request;
    const S3Admission admission = s3_service_admit(request->connection, login->user);
    if (admission == S3_ADMISSION_PENDING)
        return STEP_WAITS;
    if (admission == S3_ADMITTED) {
        request->access.account = bus_account(request->home->bus, login->user->account);
        request->access.user = &login->port;
        request->access.principal = principal_of(login, holder);
        request->access.author = author_of_request(login, request);
        request->access.ip = slice_of_text(login->ip);
        request->owner = account_name(request->access.account);
        if (holder->buckets.len)
            request->access.grants = arena_copy(request->arena, holder->buckets);
        if (login->stored_key)
            key_guard_start(&login->guard, request, login->stored_key, holder->secret);
        return fetch_rules(login);
    }
    s3_connection_close_when_idle(request->connection);
    if (admission == S3_ACCOUNT_IS_FULL)
        s3_fail(request, S3_ServiceUnavailable, "The account has its maximum of connections.");
    else
        s3_fail(request, S3_AccessDenied, "The server no longer accepts this connection's TLS.");
    return STEP_REFUSED;
}

static Step admit_anonymous(S3Login *login) {
    S3Request *request = login->attempt.request;
    const Account *account = login->rules.access.account;
    Buf why = {0};
    Step step = STEP_REFUSED;

    request->access.is_anonymous = true;
    if (access_key_admit_account(credentials_of(request), account_name(account), &why) !=
        AUTH_GRANTED) {
        step = refuse(login, s3_fault(S3_AccessDenied, NULL), buf_text(&why));
    } else if (s3_admit(request, false)) {
        forget_user(login);
        login->user =
            copy_user(login, &(AuthUser){.name = LIT(""), .account = account_index(account)});
        login->attempt.is_unprotected = false;
        request->access.rules = login->rules.access.rules;
        step = join_account(login, &(KeyHolder){0});
    }
    buf_done(&why);
    return step;
}

/* A public bucket comes before one of the same name in the account of the no_auth_user. */
static bool prefers_public_account(const S3Login *login, const KeyHolder *holder) {
    const S3Request *request = login->attempt.request;
    return login->attempt.public_access == PUBLIC_UNKNOWN && holder->kind == KEY_SIGNS &&
           bus_account(request->home->bus, holder->user->account) != public_account(request);
}

/* After a wait it begins again, because the credentials may have changed. */
static Step decide(S3Login *login) {
    const uint64_t id = credentials_id(credentials_of(login->attempt.request));
    KeyHolder holder = {0};
    wait_cancel(&login->confirmation);
    if (login->credentials_id != id) {
        forget_user(login);
        login->secret_source = NULL;
        login->credentials_id = id;
    }
    if (login->attempt.public_access == PUBLIC_YES)
        return admit_anonymous(login);
    Step step = find_holder(login, &holder);
    if (step == STEP_DONE && prefers_public_account(login, &holder) && ask_whether_public(login))
        return STEP_WAITS;
    login->attempt.kind = holder.kind;
    login->attempt.is_unprotected = holder.is_unprotected;
    if (step == STEP_DONE && holder.kind == KEY_SIGNS)
        step = check_signature(login, &holder);
    if (step == STEP_DONE && holder.is_unprotected)
        step = check_host(login);
    /* Where there are no logins, no room has to be kept for them. */
    const bool has_login =
        holder.kind == KEY_OPEN || login->attempt.signature.version != SIGNATURE_NONE;
    if (step == STEP_DONE && !s3_admit(login->attempt.request, has_login))
        step = STEP_REFUSED;
    if (step == STEP_DONE)
        step = take_user(login, &holder);
    return step == STEP_DONE ? join_account(login, &holder) : step;
}

/* fault: of the signature's syntax or time. A link that has expired is no news for the operator. */
static Step refuse_unchecked(S3Login *login, S3Fault fault) {
    if (fault.error == S3_AccessDenied && login->attempt.signature.place == SIGNED_IN_URL) {
        (void)s3_passes(login->attempt.request, fault);
        return STEP_REFUSED;
    }
    return refuse(login, fault,
                  fault.error == S3_NotImplemented ? "the kind of signature is not implemented"
                  : fault.error == S3_RequestTimeTooSkewed ? "the clocks differ by over 15 minutes"
                                                           : fault.message);
}

static void pump(S3Login *login, S3Fault fault) {
    if ((fault.error ? refuse_unchecked(login, fault) : decide(login)) != STEP_WAITS)
        finish(login);
}

/* A server that is starting or cut off calls a stored key neither valid nor unknown. */
static void on_confirmation(Wait *wait, WaitEnd end) {
    S3Login *login = CONTAINER_OF(wait, S3Login, confirmation);
    S3Request *request = login->attempt.request;

    if (end == WAIT_READY) {
        pump(login, S3_NO_FAULT);
        return;
    }
    s3_fail(request, S3_ServiceUnavailable,
            "The server cannot check the access key, because it has no contact with a majority of "
            "the cluster. Try again, or use another server. An operator can restore the majority, "
            "fail over, or set keys_without_quorum.");
    finish(login);
}

static S3Login *begin(S3Request *request, S3LoginDone *done) {
    S3Connection *connection = request->connection;
    S3Login *login = connection->login;
    if (!login) {
        login = connection->login = mem_zalloc(sizeof *login);
        login->port = (Port){.ops = &LOGIN_PORT_OPS, .home = request->home, .id = connection->id};
        login->confirmation.done = on_confirmation;
        login->rules.done = on_rules;
        link_init(&login->confirmation.link);
        /* Else the client has gone, and an empty address is in no network. */
        (void)(conn_peer(&connection->conn, login->ip, &login->peer_port) == OK);
    }
    login->attempt = (Attempt){.request = request, .done = done, .began_ns = clock_mono_ns()};
    return login;
}

/* fault: from parsing the signature. A malformed one does not count as none. */
static void start(S3Login *login, S3Fault fault) {
    Attempt *attempt = &login->attempt;
    if (!fault.error && attempt->signature.version == SIGNATURE_NONE &&
        attempt->request->access.bucket.len)
        attempt->public_access = PUBLIC_UNKNOWN;
    pump(login, fault);
}

void s3_login_check(S3Request *request, S3LoginDone *done) {
    S3Login *login = begin(request, done);
    start(login, signature_parse(request, clock_wall_ns() / NS_PER_S, &login->attempt.signature));
}

void s3_login_check_form(S3Request *request, ObjectPairs fields, S3LoginDone *done) {
    S3Login *login = begin(request, done);
    start(login, signature_parse_form(fields, &login->attempt.signature));
}

void s3_login_resume(S3Connection *connection) {
    if (connection->login && connection->login->attempt.request &&
        !rules_wait_is_open(&connection->login->rules.wait))
        pump(connection->login, S3_NO_FAULT);
}

void s3_login_end(S3Login *login) {
    if (!login)
        return;
    wait_cancel(&login->confirmation);
    rules_wait_cancel(&login->rules.wait);
    key_guard_stop(&login->guard);
    login->attempt = (Attempt){0};
}

void s3_login_free(S3Login *login) {
    if (!login)
        return;
    forget_user(login);
    stored_key_unref(login->stored_key);
    buf_done(&login->scope);
    explicit_bzero(&login->signing, sizeof login->signing);
    mem_free(login);
}

bool s3_login_chunk_signing(const S3Request *request, const ChunkSigning **out_signing) {
    S3Login *login = request->connection->login;
    if (!request->access.user || login->attempt.signature.version != SIGNATURE_V4)
        return false;
    login->signing.time = login->attempt.signature.time;
    login->signing.scope = login->attempt.signature.scope;
    login->signing.request_signature = login->attempt.signature.value;
    *out_signing = login->attempt.kind == KEY_SIGNS ? &login->signing : NULL;
    return true;
}

/* ---- web pages ---- */

static Account *account_of(const S3Request *request, const Signature *signature) {
    if (names_stored_key(request, signature)) {
        const StoredKey *key = key_cache_find(request->home->jetstream->keys, signature->key_id);
        return key ? jetstream_enabled_account(request->home->jetstream, key->account) : NULL;
    }
    const Credentials *credentials = credentials_of(request);
    const KeyHolder holder = find_key(credentials, signature);
    size_t index;
    return access_key_account(credentials, &holder, request->arena, &index)
               ? bus_account(request->home->bus, index)
               : NULL;
}

Slice s3_login_key_id(const S3Request *request) {
    return request->access.user ? request->connection->login->attempt.signature.key_id : (Slice){0};
}

Account *s3_login_claimed_account(const S3Request *request) {
    Signature signature;
    (void)signature_parse(request, clock_wall_ns() / NS_PER_S, &signature);
    return signature.key_id.len ? account_of(request, &signature) : NULL;
}

Account *s3_login_anonymous_account(const S3Request *request) {
    return account_of(request, &(Signature){0});
}

bool s3_login_needs_cors_rule(const S3Request *request) {
    const Slice *origin = s3_find_pair(request->sent_headers, LIT("origin"));
    return origin && request->access.user && request->connection->login->attempt.is_unprotected &&
           !http_origin_is_own(*origin, request->host, is_secure(request));
}
