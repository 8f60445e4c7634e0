/* What the end of a seed looks at: a bit that flips, and whether room comes back. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clock_sim.h"
#include "disk_sim.h"
#include "whole_sim.h"

enum { TRIES = 60, LOST_MAX = 45, TICK_MS = 110, ROUNDS = 6, SEGMENTS_MAX = 5 };

/* ---- a flipped bit ---- */

/* Some byte that is no zero, which would be the end of a segment. False: none was found. */
static bool find_byte(const char *bytes, uint64_t len, uint64_t *out_at) {
    for (unsigned i = 0; i < TRIES && len; i++) {
        *out_at = pick_wide(len);
        if (bytes[*out_at])
            return true;
    }
    return false;
}

/* Mostly of the log. */
static bool flip(void) {
    size_t count = 0;
    bool is_of_log = pick(4) > 0;
    while (disk_sim_name(count))
        count++;
    for (unsigned i = 0; i < TRIES && count; i++) {
        char path[128];
        uint64_t len, at;
        (void)snprintf(path, sizeof path, "%s", disk_sim_name(pick((unsigned)count)));
        const char *bytes = disk_sim_bytes(path, &len);
        bool is_spare = strstr(path, "spare") || strstr(path, "LOCK") || strstr(path, "/bad/");
        if (is_spare || is_of_log != (strstr(path, "/log/") != NULL) || !find_byte(bytes, len, &at))
            continue;
        seed_tell("flip a bit or two of %s at %llu\n", path, (unsigned long long)at);
        return disk_sim_flip(path, at, pick(DISK_SIM_FLIPS));
    }
    return false;
}

static bool has_reported(void) {
    return seed_lines() > whole.lines;
}

static bool is_like(const LedgerStream *stream, uint64_t seq, const SeenMsg *have) {
    const LedgerMsg *want = &stream->msgs[seq];
    return seq && seq <= stream->last && want->time_ns && have->number == want->number &&
           have->subject == want->subject;
}

/* What expires by a later entry, as its own is lost, may leave the markers of other subjects. */
static bool is_late_marker(const SeenMsg *have) {
    return have->number == 0 && has_reported();
}

static void compare(unsigned s, const Seen *seen, unsigned *lost, unsigned *other) {
    const LedgerStream *stream = &whole.now.streams[s];
    for (uint64_t seq = 1; seq <= seen->last && seq < LEDGER_SEQS; seq++) {
        const SeenMsg *have = &seen->msgs[seq];
        const LedgerMsg *want = &stream->msgs[seq];
        if (have->is_there && !is_like(stream, seq, have) && !is_late_marker(have))
            seed_fail("after a flipped bit %s has %u of %s at %llu, not %u of %s", ledger_names[s],
                      have->number, ledger_subjects[have->subject], (unsigned long long)seq,
                      want->number, ledger_subjects[want->subject]);
        *lost += !have->is_there && seq <= stream->last && want->is_live;
        *other += have->is_there && !want->is_live;
    }
    *other += seen->last != stream->last;
}

/* The last writes before a crash may have no noted outcome. If the bit hits one of them, its stream
 * waits for the operator. */
static void accept_loss_if_offline(unsigned s) {
    const char *info = ask("STREAM.INFO", s, "");
    if (!info || !strstr(info, "ACCEPT_LOSS"))
        return;
    whole.offline++;
    (void)ask("STREAM.ACCEPT_LOSS", s, ""); /* the answer follows a checkpoint */
    clock_sim_move_mono(NS_PER_S);
    sim_run();
}

void damage_flip(void) {
    unsigned lost = 0, other = 0;
    sim_close(); /* in order: what is durable is known */
    disk_sim_kill();
    if (!flip()) {
        if (!sim_open(&whole.options))
            seed_fail("the store does not open");
        return;
    }
    whole.lines = seed_lines();
    if (!sim_open(&whole.options))
        seed_fail("the store does not open after one flipped bit");
    clock_sim_move(TICK_MS * (uint64_t)NS_PER_MS);
    sim_run();
    for (unsigned s = 0; s < LEDGER_STREAMS; s++) {
        if (!whole.now.streams[s].exists || whole.now.streams[s].kind >= LEDGER_MIRROR)
            continue;
        accept_loss_if_offline(s);
        const Seen *seen = look_at(s);
        if (!seen)
            seed_fail("after a flipped bit %s cannot be read", ledger_names[s]);
        compare(s, seen, &lost, &other);
    }
    if (lost > LOST_MAX && !whole.has_frames) /* all that is in one */
        seed_fail("one flipped bit costs %u messages", lost);
    if ((lost || other) && !has_reported())
        seed_fail("a flipped bit is not reported: %u lost, %u others", lost, other);
}

/* ---- room ---- */

typedef struct Segments {
    uint64_t oldest, newest, bytes;
} Segments;

static Segments list_segments(void) {
    Segments all = {.oldest = UINT64_MAX};
    for (size_t i = 0; disk_sim_name(i); i++) {
        const char *name = strstr(disk_sim_name(i), "/log/");
        uint64_t bytes;
        if (!name || strstr(name, "spare"))
            continue;
        const uint64_t number = strtoull(name + strlen("/log/"), NULL, 10);
        all.oldest = number < all.oldest ? number : all.oldest;
        all.newest = number > all.newest ? number : all.newest;
        all.bytes += disk_sim_bytes(disk_sim_name(i), &bytes) ? bytes : 0;
    }
    return all;
}

/* With nothing kept, a few checkpoints later only the segments of the last two are there. Their
 * number says nothing, as spares that were cut have a block or two. */
void damage_check_room(void) {
    op_begin();
    for (unsigned s = LEDGER_STREAMS; s-- > 0;)
        if (whole.now.streams[s].exists && !has_succeeded(ask("STREAM.DELETE", s, "")))
            seed_fail("%s is not deleted", ledger_names[s]);
    if (!has_succeeded(
            ask("STREAM.CREATE", 0, "{\"name\":\"A\",\"subjects\":[\"A.>\"],\"max_msgs\":1}")))
        seed_fail("A is not made again");
    uint64_t blocks =
        ROUNDS * (whole.options.checkpoint_bytes + whole.options.segment_bytes) / 4096;
    const uint64_t first_head = list_segments().newest;
    for (uint64_t i = 0; i < blocks; i++) {
        if (sim_ask("A.a", "", "x") == NULL)
            seed_fail("nothing is stored any more");
        else
            sim_run(); /* each checkpoint in its time */
    }
    const Segments left = list_segments();
    if (left.oldest <= first_head || left.bytes > SEGMENTS_MAX * whole.options.segment_bytes +
                                                      3 * whole.options.checkpoint_bytes)
        seed_fail("%llu bytes of segments are kept from %llu on, though nothing is in them",
                  (unsigned long long)left.bytes, (unsigned long long)left.oldest);
}
