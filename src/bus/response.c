#include "bus/response.h"

#include "base/log.h"
#include "base/mem.h"
#include "base/nuid.h"
#include "bus/bus_private.h"
#include "io/clock.h"
#include "proto/json.h"

#define WARNING_PAUSE_NS     ((uint64_t)10 * NS_PER_S)
#define THRESHOLD_DEFAULT_NS ((uint64_t)120 * NS_PER_S)
/* After the answer, a tracked request waits so long to hear from another server who gave it. */
#define RESPONDER_WAIT_NS ((uint64_t)2 * NS_PER_S)
/* A status may follow the last message of a pull. */
#define STATUS_WAIT_NS ((uint64_t)2 * NS_PER_S)

/* _R_.<prefix>.<id>          the worker's wildcard subscription takes it
 * _R_.<prefix>-<id>          of a pull: that subscription does not
 * ... followed by ".T"       tracked
 * ... or by six tokens       of a fast batch, whose stream reads them in the reply subject */
enum { PREFIX_AT = 4, ID_AT = PREFIX_AT + RESPONSE_PREFIX_LEN + 1, ID_END = ID_AT + 8 };
static const Slice subject_start = LIT("_R_."), tracked_mark = LIT(".T");

Slice response_prefix(Bus *bus) {
    if (bus->imports.prefix[0] == 0)
        nuid_write(&bus->home->rand, bus->imports.prefix, RESPONSE_PREFIX_LEN);
    return slice_from(bus->imports.prefix, RESPONSE_PREFIX_LEN);
}

Slice response_tracked_prefix(Slice subject) {
    bool is_tracked = slice_starts_with(subject, subject_start) &&
                      slice_equal(slice_from_at(subject, ID_END), tracked_mark);
    return is_tracked ? slice_from(subject.ptr + PREFIX_AT, RESPONSE_PREFIX_LEN) : (Slice){0};
}

static Slice suffix_of(Slice reply, unsigned flags) {
    enum { FAST_BATCH_TOKENS = 6 };
    if (slice_ends_with(reply, LIT(".$FI")))
        for (size_t at = reply.len, dots = 0; at-- > 0;)
            if (reply.ptr[at] == '.' && ++dots == FAST_BATCH_TOKENS)
                return slice_from_at(reply, at);
    return flags & RESPONSE_IS_TRACKED ? tracked_mark : LIT("");
}

/* Eight letters, which are the bytes of the id. */
static uint64_t new_id(Bus *bus) {
    uint64_t id;
    do
        nuid_write(&bus->home->rand, (char *)&id, sizeof id);
    while (map64_get(&bus->imports.responses, id));
    return id;
}

static Response *find(Bus *bus, Slice subject) {
    uint64_t id;
    if (subject.len < ID_END)
        return NULL;
    memcpy(&id, subject.ptr + ID_AT, sizeof id);
    Response *response = map64_get(&bus->imports.responses, id);
    return response && slice_equal(response->subject, subject) ? response : NULL;
}

Response *response_find(Account *responder, Slice subject) {
    Response *response = find(responder->bus, subject);
    bool is_open = response && response->responder == responder &&
                   (!response->is_answered || (response->flags & RESPONSE_IS_MANY));
    return is_open ? response : NULL;
}

/* ---- what ends it ---- */

static size_t *bytes_of(const Response *response) {
    AccountImports *own = &response->requester->imports;
    return response->is_answered ? &own->answered_bytes : &own->waiting_bytes;
}

static void enlist(Response *response) {
    AccountImports *own = &response->requester->imports;
    list_push_back(response->is_answered ? &own->answered : &own->waiting, &response->link);
    *bytes_of(response) += response->size;
}

static void unlist(Response *response) {
    list_remove(&response->link);
    *bytes_of(response) -= response->size;
}

void bus_limit_responses(Bus *bus, size_t bytes_max) {
    bus->imports.response_bytes_max = bytes_max;
}

uint64_t bus_dropped_responses(const Bus *bus) {
    return bus->imports.dropped_responses;
}

static void count_dropped(const Response *response) {
    Account *requester = response->requester;
    Bus *bus = requester->bus;

    bus->imports.dropped_responses++;
    if (bus->home->now_ns < requester->imports.warn_from_ns)
        return;
    requester->imports.warn_from_ns = bus->home->now_ns + WARNING_PAUSE_NS;
    LOG_WARNING("too many requests to other accounts are unanswered",
                "account=%.*s exporter=%.*s service=%.*s limit=%zu: responses to the oldest are "
                "dropped. Check the service, or raise max_pending_responses",
                SLICE_ARG(account_name(requester)), SLICE_ARG(account_name(response->responder)),
                SLICE_ARG(response->import->spec.remote), bus->imports.response_bytes_max);
}

static void make_room(Account *requester) {
    AccountImports *own = &requester->imports;
    const size_t bytes_max = requester->bus->imports.response_bytes_max;

    while (own->waiting_bytes + own->answered_bytes > bytes_max) {
        List *list = own->answered_bytes > bytes_max / 4 ? &own->answered : &own->waiting;
        Response *oldest = CONTAINER_OF(list->next, Response, link);
        if (!oldest->is_answered)
            count_dropped(oldest);
        response_end(oldest, LATENCY_SERVICE_TIMEOUT);
    }
}

static void prolong(Response *response) {
    int64_t threshold_ns = response->import->spec.terms.threshold_ns;
    response->expires_ns = response->requester->bus->home->now_ns +
                           (threshold_ns > 0 ? (uint64_t)threshold_ns : THRESHOLD_DEFAULT_NS);
}

static void on_timer(Timer *timer) {
    Response *response = CONTAINER_OF(timer, Response, timer);
    Worker *home = response->requester->bus->home;
    if (response->expires_ns > home->now_ns)
        timer_set(home, timer, response->expires_ns);
    else
        response_end(response, LATENCY_SERVICE_TIMEOUT);
}

static void unwatch(Response *response) {
    if (response->watch.account == NULL)
        return;
    interest_watch_remove(response->requester, &response->watch);
    mem_free((void *)(uintptr_t)response->watch.subject.ptr);
}

/* Watches one of the subscriptions that take the response. False: there is none. */
static bool watch_requester(Response *response) {
    InterestWatch *watch = &response->watch;
    Matched matched;
    interest_match(&response->requester->interest, response->reply, &matched);
    for (size_t i = 0; i < matched.len && watch->account == NULL; i++) {
        Receivers receivers;
        if (!ref_next_receivers(matched.at[i], &(uint32_t){0}, &receivers))
            continue;
        Slice subject = ref_subject(matched.at[i]), queue = queue_name(receivers.queue);
        char *text = mem_alloc(subject.len + queue.len);
        memcpy(text, subject.ptr, subject.len);
        if (queue.len)
            memcpy(text + subject.len, queue.ptr, queue.len);
        watch->subject = slice_from(text, subject.len);
        watch->queue = slice_from(text + subject.len, queue.len);
        interest_watch_add(response->requester, watch);
    }
    matched_done(&matched);
    return watch->account != NULL;
}

static void on_interest(InterestWatch *watch) {
    Response *response = CONTAINER_OF(watch, Response, watch);
    unwatch(response);
    if (!watch_requester(response))
        response_end(response, LATENCY_REQUEST_TIMEOUT);
}

void response_end(Response *response, LatencyStatus status) {
    Bus *bus = response->requester->bus;
    (void)map64_remove(&bus->imports.responses, response->id);
    unlist(response);
    timer_cancel(bus->home, &response->timer);
    unwatch(response);
    if (response->sub)
        sub_remove(response->sub);
    if (response->latency)
        latency_report(response->latency, response->is_answered ? LATENCY_OK : status);
    latency_free(response->latency);
    import_unref(response->import);
    busy_free(&bus->busy, response);
}

/* ---- its life ---- */

static Sub *subscribe(Account *account, Slice subject) {
    return sub_add_linked(account, &account->bus->imports.port, subject, (Slice){0}, SUB_IMPORT,
                          &(SubLink){0});
}

static void open_subject(Response *response) {
    Account *responder = response->responder;
    bool is_wanted = response->flags == 0 || watch_requester(response);
    if (response->flags & RESPONSE_IS_PULL) {
        response->sub = is_wanted ? subscribe(responder, response->subject) : NULL;
    } else if (responder->imports.response_sub == NULL) {
        char pattern[ID_AT + 1];
        memcpy(pattern, response->text, ID_AT);
        pattern[ID_AT] = '>';
        responder->imports.response_sub = subscribe(responder, slice_from(pattern, sizeof pattern));
    }
}

Response *response_new(const Crossing *crossing, Slice reply, unsigned flags) {
    Bus *bus = crossing->source->bus;
    Slice suffix = suffix_of(flags & RESPONSE_IS_PULL ? LIT("") : reply, flags);
    size_t size = sizeof(Response) + ID_END + suffix.len + reply.len;
    make_room(crossing->source);
    Response *response = mem_alloc(size);
    *response = (Response){.id = new_id(bus),
                           .import = crossing->import,
                           .requester = crossing->source,
                           .responder = crossing->target,
                           .size = size,
                           .watch.changed = on_interest,
                           .flags = flags};
    char *at = mempcpy(response->text, subject_start.ptr, subject_start.len);
    at = mempcpy(at, response_prefix(bus).ptr, RESPONSE_PREFIX_LEN);
    *at++ = flags & RESPONSE_IS_PULL ? '-' : '.';
    at = mempcpy(mempcpy(at, &response->id, sizeof response->id), suffix.ptr, suffix.len);
    response->subject = slice_from(response->text, ID_END + suffix.len);
    response->reply = slice_from(memcpy(at, reply.ptr, reply.len), reply.len);
    response->import->refs++;
    (void)map64_put(&bus->imports.responses, response->id, response);
    enlist(response);
    prolong(response);
    timer_init(&response->timer, on_timer);
    timer_set(bus->home, &response->timer, response->expires_ns);
    open_subject(response);
    return response;
}

void response_expect_batch(Response *response, Slice body) {
    static const JsonField fields[] = {JSON_ROW(Response, batch_left, "batch", JSON_INT)};
    static const JsonSchema schema = JSON_SCHEMA("PullRequest", fields);
    response->batch_left = body.len == 0;
    if (body.len && slice_parse_i64(body, &response->batch_left) != OK &&
        json_read(body, &schema, JSON_LOOSE, response->requester->bus->home->turn, response,
                  NULL) != OK)
        response->batch_left = 0;
}

void response_track(Response *response, Latency *latency) {
    response->latency = latency;
    response->size += latency_size(latency);
    *bytes_of(response) += latency_size(latency);
}

static void end_in(Response *response, uint64_t wait_ns) {
    Worker *home = response->requester->bus->home;
    response->expires_ns = home->now_ns + wait_ns;
    timer_set(home, &response->timer, response->expires_ns);
}

/* The last message of its batch, or a status that refuses or ends it. */
static bool ends_pull(Response *response, const Message *message) {
    if (message->reply.len == 0)
        return slice_starts_with(message->headers, LIT("NATS/1.0 4"));
    return response->batch_left > 0 && --response->batch_left == 0;
}

void response_on_message(Response *response, const Message *message) {
    bool is_empty = message->headers.len + message->payload.len + message->reply.len == 0;
    unlist(response);
    response->is_answered = true;
    enlist(response);
    if (response->latency && !latency_set_answered(response->latency)) {
        unwatch(response);
        end_in(response, RESPONDER_WAIT_NS);
    } else if (is_empty || !(response->flags & RESPONSE_IS_MANY)) {
        response_end(response, LATENCY_OK);
    } else if ((response->flags & RESPONSE_IS_PULL) && ends_pull(response, message)) {
        end_in(response, STATUS_WAIT_NS);
    } else if (response->import->is_active) {
        prolong(response);
    }
}

void response_on_responder(Bus *bus, Slice subject, Slice note) {
    Response *response = find(bus, subject);
    if (response && response->latency && latency_set_responder(response->latency, note))
        response_end(response, LATENCY_OK);
}

size_t account_each_response(const Account *account, size_t max,
                             void (*each)(void *cookie, const PendingResponse *response),
                             void *cookie) {
    size_t count = 0;
    uint64_t id;
    void *value;
    ASSERT_HOME(account->bus);
    for (size_t i = 0;
         count < max && map64_next(&account->bus->imports.responses, &i, &id, &value);) {
        const Response *one = value;
        if (one->responder != account)
            continue;
        each(cookie, &(PendingResponse){one->subject, account_name(one->requester), one->reply,
                                        one->import->spec.is_shared, one->latency != NULL});
        count++;
    }
    return count;
}

/* No turn follows: timers and watches need not be told, and their neighbours may be gone. */
void responses_done(Bus *bus) {
    uint64_t id;
    void *value;
    for (size_t i = 0; map64_next(&bus->imports.responses, &i, &id, &value);) {
        Response *response = value;
        if (response->watch.account)
            mem_free((void *)(uintptr_t)response->watch.subject.ptr);
        latency_free(response->latency);
        import_unref(response->import);
        mem_free(response);
    }
    map64_done(&bus->imports.responses);
}
