#include "stream/call/remote_request.h"

#include "stream/call/call.h"
#include "stream/call/remote_reads.h"

bool remote_request_send(const JetStream *js, Account *account, const RemoteServer *server,
                         const RemoteRequest *request) {
    ASSERT(account_home(account) == js->home);
    return js->remote_ops != NULL && request->hops < REMOTE_HOPS_MAX &&
           js->remote_ops->send(js->remote_ops->cookie, account, server, request);
}

static void send_call(ApiCall *call) {
    RemoteRequest request = {
        .subject = call->subject,
        .reply = call->reply,
        .headers = call->headers,
        .payload = call->body,
        .client = call->client,
        .presence = call->presence,
        .author = slice_from(call->author.bytes, call->author.len),
        .catalog_index = call->catalog_index,
        .stage = (uint8_t)call->stage,
        .hops = (uint8_t)(call->hops + 1),
        .origin = jetstream_is_super_cluster(call->js) ? call->origin : 0,
    };
    bool is_sent = !remote_server_is_silent(call->remote, call->home->now_ns) &&
                   remote_request_send(call->js, call->account, call->remote, &request);

    if (is_sent && call->endpoint->flags & API_READS && call->hops == 0 && call->reply.len)
        remote_reads_keep(call); /* only the client's server sees the answer */
    else if (is_sent || !call->js->on_stranded || request.hops >= REMOTE_HOPS_MAX)
        api_drop(call);
    else
        call->js->on_stranded(call);
}

void api_pass_on(ApiCall *call, const RemoteServer *to) {
    Worker *home = account_home(call->account);
    void (*send)(ApiCall *) = call->endpoint->send ? call->endpoint->send : send_call;

    call->remote = to;
    if (home == call->home)
        send(call);
    else
        api_continue(call, home, send);
}

void api_on_lead_lost(ApiCall *call, const Record *record) {
    if (record->index == 0 && call->js->retry_unwritten)
        call->js->retry_unwritten(call);
    else /* the next leader may commit it, or not */
        api_drop(call);
}

void api_on_stream_gone(ApiCall *call) {
    if (!call->js->retry_unwritten || !call->js->api) { /* a single server, or one that stops */
        api_reply_error(call, api_error(JSStreamNotFoundErr));
        return;
    }
    call->stage = API_ORPHANED;
    call->js->retry_unwritten(call);
}
