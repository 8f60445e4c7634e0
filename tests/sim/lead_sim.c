#include "lead_sim.h"

#include "jetstream_sim.h"
#include "stream/lifecycle/stream_group_ops.h"
#include "stream/message/messages.h"

static GroupOps ops;
static Map64 ended; /* group -> the last entry that was appended when it lost the lead */

static bool is_of_before(const JournalGroup *group, const Record *record) {
    return record->index < (uint64_t)(uintptr_t)map64_get(&ended, group->id);
}

/* Where records lie is the store's own business, whoever leads. */
static bool is_of_store(const ProposalContext *context) {
    return context->kind == PROPOSED_MOVED;
}

static void on_apply(JournalGroup *group, const Record *record, LogPosition place, Shared *owner,
                     const ProposalContext *context) {
    if (context && !is_of_store(context) && is_of_before(group, record)) {
        stream_group_ops.refused(group, record, context, ERR_LEAD_LOST);
        context = NULL;
    }
    stream_group_ops.apply(group, record, place, owner, context);
}

static void on_refused(JournalGroup *group, const Record *record, const ProposalContext *context,
                       Status why) {
    bool is_led = ((Stream *)group)->is_started;
    stream_group_ops.refused(group, record, context,
                             is_led || is_of_store(context) ? why : ERR_LEAD_LOST);
}

static void lose(Stream *stream, void *cookie) {
    (void)cookie;
    if (!stream->is_started || !stream->is_replicated)
        return;
    ops = stream_group_ops;
    ops.apply = on_apply;
    ops.refused = on_refused;
    stream->group.ops = &ops;
    map64_put(&ended, stream->group.id, (void *)(uintptr_t)(stream->group.index_last + 1));
    ops.lead(&stream->group, false);
}

void lead_sim_lose(void) {
    sim_each_stream(lose, NULL);
}

static void take(Stream *stream, void *are_ready) {
    if (stream->is_started || stream->is_hidden)
        return;
    if (stream->group.in_flight)
        *(bool *)are_ready = false;
    else
        ops.lead(&stream->group, true);
}

bool lead_sim_take(void) {
    bool are_ready = true;
    sim_each_stream(take, &are_ready);
    return are_ready;
}

void lead_sim_reset(void) {
    map64_done(&ended);
    ended = (Map64){0};
}
