#include "store/log/log_heal.h"

#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "store/format/path.h"
#include "store/log/log_private.h"

typedef struct HealMail {
    Mail mail; /* first */
    Log *log;
    LogPosition at;
    unsigned bits;
    size_t len;
    char bytes[];
} HealMail;

/* While the log tries to go on its segments are lent to the helper. */
static bool is_there(const Log *log, LogPosition at) {
    if (log->is_resuming || log_is_failed(log))
        return false;
    for (size_t i = 0; i + 1 < log->segments.len; i++)
        if (log->segments.at[i].number == log_position_segment(at))
            return log_position_offset(at) < log->segments.at[i].bytes;
    return false;
}

static void on_heal(Worker *here, Mail *mail) {
    (void)here;
    HealMail *heal = CONTAINER_OF(mail, HealMail, mail);
    uint64_t segment = log_position_segment(heal->at);
    CLEANUP(path_free) char *path = path_numbered(heal->log->log_dir, "", segment, ".log");
    struct iovec part = {heal->bytes, heal->len};
    DiskFile *file;
    if (is_there(heal->log, heal->at) && disk_open(path, DISK_WRITE, &file) == OK) {
        Status status = disk_write(file, &part, 1, log_position_offset(heal->at));
        if (status == OK)
            status = disk_sync(file);
        disk_close(file);
        LOG_WARNING("flipped bits on disk corrected",
                    "segment=%llu offset=%llu bits=%u status=%s "
                    "next=\"no data is lost; check the disk\"",
                    (unsigned long long)segment, (unsigned long long)log_position_offset(heal->at),
                    heal->bits, status_text(status));
    }
    mem_free(heal);
}

void log_heal_block(Log *log, const BlockHead *head, const char *block, const Repaired *repaired) {
    uint64_t from = repaired->from & ~(uint64_t)(BLOCK_ALIGN - 1);
    size_t len = ((repaired->to + BLOCK_ALIGN - 1) & ~(uint64_t)(BLOCK_ALIGN - 1)) - from;
    HealMail *heal = mem_alloc(sizeof *heal + len);
    *heal = (HealMail){.mail = {.arrive = on_heal},
                       .log = log,
                       .bits = repaired->bits,
                       .at = log_position_of(head->segment, head->offset + from),
                       .len = len};
    memcpy(heal->bytes, block + from, len);
    mailbox_post(log->box, &heal->mail);
}
