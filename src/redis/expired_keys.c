/* The clock of the next leader may be behind, and the stream removes an expired message up to a
 * second late. So a round that finds a key expired deletes it, in the entry that its answers wait
 * for. */
#include "redis/database_private.h"
#include "stream/index/packed.h"

/* A round deletes no more. The time of its entry still keeps the next leader's clock from going
 * back beyond the round's beginning. */
enum { SUBJECTS_BYTES_MAX = 64 * 1024 };

void expired_keys_note(Unit *unit, Slice subject) {
    if (unit_may_write(unit) && unit->round->expired.len < SUBJECTS_BYTES_MAX)
        packed_write_slice(&unit->round->expired, subject);
}

/* The marker has the revision of the value, since the key has not changed for a WATCH. Only the
 * stream ends a lease. */
static void delete_if_expired(Unit *unit, Slice subject) {
    const Key key = unit_read(unit, subject);

    if (key.has_expired && !key.message.is_leased)
        unit_write(
            unit, subject,
            &(KeyMessage){.is_marker = true, .is_of_expiry = true, .revision = key_revision(&key)});
}

void expired_keys_delete(Round *round) {
    Buf noted = round->expired;
    Slice rest = buf_slice(&noted), subject;

    round->expired = (Buf){0};
    while (!round->is_stopped && round->admission != ADMITS_NONE &&
           packed_read_slice(&rest, &subject)) {
        round_begin_own_unit(round);
        delete_if_expired(&round->unit, subject);
        (void)unit_end(&round->unit);
    }
    buf_done(&noted);
}
