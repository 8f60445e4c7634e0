#include "stream/consumer/counted_reply.h"

#include "stream/consumer/hosting_private.h"
#include "stream/message/stream_wait.h"

/* It looks its consumer up in each turn, as that may be deleted or move to another set. */
typedef struct CountedReply {
    Wait wait;
    Stream *stream;
    ApiCall *call;
    ConsumerReply *reply;
    int64_t created_ns; /* another consumer may take the name */
    size_t name_len;
    char name[];
} CountedReply;

static void on_turn(Wait *wait, WaitEnd end) {
    CountedReply *waiting = CONTAINER_OF(wait, CountedReply, wait);
    const Slice name = slice_from(waiting->name, waiting->name_len);
    ConsumerSet *set = hosting_set_of(waiting->stream, name);
    Consumer *consumer = consumer_set_find(set, name);

    if (end != WAIT_READY || !set->is_started) {
        stream_end_call(waiting->call, end == WAIT_READY ? WAIT_ABANDONED : end);
    } else if (!consumer || consumer->created_ns != waiting->created_ns) {
        api_reply_error(waiting->call, api_error(JSConsumerNotFoundErr));
    } else if (consumer->is_counting) {
        stream_wait_for_turn(waiting->stream, wait);
        return;
    } else {
        consumer->owes_reply = false;
        if (consumer->inactive_ns) /* its client could not use it before */
            consumer_set_active(consumer, false);
        consumer_arm(consumer, consumer->home->now_ns); /* heartbeats have waited */
        consumer_pump_soon(consumer);
        waiting->reply(consumer, waiting->call);
    }
    mem_free(waiting);
}

void consumer_reply_when_counted(Consumer *consumer, ApiCall *call, ConsumerReply *reply) {
    if (!consumer->is_counting && !consumer->owes_reply) {
        reply(consumer, call);
        return;
    }
    const Slice name = consumer_name(consumer);
    CountedReply *waiting = mem_alloc(sizeof *waiting + name.len);
    *waiting = (CountedReply){.wait.done = on_turn,
                              .stream = consumer_stream(consumer),
                              .call = call,
                              .reply = reply,
                              .created_ns = consumer->created_ns,
                              .name_len = name.len};
    memcpy(waiting->name, name.ptr, name.len);
    consumer->owes_reply = true;
    stream_wait_for_turn(waiting->stream, &waiting->wait);
}
