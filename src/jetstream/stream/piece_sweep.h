/* PieceSweep: removes the chunks of object uploads that broke off. Clients of object stores publish
 * the pieces of an object first ($O.<bucket>.C.<nuid>) and then the message that names them
 * ($O.<bucket>.M.<name>). Pieces that none names go when the newest of them is upload_timeout old:
 * nobody is at work on them any more.
 *
 * A sweep reads what names pieces, from the disk too, a little at a time. It removes nothing when
 * any of that cannot be read, or while anything is on its way to the stream. */
#pragma once

#include "io/timer.h"
#include "jetstream/message/stream_read.h"

/* What the last sweep found that nobody names, young or old. */
typedef struct UnnamedPieces {
    uint64_t uploads, messages, bytes;
} UnnamedPieces;

/* Embedded in StreamParts. */
typedef struct PieceSweep {
    struct Sweep *sweep; /* NULL: none under way */
    Timer timer;
    uint64_t swept_seq; /* the stream's last one then, with what was old enough removed */
    UnnamedPieces unnamed;
} PieceSweep;

void piece_sweep_init(Stream *stream);
/* A started stream: of an object store it is looked at from then on. */
void piece_sweep_start(Stream *stream);
void piece_sweep_done(Stream *stream);
/* A member of stream info, a comma in front, when there are any. */
void piece_sweep_info_write(Buf *out, const Stream *stream);
