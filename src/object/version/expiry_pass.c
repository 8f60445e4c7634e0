#include "object/version/expiry_pass.h"

#include "base/log.h"
#include "io/clock.h"
#include "object/bucket/list_walk.h"
#include "object/version/object_report.h"
#include "object/write/write_verbs.h"
#include "stream/config/s3_metadata.h"
#include "stream/write/object/chunk_sweep.h"
#include "stream/write/object/object_state.h"
#include "stream/write/object/upload.h"

/* Both are small, so that a pass adds little to the turns and syncs of clients' requests. */
enum { DELETES_IN_FLIGHT_MAX = 16, PAGE_ENTRIES = 128 };

#define FIRST_PASS_NS   ((uint64_t)NS_PER_S)
#define RETRY_NS        ((uint64_t)60 * NS_PER_S)
#define INTERVAL_NS_MAX ((uint64_t)3600 * NS_PER_S)

typedef struct ExpiryPass ExpiryPass;

typedef struct Deletion {
    ObjectCall call;
    ExpiryPass *pass;
} Deletion;

struct ExpiryPass {
    ObjectState state;
    Timer timer;
    Buf rules; /* their JSON; empty: no pass is planned or under way */
    Buf prefix;
    bool has_new_rules; /* since this server has led the bucket */
    ObjectCall list;
    Arena *arena; /* of page */
    ListPage page;
    size_t at;
    Deletion deletions[DELETES_IN_FLIGHT_MAX];
    unsigned in_flight;
    uint64_t deleted, failed;
    Buf failure; /* the last reason */

    /* The last key whose current version was listed. */
    Buf key;
    int64_t newer_time_ns;
    uint64_t newer_versions;
};

static void stop(ObjectState *state) {
    ExpiryPass *pass = CONTAINER_OF(state, ExpiryPass, state);
    timer_cancel(state->stream->group.home, &pass->timer);
    object_call_cancel(&pass->list);
    for (size_t i = 0; i < DELETES_IN_FLIGHT_MAX; i++)
        object_call_cancel(&pass->deletions[i].call);
    arena_free(pass->arena);
    buf_done(&pass->rules);
    buf_done(&pass->prefix);
    buf_done(&pass->failure);
    buf_done(&pass->key);
    *pass = (ExpiryPass){.state = *state};
    state->ops->init(state);
}

static void schedule(ExpiryPass *pass, uint64_t wait_ns) {
    const Stream *stream = pass->state.stream;
    const bool has_new_rules = pass->has_new_rules;
    stop(&pass->state);
    pass->has_new_rules = has_new_rules;
    buf_append(&pass->rules, s3_metadata_get(stream->config, S3_LIFECYCLE_KEY));
    if (pass->rules.len)
        timer_set(stream->group.home, &pass->timer, clock_mono_ns() + wait_ns);
}

static void finish(ExpiryPass *pass, uint64_t wait_ns_max) {
    const Stream *stream = pass->state.stream;
    const uint64_t interval_ns = chunk_sweep_interval_ns(stream);
    if (pass->deleted)
        LOG_INFO("objects expired by lifecycle rules", "account=%.*s stream=%.*s count=%llu",
                 SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                 (unsigned long long)pass->deleted);
    if (pass->failed)
        LOG_WARNING("lifecycle rules could not expire all objects",
                    "account=%.*s stream=%.*s failures=%llu reason=\"%.*s\" next=\"the objects "
                    "stay until the next pass, within an hour\"",
                    SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                    (unsigned long long)pass->failed, SLICE_ARG(buf_slice(&pass->failure)));
    schedule(pass, interval_ns < wait_ns_max ? interval_ns : wait_ns_max);
}

static void note_failure(ExpiryPass *pass, ObjectResult result) {
    pass->failed++;
    buf_clear(&pass->failure);
    buf_append(&pass->failure, result.reason);
}

static ObjectAccess access_to(const Stream *stream) {
    return (ObjectAccess){
        .js = stream->js, .account = stream->account, .bucket = object_store_bucket(stream)};
}

/* ---- the listing ---- */

/* last: NULL at the start of a prefix. */
static void list_after(ExpiryPass *pass, const ListEntry *last) {
    const ObjectAccess access = access_to(pass->state.stream);
    ListQuery query = {
        .prefix = buf_slice(&pass->prefix), .max = PAGE_ENTRIES, .scope = LIST_TAGGED_VERSIONS};
    Buf body = {0};
    if (last) {
        query.after = last->name;
        query.after_version = last->version;
    }
    list_query_write(&body, &query);
    object_call_send(&pass->list, &access, &LIST_VERB, &(ObjectMessage){.body = buf_slice(&body)});
    buf_done(&body);
}

/* In byte order, without those that an earlier one covers. */
static void list_next_prefix(ExpiryPass *pass, bool is_first) {
    const LifecycleRules *rules = bucket_rules(pass->state.stream);
    const Slice last = buf_slice(&pass->prefix), *next = NULL;
    for (size_t i = 0; rules && i < rules->len; i++) {
        const LifecycleRule *rule = &rules->at[i];
        const bool is_left = is_first || (slice_compare(rule->prefix, last) > 0 &&
                                          !slice_starts_with(rule->prefix, last));
        if (is_left && !rule->is_disabled && lifecycle_rule_expires_objects(rule) &&
            (!next || slice_compare(rule->prefix, *next) < 0))
            next = &rule->prefix;
    }
    if (!next) {
        finish(pass, INTERVAL_NS_MAX);
        return;
    }
    buf_clear(&pass->prefix);
    buf_append(&pass->prefix, *next);
    list_after(pass, NULL);
}

/* ---- the deletes ---- */

/* The commit decides whether a marker at the end of a page is its key's only version. */
static bool has_older_version(const ExpiryPass *pass, const ListEntry *entry) {
    return entry + 1 < pass->page.entries + pass->page.count &&
           slice_equal(entry[1].name, entry->name);
}

/* Takes the entries in their order. */
static bool is_due(ExpiryPass *pass, const ListEntry *entry) {
    Stream *stream = pass->state.stream;
    ExpiryCandidate candidate = {
        .name = entry->name, .size = entry->size, .since_ns = entry->time_ns};
    if (!entry->is_noncurrent) {
        candidate.kind = entry->kind == LIST_MARKER ? EXPIRY_MARKER : EXPIRY_CURRENT;
        buf_clear(&pass->key);
        buf_append(&pass->key, entry->name);
        pass->newer_versions = 0;
    } else if (slice_equal(entry->name, buf_slice(&pass->key))) {
        candidate.kind = EXPIRY_NONCURRENT;
        candidate.since_ns = pass->newer_time_ns;
        candidate.newer_versions = pass->newer_versions++;
    } else {
        return false;
    }
    pass->newer_time_ns = entry->time_ns;
    const bool is_corrupt = entry->kind != LIST_MARKER && entry->etag.len == 0; /* size unknown */
    return !is_corrupt && !(candidate.kind == EXPIRY_MARKER && has_older_version(pass, entry)) &&
           expiry_is_due(bucket_expiry(stream, candidate, entry->tags), stream_clock(stream));
}

static void delete_entry(ExpiryPass *pass, const ListEntry *entry) {
    ObjectAccess access = access_to(pass->state.stream);
    const ObjectInfo info = {.name = entry->name};
    const ObjectCommit commit = {.kind = COMMIT_DELETE,
                                 .origin = FROM_RULE,
                                 .led_ns = pass->state.stream->led_ns,
                                 .info = &info,
                                 .has_expected_seq = true,
                                 .expected_seq = entry->seq};
    Deletion *idle = pass->deletions;
    while (idle->call.open)
        idle++;
    if (entry->is_noncurrent || entry->kind == LIST_MARKER)
        access.version = entry->version_id;
    pass->in_flight++;
    write_verb_commit(&idle->call, &access, &commit);
}

static void pump(ExpiryPass *pass) {
    const ListPage *page = &pass->page;
    for (; pass->at < page->count && pass->in_flight < DELETES_IN_FLIGHT_MAX; pass->at++)
        if (is_due(pass, &page->entries[pass->at]))
            delete_entry(pass, &page->entries[pass->at]);
    if (pass->in_flight)
        return;
    if (page->has_more)
        list_after(pass, &page->entries[page->count - 1]);
    else
        list_next_prefix(pass, false);
}

static void on_deleted(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    ExpiryPass *pass = CONTAINER_OF(call, Deletion, call)->pass;
    pass->in_flight--;
    if (result.status == OBJECT_OK)
        pass->deleted++;
    else if (result.status != OBJECT_CONDITION_FAILED)
        note_failure(pass, result);
    pump(pass);
}

static void on_page(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    ExpiryPass *pass = CONTAINER_OF(call, ExpiryPass, list);
    arena_free(pass->arena);
    pass->arena = arena_new_small();
    pass->at = 0;
    if (result.status == OBJECT_OK &&
        list_page_read(arena_copy(pass->arena, answer->body), pass->arena, &pass->page)) {
        pump(pass);
        return;
    }
    note_failure(pass, result);
    finish(pass, RETRY_NS);
}

/* ---- when ---- */

static bool is_paused(const ExpiryPass *pass) {
    const Stream *stream = pass->state.stream;
    const int64_t restored_ns = stream->js->jump_ns;
    return !pass->has_new_rules && stream->created_ns < restored_ns &&
           clock_wall_ns() - restored_ns < (int64_t)RULES_PAUSED_HOURS * 3600 * NS_PER_S;
}

static void on_timer(Timer *timer) {
    ExpiryPass *pass = CONTAINER_OF(timer, ExpiryPass, timer);
    Stream *stream = pass->state.stream;
    if (!stream_is_served(stream) || is_paused(pass) ||
        object_store_check_writable(stream).status != OBJECT_OK) {
        finish(pass, RETRY_NS);
        return;
    }
    stream->js->sweep_uploads(stream);
    list_next_prefix(pass, true);
}

static void init(ObjectState *state) {
    ExpiryPass *pass = CONTAINER_OF(state, ExpiryPass, state);
    timer_init(&pass->timer, on_timer);
    pass->list.done = on_page;
    for (size_t i = 0; i < DELETES_IN_FLIGHT_MAX; i++)
        pass->deletions[i] = (Deletion){.call.done = on_deleted, .pass = pass};
}

void expiry_pass_watch(Stream *stream) {
    static const ObjectStateOps ops = {.size = sizeof(ExpiryPass), .init = init, .stop = stop};
    if (!stream->is_started || !stream_is_object_store(stream))
        return;
    ExpiryPass *pass = object_state_find(stream, &ops);
    if (slice_equal(s3_metadata_get(stream->config, S3_LIFECYCLE_KEY),
                    pass ? buf_slice(&pass->rules) : (Slice){0}))
        return;
    if (pass && pass->rules.len)
        pass->has_new_rules = true;
    schedule(object_state_get(stream, &ops), FIRST_PASS_NS);
}
