/* The timer that drives changes of replicas and of the meta group's members.
 *
 * A stream's new leader must not act on an older assignment than its predecessor did: it might
 * hand the stream to replicas that the catalog is about to delete. So the catalog notes the term in
 * which the stream is led here, confirms that it is current, and probes with that term only then.
 * The same holds for the config: older limits would remove messages.
 *
 * An unreplicated stream may have been deleted, or given up, while its server was down. So after a
 * start it is in doubt until the catalog is current, or until START_WAIT_NS have passed. Requests
 * for it wait as long, and so do those for streams that the server does not know
 * (jetstream_awaits_catalog). A damaged catalog may also have forgotten that the stream was scaled
 * or moved, so then the doubt lasts until the catalog is healed. It returns if a peer reveals the
 * damage after the wait.
 */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/vec.h"
#include "io/clock.h"
#include "jetstream/catalog/catalog_cluster.h"
#include "jetstream/catalog/meta_members.h"
#include "jetstream/catalog/reassign.h"
#include "jetstream/lifecycle/stream_assignment.h"
#include "journal/replica.h"

#define BUSY_NS  ((uint64_t)50 * NS_PER_MS)
#define IDLE_NS  ((uint64_t)1 * NS_PER_S)
#define SWEEP_NS ((uint64_t)3 * NS_PER_S)
/* Longer than an election takes. */
#define START_WAIT_NS ((uint64_t)3 * NS_PER_S)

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
    JournalRead read;
    VEC(LedStream) led; /* wait for read */
    JournalRead lead_read;
    VEC(LedStream) new_leads;
    size_t leads_asked; /* the first so many wait for lead_read, the others for the next one */
    JournalRead start_read;
    bool is_unconfirmed;     /* unreplicated streams wait for start_read, */
    bool holds_streams;      /* and there are some */
    bool serves_unconfirmed; /* they have waited in vain, and no meta leader has come since */
    bool is_starting;        /* requests wait for start_read, */
    uint64_t start_until_ns; /* at most until then; 0 before the first tick */
} Reconciler;

static void end_start(Worker *here, Mail *mail) {
    JetStream *js = here->jetstream;

    mem_free(mail);
    if (!js)
        return;
    js->is_starting = false;
    waits_end(&js->catalog_waits, WAIT_READY);
}

static void end_doubts(Worker *here, Mail *mail) {
    JetStream *js = here->jetstream;
    uint64_t group;
    void *value;

    for (size_t at = 0; js && map64_next(&js->streams, &at, &group, &value);) {
        Stream *stream = value;
        if (stream->is_in_doubt && !stream_is_outdated(stream))
            stream_doubt(stream, false);
    }
    end_start(here, mail);
}

static void renew_doubts(Worker *here, Mail *mail) {
    JetStream *js = here->jetstream;
    uint64_t group;
    void *value;

    mem_free(mail);
    for (size_t at = 0; js && map64_next(&js->streams, &at, &group, &value);) {
        Stream *stream = value;
        if (stream->is_started && !stream->is_replicated)
            stream_doubt(stream, true);
    }
}

static void run_on_workers(Reconciler *reconciler, void (*run)(Worker *here, Mail *mail)) {
    Worker *home = reconciler->catalog->js->home;

    for (unsigned i = 0; i < home->count; i++) {
        Mail *mail = mem_zalloc(sizeof *mail);
        mail->arrive = run;
        worker_post(home, home->all[i], mail);
    }
    worker_fence(home);
}

static void end_start_wait(JournalRead *read) {
    Reconciler *reconciler = CONTAINER_OF(read, Reconciler, start_read);

    list_remove(&read->link);
    reconciler->holds_streams = reconciler->is_unconfirmed = reconciler->is_starting = false;
    run_on_workers(reconciler, end_doubts);
}

static bool has_lost_creation(const Catalog *catalog) {
    return !catalog->group.replica && catalog->members && promise_has_lost_creation(catalog);
}

static void warn_of_lasting_doubt(void) {
    LOG_WARNING("JetStream serves no stream with one replica until the catalog is healed", "%s",
                "the store may have forgotten that they were moved or scaled");
}

/* No meta leader has confirmed the catalog in time. */
static void give_up_start_wait(Reconciler *reconciler) {
    const Catalog *catalog = reconciler->catalog;

    if (!journal_is_damaged(&catalog->group) && !has_lost_creation(catalog)) {
        if (reconciler->holds_streams)
            LOG_WARNING("JetStream serves streams with one replica without a meta leader", "%s",
                        "they may have been deleted meanwhile");
        reconciler->serves_unconfirmed = reconciler->holds_streams;
        end_start_wait(&reconciler->start_read);
    } else if (reconciler->is_starting) {
        if (reconciler->holds_streams)
            warn_of_lasting_doubt();
        reconciler->is_starting = false;
        run_on_workers(reconciler, end_start);
    }
}

static void hold_streams_again(Reconciler *reconciler) {
    reconciler->serves_unconfirmed = false;
    reconciler->holds_streams = reconciler->is_unconfirmed = true;
    warn_of_lasting_doubt();
    run_on_workers(reconciler, renew_doubts);
}

void reconciler_hold(Catalog *catalog, Stream *stream) {
    Reconciler *reconciler = catalog->reconciler;

    if (!reconciler || !reconciler->is_unconfirmed || stream->is_replicated ||
        (!catalog->group.replica && !has_lost_creation(catalog)))
        return;
    stream_doubt(stream, true);
    reconciler->holds_streams = true;
}

/* In set-up. */
static void begin_start_wait(Reconciler *reconciler) {
    Catalog *catalog = reconciler->catalog;
    Worker *home = catalog->js->home;
    Slice key;
    void *value;

    reconciler->is_starting = reconciler->is_unconfirmed = true;
    for (unsigned i = 0; i < home->count; i++)
        home->all[i]->jetstream->is_starting = true;
    for (size_t at = 0; map_next(&catalog->assets, &at, &key, &value);) {
        Stream *stream = catalog_stream_of(catalog, ((const Asset *)value)->group);
        if (stream && stream->is_started)
            reconciler_hold(catalog, stream);
    }
}

bool reconciler_holds_streams(const Catalog *catalog) {
    return catalog->reconciler && catalog->reconciler->holds_streams;
}

void reconciler_note_meta_leader(Catalog *catalog) {
    Reconciler *reconciler = catalog->reconciler;

    if (!reconciler)
        return;
    reconciler->serves_unconfirmed = false;
    if (!reconciler->is_unconfirmed)
        return;
    list_remove(&reconciler->start_read.link);
    journal_confirm(catalog->js->journal, &catalog->group, &reconciler->start_read);
}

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

/* False: nothing is left to do for the asset. */
static bool visit(Reconciler *reconciler, Asset *asset) {
    Catalog *catalog = reconciler->catalog;
    bool needs_repair = repair_is_due(catalog, asset);

    if (needs_repair && catalog_is_leading(catalog))
        repair_placement(catalog, asset);
    if (asset->assignment.change == CHANGE_NONE)
        return needs_repair;
    reconciler->is_busy = true;
    if (!catalog_is_here(catalog, asset))
        return true;
    if (!catalog_is_led(catalog, asset) || catalog_remote_of(catalog, asset))
        replica_probe(catalog, asset, 0);
    else if (!link_is_listed(&reconciler->read.link))
        vec_push(&reconciler->led,
                 ((LedStream){asset->group, leads_term(&catalog->leads, asset->group)}));
    return true;
}

static void visit_some(Reconciler *reconciler) {
    Catalog *catalog = reconciler->catalog;
    const Link *last = catalog->unsettled.prev;
    bool is_confirming = link_is_listed(&reconciler->read.link);
    Link *link = NULL;

    if (!is_confirming)
        vec_clear(&reconciler->led);
    for (int i = 0; i < ASSETS_PER_TICK && link != last; i++) {
        link = list_pop_front(&catalog->unsettled);
        if (!link)
            break;
        if (visit(reconciler, CONTAINER_OF(link, Asset, unsettled)))
            list_push_back(&catalog->unsettled, link);
    }
    if (!is_confirming && reconciler->led.len > 0)
        journal_confirm(catalog->js->journal, &catalog->group, &reconciler->read);
}

static void on_timer(Timer *timer) {
    Reconciler *reconciler = CONTAINER_OF(timer, Reconciler, timer);
    Catalog *catalog = reconciler->catalog;
    Worker *home = catalog->js->home;

    if (reconciler->start_until_ns == 0)
        reconciler->start_until_ns = home->now_ns + START_WAIT_NS;
    if (reconciler->is_unconfirmed && home->now_ns >= reconciler->start_until_ns)
        give_up_start_wait(reconciler);
    if (reconciler->serves_unconfirmed && journal_is_damaged(&catalog->group))
        hold_streams_again(reconciler);
    reconciler->is_busy = false;
    if (catalog->group.replica && !catalog->seat.is_removed) {
        reconciler->is_busy = catalog_is_leading(catalog) && meta_members_tick(catalog);
        reconciler->is_busy |= meta_rescue_tick(catalog);
        visit_some(reconciler);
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

    if (asset && !link_is_listed(&asset->unsettled))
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
    reconciler->start_read.ready = end_start_wait;
    link_init(&reconciler->start_read.link);
    timer_init(&reconciler->timer, on_timer);
    catalog->reconciler = reconciler;
    begin_start_wait(reconciler);
    reconciler_wake(catalog, NULL);
}

void reconciler_stop(Catalog *catalog) {
    Reconciler *reconciler = catalog->reconciler;

    timer_cancel(catalog->js->home, &reconciler->timer);
    list_remove(&reconciler->read.link);
    list_remove(&reconciler->lead_read.link);
    list_remove(&reconciler->start_read.link);
    vec_done(&reconciler->led);
    vec_done(&reconciler->new_leads);
    mem_free(reconciler);
    catalog->reconciler = NULL;
}
