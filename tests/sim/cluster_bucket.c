#include "cluster_bucket.h"

#include <stdio.h>

#include "cluster_clients.h"
#include "cluster_faults.h"
#include "cluster_object_clients.h"
#include "cluster_watch.h"
#include "stream/write/object/object_closing.h"

enum { LOOK_MS = 200, SETTLE_MS = 20 * 1000 };

static bool has_versions;

Book *sim_bucket_create(unsigned replicas) {
    Book *book = client_new_book(BOOK_LOG, replicas);
    char config[512];

    (void)snprintf(book->name, sizeof book->name, OBJECTS_STREAM);
    book->created = MAYBE;
    book->jumps = true;
    (void)snprintf(config, sizeof config,
                   "{\"name\":\"%s\",\"description\":\"%u\",\"num_replicas\":%u,%s,"
                   "\"subjects\":[\"$O.b.C.>\",\"$O.b.M.>\"],\"discard\":\"new\","
                   "\"allow_rollup_hdrs\":true,\"allow_direct\":true}",
                   book->name, book->number, replicas, client_settings_of(book));
    if (!client_wait(
            client_ask(pick(world.count), book, "$JS.API.STREAM.CREATE." OBJECTS_STREAM, config)))
        seed_fail("a healthy cluster does not create the bucket");
    objects_set_book(book);
    sim_bucket_settle();
    return book;
}

void sim_bucket_keep_versions(void) {
    static const char rules[] =
        "{\"rules\":[{\"id\":\"few\",\"prefix\":\"b/\",\"newer_versions\":2},"
        "{\"id\":\"old\",\"days\":5,\"noncurrent_days\":5,\"abort_days\":1}]}";

    has_versions = true;
    objects_expect(objects_put(0, pick(OBJECT_KEYS), ALWAYS, 0), OBJECT_OK); /* a null version */
    objects_expect(objects_configure_bucket(pick(world.count), BUCKET_VERSIONING, "Enabled"),
                   OBJECT_OK);
    objects_expect(objects_configure_bucket(pick(world.count), BUCKET_LIFECYCLE, rules), OBJECT_OK);
    sim_bucket_settle();
}

unsigned sim_bucket_leader(void) {
    return server_that_leads(OBJECTS_STREAM);
}

static bool is_bucket_settled(void) {
    if (sim_bucket_leader() == NOBODY)
        return false;
    const Stream *led = server_stream(sim_bucket_leader(), OBJECTS_STREAM);
    for (unsigned n = 0; n < world.count; n++) {
        const Stream *stream = server_stream(n, OBJECTS_STREAM);
        /* Without Raft, a write that the disk has refused keeps its index. */
        if (stream && (led->group.replica ? stream->group.index_applied != led->group.index_last
                                          : led->group.in_flight > 0))
            return false;
    }
    return !object_store_is_closed(led) && !object_store_deletion_mark(led).len;
}

/* The second wait lets the other servers hear of the leader. */
void sim_bucket_settle(void) {
    enum { CATCH_UP_MS = 60 * 1000 };

    for (uint64_t until_ms = world.now_ms + CATCH_UP_MS; !is_bucket_settled(); world_run(LOOK_MS))
        if (world.now_ms > until_ms)
            seed_fail("the bucket stays closed, has no leader, or has a replica that is behind");
    watch_until_settled(SETTLE_MS);
}

/* ---- requests ---- */

/* The largest need several writes, and several reads. */
static unsigned any_kib(void) {
    if (pick(16))
        return pick(2) * pick(6);
    return pick(12) ? CHUNK_KIB + pick(2 * CHUNK_KIB) : 9 * CHUNK_KIB;
}

static void use_objects(unsigned via) {
    const unsigned key = pick(OBJECT_KEYS), what = pick(20);

    if (!objects_have_room(key))
        return;
    if (what < 7)
        (void)objects_put(via, key, (Precondition)pick(PRECONDITIONS), any_kib());
    else if (what < 9)
        (void)objects_upload(via, key, (Precondition)pick(PRECONDITIONS), any_kib());
    else if (what < 12)
        (void)objects_delete(via, key, pick(2) ? ALWAYS : IF_UNCHANGED);
    else
        (void)objects_get(via, key);
}

void sim_bucket_use(unsigned via) {
    if (!server_is_running(via) || world.servers[via].has_no_clients)
        return;
    if (has_versions && pick(3) == 0)
        objects_use_version(via, pick(OBJECT_KEYS));
    else
        use_objects(via);
}

/* ---- the audit ---- */

/* A step-down needs another replica, whose disk has not been slow of late. */
static void renew_leader(void) {
    enum { RETRY_MS = 60 * 1000 };
    static Book bucket = {.name = OBJECTS_STREAM};
    const unsigned leader = sim_bucket_leader();

    if (leader == NOBODY)
        seed_fail("the bucket has lost its leader");
    if (server_stream(leader, OBJECTS_STREAM)->config->num_replicas > 1 &&
        client_wait(client_step_down(0, &bucket)))
        return;
    server_end(leader, END_STOP);
    server_start(leader);
    world_run(RETRY_MS); /* its first pass may come before the stream is served */
}

/* That many days after the start. A new leader applies the rules and sweeps, without the hour's
 * wait. */
static void go_to_day(int64_t day) {
    enum { SWEEP_MS = 25 * 1000 };

    for (unsigned n = 0; n < world.count; n++)
        fault_set_clock(n, day * 24 * 3600);
    world_run(SWEEP_MS / 5);
    renew_leader();
    world_run(SWEEP_MS);
    sim_bucket_settle();
}

/* The audit's reads can find damage, and a count leaves such messages out until their repair. */
static void wait_for_repairs(unsigned n) {
    const uint64_t until_ms = world.now_ms + SETTLE_MS;

    for (const Stream *stream; (stream = server_stream(n, OBJECTS_STREAM)) &&
                               stream->state.damaged && world.now_ms < until_ms;)
        world_run(LOOK_MS);
}

static size_t audit_versions_and_chunks(void) {
    const size_t versions = objects_audit_versions();

    for (unsigned n = 0; n < world.count; n++) {
        wait_for_repairs(n);
        Stream *stream = server_stream(n, OBJECTS_STREAM);
        if (!stream)
            continue;
        const uint64_t chunks = stream_count(stream, &(Filters){&LIT("$O.b.C.>"), 1}, 0);
        if (chunks != objects_needed_chunks())
            seed_fail("n%u has %llu chunks, and the versions need %llu", n,
                      (unsigned long long)chunks, (unsigned long long)objects_needed_chunks());
    }
    return versions;
}

static void audit_expiry(void) {
    go_to_day(4);
    (void)audit_versions_and_chunks();

    objects_allow_expiry();
    go_to_day(7); /* current objects get markers, and stay for five more days */
    const size_t left = audit_versions_and_chunks();
    if (objects_needed_chunks() == 0 || left > 2 * OBJECT_KEYS)
        seed_fail("%zu versions are left after a week", left);
    go_to_day(14);
    go_to_day(15); /* markers go once they are alone */
    if (audit_versions_and_chunks())
        seed_fail("versions are left after two weeks");
}

void sim_bucket_audit(void) {
    sim_bucket_settle();
    objects_audit();
    if (has_versions)
        audit_expiry();
}
