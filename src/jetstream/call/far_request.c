#include "jetstream/call/far_request.h"

#include "jetstream/call/call.h"

bool far_request_send(const JetStream *js, Account *account, const FarServer *server,
                      const FarRequest *request) {
    ASSERT(account_home(account) == js->home);
    return js->far_ops != NULL && request->hops < FAR_HOPS_MAX &&
           js->far_ops->send(js->far_ops->cookie, account, server, request);
}

static void send_call(ApiCall *call) {
    FarRequest request = {
        .subject = call->subject,
        .reply = call->reply,
        .headers = call->headers,
        .payload = call->body,
        .client = call->client,
        .presence = call->presence,
        .catalog_index = call->catalog_index,
        .stage = (uint8_t)call->stage,
        .hops = (uint8_t)(call->hops + 1),
    };
    if (far_request_send(call->js, call->account, call->far, &request) || !call->js->on_stranded ||
        request.hops >= FAR_HOPS_MAX)
        api_drop(call);
    else
        call->js->on_stranded(call);
}

void api_pass_on(ApiCall *call, const FarServer *to) {
    Worker *home = account_home(call->account);

    call->far = to;
    if (home == call->home)
        send_call(call);
    else
        api_continue(call, home, send_call);
}

void api_on_lead_lost(ApiCall *call, const Record *record) {
    if (record->index == 0 && call->js->retry_unwritten)
        call->js->retry_unwritten(call);
    else /* the next leader may commit it, or not */
        api_drop(call);
}
