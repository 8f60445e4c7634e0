/* A reload: reads the configuration anew and applies what may change while the server runs. */
#include "base/log.h"
#include "base/mem.h"
#include "config/moved_listeners.h"
#include "io/clock.h"
#include "io/process.h"
#include "server/log_sink.h"
#include "server/server_private.h"

static const Slice shutting_down = LIT("the server is shutting down");

/* One reading of the configuration. */
struct Reload {
    OffloadJob job;
    Server *server; /* the job reads only what no turn changes: its command line and parsed file */
    Arena *arena;
    TextList accounts; /* of the server, when the reading began */
    PageList pages;
    Status status;
    Options *now;
    Buf error, warnings, changed_blocks;
};

/* What can change of all accounts. All workers read it; the main one frees it. */
typedef struct AccountNews {
    Arena *arena;
    unsigned mails; /* that have not come back */
    size_t response_bytes_max;
    size_t count;
    struct {
        ImportSpecs imports;
        AccountOptions trace; /* only what wiring_trace looks at */
    } accounts[];
} AccountNews;

typedef struct AccountMail {
    Mail mail;
    Server *server;
    AccountNews *news;
    struct {
        Mapping **at; /* owned */
        size_t count;
    } mappings[];
} AccountMail;

static void accounts_return(Worker *main, Mail *base) {
    AccountMail *mail = CONTAINER_OF(base, AccountMail, mail);
    Server *server = mail->server;
    if (--mail->news->mails == 0) {
        arena_free(mail->news->arena);
        mem_free(mail->news);
    }
    mem_free(mail);
    if (--server->account_mails == 0)
        account_directory_on_spread(server->directory);
}

static void accounts_arrive(Worker *here, Mail *base) {
    AccountMail *mail = CONTAINER_OF(base, AccountMail, mail);
    const AccountNews *news = mail->news;

    bus_limit_responses(here->bus, news->response_bytes_max);
    for (size_t i = 0; i < news->count; i++) {
        Account *account = bus_account(here->bus, i);
        account_set_mappings(account, mail->mappings[i].at, mail->mappings[i].count);
        mem_free(mail->mappings[i].at);
        account_set_imports(account, news->accounts[i].imports.at, news->accounts[i].imports.count);
        wiring_trace(account, &news->accounts[i].trace);
    }
    worker_fence(here); /* the others learn first what its subscribers want of new imports */
    base->arrive = accounts_return;
    worker_post(here, mail->server->main, base);
}

static AccountNews *account_news_new(const Options *options, unsigned mails) {
    const size_t count = options->accounts.len;
    AccountNews *news = mem_zalloc(sizeof *news + count * sizeof news->accounts[0]);
    news->arena = arena_new();
    news->mails = mails;
    news->response_bytes_max = (size_t)options->max_pending_responses;
    news->count = count;
    for (size_t i = 0; i < count; i++) {
        const AccountOptions *account = &options->accounts.at[i];
        news->accounts[i].imports = wiring_imports(options, i, news->arena);
        news->accounts[i].trace.trace_dest = arena_copy(news->arena, account->trace_dest);
        news->accounts[i].trace.trace_percent = account->trace_percent;
    }
    return news;
}

void server_send_accounts(Server *server) {
    const Options *options = server->options;
    AccountNews *news = account_news_new(options, server->main->count);

    for (unsigned i = 0; i < server->main->count; i++) {
        AccountMail *mail = mem_zalloc(sizeof *mail + news->count * sizeof mail->mappings[0]);
        mail->mail.arrive = accounts_arrive;
        mail->server = server;
        mail->news = news;
        server->account_mails++;
        for (size_t a = 0; a < news->count; a++) {
            mail->mappings[a].at = wiring_mappings(&options->accounts.at[a], server->facts.cluster);
            mail->mappings[a].count = options->accounts.at[a].mappings.len;
        }
        worker_post(server->main, server->all[i], &mail->mail);
    }
    server_limit_all_leafnodes(server);
    worker_fence(server->main); /* every worker has it before any answers that it is done */
}

static void log_lines(LogLevel level, const char *event, Buf *lines) {
    Slice rest = buf_slice(lines), line;
    while (slice_cut(&rest, '\n', &line))
        if (line.len > 0)
            LOG_AT(level, event, "%.*s", SLICE_ARG(line));
}

static void write_on_one_line(Buf *lines, Buf *out) {
    Slice text = slice_trim(buf_slice(lines));
    for (size_t i = 0; i < text.len; i++) {
        if (text.ptr[i] == '\n')
            buf_append_lit(out, "; ");
        else
            buf_append_char(out, text.ptr[i]);
    }
}

static void log_failure(Buf *error) {
    Buf line = {0};
    write_on_one_line(error, &line);
    LOG_ERR("Failed to reload server configuration:", "%s", buf_text(&line));
    buf_done(&line);
}

void server_tell_clients(Server *server) {
    Arena *arena = arena_new();
    AuthOptions auth;
    Buf error = {0};

    wiring_client_options(server->options, &server->facts, arena, &server->client_options);
    wiring_auth_options(server->options, &auth);
    if (clients_reload(server->main->clients, &server->client_options, &auth, &error) != OK)
        LOG_ERR("Clients were not told:", "%s", buf_text(&error));
    arena_free(server->reload);
    server->reload = arena;
    buf_done(&error);
}

/* Does the steps that can fail. When one does, the server is as it was. */
static Status prepare(Server *server, const Options *now, const AuthOptions *auth, Buf *error) {
    Credentials *trial;
    Status status = credentials_new(auth, error, &trial);
    if (status != OK)
        return status;
    credentials_free(trial);
    status = log_sink_apply(now, error);
    if (status == OK) {
        server_check_peers(server, now);
        status = server_renew_certificates(server, now, error);
    }
    if (status != OK) {
        Buf ignored = {0};
        (void)(log_sink_apply(server->options, &ignored) == OK); /* that was possible before */
        buf_done(&ignored);
    }
    return status;
}

/* OK: options are in use and the server's. */
static Status apply(Server *server, Options *now, Buf *error) {
    ClientOptions client_options;
    AuthOptions auth;

    wiring_auth_options(now, &auth);
    Status status = prepare(server, now, &auth, error);
    if (status == OK && !options_keep_jetstream(server->options, now))
        status = server_rearrange(server, now); /* fails only when the server ends */
    if (status != OK)
        return status;
    Arena *arena = arena_new();
    wiring_client_options(now, &server->facts, arena, &client_options);
    status = clients_reload(server->main->clients, &client_options, &auth, error);
    if (status == OK)
        status = server_configure_leafnodes(server, now, error);
    ASSERT(status == OK); /* both fail only where credentials_new does */
    options_free(server->options);
    arena_free(server->reload);
    server->options = now;
    process_set_memory_limit((uint64_t)now->memory_limit);
    server->reload = arena;
    server->client_options = client_options;
    server->varz.options = now;
    certificates_watch(&server->certificates, server->main, now);
    server_watch_renewals(server);
    server_check_advertised(server);
    if (server->staples != NULL)
        staples_configure(server->staples, now);
    server->monitor.config_load_ns = clock_wall_ns();
    return OK;
}

/* "Any port" means the one that was got, and so does that one's number. */
static void keep_port(int64_t *now, int64_t old, uint16_t in_use) {
    if (in_use != 0 && (*now == -1 || *now == in_use))
        *now = old;
}

static void keep_ports(const Server *server, Options *now) {
    const Options *old = server->options;
    keep_port(&now->port, old->port, server->facts.port);
    if (old->https_port != 0)
        keep_port(&now->https_port, old->https_port, server->varz.http_port);
    else
        keep_port(&now->http_port, old->http_port, server->varz.http_port);
    keep_port(&now->websocket.port, old->websocket.port, server->facts.websocket_port);
    keep_port(&now->mqtt.port, old->mqtt.port, server->facts.mqtt_port);
    keep_port(&now->redis.port, old->redis.port, server->facts.redis_port);
    keep_port(&now->s3.port, old->s3.port, server->varz.s3_port);
    keep_port(&now->leafnodes.port, old->leafnodes.port, server->facts.leaf_port);
    keep_port(&now->cluster.port, old->cluster.port, server->facts.cluster_port);
    keep_port(&now->gateway.link.port, old->gateway.link.port, server->facts.gateway_port);
}

static void say_what_waits(Buf *restart, Buf *out) {
    if (restart->len == 0)
        return;
    buf_append_lit(out, "config reload not supported for ");
    write_on_one_line(restart, out);
    buf_append_lit(out, ": that waits for a restart, all else is applied");
}

/* Checks what depends on the running server. Options that need a restart keep their values. */
static Status compare(Server *server, Options *now, Buf *restart, Buf *changed, Buf *error) {
    keep_ports(server, now);
    Status status = moved_listeners_check(server->options, now, error);
    if (status != OK)
        return status;
    options_compare(server->options, now, restart, changed);
    server_compare_protocols(server, now, restart);
    status = options_check_start(now, error);
    return status == OK ? account_directory_fill(server->directory, now, false, error) : status;
}

/* Takes reload->now. False: it was refused, or part of it is not in effect yet; out_complaint says
 * why. */
static bool take_effect(Reload *reload, Buf *out_complaint) {
    Server *server = reload->server;
    Options *now = reload->now;
    Buf restart = {0}, changed = {0};
    Status status = reload->status;

    if (status == OK)
        status = compare(server, now, &restart, &changed, &reload->error);
    bool is_key_new =
        status == OK && !slice_equal(server->options->jetstream.key_mark, now->jetstream.key_mark);
    bool has_new_permissions =
        status == OK && !permissions_options_equal(&server->options->cluster.permissions,
                                                   &now->cluster.permissions);
    if (status == OK)
        status = apply(server, now, &reload->error);
    account_directory_end_reload(server->directory, status == OK);
    if (status == OK && is_key_new && server->store != NULL)
        journal_store_set_key(server->store, server->options->jetstream.key);
    if (status == OK)
        server_open_jetstream(server);
    options_forget_keys(server->options);
    server->reload_failed = status != OK && server->line->config_file.len > 0;
    if (status != OK) {
        log_failure(&reload->error);
        buf_append(out_complaint, slice_trim(buf_slice(&reload->error)));
        options_free(now);
    } else {
        server_configure_backup(server);
        server_configure_buckets(server);
        server_send_accounts(server);
        server_reload_protocols(server,
                                &(Reloaded){.has_new_route_permissions = has_new_permissions});
        server_write_files(server);
        log_lines(LOG_WARN, "Configuration:", &reload->warnings);
        log_lines(LOG_WARN, "Configuration:", &server->options->oddities);
        server_log_insecure(server->options);
        server_log_ignored(server->options);
        log_lines(LOG_INFO_LEVEL, "Reloaded:", &changed);
        log_lines(LOG_INFO_LEVEL, "Reloaded:", &reload->changed_blocks);
        log_lines(LOG_WARN, "Waits for a restart: config reload not supported for", &restart);
        LOG_INFO("Reloaded server configuration", "(%s)", server->options->digest);
        say_what_waits(&restart, out_complaint);
        buf_clear(&server->awaits_restart);
        buf_append(&server->awaits_restart, buf_slice(&restart));
    }
    buf_done(&restart);
    buf_done(&changed);
    return status == OK && out_complaint->len == 0;
}

/* Empties pages. */
static void answer(PageList *pages, bool is_done, Slice complaint) {
    for (size_t i = 0; i < pages->len; i++) {
        if (is_done)
            page_finish(pages->at[i]);
        else
            page_fail(pages->at[i], 500, "%.*s", SLICE_ARG(complaint));
    }
    vec_done(pages);
}

static void read_files(OffloadJob *job) {
    Reload *reload = CONTAINER_OF(job, Reload, job);
    const CommandLine *line = reload->server->line;
    if (line->config_file.len == 0) {
        buf_append_lit(&reload->error,
                       "can only reload config when a file is provided using -c or --config");
        reload->status = ERR_UNSUPPORTED;
        return;
    }
    reload->status =
        options_load(line, &reload->accounts, &reload->error, &reload->warnings, &reload->now);
    if (reload->status == OK)
        options_compare_blocks(reload->server->options, reload->now, &reload->changed_blocks);
}

/* A resolver may have brought accounts since the reading began, and their indexes are taken. Then
 * the main worker reads again itself, so that a stream of new accounts cannot starve the reload. */
static void catch_up_with_accounts(Reload *reload) {
    const Options *running = reload->server->options;
    if (reload->status != OK || reload->accounts.count == running->accounts.len)
        return;
    options_free(reload->now);
    reload->now = NULL;
    buf_clear(&reload->warnings);
    buf_clear(&reload->changed_blocks);
    reload->accounts = options_account_names(running, reload->arena);
    read_files(&reload->job);
}

static void on_read(Worker *main, OffloadJob *job) {
    Reload *reload = CONTAINER_OF(job, Reload, job);
    Server *server = reload->server;
    Buf complaint = {0};
    bool is_done = false;
    (void)main;
    if (server->is_stopping) {
        buf_append(&complaint, shutting_down);
        options_free(reload->now);
    } else {
        catch_up_with_accounts(reload);
        is_done = take_effect(reload, &complaint);
    }
    answer(&reload->pages, is_done, buf_slice(&complaint));
    buf_done(&complaint);
    buf_done(&reload->error);
    buf_done(&reload->warnings);
    buf_done(&reload->changed_blocks);
    arena_free(reload->arena);
    mem_free(reload);
    server->reloading = NULL;
    server_resume_reload(server);
}

void server_resume_reload(Server *server) {
    if (server->is_stopping) {
        answer(&server->reload_pages, false, shutting_down);
        return;
    }
    if (!server->wants_reload || !server->is_ready || server->reloading)
        return;
    Reload *reload = server->reloading = mem_alloc(sizeof *reload);
    *reload = (Reload){.job = {.run = read_files, .done = on_read, .home = server->main},
                       .server = server,
                       .arena = arena_new_small(),
                       .pages = server->reload_pages};
    reload->accounts = options_account_names(server->options, reload->arena);
    server->reload_pages = (PageList){0};
    server->wants_reload = false;
    offload_submit(server->reloader, &reload->job);
}

/* A reading that is under way may have missed the change, so it does not serve this request. */
void server_reload(Server *server) {
    server->wants_reload = true;
    server_resume_reload(server);
}

void server_reload_page(Page *page, void *cookie) {
    Server *server = cookie;
    vec_push(&server->reload_pages, page);
    server_reload(server);
}
