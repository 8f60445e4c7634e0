/* The promise that makes a server a member of a cluster (bootstrap.h). */
#include <string.h>

#include "base/bytes.h"
#include "base/log.h"
#include "catalog/keys/catalog_keys.h"
#include "catalog/meta/catalog_cluster.h"
#include "journal/raft/replica.h"

/* A server with streams waits so long for configured servers that are not there. */
#define BOOTSTRAP_WAIT_NS ((uint64_t)5 * NS_PER_S)

/* Behind it: members_save, and in a super-cluster members_save_clusters. */
typedef struct __attribute__((packed)) InviteHead {
    uint64_t cluster;
    uint64_t index;    /* at which the entries of the meta group begin */
    uint32_t founders; /* servers up to that number were there */
} InviteHead;

static void write_promise(Buf *out, const Members *members, uint64_t index, uint32_t founders) {
    InviteHead head = {.cluster = members_cluster(members), .index = index, .founders = founders};
    buf_append_bytes(out, &head, sizeof head);
    members_save(members, out);
    if (members_have_clusters(members))
        members_save_clusters(members, out);
}

void promise_invite(const CatalogCluster *cluster, Slice name) {
    const Catalog *catalog = cluster->catalog;
    Buf body = {0};
    write_promise(&body, catalog->members, catalog->bootstrap_index, catalog->founders);
    catalog->js->remote_ops->tell(catalog->js->remote_ops->cookie, name, CATALOG_INVITE,
                                  buf_slice(&body));
    buf_done(&body);
}

/* It counts when it is durable: see catalog_apply_promise. */
static void promise(CatalogCluster *cluster, Slice payload) {
    Catalog *catalog = cluster->catalog;
    Record draft = {.type = RECORD_CLUSTER, .time_ns = clock_wall_ns(), .payload = payload};
    ProposalContext context = {0};
    cluster->is_promising = true;
    journal_note(catalog->js->journal, &catalog->group, &draft, &context, true);
}

uint64_t promise_new_id(const CatalogCluster *cluster) {
    return (rand_u64(&cluster->catalog->js->home->rand) >> 1) + 1;
}

/* For a bootstrap by all servers, of which this one is the first. */
static void record_clusters(Members *members, const JetStream *js, const BootstrapServer *others,
                            const size_t *chosen, size_t other_count) {
    const BootstrapServer own = {.cluster_name = js->options->cluster_name};

    if (!jetstream_has_gateway(js) || bootstrap_count_clusters(&own, others, other_count) == 1)
        return;
    members_record_cluster(members, 1, own.cluster_name);
    for (size_t i = 1; i <= other_count; i++)
        members_record_cluster(members, (uint32_t)i + 1, others[chosen[i]].cluster_name);
}

static void found(CatalogCluster *cluster, const BootstrapServer *others, const size_t *chosen,
                  size_t count, size_t own) {
    const JetStream *js = cluster->catalog->js;
    uint64_t index = cluster->catalog->group.index_last;
    /* A server with streams keeps its id, and so its lanes. Its promise is never given up. */
    uint64_t id =
        neighbours_has_own_jetstream(cluster) ? cluster->single_id : promise_new_id(cluster);
    Buf payload = {0};

    Members *members = members_new(id, js->options->server_name, cluster->store);
    for (size_t i = 0; i < count; i++) {
        const BootstrapServer *one = &others[chosen[i]];
        if (chosen[i] == own) {
            members_add(members, (uint32_t)i + 1, cluster->store, js->options->server_name);
            continue;
        }
        members_add(members, (uint32_t)i + 1, one->store, one->name);
        index = one->index_last > index ? one->index_last : index;
    }
    if (count > 1)
        record_clusters(members, js, others, chosen, own);
    write_promise(&payload, members, index + 1, (uint32_t)count);
    members_free(members);
    promise(cluster, buf_slice(&payload));
    buf_done(&payload);
}

/* A server with streams can only begin a cluster, not join one. So empty servers wait for it,
 * however long it is silent. */
static bool awaits_streams(const CatalogCluster *cluster) {
    for (size_t i = 0; i < cluster->count; i++)
        if (cluster->all[i].facts.has_streams)
            return true;
    return false;
}

void promise_consider_bootstrap(CatalogCluster *cluster) {
    BootstrapServer others[NEIGHBOURS_MAX], own = neighbours_own_facts(cluster);
    size_t chosen[NEIGHBOURS_MAX + 1], chosen_count = 0;
    uint64_t now_ns = cluster->catalog->js->home->now_ns;

    if (now_ns - cluster->newest_ns < NEIGHBOURS_QUIET_NS)
        return;

    size_t count = neighbours_list_online(cluster, others);
    BootstrapStep step =
        bootstrap_decide(&own, others, count, now_ns - cluster->alone_since_ns > BOOTSTRAP_WAIT_NS,
                         chosen, &chosen_count);
    if (!own.has_streams && awaits_streams(cluster))
        return;
    if (step == BOOTSTRAP_START)
        found(cluster, others, chosen, chosen_count, count);
}

bool catalog_is_bootstrapping(const Catalog *catalog) {
    const CatalogCluster *cluster = catalog->cluster;
    if (!cluster || catalog->members)
        return false;
    BootstrapServer own = neighbours_own_facts(cluster);
    return !own.has_streams && (cluster->count > 0 || own.named > 1 || own.other_clusters > 0);
}

/* Servers of an older release begin without waiting for promises, so the cluster may have been
 * bootstrapped twice. Both meta groups use the same replica ids, so this one must not speak. */
void promise_check_founders(CatalogCluster *cluster) {
    Catalog *catalog = cluster->catalog;
    uint32_t foreign = 0;

    for (size_t i = 0; i < cluster->count; i++) {
        const BootstrapServer *other = &cluster->all[i].facts;
        uint32_t number = members_number_of(catalog->members, other->name, other->store);
        foreign += number && number <= catalog->founders && other->cluster &&
                   other->cluster != members_cluster(catalog->members);
        if (foreign * 2 >= catalog->founders &&
            catalog->assets.len + catalog_key_count(catalog) == 0 && catalog->group.replica)
            join_yield(cluster, other->name);
    }
}

static void learn_servers(Catalog *catalog, Slice body) {
    uint32_t last = members_last_number(catalog->members);
    InviteHead head;

    if (body.len < sizeof head)
        return;
    memcpy(&head, body.ptr, sizeof head);
    if (head.cluster == members_cluster(catalog->members) &&
        members_learn(catalog->members, slice_from_at(body, sizeof head)) == OK &&
        members_last_number(catalog->members) > last)
        catalog_tell_servers(catalog);
}

static bool was_given_up(const Catalog *catalog, Slice invitation) {
    for (size_t i = 0; invitation.len >= sizeof(InviteHead) && i < catalog->given_up.len; i++)
        if (members_cluster(catalog->given_up.at[i]) == bytes_get_u64(invitation.ptr))
            return true;
    return false;
}

void promise_on_invite(CatalogCluster *cluster, Slice body) {
    BootstrapServer own = neighbours_own_facts(cluster);
    if (was_given_up(cluster->catalog, body))
        return;
    if (own.cluster == 0 && !own.has_streams && !cluster->is_promising)
        promise(cluster, body);
    else if (own.cluster != 0)
        learn_servers(cluster->catalog, body);
}

bool promise_has_lost_creation(const Catalog *catalog) {
    return catalog->group.index_last > catalog->bootstrap_index &&
           catalog->group.index_last > CONSENSUS_BOOTSTRAP_INDEX;
}

/* Nothing of the catalog is under way. */
static void on_drained(JournalGroup *group, void *cookie) {
    Catalog *catalog = CONTAINER_OF(group, Catalog, group);
    ConsensusMember list[NEIGHBOURS_MAX];
    uint32_t own = members_own_number(catalog->members);
    size_t count = members_founders(catalog->members, catalog->founders, list, NEIGHBOURS_MAX);
    ReplicaSetup setup = {
        .replica = replica_of(own, 1),
        .members = {list, own <= catalog->founders ? count : 0}, /* else it gets a snapshot */
        .is_later = own > catalog->founders,
        .index = catalog->bootstrap_index,
        .stands_first = own == 1,
        .is_repeat = catalog->cluster->is_repeating,
    };
    if (!setup.is_later && group->index_last > setup.index) {
        setup.index = group->index_last;
        setup.has_forgotten = promise_has_lost_creation(catalog);
    }
    Status status = journal_replicate(catalog->js->journal, group, &setup);

    (void)cookie;
    if (status != OK)
        LOG_ERR("JetStream cannot be part of a cluster:", "%s", status_text(status));
    else
        LOG_INFO("JetStream is part of a cluster", "servers=%zu", count);
    neighbours_tell_report(catalog->cluster); /* placement knows of it from now on */
    journal_resume(catalog->js->journal, group);
}

/* cluster_name: NULL for all servers. */
static uint32_t count_founders(const Catalog *catalog, const char *cluster_name) {
    const Member *member;
    uint32_t count = 0;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        count += member->server->number <= catalog->founders &&
                 (!cluster_name || member->recorded_cluster == cluster_name);
    return count;
}

static bool is_in(const BootstrapServer *server, const char *cluster_name) {
    return !cluster_name || slice_equal(server->cluster_name, slice_of_text(cluster_name));
}

static BootstrapTally count_promises(const CatalogCluster *cluster, const char *cluster_name) {
    const Catalog *catalog = cluster->catalog;
    BootstrapServer own = neighbours_own_facts(cluster);
    BootstrapTally tally = {.founders = count_founders(catalog, cluster_name),
                            .named = is_in(&own, cluster_name) ? own.named : 0,
                            .promised = is_in(&own, cluster_name)};

    tally.has_begun = members_own_number(catalog->members) > catalog->founders || own.has_streams ||
                      promise_has_lost_creation(catalog);
    for (size_t i = 0; i < cluster->count; i++) {
        const Neighbour *other = &cluster->all[i];
        const Member *member = members_find_peer(catalog->members, other->facts.name);
        if (catalog->js->home->now_ns - other->heard_ns >= NEIGHBOUR_SILENCE_NS)
            continue;
        if (other->facts.cluster == own.cluster) {
            tally.promised += is_in(&other->facts, cluster_name);
            tally.has_begun |= other->has_begun;
        } else {
            tally.refused += member && is_in(&other->facts, cluster_name) &&
                             (other->facts.cluster || member->store != other->facts.store);
            tally.has_other_begun |= other->has_begun;
        }
    }
    return tally;
}

/* Bootstraps that have only one cluster in common exclude each other too. */
static BootstrapFate judge_each_cluster(const CatalogCluster *cluster) {
    const Members *members = cluster->catalog->members;
    BootstrapFate fate = BOOTSTRAP_BEGINS;

    for (size_t i = 0; i == 0 || members_cluster_name_at(members, i); i++) {
        const BootstrapTally tally = count_promises(cluster, members_cluster_name_at(members, i));
        const BootstrapFate of_one = bootstrap_judge(&tally);
        if (of_one != BOOTSTRAP_BEGINS && fate != BOOTSTRAP_FAILS)
            fate = of_one;
    }
    return fate;
}

/* Workers may still point to its servers. */
static void give_up_promise(Catalog *catalog) {
    vec_push(&catalog->given_up, catalog->members);
    catalog->members = NULL;
}

void promise_judge(CatalogCluster *cluster) {
    Catalog *catalog = cluster->catalog;

    if (!catalog->members || catalog->group.replica || cluster->is_beginning)
        return;
    BootstrapFate fate = judge_each_cluster(cluster);
    if (fate == BOOTSTRAP_BEGINS) {
        cluster->is_beginning = true;
        journal_pause(catalog->js->journal, &catalog->group, on_drained, NULL);
    } else if (fate == BOOTSTRAP_FAILS) {
        LOG_INFO("JetStream gives up a cluster that never began", "servers=%u", catalog->founders);
        give_up_promise(catalog);
        cluster->is_promising = cluster->is_repeating = false;
    }
}

static Status load_members(Members *members, Slice *from, bool may_have_clusters) {
    Status status = members_load(members, from);
    return status == OK && may_have_clusters && from->len ? members_load_clusters(members, from)
                                                          : status;
}

Status catalog_load_promise(Catalog *catalog, Slice *from, bool may_have_clusters) {
    uint64_t store;
    InviteHead head;

    memcpy(&store, log_store_id(journal_log(catalog->js->journal)), sizeof store);
    if (from->len < sizeof head)
        return ERR_CORRUPT;
    memcpy(&head, from->ptr, sizeof head);
    *from = slice_from_at(*from, sizeof head);
    if (catalog->members) { /* more of them: pointers to those that are known are about */
        Status status = load_members(catalog->members, from, may_have_clusters);
        catalog_tell_servers(catalog);
        return status;
    }
    Members *members = members_new(head.cluster, catalog->js->options->server_name, store);
    if (load_members(members, from, may_have_clusters) != OK) {
        members_free(members);
        return ERR_CORRUPT;
    }
    catalog->members = members;
    catalog->bootstrap_index = head.index;
    catalog->founders = head.founders;
    catalog_tell_servers(catalog);
    return OK;
}

void catalog_save_promise(const Catalog *catalog, Buf *out) {
    write_promise(out, catalog->members, catalog->bootstrap_index, catalog->founders);
}

void catalog_refuse_promise(Catalog *catalog) {
    catalog->cluster->is_promising = false;
    if (catalog->group.in_flight == 0) /* the founder has left room for one promise only */
        catalog->group.index_last = catalog->group.index_applied;
}

void catalog_apply_promise(Catalog *catalog, const Record *record) {
    if (catalog->group.replica)
        return;
    if (catalog->members) /* in recovery: the promise before was given up */
        give_up_promise(catalog);
    Slice promise = record->payload;
    if (catalog_load_promise(catalog, &promise, true) != OK) {
        LOG_ERR("invalid record of joining a cluster is skipped",
                "index=%llu "
                "next=\"run holdwater check-store, and compare the releases of the servers\"",
                (unsigned long long)record->index);
    } else if (catalog->cluster) {
        promise_judge(catalog->cluster);
        neighbours_tell_report(catalog->cluster);
    }
}
