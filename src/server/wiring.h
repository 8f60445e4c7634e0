/* Wiring: converts the server's options into those of the layers below. */
#pragma once

#include "auth/callout.h"
#include "base/arena.h"
#include "cluster/cluster.h"
#include "config/options.h"
#include "front/client/client_options.h"
#include "jetstream/start/jetstream.h"

/* What the server is, besides its options. */
typedef struct ServerFacts {
    const ServerKeys *keys;
    Slice id, name;
    Slice cluster; /* empty = none */
    uint16_t port, websocket_port, mqtt_port, leaf_port, cluster_port, gateway_port; /* as bound */
    uint16_t redis_port;                                                             /* likewise */
    UrlLists urls; /* of all servers of the cluster */
} ServerFacts;

/* Borrows from options, facts and arena. */
void wiring_client_options(const Options *options, const ServerFacts *facts, Arena *arena,
                           ClientOptions *out);
void wiring_auth_options(const Options *options, AuthOptions *out);

/* Copies what it needs into arena; store_dir is kept. */
void wiring_jetstream_options(const Options *options, const ServerFacts *facts, Arena *arena,
                              JetStreamOptions *out);

/* Where the account hears of messages with a traceparent. */
void wiring_trace(Account *account, const AccountOptions *options);

/* These are the mappings of one account, for a server of that cluster (empty: none). The caller
 * owns them, as account_set_mappings takes them. The result is NULL without any. */
Mapping **wiring_mappings(const AccountOptions *account, Slice cluster);

typedef struct ImportSpecs {
    ImportSpec *at;
    size_t count;
} ImportSpecs;

/* The grants of one account, for account_set_imports; all of it in arena. */
ImportSpecs wiring_imports(const Options *options, size_t index, Arena *arena);
