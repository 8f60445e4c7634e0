/* Sets the positions that the stream has not reached by copying: after a restore, from the time
 * before the origin told its identity, from the time when the stream was a mirror, and where the
 * origin of a mirror has nothing to send. */
#include <string.h>

#include "proto/json.h"
#include "stream/source/source_origin.h"

void source_propose_position(SourceOrigin *source, const SourcePosition *position,
                             uint64_t before) {
    Sources *sources = source->sources;
    SourceEntry entry = {
        .seq = position->seq, .before = before, .key = source->key, .time_ns = position->time_ns};
    memcpy(entry.identity, position->identity, SOURCE_IDENTITY_LEN);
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

/* A source takes the position only if it had none, or one under another identity. */
static void adopt(SourceOrigin *source, const SourcePosition *position) {
    source_propose_position(source, position, source->is_mirror ? source_position(source) : 0);
}

void source_adopt_identity(SourceOrigin *source) {
    SourcePosition position = source_last_copied(source);
    if (source->is_mirror || !position.seq || !source->identity[0] ||
        memcmp(position.identity, source->identity, SOURCE_IDENTITY_LEN) == 0 ||
        (position.identity[0] && source->history != SOURCE_HISTORY_CONFIRMED))
        return;
    memcpy(position.identity, source->identity, SOURCE_IDENTITY_LEN);
    adopt(source, &position);
}

void source_adopt_start(SourceOrigin *source, uint64_t seq) {
    if (!source->is_mirror || seq <= source->taken_seq || seq == UINT64_MAX ||
        source_stream(source)->config->sealed || source_has_diverged(source))
        return;
    source->taken_seq = seq;
    adopt(source, &(SourcePosition){.seq = seq});
}

static void note(SourceOrigin *source, uint64_t seq, Slice identity) {
    if (source->restored.time_ns) /* the archive's state has told, which knows more than a header */
        return;
    source->restored = (SourcePosition){.seq = seq};
    if (identity.len == SOURCE_IDENTITY_LEN)
        memcpy(source->restored.identity, identity.ptr, SOURCE_IDENTITY_LEN);
}

void sources_write_archived(const Stream *stream, Buf *out) {
    const Sources *sources = stream->sources;
    size_t count = 0;

    for (size_t i = 0; sources && stream->config->source_count && i < sources->positions.len; i++) {
        const SourcePosition *position = &sources->positions.at[i];
        buf_append(out, count++ ? LIT(",") : LIT(",\"hw_sources\":{"));
        buf_printf(out, "\"%llu\":{\"seq\":%llu,\"time\":%lld,\"identity\":",
                   (unsigned long long)position->key, (unsigned long long)position->seq,
                   (long long)position->time_ns);
        json_write_string(
            out, slice_from(position->identity, strnlen(position->identity, SOURCE_IDENTITY_LEN)));
        buf_append_char(out, '}');
    }
    if (count)
        buf_append_char(out, '}');
}

typedef struct Archived {
    uint64_t seq;
    int64_t time_ns;
    Slice identity;
} Archived;

static const JsonField archived_rows[] = {
    JSON_ROW(Archived, seq, "seq", JSON_UINT),
    JSON_ROW(Archived, time_ns, "time", JSON_INT),
    JSON_ROW(Archived, identity, "identity", JSON_STRING),
};
static const JsonSchema archived_schema = JSON_SCHEMA("SourcePosition", archived_rows);

bool sources_note_archived(Stream *stream, Slice json) {
    Slice name, value;

    if (!json.len || !stream->config->source_count)
        return true;
    if (json.ptr[0] != '{')
        return false;
    sources_finish_change(stream);
    for (size_t at = 0; json_next_member(json, &at, &name, &value);) {
        Archived read = {0};
        uint64_t key;
        if (slice_parse_u64(name, &key) ||
            json_read(value, &archived_schema, JSON_LOOSE, stream->group.home->turn, &read, NULL) ||
            read.seq == UINT64_MAX)
            return false;
        SourceOrigin *source = map64_get(&stream->sources->by_key, key);
        for (; source && read.seq; source = source->twin) {
            note(source, read.seq, read.identity);
            source->restored.time_ns = read.time_ns;
        }
    }
    return true;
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
 * first two, and before 2.14 no identity. Appends the name of the source to out_name. */
static bool parse_header(Slice header, Buf *out_name, uint64_t *out_seq, Slice *out_identity) {
    enum { ORIGIN, SEQ, FILTERS, DESTINATIONS, SUBJECT, IDENTITY, FIELDS };
    Slice fields[FIELDS] = {0}, rest = header;
    for (size_t i = 0; i < FIELDS && slice_cut(&rest, ' ', &fields[i]); i++) {
    }
    if (slice_parse_u64(fields[SEQ], out_seq) != OK || *out_seq == UINT64_MAX)
        return false;
    buf_append(out_name, fields[ORIGIN]);
    for (size_t i = FILTERS; fields[DESTINATIONS].len && i <= DESTINATIONS; i++) {
        buf_append_char(out_name, ' ');
        buf_append(out_name, fields[i]);
    }
    *out_identity = fields[IDENTITY];
    return true;
}

void sources_note_header(Stream *stream, Slice header) {
    Buf name = {0};
    uint64_t seq;
    Slice identity;
    if (parse_header(header, &name, &seq, &identity))
        sources_note_position(stream, buf_slice(&name), seq, identity);
    buf_done(&name);
}

/* No entry has such a key. So what a mirror notes decides nothing when an entry is applied, and a
 * replica of an earlier build, which notes nothing, stores the same messages. */
static uint64_t mirrored_key(Slice name) {
    return ~source_key(name);
}

void sources_note_mirrored(Sources *sources, Slice header) {
    SourcePositions *positions = &sources->positions;
    SourceEntry entry = {0};
    Slice identity;
    buf_clear(&sources->mirrored_name);
    if (!parse_header(header, &sources->mirrored_name, &entry.seq, &identity) || !entry.seq)
        return;
    entry.key = mirrored_key(buf_slice(&sources->mirrored_name));
    if (identity.len == SOURCE_IDENTITY_LEN)
        memcpy(entry.identity, identity.ptr, SOURCE_IDENTITY_LEN);
    if (positions->len < SOURCE_POSITIONS_MAX || source_positions_find(positions, entry.key))
        source_positions_set(positions, &entry);
}

bool source_adopt_mirrored(SourceOrigin *source) {
    const SourcePositions *positions = &source->sources->positions;
    if (source->is_mirror || source_stream(source)->config->sealed ||
        source_positions_find(positions, source->key))
        return false;
    const SourcePosition *noted = source_positions_find(positions, mirrored_key(source->label));
    if (!noted)
        noted = source_positions_find(positions, mirrored_key(source_origin_text(source)));
    if (noted)
        adopt(source, noted);
    return noted != NULL;
}

void sources_propose_noted(Stream *stream) {
    const Sources *sources = stream->sources;
    for (size_t i = 0; sources && i < sources->len; i++)
        if (sources->at[i]->restored.seq)
            adopt(sources->at[i], &sources->at[i]->restored);
}
