#include "stream/write/sub_set.h"

#include "base/mem.h"
#include "bus/stream_interest.h"
#include "stream/call/call.h"
#include "stream/write/stream_parts.h"

/* A reply subject of JetStream would take any answer for an ack. */
static void answer_idle(const SubSet *set, const Sub *sub, const Message *message) {
    const JetStream *js = set->port.home->jetstream;
    Account *account = sub_account(sub);
    if (!set->is_mute && js->api && message->reply.len &&
        !slice_starts_with(message->reply, LIT("$JS.")) &&
        !bus_has_other_interest(account, message->subject, &set->port))
        api_send_no_responders(js->api, account, message);
}

static void deliver(Port *port, Sub *sub, const Message *message) {
    const SubSet *set = (SubSet *)port;
    if (__builtin_expect(set->stream != NULL, 1))
        stream_on_publish(set->stream, message);
    else
        answer_idle(set, sub, message);
}

static bool is_congested(Port *port) {
    const SubSet *set = (SubSet *)port;
    return set->stream && stream_is_congested(set->stream);
}

static const PortOps ops = {.kind = PORT_STREAM, .deliver = deliver, .is_congested = is_congested};

SubSet *sub_set_new(const Stream *stream) {
    SubSet *set = mem_zalloc(sizeof *set);
    set->port = (Port){.ops = &ops, .home = stream->group.home};
    set->missing = stream->config->subject_count;
    set->chore.owner = stream->js;
    return set;
}

bool sub_set_grow(SubSet *set, const Stream *stream) {
    const StreamConfig *config = stream->config;
    for (size_t i = 0; i < SUB_SET_STEP && set->missing; i++) {
        const Slice subject = config->subjects[config->subject_count - set->missing--];
        if (subject.len > UINT16_MAX) /* a stored config may have a longer one */
            continue;
        Sub *sub = sub_add(stream->account, &set->port, subject, (Slice){0}, (Slice){0}, false);
        sub_set_of_stream(sub, stream->js->remote_ops != NULL); /* alone, it has no next leader */
        vec_push(&set->subs, sub);
    }
    return set->missing == 0;
}

bool sub_set_shrink(SubSet *set) {
    for (size_t i = 0; i < SUB_SET_STEP && set->subs.len; i++)
        sub_remove(vec_pop(&set->subs));
    return set->subs.len == 0;
}

void sub_set_free(SubSet *set) {
    if (set)
        vec_done(&set->subs);
    mem_free(set);
}

void sub_set_remove(SubSet *set) {
    while (set && set->subs.len)
        sub_remove(vec_pop(&set->subs));
    sub_set_free(set);
}

static bool shrink_orphan(Chore *chore) {
    SubSet *set = CONTAINER_OF(chore, SubSet, chore);
    return !bus_has_worker_behind(set->port.home->bus) && sub_set_shrink(set);
}

static void free_orphan(Chore *chore) {
    sub_set_free(CONTAINER_OF(chore, SubSet, chore));
}

void sub_set_orphan(SubSet *set, bool is_mute) {
    if (!set || set->subs.len <= SUB_SET_STEP) {
        sub_set_remove(set);
        return;
    }
    set->stream = NULL;
    set->is_mute = is_mute;
    set->chore.step = shrink_orphan;
    set->chore.end = free_orphan;
    chore_begin(set->port.home, &set->chore);
}
