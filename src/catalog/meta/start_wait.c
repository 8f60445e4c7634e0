#include "catalog/meta/start_wait.h"

#include "base/log.h"
#include "base/mem.h"
#include "catalog/meta/catalog_cluster.h"
#include "io/clock.h"
#include "journal/raft/replica.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/write/stream_write.h"

/* Longer than an election takes. */
#define START_WAIT_NS ((uint64_t)3 * NS_PER_S)

typedef struct StartWait {
    Catalog *catalog;
    StartPhase phase;
    bool has_streams;  /* it has held some back */
    uint64_t until_ns; /* of START_WAITING; 0 before the first tick */
    JournalRead read;
} StartWait;

typedef struct PhaseMail {
    Mail mail;
    StartPhase phase;
} PhaseMail;

static bool holds_streams(StartPhase phase) {
    return phase == START_WAITING || phase == START_NO_CLOCK || phase == START_DAMAGED;
}

static void end_clock_wait(JetStream *js) {
    uint64_t group;
    void *value;

    if (!js->awaits_clock)
        return;
    js->awaits_clock = false;
    for (size_t at = 0; map64_next(&js->streams, &at, &group, &value);) {
        Stream *stream = value;
        if (stream->is_started && !stream->is_replicated && !stream->group.in_flight)
            stream_expire_overdue(stream);
    }
}

static void on_phase(Worker *here, Mail *mail) {
    PhaseMail *news = CONTAINER_OF(mail, PhaseMail, mail);
    const StartPhase phase = news->phase;
    JetStream *js = here->jetstream;

    mem_free(news);
    if (!js)
        return;
    js->start_phase = phase;
    if (!holds_streams(phase))
        end_clock_wait(js);
    streams_update_serving(js);
    if (phase == START_NO_CLOCK)
        return;
    js->is_starting = false;
    waits_end(&js->catalog_waits, WAIT_READY);
}

static void set_phase(StartWait *wait, StartPhase phase) {
    Worker *home = wait->catalog->js->home;

    if (phase == wait->phase)
        return;
    wait->phase = phase;
    for (unsigned i = 0; i < home->count; i++) {
        PhaseMail *news = mem_alloc(sizeof *news);
        *news = (PhaseMail){{.arrive = on_phase}, phase};
        worker_post(home, home->all[i], &news->mail);
    }
    worker_fence(home);
}

static bool is_doubting(const StartWait *wait) {
    return wait && holds_streams(wait->phase);
}

static void serve_streams(StartWait *wait, StartPhase phase) {
    list_remove(&wait->read.link);
    set_phase(wait, phase);
}

static void serve_if_clock_is_known(StartWait *wait) {
    const JetStream *js = wait->catalog->js;

    if (wait->has_streams && jetstream_is_clustered(js) && cluster_clock_is_awaited(js->clock) &&
        js->home->now_ns < wait->until_ns)
        set_phase(wait, START_NO_CLOCK);
    else
        serve_streams(wait, START_OVER);
}

static void on_confirmed(JournalRead *read) {
    serve_if_clock_is_known(CONTAINER_OF(read, StartWait, read));
}

static void doubt_until_healed(StartWait *wait) {
    if (wait->has_streams)
        LOG_WARNING(
            "JetStream serves no stream with one replica until the catalog is repaired:", "%s",
            "the store may have forgotten that they were moved or scaled. Start the other servers");
    set_phase(wait, START_DAMAGED);
}

static bool has_lost_creation(const Catalog *catalog) {
    return !catalog->group.replica && catalog->members && promise_has_lost_creation(catalog);
}

/* No meta leader has confirmed the catalog in time. */
static void give_up(StartWait *wait) {
    const Catalog *catalog = wait->catalog;

    if (!journal_is_damaged(&catalog->group) && !has_lost_creation(catalog)) {
        if (wait->has_streams)
            LOG_WARNING("JetStream serves streams with one replica without a meta leader:", "%s",
                        "they may have been deleted meanwhile");
        serve_streams(wait, wait->has_streams ? START_UNCONFIRMED : START_OVER);
    } else if (wait->phase == START_WAITING) {
        doubt_until_healed(wait);
    }
}

void start_wait_tick(Catalog *catalog) {
    StartWait *wait = catalog->start_wait;
    const uint64_t now_ns = catalog->js->home->now_ns;

    if (wait->until_ns == 0)
        wait->until_ns = now_ns + START_WAIT_NS;
    if (wait->phase == START_NO_CLOCK)
        serve_if_clock_is_known(wait);
    if (is_doubting(wait) && now_ns >= wait->until_ns)
        give_up(wait);
    if (wait->phase == START_UNCONFIRMED && journal_is_damaged(&catalog->group))
        doubt_until_healed(wait);
}

void start_wait_hold(Catalog *catalog, Stream *stream) {
    if (!catalog->start_wait || stream->is_replicated || !catalog->js->options->links ||
        (!catalog->group.replica && !has_lost_creation(catalog)))
        return;
    stream->predates_start = true;
    stream_update_serving(stream);
    catalog->start_wait->has_streams |= is_doubting(catalog->start_wait);
}

bool start_wait_holds_streams(const Catalog *catalog) {
    return is_doubting(catalog->start_wait) && catalog->start_wait->has_streams;
}

void start_wait_note_meta_leader(Catalog *catalog) {
    StartWait *wait = catalog->start_wait;

    if (is_doubting(wait)) {
        list_remove(&wait->read.link);
        journal_confirm(catalog->js->journal, &catalog->group, &wait->read);
    } else if (wait) {
        set_phase(wait, START_OVER);
    }
}

void start_wait_new(Catalog *catalog) {
    StartWait *wait = catalog->start_wait = mem_alloc(sizeof *wait);
    Worker *home = catalog->js->home;
    Slice key;
    void *value;

    *wait = (StartWait){.catalog = catalog, .phase = START_WAITING, .read.ready = on_confirmed};
    link_init(&wait->read.link);
    for (unsigned i = 0; i < home->count; i++) {
        home->all[i]->jetstream->is_starting = true;
        home->all[i]->jetstream->start_phase = START_WAITING;
    }
    for (size_t at = 0; map_next(&catalog->assets, &at, &key, &value);) {
        Stream *stream = catalog_stream_of(catalog, ((const Asset *)value)->group);
        if (stream && stream->is_started)
            start_wait_hold(catalog, stream);
    }
    for (unsigned i = 0; !wait->has_streams && i < home->count; i++)
        end_clock_wait(home->all[i]->jetstream);
}

void start_wait_free(Catalog *catalog) {
    list_remove(&catalog->start_wait->read.link);
    mem_free(catalog->start_wait);
    catalog->start_wait = NULL;
}
