#include "command/init/next_steps.h"

#include "command/init/templates.h"
#include "proto/url.h"

static void begin_loop(Buf *out, const InitSettings *settings, size_t from, size_t to) {
    buf_append_lit(out, "\n    for host in");
    for (size_t i = from; i < to; i++)
        buf_printf(out, " %.*s", SLICE_ARG(settings->hosts[i]));
    buf_append_lit(out, "; do\n");
}

/* The files arrive as root's, readable by the service's group. */
static void write_copy(Buf *out, Slice dir, const char *files, const char *action) {
    buf_append_lit(out, "      tar -c --owner=root --group=holdwater --mode=g+rX -C ");
    template_write_word(out, dir);
    buf_printf(out,
               "/$host %s |\n"
               "        ssh $host 'sudo tar -x -C /etc/holdwater && sudo systemctl %s holdwater'\n",
               files, action);
}

static const char *config_files(const InitSettings *settings) {
    return settings->common_digest.len ? "holdwater.conf " INIT_COMMON : "holdwater.conf";
}

static void end_loop_with_copy(Buf *out, Slice dir, const char *files, const char *action) {
    write_copy(out, dir, files, action);
    buf_append_lit(out, "    done\n\n");
}

/* The mount units that may hold path, escaped for systemd and then for printf. Debian 12 lacks
 * WantsMountsFor=. */
static void write_mount_units(Buf *out, Slice path) {
    Buf unit = {0};
    for (Slice part; slice_cut(&path, '/', &part);) {
        if (part.len == 0)
            continue;
        buf_append(out, unit.len ? LIT(" ") : LIT(""));
        buf_append(&unit, unit.len ? LIT("-") : LIT(""));
        for (size_t i = 0; i < part.len; i++) {
            if (strchr(unit.len ? "-+@" : "-+@.", part.ptr[i]))
                buf_printf(&unit, "\\\\x%02x", (unsigned char)part.ptr[i]);
            else
                buf_append_char(&unit, part.ptr[i]);
        }
        buf_printf(out, "%s.mount", buf_text(&unit));
    }
    buf_done(&unit);
}

/* The server needs its store. It waits for a backup folder, but starts without it. */
static void write_folder_setup(Buf *out, Slice path, bool is_store) {
    if (slice_equal(path, is_store ? LIT(INIT_STORE_DIR) : LIT(INIT_BACKUP_DIR)))
        return;
    buf_append_lit(out, "      printf '[Unit]\\n");
    if (is_store) {
        buf_printf(out, "RequiresMountsFor=%.*s", SLICE_ARG(path));
    } else {
        buf_append_lit(out, "Wants=");
        write_mount_units(out, path);
        buf_append_lit(out, "\\nAfter=");
        write_mount_units(out, path);
    }
    buf_printf(out,
               "\\n[Service]\\nReadWritePaths=%s%.*s\\n' | ssh $host '\n"
               "        sudo install -D -m 644 /dev/stdin "
               "/etc/systemd/system/holdwater.service.d/%s.conf &&\n"
               "        sudo install -d -o holdwater -g holdwater -m 750 %.*s && sudo systemctl "
               "daemon-reload'\n",
               is_store ? "" : "-", SLICE_ARG(path), is_store ? "store" : "backup",
               SLICE_ARG(path));
}

static bool has_chosen_backup_folder(const InitSettings *settings) {
    return !init_backs_up_to_s3(settings) &&
           !slice_equal(init_backup_target(settings), LIT(INIT_BACKUP_DIR));
}

static bool has_chosen_folder(const InitSettings *settings) {
    return !slice_equal(settings->store_dir, LIT(INIT_STORE_DIR)) ||
           has_chosen_backup_folder(settings);
}

static void write_start(Buf *out, const InitSettings *settings, Slice dir, size_t from) {
    if (init_is_local(settings)) {
        buf_printf(out,
                   "Start each new server on this machine. It must be able to write to %.*s "
                   "(--store-dir):\n",
                   SLICE_ARG(settings->store_dir));
        begin_loop(out, settings, from, settings->host_count);
        buf_append_lit(out, "      holdwater -c ");
        template_write_word(out, dir);
        buf_append_lit(out, "/$host/holdwater.conf &\n    done\n\n");
        return;
    }
    buf_append_lit(
        out,
        "Install the package on each new host. Then replace its configuration and start it:\n");
    begin_loop(out, settings, from, settings->host_count);
    write_folder_setup(out, settings->store_dir, true);
    if (!init_backs_up_to_s3(settings))
        write_folder_setup(out, init_backup_target(settings), false);
    end_loop_with_copy(out, dir, ".", "restart");
    if (has_chosen_folder(settings))
        buf_append_lit(out, "The systemd unit hides home and temporary folders from the server. If "
                            "yours are among them,\n"
                            "choose others, or turn off its ProtectHome and PrivateTmp.\n\n");
}

static void write_update(Buf *out, const InitSettings *settings, Slice dir, size_t count,
                         const char *files, const char *action) {
    if (init_is_local(settings))
        return buf_printf(out, "Now %s each server that was running.\n", action);
    buf_printf(out, "Copy the changed files to each running server, and %s it:\n", action);
    begin_loop(out, settings, 0, count);
    end_loop_with_copy(out, dir, files, action);
}

void next_steps_write_created(Buf *out, const InitSettings *settings, Slice dir) {
    buf_printf(
        out,
        "Wrote a folder for each host, and one for you, to %.*s.\n"
        "Keep a copy away from the hosts: it has the CA key and all passwords.\n"
        "The stores and backups are encrypted. NO RESTORE WORKS WITHOUT THEIR KEY, which is in\n"
        "operator/store-key and in each holdwater.conf.\n\n",
        SLICE_ARG(dir));
    if (settings->server_names.len)
        buf_append_lit(out, "To get the lost cluster's data, run `holdwater restore -c "
                            "holdwater.conf` for each host, with\n"
                            "its server stopped and its store directory empty, BEFORE you start "
                            "any as shown below.\n\n");
    write_start(out, settings, dir, 0);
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

void next_steps_write_added(Buf *out, const InitSettings *settings, Slice dir, size_t old_count) {
    write_start(out, settings, dir, old_count);
    write_update(out, settings, dir, old_count, config_files(settings),
                 old_count == 1 ? "restart" : "reload");
    buf_append_lit(out, "Give Prometheus the new targets in operator/prometheus.yml.\n");
    if (old_count == 1)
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
    buf_append_lit(out,
                   "When it has none left, or if it is dead, remove it, and stop it for good:\n");
    write_for_removed(out, settings, dir, before, "nats server cluster peer-remove", "--context",
                      "operator/nats-system.json");
    write_update(out, settings, dir, settings->host_count, config_files(settings), "reload");
    buf_printf(out,
               "Delete the host's folder in %.*s, and give Prometheus the targets in "
               "operator/prometheus.yml.\n"
               "The host still has the cluster's secrets, so wipe it.\n",
               SLICE_ARG(dir));
}

/* A reload opens no port. */
static void write_rolling_restart(Buf *out, const InitSettings *before, Slice dir,
                                  const char *files) {
    if (init_is_local(before))
        return buf_append_lit(out, "Restart the running servers one by one.\n");
    buf_append_lit(out, "Restart the running servers one by one with their new files:\n");
    begin_loop(out, before, 0, before->host_count);
    write_copy(out, dir, files, "restart");
    buf_append_lit(
        out,
        "      timeout 600 sh -c 'until sleep 3 && holdwater healthcheck \"$0\"; do :; done' \\\n"
        "        'https://");
    url_write_address(out, before->hosts[0], (unsigned)before->monitor_port);
    buf_append_lit(out, "/healthz?js-settled=true' || break\n    done\n\n");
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
    if (before->host_region_count)
        write_update(out, settings, dir, before->host_count, config_files(settings), "reload");
    else
        write_rolling_restart(out, before, dir, config_files(settings));
    write_start(out, settings, dir, before->host_count);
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
    if (!has_new_backup_target(settings, before) || !has_chosen_backup_folder(settings) ||
        init_is_local(settings))
        return;
    buf_append_lit(out, "In the shell of env.sh, let the running servers write to the new backup "
                        "folder. This restarts them:\n");
    begin_loop(out, before, 0, before->host_count);
    write_folder_setup(out, init_backup_target(settings), false);
    buf_append_lit(
        out,
        "      holdwater status --wait && ssh $host sudo systemctl restart holdwater || break\n"
        "    done\n\n");
}

void next_steps_write_updated(Buf *out, const InitSettings *settings, Slice dir,
                              const InitSettings *before) {
    buf_append_lit(out, "Each host's folder has a copy of operator/" INIT_COMMON ".\n");
    write_update(out, settings, dir, settings->host_count, config_files(settings), "reload");
    buf_append_lit(out, "If a change needs a restart, the server's log says so.\n");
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
        "The files have new secrets. The old ones work on each server until it is reloaded.\n");
    write_update(out, settings, dir, settings->host_count, config_files(settings), "reload");
    buf_append_lit(out, "`holdwater status` warns while the servers' logins differ.\n");
    for (InitSecret secret = 0; secret < INIT_SECRETS; secret++)
        if (secret_set_has(rotated, secret))
            buf_append(out, slice_of_text(advice[secret]));
}

void next_steps_write_renewed(Buf *out, const InitSettings *settings, Slice dir) {
    buf_printf(
        out,
        "Renewed the certificates for %lld days. The CA is the same, so clients need no change.\n",
        (long long)settings->days);
    write_update(out, settings, dir, settings->host_count, "server.pem server.key", "reload");
}
