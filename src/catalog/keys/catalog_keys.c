#include "catalog/keys/catalog_keys.h"

#include "base/log.h"
#include "catalog/catalog_private.h"
#include "catalog/keys/key_api.h"
#include "catalog/keys/key_cache.h"
#include "catalog/keys/revocation.h"
#include "catalog/keys/s3_ports.h"
#include "proto/grants/bucket_grants.h"
#include "proto/grants/key_grants.h"
#include "stream/call/change_log.h"

size_t catalog_key_count(const Catalog *catalog) {
    return catalog->keys.by_id.len;
}

bool catalog_keys_have_database(const Catalog *catalog, Slice account, Slice bucket) {
    const StoredKey *key;
    KeyGrant grant;

    for (size_t at = 0; (key = key_table_next(&catalog->keys, &at));) {
        if (!slice_equal(key->account, account) ||
            slice_find_slice(key->grants, bucket) == key->grants.len)
            continue;
        for (Slice rest = key->grants; key_grants_cut(&rest, &grant);)
            if (grant.kind == KEY_GRANT_REDIS && slice_equal(grant.name, bucket))
                return true;
    }
    return false;
}

void catalog_propose_key(Catalog *catalog, const StoredKey *key, ApiCall *call) {
    Buf json = {0};

    if (!catalog->members && stored_key_needs_level_11(key)) /* release 0.3 must refuse the log */
        catalog_append(catalog, catalog_new_proposal(catalog, NULL), RECORD_LEVEL_11, (Slice){0},
                       (Slice){0});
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

/* NULL: the entry has changed nothing, as when a single server writes it again. */
static const char *event_of(const StoredKey *before, const StoredKey *now) {
    if (!before || !now)
        return now ? "S3 key created" : before ? "S3 key revoked" : NULL;
    if (!slice_equal(before->secret, now->secret))
        return "S3 key rotated";
    const bool is_same = slice_equal(before->buckets, now->buckets) &&
                         slice_equal(before->grants, now->grants) &&
                         before->expires_ns == now->expires_ns && before->is_login == now->is_login;
    return is_same ? NULL : "S3 key updated";
}

static void log_change(const char *event, const StoredKey *key, const Record *record,
                       const ApiCall *call) {
    const Slice buckets = slice_equal(key->buckets, BUCKET_GRANTS_NONE) ? LIT("") : key->buckets;
    Buf origin = {0}, grants = {0};

    change_log_write_origin(&origin, record->time_ns, call);
    json_go_quote(&grants, key->grants);
    /* The grants come last, as a long line is cut. */
    LOG_INFO(event, "name=%.*s access_key=%.*s account=%.*s%s buckets=\"%.*s\" grants=%s",
             SLICE_ARG(key->name), SLICE_ARG(key->id), SLICE_ARG(key->account), buf_text(&origin),
             SLICE_ARG(buckets), buf_text(&grants));
    buf_done(&origin);
    buf_done(&grants);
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
    const char *event = event_of(before, key);
    if (event && catalog->is_started)
        log_change(event, key ? key : before, record, call);
    if (!before && catalog_key_count(catalog) == 1 && catalog->is_started && catalog->members &&
        catalog->js->remote_ops)
        s3_ports_tick(catalog); /* a revocation needs to know whether this server has a lease */
    if (key && !before)
        revocation_note_creation(catalog, key->created_ns);
    const int64_t created_ns = before ? before->created_ns : 0;
    stored_key_unref(before);
    key_cache_broadcast(catalog->js->keys, id, key);
    if (!call)
        return;
    catalog_write_again(catalog, record);
    if (call->endpoint->run == catalog_on_account_purge)
        catalog_on_account_purge(call);
    else if (key)
        key_api_answer(call, key);
    else
        key_api_answer_revocation(call, created_ns);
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
