#include "catalog/meta/reassign.h"

#include "base/mem.h"
#include "catalog/alternates.h"
#include "catalog/route/call_route.h"
#include "stream/call/change_log.h"
#include "stream/config/assignment_check.h"
#include "stream/lifecycle/stream_assignment.h"

/* A restore leaves a stream without a group, whatever its config wants. Its first change records
 * that, since the next assignments look like those of any other stream. */
static bool begins_group_of_restored(const Catalog *catalog, const Asset *asset) {
    return !assignment_is_replicated(&asset->assignment) && asset->config->num_replicas > 1 &&
           jetstream_has_level(catalog->js, LIMITS_LEVEL);
}

void reassign_propose(Catalog *catalog, Asset *asset, const Assignment *next,
                      const StreamConfig *config, ApiCall *call) {
    AssetFacts facts = {.group = asset->group,
                        .created_ns = asset->created_ns,
                        .is_update = config != NULL,
                        .assignment = *next};
    Proposal *proposal = catalog_new_proposal(catalog, call);
    Buf payload = {0};

    if (next->rescue != RESCUE_SEEDED && begins_group_of_restored(catalog, asset))
        facts.assignment.is_restored = true;
    ASSERT(assignment_check(&asset->assignment, &facts.assignment) == NULL);
    proposal_reserve(proposal, config ? config : asset->config, asset->config);
    proposal->replica_bytes = asset->bytes;
    proposal_assign(catalog, proposal, next, &asset->assignment);
    asset_facts_write(&payload, &facts, config ? config : asset->config);
    asset->proposed_ns = catalog->js->home->now_ns;
    catalog_append(catalog, proposal, RECORD_ASSIGNMENT, asset_key(asset), buf_slice(&payload));
    buf_done(&payload);
}

void reassign_apply(Catalog *catalog, const AssetFacts *facts, StreamConfig *config,
                    int64_t time_ns, ApiCall *call) {
    Asset *asset = map64_get(&catalog->by_group, facts->group);

    if (!asset || !catalog->members || facts->assignment.epoch != asset->assignment.epoch + 1 ||
        (facts->is_update && catalog_overlaps(catalog, asset_account(asset), config))) {
        stream_config_free(config);
        if (call) /* another entry came between: it is decided anew */
            api_move(call, call->home);
        return;
    }
    if (facts->assignment.origin_count > 0 && !asset->origin)
        asset->origin = stream_config_copy(asset->config);
    if (facts->is_update && catalog->is_started)
        change_log_update(&(LoggedChange){asset_account(asset), config->name, time_ns, call},
                          asset->config, config);
    if (facts->is_update)
        catalog_change_config(catalog, asset, config);
    else
        stream_config_free(config);
    reassign(catalog, asset, &facts->assignment);
    if (call && !call_is_update(call))
        api_reply_success(call);
    else if (catalog->is_started && (call || facts->is_update))
        catalog_tell_config(catalog, asset, call);
}

/* ---- the replica on this server ---- */

typedef struct AssignMail {
    Mail mail;
    uint32_t group;
    size_t account;
    int64_t created_ns;
    StreamConfig *config, *origin;
    Assignment assignment;
    uint64_t own; /* 0: none any more */
    bool is_replaced, is_parked;
    Removal removal; /* of the one that is replaced */
} AssignMail;

static void assign_arrived(Worker *here, Mail *mail) {
    AssignMail *news = CONTAINER_OF(mail, AssignMail, mail);
    JetStream *js = here->jetstream;
    Stream *stream = map64_get(&js->streams, news->group);
    Account *account = news->is_parked ? NULL : bus_account(here->bus, news->account);
    StreamRef *ref = account ? jetstream_find(js, account, news->config->name) : NULL;

    if (stream && news->is_parked && stream->account != js->system)
        stream = NULL; /* its account has come since, and it was made as the catalog has it now */
    if (stream && news->is_replaced) {
        if (ref)
            ref->stream = NULL;
        stream_discard(stream, &news->removal);
        stream = NULL;
    }
    if (!stream && news->own && ref)
        ref->stream = stream = stream_new(js, account, news->group,
                                          stream_config_copy(news->config), news->created_ns);
    if (stream && stream->group.has_lost_replica && news->own && ref)
        ref->stream = stream; /* the start has held it back */
    if (stream)
        stream_assign(stream, &news->assignment, news->own, news->origin, false);
    stream_config_free(news->config);
    stream_config_free(news->origin);
    mem_free(news);
}

static void tell_home(Catalog *catalog, const Asset *asset, bool is_replaced,
                      const Removal *removal) {
    Worker *here = catalog->js->home;
    AssignMail *news = mem_alloc(sizeof *news);

    *news = (AssignMail){
        .mail = {.arrive = assign_arrived},
        .group = asset->group,
        .account = asset->account ? account_index(asset->account) : 0,
        .created_ns = asset->created_ns,
        .config = stream_config_copy(asset->config),
        .origin = asset->origin ? stream_config_copy(asset->origin) : NULL,
        .assignment = asset->assignment,
        .own = catalog_own_replica(catalog, asset),
        .is_replaced = is_replaced,
        .removal = *removal,
        .is_parked = !asset->account,
    };
    worker_post(here, jetstream_home_of(here, asset->group), &news->mail);
}

static void follow_in_recovery(Catalog *catalog, const Asset *asset, bool is_replaced,
                               const Removal *removal) {
    Stream *stream = catalog_stream_of(catalog, asset->group);

    if (stream && is_replaced)
        stream_discard(stream, removal);
    if (!stream || is_replaced)
        (void)catalog_make_stream(catalog, asset);
    else
        stream_replicate(stream);
}

void reassign(Catalog *catalog, Asset *asset, const Assignment *next) {
    uint32_t server = members_own_number(catalog->members);
    uint64_t before = assignment_replica_on(&asset->assignment, server);
    uint64_t after = assignment_replica_on(next, server);
    const Removal removal =
        removal_of_assignment(asset_account(asset), &asset->assignment, next, before);

    if (!assignment_is_replicated(&asset->assignment) && catalog->is_started) /* it serves on */
        (void)leads_note(&catalog->leads, asset->group,
                         replica_server(asset->assignment.replicas[0]), 0);
    if (before && (next->rescue != RESCUE_NONE || assignment_marks(next, before) & MARK_LOST))
        catalog->has_seen_repairs_end = false;
    catalog_count_replicas(catalog, asset, -1);
    asset->assignment = *next;
    alternates_note(catalog, asset, true);
    catalog_count_replicas(catalog, asset, 1);
    asset->reassigned_ns = catalog->js->home->now_ns;
    catalog->has_changed_members = true;
    asset->proposed_ns = 0;
    if (next->change == CHANGE_NONE)
        asset->spared = 0;
    mem_free(asset->reports);
    asset->reports = NULL;
    if (next->origin_count == 0) {
        stream_config_free(asset->origin);
        asset->origin = NULL;
    }
    reconciler_wake(catalog, asset);
    if (!catalog->is_started) {
        follow_in_recovery(catalog, asset, before != after, &removal);
        return;
    }
    if (before || after)
        tell_home(catalog, asset, before != after, &removal);
    if (asset->account)
        catalog_tell_led(catalog, asset);
}
