/* WATCH keeps nothing at the leader. The connection gets what each key was like, and sends that
 * back with its EXEC. So writes through NATS count too, and a watch outlasts its leader.
 *
 *   packed, of each key:  key (len, bytes) | creation of the bucket | 1 if it exists | revision
 *
 * For an absent key the revision is the bucket's last sequence, as its marker may go. */
#include "redis/watch.h"

#include "redis/database_private.h"
#include "stream/index/packed.h"
#include "stream/write/stream_purge.h"

typedef struct Watched {
    int64_t created_ns;
    uint64_t exists, revision;
} Watched;

/* False means that the round has written the key, which has no sequence yet. */
static bool look_at(Unit *unit, Slice name, Watched *out_watched) {
    const Slice subject = unit_subject_of(unit, name);
    const Stream *stream = unit_stream(unit);

    if (unit->round && writes_find(&unit->round->writes, subject))
        return false;
    const Key key = unit_read_with_marker(unit, subject);
    *out_watched = (Watched){stream ? stream->created_ns : 0, key.exists, key_revision(&key)};
    return true;
}

static void write_watched(Buf *out, Slice key, Watched seen) {
    packed_write_slice(out, key);
    packed_write_i64(out, seen.created_ns);
    packed_write_u64(out, seen.exists);
    packed_write_u64(out, seen.revision);
}

void watch_write_existing(Buf *out, Slice key, uint64_t revision) {
    write_watched(out, key, (Watched){.exists = true, .revision = revision});
}

void command_watch(Unit *unit, RedisArgs args) {
    Watched seen;

    for (size_t i = 1; i < args.len && !unit_has_failed(unit); i++) {
        if (!look_at(unit, args.at[i], &seen)) {
            unit->state = UNIT_POSTPONED;
            return;
        }
        if (!seen.exists && unit_stream(unit))
            seen.revision = unit_stream(unit)->state.last_seq;
        write_watched(&unit->watched, args.at[i], seen);
    }
    resp_write_ok(unit->out);
}

/* A purge leaves no trace of a key. So one that follows any write since the WATCH counts as a
 * change of an absent key, and so does the end of the bucket. */
static bool is_same(const Stream *stream, const Watched *then, const Watched *now) {
    if (then->exists != now->exists || (then->created_ns && then->created_ns != now->created_ns))
        return false;
    if (now->exists)
        return now->revision == then->revision;
    return now->revision <= then->revision &&
           (!stream || stream_wide_purge_seq(stream) <= then->revision);
}

bool watched_keys_have_changed(Unit *unit, Slice watched) {
    Watched then, now;
    Slice name;

    while (watched.len && !unit_has_failed(unit))
        if (!packed_read_slice(&watched, &name) || !packed_read_i64(&watched, &then.created_ns) ||
            !packed_read_u64(&watched, &then.exists) ||
            !packed_read_u64(&watched, &then.revision) || !look_at(unit, name, &now) ||
            !is_same(unit_stream(unit), &then, &now))
            return true;
    return false;
}
