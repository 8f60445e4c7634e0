/* What `holdwater init` knows of a cluster. It saves this in operator/init.json, so that a later
 * run can change its hosts, secrets and certificates. All texts are in the caller's arena. */
#pragma once

#include "base/arena.h"
#include "base/assert.h"
#include "base/buf.h"

/* The folders that the systemd unit lets the server write to. */
#define INIT_STORE_DIR  "/var/lib/holdwater"
#define INIT_BACKUP_DIR "/var/backups/holdwater"

#define INIT_S3_KEY_ID "app-s3"
#define INIT_CONFIG    "holdwater.conf"
#define INIT_COMMON    "common.conf"

/* A host's copies of two blocks of operator/common.conf. */
#define INIT_COMMON_JETSTREAM "common-jetstream.conf"
#define INIT_COMMON_ACCOUNTS  "common-accounts.conf"

/* Files of an earlier version must still count as unedited, so their texts are kept too. */
enum { INIT_TEXTS_OF_0_4, INIT_TEXTS_WITH_CLUSTER_LABEL };

typedef struct InitSettings {
    Slice name, operator_dir, store_dir;
    Slice *hosts;
    size_t host_count;
    Slice *host_regions; /* one for each host; none until the first --add-region */
    size_t host_region_count;
    Slice other_names;  /* "a,b": each certificate has these too */
    Slice server_names; /* "a,b,c", for the first hosts; the others go by their own names */
    bool binds_host, began_alone;
    int64_t client_port, cluster_port, monitor_port, s3_port, gateway_port, days;
    int64_t redis_port; /* 0: the hosts have none */
    Slice backup_to, backup_endpoint, backup_region, backup_every, backup_keep;
    Slice backup_access_key, backup_secret_key, backup_ca; /* the last one is PEM text */
    Slice app_password, app_hash, system_password, system_hash;
    Slice route_password, monitor_token, s3_secret;
    Slice store_key; /* empty for a cluster that release 0.3 has set up */
    /* Release 0.3 wrote neither of these, and its files must still count as unedited. */
    bool has_keys_without_quorum, has_rclone;
    int64_t texts_version;      /* of the operator's files */
    Slice common_digest;        /* of the hosts' copies of common.conf; empty: they have none */
    Slice common_backup_to;     /* empty unless that file has the backup block */
    Slice common_block_digests; /* "a,b", of the copies of its blocks; empty: they have none */
} InitSettings;

/* Writes the sentence and returns ERR_SYNTAX. */
Status init_fail(Buf *error, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Zero-terminated. */
Slice init_text(Arena *arena, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* list: "a,b,c". A copy of the settings keeps its own hosts. */
void init_settings_add_hosts(InitSettings *settings, Slice list, Slice region, Arena *arena);
MUST_CHECK Status init_settings_remove_hosts(InitSettings *settings, Slice list, Arena *arena,
                                             Buf *error);
/* Afterwards the name and the hosts need no quoting in a path, a configuration or a shell. */
MUST_CHECK Status init_settings_check(const InitSettings *settings, Arena *arena, Buf *error);

MUST_CHECK Status init_settings_parse(Slice json, Arena *arena, Buf *error, InitSettings *out);
void init_settings_write(Buf *out, const InitSettings *settings);

/* host_count: there is no such host. */
size_t init_find_host(const InitSettings *settings, Slice host);
Slice init_region_of(const InitSettings *settings, size_t host_at);
size_t init_region_size(const InitSettings *settings, Slice region);
/* for (size_t at = 0; init_next_region(settings, &at, &region);) gives each once. Its first host is
 * at - 1. */
bool init_next_region(const InitSettings *settings, size_t *at, Slice *out_region);
bool init_has_several_regions(const InitSettings *settings);
Slice init_server_name(const InitSettings *settings, size_t host_at);
/* Whether the hosts are loopback addresses, and so share this machine. */
bool init_is_local(const InitSettings *settings);
/* From common.conf, or else from --backup-to. */
Slice init_backup_target(const InitSettings *settings);
bool init_backs_up_to_s3(const InitSettings *settings);
