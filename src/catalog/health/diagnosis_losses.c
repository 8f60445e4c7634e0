/* What the loss of each server, zone and region would do now. Only copies that are online and
 * current count, so the answer gets worse while anything else is down. */
#include "base/sort.h"
#include "catalog/health/diagnosis_private.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/meta_members.h"
#include "catalog/plan/plan_status.h"

/* Those of one server. NULL: it has none of that kind. */
typedef struct Domains {
    DomainLoss *of[DOMAIN_KINDS];
} Domains;

typedef struct Copy {
    const Domains *domains;
    bool votes;
    uint32_t server;
} Copy;

static bool is_usable(Fault fault) {
    return fault == FAULT_NONE || fault == FAULT_NO_LEADER;
}

/* Its fault does not show that: a brief lag is none, and an empty replica may only miss a leader.
 */
static bool lacks_writes(const Holder *holder, const Asset *asset) {
    return server_summary_lags_briefly(&holder->summary, asset->group) ||
           server_summary_has_partial_copy(&holder->summary, asset->group);
}

static DomainLoss *need_domain(Diagnosis *diagnosis, DomainKind kind, Slice name) {
    DomainLoss *loss = diagnosis->losses;

    if (name.len == 0)
        return NULL;
    for (; loss < diagnosis->losses + diagnosis->loss_count; loss++)
        if (loss->kind == kind && (kind == DOMAIN_ZONE ? slice_equal_ignoring_case(loss->name, name)
                                                       : slice_equal(loss->name, name)))
            return loss;
    diagnosis->loss_count++;
    *loss = (DomainLoss){.kind = kind, .name = arena_copy(diagnosis->arena, name)};
    return loss;
}

/* By the member's number. */
static const Domains *find_domains(const Inspection *all) {
    const Planner planner = catalog_planner(all->catalog);
    Diagnosis *diagnosis = all->diagnosis;
    Domains *domains = arena_zalloc(diagnosis->arena, all->holder_count * sizeof *domains);

    diagnosis->losses =
        arena_alloc(diagnosis->arena, DOMAIN_KINDS * all->holder_count * sizeof *diagnosis->losses);
    for (const PlanServer *server = planner.servers; server < planner.servers + planner.count;
         server++) {
        const Holder *holder = holder_of(all, server->number);
        if (!holder || !server->is_online)
            continue;
        const Slice names[DOMAIN_KINDS] = {holder->name, placement_zone(&planner, server),
                                           holder->cluster};
        for (DomainKind kind = 0; kind < DOMAIN_KINDS; kind++)
            domains[server->number].of[kind] = need_domain(diagnosis, kind, names[kind]);
    }
    return domains;
}

static bool votes_after(const DomainLoss *loss, const Copy *copy) {
    return copy->votes && copy->domains->of[loss->kind] != loss;
}

/* Returns the most votes that one of the voters that are left can get over working links. */
static size_t count_linked_voters(const LinkWatch *links, const DomainLoss *loss,
                                  const Copy *copies, size_t count) {
    size_t most = 0;

    for (size_t i = 0; i < count; i++) {
        size_t votes = 0;
        for (size_t k = 0; k < count && votes_after(loss, &copies[i]); k++)
            votes += votes_after(loss, &copies[k]) &&
                     !link_watch_is_broken(links, copies[i].server, copies[k].server);
        most = votes > most ? votes : most;
    }
    return most;
}

/* LOSS_EFFECTS: none. voters: also those that are not among the copies. */
static LossEffect effect_of(const Inspection *all, const DomainLoss *loss, const Copy *copies,
                            size_t count, size_t voters) {
    size_t left = 0, voters_left = 0, voters_lost = 0;

    for (size_t i = 0; i < count; i++) {
        const bool is_lost = copies[i].domains->of[loss->kind] == loss;
        left += !is_lost;
        *(is_lost ? &voters_lost : &voters_left) += copies[i].votes;
    }
    if (left == 0)
        return LOSS_NO_COPY;
    if (all->diagnosis->broken_link_count)
        voters_left = count_linked_voters(&all->catalog->cluster->links, loss, copies, count);
    if (voters_lost == 0 || voters_left * 2 > voters)
        return LOSS_EFFECTS;
    return voters_left ? LOSS_NO_MAJORITY : LOSS_READ_REPLICA;
}

static bool is_first_in_domain(const Copy *copies, size_t at, DomainKind kind) {
    for (size_t i = 0; i < at; i++)
        if (copies[i].domains->of[kind] == copies[at].domains->of[kind])
            return false;
    return true;
}

static void judge_stream(const Inspection *all, const Domains *domains, const Asset *asset) {
    const Assignment *assignment = &asset->assignment;
    const RemoteServer *leader = catalog_remote_of(all->catalog, asset);
    Copy copies[ASSIGNED_MAX];
    size_t count = 0, voters = 0;

    for (size_t i = 0; i < assignment->count; i++) {
        const uint32_t server = replica_server(assignment->replicas[i]);
        const Holder *holder = holder_of(all, server);
        const bool is_new = assignment->change != CHANGE_NONE &&
                            replica_incarnation(assignment->replicas[i]) > assignment->epoch;
        const bool votes = !assignment_is_read(assignment, i) && !is_new;
        const Fault fault = holder ? fault_of_replica(holder, asset, i) : FAULT_OFFLINE;
        /* A leader has everything, whatever its disk does now. */
        const bool leads =
            server == (leader ? leader->number : members_own_number(all->catalog->members));
        voters += votes;
        if (is_new || (holder && lacks_writes(holder, asset)))
            continue;
        if (is_usable(fault) || (fault == FAULT_DISK && leads))
            copies[count++] = (Copy){&domains[server], votes, server};
    }
    for (size_t i = 0; i < count; i++) {
        for (DomainKind kind = 0; kind < DOMAIN_KINDS; kind++) {
            DomainLoss *loss = copies[i].domains->of[kind];
            if (!loss || !is_first_in_domain(copies, i, kind))
                continue;
            const LossEffect effect = effect_of(all, loss, copies, count, voters);
            if (effect != LOSS_EFFECTS)
                stream_set_add(&loss->streams[effect], all->diagnosis->arena, asset);
        }
    }
}

static void judge_meta_group(const Inspection *all, const Domains *domains) {
    ConsensusMember meta_replicas[META_REPLICAS_MAX];
    const size_t meta_replica_count =
        journal_members(&all->catalog->group, meta_replicas, META_REPLICAS_MAX);
    Copy copies[META_REPLICAS_MAX];
    size_t count = 0, voters = 0;

    for (size_t i = 0; i < meta_replica_count && i < META_REPLICAS_MAX; i++) {
        const uint32_t server = replica_server(meta_replicas[i].replica);
        const Holder *holder = holder_of(all, server);
        voters += !meta_replicas[i].is_learner;
        if (holder && is_usable(holder->fault))
            copies[count++] = (Copy){&domains[server], !meta_replicas[i].is_learner, server};
    }
    for (size_t i = 0; i < all->diagnosis->loss_count; i++) {
        DomainLoss *loss = &all->diagnosis->losses[i];
        loss->stops_meta_group = effect_of(all, loss, copies, count, voters) != LOSS_EFFECTS;
    }
}

static int by_kind_and_name(const void *a, const void *b) {
    const DomainLoss *x = a, *y = b;
    return x->kind != y->kind ? (int)x->kind - (int)y->kind : slice_compare(x->name, y->name);
}

void diagnosis_add_losses(const Inspection *all, const DiagnosisQuery *query) {
    const Domains *domains = find_domains(all);
    uint64_t group;
    void *asset;

    judge_meta_group(all, domains);
    for (size_t at = 0; map64_next(&all->catalog->by_group, &at, &group, &asset);)
        if (query_matches(query, asset))
            judge_stream(all, domains, asset);
    sort_array(all->diagnosis->losses, all->diagnosis->loss_count, by_kind_and_name);
}
