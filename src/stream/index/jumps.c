#include "stream/index/jumps.h"

#include <string.h>

#include "stream/index/packed.h"

void jumps_done(Jumps *jumps) {
    vec_done(&jumps->all);
    *jumps = (Jumps){0};
}

bool jumps_add(Jumps *jumps, Jump jump) {
    if (jump.from < jumps->floor || jump.to < jump.from || jump.to == UINT64_MAX)
        return false;
    if (jumps->all.len == JUMPS_MAX)
        memmove(jumps->all.at, jumps->all.at + 1, --jumps->all.len * sizeof jump);
    vec_push(&jumps->all, jump);
    jumps->floor = jump.to;
    return true;
}

bool jumps_have_event(const Jumps *jumps, int64_t event_ns) {
    for (size_t i = 0; i < jumps->all.len; i++)
        if (jumps->all.at[i].event_ns == event_ns)
            return true;
    return false;
}

const Jump *jumps_newest(const Jumps *jumps) {
    return jumps->all.len ? &jumps->all.at[jumps->all.len - 1] : NULL;
}

const Jump *jumps_over(const Jumps *jumps, uint64_t seq) {
    for (size_t i = jumps->all.len; i-- > 0 && seq <= jumps->all.at[i].to;)
        if (seq > jumps->all.at[i].from)
            return &jumps->all.at[i];
    return NULL;
}

bool jumps_is_lost(const Jumps *jumps, uint64_t seq) {
    const Jump *jump = jumps_over(jumps, seq);
    return jump && seq < jump->to;
}

static uint64_t skipped_between(const Jump *jump, uint64_t from, uint64_t to) {
    const uint64_t low = jump->from > from ? jump->from : from;
    const uint64_t high = jump->to < to ? jump->to : to;
    return high > low ? high - low : 0;
}

uint64_t jumps_distance(const Jumps *jumps, uint64_t from, uint64_t to) {
    uint64_t distance = to - from;
    for (size_t i = 0; i < jumps->all.len; i++)
        distance -= skipped_between(&jumps->all.at[i], from, to);
    return distance;
}

uint64_t jumps_advance(const Jumps *jumps, uint64_t from, uint64_t distance) {
    uint64_t seq = from + distance;
    for (size_t i = 0; i < jumps->all.len && jumps->all.at[i].from < seq; i++)
        seq += skipped_between(&jumps->all.at[i], from, UINT64_MAX);
    return seq;
}

void jump_write(Buf *out, const Jump *jump) {
    packed_write_i64(out, jump->event_ns);
    packed_write_i64(out, jump->time_ns);
    packed_write_u64(out, jump->from);
    packed_write_u64(out, jump->to);
}

Status jump_parse(Slice *bytes, Jump *out_jump) {
    Jump jump;
    if (!packed_read_i64(bytes, &jump.event_ns) || !packed_read_i64(bytes, &jump.time_ns) ||
        !packed_read_u64(bytes, &jump.from) || !packed_read_u64(bytes, &jump.to))
        return ERR_CORRUPT;
    *out_jump = jump;
    return OK;
}
