/* What `holdwater init` knows of a cluster. It saves this in operator/init.json, so that a later
 * run can add hosts and renew certificates. All texts are in the caller's arena. */
#pragma once

#include "base/arena.h"
#include "base/assert.h"
#include "base/buf.h"

/* The folders that the systemd unit lets the server write to. */
#define INIT_STORE_DIR  "/var/lib/holdwater"
#define INIT_BACKUP_DIR "/var/backups/holdwater"

typedef struct InitSettings {
    Slice name, operator_dir, store_dir;
    Slice *hosts;
    size_t host_count;
    Slice server_names; /* "a,b,c", for the first hosts; the others go by their own names */
    bool binds_host, began_alone;
    int64_t client_port, cluster_port, monitor_port, s3_port, days;
    Slice backup_to, backup_endpoint, backup_region, backup_every, backup_keep;
    Slice backup_access_key, backup_secret_key, backup_ca; /* the last one is PEM text */
    Slice app_password, app_hash, system_password, system_hash;
    Slice route_password, monitor_token, s3_secret;
    Slice store_key; /* empty for a cluster that release 0.3 has set up */
} InitSettings;

/* Writes the sentence and returns ERR_SYNTAX. */
Status init_fail(Buf *error, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Zero-terminated. */
Slice init_text(Arena *arena, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* list: "a,b,c". A copy of the settings keeps its own hosts. */
void init_settings_add_hosts(InitSettings *settings, Slice list, Arena *arena);
MUST_CHECK Status init_settings_make_secrets(InitSettings *settings, Arena *arena, Buf *error);
/* Afterwards the name and the hosts need no quoting in a path, a configuration or a shell. */
MUST_CHECK Status init_settings_check(const InitSettings *settings, Arena *arena, Buf *error);

MUST_CHECK Status init_settings_parse(Slice json, Arena *arena, Buf *error, InitSettings *out);
void init_settings_write(Buf *out, const InitSettings *settings);

Slice init_server_name(const InitSettings *settings, size_t host_at);
/* Whether the hosts are loopback addresses, and so share this machine. */
bool init_is_local(const InitSettings *settings);
bool init_backs_up_to_s3(const InitSettings *settings);
