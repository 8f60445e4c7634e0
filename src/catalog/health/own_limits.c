/* Findings about limits at which writes are refused: when one is near, and when it is reached. */
#include <string.h>

#include "base/arith.h"
#include "catalog/health/own_check.h"
#include "journal/store_memory.h"
#include "journal/store_space.h"
#include "journal/volume_room.h"
#include "store/log/log_space.h"
#include "stream/lifecycle/stream_lifecycle.h"
#include "stream/write/usage.h"

/* A volume that other programs fill is no finding while it has so much room, and more than the
 * store holds. */
#define AMPLE_ROOM_BYTES ((uint64_t)10 << 30)

/* With less than 25 bytes for a key, not even the page cache holds the index. This warns before. */
enum { MEMORY_PER_SUBJECT_MIN = 32 };

#define BYTES(check, count) findings_format_bytes(&(check)->findings, count)

static bool is_near(uint64_t used, uint64_t limit) {
    return used > 0 && used >= limit - limit / 10;
}

static unsigned percent(uint64_t used, uint64_t limit) {
    return used < limit ? (unsigned)(100 * (double)used / (double)limit) : 100;
}

/* ---- the volume ---- */

/* For publishes. The log's own look at the free space may be old. */
static uint64_t room_on_volume(const JetStream *js, VolumeRoom room, uint64_t free_bytes) {
    const Log *log = journal_log(js->journal);
    const uint64_t free_before = minus_or_zero(log_capacity(log), log_file_bytes(log));

    return minus_or_zero(room.size + free_bytes, room.used + free_before);
}

static void add_full_disk(OwnCheck *check, const JetStream *js) {
    own_check_add(check, FINDING_DISK_FULL,
                  LIT("the store is out of space on its volume, and refuses publishes"),
                  log_is_failed(journal_log(js->journal))
                      ? LIT("It refuses deletes too. Remove snapshots or other files from the "
                            "volume, or enlarge it.")
                      : LIT("To go on, " STORE_SPACE_REMEDY "."));
}

static void check_disk(OwnCheck *check, const JetStream *js) {
    const Log *log = journal_log(js->journal);
    const Status health = journal_shown_health(js->journal);
    const VolumeRoom volume = journal_volume_room(js->journal);
    const uint64_t room = health == ERR_FULL ? 0 : room_on_volume(js, volume, check->volume_free);
    ResourceUse *use = &check->facts.use;

    use->disk_used = minus_or_zero(use->disk_size, room);
    if (health == ERR_FULL)
        add_full_disk(check, js);
    else if (health != OK)
        own_check_add(check, FINDING_DISK_FAILED,
                      OWN_TEXT(check, "the log in %s failed (%s), so writes are refused",
                               log_dir(log), log_failure_text(log)),
                      LIT("Repair or replace the disk. The server goes on when it works again."));
    else if (is_near(use->disk_used, use->disk_size) &&
             (room < AMPLE_ROOM_BYTES || room < volume.used))
        own_check_add(
            check, FINDING_DISK_FILLING,
            OWN_TEXT(check, "the store's volume is %u%% full, and has room for %s more",
                     percent(use->disk_used, use->disk_size), BYTES(check, room)),
            LIT("Enlarge the volume, remove other files from it, or " STORE_DELETE_REMEDY "."));
}

/* ---- the process ---- */

static Slice memory_remedy(OwnCheck *check, const JetStream *js) {
    const uint64_t stored = usage_of_server(js, STORAGE_MEMORY);

    if (stored == 0)
        return LIT("Give the server more memory, or delete data.");
    return OWN_TEXT(check,
                    "Give the server more memory, or delete data. Streams and buckets with memory "
                    "storage hold %s of messages there, and their indexes.",
                    BYTES(check, stored));
}

/* In MEMORY_SLOW and MEMORY_WAIT a checkpoint is about to free memory, as under any heavy load. */
static void check_memory(OwnCheck *check, const JetStream *js) {
    const MemoryRoom room = journal_measure_memory(js->journal);
    const MemoryState state = journal_memory_state(js->journal);

    if (room.limit == UINT64_MAX)
        return;
    const uint64_t refusal = memory_budget(room.limit).wait;
    check->facts.use.memory_used = room.need;
    check->facts.use.memory_size = room.limit;
    if (state == MEMORY_FULL)
        own_check_add(check, FINDING_MEMORY_FULL,
                      OWN_TEXT(check, "the server's memory of %s is full, so it refuses new data",
                               BYTES(check, room.limit)),
                      memory_remedy(check, js));
    else if (state == MEMORY_SHORT && is_near(room.need, refusal))
        own_check_add(
            check, FINDING_MEMORY_FILLING,
            OWN_TEXT(check, "the server needs %s of its memory of %s, and refuses new data at %s",
                     BYTES(check, room.need), BYTES(check, room.limit), BYTES(check, refusal)),
            memory_remedy(check, js));
}

/* The index of a stream with few subjects is seldom read, however large it is. */
void own_check_index(OwnCheck *check) {
    const uint64_t memory = check->facts.use.memory_size;

    if (memory == 0 || check->subjects <= memory / MEMORY_PER_SUBJECT_MIN)
        return;
    own_check_add(
        check, FINDING_INDEX_OUTGROWS_MEMORY,
        OWN_TEXT(check,
                 "the index of %llu keys and subjects has outgrown the server's memory of "
                 "%s, so gets and updates of existing keys become much slower",
                 (unsigned long long)check->subjects, BYTES(check, memory)),
        OWN_TEXT(check, "Give the server at least %s, or purge keys.",
                 BYTES(check, 2 * check->subjects * MEMORY_PER_SUBJECT_MIN)));
}

/* ---- the configured limits ---- */

static void check_storage(OwnCheck *check, const JetStream *js, Storage storage) {
    const bool is_file = storage == STORAGE_FILE;
    const char *option = is_file ? "max_file_store" : "max_memory_store";
    const char *kind = is_file ? "file" : "memory";
    const int64_t limit = is_file ? js->options->max_file : js->options->max_memory;
    const uint64_t stored = usage_of_server(js, storage);
    const bool is_full = usage_lacks_room(js, storage, false);

    if (limit < 0 || (!is_full && !is_near(stored, (uint64_t)limit)))
        return;
    const Slice next =
        OWN_TEXT(check, "Raise %s and reload, %sor " STORE_DELETE_REMEDY ".", option,
                 is_full && stored < (uint64_t)limit ? "lower a stream's max_bytes, " : "");
    if (is_full)
        own_check_add(check, FINDING_STORAGE_FULL,
                      OWN_TEXT(check,
                               "the streams with %s storage hold or reserve more than %s (%s), so "
                               "those that the server leads refuse writes",
                               kind, option, BYTES(check, (uint64_t)limit)),
                      next);
    else
        own_check_add(check, FINDING_STORAGE_FILLING,
                      OWN_TEXT(check, "the streams with %s storage hold %u%% of %s (%s)", kind,
                               percent(stored, (uint64_t)limit), option,
                               BYTES(check, (uint64_t)limit)),
                      next);
}

/* No message may pass the limit, so an account never quite reaches it. The text has no figure that
 * changes, as all servers tell the same. */
static void check_account(OwnCheck *check, const JetStream *js, size_t account, unsigned tier,
                          Storage storage) {
    const JetStreamAccountLimits *limits =
        jetstream_tier(jetstream_limits(js->options, account), tier);
    const int64_t limit = storage == STORAGE_FILE ? limits->max_file : limits->max_memory;

    if (limit <= 0 || limits->is_absent)
        return;
    const uint64_t used = usage_of_account_in_cluster(js, account, tier, storage);
    const bool is_full = percent(used, (uint64_t)limit) >= 99;
    if (!is_near(used, (uint64_t)limit))
        return;
    own_check_add(
        check, is_full ? FINDING_ACCOUNT_FULL : FINDING_ACCOUNT_FILLING,
        OWN_TEXT(check, "account %.*s has used %s its %s of %s storage%s, where writes are refused",
                 SLICE_ARG(account_name(bus_account(js->home->bus, account))),
                 is_full ? "up" : "over 90% of", BYTES(check, (uint64_t)limit),
                 storage == STORAGE_FILE ? "file" : "memory",
                 tier ? OWN_TEXT(check, " in the tier R%u", tier).ptr : ""),
        OWN_TEXT(check, "Raise the account's %s, or " STORE_DELETE_REMEDY ".",
                 storage == STORAGE_FILE ? "max_file" : "max_mem"));
}

static void check_accounts(OwnCheck *check, const JetStream *js, Storage storage) {
    for (size_t account = 0; account < js->account_count; account++) {
        if (!js->options->account_is_enabled[account])
            continue;
        if (!jetstream_limits(js->options, account)->tiers)
            check_account(check, js, account, 0, storage);
        else
            for (unsigned tier = 1; tier <= JETSTREAM_TIERS; tier++)
                check_account(check, js, account, tier, storage);
    }
}

void own_check_limits(OwnCheck *check, const JetStream *js) {
    check_disk(check, js);
    check_memory(check, js);
    check_storage(check, js, STORAGE_FILE);
    check_storage(check, js, STORAGE_MEMORY);
    check_accounts(check, js, STORAGE_FILE);
    check_accounts(check, js, STORAGE_MEMORY);
}

/* step: what a further message adds. */
static void check_stream_limit(OwnCheck *check, const Stream *stream, const char *option,
                               int64_t limit, uint64_t used, uint64_t step) {
    const bool is_full = used + step > (uint64_t)limit;

    if (limit <= 0 || (!is_full && !is_near(used, (uint64_t)limit)))
        return;
    const char *name = findings_format_word(&check->findings, stream_name(stream));
    const char *size = strcmp(option, "bytes") == 0 ? BYTES(check, (uint64_t)limit)
                                                    : OWN_TEXT(check, "%lld", (long long)limit).ptr;
    own_check_add(
        check, is_full ? FINDING_STREAM_FULL : FINDING_STREAM_FILLING,
        OWN_TEXT(check, "stream %.*s > %.*s %s its max_%s of %s, where it refuses writes",
                 SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                 is_full ? "has reached" : "holds over 90% of", option, size),
        OWN_TEXT(check,
                 "Raise the limit with `nats stream edit %s --max-%s N`, or remove messages.", name,
                 option));
}

/* A stream that discards old messages is meant to be at its limit. */
void own_check_stream_limits(OwnCheck *check, const Stream *stream) {
    const StreamConfig *config = stream->config;
    const StreamState *state = &stream->state;

    if (config->discard != DISCARD_NEW || config->sealed || state->messages == 0)
        return;
    check_stream_limit(check, stream, "bytes", config->max_bytes, state->bytes,
                       state->bytes / state->messages);
    check_stream_limit(check, stream, "msgs", config->max_msgs, state->messages, 1);
}
