/* Objects and their bucket: random runs, and requests that are late or lose their leader. */
#include "cluster_bucket.h"
#include "cluster_bucket_steps.h"
#include "cluster_object_clients.h"
#include "cluster_stage.h"

enum { LOOK_MS = 200, NEAR_MS = 6 };

/* For requests of NATS clients. The ledger does not have it. */
static Book bucket = {.name = OBJECTS_STREAM};

static void begin_bucket(unsigned servers) {
    world.has_large_payloads = true;
    world_begin(servers);
    watch_until_settled(SETTLE_MS);
    objects_expect(objects_create_bucket(pick(servers)), OBJECT_OK);
    sim_bucket_settle();
}

static void finish(void) {
    fault_heal_all();
    watch_until_settled(SETTLE_MS);
    sim_bucket_audit();
}

/* ---- random runs ---- */

static void run_steps(BucketUse *use) {
    bucket_steps_run(&bucket, use, pick(UINT32_MAX));
}

void cluster_run_objects(void) {
    if (pick(4) == 0)
        fault_move_away(pick(3), pick(2) ? 10 : 80);
    begin_bucket(3 + pick(2) * pick(3));
    run_steps(sim_bucket_use);
    finish();
}

static void configure(BucketSetting setting, const char *value) {
    objects_expect(objects_configure_bucket(pick(world.count), setting, value), OBJECT_OK);
}

void cluster_run_versions(void) {
    begin_bucket(3);
    sim_bucket_keep_versions();
    run_steps(sim_bucket_use);
    finish();
}

static void use_bucket(unsigned via) {
    const unsigned what = pick(12);

    if (what < 4)
        (void)(what < 2 ? objects_create_bucket : objects_delete_bucket)(via);
    else if (objects_have_room(0) && what < 6)
        (void)objects_put(via, 0, IF_ABSENT, 0);
    else if (objects_have_room(0) && what < 8)
        (void)objects_delete(via, 0, IF_UNCHANGED);
}

static void bucket_is_deleted_under_faults(void) {
    begin_bucket(3);
    run_steps(use_bucket);
    fault_heal_all();
    world_run(2 * SETTLE_MS);
    (void)objects_wait(objects_create_bucket(0));
    finish();
}

/* ---- scenarios: A leads the catalog, B the bucket, and C is asked ---- */

static void give_bucket_to(unsigned n) {
    char body[64];

    (void)snprintf(body, sizeof body, "{\"placement\":{\"preferred\":\"n%u\"}}", n);
    if (sim_bucket_leader() != n)
        must(client_ask(n, &bucket, "$JS.API.STREAM.LEADER.STEPDOWN." OBJECTS_STREAM, body),
             "a step-down");
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; sim_bucket_leader() != n;
         world_run(RETRY_MS))
        if (world.now_ms > until_ms)
            seed_fail("n%u does not become the bucket's leader", n);
}

/* limit: a member of the config. */
static void update_bucket(const char *limit) {
    char body[256];

    (void)snprintf(body, sizeof body,
                   "{\"name\":\"" OBJECTS_STREAM "\",\"subjects\":[\"$O.b.>\"],\"num_replicas\":3,"
                   "\"allow_rollup_hdrs\":true,%s}",
                   limit);
    must(client_ask(a, &bucket, "$JS.API.STREAM.UPDATE." OBJECTS_STREAM, body), "an update");
}

/* Links take some time, so that a request can be caught on its way. */
static void begin_roles(void) {
    fault_move_away(0, NEAR_MS);
    fault_move_away(1, NEAR_MS);
    begin_bucket(3);
    for (a = 0; !leads_catalog(a);)
        a++;
    b = (a + 1) % 3;
    c = (a + 2) % 3;
    give_bucket_to(b);
    sim_bucket_settle();
}

/* What has waited on C's links arrives. */
static void resume_links(void) {
    for (unsigned n = 0; n < world.count; n++) {
        link_sim_cut(c, n, false);
        link_sim_cut(n, c, false);
    }
    watch_until_settled(SETTLE_MS);
}

static void late_writes_meet_newer_objects(void) {
    begin_roles();
    fault_isolate(c);
    const ObjectRequest *put = objects_put(c, 0, ALWAYS, 0), *delete = objects_delete(c, 1, ALWAYS);
    (void)objects_wait(put);
    (void)objects_wait(delete);
    objects_expect(objects_put(a, 0, ALWAYS, 0), OBJECT_OK);
    objects_expect(objects_put(a, 1, ALWAYS, 0), OBJECT_OK);
    resume_links();
    finish();
}

static void stay_paused(JournalGroup *group, void *cookie) {
}

/* The pause of a step-down that fails holds the put back beyond its deadline, without an index. */
static void given_up_write_waits_behind_a_step_down(void) {
    begin_roles();
    objects_expect(objects_put(c, 0, ALWAYS, 0), OBJECT_OK);
    sim_bucket_settle();
    Stream *led = server_stream(b, OBJECTS_STREAM);
    journal_pause(led->js->journal, &led->group, stay_paused, NULL);
    const ObjectRequest *put = objects_put(c, 0, ALWAYS, 0);
    world_run(RETRY_MS);
    fault_isolate(c);
    objects_expect(put, OBJECT_OUTCOME_UNKNOWN);
    (void)objects_get(b, 0);
    world_run(RETRY_MS);
    (void)client_ask(b, &bucket, "$JS.API.STREAM.INFO." OBJECTS_STREAM, ""); /* wakes the waits */
    world_run(LOOK_MS);
    machine_enter(b);
    journal_resume(led->js->journal, &led->group);
    world.servers[b].due = UINT32_MAX;
    finish();
}

/* Nobody else writes, so each must succeed, wherever the kill finds it. */
static void conditional_writes_lose_their_leader(void) {
    begin_roles();
    for (unsigned round = 0; round < 6; round++) {
        const unsigned leader = sim_bucket_leader(), via = (leader + 1 + pick(2)) % 3;
        const Precondition precondition = round ? IF_UNCHANGED : IF_ABSENT;
        const ObjectRequest *writes[] = {objects_put(via, 0, precondition, 0),
                                         objects_put(via, 1, precondition, CHUNK_KIB),
                                         objects_upload(via, 2, precondition, 1)};
        world_run(pick(pick(2) ? 40 : 300));
        server_end(leader, END_KILL);
        for (unsigned i = 0; i < OBJECT_KEYS; i++)
            objects_expect(writes[i], OBJECT_OK);
        server_start(leader);
        sim_bucket_settle();
    }
    finish();
}

/* The bucket has no room for a delete marker, so the delete takes several entries. */
static void delete_in_a_full_bucket_loses_its_leader(void) {
    begin_roles();
    objects_expect(objects_put(a, 0, ALWAYS, 0), OBJECT_OK);
    update_bucket("\"max_msg_size\":10");
    const ObjectRequest *delete = objects_delete(c, 0, IF_UNCHANGED);
    const Stream *led = server_stream(b, OBJECTS_STREAM);
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; led->state.messages == 2; world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the object is not removed");
    server_end(b, END_KILL);
    objects_expect(delete, OBJECT_OK);
}

/* The delete of a NATS client waits at a leader that is deposed before it reads it. */
static void deposed_leader_has_a_clients_delete(void) {
    begin_roles();
    configure(BUCKET_VERSIONING, "Enabled");
    world.servers[b].is_paused = true;
    (void)client_ask(a, &bucket, "$O.b.M.YQ==", "{\"name\":\"a\",\"nuid\":\"n\",\"deleted\":true}");
    world_run(3000);
    objects_expect(objects_put(a, 0, ALWAYS, 0), OBJECT_OK);
    fault_heal_all();
    world_run(SETTLE_MS);
    finish();
}

/* The bucket's time stands still after the clocks have gone back. */
static void deleted_version_id_is_not_used_again(void) {
    begin_roles();
    configure(BUCKET_VERSIONING, "Enabled");
    for (unsigned n = 0; n < world.count; n++)
        fault_set_clock(n, -40);
    for (unsigned round = 0; round < 20; round++) {
        objects_expect(objects_delete(a, UNDONE_KEY, ALWAYS), OBJECT_OK);
        objects_use_version(a, UNDONE_KEY);
        world_run(LOOK_MS);
    }
    (void)objects_audit_versions();
}

/* The leader lists the old object while the put that replaces it waits for the disks. */
static void rule_meets_a_newer_object(void) {
    begin_roles();
    if (pick(2))
        configure(BUCKET_VERSIONING, "Enabled");
    objects_expect(objects_put(a, 0, ALWAYS, 0), OBJECT_OK);
    objects_expect(objects_put(a, 1, ALWAYS, 0), OBJECT_OK);
    configure(
        BUCKET_LIFECYCLE,
        "{\"rules\":[{\"id\":\"small\",\"size_below\":1024,\"date\":\"1971-01-01T00:00:00Z\"}]}");
    world_run(700);
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].disk_ms = 500;
    objects_expect(objects_put(b, 0, ALWAYS, 2), OBJECT_OK);
    fault_heal_all();
    world_run(SETTLE_MS);
    objects_expect(objects_get(a, 0), OBJECT_OK);
    objects_expect(objects_get(a, 1), OBJECT_NOT_FOUND);
}

static void await_change(const ObjectRequest *request, StreamVerb verb) {
    const BucketOp *op = objects_bucket_op(request);

    for (uint64_t until_ms = world.now_ms + SETTLE_MS;
         !op->request.access || op->request.change.verb != verb || op->request.clock.open;
         world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the change is not sent");
}

/* Isolates C while that change of the request is on its way to the meta leader. */
static const ObjectRequest *stall(const ObjectRequest *request, StreamVerb verb) {
    await_change(request, verb);
    fault_isolate(c);
    return request;
}

static void put_when_reopened(void) {
    for (uint64_t until_ms = world.now_ms + SETTLE_MS;
         objects_wait(objects_put(a, 0, ALWAYS, 0)) != OBJECT_OK; world_run(2 * LOOK_MS))
        if (world.now_ms > until_ms)
            seed_fail("the bucket stays closed");
}

static void closed_bucket_changes_its_leader(void) {
    begin_roles();
    const ObjectRequest *deletion = stall(objects_delete_bucket(c), STREAM_DELETE);
    give_bucket_to(a);
    objects_expect(objects_put(b, 0, ALWAYS, 0), OBJECT_NOT_DONE);
    const Request *put = client_ask(b, &bucket, "$O.b.M.eA==", "{\"name\":\"x\",\"nuid\":\"n\"}");
    if (client_wait(put) || client_error_of(put) != JSClusterNotAvailErr)
        seed_fail("a closed bucket does not refuse a NATS client");
    objects_expect(objects_create_bucket(b), OBJECT_NOT_DONE);
    resume_links();
    objects_expect(deletion, OBJECT_OK);
    objects_expect(objects_create_bucket(b), OBJECT_OK);
    finish();
}

/* The stalled request is within its deadline. */
static void deletion_meets_a_put(StreamVerb stalled) {
    begin_roles();
    const ObjectRequest *deletion = stall(objects_delete_bucket(c), stalled);
    give_bucket_to(a);
    put_when_reopened();
    resume_links();
    objects_expect(deletion, OBJECT_BUCKET_NOT_EMPTY);
    finish();
}

static void bucket_takes_a_put_before_its_mark(void) {
    deletion_meets_a_put(STREAM_UPDATE);
}

static void bucket_reopens_before_its_deletion(void) {
    deletion_meets_a_put(STREAM_DELETE);
}

static void late_deletion_meets_a_put(void) {
    begin_roles();
    objects_expect(stall(objects_delete_bucket(c), STREAM_DELETE), OBJECT_OUTCOME_UNKNOWN);
    put_when_reopened();
    resume_links();
    finish();
}

static void deleting_server_dies(void) {
    begin_roles();
    (void)stall(objects_delete_bucket(c), STREAM_DELETE);
    server_end(c, END_KILL);
    if (pick(2))
        cut_all_power();
    put_when_reopened();
    finish();
}

static void bucket_is_deleted_from_full_disks(void) {
    enum { CHUNKS_MAX = 200, ROOM_BYTES = 4 * 1024 * 1024 };
    static char chunk[50 * 1000];

    begin_roles();
    for (unsigned n = 0; n < world.count; n++) {
        machine_enter(n);
        disk_sim_set_capacity(disk_sim_used() + ROOM_BYTES);
    }
    memset(chunk, 'x', sizeof chunk - 1);
    for (unsigned i = 0; client_wait(client_ask(b, &bucket, "$O.b.C.unfinished", chunk)); i++) {
        if (i == CHUNKS_MAX)
            seed_fail("the disks do not fill up");
        chunk[i] = 'y';
    }
    objects_expect(objects_delete_bucket(c), OBJECT_OK);
}

static void late_creation_meets_a_deletion(void) {
    begin_roles();
    objects_expect(objects_delete_bucket(a), OBJECT_OK);
    objects_expect(stall(objects_create_bucket(c), STREAM_CREATE), OBJECT_OUTCOME_UNKNOWN);
    objects_expect(objects_create_bucket(a), OBJECT_OK);
    objects_expect(objects_delete_bucket(a), OBJECT_OK);
    resume_links();
    objects_expect(objects_read_bucket(a), OBJECT_NO_BUCKET);
}

static void expect_tags(const char *tags) {
    const ObjectRequest *read = objects_read_bucket(a);

    objects_expect(read, OBJECT_OK);
    if (!slice_equal(objects_bucket_op(read)->info.settings[BUCKET_TAGS], slice_of_text(tags)))
        seed_fail("the bucket lacks the tags \"%s\"", tags);
}

static void late_tags_meet_newer_ones(void) {
    begin_roles();
    objects_expect(stall(objects_tag_bucket(c, "old"), STREAM_UPDATE), OBJECT_OUTCOME_UNKNOWN);
    objects_expect(objects_tag_bucket(a, "new"), OBJECT_OK);
    resume_links();
    expect_tags("new");
}

static void tags_meet_an_update(void) {
    begin_roles();
    const ObjectRequest *tagging = stall(objects_tag_bucket(c, "new"), STREAM_UPDATE);
    update_bucket("\"max_msgs\":7");
    if (pick(2)) /* the request has to start again */
        must(client_step_down(a, NULL), "a step-down");
    resume_links();
    objects_expect(tagging, OBJECT_OK);
    expect_tags("new");
    if (server_stream(sim_bucket_leader(), OBJECTS_STREAM)->config->max_msgs != 7)
        seed_fail("the tags have undone an update");
}

/* The update goes from C by way of A to B, and the subscription to its reply goes straight to B. */
static void update_overtakes_its_inbox(void) {
    const unsigned lane = account_lane(LIT("$G"));

    begin_roles();
    const ObjectRequest *tagging = objects_tag_bucket(c, "new");
    await_change(tagging, STREAM_UPDATE);
    link_sim_slow_lane(c, b, lane, true);
    world_run(LOOK_MS);
    link_sim_slow_lane(c, b, lane, false);
    objects_expect(tagging, OBJECT_OK);
    expect_tags("new");
}

static bool has_creation_succeeded;

static void on_creation(StreamRequest *request, ApiError error) {
    has_creation_succeeded = !api_failed(error);
}

/* An application's first request, which creates its bucket although that exists, overtakes its
 * inbox too. */
static void repeated_creation_overtakes_its_inbox(void) {
    const unsigned lane = account_lane(LIT("$G"));
    StreamRequest request = {.done = on_creation};
    Buf config = {0};

    begin_roles();
    has_creation_succeeded = false;
    stream_config_write(&config, server_stream(b, OBJECTS_STREAM)->config, false);
    link_sim_slow_lane(c, b, lane, true);
    Port *port = server_enter(c);
    const ObjectAccess access = {port->home->jetstream, bus_account(port->home->bus, 0), port,
                                 .bucket = LIT("b")};
    stream_request_send(&request, &access, (StreamChange){STREAM_CREATE, buf_slice(&config)});
    world_run(LOOK_MS);
    link_sim_slow_lane(c, b, lane, false);
    for (int ms = 0; !has_creation_succeeded; ms++, world_step(1))
        if (ms == SETTLE_MS)
            seed_fail("the creation gets no answer");
    buf_done(&config);
}

static void refusal_arrives_after_the_account_is_back(void) {
    begin_bucket(3);
    for (unsigned steps = 0; steps < 4; steps++) {
        fault_take_account(0);
        const ObjectRequest *get = objects_get(0, 0);
        for (unsigned i = 0; i < steps; i++)
            world_step(1);
        fault_heal(0);
        (void)objects_wait(get);
        world_run(RETRY_MS);
    }
    finish();
}

const ClusterScenario cluster_object_scenarios[] = {
    {"objects_meet_faults", cluster_run_objects},
    {"objects_meet_anything", cluster_run_with_objects},
    {"versions_meet_faults", cluster_run_versions},
    SCENARIO(bucket_is_deleted_under_faults),
    SCENARIO(late_writes_meet_newer_objects),
    SCENARIO(given_up_write_waits_behind_a_step_down),
    SCENARIO(conditional_writes_lose_their_leader),
    SCENARIO(delete_in_a_full_bucket_loses_its_leader),
    SCENARIO(deposed_leader_has_a_clients_delete),
    SCENARIO(deleted_version_id_is_not_used_again),
    SCENARIO(rule_meets_a_newer_object),
    SCENARIO(closed_bucket_changes_its_leader),
    SCENARIO(bucket_takes_a_put_before_its_mark),
    SCENARIO(bucket_reopens_before_its_deletion),
    SCENARIO(late_deletion_meets_a_put),
    SCENARIO(deleting_server_dies),
    SCENARIO(bucket_is_deleted_from_full_disks),
    SCENARIO(late_creation_meets_a_deletion),
    SCENARIO(late_tags_meet_newer_ones),
    SCENARIO(tags_meet_an_update),
    SCENARIO(update_overtakes_its_inbox),
    SCENARIO(repeated_creation_overtakes_its_inbox),
    SCENARIO(refusal_arrives_after_the_account_is_back),
    {0},
};
