/* A catalog in a cluster: its timer, and the messages of the other servers. */
#include "catalog/meta/catalog_cluster.h"

#include <string.h>

#include "base/mem.h"
#include "catalog/catalog_takeover.h"
#include "catalog/failover/replica_survey.h"
#include "catalog/health/archive_watch.h"
#include "catalog/health/leader_advisory.h"
#include "catalog/health/own_report.h"
#include "catalog/health/server_summary.h"
#include "catalog/health/settled_check.h"
#include "catalog/keys/key_cache.h"
#include "catalog/keys/key_users.h"
#include "catalog/keys/revocation.h"
#include "catalog/keys/s3_ports.h"
#include "catalog/meta/cluster_history.h"
#include "catalog/meta/cluster_level.h"
#include "catalog/meta/link_probe.h"
#include "catalog/meta/membership.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/redis_master.h"
#include "catalog/meta/restore_points.h"
#include "catalog/meta/start_wait.h"
#include "catalog/meta/super_cluster.h"
#include "catalog/plan/leader_balance.h"
#include "catalog/restore_report.h"
#include "catalog/route/unknown_account.h"
#include "catalog/survey.h"
#include "catalog/tombstones.h"
#include "journal/raft/replica_renew.h"

/* Between two reports to the others. */
#define REPORT_NS ((uint64_t)1 * NS_PER_S)
/* Reports come so often while there is no cluster yet. */
#define BOOTSTRAP_REPORT_NS ((uint64_t)200 * NS_PER_MS)

static void on_timer(Timer *timer) {
    CatalogCluster *cluster = CONTAINER_OF(timer, CatalogCluster, timer);
    Worker *home = cluster->catalog->js->home;

    promise_judge(cluster);
    unfit_tick(cluster->catalog, &cluster->disk);
    neighbours_tell_report(cluster);
    if (cluster->catalog->members) {
        members_await_reports(cluster->catalog->members, home->now_ns);
        promise_check_founders(cluster);
        catalog_share_usage(cluster->catalog);
        stream_sizes_tick(cluster->catalog, &cluster->sizes);
        own_report_tick(cluster->own_report);
        server_summary_share(cluster->catalog, NULL);
        diagnosis_log_tick(cluster->catalog);
        restore_points_tick(cluster->restore_points);
        restore_report_tick(cluster->catalog);
        tombstones_tick(cluster->catalog);
        cluster_level_tick(cluster->catalog);
        super_cluster_tick(cluster->catalog);
        s3_ports_tick(cluster->catalog);
    }
    redis_master_tick(cluster->redis_master);
    key_cache_tick(cluster->catalog->js->keys);
    archive_watch_tick(cluster->archives);
    advise_lost_quorums(cluster->catalog);
    catalog_settle(cluster->catalog); /* a whole state that was taken has no entries that would */
    if (!cluster->catalog->members && !cluster->is_promising)
        promise_consider_bootstrap(cluster);
    join_tick(cluster);

    timer_set(home, timer,
              catalog_is_bootstrapping(cluster->catalog)
                  ? home->now_ns + BOOTSTRAP_REPORT_NS
                  : clock_next_multiple_ns(home->now_ns, REPORT_NS));
}

/* That server may have restarted, which ends the consumers that mirrors have there. */
static void tell_back(Catalog *catalog, Slice server) {
    Slice key;
    void *value;

    for (size_t at = 0; map_next(&catalog->assets, &at, &key, &value);) {
        const Asset *asset = value;
        if (!asset->account || assignment_is_replicated(&asset->assignment))
            continue;
        const RemoteServer *remote = catalog_remote_of(catalog, asset);
        if (remote && slice_equal(remote_server_name(remote), server))
            catalog_tell_led(catalog, asset);
    }
}

void catalog_on_linked(Catalog *catalog, Slice server) {
    if (catalog->cluster)
        neighbours_tell_report(catalog->cluster);
    if (catalog->cluster && catalog->members) {
        catalog_tell_own_leads(catalog, server);
        tell_back(catalog, server);
        catalog->cluster->sizes = (SizeReports){0};
        redis_master_tick(catalog->cluster->redis_master);
    }
}

void catalog_on_unlinked(Catalog *catalog, Slice server) {
    server_summary_forget(catalog, server);
    if (catalog->members)
        members_note_lost(catalog->members, server);
    redis_master_wake(catalog);
}

void catalog_on_dial_failed(Catalog *catalog, Slice server, bool is_refused) {
    Member *member = catalog->members ? members_find_peer(catalog->members, server) : NULL;

    if (!member)
        return;
    member->is_stopped = is_refused && !catalog_is_online(catalog, member->server->number);
    catalog_release_for_servers(catalog, NULL);
}

void catalog_on_message(Catalog *catalog, Slice server, uint8_t kind, Slice body) {
    uint64_t number;

    if (!catalog->cluster ||
        (kind != CATALOG_REPORT && neighbours_is_foreign(catalog->cluster, server)))
        return;
    if (kind != CATALOG_REPORT && kind != CATALOG_META_REPLICA &&
        meta_replica_find_rival(catalog, server))
        return;
    if (kind == CATALOG_REPORT)
        neighbours_on_report(catalog->cluster, server, body);
    else if (kind == CATALOG_INVITE)
        promise_on_invite(catalog->cluster, body);
    else if (kind == CATALOG_UNFIT && catalog->members)
        members_note_unfit(catalog->members, server,
                           body.len ? (UnfitReason)body.ptr[0] : UNFIT_DISK,
                           catalog->js->home->now_ns);
    else if (kind == CATALOG_LEADS)
        catalog_on_leads(catalog, body);
    else if (kind == CATALOG_CHOSEN_LEADER)
        leader_balance_on_message(catalog, body);
    else if (kind == CATALOG_REPLICA)
        repair_on_report(catalog, body);
    else if (kind == CATALOG_SUMMARY)
        server_summary_on_message(catalog, server, body);
    else if (kind == CATALOG_META_REPLICA)
        meta_replica_on_message(catalog, server, body);
    else if (kind == CATALOG_ASK_MEMBERSHIP)
        membership_on_question(catalog, server, body);
    else if (kind == CATALOG_MEMBERSHIP)
        membership_on_answer(catalog, body);
    else if (kind == CATALOG_RESCUE && catalog->members)
        meta_rescue_on_message(catalog, body);
    else if (kind == CATALOG_ASK_REPLICAS && catalog->members)
        replica_survey_on_question(catalog, server, body);
    else if (kind == CATALOG_USAGE && catalog->members)
        catalog_on_usage(catalog, server, body);
    else if (kind == CATALOG_NO_ACCOUNT)
        unknown_account_on_message(catalog->js, server, body);
    else if (kind == CATALOG_SIZES)
        stream_sizes_on_message(catalog, body);
    else if (kind == CATALOG_RESTORE && catalog->members)
        restore_report_on_message(catalog, server, body);
    else if (kind == CATALOG_TAKEOVER && catalog->takeover)
        catalog->takeover->on_message(catalog->takeover, server, body);
    else if (kind == CATALOG_RESTORE_POINT)
        restore_points_on_message(catalog->cluster->restore_points, server, body);
    else if (kind == CATALOG_HISTORY)
        cluster_history_on_message(catalog->cluster->history, server, body);
    else if (kind == CATALOG_ASK_SETTLED)
        settled_check_on_question(catalog, server, body);
    else if (kind == CATALOG_ASK_KEYS)
        revocation_on_question(catalog, server, body);
    else if (kind == CATALOG_ASK_KEY_USERS)
        key_users_on_question(catalog, server, body);
    else if (kind == CATALOG_S3_PORT)
        s3_ports_on_message(catalog, server, body);
    else if (kind == CATALOG_REDIS_PORT)
        redis_master_on_message(catalog->cluster->redis_master, server, body);
    else if (kind == CATALOG_LINK_PROBE)
        link_probes_on_message(catalog->cluster->link_probes, server, body);
    else if (kind == CATALOG_ASK)
        survey_on_question(catalog, server, body);
    else if (kind == CATALOG_ANSWER && body.len >= sizeof number) {
        memcpy(&number, body.ptr, sizeof number);
        remote_ask_on_answer(catalog, server, number, slice_from_at(body, sizeof number));
    }
}

/* Only a report shows that the server of a member's name has that member's store. */
static void doubt_members(Catalog *catalog) {
    const Member *member;
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        members_note_lost(catalog->members, member_name(member));
}

void catalog_join_cluster(Catalog *catalog) {
    CatalogCluster *cluster = mem_zalloc(sizeof *cluster);
    Worker *home = catalog->js->home;

    cluster->catalog = catalog;
    cluster->alone_since_ns = home->now_ns;
    memcpy(&cluster->store, log_store_id(journal_log(catalog->js->journal)), sizeof cluster->store);
    cluster->single_id = promise_new_id(cluster);
    catalog_watch_leads(catalog);
    timer_init(&cluster->timer, on_timer);
    timer_set(home, &cluster->timer, home->now_ns);
    cluster->restore_points = restore_points_new(catalog);
    cluster->history = cluster_history_new(catalog);
    cluster->redis_master = redis_master_new(catalog);
    cluster->link_probes = link_probes_new(catalog);
    catalog->cluster = cluster;
    for (unsigned i = 0; i < home->count && journal_is_restoring(home->journal); i++)
        home->all[i]->jetstream->restored_ns = clock_wall_ns();
    cluster->archives = archive_watch_new(catalog->js);
    cluster->own_report = own_report_new(catalog);
    membership_start(catalog);
    start_wait_new(catalog);
    reconciler_start(catalog);
    if (catalog->members)
        doubt_members(catalog);
    cluster->is_repeating = catalog->members && !catalog->group.replica;
    if (catalog->assets.len) /* its streams do not wait for the timer */
        promise_judge(cluster);
    join_announce(cluster);
}

void catalog_leave_cluster(Catalog *catalog) {
    CatalogCluster *cluster = catalog->cluster;
    if (!cluster)
        return;
    timer_cancel(catalog->js->home, &cluster->timer);
    reconciler_stop(catalog);
    restore_points_free(cluster->restore_points);
    cluster_history_free(cluster->history);
    start_wait_free(catalog);
    membership_stop(catalog);
    archive_watch_free(cluster->archives);
    own_report_free(cluster->own_report);
    redis_master_free(cluster->redis_master);
    server_summaries_done(catalog);
    for (size_t i = 0; i < cluster->count; i++)
        neighbour_done(&cluster->all[i]);
    buf_done(&cluster->trouble);
    link_probes_free(cluster->link_probes);
    link_watch_done(&cluster->links);
    mem_free(cluster);
    catalog->cluster = NULL;
}
