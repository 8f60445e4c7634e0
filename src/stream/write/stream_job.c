#include "stream/write/stream_job.h"

#include <string.h>

#include "base/mem.h"
#include "stream/index/packed.h"
#include "stream/write/purge/purge_walk.h"
#include "stream/write/stream_parts.h"

enum { TRIM_VERSION = 1 };

typedef struct StreamJob StreamJob;
struct StreamJob {
    Link link;
    bool (*step)(Stream *stream, StreamJob *job); /* true: it is over */
    bool (*own_step)(Stream *stream);
    uint64_t at;         /* the next sequence to look at; 0 = none is left */
    uint64_t end;        /* unwanted messages are below it */
    int64_t now_ns;      /* of a trim */
    bool lowers_history; /* a trim is for a lower max_msgs_per_subject too */
    PurgeWalk *walk;     /* of a rollup */
    uint64_t *seqs;      /* that were acknowledged; at is a position in them */
    size_t seq_count;
    FilterLookup *lookup; /* of filters */
    size_t filter_count;
    Slice filters[]; /* their texts follow */
};

struct StreamJobs {
    Stream *stream;
    List all;
    Task task;
    uint64_t index; /* of the entry that takes the steps; 0 = none does */
};

static void on_task(Task *task) {
    Stream *stream = CONTAINER_OF(task, struct StreamJobs, task)->stream;
    if (!stream_jobs_step(stream))
        worker_run_next_turn(stream->group.home, task);
}

static StreamJob *add(Stream *stream, bool (*step)(Stream *stream, StreamJob *job), size_t more) {
    if (!stream->jobs) {
        stream->jobs = mem_alloc(sizeof *stream->jobs);
        *stream->jobs = (struct StreamJobs){.stream = stream};
        list_init(&stream->jobs->all);
        task_init(&stream->jobs->task, on_task);
        worker_run_next_turn(stream->group.home, &stream->jobs->task);
    }
    StreamJob *job = mem_zalloc(sizeof *job + more);
    job->step = step;
    list_push_back(&stream->jobs->all, &job->link);
    return job;
}

static void job_free(StreamJob *job) {
    list_remove(&job->link);
    purge_walk_free(job->walk);
    filter_lookup_free(job->lookup);
    mem_free(job->seqs);
    mem_free(job);
}

void stream_jobs_free(Stream *stream) {
    LIST_FOR_EACH(link, &stream->jobs->all)
    job_free(CONTAINER_OF(link, StreamJob, link));
    task_cancel(&stream->jobs->task);
    mem_free(stream->jobs);
    stream->jobs = NULL;
}

bool stream_jobs_step(Stream *stream) {
    List *all = &stream->jobs->all;
    StreamJob *first = CONTAINER_OF(all->next, StreamJob, link);
    if (!first->step(stream, first))
        return false;
    job_free(first);
    if (!list_is_empty(all))
        return false;
    stream_jobs_free(stream);
    return true;
}

void stream_jobs_bind(Stream *stream, uint64_t index) {
    stream->jobs->index = index;
    task_cancel(&stream->jobs->task);
}

bool stream_jobs_are_of(const Stream *stream, uint64_t index) {
    return index && stream->jobs->index == index;
}

/* ---- lower limits ---- */

/* Goes from the oldest message, so each one that it removes is the first of its subject. */
static bool trim_subjects(Stream *stream, uint64_t *at) {
    const StreamState *state = &stream->state;
    for (unsigned looks = 0; *at && (*at = msg_index_next(stream->index, *at)); ++*at) {
        if (state->messages == state->num_subjects)
            break;
        if (looks++ == STREAM_DROPS_PER_TURN)
            return false;
        stream_trim_subject(stream, *at);
    }
    *at = 0;
    return true;
}

static bool trim(Stream *stream, StreamJob *job) {
    return (stream_has_markers(stream) ||
            stream_expire(stream, job->now_ns, STREAM_DROPS_PER_TURN, false)) &&
           trim_subjects(stream, &job->at) && stream_trim(stream, STREAM_DROPS_PER_TURN);
}

void stream_job_add_trim(Stream *stream, const StreamConfig *before, int64_t now_ns) {
    int64_t max = stream->config->max_msgs_per_subject, max_before = before->max_msgs_per_subject;
    StreamJob *job = add(stream, trim, 0);
    job->now_ns = now_ns;
    job->lowers_history =
        max > 0 && (max_before <= 0 || max < max_before || stream->parts->resumes_trim);
    stream->parts->resumes_trim = false;
    job->at = job->lowers_history;
}

static const StreamJob *first_job(const Stream *stream) {
    return CONTAINER_OF(stream->jobs->all.next, StreamJob, link);
}

bool stream_jobs_trim_now(const Stream *stream) {
    return first_job(stream)->step == trim;
}

/* Only a comparison with the previous config shows that further jobs are needed, or that the
 * history is shorter. A section of the checkpoint tells the latter, which earlier releases lack. */
bool stream_jobs_are_resumable(const Stream *stream) {
    const StreamJob *job = first_job(stream);
    return job->step == trim && job->link.next == &stream->jobs->all &&
           (!job->lowers_history || jetstream_has_level(stream->js, CAPACITY_LEVEL));
}

void stream_trim_save(Stream *stream, Buf *out) {
    if (stream->parts->resumes_trim || (stream->jobs && first_job(stream)->lowers_history))
        packed_write_u64(out, TRIM_VERSION);
}

Status stream_trim_load(Stream *stream, Slice bytes) {
    uint64_t version;
    if (!packed_read_u64(&bytes, &version))
        return ERR_CORRUPT;
    stream->parts->resumes_trim = true;
    return version == TRIM_VERSION ? OK : ERR_VERSION;
}

/* ---- the steps of another part of the stream ---- */

static bool take_own_step(Stream *stream, StreamJob *job) {
    return job->own_step(stream);
}

void stream_job_add_steps(Stream *stream, bool (*step)(Stream *stream)) {
    add(stream, take_own_step, 0)->own_step = step;
}

/* ---- rollups ---- */

static bool roll_up(Stream *stream, StreamJob *job) {
    return purge_walk_step(job->walk, false);
}

void stream_job_add_rollup(Stream *stream, Slice filter, uint64_t seq) {
    add(stream, roll_up, 0)->walk = purge_walk_new(stream, filter, seq, 0);
}

/* ---- messages that no consumer needs ---- */

/* Returns where to go on; 0 at the end. */
static uint64_t drop_some_unwanted(Stream *stream, const Filters *filters, uint64_t from,
                                   uint64_t end) {
    uint64_t seq = stream_next(stream, filters, from);
    for (unsigned looks = 0; seq && seq < end && looks < STREAM_DROPS_PER_TURN; looks++) {
        stream_drop_unless_needed(stream, seq);
        seq = stream_next(stream, filters, seq + 1);
    }
    return seq < end ? seq : 0;
}

static bool drop_unwanted(Stream *stream, StreamJob *job) {
    const Filters filters = {job->filters, job->filter_count, job->lookup};
    job->at = drop_some_unwanted(stream, &filters, job->at, job->end);
    return job->at == 0;
}

void stream_job_add_unwanted(Stream *stream, const Filters *filters, uint64_t from, uint64_t end) {
    uint64_t at = drop_some_unwanted(stream, filters, from, end);
    size_t bytes = filters->count * sizeof(Slice);
    if (!at)
        return;
    for (size_t i = 0; i < filters->count; i++)
        bytes += filters->patterns[i].len;
    StreamJob *job = add(stream, drop_unwanted, bytes);
    char *text = (char *)&job->filters[filters->count];
    job->at = at;
    job->end = end;
    job->filter_count = filters->count;
    for (size_t i = 0; i < filters->count; i++) {
        Slice pattern = filters->patterns[i];
        job->filters[i] = slice_from(memcpy(text, pattern.ptr, pattern.len), pattern.len);
        text += pattern.len;
    }
    job->lookup = filter_lookup_new(job->filters, job->filter_count);
}

/* ---- messages that one ack covers ---- */

static bool drop_acknowledged(Stream *stream, StreamJob *job) {
    for (unsigned n = 0; n < STREAM_DROPS_PER_TURN && job->at < job->seq_count; n++)
        stream_drop_unless_needed(stream, job->seqs[job->at++]);
    return job->at == job->seq_count;
}

void stream_job_add_acknowledged(Stream *stream, uint64_t *seqs, size_t count) {
    if (count <= STREAM_DROPS_PER_TURN) {
        for (size_t i = 0; i < count; i++)
            stream_drop_unless_needed(stream, seqs[i]);
        mem_free(seqs);
        return;
    }
    StreamJob *job = add(stream, drop_acknowledged, 0);
    job->seqs = seqs;
    job->seq_count = count;
}

/* ---- messages acknowledged before the stream got interest retention ---- */

static bool drop_consumed(Stream *stream, StreamJob *job) {
    Slice subject;
    for (unsigned looks = 0; looks < STREAM_DROPS_PER_TURN; looks++) {
        const uint64_t seq = msg_index_next(stream->index, job->at);
        if (seq == 0)
            return true;
        job->at = seq + 1;
        if (stream_subject_of(stream, seq, &subject) == OK &&
            consumer_set_wants(stream->consumers, subject))
            stream_drop_unless_needed(stream, seq);
    }
    return false;
}

void stream_job_add_consumed(Stream *stream) {
    (void)add(stream, drop_consumed, 0);
}
