#include "server/ocsp/staples.h"

#include <math.h>
#include <openssl/x509.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/disk.h"
#include "proto/timefmt.h"
#include "server/ocsp/ocsp_fetch.h"
#include "tls/tls_names.h"
#include "tls/tls_staple.h"

enum {
    THREADS = 2,
    RESPONDER_WAIT_S = 6,
    RELOAD_WAIT_S = 2, /* nobody is accepted meanwhile */
    CLOCK_SKEW_S = 300,
    RETRY_S = 30,              /* after a failure */
    RENEWAL_S_MAX = 24 * 3600, /* else when half of a response's time is left */
    RENEWAL_MS_MIN = 250,
};

/* Each certificate of each listener has one staple. */
typedef struct Staple {
    OffloadJob job; /* first */
    Staples *staples;
    TlsContext *context; /* a reference */
    const char *listener;
    size_t index; /* in context */
    TlsOwnCert own;
    Buf dir, path;         /* where it is stored; empty = nowhere */
    Buf shown;             /* the response in use */
    int64_t shown_until_s; /* its next update */
    Arena *arena;          /* urls */
    Slice *urls;
    size_t url_count;
    bool ends_server; /* when the certificate is not good */
    bool is_asking, is_gone;
    Timer timer;
    /* The job's while it is asking. */
    Buf why, fetched;
    Status status;
    TlsOcspResponse response;
} Staple;

struct Staples {
    Worker *home;
    Offload *offload;
    void (*on_revoked)(void *cookie);
    void *cookie;
    VEC(Staple *) all; /* those that are gone too, while they ask */
};

Staples *staples_new(Worker *main, void (*on_revoked)(void *cookie), void *cookie) {
    Staples *staples = mem_zalloc(sizeof *staples);
    staples->home = main;
    staples->offload = offload_new(THREADS);
    staples->on_revoked = on_revoked;
    staples->cookie = cookie;
    return staples;
}

static void staple_free(Staple *staple) {
    timer_cancel(staple->staples->home, &staple->timer);
    tls_context_unref(staple->context);
    arena_free(staple->arena);
    buf_done(&staple->why);
    buf_done(&staple->fetched);
    buf_done(&staple->shown);
    buf_done(&staple->dir);
    buf_done(&staple->path);
    mem_free(staple);
}

void staples_free(Staples *staples) {
    if (staples == NULL)
        return;
    offload_stop(staples->offload);
    for (size_t i = 0; i < staples->all.len; i++)
        staple_free(staples->all.at[i]);
    vec_done(&staples->all);
    mem_free(staples);
}

/* ---- asking ---- */

/* NULL: it can be shown, whatever status it tells. */
static const char *find_fault(const Staple *staple, Slice der, TlsOcspResponse *out) {
    Status status = tls_ocsp_verify(staple->own.link, der, out);
    if (status != OK)
        return status == ERR_DENIED ? "the response is not signed by the certificate's authority"
                                    : "the response says nothing about this certificate";
    return tls_ocsp_is_current(out, CLOCK_SKEW_S, INFINITY) ? NULL : "the response is out of date";
}

static Status fetch(Staple *staple, int wait_s) {
    const char *fault = "the certificate of its authority is neither behind it nor in ca_file";
    if (staple->own.link.issuer) {
        if (ocsp_fetch(staple->own.link, staple->urls, staple->url_count, wait_s, &staple->why,
                       &staple->fetched) != OK)
            return ERR_IO;
        fault = find_fault(staple, buf_slice(&staple->fetched), &staple->response);
    }
    buf_append(&staple->why, slice_of_text(fault));
    return fault ? ERR_SYNTAX : OK;
}

static void ask(Staple *staple, int wait_s) {
    buf_clear(&staple->why);
    buf_clear(&staple->fetched);
    staple->status = fetch(staple, wait_s);
    if (staple->status == OK && staple->path.len &&
        (disk_make_dirs(buf_text(&staple->dir)) != OK ||
         disk_write_file(buf_text(&staple->path), buf_slice(&staple->fetched), 0600) != OK))
        LOG_WARNING("Could not store the OCSP status in", "%s", buf_text(&staple->path));
}

static void run(OffloadJob *job) {
    ask(CONTAINER_OF(job, Staple, job), RESPONDER_WAIT_S);
}

static void show(Staple *staple, Slice der, int64_t until_s) {
    buf_clear(&staple->shown);
    buf_append(&staple->shown, der);
    staple->shown_until_s = until_s;
    tls_show_staple(staple->context, staple->index, der, until_s);
}

static bool show_stored(Staple *staple) {
    TlsOcspResponse response;
    char *der = NULL;
    size_t len = 0;
    bool is_good =
        staple->path.len && staple->own.link.issuer &&
        disk_read_file(buf_text(&staple->path), TLS_OCSP_RESPONSE_BYTES_MAX, &der, &len) == OK &&
        find_fault(staple, slice_from(der, len), &response) == NULL &&
        response.status == TLS_OCSP_GOOD && tls_ocsp_is_current(&response, 0, RENEWAL_S_MAX);
    if (is_good)
        show(staple, slice_from(der, len), response.next_update_s);
    mem_free(der);
    return is_good;
}

static int64_t ms_until_next(const Staple *staple) {
    const int64_t next_s = staple->response.next_update_s;
    const int64_t half_ms = (next_s * 1000 - clock_wall_ns() / NS_PER_MS) / 2;
    if (staple->status == OK && (next_s == 0 || half_ms / 1000 >= RENEWAL_S_MAX))
        return (int64_t)RENEWAL_S_MAX * 1000;
    if (staple->status != OK || half_ms <= 0)
        return (int64_t)RETRY_S * 1000;
    return half_ms < RENEWAL_MS_MIN ? RENEWAL_MS_MIN : half_ms;
}

/* Shows and logs what run has got, and plans the next. False: the server is to end. */
static bool take_result(Staple *staple) {
    const int64_t again_ns = ms_until_next(staple) * NS_PER_MS;
    const TlsOcspStatus status = staple->response.status;
    Buf again = {0};
    duration_write(&again, again_ns);
    if (staple->status == OK) /* also a bad one: clients decide what it means to them */
        show(staple, buf_slice(&staple->fetched), staple->response.next_update_s);
    if (staple->status != OK)
        LOG_ERR("Bad OCSP status update for certificate", "'%s': %s, trying again in %s",
                staple->own.file, buf_text(&staple->why), buf_text(&again));
    else if (status != TLS_OCSP_GOOD)
        LOG_ERR("Received OCSP status for", "%s certificate '%s': %s", staple->listener,
                staple->own.file, tls_ocsp_status_text(status));
    else
        LOG_INFO("Received OCSP status for", "%s certificate '%s': good, checking again in %s",
                 staple->listener, staple->own.file, buf_text(&again));
    buf_done(&again);
    timer_set(staple->staples->home, &staple->timer, clock_mono_ns() + (uint64_t)again_ns);
    return staple->status != OK || status == TLS_OCSP_GOOD || !staple->ends_server;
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
    if (!take_result(staple))
        staples->on_revoked(staples->cookie);
}

static void on_timer(Timer *timer) {
    Staple *staple = CONTAINER_OF(timer, Staple, timer);
    staple->is_asking = true;
    offload_submit(staple->staples->offload, &staple->job);
}

/* ---- configuration ---- */

static void add(Staples *staples, const Options *all, const TlsSection *section, size_t index,
                const TlsOwnCert *own) {
    const OcspOptions *options = &all->ocsp;
    Staple *staple = mem_zalloc(sizeof *staple);
    staple->job = (OffloadJob){.run = run, .done = done, .home = staples->home};
    staple->staples = staples;
    staple->context = tls_context_ref(section->tls->context);
    staple->listener = section->kind;
    staple->index = index;
    staple->own = *own;
    if (all->jetstream.store_dir.len) {
        char hash[65];
        tls_hash_cert(own->link.cert, hash);
        buf_printf(&staple->dir, "%.*s/ocsp", SLICE_ARG(all->jetstream.store_dir));
        buf_printf(&staple->path, "%s/%s", buf_text(&staple->dir), hash);
    }
    staple->ends_server = options->mode == OCSP_ALWAYS || options->mode == OCSP_MUST;
    staple->arena = arena_new_small();
    staple->url_count = options->urls.count;
    staple->urls = arena_alloc(staple->arena, (options->urls.count + 1) * sizeof *staple->urls);
    for (size_t i = 0; i < options->urls.count; i++)
        staple->urls[i] = arena_copy(staple->arena, options->urls.at[i]);
    timer_init(&staple->timer, on_timer);
    vec_push(&staples->all, staple);
}

bool staples_are_wanted(const OcspOptions *options, const TlsContext *context) {
    TlsOwnCert own;
    for (size_t i = 0; context && tls_own_cert(context, i, &own); i++)
        if (options_want_staple(options, own.must_staple))
            return true;
    return false;
}

static void add_all(Staples *staples, const Options *options) {
    TlsSection section;
    TlsOwnCert own;
    for (size_t i = 0; options_tls_at(options, i, &section); i++) {
        const TlsContext *context = section.accepts ? section.tls->context : NULL;
        for (size_t k = 0; context && tls_own_cert(context, k, &own); k++)
            if (options_want_staple(&options->ocsp, own.must_staple))
                add(staples, options, &section, k, &own);
            else if (own.must_staple)
                LOG_WARNING("Certificate has MustStaple but OCSP is disabled:", "%s", own.file);
    }
}

/* Shows what another one shows of the same certificate. */
static bool inherit(const Staples *staples, Staple *staple) {
    for (size_t i = 0; i < staples->all.len; i++) {
        const Staple *other = staples->all.at[i];
        if (other->shown.len && !other->is_gone &&
            X509_cmp(other->own.link.cert, staple->own.link.cert) == 0) {
            show(staple, buf_slice(&other->shown), other->shown_until_s);
            return true;
        }
    }
    return false;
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

Status staples_start(Staples *staples, const Options *options) {
    add_all(staples, options);
    for (size_t i = 0; i < staples->all.len; i++) {
        Staple *staple = staples->all.at[i];
        if (inherit(staples, staple) || show_stored(staple)) {
            on_timer(&staple->timer);
            continue;
        }
        ask(staple, RESPONDER_WAIT_S);
        if (!take_result(staple))
            return ERR_DENIED;
    }
    return OK;
}

/* Clients refuse a certificate that promises a staple and has none. So the reload asks for it
 * before the workers get the certificate, but it waits only briefly, and for one silent responder
 * at most. */
void staples_configure(Staples *staples, const Options *options) {
    const size_t before = staples->all.len;
    add_all(staples, options);
    bool may_wait = true;
    for (size_t i = before; i < staples->all.len; i++) {
        Staple *staple = staples->all.at[i];
        if (!inherit(staples, staple) && !show_stored(staple) && may_wait) {
            ask(staple, RELOAD_WAIT_S);
            may_wait = staple->status == OK;
            if (may_wait)
                show(staple, buf_slice(&staple->fetched), staple->response.next_update_s);
            else
                LOG_WARNING("The reload continues without an OCSP staple for", "'%s': %s",
                            staple->own.file, buf_text(&staple->why));
        }
        on_timer(&staple->timer);
    }
    leave_all(staples, before);
}
