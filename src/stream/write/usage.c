#include "stream/write/usage.h"

#include "base/log.h"
#include "base/mem.h"
#include "io/atomic_count.h"
#include "io/clock.h"
#include "journal/store_memory.h"
#include "journal/volume_room.h"
#include "stream/consumer/consumer_set.h"
#include "stream/write/stream_parts.h"

enum { FILE_OVERHEAD = 22 + 8, FILE_HEADERS_OVERHEAD = 4, MEMORY_OVERHEAD = 16 };
enum {
    UNRESERVED,   /* the messages of the server's streams without a reservation */
    RESERVED,     /* those of the others */
    RESERVATIONS, /* what the others may hold */
    OF_ACCOUNTS,
    ROWS_OF_ACCOUNT = 1 + JETSTREAM_TIERS,
};
/* Streams without a reservation may have filled a part of the reserved room. Streams with one make
 * up for that: they may exceed the server's limit by this share, or so many bytes. */
enum { OVERSHOOT_SHARE = 10, OVERSHOOT_BYTES_MIN = 16 * 1024 * 1024 };

typedef struct UsageSum {
    AtomicCount bytes;          /* held by the streams at home here */
    AtomicCount elsewhere;      /* held by other servers; worker 0 writes it */
    uint64_t in_flight;         /* proposed here and not applied */
    uint64_t others, others_ns; /* what the other workers held in the turn that began then */
} UsageSum;

struct UsageTable {
    uint64_t silent_until_ns; /* after a warning about reservations */
    UsageSum rows[0][2];      /* the server's, then each account with its tiers; by Storage */
};

static size_t row_at(size_t account, unsigned tier) {
    return OF_ACCOUNTS + account * ROWS_OF_ACCOUNT + tier;
}

UsageTable *usage_table_new(size_t accounts) {
    UsageTable *table;

    return mem_zalloc(sizeof *table + row_at(accounts, 0) * sizeof table->rows[0]);
}

UsageTable *usage_table_grow(UsageTable *table, size_t before, size_t accounts) {
    size_t row = sizeof table->rows[0];

    table = mem_realloc(table, sizeof *table + row_at(accounts, 0) * row);
    memset(table->rows[row_at(before, 0)], 0, (accounts - before) * ROWS_OF_ACCOUNT * row);
    return table;
}

void usage_table_free(UsageTable *table) {
    mem_free(table);
}

static unsigned kind_of(const Stream *stream) {
    return stream->config->storage;
}

static size_t row_of(const Stream *stream) {
    return row_at(account_index(stream->account), 0);
}

static size_t server_row_of(const Stream *stream) {
    return stream_config_reserves(stream->config) ? RESERVED : UNRESERVED;
}

static unsigned tier_of(const Stream *stream) {
    return jetstream_tier_of(stream->config->num_replicas);
}

static void add(UsageSum *sum, int64_t bytes) {
    atomic_count_set(&sum->bytes, atomic_count_get(&sum->bytes) + (uint64_t)bytes);
}

uint64_t usage_of_record(const Stream *stream, const Record *record) {
    uint64_t bytes = record->subject.len + record->headers.len + record->payload.len;

    if (kind_of(stream) == STORAGE_MEMORY)
        return bytes + MEMORY_OVERHEAD;
    return bytes + FILE_OVERHEAD + (record->headers.len ? FILE_HEADERS_OVERHEAD : 0);
}

void usage_count(Stream *stream, int64_t bytes) {
    JetStreamUsage *usage = &stream->js->usage[account_index(stream->account)];
    UsageTable *table = stream->js->held;
    unsigned kind = kind_of(stream), tier = tier_of(stream);
    size_t row = row_of(stream);
    uint64_t *total = kind == STORAGE_MEMORY ? &usage->memory : &usage->storage;

    *total += (uint64_t)bytes;
    usage->bytes += (uint64_t)bytes;
    add(&table->rows[server_row_of(stream)][kind], bytes);
    if (stream->is_surplus)
        return;
    add(&table->rows[row][kind], bytes);
    add(&table->rows[row + tier][kind], bytes);
}

void usage_set_surplus(Stream *stream, bool is_surplus) {
    usage_count(stream, -(int64_t)stream->state.bytes);
    stream->is_surplus = is_surplus;
    usage_count(stream, (int64_t)stream->state.bytes);
}

static void note(Stream *stream, uint64_t bytes) {
    UsageTable *table = stream->js->held;
    table->rows[server_row_of(stream)][kind_of(stream)].in_flight += bytes;
    table->rows[row_of(stream)][kind_of(stream)].in_flight += bytes;
}

void usage_count_stream(Stream *stream, int sign) {
    const int64_t reservation = sign * (int64_t)stream_config_reserves(stream->config);
    JetStreamUsage *usage = stream->usage;

    usage_count(stream, sign * (int64_t)stream->state.bytes);
    note(stream, (uint64_t)sign * stream->parts->intake.accounted_bytes);
    add(&stream->js->held->rows[RESERVATIONS][kind_of(stream)], reservation);
    *(kind_of(stream) == STORAGE_FILE ? &usage->reserved_storage : &usage->reserved_memory) +=
        (uint64_t)reservation;
}

void usage_propose(Stream *stream, const Record *record) {
    const uint64_t bytes = usage_of_record(stream, record);
    stream->parts->intake.accounted_bytes += bytes;
    note(stream, bytes);
}

void usage_complete(Stream *stream, const Record *record) {
    const uint64_t bytes = usage_of_record(stream, record);
    stream->parts->intake.accounted_bytes -= bytes;
    note(stream, 0 - bytes);
}

/* On all workers, and on its way here. */
static uint64_t held(const JetStream *js, size_t row, unsigned kind) {
    UsageSum *mine = &js->held->rows[row][kind];
    const Worker *home = js->home;

    if (home->count > 1 && mine->others_ns != home->now_ns) {
        mine->others_ns = home->now_ns;
        mine->others = 0;
        for (unsigned i = 0; i < home->count; i++)
            if (home->all[i] != home)
                mine->others +=
                    atomic_count_get(&home->all[i]->jetstream->held->rows[row][kind].bytes);
    }
    return atomic_count_get(&mine->bytes) + mine->in_flight + mine->others;
}

static uint64_t held_in_cluster(const JetStream *js, size_t row, unsigned kind) {
    return held(js, row, kind) + atomic_count_get(&js->held->rows[row][kind].elsewhere);
}

uint64_t usage_of_account(const JetStream *js, size_t account, unsigned tier, Storage storage) {
    return held(js, row_at(account, tier), storage);
}

uint64_t usage_of_server(const JetStream *js, Storage storage) {
    return held(js, UNRESERVED, storage) + held(js, RESERVED, storage);
}

uint64_t usage_unreserved(const JetStream *js, Storage storage) {
    return held(js, UNRESERVED, storage);
}

void usage_set_elsewhere(JetStream *js, size_t account, unsigned tier, Storage storage,
                         uint64_t bytes) {
    for (unsigned i = 0; i < js->home->count; i++) {
        UsageTable *table = js->home->all[i]->jetstream->held;
        atomic_count_set(&table->rows[row_at(account, tier)][storage].elsewhere, bytes);
    }
}

/* The limit of a tier is for one replica. Until the other servers have told of their replicas,
 * those here are the better measure. */
uint64_t usage_of_account_in_cluster(const JetStream *js, size_t account, unsigned tier,
                                     Storage storage) {
    const uint64_t here = held(js, row_at(account, tier), storage);
    const uint64_t mean = held_in_cluster(js, row_at(account, tier), storage) / (tier ? tier : 1);
    return here > mean ? here : mean;
}

static ApiError check_tier(const JetStream *js, size_t account, unsigned tier, unsigned kind,
                           uint64_t bytes) {
    const JetStreamAccountLimits *limits =
        jetstream_tier(jetstream_limits(js->options, account), tier);
    int64_t max = kind == STORAGE_FILE ? limits->max_file : limits->max_memory;
    if (limits->is_absent)
        return api_error(JSNoLimitsErr);
    if (max < 0)
        return API_OK;
    return usage_of_account_in_cluster(js, account, tier, kind) + bytes > (uint64_t)max
               ? api_error(JSAccountResourcesExceededErr)
               : API_OK;
}

static uint64_t server_limit(const JetStream *js, Storage storage) {
    const int64_t max = storage == STORAGE_FILE ? js->options->max_file : js->options->max_memory;
    return (uint64_t)(max < 0 ? INT64_MAX : max);
}

ServerRoom usage_server_room(const JetStream *js) {
    const VolumeRoom volume = journal_volume_room(js->journal);
    ServerRoom room = {.volume_size = volume.size,
                       .volume_used = volume.used,
                       .is_memory_full = journal_memory_state(js->journal) == MEMORY_FULL};

    for (Storage storage = 0; storage < sizeof room.limit / sizeof room.limit[0]; storage++) {
        room.limit[storage] = server_limit(js, storage);
        room.stored[storage] = usage_of_server(js, storage);
    }
    return room;
}

static bool exceeds(uint64_t bytes, uint64_t room, RoomShare share, bool did_exceed) {
    return room_lacking(did_exceed ? room - room / 10 : room, bytes, share) > 0;
}

/* If the limit has been lowered below the sum of the reservations, none of them counts. */
bool usage_lacks_room(const JetStream *js, Storage storage, bool did_lack) {
    const uint64_t max = server_limit(js, storage), reservations = held(js, RESERVATIONS, storage);
    const uint64_t unreserved = held(js, UNRESERVED, storage);
    const uint64_t stored = unreserved + held(js, RESERVED, storage);

    if (reservations > max || !exceeds(unreserved, max - reservations, ROOM_ALL, did_lack))
        return exceeds(stored, max, ROOM_ALL, did_lack);
    return js->options->has_strict_reservations || exceeds(stored, max, ROOM_NINE_TENTHS, did_lack);
}

static bool server_has_room(const Stream *stream) {
    const JetStream *js = stream->js;
    const Storage storage = stream->config->storage;

    if (!usage_lacks_room(js, storage, false))
        return true;
    const uint64_t max = server_limit(js, storage), bytes = usage_of_server(js, storage);
    const uint64_t share = max / OVERSHOOT_SHARE;
    if (stream->is_hidden) /* a restore or a takeover brings data that existed beside the others */
        return bytes <= max;
    return server_row_of(stream) == RESERVED && held(js, RESERVATIONS, storage) <= max &&
           bytes <= max + (share > OVERSHOOT_BYTES_MIN ? share : OVERSHOOT_BYTES_MIN);
}

/* The client's error does not say why a server below its limit has no room. */
static void warn_of_reservations(const Stream *stream) {
    enum { INTERVAL_S = 60 };
    const JetStream *js = stream->js;
    const Storage storage = stream->config->storage;
    const uint64_t max = server_limit(js, storage);

    if (js->home->now_ns < js->held->silent_until_ns || usage_of_server(js, storage) > max)
        return;
    js->held->silent_until_ns = js->home->now_ns + (uint64_t)INTERVAL_S * NS_PER_S;
    LOG_WARNING(
        "streams without max_bytes refuse writes: other streams have reserved the rest",
        "account=%.*s stream=%.*s limit=%llu reserved=%llu unreserved_used=%llu "
        "next=\"no data is lost; raise %s, lower the max_bytes of other streams, or delete data\"",
        SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
        (unsigned long long)max, (unsigned long long)held(js, RESERVATIONS, storage),
        (unsigned long long)held(js, UNRESERVED, storage),
        storage == STORAGE_FILE ? "max_file_store" : "max_memory_store");
}

/* What the account holds once all replicas have the record, and the messages before it. */
static uint64_t held_with(const Stream *stream, const Record *record) {
    const UsageSum *sum = &stream->js->held->rows[row_of(stream)][kind_of(stream)];
    uint64_t followers = (uint64_t)stream->config->num_replicas - 1;
    uint64_t elsewhere = atomic_count_get(&sum->elsewhere),
             copies = followers * stream->state.bytes;

    if (stream->is_hidden) /* it is being restored, and has no followers yet */
        elsewhere += copies;
    else if (elsewhere < copies) /* the other servers tell late */
        elsewhere = copies;
    return held(stream->js, row_of(stream), kind_of(stream)) + elsewhere +
           followers * stream->parts->intake.bytes +
           (followers + 1) * usage_of_record(stream, record);
}

ApiError usage_check(Stream *stream, const Record *record) {
    JetStream *js = stream->js;
    const JetStreamOptions *options = js->options;
    unsigned kind = kind_of(stream);
    bool is_file = kind == STORAGE_FILE;

    if (!server_has_room(stream)) {
        warn_of_reservations(stream);
        return api_error(JSInsufficientResourcesErr);
    }
    const JetStreamAccountLimits *mine = jetstream_limits(options, account_index(stream->account));
    int64_t max = is_file ? mine->max_file : mine->max_memory;
    if ((max < 0 && !mine->tiers) || !record)
        return API_OK;
    bool is_kept = stream->config->retention != RETENTION_INTEREST ||
                   consumer_set_visible_count(stream->consumers) > 0 || stream->parts->keeps_leases;
    if (is_kept && mine->tiers)
        return check_tier(js, account_index(stream->account), tier_of(stream), kind,
                          stream->parts->intake.bytes + usage_of_record(stream, record));
    if (is_kept && held_with(stream, record) > (uint64_t)max)
        return api_error(JSAccountResourcesExceededErr);
    return API_OK;
}

bool usage_displaces(const Stream *stream, const Record *record) {
    const int64_t max = stream->config->max_bytes;

    return max > 0 &&
           stream->state.bytes + stream->parts->intake.bytes + usage_of_record(stream, record) >
               (uint64_t)max;
}

ApiError usage_check_bytes(const JetStream *js, size_t account, bool is_memory, uint64_t bytes) {
    const JetStreamAccountLimits *limits = jetstream_limits(js->options, account);
    int64_t max = is_memory ? limits->max_memory : limits->max_file;
    unsigned kind = is_memory ? STORAGE_MEMORY : STORAGE_FILE;

    if (limits->tiers)
        return check_tier(js, account, 1, kind, bytes);
    if (max < 0 || held_in_cluster(js, row_at(account, 0), kind) + bytes <= (uint64_t)max)
        return API_OK;
    return api_error(JSAccountResourcesExceededErr);
}
