#include "auth/callout_call.h"

#include "base/mem.h"
#include "base/nuid.h"
#include "bus/bus.h"
#include "io/clock.h"
#include "io/process.h"
#include "io/timer.h"

/* A service that starts or reconnects subscribes a moment later: the call asks again for so long.
 */
#define ASK_AGAIN_NS ((uint64_t)20 * NS_PER_MS)
enum { ASKS_MAX = 25 };

struct CalloutCall {
    Port port;   /* has a home while the call waits */
    Sub *sub;    /* to the response */
    Timer timer; /* the timeout; due at once when the response is there */
    void (*done)(void *cookie);
    void *cookie;
    const ServerKeys *keys;
    size_t account;
    uint64_t timeout_ns, until_ns;
    unsigned way, asks;
    bool is_proxied, is_sealed, is_heard, is_answered;
    unsigned readings; /* of the response */
    char user_key[NKEY_TEXT_LEN + 1];
    Buf user, key; /* who the client says it is */
    bool has_secret_token;
    Buf issuer, address, request, response;
};

CalloutCall *callout_call_new(Worker *here, const Credentials *credentials, Slice issuer,
                              const CalloutAsk *ask, uint64_t timeout_ns) {
    CalloutOptions callout;
    CalloutAsk whole = *ask;
    char id[NUID_LEN];
    if (!ask->keys || !auth_callout(credentials, issuer, &callout))
        return NULL;
    nuid_write(&here->rand, id, sizeof id);
    whole.id = slice_from(id, sizeof id);
    whole.claim = auth_with_defaults(credentials, &ask->claim);
    whole.has_verified_jwt = auth_has_operators(credentials);
    whole.now_s = clock_wall_ns() / NS_PER_S;
    whole.expires_s = whole.now_s + (int64_t)((timeout_ns + NS_PER_S - 1) / NS_PER_S);
    process_random(whole.user_seed, sizeof whole.user_seed);
    process_random(whole.nonce_of_box, sizeof whole.nonce_of_box);

    CalloutCall *call = mem_alloc(sizeof *call);
    *call = (CalloutCall){.keys = ask->keys,
                          .account = callout.account,
                          .timeout_ns = timeout_ns,
                          .way = ask->claim.way,
                          .is_proxied = ask->claim.is_proxied,
                          .is_sealed = callout.xkey.len > 0};
    buf_append(&call->issuer, issuer);
    buf_append(&call->user, whole.claim.user);
    if (!nkey_looks_secret(whole.claim.key))
        buf_append(&call->key, whole.claim.key);
    call->has_secret_token = whole.claim.token.len > 0;
    buf_append(&call->address, ask->claim.address);
    if (callout_write(&callout, &whole, here->turn, &call->request, call->user_key) == OK)
        return call;
    callout_call_free(call);
    return NULL;
}

static void stop_waiting(CalloutCall *call) {
    if (call->sub)
        sub_remove(call->sub);
    if (call->port.home)
        timer_cancel(call->port.home, &call->timer);
    call->sub = NULL;
    call->port.home = NULL;
}

static void publish_request(CalloutCall *call) {
    Worker *here = call->port.home;
    Buf headers = {0};
    if (call->is_sealed)
        buf_printf(&headers, "NATS/1.0\r\nNats-Server-Xkey: %s\r\n\r\n", call->keys->curve_id);
    const Message message = {.subject = LIT("$SYS.REQ.USER.AUTH"),
                             .reply = sub_subject(call->sub),
                             .headers = buf_slice(&headers),
                             .payload = buf_slice(&call->request)};
    call->asks++;
    timer_set(here, &call->timer, call->until_ns);
    call->is_heard =
        bus_publish(bus_account(here->bus, call->account), message.subject, &message, NULL) > 0;
    if (!call->is_heard && here->now_ns + ASK_AGAIN_NS < call->until_ns)
        timer_set(here, &call->timer, here->now_ns + ASK_AGAIN_NS);
    buf_done(&headers);
}

static void on_timer(Timer *timer) {
    CalloutCall *call = CONTAINER_OF(timer, CalloutCall, timer);
    if (!call->is_heard && call->asks < ASKS_MAX && call->port.home->now_ns < call->until_ns) {
        publish_request(call);
        return;
    }
    stop_waiting(call);
    call->done(call->cookie);
}

static void on_response(Port *port, Sub *sub, const Message *message) {
    CalloutCall *call = CONTAINER_OF(port, CalloutCall, port);
    if (call->is_answered || message->payload.len > JWT_BYTES_MAX)
        return;
    call->is_answered = true;
    buf_append(&call->response, message->payload);
    timer_set(port->home, &call->timer, port->home->now_ns);
}

void callout_call_send(CalloutCall *call, Worker *here, void (*done)(void *cookie), void *cookie) {
    static const PortOps ops = {.kind = PORT_SYSTEM, .deliver = on_response};
    Account *account = bus_account(here->bus, call->account);
    char id[NUID_LEN];
    Buf reply = {0};
    call->port = (Port){.ops = &ops, .home = here};
    call->done = done;
    call->cookie = cookie;
    call->until_ns = here->now_ns + call->timeout_ns;
    timer_init(&call->timer, on_timer);
    nuid_write(&here->rand, id, sizeof id);
    buf_printf(&reply, "$SYS._INBOX.%.*s", NUID_LEN, id);
    call->sub = sub_add(account, &call->port, buf_slice(&reply), (Slice){0}, (Slice){0}, false);
    buf_done(&reply);
    publish_request(call);
}

const AuthUser *callout_call_user(CalloutCall *call, Worker *here, const Credentials *credentials,
                                  Slice *out_missing, Buf *out_why) {
    Bus *bus = here->bus ? here->bus : here->all[0]->bus; /* the table of accounts is immutable */
    const Slice user_key = slice_of_text(call->user_key);
    AuthClaim claim = {.user = buf_slice(&call->user),
                       .key = buf_slice(&call->key),
                       .token = call->has_secret_token ? LIT("[REDACTED]") : (Slice){0},
                       .address = buf_slice(&call->address),
                       .is_proxied = call->is_proxied,
                       .way = call->way,
                       .arena = here->turn};
    CalloutOptions callout;
    Slice still_missing;
    if (call->readings++ > 0)
        out_missing = &still_missing;
    if (!call->is_heard)
        buf_append_lit(out_why, "the auth callout service could not be asked");
    else if (!call->is_answered)
        buf_append_lit(out_why, "The auth callout service did not answer");
    else if (call->response.len == 0)
        buf_printf(out_why, "Auth callout violation: \"no reason supplied\" on account \"%.*s\"",
                   SLICE_ARG(account_name(bus_account(bus, call->account))));
    else if (!auth_callout(credentials, buf_slice(&call->issuer), &callout))
        buf_append_lit(out_why, "The auth callout was removed");
    else if (callout_read(&callout, call->keys, buf_slice(&call->response), user_key, claim.arena,
                          out_why, &claim.user_jwt) == OK)
        return auth_vouched(credentials, &callout, &claim, user_key, out_missing, out_why);
    return NULL;
}

size_t callout_call_account(const CalloutCall *call) {
    return call->account;
}

void callout_call_free(CalloutCall *call) {
    if (!call)
        return;
    stop_waiting(call);
    if (call->request.len)
        explicit_bzero(call->request.ptr, call->request.len); /* passwords */
    buf_done(&call->user);
    buf_done(&call->key);
    buf_done(&call->issuer);
    buf_done(&call->address);
    buf_done(&call->request);
    buf_done(&call->response);
    mem_free(call);
}

void callout_call_discard(CalloutCall *call) {
    if (call)
        call->sub = NULL; /* the bus frees it */
    callout_call_free(call);
}
