/* PUB and HPUB: permissions and limits, then the bus. */
#include "auth/grant.h"
#include "base/log.h"
#include "bus/extensions.h"
#include "bus/stream_interest.h"
#include "bus/trace.h"
#include "front/client/client_private.h"
#include "front/client/key/key_login.h"
#include "front/client/key/key_refusal.h"
#include "proto/bucket.h"
#include "proto/subject.h"

void client_count_in(Client *client, size_t size) {
    client->in_msgs++;
    client->in_bytes += size;
    client->clients->stats.in_msgs++;
    client->clients->stats.in_bytes += size;
}

static Slice map_subject(const Client *client, Slice subject);
static bool is_permitted(Client *client, const NatsOp *op, Slice to,
                         const TraceRequest *trace_request);
static const NatsOp *check_for_key(Client *client, const NatsOp *op, Slice *to, NatsOp *room);

static bool is_user_info(Slice subject) {
    const Slice name = LIT("$SYS.REQ.USER.INFO");
    return subject.len == name.len && memcmp(subject.ptr, name.ptr, name.len) == 0;
}

void client_publish(Client *client, const NatsOp *op) {
    Clients *clients = client->clients;
    const size_t size = op->header.len + op->payload.len;

    if (__builtin_expect(op->verb == NATS_HPUB && !client->has_headers, 0)) {
        CLIENT_LOG(client, LOG_ERROR, "message headers not supported");
        client_close(client, CLOSE_PROTOCOL_VIOLATION, NULL);
        return;
    }
    client_count_in(client, size);
    if (client->is_pedantic && !subject_is_literal(op->subject))
        client_send_error(client, "Invalid Publish Subject");
    TraceRequest trace_request =
        op->header.len ? trace_request_of(client->account, op->header, true) : (TraceRequest){0};
    Slice to = map_subject(client, op->subject);
    const char *input = op->payload.ptr;
    NatsOp of_key;
    if (__builtin_expect(client->user->key != NULL, 0))
        op = check_for_key(client, op, &to, &of_key);
    else if (!is_permitted(client, op, to, &trace_request))
        op = NULL;
    if (!op)
        return;
    if (client->is_verbose)
        client_send_ok(client);
    if (__builtin_expect(trace_request.fault != NULL, 0)) {
        CLIENT_LOG(client, LOG_ERROR, "%s", trace_request.fault);
        if (trace_request.is_dropped)
            return;
    }
    Message message = {
        .subject = to,
        .reply = op->reply,
        .headers = op->header,
        .payload = op->payload,
        .from = &client->port,
    };
    /* Large ones are copied at most once for all receivers that queue them; a stream does not. */
    MessageCopy copy = {0};
    if (size >= CLIENT_SHARED_PAYLOAD_BYTES && op->payload.ptr == input) {
        message.owner = conn_share_input(&client->conn, op->payload);
        message.copy = &copy;
    }
    if (__builtin_expect(trace_request.dest.len != 0, 0))
        message.trace = client_trace_message(client, op, to, &trace_request, (Slice){0});
    else if (__builtin_expect(trace_request.is_off, 0))
        message.headers = trace_switch_off(op->header, clients->home->turn);
    if (__builtin_expect(op->header.len && client->user->permissions, 0) && op != &of_key)
        message.headers = extensions_check_headers(&client->port, to, message.headers);
    if (__builtin_expect(stream_interest_has_gaps(client->account), 0) && !is_user_info(to) &&
        client_holds_for_leader(client, &message))
        return;
    size_t receivers = bus_publish(client->account, to, &message, &client->port);
    if (__builtin_expect(message.trace != NULL, 0))
        trace_release(message.trace);
    shared_unref(copy.owner);
    if (__builtin_expect(is_user_info(to), 0) && op->reply.len && !is_user_info(op->reply)) {
        client_answer_user_info(client, op->reply);
        return;
    }
    if (receivers == 0) {
        if (op->reply.len)
            client_on_unanswered(client, &message);
        return;
    }
    client_stall_if_congested(client, to, op->payload.len);
}

/* Rights are asked for the subject that the account's mappings make of it. */
static Slice map_subject(const Client *client, Slice subject) {
    Slice to = account_map_subject(client->account, subject);
    if (__builtin_expect(to.ptr != subject.ptr, 0))
        CLIENT_LOG(client, LOG_TRACE_LEVEL, "<<- [MAPPING %.*s -> %.*s]", SLICE_ARG(subject),
                   SLICE_ARG(to));
    return to;
}

/* Names that servers keep for what they tell each other. */

static inline bool may_be_reserved(Slice name) {
    return name.len > 3 && (name.ptr[0] == '_' || name.ptr[0] == '$');
}

static bool is_below(Slice name, Slice prefix) {
    return name.len > prefix.len && slice_starts_with(name, prefix);
}

static bool is_of_gateways(Slice name) {
    return is_below(name, LIT("_GR_.")) || is_below(name, LIT("$GR."));
}

static bool is_reserved_subject(const Client *client, Slice subject) {
    return may_be_reserved(subject) &&
           (is_of_gateways(subject) ||
            (slice_starts_with(subject, LIT("$NRG.")) &&
             account_index(client->account) != client->clients->options->system_account));
}

/* Answers to service imports and acks of consumers come there too. */
static bool is_reserved_reply(Slice reply) {
    return may_be_reserved(reply) &&
           (is_of_gateways(reply) || slice_starts_with(reply, LIT("_R_.")) ||
            is_below(reply, LIT("$JS.ACK.")));
}

/* What "$JS.<domain>.API.<rest>" stands for on this server; any other subject is itself. */
static Slice without_domain(const Client *client, Slice subject) {
    const Slice domain = client->clients->options->domain, js = LIT("$JS."), api = LIT(".API.");
    if (domain.len == 0 || !slice_starts_with(subject, js) ||
        !slice_starts_with(slice_from_at(subject, js.len), domain) ||
        !slice_starts_with(slice_from_at(subject, js.len + domain.len), api))
        return subject;
    const Slice rest = slice_from_at(subject, js.len + domain.len + api.len);
    if (bucket_is_domain_subject(rest))
        return rest;
    const Slice prefix = LIT("$JS.API.");
    char *plain = arena_alloc(client->clients->home->turn, prefix.len + rest.len);
    memcpy(mempcpy(plain, prefix.ptr, prefix.len), rest.ptr, rest.len);
    return slice_from(plain, prefix.len + rest.len);
}

static bool is_in_permissions(const Client *client, Slice subject) {
    Permissions *permissions = client->user->permissions;
    const Slice plain = without_domain(client, subject);
    return plain.ptr == subject.ptr ? permissions_may_publish(permissions, subject)
                                    : permissions_may_publish_as(permissions, subject, plain);
}

/* But for answers to requests. */
static bool may_always_publish(const Client *client, Slice subject) {
    return !is_reserved_subject(client, subject) &&
           (!client->user->permissions || is_in_permissions(client, subject));
}

/* The answers of a stored key end with the grant by which it got the request. */
static bool may_use_responses(const Client *client, Slice subject) {
    if (!client->responses || is_reserved_subject(client, subject))
        return false;
    const Slice subscription =
        client->user->key ? responses_subscription_of(client->responses, subject) : (Slice){0};
    return subscription.len == 0 || client_is_permitted(client, subscription, (Slice){0});
}

static bool may_publish(Client *client, Slice subject) {
    return may_always_publish(client, subject) ||
           (may_use_responses(client, subject) &&
            responses_use(client->responses, subject, client->clients->home->now_ns));
}

static void report_violation(Port *port, Slice subject) {
    Client *client = CONTAINER_OF(port, Client, port);
    CLIENT_LOG(client, LOG_ERROR, "Publish Violation - Subject \"%.*s\"%s", SLICE_ARG(subject),
               key_login_lack(client, KEY_GRANT_PUB, subject));
    client_send_error(client, "Permissions Violation for Publish to %s",
                      client_quote(client, subject));
}

bool client_may_publish(Port *port, Slice subject, bool is_told) {
    if (may_always_publish(CONTAINER_OF(port, Client, port), subject))
        return true;
    if (is_told)
        report_violation(port, subject);
    return false;
}

static bool is_unrestricted(Port *port) {
    return CONTAINER_OF(port, Client, port)->user->permissions == NULL;
}

static Grant grant(Port *port, Slice pattern) {
    const Client *client = CONTAINER_OF(port, Client, port);
    if (is_reserved_subject(client, pattern))
        return GRANT_DENIED;
    return grant_of_rules(&permissions_options(client->user->permissions)->publish, pattern);
}

static bool may_subscribe(Port *port, Slice subject) {
    return client_is_permitted(CONTAINER_OF(port, Client, port), subject, (Slice){0});
}

const Rights CLIENT_RIGHTS = {.is_unrestricted = is_unrestricted,
                              .grant = grant,
                              .may_subscribe = may_subscribe,
                              .on_refused = report_violation};

/* To the client, and to whoever traces it. with: "" or " with Reply of". */
static void refuse(Client *client, const NatsOp *op, Slice to, const TraceRequest *trace_request,
                   const char *with, Slice subject) {
    Buf text = {0};
    CLIENT_LOG(client, LOG_ERROR, "Publish Violation - %s \"%.*s\"", *with ? "Reply" : "Subject",
               SLICE_ARG(subject));
    buf_printf(&text, "Permissions Violation for Publish%s %s", *with ? with : " to",
               client_quote(client, subject));
    client_send_error(client, "%.*s", SLICE_ARG(buf_slice(&text)));
    if (trace_request->dest.len)
        trace_release(client_trace_message(client, op, to, trace_request, buf_slice(&text)));
    buf_done(&text);
}

/* The client must also be allowed to publish to the destination of its message's trace. */
static bool is_permitted(Client *client, const NatsOp *op, Slice to,
                         const TraceRequest *trace_request) {
    if (__builtin_expect(trace_request->dest.len != 0, 0) &&
        !client_may_publish(&client->port, trace_request->dest, true))
        return false;
    if (!may_publish(client, to))
        refuse(client, op, to, trace_request, "", without_domain(client, to));
    else if (__builtin_expect(is_reserved_reply(op->reply), 0))
        refuse(client, op, to, trace_request, " with Reply of", op->reply);
    else
        return true;
    return false;
}

static bool key_may_answer(Client *client, Slice subject) {
    return may_use_responses(client, subject) &&
           responses_use_for_part(client->responses, subject, client->clients->home->now_ns);
}

/* It may move *subject. A late answer to the inbox of another login looks like a message to one of
 * the key's own, and is to be refused, not lost. So the key must be listening there. */
static bool key_may_reach_inbox(const Client *client, Slice *subject) {
    const KeyRights *rights = client->user->key->rights;
    const Slice moved = key_rights_move_inbox(rights, *subject, client->port.home->turn);

    if (!key_rights_own_inbox(rights, moved) ||
        (moved.ptr != subject->ptr && !(subject_is_valid(moved) && subject_is_literal(moved) &&
                                        bus_has_named_interest(client->account, moved))))
        return false;
    *subject = moved;
    return true;
}

/* The publish as it may go on, in *room. NULL: it is refused. An inbox in *to is moved. */
static __attribute__((noinline)) const NatsOp *check_for_key(Client *client, const NatsOp *op,
                                                             Slice *to, NatsOp *room) {
    KeyPublish publish = {.home = client->port.home,
                          .rights = client->user->key->rights,
                          .subject = without_domain(client, *to),
                          .reply = op->reply,
                          .headers = op->header,
                          .payload = op->payload,
                          .size_max = client->payload_max};
    const Slice asked = *to;
    const bool is_listed = key_rights_permit_put(publish.rights, publish.subject) ||
                           may_always_publish(client, publish.subject) ||
                           key_may_answer(client, publish.subject) ||
                           key_may_reach_inbox(client, to);

    if (key_publish_check(&publish, is_listed)) {
        *room = *op;
        room->reply = publish.reply;
        room->header = publish.headers;
        room->payload = publish.payload;
        return room;
    }
    CLIENT_LOG(client, LOG_ERROR, "Publish Violation - Subject %s: %s", client_quote(client, asked),
               client_quote(client, publish.error.text));
    client_send_error(client, "Permissions Violation for Publish to %s",
                      client_quote(client, asked));
    if (publish.reply.len)
        key_refusal_answer(&publish, client->account, client->wants_no_responders);
    else if (subject_is_valid(op->reply) && client->wants_no_responders)
        client_send_no_responders(client, op->subject, op->reply); /* past the bus */
    return NULL;
}
