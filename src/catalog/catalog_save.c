/* The catalog's state, as checkpoints and snapshots have it. Little endian:
 *   u32 version | u32 group_last | u32 count | count x (u32 key_len | u32 facts_len | key | facts)
 * Version 1 has no hidden streams. Version 3 is of a cluster: members_save follows. In version 4
 * replicas or members have changed. Version 5 is of a super-cluster: members_save_clusters follows
 * the members. Version 6 has that form in any cluster, and says that REGIONS_LEVEL is committed;
 * each later level has the next version. From version 11 on, a removed member may have the time of
 * its removal. From version 12 on, a member may be the master of redis_master.h. Then come the
 * tombstones, up to the end:
 *   u64 index | u32 key_len | u32 facts_len | key | facts
 * A release without them stops reading before, so they need no version.
 * With STATE_HAS_KEYS in the version, key_table_save comes directly behind the streams. */
#include <string.h>

#include "base/bytes.h"
#include "catalog/catalog_private.h"
#include "catalog/keys/catalog_keys.h"
#include "catalog/meta/cluster_level.h"
#include "catalog/tombstones.h"
#include "store/log/blob_table.h"
#include "stream/config/versioning.h"

enum {
    CLUSTERS_VERSION = 5,
    REGIONS_VERSION = 6,
    SAVED_VERSION = 12,
    STREAMS_MANY = 512, /* more are saved in steps */
    SAVE_BYTES_PER_STEP = 128 * 1024,
};

static void save_asset(const Catalog *catalog, const Asset *asset, Buf *facts, Buf *out) {
    AssetFacts is = {.group = asset->group,
                     .created_ns = asset->created_ns,
                     .is_hidden = !asset->account_assets};
    Buf origin = {0};

    if (catalog->members)
        is.assignment = asset->assignment;
    if (asset->origin)
        stream_config_write(&origin, asset->origin, false);
    is.origin = buf_slice(&origin);
    buf_clear(facts);
    asset_facts_write(facts, &is, asset->config);
    buf_done(&origin);
    bytes_append_u32(out, (uint32_t)asset->key_len);
    bytes_append_u32(out, (uint32_t)facts->len);
    buf_append(out, asset_key(asset));
    buf_append(out, buf_slice(facts));
}

static void save_tombstones(const Catalog *catalog, Buf *facts, Buf *out) {
    const Asset *asset;
    uint64_t index;

    for (size_t i = 0; (asset = tombstones_at(catalog, i, &index)) != NULL; i++) {
        bytes_append_u64(out, index);
        save_asset(catalog, asset, facts, out);
    }
}

static uint32_t lowest_version(const Catalog *catalog) {
    const uint8_t level = catalog->members ? members_committed_level(catalog->members) : 0;

    if (level >= REGIONS_LEVEL)
        return REGIONS_VERSION + level - REGIONS_LEVEL;
    if (members_have_clusters(catalog->members))
        return CLUSTERS_VERSION;
    if (catalog->members)
        return catalog->has_changed_members ? 4 : 3;
    return catalog->hidden.len ? 2 : 1;
}

static bool has_versioned_bucket(const Catalog *catalog) {
    Slice key;
    uint64_t group;
    void *value;

    for (size_t at = 0; map_next(&catalog->assets, &at, &key, &value);)
        if (versioning_of(((const Asset *)value)->config))
            return true;
    for (size_t at = 0; map64_next(&catalog->hidden, &at, &group, &value);)
        if (versioning_of(((const Asset *)value)->config))
            return true;
    return false;
}

static void save_head(const Catalog *catalog, Buf *out) {
    bytes_append_u32(
        out,
        lowest_version(catalog) | (catalog_key_count(catalog) ? STATE_HAS_KEYS : 0) |
            (!catalog->members && key_table_needs_level_11(&catalog->keys) ? STATE_HAS_GRANTS : 0) |
            (!catalog->members && has_versioned_bucket(catalog) ? STATE_HAS_VERSIONS : 0));
    bytes_append_u32(out, catalog->group_last);
    bytes_append_u32(out, (uint32_t)(catalog->assets.len + catalog->hidden.len));
}

/* Goes on from *at in catalog->assets. False: it has written bytes_max, and more is to come. */
static bool save_body(const Catalog *catalog, size_t *at, size_t bytes_max, Buf *out) {
    size_t start = out->len;
    uint64_t hidden;
    Slice key;
    void *value;
    Buf facts = {0};

    while (out->len - start < bytes_max && map_next(&catalog->assets, at, &key, &value))
        save_asset(catalog, value, &facts, out);
    bool is_whole = out->len - start < bytes_max;
    for (size_t i = 0; is_whole && map64_next(&catalog->hidden, &i, &hidden, &value);)
        save_asset(catalog, value, &facts, out);
    if (is_whole && catalog_key_count(catalog))
        key_table_save(&catalog->keys, out);
    if (is_whole && catalog->members) {
        catalog_save_promise(catalog, out);
        if (lowest_version(catalog) >= CLUSTERS_VERSION && !members_have_clusters(catalog->members))
            members_save_clusters(catalog->members, out); /* none */
        save_tombstones(catalog, &facts, out);
    }
    buf_done(&facts);
    return is_whole;
}

/* The state that a checkpoint and a snapshot have alike. */
void catalog_give(JournalGroup *group, Buf *out) {
    Catalog *catalog = CONTAINER_OF(group, Catalog, group);

    save_head(catalog, out);
    (void)save_body(catalog, &(size_t){0}, SIZE_MAX, out);
}

/* The catalog is saved first, so it ages the blobs: once for each checkpoint. */
void catalog_save(JournalGroup *group, Buf *out) {
    blob_table_age(CONTAINER_OF(group, Catalog, group)->js->blobs);
    catalog_give(group, out);
}

/* A large catalog is saved in steps. Its entries wait meanwhile. If something else changes it, as a
 * new leader or a snapshot does, the steps end and the checkpointer calls catalog_save. */
typedef struct CatalogSaving {
    Task task;
    Catalog *catalog;
    GroupFreeze *freeze;
    size_t at;    /* in catalog->assets */
    bool is_void; /* a snapshot has replaced the state */
} CatalogSaving;

void catalog_end_saving(Catalog *catalog, Status status) {
    CatalogSaving *saving = catalog->saving;

    if (!saving)
        return;
    GroupFreeze *freeze = saving->freeze;
    task_cancel(&saving->task);
    mem_free(saving);
    catalog->saving = NULL;
    freeze->status = status;
    freeze->done(freeze);
}

/* A promise to a cluster may be given up without an entry: the head shows that. */
static bool has_changed(const Catalog *catalog, const GroupFreeze *freeze) {
    Buf head = {0};

    save_head(catalog, &head);
    bool has_same_head = slice_starts_with(buf_slice(&freeze->state), buf_slice(&head));
    buf_done(&head);
    return !has_same_head || catalog->group.index_applied != freeze->index;
}

static void save_step(Task *task) {
    CatalogSaving *saving = CONTAINER_OF(task, CatalogSaving, task);
    Catalog *catalog = saving->catalog;

    if (saving->is_void || has_changed(catalog, saving->freeze)) {
        catalog_end_saving(catalog, ERR_AGAIN);
    } else if (save_body(catalog, &saving->at, SAVE_BYTES_PER_STEP, &saving->freeze->state)) {
        blob_table_age(catalog->js->blobs);
        catalog_end_saving(catalog, OK);
    } else {
        worker_run_next_turn(catalog->group.home, task);
    }
}

bool catalog_freeze(JournalGroup *group, GroupFreeze *freeze) {
    Catalog *catalog = CONTAINER_OF(group, Catalog, group);

    if (catalog->assets.len <= STREAMS_MANY)
        return false;
    CatalogSaving *saving = catalog->saving = mem_alloc(sizeof *saving);
    *saving = (CatalogSaving){.catalog = catalog, .freeze = freeze};
    freeze->index = group->index_applied;
    save_head(catalog, &freeze->state);
    task_init(&saving->task, save_step);
    worker_run_next_turn(group->home, &saving->task);
    return true;
}

/* kept: NULL at a start; else the state comes from another server, and groups in it are noted. */
static Status load_asset(Catalog *catalog, Slice key, Slice json, Arena *arena, Map64 *kept) {
    AssetFacts facts;
    StreamConfig *config;

    if (asset_facts_read(json, arena, &facts) != OK ||
        stream_config_parse_stored(facts.config, &config) != OK)
        return ERR_CORRUPT;
    if (kept && asset_key_fits(key, config)) {
        map64_put(kept, facts.group, catalog);
        return catalog_take_asset(catalog, key, &facts, config);
    }
    bool is_known = facts.is_hidden ? map64_get(&catalog->hidden, facts.group) != NULL
                                    : map_get(&catalog->assets, key) != NULL;
    if (!asset_key_fits(key, config) || is_known) {
        stream_config_free(config);
        return ERR_CORRUPT;
    }
    if (facts.is_hidden)
        catalog_apply_hidden(catalog, key, &facts, config, NULL);
    else
        (void)catalog_make_stream(catalog, catalog_add_asset(catalog, key, &facts, config));
    return OK;
}

static bool cut_asset(Slice *from, Slice *out_key, Slice *out_json) {
    uint32_t key_len, json_len;

    if (!bytes_cut_u32(from, &key_len) || !bytes_cut_u32(from, &json_len) ||
        (uint64_t)key_len + json_len > from->len)
        return false;
    *out_key = slice_first(*from, key_len);
    *out_json = slice_first(slice_from_at(*from, key_len), json_len);
    *from = slice_from_at(*from, (size_t)key_len + json_len);
    return true;
}

static Status load_tombstone(Catalog *catalog, Slice *from, Arena *arena) {
    AssetFacts facts;
    StreamConfig *config;
    Slice key, json;

    if (from->len < sizeof(uint64_t))
        return ERR_CORRUPT;
    const uint64_t index = bytes_get_u64(from->ptr);
    *from = slice_from_at(*from, sizeof index);
    if (!cut_asset(from, &key, &json) || asset_facts_read(json, arena, &facts) != OK ||
        stream_config_parse_stored(facts.config, &config) != OK)
        return ERR_CORRUPT;
    if (!asset_key_fits(key, config)) {
        stream_config_free(config);
        return ERR_CORRUPT;
    }
    tombstones_add(catalog, asset_new(catalog, key, &facts, config), index);
    return OK;
}

/* These come first: a stream whose name another one has in the snapshot would count as deleted. */
static void take_transfers(Catalog *catalog, Slice assets, uint32_t count, Arena *arena) {
    VEC(TransferredAsset) list = {0};
    Map64 listed = {0};
    AssetFacts facts;
    Slice key, json;

    for (uint32_t i = 0; i < count && cut_asset(&assets, &key, &json); i++) {
        Asset *known = asset_facts_read(json, arena, &facts) == OK && !facts.is_hidden
                           ? map64_get(&catalog->by_group, facts.group)
                           : NULL;
        arena_reset(arena);
        if (!known || slice_equal(asset_key(known), key) || known->created_ns != facts.created_ns ||
            !asset_key_fits(key, known->config) || map64_get(&listed, known->group))
            continue;
        map64_put(&listed, known->group, known);
        vec_push(&list, ((TransferredAsset){
                            known, slice_first(key, key.len - known->config->name.len - 1)}));
    }
    catalog_take_transfers(catalog, list.at, list.len);
    map64_done(&listed);
    vec_done(&list);
}

static Status read_state(Catalog *catalog, Slice state, Map64 *kept) {
    uint32_t version, count, group_last;
    Slice key, json;

    if (!bytes_cut_u32(&state, &version))
        return ERR_CORRUPT;
    const bool has_keys = version & STATE_HAS_KEYS;
    version &= ~(uint32_t)(STATE_HAS_KEYS | STATE_HAS_GRANTS | STATE_HAS_VERSIONS);
    if (version == 0 || version > SAVED_VERSION)
        return ERR_VERSION;
    if (!bytes_cut_u32(&state, &group_last) || !bytes_cut_u32(&state, &count))
        return ERR_CORRUPT;
    Slice members = state; /* they are read first: they say which streams are on this server */
    for (uint32_t i = 0; i < count; i++)
        if (!cut_asset(&members, &key, &json))
            return ERR_CORRUPT;
    if (catalog_load_keys(catalog, has_keys ? &members : NULL) != OK)
        return ERR_CORRUPT;
    Status status =
        version >= 3 ? catalog_load_promise(catalog, &members, version >= CLUSTERS_VERSION) : OK;
    if (status == OK && version >= REGIONS_VERSION)
        cluster_level_raise(catalog, (uint8_t)(REGIONS_LEVEL + version - REGIONS_VERSION));
    Arena *arena = arena_new();
    if (status == OK && kept && catalog->assets.len)
        take_transfers(catalog, state, count, arena);
    for (uint32_t i = 0; status == OK && i < count && cut_asset(&state, &key, &json); i++) {
        status = load_asset(catalog, key, json, arena, kept);
        arena_reset(arena);
    }
    tombstones_free(catalog);
    while (status == OK && version >= 3 && members.len) {
        status = load_tombstone(catalog, &members, arena);
        arena_reset(arena);
    }
    arena_free(arena);
    catalog->has_changed_members |= version >= 4;
    if (group_last > catalog->group_last)
        catalog->group_last = group_last;
    return status;
}

Status catalog_load(JournalGroup *group, Slice state) {
    return read_state(CONTAINER_OF(group, Catalog, group), state, NULL);
}

Status catalog_take(JournalGroup *group, Slice state) {
    Catalog *catalog = CONTAINER_OF(group, Catalog, group);
    Map64 kept = {0};
    Status status = read_state(catalog, state, &kept);

    if (catalog->saving)
        catalog->saving->is_void = true;
    if (status == OK)
        catalog_remove_others(catalog, &kept);
    map64_done(&kept);
    return status;
}
