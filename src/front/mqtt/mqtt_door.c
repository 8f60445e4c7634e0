#include "front/mqtt/mqtt_door.h"

#include "base/mem.h"
#include "front/mqtt/broker.h"
#include "front/mqtt/mqtt_client.h"
#include "front/mqtt/sweeper.h"
#include "jetstream/call/account_hash.h"

struct MqttDoor {
    Worker *home;
    MqttFacts facts;
    Brokers brokers[]; /* by worker index */
};

typedef struct ReloadMail {
    Mail mail; /* first */
    Brokers *brokers;
    MqttSettings settings;
} ReloadMail;

MqttDoor *mqtt_door_new(Worker *main, const MqttFacts *facts, const MqttSettings *settings) {
    MqttDoor *door = mem_zalloc(sizeof *door + main->count * sizeof door->brokers[0]);
    door->home = main;
    door->facts = *facts;
    for (unsigned i = 0; i < main->count; i++) {
        Brokers *brokers = &door->brokers[i];
        *brokers = (Brokers){.home = main->all[i],
                             .all = door->brokers,
                             .facts = &door->facts,
                             .settings = *settings};
        account_hash_write(facts->server_name, brokers->origin);
        list_init(&brokers->parked);
    }
    return door;
}

void mqtt_door_free(MqttDoor *door) {
    uint64_t account;
    void *broker;

    for (unsigned i = 0; door && i < door->home->count; i++) {
        Brokers *brokers = &door->brokers[i];
        for (size_t at = 0; map64_next(&brokers->by_account, &at, &account, &broker);)
            broker_free(broker);
        map64_done(&brokers->by_account);
        buf_done(&brokers->subject);
        buf_done(&brokers->topic);
    }
    mem_free(door);
}

ClientDialect *mqtt_door_dialect(MqttDoor *door) {
    return &mqtt_client_new(door->brokers)->dialect;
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

void mqtt_door_reload(MqttDoor *door, const MqttSettings *settings) {
    ASSERT_HOME(door);
    for (unsigned i = 0; i < door->home->count; i++) {
        ReloadMail *reload = mem_alloc(sizeof *reload);
        *reload = (ReloadMail){{.arrive = reload_arrives}, &door->brokers[i], *settings};
        worker_post(door->home, door->home->all[i], &reload->mail);
    }
}
