#include "jetstream/stream/removal.h"

#include <string.h>

#include "base/mem.h"
#include "jetstream/stream/purge_walk.h"
#include "jetstream/stream/stream_parts.h"
#include "jetstream/stream/stream_subscriptions.h"

typedef struct Removal Removal;
struct Removal {
    Link link;
    bool (*step)(Stream *stream, Removal *removal); /* true: it is over */
    uint64_t at;     /* the next sequence to look at; 0 = none is left */
    uint64_t end;    /* unwanted messages are below it */
    int64_t now_ns;  /* of a trim */
    PurgeWalk *walk; /* of a rollup */
    uint64_t *seqs;  /* that were acknowledged; at is a position in them */
    size_t seq_count;
    FilterLookup *lookup; /* of filters */
    size_t filter_count;
    Slice filters[]; /* their texts follow */
};

struct Removals {
    Stream *stream;
    List all;
    Task task;
    uint64_t index; /* of the entry that takes the steps; 0 = none does */
};

static void on_task(Task *task) {
    Stream *stream = CONTAINER_OF(task, struct Removals, task)->stream;
    if (!removals_go_on(stream))
        worker_run_next_turn(stream->group.home, task);
}

static Removal *add(Stream *stream, bool (*step)(Stream *stream, Removal *removal), size_t more) {
    if (!stream->removals) {
        stream->removals = mem_alloc(sizeof *stream->removals);
        *stream->removals = (struct Removals){.stream = stream};
        list_init(&stream->removals->all);
        task_init(&stream->removals->task, on_task);
        worker_run_next_turn(stream->group.home, &stream->removals->task);
    }
    Removal *removal = mem_zalloc(sizeof *removal + more);
    removal->step = step;
    list_push_back(&stream->removals->all, &removal->link);
    return removal;
}

static void removal_free(Removal *removal) {
    list_remove(&removal->link);
    purge_walk_free(removal->walk);
    filter_lookup_free(removal->lookup);
    mem_free(removal->seqs);
    mem_free(removal);
}

void removals_free(Stream *stream) {
    LIST_FOR_EACH(link, &stream->removals->all)
    removal_free(CONTAINER_OF(link, Removal, link));
    task_cancel(&stream->removals->task);
    mem_free(stream->removals);
    stream->removals = NULL;
}

bool removals_go_on(Stream *stream) {
    List *all = &stream->removals->all;
    Removal *first = CONTAINER_OF(all->next, Removal, link);
    if (!first->step(stream, first))
        return false;
    removal_free(first);
    if (!list_is_empty(all))
        return false;
    removals_free(stream);
    return true;
}

void removals_bind(Stream *stream, uint64_t index) {
    stream->removals->index = index;
    task_cancel(&stream->removals->task);
}

bool removals_are_of(const Stream *stream, uint64_t index) {
    return index && stream->removals->index == index;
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

static bool trim(Stream *stream, Removal *removal) {
    return (stream_has_markers(stream) ||
            stream_expire(stream, removal->now_ns, STREAM_DROPS_PER_TURN, false)) &&
           trim_subjects(stream, &removal->at) && stream_trim(stream, STREAM_DROPS_PER_TURN);
}

void removal_add_trim(Stream *stream, const StreamConfig *before, int64_t now_ns) {
    int64_t max = stream->config->max_msgs_per_subject, max_before = before->max_msgs_per_subject;
    Removal *removal = add(stream, trim, 0);
    removal->now_ns = now_ns;
    removal->at = max > 0 && (max_before <= 0 || max < max_before);
}

/* ---- other subjects ---- */

static bool resubscribe(Stream *stream, Removal *removal) {
    return stream_resubscribe_some(stream);
}

void removal_add_resubscription(Stream *stream) {
    (void)add(stream, resubscribe, 0);
}

/* ---- rollups ---- */

static bool roll_up(Stream *stream, Removal *removal) {
    return purge_walk_go_on(removal->walk, stream, STREAM_DROPS_PER_TURN);
}

void removal_add_rollup(Stream *stream, Slice filter, uint64_t seq) {
    add(stream, roll_up, 0)->walk = purge_walk_new(filter, seq, 0);
}

/* ---- messages that no consumer needs ---- */

void removal_drop_unless_needed(Stream *stream, uint64_t seq) {
    Slice subject;
    if (stream_subject_of(stream, seq, &subject) == OK &&
        !consumer_set_needs(stream->consumers, seq, subject))
        stream_drop(stream, seq, false);
}

/* Returns where to go on; 0 at the end. */
static uint64_t drop_some_unwanted(Stream *stream, const Filters *filters, uint64_t from,
                                   uint64_t end) {
    uint64_t seq = stream_next(stream, filters, from);
    for (unsigned looks = 0; seq && seq < end && looks < STREAM_DROPS_PER_TURN; looks++) {
        removal_drop_unless_needed(stream, seq);
        seq = stream_next(stream, filters, seq + 1);
    }
    return seq < end ? seq : 0;
}

static bool drop_unwanted(Stream *stream, Removal *removal) {
    const Filters filters = {removal->filters, removal->filter_count, removal->lookup};
    removal->at = drop_some_unwanted(stream, &filters, removal->at, removal->end);
    return removal->at == 0;
}

void removal_add_unwanted(Stream *stream, const Filters *filters, uint64_t from, uint64_t end) {
    uint64_t at = drop_some_unwanted(stream, filters, from, end);
    size_t bytes = filters->count * sizeof(Slice);
    if (!at)
        return;
    for (size_t i = 0; i < filters->count; i++)
        bytes += filters->patterns[i].len;
    Removal *removal = add(stream, drop_unwanted, bytes);
    char *text = (char *)&removal->filters[filters->count];
    removal->at = at;
    removal->end = end;
    removal->filter_count = filters->count;
    for (size_t i = 0; i < filters->count; i++) {
        Slice pattern = filters->patterns[i];
        removal->filters[i] = slice_from(memcpy(text, pattern.ptr, pattern.len), pattern.len);
        text += pattern.len;
    }
    removal->lookup = filter_lookup_new(removal->filters, removal->filter_count);
}

/* ---- messages that one ack covers ---- */

static bool drop_acknowledged(Stream *stream, Removal *removal) {
    for (unsigned n = 0; n < STREAM_DROPS_PER_TURN && removal->at < removal->seq_count; n++)
        removal_drop_unless_needed(stream, removal->seqs[removal->at++]);
    return removal->at == removal->seq_count;
}

void removal_add_acknowledged(Stream *stream, uint64_t *seqs, size_t count) {
    if (count <= STREAM_DROPS_PER_TURN) {
        for (size_t i = 0; i < count; i++)
            removal_drop_unless_needed(stream, seqs[i]);
        mem_free(seqs);
        return;
    }
    Removal *removal = add(stream, drop_acknowledged, 0);
    removal->seqs = seqs;
    removal->seq_count = count;
}

/* ---- messages acknowledged before the stream got interest retention ---- */

static bool drop_consumed(Stream *stream, Removal *removal) {
    Slice subject;
    for (unsigned looks = 0; looks < STREAM_DROPS_PER_TURN; looks++) {
        const uint64_t seq = msg_index_next(stream->index, removal->at);
        if (seq == 0)
            return true;
        removal->at = seq + 1;
        if (stream_subject_of(stream, seq, &subject) == OK &&
            consumer_set_wants(stream->consumers, subject) &&
            !consumer_set_needs(stream->consumers, seq, subject))
            stream_drop(stream, seq, false);
    }
    return false;
}

void removal_add_consumed(Stream *stream) {
    (void)add(stream, drop_consumed, 0);
}
