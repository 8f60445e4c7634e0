#include "bus/request.h"

#include <string.h>

#include "base/mem.h"

static Slice copy_to(char **at, Slice text) {
    const Slice copy = slice_from(*at, text.len);
    if (text.len)
        memcpy(*at, text.ptr, text.len);
    *at += text.len;
    return copy;
}

static size_t copy_size(const Message *message) {
    return sizeof *message + message->subject.len + message->reply.len + message->headers.len +
           message->payload.len;
}

static Message *copy_new(const Message *message) {
    Message *copy = mem_alloc(copy_size(message));
    char *at = (char *)(copy + 1);
    *copy = (Message){.via = message->via};
    copy->subject = copy_to(&at, message->subject);
    copy->reply = copy_to(&at, message->reply);
    copy->headers = copy_to(&at, message->headers);
    copy->payload = copy_to(&at, message->payload);
    return copy;
}

/* to may free the request. */
static void hand_back(BusRequest *request, void (*to)(BusRequest *request)) {
    char *answer = request->answer_bytes;
    if (request->copy) /* an auth callout holds a password */
        explicit_bzero(request->copy, copy_size(request->copy));
    mem_free(request->copy);
    list_remove(&request->link);
    list_remove(&request->retry_link);
    if (to)
        to(request);
    mem_free(answer);
}

/* The inbox may be gone after the last one. What ends meanwhile schedules the task again. */
static void hand_back_ended(Task *task) {
    Inbox *inbox = CONTAINER_OF(task, Inbox, task);
    for (bool has_more = !list_is_empty(&inbox->ended); has_more;) {
        Link *link = list_pop_front(&inbox->ended);
        has_more = !list_is_empty(&inbox->ended);
        hand_back(CONTAINER_OF(link, BusRequest, link), inbox->ops->done);
    }
}

static void end(BusRequest *request) {
    Inbox *inbox = request->inbox;
    map64_remove(&inbox->by_number, request->number);
    list_remove(&request->retry_link);
    list_remove(&request->link);
    list_push_back(&inbox->ended, &request->link);
    /* An owner whose answers come at once must not have the turn to itself. */
    if (inbox->is_sending)
        worker_run_next_turn(inbox->port.home, &inbox->task);
    else
        worker_run_this_turn(inbox->port.home, &inbox->task);
}

static BusRequest *find(const Inbox *inbox, Slice subject) {
    const char *dot = memrchr(subject.ptr, '.', subject.len);
    uint64_t number = inbox->last_number;
    if (inbox->is_numbered &&
        (!dot || slice_parse_u64(slice_from_at(subject, dot + 1 - subject.ptr), &number) != OK))
        return NULL;
    return map64_get(&inbox->by_number, number);
}

static void deliver(Port *port, Sub *sub, const Message *message) {
    Inbox *inbox = CONTAINER_OF(port, Inbox, port);
    BusRequest *request = find(inbox, message->subject);
    if (!request || (inbox->ops->accept && !inbox->ops->accept(request, message->payload)))
        return;
    request->state = REQUEST_ANSWERED;
    request->answer_bytes = mem_copy(message->payload.ptr, message->payload.len);
    request->answer = slice_from(request->answer_bytes, message->payload.len);
    end(request);
}

static void wake_by(Inbox *inbox, uint64_t due_ns) {
    if (!timer_is_set(&inbox->timer) || due_ns < inbox->timer.due_ns)
        timer_set(inbox->port.home, &inbox->timer, due_ns);
}

static void attempt(BusRequest *request, const Message *message) {
    Inbox *inbox = request->inbox;
    const InboxOps *ops = inbox->ops;

    inbox->is_sending = true;
    const bool is_heard = ops->publish
                              ? ops->publish(request, message)
                              : bus_publish(inbox->account, message->subject, message, NULL) > 0;
    inbox->is_sending = false;
    if (request->state == REQUEST_ANSWERED)
        return;
    if (is_heard) {
        request->state = REQUEST_HEARD;
        list_remove(&request->retry_link);
    } else if (request->retries++ == ops->retries_max) {
        end(request);
    } else {
        if (!request->copy) {
            request->copy = copy_new(message);
            list_push_back(&inbox->retrying, &request->retry_link);
        }
        wake_by(inbox, inbox->port.home->now_ns + ops->retry_ns);
    }
}

static void on_timer(Timer *timer) {
    Inbox *inbox = CONTAINER_OF(timer, Inbox, timer);
    LIST_FOR_EACH(link, &inbox->waiting) {
        BusRequest *request = CONTAINER_OF(link, BusRequest, link);
        if (request->due_ns > inbox->port.home->now_ns) {
            wake_by(inbox, request->due_ns);
            break;
        }
        end(request);
    }
    LIST_FOR_EACH(link, &inbox->retrying) {
        BusRequest *request = CONTAINER_OF(link, BusRequest, retry_link);
        attempt(request, request->copy);
    }
}

/* With equal timeouts, the usual case, its place is the end of the list. */
void bus_request_set_timeout(BusRequest *request, uint64_t timeout_ns) {
    Inbox *inbox = request->inbox;
    request->due_ns = inbox->port.home->now_ns + timeout_ns;
    list_remove(&request->link);
    Link *before = inbox->waiting.prev;
    while (before != &inbox->waiting &&
           CONTAINER_OF(before, BusRequest, link)->due_ns > request->due_ns)
        before = before->prev;
    list_push_front(before, &request->link);
    if (timeout_ns != REQUEST_NO_TIMEOUT)
        wake_by(inbox, request->due_ns);
}

static Slice reply_subject(Inbox *inbox, Slice kind, uint64_t number) {
    const Slice subject = sub_subject(inbox->sub);
    if (!inbox->is_numbered)
        return subject;
    buf_clear(&inbox->reply);
    buf_append(&inbox->reply, slice_first(subject, subject.len - 1));
    if (kind.len) {
        buf_append(&inbox->reply, kind);
        buf_append_char(&inbox->reply, '.');
    }
    buf_append_u64(&inbox->reply, number);
    return buf_slice(&inbox->reply);
}

void inbox_send(Inbox *inbox, BusRequest *request, Slice kind, const Message *message,
                uint64_t timeout_ns) {
    ASSERT(inbox->is_numbered || inbox->last_number == 0);
    *request = (BusRequest){.inbox = inbox, .number = ++inbox->last_number};
    link_init(&request->link);
    link_init(&request->retry_link);
    map64_put(&inbox->by_number, request->number, request);
    bus_request_set_timeout(request, timeout_ns);

    Message asking = *message;
    asking.reply = reply_subject(inbox, kind, request->number);
    attempt(request, &asking);
}

void inbox_open(Inbox *inbox, const InboxOps *ops, Worker *home, Account *account, Slice subject) {
    static const PortOps port_ops = {.kind = PORT_SYSTEM, .deliver = deliver};
    const char last = subject.ptr[subject.len - 1];
    *inbox = (Inbox){.port = {.ops = &port_ops, .home = home},
                     .account = account,
                     .ops = ops,
                     .is_numbered = last == '*' || last == '>'};
    list_init(&inbox->waiting);
    list_init(&inbox->retrying);
    list_init(&inbox->ended);
    timer_init(&inbox->timer, on_timer);
    task_init(&inbox->task, hand_back_ended);
    inbox->sub = sub_add(account, &inbox->port, subject, (Slice){0}, (Slice){0}, false);
}

void inbox_discard(Inbox *inbox) {
    if (!inbox->sub)
        return;
    inbox->sub = NULL; /* the bus frees it */
    for (Link *link;
         (link = list_pop_front(&inbox->ended)) || (link = list_pop_front(&inbox->waiting));)
        hand_back(CONTAINER_OF(link, BusRequest, link), inbox->ops->on_cancel);
    timer_cancel(inbox->port.home, &inbox->timer);
    task_cancel(&inbox->task);
    map64_done(&inbox->by_number);
    buf_done(&inbox->reply);
}

void inbox_close(Inbox *inbox) {
    if (inbox->sub)
        sub_remove(inbox->sub);
    inbox_discard(inbox);
}
