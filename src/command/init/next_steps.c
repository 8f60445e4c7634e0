#include "command/init/next_steps.h"

#include "command/init/deploy_script.h"
#include "command/init/templates.h"
#include "proto/url.h"

static void write_deploy(Buf *out, Slice dir) {
    buf_append_lit(out, "\n    sh ");
    template_write_word(out, dir);
    buf_append_lit(out, "/operator/" INIT_DEPLOY_SCRIPT "\n\n");
}

/* ---- servers on this machine, which have no script ---- */

static void write_local_start(Buf *out, const InitSettings *settings, Slice dir,
                              const InitSettings *before) {
    buf_printf(out,
               "Start each new server on this machine. It must be able to write to %.*s "
               "(--store-dir):\n\n    for host in",
               SLICE_ARG(settings->store_dir));
    for (size_t i = 0; i < settings->host_count; i++)
        if (init_find_host(before, settings->hosts[i]) == before->host_count)
            buf_printf(out, " %.*s", SLICE_ARG(settings->hosts[i]));
    buf_append_lit(out, "; do\n      holdwater -c ");
    template_write_word(out, dir);
    buf_append_lit(out, "/$host/holdwater.conf &\n    done\n\n");
}

/* ---- bringing the files to the hosts ---- */

static void write_hidden_folders(Buf *out, const InitSettings *settings) {
    if (deploy_script_allows_folders(settings) && !init_is_local(settings))
        buf_append_lit(out, "The systemd unit hides home and temporary folders from the server. If "
                            "yours are among them,\n"
                            "choose others, or turn off its ProtectHome and PrivateTmp.\n\n");
}

/* restarts: the running servers need new ports, which a reload does not open. */
static void write_start(Buf *out, const InitSettings *settings, Slice dir,
                        const InitSettings *before, bool restarts) {
    if (init_is_local(settings)) {
        if (before->host_count)
            buf_append(out, restarts ? LIT("Restart the running servers one by one.\n")
                                     : LIT("Reload each running server.\n"));
        return write_local_start(out, settings, dir, before);
    }
    buf_append_lit(out, "Install the package on each new host, or add --package FILE to this.\n");
    if (before->host_count == 0)
        buf_append_lit(out, "It replaces their configuration and starts the servers:\n");
    else
        buf_printf(out, "It %s the running servers one by one, and starts the new ones:\n",
                   restarts ? "restarts" : "reloads");
    write_deploy(out, dir);
    write_hidden_folders(out, settings);
}

static void write_update(Buf *out, const InitSettings *settings, Slice dir) {
    if (init_is_local(settings))
        return buf_append_lit(out, "Now reload each server that was running.\n");
    buf_append_lit(out, "Copy the changed files to each running server, and reload it:\n");
    write_deploy(out, dir);
}

/* ---- the reports ---- */

static void write_redis_port(Buf *out, const InitSettings *settings) {
    if (settings->redis_port == 0)
        return buf_append_lit(
            out, "The Redis port is off. To open it, use --update with --redis-port N.\n");
    buf_printf(out,
               "Open port %lld to Redis clients. It has TLS, and `holdwater key create NAME "
               "--redis BUCKET`\n"
               "prints a REDIS_URL. If a Redis server on a host has that port, FIRST choose "
               "another with\n"
               "--update and --redis-port N, or Holdwater cannot start there.\n",
               (long long)settings->redis_port);
}

void next_steps_write_created(Buf *out, const InitSettings *settings, Slice dir) {
    buf_printf(
        out,
        "Wrote a folder for each host, and one for you, to %.*s.\n"
        "Keep a copy away from the hosts: it has the CA key and all passwords.\n"
        "The stores and backups are encrypted. NO RESTORE WORKS WITHOUT THEIR KEY, which is in\n"
        "operator/store-key and in each holdwater.conf.\n\n",
        SLICE_ARG(dir));
    if (settings->server_names.len && init_is_local(settings))
        buf_append_lit(out, "To get the lost cluster's data, run `holdwater restore -c "
                            "holdwater.conf` for each host, with\n"
                            "its server stopped and its store directory empty, BEFORE you start "
                            "any as shown below.\n\n");
    else if (settings->server_names.len)
        buf_append_lit(out, "To get the lost cluster's data, FIRST run the script below with "
                            "--restore.\n\n");
    write_redis_port(out, settings);
    buf_append_char(out, '\n');
    write_start(out, settings, dir, &(InitSettings){0}, false);
    buf_append_lit(out, "Point holdwater, nats and aws at the cluster, and check it:\n\n    . ");
    template_write_word(out, dir);
    buf_append_lit(out, "/operator/env.sh\n    holdwater status --wait\n    holdwater backup "
                        "--cluster\n\nThe console is at https://");
    url_write_address(out, settings->hosts[0], (unsigned)settings->monitor_port);
    buf_printf(out,
               "/. Give any user name, and the password in operator/monitor-token.\n"
               "Renew the certificates within %lld days, with --renew.\n"
               "Backups go to %.*s every %.*s, and are kept for %.*s.\n",
               (long long)settings->days, SLICE_ARG(settings->backup_to),
               SLICE_ARG(settings->backup_every), SLICE_ARG(settings->backup_keep));
    if (!init_backs_up_to_s3(settings))
        buf_append_lit(out,
                       "These backups are not off site: unless that folder is a remote mount, they "
                       "are lost with\n"
                       "their host. For off-site backups, use --backup-to s3://BUCKET/PREFIX, or\n"
                       "a backup block in operator/" INIT_COMMON ".\n");
}

void next_steps_write_added(Buf *out, const InitSettings *settings, Slice dir,
                            const InitSettings *before) {
    write_start(out, settings, dir, before, before->host_count == 1);
    buf_append_lit(out, "Give Prometheus the new targets in operator/prometheus.yml.\n");
    if (before->host_count == 1)
        buf_append_lit(out,
                       "Existing streams keep one replica until you run `holdwater replicate`.\n");
    else
        buf_append_lit(out, "Run `holdwater balance` to move replicas to the new servers.\n");
    if (settings->host_count % 2 == 0 && !init_has_several_regions(settings))
        buf_printf(out, "%zu servers survive no more failures than %zu: add one more.\n",
                   settings->host_count, settings->host_count - 1);
}

static void write_for_removed(Buf *out, const InitSettings *settings, Slice dir,
                              const InitSettings *before, const char *command, const char *flag,
                              const char *file) {
    for (size_t i = 0; i < before->host_count; i++) {
        if (init_find_host(settings, before->hosts[i]) < settings->host_count)
            continue;
        buf_printf(out, "\n    %s ", command);
        template_write_word(out, init_server_name(before, i));
        buf_printf(out, " %s ", flag);
        template_write_word(out, dir);
        buf_printf(out, "/%s", file);
    }
    buf_append_lit(out, "\n\n");
}

static void write_peer_remove(Buf *out, const InitSettings *settings, Slice dir,
                              const InitSettings *before) {
    write_for_removed(out, settings, dir, before, "nats server cluster peer-remove", "--context",
                      "operator/nats-system.json");
}

static void write_cleanup(Buf *out, Slice dir) {
    buf_printf(out,
               "Delete the old host's folder in %.*s, and give Prometheus the targets in "
               "operator/prometheus.yml.\n"
               "That host still has the cluster's secrets, so wipe it.\n",
               SLICE_ARG(dir));
}

void next_steps_write_removed(Buf *out, const InitSettings *settings, Slice dir,
                              const InitSettings *before) {
    Slice region;

    for (size_t at = 0; init_next_region(before, &at, &region);)
        if (init_region_size(settings, region) == 0)
            buf_printf(out,
                       "This closes the region %.*s. First move its streams with `holdwater "
                       "failover`, and take it\n"
                       "out of their holdwater.read_replicas.\n",
                       SLICE_ARG(region));
    buf_append_lit(out, "Only the files have changed. If a server still runs as a member, move its "
                        "replicas away:\n");
    write_for_removed(out, settings, dir, before, "holdwater evacuate", "--operator-dir",
                      "operator");
    buf_append_lit(out, "If it is still a member when it has none left or is dead, remove it, and "
                        "stop it for good:\n");
    write_peer_remove(out, settings, dir, before);
    write_update(out, settings, dir);
    write_cleanup(out, dir);
}

void next_steps_write_replaced(Buf *out, const InitSettings *settings, Slice dir,
                               const InitSettings *before) {
    buf_append_lit(out, "Only the files have changed. Make sure that the old host stays off, and "
                        "remove its server:\n");
    write_peer_remove(out, settings, dir, before);
    write_start(out, settings, dir, before, false);
    write_cleanup(out, dir);
}

void next_steps_write_region(Buf *out, const InitSettings *settings, Slice dir,
                             const InitSettings *before) {
    const Slice region = init_region_of(settings, before->host_count);

    if (!before->has_keys_without_quorum)
        buf_append_lit(
            out,
            "First upgrade all servers to this release: the files now have keys_without_quorum.\n");
    buf_printf(out, "Open port %lld between all hosts, and to nobody else.\n",
               (long long)settings->gateway_port);
    write_start(out, settings, dir, before, before->host_region_count == 0);
    buf_append_lit(
        out, "New streams get a read replica in each other region. For each existing one, run\n"
             "`holdwater bucket set NAME --read-replicas ");
    template_write_regions(out, settings);
    buf_printf(out,
               "`.\nTools reach the region with "
               "operator/nats-app-%.*s.json and the AWS profile %.*s.\n"
               "Give Prometheus the new targets in operator/prometheus.yml.\n",
               SLICE_ARG(region), SLICE_ARG(region));
}

static bool has_new_backup_target(const InitSettings *settings, const InitSettings *before) {
    return !slice_equal(init_backup_target(settings), init_backup_target(before));
}

void next_steps_write_backup_folder(Buf *out, const InitSettings *settings,
                                    const InitSettings *before) {
    if (has_new_backup_target(settings, before) && deploy_script_has_backup_folder(settings) &&
        !init_is_local(settings))
        buf_append_lit(out, "The script below also restarts the servers one by one, so that they "
                            "may write to the new backup folder.\n");
}

void next_steps_write_updated(Buf *out, const InitSettings *settings, Slice dir,
                              const InitSettings *before) {
    buf_append_lit(out, "Each host's folder has a copy of operator/" INIT_COMMON ".\n");
    if (settings->redis_port && !before->redis_port)
        buf_append_lit(out, "First upgrade all servers to this release: the files now have a redis "
                            "block.\n");
    if (settings->redis_port != before->redis_port)
        write_redis_port(out, settings);
    if (!settings->redis_port == !before->redis_port) {
        write_update(out, settings, dir);
    } else if (init_is_local(settings)) {
        buf_append_lit(out, "Restart the running servers one by one.\n");
    } else {
        buf_append_lit(out,
                       "This copies the changed files, and restarts the servers one by one:\n");
        write_deploy(out, dir);
    }
    buf_printf(out, "If a change needs a restart, `holdwater status` says so.%s\n",
               init_is_local(settings) ? "" : " Then add --restart.");
    if (has_new_backup_target(settings, before))
        buf_append_lit(out, "Prove the new target with `holdwater backup --cluster`. The earlier "
                            "backups stay where they are.\n");
}

void next_steps_write_rotated(Buf *out, const InitSettings *settings, Slice dir,
                              SecretSet rotated) {
    static const char *const advice[INIT_SECRETS] = {
        [SECRET_APP] = "Give the clients of app the password in operator/cluster.json.\n",
        [SECRET_SYSTEM] = "The password of sys is in operator/cluster.json.\n",
        [SECRET_S3] = "Give S3 clients with the key of app the secret in operator/aws-config.\n",
        [SECRET_MONITOR] = "Give Prometheus the new operator/monitor-token.\n",
        [SECRET_ROUTE] = "Servers stay linked, but restart none until all are reloaded.\n"};

    buf_append_lit(
        out,
        "The files have new secrets. Each server goes by the old ones until it is reloaded.\n");
    write_update(out, settings, dir);
    if (rotated & ALL_SECRETS)
        buf_append_lit(out, "`holdwater status` warns while the servers' logins differ.\n");
    for (InitSecret secret = 0; secret < INIT_SECRETS; secret++)
        if (secret_set_has(rotated, secret))
            buf_append(out, slice_of_text(advice[secret]));
    if (rotated & BACKUP_LOGIN)
        buf_append_lit(out, "Prove the new backup login with `holdwater backup --cluster`.\n");
}

void next_steps_write_renewed(Buf *out, const InitSettings *settings, Slice dir) {
    buf_printf(
        out,
        "Renewed the certificates for %lld days. The CA is the same, so clients need no change.\n",
        (long long)settings->days);
    write_update(out, settings, dir);
}
