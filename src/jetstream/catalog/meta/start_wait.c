#include "jetstream/catalog/meta/start_wait.h"

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "jetstream/catalog/meta/catalog_cluster.h"
#include "jetstream/lifecycle/stream_assignment.h"
#include "jetstream/stream/stream_write.h"
#include "journal/raft/replica.h"

/* Longer than an election takes. */
#define START_WAIT_NS ((uint64_t)3 * NS_PER_S)

typedef enum StartPhase {
    START_WAITING,  /* unreplicated streams are in doubt, and requests wait */
    START_NO_CLOCK, /* the same; the catalog is confirmed, but no other server's clock is heard */
    START_DAMAGED,  /* the doubt lasts, and requests fail */
    START_UNCONFIRMED, /* the streams have waited in vain, and serve; no meta leader has come */
    START_OVER,
} StartPhase;

typedef struct StartWait {
    Catalog *catalog;
    StartPhase phase;
    bool has_streams;  /* it has put some in doubt */
    uint64_t until_ns; /* of START_WAITING; 0 before the first tick */
    JournalRead read;
} StartWait;

static void end_start(Worker *here, Mail *mail) {
    JetStream *js = here->jetstream;

    mem_free(mail);
    if (!js)
        return;
    js->is_starting = false;
    waits_end(&js->catalog_waits, WAIT_READY);
}

static void end_clock_wait(JetStream *js) {
    uint64_t group;
    void *value;

    if (!js || !js->awaits_clock)
        return;
    js->awaits_clock = false;
    for (size_t at = 0; map64_next(&js->streams, &at, &group, &value);) {
        Stream *stream = value;
        if (stream->is_started && !stream->is_replicated && !stream->group.in_flight)
            stream_expire_overdue(stream);
    }
}

static void end_doubts(Worker *here, Mail *mail) {
    JetStream *js = here->jetstream;
    uint64_t group;
    void *value;

    end_clock_wait(js);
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

static void run_on_workers(const Catalog *catalog, void (*run)(Worker *here, Mail *mail)) {
    Worker *home = catalog->js->home;

    for (unsigned i = 0; i < home->count; i++) {
        Mail *mail = mem_zalloc(sizeof *mail);
        mail->arrive = run;
        worker_post(home, home->all[i], mail);
    }
    worker_fence(home);
}

static bool is_doubting(const StartWait *wait) {
    return wait && (wait->phase == START_WAITING || wait->phase == START_NO_CLOCK ||
                    wait->phase == START_DAMAGED);
}

static void serve_streams(StartWait *wait, StartPhase phase) {
    list_remove(&wait->read.link);
    wait->phase = phase;
    run_on_workers(wait->catalog, end_doubts);
}

static void serve_if_clock_is_known(StartWait *wait) {
    const JetStream *js = wait->catalog->js;

    if (wait->has_streams && jetstream_is_clustered(js) && cluster_clock_is_awaited(js->clock) &&
        js->home->now_ns < wait->until_ns)
        wait->phase = START_NO_CLOCK;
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
    run_on_workers(wait->catalog, wait->phase == START_WAITING ? end_start : renew_doubts);
    wait->phase = START_DAMAGED;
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
    if (!is_doubting(catalog->start_wait) || stream->is_replicated ||
        !catalog->js->options->links || (!catalog->group.replica && !has_lost_creation(catalog)))
        return;
    stream_doubt(stream, true);
    catalog->start_wait->has_streams = true;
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
        wait->phase = START_OVER;
    }
}

void start_wait_new(Catalog *catalog) {
    StartWait *wait = catalog->start_wait = mem_alloc(sizeof *wait);
    Worker *home = catalog->js->home;
    Slice key;
    void *value;

    *wait = (StartWait){.catalog = catalog, .phase = START_WAITING, .read.ready = on_confirmed};
    link_init(&wait->read.link);
    for (unsigned i = 0; i < home->count; i++)
        home->all[i]->jetstream->is_starting = true;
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
