#include "catalog/tombstones.h"

#include "base/mem.h"
#include "catalog/meta/catalog_cluster.h"
#include "stream/config/pattern_clash.h"

typedef struct Tombstone {
    Asset *asset;
    uint64_t index;
} Tombstone;

typedef struct Tombstones {
    Catalog *catalog;
    VEC(Tombstone *) all;
    FilterIndex subjects; /* of all accounts; owners are Tombstone */
    Task report;
} Tombstones;

static bool may_serve(const Catalog *catalog, const Member *member, uint64_t deleted_index) {
    if (!member || member_is_gone(member) || member->is_given_up || member->is_stopped ||
        member->server->number == members_own_number(catalog->members))
        return false;
    if (member->status.level < OPERATIONS_LEVEL) /* it does not report what it has applied */
        return !catalog_is_online(catalog, member->server->number);
    return member->index_applied < deleted_index;
}

/* One of the servers that may still serve the stream; NULL: it has closed. */
static const Member *awaited_server(const Catalog *catalog, const Tombstone *tombstone) {
    const Assignment *assignment = &tombstone->asset->assignment;
    const Member *awaited = NULL;
    size_t count = 0;

    for (size_t i = 0; i < assignment->count; i++) {
        const Member *member =
            members_find(catalog->members, replica_server(assignment->replicas[i]));
        if (!assignment_is_read(assignment, i) && may_serve(catalog, member, tombstone->index)) {
            awaited = member;
            count++;
        }
    }
    /* During a change the catalog does not know which replicas vote. */
    return assignment_changes_voters(assignment) || 2 * count > assignment_voters(assignment)
               ? awaited
               : NULL;
}

/* ---- the list ---- */

/* Clients create a stream again right after its deletion, and must not wait for the next report. */
static void report_now(Task *task) {
    const Catalog *catalog = CONTAINER_OF(task, Tombstones, report)->catalog;
    if (catalog->cluster)
        neighbours_tell_report(catalog->cluster);
}

void tombstones_add(Catalog *catalog, Asset *asset, uint64_t index) {
    const StreamConfig *config = asset->config;
    Tombstones *tombstones = catalog->tombstones;
    Tombstone *tombstone = mem_alloc(sizeof *tombstone);

    if (!tombstones) {
        tombstones = catalog->tombstones = mem_zalloc(sizeof *tombstones);
        tombstones->catalog = catalog;
        task_init(&tombstones->report, report_now);
    }
    *tombstone = (Tombstone){.asset = asset, .index = index};
    asset->links = filter_index_add_list(&tombstones->subjects, config->subjects,
                                         config->subject_count, NULL, tombstone);
    vec_push(&tombstones->all, tombstone);
    if (catalog->is_started && catalog_is_here(catalog, asset) && !catalog_is_leading(catalog))
        worker_run_next_turn(catalog->js->home, &tombstones->report);
}

static size_t count_of(const Catalog *catalog) {
    return catalog->tombstones ? catalog->tombstones->all.len : 0;
}

/* The last one takes its position. */
static void forget(Tombstones *tombstones, size_t position) {
    Tombstone *tombstone = tombstones->all.at[position];

    tombstones->all.at[position] = tombstones->all.at[--tombstones->all.len];
    filter_index_remove_list(&tombstones->subjects, tombstone->asset->links);
    tombstone->asset->links = NULL;
    asset_free(tombstone->asset);
    mem_free(tombstone);
}

void tombstones_tick(Catalog *catalog) {
    for (size_t i = count_of(catalog); i-- > 0;)
        if (!awaited_server(catalog, catalog->tombstones->all.at[i]))
            forget(catalog->tombstones, i);
}

void tombstones_free(Catalog *catalog) {
    Tombstones *tombstones = catalog->tombstones;

    if (!tombstones)
        return;
    while (tombstones->all.len)
        forget(tombstones, 0);
    task_cancel(&tombstones->report);
    filter_index_done(&tombstones->subjects);
    vec_done(&tombstones->all);
    mem_free(tombstones);
    catalog->tombstones = NULL;
}

const Asset *tombstones_at(const Catalog *catalog, size_t position, uint64_t *out_index) {
    if (position >= count_of(catalog))
        return NULL;
    *out_index = catalog->tombstones->all.at[position]->index;
    return catalog->tombstones->all.at[position]->asset;
}

/* ---- requests ---- */

typedef struct Search {
    const ApiCall *call;
    const Tombstone *found;
} Search;

static bool concerns(const Tombstone *tombstone, const ApiCall *call) {
    return slice_equal(asset_account(tombstone->asset), account_name(call->account)) &&
           awaited_server(call->js->catalog, tombstone);
}

static const Tombstone *find_by_name(const ApiCall *call) {
    const Catalog *catalog = call->js->catalog;

    for (size_t i = 0; i < count_of(catalog); i++) {
        const Tombstone *tombstone = catalog->tombstones->all.at[i];
        if (slice_equal(tombstone->asset->config->name, call->stream) && concerns(tombstone, call))
            return tombstone;
    }
    return NULL;
}

static bool find_by_subject(void *cookie, FilterNode *node) {
    Search *search = cookie;

    for (size_t i = 0; i < node->slots.len && !search->found; i++)
        if (concerns(node->slots.at[i].owner, search->call))
            search->found = node->slots.at[i].owner;
    return search->found != NULL;
}

ApiError tombstones_check(const ApiCall *call, const StreamConfig *config) {
    const Catalog *catalog = call->js->catalog;
    Search search = {call, find_by_name(call)};

    if (!search.found && count_of(catalog))
        (void)patterns_overlap_index(config->subjects, config->subject_count,
                                     &catalog->tombstones->subjects, find_by_subject, &search);
    const Member *awaited = search.found ? awaited_server(catalog, search.found) : NULL;
    if (!awaited)
        return API_OK;
    Slice name = search.found->asset->config->name, server = member_name(awaited);
    ApiError error = api_error(JSClusterNotAvailErr);
    Buf text = {0};
    buf_printf(&text,
               "%.*s: server \"%.*s\" cannot be reached and may still serve the deleted stream "
               "\"%.*s\"; if that server is down, send {\"peer\":",
               SLICE_ARG(error.text), SLICE_ARG(server), SLICE_ARG(name));
    json_write_string(&text, server);
    buf_printf(&text,
               "} to $JS.API.STREAM.PEER.REMOVE.%.*s, as `holdwater give-up STREAM SERVER` does",
               SLICE_ARG(name));
    error.text = arena_copy(api_arena(call), buf_slice(&text));
    buf_done(&text);
    return error;
}

/* The entry is a deletion of group 0, which no stream has. Earlier releases pass over it. */
bool tombstones_release(ApiCall *call, Slice peer) {
    const Tombstone *tombstone = find_by_name(call);
    const Member *member = members_find_peer(call->js->catalog->members, peer);
    const uint32_t no_group = 0;

    if (!tombstone || !member ||
        assignment_find(&tombstone->asset->assignment, member->server->number) < 0)
        return false;
    catalog_propose(call, RECORD_STREAM_DELETE, slice_from(&no_group, sizeof no_group), NULL, NULL);
    return true;
}

void tombstones_apply_release(Catalog *catalog, Slice key) {
    for (size_t i = count_of(catalog); i-- > 0;)
        if (slice_equal(asset_key(catalog->tombstones->all.at[i]->asset), key))
            forget(catalog->tombstones, i);
}
