#include "store/log/log_repair.h"

#include <string.h>

#include "base/hash.h"
#include "store/log/log_heal.h"

/* The reader gives up this much at a time, which takes one turn. */
enum { HOPELESS_BYTES_MAX = 64 * 1024 };

typedef struct RepairedBlock {
    BlockHead head;
    char *bytes; /* aligned */
    size_t cap;
} RepairedBlock;

static bool is_around(const Log *log, const BlockHead *head, LogPosition place,
                      uint64_t file_bytes) {
    uint64_t end = head->offset + block_bytes(head->body_len);
    return head->segment == log_position_segment(place) && end > log_position_offset(place) &&
           end <= file_bytes && memcmp(head->store_id, log->super.store_id, STORE_ID_BYTES) == 0;
}

/* ERR_NOT_FOUND: no block begins at that offset. */
static Status read_head(DiskFile *file, uint64_t offset, char *page, BlockHead *out_head) {
    Status status = disk_read(file, page, BLOCK_ALIGN, offset);
    if (status != OK)
        return status;
    return block_head_parse(page, out_head) && out_head->offset == offset ? OK : ERR_NOT_FOUND;
}

/* The nearest head before it, from the offset floor on: with that one damaged as well, more than a
 * bit is wrong. ERR_NOT_FOUND: no block lies around it. */
static Status find_block(const Log *log, DiskFile *file, uint64_t file_bytes, LogPosition place,
                         uint64_t floor, BlockHead *out_head) {
    char *page = io_memory_new(BLOCK_ALIGN);
    uint64_t at = log_position_offset(place) & ~(uint64_t)(BLOCK_ALIGN - 1);
    Status status;
    while ((status = read_head(file, at, page, out_head)) == ERR_NOT_FOUND && at > floor)
        at -= BLOCK_ALIGN;
    io_memory_free(page, BLOCK_ALIGN);
    return status == OK && !is_around(log, out_head, place, file_bytes) ? ERR_NOT_FOUND : status;
}

/* Where the next block may begin, or HOPELESS_BYTES_MAX further on. */
static LogPosition follow_damage(const Log *log, DiskFile *file, LogPosition place) {
    char *page = io_memory_new(BLOCK_ALIGN);
    BlockHead head;
    LogPosition at = (place & ~(LogPosition)(BLOCK_ALIGN - 1)) + BLOCK_ALIGN;
    while (at < place + HOPELESS_BYTES_MAX && at < log_head(log) &&
           read_head(file, log_position_offset(at), page, &head) == ERR_NOT_FOUND)
        at += BLOCK_ALIGN;
    io_memory_free(page, BLOCK_ALIGN);
    return at;
}

static bool repair_block(Log *log, const CipherHead *cipher_head, RepairedBlock *block) {
    const BlockHead *head = &block->head;
    CipherStream *stream = NULL;
    Repaired repaired;
    if (hash_checksum(block->bytes + BLOCK_HEAD_BYTES, head->body_len) == head->body_checksum)
        return true; /* read wrongly for once */
    if (cipher_head && cipher_stream_open(log_cipher(log), CIPHER_LOG, cipher_head, &stream) != OK)
        return false;
    bool is_repaired = block_repair(head, block->bytes, stream, &repaired);
    cipher_stream_free(stream);
    if (is_repaired)
        log_heal_block(log, head, block->bytes, &repaired);
    return is_repaired;
}

/* What both have. */
static bool copy_back(const Log *log, const CipherHead *cipher_head, const RepairedBlock *block,
                      const ReadBytes *read) {
    LogPosition start = log_position_of(block->head.segment, block->head.offset);
    LogPosition end = start + block_bytes(block->head.body_len);
    LogPosition from = start > read->from ? start : read->from;
    LogPosition to = end < read->from + read->len ? end : read->from + read->len;
    char *bytes = read->at + (from - read->from);
    if (from >= to)
        return false;
    memcpy(bytes, block->bytes + (from - start), to - from);
    return !cipher_head ||
           log_cipher_decrypt(log, cipher_head, log_position_offset(from), bytes, to - from) == OK;
}

bool log_repair(Log *log, DiskFile *file, uint64_t file_bytes, const CipherHead *head,
                LogPosition place, const ReadBytes *read, LogPosition *hopeless_to) {
    RepairedBlock block;
    bool goes_on =
        *hopeless_to <= place && log_position_segment(*hopeless_to) == log_position_segment(place);
    bool is_repaired = false;
    Status status = find_block(log, file, file_bytes, place,
                               goes_on ? log_position_offset(*hopeless_to) : 0, &block.head);
    if (status == OK) {
        block.cap = block_bytes(block.head.body_len);
        block.bytes = io_memory_new(block.cap);
        status = disk_read(file, block.bytes, block.cap, block.head.offset);
        if (status == OK && !repair_block(log, head, &block))
            status = ERR_NOT_FOUND;
        is_repaired = status == OK && copy_back(log, head, &block, read);
        io_memory_free(block.bytes, block.cap);
    }
    if (status == ERR_NOT_FOUND)
        *hopeless_to = follow_damage(log, file, place);
    return is_repaired;
}
