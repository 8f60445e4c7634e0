/* The findings about what the main worker owns: links, certificates, backups, declared buckets and
 * reloads. */
#include "backup/backup_status.h"
#include "cluster/duplicate_name.h"
#include "io/disk.h"
#include "server/server_private.h"
#include "server/system/loginz.h"

static void check_readiness(OwnCheck *check, const Server *server) {
    const MonitorFacts *facts = &server->monitor;
    Buf text = {0};

    if (facts->is_lame_duck)
        own_check_add(check, FINDING_NOT_READY, LIT("the server is in lame duck mode"),
                      LIT("It stops when its clients have left. Then start it again."));
    if (monitor_is_recovering(facts)) {
        buf_append_lit(&text, "JetStream is recovering: ");
        journal_progress_write(facts->recovery, &text);
        own_check_add(check, FINDING_NOT_READY, buf_slice(&text),
                      LIT("Wait until the server has read its store."));
    }
    if (facts->awaits_buckets)
        own_check_add(check, FINDING_NOT_READY, LIT("the declared buckets are not created yet"),
                      LIT("Wait for them. If they do not come, the server's log says why."));
    if (facts->bucket_warning.len)
        own_check_add(check, FINDING_DECLARED_BUCKET, facts->bucket_warning,
                      LIT("If it was deleted by mistake, first bring it back with `holdwater "
                          "restore --stream`. Make the bucket and its declaration agree, or remove "
                          "the declaration. Then reload the server."));
    buf_done(&text);
}

static void check_links(OwnCheck *check, const Cluster *main) {
    Buf text = {0};

    cluster_write_missing_links(main, &text);
    if (text.len)
        own_check_add(check, FINDING_MISSING_LINK, buf_slice(&text), LIT(MISSING_LINK_REMEDY));
    buf_clear(&text);
    cluster_write_refusing_routes(main, &text);
    if (text.len)
        own_check_add(check, FINDING_ROUTE_PASSWORDS_DIFFER,
                      OWN_TEXT(check, "the route login is refused by %s", buf_text(&text)),
                      LIT("A server runs there, but has another route password, or does not "
                          "accept the certificate. Give the servers that have the new password the "
                          "old one as prev_password."));
    buf_clear(&text);
    duplicate_name_write_warning(main, &text);
    if (text.len)
        own_check_add(check, FINDING_DUPLICATE_NAME, buf_slice(&text),
                      LIT("Stop that server, or give it a server_name of its own."));
    buf_done(&text);
}

/* Only the log has the values, since a finding reaches other servers and more readers. */
static void check_reload(OwnCheck *check, const Server *server) {
    Slice lines = buf_slice(&server->awaits_restart);
    Buf names = {0};

    if (server->reload_failed)
        own_check_add(check, FINDING_RELOAD_FAILED,
                      LIT("the last reload was refused, so the former configuration is in use"),
                      LIT("The server's log has the cause, after \"Failed to reload\". Remove it, "
                          "and reload. Until then a restart may fail."));
    for (Slice line; slice_cut(&lines, '\n', &line);)
        if (line.len)
            buf_printf(&names, "%s%.*s", names.len ? "; " : "",
                       SLICE_ARG(slice_first(line, slice_find_slice(line, LIT(": old=")))));
    if (names.len)
        own_check_add(check, FINDING_RESTART_PENDING,
                      OWN_TEXT(check, "a reload could not apply a change that takes a restart (%s)",
                               buf_text(&names)),
                      LIT("The server's log has the values. Restart the server; in a cluster, one "
                          "at a time, each when `holdwater status --wait` allows it. Or take the "
                          "change back, and reload."));
    buf_done(&names);
}

void server_check_self(void *cookie, OwnCheck *check) {
    const Server *server = cookie;
    const MonitorFacts *facts = &server->monitor;

    check->server = facts->server_name;
    check->facts.logins = loginz_sums(server->options);
    check_readiness(check, server);
    check_links(check, server->main->cluster);
    check_reload(check, server);
    certificates_add_findings(server->options, check);
    if (!facts->jetstream || monitor_is_recovering(facts) || !server->store)
        return;
    backup_status_add_findings(server->varz.backup, check);
    if (disk_free_bytes(server->store_dir, &check->volume_free, &check->facts.use.disk_size) != OK)
        check->facts.use.disk_size = 0;
}
