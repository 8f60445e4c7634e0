#include "jetstream/start/jetstream.h"

#include <string.h>

#include "base/limits.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "catalog/alternates.h"
#include "catalog/catalog.h"
#include "catalog/catalog_loss.h"
#include "catalog/keys/key_cache.h"
#include "catalog/listings.h"
#include "catalog/meta/step_down.h"
#include "io/chore.h"
#include "io/clock.h"
#include "jetstream/api/api.h"
#include "jetstream/extension/lease.h"
#include "journal/offline.h"
#include "journal/progress.h"
#include "journal/raft/replica.h"
#include "journal/retire.h"
#include "object/bucket/stream_request.h"
#include "object/object_service.h"
#include "object/upload/upload_sweep.h"
#include "object/version/client_writes.h"
#include "object/version/expiry_pass.h"
#include "redis/collection/sweep.h"
#include "store/format/jump_file.h"
#include "store/index_file/index_link.h"
#include "store/log/blob_table.h"
#include "stream/call/remote_pulls.h"
#include "stream/call/remote_reads.h"
#include "stream/consumer/consumer_set.h"
#include "stream/index/prefix_filter.h"
#include "stream/lifecycle/stream_discard.h"
#include "stream/lifecycle/stream_lifecycle.h"
#include "stream/message/frame_read.h"
#include "stream/write/batch/batch_counts.h"
#include "stream/write/damage.h"
#include "stream/write/replica/stream_repair.h"
#include "stream/write/roster.h"
#include "stream/write/stream_build.h"
#include "stream/write/stream_subscriptions.h"
#include "stream/write/usage.h"

/* What recovery needs to know again. */
typedef struct Recovery {
    Worker **all;
    uint64_t damages, damaged_bytes;
    VEC(LostBytes) lost; /* the first of them */
    bool is_repeat;      /* an earlier pass has logged them */
} Recovery;
enum { LOST_MAX = 1000 };

static void new_on_worker(const JetStreamOptions *options, Worker *worker) {
    JetStream *js = mem_zalloc(sizeof *js);

    js->home = worker;
    js->options = options;
    js->account_count = bus_account_count(worker->bus);
    js->usage = mem_zalloc(js->account_count * sizeof *js->usage);
    js->held = usage_table_new(js->account_count);
    list_init(&js->catalog_waits);
    js->keys = key_cache_new(js);
    worker->jetstream = js;
}

static JournalGroup *find_group(void *cookie, uint32_t id) {
    Recovery *recovery = cookie;
    JetStream *first = recovery->all[0]->jetstream;

    if (id == 0)
        return catalog_group(first->catalog);
    Stream *stream = map64_get(&jetstream_home_of(recovery->all[0], id)->jetstream->streams, id);
    if (stream)
        return &stream->group;
    if (!(id & ROSTER_GROUP_BIT) || !catalog_has_members(first->catalog))
        return NULL;
    id &= ~ROSTER_GROUP_BIT; /* catalog_start drops the rosters that no stream needs */
    return roster_group(jetstream_home_of(recovery->all[0], id)->jetstream, id);
}

static void on_damage(void *cookie, LogPosition at, uint64_t bytes) {
    Recovery *recovery = cookie;

    recovery->damages++;
    recovery->damaged_bytes += bytes;
    if (recovery->lost.len < LOST_MAX)
        vec_push(&recovery->lost, ((LostBytes){at, bytes}));
    if (recovery->is_repeat)
        return;
    LOG_ERR("store damaged",
            "segment=%llu offset=%llu bytes=%llu "
            "next=\"check the disk; lost messages, if any, are logged with their streams\"",
            (unsigned long long)log_position_segment(at),
            (unsigned long long)log_position_offset(at), (unsigned long long)bytes);
}

static StoreRole role_of_store(void *cookie) {
    return catalog_store_role(((Recovery *)cookie)->all[0]->jetstream->catalog);
}

static void mark_lost(const Recovery *recovery) {
    Worker **all = recovery->all;
    uint64_t group;
    void *stream;
    for (unsigned i = 0; recovery->lost.len && i < all[0]->count; i++)
        for (size_t at = 0; map64_next(&all[i]->jetstream->streams, &at, &group, &stream);)
            if (!((Stream *)stream)->group.is_memory)
                damage_mark_lost(stream, recovery->lost.at, recovery->lost.len);
}

/* Also those whose index is whole: an earlier start may have rebuilt it without some messages. */
static void check_replicas(Worker **all) {
    uint64_t group;
    void *stream;
    for (unsigned i = 0; i < all[0]->count; i++)
        for (size_t at = 0; map64_next(&all[i]->jetstream->streams, &at, &group, &stream);)
            stream_repair_after_recovery(stream);
}

static void log_lost_index_file(const Stream *stream) {
    const uint64_t markers = journal_lost_markers(stream->js->journal, &stream->group);

    if (markers) {
        LOG_ERR("markers of expired messages are lost with an index file",
                "account=%.*s stream=%.*s markers=%llu next=\"check the disk; other replicas "
                "repair the stream; without any, watchers miss these expiries\"",
                SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                (unsigned long long)markers);
        return;
    }
    LOG_ERR("messages are missing: an index file and its positions file are lost",
            "account=%.*s stream=%.*s messages_left=%llu next=\"other replicas repair the stream; "
            "without any, put the file back and restart, or restore a backup\"",
            SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
            (unsigned long long)stream->state.messages);
}

static void log_report(const JetStreamOptions *options, Worker **all, const LogReport *report) {
    size_t streams = 0;
    uint64_t messages = 0, unapplied = 0, damaged = 0, group;
    void *value;

    for (unsigned i = 0; i < all[0]->count; i++)
        for (size_t at = 0; map64_next(&all[i]->jetstream->streams, &at, &group, &value);) {
            const Stream *stream = value;
            streams++;
            messages += stream->state.messages;
            unapplied +=
                stream->group.replica ? stream->group.index_last - stream->group.index_applied : 0;
            damaged += stream->state.damaged;
            /* A stream's last entries may be lost without a trace. */
            stream->js->losses += (journal_has_damage(stream->js->journal) ||
                                   (stream->group.was_rebuilt && stream->state.damaged)) &&
                                  !stream->group.is_memory &&
                                  journal_is_only_replica(&stream->group);
            if (stream->group.is_index_file_lost && !stream->group.offline)
                log_lost_index_file(stream);
        }
    LOG_INFO("store recovered",
             "dir=%s streams=%zu messages=%llu blocks=%llu records=%llu segments=%llu",
             options->journal.log.dir, streams, (unsigned long long)messages,
             (unsigned long long)report->blocks, (unsigned long long)report->records,
             (unsigned long long)report->segments);
    if (unapplied)
        LOG_INFO("replicas have further entries, which count when their streams have leaders",
                 "entries=%llu", (unsigned long long)unapplied);
    if (report->torn_bytes)
        LOG_INFO("unfinished last write dropped", "bytes=%llu",
                 (unsigned long long)report->torn_bytes);
    if (damaged || report->damaged_records)
        LOG_ERR("messages damaged on disk",
                "messages=%llu records=%llu "
                "next=\"other replicas repair them; without any, they are lost: restore a backup\"",
                (unsigned long long)damaged, (unsigned long long)report->damaged_records);
    Slice rest = buf_slice(&report->text), line;
    while (slice_cut(&rest, '\n', &line))
        if (line.len)
            LOG_WARNING("store:", "%.*s", SLICE_ARG(line));
}

/* A jump too many does no harm, so a corrupt file counts as a restore of now. */
static Status read_jump_file(const JetStreamOptions *options, Worker **all) {
    const char *dir = options->journal.log.dir;
    int64_t time_ns = clock_wall_ns();
    Status status = jump_file_read(dir, &time_ns);

    if (status == ERR_NOT_FOUND)
        return OK;
    if (jetstream_allowed_level(options) < INTEGRITY_LEVEL) {
        LOG_WARNING("All restored streams reuse the sequences of lost writes:",
                    "max_cluster_level is below %d. Restart their clients", INTEGRITY_LEVEL);
        return jump_file_remove(dir);
    }
    if (status == ERR_CORRUPT) {
        LOG_WARNING("The file JUMP is corrupt:", "%s", "streams with one replica jump once more");
        status = jump_file_write(dir, time_ns);
    }
    for (unsigned i = 0; i < all[0]->count; i++)
        all[i]->jetstream->jump_ns = time_ns;
    return status;
}

static void watch_bucket(Stream *stream) {
    expiry_pass_watch(stream);
    sweep_watch(stream);
}

static Status open_store(const JetStreamOptions *options, Worker **all, JournalRecovery *callbacks,
                         JournalStore **out_store) {
    LogReport report = {0};
    Recovery recovery = {.all = all, .is_repeat = callbacks->has_outcomes};
    JournalStore *store = NULL;

    Status status = journal_store_open(&options->journal, all, &report, &store);
    if (status != OK) {
        buf_done(&report.text);
        return status;
    }
    *out_store = store;
    BlobTable *blobs = blob_table_new(journal_log(all[0]->journal));
    for (unsigned i = 0; i < all[0]->count; i++) {
        all[i]->jetstream->blobs = blobs;
        all[i]->jetstream->journal = all[i]->journal;
        all[i]->jetstream->store = store;
        all[i]->jetstream->write_consumer_cluster = stream_cluster_write_for_consumer;
        bool has_system = bus_account_count(all[i]->bus) > JETSTREAM_SYSTEM_ACCOUNT;
        all[i]->jetstream->system =
            bus_account(all[i]->bus, has_system ? JETSTREAM_SYSTEM_ACCOUNT : 0);
        if (options->links) {
            all[i]->jetstream->remote_ops = options->links[i].calls;
            all[i]->jetstream->clock = options->links[i].clock;
            all[i]->jetstream->awaits_clock = options->links[i].calls != NULL;
            journal_set_wire(all[i]->journal, options->links[i].replicas);
        }
    }
    all[0]->jetstream->catalog = catalog_new(all[0]->jetstream);
    all[0]->jetstream->damage = damage_watch_new(all[0]->jetstream);
    callbacks->cookie = &recovery;
    status = journal_store_recover(store, callbacks);
    callbacks->cookie = NULL;
    if (status == OK)
        check_replicas(all);
    if (status == OK)
        status = read_jump_file(options, all);
    if (status == OK)
        blob_table_set_key(blobs, log_store_id(journal_log(all[0]->journal)));
    if (status == OK)
        catalog_loss_check(all[0]->jetstream->catalog, callbacks->group_max);
    if (status == OK && !options->is_stepped)
        status = journal_store_start(store);
    if (status == OK) {
        catalog_start(all[0]->jetstream->catalog);
        mark_lost(&recovery);
        log_report(options, all, &report);
    }
    vec_done(&recovery.lost);
    buf_done(&report.text);
    return status;
}

static Status try_open(const JetStreamOptions *options, Worker **all, JournalRecovery *callbacks,
                       JournalStore **out_store) {
    JournalStore *store = NULL;

    ASSERT(options->is_enabled);
    index_links_keep_compatible(jetstream_allowed_level(options) < INTEGRITY_LEVEL);
    journal_progress_forget(options->journal.progress);
    BatchCounts *counts = batch_counts_new();
    PrefixFilter *subjects = prefix_filter_new();
    for (unsigned i = 0; i < all[0]->count; i++) {
        new_on_worker(options, all[i]);
        all[i]->jetstream->batch_counts = counts;
        all[i]->jetstream->subjects = subjects;
        all[i]->jetstream->leases = &lease_ops;
        all[i]->jetstream->sweep_uploads = upload_sweep;
        all[i]->jetstream->watch_lifecycle = watch_bucket;
        all[i]->jetstream->commit_description = client_write_description;
        all[i]->jetstream->unmark_bucket = stream_request_unmark;
        all[i]->jetstream->is_mirrored = alternates_exist;
    }
    Status status = open_store(options, all, callbacks, &store);
    if (status != OK) {
        jetstream_close(all, store);
        return status;
    }
    for (unsigned i = 0; i < all[0]->count; i++) {
        all[i]->jetstream->api = api_new(all[i]->jetstream);
        object_service_init(all[i]->jetstream);
    }
    *out_store = store;
    return OK;
}

static const JournalRecovery CALLBACKS = {
    .find = find_group, .damaged = on_damage, .role = role_of_store};

Status jetstream_open_once(const JetStreamOptions *options, Worker **all,
                           JournalStore **out_store) {
    JournalRecovery callbacks = CALLBACKS;
    const Status status = try_open(options, all, &callbacks, out_store);
    vec_done(&callbacks.false_headers);
    vec_done(&callbacks.outcomes);
    return status;
}

/* Each try has one checkpoint fewer, believes fewer damaged headers, or knows the outcomes. */
Status jetstream_open(const JetStreamOptions *options, Worker **all, JournalStore **out_store) {
    JournalRecovery callbacks = CALLBACKS;
    Status status;
    do
        status = try_open(options, all, &callbacks, out_store);
    while (status == ERR_AGAIN);
    vec_done(&callbacks.false_headers);
    return status;
}

static void add_accounts(JetStream *js) {
    size_t before = js->account_count, now = bus_account_count(js->home->bus);

    js->usage = mem_realloc(js->usage, now * sizeof *js->usage);
    memset(&js->usage[before], 0, (now - before) * sizeof *js->usage);
    js->held = usage_table_grow(js->held, before, now);
    js->account_count = now;
}

/* Very many subscriptions come or go in steps, after the workers have gone on. */
static void serve_if_enabled(Stream *stream) {
    const bool is_enabled = stream->js->options->account_is_enabled[account_index(stream->account)];

    if (!is_enabled)
        stream_orphan_subscriptions(stream, false);
    else if (stream->is_unserved)
        stream_subscribe_in_steps(stream);
    stream_update_serving(stream);
}

void jetstream_on_accounts(Worker **all) {
    JetStream *first = all[0]->jetstream;
    const JetStreamOptions *options = first->options;
    uint64_t group;
    void *stream;

    for (size_t i = 0; i < bus_account_count(all[0]->bus); i++) {
        Slice name = account_name(bus_account(all[0]->bus, i));
        if (!options->account_is_enabled[i] || !catalog_has_stuck(first->catalog, name))
            continue;
        options->account_is_enabled[i] = false;
        LOG_WARNING("JetStream of an account waits for a restart, which opens its streams",
                    "account=%.*s", SLICE_ARG(name));
    }
    for (unsigned i = 0; i < all[0]->count; i++) {
        JetStream *js = all[i]->jetstream;
        add_accounts(js);
        for (size_t at = 0; map64_next(&js->streams, &at, &group, &stream);) {
            stream_on_account(stream);
            serve_if_enabled(stream);
        }
        discarded_streams_on_accounts(js);
        api_on_accounts(js->api);
    }
    catalog_on_accounts(first->catalog);
}

void jetstream_end_pulls(Worker *here) {
    JetStream *js = here->jetstream;
    uint64_t group;
    void *value;

    for (size_t at = 0; js && map64_next(&js->streams, &at, &group, &value);)
        consumer_set_end_pulls(((Stream *)value)->serving);
    if (js)
        consumer_sets_finish_ending(js);
}

static void free_on_worker(Worker *worker) {
    JetStream *js = worker->jetstream;
    uint64_t group;
    void *value;
    Slice key;

    if (!js)
        return;
    object_service_done(js);
    listings_done(js);
    api_free(js->api);
    js->api = NULL;
    waits_end(&js->catalog_waits, WAIT_ABANDONED);
    remote_reads_done(js);
    for (size_t at = 0; map64_next(&js->streams, &at, &group, &value);)
        stream_build_on_close(value);
    while (js->streams.len) /* each leaves the map, so a pass may miss some */
        for (size_t at = 0; map64_next(&js->streams, &at, &group, &value);)
            stream_free(value);
    discarded_streams_free(js);
    rosters_done(js);
    consumer_sets_finish_ending(js);
    chores_abandon(worker, js);
    damage_watch_free(js->damage);
    catalog_free(js->catalog);
    key_cache_free(js->keys);
    step_downs_done(js);
    alternates_done(js);
    for (size_t at = 0; map_next(&js->directory, &at, &key, &value);) {
        remote_pulls_forget(value);
        mem_free(value);
    }
    map_done(&js->directory);
    map64_done(&js->streams);
    map64_done(&js->overdue_holds);
    map64_done(&js->servers);
    map64_done(&js->server_clusters);
    map64_done_with_values(&js->owed_commits);
    map64_done_with_values(&js->passed_commits);
    usage_table_free(js->held);
    frame_cache_free(js->frames);
    mem_free(js->usage);
    mem_free(js);
    worker->jetstream = NULL;
}

void jetstream_close(Worker **all, JournalStore *store) {
    unsigned count = all[0]->count;
    JetStream *first = all[0]->jetstream;
    BatchCounts *counts = first ? first->batch_counts : NULL;
    PrefixFilter *subjects = first ? first->subjects : NULL;
    BlobTable *blobs = first ? first->blobs : NULL;

    /* Groups leave before their journals go; what they appended is still committed. */
    for (unsigned i = 0; i < count; i++)
        free_on_worker(all[i]);
    batch_counts_free(counts);
    prefix_filter_free(subjects);
    blob_table_free(blobs);
    if (store)
        journal_store_close(store);
}
