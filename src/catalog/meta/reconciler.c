/* The timer that drives changes of replicas and of the meta group's members.
 *
 * A stream's new leader must not act on an older assignment than its predecessor did: it might
 * hand the stream to replicas that the catalog is about to delete. So the catalog notes the term in
 * which the stream is led here, confirms that it is current, and probes with that term only then.
 * The same holds for the config: older limits would remove messages. */
#include <string.h>

#include "base/mem.h"
#include "base/vec.h"
#include "catalog/health/health.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/membership.h"
#include "catalog/meta/meta_members.h"
#include "catalog/meta/read_placement.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/restore_log.h"
#include "catalog/meta/start_wait.h"
#include "catalog/placeholder.h"
#include "catalog/plan/leader_balance.h"
#include "catalog/plan/take_back.h"
#include "catalog/plan/upkeep.h"
#include "io/clock.h"
#include "journal/raft/replica.h"

#define BUSY_NS  ((uint64_t)50 * NS_PER_MS)
#define IDLE_NS  ((uint64_t)1 * NS_PER_S)
#define SWEEP_NS ((uint64_t)3 * NS_PER_S)

enum { ASSETS_PER_TICK = 256 }; /* the others have their turn in the next ticks */

typedef struct LedStream {
    uint32_t group;
    uint64_t term;
} LedStream;

typedef struct Reconciler {
    Catalog *catalog;
    Timer timer;
    bool is_busy;
    uint64_t swept_ns;
    Upkeep upkeep;
    LeaderBalance leaders;
    RestoreLog restore_log;
    JournalRead read;
    VEC(LedStream) led; /* wait for read */
    JournalRead lead_read;
    VEC(LedStream) new_leads;
    size_t leads_asked; /* the first so many wait for lead_read, the others for the next one */
} Reconciler;

static void on_confirmed(JournalRead *read) {
    Reconciler *reconciler = CONTAINER_OF(read, Reconciler, read);

    for (size_t i = 0; i < reconciler->led.len; i++) {
        Asset *asset = map64_get(&reconciler->catalog->by_group, reconciler->led.at[i].group);
        if (asset)
            replica_probe(reconciler->catalog, asset, reconciler->led.at[i].term);
    }
}

static void confirm_new_leads(Reconciler *reconciler) {
    Catalog *catalog = reconciler->catalog;

    if (reconciler->new_leads.len == 0 || link_is_listed(&reconciler->lead_read.link))
        return;
    reconciler->leads_asked = reconciler->new_leads.len;
    journal_confirm(catalog->js->journal, &catalog->group, &reconciler->lead_read);
}

static void on_leads_confirmed(JournalRead *read) {
    Reconciler *reconciler = CONTAINER_OF(read, Reconciler, lead_read);
    Catalog *catalog = reconciler->catalog;
    size_t asked = reconciler->leads_asked;

    for (size_t i = 0; i < asked; i++) {
        LedStream led = reconciler->new_leads.at[i];
        const Asset *asset = map64_get(&catalog->by_group, led.group);
        if (!leads_note_current(&catalog->leads, led.group, led.term) || !asset || !asset->account)
            continue;
        catalog_tell_config(catalog, asset, NULL);
        catalog_release(catalog, asset);
    }
    reconciler->new_leads.len -= asked;
    memmove(reconciler->new_leads.at, reconciler->new_leads.at + asked,
            reconciler->new_leads.len * sizeof *reconciler->new_leads.at);
    confirm_new_leads(reconciler);
}

void reconciler_note_lead(Catalog *catalog, uint32_t group, uint64_t term) {
    if (!catalog->reconciler)
        return;
    vec_push(&catalog->reconciler->new_leads, ((LedStream){group, term}));
    confirm_new_leads(catalog->reconciler);
}

/* planner: of this tick, or zero until it is needed. False: nothing is left to do for the asset. */
static bool visit(Reconciler *reconciler, Planner *planner, Asset *asset) {
    Catalog *catalog = reconciler->catalog;
    const bool needs_repair =
        repair_is_due(catalog, asset) || read_placement_is_due(catalog, asset);

    if (catalog_is_leading(catalog) && (needs_repair || asset->assignment.change != CHANGE_NONE)) {
        if (!planner->servers) {
            *planner = catalog_planner(catalog);
            catalog_count_incoming(catalog, planner);
        }
        if (!take_back_if_full(catalog, planner, asset) && needs_repair)
            (void)repair_placement(catalog, planner, asset);
    }
    if (asset->assignment.change == CHANGE_NONE)
        return needs_repair;
    reconciler->is_busy = true;
    if (!catalog_is_here(catalog, asset))
        return true;
    replica_probe(catalog, asset, 0);
    if (catalog_is_led(catalog, asset) && !catalog_remote_of(catalog, asset) &&
        !link_is_listed(&reconciler->read.link))
        vec_push(&reconciler->led,
                 ((LedStream){asset->group, leads_term(&catalog->leads, asset->group)}));
    return true;
}

static void visit_some(Reconciler *reconciler) {
    Catalog *catalog = reconciler->catalog;
    const Link *last = catalog->unsettled.prev;
    bool is_confirming = link_is_listed(&reconciler->read.link);
    Planner planner = {0};
    Link *link = NULL;

    if (!is_confirming)
        vec_clear(&reconciler->led);
    for (int i = 0; i < ASSETS_PER_TICK && link != last; i++) {
        link = list_pop_front(&catalog->unsettled);
        if (!link)
            break;
        if (visit(reconciler, &planner, CONTAINER_OF(link, Asset, unsettled)))
            list_push_back(&catalog->unsettled, link);
    }
    if (!is_confirming && reconciler->led.len > 0)
        journal_confirm(catalog->js->journal, &catalog->group, &reconciler->read);
}

static void on_timer(Timer *timer) {
    Reconciler *reconciler = CONTAINER_OF(timer, Reconciler, timer);
    Catalog *catalog = reconciler->catalog;
    Worker *home = catalog->js->home;

    start_wait_tick(catalog);
    reconciler->is_busy = false;
    if (catalog->group.replica && !catalog_is_removed(catalog)) {
        reconciler->is_busy = catalog_is_leading(catalog) && meta_members_tick(catalog);
        reconciler->is_busy |= meta_rescue_tick(catalog);
        membership_update(catalog);
        reconciler->is_busy |= upkeep_tick(&reconciler->upkeep, catalog);
        visit_some(reconciler);
        reconciler->is_busy |= leader_balance_tick(&reconciler->leaders, catalog);
        health_tick(catalog);
        restore_log_tick(&reconciler->restore_log, catalog);
        confirm_new_leads(reconciler); /* a replica that was renewed has dropped the read */
        if (home->now_ns - reconciler->swept_ns >= SWEEP_NS) {
            reconciler->swept_ns = home->now_ns;
            replica_probe_damaged(catalog);
        }
    }
    timer_set(home, timer,
              reconciler->is_busy ? home->now_ns + BUSY_NS
                                  : clock_next_multiple_ns(home->now_ns, IDLE_NS));
}

void reconciler_wake(Catalog *catalog, Asset *asset) {
    Reconciler *reconciler = catalog->reconciler;

    if (asset && !link_is_listed(&asset->unsettled) && !asset_is_placeholder(catalog, asset))
        list_push_back(&catalog->unsettled, &asset->unsettled);
    if (!reconciler || reconciler->is_busy)
        return;
    reconciler->is_busy = true;
    timer_set(catalog->js->home, &reconciler->timer, catalog->js->home->now_ns);
}

void reconciler_start(Catalog *catalog) {
    Reconciler *reconciler = mem_zalloc(sizeof *reconciler);

    reconciler->catalog = catalog;
    reconciler->read.ready = on_confirmed;
    link_init(&reconciler->read.link);
    reconciler->lead_read.ready = on_leads_confirmed;
    link_init(&reconciler->lead_read.link);
    timer_init(&reconciler->timer, on_timer);
    catalog->reconciler = reconciler;
    reconciler_wake(catalog, NULL);
}

void reconciler_stop(Catalog *catalog) {
    Reconciler *reconciler = catalog->reconciler;

    timer_cancel(catalog->js->home, &reconciler->timer);
    list_remove(&reconciler->read.link);
    list_remove(&reconciler->lead_read.link);
    leader_balance_done(&reconciler->leaders);
    vec_done(&reconciler->led);
    vec_done(&reconciler->new_leads);
    mem_free(reconciler);
    catalog->reconciler = NULL;
}
