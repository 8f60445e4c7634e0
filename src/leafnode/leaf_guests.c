/* The port for leafnodes, on the main worker: its options, and the connections that it let in. */
#include "auth/jwt_user.h"
#include "base/slice_list.h"
#include "leafnode/leaf_guest.h"
#include "proto/url.h"

#define AUTH_TIMEOUT_NS ((uint64_t)2 * NS_PER_S)

/* A connection that has moved: to be closed when its user changes. */
typedef struct Admitted {
    const AuthUser *user; /* of the credentials in use, or owned: with a token */
    Worker *home;
    LeafGuests *guests;
    uint64_t id;
    Timer timer; /* its token may end */
    char proxy[NKEY_TEXT_LEN + 1];
    char tls_key[65]; /* its hash */
    AuthConnection way;
} Admitted;

LeafGuests *leaf_guests_new(Leafnodes *main) {
    LeafGuests *guests = mem_zalloc(sizeof *guests);
    guests->main = main;
    nonce_secret_new(&guests->nonce_secret);
    guests->auth_timeout_ns = AUTH_TIMEOUT_NS;
    return guests;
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
        leaf_guest_free(guest);
    }
    for (size_t i = 0; map64_next(&guests->admitted, &i, &id, &value);)
        free_admitted(value);
    map64_done(&guests->waiting);
    map64_done(&guests->admitted);
    credentials_free(guests->credentials);
    tls_context_unref(guests->tls.context);
    arena_free(guests->arena);
    arena_free(guests->url_arena);
    mem_free(guests);
}

/* ---- configuration ---- */

static bool is_same_permissions(const AuthUser *a, const AuthUser *b) {
    if (!a->permissions || !b->permissions)
        return a->permissions == b->permissions;
    const PermissionsOptions *x = permissions_options(a->permissions),
                             *y = permissions_options(b->permissions);
    return permissions_options_equal(x, y) && x->has_responses == y->has_responses &&
           x->responses_max == y->responses_max && x->responses_expire_ns == y->responses_expire_ns;
}

/* As long as its token holds; the clock may be set meanwhile. */
static void arm_expiry(Admitted *admitted) {
    Worker *main = admitted->guests->main->home;
    const JwtUser *user = admitted->user->token;
    if (!user || !user->until_s)
        return;
    timer_set(main, &admitted->timer, clock_mono_ns() + jwt_user_wait_ns(user));
}

static void on_stay_over(Timer *timer) {
    Admitted *admitted = CONTAINER_OF(timer, Admitted, timer);
    const JwtUser *user = admitted->user ? admitted->user->token : NULL;
    if (user && clock_wall_ns() / NS_PER_S < user->until_s)
        arm_expiry(admitted);
    else
        leaf_close_elsewhere(admitted->guests->main, admitted->home, admitted->id, 0,
                             "Authentication Expired");
}

void leaf_guests_add_admitted(const LeafGuest *guest, const AuthUser *user, Worker *home) {
    LeafGuests *guests = guest->guests;
    Admitted *admitted = mem_zalloc(sizeof *admitted);
    *admitted = (Admitted){
        .user = user, .home = home, .guests = guests, .id = guest->id, .way = guest->way};
    timer_init(&admitted->timer, on_stay_over);
    (void)map64_put(&guests->admitted, guest->id, admitted);
    arm_expiry(admitted);
    tls_peer_key(guest->conn.codec, admitted->tls_key);
    memcpy(admitted->proxy, guest->proxy.ptr, guest->proxy.len);
}

static bool has_same_limits(const AuthUser *a, const AuthUser *b) {
    const LeafUserLimits x = leaf_user_limits(a), y = leaf_user_limits(b);
    return x.subs == y.subs && x.payload == y.payload;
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
        bool is_proxy_lost = admitted->proxy[0]
                                 ? !auth_trusts_proxy(now, slice_of_text(admitted->proxy))
                                 : user && user->needs_proxy;
        if (!user || is_proxy_lost || !is_same_permissions(user, admitted->user) ||
            !has_same_limits(user, admitted->user)) {
            leaf_close_elsewhere(guests->main, admitted->home, id, 0,
                                 is_proxy_lost ? "Proxy Not Trusted" : "Authentication Failure");
            auth_release(user);
            user = NULL;
        }
        if (admitted->user != user)
            auth_release(admitted->user);
        admitted->user = user;
        if (user)
            arm_expiry(admitted);
    }
}

/* Applies pinned certificates and compression to the links that are open. */
static void recheck_links(LeafGuests *guests, const LeafOptions *now) {
    uint64_t id;
    void *value;
    for (size_t i = 0; map64_next(&guests->admitted, &i, &id, &value);) {
        const Admitted *admitted = value;
        if (admitted->way == AUTH_LEAFNODE &&
            !tls_context_accepts_hash(now->tls.context, admitted->tls_key))
            leaf_close_elsewhere(guests->main, admitted->home, id, 0, "TLS Handshake Failure");
    }
    if (guests->admitted.len)
        leaf_recompress(guests->main, 0, &guests->compression, &now->compression);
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
        url_write_address(&text, host, facts->port);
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
    single.needs_proxy = options->needs_proxy;
    if (single.name.len)
        auth = (AuthOptions){.users = &single, .user_count = 1};
    else if (options->user_count)
        auth = (AuthOptions){.users = options->users, .user_count = options->user_count};
    auth.open_account = options->account;
    auth.proxies = users->proxies;
    auth.proxy_count = users->proxy_count;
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
    guests->allows_extensions = options->allows_extensions;
    guests->is_isolated = options->is_isolated;
    guests->retries_writes = options->retries_writes;
    recheck_links(guests, options);
    guests->compression = options->compression;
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

LeafUrls leaf_guests_urls(const LeafGuests *guests) {
    LeafUrls urls = guests->of_cluster;
    if (urls.tcp_count == 0 && guests->advertised.len) {
        urls.tcp = &guests->advertised;
        urls.tcp_count = 1;
    }
    return urls;
}

typedef struct InfoMail {
    Mail mail; /* first */
    uint64_t id;
    Buf line;
} InfoMail;

static void info_arrives(Worker *here, Mail *mail) {
    InfoMail *info = CONTAINER_OF(mail, InfoMail, mail);
    LeafConn *leaf = map64_get(&here->leafnodes->by_id, info->id);
    if (leaf && leaf->phase == LEAF_OPENED)
        conn_append(&leaf->conn, buf_slice(&info->line));
    buf_done(&info->line);
    mem_free(info);
}

void leaf_guests_set_urls(LeafGuests *guests, const LeafUrls *urls) {
    LeafInfoParts parts = {.ip = guests->ip, .compression = COMPRESSION_UNSUPPORTED};
    const LeafUrls *old = &guests->of_cluster;
    void *admitted;
    if (slice_list_equal(old->tcp, old->tcp_count, urls->tcp, urls->tcp_count) &&
        slice_list_equal(old->websocket, old->websocket_count, urls->websocket,
                         urls->websocket_count))
        return;
    arena_free(guests->url_arena);
    Arena *arena = guests->url_arena = arena_new_small();
    guests->of_cluster = *urls;
    guests->of_cluster.tcp = slice_list_copy(arena, urls->tcp, urls->tcp_count);
    guests->of_cluster.websocket = slice_list_copy(arena, urls->websocket, urls->websocket_count);
    parts.urls = leaf_guests_urls(guests);
    for (size_t i = 0; map64_next(&guests->admitted, &i, &parts.id, &admitted);) {
        InfoMail *info = mem_alloc(sizeof *info);
        *info = (InfoMail){.mail.arrive = info_arrives, .id = parts.id};
        leaf_write_info(&info->line, guests->main->facts, &parts);
        worker_post(guests->main->home, ((Admitted *)admitted)->home, &info->mail);
    }
}

void leaf_guests_close_all(LeafGuests *guests) {
    uint64_t id;
    void *guest;
    for (size_t i = 0; map64_next(&guests->waiting, &i, &id, &guest);)
        leaf_guest_close(guest, "Server Shutdown", NULL);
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
