#include "jetstream/catalog/keys/catalog_keys.h"

#include "base/log.h"
#include "jetstream/catalog/catalog_private.h"
#include "jetstream/catalog/keys/key_api.h"
#include "jetstream/catalog/keys/key_cache.h"
#include "jetstream/catalog/keys/revocation.h"

size_t catalog_key_count(const Catalog *catalog) {
    return catalog->keys.by_id.len;
}

void catalog_propose_key(Catalog *catalog, const StoredKey *key, ApiCall *call) {
    Buf json = {0};

    stored_key_write(&json, key);
    catalog_append(catalog, catalog_new_proposal(catalog, call), RECORD_S3_KEY, key->id,
                   buf_slice(&json));
    buf_done(&json);
}

void catalog_propose_revocation(Catalog *catalog, Slice id, ApiCall *call) {
    catalog_append(catalog, catalog_new_proposal(catalog, call), RECORD_S3_KEY, id, (Slice){0});
}

bool catalog_purge_key(Catalog *catalog, ApiCall *call) {
    const StoredKey *key;

    for (size_t at = 0; (key = key_table_next(&catalog->keys, &at)) != NULL;)
        if (slice_equal(key->account, call->stream)) {
            catalog_propose_revocation(catalog, key->id, call);
            return true;
        }
    return false;
}

static void log_change(const Catalog *catalog, const char *event, const StoredKey *key) {
    if (catalog->is_started)
        LOG_INFO(event, "name=%.*s access_key=%.*s account=%.*s buckets=\"%.*s\"",
                 SLICE_ARG(key->name), SLICE_ARG(key->id), SLICE_ARG(key->account),
                 SLICE_ARG(key->buckets));
}

void catalog_apply_key(Catalog *catalog, const Record *record, ApiCall *call) {
    const Slice id = record->subject;
    const StoredKey *before = stored_key_ref(map_get(&catalog->keys.by_id, id));

    if (!stored_key_is_id(id) || key_table_apply(&catalog->keys, record) != OK) {
        ASSERT(!call);
        LOG_ERR("catalog entry not understood", "index=%llu", (unsigned long long)record->index);
        stored_key_unref(before);
        return;
    }
    const StoredKey *key = map_get(&catalog->keys.by_id, id);
    if (key && !before)
        log_change(catalog, "S3 key created", key);
    else if (before && !key)
        log_change(catalog, "S3 key revoked", before);
    stored_key_unref(before);
    key_cache_broadcast(catalog->js->keys, id, key);
    if (!call)
        return;
    catalog_write_again(catalog, record);
    if (key)
        key_api_answer_created(call, key);
    else if (call->endpoint->run == catalog_on_account_purge)
        catalog_on_account_purge(call);
    else
        revocation_finish(call);
}

void catalog_transfer_keys(Catalog *catalog, Slice from, Slice to) {
    const StoredKey *key;

    key_table_transfer(&catalog->keys, from, to);
    for (size_t at = 0; (key = key_table_next(&catalog->keys, &at)) != NULL;)
        if (slice_equal(key->account, to))
            key_cache_broadcast(catalog->js->keys, key->id, key);
}

Status catalog_load_keys(Catalog *catalog, Slice *from) {
    KeyTable loaded = {0};
    const StoredKey *key;

    if (from && key_table_load(&loaded, from) != OK) {
        key_table_done(&loaded);
        return ERR_CORRUPT;
    }
    for (size_t at = 0; (key = key_table_next(&catalog->keys, &at)) != NULL;)
        if (!map_get(&loaded.by_id, key->id))
            key_cache_broadcast(catalog->js->keys, key->id, NULL);
    for (size_t at = 0; (key = key_table_next(&loaded, &at)) != NULL;)
        key_cache_broadcast(catalog->js->keys, key->id, key);
    key_table_done(&catalog->keys);
    catalog->keys = loaded;
    return OK;
}
