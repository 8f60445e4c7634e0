#include "front/client/key/key_login.h"

#include "auth/access_key.h"
#include "auth/secret.h"
#include "base/mem.h"
#include "catalog/keys/key_cache.h"
#include "front/client/client_private.h"
#include "stream/client/requests.h"

/* Less than the margin that a revocation adds to a lease. */
#define CHECK_INTERVAL_NS ((uint64_t)250 * NS_PER_MS)
/* An old secret counts as in use for so long after its last connection has closed. */
#define OLD_SECRET_LASTS_NS ((uint64_t)5 * NS_PER_S)

typedef struct KeyLogins {
    Clients *clients;
    Map by_secret; /* -> KeyLogin */
    Timer timer;   /* set while there are any */
    Wait change;
} KeyLogins;

static void set_key(KeyLogin *login, const StoredKey *key, const JetStream *js) {
    key_rights_free(login->rights);
    stored_key_unref(login->key);
    login->key = stored_key_ref(key);
    login->rights = key_rights_new(key, js->options->domain);
    login->user.name = key->name;
    login->user.permissions = login->rights->all;
    login->mqtt_user = login->user;
    login->mqtt_user.permissions = login->rights->subjects;
}

static void login_free(KeyLogin *login) {
    key_rights_free(login->rights);
    stored_key_unref(login->key);
    buf_done(&login->secret);
    buf_done(&login->foreign.inbox);
    buf_done(&login->foreign.stream);
    buf_done(&login->foreign.consumer);
    mem_free(login);
}

/* It also notes the use of an old secret. */
static bool accepts_secret(const StoredKey *key, Slice secret, const JetStream *js) {
    const OldSecrets old = stored_key_old_secrets(key, jetstream_now_ns(js));
    bool is_accepted = secret_equal(key->secret, secret);

    for (size_t i = 0; i < old.len; i++) {
        if (!secret_equal(old.at[i].text, secret))
            continue;
        key_cache_note_old_secret(js->keys, key, &old.at[i], OLD_SECRET_LASTS_NS);
        is_accepted = true;
    }
    return is_accepted;
}

/* ---- open connections ---- */

static bool has_valid_account(const Clients *clients, const StoredKey *key, size_t index) {
    const Account *account = jetstream_enabled_account(clients->home->jetstream, key->account);
    Buf why = {0};
    const AuthVerdict verdict = access_key_admit_account(clients->credentials, key->account, &why);

    buf_done(&why);
    return verdict == AUTH_GRANTED && account && account_index(account) == index;
}

static bool gains_sub(const KeyRights *before, const StoredKey *key, Arena *turn) {
    const Slice channels = key_grants_channels(key->grants, turn);
    KeyGrant grant;

    if (channels.len && !permissions_may_subscribe(before->subjects, channels, (Slice){0}))
        return true;
    for (Slice rest = key->grants; key_grants_cut(&rest, &grant);)
        if (grant.kind == KEY_GRANT_SUB &&
            !permissions_may_subscribe(before->subjects, grant.name, (Slice){0}))
            return true;
    return false;
}

static KeyLoginState follow_key(const Clients *clients, KeyLogin *login) {
    const JetStream *js = clients->home->jetstream;
    const StoredKey *key = key_cache_find(js->keys, login->key->id);

    if (!key || !key->is_login || !has_valid_account(clients, key, login->user.account))
        return LOGIN_REVOKED;
    if (stored_key_is_expired(key, jetstream_now_ns(js)) ||
        !accepts_secret(key, buf_slice(&login->secret), js))
        return LOGIN_EXPIRED;
    if (!key_cache_keeps_connections(js->keys))
        return LOGIN_UNCONFIRMED;
    key_cache_note_use(js->keys, key);
    if (key == login->key)
        return LOGIN_CURRENT;
    const KeyLoginState state =
        gains_sub(login->rights, key, clients->home->turn) ? LOGIN_GAINED_SUB : LOGIN_CHANGED;
    set_key(login, key, js);
    return state;
}

/* Without an error, as libraries stop reconnecting after errors of authorization. */
static void close_unconfirmed(Client *client) {
    client_log_refusal(client, "this server cannot check stored keys without a meta leader. Use "
                               "another server, or set keys_without_quorum");
    client_close(client, CLOSE_AUTH_TIMEOUT, NULL);
}

/* A library sends its subscriptions again only on a new connection. */
static void close_to_resubscribe(Client *client) {
    CLIENT_LOG(client, LOG_INFO_LEVEL,
               "Closing a connection that lacks a subscription: its key has gained a --sub");
    client_close(client, CLOSE_KICKED, NULL);
}

static void follow_rights(Client *client) {
    client_rebind(client, client->user);
    client_recheck_subs(client, false);
}

static void tell_client(Client *client) {
    switch (client->user->key->state) {
    case LOGIN_CURRENT:
        break;
    case LOGIN_CHANGED:
        follow_rights(client);
        break;
    case LOGIN_GAINED_SUB:
        if (client->lacks_sub)
            close_to_resubscribe(client);
        else
            follow_rights(client);
        break;
    case LOGIN_REVOKED:
        client_close(client, CLOSE_REVOKED, "User Authentication Revoked");
        break;
    case LOGIN_EXPIRED:
        client_close(client, CLOSE_AUTH_EXPIRED, "User Authentication Expired");
        break;
    case LOGIN_UNCONFIRMED:
        close_unconfirmed(client);
        break;
    }
}

static void tell_clients(const Clients *clients) {
    uint64_t cid;
    void *value;

    for (size_t at = 0; map64_next(&clients->by_cid, &at, &cid, &value);) {
        Client *client = value;
        if (client->user && client->user->key)
            tell_client(client);
    }
}

static void watch(KeyLogins *logins) {
    Worker *home = logins->clients->home;

    timer_set(home, &logins->timer, home->now_ns + CHECK_INTERVAL_NS);
    wait_cancel(&logins->change);
    key_cache_watch(home->jetstream->keys, &logins->change);
}

static void check_logins(Timer *timer) {
    KeyLogins *logins = CONTAINER_OF(timer, KeyLogins, timer);
    VEC(KeyLogin *) affected = {0};
    bool has_news = false;
    Slice secret;
    void *value;

    if (!logins->clients->home->jetstream) /* the server stops */
        return;
    for (size_t at = 0; map_next(&logins->by_secret, &at, &secret, &value);) {
        KeyLogin *login = value;
        if (login->clients)
            login->state = follow_key(logins->clients, login);
        has_news |= login->state != LOGIN_CURRENT;
        if (login->state != LOGIN_CURRENT || login->clients == 0)
            vec_push(&affected, login);
    }
    if (has_news)
        tell_clients(logins->clients);
    for (size_t i = 0; i < affected.len; i++) {
        affected.at[i]->state = LOGIN_CURRENT;
        if (affected.at[i]->clients == 0)
            login_free(map_remove(&logins->by_secret, buf_slice(&affected.at[i]->secret)));
    }
    vec_done(&affected);
    if (logins->by_secret.len)
        watch(logins);
}

/* The timer runs once for all changes of a turn, before the turn's mail confirms them. */
static void on_change(Wait *wait, WaitEnd end) {
    KeyLogins *logins = CONTAINER_OF(wait, KeyLogins, change);
    Worker *home = logins->clients->home;

    if (end == WAIT_READY)
        timer_set(home, &logins->timer, home->now_ns);
}

void key_logins_free(Clients *clients) {
    KeyLogins *logins = clients->key_logins;
    Slice secret;
    void *login;

    if (!logins)
        return;
    for (size_t at = 0; map_next(&logins->by_secret, &at, &secret, &login);)
        login_free(login);
    map_done(&logins->by_secret);
    timer_cancel(clients->home, &logins->timer);
    wait_cancel(&logins->change);
    mem_free(logins);
}

/* ---- logging in ---- */

static KeyLogin *need_login(Clients *clients, const StoredKey *key, Slice secret, size_t account) {
    KeyLogins *logins = clients->key_logins;

    if (!logins) {
        logins = clients->key_logins = mem_alloc(sizeof *logins);
        *logins = (KeyLogins){.clients = clients, .change.done = on_change};
        link_init(&logins->change.link);
        timer_init(&logins->timer, check_logins);
    }
    KeyLogin *login = map_get(&logins->by_secret, secret);
    if (login)
        return login;
    login = mem_alloc(sizeof *login);
    *login = (KeyLogin){.user = {.account = account, .key = login}};
    buf_append(&login->secret, secret);
    set_key(login, key, clients->home->jetstream);
    (void)map_put(&logins->by_secret, buf_slice(&login->secret), login);
    if (!timer_is_set(&logins->timer))
        watch(logins);
    return login;
}

bool key_login_is_claimed(const Clients *clients, Slice user) {
    return stored_key_is_id(user) && clients->home->jetstream &&
           !access_key_is_configured(clients->credentials, user);
}

/* The client has given the key's id, but operators know the name. key may be NULL. */
static void refuse(Client *client, const StoredKey *key, const char *why) {
    Worker *home = client->clients->home;

    client_log_refusal(
        client, key ? turn_printf(home, "%s (key %.*s)", why, SLICE_ARG(key->name)).ptr : why);
    client_refuse(client);
}

/* With verify_and_map a key needs the certificate of any user of its account, as for S3. */
static bool has_certificate(const Client *client, size_t account) {
    AuthClaim claim = {0};

    return client_map_certificate(client, &claim) && !claim.is_unmapped &&
           (!claim.is_certified ||
            auth_find(client->clients->credentials, claim.user)->account == account);
}

static void admit(Client *client, Slice json, const StoredKey *key, Slice secret) {
    Clients *clients = client->clients;
    const Account *account = jetstream_enabled_account(clients->home->jetstream, key->account);
    Buf why = {0};
    const AuthVerdict verdict = access_key_admit_account(clients->credentials, key->account, &why);

    if (verdict != AUTH_GRANTED) {
        if (verdict != AUTH_ASK_ACCOUNT || !client_hold_for_account(client, json, key->account))
            refuse(client, key, buf_text(&why));
    } else if (!account) {
        refuse(client, key, "the key's account has no JetStream on this server");
    } else if (!has_certificate(client, account_index(account))) {
        refuse(client, key, "the certificate names no user of the key's account");
    } else {
        const KeyLogin *login = need_login(clients, key, secret, account_index(account));
        client_connect_as(client, client->dialect ? &login->mqtt_user : &login->user);
    }
    buf_done(&why);
}

static void on_confirmed(Client *client, WaitEnd end) {
    if (end == WAIT_READY)
        client_retry_held(client);
    else if (end == WAIT_TIMED_OUT)
        close_unconfirmed(client);
}

void key_login_connect(Client *client, Slice json, const AuthClaim *claim) {
    const JetStream *js = client->clients->home->jetstream;
    const uint64_t began_ns =
        client->dialect && client->dialect->login_ns ? client->dialect->login_ns : client->start_ns;
    const KeyState state = key_cache_check(js->keys, claim->user, began_ns);
    const StoredKey *key = key_cache_find(js->keys, claim->user);

    if (state == KEY_STATE_UNCONFIRMED) {
        key_cache_await(js->keys, claim->user, client_hold(client, json, on_confirmed));
    } else if (!key) {
        refuse(client, key, "the key was revoked, or never existed");
    } else if (!accepts_secret(key, claim->password, js)) {
        key_cache_note_refusal(js->keys, key);
        refuse(client, key, "the secret is wrong, or was replaced");
    } else if (state == KEY_STATE_EXPIRED) {
        refuse(client, key, "the key has expired");
    } else if (!key->is_login) {
        refuse(client, key, "the key is only for S3. State its grants with holdwater key update");
    } else if (!jetstream_has_level(js, INTEGRITY_LEVEL)) { /* others would ignore restrictions */
        client_log_refusal(client, "a stored key as a login needs cluster level 11");
        client_close(client, CLOSE_AUTH_TIMEOUT, NULL);
    } else {
        admit(client, json, key, claim->password);
    }
}

const char *key_login_lack(const Client *client, KeyGrantKind kind, Slice subject) {
    Worker *home = client->port.home;

    if (!client->user || !client->user->key)
        return "";
    const Slice lack = key_rights_lack(client->user->key->rights, home, kind, subject);
    return turn_printf(home, ": %.*s", SLICE_ARG(lack)).ptr;
}

void key_login_note_refused_sub(Client *client) {
    client->lacks_sub = true;
}

/* ---- for the catalog ---- */

static bool has_login(const Worker *here, Slice name) {
    return access_key_is_configured(here->clients->credentials, name);
}

static void count_connections(const Worker *here, KeyCounts *counts) {
    const Clients *clients = here->clients;
    const RequestClient *each;
    Slice secret;
    void *value;

    for (size_t at = 0;
         clients->key_logins && map_next(&clients->key_logins->by_secret, &at, &secret, &value);) {
        const KeyLogin *login = value;
        key_counts_add(counts, login->key->name, login->clients,
                       slice_equal(secret, login->key->secret) ? 0 : login->clients);
    }
    for (size_t at = 0; (each = request_clients_next(clients, &at));)
        if (each->user.len && !has_login(here, buf_slice(&each->user)))
            key_counts_add(counts, buf_slice(&each->user), 1, 0);
}

const KeyUsers CLIENTS_AS_KEY_USERS = {.has_login = has_login, .count = count_connections};
