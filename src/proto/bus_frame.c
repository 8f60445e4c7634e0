#include "proto/bus_frame.h"

#include "base/bytes.h"

static char *put_u16(char *to, size_t value) {
    to[0] = (char)(value & 0xff);
    to[1] = (char)(value >> 8);
    return to + 2;
}

static size_t get_u16(const char *from) {
    return (size_t)(unsigned char)from[0] | (size_t)(unsigned char)from[1] << 8;
}

static char *put_u32(char *to, size_t value) {
    bytes_put_u32(to, (uint32_t)value);
    return to + 4;
}

/* The next len bytes of *rest; false: it has less. */
static bool cut(Slice *rest, size_t len, Slice *out) {
    if (len > rest->len)
        return false;
    *out = slice_first(*rest, len);
    *rest = slice_from_at(*rest, len);
    return true;
}

/* ---- accounts ---- */

size_t account_frame_room(const AccountFrame *frame) {
    return ACCOUNT_FRAME_HEAD + frame->name.len;
}

char *account_frame_write(char *to, const AccountFrame *frame) {
    to = put_u32(to, frame->number);
    *to++ = (char)frame->asks;
    return bytes_put(to, frame->name);
}

Status account_frame_read(Slice body, AccountFrame *out) {
    if (body.len <= ACCOUNT_FRAME_HEAD || (unsigned char)body.ptr[4] > 1)
        return ERR_SYNTAX;
    *out = (AccountFrame){bytes_get_u32(body.ptr), body.ptr[4] != 0,
                          slice_from_at(body, ACCOUNT_FRAME_HEAD)};
    return OK;
}

/* ---- interest ---- */

size_t interest_frame_room(const InterestFrame *frame) {
    return INTEREST_FRAME_HEAD + frame->subject.len + frame->queue.len + frame->origin.len;
}

char *interest_frame_write(char *to, const InterestFrame *frame) {
    to = put_u32(put_u32(to, frame->account), frame->members);
    to = put_u16(put_u16(to, frame->subject.len), frame->queue.len);
    return bytes_put(bytes_put(bytes_put(to, frame->subject), frame->queue), frame->origin);
}

Status interest_frame_read(Slice body, InterestFrame *out) {
    InterestFrame frame = {0};
    Slice rest = slice_from_at(body, INTEREST_FRAME_HEAD);
    if (body.len < INTEREST_FRAME_HEAD || !cut(&rest, get_u16(body.ptr + 8), &frame.subject) ||
        !cut(&rest, get_u16(body.ptr + 10), &frame.queue))
        return ERR_SYNTAX;
    frame.account = bytes_get_u32(body.ptr);
    frame.members = bytes_get_u32(body.ptr + 4);
    frame.origin = rest;
    *out = frame;
    return OK;
}

/* ---- messages ---- */

size_t frame_queues_room(const Slice *names, size_t count) {
    size_t room = 0;
    for (size_t i = 0; i < count; i++)
        room += 2 + names[i].len;
    return room;
}

char *frame_queues_write(char *to, const Slice *names, size_t count) {
    for (size_t i = 0; i < count; i++)
        to = bytes_put(put_u16(to, names[i].len), names[i]);
    return to;
}

bool frame_cut_queue(Slice *queues, Slice *out_name) {
    if (queues->len < 2)
        return false;
    size_t len = get_u16(queues->ptr);
    *queues = slice_from_at(*queues, 2);
    return cut(queues, len, out_name);
}

static bool are_queues(Slice queues) {
    Slice name;
    while (frame_cut_queue(&queues, &name))
        if (name.len == 0)
            return false;
    return queues.len == 0;
}

size_t message_frame_room(const MessageFrame *frame) {
    return MESSAGE_FRAME_HEAD + frame->to.len + frame->subject.len + frame->reply.len +
           frame->origin.len + frame->queues.len;
}

char *message_frame_write(char *to, const MessageFrame *frame) {
    to = put_u32(put_u32(to, frame->account), frame->to.len);
    to = put_u32(put_u32(to, frame->subject.len), frame->reply.len);
    to = put_u32(put_u32(to, frame->origin.len), frame->queues.len);
    to = put_u32(to, frame->headers.len);
    to = bytes_put(bytes_put(bytes_put(to, frame->to), frame->subject), frame->reply);
    return bytes_put(bytes_put(to, frame->origin), frame->queues);
}

Status message_frame_read(Slice body, MessageFrame *out) {
    MessageFrame frame = {0};
    Slice *const parts[] = {&frame.to,     &frame.subject, &frame.reply,
                            &frame.origin, &frame.queues,  &frame.headers};
    Slice rest = slice_from_at(body, MESSAGE_FRAME_HEAD);
    if (body.len < MESSAGE_FRAME_HEAD)
        return ERR_SYNTAX;
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++)
        if (!cut(&rest, bytes_get_u32(body.ptr + 4 + 4 * i), parts[i]))
            return ERR_SYNTAX;
    if (frame.to.len == 0 || (frame.queues.len && !are_queues(frame.queues)))
        return ERR_SYNTAX;
    frame.account = bytes_get_u32(body.ptr);
    frame.payload = rest;
    *out = frame;
    return OK;
}

/* ---- congestion ---- */

size_t congestion_frame_room(const CongestionFrame *frame) {
    return CONGESTION_FRAME_HEAD + frame->subject.len;
}

char *congestion_frame_write(char *to, const CongestionFrame *frame) {
    to = put_u32(to, frame->account);
    *to++ = (char)frame->is_congested;
    return bytes_put(to, frame->subject);
}

Status congestion_frame_read(Slice body, CongestionFrame *out) {
    if (body.len < CONGESTION_FRAME_HEAD || (unsigned char)body.ptr[4] > 1)
        return ERR_SYNTAX;
    *out = (CongestionFrame){bytes_get_u32(body.ptr), body.ptr[4] != 0,
                             slice_from_at(body, CONGESTION_FRAME_HEAD)};
    return OK;
}
