/* Segments: page by page, with the checksum of a block's body summed up as it comes. The same rules
 * as recovery's tell what is a block; what is suspicious is read once more, as a whole. */
#include <string.h>

#include "base/log.h"
#include "io/io_memory.h"
#include "store/format/path.h"
#include "store/log/log_cipher.h"
#include "store/log/log_heal.h"
#include "store/repair/bad.h"
#include "store/scrub/scrub_private.h"

/* A hole between blocks of which more was lost is reported in part. */
enum { HOLE_BYTES_MAX = 64 * 1024 * 1024 };

void scrub_segment_begin(Scrub *scrub) {
    SegmentScrub *segment = &scrub->segment;
    segment->expected = 0;
    segment->has_previous = segment->is_in_block = false;
}

/* NULL: memory is out, or the disk does not give it. */
static Shared *read_range(Scrub *scrub, uint64_t offset, uint64_t len) {
    Shared *content = len <= HOLE_BYTES_MAX ? shared_try_new(len) : NULL;
    if (scrub->again == NULL)
        scrub->again = io_memory_new(SCRUB_BUFFER_BYTES);
    for (uint64_t at = 0; content && at < len;) {
        size_t n = len - at < SCRUB_PIECE_BYTES ? (size_t)(len - at) : SCRUB_PIECE_BYTES;
        bool is_given;
        memcpy(shared_bytes(content) + at,
               scrub_read(scrub, scrub->again, offset + at, n, &is_given), n);
        at += n;
    }
    return content;
}

static void note_bytes(Scrub *scrub, uint64_t offset, uint64_t len, const char *what,
                       Shared *content) {
    LogPosition at = log_position_of(scrub->current.number, offset);
    if (content)
        bad_keep_block(scrub->bad_dir, at, shared_bytes(content), len);
    /* Whoever gets it looks for records in it. */
    CipherHead head;
    if (content &&
        log_cipher_find(scrub->log, scrub->file, scrub->size, scrub->current.number, &head) == OK &&
        log_cipher_decrypt(scrub->log, &head, offset, shared_bytes(content), len) != OK)
        LOG_DEBUG("damaged block not decrypted", "segment=%llu",
                  (unsigned long long)scrub->current.number);
    scrub_note(scrub, &scrub->current, offset, len, what, content);
}

/* A few bits are wrong, and were set right in block. */
static bool repair(Scrub *scrub, const BlockHead *head, char *block) {
    CipherHead cipher_head;
    CipherStream *stream = NULL;
    Repaired repaired;
    Status status = block_find_cipher(head, block, &cipher_head);
    if (status == OK)
        status = cipher_stream_open(log_cipher(scrub->log), CIPHER_LOG, &cipher_head, &stream);
    bool is_repaired = (status == OK || status == ERR_NOT_FOUND) &&
                       block_repair(head, block, stream, &repaired) && scrub_is_there(scrub);
    cipher_stream_free(stream);
    if (is_repaired) {
        log_heal_block(scrub->log, head, block, &repaired);
        scrub->healed += repaired.bits;
    }
    return is_repaired;
}

/* Looked at once more: a read may fail for once, and a segment may have been given up meanwhile. */
static void check_body_again(Scrub *scrub, const BlockHead *head) {
    uint64_t len = block_bytes(head->body_len);
    Shared *content = read_range(scrub, head->offset, len);
    bool is_good = content && hash_checksum(shared_bytes(content) + BLOCK_HEAD_BYTES,
                                            head->body_len) == head->body_checksum;
    if (is_good || !scrub_is_there(scrub) ||
        (content && repair(scrub, head, shared_bytes(content)))) {
        shared_unref(content);
        return;
    }
    note_bytes(scrub, head->offset, len, "block checksum", content);
}

static void note_head(Scrub *scrub, uint64_t offset) {
    if (scrub_is_there(scrub))
        note_bytes(scrub, offset, BLOCK_HEAD_BYTES, "one of two block heads", NULL);
}

static void note_hole(Scrub *scrub, uint64_t from, uint64_t to) {
    Shared *content = read_range(scrub, from, to - from);
    if (scrub_is_there(scrub))
        note_bytes(scrub, from, to - from, "blocks unreadable", content);
    else
        shared_unref(content);
}

static bool fits(const Scrub *scrub, const BlockHead *head) {
    const SegmentScrub *segment = &scrub->segment;
    if (head->segment != scrub->current.number || head->offset % BLOCK_ALIGN != 0 ||
        head->offset < segment->expected || head->offset >= scrub->size ||
        block_bytes(head->body_len) > scrub->size - head->offset || head->body_len == 0)
        return false;
    if (segment->has_previous) {
        const BlockHead *previous = &segment->previous;
        uint64_t pages = (head->offset - previous->offset) / BLOCK_ALIGN;
        if (head->number <= previous->number || head->number - previous->number > pages ||
            head->epoch < previous->epoch)
            return false;
    }
    return memcmp(head->store_id, log_store_id(scrub->log), STORE_ID_BYTES) == 0;
}

/* A block begins. */
static void meet(Scrub *scrub, const BlockHead *head) {
    SegmentScrub *segment = &scrub->segment;
    if (head->offset > segment->expected)
        note_hole(scrub, segment->expected, head->offset);
    segment->head = *head;
}

static void end_block(Scrub *scrub) {
    SegmentScrub *segment = &scrub->segment;
    segment->previous = segment->head;
    segment->has_previous = true;
    segment->is_in_block = false;
    segment->expected = segment->head.offset + block_bytes(segment->head.body_len);
}

static void sum_up(Scrub *scrub, const char *page, uint64_t at) {
    SegmentScrub *segment = &scrub->segment;
    const BlockHead *head = &segment->head;
    uint64_t body = head->offset + BLOCK_HEAD_BYTES, end = body + head->body_len;
    uint64_t from = at > body ? at : body, to = at + BLOCK_ALIGN < end ? at + BLOCK_ALIGN : end;
    if (from < to)
        hash_sum_add(scrub->sum, page + (from - at), to - from);
    if (at + BLOCK_ALIGN < head->offset + block_bytes(head->body_len))
        return;
    bool is_twin_good = memcmp(page + BLOCK_ALIGN - BLOCK_HEAD_BYTES, head, BLOCK_HEAD_BYTES) == 0;
    bool is_good = hash_sum_end(scrub->sum) == head->body_checksum;
    BlockHead done = *head;
    end_block(scrub);
    if (!is_good)
        check_body_again(scrub, &done);
    else if (!is_twin_good)
        note_head(scrub, done.offset + block_bytes(done.body_len) - BLOCK_HEAD_BYTES);
}

static void take_page(Scrub *scrub, const char *page, uint64_t at) {
    SegmentScrub *segment = &scrub->segment;
    BlockHead head;
    if (segment->is_in_block) {
        sum_up(scrub, page, at);
    } else if (block_head_parse(page, &head) && head.offset == at && fits(scrub, &head)) {
        meet(scrub, &head);
        segment->is_in_block = true;
        hash_sum_begin(scrub->sum);
        sum_up(scrub, page, at);
    } else if (block_head_parse(page + BLOCK_ALIGN - BLOCK_HEAD_BYTES, &head) &&
               head.offset <= at && fits(scrub, &head) &&
               head.offset + block_bytes(head.body_len) == at + BLOCK_ALIGN) {
        meet(scrub, &head);
        end_block(scrub);
        note_head(scrub, head.offset);
        check_body_again(scrub, &head);
    }
}

/* False: no block of that segment begins there. */
static bool read_head(const Scrub *scrub, uint64_t segment, uint64_t offset, BlockHead *out_head) {
    CLEANUP(path_free) char *folder = path_join(scrub->dir, "log");
    CLEANUP(path_free) char *path = path_numbered(folder, "", segment, ".log");
    char bytes[BLOCK_HEAD_BYTES];
    DiskFile *file;
    if (disk_open(path, DISK_READ, &file) != OK)
        return false;
    Status status = disk_read(file, bytes, sizeof bytes, offset);
    disk_close(file);
    return status == OK && block_head_parse(bytes, out_head) && out_head->segment == segment &&
           out_head->offset == offset &&
           memcmp(out_head->store_id, log_store_id(scrub->log), STORE_ID_BYTES) == 0;
}

/* The file is shorter than the log knows it, or ends within a block. */
static bool is_cut(const Scrub *scrub) {
    uint64_t at = scrub->segment.expected, file_bytes;
    BlockHead head;
    if (scrub->size < log_size_of(scrub->log, scrub->current.number))
        return true;
    return read_head(scrub, scrub->current.number, at, &head) &&
           disk_size(scrub->file, &file_bytes) == OK &&
           at + block_bytes(head.body_len) > file_bytes;
}

/* The number of the next segment's first block tells whether blocks are missing. That segment may
 * be recycled: then only a cut file tells. */
static void end_segment(Scrub *scrub) {
    const SegmentScrub *segment = &scrub->segment;
    BlockHead next;
    bool has_next = segment->has_previous && read_head(scrub, scrub->current.number + 1, 0, &next);
    bool is_empty = !segment->has_previous && log_live_bytes(scrub->log, scrub->current.number) > 0;
    bool has_lost_end = has_next ? next.number > segment->previous.number + 1
                                 : is_cut(scrub) || (is_empty && scrub->size < BLOCK_ALIGN);

    if (has_lost_end && scrub_is_there(scrub))
        scrub_note(scrub, &scrub->current, segment->expected,
                   log_lost_end_bytes(scrub->log, scrub->size, segment->expected),
                   "blocks missing at the end", NULL);
    else if (is_empty)
        note_hole(scrub, 0, scrub->size);
}

bool scrub_segment_step(Scrub *scrub, uint64_t *out_bytes) {
    uint64_t left = (scrub->size & ~(uint64_t)(BLOCK_ALIGN - 1)) - scrub->at;
    size_t len = left < SCRUB_PIECE_BYTES ? (size_t)left : SCRUB_PIECE_BYTES;
    bool is_given;
    const char *piece = len ? scrub_read(scrub, scrub->piece, scrub->at, len, &is_given) : NULL;
    for (size_t at = 0; at < len; at += BLOCK_ALIGN)
        take_page(scrub, piece + at, scrub->at + at);
    scrub->at += len;
    *out_bytes = len;
    if (scrub->at + BLOCK_ALIGN <= scrub->size)
        return false;
    if (!scrub->current.is_growing)
        end_segment(scrub);
    else if (scrub->segment.expected < scrub->size)
        note_hole(scrub, scrub->segment.expected, scrub->size);
    return true;
}
