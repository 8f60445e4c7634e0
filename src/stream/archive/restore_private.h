/* What restore*.c share. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "base/vec.h"
#include "io/timer.h"
#include "proto/archive.h"
#include "stream/archive/archived_jumps.h"
#include "stream/archive/restore.h"
#include "stream/call/call.h"

enum {
    /* Entries proposed and not durable: over it, pieces wait for their answer. */
    RESTORE_IN_FLIGHT_BYTES_MAX = 16 * 1024 * 1024,
    /* From here on they are taken again. */
    RESTORE_IN_FLIGHT_FEW_BYTES = 4 * 1024 * 1024,
    /* Taken in one turn; the rest in the next. */
    RESTORE_BYTES_PER_TURN = 1024 * 1024,
    /* Published without waiting for answers: over it, the restore fails. */
    RESTORE_HELD_BYTES_MAX = 64 * 1024 * 1024,
    /* Expired values that restore_drop_history looks at in one turn. */
    RESTORE_EXPIRED_PER_TURN = 16 * 1024,
};

/* A value of a bucket that the restore has left out, as its time to live is over. */
typedef struct ExpiredValue {
    uint64_t seq;                   /* falls to that of the older value which was removed last */
    size_t subject_at, subject_len; /* in Restore.expired_subjects */
} ExpiredValue;

struct Restore {
    Stream *stream;
    JetStream *js;
    Account *account;
    Port port;
    Sub *sub;
    ArchiveReader *reader;
    LocalArchive *local; /* read instead; may be NULL */
    Timer idle;
    Task task;
    Buf replies;       /* of pieces not answered yet, NUL separated */
    ApiCall *end_call; /* the end was asked for */
    Status refused;    /* why an entry was not taken */
    Buf why;           /* it failed */
    bool is_failed, is_whole, is_decided;
    bool exceeds_account; /* it failed for that */
    uint64_t bytes;
    int64_t start_ns, created_ns;
    uint64_t seq_last; /* proposed */
    uint64_t state_last_seq;
    int64_t state_last_ns;
    ArchivedJumps archived;
    Map64 dues; /* of its state: sequence -> when a touch has made it due */
    Map names;  /* of the consumers so far, as keys and values; owned */
    VEC(ExpiredValue) expired;
    Buf expired_subjects;
    Buf consumer; /* scratch */
    Buf client;   /* who asked, a JSON object */
};

void restore_fail(Restore *restore, Slice why);
/* Proposes what the item says. */
void restore_take(Restore *restore, const ArchiveItem *item);
/* All is applied. A key whose newest value has expired loses its older values, as in a running
 * stream: proposes the next removals. True: none is left. */
bool restore_drop_history(Restore *restore);
