/* The attempts to connect to a remote: its name is looked up on an offload thread, the connection
 * is made on the home of its account, and made anew when it has ended. */
#include <errno.h>

#include "io/disk.h"
#include "io/offload.h"
#include "leafnode/leaf_remote.h"
#include "proto/creds.h"

enum { CREDENTIALS_BYTES_MAX = 64 * 1024 };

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

void leaf_target_free(LeafTarget *target) {
    tls_context_unref(target->options.tls.context);
    arena_free(target->arena); /* target lies in it */
}

static LeafRemote *find_id(const LeafRemotes *remotes, uint64_t id, size_t *out_at) {
    for (size_t i = 0; i < remotes->all.len; i++)
        if (remotes->all.at[i]->id == id) {
            *out_at = i;
            return remotes->all.at[i];
        }
    return NULL;
}

/* The other addresses of a host are tried at once: "localhost" has two, and a hub may have one. */
static void retry(LeafRemote *remote, uint64_t delay_ns, LeafReach reach) {
    LeafRemotes *remotes = remote->remotes;
    uint64_t usual = remotes->reconnect_ns;
    usual += rand_below(&remotes->main->home->rand, usual);
    remote->is_under_way = false;
    if (reach == LEAF_TLS_FAILED) {
        LeafUrl *url = &remote->urls.at[(remote->next_url - 1) % remote->urls.len];
        url->certifies_address = !url->certifies_address;
    }
    if (reach != LEAF_REACHED && remote->addresses_left > 0) {
        remote->next_url--;
        leaf_remote_dial_after(remote, 0);
        return;
    }
    remote->addresses_left = 0;
    leaf_remote_dial_after(remote, delay_ns > usual ? delay_ns : usual);
}

/* Nothing is under way any more. */
static void has_ended(LeafRemotes *remotes, uint64_t id, uint64_t delay_ns, LeafReach reach) {
    size_t at;
    LeafRemote *remote = find_id(remotes, id, &at);
    if (!remote)
        return;
    remote->is_under_way = remote->is_connected = false;
    if (remote->is_gone) {
        leaf_remote_free(remote);
        vec_remove_ordered(&remotes->all, at);
        return;
    }
    leaf_migrate_on_end(remote);
    retry(remote, delay_ns, reach);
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
        leaf_remotes_tell_end(here->leafnodes, target->remote, 0, LEAF_UNREACHED);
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
        if (remote)
            remote->addresses_left = 0;
        leaf_target_free(target);
        has_ended(remotes, lookup->remote, 0, LEAF_UNREACHED);
    }
    mem_free(lookup->host);
    mem_free(lookup);
}

/* The other servers of a hub tell their addresses. Their certificates have its name, or else their
 * address: each handshake that fails makes the next one ask for the other. */
static Slice tls_name_of(const LeafRemote *remote, const LeafUrl *url) {
    if (url->certifies_address)
        return url->host;
    for (size_t i = 0; tls_host_is_address(url->host) && i < remote->options.url_count; i++)
        if (!tls_host_is_address(remote->options.urls[i].host))
            return remote->options.urls[i].host;
    return url->host;
}

void leaf_remote_on_timer(Timer *timer) {
    LeafRemote *remote = CONTAINER_OF(timer, LeafRemote, timer);
    LeafRemotes *remotes = remote->remotes;
    const LeafUrl *url = &remote->urls.at[remote->next_url++ % remote->urls.len];
    Arena *arena = arena_new_small();
    LeafTarget *target = arena_zalloc(arena, sizeof *target);
    Lookup *lookup = mem_zalloc(sizeof *lookup);

    target->arena = arena;
    target->remote = remote->id;
    target->options = leaf_remote_copy_options(arena, &remote->options, url, 1);
    if (target->options.tls.context == NULL)
        target->options.tls.context = tls_context_ref(remotes->usual_tls);
    target->tls_name = arena_copy(arena, tls_name_of(remote, url));
    target->dial_timeout_ns = remote->options.dial_timeout_ns > 0
                                  ? (uint64_t)remote->options.dial_timeout_ns
                                  : remotes->dial_timeout_ns;
    if (remote->options.proxy_timeout_ns > 0)
        target->dial_timeout_ns = (uint64_t)remote->options.proxy_timeout_ns;
    target->options.is_isolated |= remotes->is_isolated;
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

typedef struct BeginMail {
    Mail mail; /* first */
    uint64_t remote;
} BeginMail;

static void begin_arrives(Worker *here, Mail *mail) {
    BeginMail *begin = CONTAINER_OF(mail, BeginMail, mail);
    size_t at;
    LeafRemote *remote = find_id(here->leafnodes->main->remotes, begin->remote, &at);
    if (remote) {
        remote->is_connected = true;
        leaf_migrate_cancel(remote);
    }
    mem_free(begin);
}

void leaf_remotes_tell_begin(Leafnodes *home, uint64_t remote) {
    BeginMail *begin = mem_zalloc(sizeof *begin);
    *begin = (BeginMail){{.arrive = begin_arrives}, remote};
    worker_post(home->home, leaf_main_worker(home), &begin->mail);
}

typedef struct EndMail {
    Mail mail; /* first */
    uint64_t remote, delay_ns;
    LeafReach reach;
} EndMail;

static void end_arrives(Worker *here, Mail *mail) {
    EndMail *end = CONTAINER_OF(mail, EndMail, mail);
    has_ended(here->leafnodes->main->remotes, end->remote, end->delay_ns, end->reach);
    mem_free(end);
}

void leaf_remotes_tell_end(Leafnodes *home, uint64_t remote, uint64_t delay_ns, LeafReach reach) {
    if (home->is_ending)
        return;
    EndMail *end = mem_zalloc(sizeof *end);
    *end = (EndMail){{.arrive = end_arrives}, remote, delay_ns, reach};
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
    LeafUrl url = leaf_remote_with_login(&remote->options, remote->options.urls[0]);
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
