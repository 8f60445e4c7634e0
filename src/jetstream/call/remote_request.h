/* RemoteRequest: what a client asks here and another server of the cluster answers, since the
 * stream, or the catalog, is led there. Its answer goes to the client as any message does. */
#pragma once

#include "bus/bus.h"
#include "io/atomic_count.h"
#include "io/clock.h"

/* Named by the catalog, which keeps them until it is freed: any worker may hold a pointer. */
typedef struct RemoteServer {
    uint32_t number; /* of the member; never given twice */
    /* Set by the catalog's worker. Monotonic time of its last report, 0: none yet; whether the
     * link has gone down since. */
    AtomicCount reported_ns, is_lost;
    AtomicCount unfit_until_ns;   /* likewise: it wants to be given no lead before */
    AtomicCount knows_rule_flags; /* likewise: it has RULE_FLAGS_LEVEL, or has left the cluster */
    uint16_t name_len;
    char name[];
} RemoteServer;

/* Servers report each second. */
#define SERVER_SILENCE_NS ((uint64_t)5 * NS_PER_S)

static inline bool remote_server_is_online(const RemoteServer *server, uint64_t now_ns) {
    uint64_t reported_ns = atomic_count_get(&server->reported_ns);
    return reported_ns && !atomic_count_get(&server->is_lost) &&
           now_ns < reported_ns + SERVER_SILENCE_NS;
}

static inline Slice remote_server_name(const RemoteServer *server) {
    return slice_from(server->name, server->name_len);
}

/* The number in the id of a replica that it has (catalog/members.h). */
static inline uint32_t replica_server_of(uint64_t replica) {
    return (uint32_t)(replica >> 32);
}

/* How tools know a server: eight characters of its name's SHA-256, and a zero. */
enum { SERVER_ID_LEN = 8 };
void server_peer_id(Slice name, char out[SERVER_ID_LEN + 1]);
/* peer is that name, or its id. */
bool remote_server_is_called(Slice name, Slice peer);

typedef struct RemoteRequest {
    Slice subject, reply, headers, payload;
    Slice client, presence; /* of whoever asks, as in ApiCall */
    uint64_t catalog_index; /* what the catalog has to have applied before it is looked at */
    uint8_t stage;          /* ApiStage */
    uint8_t hops;           /* servers that have passed it on */
} RemoteRequest;

/* To the catalog's leader, to the stream's with a question, back, and there again for the answer;
 * the others are for leaders that change meanwhile. */
enum { REMOTE_HOPS_MAX = 8 };

/* How JetStream reaches other servers; cluster/ sets it. */
typedef struct RemoteOps RemoteOps;
struct RemoteOps {
    void *cookie;
    /* On account's home. False: there is no way to it now. Copies. */
    bool (*send)(void *cookie, Account *account, const RemoteServer *server,
                 const RemoteRequest *request);
    /* What catalogs say to each other (catalog_cluster.c). server empty:
     * to all. Copies; may be lost. */
    void (*tell)(void *cookie, Slice server, uint8_t kind, Slice body);
    /* Servers that the configuration names, with this one. */
    uint32_t (*named)(void *cookie);
};

/* The message of a request, as it is. On the account's home. False: there is no way to that server.
 */
bool remote_request_send(const struct JetStream *js, Account *account, const RemoteServer *server,
                         const RemoteRequest *request);
