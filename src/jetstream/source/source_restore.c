/* Recovers the positions of sources that the stream has not recorded itself: after a restore, or
 * from the time before the origin told its identity. */
#include <string.h>

#include "jetstream/source/source_origin.h"

/* The position becomes seq, if there was none or none of an origin with identity. */
static void adopt(SourceOrigin *source, uint64_t seq, const char identity[SOURCE_IDENTITY_LEN]) {
    Sources *sources = source->sources;
    SourceEntry entry = {.seq = seq, .key = source->key};
    memcpy(entry.identity, identity, SOURCE_IDENTITY_LEN);
    buf_clear(&sources->payload);
    source_entry_write(&sources->payload, &entry);
    ProposalContext context = {.kind = PROPOSED_COPY};
    source->in_flight++;
    source->appended++;
    stream_submit(sources->stream,
                  &(Record){.type = RECORD_COPY,
                            .flags = source_entry_flags(source, 0) | SOURCE_NOTHING,
                            .time_ns = stream_clock(sources->stream),
                            .subject = source->config->name,
                            .payload = buf_slice(&sources->payload)},
                  &context);
}

void source_adopt_identity(SourceOrigin *source) {
    const SourcePosition *position =
        source_positions_find(&source->sources->positions, source->key);
    if (!source->is_mirror && position && position->seq && !position->identity[0] &&
        source->identity[0] && !source->has_forgotten)
        adopt(source, position->seq, source->identity);
}

static void note(SourceOrigin *source, uint64_t seq, Slice identity) {
    source->restored_seq = seq;
    memset(source->restored_identity, 0, SOURCE_IDENTITY_LEN);
    if (identity.len == SOURCE_IDENTITY_LEN)
        memcpy(source->restored_identity, identity.ptr, SOURCE_IDENTITY_LEN);
}

void sources_note_position(Stream *stream, Slice name, uint64_t seq, Slice identity) {
    const Sources *sources = stream->sources;
    if (!sources)
        return;
    sources_finish_change(stream);
    SourceOrigin *source = map64_get(&sources->by_key, source_key(name));
    for (; source; source = source->twin)
        if (!source->is_mirror)
            note(source, seq, identity);
    const bool is_origin_alone = slice_find(name, ' ') == name.len;
    for (size_t i = 0; is_origin_alone && i < sources->len; i++)
        if (!sources->at[i]->is_mirror && slice_equal(source_origin_text(sources->at[i]), name))
            note(sources->at[i], seq, identity);
}

/* "<origin> <seq> <filters> <destinations> <subject> <identity>"; nats-server before 2.10 wrote the
 * first two, and before 2.14 no identity. */
void sources_note_header(Stream *stream, Slice header) {
    enum { ORIGIN, SEQ, FILTERS, DESTINATIONS, SUBJECT, IDENTITY, FIELDS };
    Slice fields[FIELDS] = {0}, rest = header;
    uint64_t seq;
    Buf name = {0};
    for (size_t i = 0; i < FIELDS && slice_cut(&rest, ' ', &fields[i]); i++) {
    }
    if (slice_parse_u64(fields[SEQ], &seq) != OK || seq == UINT64_MAX)
        return;
    buf_append(&name, fields[ORIGIN]);
    if (fields[DESTINATIONS].len)
        buf_printf(&name, " %.*s %.*s", SLICE_ARG(fields[FILTERS]),
                   SLICE_ARG(fields[DESTINATIONS]));
    sources_note_position(stream, buf_slice(&name), seq, fields[IDENTITY]);
    buf_done(&name);
}

void sources_propose_noted(Stream *stream) {
    const Sources *sources = stream->sources;
    for (size_t i = 0; sources && i < sources->len; i++)
        if (sources->at[i]->restored_seq)
            adopt(sources->at[i], sources->at[i]->restored_seq, sources->at[i]->restored_identity);
}
