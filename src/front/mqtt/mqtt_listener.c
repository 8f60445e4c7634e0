#include "front/mqtt/mqtt_listener.h"

#include "base/mem.h"
#include "front/mqtt/broker.h"
#include "front/mqtt/mqtt_client.h"
#include "front/mqtt/sweeper.h"
#include "stream/call/account_hash.h"

struct MqttListener {
    Worker *home;
    MqttFacts facts;
    Brokers brokers[]; /* by worker index */
};

typedef struct ReloadMail {
    Mail mail; /* first */
    Brokers *brokers;
    MqttSettings settings;
} ReloadMail;

MqttListener *mqtt_listener_new(Worker *main, const MqttFacts *facts,
                                const MqttSettings *settings) {
    MqttListener *listener =
        mem_zalloc(sizeof *listener + main->count * sizeof listener->brokers[0]);
    listener->home = main;
    listener->facts = *facts;
    for (unsigned i = 0; i < main->count; i++) {
        Brokers *brokers = &listener->brokers[i];
        *brokers = (Brokers){.home = main->all[i],
                             .all = listener->brokers,
                             .facts = &listener->facts,
                             .settings = *settings};
        account_hash_write(facts->server_name, brokers->origin);
        list_init(&brokers->parked);
    }
    return listener;
}

void mqtt_listener_free(MqttListener *listener) {
    uint64_t account;
    void *broker;

    for (unsigned i = 0; listener && i < listener->home->count; i++) {
        Brokers *brokers = &listener->brokers[i];
        for (size_t at = 0; map64_next(&brokers->by_account, &at, &account, &broker);)
            broker_free(broker);
        map64_done(&brokers->by_account);
        buf_done(&brokers->subject);
        buf_done(&brokers->topic);
    }
    mem_free(listener);
}

ClientDialect *mqtt_listener_dialect(MqttListener *listener) {
    return &mqtt_client_new(listener->brokers)->dialect;
}

static void reload_arrives(Worker *here, Mail *mail) {
    ReloadMail *reload = CONTAINER_OF(mail, ReloadMail, mail);
    uint64_t account;
    void *broker;

    reload->brokers->settings = reload->settings;
    for (size_t at = 0; map64_next(&reload->brokers->by_account, &at, &account, &broker);)
        sweeper_check_rights(((Broker *)broker)->sweeper);
    mem_free(reload);
}

void mqtt_listener_reload(MqttListener *listener, const MqttSettings *settings) {
    ASSERT_HOME(listener);
    for (unsigned i = 0; i < listener->home->count; i++) {
        ReloadMail *reload = mem_alloc(sizeof *reload);
        *reload = (ReloadMail){{.arrive = reload_arrives}, &listener->brokers[i], *settings};
        worker_post(listener->home, listener->home->all[i], &reload->mail);
    }
}
