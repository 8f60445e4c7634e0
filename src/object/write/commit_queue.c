#include "object/write/commit_queue.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "stream/write/object/object_state.h"

typedef struct CommitQueues {
    ObjectState state;
    Map by_name; /* -> CommitQueue */
} CommitQueues;

/* Exists while a commit of its name runs. */
typedef struct CommitQueue {
    CommitQueues *all;
    CommitTurn *running;
    List waiting;
    size_t waiting_count;
    bool is_pumping;
    Slice name;
    char bytes[];
} CommitQueue;

/* The running commits end by themselves, with their steps. */
static void stop(ObjectState *state) {
    CommitQueues *all = (CommitQueues *)state;
    List stopped;
    Slice name;
    void *value;

    list_init(&stopped);
    for (size_t at = 0; map_next(&all->by_name, &at, &name, &value);) {
        CommitQueue *queue = value;
        queue->waiting_count = 0;
        for (Link *link; (link = list_pop_front(&queue->waiting));)
            list_push_back(&stopped, link);
    }
    waits_end(&stopped, WAIT_ABANDONED);
}

static void done(ObjectState *state) {
    map_done(&((CommitQueues *)state)->by_name);
}

static const ObjectStateOps STATE_OPS = {.size = sizeof(CommitQueues), .stop = stop, .done = done};

/* A loop, as a commit that is refused ends inside its own start. */
static void pump(CommitQueue *queue) {
    if (queue->is_pumping)
        return;
    queue->is_pumping = true;
    for (Link *link; !queue->running && (link = list_pop_front(&queue->waiting));) {
        CommitTurn *turn = CONTAINER_OF(link, CommitTurn, wait.link);
        queue->waiting_count--;
        queue->running = turn;
        turn->queue = queue;
        turn->wait.done(&turn->wait,
                        queue->all->state.stream->is_started ? WAIT_READY : WAIT_ABANDONED);
    }
    queue->is_pumping = false;
    if (!queue->running)
        mem_free(map_remove(&queue->all->by_name, queue->name));
}

bool commit_queue_join(Stream *stream, Slice name, CommitTurn *turn) {
    CommitQueues *all = object_state_get(stream, &STATE_OPS);
    CommitQueue *queue = map_get(&all->by_name, name);
    if (!queue) {
        queue = mem_alloc(sizeof *queue + name.len);
        *queue = (CommitQueue){.all = all, .name = slice_from(queue->bytes, name.len)};
        bytes_put(queue->bytes, name);
        list_init(&queue->waiting);
        map_put(&all->by_name, queue->name, queue);
    }
    if (queue->waiting_count == COMMITS_WAITING_MAX)
        return false;
    queue->waiting_count++;
    wait_add(&queue->waiting, &turn->wait);
    pump(queue);
    return true;
}

void commit_queue_leave(CommitTurn *turn) {
    CommitQueue *queue = turn->queue;
    if (!queue)
        return;
    turn->queue = NULL;
    queue->running = NULL;
    pump(queue);
}
