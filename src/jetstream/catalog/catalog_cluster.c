/* How this server's catalog comes into a cluster: what catalogs tell each other each second, and
 * the promise that makes a server a member (founding.h). */
#include <string.h>

#include "base/bytes.h"
#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "jetstream/catalog/catalog_private.h"
#include "jetstream/catalog/founding.h"
#include "jetstream/catalog/leader_advisory.h"
#include "jetstream/catalog/meta_members.h"
#include "jetstream/catalog/reassign.h"
#include "jetstream/catalog/restore_report.h"
#include "jetstream/catalog/survey.h"
#include "jetstream/catalog/unfit.h"
#include "journal/replica.h"

/* Between two reports to the others. */
#define REPORT_NS ((uint64_t)1 * NS_PER_S)
/* Without a report for so long, a server is not there. */
#define NEIGHBOUR_SILENCE_NS ((uint64_t)5 * NS_PER_S)
/* Servers that start together found together. */
#define QUIET_NS ((uint64_t)700 * NS_PER_MS)
/* The same while there is no cluster yet. */
#define FOUNDING_REPORT_NS ((uint64_t)200 * NS_PER_MS)
/* Servers that are configured, and not there, are waited for so long. */
#define FOUNDING_WAIT_NS ((uint64_t)5 * NS_PER_S)

enum { NEIGHBOURS_MAX = META_SEATS_MAX };

/* Little-endian. Behind it: the cluster's name, then count tags, each behind its length; from level
 * 2 on a MemberStatus. */
typedef struct __attribute__((packed)) ReportHead {
    uint64_t store, cluster, index_last, max_file, max_memory;
    uint32_t named;
    uint16_t tag_count;
    uint8_t has_streams;
} ReportHead;

/* Behind it: members_save. */
typedef struct __attribute__((packed)) InviteHead {
    uint64_t cluster;
    uint64_t index;    /* at which the entries of the meta group begin */
    uint32_t founders; /* servers up to that number were there */
} InviteHead;

typedef struct Neighbour {
    FoundingServer facts; /* its name is owned */
    uint64_t heard_ns;
    bool has_begun;                          /* it has a replica of its cluster's meta group */
    bool is_refused, is_awaited, is_foreign; /* the log has said so */
} Neighbour;

struct CatalogCluster {
    Catalog *catalog;
    Timer timer;
    Neighbour all[NEIGHBOURS_MAX];
    size_t count;
    uint64_t alone_since_ns, newest_ns; /* when the last of them came */
    uint64_t store;
    FoundingStep last_said;
    bool is_promising, is_beginning;
    bool is_repeating; /* the server ended, or lost it, between its promise and the replica */
};

static FoundingServer own_facts(const CatalogCluster *cluster) {
    const Catalog *catalog = cluster->catalog;
    return (FoundingServer){
        .name = catalog->js->options->server_name,
        .store = cluster->store,
        .cluster = catalog->members ? members_cluster(catalog->members) : 0,
        .index_last = catalog->group.index_last,
        .named = catalog->js->remote_ops->named(catalog->js->remote_ops->cookie),
        .has_streams = catalog->assets.len + catalog->hidden.len > 0,
    };
}

static uint64_t limit_bytes(int64_t max) {
    return max < 0 ? INT64_MAX : (uint64_t)max;
}

static void append_text(Buf *out, Slice text) {
    uint16_t len = (uint16_t)text.len;
    buf_append_bytes(out, &len, sizeof len);
    buf_append(out, slice_first(text, len));
}

static void tell_report(const CatalogCluster *cluster) {
    const Catalog *catalog = cluster->catalog;
    const JetStreamOptions *options = catalog->js->options;
    FoundingServer own = own_facts(cluster);
    Buf body = {0};
    ReportHead head = {
        .store = own.store,
        .cluster = own.cluster,
        .index_last = own.index_last,
        .max_file = limit_bytes(options->max_file),
        .max_memory = limit_bytes(options->max_memory),
        .named = own.named,
        .tag_count = (uint16_t)options->tag_count,
        .has_streams = own.has_streams,
    };
    buf_append_bytes(&body, &head, sizeof head);
    append_text(&body, options->cluster_name);
    for (size_t i = 0; i < options->tag_count; i++)
        append_text(&body, options->tags[i]);
    const MemberStatus status = meta_seat_status(catalog);
    buf_append_bytes(&body, &status, sizeof status);
    catalog->js->remote_ops->tell(catalog->js->remote_ops->cookie, (Slice){0}, CATALOG_REPORT,
                                  buf_slice(&body));
    if (catalog->members) {
        MemberReport report = {.name = own.name,
                               .cluster = options->cluster_name,
                               .tags = options->tags,
                               .tag_count = options->tag_count,
                               .store = own.store,
                               .status = status,
                               .max_file = head.max_file,
                               .max_memory = head.max_memory};
        members_report(catalog->members, &report, catalog->js->home->now_ns);
    }
    buf_done(&body);
}

static bool cut_text(Slice *from, Slice *out) {
    uint16_t len;
    if (from->len < sizeof len)
        return false;
    memcpy(&len, from->ptr, sizeof len);
    *from = slice_from_at(*from, sizeof len);
    if (from->len < len)
        return false;
    *out = slice_first(*from, len);
    *from = slice_from_at(*from, len);
    return true;
}

/* Servers come and go under new names. One with streams is awaited until there is a cluster. */
static void forget_silent_neighbours(CatalogCluster *cluster) {
    const Catalog *catalog = cluster->catalog;
    for (size_t i = cluster->count; i-- > 0;) {
        const Neighbour *one = &cluster->all[i];
        if (catalog->js->home->now_ns - one->heard_ns < NEIGHBOUR_SILENCE_NS ||
            (one->facts.has_streams && !catalog->group.replica))
            continue;
        mem_free((char *)(uintptr_t)one->facts.name.ptr);
        cluster->all[i] = cluster->all[--cluster->count];
        cluster->all[cluster->count] = (Neighbour){0};
    }
}

static Neighbour *need_neighbour(CatalogCluster *cluster, Slice name) {
    for (size_t i = 0; i < cluster->count; i++)
        if (slice_equal(cluster->all[i].facts.name, name))
            return &cluster->all[i];
    if (cluster->count == NEIGHBOURS_MAX)
        forget_silent_neighbours(cluster);
    if (cluster->count == NEIGHBOURS_MAX)
        return NULL;
    Neighbour *neighbour = &cluster->all[cluster->count++];
    neighbour->facts.name = slice_of_text(slice_to_text(name));
    cluster->newest_ns = cluster->catalog->js->home->now_ns;
    return neighbour;
}

static void invite(const CatalogCluster *cluster, Slice name);
static void judge_promise(CatalogCluster *cluster);

typedef struct __attribute__((packed)) MemberSaid {
    uint32_t number;
    uint64_t store;
} MemberSaid;

/* Proposes that a server joins. Of two such entries the first counts. */
static void propose_member(Catalog *catalog, Slice name, uint64_t store) {
    MemberSaid said = {members_last_number(catalog->members) + 1, store};
    Record draft = {.type = RECORD_MEMBER,
                    .time_ns = clock_wall_ns(),
                    .subject = name,
                    .payload = slice_from(&said, sizeof said)};
    ProposalContext context = {0};
    journal_append(catalog->js->journal, &catalog->group, &draft, &context, true);
}

void catalog_apply_member(Catalog *catalog, const Record *record) {
    MemberSaid said;
    if (record->payload.len != sizeof said || !catalog->members)
        return;
    memcpy(&said, record->payload.ptr, sizeof said);
    if (members_number_of(catalog->members, record->subject, said.store) ||
        members_find(catalog->members, said.number))
        return;
    members_add(catalog->members, said.number, said.store, record->subject);
    catalog_tell_servers(catalog);
    reconciler_wake(catalog, NULL);
    LOG_INFO("JetStream has a new server", "name=%.*s", SLICE_ARG(record->subject));
}

bool catalog_hears_other_store(const Catalog *catalog, Slice name, uint64_t store) {
    const CatalogCluster *cluster = catalog->cluster;

    for (size_t i = 0; i < cluster->count; i++)
        if (slice_equal(cluster->all[i].facts.name, name))
            return cluster->all[i].facts.store != store &&
                   catalog->js->home->now_ns - cluster->all[i].heard_ns < NEIGHBOUR_SILENCE_NS;
    return false;
}

bool catalog_expects_servers(const Catalog *catalog) {
    const CatalogCluster *cluster = catalog->cluster;
    uint64_t now_ns = catalog->js->home->now_ns;
    const Member *member;

    for (size_t i = 0; i < cluster->count; i++) { /* one that is about to join */
        const Neighbour *one = &cluster->all[i];
        if (!one->facts.cluster && !one->facts.has_streams && !one->is_refused &&
            now_ns - one->heard_ns < NEIGHBOUR_SILENCE_NS)
            return true;
    }
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (member->state == MEMBER_ACTIVE && member->status.level == 0 &&
            now_ns - cluster->alone_since_ns < NEIGHBOUR_SILENCE_NS)
            return true;
    return false;
}

static void admit(Catalog *catalog, Neighbour *neighbour, uint8_t level) {
    if (level >= CATALOG_LEVEL || !catalog->has_changed_members) {
        propose_member(catalog, neighbour->facts.name, neighbour->facts.store);
    } else if (!neighbour->is_refused) {
        neighbour->is_refused = true;
        LOG_ERR("server cannot join JetStream until it is upgraded", "name=%.*s",
                SLICE_ARG(neighbour->facts.name));
    }
}

/* A founder with streams begins alone. If the others never heard of it, they begin too. */
static void check_foreign(const Catalog *catalog, Neighbour *other) {
    bool is_foreign = catalog->group.replica && other->has_begun &&
                      other->facts.cluster != members_cluster(catalog->members);

    if (is_foreign && !other->is_foreign)
        LOG_ERR("JetStream of another server was founded apart from this one", "name=%.*s %s",
                SLICE_ARG(other->facts.name),
                "keep one side; back up the streams of the other, start its servers with empty "
                "store directories, then restore them");
    other->is_foreign = is_foreign;
}

static void on_report(CatalogCluster *cluster, Slice name, Slice body) {
    Catalog *catalog = cluster->catalog;
    Arena *arena = catalog->js->home->turn;
    ReportHead head;
    MemberReport report = {.name = name, .status.level = 1};

    if (body.len < sizeof head)
        return;
    memcpy(&head, body.ptr, sizeof head);
    body = slice_from_at(body, sizeof head);
    Slice *tags = arena_alloc(arena, (head.tag_count + 1) * sizeof *tags);
    bool is_whole = cut_text(&body, &report.cluster);
    for (size_t i = 0; is_whole && i < head.tag_count; i++)
        is_whole = cut_text(&body, &tags[i]);
    Neighbour *neighbour = is_whole ? need_neighbour(cluster, name) : NULL;
    if (!neighbour)
        return;
    bool is_back = catalog->js->home->now_ns - neighbour->heard_ns > NEIGHBOUR_SILENCE_NS;
    if (is_back) /* after a pause old reports arrive first: nobody founds on these */
        cluster->newest_ns = catalog->js->home->now_ns;
    neighbour->heard_ns = catalog->js->home->now_ns;
    neighbour->facts = (FoundingServer){
        .name = neighbour->facts.name,
        .store = head.store,
        .cluster = head.cluster,
        .index_last = head.index_last,
        .named = head.named,
        .has_streams = head.has_streams,
    };
    if (body.len >= sizeof report.status)
        memcpy(&report.status, body.ptr, sizeof report.status);
    neighbour->has_begun = head.cluster && (report.status.seat || report.status.level == 1);
    judge_promise(cluster);
    if (!catalog->members)
        return;
    check_foreign(catalog, neighbour);
    report.tags = tags;
    report.tag_count = head.tag_count;
    report.index_last = head.index_last;
    report.max_file = head.max_file;
    report.max_memory = head.max_memory;
    report.store = head.store;
    const Member *member = members_report(catalog->members, &report, neighbour->heard_ns);
    if (member) {
        meta_seat_check(catalog, member);
        catalog_assign_again(catalog);
    }
    if (is_back)
        catalog_tell_own_leads(catalog, name);
    if (member && head.cluster != 0 && catalog_is_leading(catalog) &&
        members_own_number(catalog->members) > catalog->founders)
        invite(cluster,
               name); /* it may have missed that this server joined, and then cannot answer */
    if (head.cluster != 0)
        return;
    if (member)
        invite(cluster, name); /* its promise is all that is missing */
    else if (!head.has_streams && catalog_is_leading(catalog))
        admit(catalog, neighbour, report.status.level);
}

/* ---- the promise ---- */

static void write_promise(Buf *out, const Members *members, uint64_t index, uint32_t founders) {
    InviteHead head = {.cluster = members_cluster(members), .index = index, .founders = founders};
    buf_append_bytes(out, &head, sizeof head);
    members_save(members, out);
}

static void invite(const CatalogCluster *cluster, Slice name) {
    const Catalog *catalog = cluster->catalog;
    Buf body = {0};
    write_promise(&body, catalog->members, catalog->founding_index, catalog->founders);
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

static void found(CatalogCluster *cluster, const FoundingServer *others, const size_t *chosen,
                  size_t count, size_t own) {
    const JetStream *js = cluster->catalog->js;
    uint64_t index = cluster->catalog->group.index_last, id = 0;
    Buf payload = {0};

    while (id == 0)
        id = rand_u64(&js->home->rand);
    Members *members = members_new(id, js->options->server_name, cluster->store);
    for (size_t i = 0; i < count; i++) {
        const FoundingServer *one = &others[chosen[i]];
        if (chosen[i] == own) {
            members_add(members, (uint32_t)i + 1, cluster->store, js->options->server_name);
            continue;
        }
        members_add(members, (uint32_t)i + 1, one->store, one->name);
        index = one->index_last > index ? one->index_last : index;
    }
    write_promise(&payload, members, index + 1, (uint32_t)count);
    members_free(members);
    promise(cluster, buf_slice(&payload));
    buf_done(&payload);
}

static void say(CatalogCluster *cluster, FoundingStep step) {
    if (step == cluster->last_said)
        return;
    cluster->last_said = step;
    if (step == FOUNDING_FOREIGN)
        LOG_ERR("JetStream cannot join the cluster", "%s",
                "this server has streams of its own: back them up, start with an empty store "
                "directory, then restore them");
    else if (step == FOUNDING_TWO_STORES)
        LOG_ERR("JetStream cannot found a cluster", "%s",
                "more than one server has streams of its own: keep one, back up the others, and "
                "start these with empty store directories");
}

/* A server with streams can only begin a cluster, not join one. So empty servers wait for it,
 * however long it is silent. */
static bool awaits_streams(CatalogCluster *cluster) {
    for (size_t i = 0; i < cluster->count; i++) {
        Neighbour *other = &cluster->all[i];
        if (!other->facts.has_streams)
            continue;
        if (!other->is_awaited)
            LOG_INFO("JetStream waits for a server that has streams", "name=%.*s %s",
                     SLICE_ARG(other->facts.name), "if it is gone for good, restart this server");
        other->is_awaited = true;
        return true;
    }
    return false;
}

static void consider_founding(CatalogCluster *cluster) {
    FoundingServer others[NEIGHBOURS_MAX], own = own_facts(cluster);
    size_t count = 0, chosen[NEIGHBOURS_MAX + 1], chosen_count = 0;
    uint64_t now_ns = cluster->catalog->js->home->now_ns;

    if (now_ns - cluster->newest_ns < QUIET_NS) /* more may be about to come */
        return;

    for (size_t i = 0; i < cluster->count; i++)
        if (now_ns - cluster->all[i].heard_ns < NEIGHBOUR_SILENCE_NS)
            others[count++] = cluster->all[i].facts;
    FoundingStep step =
        founding_decide(&own, others, count, now_ns - cluster->alone_since_ns > FOUNDING_WAIT_NS,
                        chosen, &chosen_count);
    say(cluster, step);
    if (!own.has_streams && awaits_streams(cluster))
        return;
    if (step == FOUNDING_FOUND)
        found(cluster, others, chosen, chosen_count, count);
}

bool catalog_is_founding(const Catalog *catalog) {
    const CatalogCluster *cluster = catalog->cluster;
    if (!cluster || catalog->members)
        return false;
    FoundingServer own = own_facts(cluster);
    return !own.has_streams && (cluster->count > 0 || own.named > 1);
}

/* Servers of an older release begin without waiting for promises, so the cluster may have been
 * founded twice. Both meta groups use the same replica ids, so this one must not speak. */
static void check_founders(const CatalogCluster *cluster) {
    Catalog *catalog = cluster->catalog;
    uint32_t foreign = 0;

    for (size_t i = 0; i < cluster->count; i++) {
        const FoundingServer *other = &cluster->all[i].facts;
        uint32_t number = members_number_of(catalog->members, other->name, other->store);
        foreign += number && number <= catalog->founders && other->cluster &&
                   other->cluster != members_cluster(catalog->members);
    }
    if (foreign * 2 >= catalog->founders && catalog->assets.len == 0)
        journal_stop_replica(&catalog->group, "the other servers founded the cluster without this "
                                              "one: start it with an empty store directory");
}

static void on_timer(Timer *timer) {
    CatalogCluster *cluster = CONTAINER_OF(timer, CatalogCluster, timer);
    Worker *home = cluster->catalog->js->home;

    judge_promise(cluster);
    tell_report(cluster);
    if (cluster->catalog->members) {
        check_founders(cluster);
        catalog_share_usage(cluster->catalog);
        restore_report_tick(cluster->catalog);
    }
    advise_lost_quorums(cluster->catalog);
    unfit_tick(cluster->catalog);
    catalog_settle(cluster->catalog); /* a whole state that was taken has no entries that would */
    if (!cluster->catalog->members && !cluster->is_promising)
        consider_founding(cluster);

    timer_set(home, timer,
              catalog_is_founding(cluster->catalog)
                  ? home->now_ns + FOUNDING_REPORT_NS
                  : clock_next_multiple_ns(home->now_ns, REPORT_NS));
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

static void on_invite(CatalogCluster *cluster, Slice body) {
    FoundingServer own = own_facts(cluster);
    if (was_given_up(cluster->catalog, body))
        return;
    if (own.cluster == 0 && !own.has_streams && !cluster->is_promising)
        promise(cluster, body);
    else if (own.cluster == 0 && own.has_streams)
        say(cluster, FOUNDING_FOREIGN);
    else if (own.cluster != 0)
        learn_servers(cluster->catalog, body);
}

/* The log has entries of the meta group, and has lost the first note of its replica. */
static bool has_lost_creation(const Catalog *catalog) {
    return catalog->group.index_last > catalog->founding_index &&
           catalog->group.index_last > CONSENSUS_FOUNDING_INDEX;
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
        .index = catalog->founding_index,
        .stands_first = own == 1,
        .is_repeat = catalog->cluster->is_repeating,
    };
    if (!setup.is_later && group->index_last > setup.index) {
        setup.index = group->index_last;
        setup.has_forgotten = has_lost_creation(catalog);
    }
    Status status = journal_replicate(catalog->js->journal, group, &setup);

    (void)cookie;
    if (status != OK)
        LOG_ERR("JetStream cannot be part of a cluster", "%s", status_text(status));
    else
        LOG_INFO("JetStream is part of a cluster", "servers=%zu", count);
    tell_report(catalog->cluster); /* placement knows of it from now on */
    journal_resume(catalog->js->journal, group);
}

static FoundingTally count_promises(const CatalogCluster *cluster) {
    const Catalog *catalog = cluster->catalog;
    FoundingServer own = own_facts(cluster);
    FoundingTally tally = {.founders = catalog->founders, .named = own.named, .promised = 1};

    tally.has_begun = members_own_number(catalog->members) > catalog->founders || own.has_streams ||
                      has_lost_creation(catalog);
    for (size_t i = 0; i < cluster->count; i++) {
        const Neighbour *other = &cluster->all[i];
        const Member *member = members_find_peer(catalog->members, other->facts.name);
        if (catalog->js->home->now_ns - other->heard_ns >= NEIGHBOUR_SILENCE_NS)
            continue;
        if (other->facts.cluster == own.cluster) {
            tally.promised++;
            tally.has_begun |= other->has_begun;
        } else {
            tally.refused +=
                member && (other->facts.cluster || member->store != other->facts.store);
            tally.has_other_begun |= other->has_begun;
        }
    }
    return tally;
}

/* Workers may still point to its servers. */
static void give_up_promise(Catalog *catalog) {
    vec_push(&catalog->given_up, catalog->members);
    catalog->members = NULL;
}

/* A promise leads to a replica of the meta group, or is given up. */
static void judge_promise(CatalogCluster *cluster) {
    Catalog *catalog = cluster->catalog;

    if (!catalog->members || catalog->group.replica || cluster->is_beginning)
        return;
    const FoundingTally tally = count_promises(cluster);
    FoundingFate fate = founding_judge(&tally);
    if (fate == FOUNDING_BEGINS) {
        cluster->is_beginning = true;
        journal_pause(catalog->js->journal, &catalog->group, on_drained, NULL);
    } else if (fate == FOUNDING_FAILS) {
        LOG_INFO("JetStream gives up a cluster that never began", "servers=%u", catalog->founders);
        give_up_promise(catalog);
        cluster->is_promising = cluster->is_repeating = false;
    }
}

Status catalog_load_promise(Catalog *catalog, Slice from) {
    uint64_t store;
    InviteHead head;

    memcpy(&store, log_store_id(journal_log(catalog->js->journal)), sizeof store);
    if (from.len < sizeof head)
        return ERR_CORRUPT;
    memcpy(&head, from.ptr, sizeof head);
    from = slice_from_at(from, sizeof head);
    if (catalog->members) { /* more of them: pointers to those that are known are about */
        Status status = members_load(catalog->members, &from);
        catalog_tell_servers(catalog);
        return status;
    }
    Members *members = members_new(head.cluster, catalog->js->options->server_name, store);
    if (members_load(members, &from) != OK) {
        members_free(members);
        return ERR_CORRUPT;
    }
    catalog->members = members;
    catalog->founding_index = head.index;
    catalog->founders = head.founders;
    catalog_tell_servers(catalog);
    return OK;
}

void catalog_save_promise(const Catalog *catalog, Buf *out) {
    write_promise(out, catalog->members, catalog->founding_index, catalog->founders);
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
    if (catalog_load_promise(catalog, record->payload) != OK) {
        LOG_ERR("promise to a cluster not understood", "index=%llu",
                (unsigned long long)record->index);
    } else if (catalog->cluster) {
        judge_promise(catalog->cluster);
        tell_report(catalog->cluster);
    }
}

/* ---- from and to the others ---- */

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
        tell_report(catalog->cluster);
    if (catalog->cluster && catalog->members) {
        catalog_tell_own_leads(catalog, server);
        tell_back(catalog, server);
    }
}

void catalog_on_unlinked(Catalog *catalog, Slice server) {
    if (catalog->members)
        members_note_lost(catalog->members, server);
}

void catalog_on_message(Catalog *catalog, Slice server, uint8_t kind, Slice body) {
    uint64_t number;

    if (!catalog->cluster)
        return;
    if (kind == CATALOG_REPORT)
        on_report(catalog->cluster, server, body);
    else if (kind == CATALOG_INVITE)
        on_invite(catalog->cluster, body);
    else if (kind == CATALOG_UNFIT && catalog->members)
        members_note_unfit(catalog->members, server, catalog->js->home->now_ns);
    else if (kind == CATALOG_LEADS)
        catalog_on_leads(catalog, body);
    else if (kind == CATALOG_REPLICA)
        repair_on_report(catalog, body);
    else if (kind == CATALOG_SEAT)
        meta_seat_on_message(catalog, body);
    else if (kind == CATALOG_USAGE && catalog->members)
        catalog_on_usage(catalog, server, body);
    else if (kind == CATALOG_RESTORE && catalog->members)
        restore_report_on_message(catalog, server, body);
    else if (kind == CATALOG_ASK)
        survey_on_question(catalog, server, body);
    else if (kind == CATALOG_ANSWER && body.len >= sizeof number) {
        memcpy(&number, body.ptr, sizeof number);
        remote_ask_on_answer(catalog, number, slice_from_at(body, sizeof number));
    }
}

/* The others send what is meant for this store to the name under which it joined. */
static void check_name(const Catalog *catalog) {
    const Member *own = members_find(catalog->members, members_own_number(catalog->members));
    if (own && !slice_equal(member_name(own), catalog->js->options->server_name))
        LOG_ERR("JetStream cannot reach its cluster",
                "the store belongs to server \"%.*s\": use that server_name, or an empty store "
                "directory",
                SLICE_ARG(member_name(own)));
}

void catalog_join_cluster(Catalog *catalog) {
    CatalogCluster *cluster = mem_zalloc(sizeof *cluster);
    Worker *home = catalog->js->home;

    cluster->catalog = catalog;
    cluster->alone_since_ns = home->now_ns;
    memcpy(&cluster->store, log_store_id(journal_log(catalog->js->journal)), sizeof cluster->store);
    catalog_watch_leads(catalog);
    timer_init(&cluster->timer, on_timer);
    timer_set(home, &cluster->timer, home->now_ns);
    catalog->cluster = cluster;
    reconciler_start(catalog);
    if (catalog->members)
        check_name(catalog);
    cluster->is_repeating = catalog->members && !catalog->group.replica;
    if (catalog->assets.len) /* its streams do not wait for the timer */
        judge_promise(cluster);
}

void catalog_leave_cluster(Catalog *catalog) {
    CatalogCluster *cluster = catalog->cluster;
    if (!cluster)
        return;
    timer_cancel(catalog->js->home, &cluster->timer);
    reconciler_stop(catalog);
    for (size_t i = 0; i < cluster->count; i++)
        mem_free((char *)(uintptr_t)cluster->all[i].facts.name.ptr);
    mem_free(cluster);
    catalog->cluster = NULL;
}
