/* Starts the streams of the catalog: all at the start of the server, and parked ones when their
 * account gets JetStream. */
#include <string.h>

#include "base/log.h"
#include "catalog/health/diagnosis_text.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/lone_member.h"
#include "catalog/meta/start_wait.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/lifecycle/stream_group_ops.h"
#include "stream/source/source.h"

static void start_stream(Catalog *catalog, const Asset *asset) {
    Worker *first = catalog->js->home;
    Stream *stream = catalog_stream_of(catalog, asset->group);

    if (!asset->account) {
        LOG_WARNING("stream of an account without JetStream is kept and not served",
                    "account=%.*s name=%.*s", SLICE_ARG(asset_account(asset)),
                    SLICE_ARG(asset->config->name));
        return;
    }
    for (unsigned i = 0; i < first->count; i++) {
        JetStream *js = first->all[i]->jetstream;
        jetstream_add_ref(js, bus_account(js->home->bus, account_index(asset->account)),
                          asset->config->name, asset->group, catalog_remote_of(catalog, asset));
        StreamRef *ref = jetstream_find(
            js, bus_account(js->home->bus, account_index(asset->account)), asset->config->name);
        ref->is_unled = !catalog_is_led(catalog, asset);
        if (assignment_is_replicated(&asset->assignment))
            ref->leader_term = leads_term(&catalog->leads, asset->group);
        ref->replication = catalog_replication_of(catalog, asset);
    }
    if (!catalog_is_here(catalog, asset))
        return;
    if (!stream) /* a memory stream begins empty */
        stream = catalog_make_empty_stream(catalog, asset);
    uint64_t own = catalog_own_replica(catalog, asset);
    /* The catalog has lost the assignment too. No request finds the stream until that is back. */
    if (!own && stream->group.has_lost_replica && catalog->members)
        return;
    jetstream_find(stream->js, stream->account, asset->config->name)->stream = stream;
    /* A backup has left the stream out, and no leader will bring its config up to date. */
    if (catalog->js->options->archives && !stream->group.index_last && !stream->group.replica)
        sources_release_config(stream,
                               stream_take_config(stream, stream_config_copy(asset->config)));
    if (own)
        stream_assign(stream, &asset->assignment, own, asset->origin, !asset->is_new);
    if (catalog->js->options->archives || stream->group.replica) /* it starts when it leads */
        return;
    if (!stream->is_started) /* else a transfer has parked it while it ran */
        stream_start(stream);
    start_wait_hold(catalog, stream);
    if (!stream_config_equal(stream->config, asset->config))
        stream_propose_config(stream, stream_config_copy(asset->config), NULL);
}

static void note_unserved_accounts(const Catalog *catalog) {
    Slice name;
    void *value;

    for (size_t at = 0; map_next(&catalog->accounts, &at, &name, &value);) {
        AccountAssets *assets = value;
        const bool was_unserved = assets->is_unserved;
        assets->is_unserved = assets->order.len && !jetstream_enabled_account(catalog->js, name);
        if (!assets->is_unserved || was_unserved)
            continue;
        Buf command = {0};
        diagnosis_write_transfer_command(&command, name);
        LOG_WARNING("Streams are not served:",
                    "account \"%.*s\" has %zu, and has no JetStream now. No data is lost. To give "
                    "them to another account, run %s as a user of the system account",
                    SLICE_ARG(name), assets->order.len, buf_text(&command));
        buf_done(&command);
    }
}

bool catalog_has_stuck(const Catalog *catalog, Slice account) {
    Slice key;
    void *value;

    for (size_t at = 0; map_next(&catalog->assets, &at, &key, &value);) {
        const Asset *asset = value;
        if (asset->account || !slice_equal(asset_account(asset), account))
            continue;
        const Stream *stream = catalog_stream_of(catalog, asset->group);
        if (stream && !stream_may_unpark(stream))
            return true;
    }
    return false;
}

void catalog_on_accounts(Catalog *catalog) {
    Slice key;
    void *value;

    if (catalog->cluster) /* the meta leader places streams by this server's tags and limits */
        neighbours_tell_report(catalog->cluster);
    for (size_t at = 0; map_next(&catalog->assets, &at, &key, &value);) {
        Asset *asset = value;
        if (asset->account)
            continue;
        asset->account = jetstream_enabled_account(catalog->js, asset_account(asset));
        if (!asset->account)
            continue;
        Stream *parked = catalog_stream_of(catalog, asset->group);
        if (parked && catalog_is_here(catalog, asset)) /* else its home is about to delete it */
            stream_unpark(parked,
                          bus_account(parked->js->home->bus, account_index(asset->account)));
        start_stream(catalog, asset);
    }
    note_unserved_accounts(catalog);
}

/* The meta leader decides what becomes of an unfinished restore. A memory stream is empty until
 * then. */
static void make_hidden_streams(const Catalog *catalog) {
    uint64_t group;
    void *asset;

    for (size_t at = 0; map64_next(&catalog->hidden, &at, &group, &asset);)
        if (catalog_is_here(catalog, asset) && !catalog_stream_of(catalog, (uint32_t)group))
            stream_hide(catalog_make_empty_stream(catalog, asset));
}

void catalog_start(Catalog *catalog) {
    Slice key;
    void *value;

    if (!catalog->members) { /* in a cluster the meta leader decides that */
        catalog_forget_memory_streams(catalog);
        catalog_forget_hidden(catalog);
    }
    catalog_forget_rosters(catalog);
    make_hidden_streams(catalog);
    for (size_t at = 0; map_next(&catalog->assets, &at, &key, &value);) {
        start_stream(catalog, value);
        catalog_note_ready(catalog, value);
    }
    note_unserved_accounts(catalog);
    catalog->is_started = true;
    lone_member_start(catalog);
    if (catalog->js->remote_ops != NULL)
        catalog_join_cluster(catalog);
}
