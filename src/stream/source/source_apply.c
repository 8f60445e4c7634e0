/* Applies the entries of mirrors and sources. The result depends only on the entry and the
 * state. */
#include "stream/source/source_origin.h"

#include "stream/write/lease_ops.h"
#include "stream/write/loss/stream_outcome.h"
#include "stream/write/stream_group.h"

typedef enum SourceVerdict {
    SOURCE_STORE,
    SOURCE_PASS,    /* has a sequence in the origin, is not stored */
    SOURCE_SKIP,    /* the same, and takes a sequence (interest streams that nobody listens to) */
    SOURCE_REFUSE,  /* the stream is full: asked for again later */
    SOURCE_DETACHED /* does not follow what was copied, or is of a source that is gone */
} SourceVerdict;

static SourceOrigin *find_source(const Sources *sources, const SourceEntry *entry) {
    SourceOrigin *source = sources ? map64_get(&sources->by_key, entry->key) : NULL;
    if (sources && !source) /* an entry may be refused during a change */
        source = source_change_find(sources, entry->key);
    return source && source->is_mirror == entry->is_mirror ? source : NULL;
}

/* In the entry's incarnation of the origin. */
static uint64_t position_for(const SourceOrigin *source, const SourceEntry *entry) {
    if (source->is_mirror)
        return source_stream(source)->state.last_seq;
    const SourcePosition *position = source_positions_find(&source->sources->positions, entry->key);
    bool is_same = position && (!entry->identity[0] || memcmp(position->identity, entry->identity,
                                                              SOURCE_IDENTITY_LEN) == 0);
    return is_same ? position->seq : 0;
}

/* Recovery: the disk has lost an entry since the last one of this source, and no refusal explains a
 * gap. The origin may not have the messages behind the gap any more. */
static bool may_have_lost_entry(const SourceOrigin *source) {
    const Stream *stream = source_stream(source);
    return stream->lost_index > source->entry_index && !source->was_refused &&
           !stream->is_started && !stream->is_replicated;
}

static bool follows(const SourceOrigin *source, const SourceEntry *entry) {
    uint64_t position = position_for(source, entry);
    return entry->seq > entry->before &&
           (entry->before == position || (entry->before > position && may_have_lost_entry(source)));
}

static bool is_delete(const Record *copy, const PubHeaders *ask) {
    return copy->flags & SOURCE_DELETES && ask && !ask->lease.len;
}

static SourceVerdict decide(Stream *stream, const SourceEntry *entry, const Record *message,
                            PubHeaders *ask, bool is_live) {
    const StreamConfig *config = stream->config;
    if (config->sealed)
        return SOURCE_REFUSE;
    if (message->flags & SOURCE_NOTHING || !stream_fits(stream, message))
        return SOURCE_PASS;
    if (!entry->is_mirror && ask && stream_knows_msg_id(stream, ask, message->time_ns))
        return SOURCE_PASS;
    if (stream_passes_by(stream, message->subject))
        return SOURCE_SKIP;
    if (config->discard == DISCARD_NEW && !is_delete(message, ask) &&
        stream_check_discard_new(stream, message, NULL))
        return SOURCE_REFUSE;
    if (config->allow_msg_counter && !counters_fit(stream, message, is_live))
        return SOURCE_DETACHED;
    return SOURCE_STORE;
}

/* A mirror's next message gets the sequence of the origin's. */
static void skip_to(Stream *stream, uint64_t next_seq) {
    StreamState *state = &stream->state;
    if (next_seq == state->last_seq + 1)
        return;
    state->last_seq = next_seq - 1;
    if (state->messages == 0)
        state->first_seq = next_seq;
}

/* Evicts the oldest position of a source that has left the config, if there are too many. */
static void add_position(Sources *sources, uint64_t key) {
    SourcePositions *positions = &sources->positions;
    if (source_positions_find(positions, key))
        return;
    if (positions->len >= SOURCE_POSITIONS_MAX + sources->len) {
        size_t oldest = 0;
        while (find_source(sources, &(SourceEntry){.key = positions->at[oldest].key}))
            oldest++;
        source_positions_remove(positions, oldest);
    }
    source_positions_add(positions, key);
}

static void set_position(Sources *sources, SourceEntry entry) {
    if (entry.is_mirror)
        entry.key = MIRROR_POSITION_KEY;
    add_position(sources, entry.key);
    source_positions_set(&sources->positions, &entry);
}

/* The message replaces the lease that its subject had. */
static void store_mirrored(Stream *stream, StoreMsg store, const Entry *applied) {
    const bool is_leased =
        applied->record->flags & SOURCE_LEASED && !is_delete(applied->record, store.ask);
    const uint64_t before = stream->leases ? stream_last_of(stream, store.subject) : 0;

    stream_store_and_notify(stream, &store, applied->context);
    if (!is_leased && !stream->leases)
        return;
    store.ask = is_leased ? store.ask : NULL;
    stream->js->leases->on_stored(stream, &store, before, stream->state.last_seq);
}

static void act(Stream *stream, SourceVerdict verdict, const SourceEntry *entry,
                const StoreMsg *store, const Entry *applied) {
    if (entry->is_mirror && verdict != SOURCE_REFUSE && entry->before > stream->state.last_seq) {
        skip_to(stream, entry->before); /* the message of the lost entry */
        stream_add_lost(stream);
    }
    if (entry->is_mirror && verdict != SOURCE_REFUSE)
        skip_to(stream, verdict == SOURCE_PASS ? entry->seq + 1 : entry->seq);
    if (verdict == SOURCE_SKIP)
        stream_pass_by(stream, store);
    else if (verdict == SOURCE_STORE && entry->is_mirror)
        store_mirrored(stream, *store, applied);
    else if (verdict == SOURCE_STORE)
        stream_store_and_notify(stream, store, applied->context);
    if (!entry->is_mirror && verdict != SOURCE_REFUSE)
        source_positions_set(&stream->sources->positions, entry);
    else if (verdict != SOURCE_REFUSE && entry->time_ns)
        set_position(stream->sources, *entry);
}

static void come_back(SourceOrigin *source, SourceVerdict verdict) {
    if (source->in_flight)
        source->in_flight--;
    source->applied++;
    if (verdict != SOURCE_REFUSE) /* if the entry was detached, the origin is asked again */
        source->has_forgotten = false;
    if ((verdict == SOURCE_REFUSE || verdict == SOURCE_DETACHED) && source->state == SOURCE_RUNNING)
        source_origin_restart(source);
    source_origin_settled(source);
}

static SourceVerdict settle(Stream *stream, const Record *record, SourceVerdict verdict) {
    const bool takes_sequence = verdict == SOURCE_STORE || verdict == SOURCE_SKIP;
    if (stream_outcome_settle(stream, record, takes_sequence) == takes_sequence)
        return verdict;
    if (takes_sequence) /* the origin is asked again */
        return SOURCE_DETACHED;
    return stream_passes_by(stream, record->subject) ? SOURCE_SKIP : SOURCE_STORE;
}

void source_apply(Stream *stream, const Entry *applied) {
    const Record *record = applied->record;
    const ProposalContext *context = applied->context;
    SourceEntry entry;
    Record message = *record;
    PubHeaders headers, *ask = NULL;
    if (context)
        stream_copy_completed(stream, record);
    if (source_entry_read(record, &entry) || !stream_unwrap(&message, &entry.seq) ||
        message.subject.len == 0 || entry.seq == UINT64_MAX)
        return;
    SourceOrigin *source = find_source(stream->sources, &entry);
    if (!source) {
        if (context && record->flags & RECORD_COUNTED)
            counters_completed(stream, &message);
        return;
    }
    if (entry.before == SOURCE_BEFORE_ANY) {
        set_position(stream->sources, entry);
        if (context)
            come_back(source, SOURCE_PASS);
        return;
    }
    if (message.headers.len) {
        pub_headers_parse(message.headers, &headers);
        ask = &headers;
        if (!stream->config->allow_rollup_hdrs)
            headers.rollup = (Slice){0};
    }
    SourceVerdict verdict = follows(source, &entry)
                                ? decide(stream, &entry, &message, ask, context != NULL)
                                : SOURCE_DETACHED;
    verdict = settle(stream, record, verdict);
    StoreMsg store = stream_copy_of(applied, &message, ask);
    bool is_taken = verdict != SOURCE_REFUSE && verdict != SOURCE_DETACHED;
    source->entry_index = record->index;
    source->was_refused = !is_taken;
    if (is_taken && record->flags & SOURCE_KEEPS_POSITIONS)
        add_position(stream->sources, entry.key);
    if (is_taken && entry.is_mirror && ask && ask->stream_source.len)
        sources_note_mirrored(stream->sources, ask->stream_source);
    if (verdict != SOURCE_DETACHED)
        act(stream, verdict, &entry, &store, applied);
    if (context && record->flags & RECORD_COUNTED)
        counters_completed(stream, &message);
    if (context)
        come_back(source, verdict);
}

void source_refused(Stream *stream, const Record *record) {
    SourceEntry entry;
    Record message = *record;
    stream_copy_completed(stream, record);
    if (source_entry_read(record, &entry) || !stream_unwrap(&message, &entry.seq))
        return;
    if (record->flags & RECORD_COUNTED)
        counters_completed(stream, &message);
    SourceOrigin *source = find_source(stream->sources, &entry);
    if (source)
        come_back(source, SOURCE_REFUSE);
}
