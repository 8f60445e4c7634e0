/* The subscriptions of the API on one worker, and what the files of api/ share. */
#pragma once

#include "jetstream/api/api.h"
#include "stream/call/account_hash.h"
#include "stream/call/call.h"

#define API_PREFIX      LIT("$JS.API.")
#define API_ACK_PREFIX  LIT("$JS.ACK.")
#define API_FLOW_PREFIX LIT("$JS.FC.")

/* Per account that was told to the bus. */
typedef struct ApiPort {
    Port port; /* first */
    Api *api;
    Account *account;
    uint32_t index;
    bool is_enabled;
    char hash[ACCOUNT_HASH_LEN]; /* of the account, in acks of the second form */
    Sub *subs[4];
} ApiPort;

typedef struct DirectQueue DirectQueue; /* direct_get.h */

typedef struct ApiPorts {
    Api api; /* first */
    ApiPort **at;
    size_t count;
    DirectQueue *direct;
} ApiPorts;

static inline ApiPort *api_port_of(Api *api, const Account *account) {
    return CONTAINER_OF(api, ApiPorts, api)->at[account_index(account)];
}

/* A call of message; its endpoint and names are not set. NULL: too many are under way, or there is
 * no memory. */
ApiCall *api_call_new(ApiPort *port, const Message *message);

/* What is behind "$JS.API."; NULL when there is no such endpoint or the tokens do not fit. Fills
 * stream, consumer, rest. */
const ApiEndpoint *api_find_endpoint(Slice tail, Slice *out_stream, Slice *out_consumer,
                                     Slice *out_rest);

/* Handlers; each takes call. */
void api_on_stream_info(ApiCall *call);
void api_on_stream_purge(ApiCall *call);
void api_on_stream_msg_delete(ApiCall *call);
void api_on_stream_msg_get(ApiCall *call);
void api_on_consumer_create(ApiCall *call);
void api_on_consumer_durable_create(ApiCall *call);
void api_on_consumer_names(ApiCall *call);
void api_on_consumer_list(ApiCall *call);
void api_on_consumer_info(ApiCall *call);
void api_on_consumer_delete(ApiCall *call);
void api_on_consumer_pause(ApiCall *call);
void api_on_consumer_unpin(ApiCall *call);
void api_on_consumer_reset(ApiCall *call);
void api_on_stream_step_down(ApiCall *call); /* of a consumer too: it is led with its stream */
void api_on_catalog_step_down(ApiCall *call);
void api_on_consumer_peer_remove(ApiCall *call);
