#include "jetstream/api/forward.h"

#include <string.h>

#include "base/mem.h"
#include "bus/mail_credit.h"

/* A pull, an ack or a get takes up to a microsecond. */
enum { FORWARD_UNITS = WORKER_BUDGET / 2048 };

typedef struct Forward {
    Mail mail;
    const Worker *sender;
    Port *from; /* that stands for another server that sent it; else NULL */
    uint32_t account;
    void (*arrived)(ApiPort *port, const Message *message);
    uint32_t subject_len, reply_len, headers_len, payload_len;
    char bytes[];
} Forward;

static const PortOps leaf_ops = {.kind = PORT_LEAF}, hub_ops = {.kind = PORT_HUB},
                     peer_ops = {.kind = PORT_PEER};
static Port leaf_port = {.ops = &leaf_ops}, hub_port = {.ops = &hub_ops};
static Port peer_ports[REMOTE_HOPS_MAX] = {[0 ... REMOTE_HOPS_MAX - 1] = {.ops = &peer_ops}};

Port *forward_peer(unsigned hops) {
    if (hops == 0)
        return NULL;
    return &peer_ports[hops < REMOTE_HOPS_MAX ? hops : REMOTE_HOPS_MAX - 1];
}

uint8_t forward_hops(const Message *message) {
    const Port *from = message->from;

    if (from && from->ops == &peer_ops)
        return (uint8_t)(from - peer_ports);
    return from && from->ops->kind == PORT_PEER;
}

static Port *stand_in(const Message *message) {
    PortKind kind = message->from ? message->from->ops->kind : PORT_CLIENT;
    return kind == PORT_PEER   ? forward_peer(forward_hops(message))
           : kind == PORT_LEAF ? &leaf_port
           : kind == PORT_HUB  ? &hub_port
                               : NULL;
}

static void forward_arrived(Worker *here, Mail *mail) {
    Forward *forward = CONTAINER_OF(mail, Forward, mail);
    JetStream *js = here->jetstream;
    ApiPort *port = CONTAINER_OF(js->api, ApiPorts, api)->at[forward->account];
    const char *at = forward->bytes;
    Message message = {.subject = slice_from(at, forward->subject_len), .from = forward->from};

    at += forward->subject_len;
    message.reply = slice_from(at, forward->reply_len);
    at += forward->reply_len;
    message.headers = slice_from(at, forward->headers_len);
    at += forward->headers_len;
    message.payload = slice_from(at, forward->payload_len);
    forward->arrived(port, &message);
    mail_credit_return(here, forward->sender, FORWARD_UNITS);
    mem_free(forward);
}

void forward_to(ApiPort *port, Worker *to, const Message *message,
                void (*arrived)(ApiPort *port, const Message *message)) {
    size_t len =
        message->subject.len + message->reply.len + message->headers.len + message->payload.len;
    Forward *forward = mem_try_alloc(sizeof *forward + len);

    if (!forward)
        return;
    *forward = (Forward){
        .mail = {.arrive = forward_arrived},
        .sender = port->port.home,
        .from = stand_in(message),
        .account = port->index,
        .arrived = arrived,
        .subject_len = (uint32_t)message->subject.len,
        .reply_len = (uint32_t)message->reply.len,
        .headers_len = (uint32_t)message->headers.len,
        .payload_len = (uint32_t)message->payload.len,
    };
    const Slice parts[] = {message->subject, message->reply, message->headers, message->payload};
    char *at = forward->bytes;
    for (size_t i = 0; i < 4; i++) {
        if (parts[i].len)
            memcpy(at, parts[i].ptr, parts[i].len);
        at += parts[i].len;
    }
    worker_post(port->port.home, to, &forward->mail);
    mail_credit_take(port->port.home, to, FORWARD_UNITS);
}

bool forward_to_server(ApiPort *port, const RemoteServer *to, const Message *message) {
    RemoteRequest request = {
        .subject = message->subject,
        .reply = message->reply,
        .headers = message->headers,
        .payload = message->payload,
        .hops = 1,
    };
    return forward_hops(message) == 0 && stand_in(message) != &hub_port /* it tells all */ &&
           remote_request_send(port->api->js, port->account, to, &request);
}
