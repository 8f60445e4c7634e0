/* A stream with very many consumers gets a leader, or goes into a snapshot. Each turn of its worker
 * deals with a bounded part of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "catalog/health/leader_advisory.h"
#include "catalog/meta/step_down.h"
#include "io/clock.h"
#include "proto/archive.h"
#include "rig/heir.h"
#include "rig/world.h"
#include "rig/wrap.h"
#include "stream/consumer/consumer.h"
#include "stream/lifecycle/stream_group_ops.h"

enum {
    CONSUMERS = 3000,
    MOST_PER_TURN = 1000,
    STEPS = 60, /* any of the jobs is over by then */
};

static unsigned visits; /* of consumers, to copy, announce or archive them */

WRAP(Consumer *, consumer_new_copy, ConsumerSet *set, const Consumer *original) {
    visits++;
    return __real_consumer_new_copy(set, original);
}

WRAP(size_t, consumer_shown_replicas, const Consumer *consumer) {
    visits++;
    return __real_consumer_shown_replicas(consumer);
}

WRAP(void, consumer_archive_write, Buf *out, const Consumer *consumer) {
    visits++;
    __real_consumer_archive_write(out, consumer);
}

static Stream *stream;

static const char *succeed(const char *subject, const char *body) {
    world.got_seen = world.got_count;
    const char *answer = world_ask(subject, body);
    assert_true(answer[0] == '{' && !strstr(answer, "\"error\""));
    return answer;
}

static void create_consumer(const char *name, const char *more) {
    char subject[64], body[256];
    (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.S.%s", name);
    (void)snprintf(body, sizeof body,
                   "{\"stream_name\":\"S\",\"config\":{\"durable_name\":\"%s\","
                   "\"ack_policy\":\"explicit\"%s}}",
                   name, more);
    world_tell(subject, "", body);
}

static void create_crowd(bool is_replicated) {
    world.options.are_streams_replicated = is_replicated;
    (void)succeed("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[\"s\"]}");
    (void)succeed("s", "x");
    for (unsigned i = 0; i < CONSUMERS; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "c%04u", i);
        create_consumer(name, i % 2 && !is_replicated ? ",\"mem_storage\":true" : "");
    }
    world_step(STEPS);
    stream = world_find_stream("S");
    assert_int_equal(consumer_set_count(stream->serving), CONSUMERS);
    visits = 0;
}

/* Returns all visits since they were last counted. */
static unsigned step_and_watch(void) {
    assert_in_range(visits, 0, MOST_PER_TURN);
    for (unsigned i = 0; i < STEPS; i++) {
        unsigned before = visits;
        world_step(1);
        assert_in_range(visits - before, 0, MOST_PER_TURN);
    }
    unsigned all = visits;
    visits = 0;
    return all;
}

static void lead(bool leads) {
    stream_group_ops.lead(&stream->group, leads);
}

static void deliver(const char *consumer) {
    char subject[64];
    (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.MSG.NEXT.S.%s", consumer);
    world.got_seen = world.got_count;
    assert_string_equal(world_ask(subject, "1"), "x");
    world_step(4);
}

static void a_new_leader_copies_its_consumers_in_steps(void **state) {
    create_crowd(true);
    deliver("c2999");
    lead(false);
    lead(true);
    assert_int_equal(step_and_watch(), CONSUMERS);
    assert_int_equal(consumer_set_count(stream->serving), CONSUMERS);
    assert_non_null(strstr(succeed("$JS.API.CONSUMER.INFO.S.c2999", ""), "\"num_ack_pending\":1,"));
    deliver("c0000");
}

static void the_lead_and_the_stream_may_go_between_the_steps(void **state) {
    create_crowd(true);
    lead(false);
    lead(true);
    world_step(1);
    lead(false);
    world_step(STEPS);
    assert_false(stream->is_started);
    lead(true);
    world_tell("$JS.API.STREAM.DELETE.S", "", "");
    world_step(STEPS);
    create_crowd(true);
    lead(false);
    lead(true); /* and the server stops */
}

static void an_entry_between_the_steps_is_in_the_copy(void **state) {
    create_crowd(true);
    lead(false);
    lead(true);
    world_step(2);
    const Record entry = {.type = RECORD_CONSUMER_DELETE,
                          .index = ++stream->group.index_applied,
                          .subject = consumer_name(stream->consumers->all.at[0])};
    stream_group_ops.apply(&stream->group, &entry, 0, NULL, NULL);
    world_step(STEPS);
    assert_true(stream->is_started);
    assert_int_equal(consumer_set_count(stream->serving), CONSUMERS - 1);
    assert_null(consumer_set_find(stream->serving, LIT("c0000")));
}

/* A publish that it took would wait behind the pause, and get no answer when the lead goes. */
static void a_step_down_between_the_steps_keeps_publishes_away(void **state) {
    create_crowd(true);
    lead(false);
    lead(true);
    has_heir = true;
    assert_int_equal(step_down(stream->js, &stream->group, 0), OK);
    has_heir = false;
    world.wall_ns += NS_PER_S / 10;
    world_step(STEPS);
    assert_true(stream->is_started && journal_is_paused(&stream->group));
    world_tell("s", "", "y");
    world_step(4);
    assert_int_equal(stream->group.held, 0);

    world.wall_ns += 3 * (int64_t)NS_PER_S;
    world_step(4);
    assert_string_equal(succeed("s", "z"), "{\"stream\":\"S\",\"seq\":2}");
}

static void the_advisories_of_a_new_leader_go_in_steps(void **state) {
    create_crowd(true);
    advise_stream_leader(stream);
    assert_int_equal(step_and_watch(), CONSUMERS);

    advise_stream_leader(stream);
    lead(false);
    assert_in_range(step_and_watch(), 1, MOST_PER_TURN);
    lead(true);
    (void)step_and_watch();
    advise_stream_leader(stream);
    world_tell("$JS.API.STREAM.DELETE.S", "", "");
    assert_in_range(step_and_watch(), 1, CONSUMERS - 1);
}

/* ---- snapshots ---- */

typedef struct Backup {
    Port port;
    Sub *sub;
    ArchiveReader *reader;
    Map consumers; /* name -> what the archive says of it */
} Backup;

static void on_chunk(Port *port, Sub *sub, const Message *message) {
    archive_reader_feed(CONTAINER_OF(port, Backup, port)->reader, message->payload);
}

/* It waits for backup_listen. */
static void backup_ask(const char *subject) {
    char body[64];
    (void)snprintf(body, sizeof body, "{\"deliver_subject\":\"%s\"}", subject);
    (void)succeed("$JS.API.STREAM.SNAPSHOT.S", body);
}

static void backup_listen(Backup *backup, const char *subject) {
    static const PortOps ops = {.kind = PORT_CLIENT, .deliver = on_chunk};
    *backup = (Backup){.port = {.home = stream->group.home, .ops = &ops},
                       .reader = archive_reader_new(LIT("S"))};
    backup->sub = sub_add(stream->account, &backup->port, slice_of_text(subject), (Slice){0},
                          LIT("1"), false);
}

static void backup_read(Backup *backup) {
    ArchiveItem item;
    do {
        Status status;
        do
            status = archive_reader_next(backup->reader, &item);
        while (status == ERR_BUSY);
        assert_int_equal(status, OK);
        if (item.kind != ARCHIVE_CONSUMER)
            continue;
        Buf text = {0};
        buf_printf(&text, "%.*s %llu %llu %zu", SLICE_ARG(item.json),
                   (unsigned long long)item.consumer.delivered_sseq,
                   (unsigned long long)item.consumer.floor_sseq, item.consumer.pending_count);
        buf_append_char(&text, '\0');
        assert_null(map_get(&backup->consumers, item.name));
        map_put(&backup->consumers, arena_copy(world.arena, item.name),
                (void *)(uintptr_t)arena_copy(world.arena, buf_slice(&text)).ptr);
        buf_done(&text);
    } while (item.kind != ARCHIVE_END);
    assert_int_equal(backup->consumers.len, CONSUMERS);
    archive_reader_free(backup->reader);
    sub_remove(backup->sub);
}

static void expect_equal(Backup *a, Backup *b) {
    Slice name;
    void *text;
    for (size_t at = 0; map_next(&a->consumers, &at, &name, &text);) {
        assert_non_null(map_get(&b->consumers, name));
        assert_string_equal(map_get(&b->consumers, name), text);
    }
    map_done(&b->consumers);
}

static void backup_take(Backup *backup) {
    backup_ask("first");
    backup_listen(backup, "first");
    assert_int_equal(step_and_watch(), CONSUMERS);
    backup_read(backup);
}

/* Each way once for a consumer that is stored, and once for one that is not. */
static void change_consumers(void) {
    deliver("c2900");
    deliver("c2901");
    world_tell("$JS.ACK.S.c2902.1.1.1.0.0", "", "+ACK");
    world_tell("$JS.ACK.S.c2903.1.1.1.0.0", "", "+ACK");
    (void)succeed("$JS.API.CONSUMER.RESET.S.c2904", "");
    (void)succeed("$JS.API.CONSUMER.RESET.S.c2905", "");
    (void)succeed("$JS.API.CONSUMER.PAUSE.S.c2906", "{\"pause_until\":\"2100-01-01T00:00:00Z\"}");
    (void)succeed("$JS.API.CONSUMER.PAUSE.S.c2907", "{\"pause_until\":\"2100-01-01T00:00:00Z\"}");
    create_consumer("c2908", ",\"description\":\"changed\"");
    create_consumer("c2909", ",\"description\":\"changed\",\"mem_storage\":true");
    (void)succeed("$JS.API.CONSUMER.DELETE.S.c2910", "");
    (void)succeed("$JS.API.CONSUMER.DELETE.S.c2911", "");
    create_consumer("c2911", ",\"description\":\"another one\"");
    create_consumer("new", "");
    world_step(4);
    deliver("new");
}

static void a_snapshot_has_its_consumers_as_they_were_when_it_began(void **state) {
    Backup before, changed, purged;
    create_crowd(false);
    for (const char *last = "2345"; *last; last++)
        deliver((const char[]){'c', '2', '9', '0', *last, '\0'});
    backup_take(&before);
    backup_ask("changed");
    backup_ask("purged");
    change_consumers();
    backup_listen(&changed, "changed");
    (void)step_and_watch();
    (void)succeed("$JS.API.STREAM.PURGE.S", "");
    backup_listen(&purged, "purged");
    world_step(STEPS);
    backup_read(&changed);
    backup_read(&purged);
    expect_equal(&before, &changed);
    expect_equal(&before, &purged);
    map_done(&before.consumers);

    backup_ask("nobody");
    (void)succeed("$JS.API.STREAM.DELETE.S", "");
}

static void a_snapshot_outlasts_the_lead(void **state) {
    Backup before, after;
    create_crowd(true);
    backup_take(&before);
    backup_ask("after");
    lead(false);
    backup_listen(&after, "after");
    world_step(STEPS);
    backup_read(&after);
    expect_equal(&before, &after);
    map_done(&before.consumers);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_new_leader_copies_its_consumers_in_steps),
        TEST(the_lead_and_the_stream_may_go_between_the_steps),
        TEST(an_entry_between_the_steps_is_in_the_copy),
        TEST(a_step_down_between_the_steps_keeps_publishes_away),
        TEST(the_advisories_of_a_new_leader_go_in_steps),
        TEST(a_snapshot_has_its_consumers_as_they_were_when_it_began),
        TEST(a_snapshot_outlasts_the_lead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
