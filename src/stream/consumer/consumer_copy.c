/* The copy of a set, with which a leader serves. */
#include "stream/consumer/consumer.h"

enum { COPIES_PER_STEP = 256 };

typedef struct ConsumerCopying {
    Task task;
    ConsumerSet *set, *copy;
    size_t at;      /* in set->all: those before it are copied */
    uint64_t index; /* the entry that the stream had applied when this began */
    void (*ready)(Stream *stream);
} ConsumerCopying;

/* Returns the index at which to go on. */
static size_t copy_some(ConsumerSet *set, size_t at, size_t max, ConsumerSet *copy) {
    Buf scratch = {0};
    for (; max && at < set->all.len; max--, at++)
        consumer_copy_into(copy, set->all.at[at], &scratch);
    buf_done(&scratch);
    return at;
}

static bool is_outdated(const ConsumerCopying *copying) {
    return copying->index != copying->set->stream->group.index_applied;
}

static void step(Task *task) {
    ConsumerCopying *copying = CONTAINER_OF(task, ConsumerCopying, task);
    ConsumerSet *set = copying->set;
    if (!is_outdated(copying))
        copying->at = copy_some(set, copying->at, COPIES_PER_STEP, copying->copy);
    if (!is_outdated(copying) && copying->at < set->all.len)
        worker_run_next_turn(set->home, task);
    else
        copying->ready(set->stream);
}

bool consumer_set_copy_ahead(ConsumerSet *set, void (*ready)(Stream *stream)) {
    ASSERT(!set->is_started && !set->copying);
    if (set->all.len <= COPIES_PER_STEP)
        return false;
    set->copying = mem_alloc(sizeof *set->copying);
    *set->copying = (ConsumerCopying){.set = set,
                                      .copy = consumer_set_new(set->stream),
                                      .index = set->stream->group.index_applied,
                                      .ready = ready};
    task_init(&set->copying->task, step);
    worker_run_next_turn(set->home, &set->copying->task);
    return true;
}

/* Returns the copy as far as it has come. */
static ConsumerSet *end_copying(ConsumerSet *set) {
    ConsumerSet *copy = set->copying->copy;
    task_cancel(&set->copying->task);
    mem_free(set->copying);
    set->copying = NULL;
    return copy;
}

void consumer_set_cancel_copy(ConsumerSet *set) {
    if (set->copying)
        consumer_set_free(end_copying(set));
}

ConsumerSet *consumer_set_copy(ConsumerSet *set) {
    if (set->copying && is_outdated(set->copying))
        consumer_set_cancel_copy(set);
    size_t at = set->copying ? set->copying->at : 0;
    ConsumerSet *copy = set->copying ? end_copying(set) : consumer_set_new(set->stream);
    (void)copy_some(set, at, SIZE_MAX, copy);
    return copy;
}
