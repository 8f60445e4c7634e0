#include "stream/client/requests.h"

#include <limits.h>
#include <stdarg.h>

#include "base/mem.h"
#include "base/nuid.h"
#include "bus/stream_interest.h"
#include "io/clock.h"
#include "proto/base64.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/json_subject.h"
#include "stream/call/jetstream_root.h"

/* A request that nobody has heard is published again this often, until its time is over: a stream
 * has no listener while it elects a leader, or while a leafnode reconnects. */
#define RETRY_NS ((uint64_t)50 * NS_PER_MS)

/* Open calls of the API. More wait like unheard ones: when thousands of clients come or go at once,
 * the API would drop what it has no room for. */
enum { CALLS_MAX = 4096 };

#define KIND_CALL LIT("API")

typedef struct Request {
    BusRequest base;
    Job *job;
    OnAnswer *done;
    void *cookie;
    bool is_call;
    bool is_unheard; /* it counts in Job.unheard */
    bool is_counted; /* in Requests.calls */
} Request;

static const JsonField ERROR_FIELDS[] = {
    JSON_ROW(Answer, code, "err_code", JSON_INT),
    JSON_ROW(Answer, error, "description", JSON_STRING),
};
static const JsonField MESSAGE_FIELDS[] = {
    JSON_ROW(Answer, subject, "subject", JSON_STRING),
    JSON_ROW(Answer, seq, "seq", JSON_UINT),
    JSON_ROW(Answer, headers, "hdrs", JSON_STRING),
    JSON_ROW(Answer, payload, "data", JSON_STRING),
};
static const JsonField KEY_FIELDS[] = {
    JSON_ROW(Answer, subject, "key", JSON_STRING),  JSON_ROW(Answer, seq, "seq", JSON_UINT),
    JSON_ROW(Answer, headers, "hdrs", JSON_STRING), JSON_ROW(Answer, payload, "value", JSON_STRING),
    JSON_ROW(Answer, error, "damaged", JSON_RAW),
};
static const JsonField STATE_FIELDS[] = {JSON_ROW(Answer, subjects, "subjects", JSON_RAW)};
static const JsonSchema ERROR_SCHEMA = JSON_SCHEMA("ApiError", ERROR_FIELDS),
                        MESSAGE_SCHEMA = JSON_SCHEMA("StoredMsg", MESSAGE_FIELDS),
                        KEY_SCHEMA = JSON_SCHEMA("Key", KEY_FIELDS),
                        STATE_SCHEMA = JSON_SCHEMA("StreamState", STATE_FIELDS);
static const JsonField ANSWER_FIELDS[] = {
    JSON_ROW(Answer, seq, "seq", JSON_UINT),
    JSON_ROW(Answer, domain, "domain", JSON_STRING),
    JSON_ROW(Answer, total, "total", JSON_UINT),
    JSON_ROW(Answer, config, "config", JSON_RAW),
    JSON_ROW(Answer, keys, "keys", JSON_RAW),
    JSON_ROW(Answer, last_key, "last", JSON_STRING),
    JSON_OBJECT_ROW("error", &ERROR_SCHEMA, JSON_NONE),
    JSON_OBJECT_ROW("message", &MESSAGE_SCHEMA, JSON_NONE),
    JSON_OBJECT_ROW("state", &STATE_SCHEMA, JSON_NONE),
};
static const JsonSchema ANSWER_SCHEMA = JSON_SCHEMA("Answer", ANSWER_FIELDS);

static bool decode(Slice *text, Arena *arena) {
    Buf bytes = {0};
    if (text->len == 0)
        return true;
    Status status = base64_read(&bytes, *text);
    *text = arena_copy(arena, buf_slice(&bytes));
    buf_done(&bytes);
    return status == OK;
}

void answer_parse(Slice json, Arena *arena, Answer *out) {
    *out = (Answer){0};
    if (json_read(json, &ANSWER_SCHEMA, JSON_LOOSE, arena, out, NULL) != OK ||
        !decode(&out->headers, arena) || !decode(&out->payload, arena))
        *out = (Answer){.error = LIT("invalid answer from JetStream")};
    out->last_key = json_subject_of(out->last_key, arena);
}

bool answer_parse_key(Slice json, Arena *arena, Answer *out) {
    *out = (Answer){0};
    if (json_read(json, &KEY_SCHEMA, JSON_LOOSE, arena, out, NULL) != OK)
        return false;
    out->subject = json_subject_of(out->subject, arena);
    return out->error.len == 0 && decode(&out->headers, arena) && decode(&out->payload, arena);
}

/* $JS.ACK.[<domain>.<account>.]<stream>.<consumer>.<count>.<seq>.<consumer seq>.<time>.<pending> */
bool ack_subject_parse(Slice ack, uint64_t *out_count, uint64_t *out_seq) {
    enum { SHORT_TOKENS = 9, LONG_TOKENS = 11 };
    Slice tokens[LONG_TOKENS];
    size_t n = 0;

    if (!slice_starts_with(ack, LIT("$JS.ACK.")))
        return false;
    while (n < LONG_TOKENS && slice_cut(&ack, '.', &tokens[n]))
        n++;
    return n >= SHORT_TOKENS && slice_parse_u64(tokens[n - 5], out_count) == OK &&
           slice_parse_u64(tokens[n - 4], out_seq) == OK && *out_seq > 0;
}

Slice json_member(Slice object, Slice name) {
    Slice key, value;
    if (slice_starts_with(object, LIT("{")))
        for (size_t i = 0; json_next_member(object, &i, &key, &value);)
            if (slice_equal(key, name))
                return value;
    return (Slice){0};
}

Slice turn_printf(Worker *home, const char *format, ...) {
    Buf text = {0};
    va_list args;
    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    Slice copy = arena_copy(home->turn, buf_slice(&text));
    buf_done(&text);
    return copy;
}

/* A subscriber of `#` does not stand in for JetStream. But where JetStream lies behind an import of
 * `>`, it never shows under its own subjects, and every request goes out. */
static bool is_jetstream_away(Requests *requests, Slice subject) {
    const bool is_there = bus_has_named_interest(requests->inbox.account, subject);
    requests->has_seen_jetstream |= is_there;
    return !is_there && requests->has_seen_jetstream;
}

/* Other subscribers would take the message, and nobody would answer. The API waits by itself. */
static bool is_stream_away(const Requests *requests, Slice subject) {
    const JetStream *js = requests->inbox.port.home->jetstream;
    return stream_interest_is_missing(requests->inbox.account, subject) && js &&
           !slice_starts_with(subject, LIT("$JS.")) && jetstream_has_level(js, CAPACITY_LEVEL);
}

/* A leafnode may share the API (default_js_domain). Its JetStream would answer too, about other
 * streams of the same names. */
static bool is_for_own_jetstream(const Requests *requests, Slice subject) {
    const JetStream *js = requests->inbox.port.home->jetstream;
    return js && slice_starts_with(subject, LIT("$JS.API.")) &&
           js->options->account_is_enabled[account_index(requests->inbox.account)];
}

/* False: nobody listens. The account's mappings apply, which may send the API elsewhere. */
static bool publish(Requests *requests, Message message) {
    Slice mapped = account_map_subject(requests->inbox.account, message.subject);
    if (mapped.len == 0 || (message.reply.len && (is_jetstream_away(requests, mapped) ||
                                                  is_stream_away(requests, mapped))))
        return false;
    if (mapped.ptr != message.subject.ptr)
        message.subject = arena_copy(requests->inbox.port.home->turn, mapped);
    else if (is_for_own_jetstream(requests, mapped))
        message.via = VIA_NO_LEAFNODE;
    return bus_publish(requests->inbox.account, message.subject, &message, NULL) > 0;
}

bool requests_reach_own_stream(const Requests *requests, const char *stream) {
    Worker *home = requests->inbox.port.home;
    const Slice call = turn_printf(home, "$JS.API.STREAM.INFO.%s", stream);
    return requests->domain.len == 0 && home->jetstream &&
           jetstream_find(home->jetstream, requests->inbox.account, slice_of_text(stream)) &&
           slice_equal(account_map_subject(requests->inbox.account, call), call);
}

void requests_tell(Requests *requests, Slice subject, Slice payload) {
    (void)publish(requests, (Message){.subject = subject, .payload = payload});
}

static void request_free(BusRequest *base) {
    mem_free(CONTAINER_OF(base, Request, base));
}

static void set_unheard(Request *request, bool is_unheard) {
    request->job->unheard -= request->is_unheard;
    request->job->unheard += is_unheard;
    request->is_unheard = is_unheard;
}

static bool try_to_send(BusRequest *base, const Message *message) {
    Request *request = CONTAINER_OF(base, Request, base);
    Requests *requests = request->job->requests;
    const bool must_wait = (request->job->unheard > 0 && !request->is_unheard) ||
                           (request->is_call && requests->calls >= CALLS_MAX);
    const bool is_heard = !must_wait && publish(requests, *message);
    const bool is_open = base->state != REQUEST_ANSWERED;

    set_unheard(request, is_open && !is_heard);
    request->is_counted = is_open && is_heard && request->is_call;
    requests->calls += request->is_counted;
    return is_heard;
}

static void on_done(BusRequest *base) {
    Request *request = CONTAINER_OF(base, Request, base);
    Worker *home = job_home(request->job);
    Answer answer = {.error = LIT("timeout: JetStream did not answer within js_api_timeout")};

    set_unheard(request, false);
    request->job->requests->calls -= request->is_counted;
    if (base->state == REQUEST_ANSWERED)
        answer_parse(base->answer, home->turn, &answer);
    if (answer.code)
        answer.error =
            turn_printf(home, "%.*s (%lld)", SLICE_ARG(answer.error), (long long)answer.code);
    if (request->done)
        request->done(request->cookie, &answer);
    job_release(request->job);
    request_free(base);
}

void requests_init(Requests *requests, Worker *home, Account *account, const char *prefix,
                   Slice domain, uint64_t timeout_ns) {
    static const InboxOps ops = {.done = on_done,
                                 .on_cancel = request_free,
                                 .publish = try_to_send,
                                 .retries_max = UINT_MAX,
                                 .retry_ns = RETRY_NS};
    *requests = (Requests){.domain = domain, .timeout_ns = timeout_ns};
    nuid_write(&home->rand, requests->asker, sizeof requests->asker);
    inbox_open(&requests->inbox, &ops, home, account,
               turn_printf(home, "%s%.*s.>", prefix, REQUESTS_ASKER_LEN, requests->asker));
}

void requests_done(Requests *requests) {
    inbox_discard(&requests->inbox);
}

void job_init(Job *job, Requests *requests, void (*run)(Task *task)) {
    *job = (Job){.requests = requests};
    task_init(&job->task, run);
}

void job_hold(Job *job) {
    job->pending++;
}

void job_release(Job *job) {
    if (--job->pending == 0)
        job_wake(job);
}

void job_wake(Job *job) {
    worker_run_this_turn(job_home(job), &job->task);
}

void job_store(Job *job, OnAnswer *done, void *cookie, Slice kind, const Message *message) {
    Requests *requests = job->requests;
    Request *request = mem_alloc(sizeof *request);
    *request = (Request){
        .job = job, .done = done, .cookie = cookie, .is_call = slice_equal(kind, KIND_CALL)};
    job_hold(job);
    inbox_send(&requests->inbox, &request->base, kind, message, requests->timeout_ns);
}

void job_call(Job *job, OnAnswer *done, void *cookie, Slice body, const char *format, ...) {
    const Slice domain = job->requests->domain;
    Buf subject = {0};
    va_list args;

    buf_printf(&subject, "$JS.%.*s%sAPI.", SLICE_ARG(domain), domain.len ? "." : "");
    va_start(args, format);
    buf_vprintf(&subject, format, args);
    va_end(args);
    job_store(job, done, cookie, KIND_CALL,
              &(Message){.subject = buf_slice(&subject), .payload = body});
    buf_done(&subject);
}

void job_load(Job *job, OnAnswer *done, void *cookie, const char *stream, Slice subject) {
    Buf body = {0};
    buf_append_char(&body, '{');
    json_add_text(&body, "last_by_subj", subject);
    buf_append_char(&body, '}');
    job_call(job, done, cookie, buf_slice(&body), "STREAM.MSG.GET.%s", stream);
    buf_done(&body);
}

void job_delete(Job *job, OnAnswer *done, void *cookie, const char *stream, uint64_t seq) {
    Slice body =
        turn_printf(job_home(job), "{\"seq\":%llu,\"no_erase\":true}", (unsigned long long)seq);
    job_call(job, done, cookie, body, "STREAM.MSG.DELETE.%s", stream);
}
