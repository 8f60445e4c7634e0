/* Creates the five streams of an account where they are missing. Those that exist stay as their
 * operator has set them. */
#include "base/log.h"
#include "front/mqtt/broker.h"
#include "front/mqtt/session.h"
#include "front/mqtt/sweeper.h"
#include "proto/json_members.h"
#include "stream/call/jetstream_root.h"

enum { REPLICAS_DEFAULT_MAX = 3 };

#define LAST_PER_SUBJECT "\"retention\":\"limits\",\"max_msgs_per_subject\":1"
#define WHILE_WANTED     "\"retention\":\"interest\""

static const struct {
    const char *name, *purpose;
    const char *subjects; /* NULL: those of sessions */
    const char *policy;
} STREAMS[] = {
    {SESSIONS_STREAM, "sessions", NULL, LAST_PER_SUBJECT},
    {MESSAGES_STREAM, "messages", MESSAGES_PREFIX ">", WHILE_WANTED},
    {HELD_STREAM, "QoS2 incoming messages", HELD_PREFIX ">",
     LAST_PER_SUBJECT ",\"discard\":\"new\",\"discard_new_per_subject\":true"},
    {RELEASES_STREAM, "QoS2 outgoing PUBREL", MQTT_PREFIX "out.>", WHILE_WANTED},
    {RETAINED_STREAM, "retained messages", RETAINED_PREFIX ">", LAST_PER_SUBJECT},
};

static size_t replicas_of(const Broker *broker) {
    const Brokers *brokers = broker->brokers;
    const JetStream *js = brokers->home->jetstream;
    if (brokers->settings.stream_replicas)
        return brokers->settings.stream_replicas;
    if (!js || !slice_equal(broker->domain, brokers->facts->own_domain))
        return 1;
    size_t members = 1, left = 0;
    uint64_t number;
    void *server;
    for (size_t at = 0; map64_next(&js->servers, &at, &number, &server);) {
        if (jetstream_is_far(js, (uint32_t)number))
            continue;
        members++;
        left += atomic_count_get(&((const RemoteServer *)server)->has_left);
    }
    /* A device may come before all servers have joined: the routes tell how many to expect,
     * but for those that lead to members without JetStream. */
    const size_t named = js->remote_ops ? js->remote_ops->named(js->remote_ops->cookie) : 1;
    const size_t routes =
        brokers->settings.route_count < named ? brokers->settings.route_count : named;
    const size_t servers = (members > routes ? members : routes) - left;
    return servers < REPLICAS_DEFAULT_MAX ? servers : REPLICAS_DEFAULT_MAX;
}

static void fail(Broker *broker, const char *verb, Slice why) {
    buf_printf(&broker->setup_error, "%s %s stream for account \"%.*s\": %.*s", verb,
               STREAMS[broker->checked - 1].purpose,
               SLICE_ARG(account_name(broker->requests.inbox.account)), SLICE_ARG(why));
}

static void on_created(void *cookie, const Answer *answer) {
    if (answer->error.len && answer->code != CODE_STREAM_EXISTS)
        fail(cookie, "create", answer->error);
}

static void create(Broker *broker, size_t i) {
    Slice subjects = STREAMS[i].subjects ? slice_of_text(STREAMS[i].subjects)
                                         : broker_session_subject(broker, LIT(">"));
    Buf config = {0};

    if (i == 0)
        LOG_INFO("Creating MQTT streams/consumers", "with replicas %zu for account \"%.*s\"",
                 replicas_of(broker), SLICE_ARG(account_name(broker->requests.inbox.account)));
    buf_printf(&config, "{\"name\":\"%s\",\"storage\":\"file\",%s", STREAMS[i].name,
               STREAMS[i].policy);
    json_add_list(&config, "subjects", &subjects, 1);
    json_add_u64(&config, "num_replicas", replicas_of(broker));
    buf_append_char(&config, '}');
    job_call(&broker->setup, on_created, broker, buf_slice(&config), "STREAM.CREATE.%s",
             STREAMS[i].name);
    buf_done(&config);
}

static void on_session_of_own_domain(void *cookie, const Answer *answer) {
    Broker *broker = cookie;
    if (answer->error.len == 0)
        broker->domain = broker->brokers->facts->own_domain;
    else if (answer->code != CODE_NO_MESSAGE)
        fail(broker, "lookup", answer->error);
}

/* Earlier releases kept sessions under the domain of this server, also at a hub without one. That
 * goes on while the stream takes no others, or holds such a session. */
static void adopt_own_domain(Broker *broker, Slice subjects) {
    Worker *home = broker->brokers->home;
    const Slice own = broker->brokers->facts->own_domain;

    if (broker->domain.len || own.len == 0)
        return;
    if (slice_starts_with(subjects,
                          turn_printf(home, "[\"" SESSIONS_PREFIX "%.*s.", SLICE_ARG(own))))
        broker->domain = own;
    else
        job_load(&broker->setup, on_session_of_own_domain, broker, SESSIONS_STREAM,
                 turn_printf(home, SESSIONS_PREFIX "%.*s.*", SLICE_ARG(own)));
}

static void check_config(Broker *broker, size_t i, Slice config) {
    const unsigned wanted = broker->brokers->settings.stream_replicas;
    const Slice subjects = json_member(config, LIT("subjects"));
    uint64_t replicas;

    if (!STREAMS[i].subjects)
        adopt_own_domain(broker, subjects);
    if (wanted && slice_parse_u64(json_member(config, LIT("num_replicas")), &replicas) == OK &&
        replicas != wanted)
        LOG_WARNING("MQTT",
                    "%s stream replicas mismatch: current is %llu but configuration is %u for "
                    "'%.*s > %s'",
                    STREAMS[i].purpose, (unsigned long long)replicas, wanted,
                    SLICE_ARG(account_name(broker->requests.inbox.account)), STREAMS[i].name);
    if (slice_equal(subjects, LIT("[\"$MQTT.rmsgs\"]")))
        fail(broker, "use",
             LIT("it has the layout of nats-server before 2.10: let an MQTT client connect to a "
                 "newer nats-server before the takeover, or delete the stream " RETAINED_STREAM
                 " with its retained messages"));
}

static void on_found(void *cookie, const Answer *answer) {
    Broker *broker = cookie;
    if (answer->code == CODE_NO_STREAM)
        create(broker, broker->checked - 1);
    else if (answer->error.len)
        fail(broker, "lookup", answer->error);
    else
        check_config(broker, broker->checked - 1, answer->config);
}

void broker_on_setup(Task *task) {
    Broker *broker = CONTAINER_OF(task, Broker, setup.task);
    if (broker->setup_error.len == 0 && broker->checked < sizeof STREAMS / sizeof STREAMS[0]) {
        job_call(&broker->setup, on_found, broker, (Slice){0}, "STREAM.INFO.%s",
                 STREAMS[broker->checked++].name);
        return;
    }
    broker->has_streams = broker->setup_error.len == 0;
    for (Link *link; (link = list_pop_front(&broker->waiting));) {
        Session *session = CONTAINER_OF(link, Session, link);
        if (broker->setup_error.len)
            session_fail(session, "unable to connect", buf_slice(&broker->setup_error));
        job_release(&session->job);
    }
    if (broker->has_streams)
        sweeper_start(broker);
    buf_clear(&broker->setup_error);
    broker->checked = 0;
}

void broker_await_streams(Broker *broker, Session *session) {
    if (broker->has_streams)
        return;
    if (list_is_empty(&broker->waiting))
        job_wake(&broker->setup);
    list_push_back(&broker->waiting, &session->link);
    job_hold(&session->job);
}
