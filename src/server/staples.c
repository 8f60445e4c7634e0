#include "server/staples.h"

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "proto/timefmt.h"
#include "tls/tls_staple.h"

/* Asked again when half of the time has passed that an answer holds. */
#define USUAL_NS ((uint64_t)24 * 3600 * NS_PER_S)
#define LEAST_NS ((uint64_t)120 * NS_PER_S)

enum { DOORS = 5 };

/* Of one door. */
typedef struct Staple {
    OffloadJob job; /* first */
    Staples *staples;
    TlsContext *context; /* a reference */
    const char *door;
    Arena *arena; /* urls */
    Slice *urls;
    size_t url_count;
    bool ends_server; /* when the certificate is not good */
    bool is_asking, is_gone;
    Timer timer;
    Buf why;
    Status status;
    TlsStapleState state;
    int64_t next_ns;
} Staple;

struct Staples {
    Worker *home;
    Offload *offload;
    void (*on_revoked)(void *cookie);
    void *cookie;
    VEC(Staple *) all; /* those that are gone too, while they ask */
};

Staples *staples_new(Worker *main, Offload *offload, void (*on_revoked)(void *cookie),
                     void *cookie) {
    Staples *staples = mem_zalloc(sizeof *staples);
    staples->home = main;
    staples->offload = offload;
    staples->on_revoked = on_revoked;
    staples->cookie = cookie;
    return staples;
}

static void staple_free(Staple *staple) {
    timer_cancel(staple->staples->home, &staple->timer);
    tls_context_unref(staple->context);
    arena_free(staple->arena);
    buf_done(&staple->why);
    mem_free(staple);
}

void staples_free(Staples *staples) {
    if (staples == NULL)
        return;
    for (size_t i = 0; i < staples->all.len; i++)
        staple_free(staples->all.at[i]);
    vec_done(&staples->all);
    mem_free(staples);
}

/* ---- asking ---- */

static void run(OffloadJob *job) {
    Staple *staple = CONTAINER_OF(job, Staple, job);
    buf_clear(&staple->why);
    staple->next_ns = 0;
    staple->status = tls_renew_staple(staple->context, staple->urls, staple->url_count,
                                      &staple->why, &staple->state, &staple->next_ns);
}

static uint64_t until_next(const Staple *staple) {
    int64_t left_ns = (staple->next_ns - clock_wall_ns()) / 2;
    if (staple->status == OK && staple->next_ns == 0)
        return USUAL_NS;
    return left_ns > (int64_t)LEAST_NS ? (uint64_t)left_ns : LEAST_NS;
}

static void tell(const Staple *staple, uint64_t again_ns) {
    static const char *const states[] = {"good", "revoked", "unknown"};
    const Slice file = tls_context_term(staple->context).file;
    Buf text = {0};
    duration_write(&text, (int64_t)(again_ns / NS_PER_S * NS_PER_S));
    if (staple->status != OK)
        LOG_ERR("Bad OCSP status update for certificate", "'%.*s': %.*s, trying again in %s",
                SLICE_ARG(file), SLICE_ARG(buf_slice(&staple->why)), buf_text(&text));
    else if (staple->state != TLS_STAPLE_GOOD)
        LOG_ERR("Received OCSP status for", "%s certificate '%.*s': %s", staple->door,
                SLICE_ARG(file), states[staple->state]);
    else
        LOG_INFO("Received OCSP status for", "%s certificate '%.*s': good, checking again in %s",
                 staple->door, SLICE_ARG(file), buf_text(&text));
    buf_done(&text);
}

static void forget(Staples *staples, const Staple *staple) {
    for (size_t i = 0; i < staples->all.len; i++)
        if (staples->all.at[i] == staple) {
            vec_remove_unordered(&staples->all, i);
            return;
        }
}

static void done(Worker *here, OffloadJob *job) {
    Staple *staple = CONTAINER_OF(job, Staple, job);
    Staples *staples = staple->staples;
    staple->is_asking = false;
    if (staple->is_gone) {
        forget(staples, staple);
        staple_free(staple);
        return;
    }
    uint64_t again_ns = until_next(staple);
    tell(staple, again_ns);
    timer_set(here, &staple->timer, clock_mono_ns() + again_ns);
    if (staple->status == OK && staple->state != TLS_STAPLE_GOOD && staple->ends_server)
        staples->on_revoked(staples->cookie);
}

static void on_timer(Timer *timer) {
    Staple *staple = CONTAINER_OF(timer, Staple, timer);
    staple->is_asking = true;
    offload_submit(staple->staples->offload, &staple->job);
}

/* ---- configuration ---- */

static void begin(Staples *staples, TlsContext *context, const char *door,
                  const OcspOptions *options) {
    Staple *staple = mem_zalloc(sizeof *staple);
    staple->job = (OffloadJob){.run = run, .done = done, .home = staples->home};
    staple->staples = staples;
    staple->context = tls_context_ref(context);
    staple->door = door;
    staple->ends_server = options->mode == OCSP_ALWAYS || options->mode == OCSP_MUST;
    staple->arena = arena_new_small();
    staple->url_count = options->urls.count;
    staple->urls = arena_alloc(staple->arena, (options->urls.count + 1) * sizeof *staple->urls);
    for (size_t i = 0; i < options->urls.count; i++)
        staple->urls[i] = arena_copy(staple->arena, options->urls.at[i]);
    timer_init(&staple->timer, on_timer);
    vec_push(&staples->all, staple);
    on_timer(&staple->timer);
}

/* What was known of the same certificate is shown until there is an answer. */
static void inherit(const Staples *staples, TlsContext *context) {
    for (size_t i = 0; i < staples->all.len; i++)
        tls_inherit_staple(context, staples->all.at[i]->context);
}

static void leave_all(Staples *staples, size_t count) {
    for (size_t i = count; i-- > 0;) {
        Staple *staple = staples->all.at[i];
        staple->is_gone = true;
        if (staple->is_asking)
            continue;
        vec_remove_unordered(&staples->all, i);
        staple_free(staple);
    }
}

void staples_configure(Staples *staples, const Options *options) {
    const struct {
        TlsContext *context;
        const char *door;
    } doors[DOORS] = {{options->tls.context, "Client"},
                      {options->websocket.tls.context, "Websocket"},
                      {options->mqtt.tls.context, "MQTT"},
                      {options->leafnodes.tls.context, "Leafnode"},
                      {options->cluster.tls.context, "Router"}};
    size_t before = staples->all.len;
    for (size_t i = 0; i < DOORS; i++) {
        TlsContext *context = doors[i].context;
        bool must = context && tls_must_staple(context);
        if (must && options->ocsp.mode == OCSP_NEVER)
            LOG_WARNING("Certificate has MustStaple but OCSP is disabled:", "%.*s",
                        SLICE_ARG(tls_context_term(context).file));
        if (!context || options->ocsp.mode == OCSP_NEVER ||
            (!must && options->ocsp.mode != OCSP_ALWAYS))
            continue;
        inherit(staples, context);
        begin(staples, context, doors[i].door, &options->ocsp);
    }
    leave_all(staples, before);
}
