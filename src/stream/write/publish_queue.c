#include "stream/write/publish_queue.h"

#include "base/mem.h"
#include "stream/call/call.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/held_message.h"
#include "stream/write/stream_parts.h"

/* What each publish that has waited spends of the budget, however little it makes. */
enum { PUBLISH_UNITS = WORKER_BUDGET / 2048 };

struct PublishQueue {
    Stream *stream;
    List held;
    HeldTotals totals;
    List calls;
    size_t call_count;
    const ApiCall *released; /* runs again, and has had its wait */
    Task task;
    Timer timer; /* while room is short */
};

/* The end of the congestion calls publish_queue_go_on, now or when the log has caught up. */
static void wait_for_turn(Stream *stream) {
    stream->parts->intake.is_congested = true;
    stream_end_congestion(stream);
}

static bool may_take(const Stream *stream) {
    return !worker_is_spent(stream->group.home) && !stream_waits_for_room(stream);
}

static void poll_later(PublishQueue *queue) {
    timer_set(queue->stream->group.home, &queue->timer, stream_room_due_ns(queue->stream));
}

static ApiCall *pop_call(PublishQueue *queue) {
    queue->call_count--;
    return CONTAINER_OF(list_pop_front(&queue->calls), ApiCall, wait.link);
}

static void run_calls(PublishQueue *queue) {
    while (queue->call_count && !stream_waits_for_room(queue->stream)) {
        ApiCall *call = pop_call(queue);
        queue->released = call;
        call->endpoint->run(call);
        queue->released = NULL;
    }
}

static void on_timer(Timer *timer) {
    PublishQueue *queue = CONTAINER_OF(timer, PublishQueue, timer);
    run_calls(queue);
    if (queue->call_count)
        poll_later(queue);
    stream_end_congestion(queue->stream);
}

/* The first one goes in each turn, whatever others have left of the budget. */
static void on_turn(Task *task) {
    PublishQueue *queue = CONTAINER_OF(task, PublishQueue, task);
    Stream *stream = queue->stream;
    Worker *home = stream->group.home;
    if (stream_waits_for_room(stream)) {
        poll_later(queue);
        return;
    }
    run_calls(queue);
    do {
        HeldMessage *first = held_message_first(&queue->held);
        stream_take_publish(stream, &first->message);
        held_message_free(&queue->totals, first);
        worker_spend(home, PUBLISH_UNITS);
    } while (!list_is_empty(&queue->held) && may_take(stream));
    task_cancel(task); /* a refusal by the journal may have listed it */
    wait_for_turn(stream);
}

void publish_queue_open(Stream *stream) {
    Intake *intake = &stream->parts->intake;
    if (intake->queue)
        return;
    PublishQueue *queue = intake->queue = mem_zalloc(sizeof *queue);
    queue->stream = stream;
    list_init(&queue->held);
    list_init(&queue->calls);
    task_init(&queue->task, on_turn);
    timer_init(&queue->timer, on_timer);
}

void publish_queue_close(Stream *stream) {
    PublishQueue *queue = stream->parts->intake.queue;
    if (!queue)
        return;
    stream->parts->intake.queue = NULL;
    task_cancel(&queue->task);
    timer_cancel(stream->group.home, &queue->timer);
    while (!list_is_empty(&queue->held))
        held_message_free(&queue->totals, held_message_first(&queue->held));
    waits_end(&queue->calls, WAIT_ABANDONED);
    mem_free(queue);
}

void publish_queue_take(Stream *stream, const Message *message) {
    PublishQueue *queue = stream->parts->intake.queue;
    const bool is_first = list_is_empty(&queue->held);
    if (is_first && may_take(stream)) {
        stream_take_publish(stream, message);
        return;
    }
    held_message_add(stream, &queue->totals, &queue->held, message);
    if (is_first)
        wait_for_turn(stream);
}

Status publish_queue_admit_call(Stream *stream, ApiCall *call) {
    PublishQueue *queue = stream->parts->intake.queue;
    if (queue && queue->released == call)
        return OK;
    if (!(queue && queue->call_count) && !stream_waits_for_room(stream))
        return OK;
    publish_queue_open(stream);
    queue = stream->parts->intake.queue;
    if (queue->call_count == TXN_WAITING_MAX)
        return ERR_FULL;
    wait_add(&queue->calls, &call->wait);
    if (queue->call_count++ == 0)
        poll_later(queue);
    return ERR_AGAIN;
}

bool publish_queue_is_empty(const PublishQueue *queue) {
    return !queue || list_is_empty(&queue->held);
}

void publish_queue_go_on(PublishQueue *queue) {
    worker_run_next_turn(queue->stream->group.home, &queue->task);
}
