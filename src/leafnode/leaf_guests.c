/* Who comes to the port for leafnodes, on the main worker: INFO goes, CONNECT comes, is checked,
 * and the connection moves to the home of its account. */
#include "auth/hash_checks.h"
#include "auth/nonce.h"
#include "auth/token_user.h"
#include "leafnode/leaf_private.h"
#include "proto/nkey.h"

#define AUTH_TIMEOUT_NS ((uint64_t)2 * NS_PER_S)
/* So long the check of a password may wait for those of others. */
#define HASH_WAIT_NS ((int64_t)30 * NS_PER_S)

enum { LOOK_AGAIN_S = 3600 };

struct LeafGuests {
    Leafnodes *main;
    Credentials *credentials;
    NonceSecret nonce_secret;
    Arena *arena; /* texts of the options */
    Slice min_version, advertised, ip;
    bool is_isolated;
    uint64_t auth_timeout_ns, write_deadline_ns;
    TlsOptions tls; /* only what has no texts; with a reference of its context */
    Map64 waiting;  /* id -> LeafGuest */
    Map64 admitted; /* id -> Admitted */
};

typedef struct LeafGuest {
    Conn conn; /* first: see io/conn.h */
    LeafGuests *guests;
    uint64_t id;
    Timer timer;
    Arena *arena; /* owned until it moves */
    LeafHello hello;
    Slice early;
    size_t searched;
    bool is_closed, has_asked;
    bool is_opening;   /* with TLS: the handshake is not done */
    bool is_info_due;  /* until it is */
    bool is_certified; /* hello.user is who its certificate says */
    HashCheck *check;  /* of its password, while it waits for that */
    int64_t start_ns;  /* wall */
    uint16_t port;
    char ip[46];
    char nonce[NONCE_LEN];
    AuthConnection way;
} LeafGuest;

/* A connection that has moved: to be closed when its user changes. */
typedef struct Admitted {
    const AuthUser *user; /* of the credentials in use, or owned: with a token */
    Worker *home;
    LeafGuests *guests;
    uint64_t id;
    Timer timer; /* its token may end */
    AuthConnection way;
} Admitted;

static size_t on_data(Conn *conn, char *data, size_t len);
static void on_drained(Conn *conn);
static void on_closed(Conn *conn, ConnEnd end);
static void on_hung_up(Conn *conn);
static void on_handshake(Conn *conn, const char *why);
static void on_timer(Timer *timer);
static void check_hello(LeafGuest *guest);
static void authenticate(LeafGuest *guest);

static const ConnOps CONN_OPS = {on_data, on_drained, on_closed, on_hung_up, on_handshake};

#define GUEST_LOG(guest, level, ...)                                                               \
    do {                                                                                           \
        if (log_wants(level))                                                                      \
            leaf_log_as((level), (guest)->ip, (guest)->port, (guest)->id, __VA_ARGS__);            \
    } while (0)

LeafGuests *leaf_guests_new(Leafnodes *main) {
    LeafGuests *guests = mem_zalloc(sizeof *guests);
    guests->main = main;
    nonce_secret_new(&guests->nonce_secret);
    guests->auth_timeout_ns = AUTH_TIMEOUT_NS;
    return guests;
}

static void free_guest(LeafGuest *guest) {
    hash_check_drop(guest->check);
    arena_free(guest->arena);
    mem_free(guest);
}

static void free_admitted(Admitted *admitted) {
    if (!admitted)
        return;
    timer_cancel(admitted->guests->main->home, &admitted->timer);
    auth_release(admitted->user);
    mem_free(admitted);
}

void leaf_guests_free(LeafGuests *guests) {
    uint64_t id;
    void *value;
    for (size_t i = 0; map64_next(&guests->waiting, &i, &id, &value);) {
        LeafGuest *guest = value;
        timer_cancel(guests->main->home, &guest->timer);
        conn_done(&guest->conn);
        free_guest(guest);
    }
    for (size_t i = 0; map64_next(&guests->admitted, &i, &id, &value);)
        free_admitted(value);
    map64_done(&guests->waiting);
    map64_done(&guests->admitted);
    credentials_free(guests->credentials);
    tls_context_unref(guests->tls.context);
    arena_free(guests->arena);
    mem_free(guests);
}

/* ---- configuration ---- */

static bool is_same_permissions(const AuthUser *a, const AuthUser *b) {
    if (!a->permissions || !b->permissions)
        return a->permissions == b->permissions;
    return permissions_options_equal(permissions_options(a->permissions),
                                     permissions_options(b->permissions));
}

/* As long as its token holds; the clock may be set meanwhile. */
static void limit_stay(Admitted *admitted) {
    Worker *main = admitted->guests->main->home;
    const TokenUser *user = admitted->user->token;
    if (!user || !user->until_s)
        return;
    int64_t left_s = user->until_s - clock_wall_ns() / NS_PER_S;
    uint64_t delay_s = left_s < 0 ? 0 : left_s < LOOK_AGAIN_S ? (uint64_t)left_s : LOOK_AGAIN_S;
    timer_set(main, &admitted->timer, main->now_ns + delay_s * NS_PER_S);
}

static void on_stay_over(Timer *timer) {
    Admitted *admitted = CONTAINER_OF(timer, Admitted, timer);
    const TokenUser *user = admitted->user ? admitted->user->token : NULL;
    if (user && clock_wall_ns() / NS_PER_S < user->until_s)
        limit_stay(admitted);
    else
        leaf_close_elsewhere(admitted->guests->main, admitted->home, admitted->id, 0,
                             "Authentication Expired");
}

/* The other side reads its permissions once: with new ones it connects anew. */
static void recheck_admitted(LeafGuests *guests, const Credentials *now) {
    uint64_t id;
    void *value;
    for (size_t i = 0; map64_next(&guests->admitted, &i, &id, &value);) {
        Admitted *admitted = value;
        Status why;
        const AuthUser *user =
            admitted->user ? auth_same_user(now, admitted->user, admitted->way, &why) : NULL;
        if (!user || !is_same_permissions(user, admitted->user)) {
            leaf_close_elsewhere(guests->main, admitted->home, id, 0, "Authentication Failure");
            auth_release(user);
            user = NULL;
        }
        if (admitted->user != user)
            auth_release(admitted->user);
        admitted->user = user;
        if (user)
            limit_stay(admitted);
    }
}

/* "host:port" as others may reach us; empty when that is not known. */
static Slice address_of(LeafGuests *guests, const LeafOptions *options) {
    const LeafFacts *facts = guests->main->facts;
    Buf text = {0};
    Slice host = facts->host;
    bool is_any = slice_equal(host, LIT("0.0.0.0")) || slice_equal(host, LIT("::"));
    if (options->advertise.len) {
        buf_append(&text, options->advertise);
        if (slice_find(options->advertise, ':') == options->advertise.len)
            buf_printf(&text, ":%u", facts->port);
    } else if (!is_any) {
        bool is_v6 = slice_find(host, ':') < host.len;
        buf_printf(&text, is_v6 ? "[%.*s]:%u" : "%.*s:%u", SLICE_ARG(host), facts->port);
    }
    Slice kept = arena_copy(guests->arena, buf_slice(&text));
    buf_done(&text);
    return kept;
}

Status leaf_guests_configure(LeafGuests *guests, const LeafOptions *options,
                             const AuthOptions *users, Buf *out_error) {
    UserOptions single = {
        .name = options->user, .password = options->password, .account = options->account};
    AuthOptions auth = *users;
    Credentials *credentials;
    if (options->key.len)
        single = (UserOptions){.name = options->key, .has_key = true, .account = options->account};
    if (single.name.len)
        auth = (AuthOptions){.users = &single, .user_count = 1};
    else if (options->user_count)
        auth = (AuthOptions){.users = options->users, .user_count = options->user_count};
    Status status = credentials_new(&auth, out_error, &credentials);
    if (status != OK)
        return status;
    recheck_admitted(guests, credentials);
    credentials_free(guests->credentials);
    guests->credentials = credentials;
    arena_free(guests->arena);
    guests->arena = arena_new_small();
    guests->min_version = arena_copy(guests->arena, options->min_version);
    guests->ip = address_of(guests, options);
    guests->advertised = options->no_advertise ? (Slice){0} : guests->ip;
    guests->is_isolated = options->is_isolated;
    tls_context_unref(guests->tls.context);
    guests->tls = options->tls;
    (void)tls_context_ref(guests->tls.context);
    guests->auth_timeout_ns = options->auth_timeout_s > 0
                                  ? (uint64_t)(options->auth_timeout_s * NS_PER_S)
                                  : AUTH_TIMEOUT_NS;
    guests->write_deadline_ns =
        options->write_deadline_ns > 0 ? (uint64_t)options->write_deadline_ns : 0;
    return OK;
}

/* ---- connections ---- */

static void close_guest(LeafGuest *guest, const char *reason, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
static void close_guest(LeafGuest *guest, const char *reason, const char *format, ...) {
    if (guest->is_closed)
        return;
    guest->is_closed = true;
    hash_check_drop(guest->check);
    guest->check = NULL;
    timer_cancel(guest->guests->main->home, &guest->timer);
    if (format) {
        Buf text = {0};
        va_list args;
        va_start(args, format);
        buf_vprintf(&text, format, args);
        va_end(args);
        GUEST_LOG(guest, LOG_ERROR, "%s", buf_text(&text));
        conn_append(&guest->conn, LIT("-ERR '"));
        conn_append(&guest->conn, buf_slice(&text));
        conn_append(&guest->conn, LIT("'\r\n"));
        buf_done(&text);
    }
    GUEST_LOG(guest, LOG_INFO_LEVEL, "Leafnode connection closed: %s", reason);
    conn_close_after_flush(&guest->conn);
}

static void send_info(LeafGuest *guest) {
    LeafGuests *guests = guest->guests;
    Buf line = {0};
    nonce_write(&guests->nonce_secret, guest->id, guest->nonce);
    const LeafInfoParts parts = {.id = guest->id,
                                 .ip = guests->ip,
                                 .nonce = slice_from(guest->nonce, sizeof guest->nonce),
                                 .needs_tls = guests->tls.is_set,
                                 .verifies_tls = guests->tls.verify,
                                 .advertised = guests->advertised};
    leaf_write_info(&line, guests->main->facts, &parts);
    if (guest->is_opening)
        conn_append_uncoded(&guest->conn, buf_slice(&line));
    else
        conn_append(&guest->conn, buf_slice(&line));
    buf_done(&line);
}

static void wait_for(LeafGuest *guest, uint64_t ns) {
    Worker *home = guest->guests->main->home;
    timer_set(home, &guest->timer, home->now_ns + ns);
}

static uint64_t tls_timeout_ns(const LeafGuests *guests) {
    return (uint64_t)(guests->tls.timeout_s * NS_PER_S);
}

/* INFO goes first, unless the handshake is to. */
static void await_handshake(LeafGuest *guest) {
    LeafGuests *guests = guest->guests;
    const TlsOptions *tls = &guests->tls;
    conn_set_codec(&guest->conn, tls_codec_accept(tls->context, false));
    guest->is_opening = true;
    guest->is_info_due = tls->is_first;
    if (!guest->is_info_due)
        send_info(guest);
    wait_for(guest, tls->is_first && tls->fallback_ns ? (uint64_t)tls->fallback_ns
                                                      : tls_timeout_ns(guests));
}

static void on_handshake(Conn *conn, const char *why) {
    LeafGuest *guest = CONTAINER_OF(conn, LeafGuest, conn);
    if (why) {
        GUEST_LOG(guest, LOG_ERROR, "TLS leafnode handshake error: %s", why);
        close_guest(guest, "TLS Handshake Failure", NULL);
        return;
    }
    guest->is_opening = false;
    if (guest->is_info_due)
        send_info(guest);
    guest->is_info_due = false;
    wait_for(guest, guest->guests->auth_timeout_ns);
}

/* The time for a handshake, or for one that comes first, is over. */
static void on_no_handshake(LeafGuest *guest) {
    if (guest->is_info_due && guest->guests->tls.fallback_ns &&
        tls_codec_is_untouched(guest->conn.codec)) {
        guest->is_info_due = false;
        send_info(guest);
        wait_for(guest, tls_timeout_ns(guest->guests));
        return;
    }
    GUEST_LOG(guest, LOG_DEBUG_LEVEL, "TLS handshake timeout");
    close_guest(guest, "TLS Handshake Failure", NULL);
}

void leaf_guests_accept(LeafGuests *guests, int fd, ConnCodec *codec) {
    const LeafFacts *facts = guests->main->facts;
    Worker *home = guests->main->home;
    LeafGuest *guest = mem_zalloc(sizeof *guest);
    if (conn_open(&guest->conn, home, fd, &CONN_OPS) != OK) {
        conn_codec_free(codec);
        mem_free(guest);
        return;
    }
    guest->way = codec ? AUTH_LEAFNODE_WEBSOCKET : AUTH_LEAFNODE;
    if (codec)
        conn_set_codec(&guest->conn, codec);
    guest->guests = guests;
    guest->id = facts->next_id(facts->cookie);
    guest->start_ns = clock_wall_ns();
    guest->arena = arena_new_small();
    guest->conn.pending_max = facts->max_pending;
    guest->conn.write_deadline_ns = facts->write_deadline_ns;
    if (conn_peer(&guest->conn, guest->ip, &guest->port) != OK)
        memcpy(guest->ip, "0.0.0.0", sizeof "0.0.0.0");
    (void)map64_put(&guests->waiting, guest->id, guest);
    timer_init(&guest->timer, on_timer);
    if (guests->tls.context && codec == NULL) {
        await_handshake(guest);
        return;
    }
    wait_for(guest, guests->auth_timeout_ns);
    send_info(guest);
}

static void on_timer(Timer *timer) {
    LeafGuest *guest = CONTAINER_OF(timer, LeafGuest, timer);
    Worker *home = guest->guests->main->home;
    if (guest->is_opening) {
        on_no_handshake(guest);
        return;
    }
    if (guest->check && clock_wall_ns() - guest->start_ns < HASH_WAIT_NS) { /* not their delay */
        timer_set(home, timer, home->now_ns + NS_PER_S);
        return;
    }
    close_guest(guest, "Authentication Timeout", "Authentication Timeout");
}

static void on_drained(Conn *conn) {
}

static void on_hung_up(Conn *conn) {
    hash_check_leave(CONTAINER_OF(conn, LeafGuest, conn)->check);
}

static void on_closed(Conn *conn, ConnEnd end) {
    LeafGuest *guest = CONTAINER_OF(conn, LeafGuest, conn);
    timer_cancel(conn->home, &guest->timer);
    (void)map64_remove(&guest->guests->waiting, guest->id);
    free_guest(guest);
}

static size_t on_data(Conn *conn, char *data, size_t len) {
    LeafGuest *guest = CONTAINER_OF(conn, LeafGuest, conn);
    const LeafFacts *facts = guest->guests->main->facts;
    LeafParser parser = {guest->searched, facts->max_control_line * LEAF_CONTROL_LINE_FACTOR, 0};
    LeafOp op = {0};
    size_t used, at = 0;
    while (!guest->is_closed && !guest->check && at < len) {
        LeafParse parse = leaf_parse(&parser, data + at, len - at, &op, &used);
        if (parse == LEAF_PARSE_MORE) {
            guest->searched = parser.searched;
            return at;
        }
        if (parse == LEAF_PARSE_OP && op.verb == LEAF_INFO) { /* it offers to compress */
            at += used;
            continue;
        }
        if (parse != LEAF_PARSE_OP || op.verb != LEAF_CONNECT) {
            GUEST_LOG(guest, LOG_ERROR, "authentication error");
            close_guest(guest, "Authentication Failure", "Authorization Violation");
            return len;
        }
        if (leaf_read_hello(op.args, guest->arena, &guest->hello) != OK) {
            close_guest(guest, "Protocol Violation", NULL);
            return len;
        }
        guest->early = arena_copy(guest->arena, slice_from(data + at + used, len - at - used));
        check_hello(guest);
        return len;
    }
    return len;
}

/* ---- who it is ---- */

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
        .advertised = guests->advertised};
    leaf_write_info(out, facts, &parts);
}

static void check_hello(LeafGuest *guest) {
    const LeafHello *hello = &guest->hello;
    const LeafFacts *facts = guest->guests->main->facts;
    if (hello->lang.len)
        close_guest(guest, "Incorrect Port", "attempted to connect to leaf node port");
    else if (slice_find(hello->cluster, ' ') < hello->cluster.len)
        close_guest(guest, "Protocol Violation", "cluster name cannot contain spaces or new lines");
    else if (facts->cluster.len && slice_equal(facts->cluster, hello->cluster))
        close_guest(guest, "Cluster Names Identical", "remote leafnode has same cluster name");
    else if (hello->gateway.len)
        close_guest(guest, "Wrong Gateway",
                    "Rejecting connection from gateway \"%.*s\" on the leafnode port",
                    SLICE_ARG(hello->gateway));
    else if (hello->deny_pub_count > LEAF_DENIED_SUBJECTS_MAX)
        close_guest(guest, "Protocol Violation", "too many denied subjects");
    else
        authenticate(guest);
}

static void refuse(LeafGuest *guest) {
    const Leafnodes *main = guest->guests->main;
    const char *reason = "Authentication Failure";
    const LeafHello *hello = &guest->hello;
    bool has_key = hello->nkey.len && !nkey_looks_secret(hello->nkey);
    GUEST_LOG(guest, LOG_ERROR, "authentication error - %s \"%.*s\"", has_key ? "Nkey" : "User",
              SLICE_ARG(has_key ? hello->nkey : hello->user));
    if (main->events.on_refuse) {
        const LeafInfo info = {.id = guest->id,
                               .name = hello->name,
                               .ip = slice_of_text(guest->ip),
                               .user = hello->user,
                               .version = hello->version,
                               .port = guest->port,
                               .start_ns = guest->start_ns};
        main->events.on_refuse(main->events.cookie, main->home, &info, reason);
    }
    close_guest(guest, reason, "Authorization Violation");
}

static Slice keep(Arena *arena, Slice text) {
    return arena_copy(arena, text);
}

/* NULL: its lists are invalid, it was closed. */
static LeafAdmission *make_admission(LeafGuest *guest, const AuthUser *user) {
    LeafGuests *guests = guest->guests;
    const LeafHello *hello = &guest->hello;
    LeafRuleParts parts = {.deny_send = hello->deny_pub, .deny_send_count = hello->deny_pub_count};
    LeafRules rules;
    if (user->permissions) {
        const PermissionsOptions *own = permissions_options(user->permissions);
        parts.send = own->subscribe;
        parts.interest = parts.accept = own->publish;
        parts.has_accept = true;
    }
    if (leaf_rules_make(guests->main->facts, user->account, hello->domain, &parts, NULL, &rules) !=
        OK) {
        close_guest(guest, "Protocol Violation", "invalid subject in permissions");
        return NULL;
    }
    LeafAdmission *admission = mem_zalloc(sizeof *admission);
    Buf info = {0};
    append_connected(&info, guest, user);
    admission->arena = guest->arena;
    admission->id = guest->id;
    admission->account = user->account;
    admission->rules = rules;
    admission->name = hello->name.len ? hello->name : hello->server_id;
    admission->cluster = hello->cluster;
    admission->domain = hello->domain;
    admission->remote_account = hello->remote_account;
    admission->user = keep(guest->arena, user->name);
    admission->version = hello->version;
    admission->start_ns = guest->start_ns;
    admission->is_spoke = hello->is_hub;
    admission->is_isolated = guests->is_isolated || hello->isolate;
    admission->has_headers = hello->headers && !guests->main->facts->no_header_support;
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
    if (user->connections && !(user->connections & guest->way)) {
        refuse(guest);
        return false;
    }
    if (guests->min_version.len && !is_at_least(guest->hello.version, guests->min_version)) {
        Buf info = {0};
        append_connected(&info, guest, user);
        conn_append(&guest->conn, buf_slice(&info));
        buf_done(&info);
        close_guest(guest, "Minimum Version Required",
                    "connection rejected since minimum version required is \"%.*s\"",
                    SLICE_ARG(guests->min_version));
        return false;
    }
    if (guest->conn.pending_bytes) { /* it speaks before it has read */
        close_guest(guest, "Protocol Violation", NULL);
        return false;
    }
    LeafAdmission *admission = make_admission(guest, user);
    if (!admission)
        return false;
    Admitted *admitted = mem_zalloc(sizeof *admitted);
    *admitted = (Admitted){
        .user = user, .home = home, .guests = guests, .id = guest->id, .way = guest->way};
    timer_init(&admitted->timer, on_stay_over);
    (void)map64_put(&guests->admitted, guest->id, admitted);
    limit_stay(admitted);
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
                       .password = hello->pass,
                       .token = hello->auth_token, /* a user alone comes as a token as well */
                       .key = hello->nkey,
                       .signature = hello->sig,
                       .nonce = slice_from(guest->nonce, sizeof guest->nonce),
                       .token_of_user = hello->jwt,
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
        refuse(guest);
}

static void ask_for_hash(LeafGuest *guest, Slice hash, Slice secret) {
    const Leafnodes *main = guest->guests->main;
    const HashQuestion question = {.hash = hash,
                                   .secret = secret,
                                   .user = guest->hello.user,
                                   .address = slice_of_text(guest->ip),
                                   .done = on_hash_checked,
                                   .asker = guest};
    conn_pause_reading(&guest->conn);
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
    conn_pause_reading(&guest->conn);
    facts->find_account(facts->cookie, account, guest->id);
    return true;
}

void leaf_guests_retry(LeafGuests *guests, uint64_t id) {
    LeafGuest *guest = map64_get(&guests->waiting, id);
    if (guest && !guest->is_closed && guest->has_asked)
        authenticate(guest);
}

/* The user is who the certificate says; a password it may have is checked all the same. */
static bool map_certificate(LeafGuest *guest) {
    const LeafGuests *guests = guest->guests;
    const AuthClaim claim = claim_of(guest);
    TlsNames names;
    if (!guests->tls.map || !auth_goes_by_name(guests->credentials, &claim))
        return true;
    if (!tls_peer_names(guest->conn.codec, guest->arena, &names))
        return false;
    const AuthUser *user =
        auth_find_certified(guests->credentials, &names, guest->way, guest->arena);
    if (user)
        guest->hello.user = user->name;
    guest->is_certified = user != NULL;
    return guest->is_certified;
}

static void authenticate(LeafGuest *guest) {
    const AuthUser *user = NULL;
    Slice secret = {0};
    Buf why = {0};
    if (!map_certificate(guest)) {
        refuse(guest);
        return;
    }
    AuthClaim claim = claim_of(guest);
    AuthVerdict verdict = auth_check(guest->guests->credentials, &claim, &user, &secret, &why);
    if (verdict == AUTH_GRANTED) {
        admit(guest, user);
    } else if (verdict == AUTH_CHECK_HASH) {
        ask_for_hash(guest, user->password, secret);
    } else if (verdict != AUTH_ASK_ACCOUNT || !ask_for_account(guest, secret)) {
        if (verdict == AUTH_ASK_CALLOUT)
            GUEST_LOG(guest, LOG_ERROR, "an auth callout for leafnodes is not supported yet");
        if (why.len)
            GUEST_LOG(guest, LOG_DEBUG_LEVEL, "%s", buf_text(&why));
        refuse(guest);
    }
    buf_done(&why);
}

void leaf_guests_close_all(LeafGuests *guests) {
    uint64_t id;
    void *guest;
    for (size_t i = 0; map64_next(&guests->waiting, &i, &id, &guest);)
        close_guest(guest, "Server Shutdown", NULL);
}

typedef struct EndMail {
    Mail mail;
    uint64_t id;
} EndMail;

static void end_arrives(Worker *here, Mail *mail) {
    EndMail *end = CONTAINER_OF(mail, EndMail, mail);
    free_admitted(map64_remove(&here->leafnodes->main->guests->admitted, end->id));
    mem_free(end);
}

void leaf_guests_tell_end(Leafnodes *home, uint64_t id) {
    if (home->is_ending)
        return;
    EndMail *end = mem_zalloc(sizeof *end);
    end->mail.arrive = end_arrives;
    end->id = id;
    worker_post(home->home, leaf_main_worker(home), &end->mail);
}
