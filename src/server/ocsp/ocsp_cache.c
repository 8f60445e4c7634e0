#include "server/ocsp/ocsp_cache.h"

#include <errno.h>
#include <string.h>

#include "base/log.h"
#include "base/map.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/disk.h"
#include "io/timer.h"
#include "proto/base64.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/s2.h"

enum {
    ENTRIES_MAX = 64 * 1024, /* then a new one replaces one that is no revocation, or is left out */
    FILE_BYTES_MAX = 512 * 1024 * 1024,
    SAVE_INTERVAL_S = 300,
};

typedef struct Entry {
    TlsOcspStatus status;
    Buf fingerprint, der;
    Buf json; /* as in the file */
} Entry;

struct OcspCache {
    OffloadJob save; /* first */
    Offload *offload;
    Map entries; /* by fingerprint */
    uint64_t hits, misses, by_status[TLS_OCSP_STATUSES];
    bool is_off, preserves_revoked, is_changed, is_saving;
    Buf dir;
    uint64_t save_interval_ns;
    Timer timer;
    Buf saved_dir, saved_text; /* the job's while it is saving */
    bool has_save_failed;      /* likewise */
};

static void entry_free(Entry *entry) {
    buf_done(&entry->fingerprint);
    buf_done(&entry->der);
    buf_done(&entry->json);
    mem_free(entry);
}

static void drop(OcspCache *cache, Slice fingerprint) {
    Entry *entry = map_remove(&cache->entries, fingerprint);
    if (!entry)
        return;
    cache->by_status[entry->status]--;
    entry_free(entry);
}

/* Takes entry. */
static void add(OcspCache *cache, Slice fingerprint, Entry *entry) {
    Slice key;
    void *other;
    drop(cache, fingerprint);
    for (size_t i = 0;
         cache->entries.len >= ENTRIES_MAX && map_next(&cache->entries, &i, &key, &other);)
        if (((Entry *)other)->status != TLS_OCSP_REVOKED)
            drop(cache, key);
    if (cache->entries.len >= ENTRIES_MAX) {
        entry_free(entry);
        return;
    }
    buf_append(&entry->fingerprint, fingerprint);
    (void)map_put(&cache->entries, buf_slice(&entry->fingerprint), entry);
    cache->by_status[entry->status]++;
}

/* ---- the file ---- */

typedef struct Stored {
    Slice status, response;
} Stored;
static const JsonField stored_fields[] = {
    JSON_ROW(Stored, status, "resp_status", JSON_STRING),
    JSON_ROW(Stored, response, "resp", JSON_STRING),
};
static const JsonSchema stored_schema = JSON_SCHEMA("OCSPResponseCacheItem", stored_fields);

/* A response that cannot be unpacked fails its verification, and is fetched anew. */
static void unpack(Slice text, Buf *out_der) {
    S2Reader reader = {.block_max = TLS_OCSP_RESPONSE_BYTES_MAX};
    Status status = base64_read(&reader.input, text);
    while (status == OK && out_der->len < TLS_OCSP_RESPONSE_BYTES_MAX)
        status = s2_reader_read(&reader, out_der);
    s2_reader_done(&reader);
}

static Status load_entry(OcspCache *cache, Slice fingerprint, Slice json) {
    Stored stored = {0};
    if (json_read(json, &stored_schema, JSON_LOOSE, cache->save.home->turn, &stored, NULL) != OK)
        return ERR_SYNTAX;
    Entry *entry = mem_zalloc(sizeof *entry);
    while (entry->status != TLS_OCSP_UNKNOWN &&
           !slice_equal(stored.status, slice_of_text(tls_ocsp_status_text(entry->status))))
        entry->status++;
    unpack(stored.response, &entry->der);
    buf_append(&entry->json, json);
    add(cache, fingerprint, entry);
    return OK;
}

static void load(OcspCache *cache) {
    Buf path = {0};
    char *text = NULL;
    size_t len = 0;
    Slice fingerprint, json;
    Stored none;
    buf_printf(&path, "%s/cache.json", buf_text(&cache->dir));
    Status status = disk_read_file(buf_text(&path), FILE_BYTES_MAX, &text, &len);
    const Slice all = slice_trim(slice_from(text, len));
    if (status == OK) /* is it one object? */
        status = json_read(all, &stored_schema, JSON_LOOSE, cache->save.home->turn, &none, NULL);
    for (size_t i = 0; status == OK && json_next_member(all, &i, &fingerprint, &json);)
        status = load_entry(cache, fingerprint, json);
    if (status != OK && status != ERR_NOT_FOUND)
        LOG_WARNING("Unable to load OCSP peer cache:", "%s: %s", buf_text(&path),
                    status_text(status));
    mem_free(text);
    buf_done(&path);
}

static void prepare_save(OcspCache *cache) {
    Buf *out = &cache->saved_text;
    Slice fingerprint;
    void *entry;
    buf_append(&cache->saved_dir, buf_slice(&cache->dir));
    buf_append_char(out, '{');
    for (size_t i = 0; map_next(&cache->entries, &i, &fingerprint, &entry);)
        buf_printf(out, "%s\n \"%.*s\": %s", out->len > 1 ? "," : "", SLICE_ARG(fingerprint),
                   buf_text(&((Entry *)entry)->json));
    buf_append_lit(out, "\n}\n");
    cache->is_changed = false;
}

static void save(OffloadJob *job) {
    OcspCache *cache = CONTAINER_OF(job, OcspCache, save);
    Buf *path = &cache->saved_dir;
    char reason[128];
    Status status = disk_make_dirs(buf_text(path));
    buf_append_lit(path, "/cache.json");
    if (status == OK)
        status = disk_write_file(buf_text(path), buf_slice(&cache->saved_text), 0600);
    cache->has_save_failed = status != OK;
    if (status != OK)
        LOG_ERR("Unable to save OCSP peer cache:", "%s: %s", buf_text(path),
                strerror_r(errno, reason, sizeof reason));
    buf_done(path);
    buf_done(&cache->saved_text);
}

static void on_saved(Worker *here, OffloadJob *job) {
    OcspCache *cache = CONTAINER_OF(job, OcspCache, save);
    cache->is_saving = false;
    cache->is_changed |= cache->has_save_failed;
}

static void on_timer(Timer *timer) {
    OcspCache *cache = CONTAINER_OF(timer, OcspCache, timer);
    timer_set(cache->save.home, timer, clock_mono_ns() + cache->save_interval_ns);
    if (!cache->is_changed || cache->is_saving)
        return;
    prepare_save(cache);
    cache->is_saving = true;
    offload_submit(cache->offload, &cache->save);
}

/* ---- use ---- */

OcspCache *ocsp_cache_new(Worker *main, Offload *offload) {
    OcspCache *cache = mem_zalloc(sizeof *cache);
    cache->save = (OffloadJob){.run = save, .done = on_saved, .home = main};
    cache->offload = offload;
    timer_init(&cache->timer, on_timer);
    return cache;
}

void ocsp_cache_configure(OcspCache *cache, const OcspCacheOptions *options) {
    const Slice dir = options->dir.len ? options->dir : LIT("_rc_");
    const double interval_s =
        options->save_interval_s > 0 ? options->save_interval_s : SAVE_INTERVAL_S;
    cache->is_off = options->is_off;
    cache->preserves_revoked = options->preserve_revoked;
    cache->save_interval_ns = (uint64_t)(interval_s < 1 ? 1 : interval_s) * NS_PER_S;
    on_timer(&cache->timer);
    if (cache->is_off || slice_equal(dir, buf_slice(&cache->dir)))
        return;
    buf_clear(&cache->dir);
    buf_append(&cache->dir, dir);
    load(cache);
    LOG_INFO("OCSP peer cache online,", "%s", "type [local]");
}

void ocsp_cache_close(OcspCache *cache) {
    Slice fingerprint;
    void *entry;
    if (!cache)
        return;
    timer_cancel(cache->save.home, &cache->timer);
    if (cache->is_changed) {
        prepare_save(cache);
        save(&cache->save);
    }
    for (size_t i = 0; map_next(&cache->entries, &i, &fingerprint, &entry);)
        entry_free(entry);
    map_done(&cache->entries);
    buf_done(&cache->dir);
    mem_free(cache);
}

Slice ocsp_cache_get(const OcspCache *cache, Slice fingerprint) {
    const Entry *entry = cache->is_off ? NULL : map_get(&cache->entries, fingerprint);
    return entry ? buf_slice(&entry->der) : (Slice){0};
}

void ocsp_cache_hit(OcspCache *cache) {
    cache->hits++;
}

void ocsp_cache_miss(OcspCache *cache, Slice fingerprint) {
    const Entry *entry = cache->is_off ? NULL : map_get(&cache->entries, fingerprint);
    cache->misses++;
    if (!entry || (entry->status == TLS_OCSP_REVOKED && cache->preserves_revoked))
        return;
    drop(cache, fingerprint);
    cache->is_changed = true;
}

void ocsp_cache_put(OcspCache *cache, Slice fingerprint, Slice subject, Slice der,
                    const TlsOcspResponse *response) {
    if (cache->is_off || der.len > S2_WRITE_BYTES_MAX)
        return;
    Entry *entry = mem_zalloc(sizeof *entry);
    Buf *json = &entry->json, packed = {0};
    entry->status = response->status;
    buf_append(&entry->der, der);
    s2_write_magic(&packed);
    s2_write_chunk(&packed, der);
    buf_append_char(json, '{');
    json_add_text(json, "subject", subject);
    json_add_time(json, "cached_at", clock_wall_ns() / NS_PER_S * NS_PER_S);
    json_add_text(json, "resp_status", slice_of_text(tls_ocsp_status_text(response->status)));
    json_add_time(json, "resp_expires", response->next_update_s * NS_PER_S);
    buf_append_lit(json, ",\"resp\":\"");
    base64_write(json, buf_slice(&packed));
    buf_append_lit(json, "\"}");
    buf_done(&packed);
    add(cache, fingerprint, entry);
    cache->is_changed = true;
}

static void add_count(Buf *out, const char *name, uint64_t count) {
    if (count)
        json_add_u64(out, name, count);
}

void ocsp_cache_write_varz(const OcspCache *cache, Buf *out) {
    if (cache->is_off)
        return;
    buf_append_lit(out, ",\"ocsp_peer_cache\":{\"cache_type\":\"local\"");
    add_count(out, "cache_hits", cache->hits);
    add_count(out, "cache_misses", cache->misses);
    add_count(out, "cached_responses", cache->entries.len);
    add_count(out, "cached_revoked_responses", cache->by_status[TLS_OCSP_REVOKED]);
    add_count(out, "cached_good_responses", cache->by_status[TLS_OCSP_GOOD]);
    add_count(out, "cached_unknown_responses", cache->by_status[TLS_OCSP_UNKNOWN]);
    buf_append_char(out, '}');
}
