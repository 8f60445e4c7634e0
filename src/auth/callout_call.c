#include "auth/callout_call.h"

#include "base/mem.h"
#include "base/nuid.h"
#include "bus/request.h"
#include "io/clock.h"
#include "io/process.h"

/* A service that starts or reconnects subscribes a moment later: the call asks again for so long.
 */
#define ASK_AGAIN_NS ((uint64_t)20 * NS_PER_MS)
enum { RETRIES_MAX = 25 };

struct CalloutCall {
    Inbox inbox; /* open while the call waits */
    BusRequest asking;
    void (*done)(void *cookie);
    void *cookie;
    const ServerKeys *keys;
    size_t account;
    uint64_t timeout_ns;
    unsigned way;
    bool is_proxied, is_sealed;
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

static bool is_acceptable(BusRequest *asking, Slice response) {
    return response.len <= JWT_BYTES_MAX;
}

static void on_done(BusRequest *asking) {
    CalloutCall *call = CONTAINER_OF(asking, CalloutCall, asking);
    buf_append(&call->response, asking->answer);
    inbox_close(&call->inbox);
    call->done(call->cookie);
}

void callout_call_send(CalloutCall *call, Worker *here, void (*done)(void *cookie), void *cookie) {
    static const InboxOps ops = {.done = on_done,
                                 .accept = is_acceptable,
                                 .retries_max = RETRIES_MAX,
                                 .retry_ns = ASK_AGAIN_NS};
    char id[NUID_LEN];
    Buf reply = {0}, headers = {0};
    call->done = done;
    call->cookie = cookie;
    nuid_write(&here->rand, id, sizeof id);
    buf_printf(&reply, "$SYS._INBOX.%.*s", NUID_LEN, id);
    if (call->is_sealed)
        buf_printf(&headers, "NATS/1.0\r\nNats-Server-Xkey: %s\r\n\r\n", call->keys->curve_id);
    const Message message = {.subject = LIT("$SYS.REQ.USER.AUTH"),
                             .headers = buf_slice(&headers),
                             .payload = buf_slice(&call->request)};
    inbox_open(&call->inbox, &ops, here, bus_account(here->bus, call->account), buf_slice(&reply));
    inbox_send(&call->inbox, &call->asking, (Slice){0}, &message, call->timeout_ns);
    buf_done(&reply);
    buf_done(&headers);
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
    if (call->asking.state == REQUEST_UNHEARD)
        buf_append_lit(out_why, "the auth callout service could not be asked");
    else if (call->asking.state == REQUEST_HEARD)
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
    inbox_close(&call->inbox);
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
        inbox_discard(&call->inbox);
    callout_call_free(call);
}
