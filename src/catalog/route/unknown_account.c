#include "catalog/route/unknown_account.h"

#include "catalog/catalog_private.h"
#include "stream/index/packed.h"

void unknown_account_refuse(const JetStream *js, Slice account, const ApiEndpoint *endpoint,
                            const RemoteRequest *request) {
    Buf body = {0};

    packed_write_slice(&body, account);
    packed_write_slice(&body, request->reply);
    packed_write_slice(&body, endpoint->type);
    js->remote_ops->tell(js->remote_ops->cookie, request->sender, CATALOG_NO_ACCOUNT,
                         buf_slice(&body));
    buf_done(&body);
}

/* The code is one that clients retry: a reload or a resolver may be about to bring the account. */
void unknown_account_on_message(JetStream *js, Slice server, Slice body) {
    ApiEndpoint endpoint = {.flags = API_QUIET | API_UNAUDITED};
    ApiError error = api_error(JSClusterNotAvailErr);
    Slice name, reply, none = {0};
    Buf text = {0};

    if (!packed_read_slice(&body, &name) || !packed_read_slice(&body, &reply) ||
        !packed_read_slice(&body, &endpoint.type))
        return;
    Account *account = bus_account_by_name(js->home->bus, name);
    if (!account || !js->api)
        return;
    buf_printf(&text,
               "%.*s: server \"%.*s\" has to answer, and lacks the account \"%.*s\"; configure it "
               "on every server with JetStream",
               SLICE_ARG(error.text), SLICE_ARG(server), SLICE_ARG(name));
    error.text = buf_slice(&text);
    api_reply_error(api_call_make(js->api, account, &endpoint, none, none, reply, none), error);
    buf_done(&text);
}
