#include "jetstream/object/bucket/name_view.h"

#include "base/utf8.h"
#include "io/clock.h"
#include "jetstream/message/messages.h"
#include "jetstream/stream/object/object_state.h"
#include "proto/base64.h"
#include "proto/bucket.h"

enum {
    /* Of the worker's budget. A step passes a few messages even if that is spent. */
    UNITS_PER_NAME = 16,
    UNITS_PER_MESSAGE = 4,
    MESSAGES_PER_STEP_MIN = 32,
    /* A step also passes the messages that have come since the last one, up to so many. Else a
     * fast writer would keep the view from ever being complete. */
    ARRIVALS_PER_STEP_MAX = 16 * 1024,
};

#define IDLE_NS ((uint64_t)3600 * NS_PER_S)

typedef struct NameView {
    ObjectState state;
    DescriptionOrder order;
    uint64_t next_seq;   /* the messages before it are passed */
    uint64_t wanted_seq; /* the stream's last one at the last step, if that fell short; else 0 */
    Buf decoded;
    Timer idle;
} NameView;

/* "$O.<any bucket>.M.<tail>": a mirror has the subjects of its origin. */
static bool cut_description_tail(Slice subject, Slice *out_tail) {
    if (!slice_starts_with(subject, LIT(OBJECT_SUBJECT_PREFIX)))
        return false;
    Slice rest = slice_from_at(subject, sizeof OBJECT_SUBJECT_PREFIX - 1);
    rest = slice_from_at(rest, slice_find(rest, '.'));
    *out_tail = slice_from_at(rest, 3);
    return slice_starts_with(rest, LIT(".M."));
}

static void append_name(NameView *view, Slice tail, Buf *out) {
    worker_spend(view->state.stream->group.home, UNITS_PER_NAME);
    buf_clear(&view->decoded);
    if (base64_read_url(&view->decoded, tail) != OK)
        return;
    const Slice bytes = buf_slice(&view->decoded);
    if (utf8_is_valid(bytes)) {
        buf_append(out, bytes);
        return;
    }
    for (size_t i = 0; i < bytes.len; i++)
        utf8_append_rune(out, (unsigned char)bytes.ptr[i]);
}

static bool name_of(DescriptionOrder *order, uint64_t seq, Buf *out_name) {
    NameView *view = CONTAINER_OF(order, NameView, order);
    const Stream *stream = view->state.stream;
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    Slice tail;

    worker_spend(stream->group.home, 1);
    if (slot && out_name && cut_description_tail(stream_slot_subject(stream, slot), &tail))
        append_name(view, tail, out_name);
    return slot != NULL;
}

/* Only a follower can be given other messages under the same sequences, so this is enough. */
static void clear(ObjectState *state) {
    NameView *view = (NameView *)state;
    timer_cancel(state->stream->group.home, &view->idle);
    description_order_done(&view->order);
    buf_done(&view->decoded);
    view->next_seq = view->wanted_seq = 0;
}

static void on_idle(Timer *timer) {
    clear(&CONTAINER_OF(timer, NameView, idle)->state);
}

static void init(ObjectState *state) {
    NameView *view = (NameView *)state;
    view->order.name_of = name_of;
    timer_init(&view->idle, on_idle);
}

/* True: it has passed the last message. */
static bool take_step(NameView *view) {
    const Stream *stream = view->state.stream;
    const uint64_t arrived = view->wanted_seq ? stream->state.last_seq - view->wanted_seq : 0;
    const uint64_t least =
        MESSAGES_PER_STEP_MIN + (arrived < ARRIVALS_PER_STEP_MAX ? arrived : ARRIVALS_PER_STEP_MAX);
    Worker *home = stream->group.home;
    const MsgSlot *slot;
    SubjectId other = 0; /* the last subject that was no description's: chunks come in runs */
    uint64_t seq, passed = 0;
    Buf name = {0};
    MsgScan scan;
    Slice tail;

    msg_scan_up(&scan, stream->index, view->next_seq);
    while ((slot = msg_scan_next_up(&scan, &seq)) && (passed++ < least || !worker_is_spent(home))) {
        view->next_seq = seq + 1;
        worker_spend(home, UNITS_PER_MESSAGE);
        if (slot->subject == other ||
            !cut_description_tail(stream_slot_subject(stream, slot), &tail)) {
            other = slot->subject;
            continue;
        }
        buf_clear(&name);
        append_name(view, tail, &name);
        description_order_add(&view->order, buf_slice(&name), seq);
    }
    buf_done(&name);
    view->wanted_seq = slot ? stream->state.last_seq : 0;
    return slot == NULL;
}

DescriptionOrder *name_view_get(Stream *stream) {
    static const ObjectStateOps ops = {.size = sizeof(NameView), .init = init, .stop = clear};
    NameView *view = object_state_get(stream, &ops);
    Worker *home = stream->group.home;

    ASSERT(stream->is_started);
    timer_set(home, &view->idle, home->now_ns + IDLE_NS);
    return take_step(view) ? &view->order : NULL;
}
