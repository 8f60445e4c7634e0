#include "stream/call/call.h"

#include <string.h>

#include "base/mem.h"
#include "bus/import.h"
#include "bus/mail_credit.h"
#include "io/memory_share.h"
#include "proto/headers.h"
#include "stream/call/advisory.h"
#include "stream/call/late_answer.h"
#include "stream/call/misspelt_fields.h"

/* The receivers of so long an answer share its memory. Each copy of it would take new pages. */
enum { SHARED_ANSWER_BYTES_MIN = 64 * 1024 };
/* Each account may always have so many. Calls that other workers hand over can take a worker beyond
 * any limit. */
enum { CALLS_ASSURED = 64 };

void api_count_call(Api *api, const Account *account, int change) {
    api->calls += (size_t)change;
    if (!account)
        return;
    while (api->account_calls.len <= account_index(account))
        vec_push(&api->account_calls, 0);
    api->account_calls.at[account_index(account)] += (size_t)change;
}

bool api_has_room(const Api *api, const Account *account, size_t max) {
    if (api->calls < max)
        return true;
    const size_t index = account_index(account);
    const size_t own = index < api->account_calls.len ? api->account_calls.at[index] : 0;
    return own < CALLS_ASSURED || api->calls + own * 4 * API_CALLS_MAX / max < 2 * API_CALLS_MAX;
}

/* The calls of the S3 and Redis ports have limits of their own. Each blocked Redis client has one,
 * and would take the place of a request. */
static void count(const ApiCall *call, int change) {
    if (!call->endpoint || !call->endpoint->send)
        api_count_call(call->js->api, call->account, change);
}

static void free_call(ApiCall *call) {
    ASSERT_HOME(call);
    if (call->endpoint && call->endpoint->on_end)
        call->endpoint->on_end(call);
    if (call->js->api) /* not while closing */
        count(call, -1);
    memory_share_give_block(SHARE_HELD, call);
    mem_free(call);
}

Arena *api_arena(const ApiCall *call) {
    return call->home->turn;
}

void api_begin_as(ApiCall *call, Slice type, Buf *out) {
    (void)call;
    *out = (Buf){0};
    buf_append_lit(out, "{\"type\":\"io.nats.jetstream.api.v1.");
    buf_append(out, type);
    buf_append_char(out, '"');
}

void api_begin(ApiCall *call, Buf *out) {
    api_begin_as(call, call->endpoint->type, out);
}

static void publish_answer(Api *api, Account *account, const Message *message) {
    if (message->subject.len && !api->is_closing)
        (void)bus_publish(account, message->subject, message, NULL);
}

static void send_and_free(ApiCall *call, Slice headers, Buf *out, bool is_error) {
    Api *api = call->js->api;

    if (api && !api->is_closing) {
        JetStreamUsage *usage = &call->js->usage[account_index(call->account)];
        buf_append_char(out, '}');
        usage->api_total++;
        usage->api_errors += is_error;
        unsigned flags = call->endpoint->flags;
        Message answer = {.subject = call->reply, .headers = headers, .payload = buf_slice(out)};
        if (out->len >= SHARED_ANSWER_BYTES_MIN) {
            answer.owner = shared_take_buf(out);
            answer.payload.ptr = shared_bytes(answer.owner);
        }
        if (call->is_unsure && call->reply.len)
            late_answer_send(call->js, call->account, call->reply, headers, answer.payload);
        else
            publish_answer(api, call->account, &answer);
        if (!(flags & (is_error ? API_UNAUDITED : API_QUIET)))
            api_audit(call, answer.payload);
        shared_unref(answer.owner);
    }
    buf_done(out);
    free_call(call);
}

void api_finish(ApiCall *call, Buf *out) {
    send_and_free(call, (Slice){0}, out, false);
}

void api_finish_with(ApiCall *call, Slice headers, Buf *out) {
    send_and_free(call, headers, out, false);
}

void api_reply_error(ApiCall *call, ApiError error) {
    api_reply_error_with(call, error, call->endpoint->error_fields);
}

void api_reply_error_with(ApiCall *call, ApiError error, Slice fields) {
    Buf out;

    if (call->endpoint->on_error) {
        call->endpoint->on_error(call, error);
        return;
    }
    if (call->endpoint->flags & API_NO_JSON) {
        api_send_no_responders(call->js->api, call->account,
                               &(Message){.subject = call->subject, .reply = call->reply});
        free_call(call);
        return;
    }
    api_begin(call, &out);
    buf_printf(&out, ",\"error\":{\"code\":%u,\"err_code\":%u,\"description\":", error.http,
               error.code);
    json_write_string(&out, error.text);
    buf_append_char(&out, '}');
    buf_append(&out, fields);
    call->is_unsure = error.is_unsure;
    send_and_free(call, (Slice){0}, &out, true);
}

void api_begin_success(ApiCall *call, Buf *out) {
    api_begin(call, out);
    buf_append(out, call->endpoint->flags & API_INITIATED ? LIT(",\"initiated\":true")
                                                          : LIT(",\"success\":true"));
}

void api_reply_success(ApiCall *call) {
    Buf out;

    api_begin_success(call, &out);
    api_finish(call, &out);
}

void api_drop(ApiCall *call) {
    free_call(call);
}

ApiCall *api_call_make(Api *api, Account *account, const ApiEndpoint *endpoint, Slice subject,
                       Slice stream, Slice reply, Slice body) {
    const Slice from[] = {subject, stream, reply, body};
    ApiCall *call = mem_zalloc(sizeof *call + subject.len + stream.len + reply.len + body.len);
    Slice *const to[] = {&call->subject, &call->stream, &call->reply, &call->body};
    char *at = call->bytes;

    call->home = api->js->home;
    call->js = api->js;
    call->account = account;
    call->endpoint = endpoint;
    for (size_t i = 0; i < 4; i++) {
        if (from[i].len)
            memcpy(at, from[i].ptr, from[i].len);
        *to[i] = slice_from(at, from[i].len);
        at += from[i].len;
    }
    memory_share_take_block(SHARE_HELD, call);
    count(call, 1);
    return call;
}

void api_detach(ApiCall *call) {
    ASSERT_HOME(call);
    count(call, -1);
}

void api_attach(ApiCall *call, Worker *here) {
    call->home = here;
    call->js = here->jetstream;
    call->account = bus_account(here->bus, account_index(call->account));
    count(call, 1);
}

/* A request with a config takes 10 to 20 µs, others take a few. */
uint32_t api_call_units(const ApiCall *call) {
    return call->endpoint->flags & API_HAS_CONFIG ? WORKER_BUDGET / 128 : WORKER_BUDGET / 512;
}

static void call_arrived(Worker *here, Mail *mail) {
    ApiCall *call = CONTAINER_OF(mail, ApiCall, mail);

    mail_credit_return(here, call->home, api_call_units(call));
    api_attach(call, here);
    call->then(call);
}

void api_continue(ApiCall *call, Worker *to, void (*then)(ApiCall *call)) {
    api_detach(call);
    call->then = then;
    call->mail.arrive = call_arrived;
    mail_credit_take(call->home, to, api_call_units(call));
    worker_post(call->home, to, &call->mail);
}

bool api_is_enabled(const ApiCall *call) {
    return call->js->options->account_is_enabled[account_index(call->account)];
}

Stream *api_call_stream(ApiCall *call) {
    StreamRef *ref = jetstream_find(call->js, call->account, call->stream);

    return ref ? ref->stream : NULL;
}

bool api_read_body(ApiCall *call, const JsonSchema *schema, JsonMode mode, void *out) {
    const ApiError misspelt = misspelt_fields_check(call, schema);
    if (api_failed(misspelt)) {
        api_reply_error(call, misspelt);
        return false;
    }
    Buf why = {0};
    bool is_strict = call->js->options->limits.is_strict;
    bool is_good =
        json_read(call->body, schema, mode == JSON_STRICT && is_strict ? JSON_STRICT : JSON_LOOSE,
                  api_arena(call), out, &why) == OK;

    if (!is_good)
        api_reply_error(call, api_error_with(api_arena(call), JSInvalidJSONErr, buf_slice(&why)));
    buf_done(&why);
    return is_good;
}

ApiError api_error_of_status(Arena *arena, Status status) {
    if (status == ERR_FULL)
        return api_error(JSStorageResourcesExceededErr);
    Buf text = {0};
    buf_printf(&text, "store failed: %s", status_text(status == ERR_UNSURE ? ERR_IO : status));
    ApiError error = api_error_with(arena, JSStreamStoreFailedF, buf_slice(&text));
    error.is_unsure = status == ERR_UNSURE;
    buf_done(&text);
    return error;
}

void api_write_page(Buf *out, uint64_t total, uint64_t offset, uint64_t limit) {
    buf_printf(out, ",\"total\":%llu,\"offset\":%llu,\"limit\":%llu", (unsigned long long)total,
               (unsigned long long)offset, (unsigned long long)limit);
}

uint64_t api_clamp_offset(int64_t offset, uint64_t total) {
    if (offset <= 0)
        return 0;
    return (uint64_t)offset < total ? (uint64_t)offset : total;
}

void api_send(Api *api, Account *account, Slice reply, Slice headers, Slice payload) {
    publish_answer(api, account,
                   &(Message){.subject = reply, .headers = headers, .payload = payload});
}

void api_send_stored(Api *api, Account *account, Slice reply, Slice headers, Slice payload,
                     Shared *owner) {
    /* A small payload must not hold its whole block in the outbox of a slow client. */
    const Message answer = {.subject = reply,
                            .headers = headers,
                            .payload = payload,
                            .owner = payload.len >= SHARED_ANSWER_BYTES_MIN ? owner : NULL};

    publish_answer(api, account, &answer);
}

void api_send_status(Api *api, Account *account, Slice reply, Slice status) {
    Buf *headers = &api->headers;

    buf_clear(headers);
    header_begin(headers, status);
    header_end(headers);
    api_send(api, account, reply, buf_slice(headers), (Slice){0});
}

void api_send_no_responders(Api *api, Account *account, const Message *message) {
    Buf *headers = &api->headers;

    if (message->reply.len == 0 || account_imports_service(account, message->subject))
        return;
    buf_clear(headers);
    header_begin(headers, LIT("503"));
    header_append(headers, LIT("Nats-Subject"), message->subject);
    header_end(headers);
    api_send(api, account, message->reply, buf_slice(headers), (Slice){0});
}

bool api_level_is_met(Slice headers) {
    Slice value;
    int64_t level;

    if (headers.len == 0 || !header_get(headers, LIT("Nats-Required-Api-Level"), &value))
        return true;
    /* nats-server cuts blanks before the value only. */
    bool is_clean = value.ptr[value.len] == '\r' || value.ptr[value.len] == '\n';
    return is_clean && slice_parse_i64(value, &level) == OK && level <= SERVER_API_LEVEL;
}
