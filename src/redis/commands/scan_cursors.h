/* The cursors of SCAN. Clients take a cursor for a number, so the leader of a database remembers
 * the subject that each one stands for, until it loses the lead or needs the room.
 *
 * A cursor is random, so one of another leader or database is unknown here. It is below 2^53, as
 * JavaScript and Lua keep it in a double. */
#pragma once

#include "stream/message/stream_read.h"

/* This copies the subject. The result is not 0. */
uint64_t scan_cursor_new(Stream *stream, Slice subject);
/* The subject is borrowed until the next call of either function, or the end of the turn. It is
 * empty for an unknown cursor. */
Slice scan_cursor_use(Stream *stream, uint64_t cursor);
