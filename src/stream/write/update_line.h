/* UpdateLine: a fair queue of the clients that compete for a subject with compare-and-swap. The
 * stream holds back the answer to each one's last update, ack or refusal, and answers one client at
 * a time, which then has some milliseconds to send its next update. Otherwise the client nearest to
 * the stream would win nearly every race.
 *
 * A line begins with the second race for a subject in a short time. It ends when a client does not
 * come back: the stream then answers all that wait. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "io/timer.h"
#include "stream/message/stream_read.h"

typedef struct UpdateLine UpdateLine;

/* The lines of a stream. */
typedef struct UpdateLines {
    Stream *stream;
    Map64 lines;                               /* key -> UpdateLine */
    void (*answer)(Stream *stream, Link *who); /* takes who */
} UpdateLines;

/* NULL when there is none. */
static inline UpdateLine *update_line_find(const UpdateLines *lines, uint64_t key) {
    return map64_get(&lines->lines, key);
}
/* Owned by lines. */
UpdateLine *update_line_new(UpdateLines *lines, uint64_t key);
/* A client has the turn, or is answered soon, so that others may wait. */
bool update_line_is_moving(const UpdateLine *line);
void update_line_join(UpdateLine *line, Link *who);
/* An update was stored, and its competitors have joined: gives the next client its turn. */
void update_line_next(UpdateLine *line);
/* An update is on its way: the turn was used. */
void update_line_on_update(UpdateLine *line);
void update_lines_done(UpdateLines *lines);
