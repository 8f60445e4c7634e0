#include "jetstream/api/api.h"

#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "bus/extensions.h"
#include "bus/import.h"
#include "catalog/meta/barrier.h"
#include "catalog/route/call_route.h"
#include "catalog/route/commit_relay.h"
#include "catalog/route/unknown_account.h"
#include "io/memory_share.h"
#include "jetstream/api/api_private.h"
#include "jetstream/api/consumer_route.h"
#include "jetstream/api/direct_get.h"
#include "jetstream/api/direct_rights.h"
#include "jetstream/api/domain.h"
#include "jetstream/api/forward.h"
#include "jetstream/api/shared_request.h"
#include "jetstream/extension/txn_cluster.h"
#include "object/object_service.h"
#include "proto/json_members.h"
#include "proto/subject.h"
#include "stream/call/advisory.h"
#include "stream/call/remote_reads.h"
#include "stream/consumer/hosting.h"

/* Sub.cookie: which of the four prefixes. */
enum { ON_API, ON_ACK, ON_FLOW, ON_DOMAIN, PREFIX_COUNT };

static void on_message(Port *port, Sub *sub, const Message *message);
static void on_api(ApiPort *port, const Message *message, const RemoteRequest *request);

static const PortOps port_ops = {.kind = PORT_API, .deliver = on_message};

static Sub *subscribe(ApiPort *port, Slice prefix, uint16_t cookie) {
    Buf subject = {0};

    buf_append(&subject, prefix);
    buf_append_char(&subject, '>');
    Sub *sub =
        sub_add(port->account, &port->port, buf_slice(&subject), (Slice){0}, (Slice){0}, true);
    sub->cookie = cookie;
    buf_done(&subject);
    return sub;
}

static ApiPort *port_new(Api *api, size_t index) {
    Worker *home = api->js->home;
    ApiPort *port = mem_zalloc(sizeof *port);

    port->port = (Port){.ops = &port_ops, .home = home};
    port->api = api;
    port->account = bus_account(home->bus, index);
    port->index = (uint32_t)index;
    account_hash_write(account_name(port->account), port->hash);
    port->subs[ON_API] = subscribe(port, API_PREFIX, ON_API);
    return port;
}

/* What only accounts with JetStream listen to. The system account has the domain too, by which an
 * operator reaches this cluster from behind a leafnode. */
static void set_enabled(ApiPort *port, bool is_enabled) {
    const struct {
        uint16_t cookie;
        Slice prefix;
    } entrances[] = {{ON_ACK, API_ACK_PREFIX},
                     {ON_FLOW, API_FLOW_PREFIX},
                     {ON_DOMAIN, buf_slice(&port->api->domain)}};

    port->is_enabled = is_enabled;
    for (size_t i = 0; i < sizeof entrances / sizeof entrances[0]; i++) {
        Sub **sub = &port->subs[entrances[i].cookie];
        bool is_open = entrances[i].prefix.len > 0 &&
                       (is_enabled || (port->index == 1 && entrances[i].cookie == ON_DOMAIN));
        if (is_open && !*sub) {
            *sub = subscribe(port, entrances[i].prefix, entrances[i].cookie);
        } else if (!is_open && *sub) {
            sub_remove(*sub);
            *sub = NULL;
        }
    }
}

void api_on_accounts(Api *api) {
    ApiPorts *ports = CONTAINER_OF(api, ApiPorts, api);
    size_t count = bus_account_count(api->js->home->bus);

    ports->at = mem_realloc(ports->at, count * sizeof *ports->at);
    for (; ports->count < count; ports->count++)
        ports->at[ports->count] = port_new(api, ports->count);
    for (size_t i = 0; i < count; i++)
        set_enabled(ports->at[i], api->js->options->account_is_enabled[i]);
}

Api *api_new(JetStream *js) {
    ApiPorts *ports = mem_zalloc(sizeof *ports);
    Api *api = &ports->api;

    api->js = js;
    api->direct_get = direct_get_answer;
    if (js->options->domain.len)
        buf_printf(&api->domain, "$JS.%.*s.API.", SLICE_ARG(js->options->domain));
    extensions_set_domain(js->home->bus, buf_slice(&api->domain));
    ports->direct = direct_queue_new(js->home);
    api_on_accounts(api);
    return api;
}

void api_free(Api *api) {
    if (!api)
        return;
    ApiPorts *ports = CONTAINER_OF(api, ApiPorts, api);
    api->is_closing = true;
    direct_queue_free(ports->direct);
    for (size_t i = 0; i < ports->count; i++) {
        for (size_t k = 0; k < PREFIX_COUNT; k++)
            if (ports->at[i]->subs[k])
                sub_remove(ports->at[i]->subs[k]);
        mem_free(ports->at[i]);
    }
    extensions_set_domain(api->js->home->bus, (Slice){0});
    buf_done(&api->domain);
    buf_done(&api->headers);
    vec_done(&api->account_calls);
    mem_free(ports->at);
    mem_free(ports);
}

/* An account without JetStream that imports another's $JS.API.INFO has no API but what it imports.
 */
static bool is_left_to_imports(const ApiPort *port, Slice subject) {
    return account_imports_service(port->account, subject) ||
           account_imports_service(port->account, LIT("$JS.API.INFO"));
}

/* An account without JetStream that shares the API with a leafnode or hub: an error from here would
 * come before that one's answer. A request from there shows that the other side shares it. */
static bool is_left_to_leafnodes(const ApiPort *port, const Message *message) {
    const bool *shares_api = port->api->js->options->account_shares_api;
    const PortKind kind = message->from ? message->from->ops->kind : PORT_CLIENT;
    if (kind == PORT_LEAF || kind == PORT_HUB)
        return true;
    return shares_api && shares_api[port->index] &&
           bus_has_other_interest(port->account, message->subject, &port->port);
}

/* NULL: it is refused. A direct get without headers uses no extension, and pays for no check. */
static inline const Message *check_rights(const ApiPort *port, size_t prefix_len,
                                          const Message *message) {
    if (!message->headers.len && message->subject.len > prefix_len &&
        message->subject.ptr[prefix_len] == 'D')
        return message;
    return extensions_check_request(port->account, message->subject, message);
}

static void enter(ApiPort *port, uint16_t entrance, const Message *message) {
    Message plain;

    switch (entrance) {
    case ON_ACK:
        consumer_route_ack(port, message);
        break;
    case ON_FLOW:
        consumer_route_flow(port, message);
        break;
    case ON_API:
        if (!port->is_enabled && is_left_to_leafnodes(port, message))
            break;
        if (!port->is_enabled && is_left_to_imports(port, message->subject)) {
            api_send_no_responders(port->api, port->account, message);
            break;
        }
        message = check_rights(port, API_PREFIX.len, message);
        if (message)
            on_api(port, message, NULL);
        break;
    default:
        message = check_rights(port, port->api->domain.len, message);
        if (message && domain_plain_request(port, message, &plain))
            on_api(port, &plain, NULL);
        break;
    }
}

/* The message is one that all servers of the cluster get. */
static bool is_ours(const ApiPort *port, const Sub *entrance, Slice subject) {
    Slice tail = slice_from_at(subject, sub_subject(entrance).len - 1);
    return shared_request_is_ours(port, entrance->cookie == ON_ACK ? consumer_route_ack_stream(tail)
                                        : entrance->cookie == ON_FLOW
                                            ? consumer_route_flow_stream(tail)
                                            : shared_request_stream(port, tail));
}

static void enter_shared(ApiPort *port, const Sub *entrance, const Message *message) {
    if (is_ours(port, entrance, message->subject))
        enter(port, entrance->cookie, message);
    else if (entrance->cookie == ON_DOMAIN)
        domain_on_request_of_others(port, message);
}

/* Whoever asks the server something chooses where the answer goes, and no permission covers that
 * subject. So the server takes nothing for a request that it has sent itself: a consumer's message,
 * whose subject is even another than the one it went to, or an answer. */
static bool is_echo(const Sub *entrance, const Message *message) {
    if (slice_starts_with(message->reply, API_ACK_PREFIX))
        return true;
    if (entrance->cookie == ON_ACK || entrance->cookie == ON_FLOW)
        return false;
    return message->reply.len ? slice_starts_with(message->reply, API_FLOW_PREFIX) : !message->from;
}

static void on_message(Port *base, Sub *sub, const Message *message) {
    ApiPort *port = CONTAINER_OF(base, ApiPort, port);

    ASSERT_HOME(base);
    /* It came for a subscriber here; the server of its publisher has taken the request. */
    if (message->from && message->from->ops->kind == PORT_PEER)
        return;
    if (is_echo(sub, message))
        return;
    if (sub->cookie == ON_DOMAIN && is_from_hub(message))
        enter_shared(port, sub, message);
    else
        enter(port, sub->cookie, message);
}

/* 0: JetStream has no other server in that cluster. */
static uint32_t any_server_in(const JetStream *js, Slice cluster) {
    uint64_t number;
    void *name;

    for (size_t at = 0; cluster.len && map64_next(&js->server_clusters, &at, &number, &name);)
        if (slice_equal(slice_of_text(name), cluster))
            return (uint32_t)number;
    return 0;
}

void api_on_relayed(JetStream *js, Account *account, const Message *message, Slice cluster) {
    ApiPort *port = api_port_of(js->api, account);

    if (jetstream_is_yet_to_join(js)) /* it would act besides the leader of the others */
        return;
    js->api->relay_origin = any_server_in(js, cluster);
    for (size_t i = 0; i < PREFIX_COUNT; i++) {
        const Sub *entrance = port->subs[i];
        if (entrance && subject_matches(sub_subject(entrance), message->subject) &&
            !is_echo(entrance, message))
            enter_shared(port, entrance, message);
    }
    js->api->relay_origin = 0;
}

/* Their own advisories or log lines name the client. */
static bool names_its_client(Slice subject) {
    static const Slice verbs[] = {
        LIT("STREAM.SNAPSHOT."), LIT("STREAM.DELETE."),     LIT("STREAM.PURGE."),
        LIT("STREAM.RESTORE."),  LIT("STREAM.UPDATE."),     LIT("ACCOUNT."),
        LIT("HW.S3KEY."),        LIT("STREAM.MSG.DELETE."), LIT("CONSUMER.DELETE.")};
    const Slice tail = slice_from_at(subject, API_PREFIX.len);

    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++)
        if (slice_starts_with(tail, verbs[i]))
            return true;
    return false;
}

/* Only where it is wanted, since it is longer than most requests. */
static Slice identity_of_sender(const ApiPort *port, const Message *message, Buf *out) {
    Port *from = message->from;

    if (from && from->ops->identify &&
        (names_its_client(message->subject) ||
         api_advisory_is_wanted(port->api->js, port->account, LIT("ADVISORY.API"))))
        from->ops->identify(from, out);
    return buf_slice(out);
}

static void set_call_bytes(ApiCall *call, const Message *message, Slice client, Slice presence) {
    struct {
        Slice from, *to;
    } parts[] = {
        {message->subject, &call->subject},
        {message->reply, &call->reply},
        {message->headers, &call->headers},
        {message->payload, &call->body},
        {client, &call->client},
        {presence, &call->presence},
    };
    char *at = call->bytes;

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        if (parts[i].from.len)
            memcpy(at, parts[i].from.ptr, parts[i].from.len);
        *parts[i].to = slice_from(at, parts[i].from.len);
        at += parts[i].from.len;
    }
}

/* At most once a second. What is dropped meanwhile is told with a later request. */
static void tell_dropped(Api *api) {
    JetStream *js = api->js;
    Buf fields = {0};

    if (js->home->now_ns < api->next_advisory_ns)
        return;
    api->next_advisory_ns = js->home->now_ns + NS_PER_S;
    LOG_WARNING("JetStream API queue limit reached,", "dropping %llu requests",
                (unsigned long long)api->dropped);
    json_add_text(&fields, "server", js->options->server_name);
    json_add_u64(&fields, "dropped", api->dropped);
    api->dropped = 0;
    api_advisory(js, js->system, LIT("ADVISORY.API.LIMIT_REACHED"), LIT("api_limit_reached"),
                 buf_slice(&fields));
    buf_done(&fields);
}

/* client, presence: as in ApiCall. */
static ApiCall *new_call(ApiPort *port, const Message *message, Slice client, Slice presence) {
    size_t len = message->subject.len + message->reply.len + message->headers.len +
                 message->payload.len + client.len + presence.len;
    const bool fits = len < SHARE_LARGE_BLOCK_BYTES || !memory_share_is_spent(SHARE_HELD);
    ApiCall *call = fits && api_has_room(port->api, port->account, API_CALLS_MAX)
                        ? mem_try_alloc(sizeof *call + len)
                        : NULL;

    if (call) {
        *call = (ApiCall){.home = port->port.home,
                          .js = port->api->js,
                          .account = port->account,
                          .origin = port->api->relay_origin};
        set_call_bytes(call, message, client, presence);
        memory_share_take_block(SHARE_HELD, call);
        api_count_call(port->api, port->account, 1);
    } else {
        port->api->dropped++;
    }
    if (__builtin_expect(port->api->dropped > 0, 0))
        tell_dropped(port->api);
    return call;
}

ApiCall *api_call_new(ApiPort *port, const Message *message) {
    Buf identity = {0}, subject = {0};
    Slice client = identity_of_sender(port, message, &identity);
    ApiCall *call =
        new_call(port, message, client, extensions_presence(message->subject, message, &subject));

    buf_done(&identity);
    buf_done(&subject);
    return call;
}

/* This server cannot pass the request on, and an operator's tool may have chosen it at random. */
static ApiError refuse_unjoined(const ApiEndpoint *endpoint) {
    ApiError error = api_error(JSClusterNotAvailErr);

    if (endpoint->flags & API_SYSTEM)
        error.text = LIT("nothing was done: this server has not joined its cluster. Connect to one "
                         "that still has its store, with --server");
    return error;
}

/* nats-server refuses any body for consumer info, and so does this server without its extension. */
static bool asks_for_progress(const ApiCall *call) {
    return call->endpoint->run == api_on_consumer_info &&
           slice_find_slice(call->body, LIT("\"hw_progress\"")) < call->body.len;
}

/* What can be said without looking at anything: API_OK when nothing. */
static ApiError refuse_early(const ApiPort *port, const ApiCall *call) {
    const ApiEndpoint *endpoint = call->endpoint;
    bool looks_first = endpoint->flags & API_BODY_FIRST;

    if (endpoint->flags & API_BY_CONSUMER)
        return API_OK;
    if (endpoint->flags & API_CLUSTER && port->api->js->servers.len == 0)
        return jetstream_is_yet_to_join(port->api->js) ? refuse_unjoined(endpoint)
                                                       : api_error(JSClusterRequiredErr);

    if (!api_level_is_met(call->headers))
        return api_error(JSRequiredApiLevelErr);
    if (!port->is_enabled && !looks_first && !(endpoint->flags & API_SYSTEM))
        return api_error(JSNotEnabledForAccountErr);
    if (endpoint->body == API_BODY_EMPTY && !json_is_empty_object(call->body) &&
        !asks_for_progress(call))
        return api_error(JSNotEmptyRequestErr);
    if (endpoint->body == API_BODY_REQUIRED && json_is_empty_object(call->body))
        return api_error(JSBadRequestErr);
    return API_OK;
}

/* The system account has no JetStream of its own; there nats-server says so under a name that no
 * endpoint has, except to account info. */
static const ApiEndpoint in_system_account = {.type = LIT("system_response")};

static bool is_refused_in_system(const ApiPort *port, const ApiEndpoint *endpoint) {
    return port->index == 1 && !port->is_enabled &&
           (!endpoint || !(endpoint->flags & (API_SYSTEM | API_OF_ACCOUNT)));
}

static Worker *worker_of_call(const ApiCall *call) {
    if (call->endpoint->scope == API_CATALOG)
        return call->home->all[0];
    if (call->endpoint->scope == API_STREAM) {
        StreamRef *ref = jetstream_find(call->js, call->account, call->stream);
        return ref ? ref->home : call->home->all[0]; /* it may be on its way */
    }
    return call->home;
}

/* Nobody answers: endpoints of the system account elsewhere, and those of them that need a cluster.
 * A server that has yet to join does refuse its own clients, since no other server hears them. */
static bool is_for_others(const ApiPort *port, const ApiCall *call, const Port *from) {
    const ApiEndpoint *endpoint = call->endpoint;
    bool may_ask = port->index == 1 || (endpoint->flags & API_NAMES_ACCOUNT &&
                                        slice_equal(call->stream, account_name(port->account)));
    bool refuses =
        from && from->ops->kind == PORT_CLIENT && jetstream_is_yet_to_join(port->api->js);
    bool lacks_cluster = endpoint->flags & API_CLUSTER && port->api->js->servers.len == 0;

    return endpoint->flags & API_SYSTEM && (!may_ask || (lacks_cluster && !refuses));
}

/* The names are slices of the call's own copy. */
static void find_endpoint(ApiCall *call) {
    Slice tail = slice_from_at(call->subject, API_PREFIX.len);
    call->endpoint = api_find_endpoint(tail, &call->stream, &call->consumer, &call->rest);
}

static void send_to_worker(ApiCall *call) {
    Worker *worker = worker_of_call(call);
    if (worker != call->home) {
        api_move(call, worker);
        return;
    }
    worker_spend(worker, api_call_units(call));
    api_run(call);
}

static void run_call(ApiPort *port, const Message *message) {
    ApiCall *call = api_call_new(port, direct_rights_mark(message));

    if (!call)
        return;
    find_endpoint(call);
    if (is_refused_in_system(port, call->endpoint)) {
        call->endpoint = &in_system_account;
        api_reply_error(call, api_error(JSNotEnabledForAccountErr));
        return;
    }
    if (!call->endpoint || is_for_others(port, call, message->from)) {
        api_drop(call);
        return;
    }
    if (!(call->endpoint->flags & API_READS) || call->consumer.len) /* consumer_owner_is_asking */
        author_text_write(&call->author, message_author(message));
    ApiError error = refuse_early(port, call);
    if (api_failed(error)) {
        api_reply_error(call, error);
        return;
    }
    send_to_worker(call);
}

/* 0: not known. */
static uint32_t number_of_server(const JetStream *js, Slice name) {
    uint64_t number;
    void *server;

    for (size_t at = 0; map64_next(&js->servers, &at, &number, &server);)
        if (!atomic_count_get(&((const RemoteServer *)server)->has_left) &&
            slice_equal(remote_server_name(server), name))
            return (uint32_t)number;
    return 0;
}

/* Checked where the client is. */
static void run_remote_call(ApiPort *port, const Message *message, const RemoteRequest *request) {
    ApiCall *call = new_call(port, message, request->client, request->presence);

    if (!call)
        return;
    find_endpoint(call);
    author_text_parse(request->author, &call->author);
    call->catalog_index = request->catalog_index;
    call->stage = request->stage;
    call->hops = request->hops;
    call->origin = request->origin ? request->origin : number_of_server(call->js, request->sender);
    if (call->endpoint && request->stage < API_STAGES)
        send_to_worker(call);
    else
        api_drop(call);
}

/* request: what came from another server; NULL: from a client. */
static void on_api(ApiPort *port, const Message *message, const RemoteRequest *request) {
    static const Slice direct = LIT("DIRECT.GET."), pull = LIT("CONSUMER.MSG.NEXT."),
                       bare = LIT("DIRECT.GET");
    Slice tail = slice_from_at(message->subject, API_PREFIX.len);
    bool is_direct = slice_starts_with(tail, direct), is_pull = slice_starts_with(tail, pull);

    if ((!is_direct && !is_pull && !slice_starts_with(tail, bare)) ||
        is_refused_in_system(port, NULL)) {
        if (request)
            run_remote_call(port, message, request);
        else
            run_call(port, message);
        return;
    }
    if (!port->is_enabled || (!is_direct && !is_pull))
        api_send_no_responders(port->api, port->account, message);
    else if (is_direct)
        direct_get_on_message(port, message);
    else
        consumer_route_pull(port, message);
}

void api_on_unknown_account(JetStream *js, Slice account, const RemoteRequest *request) {
    Slice stream, consumer, rest;

    if (slice_equal(request->subject, BARRIER_SUBJECT))
        barrier_on_unknown_account(js, request);
    if (!slice_starts_with(request->subject, API_PREFIX))
        return;
    const ApiEndpoint *endpoint = api_find_endpoint(slice_from_at(request->subject, API_PREFIX.len),
                                                    &stream, &consumer, &rest);
    if (endpoint)
        unknown_account_refuse(js, account, endpoint, request);
}

void api_on_remote_request(JetStream *js, Account *account, const RemoteRequest *request) {
    ApiPort *port = api_port_of(js->api, account);
    Message message = {.subject = request->subject,
                       .reply = request->reply,
                       .headers = request->headers,
                       .payload = request->payload,
                       .from = forward_peer(request->hops)};

    ASSERT_HOME(js);
    if (js->remote_reads) /* one of ours may have come back: its answer will cross no link */
        remote_reads_forget(js, account, request->reply);
    if (slice_starts_with(request->subject, API_ACK_PREFIX))
        consumer_route_ack(port, &message);
    else if (slice_starts_with(request->subject, API_FLOW_PREFIX))
        consumer_route_flow(port, &message);
    else if (slice_starts_with(request->subject, API_PREFIX))
        on_api(port, &message, request);
    else if (slice_equal(request->subject, BARRIER_SUBJECT))
        barrier_on_request(js, account, request);
    else if (slice_equal(request->subject, TXN_STEP_SUBJECT))
        txn_cluster_on_step(js, account, request);
    else if (slice_equal(request->subject, OBJECT_CALL_SUBJECT))
        object_service_on_request(js, account, request);
    else if (slice_equal(request->subject, HOSTING_SUBJECT))
        hosting_on_report(js, account, request->payload);
    else if (slice_equal(request->subject, COMMIT_RELAY_SUBJECT))
        commit_relay_on_request(js, account, request);
    else if (slice_equal(request->subject, STALE_LISTING_SUBJECT))
        hosting_on_stale_listing(js, account, request->payload);
}
