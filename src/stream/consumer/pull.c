#include "stream/consumer/pull.h"

#include "base/arith.h"
#include "io/clock.h"
#include "io/deferred.h"
#include "proto/headers.h"
#include "proto/timefmt.h"
#include "stream/consumer/consumer_memory.h"
#include "stream/consumer/priority.h"

enum {
    CHECKED_AT_ONCE_MAX = 1024, /* requests; more are checked in steps */
    CHECK_UNITS = 8,            /* of the turn's budget, for one */
    END_UNITS = 24,             /* likewise, for one that ends */
};
/* Monitoring and the like begin no check while the last one is as recent as this. */
#define CHECK_FRESH_NS ((uint64_t)1 * NS_PER_S)

/* Drops, in steps, the requests whose inbox has no interest. It goes from the last to the first, so
 * those that come meanwhile do not prolong it. */
typedef struct PullCheck {
    Task task; /* listed while it is under way */
    Pull *pull;
    Link *next;          /* a request, or pull->waiting */
    uint64_t began_ns;   /* of the one that is under way */
    uint64_t checked_ns; /* when the last whole one began */
} PullCheck;

static void drained(DrainWait *wait);
static void request_due(Timer *timer);

void pull_new(Consumer *consumer) {
    Pull *pull = mem_zalloc(sizeof *pull);
    list_init(&pull->waiting);
    link_init(&pull->drain.link);
    pull->drain.drained = drained;
    pull->consumer = consumer;
    consumer->pull = pull;
}

static PullRequest *request_at(Link *link) {
    return CONTAINER_OF(link, PullRequest, link);
}

/* Does not wait when there is nothing to be had. */
static bool is_no_wait(const PullRequest *request) {
    return request->no_wait && (request->served > 0 || request->expires_ns == 0);
}

static void leave_queue(Pull *pull, PullRequest *request) {
    if (!link_is_listed(&request->link))
        return;
    if (pull->check && pull->check->next == &request->link)
        pull->check->next = request->link.prev;
    list_remove(&request->link);
    pull->count--;
    pull->consumer->set->pull_count--;
    pull->no_wait_count -= is_no_wait(request);
    pull->asked -= (uint64_t)request->batch_left;
}

static void request_free(PullRequest *request) {
    timer_cancel(request->consumer->home, &request->timer);
    mem_free(request);
}

static void drop(Pull *pull, PullRequest *request) {
    leave_queue(pull, request);
    request_free(request);
}

void pull_free(Consumer *consumer) {
    Pull *pull = consumer->pull;
    if (pull == NULL)
        return;
    LIST_FOR_EACH(link, &pull->waiting)
    drop(pull, request_at(link));
    if (pull->is_draining)
        bus_cancel_wait(&pull->drain);
    if (pull->check)
        task_cancel(&pull->check->task);
    mem_free(pull->check);
    consumer->pull = NULL;
    mem_free(pull);
}

static void drained(DrainWait *wait) {
    Pull *pull = CONTAINER_OF(wait, Pull, drain);
    pull->is_draining = false;
    if (!consumer_is_over(pull->consumer))
        consumer_pump(pull->consumer);
}

/* Behind its equals; with priorities, before those that come later. */
static void enter_queue(Pull *pull, PullRequest *request, bool is_prioritized) {
    Link *before = &pull->waiting;
    while (is_prioritized && before->prev != &pull->waiting &&
           request_at(before->prev)->priority > request->priority)
        before = before->prev;
    list_push_back(before, &request->link);
    pull->count++;
    pull->consumer->set->pull_count++;
    pull->no_wait_count += is_no_wait(request);
    pull->asked += (uint64_t)request->batch_left;
}

static bool has_interest(const Consumer *consumer, const PullRequest *request) {
    return request->inbox_len == 0 ||
           bus_has_interest(consumer_stream(consumer)->account, pull_request_inbox(request));
}

/* A request ends with status and what was left of it. Takes request, which may be in the queue. */
static void pull_end(Consumer *consumer, PullRequest *request, Slice status, bool has_left) {
    Buf lines = {0};
    if (has_left) {
        header_append_u64(&lines, LIT("Nats-Pending-Messages"),
                          request->has_no_batch ? 0 : (uint64_t)request->batch_left);
        header_append_u64(&lines, LIT("Nats-Pending-Bytes"), (uint64_t)request->bytes_left);
    }
    leave_queue(consumer->pull, request);
    consumer_note_work(consumer, consumer->home->now_ns); /* its client gets time to ask again */
    consumer_send_status(consumer, pull_request_inbox(request), (Slice){0}, status,
                         buf_slice(&lines));
    buf_done(&lines);
    request_free(request);
    worker_spend(consumer->home, END_UNITS);
}

bool pull_end_some(Consumer *consumer, PullEnd why, size_t *allowance) {
    static const Slice statuses[] = {
        [PULL_END_DELETED] = LIT("409 Consumer Deleted"),
        [PULL_END_LEAD_LOST] = LIT("409 Leadership Change"),
        [PULL_END_SHUTDOWN] = LIT("409 Server Shutdown"),
    };
    Pull *pull = consumer->pull;
    for (; pull && pull->count > 0; --*allowance) {
        if (*allowance == 0)
            return false;
        pull_end(consumer, request_at(pull->waiting.next), statuses[why], why != PULL_END_DELETED);
    }
    return true;
}

void pull_end_all(Consumer *consumer, PullEnd why) {
    (void)pull_end_some(consumer, why, &(size_t){SIZE_MAX});
}

static void check_some(Task *task) {
    PullCheck *check = CONTAINER_OF(task, PullCheck, task);
    Pull *pull = check->pull;
    Worker *home = pull->consumer->home;
    while (check->next != &pull->waiting && !consumer_is_over(pull->consumer)) {
        if (worker_is_spent(home)) {
            task_defer(home, task);
            return;
        }
        PullRequest *request = request_at(check->next);
        check->next = check->next->prev;
        if (!has_interest(pull->consumer, request))
            drop(pull, request);
        worker_spend(home, CHECK_UNITS);
    }
    check->checked_ns = check->began_ns;
}

bool consumer_checks_pulls(Consumer *consumer, uint64_t since_ns) {
    Pull *pull = consumer->pull;
    if (consumer_pulls_at_most(consumer) <= CHECKED_AT_ONCE_MAX)
        return false;
    if (pull->check == NULL) {
        pull->check = mem_zalloc(sizeof *pull->check);
        pull->check->pull = pull;
        task_init(&pull->check->task, check_some);
    }
    PullCheck *check = pull->check;
    if (check->checked_ns != 0 && check->checked_ns >= since_ns)
        return false;
    if (!task_is_listed(&check->task)) {
        check->next = pull->waiting.prev;
        check->began_ns = consumer->home->now_ns;
        task_defer(consumer->home, &check->task);
    }
    return true;
}

size_t consumer_pulls_at_most(const Consumer *consumer) {
    return consumer->pull ? consumer->pull->count : 0;
}

size_t pull_count(Consumer *consumer) {
    if (consumer->pull->count > CHECKED_AT_ONCE_MAX) {
        const uint64_t now_ns = consumer->home->now_ns;
        (void)consumer_checks_pulls(consumer,
                                    now_ns > CHECK_FRESH_NS ? now_ns - CHECK_FRESH_NS : 0);
        return consumer->pull->count;
    }
    LIST_FOR_EACH(link, &consumer->pull->waiting)
    if (!has_interest(consumer, request_at(link)))
        drop(consumer->pull, request_at(link));
    return consumer->pull->count;
}

static bool is_congested(Consumer *consumer, const PullRequest *request) {
    return request->inbox_len &&
           bus_is_congested(consumer_stream(consumer)->account, pull_request_inbox(request));
}

static void wait_for_drain(Consumer *consumer) {
    Pull *pull = consumer->pull;
    if (pull->is_draining)
        return;
    pull->is_draining = true;
    bus_wait_for_drain(account_bus(consumer_stream(consumer)->account), &pull->drain);
}

/* So many requests have ended since pull->count was count that the rest is for a later turn. */
static bool has_ended_enough(const Pull *pull, size_t count) {
    return pull->count + PULLS_ENDED_AT_ONCE <= count && worker_is_spent(pull->consumer->home);
}

PullRequest *pull_take(Consumer *consumer, size_t bytes, bool *out_is_unfinished) {
    Pull *pull = consumer->pull;
    uint64_t now_ns = consumer->home->now_ns;
    const size_t count = pull->count;
    bool has_congested = false;
    if (__builtin_expect(consumer->set->unended > 0, 0))
        return NULL;
    LIST_FOR_EACH(link, &pull->waiting) {
        PullRequest *request = request_at(link);
        if (has_ended_enough(pull, count)) {
            *out_is_unfinished = true;
            return NULL;
        }
        if (request->expires_ns && request->expires_ns <= now_ns) {
            pull_end(consumer, request, LIT("408 Request Timeout"), true);
        } else if (!has_interest(consumer, request)) {
            drop(pull, request);
            worker_spend(consumer->home, END_UNITS);
        } else if (!priority_admits(consumer, request)) {
            if (priority_has_lost_pin(consumer, request))
                pull_end(consumer, request, LIT("423 Nats-Wrong-Pin-Id"), true);
        } else if (request->bytes_left && bytes > (size_t)request->bytes_left) {
            pull_end(consumer, request, LIT("409 Message Size Exceeds MaxBytes"), true);
        } else if (is_congested(consumer, request)) {
            has_congested = true;
        } else {
            leave_queue(pull, request);
            return request;
        }
    }
    if (has_congested)
        wait_for_drain(consumer);
    return NULL;
}

void pull_served(Consumer *consumer, PullRequest *request, size_t bytes) {
    request->served++;
    request->batch_left--;
    bool is_done = request->batch_left <= 0;
    if (request->bytes_left) {
        request->bytes_left -= (int64_t)bytes;
        if (request->bytes_left <= 0)
            is_done = true;
        else if (is_done) {
            pull_end(consumer, request, LIT("409 Batch Completed"), true);
            return;
        }
    }
    if (is_done || consumer->is_gone) {
        request_free(request);
        return;
    }
    if (request->heartbeat_ns)
        request->beat_due_ns = consumer->home->now_ns + request->heartbeat_ns;
    enter_queue(consumer->pull, request,
                consumer_config(consumer)->priority_policy == PRIORITY_PRIORITIZED);
}

void pull_on_nothing(Consumer *consumer) {
    if (consumer->pull->no_wait_count == 0)
        return;
    const size_t count = consumer->pull->count;
    LIST_FOR_EACH(link, &consumer->pull->waiting) {
        PullRequest *request = request_at(link);
        if (has_ended_enough(consumer->pull, count)) {
            consumer_pump_soon(consumer);
            return;
        }
        if (is_no_wait(request))
            pull_end(consumer, request, LIT("404 No Messages"), false);
    }
}

/* A heartbeat that moves away meanwhile is noticed when the timer fires. */
static void arm(PullRequest *request) {
    uint64_t due_ns = least_nonzero(request->expires_ns, request->beat_due_ns);
    if (due_ns)
        timer_set(request->consumer->home, &request->timer, due_ns);
}

static void send_heartbeat(Consumer *consumer, const PullRequest *request) {
    Buf lines = {0};
    if (!consumer_heartbeat_lines(consumer, &lines))
        return;
    consumer_send_status(consumer, pull_request_inbox(request), (Slice){0},
                         LIT("100 Idle Heartbeat"), buf_slice(&lines));
    buf_done(&lines);
}

/* request may be gone afterwards. */
static void tick(Consumer *consumer, PullRequest *request, uint64_t now_ns) {
    bool is_expired = request->expires_ns && request->expires_ns <= now_ns;
    bool is_beat = request->heartbeat_ns && request->beat_due_ns <= now_ns;
    if ((is_expired || is_beat) && !has_interest(consumer, request)) {
        drop(consumer->pull, request);
    } else if (is_expired) {
        pull_end(consumer, request, LIT("408 Request Timeout"), true);
    } else if (is_beat && is_no_wait(request) && request->served > 0) {
        pull_end(consumer, request, LIT("404 No Messages"),
                 false); /* held up by unacknowledged ones */
    } else {
        if (is_beat)
            request->beat_due_ns = now_ns + request->heartbeat_ns;
        arm(request);
        if (is_beat)
            send_heartbeat(consumer, request);
    }
    if (is_expired) /* the next evaluation, for those that wait although they would not */
        pull_on_nothing(consumer);
}

static void request_due(Timer *timer) {
    PullRequest *request = CONTAINER_OF(timer, PullRequest, timer);
    Consumer *consumer = request->consumer;
    if (consumer_is_over(consumer)) /* the request is about to hear why */
        return;
    consumer_set_note_time(consumer->set);
    consumer->is_pumping = true; /* what it sends must not come back to it before the end */
    tick(consumer, request, consumer->home->now_ns);
    consumer->is_pumping = false;
    if (!consumer->is_gone)
        consumer_pump(consumer);
}

static void refuse(const Consumer *consumer, Slice inbox, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

static void refuse(const Consumer *consumer, Slice inbox, const char *format, ...) {
    Buf text = {0};
    va_list args;
    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    consumer_send_status(consumer, inbox, (Slice){0}, buf_slice(&text), (Slice){0});
    buf_done(&text);
}

/* The ceilings of the config. True when the request is over one and was answered. */
static bool is_over_ceiling(const Consumer *consumer, Slice inbox, const PullBody *body) {
    const ConsumerConfig *config = consumer_config(consumer);
    if (config->max_batch > 0 && body->batch > config->max_batch) {
        refuse(consumer, inbox, "409 Exceeded MaxRequestBatch of %lld",
               (long long)config->max_batch);
        return true;
    }
    if (config->max_expires_ns > 0 && body->expires_ns > config->max_expires_ns) {
        Buf duration = {0};
        duration_write(&duration, config->max_expires_ns);
        refuse(consumer, inbox, "409 Exceeded MaxRequestExpires of %s", buf_text(&duration));
        buf_done(&duration);
        return true;
    }
    if (config->max_bytes > 0 && body->max_bytes > config->max_bytes) {
        refuse(consumer, inbox, "409 Exceeded MaxRequestMaxBytes of %lld",
               (long long)config->max_bytes);
        return true;
    }
    return false;
}

/* max_waiting, and requests that would not wait. True when the request was answered. */
static bool is_turned_away(Consumer *consumer, Slice inbox, const PullBody *body) {
    Pull *pull = consumer->pull;
    uint64_t available = consumer->num_pending + (consumer->acks ? consumer->acks->queued : 0);
    int64_t max_waiting = consumer_config(consumer)->max_waiting;
    if ((max_waiting > 0 && pull->count >= (size_t)max_waiting) ||
        consumer_memory_limits_pulls(consumer, pull->count)) {
        if (body->no_wait)
            refuse(consumer, inbox, "404 No Messages");
        else if (body->heartbeat_ns <= 0)
            refuse(consumer, inbox, "409 Exceeded MaxWaiting");
        return true;
    }
    if (!body->no_wait)
        return false;
    if (available == 0 && body->expires_ns == 0) {
        refuse(consumer, inbox, "404 No Messages");
        return true;
    }
    if (available > 0 && available < pull->asked) {
        refuse(consumer, inbox, "408 Requests Pending");
        return true;
    }
    return false;
}

static PullRequest *request_new(Consumer *consumer, Slice inbox, const PullBody *body,
                                int32_t group) {
    uint64_t now_ns = consumer->home->now_ns;
    PullRequest *request = mem_zalloc(sizeof *request + inbox.len);
    link_init(&request->link);
    timer_init(&request->timer, request_due);
    request->consumer = consumer;
    request->expires_ns = body->expires_ns > 0 ? now_ns + (uint64_t)body->expires_ns : 0;
    request->heartbeat_ns = body->heartbeat_ns > 0 ? (uint64_t)body->heartbeat_ns : 0;
    request->beat_due_ns = request->heartbeat_ns ? now_ns + request->heartbeat_ns : 0;
    request->batch_left = body->batch;
    request->bytes_left = body->max_bytes;
    request->min_pending = body->min_pending;
    request->min_ack_pending = body->min_ack_pending;
    request->group = group;
    request->priority = (uint8_t)body->priority;
    request->no_wait = body->no_wait;
    request->has_no_batch = body->has_no_batch;
    request->has_pin = body->id.len > 0;
    if (body->id.len) /* a longer one cannot be ours: its first byte spoils it */
        memcpy(request->pin, body->id.ptr, body->id.len <= PIN_BYTES ? body->id.len : PIN_BYTES);
    if (body->id.len > PIN_BYTES)
        request->pin[0] = 0;
    request->inbox_len = (uint16_t)inbox.len;
    if (inbox.len)
        memcpy(request->inbox, inbox.ptr, inbox.len);
    return request;
}

/* A request that was served is near the end of the queue. If it is not found, its inbox gets two
 * statuses, which add up. */
void pull_reopen(Consumer *consumer, Slice inbox, size_t bytes) {
    Pull *pull = consumer->pull;
    PullRequest *request = NULL;
    Link *link = pull->waiting.prev;
    for (unsigned i = 0; i < PULLS_ENDED_AT_ONCE && link != &pull->waiting && !request; i++) {
        if (slice_equal(pull_request_inbox(request_at(link)), inbox))
            request = request_at(link);
        link = link->prev;
    }
    if (request)
        leave_queue(pull, request);
    else
        request = request_new(consumer, inbox, &(PullBody){0}, GROUP_NONE);
    request->batch_left++;
    request->bytes_left += (int64_t)bytes;
    enter_queue(pull, request, false);
}

bool consumer_read_pull(Consumer *consumer, Slice inbox, Slice text, PullBody *out_body) {
    Buf error = {0};
    bool is_good = false;

    ASSERT_HOME(consumer);
    if (consumer->pull == NULL)
        refuse(consumer, inbox, "409 Consumer is push based");
    else if (pull_body_parse(text, consumer->home->turn, out_body, &error) != OK)
        refuse(consumer, inbox, "400 Bad Request - %s", buf_text(&error));
    else
        is_good = true;
    buf_done(&error);
    return is_good;
}

void consumer_on_pull(Consumer *consumer, Slice inbox, const PullBody *body) {
    int32_t group = GROUP_NONE;
    consumer_pump_deferred(consumer); /* requests that it could serve must not turn this one away */
    bool is_taken = !is_over_ceiling(consumer, inbox, body) &&
                    priority_on_request(consumer, inbox, body, &group);

    ASSERT_HOME(consumer);
    consumer_set_active(consumer, false); /* counts from the last request */
    if (!is_taken)
        return;
    if (body->expires_ns < 0 || inbox.len > UINT16_MAX) {
        PullRequest *over = request_new(consumer, slice_first(inbox, UINT16_MAX), body, group);
        pull_end(consumer, over, LIT("408 Request Timeout"), true);
    } else if (!is_turned_away(consumer, inbox, body)) {
        PullRequest *request = request_new(consumer, inbox, body, group);
        bool is_prioritized = consumer_config(consumer)->priority_policy == PRIORITY_PRIORITIZED;
        enter_queue(consumer->pull, request, is_prioritized);
        arm(request);
        if (is_prioritized) /* one that comes with it may go before it */
            consumer_pump_after_input(consumer);
        else
            consumer_pump(consumer);
    }
}

void pull_on_request(Consumer *consumer, Slice inbox, Slice text) {
    PullBody body;

    if (consumer_read_pull(consumer, inbox, text, &body))
        consumer_on_pull(consumer, inbox, &body);
}
