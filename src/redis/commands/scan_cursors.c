#include "redis/commands/scan_cursors.h"

#include "base/arith.h"
#include "base/map.h"
#include "base/mem.h"
#include "io/worker.h"
#include "stream/write/object/object_state.h"

/* Each scan under way has one unused cursor. The used ones serve only a repeated request, and have
 * their own limit, so that a quick scan does not push out the cursor of a slow one. At a limit, the
 * oldest cursor goes. */
enum { UNUSED_BYTES_MAX = 512 * 1024, USED_BYTES_MAX = 128 * 1024, CURSOR_BITS = 53 };

typedef struct CursorQueue {
    List cursors;
    size_t bytes;
} CursorQueue;

typedef struct Cursor {
    Link link;
    CursorQueue *queue;
    uint64_t number;
    size_t len;
    char subject[];
} Cursor;

typedef struct Cursors {
    ObjectState state;
    Map64 by_number;
    CursorQueue unused, used;
} Cursors;

static void dequeue(Cursor *cursor) {
    list_remove(&cursor->link);
    cursor->queue->bytes -= sizeof *cursor + cursor->len;
}

static void shrink(Cursors *cursors, CursorQueue *queue, size_t bytes_max) {
    while (queue->bytes > bytes_max) {
        Cursor *oldest = CONTAINER_OF(queue->cursors.next, Cursor, link);
        dequeue(oldest);
        (void)map64_remove(&cursors->by_number, oldest->number);
        mem_free(oldest);
    }
}

static void enqueue(Cursors *cursors, CursorQueue *queue, size_t bytes_max, Cursor *cursor) {
    const size_t bytes = sizeof *cursor + cursor->len;

    shrink(cursors, queue, minus_or_zero(bytes_max, bytes));
    list_push_back(&queue->cursors, &cursor->link);
    queue->bytes += bytes;
    cursor->queue = queue;
}

static void cursors_init(ObjectState *state) {
    Cursors *cursors = CONTAINER_OF(state, Cursors, state);

    list_init(&cursors->unused.cursors);
    list_init(&cursors->used.cursors);
}

static void cursors_forget(ObjectState *state) {
    Cursors *cursors = CONTAINER_OF(state, Cursors, state);

    shrink(cursors, &cursors->unused, 0);
    shrink(cursors, &cursors->used, 0);
    map64_done(&cursors->by_number);
    cursors->by_number = (Map64){0};
}

static const ObjectStateOps CURSORS_OPS = {
    .size = sizeof(Cursors),
    .init = cursors_init,
    .stop = cursors_forget,
};

uint64_t scan_cursor_new(Stream *stream, Slice subject) {
    Cursors *cursors = object_state_get(stream, &CURSORS_OPS);
    Cursor *cursor = mem_zalloc(sizeof *cursor + subject.len);

    while (!cursor->number || map64_get(&cursors->by_number, cursor->number))
        cursor->number = rand_u64(&stream->group.home->rand) >> (64 - CURSOR_BITS);
    cursor->len = subject.len;
    memcpy(cursor->subject, subject.ptr, subject.len);
    enqueue(cursors, &cursors->unused, UNUSED_BYTES_MAX, cursor);
    map64_put(&cursors->by_number, cursor->number, cursor);
    return cursor->number;
}

Slice scan_cursor_use(Stream *stream, uint64_t number) {
    Cursors *cursors = object_state_find(stream, &CURSORS_OPS);
    Cursor *cursor = cursors && number ? map64_get(&cursors->by_number, number) : NULL;

    if (!cursor)
        return (Slice){0};
    dequeue(cursor);
    enqueue(cursors, &cursors->used, USED_BYTES_MAX, cursor);
    return slice_from(cursor->subject, cursor->len);
}
