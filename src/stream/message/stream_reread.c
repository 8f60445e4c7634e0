/* A disk may refuse a message for so long that it counts as damaged, and give it again later. So
 * such messages are read again, one a turn, until the disk gives them or shows that they are
 * rotten. A checkpoint does not tell why a message is damaged, so a start tries all of them. */
#include "base/mem.h"
#include "io/clock.h"
#include "stream/message/frame_read.h"
#include "stream/message/messages_private.h"

enum {
    SLOTS_PER_TURN = 16 * 1024,
    /* So many rounds follow each other closely; then a bad sector is mostly left alone. */
    QUICK_ROUNDS = 60,
    QUICK_ROUND_MS = 1000,
    SLOW_ROUND_MS = 60 * 1000,
};

/* Outlives its stream while it fetches. */
typedef struct Reread {
    Stream *stream; /* NULL: the stream is gone */
    Timer timer;
    VEC(uint64_t) seqs;
    size_t at, kept;   /* this round has tried those before at; the first kept wait for the next */
    uint64_t scan_seq; /* the index is searched for damage from here on; 0: it is not */
    unsigned rounds;   /* since a message was last given up */
    Status fetched;
    bool is_fetching, has_scanned;
} Reread;

static void run_in(Reread *reread, uint64_t ms) {
    timer_set(reread->stream->group.home, &reread->timer, clock_mono_ns() + ms * NS_PER_MS);
}

static void scan_some(Reread *reread) {
    MsgScan scan;
    uint64_t seq = 0;
    const MsgSlot *slot = NULL;
    msg_scan_up(&scan, reread->stream->index, reread->scan_seq);
    for (unsigned n = 0; n < SLOTS_PER_TURN && (slot = msg_scan_next_up(&scan, &seq)); n++)
        if ((slot->size & (MSG_DAMAGED | MSG_UNSEEN)) == MSG_DAMAGED)
            vec_push(&reread->seqs, seq);
    reread->scan_seq = slot ? seq + 1 : 0;
    run_in(reread, 0);
}

static void on_fetched(void *cookie, Status status) {
    Reread *reread = cookie;
    if (!reread->stream) {
        mem_free(reread);
        return;
    }
    reread->is_fetching = false;
    reread->fetched = status == ERR_AGAIN ? OK : status;
    run_in(reread, 0);
}

static void try_next(Reread *reread) {
    uint64_t seq = reread->seqs.at[reread->at];
    Status status = reread->fetched;
    BlobPart part = {0};
    reread->fetched = OK;
    if (status == OK)
        status = stream_read_damaged(reread->stream, seq, &part);
    if (status == ERR_AGAIN) {
        reread->is_fetching = true;
        stream_fetch_record(reread->stream, part.place, part.bytes, on_fetched, reread);
        return;
    }
    if (status != OK && status != ERR_CORRUPT)
        reread->seqs.at[reread->kept++] = seq;
    reread->at++;
    run_in(reread, 0);
}

static void end_round(Reread *reread) {
    reread->seqs.len = reread->kept;
    reread->at = reread->kept = 0;
    if (reread->seqs.len)
        run_in(reread, reread->rounds++ < QUICK_ROUNDS ? QUICK_ROUND_MS : SLOW_ROUND_MS);
    else
        vec_done(&reread->seqs);
}

static void on_timer(Timer *timer) {
    Reread *reread = CONTAINER_OF(timer, Reread, timer);
    if (reread->is_fetching)
        return;
    if (reread->scan_seq)
        scan_some(reread);
    else if (reread->at < reread->seqs.len)
        try_next(reread);
    else
        end_round(reread);
}

static Reread *reread_of(Stream *stream) {
    if (stream->messages->reread)
        return stream->messages->reread;
    Reread *reread = stream->messages->reread = mem_zalloc(sizeof *reread);
    reread->stream = stream;
    timer_init(&reread->timer, on_timer);
    return reread;
}

void stream_reread_later(Stream *stream, uint64_t seq) {
    Reread *reread = reread_of(stream);
    vec_push(&reread->seqs, seq);
    reread->rounds = 0;
    if (reread->at == 0) /* else the round under way comes to it */
        run_in(reread, QUICK_ROUND_MS);
}

void stream_reread_damaged(Stream *stream) {
    Reread *reread = stream->state.damaged ? reread_of(stream) : NULL;
    if (!reread || reread->has_scanned)
        return;
    reread->has_scanned = true;
    reread->scan_seq = 1;
    run_in(reread, 0);
}

void stream_reread_free(Stream *stream) {
    Reread *reread = stream->messages->reread;
    if (!reread)
        return;
    timer_cancel(stream->group.home, &reread->timer);
    vec_done(&reread->seqs);
    reread->stream = NULL;
    if (!reread->is_fetching)
        mem_free(reread);
}
