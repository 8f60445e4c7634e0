#include "catalog/health/diagnosis.h"

#include "base/sort.h"
#include "catalog/catalog_private.h"
#include "catalog/health/diagnosis_private.h"
#include "catalog/health/own_report.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/meta_members.h"
#include "catalog/plan/plan_status.h"
#include "catalog/plan/server_state.h"

/* Beyond so many streams with a fault or a change, it costs less to read all than to select. */
enum { SUSPECTS_MAX = 4096 };
/* The streams with further causes of one condition are only counted. */
enum { CAUSES_MAX = 12 };

/* ---- servers ---- */

/* The member has FAULT_OTHER_STORE. A foreign store never joins. */
static bool is_being_replaced(const Catalog *catalog, const Member *member) {
    return member->state != MEMBER_REPLACED && member->state != MEMBER_REMOVED &&
           catalog->cluster && !neighbours_is_foreign(catalog->cluster, member_name(member));
}

static bool can_evacuate(const Catalog *catalog, uint32_t server) {
    const Planner planner = catalog_planner(catalog);
    uint64_t group;
    void *asset;

    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &asset);)
        if (plan_can_evacuate(catalog, &planner, asset, server))
            return true;
    return false;
}

/* A name is listed once, with its newest store. */
static void list_server(const Inspection *all, const Member *member, ServerState state) {
    Diagnosis *diagnosis = all->diagnosis;
    const Holder *holder = &all->holders[member->server->number];
    const Downtime downtime = plan_downtime(all->catalog, member);
    const ServerSummary *summary = &holder->summary;
    size_t at = 0;

    while (at < diagnosis->server_count && !slice_equal(diagnosis->servers[at].name, holder->name))
        at++;
    diagnosis->server_count += at == diagnosis->server_count;
    diagnosis->servers[at] = (ServerDiagnosis){
        .name = holder->name,
        .cluster = holder->cluster,
        .fault = holder->fault,
        .replicas = catalog_load_of(all->catalog, member->server->number).replicas,
        .is_evacuated = member->is_evacuated,
        .down_ns = downtime.ns,
        .is_down_longer = downtime.is_at_least,
        .has_failed_disk = state.is_down && !downtime.ns,
        .is_dead = state.is_dead,
        .has_summary = summary->is_fresh,
        .identity = {arena_copy(diagnosis->arena, summary->identity.release),
                     arena_copy(diagnosis->arena, summary->identity.build),
                     arena_copy(diagnosis->arena, summary->identity.monitor_url)},
        .backup = arena_copy(diagnosis->arena, summary->backup),
        .file_bytes = summary->file_bytes,
        .memory_bytes = summary->memory_bytes};
    ServerDiagnosis *server = &diagnosis->servers[at];
    server->cannot_evacuate =
        server->replicas &&
        (state.is_down || state.fault == FAULT_OFFLINE || all->parts & DIAGNOSE_LOSSES) &&
        !can_evacuate(all->catalog, member->server->number);
    server->has_report = own_report_parse(summary->report, &server->facts, &server->findings);
    server->findings = arena_copy(diagnosis->arena, server->findings);
}

/* This orders ServerDiagnosis, ClusterDiagnosis and Awaited, which all begin with the name. */
static int by_server(const void *a, const void *b) {
    return slice_compare(*(const Slice *)a, *(const Slice *)b);
}

static void inspect_servers(Inspection *all) {
    const Catalog *catalog = all->catalog;
    Diagnosis *diagnosis = all->diagnosis;
    const Member *member;

    all->holder_count = (size_t)members_last_number(catalog->members) + 1;
    all->holders = arena_zalloc(diagnosis->arena, all->holder_count * sizeof *all->holders);
    diagnosis->servers =
        arena_alloc(diagnosis->arena, all->holder_count * sizeof *diagnosis->servers);
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        Holder *holder = &all->holders[member->server->number];
        const ServerState state = server_state_of(catalog, member);
        holder->name = arena_copy(diagnosis->arena, member_name(member));
        if (member->recorded_cluster)
            holder->cluster = arena_copy(diagnosis->arena, member_cluster(member));
        holder->fault = state.fault;
        holder->is_memory_full = member->room.is_memory_full;
        if (holder->fault == FAULT_OTHER_STORE && is_being_replaced(catalog, member))
            diagnosis->is_replacing_store = true;
        if (catalog_is_online(catalog, member->server->number))
            holder->summary = server_summary_of(catalog, holder->name);
        if (!member_is_gone(member))
            list_server(all, member, state);
    }
    sort_array(diagnosis->servers, diagnosis->server_count, by_server);
}

/* A link of this server shows as the fault of its other end. Links between regions are left out, as
 * regions around a hub are meant to lack them. */
static void list_broken_links(const Inspection *all) {
    const Catalog *catalog = all->catalog;
    const LinkWatch *watch = catalog->cluster ? &catalog->cluster->links : NULL;
    Diagnosis *diagnosis = all->diagnosis;

    if (!watch || watch->links.len == 0)
        return;
    const uint32_t own = members_own_number(catalog->members);
    diagnosis->broken_links = arena_alloc(diagnosis->arena, watch->links.len * sizeof(BrokenLink));
    for (const WatchedLink *link = watch->links.at; link < watch->links.at + watch->links.len;
         link++) {
        const Holder *one = holder_of(all, link->one), *other = holder_of(all, link->other);
        if (!one || !other || link->one == own || link->other == own ||
            !slice_equal(one->cluster, other->cluster) ||
            !link_watch_is_broken(watch, link->one, link->other))
            continue;
        diagnosis->broken_links[diagnosis->broken_link_count++] =
            slice_compare(one->name, other->name) < 0 ? (BrokenLink){one->name, other->name}
                                                      : (BrokenLink){other->name, one->name};
    }
}

static void sum_clusters(Diagnosis *diagnosis) {
    diagnosis->clusters =
        arena_zalloc(diagnosis->arena, (diagnosis->server_count + 1) * sizeof *diagnosis->clusters);
    for (size_t i = 0; i < diagnosis->server_count; i++) {
        const ServerDiagnosis *server = &diagnosis->servers[i];
        ClusterDiagnosis *cluster = diagnosis->clusters;
        if (server->cluster.len == 0)
            continue;
        while (cluster->servers && !slice_equal(cluster->name, server->cluster))
            cluster++;
        diagnosis->cluster_count += cluster->servers == 0;
        cluster->name = server->cluster;
        cluster->servers++;
        cluster->online += !diagnosis_misses(server);
        cluster->replicas += server->replicas;
    }
    sort_array(diagnosis->clusters, diagnosis->cluster_count, by_server);
}

static void inspect_meta_group(Inspection *all) {
    const JournalGroup *group = &all->catalog->group;
    const Holder *leader = holder_of(all, replica_server(journal_leader(group)));
    Diagnosis *diagnosis = all->diagnosis;
    AwaitedList *awaited = &diagnosis->meta_awaited;
    ConsensusMember meta_replicas[META_REPLICAS_MAX];
    size_t voters = 0;

    if (leader) {
        diagnosis->meta = META_HAS_LEADER;
        diagnosis->meta_leader = leader->name;
        return;
    }
    size_t count = journal_members(group, meta_replicas, META_REPLICAS_MAX);
    awaited->at = arena_alloc(diagnosis->arena, META_REPLICAS_MAX * sizeof *awaited->at);
    for (size_t i = 0; i < count && i < META_REPLICAS_MAX; i++) {
        const Holder *holder = holder_of(all, replica_server(meta_replicas[i].replica));
        voters += !meta_replicas[i].is_learner;
        if (!meta_replicas[i].is_learner && holder && holder->fault)
            awaited->at[awaited->count++] = (Awaited){holder->name, holder->fault};
    }
    sort_array(awaited->at, awaited->count, by_server);
    diagnosis->meta = voters && awaited->count * 2 >= voters ? META_NO_MAJORITY : META_ELECTING;
}

/* ---- streams ---- */

static bool is_absent(Fault fault) {
    return fault == FAULT_OFFLINE || fault == FAULT_NO_LINK || fault == FAULT_OTHER_STORE ||
           fault == FAULT_NO_ACCOUNT || fault == FAULT_NOT_TAKEN_OVER || fault == FAULT_DATA_LOST ||
           fault == FAULT_INDEX_UNREADABLE;
}

Fault fault_of_replica(const Holder *holder, const Asset *asset, size_t at) {
    const Assignment *assignment = &asset->assignment;

    if (holder->fault)
        return holder->fault;
    if (assignment->marks[at] & MARK_LOST)
        return FAULT_CORRUPT;
    Fault fault = server_summary_fault(&holder->summary, asset->group);
    if (!assignment_is_replicated(assignment))
        return is_absent(fault) ? fault : FAULT_NONE;
    if (fault == FAULT_CATCHING_UP && holder->is_memory_full)
        return FAULT_NO_MEMORY;
    if (fault == FAULT_CATCHING_UP && server_summary_lags_briefly(&holder->summary, asset->group))
        fault = FAULT_NONE;
    /* Its server may not even have made it yet. */
    bool is_added = assignment->change != CHANGE_NONE &&
                    replica_incarnation(assignment->replicas[at]) > assignment->epoch;
    return is_added && !fault ? FAULT_CATCHING_UP : fault;
}

/* NULL: none. The catalog remembers a leader that has died until another one is elected. */
static const Holder *leader_of(const Inspection *all, const Asset *asset) {
    const Assignment *assignment = &asset->assignment;
    bool is_replicated = assignment_is_replicated(assignment);
    uint32_t server = is_replicated ? leads_server(&all->catalog->leads, asset->group)
                                    : replica_server(assignment->replicas[0]);
    const Holder *holder = holder_of(all, server);
    int at = assignment_find(assignment, server);

    if (!holder || at < 0)
        return NULL;
    Fault fault = fault_of_replica(holder, asset, (size_t)at);
    /* Another server may have restarted since it announced its lead. */
    if (fault == FAULT_NO_LEADER && server != members_own_number(all->catalog->members))
        return NULL;
    return is_absent(fault) || fault == FAULT_CORRUPT || holder->fault == FAULT_CATCHING_UP
               ? NULL
               : holder;
}

/* During a rescue a server has several replicas of a stream. */
static void add_awaited(AwaitedList *list, Awaited awaited) {
    for (size_t i = 0; i < list->count; i++)
        if (list->at[i].fault == awaited.fault && slice_equal(list->at[i].server, awaited.server))
            return;
    list->at[list->count++] = awaited;
}

/* The result has no names of its own yet, and its list lies in awaited. */
static StreamDiagnosis inspect_stream(const Inspection *all, const Asset *asset,
                                      Awaited awaited[ASSIGNED_MAX]) {
    const Assignment *assignment = &asset->assignment;
    const Holder *leader = leader_of(all, asset);
    StreamDiagnosis stream = {.leader = leader ? leader->name : (Slice){0},
                              .created_ns = asset->created_ns,
                              .replicas = (unsigned)asset->config->num_replicas,
                              .awaited.at = awaited};
    bool is_starting = asset->created_ns <= all->now_ns + QUORUM_LOST_NS &&
                       asset->created_ns > all->now_ns - QUORUM_LOST_NS;
    size_t present = 0;

    for (size_t i = 0; i < assignment->count; i++) {
        const Holder *holder = holder_of(all, replica_server(assignment->replicas[i]));
        /* Nobody waits for a replica that is given up, or that a leader is replacing. */
        if (!holder || assignment_is_read(assignment, i) ||
            assignment->marks[i] & (leader ? MARK_LOST : MARK_ABANDONED))
            continue;
        Fault fault = fault_of_replica(holder, asset, i);
        present += !is_absent(fault);
        is_starting &= !fault || fault == FAULT_NO_LEADER || fault == FAULT_CATCHING_UP;
        if (!fault || (fault == FAULT_NO_LEADER && !leader))
            stream.current++;
        else
            add_awaited(&stream.awaited, (Awaited){holder->name, fault});
    }
    if (leader && server_summary_hold(&leader->summary, asset->group))
        stream.condition = CONDITION_HELD;
    else if ((leader && stream.current >= stream.replicas) ||
             (is_starting && assignment->epoch == 0))
        stream.condition = CONDITION_HEALTHY;
    else if (leader)
        stream.condition = CONDITION_UNDER_REPLICATED;
    else if (present && assignment_is_replicated(assignment))
        stream.condition = CONDITION_NO_QUORUM;
    else
        stream.condition = CONDITION_OFFLINE;
    return stream;
}

static StreamDiagnosis describe_stream(const Inspection *all, const Asset *asset) {
    Diagnosis *diagnosis = all->diagnosis;
    Awaited *awaited = arena_alloc(diagnosis->arena, ASSIGNED_MAX * sizeof *awaited);
    StreamDiagnosis stream = inspect_stream(all, asset, awaited);

    const Holder *holder = holder_of(all, assignment_cluster_server(&asset->assignment));
    stream.cluster = holder ? holder->cluster : (Slice){0};
    stream.account = arena_copy(diagnosis->arena, asset_account(asset));
    stream.name = arena_copy(diagnosis->arena, asset->config->name);
    sort_array(awaited, stream.awaited.count, by_server);
    return stream;
}

static const StreamDiagnosis *describe_awaited_stream(const Inspection *all, const Asset *held) {
    const GroupHold *hold = server_summary_hold(&leader_of(all, held)->summary, held->group);
    const Asset *asset = map64_get(&all->catalog->by_group, hold->next);

    if (!asset)
        asset = map64_get(&all->catalog->by_group, hold->deciding);
    if (!asset)
        return NULL;
    StreamDiagnosis *stream = arena_alloc(all->diagnosis->arena, sizeof *stream);
    *stream = describe_stream(all, asset);
    return stream;
}

static StreamDiagnosis describe_with_hold(const Inspection *all, const Asset *asset) {
    StreamDiagnosis stream = describe_stream(all, asset);

    if (stream.condition == CONDITION_HELD)
        stream.awaited_stream = describe_awaited_stream(all, asset);
    return stream;
}

/* A remedy that names the stream is for that stream alone. */
static bool shares_cause(const Inspection *all, const StreamDiagnosis *first,
                         const StreamDiagnosis *stream, const Asset *asset) {
    const Holder *holder = holder_of(all, assignment_cluster_server(&asset->assignment));

    if (stream->condition == CONDITION_HELD || first->awaited.count != stream->awaited.count ||
        (holder && !slice_equal(first->cluster, holder->cluster)))
        return false;
    for (size_t i = 0; i < stream->awaited.count; i++) {
        const Awaited *a = &first->awaited.at[i], *b = &stream->awaited.at[i];
        if (a->fault != b->fault || !slice_equal(a->server, b->server) ||
            a->fault == FAULT_DATA_LOST ||
            (a->fault == FAULT_OTHER_STORE && (first->replicas == 1 || stream->replicas == 1)) ||
            (a->fault == FAULT_NO_ACCOUNT && !slice_equal(first->account, asset_account(asset))))
            return false;
    }
    return stream->awaited.count ||
           (first->current == stream->current && first->replicas == stream->replicas);
}

/* stream: from inspect_stream. */
static void add_to_cause(const Inspection *all, const StreamDiagnosis *stream, const Asset *asset) {
    Arena *arena = all->diagnosis->arena;
    StreamCause **at = &all->diagnosis->causes[stream->condition];

    sort_array(stream->awaited.at, stream->awaited.count, by_server);
    for (size_t count = 1; *at && !shares_cause(all, &(*at)->first, stream, asset); count++) {
        if (count == CAUSES_MAX)
            return;
        at = &(*at)->next;
    }
    if (!*at) {
        *at = arena_zalloc(arena, sizeof **at);
        (*at)->first = describe_with_hold(all, asset);
    }
    stream_set_add(&(*at)->streams, arena, asset);
}

static int by_condition(const void *a, const void *b) {
    const StreamDiagnosis *x = a, *y = b;

    if (x->condition != y->condition)
        return x->condition < y->condition ? -1 : 1;
    int order = slice_compare(x->account, y->account);
    return order ? order : slice_compare(x->name, y->name);
}

/* Adds the streams that may be unhealthy, by group. False: any may be. */
static bool select_suspects(const Inspection *all, Map64 *into) {
    const Catalog *catalog = all->catalog;

    for (uint32_t server = 0; server < all->holder_count; server++) {
        const Holder *holder = holder_of(all, server);
        if (holder && catalog_load_of(catalog, server).replicas &&
            (holder->fault || into->len > SUSPECTS_MAX ||
             !server_summary_select(&holder->summary, &catalog->by_group, into)))
            return false;
    }
    LIST_FOR_EACH(link, &catalog->unsettled) {
        Asset *asset = CONTAINER_OF(link, Asset, unsettled);
        if (into->len > SUSPECTS_MAX)
            return false;
        if (map64_get(&catalog->by_group, asset->group) == asset)
            map64_put(into, asset->group, asset);
    }
    return true;
}

static void inspect_streams(Inspection *all, const DiagnosisQuery *query) {
    Map64 suspects = {0};
    const Map64 *assets = select_suspects(all, &suspects) ? &suspects : &all->catalog->by_group;
    Diagnosis *diagnosis = all->diagnosis;
    VEC(const Asset *) found[CONDITION_HEALTHY] = {0};
    Awaited awaited[ASSIGNED_MAX];
    size_t count = 0;
    uint64_t group;
    void *asset;

    for (size_t at = 0; map64_next(assets, &at, &group, &asset);) {
        if (!query_matches(query, asset))
            continue;
        StreamDiagnosis stream = inspect_stream(all, asset, awaited);
        if (stream.condition == CONDITION_HEALTHY)
            continue;
        if (all->parts & DIAGNOSE_CAUSES)
            add_to_cause(all, &stream, asset);
        diagnosis->under_replicated_led_here +=
            stream.current < stream.replicas &&
            slice_equal(stream.leader, all->catalog->js->options->server_name);
        if (diagnosis->counts[stream.condition]++ < query->streams_max)
            vec_push(&found[stream.condition], asset);
        count += count < query->streams_max;
    }
    map64_done(&suspects);
    diagnosis->streams = arena_alloc(diagnosis->arena, (count + 1) * sizeof *diagnosis->streams);
    for (size_t condition = 0; condition < CONDITION_HEALTHY; condition++) {
        for (size_t i = 0; i < found[condition].len && diagnosis->stream_count < count; i++)
            diagnosis->streams[diagnosis->stream_count++] =
                describe_with_hold(all, found[condition].at[i]);
        vec_done(&found[condition]);
    }
    sort_array(diagnosis->streams, diagnosis->stream_count, by_condition);
}

static int by_account_and_name(const void *a, const void *b) {
    const SingleCopy *x = a, *y = b;
    const int order = slice_compare(x->account, y->account);
    return order ? order : slice_compare(x->name, y->name);
}

/* Without a filter it looks only at those that it lists. */
static void list_single_copies(Diagnosis *diagnosis, const Map64 *assets,
                               const DiagnosisQuery *query) {
    const bool is_filtered = query->account.len || query->stream.len;
    const size_t max = query->streams_max < assets->len ? query->streams_max : assets->len;
    SingleCopy *list = arena_alloc(diagnosis->arena, (max + 1) * sizeof *list);
    size_t count = 0, total = assets->len;
    uint64_t group;
    void *value;

    for (size_t at = 0; (is_filtered || count < max) && map64_next(assets, &at, &group, &value);) {
        const Asset *asset = value;
        if (!query_matches(query, asset))
            total--;
        else if (count < max)
            list[count++] = (SingleCopy){arena_copy(diagnosis->arena, asset_account(asset)),
                                         arena_copy(diagnosis->arena, asset->config->name)};
    }
    sort_array(list, count, by_account_and_name);
    diagnosis->single_copies = list;
    diagnosis->single_copy_count = count;
    diagnosis->single_copy_total = total;
}

void stream_set_add(StreamSet *set, Arena *arena, const Asset *asset) {
    if (set->count < STREAM_SET_NAMES_MAX) {
        set->named[set->count].account = arena_copy(arena, asset_account(asset));
        set->named[set->count].name = arena_copy(arena, asset->config->name);
    }
    set->count++;
}

/* ---- the whole ---- */

Diagnosis *diagnosis_new(const Catalog *catalog, DiagnosisQuery query) {
    return diagnosis_new_with(catalog, query, 0);
}

Diagnosis *diagnosis_new_with(const Catalog *catalog, DiagnosisQuery query, unsigned parts) {
    if (!catalog->members && !catalog_is_bootstrapping(catalog))
        return NULL;
    Arena *arena = arena_new_small();
    Diagnosis *diagnosis = arena_zalloc(arena, sizeof *diagnosis);
    Inspection all = {
        .catalog = catalog, .diagnosis = diagnosis, .now_ns = clock_wall_ns(), .parts = parts};

    diagnosis->arena = arena;
    diagnosis->now_ns = all.now_ns;
    diagnosis->heal_after_ns = catalog->js->options->heal_after_ns;
    diagnosis->min_replicas = catalog->js->options->min_replicas;
    if (!catalog->members || !catalog->group.replica || catalog_is_removed(catalog)) {
        diagnosis->meta = META_NOT_JOINED;
        return diagnosis;
    }
    inspect_servers(&all);
    list_broken_links(&all);
    sum_clusters(diagnosis);
    inspect_meta_group(&all);
    list_single_copies(diagnosis, &catalog->single_copies, &query);
    inspect_streams(&all, &query);
    if (parts & DIAGNOSE_READ_REPLICAS && members_have_clusters(catalog->members))
        diagnosis_add_read_replicas(&all, &query);
    if (parts & DIAGNOSE_PLACEMENT)
        diagnosis_add_placement(&all, &query);
    if (parts & DIAGNOSE_LOSSES)
        diagnosis_add_losses(&all, &query);
    return diagnosis;
}

void diagnosis_free(Diagnosis *diagnosis) {
    if (diagnosis)
        arena_free(diagnosis->arena);
}

bool diagnosis_is_degraded(const Diagnosis *diagnosis) {
    for (size_t i = 0; i < diagnosis->server_count; i++)
        if (diagnosis->servers[i].fault)
            return true;
    for (size_t i = 0; i < CONDITION_HEALTHY; i++)
        if (diagnosis->counts[i])
            return true;
    return diagnosis->meta != META_HAS_LEADER;
}

bool diagnosis_is_outage(const Diagnosis *diagnosis) {
    return diagnosis->meta != META_HAS_LEADER || diagnosis->counts[CONDITION_OFFLINE] ||
           diagnosis->counts[CONDITION_NO_QUORUM] || diagnosis->counts[CONDITION_HELD];
}
