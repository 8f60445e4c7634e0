/* Settings: the keys of metadata, of a stream or a consumer, that begin with "holdwater." or
 * "_holdwater.". The server or an operator adds them, and NATS clients do not know them: they send
 * their whole config at each start. So one rule holds for all of them. A request that lacks a
 * setting keeps it, a create takes it as it is, and an update with an empty value removes it. */
#pragma once

#include "stream/config/stream_config.h"

/* "true" or "false": the stream has discard old or new, whatever a request says. */
#define EVICT_KEY "holdwater.evict"
/* "false": backups leave out the stream's messages and consumers. */
#define BACKUP_KEY "holdwater.backup"
/* "true": the system user has scaled the stream. A request without the key keeps its replicas. */
#define REPLICATED_KEY LIT("holdwater.replicated")
/* "true": a request without the key keeps the replicas, the placement and max_bytes. */
#define KEEP_EDITS_KEY "holdwater.keep_edits"

typedef enum RequestKind { REQUEST_CREATE, REQUEST_UPDATE } RequestKind;

/* The metadata of a config. Its pairs are sorted by key, and the config's arena has them. */
typedef struct Metadata {
    MetaPair **pairs;
    size_t *count;
    Arena *arena;
} Metadata;

/* The config is a StreamConfig or a ConsumerConfig. */
#define METADATA_OF(config)                                                                        \
    ((Metadata){&(config)->metadata, &(config)->metadata_count, (config)->arena})

/* Empty: the key is not set. */
Slice metadata_get(const MetaPair *pairs, size_t count, Slice key);
/* Copies key and value. An empty value removes the key. The former array stays as it is. */
void metadata_set(Metadata metadata, Slice key, Slice value);

bool is_setting_key(Slice key);
/* Applies the rule to the metadata of a request. old: that of the existing stream or consumer. */
void settings_keep(Metadata asked, const MetaPair *old, size_t old_count, RequestKind kind);

/* config lacks the key, or it says "true" or "false". */
bool setting_is_valid_flag(const StreamConfig *config, Slice key);
/* By BACKUP_KEY. */
bool settings_want_backups(const StreamConfig *config);
/* Sets config's discard policy by EVICT_KEY, if it has that. */
void settings_apply_eviction(StreamConfig *config);
/* As stream_config_equal, but the keys that begin with "_nats." count too. */
bool stream_config_is_identical(const StreamConfig *a, const StreamConfig *b);
/* config lowers a limit on what the stream keeps, and raises none. Its other settings may differ,
 * since clients drop or add fields when they edit a config. */
bool stream_config_lowers_limits(const StreamConfig *config, const StreamConfig *old);
