/* Creates the declared buckets that are missing, and warns of those that differ.
 *
 * Each server acts on its own list, by ordinary requests to create a stream, so the meta leader
 * decides between servers that ask at once. A bucket that this server has seen since its start or
 * last reload is not created again: that would hide a deletion, and take the name that a restore
 * needs. Nor is any created while the catalog (absence.h) or the backups (earlier_data.h) suggest
 * that its data is elsewhere.
 *
 * The main worker ticks, and each tick visits the catalog's worker. */
#include "backup/backup_thread.h"
#include "backup/membership.h"
#include "base/log.h"
#include "base/mem.h"
#include "catalog/absence.h"
#include "catalog/keys/catalog_keys.h"
#include "io/clock.h"
#include "object/bucket/bucket_ops.h"
#include "object/bucket/declared_bucket.h"
#include "server/server_private.h"

enum {
    TICK_MS = 1000,
    BUSY_TICK_MS = 25,
    RETRY_MAX_S = 10,   /* of a creation, and of the search in the backups */
    QUIET_ATTEMPTS = 2, /* a new cluster refuses requests until its servers have reported */
    AWAITED_MAX_S = 30, /* then a server that has streams is ready without its buckets */
    STOPPED_MAX = 4,    /* with so many searches that do not end, no further one begins */
    WARNINGS_MAX = 4,   /* in /healthz; the log has all */
};

typedef struct Declared {
    DeclaredBucket bucket;
    Slice stream;
    bool was_seen, lacks_account;
    unsigned attempts;
    uint64_t retry_ns;
    Buf refusal; /* of the last creation */
    Buf problem; /* as it was last logged; empty: none */
} Declared;

/* One at a time. It belongs to the catalog's worker, also between visits. */
typedef struct Creation {
    StreamRequest request;
    ObjectAccess access;
    Buf stream, config, error;
    bool is_open;
} Creation;

typedef enum SearchState { SEARCH_UNNEEDED, SEARCH_NEEDED, SEARCH_PASSED } SearchState;

typedef struct ServerBuckets {
    Server *server;
    Timer timer;
    bool is_visiting, has_new_options, is_closed;
    uint64_t awaited_until_ns; /* 0: /healthz waits only if there is no stream */
    Buf warning;
    BackupThread *search;
    VEC(BackupThread *) stopped;
    uint64_t search_due_ns;

    /* The catalog's worker owns these during a visit. */
    Gather visit;
    Arena *arena;
    VEC(Declared) all;
    Declared *creating; /* NULL also if a reload has replaced it */
    int64_t object_replicas;
    SearchState search_state;
    Buf search_result;
    BackupIdentity identity;
    Buf members; /* of identity */

    Creation creation;
} ServerBuckets;

/* ---- on the catalog's worker ---- */

static void on_created(StreamRequest *request, ApiError error) {
    Creation *creation = CONTAINER_OF(request, Creation, request);

    creation->is_open = false;
    if (api_failed(error))
        buf_append(&creation->error,
                   error.text.len ? error.text : LIT("the cluster does not answer"));
    else
        LOG_INFO("declared bucket created", "account=%.*s stream=%s",
                 SLICE_ARG(account_name(creation->access.account)), buf_text(&creation->stream));
}

static void create(ServerBuckets *buckets, Declared *one, JetStream *js, Account *account) {
    const int64_t replicas = one->bucket.is_kv ? 0 : buckets->object_replicas;
    Creation *creation = &buckets->creation;

    buf_clear(&creation->stream);
    buf_clear(&creation->config);
    buf_clear(&creation->error);
    buf_append(&creation->stream, one->stream);
    declared_bucket_write_config(&creation->config, &one->bucket,
                                 replicas ? replicas : bucket_usual_replicas(js));
    creation->access = (ObjectAccess){.js = js, .account = account};
    creation->is_open = true;
    buckets->creating = one;
    stream_request_send(&creation->request, &creation->access,
                        (StreamChange){STREAM_CREATE, buf_slice(&creation->config),
                                       .stream = buf_slice(&creation->stream)});
}

/* Also a success sets a pause, as this server's catalog may lag behind the answer. */
static void finish_creation(ServerBuckets *buckets, uint64_t now_ns) {
    Declared *one = buckets->creating;

    if (!one || buckets->creation.is_open)
        return;
    buckets->creating = NULL;
    one->attempts += one->attempts < RETRY_MAX_S;
    one->retry_ns = now_ns + (uint64_t)one->attempts * NS_PER_S;
    buf_clear(&one->refusal);
    if (one->attempts > QUIET_ATTEMPTS)
        buf_append(&one->refusal, buf_slice(&buckets->creation.error));
}

static void try_to_create(ServerBuckets *buckets, Declared *one, JetStream *js, Account *account,
                          Buf *out_why) {
    if (!absence_is_certain(js->catalog, one->bucket.account, one->stream, out_why))
        return;
    if (buckets->search_state != SEARCH_PASSED) {
        buckets->search_state = SEARCH_NEEDED;
        buf_append(out_why, buf_slice(&buckets->search_result));
        return;
    }
    buf_append(out_why, buf_slice(&one->refusal));
    if (!buckets->creating && !buckets->creation.is_open && js->home->now_ns >= one->retry_ns)
        create(buckets, one, js, account);
}

static void set_problem(Declared *one, const char *state, Slice why) {
    Buf problem = {0};

    if (why.len)
        buf_printf(&problem, "%s: %.*s", state, SLICE_ARG(why));
    if (why.len && !slice_equal(buf_slice(&problem), buf_slice(&one->problem)))
        LOG_WARNING("a bucket is not as declared", "account=%.*s stream=%.*s why=\"it %s\"",
                    SLICE_ARG(one->bucket.account), SLICE_ARG(one->stream), buf_text(&problem));
    buf_done(&one->problem);
    one->problem = problem;
}

static void check(ServerBuckets *buckets, Declared *one, JetStream *js) {
    const uint32_t group = catalog_group_of(js->catalog, one->bucket.account, one->stream);
    const StreamConfig *config = group ? catalog_config_of(js->catalog, group) : NULL;
    Account *account = jetstream_enabled_account(js, one->bucket.account);
    Buf why = {0};

    one->lacks_account = !config && !account;
    one->was_seen |= config && one != buckets->creating;
    if (config)
        declared_bucket_write_differences(&why, &one->bucket, config);
    else if (one->was_seen)
        buf_append_lit(&why, "it was deleted. Restore it or remove its declaration, as the next "
                             "start or reload creates it empty");
    else if (!account)
        buf_append_lit(&why, "its account is not loaded, or has no JetStream");
    else
        try_to_create(buckets, one, js, account, &why);
    if (config && one->bucket.is_kind_unsaid &&
        catalog_keys_have_database(js->catalog, one->bucket.account, one->bucket.name))
        set_problem(one, "holds objects, but an access key has a Redis database of that name",
                    LIT(DECLARED_KIND_REMEDY));
    else
        set_problem(one, config ? "differs and is left as it is" : "is missing", buf_slice(&why));
    buf_done(&why);
}

static void visit_catalog(Gather *visit, Worker *here) {
    ServerBuckets *buckets = CONTAINER_OF(visit, ServerBuckets, visit);
    JetStream *js = here->jetstream;

    if (buckets->is_closed || !js || !js->catalog)
        return;
    buckets->identity = membership_identity(js->catalog, &buckets->members);
    if (buckets->search_state == SEARCH_NEEDED)
        buckets->search_state = SEARCH_UNNEEDED;
    finish_creation(buckets, here->now_ns);
    for (size_t i = 0; i < buckets->all.len; i++)
        check(buckets, &buckets->all.at[i], js);
}

/* ---- the search in the backups ---- */

static void stop_search(ServerBuckets *buckets) {
    backup_thread_stop(buckets->search);
    if (buckets->search)
        vec_push(&buckets->stopped, buckets->search);
    buckets->search = NULL;
}

static void pump_search(ServerBuckets *buckets, uint64_t now_ns) {
    const BackupOutcome *outcome = buckets->search ? backup_thread_outcome(buckets->search) : NULL;
    const Server *server = buckets->server;

    if (outcome) {
        buf_clear(&buckets->search_result);
        buf_append(&buckets->search_result, buf_slice(&outcome->status.last_error));
        if (buckets->search_result.len == 0)
            buckets->search_state = SEARCH_PASSED;
        buckets->search_due_ns = now_ns + (uint64_t)RETRY_MAX_S * NS_PER_S;
        stop_search(buckets);
    }
    for (size_t i = buckets->stopped.len; i-- > 0;)
        if (backup_thread_outcome(buckets->stopped.at[i]) &&
            backup_thread_free(buckets->stopped.at[i]))
            vec_remove_unordered(&buckets->stopped, i);
    if (buckets->search_state != SEARCH_NEEDED || now_ns < buckets->search_due_ns)
        return;
    if (!buckets->search && buckets->stopped.len < STOPPED_MAX)
        buckets->search =
            backup_thread_search(server->options, server->store_dir, buckets->identity);
    else if (buckets->search_result.len == 0)
        buf_append_lit(&buckets->search_result,
                       "the backups may have it, and their target does not answer");
    buckets->search_due_ns = now_ns + (uint64_t)RETRY_MAX_S * NS_PER_S;
}

/* ---- on the main worker ---- */

static void publish_warning(ServerBuckets *buckets) {
    Buf *out = &buckets->warning;
    Slice last = {0};
    size_t count = 0, shown = 0;

    buf_clear(out);
    for (size_t i = 0; i < buckets->all.len; i++) {
        const Declared *one = &buckets->all.at[i];
        const Slice problem = buf_slice(&one->problem);
        count += problem.len > 0;
        if (!problem.len || slice_equal(problem, last) || shown == WARNINGS_MAX)
            continue;
        buf_printf(out, "%sdeclared bucket '%.*s > %.*s' %.*s", shown++ ? "; " : "",
                   SLICE_ARG(one->bucket.account), SLICE_ARG(one->stream), SLICE_ARG(problem));
        last = problem;
    }
    if (count > shown)
        buf_printf(out, "; the log names %zu more", count - shown);
    buckets->server->monitor.bucket_warning = buf_slice(out);
}

/* A server without streams has nothing to serve, so it waits for its buckets however long that
 * takes. For any other, a bucket that cannot be created must not become an outage. */
static bool update_wait(ServerBuckets *buckets, bool is_missing, bool is_coming, uint64_t now_ns) {
    if (is_missing && !buckets->identity.has_streams)
        buckets->awaited_until_ns = now_ns + (uint64_t)AWAITED_MAX_S * NS_PER_S;
    else if (!is_coming)
        buckets->awaited_until_ns = 0;
    return now_ns < buckets->awaited_until_ns;
}

static void on_visited(Gather *visit) {
    ServerBuckets *buckets = CONTAINER_OF(visit, ServerBuckets, visit);
    Server *server = buckets->server;
    const uint64_t now_ns = clock_mono_ns();
    bool is_missing = false, is_coming = false;

    buckets->is_visiting = false;
    if (buckets->is_closed || server->is_stopping)
        return;
    for (size_t i = 0; i < buckets->all.len; i++) {
        const Declared *one = &buckets->all.at[i];
        is_missing |= !one->was_seen;
        is_coming |= !one->was_seen && !one->problem.len;
        if (one->lacks_account && operator_is_set(&server->options->operators))
            server_want_account(server, server->main, one->bucket.account);
    }
    pump_search(buckets, now_ns);
    publish_warning(buckets);
    server->monitor.awaits_buckets = update_wait(buckets, is_missing, is_coming, now_ns);
    if (buckets->all.len || buckets->has_new_options)
        timer_set(server->main, &buckets->timer,
                  now_ns + (uint64_t)(is_coming ? BUSY_TICK_MS : TICK_MS) * NS_PER_MS);
}

static void forget_options(ServerBuckets *buckets) {
    for (size_t i = 0; i < buckets->all.len; i++) {
        buf_done(&buckets->all.at[i].refusal);
        buf_done(&buckets->all.at[i].problem);
    }
    vec_done(&buckets->all);
    arena_free(buckets->arena);
    buckets->creating = NULL;
    stop_search(buckets);
    buf_done(&buckets->search_result);
    buckets->search_due_ns = 0;
}

static void take_options(ServerBuckets *buckets, const Options *options) {
    forget_options(buckets);
    buckets->has_new_options = false;
    buckets->arena = arena_new_small();
    buckets->object_replicas = options->s3.replicas;
    buckets->search_state = options->backup.to.len || options->jetstream.backup_dir.len
                                ? SEARCH_UNNEEDED
                                : SEARCH_PASSED;
    for (size_t i = 0; options->jetstream.is_enabled && i < options->bucket_count; i++) {
        const Declared one = {declared_bucket_copy(&options->buckets[i], buckets->arena),
                              declared_bucket_stream(&options->buckets[i], buckets->arena)};
        vec_push(&buckets->all, one);
    }
}

static void on_tick(Timer *timer) {
    ServerBuckets *buckets = CONTAINER_OF(timer, ServerBuckets, timer);

    if (buckets->is_visiting)
        return;
    if (buckets->has_new_options)
        take_options(buckets, buckets->server->options);
    buckets->is_visiting = true;
    gather_start(&buckets->visit, buckets->server->main);
}

void server_configure_buckets(Server *server) {
    if (server->is_late_store || !server->store ||
        (!server->buckets && !server->options->bucket_count))
        return;
    if (!server->buckets) {
        server->buckets = mem_alloc(sizeof *server->buckets);
        *server->buckets = (ServerBuckets){.server = server,
                                           .visit = {.visit = visit_catalog, .finish = on_visited},
                                           .creation.request.done = on_created};
        timer_init(&server->buckets->timer, on_tick);
    }
    server->buckets->has_new_options = true;
    timer_set(server->main, &server->buckets->timer, clock_mono_ns());
}

void server_start_buckets(Server *server) {
    server_configure_buckets(server);
    if (!server->buckets)
        return;
    server->monitor.awaits_buckets = true;
    server->buckets->awaited_until_ns = clock_mono_ns() + (uint64_t)AWAITED_MAX_S * NS_PER_S;
}

void server_stop_buckets(Server *server) {
    ServerBuckets *buckets = server->buckets;

    if (!buckets)
        return;
    buckets->is_closed = true;
    timer_cancel(server->main, &buckets->timer);
    stream_request_cancel(&buckets->creation.request);
    stop_search(buckets);
}

void server_end_buckets(Server *server) {
    ServerBuckets *buckets = server->buckets;

    if (!buckets)
        return;
    forget_options(buckets);
    for (size_t i = 0; i < buckets->stopped.len; i++)
        (void)backup_thread_free(buckets->stopped.at[i]);
    vec_done(&buckets->stopped);
    buf_done(&buckets->warning);
    buf_done(&buckets->members);
    buf_done(&buckets->creation.stream);
    buf_done(&buckets->creation.config);
    buf_done(&buckets->creation.error);
    mem_free(buckets);
    server->buckets = NULL;
}
