/* The payload of a level's entry is the level, one byte. Each level has a record type of its own,
 * so that an earlier release does not open a store that has it. */
#include "catalog/meta/cluster_level.h"

#include <assert.h>

#include "base/log.h"
#include "catalog/keys/catalog_keys.h"
#include "catalog/meta/redis_master.h"
#include "journal/maintenance/share.h"

enum { COMMITTED_LEVELS = OWN_LEVEL - COMMITTED_LEVEL_MIN + 1 };

static const RecordType entry_types[] = {RECORD_LEVEL,    RECORD_LEVEL_9,  RECORD_LEVEL_10,
                                         RECORD_LEVEL_11, RECORD_LEVEL_12, RECORD_LEVEL_13,
                                         RECORD_LEVEL_14};
static_assert(sizeof entry_types / sizeof *entry_types == COMMITTED_LEVELS,
              "a new level needs a record type, and a version of the state");

static uint8_t committed_level(const Catalog *catalog) {
    return catalog->members ? members_committed_level(catalog->members) : 0;
}

/* A single server commits no level, and may bring keys into the cluster that it bootstraps. */
static uint8_t required_level(const Catalog *catalog) {
    const uint8_t committed = committed_level(catalog);
    return committed < RECOVERY_LEVEL && catalog_key_count(catalog) ? RECOVERY_LEVEL : committed;
}

uint8_t cluster_level_offered(const Catalog *catalog) {
    uint8_t allowed = jetstream_allowed_level(catalog->js->options);
    return allowed > required_level(catalog) ? allowed : required_level(catalog);
}

/* 0: a member has never reported. */
static uint8_t lowest_offer(const Catalog *catalog) {
    uint64_t lowest = cluster_level_offered(catalog);
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (atomic_count_get(&member->server->level) < lowest)
            lowest = atomic_count_get(&member->server->level);
    return (uint8_t)lowest;
}

uint8_t cluster_level_in_use(const Catalog *catalog) {
    uint8_t level = OWN_LEVEL;
    while (level > 0 && !jetstream_has_level(catalog->js, level))
        level--;
    return level;
}

/* ---- raising it ---- */

/* A server below this release's level and a higher level are never proposed at the same time. */
static bool is_undecided(const Catalog *catalog) {
    return catalog->group.in_flight > 0 &&
           catalog->group.index_applied < catalog->cluster->level_index;
}

void cluster_level_consider(Catalog *catalog) {
    if (!catalog->cluster || !catalog->group.replica || !catalog_is_leading(catalog) ||
        committed_level(catalog) == OWN_LEVEL || is_undecided(catalog) || catalog->group.pause)
        return;
    const uint8_t level = lowest_offer(catalog);
    if (level < COMMITTED_LEVEL_MIN || level <= committed_level(catalog))
        return;
    catalog_append(catalog, catalog_new_proposal(catalog, NULL),
                   entry_types[level - COMMITTED_LEVEL_MIN], (Slice){0},
                   slice_from(&level, sizeof level));
    catalog->cluster->level_index = catalog->group.index_last;
}

bool cluster_level_delays(Catalog *catalog, ApiCall *call) {
    if (committed_level(catalog) || !catalog->cluster || !catalog->group.replica ||
        cluster_level_offered(catalog) < COMMITTED_LEVEL_MIN)
        return false;
    if (is_undecided(catalog)) {
        catalog_defer_until(catalog, call, catalog->cluster->level_index);
        return true;
    }
    return lowest_offer(catalog) == 0 &&
           catalog_wait_for_servers(catalog, call, api_error(JSClusterNotAvailErr));
}

void cluster_level_raise(Catalog *catalog, uint8_t level) {
    if (!catalog->members || level <= committed_level(catalog))
        return;
    members_commit_level(catalog->members, level);
    if (level >= SHARED_NAME_LEVEL)
        atomic_count_set(&catalog->js->shared_id, members_cluster(catalog->members));
    journal_request_share(catalog->js->journal);
    redis_master_wake(catalog);
    if (catalog->is_started)
        LOG_INFO("JetStream cluster has a new level", "level=%u", level);
}

bool cluster_level_is_entry(RecordType type) {
    for (size_t i = 0; i < COMMITTED_LEVELS; i++)
        if (entry_types[i] == type)
            return true;
    return false;
}

void cluster_level_apply(Catalog *catalog, const Record *record) {
    if (record->payload.len == sizeof(uint8_t))
        cluster_level_raise(catalog, (uint8_t)record->payload.ptr[0]);
}

void cluster_level_tick(Catalog *catalog) {
    const uint8_t allowed = jetstream_allowed_level(catalog->js->options);

    cluster_level_consider(catalog);
    if (allowed == catalog->cluster->logged_level)
        return;
    catalog->cluster->logged_level = allowed;
    if (allowed < required_level(catalog))
        LOG_WARNING("max_cluster_level has no effect:",
                    "the cluster has level %u already, and cannot go back to %u",
                    required_level(catalog), allowed);
    else if (allowed < OWN_LEVEL)
        LOG_INFO("max_cluster_level holds the cluster back", "level=%u possible=%u", allowed,
                 OWN_LEVEL);
}

/* ---- servers below it ---- */

bool cluster_level_refuses(Catalog *catalog, Neighbour *neighbour, uint8_t level) {
    const BootstrapServer *server = &neighbour->facts;
    const bool is_outdated = level < required_level(catalog);
    const Member *member = members_find(
        catalog->members, members_number_of(catalog->members, server->name, server->store));

    if (member)
        atomic_count_set(&member->server->is_refused, is_outdated);
    if (is_outdated)
        members_note_lost(catalog->members, server->name);
    if (is_outdated && !neighbour->is_outdated)
        LOG_ERR("JetStream refuses a server:",
                "\"%.*s\" has level %u, and the cluster has level %u. Upgrade it, or remove its "
                "max_cluster_level",
                SLICE_ARG(server->name), level, required_level(catalog));
    neighbour->is_outdated = is_outdated;
    return is_outdated;
}

bool cluster_level_admits(Catalog *catalog, uint8_t level) {
    if (level >= OWN_LEVEL)
        return true;
    if (is_undecided(catalog) || catalog->group.pause)
        return false;
    catalog->cluster->level_index = catalog->group.index_last + 1;
    return true;
}
