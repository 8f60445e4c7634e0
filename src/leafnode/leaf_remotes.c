/* The servers that this one connects to, on the main worker: names are looked up on an offload
 * thread, the connection is made on the home of its account, and made anew when it has ended. */
#include <errno.h>

#include "io/disk.h"
#include "io/offload.h"
#include "leafnode/leaf_private.h"
#include "proto/creds.h"

enum { CREDENTIALS_BYTES_MAX = 64 * 1024 };

typedef struct LeafRemote {
    LeafRemotes *remotes;
    uint64_t id;
    Arena *arena;
    LeafRemoteOptions options; /* in arena */
    VEC(LeafUrl) urls;         /* configured, then those it told of */
    Arena *told;               /* texts of the latter */
    size_t next_url;
    size_t next_address, addresses_left; /* of the host that is being dialled */
    char *print;                         /* all that matters of its options */
    size_t print_len;
    Timer timer;       /* until the next attempt */
    bool is_under_way; /* looked up, dialled or connected */
    bool is_gone;      /* freed when nothing is under way */
    unsigned attempts;
} LeafRemote;

struct LeafRemotes {
    Leafnodes *main;
    VEC(LeafRemote *) all;
    uint64_t last_id;
    uint64_t reconnect_ns, dial_timeout_ns, write_deadline_ns;
    TlsContext *usual_tls; /* for those that the configuration says nothing of; NULL: none are */
    bool is_started, retries_writes;
};

static void on_timer(Timer *timer);

LeafRemotes *leaf_remotes_new(Leafnodes *main) {
    LeafRemotes *remotes = mem_zalloc(sizeof *remotes);
    remotes->main = main;
    return remotes;
}

static void free_remote(LeafRemote *remote) {
    timer_cancel(remote->remotes->main->home, &remote->timer);
    vec_done(&remote->urls);
    tls_context_unref(remote->options.tls.context);
    arena_free(remote->arena);
    arena_free(remote->told);
    mem_free(remote->print);
    mem_free(remote);
}

void leaf_remotes_free(LeafRemotes *remotes) {
    for (size_t i = 0; i < remotes->all.len; i++)
        free_remote(remotes->all.at[i]);
    vec_done(&remotes->all);
    tls_context_unref(remotes->usual_tls);
    mem_free(remotes);
}

void leaf_target_free(LeafTarget *target) {
    tls_context_unref(target->options.tls.context);
    arena_free(target->arena); /* target lies in it */
}

/* ---- configuration ---- */

const Slice *leaf_copy_list(Arena *arena, const Slice *from, size_t count) {
    Slice *to = arena_alloc(arena, (count + 1) * sizeof *to);
    for (size_t i = 0; i < count; i++)
        to[i] = arena_copy(arena, from[i]);
    return to;
}

static LeafUrl copy_url(Arena *arena, const LeafUrl *url) {
    LeafUrl copy = *url;
    copy.host = arena_copy(arena, url->host);
    copy.path = arena_copy(arena, url->path);
    copy.user = arena_copy(arena, url->user);
    copy.password = arena_copy(arena, url->password);
    return copy;
}

/* What has no texts, with a reference of the context. */
static TlsOptions copy_tls(const TlsOptions *from) {
    return (TlsOptions){.is_set = from->is_set,
                        .timeout_s = from->timeout_s,
                        .is_first = from->is_first,
                        .context = tls_context_ref(from->context)};
}

/* urls: count of them from here on instead of all. */
static LeafRemoteOptions copy_options(Arena *arena, const LeafRemoteOptions *from,
                                      const LeafUrl *urls, size_t count) {
    LeafRemoteOptions to = *from;
    LeafUrl *copies = arena_alloc(arena, (count + 1) * sizeof *copies);
    for (size_t i = 0; i < count; i++)
        copies[i] = copy_url(arena, &urls[i]);
    to.urls = copies;
    to.url_count = count;
    to.account_name = arena_copy(arena, from->account_name);
    to.seed = arena_copy(arena, from->seed);
    to.credentials = arena_copy(arena, from->credentials);
    to.deny_imports = leaf_copy_list(arena, from->deny_imports, from->deny_import_count);
    to.deny_exports = leaf_copy_list(arena, from->deny_exports, from->deny_export_count);
    to.proxy = copy_url(arena, &from->proxy);
    to.tls = copy_tls(&from->tls);
    return to;
}

static void print_list(Buf *out, const Slice *list, size_t count) {
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "%zu:%.*s,", list[i].len, SLICE_ARG(list[i]));
    buf_append_char(out, ';');
}

static void print_options(Buf *out, const LeafRemoteOptions *options) {
    for (size_t i = 0; i < options->url_count; i++) {
        const LeafUrl *url = &options->urls[i];
        print_list(out, (const Slice[]){url->host, url->user, url->password}, 3);
        buf_printf(out, "%u,%d%d%d%.*s", url->port, url->has_password, url->wants_tls,
                   url->is_websocket, SLICE_ARG(url->path));
    }
    print_list(out, (const Slice[]){options->seed, options->credentials}, 2);
    print_list(
        out, (const Slice[]){options->proxy.host, options->proxy.user, options->proxy.password}, 3);
    buf_printf(out, "%u,%lld,%d%d%d%d", options->proxy.port, (long long)options->proxy_timeout_ns,
               options->asks_deflate, options->asks_no_masking, options->compression.mode,
               options->compression.is_configured);
    buf_append_bytes(out, options->compression.thresholds_ns,
                     sizeof options->compression.thresholds_ns);
    print_list(out, options->deny_imports, options->deny_import_count);
    print_list(out, options->deny_exports, options->deny_export_count);
    buf_printf(out, "%zu,%d%d%d%d%d,%lld,%lld", options->account, options->is_hub,
               options->is_in_order, options->ignores_discovered, options->is_isolated,
               options->asks_isolation, (long long)options->dial_timeout_ns,
               (long long)options->first_info_timeout_ns);
}

static void shuffle(LeafRemote *remote, Rand *rand) {
    for (size_t i = remote->urls.len; i > 1; i--) {
        size_t k = (size_t)rand_below(rand, i);
        LeafUrl url = remote->urls.at[i - 1];
        remote->urls.at[i - 1] = remote->urls.at[k];
        remote->urls.at[k] = url;
    }
}

/* A URL without a user logs in like the first that has one. */
static LeafUrl with_login(const LeafRemoteOptions *options, LeafUrl url) {
    for (size_t i = 0; i < options->url_count && url.user.len == 0; i++) {
        url.user = options->urls[i].user;
        url.password = options->urls[i].password;
        url.has_password = options->urls[i].has_password;
    }
    return url;
}

static LeafRemote *remote_new(LeafRemotes *remotes, const LeafRemoteOptions *options,
                              const Buf *print) {
    LeafRemote *remote = mem_zalloc(sizeof *remote);
    remote->remotes = remotes;
    remote->id = ++remotes->last_id;
    remote->arena = arena_new_small();
    remote->options = copy_options(remote->arena, options, options->urls, options->url_count);
    for (size_t i = 0; i < remote->options.url_count; i++)
        vec_push(&remote->urls, with_login(&remote->options, remote->options.urls[i]));
    if (!options->is_in_order)
        shuffle(remote, &remotes->main->home->rand);
    remote->print = mem_copy(print->ptr, print->len);
    remote->print_len = print->len;
    timer_init(&remote->timer, on_timer);
    return remote;
}

static LeafRemote *find_print(const LeafRemotes *remotes, const Buf *print) {
    for (size_t i = 0; i < remotes->all.len; i++) {
        LeafRemote *remote = remotes->all.at[i];
        if (!remote->is_gone &&
            slice_equal(slice_from(remote->print, remote->print_len), buf_slice(print)))
            return remote;
    }
    return NULL;
}

static LeafRemote *find_id(const LeafRemotes *remotes, uint64_t id, size_t *out_at) {
    for (size_t i = 0; i < remotes->all.len; i++)
        if (remotes->all.at[i]->id == id) {
            *out_at = i;
            return remotes->all.at[i];
        }
    return NULL;
}

static void begin(LeafRemote *remote, uint64_t delay_ns) {
    Worker *home = remote->remotes->main->home;
    if (remote->remotes->is_started && !remote->is_under_way && !remote->is_gone)
        timer_set(home, &remote->timer, home->now_ns + delay_ns);
}

static bool is_kept(const LeafOptions *options, const LeafRemote *remote) {
    Buf print = {0};
    bool is_found = false;
    for (size_t i = 0; i < options->remote_count && !is_found; i++) {
        buf_clear(&print);
        print_options(&print, &options->remotes[i]);
        is_found = !options->remotes[i].is_disabled &&
                   slice_equal(slice_from(remote->print, remote->print_len), buf_slice(&print));
    }
    buf_done(&print);
    return is_found;
}

static void leave(LeafRemotes *remotes, size_t at) {
    LeafRemote *remote = remotes->all.at[at];
    remote->is_gone = true;
    timer_cancel(remotes->main->home, &remote->timer);
    if (!remote->is_under_way) {
        free_remote(remote);
        vec_remove_ordered(&remotes->all, at);
        return;
    }
    leaf_close_elsewhere(remotes->main, leaf_home_of(remotes->main, remote->options.account), 0,
                         remote->id, "Client Closed");
}

/* New certificates are for the next time that it connects. */
static void renew_tls(LeafRemote *remote, const TlsOptions *now) {
    TlsContext *old = remote->options.tls.context;
    remote->options.tls = copy_tls(now);
    tls_context_unref(old);
}

/* A hub may want TLS although nothing was said of it here. */
static void make_usual_tls(LeafRemotes *remotes, const LeafOptions *options) {
    const TlsOptions usual = {0};
    Buf why = {0};
    for (size_t i = 0; i < options->remote_count && !remotes->usual_tls; i++)
        if (!options->remotes[i].tls.is_set &&
            tls_context_new(&usual, &why, &remotes->usual_tls) != OK)
            LOG_ERR("No leafnodes with TLS:", "%s", buf_text(&why));
    buf_done(&why);
}

void leaf_remotes_configure(LeafRemotes *remotes, const LeafOptions *options) {
    make_usual_tls(remotes, options);
    remotes->retries_writes = options->retries_writes;
    remotes->reconnect_ns =
        options->reconnect_ns > 0 ? (uint64_t)options->reconnect_ns : LEAF_RECONNECT_NS;
    remotes->dial_timeout_ns =
        options->dial_timeout_ns > 0 ? (uint64_t)options->dial_timeout_ns : LEAF_DIAL_TIMEOUT_NS;
    remotes->write_deadline_ns =
        options->write_deadline_ns > 0 ? (uint64_t)options->write_deadline_ns : 0;
    for (size_t i = remotes->all.len; i-- > 0;)
        if (!remotes->all.at[i]->is_gone && !is_kept(options, remotes->all.at[i]))
            leave(remotes, i);
    Buf print = {0};
    for (size_t i = 0; i < options->remote_count; i++) {
        if (options->remotes[i].is_disabled)
            continue;
        buf_clear(&print);
        print_options(&print, &options->remotes[i]);
        LeafRemote *known = find_print(remotes, &print);
        if (known) {
            renew_tls(known, &options->remotes[i].tls);
            continue;
        }
        LeafRemote *remote = remote_new(remotes, &options->remotes[i], &print);
        vec_push(&remotes->all, remote);
        begin(remote, 0);
    }
    buf_done(&print);
}

void leaf_remotes_start(LeafRemotes *remotes) {
    remotes->is_started = true;
    for (size_t i = 0; i < remotes->all.len; i++)
        begin(remotes->all.at[i], 0);
}

void leaf_remotes_stop(LeafRemotes *remotes) {
    remotes->is_started = false;
    for (size_t i = 0; i < remotes->all.len; i++)
        timer_cancel(remotes->main->home, &remotes->all.at[i]->timer);
}

/* ---- an attempt ---- */

typedef struct Lookup {
    OffloadJob job; /* first */
    LeafRemotes *remotes;
    uint64_t remote;
    Arena *arena; /* of target too */
    LeafTarget *target;
    char *host;
    Status status;
    bool is_looked_up; /* false: there were no credentials to go with */
    DialAddress addresses[DIAL_ADDRESSES_MAX];
    size_t count;
    const char *why;
} Lookup;

typedef struct DialMail {
    Mail mail; /* first */
    uint64_t id;
    LeafTarget *target;
} DialMail;

/* The other addresses of a host are tried at once: "localhost" has two, and a hub may have one. */
static void retry(LeafRemote *remote, uint64_t delay_ns, bool is_unreached) {
    LeafRemotes *remotes = remote->remotes;
    uint64_t usual = remotes->reconnect_ns;
    usual += rand_below(&remotes->main->home->rand, usual);
    remote->is_under_way = false;
    if (is_unreached && remote->addresses_left > 0) {
        remote->next_url--;
        begin(remote, 0);
        return;
    }
    remote->addresses_left = 0;
    begin(remote, delay_ns > usual ? delay_ns : usual);
}

/* Nothing is under way any more. */
static void has_ended(LeafRemotes *remotes, uint64_t id, uint64_t delay_ns, bool is_unreached) {
    size_t at;
    LeafRemote *remote = find_id(remotes, id, &at);
    if (!remote)
        return;
    remote->is_under_way = false;
    if (remote->is_gone) {
        free_remote(remote);
        vec_remove_ordered(&remotes->all, at);
        return;
    }
    retry(remote, delay_ns, is_unreached);
}

static void dial_arrives(Worker *here, Mail *mail) {
    DialMail *dial = CONTAINER_OF(mail, DialMail, mail);
    LeafTarget *target = dial->target;
    int fd;
    if (dial_start(&target->address, &fd) == OK) {
        leaf_open_solicited(here->leafnodes, dial->id, fd, target);
    } else {
        char why[128];
        LOG_ERR("Error trying to connect as leafnode to remote server", "\"%.*s:%u\": %s",
                SLICE_ARG(target->options.urls[0].host), target->options.urls[0].port,
                strerror_r(errno, why, sizeof why));
        leaf_remotes_tell_end(here->leafnodes, target->remote, 0, true);
        leaf_target_free(target);
    }
    mem_free(dial);
}

/* Anew each time: another program may renew it. */
static Status read_credentials(LeafTarget *target, const char **out_why) {
    const char *path = target->options.credentials.ptr; /* with a zero behind it */
    Creds creds = {0};
    char *text = NULL;
    size_t len = 0;
    if (target->options.credentials.len == 0)
        return OK;
    Status status = disk_read_file(path, CREDENTIALS_BYTES_MAX, &text, &len);
    *out_why = "its credentials' file can not be read";
    if (status == OK) {
        status = creds_read(slice_from(text, len), &creds);
        *out_why = "there is no token and seed in its credentials' file";
    }
    if (status == OK && creds.seed.len == 0)
        status = ERR_SYNTAX;
    if (status == OK) {
        target->token = arena_copy(target->arena, creds.token);
        target->options.seed = arena_copy(target->arena, creds.seed);
    }
    if (text)
        explicit_bzero(text, len);
    mem_free(text);
    return status;
}

static void run_lookup(OffloadJob *job) {
    Lookup *lookup = CONTAINER_OF(job, Lookup, job);
    lookup->status = read_credentials(lookup->target, &lookup->why);
    if (lookup->status != OK)
        return;
    lookup->is_looked_up = true;
    lookup->status = dial_resolve(lookup->host, leaf_target_first_hop(lookup->target)->port,
                                  lookup->addresses, &lookup->count, &lookup->why);
}

static void log_failure(const Lookup *lookup, unsigned attempts) {
    const LeafUrl *url = leaf_target_first_hop(lookup->target);
    const char *why = lookup->why ? lookup->why : "no such host";
    if (lookup->is_looked_up)
        LOG_ERR("Error trying to connect as leafnode to remote server",
                "\"%.*s:%u\" (attempt %u): lookup %.*s: %s", SLICE_ARG(url->host), url->port,
                attempts, SLICE_ARG(url->host), why);
    else
        LOG_ERR("Error trying to connect as leafnode to remote server",
                "\"%.*s:%u\" (attempt %u): %s", SLICE_ARG(url->host), url->port, attempts, why);
}

static void lookup_done(Worker *here, OffloadJob *job) {
    Lookup *lookup = CONTAINER_OF(job, Lookup, job);
    LeafRemotes *remotes = lookup->remotes;
    LeafTarget *target = lookup->target;
    size_t at;
    LeafRemote *remote = find_id(remotes, lookup->remote, &at);
    bool is_wanted = remote && !remote->is_gone && remotes->is_started;
    if (is_wanted && lookup->status == OK) {
        const LeafFacts *facts = remotes->main->facts;
        DialMail *dial = mem_zalloc(sizeof *dial);
        if (remote->addresses_left == 0) {
            remote->addresses_left = lookup->count;
            remote->next_address = (size_t)rand_below(&here->rand, lookup->count);
        }
        remote->addresses_left--;
        target->address = lookup->addresses[remote->next_address++ % lookup->count];
        dial_address_text(&target->address, target->ip);
        *dial = (DialMail){{.arrive = dial_arrives}, facts->next_id(facts->cookie), target};
        worker_post(here, leaf_home_of(remotes->main, target->options.account), &dial->mail);
    } else {
        if (is_wanted)
            log_failure(lookup, remote->attempts);
        leaf_target_free(target);
        has_ended(remotes, lookup->remote, 0, false);
    }
    mem_free(lookup->host);
    mem_free(lookup);
}

/* The other servers of a hub tell their addresses; their certificates have its name. */
static Slice tls_name_of(const LeafRemote *remote, const LeafUrl *url) {
    for (size_t i = 0; tls_host_is_address(url->host) && i < remote->options.url_count; i++)
        if (!tls_host_is_address(remote->options.urls[i].host))
            return remote->options.urls[i].host;
    return url->host;
}

static void on_timer(Timer *timer) {
    LeafRemote *remote = CONTAINER_OF(timer, LeafRemote, timer);
    LeafRemotes *remotes = remote->remotes;
    const LeafUrl *url = &remote->urls.at[remote->next_url++ % remote->urls.len];
    Arena *arena = arena_new_small();
    LeafTarget *target = arena_zalloc(arena, sizeof *target);
    Lookup *lookup = mem_zalloc(sizeof *lookup);

    target->arena = arena;
    target->remote = remote->id;
    target->options = copy_options(arena, &remote->options, url, 1);
    if (target->options.tls.context == NULL)
        target->options.tls.context = tls_context_ref(remotes->usual_tls);
    target->tls_name = arena_copy(arena, tls_name_of(remote, url));
    target->dial_timeout_ns = remote->options.dial_timeout_ns > 0
                                  ? (uint64_t)remote->options.dial_timeout_ns
                                  : remotes->dial_timeout_ns;
    if (remote->options.proxy_timeout_ns > 0)
        target->dial_timeout_ns = (uint64_t)remote->options.proxy_timeout_ns;
    target->retries_writes = remotes->retries_writes;
    target->write_deadline_ns = remotes->write_deadline_ns;
    remote->is_under_way = true;
    remote->attempts++;
    lookup->job.run = run_lookup;
    lookup->job.done = lookup_done;
    lookup->job.home = remotes->main->home;
    lookup->remotes = remotes;
    lookup->remote = remote->id;
    lookup->target = target;
    lookup->host = slice_to_text(leaf_target_first_hop(target)->host);
    LOG_DEBUG("Trying to connect as leafnode to remote server on", "\"%.*s:%u\"",
              SLICE_ARG(url->host), url->port);
    offload_submit(remotes->main->facts->offload, &lookup->job);
}

/* ---- what homes tell ---- */

typedef struct EndMail {
    Mail mail; /* first */
    uint64_t remote, delay_ns;
    bool is_unreached;
} EndMail;

static void end_arrives(Worker *here, Mail *mail) {
    EndMail *end = CONTAINER_OF(mail, EndMail, mail);
    has_ended(here->leafnodes->main->remotes, end->remote, end->delay_ns, end->is_unreached);
    mem_free(end);
}

void leaf_remotes_tell_end(Leafnodes *home, uint64_t remote, uint64_t delay_ns, bool is_unreached) {
    if (home->is_ending)
        return;
    EndMail *end = mem_zalloc(sizeof *end);
    *end = (EndMail){{.arrive = end_arrives}, remote, delay_ns, is_unreached};
    worker_post(home->home, leaf_main_worker(home), &end->mail);
}

typedef struct UrlsMail {
    Mail mail; /* first */
    uint64_t remote;
    Arena *arena;
    Slice *urls;
    size_t count;
} UrlsMail;

/* As the configured ones: the same credentials. */
static void learn_url(LeafRemote *remote, Slice text) {
    LeafUrl url = with_login(&remote->options, remote->options.urls[0]);
    if (remote->urls.len >= LEAF_URLS_MAX || !dial_parse_address(text, &url.host, &url.port))
        return;
    for (size_t i = 0; i < remote->urls.len; i++)
        if (slice_equal(remote->urls.at[i].host, url.host) && remote->urls.at[i].port == url.port)
            return;
    vec_push(&remote->urls, url);
}

static void urls_arrive(Worker *here, Mail *mail) {
    UrlsMail *urls = CONTAINER_OF(mail, UrlsMail, mail);
    size_t at;
    LeafRemote *remote = find_id(here->leafnodes->main->remotes, urls->remote, &at);
    if (remote) { /* servers that it no longer names have left */
        arena_free(remote->told);
        remote->told = urls->arena;
        remote->urls.len = remote->options.url_count;
        for (size_t i = 0; i < urls->count; i++)
            learn_url(remote, urls->urls[i]);
    } else {
        arena_free(urls->arena);
    }
    mem_free(urls);
}

void leaf_remotes_tell_urls(Leafnodes *home, uint64_t remote, const Slice *urls, size_t count) {
    UrlsMail *mail = mem_zalloc(sizeof *mail);
    mail->mail.arrive = urls_arrive;
    mail->remote = remote;
    mail->arena = arena_new_small();
    mail->count = count < LEAF_URLS_MAX ? count : LEAF_URLS_MAX;
    mail->urls = arena_alloc(mail->arena, (mail->count + 1) * sizeof(Slice));
    for (size_t i = 0; i < mail->count; i++)
        mail->urls[i] = arena_copy(mail->arena, urls[i]);
    worker_post(home->home, leaf_main_worker(home), &mail->mail);
}
