/* How much of its volume the log may take, and should. Any thread. */
#pragma once

#include <stdint.h>

typedef struct Log Log;

typedef struct LogLimits {
    uint64_t segment_bytes; /* of new segments, unless a block needs more; 0 = as the options say */
    uint64_t free_min;      /* of the volume: no segment takes it */
    uint64_t free_for_spares; /* with less free space, spare segments are removed */
    uint64_t spare_bytes_min; /* so much stays in spares, unless a checkpoint borrows it */
    uint64_t tight_room;      /* see log_is_tight */
} LogLimits;
void log_set_limits(Log *log, const LogLimits *limits);
/* The files of segments and spares; the same with the volume's free space. As last measured. */
uint64_t log_file_bytes(const Log *log);
uint64_t log_capacity(const Log *log);
/* The volume has no free space, or has lately lost the last of it. So another program may be taking
 * whatever becomes free, and only the log's own files are sure to stay. */
bool log_is_contended(const Log *log);
/* The part of log_room that is ready for blocks: the rest of the head, and the spares. */
uint64_t log_room_in_files(const Log *log);
/* An idle log measures only when it is asked to. */
void log_measure_soon(Log *log);
/* Other files of the store have changed. Until the log has measured, its room is out of date. */
void log_measure_now(Log *log);
bool log_awaits_measure(const Log *log);

/* log_is_failed, because a file system that copies on write had no space for an overwrite. */
bool log_has_failed_for_space(const Log *log);

/* The size that the log's files should stay near: the server's max_file_store. Nothing is refused
 * for it; segments get smaller, and checkpoints and cleaning come sooner. */
void log_set_size_goal(Log *log, uint64_t bytes);
/* UINT64_MAX: there is none. Never so small that checkpoints would follow each other all the time.
 */
uint64_t log_size_goal(const Log *log);

/* Until this is called, only the size goal makes the log need space. */
void log_note_live(Log *log, uint64_t bytes);
/* The log has reached half of its size goal, or twice its live bytes. */
bool log_needs_space(const Log *log);
/* Space then comes back in such steps: a sixteenth of the goal, or of half the log if that is
 * larger or the log is mostly dead. */
uint64_t log_reclaim_step(const Log *log);
/* New segments have this size. A block that needs more gets a larger one, up to
 * log_segment_bytes. */
uint64_t log_usual_segment_bytes(const Log *log);
