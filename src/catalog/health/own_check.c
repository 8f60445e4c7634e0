#include "catalog/health/own_check.h"

#include "catalog/catalog.h"
#include "catalog/health/archive_watch.h"
#include "catalog/health/health.h"
#include "catalog/health/progress_text.h"
#include "catalog/meta/membership.h"
#include "journal/maintenance/scrubber.h"
#include "journal/offline.h"
#include "journal/raft/replica_renew.h"
#include "proto/timefmt.h"
#include "store/index_file/index_file.h"
#include "stream/lifecycle/stream_offline.h"
#include "stream/source/source.h"

/* A restore that takes longer is shown as the outage that it is. */
#define RESTORE_NS_MAX ((int64_t)10 * 60 * NS_PER_S)

static OwnCheckSource *own_source;
static void *own_cookie;

void own_check_set_source(OwnCheckSource *source, void *cookie) {
    own_source = source;
    own_cookie = cookie;
}

bool own_check_has_source(void) {
    return own_source != NULL;
}

void own_check_begin(OwnCheck *check) {
    if (own_source)
        own_source(own_cookie, check);
}

/* ---- on each worker ---- */

/* why: the cause in one sentence, then the next step. */
static void add_offline(OwnCheck *check, Slice subject, const char *why) {
    const char *end = strstr(why, ". ");
    const int len = (int)(end ? (size_t)(end - why) : strlen(why));

    own_check_add(check, FINDING_STREAM_OFFLINE,
                  OWN_TEXT(check, "%.*s offline: %.*s", SLICE_ARG(subject), len, why),
                  end ? OWN_TEXT(check, "%s.", end + 2) : LIT("See the server's log."));
}

/* The diagnosis tells of a stream that has other replicas. */
static void check_offline(OwnCheck *check, const JetStream *js) {
    const char *loss = catalog_loss_text(js);
    uint64_t id;
    void *group;

    if (loss) {
        add_offline(check, LIT("streams are"), loss);
        return;
    }
    for (size_t at = 0; map64_next(journal_offline_groups(js->journal), &at, &id, &group);) {
        const Stream *stream = group;
        if (!stream->is_replicated)
            add_offline(check,
                        OWN_TEXT(check, "stream %.*s > %.*s is",
                                 SLICE_ARG(account_name(stream->account)),
                                 SLICE_ARG(stream_name(stream))),
                        stream_offline_text(stream));
    }
}

static void add_stopped_mirror(OwnCheck *check, const Stream *stream) {
    own_check_add(
        check, FINDING_MIRROR_STOPPED,
        OWN_TEXT(check,
                 "mirror %.*s > %.*s has stopped, as its origin was restored, was created again or "
                 "has lost messages",
                 SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream))),
        OWN_TEXT(check,
                 "To follow the origin again, back the mirror up, delete it and create it again. "
                 "To keep it as a stream of its own, run `nats stream edit %s --no-mirror`.",
                 findings_format_word(&check->findings, stream_name(stream))));
}

static void add_refused_source(OwnCheck *check, const Stream *stream, Slice why) {
    own_check_add(check, FINDING_MIRROR_STOPPED,
                  OWN_TEXT(check, "stream %.*s > %.*s has stopped copying, as %.*s",
                           SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                           SLICE_ARG(why)),
                  LIT(SOURCE_COLLECTION_REMEDY));
}

static void add_stuck_consumer(void *cookie, const ConsumerProgress *progress) {
    OwnCheck *check = cookie;
    const FindingKind kind =
        progress->has_limit ? FINDING_CONSUMER_OVERDUE : FINDING_CONSUMER_STUCK;
    Buf text = {0}, next = {0};

    if (findings_count_if_full(&check->findings, kind))
        return;
    buf_printf(&text, "consumer %.*s > %.*s > %.*s has been stuck for ",
               SLICE_ARG(account_name(progress->stream->account)),
               SLICE_ARG(stream_name(progress->stream)), SLICE_ARG(progress->name));
    uptime_write(&text, (int64_t)progress->waited_ns);
    buf_append_lit(&text, ": ");
    progress_write_cause(&text, progress);
    progress_write_remedy(&next, progress);
    own_check_add(check, kind, buf_slice(&text), buf_slice(&next));
    buf_done(&text);
    buf_done(&next);
}

/* Only its leader reports on a stream, but a follower may serve some of its consumers. */
static void check_streams(OwnCheck *check, const JetStream *js) {
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(&js->streams, &at, &group, &value);) {
        const Stream *stream = value;
        if (stream->is_hidden)
            continue;
        if (stream->config->storage == STORAGE_FILE)
            check->subjects += stream->state.num_subjects;
        check->consumers += consumers_each_stuck(stream, add_stuck_consumer, check);
        if (!stream->is_started)
            continue;
        own_check_stream_limits(check, stream);
        if (sources_has_stopped_mirror(stream))
            add_stopped_mirror(check, stream);
        const Slice refusal = sources_find_refusal(stream);
        if (refusal.len)
            add_refused_source(check, stream, refusal);
    }
}

/* ---- on the catalog's worker ---- */

static void check_damage(OwnCheck *check, const JetStream *js) {
    ScrubStatus scrub;

    journal_scrub_status(js->store, &scrub);
    if (scrub.damaged_bytes)
        own_check_add(check, FINDING_CORRUPT_DATA,
                      OWN_TEXT(check, "the store has damaged bytes on disk: %s, by its last scrub",
                               findings_format_bytes(&check->findings, scrub.damaged_bytes)),
                      LIT("Check the disk and the server's log, then run `holdwater scrub`."));
    if (index_file_stats().failing_files)
        own_check_add(check, FINDING_CORRUPT_DATA,
                      LIT("the store has a damaged or missing index file"),
                      LIT("Check the disk. The server's log names the file."));
    if (journal_store_needs_repair(js->store))
        own_check_add(check, FINDING_CORRUPT_DATA,
                      LIT("the store frees no space while damaged streams are offline"),
                      LIT("Repair or delete those streams. The server's log names them."));
}

static void check_membership(OwnCheck *check, const JetStream *js) {
    Health health = {.scope = HEALTH_META};

    if (!catalog_is_shut_out(js->catalog) && !membership_holds_most_streams(js->catalog))
        return;
    health_visit(&health, js);
    if (health.meta_trouble)
        own_check_add(check, FINDING_NOT_READY, slice_of_text(health.meta_trouble),
                      LIT("The server's log says what it waits for."));
    health_done(&health);
}

static void check_server(OwnCheck *check, const JetStream *js) {
    const int64_t skew_ns = cluster_clock_skew_ns(js->clock);
    Buf archives = {0};

    own_check_limits(check, js);
    check_damage(check, js);
    check_membership(check, js);
    if (clock_skew_is_large(skew_ns))
        own_check_add(check, FINDING_CLOCK_SKEW,
                      OWN_TEXT(check, "the clock differs from the cluster's time by %+.1f s",
                               (double)skew_ns / NS_PER_S),
                      LIT("Check the time service of that host."));
    if (archive_watch_write_archives(js->catalog, &archives))
        own_check_add(check, FINDING_ARCHIVED_REPLICAS, buf_slice(&archives),
                      LIT(ARCHIVES_REMEDY "."));
    buf_done(&archives);
    if (js->restored_ns && clock_wall_ns() - js->restored_ns < RESTORE_NS_MAX)
        check->facts.restore =
            journal_is_restoring(js->journal) ? RESTORE_UNDER_WAY : RESTORE_ENDED;
}

void own_check_visit(OwnCheck *check, const JetStream *js) {
    if (js->catalog)
        check_server(check, js);
    if (js->losses)
        own_check_add(
            check, FINDING_CORRUPT_DATA,
            LIT("the store has damage, and streams with one replica may have lost writes"),
            LIT("The server's log names them. Check the disk, and restart the server."));
    check_offline(check, js);
    check_streams(check, js);
    own_check_keys(check, js);
}

void own_check_end(OwnCheck *check) {
    own_check_index(check);
}
