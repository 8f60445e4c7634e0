/* PieceSweep: removes the pieces of object uploads that broke off (upload.h). Pieces that no
 * description names go when the newest of them is upload_timeout old.
 *
 * A sweep walks the messages a slice a turn. It reads all descriptions, from the disk too, before
 * it looks at pieces. It removes nothing when a description cannot be read, or while anything is on
 * its way to the stream. */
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
    Map64 removing; /* hash of a subject whose purge may be in flight -> its last sequence */
} PieceSweep;

void piece_sweep_init(Stream *stream);
/* A started stream: of an object store it is looked at from then on. */
void piece_sweep_start(Stream *stream);
void piece_sweep_done(Stream *stream);
/* Whether a purge of the sweep is on its way to these messages. */
bool piece_sweep_is_removing(const Stream *stream, const SubjectState *pieces);
/* A member of stream info, a comma in front, when there are any. */
void piece_sweep_info_write(Buf *out, const Stream *stream);
