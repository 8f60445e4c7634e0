/* Move: one stream on its way from the old side to the new one.
 *
 * 1. A large stream is mirrored while its clients work.
 * 2. The old consumers are paused, and the old stream is fenced: it loses its subjects.
 * 3. The mirror takes the rest; or a snapshot of the old stream is restored.
 * 4. The commit: one update gives the new stream its subjects. Its consumers resume.
 *
 * A failure before the commit is rolled back. All that a later run needs is in the metadata of the
 * two streams, so the command may be killed at any time and run again. Functions return false
 * after they have set the sides' error. */
#pragma once

#include "admin/side.h"

typedef struct MoveOptions {
    Side *from, *to;
    const char *old_domain;  /* NULL: the new side cannot reach it, so nothing is mirrored */
    json_int_t mirror_bytes; /* smaller streams go as a snapshot */
    json_int_t replicas;     /* 0: as many as before */
    json_t *clusters;        /* old name -> new name; NULL: the new side chooses */
    bool can_pause;          /* the old side pauses consumers */
    bool is_dry;
} MoveOptions;

typedef struct Move {
    const MoveOptions *options;
    Side *from, *to;
    const char *name;
    json_t *original; /* the config on the old side, before the fence */
    json_t *target;   /* on the new side, from the commit on */
    json_t *staged;   /* before it: fenced, and marked as unfinished */
} Move;

/* move_stream.c. Says on standard output what became of it. */
bool move_stream(const MoveOptions *options, const char *name);
/* Its messages come from other streams. */
bool config_is_derived(const json_t *config);
/* It is an S3 bucket with versioning, enabled or suspended. */
bool config_is_versioned(const json_t *config);
json_t *move_info(const Move *move, Side *side);
/* Until the stream of the new side has all its replicas. Needs only to and name. */
bool move_await_replicas(const Move *move);

/* copy_snapshot.c. The old stream is fenced, and there is no new one. */
bool copy_snapshot(const Move *move);

/* copy_mirror.c */
bool mirror_can_copy(const json_t *config);
/* The old stream may have what its messages do not tell: TTLs that a touch has changed, leases,
 * or a jump of its sequences. */
bool mirror_would_lose(const Move *move);
/* Returns when the mirror is close behind. */
bool mirror_begin(const Move *move);
/* The old stream is fenced. False: the mirror did not become equal to it. */
bool mirror_finish(const Move *move);

/* move_consumers.c */
/* This acts on the old side, and gives what is being worked on a moment to be acknowledged. */
bool consumers_pause(const Move *move);
/* Whether consumers_copy can put each one where it is now. */
bool consumers_can_copy(const Move *move);
/* For a mirror: makes them on the new side, paused, behind their ack floors. */
bool consumers_copy(const Move *move);
/* It returns true if all consumers of a restored stream can go on at the new side. */
bool consumers_check(const Move *move);
/* After a restore, this makes the consumers that the snapshot has left out. Those that the snapshot
 * has put before their start go back to where they began. */
bool consumers_complete(const Move *move);
/* Those that a move has paused. */
bool consumers_resume(const Move *move, Side *side);
