#include "stream/lifecycle/restored_stream.h"

#include "stream/lifecycle/stream_assignment.h"

static size_t count_voters(const Stream *stream) {
    ConsensusMember members[2 * ASSIGNED_MAX];
    size_t max = sizeof members / sizeof members[0], voters = 0;
    size_t count = stream->group.replica ? journal_members(&stream->group, members, max) : 0;

    for (size_t i = 0; i < count && i < max; i++)
        voters += !members[i].is_learner;
    return voters;
}

/* Below LIMITS_LEVEL no assignment has the mark. A stream that is scaled up, moved or rescued has a
 * seed too, and serves meanwhile; so does a restored one once that is done to it. */
static bool looks_restored(const StreamAssignment *assigned) {
    return assigned->assignment.change == CHANGE_REPLACE && !assigned->assignment.rescue_epoch &&
           assignment_marks(&assigned->assignment, assigned->own) & MARK_SEED;
}

/* The stream is one that wants several replicas. */
static bool is_restored(const Stream *stream) {
    const StreamAssignment *assigned = stream->assigned;

    if (!assigned)
        return !stream->is_replicated && jetstream_is_clustered(stream->js);
    return assigned->assignment.is_restored || looks_restored(assigned);
}

void restored_stream_check(Stream *stream) {
    size_t wanted = (size_t)stream->config->num_replicas;

    stream->lacks_replicas = wanted > 1 && !stream->is_hidden &&
                             (stream->is_new_restore || is_restored(stream)) &&
                             count_voters(stream) <= wanted / 2;
    if (stream->lacks_replicas)
        return;
    stream->is_new_restore = false;
    waits_end(&stream->replica_waits, WAIT_READY);
}

void restored_stream_begin(Stream *stream) {
    stream->is_new_restore = jetstream_is_clustered(stream->js);
    restored_stream_check(stream);
}
