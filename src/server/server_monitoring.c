/* Registers the monitoring pages, and opens the HTTP port. */

#include "base/log.h"
#include "catalog/health/server_summary.h"
#include "config/public_host.h"
#include "config/version.h"
#include "front/client/accstatz.h"
#include "front/client/connz.h"
#include "io/clock.h"
#include "proto/url.h"
#include "server/server_private.h"
#include "server/server_redis.h"
#include "server/system/accountz.h"
#include "server/system/redisz.h"

/* "", or with a slash in front and none behind. */
static Slice base_path_of(Server *server) {
    Slice path = server->options->http_base_path;
    Buf text = {0};

    while (path.len > 0 && path.ptr[path.len - 1] == '/')
        path.len--;
    if (path.len > 0 && path.ptr[0] != '/')
        buf_append_char(&text, '/');
    buf_append(&text, path);
    Slice kept = arena_copy(server->arena, buf_slice(&text));
    buf_done(&text);
    return kept;
}

static void write_warning(void *cookie, Buf *out) {
    const Server *server = cookie;
    certificates_write_warning(server->options, out);
}

static void write_backup_warning(void *cookie, Buf *out) {
    const Server *server = cookie;
    backup_status_write_warning(out, server->varz.backup);
}

static bool is_expired(void *cookie, Slice account) {
    const Server *server = cookie;
    return accountz_is_expired(server->options, account);
}

static bool lacks_accounts(void *cookie) {
    const Server *server = cookie;
    return account_directory_is_behind(server->directory);
}

static Slice name_tag(void *cookie, Slice account) {
    const Server *server = cookie;
    return accountz_name_tag(server->options, account);
}

/* For /clusterz on all servers. */
static void share_identity(Server *server) {
    Buf url = {0};

    if (server->http) {
        buf_append(&url, server->options->https_port ? LIT("https://") : LIT("http://"));
        const Slice host = slice_of_text(http_server_host(server->http));
        url_write_address(&url,
                          public_host(server->options, host, server->options->https_port != 0),
                          server->varz.http_port);
        buf_append(&url, base_path_of(server));
        buf_append_char(&url, '/');
    }
    server_summary_set_identity(
        (ServerIdentity){.release = LIT(VERSION_OURS),
                         .build = slice_of_text(version_build()),
                         .monitor_url = arena_copy(server->arena, buf_slice(&url))});
    buf_done(&url);
}

Status server_open_monitoring(Server *server) {
    const Options *options = server->options;
    char reason[128];

    server->monitor = (MonitorFacts){
        .server_id = server->facts.id,
        .server_name = server->facts.name,
        .system_account = options->no_system_account && !options->jetstream.is_enabled
                              ? (Slice){0}
                              : arena_copy(server->arena, options->system_account),
        .jetstream = options->jetstream.is_enabled ? &server->jetstream_options : NULL,
        .sync_interval_ns = (uint64_t)options->jetstream.sync_interval_ns,
        .config_load_ns = clock_wall_ns(),
        .recovery = &server->recovery,
        .write_warning = write_warning,
        .write_backup = server_write_backup,
        .write_backup_warning = write_backup_warning,
        .is_expired = is_expired,
        .lacks_accounts = lacks_accounts,
        .name_tag = name_tag,
        .add_redis_use = server_add_redis_use,
        .cookie = server};
    own_check_set_source(server_check_self, server);
    server->pages = pages_new();
    server->varz = (VarzFacts){.monitor = &server->monitor,
                               .options = options,
                               .clients = &server->client_options,
                               .pages = server->pages,
                               .directory = server->directory,
                               .start_ns = clock_wall_ns()};
    monitor_add_pages(server->pages, &server->monitor);
    connz_add_page(server->pages, &server->monitor);
    accountz_add_page(server->pages, &server->varz);
    redisz_add_page(server->pages, &server->varz);
    accstatz_add_page(server->pages, &server->monitor);
    varz_add_page(server->pages, &server->varz);
    server->metrics = (MetricsFacts){&server->monitor, varz_metrics(&server->varz)};
    metrics_add_page(server->pages, &server->metrics);
    server->services = services_new(server->main, server->pages, &server->varz);
    services_add_action(server->services, LIT("/reload"), server_reload_page, server);
    server_open_backup(server);
    bool is_secure = options->https_port != 0;
    int64_t port = is_secure ? options->https_port : options->http_port;
    if (port == 0) {
        share_identity(server);
        return OK;
    }

    Slice host = arena_copy(server->arena, options->http_host);
    Status status = http_server_open(server->main, host.ptr, (int)port, base_path_of(server),
                                     server_console(server), server->pages, &server->http);
    if (status != OK) {
        FATAL("Can't start monitoring:", "can't listen to the monitor port: listen tcp %s:%lld: %s",
              host.ptr, (long long)port, server_os_error(reason));
        return status;
    }
    server->varz.http_port = http_server_port(server->http);
    share_identity(server);
    LOG_INFO(is_secure ? "Starting https monitor on" : "Starting http monitor on", "%s:%u",
             http_server_host(server->http), server->varz.http_port);
    Buf error = {0};
    status = server_renew_certificates(server, options, &error);
    if (status != OK)
        FATAL("Can't start monitoring:", "%s", buf_text(&error));
    buf_done(&error);
    return status;
}
