/* A bucket that evicts removes its oldest writes first. So when it is nearly full, a read of a key
 * in its older half makes a round write that key again. The read does not wait for that. */
#include "redis/database_private.h"

enum {
    /* Further reads are not noted until a round has run. */
    NOTED_MAX = 1000,
    /* A round with so many bytes of writes takes no more. */
    WRITTEN_BYTES_MAX = 4 * 1024 * 1024,
};

static bool is_near(uint64_t used, int64_t limit) {
    return limit > 0 && used >= (uint64_t)(limit - limit / 8);
}

void refresh_note_read(Database *database, const Key *key) {
    const Stream *stream = database->state.stream;
    const StreamState *state = &stream->state;

    if (stream->config->discard != DISCARD_OLD || !key->seq || key->message.is_leased ||
        key->message.value.tree || database->refreshes.len >= NOTED_MAX ||
        !(is_near(state->bytes, stream->config->max_bytes) ||
          is_near(state->messages, stream->config->max_msgs)) ||
        jumps_distance(&stream->jumps, state->first_seq, key->seq) >
            jumps_distance(&stream->jumps, key->seq, state->last_seq))
        return;
    map64_put(&database->refreshes, key->seq, database);
    if (database->refreshes.len == NOTED_MAX / 2)
        round_ask(&database->round);
    else
        round_ask_later(&database->round);
}

typedef struct Noted {
    Unit *unit;
    uint64_t seq;
    Slice subject; /* It is empty if the message has gone. */
} Noted;

static void find_subject(void *cookie) {
    Noted *noted = cookie;
    Slice subject;

    if (stream_subject_of(unit_stream(noted->unit), noted->seq, &subject) == OK)
        noted->subject = arena_copy(noted->unit->arena, subject);
}

/* The key keeps its end, even if the bucket's TTL has set that. */
static void write_again(Unit *unit, uint64_t seq) {
    Noted noted = {unit, seq};

    if (!unit_look_up(unit, find_subject, &noted) || !noted.subject.len)
        return;
    Key key = unit_read(unit, noted.subject);
    if (key.seq != seq || !key.exists)
        return;
    key.message.value.expires_ms = value_ends_ms(&key.message.value);
    key.message.revision = key_revision(&key);
    unit_write(unit, noted.subject, &key.message);
}

void refresh_write(Round *round) {
    Unit *unit = &round->unit;
    Database *database = unit->database;
    Map64 noted = database->refreshes;
    uint64_t seq;
    void *any;

    database->refreshes = (Map64){0};
    for (size_t at = 0; !round->is_stopped && round->writes.bytes < WRITTEN_BYTES_MAX &&
                        map64_next(&noted, &at, &seq, &any);) {
        round_begin_own_unit(round);
        write_again(unit, seq);
        (void)unit_end(unit);
    }
    map64_done(&noted);
}
