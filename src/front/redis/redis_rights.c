#include "front/redis/redis_rights.h"

#include "auth/send_only.h"
#include "bus/denials.h"
#include "bus/extensions.h"
#include "front/client/key/key_login.h"
#include "proto/bucket.h"
#include "proto/grants/bucket_grants.h"
#include "stream/client/requests.h"

/* They are empty unless the login is a stored key. */
static Slice grants_of(const Client *client) {
    const KeyLogin *login = client_user(client)->key;
    return login ? login->key->grants : (Slice){0};
}

size_t redis_database_count(const Client *client, RedisDatabases configured) {
    const size_t own = key_grants_count_databases(grants_of(client));
    return own ? own : configured.len;
}

Slice redis_database_bucket(const Client *client, RedisDatabases configured, size_t number) {
    const Slice grants = grants_of(client);

    if (key_grants_database(grants, 0).len)
        return key_grants_database(grants, number);
    return number < configured.len ? configured.at[number] : (Slice){0};
}

/* It says what the login could do with the whole bucket through NATS. */
typedef struct NatsRights {
    bool reads, writes, creates, purges;
} NatsRights;

static NatsRights rights_of_key(const KeyRights *rights, Slice stream) {
    const bool writes = key_rights_have(rights, stream, BUCKET_ACCESS_WRITE);

    return (NatsRights){.reads = key_rights_have(rights, stream, BUCKET_ACCESS_READ),
                        .writes = writes,
                        .creates = writes,
                        .purges = key_rights_have(rights, stream, BUCKET_ACCESS_OWN)};
}

static bool may_request(Port *port, const char *verb, Slice stream, Slice rest) {
    return extensions_may_publish(port, turn_printf(port->home, "$JS.API.%s.%.*s%s%.*s", verb,
                                                    SLICE_ARG(stream), rest.len ? "." : "",
                                                    SLICE_ARG(rest)));
}

/* A watcher gets no key that its user is denied to subscribe to. */
static bool may_receive_all(const Client *client, Slice keys) {
    Shared *denials = client_denials(client);
    return !user_is_send_only(client_user(client)) &&
           !(denials && denials_touch(denials, keys, (Slice){0}));
}

/* Permissions apply after mappings, so they speak of the bucket's own subjects. Reading takes the
 * rights both to get and to watch, since either shows all that the other hides. */
static NatsRights rights_of_user(Client *client, Slice bucket, Slice stream) {
    Port *port = client_port(client);
    const Slice keys = bucket_kv_subject(port->home->turn, bucket, LIT(">"));
    const Slice watcher = turn_printf(port->home, "*.%.*s", SLICE_ARG(keys));

    ASSERT(port->ops->rights); /* Without them, the bus would permit everything. */
    return (NatsRights){.reads = may_receive_all(client, keys) &&
                                 may_request(port, "DIRECT.GET", stream, keys) &&
                                 may_request(port, "CONSUMER.CREATE", stream, watcher),
                        .writes = extensions_may_publish(port, keys),
                        .creates = may_request(port, "STREAM.CREATE", stream, LIT("")),
                        .purges = may_request(port, "STREAM.PURGE", stream, LIT(""))};
}

/* Most commands that write also tell something of the old value, so they need both rights. */
RedisRights redis_rights_on(Client *client, Slice bucket) {
    const KeyLogin *login = client_user(client)->key;
    const Slice stream = bucket_kv_stream(client_port(client)->home->turn, bucket);
    const NatsRights nats =
        login ? rights_of_key(login->rights, stream) : rights_of_user(client, bucket, stream);

    if (!nats.reads || !nats.writes)
        return (RedisRights){.flags = nats.reads ? REDIS_READS : 0};
    return (RedisRights){.flags = REDIS_READS | REDIS_WRITES | (nats.purges ? REDIS_FLUSHES : 0),
                         .may_create = nats.creates};
}
