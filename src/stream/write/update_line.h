/* UpdateLine: a fair queue of the clients that compete for a subject with compare-and-swap. The
 * stream holds back the answer to each one's last update, and refuses one loser at a time, which
 * then has some milliseconds to try again. Otherwise the client nearest to the stream would win
 * nearly every race. A winner gets no turn, since it may be done with the subject. The winners are
 * answered together when each loser has had its turn.
 *
 * A line begins with the second race for a subject in a short time. It ends when a loser does not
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
/* A loser has the turn, so that others may wait. */
bool update_line_is_moving(const UpdateLine *line);
void update_line_join(UpdateLine *line, Link *who);
void update_line_hold_winner(UpdateLine *line, Link *who);
/* A message was stored, and its competitors have joined: gives the next loser its turn. */
void update_line_next(UpdateLine *line);
/* An update is on its way: the turn was used. */
void update_line_on_update(UpdateLine *line);
void update_lines_done(UpdateLines *lines);
