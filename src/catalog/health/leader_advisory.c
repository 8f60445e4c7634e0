#include "catalog/health/leader_advisory.h"

#include "base/log.h"
#include "base/mem.h"
#include "catalog/catalog_private.h"
#include "catalog/health/diagnosis.h"
#include "io/chore.h"
#include "io/clock.h"
#include "proto/json_members.h"
#include "stream/call/advisory.h"
#include "stream/call/group_view.h"
#include "stream/consumer/consumer_set.h"
#include "stream/lifecycle/read_replica_view.h"
#include "stream/lifecycle/stream_assignment.h"

/* Between two looks for streams without a leader, and so between two advisories of one. */
#define QUORUM_LOOK_NS ((uint64_t)10 * NS_PER_S)

enum { CONSUMERS_PER_STEP = 128 };

typedef struct Event {
    const char *subject, *type;
} Event;

static const Event elected = {"LEADER_ELECTED", "leader_elected"},
                   quorum_lost = {"QUORUM_LOST", "quorum_lost"};

/* consumer empty: of the stream. */
static void advise(const Event *event, Stream *stream, Slice consumer) {
    JetStream *js = stream->js;
    Account *const accounts[] = {stream->account, js->system};
    Buf tail = {0}, type = {0}, fields = {0};
    GroupView view;

    buf_printf(&tail, "ADVISORY.%s.%s.%.*s%s%.*s", consumer.len ? "CONSUMER" : "STREAM",
               event->subject, SLICE_ARG(stream_name(stream)), consumer.len ? "." : "",
               SLICE_ARG(consumer));
    buf_printf(&type, "%s_%s", consumer.len ? "consumer" : "stream", event->type);
    for (size_t i = 0; i < sizeof accounts / sizeof accounts[0]; i++) {
        if (!api_advisory_is_wanted(js, accounts[i], buf_slice(&tail)) ||
            !stream_view_voters(stream, &view))
            continue;
        buf_clear(&fields);
        if (accounts[i] == js->system)
            json_add_text(&fields, "account", account_name(stream->account));
        json_add_text(&fields, "stream", stream_name(stream));
        json_add_text_unless_empty(&fields, "consumer", consumer);
        json_add_text_unless_empty(&fields, "leader", view.leader);
        const Consumer *found = consumer.len ? consumer_set_find(stream->serving, consumer) : NULL;
        if (found)
            group_view_narrow(&view, js->options->server_name, consumer_shown_replicas(found));
        group_view_write_peers(&fields, &view, true);
        api_advisory(js, accounts[i], buf_slice(&tail), buf_slice(&type), buf_slice(&fields));
    }
    buf_done(&tail);
    buf_done(&type);
    buf_done(&fields);
}

/* For the next consumers by name behind after, which it moves. False: more may follow. */
static bool advise_consumers(const Event *event, Stream *stream, Buf *after) {
    Consumer **consumers;
    size_t from = consumer_set_index_after(stream->serving, buf_slice(after));
    size_t count = consumer_set_page(stream->serving, from, CONSUMERS_PER_STEP, &consumers);

    for (size_t i = 0; i < count; i++)
        if (consumer_shown_replicas(consumers[i]) > 1)
            advise(event, stream, consumer_name(consumers[i]));
    if (count < CONSUMERS_PER_STEP)
        return true;
    buf_clear(after);
    buf_append(after, consumer_name(consumers[count - 1]));
    return false;
}

/* The advisories of many consumers. They end when the stream goes, or its lead changes again. */
typedef struct Advising {
    Chore chore; /* first */
    const Event *event;
    JetStream *js;
    uint32_t group;
    uint64_t leader;
    int64_t led_ns;
    bool is_started;
    Buf after;
} Advising;

static bool advising_step(Chore *chore) {
    Advising *advising = (Advising *)chore;
    Stream *stream = map64_get(&advising->js->streams, advising->group);

    if (!stream || stream->is_started != advising->is_started ||
        stream->led_ns != advising->led_ns || journal_leader(&stream->group) != advising->leader)
        return true;
    return !bus_has_worker_behind(advising->js->home->bus) &&
           advise_consumers(advising->event, stream, &advising->after);
}

static void advising_end(Chore *chore) {
    buf_done(&((Advising *)chore)->after);
    mem_free(chore);
}

static void advise_with_consumers(const Event *event, Stream *stream) {
    Buf after = {0};

    advise(event, stream, (Slice){0});
    if (advise_consumers(event, stream, &after))
        return;
    Advising *advising = mem_alloc(sizeof *advising);
    *advising =
        (Advising){.chore = {.owner = stream->js, .step = advising_step, .end = advising_end},
                   .event = event,
                   .js = stream->js,
                   .group = stream->group.id,
                   .leader = journal_leader(&stream->group),
                   .led_ns = stream->led_ns,
                   .is_started = stream->is_started,
                   .after = after};
    chore_begin(stream->js->home, &advising->chore);
}

void advise_stream_leader(Stream *stream) {
    LOG_INFO("JetStream cluster new stream leader for", "'%.*s > %.*s'",
             SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)));
    advise_with_consumers(&elected, stream);
}

void advise_consumer_leader(Stream *stream, Slice consumer) {
    advise(&elected, stream, consumer);
}

void advise_meta_leader(Catalog *catalog) {
    JetStream *js = catalog->js;
    Buf fields = {0};
    GroupView view;

    if (!group_view_take(js, &catalog->group, &view))
        return;
    if (!group_view_leads(&view)) {
        LOG_INFO("JetStream cluster new metadata leader:", "%.*s/%.*s", SLICE_ARG(view.leader),
                 SLICE_ARG(jetstream_cluster_of(js, replica_server(view.status.leader))));
        return;
    }
    LOG_INFO("Self is new JetStream cluster metadata leader", "%s", "");
    catalog->led_ns = clock_wall_ns();
    json_add_peer_id(&fields, "leader", view.leader);
    group_view_write_peers(&fields, &view, true);
    json_add_text(&fields, "cluster", js->options->cluster_name);
    api_advisory(js, js->system, LIT("ADVISORY.DOMAIN.LEADER_ELECTED"),
                 LIT("domain_leader_elected"), buf_slice(&fields));
    buf_done(&fields);
}

static bool has_lost_quorum(const Stream *stream, int64_t now_ns) {
    int64_t since_ns = stream->unled_ns ? stream->unled_ns : stream->created_ns;
    return journal_replica(&stream->group) && !journal_leader(&stream->group) &&
           !stream->is_hidden && !stream_is_read_replica(stream) &&
           now_ns - since_ns >= QUORUM_LOST_NS;
}

static void advise_if_lost(JournalGroup *group, void *cookie) {
    Stream *stream = CONTAINER_OF(group, Stream, group);

    if (group->id == 0 || !has_lost_quorum(stream, clock_wall_ns()))
        return;
    advise_with_consumers(&quorum_lost, stream);
}

static void look_for_lost_quorums(Worker *here, Mail *mail) {
    mem_free(mail);
    journal_each_awake(here->journal, advise_if_lost, NULL);
}

void advise_lost_quorums(Catalog *catalog) {
    Worker *here = catalog->js->home;

    if (catalog->quorum_look_ns == 0)
        catalog->quorum_look_ns = here->now_ns;
    if (here->now_ns - catalog->quorum_look_ns < QUORUM_LOOK_NS)
        return;
    catalog->quorum_look_ns = here->now_ns;
    for (unsigned i = 0; i < here->count; i++) {
        Mail *mail = mem_zalloc(sizeof *mail);
        mail->arrive = look_for_lost_quorums;
        worker_post(here, here->all[i], mail);
    }
}
