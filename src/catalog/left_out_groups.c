#include "catalog/left_out_groups.h"

#include "catalog/catalog_private.h"
#include "stream/call/remote_request.h"
#include "stream/config/settings.h"

/* Beyond that, the deleted streams are forgotten. Backups then have what the log holds of them. */
enum { DELETED_MAX = 1024 };

bool stored_config_has_backups_off(Slice json) {
    StreamConfig *config;

    if (stream_config_parse_stored(json, &config) != OK)
        return false;
    const bool is_off = !settings_want_backups(config);
    stream_config_free(config);
    return is_off;
}

static void forget_deleted(Catalog *catalog) {
    Map64 kept = {0};
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(&catalog->left_out, &at, &group, &value);)
        if (map64_get(&catalog->by_group, group))
            map64_put(&kept, group, value);
    map64_done(&catalog->left_out);
    catalog->left_out = kept;
}

void catalog_note_backup_setting(Catalog *catalog, const Asset *asset) {
    if (settings_want_backups(asset->config)) {
        (void)map64_remove(&catalog->left_out, asset->group);
        return;
    }
    if (catalog->left_out.len >= catalog->by_group.len + DELETED_MAX)
        forget_deleted(catalog);
    map64_put(&catalog->left_out, asset->group, catalog);
}

size_t catalog_write_left_out(const Catalog *catalog, Buf *out) {
    size_t count = 0;
    uint64_t group;
    void *value;

    if (catalog->left_out.len == 0 || !jetstream_has_level(catalog->js, CAPACITY_LEVEL))
        return 0;
    for (size_t at = 0; map64_next(&catalog->left_out, &at, &group, &value);) {
        buf_append_bytes(out, &(uint32_t){(uint32_t)group}, sizeof(uint32_t));
        count += map64_get(&catalog->by_group, group) != NULL;
    }
    return count;
}
