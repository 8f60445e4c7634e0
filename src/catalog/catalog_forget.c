/* Memory streams end with a server that is alone. Its next start says so in the log, ahead of all
 * other entries: a replay that still had them would refuse later streams with their names or
 * subjects. */
#include <string.h>

#include "base/mem.h"
#include "catalog/catalog_private.h"
#include "io/clock.h"
#include "stream/write/roster.h"

typedef struct OwedDelete {
    uint32_t group;
    size_t key_len;
    char key[];
} OwedDelete;

static void append_delete(Catalog *catalog, Slice key, uint32_t group) {
    const Record draft = {.type = RECORD_STREAM_DELETE,
                          .time_ns = clock_wall_ns(),
                          .subject = key,
                          .payload = slice_from(&group, sizeof group)};
    journal_append(catalog->js->journal, &catalog->group, &draft, &(ProposalContext){0}, true);
}

void catalog_forget_memory_streams(Catalog *catalog) {
    Slice key;
    void *value;

    for (size_t at = 0; map_next(&catalog->assets, &at, &key, &value);) {
        Asset *asset = value;
        if (asset->config->storage != STORAGE_MEMORY)
            continue;
        append_delete(catalog, key, asset->group);
        catalog_erase(catalog, asset);
        asset_free(asset);
    }
}

/* A stream that became the first replica here needs its roster until a checkpoint has it. */
static bool needs_roster(const Catalog *catalog, uint32_t group) {
    const Asset *asset = map64_get(&catalog->by_group, group);

    if (!asset)
        asset = map64_get(&catalog->hidden, group);
    if (!asset || !catalog_is_here(catalog, asset))
        return false;
    const Stream *stream = catalog_stream_of(catalog, group);
    return !stream || (replica_incarnation(catalog_own_replica(catalog, asset)) == 1 &&
                       !stream->group.index_loaded);
}

void catalog_forget_rosters(const Catalog *catalog) {
    const Worker *first = catalog->js->home;
    VEC(uint32_t) unneeded = {0};
    uint64_t group;
    void *roster;

    for (unsigned i = 0; i < first->count; i++) {
        JetStream *js = first->all[i]->jetstream;
        for (size_t at = 0; map64_next(&js->rosters, &at, &group, &roster);)
            if (!needs_roster(catalog, (uint32_t)group))
                vec_push(&unneeded, (uint32_t)group);
        while (unneeded.len)
            roster_drop(js, vec_pop(&unneeded));
    }
    vec_done(&unneeded);
}

void catalog_owe_delete(Catalog *catalog, const Record *refused) {
    OwedDelete *owed = mem_alloc(sizeof *owed + refused->subject.len);

    memcpy(&owed->group, refused->payload.ptr, sizeof owed->group);
    owed->key_len = refused->subject.len;
    memcpy(owed->key, refused->subject.ptr, owed->key_len);
    vec_push(&catalog->owed_deletes, owed);
}

void catalog_append_owed_deletes(Catalog *catalog) {
    for (size_t i = 0; i < catalog->owed_deletes.len; i++) {
        const OwedDelete *owed = catalog->owed_deletes.at[i];
        append_delete(catalog, slice_from(owed->key, owed->key_len), owed->group);
    }
    catalog_owed_deletes_done(catalog);
}

void catalog_owed_deletes_done(Catalog *catalog) {
    while (catalog->owed_deletes.len)
        mem_free(vec_pop(&catalog->owed_deletes));
    vec_done(&catalog->owed_deletes);
}
