#include "object/bucket/name_view.h"

#include "base/utf8.h"
#include "io/clock.h"
#include "object/version/versions.h"
#include "proto/base64.h"
#include "proto/bucket.h"
#include "stream/message/messages.h"
#include "stream/message/stream_index.h"
#include "stream/write/object/object_state.h"

enum {
    /* The units are those of the worker's budget. A step passes a few messages even if that is
     * spent. */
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
    bool has_versions;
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

void name_view_decode(Slice base64, Buf *out) {
    const size_t start = out->len;
    Buf latin1 = {0};
    if (base64_read_url(out, base64) != OK)
        out->len = start;
    if (utf8_is_valid(slice_from_at(buf_slice(out), start)))
        return;
    buf_append(&latin1, slice_from_at(buf_slice(out), start));
    out->len = start;
    for (size_t i = 0; i < latin1.len; i++)
        utf8_append_rune(out, (unsigned char)latin1.ptr[i]);
    buf_done(&latin1);
}

void name_view_append_version(Buf *key, uint64_t number) {
    buf_append_char(key, '\0');
    version_number_write(key, ~number);
}

uint64_t name_view_cut_version(Stream *stream, uint64_t seq, Buf *name) {
    uint64_t number;
    if (!version_subject_parse(stream_slot_subject(stream, msg_index_get(stream->index, seq)),
                               &(Slice){0}, &number))
        return NO_VERSION_NUMBER;
    name->len -= 1 + VERSION_TEXT_LEN;
    return number;
}

/* False: the view does not have such messages. */
static bool append_name(const NameView *view, const MsgSlot *slot, Buf *out) {
    const Slice subject = stream_slot_subject(view->state.stream, slot);
    uint64_t number = NO_VERSION_NUMBER;
    Slice base64;
    if (!cut_description_tail(subject, &base64) &&
        !(view->has_versions && version_subject_parse(subject, &base64, &number)))
        return false;
    worker_spend(view->state.stream->group.home, UNITS_PER_NAME);
    name_view_decode(base64, out);
    if (number != NO_VERSION_NUMBER)
        name_view_append_version(out, number);
    return true;
}

static bool name_of(DescriptionOrder *order, uint64_t seq, Buf *out_name) {
    NameView *view = CONTAINER_OF(order, NameView, order);
    const Stream *stream = view->state.stream;
    const bool is_live = msg_index_next(stream->index, seq) == seq;

    worker_spend(stream->group.home, 1);
    if (is_live && out_name)
        (void)append_name(view, msg_index_get(stream->index, seq), out_name);
    return is_live;
}

/* Also before a snapshot, which may bring other messages under the same sequences. */
static void clear(ObjectState *state) {
    NameView *view = (NameView *)state;
    timer_cancel(state->stream->group.home, &view->idle);
    description_order_done(&view->order);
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

static void take_step(void *cookie) {
    NameView *view = cookie;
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
    IndexCleanup cleanup;
    index_cleanup_push(&cleanup, &name);

    msg_scan_up(&scan, stream->index, view->next_seq);
    while ((slot = msg_scan_next_up(&scan, &seq)) && (passed++ < least || !worker_is_spent(home))) {
        worker_spend(home, UNITS_PER_MESSAGE);
        buf_clear(&name);
        if (slot->subject == other || !append_name(view, slot, &name))
            other = slot->subject;
        else
            description_order_add(&view->order, buf_slice(&name), seq);
        view->next_seq = seq + 1;
    }
    index_cleanup_pop(&cleanup);
    buf_done(&name);
    view->wanted_seq = slot ? stream->state.last_seq : 0;
}

static DescriptionOrder *get(Stream *stream, bool has_versions) {
    static const ObjectStateOps ops[] = {{.size = sizeof(NameView), .init = init, .stop = clear},
                                         {.size = sizeof(NameView), .init = init, .stop = clear}};
    NameView *view = object_state_get(stream, &ops[has_versions]);
    Worker *home = stream->group.home;

    view->has_versions = has_versions;
    timer_set(home, &view->idle, home->now_ns + IDLE_NS);
    return stream_index_try(stream, take_step, view) && !view->wanted_seq ? &view->order : NULL;
}

DescriptionOrder *name_view_get(Stream *stream) {
    return get(stream, false);
}

DescriptionOrder *name_view_with_versions(Stream *stream) {
    return get(stream, true);
}

bool name_view_find_version(Stream *stream, Slice key, uint64_t below, uint64_t *out_number) {
    DescriptionOrder *order = name_view_with_versions(stream);
    Buf name = {0};
    if (!order)
        return false;
    buf_append(&name, key);
    name_view_append_version(&name, below);
    DescriptionCursor cursor = description_order_seek(order, buf_slice(&name), UINT64_MAX);
    buf_clear(&name);
    uint64_t seq;
    for (size_t gone = 0;
         (seq = description_order_at(order, &cursor)) && !name_of(order, seq, &name); gone++) {
        description_order_remove(order, &cursor);
        if (gone >= MESSAGES_PER_STEP_MIN && worker_is_spent(stream->group.home)) {
            buf_done(&name);
            return false;
        }
    }
    const uint64_t number = seq ? name_view_cut_version(stream, seq, &name) : NO_VERSION_NUMBER;
    *out_number = slice_equal(buf_slice(&name), key) ? number : NO_VERSION_NUMBER;
    buf_done(&name);
    return true;
}
