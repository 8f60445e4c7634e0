/* The payload of RECORD_JUMP is one Jump (jump_write). A new one begins wherever the stream ends
 * when it is applied: its `from` is AT_END, and its `to` is what the clock suggests, or 0 in a
 * dense stream. Any other comes from an archive. */
#include "stream/write/stream_jump.h"

#include "base/log.h"
#include "io/clock.h"
#include "journal/offline.h"
#include "proto/json_members.h"
#include "stream/call/remote_request.h"
#include "stream/config/sequence_jump.h"
#include "stream/consumer/consumer_resume.h"
#include "stream/message/messages.h"

#define AT_END       UINT64_MAX
#define YEAR_2020_NS ((int64_t)1577836800 * NS_PER_S)
/* For a stream that is ahead of the clock. */
#define FIXED_DISTANCE ((uint64_t)1 << 32)
/* A jump that would end above this is not made, so that sequences are left. */
#define TARGET_MAX (UINT64_MAX - 4 * FIXED_DISTANCE)

/* Where the stream would be had it taken a message in each microsecond since 2020. */
static uint64_t target_at(const StreamConfig *config, int64_t now_ns) {
    const uint64_t us = now_ns > YEAR_2020_NS ? (uint64_t)(now_ns - YEAR_2020_NS) / 1000 : 0;
    return config->first_seq < TARGET_MAX - us ? config->first_seq + us + 1 : 1;
}

Jump stream_jump_draft(const Stream *stream, int64_t event_ns) {
    Jump jump = {.event_ns = event_ns, .time_ns = jetstream_now_ns(stream->js), .from = AT_END};

    if (sequence_jump_is_wanted(stream->config))
        jump.to = target_at(stream->config, jump.time_ns);
    return jump;
}

void stream_jump_propose(Stream *stream, int64_t event_ns) {
    Buf payload = {0};

    if (!event_ns || event_ns == stream->proposed_jump_ns ||
        jumps_have_event(&stream->jumps, event_ns))
        return;
    stream->proposed_jump_ns = event_ns;
    stream->refused_jump_ns = 0;
    const Jump jump = stream_jump_draft(stream, event_ns);
    jump_write(&payload, &jump);
    /* stream_clock could append an expiry first, whose markers take sequences. */
    const Record draft = {
        .type = RECORD_JUMP, .time_ns = stream->clock_ns, .payload = buf_slice(&payload)};
    journal_append(stream->js->journal, &stream->group, &draft,
                   &(ProposalContext){.kind = PROPOSED_JUMP}, true);
    buf_done(&payload);
}

void stream_jump_refused(Stream *stream) {
    if (stream->proposed_jump_ns)
        stream->refused_jump_ns = stream->proposed_jump_ns;
    stream->proposed_jump_ns = 0;
}

bool stream_jump_retry(Stream *stream) {
    const int64_t event_ns = stream->refused_jump_ns;

    stream->refused_jump_ns = 0;
    if (!event_ns || jumps_have_event(&stream->jumps, event_ns)) /* by another leader */
        return false;
    stream_jump_propose(stream, event_ns);
    return true;
}

static void apply_new(Stream *stream, Jump jump) {
    jump.from = stream_next_seq(stream) - 1;
    if (jump.to <= jump.from)
        jump.to = jump.from + (jump.to && jump.from < TARGET_MAX ? FIXED_DISTANCE : 0);
    if (!jumps_add(&stream->jumps, jump))
        return;
    consumers_resume_after_jump(stream);
    if (stream->is_started && jump.to > jump.from)
        LOG_INFO("stream skips the sequences that lost writes may have had",
                 "account=%.*s stream=%.*s last_seq=%llu next_seq=%llu",
                 SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                 (unsigned long long)stream->state.last_seq, (unsigned long long)jump.to + 1);
}

static bool jumps_after_damage(const Stream *stream) {
    return sequence_jump_is_wanted(stream->config) &&
           jetstream_has_level(stream->js, INTEGRITY_LEVEL);
}

void stream_jump_after_hole(Stream *stream) {
    const int64_t event_ns = journal_open_end_ns(stream->js->journal, &stream->group);
    if (event_ns && !stream->group.offline && jumps_after_damage(stream))
        stream_jump_propose(stream, event_ns);
}

void stream_jump_at_once(Stream *stream) {
    if (jumps_after_damage(stream))
        apply_new(stream, stream_jump_draft(stream, jetstream_now_ns(stream->js)));
}

/* Another program may have edited the archive. */
static void apply_archived(Stream *stream, Jump jump) {
    const uint64_t next = msg_index_next(stream->index, jump.from + 1);
    if (jump.from < stream_next_seq(stream) && (!next || next > jump.to))
        (void)jumps_add(&stream->jumps, jump);
}

void stream_jump_apply(Stream *stream, const Record *record) {
    Slice payload = record->payload;
    Jump jump;

    if (jump_parse(&payload, &jump) != OK)
        return;
    if (jump.event_ns == stream->proposed_jump_ns)
        stream->proposed_jump_ns = 0;
    if (!jumps_have_event(&stream->jumps, jump.event_ns))
        (jump.from == AT_END ? apply_new : apply_archived)(stream, jump);
}

/* Without a write between them, a jump begins where the one before it ended. */
static uint64_t last_seq_before(const Jumps *jumps, size_t at) {
    while (at > 0 && jumps->all.at[at - 1].to == jumps->all.at[at].from)
        at--;
    return jumps->all.at[at].from;
}

void stream_jump_info_write(Buf *out, const Stream *stream) {
    for (size_t i = stream->jumps.all.len; i-- > 0;) {
        const Jump *jump = &stream->jumps.all.at[i];
        if (jump->to == jump->from)
            continue;
        buf_append_lit(out, ",\"hw_jump\":{");
        json_add_time(out, "time", jump->time_ns);
        json_add_u64(out, "last_seq", last_seq_before(&stream->jumps, i));
        json_add_u64(out, "next_seq", jump->to + 1);
        buf_append_char(out, '}');
        return;
    }
}

void stream_jump_save(Stream *stream, Buf *out) {
    for (size_t i = 0; i < stream->jumps.all.len; i++)
        jump_write(out, &stream->jumps.all.at[i]);
}

Status stream_jump_load(Stream *stream, Slice bytes) {
    jumps_done(&stream->jumps);
    for (Jump jump; bytes.len;)
        if (jump_parse(&bytes, &jump) != OK || !jumps_add(&stream->jumps, jump))
            return ERR_CORRUPT;
    return OK;
}
