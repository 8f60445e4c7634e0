#include "front/mqtt/broker.h"

#include "base/mem.h"
#include "front/mqtt/session.h"
#include "front/mqtt/sweeper.h"
#include "proto/subject.h"
#include "stream/call/jetstream_root.h"

/* Answers come to "$MQTT.JSA.<asker>.<kind>.<number>". */
#define REQUESTS_INBOX "$MQTT.JSA."

/* The subject is "$MQTT.JSA.<asker>.SP.<hash of the client ID>.<number>". */
static void on_save(Port *port, Sub *sub, const Message *message) {
    Broker *broker = CONTAINER_OF(port, Broker, saves);
    Session *session = map_get(&broker->by_hash, subject_token(message->subject, 4));
    Answer answer;

    if (!session || slice_equal(subject_token(message->subject, 2),
                                slice_from(broker->requests.asker, REQUESTS_ASKER_LEN)))
        return;
    answer_parse(message->payload, port->home->turn, &answer);
    if (answer.error.len == 0 && slice_equal(answer.domain, broker->domain))
        session_on_saved_elsewhere(session, answer.seq);
}

/* The account's default_js_domain, which may be empty; NULL if it has none. */
static const Slice *default_domain(const MqttFacts *facts, const Account *account) {
    for (size_t i = 0; i + 1 < facts->account_domain_count; i += 2)
        if (slice_equal(facts->account_domains[i], account_name(account)))
            return &facts->account_domains[i + 1];
    return NULL;
}

/* Empty: requests go to $JS.API. */
static Slice api_domain(const MqttFacts *facts, const Account *account) {
    const Slice *domain = default_domain(facts, account);
    return domain && domain->len ? *domain : facts->js_domain;
}

/* An account without JetStream here, and with an empty default domain, uses the JetStream of a hub
 * that has no domain. */
static Slice streams_domain(const Brokers *brokers, const Account *account) {
    const JetStream *js = brokers->home->jetstream;
    const Slice asked = api_domain(brokers->facts, account);
    const bool has_jetstream = js && js->options->account_is_enabled[account_index(account)];
    if (asked.len || (!has_jetstream && default_domain(brokers->facts, account)))
        return asked;
    return brokers->facts->own_domain;
}

Broker *broker_of(Brokers *brokers, Account *account) {
    static const PortOps ops = {.kind = PORT_SYSTEM, .deliver = on_save};
    Broker *broker = map64_get(&brokers->by_account, account_index(account));
    if (broker)
        return broker;

    const MqttFacts *facts = brokers->facts;
    const Slice domain = api_domain(facts, account);
    broker = mem_zalloc(sizeof *broker);
    broker->brokers = brokers;
    broker->domain = streams_domain(brokers, account);
    broker->saves = (Port){.ops = &ops, .home = brokers->home};
    requests_init(&broker->requests, brokers->home, account, REQUESTS_INBOX, domain,
                  facts->api_timeout_ns);
    job_init(&broker->setup, &broker->requests, broker_on_setup);
    list_init(&broker->waiting);
    (void)sub_add(account, &broker->saves, LIT(REQUESTS_INBOX "*." REPLY_SESSION ".*.*"),
                  (Slice){0}, (Slice){0}, false);
    map64_put(&brokers->by_account, account_index(account), broker);
    return broker;
}

void broker_free(Broker *broker) {
    Slice id;
    void *session;

    for (size_t i = 0; map_next(&broker->sessions, &i, &id, &session);)
        session_free(session);
    sweeper_free(broker->sweeper);
    task_cancel(&broker->setup.task);
    requests_done(&broker->requests);
    map_done(&broker->sessions);
    map_done(&broker->by_hash);
    buf_done(&broker->setup_error);
    mem_free(broker);
}

Slice broker_session_subject(const Broker *broker, Slice tail) {
    return turn_printf(broker->brokers->home, SESSIONS_PREFIX "%.*s%s%.*s",
                       SLICE_ARG(broker->domain), broker->domain.len ? "." : "", SLICE_ARG(tail));
}
