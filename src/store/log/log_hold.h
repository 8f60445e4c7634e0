/* Hold: dead segments that no backup has yet keep their files, so that the next backup sends them.
 *
 * For everything else they are recycled: the cleaner does not see them, and they count as room,
 * like spares. After a restart they are dead segments again. When a limit is reached, one is
 * corrupt, or an erasure that cannot wait needs one, the hold breaks: the backups then have a gap
 * anyway, so all are released. */
#pragma once

#include <stdint.h>

typedef struct Log Log;

/* Any thread. Holds the segments from that number on, and releases earlier ones. Each call makes
 * the log check the limits. With 0 for either, nothing is held. */
void log_hold_from(Log *log, uint64_t segment, uint64_t bytes_max);
/* Any thread. That dead segment would make the next backup a damaged one. */
void log_hold_note_corrupt(Log *log, uint64_t segment);
/* One of those segments was recycled, and none is held until a later one is named. */
bool log_hold_is_broken(const Log *log);
uint64_t log_held_bytes(const Log *log);
/* Any thread. The hold has half of what max_file_store or the volume allow it. */
bool log_hold_is_near_room(const Log *log);
/* Any thread. That segment is held once it is dead. */
bool log_hold_wants(const Log *log, uint64_t segment);

/* Any thread. While the next backup comes in time, a wipe leaves the held segments alone. */
void log_hold_delay_erasures(Log *log, bool is_delaying);
/* That is asked for, and segments are held. */
bool log_hold_delays_erasures(const Log *log);
/* Once a wipe is over: it has left held segments that may have erased messages. */
bool log_hold_has_kept_from_wipe(const Log *log);
