#include "check/trial_start.h"

#include <stdio.h>

#include "base/buf.h"
#include "base/log.h"
#include "check/offline_options.h"
#include "io/child.h"
#include "io/disk_dry_run.h"
#include "jetstream/start/jetstream.h"
#include "store/tool/store_scan.h"
#include "stream/message/stream_read.h"

static void print_error(LogLevel level, const char *event, const char *facts) {
    Buf line = {0};

    buf_printf(&line, "trial start: %s %s", event, facts);
    for (size_t i = 0; i < line.len; i++)
        if ((unsigned char)line.ptr[i] < ' ')
            line.ptr[i] = '?';
    (void)fprintf(stderr, "%s\n", buf_text(&line));
    buf_done(&line);
}

/* A start reads only some pages of the index files, and clients would meet the others later. */
static bool is_index_readable(const Stream *stream) {
    const MsgSlot *slot;
    MsgScan scan;
    uint64_t seq, count = 0;

    msg_scan_up(&scan, stream->index, 0);
    scan.is_as_stored = true;
    while ((slot = msg_scan_next_up(&scan, &seq)) != NULL)
        count += !slot->subject || subject_index_text(&stream->subjects, slot->subject).len > 0;
    if (count == stream->state.messages)
        return true;
    LOG_ERR("the index lacks messages", "group=%u messages=%llu found=%llu", stream->group.id,
            (unsigned long long)stream->state.messages, (unsigned long long)count);
    return false;
}

/* In the child, whose end frees everything. A start opens the streams of unknown accounts too. */
static Status start(void *cookie) {
    const Slice accounts[] = {LIT("$G"), LIT("$SYS")};
    bool is_enabled[] = {false, false};
    JetStreamOptions options = *(const JetStreamOptions *)cookie;
    JournalStore *store;
    Worker **all;
    uint64_t group;
    void *stream;

    disk_begin_dry_run();
    log_init(print_error, LOG_ERROR);
    Status status = workers_new(1, &all);
    if (status != OK)
        return status;
    (void)bus_new(all[0], accounts, sizeof accounts / sizeof *accounts);
    options.account_is_enabled = is_enabled;
    status = jetstream_open_once(&options, all, &store);
    if (status != OK)
        return status == ERR_AGAIN ? ERR_CORRUPT : status;
    for (size_t at = 0; map64_next(&all[0]->jetstream->streams, &at, &group, &stream);)
        if (!is_index_readable(stream))
            return ERR_CORRUPT;
    return journal_store_needs_repair(store) ? ERR_CORRUPT : OK;
}

Status trial_start(const char *dir, Slice key) {
    StoreScan scan;

    Status status = store_scan_open(dir, &scan);
    if (status != OK)
        return status;
    const CipherKind cipher = scan.super.key.kind;
    JetStreamOptions options = offline_options(cipher, cipher == CIPHER_NONE ? (Slice){0} : key);
    options.journal.log.dir = scan.dir;
    options.max_memory = options.max_file = -1;
    options.is_stepped = true; /* no thread writes the log */
    status = child_run(start, &options, ERR_CORRUPT);
    store_scan_done(&scan);
    return status;
}
