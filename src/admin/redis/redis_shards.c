#include "admin/redis/redis_shards.h"

#include <poll.h>

#include "admin/redis/redis_reading.h"
#include "base/mem.h"
#include "io/clock.h"
#include "proto/url.h"

enum { WAIT_MS = 1000 };

/* ---- the slots of a cluster ---- */

/* Without an address, so that a follower which asks one node after another reports it once. */
static bool fail_as_unsettled(Buf *error, Slice why) {
    buf_clear(error);
    buf_printf(error, "Redis Cluster: %.*s. The copy can continue once the cluster is stable",
               SLICE_ARG(why));
    return false;
}

static SlotMap *read_map(RedisLink *link) {
    Buf why = {0};

    redis_send(link, "CLUSTER NODES");
    OWNED_REPLY *reply = redis_read_as(link, REDIS_REPLY_STRING, "CLUSTER NODES");
    if (!reply) {
        if (link->is_refused)
            buf_append_lit(link->error, ". The user of a Redis Cluster needs +cluster|nodes");
        return NULL;
    }
    SlotMap *map = slot_map_parse(reply_text(reply), &link->options->url, &why);
    if (!map)
        fail_as_unsettled(link->error, buf_slice(&why));
    buf_done(&why);
    return map;
}

/* Each attempt begins with another node, as one may have left the cluster or be cut off. */
static SlotMap *read_map_again(Shards *shards) {
    const size_t known = shards->map->nodes.len;
    RedisLink *given = &shards->given.source.link;
    bool is_refused = true;

    for (size_t tried = 0; tried <= known; tried++) {
        const size_t at = shards->next_node++ % (known + 1);
        RedisOptions options = *given->options;
        RedisLink link = {.options = &options, .error = given->error};
        if (at < known)
            redis_address_use(&shards->map->nodes.at[at].address, &options.url);
        const bool is_open = redis_open(&link);
        SlotMap *map = is_open ? read_map(&link) : NULL;
        redis_close(&link);
        if (is_open && !link.is_refused)
            return map;
        is_refused &= link.is_refused;
    }
    given->is_refused = is_refused;
    return NULL;
}

/* The epoch shows a slot that has moved away and back. */
static bool confirms_map(Shards *shards, size_t at) {
    Shard *shard = &shards->at[at];
    SlotMap *own = read_map(&shard->source.link);

    if (!own)
        return false;
    bool is_same = slot_map_equal(own, shards->map) && own->nodes.at[at].is_myself;
    if (is_same && !shards->is_connected)
        shard->epoch = own->nodes.at[at].epoch;
    is_same = is_same && shard->epoch == own->nodes.at[at].epoch;
    slot_map_free(own);
    return is_same || fail_as_unsettled(shard->source.link.error,
                                        LIT("slots have moved, by a migration or a failover"));
}

static void free_primaries(Shards *shards) {
    if (!shards->map)
        return;
    for (size_t i = 0; i < shards->count; i++)
        source_close(&shards->at[i].source);
    mem_free(shards->at);
    slot_map_free(shards->map);
}

/* Takes map, which is NULL after a failure. */
static bool connect_to_primaries(Shards *shards, SlotMap *map) {
    Source *given = &shards->given.source;

    redis_close(&given->link);
    if (!map)
        return false;
    free_primaries(shards);
    shards->map = map;
    shards->count = map->primaries;
    shards->at = mem_zalloc(shards->count * sizeof *shards->at);
    for (size_t i = 0; i < shards->count; i++) {
        Source *source = &shards->at[i].source;
        source->options = given->options;
        source->link = (RedisLink){.options = &source->options, .error = given->link.error};
        redis_address_use(&map->nodes.at[i].address, &source->options.url);
        if (!source_open(source) || !confirms_map(shards, i))
            return false;
    }
    return true;
}

/* ---- connections ---- */

static bool connect_to_given(Shards *shards) {
    Source *source = &shards->given.source;

    shards->at = &shards->given;
    shards->count = 1;
    return source_open(source) &&
           (!source->status.is_cluster || connect_to_primaries(shards, read_map(&source->link)));
}

bool shards_connect(Shards *shards) {
    shards->generation++;
    shards->is_connected = shards->map ? connect_to_primaries(shards, read_map_again(shards))
                                       : connect_to_given(shards);
    return shards->is_connected;
}

/* Returns whether it had been refused. */
static bool reset_link(RedisLink *link) {
    const bool is_refused = link->is_refused;

    redis_close(link);
    link->is_refused = false;
    return is_refused;
}

static bool reset_trackers(Shards *shards) {
    bool is_refused = false;

    for (size_t i = 0; i < shards->count; i++)
        is_refused |= reset_link(&shards->at[i].tracker.link);
    shards->is_tracking = false;
    return is_refused;
}

bool shards_disconnect(Shards *shards) {
    bool is_refused = reset_trackers(shards);

    is_refused |= reset_link(&shards->given.source.link);
    for (size_t i = 0; i < shards->count; i++)
        is_refused |= reset_link(&shards->at[i].source.link);
    shards->is_connected = false;
    return !is_refused;
}

void shards_close(Shards *shards) {
    (void)shards_disconnect(shards);
    free_primaries(shards);
    source_close(&shards->given.source);
}

static bool check_each(Shards *shards, bool (*check)(Source *source)) {
    for (size_t i = 0; i < shards->count; i++) {
        Source *source = &shards->at[i].source;
        const uint64_t generation = source->generation, evicted = source->evicted;
        const bool is_trusted = (!shards->map || confirms_map(shards, i)) && check(source);
        shards->generation += source->generation - generation;
        shards->evicted += source->evicted - evicted;
        if (!is_trusted)
            return false;
    }
    shards->checked_ns = clock_mono_ns();
    return true;
}

bool shards_check(Shards *shards) {
    return check_each(shards, source_check);
}

bool shards_await_primary(Shards *shards) {
    return check_each(shards, source_await_primary);
}

/* ---- keys ---- */

size_t shards_index_of(const Shards *shards, Slice key) {
    return shards->map ? shards->map->owners[redis_key_slot(key)] : 0;
}

bool shards_have_id(const Shards *shards, ReplicationId id) {
    for (size_t i = 0; i < shards->count; i++) {
        const RedisStatus *status = &shards->at[i].source.status;
        if (replication_id_matches(id, status->id) ||
            replication_id_matches(id, status->previous_id))
            return true;
    }
    return false;
}

bool shards_have_node(const Shards *shards, Slice address) {
    bool is_found = false;
    Buf text = {0};

    for (size_t i = 0; shards->map && i < shards->map->nodes.len && !is_found; i++) {
        const RedisAddress *node = &shards->map->nodes.at[i].address;
        buf_clear(&text);
        url_write_address(&text, slice_of_text(node->host), node->port);
        is_found = slice_equal(buf_slice(&text), address);
    }
    buf_done(&text);
    return is_found;
}

bool shards_count_keys(Shards *shards, uint64_t *out_count) {
    uint64_t sum = 0, count = 0;

    for (size_t i = 0; i < shards->count; i++) {
        if (!source_count_keys(&shards->at[i].source, &count))
            return false;
        sum += count;
    }
    *out_count = sum;
    return true;
}

bool shards_scan(Shards *shards, Slice pattern, ScanPosition *position, OnKey *on_key,
                 void *cookie) {
    Source *source = &shards->at[position->shard].source;

    if (!source_scan(source, pattern, &position->cursor, on_key, cookie))
        return false;
    position->shard += position->cursor == 0;
    return true;
}

typedef bool Ask(Source *source, Batch *part, size_t value_bytes_max);

static bool ask_owners(Shards *shards, Batch *batch, Ask *ask, size_t value_bytes_max) {
    size_t owners[BATCH_KEYS_MAX] = {0};
    Batch *part = &shards->part;

    for (size_t i = 0; i < batch->len; i++)
        owners[i] = shards_index_of(shards, batch->items[i].key);
    part->arena = batch->arena;
    for (size_t shard = 0; shard < shards->count; shard++) {
        part->len = 0;
        for (size_t i = 0; i < batch->len; i++)
            if (owners[i] == shard)
                part->items[part->len++] = batch->items[i];
        if (part->len && !ask(&shards->at[shard].source, part, value_bytes_max))
            return false;
        for (size_t i = 0, next = 0; i < batch->len; i++)
            if (owners[i] == shard)
                batch->items[i] = part->items[next++];
    }
    return true;
}

static bool ask_for_presence(Source *source, Batch *part, size_t value_bytes_max) {
    return source_find_absent(source, part);
}

bool shards_find_absent(Shards *shards, Batch *batch) {
    return ask_owners(shards, batch, ask_for_presence, 0);
}

bool shards_read(Shards *shards, Batch *batch, size_t value_bytes_max) {
    return ask_owners(shards, batch, reading_run, value_bytes_max);
}

/* ---- changes ---- */

bool shards_track(Shards *shards, const Tracker *callbacks, Slice prefix) {
    for (Shard *shard = shards->at; shard < shards->at + shards->count; shard++) {
        shard->tracker = *callbacks;
        shard->tracker.link =
            (RedisLink){.options = &shard->source.options, .error = shard->source.link.error};
        if (!tracker_open(&shard->tracker, prefix))
            return reset_trackers(shards);
    }
    shards->is_tracking = true;
    return true;
}

void shards_wait(Shards *shards) {
    struct pollfd sockets[REDIS_PRIMARIES_MAX] = {0};

    for (size_t i = 0; i < shards->count; i++) {
        sockets[i].fd = (int)BIO_get_fd(shards->at[i].tracker.link.bio, NULL);
        sockets[i].events = POLLIN;
    }
    (void)poll(sockets, shards->count, WAIT_MS);
}

bool shards_take_changes(Shards *shards, bool (*take)(Tracker *tracker)) {
    for (size_t i = 0; i < shards->count; i++)
        if (!take(&shards->at[i].tracker))
            return false;
    return true;
}
