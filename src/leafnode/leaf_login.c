/* Checks the CONNECT of a guest, and moves the connection to the home of its account. */
#include "leafnode/leaf_guest.h"

static void authenticate(LeafGuest *guest);

static bool next_number(Slice *rest, unsigned *out) {
    Slice part;
    uint64_t value = 0;
    size_t digits = 0;
    if (!slice_cut(rest, '.', &part))
        return false;
    for (; digits < part.len && part.ptr[digits] >= '0' && part.ptr[digits] <= '9'; digits++)
        value = value < 1000000 ? value * 10 + (uint64_t)(part.ptr[digits] - '0') : value;
    *out = (unsigned)value;
    return digits > 0;
}

static bool is_at_least(Slice version, Slice min) {
    if (version.len && version.ptr[0] == 'v')
        version = slice_from_at(version, 1);
    if (min.len && min.ptr[0] == 'v')
        min = slice_from_at(min, 1);
    for (size_t i = 0; i < 3; i++) {
        unsigned have = 0, want = 0;
        if (!next_number(&version, &have) || !next_number(&min, &want))
            return false;
        if (have != want)
            return have > want;
    }
    return true;
}

static void append_connected(Buf *out, const LeafGuest *guest, const AuthUser *user) {
    LeafGuests *guests = guest->guests;
    const LeafFacts *facts = guests->main->facts;
    Bus *bus = guests->main->home->all[0]->bus; /* the table of accounts is immutable */
    const LeafInfoParts parts = {
        .id = guest->id,
        .ip = guests->ip,
        .is_connected = true,
        .needs_tls = guests->tls.is_set,
        .verifies_tls = guests->tls.verify,
        .account = account_name(bus_account(bus, user->account)),
        .is_system = user->account == facts->system_account,
        .permissions = user->permissions ? permissions_options(user->permissions) : NULL,
        .urls = leaf_guests_urls(guests)};
    leaf_write_info(out, facts, &parts);
}

void leaf_login(LeafGuest *guest) {
    const LeafHello *hello = &guest->hello;
    const LeafFacts *facts = guest->guests->main->facts;
    if (hello->lang.len)
        leaf_guest_close(guest, "Incorrect Port", "attempted to connect to leaf node port");
    else if (slice_find(hello->cluster, ' ') < hello->cluster.len)
        leaf_guest_close(guest, "Protocol Violation",
                         "cluster name cannot contain spaces or new lines");
    else if (facts->cluster.len && slice_equal(facts->cluster, hello->cluster))
        leaf_guest_close(guest, "Cluster Names Identical", "remote leafnode has same cluster name");
    else if (hello->gateway.len)
        leaf_guest_close(guest, "Wrong Gateway",
                         "Rejecting connection from gateway \"%.*s\" on the leafnode port",
                         SLICE_ARG(hello->gateway));
    else if (hello->deny_pub_count > LEAF_DENIED_SUBJECTS_MAX)
        leaf_guest_close(guest, "Protocol Violation", "too many denied subjects");
    else
        authenticate(guest);
}

static void refuse_for(LeafGuest *guest, const char *reason, const char *why) {
    const Leafnodes *main = guest->guests->main;
    const LeafHello *hello = &guest->hello;
    bool has_key = hello->nkey.len && !nkey_looks_secret(hello->nkey);
    /* A remote sends the token in its URL as a user too. */
    const bool is_token = hello->user.len && slice_equal(hello->user, hello->auth_token);
    const Slice user = is_token ? LIT("[REDACTED]") : hello->user;
    GUEST_LOG(guest, LOG_ERROR, "authentication error - %s \"%.*s\": %s", has_key ? "Nkey" : "User",
              SLICE_ARG(has_key ? hello->nkey : user), why);
    if (main->events.on_refuse) {
        const LeafInfo info = {.id = guest->id,
                               .name = hello->name,
                               .ip = slice_of_text(guest->ip),
                               .user = user,
                               .version = hello->version,
                               .port = guest->port,
                               .start_ns = guest->start_ns};
        main->events.on_refuse(main->events.cookie, main->home, &info, reason);
    }
    leaf_guest_close(guest, reason, "Authorization Violation");
}

static void refuse(LeafGuest *guest, const char *why) {
    refuse_for(guest, "Authentication Failure", why);
}

static Slice keep(Arena *arena, Slice text) {
    return arena_copy(arena, text);
}

/* NULL: its lists are invalid, it was closed. */
static LeafAdmission *make_admission(LeafGuest *guest, const AuthUser *user) {
    LeafGuests *guests = guest->guests;
    const LeafHello *hello = &guest->hello;
    LeafRuleParts parts = {.deny_send = hello->deny_pub,
                           .deny_send_count = hello->deny_pub_count,
                           .is_hub = !hello->is_hub};
    LeafRules rules;
    if (user->permissions) {
        const PermissionsOptions *own = permissions_options(user->permissions);
        parts.send = own->subscribe;
        parts.interest = parts.accept = own->publish;
        parts.has_accept = true;
        if (own->has_responses && own->publish.allow_count == 0) /* any subject may be a reply's */
            parts.interest.has_allow = false;
    }
    if (leaf_rules_make(guests->main->facts, user->account, hello->domain, &parts, NULL, &rules) !=
        OK) {
        leaf_guest_close(guest, "Protocol Violation", "invalid subject in permissions");
        return NULL;
    }
    uint64_t max, expire_ns;
    if (user->permissions && permissions_responses(user->permissions, &max, &expire_ns))
        rules.responses = responses_new(max, expire_ns);
    LeafAdmission *admission = mem_zalloc(sizeof *admission);
    Buf info = {0};
    append_connected(&info, guest, user);
    admission->arena = guest->arena;
    admission->id = guest->id;
    admission->account = user->account;
    admission->rules = rules;
    admission->user_limits = leaf_user_limits(user);
    admission->name = hello->name.len ? hello->name : hello->server_id;
    admission->cluster = hello->cluster;
    admission->domain = hello->domain;
    admission->remote_account = hello->remote_account;
    admission->user = keep(guest->arena, user->name);
    admission->version = hello->version;
    admission->proxy = guest->proxy;
    admission->compression = guest->compression;
    admission->retries_writes = guests->retries_writes;
    admission->start_ns = guest->start_ns;
    admission->is_spoke = hello->is_hub;
    admission->is_isolated = guests->is_isolated || hello->isolate;
    admission->is_websocket = guest->way == AUTH_LEAFNODE_WEBSOCKET;
    admission->has_headers = hello->headers && !guests->main->facts->no_header_support;
    admission->extensions = leaf_extensions(guests->allows_extensions, guests->main->facts, hello);
    admission->has_traces = hello->protocol >= LEAF_PROTO_TRACES;
    admission->write_deadline_ns = guests->write_deadline_ns;
    admission->info = keep(guest->arena, buf_slice(&info));
    admission->early = guest->early;
    buf_done(&info);
    return admission;
}

static void admission_arrives(Worker *here, Mail *mail) {
    leaf_open_admitted(here->leafnodes, CONTAINER_OF(mail, LeafAdmission, mail));
}

/* True: it has moved, and its user is in the list. */
static bool let_in(LeafGuest *guest, const AuthUser *user) {
    LeafGuests *guests = guest->guests;
    Worker *main = guests->main->home, *home = leaf_home_of(guests->main, user->account);
    if (guest->way == AUTH_LEAFNODE &&
        !tls_peer_is_pinned(guest->conn.codec, guests->tls.context)) {
        leaf_guest_close(guest, "TLS Handshake Failure", "%s", TLS_NOT_PINNED);
        return false;
    }
    if (user->connections && !(user->connections & guest->way)) {
        refuse(guest, "connection type not allowed");
        return false;
    }
    if (guests->min_version.len && !is_at_least(guest->hello.version, guests->min_version)) {
        Buf info = {0};
        append_connected(&info, guest, user);
        conn_append(&guest->conn, buf_slice(&info));
        buf_done(&info);
        leaf_guest_close(guest, "Minimum Version Required",
                         "connection rejected since minimum version required is \"%.*s\"",
                         SLICE_ARG(guests->min_version));
        return false;
    }
    if (!conn_is_open(&guest->conn) || guest->conn.pending_bytes) { /* gone, or does not read */
        leaf_guest_close(guest, "Protocol Violation", NULL);
        return false;
    }
    LeafAdmission *admission = make_admission(guest, user);
    if (!admission)
        return false;
    leaf_guests_add_admitted(guest, user, home);
    guest->arena = NULL;
    guest->is_closed = true;
    timer_cancel(main, &guest->timer);
    admission->fd = conn_detach(&guest->conn, &admission->codec);
    admission->mail.arrive = admission_arrives;
    worker_post(main, home, &admission->mail);
    return true;
}

static void admit(LeafGuest *guest, const AuthUser *user) {
    if (!let_in(guest, user))
        auth_release(user);
}

static AuthClaim claim_of(const LeafGuest *guest) {
    const LeafHello *hello = &guest->hello;
    return (AuthClaim){.user = hello->user,
                       .is_certified = guest->is_certified,
                       .is_unmapped = guest->is_unmapped,
                       .password = hello->pass,
                       .token = hello->auth_token, /* a user alone comes as a token as well */
                       .key = hello->nkey,
                       .signature = hello->sig,
                       .nonce = slice_from(guest->nonce, sizeof guest->nonce),
                       .user_jwt = hello->jwt,
                       .is_proxied = guest->proxy.len > 0,
                       .address = slice_of_text(guest->ip),
                       .way = guest->way,
                       .arena = guest->arena};
}

static void on_hash_checked(void *asker, const HashQuestion *question, bool matches) {
    LeafGuest *guest = asker;
    const AuthUser *user = NULL;
    Slice secret;
    AuthClaim claim = claim_of(guest);
    guest->check = NULL;
    /* Reloaded meanwhile? Then it may be another hash. */
    if (matches &&
        auth_check(guest->guests->credentials, &claim, &user, &secret, NULL) == AUTH_CHECK_HASH &&
        slice_equal(user->password, question->hash))
        admit(guest, user);
    else
        refuse(guest, "wrong password or token");
}

static void ask_for_hash(LeafGuest *guest, Slice hash, Slice secret) {
    const Leafnodes *main = guest->guests->main;
    const HashQuestion question = {.hash = hash,
                                   .secret = secret,
                                   .user = guest->hello.user,
                                   .address = slice_of_text(guest->ip),
                                   .done = on_hash_checked,
                                   .asker = guest};
    conn_pause_reading(&guest->conn, PAUSE_LOGIN);
    guest->check = hash_checks_ask(main->facts->hash_checks, main->home, &question);
    if (conn_is_hung_up(&guest->conn))
        hash_check_leave(guest->check);
}

/* Its account may be found elsewhere: once. */
static bool ask_for_account(LeafGuest *guest, Slice account) {
    const LeafFacts *facts = guest->guests->main->facts;
    if (guest->has_asked || !facts->find_account)
        return false;
    guest->has_asked = true;
    conn_pause_reading(&guest->conn, PAUSE_LOGIN);
    facts->find_account(facts->cookie, account, guest->id);
    return true;
}

void leaf_guests_retry(LeafGuests *guests, uint64_t id) {
    LeafGuest *guest = map64_get(&guests->waiting, id);
    if (!guest || guest->is_closed)
        return;
    if (guest->callout)
        leaf_login_on_callout(guest);
    else if (guest->has_asked)
        authenticate(guest);
}

/* The user is who the certificate says; a password it may have is checked all the same. */
static bool map_certificate(LeafGuest *guest) {
    const LeafGuests *guests = guest->guests;
    const AuthClaim claim = claim_of(guest);
    TlsNames names;
    if (!guests->tls.map || !auth_goes_by_name(guests->credentials, &claim))
        return true;
    const AuthUser *user = NULL;
    if (tls_peer_names(guest->conn.codec, guest->arena, &names))
        user = auth_find_certified(guests->credentials, &names, guest->way, guest->arena);
    if (user && guest->hello.user.len && !slice_equal(guest->hello.user, user->name))
        LOG_WARNING("User", "\"%.*s\" found in connect proto, but user required from cert",
                    SLICE_ARG(guest->hello.user));
    if (user)
        guest->hello.user = keep(guest->arena, user->name); /* a reload frees user */
    guest->is_certified = user != NULL;
    guest->is_unmapped = user == NULL;
    return user || auth_has_callout(guests->credentials);
}

static bool ask_callout(LeafGuest *guest, const AuthClaim *claim, Slice issuer) {
    const Leafnodes *main = guest->guests->main;
    const LeafFacts *facts = main->facts;
    const CalloutAsk ask = {.keys = facts->keys,
                            .server_name = facts->server_name,
                            .server_host = facts->host,
                            .server_version = facts->version,
                            .server_cluster = facts->cluster,
                            .server_tags = facts->tags,
                            .server_tag_count = facts->tag_count,
                            .claim = *claim,
                            .name = guest->hello.name,
                            .version = guest->hello.version,
                            .protocol = guest->hello.protocol,
                            .codec = guest->conn.codec,
                            .connection = guest->id};
    CalloutCall *call = callout_call_new(main->home, guest->guests->credentials, issuer, &ask,
                                         facts->callout_timeout_ns);
    if (!call)
        return false;
    conn_pause_reading(&guest->conn, PAUSE_LOGIN);
    timer_cancel(main->home, &guest->timer); /* the call has a timeout of its own */
    leaf_send_callout(guest, call);
    return true;
}

void leaf_login_on_callout(LeafGuest *guest) {
    const LeafFacts *facts = guest->guests->main->facts;
    Buf why = {0};
    Slice missing = {0};
    const AuthUser *user = callout_call_user(guest->callout, guest->conn.home,
                                             guest->guests->credentials, &missing, &why);
    if (user)
        admit(guest, user);
    else if (missing.len && facts->find_account)
        facts->find_account(facts->cookie, missing, guest->id);
    else
        refuse(guest, buf_text(&why));
    buf_done(&why);
}

static void authenticate(LeafGuest *guest) {
    const Credentials *credentials = guest->guests->credentials;
    const AuthUser *user = NULL;
    Slice secret = {0}, proxy;
    Buf why = {0};
    if (auth_find_proxy(credentials, slice_from(guest->nonce, sizeof guest->nonce),
                        guest->hello.proxy_sig, &proxy) != OK) {
        refuse_for(guest, "Proxy Not Trusted", "proxy is not trusted");
        return;
    }
    guest->proxy = keep(guest->arena, proxy);
    if (!map_certificate(guest)) {
        refuse(guest, "the certificate names no user");
        return;
    }
    AuthClaim claim = claim_of(guest);
    AuthVerdict verdict = auth_check(credentials, &claim, &user, &secret, &why);
    bool is_waiting = (verdict == AUTH_ASK_ACCOUNT && ask_for_account(guest, secret)) ||
                      (verdict == AUTH_ASK_CALLOUT && ask_callout(guest, &claim, secret));
    if (verdict == AUTH_GRANTED) {
        admit(guest, user);
    } else if (verdict == AUTH_CHECK_HASH) {
        ask_for_hash(guest, user->password, secret);
    } else if (verdict == AUTH_PROXY_REQUIRED) {
        refuse_for(guest, "Proxy Required", "proxy connection required");
    } else if (!is_waiting) {
        refuse(guest, why.len ? buf_text(&why) : "the auth callout cannot be asked");
    }
    buf_done(&why);
}
