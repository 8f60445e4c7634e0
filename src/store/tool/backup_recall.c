#include "store/tool/backup_recall.h"

#include <string.h>

#include "base/mem.h"
#include "io/disk.h"
#include "store/format/path.h"

void backup_recall_pages(StoreScan *scan, const char *path) {
    DiskFile *file;
    char page[BLOCK_ALIGN];
    if (scan->unreadable.len == 0 || disk_open(path, DISK_READ, &file) != OK)
        return;
    for (size_t i = 0; i < scan->unreadable.len; i++) {
        uint64_t at = scan->unreadable.at[i];
        if (at + sizeof page <= scan->bytes_len && disk_read(file, page, sizeof page, at) == OK)
            memcpy(scan->bytes + at, page, sizeof page);
    }
    disk_close(file);
}

/* This is the number of the first block that begins one of the store's later segments, or
 * UINT64_MAX if there is none. */
static uint64_t number_after_segment(const StoreScan *scan) {
    uint64_t number = UINT64_MAX;
    for (size_t i = 0; i < scan->segments.len && number == UINT64_MAX; i++) {
        uint64_t segment = scan->segments.at[i];
        if (segment <= scan->segment || super_sealed_at(&scan->super, segment) == 0)
            continue;
        CLEANUP(path_free) char *path = store_scan_path(scan, segment);
        char bytes[BLOCK_HEAD_BYTES];
        DiskFile *file;
        BlockHead head;
        if (disk_open(path, DISK_READ, &file) != OK)
            continue;
        if (disk_read(file, bytes, sizeof bytes, 0) == OK && block_head_parse(bytes, &head) &&
            head.segment == segment)
            number = head.number;
        disk_close(file);
    }
    return number;
}

/* A backup may copy a block that is not durable yet. If a crash takes it, the store goes on with
 * another one. ours: the store's first block that ends behind the beginning of theirs. */
static bool is_replaced(const ScanBlock *theirs, const ScanBlock *ours) {
    if (ours->head.offset < scan_block_end(theirs))
        return memcmp(&ours->head, &theirs->head, sizeof ours->head) != 0;
    return ours->head.number <= theirs->head.number;
}

static void recall(StoreScan *scan, const StoreScan *copy, uint64_t *end) {
    uint64_t number_after = number_after_segment(scan);
    ScanBlock ours, theirs;
    BlockHead previous;
    bool has_ours = store_scan_next(scan, 0, NULL, &ours);

    for (uint64_t at = 0; store_scan_next(copy, at, at ? &previous : NULL, &theirs);) {
        while (has_ours && scan_block_end(&ours) <= theirs.head.offset) {
            const BlockHead passed = ours.head;
            has_ours = store_scan_next(scan, scan_block_end(&ours), &passed, &ours);
        }
        if (number_after <= theirs.head.number || (has_ours && is_replaced(&theirs, &ours)))
            return;
        previous = theirs.head;
        at = scan_block_end(&theirs);
        bool is_ours_good = has_ours && ours.head.offset == theirs.head.offset && ours.is_body_good;
        if (!theirs.is_body_good || (is_ours_good && !theirs.are_heads_good))
            continue;
        memcpy(scan->bytes + theirs.head.offset, copy->bytes + theirs.head.offset,
               at - theirs.head.offset);
        *end = at > *end ? at : *end;
    }
}

/* With zeros, as the store's file was cut. */
static Status lengthen(StoreScan *scan, uint64_t len) {
    char *bytes = mem_try_alloc(len);
    if (!bytes)
        return ERR_MEMORY;
    memset(bytes, 0, len);
    memcpy(bytes, scan->bytes, scan->bytes_len);
    mem_free(scan->bytes);
    scan->bytes = bytes;
    scan->bytes_len = scan->bytes_cap = len;
    return OK;
}

Status backup_recall_blocks(StoreScan *scan, const char *target, uint64_t *end) {
    StoreScan copy = {.dir = path_join(target, ""), .super = scan->super};
    Status status = store_scan_read(&copy, scan->segment);
    if (status == OK && copy.bytes_len > scan->bytes_len)
        status = lengthen(scan, copy.bytes_len);
    if (status == OK)
        recall(scan, &copy, end);
    store_scan_done(&copy);
    return status;
}
