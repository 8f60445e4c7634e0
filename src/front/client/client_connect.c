/* CONNECT: authenticates a client, and binds it to its account and limits. */
#include "auth/jwt_user.h"
#include "base/log.h"
#include "base/mem.h"
#include "front/client/client_private.h"
#include "front/client/key/key_login.h"
#include "proto/json.h"
#include "proto/nkey.h"

enum { PROTOCOL_INVALID = 255, GLOBAL_ACCOUNT = 0 };

typedef struct ConnectArgs {
    bool verbose, pedantic, echo, headers, no_responders, new_account;
    int64_t protocol;
    Slice name, lang, version, user, pass, auth_token, account, nkey, sig, jwt, proxy_sig;
} ConnectArgs;

static const JsonField CONNECT_FIELDS[] = {
    JSON_ROW(ConnectArgs, verbose, "verbose", JSON_BOOL),
    JSON_ROW(ConnectArgs, pedantic, "pedantic", JSON_BOOL),
    JSON_ROW(ConnectArgs, echo, "echo", JSON_BOOL),
    JSON_ROW(ConnectArgs, headers, "headers", JSON_BOOL),
    JSON_ROW(ConnectArgs, no_responders, "no_responders", JSON_BOOL),
    JSON_ROW(ConnectArgs, new_account, "new_account", JSON_BOOL),
    JSON_ROW(ConnectArgs, protocol, "protocol", JSON_INT, .go_type = "int"),
    JSON_ROW(ConnectArgs, name, "name", JSON_STRING),
    JSON_ROW(ConnectArgs, lang, "lang", JSON_STRING),
    JSON_ROW(ConnectArgs, version, "version", JSON_STRING),
    JSON_ROW(ConnectArgs, user, "user", JSON_STRING),
    JSON_ROW(ConnectArgs, pass, "pass", JSON_STRING),
    JSON_ROW(ConnectArgs, auth_token, "auth_token", JSON_STRING),
    JSON_ROW(ConnectArgs, account, "account", JSON_STRING),
    JSON_ROW(ConnectArgs, nkey, "nkey", JSON_STRING),
    JSON_ROW(ConnectArgs, sig, "sig", JSON_STRING),
    JSON_ROW(ConnectArgs, jwt, "jwt", JSON_STRING),
    JSON_ROW(ConnectArgs, proxy_sig, "proxy_sig", JSON_STRING),
};
static const JsonSchema CONNECT_SCHEMA = JSON_SCHEMA("ClientOpts", CONNECT_FIELDS);

static void authenticate(Client *client, Slice json, const AuthClaim *claim);
static void ask_for_hash(Client *client, const AuthClaim *claim, Slice hash, Slice secret);
static void announce(Client *client);
static void finish_connect(Client *client);
static void refuse_login(Client *client, CloseReason reason);

/* Who it says it is. */
static Slice claimed_name(const ConnectArgs *args) {
    if (args->nkey.len && !nkey_looks_secret(args->nkey))
        return args->nkey;
    if (args->user.len == 0 && args->auth_token.len)
        return LIT("[REDACTED]");
    return args->user;
}

static void remember_texts(Client *client, const ConnectArgs *args) {
    Slice ip = client_ip(client), name = slice_first(args->name, UINT16_MAX),
          lang = slice_first(args->lang, UINT16_MAX),
          version = slice_first(args->version, UINT16_MAX),
          claim = slice_first(claimed_name(args), UINT16_MAX);
    Buf texts = {0};

    buf_reserve(&texts, ip.len + name.len + lang.len + version.len + claim.len + 1);
    buf_append(&texts, ip);
    buf_append(&texts, name);
    buf_append(&texts, lang);
    buf_append(&texts, version);
    buf_append(&texts, claim);
    char *old = client->texts;
    client->texts = mem_copy(texts.ptr, texts.len);
    mem_free(old);
    buf_done(&texts);
    client->name_len = (uint16_t)name.len;
    client->lang_len = (uint16_t)lang.len;
    client->version_len = (uint16_t)version.len;
    client->claim_len = (uint16_t)claim.len;
}

void client_set_names(Client *client, Slice name, Slice lang, Slice version) {
    remember_texts(client, &(ConnectArgs){.name = name, .lang = lang, .version = version});
}

static void fill_from_cookies(ConnectArgs *args, const ClientCookies *cookies) {
    args->jwt = args->jwt.len ? args->jwt : cookies->jwt;
    args->user = args->user.len ? args->user : cookies->user;
    args->pass = args->pass.len ? args->pass : cookies->password;
    args->auth_token = args->auth_token.len ? args->auth_token : cookies->token;
}

/* False: a proxy that is not trusted has signed the nonce. */
static bool remember_proxy(Client *client, Slice signature, AuthClaim *claim) {
    Slice key;
    if (auth_find_proxy(client->clients->credentials, claim->nonce, signature, &key) != OK) {
        CLIENT_LOG(client, LOG_ERROR, "proxy is not trusted");
        return false;
    }
    mem_free(client->proxy);
    client->proxy = key.len ? slice_to_text(key) : NULL;
    claim->is_proxied = key.len > 0;
    return true;
}

void client_connect(Client *client, Slice json) {
    /* What a second CONNECT leaves out stays as it was. */
    ConnectArgs args = {
        .verbose = client->is_verbose,
        .pedantic = client->is_pedantic,
        .echo = !client->port.no_echo,
        .headers = client->has_headers,
        .no_responders = client->wants_no_responders,
        .protocol = client->protocol_level,
        .name = client_name(client),
        .lang = client_lang(client),
        .version = client_version(client),
    };
    Clients *clients = client->clients;
    uint64_t now_ns = clients->home->now_ns;

    if (json_read(json, &CONNECT_SCHEMA, JSON_LOOSE, clients->home->turn, &args, NULL) != OK) {
        CLIENT_LOG(client, LOG_ERROR, "malformed CONNECT");
        client_close(client, CLOSE_PROTOCOL_VIOLATION, NULL);
        return;
    }
    if (client->is_connect_received && !client->dialect) /* Redis keeps them over an AUTH. */
        client_remove_subs(client);
    client->is_connect_received = true;
    client->is_verbose = args.verbose;
    client->is_pedantic = args.pedantic;
    client->port.no_echo = !args.echo;
    client->has_headers = args.headers && !clients->options->no_header_support;
    client->wants_no_responders = args.no_responders;
    client->protocol_level =
        args.protocol == 0 || args.protocol == 1 ? (uint8_t)args.protocol : PROTOCOL_INVALID;
    if (!client->rtt_ns && !client->dialect) /* from our INFO to their CONNECT */
        client->rtt_ns = now_ns > client->start_ns ? now_ns - client->start_ns : 1;
    if (client->dialect && client->dialect->password.len)
        args.pass = args.auth_token = client->dialect->password;
    if (client->dialect && client->dialect->token.len)
        args.auth_token = client->dialect->token;
    if (client->cookies)
        fill_from_cookies(&args, client->cookies);
    remember_texts(client, &args);
    if (args.account.len || args.new_account) {
        client_refuse(client);
        return;
    }
    char nonce[NONCE_LEN];
    nonce_write(&clients->nonce_secret, client->cid, nonce);
    AuthClaim claim = {.user = args.user,
                       .password = args.pass,
                       .token = args.auth_token,
                       .key = args.nkey,
                       .signature = args.sig,
                       .nonce = slice_from(nonce, client->dialect ? 0 : sizeof nonce),
                       .user_jwt = args.jwt,
                       .address = client_ip(client),
                       .way = client_way(client),
                       .arena = clients->home->turn};
    if (!remember_proxy(client, args.proxy_sig, &claim))
        refuse_login(client, CLOSE_PROXY_NOT_TRUSTED);
    else if (key_login_is_claimed(clients, claim.user))
        key_login_connect(client, json, &claim);
    else if (client_map_certificate(client, &claim))
        authenticate(client, json, &claim);
    else
        client_refuse(client);
}

void client_log_refusal(const Client *client, const char *why) {
    Slice user = client_user_name(client);
    bool has_key = nkey_is_public(user, NKEY_USER);
    if (user.len)
        CLIENT_LOG(client, LOG_ERROR, "authentication error - %s \"%.*s\": %s",
                   has_key ? "Nkey" : "User", SLICE_ARG(user), why);
    else
        CLIENT_LOG(client, LOG_ERROR, "authentication error: %s", why);
}

/* json: the CONNECT, to be looked at again when that is needed. */
static void authenticate(Client *client, Slice json, const AuthClaim *claim) {
    const AuthUser *user = NULL;
    Slice secret = {NULL, 0};
    Buf why = {0};

    AuthVerdict verdict = auth_check(client->clients->credentials, claim, &user, &secret, &why);
    if ((verdict == AUTH_ASK_ACCOUNT && client_hold_for_account(client, json, secret)) ||
        (verdict == AUTH_ASK_CALLOUT && client_ask_callout(client, claim, secret))) {
        buf_done(&why);
        return;
    }
    switch (verdict) {
    case AUTH_GRANTED:
        client_connect_as(client, user);
        break;
    case AUTH_CHECK_HASH:
        ask_for_hash(client, claim, user->password, secret);
        break;
    case AUTH_PROXY_REQUIRED:
        CLIENT_LOG(client, LOG_ERROR, "proxy connection required");
        refuse_login(client, CLOSE_PROXY_REQUIRED);
        break;
    case AUTH_ASK_ACCOUNT:
    case AUTH_ASK_CALLOUT:
    case AUTH_DENIED:
        client_log_refusal(client, why.len ? buf_text(&why) : "the auth callout cannot be asked");
        client_refuse(client);
        break;
    }
    buf_done(&why);
}

bool client_connect_anonymously(Client *client) {
    const Credentials *credentials = client->clients->credentials;
    AuthClaim claim = {.address = client_ip(client),
                       .way = client_way(client),
                       .arena = client->clients->home->turn};
    if (!auth_anonymous(credentials, claim.way) &&
        !auth_asks_about_anonymous(credentials, claim.way)) {
        client_log_refusal(client, "no credentials were given");
        client_refuse(client);
    } else if (client_map_certificate(client, &claim)) {
        authenticate(client, (Slice){0}, &claim);
    } else {
        client_refuse(client);
    }
    return client_is_open(client) && !client_is_waiting(client);
}

void client_report_refusal(Client *client, CloseReason reason, size_t account, const char *why) {
    const Clients *clients = client->clients;
    ClientInfo info;
    if (client->user || !client_is_open(client) || !clients->events.on_auth_error)
        return;
    client_info(client, &info);
    info.reason = close_reason_text(reason);
    clients->events.on_auth_error(clients->events.cookie, clients->home, &info, account, why);
}

void client_refuse_for(Client *client, CloseReason reason) {
    client_report_refusal(client, reason, GLOBAL_ACCOUNT, close_reason_text(reason));
    client_close(client, reason, "Authorization Violation");
}

void client_end_login(Client *client, CloseReason reason) {
    const ClientDialect *dialect = client->dialect;
    if (!dialect || !dialect->ops->on_refusal || !dialect->ops->on_refusal(client))
        client_close(client, reason, "Authorization Violation");
}

static void refuse_login(Client *client, CloseReason reason) {
    client_report_refusal(client, reason, GLOBAL_ACCOUNT, close_reason_text(reason));
    client_end_login(client, reason);
}

void client_refuse(Client *client) {
    refuse_login(client, CLOSE_AUTH_FAILURE);
}

static void on_hash_checked(void *asker, const HashQuestion *question, bool matches) {
    Client *client = asker;
    const AuthUser *user = NULL;
    /* auth_check picks the one of both secrets that it asked for. */
    const AuthClaim claim = {.user = question->user,
                             .password = question->secret,
                             .token = question->secret,
                             .is_proxied = client->proxy != NULL,
                             .way = client_way(client)};
    Slice secret;

    client->check = NULL;
    conn_resume_reading(&client->conn, PAUSE_LOGIN);
    /* Reloaded meanwhile? Then the hash that was checked may not be the right one any more. */
    if (matches &&
        auth_check(client->clients->credentials, &claim, &user, &secret, NULL) == AUTH_CHECK_HASH &&
        slice_equal(user->password, question->hash)) {
        client_connect_as(client, user);
    } else {
        CLIENT_LOG(client, LOG_ERROR,
                   "authentication error - User \"%.*s\": wrong password or token",
                   SLICE_ARG(question->user));
        client_refuse(client);
    }
}

static void ask_for_hash(Client *client, const AuthClaim *claim, Slice hash, Slice secret) {
    const HashQuestion question = {.hash = hash,
                                   .secret = secret,
                                   .user = claim->user,
                                   .address = client_ip(client),
                                   .done = on_hash_checked,
                                   .asker = client};
    conn_pause_reading(&client->conn, PAUSE_LOGIN);
    client->check = hash_checks_ask(client->clients->checks, client->clients->home, &question);
    if (conn_is_hung_up(&client->conn))
        hash_check_leave(client->check);
}

/* A compressed message of a WebSocket: what is sent at once is a payload and small ones before. */
static void limit_messages(Client *client) {
    enum { SMALL_ONES_BYTES = 64 * 1024 };
    if (client->conn.codec && client->user && client->is_connect_received)
        client->conn.codec->message_max = client->clients->options->max_payload + SMALL_ONES_BYTES;
}

/* There 0 is nothing, not no limit. */
static void apply_token_limits(Client *client, const JwtUser *user) {
    if (user->payload_max >= 0 && (uint64_t)user->payload_max < client->payload_max)
        client->payload_max = (uint64_t)user->payload_max;
    if (user->subs_max >= 0 && user->subs_max < client->subs_max)
        client->subs_max = (uint32_t)user->subs_max;
}

void client_apply_limits(Client *client) {
    const ClientOptions *options = client->clients->options;
    AccountLimits limits = {0};

    if (client->account && account_index(client->account) < options->account_limit_count)
        limits = options->account_limits[account_index(client->account)];
    client->payload_max = options->max_payload;
    if (limits.max_payload && limits.max_payload < client->payload_max)
        client->payload_max = limits.max_payload;
    uint64_t subs_max = options->max_subs;
    if (limits.max_subs && (subs_max == 0 || limits.max_subs < subs_max))
        subs_max = limits.max_subs;
    client->subs_max = subs_max && subs_max < UINT32_MAX ? (uint32_t)subs_max : UINT32_MAX;
    if (client->user && client->user->token)
        apply_token_limits(client, client->user->token);
    client->conn.shares_memory = true;
    client->conn.pending_max = options->max_pending;
    client->conn.congested_bytes = options->max_pending / 2;
    if (options->max_pending == 0 || client->conn.congested_bytes > CLIENT_CONGESTED_BYTES_MAX)
        client->conn.congested_bytes = CLIENT_CONGESTED_BYTES_MAX;
    client->conn.write_deadline_ns = options->write_deadline_ns;
    client->conn.retries_writes = options->retries_writes;
    limit_messages(client);
}

void client_bind(Client *client, const AuthUser *user) {
    Clients *clients = client->clients;
    uint64_t max, expire_ns;

    if (client->user == user)
        return;
    if (client->user) {
        client_remove_subs(client);
        client_unbind(client);
        client->is_announced = false;
    }
    client->user = user;
    if (user->key)
        user->key->clients++;
    client->is_token = user->name.len == 0 && user->password.len > 0;
    client->account = bus_account(clients->home->bus, user->account);
    clients->by_account[user->account].open++;
    list_push_back(clients->members[user->account], &client->account_link);
    clients_post_account(clients, client->cid, user->account, ACCOUNT_JOIN);
    if (user->permissions && permissions_responses(user->permissions, &max, &expire_ns))
        client->responses = responses_new(max, expire_ns);
    client_apply_limits(client);
    client_update_expiry(client);
}

/* Subscriptions are gone before. */
void client_unbind(Client *client) {
    Clients *clients = client->clients;
    responses_free(client->responses);
    client->responses = NULL;
    clients->by_account[account_index(client->account)].open--;
    list_remove(&client->account_link);
    clients_post_account(clients, client->cid, account_index(client->account), ACCOUNT_LEAVE);
    if (client->user->key)
        client->user->key->clients--;
    auth_release(client->user);
    client->user = NULL;
    client_update_expiry(client);
    client->account = NULL;
    client->is_token = false;
}

void client_rebind(Client *client, const AuthUser *user) {
    uint64_t max, expire_ns;

    if (client->user != user)
        auth_release(client->user);
    client->user = user;
    if (!user->permissions || !permissions_responses(user->permissions, &max, &expire_ns)) {
        responses_free(client->responses);
        client->responses = NULL;
    } else if (client->responses) {
        responses_set_limits(client->responses, max, expire_ns);
    } else {
        client->responses = responses_new(max, expire_ns);
    }
    client_apply_limits(client);
    client_update_expiry(client);
}

void client_connect_as(Client *client, const AuthUser *user) {
    Clients *clients = client->clients;

    if (!client_may_be(client, user)) {
        CLIENT_LOG(client, LOG_ERROR,
                   "authentication error - User \"%.*s\": connection type not allowed",
                   SLICE_ARG(user->name));
        auth_release(user);
        client_refuse(client);
        return;
    }
    client_bind(client, user);
    if (clients_account_is_limited(clients, user->account)) {
        clients_post_account(clients, client->cid, user->account, ACCOUNT_ASK);
        conn_pause_reading(&client->conn, PAUSE_LOGIN);
        return;
    }
    finish_connect(client);
}

void client_on_account_verdict(Clients *clients, uint64_t cid, bool is_admitted) {
    Client *client = map64_get(&clients->by_cid, cid);
    if (!client || !client_is_open(client) || !(client->conn.pauses & PAUSE_LOGIN))
        return;
    conn_resume_reading(&client->conn, PAUSE_LOGIN);
    if (!is_admitted) {
        client_close(client, CLOSE_MAX_ACCOUNT_CONNECTIONS,
                     "maximum account active connections exceeded");
        return;
    }
    finish_connect(client);
}

static void announce(Client *client) {
    Clients *clients = client->clients;
    ClientInfo info;

    if (client->is_announced)
        return;
    client->is_announced = true;
    clients->by_account[account_index(client->account)].total++;
    if (!clients->events.on_connect)
        return;
    client_info(client, &info);
    clients->events.on_connect(clients->events.cookie, clients->home, &info);
}

static void finish_connect(Client *client) {
    limit_messages(client);
    announce(client);
    if (client->dialect) {
        timer_cancel(client->conn.home, &client->timer);
        client->dialect->ops->on_login(client);
        return;
    }
    if (client->protocol_level == PROTOCOL_INVALID) {
        client_close(client, CLOSE_BAD_PROTOCOL_VERSION, "invalid client protocol");
        return;
    }
    if (client->wants_no_responders && !client->has_headers) {
        client_close(client, CLOSE_NO_RESPONDERS_NEEDS_HEADERS,
                     "no responders requires headers support");
        return;
    }
    if (client->is_verbose && client->is_connect_received)
        client_send_ok(client);
    client_start_pings(client);
}
