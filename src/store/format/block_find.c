#include "store/format/block_find.h"

#include <string.h>

static bool fits(const SegmentBytes *segment, const BlockHead *head, const BlockHead *previous) {
    uint64_t len = segment->bytes.len;
    if (head->segment != segment->number || head->offset % BLOCK_ALIGN != 0 ||
        head->offset >= len || block_bytes(head->body_len) > len - head->offset ||
        head->body_len == 0)
        return false;
    if (previous) {
        /* Numbers rise by one for each block, and a block takes a page at least. */
        uint64_t pages = (head->offset - previous->offset) / BLOCK_ALIGN;
        if (head->number <= previous->number || head->number - previous->number > pages ||
            head->epoch < previous->epoch)
            return false;
    }
    return !segment->store_id || memcmp(segment->store_id, head->store_id, STORE_ID_BYTES) == 0;
}

bool block_find(const SegmentBytes *segment, uint64_t at, const BlockHead *previous,
                BlockHead *out_head, bool *out_are_heads_good) {
    const char *bytes = segment->bytes.ptr;
    for (uint64_t page = at; page + BLOCK_ALIGN <= segment->bytes.len; page += BLOCK_ALIGN) {
        BlockHead head;
        if (block_head_parse(bytes + page, &head) && head.offset == page &&
            fits(segment, &head, previous)) {
            const char *twin = bytes + page + block_bytes(head.body_len) - BLOCK_HEAD_BYTES;
            *out_head = head;
            *out_are_heads_good = memcmp(twin, &head, sizeof head) == 0;
            return true;
        }
        uint64_t end = page + BLOCK_ALIGN;
        if (block_head_parse(bytes + end - BLOCK_HEAD_BYTES, &head) && head.offset >= at &&
            head.offset <= page && fits(segment, &head, previous) &&
            head.offset + block_bytes(head.body_len) == end) {
            *out_head = head;
            *out_are_heads_good = false;
            return true;
        }
    }
    return false;
}

uint64_t block_find_end(DiskFile *file, uint64_t segment, const uint8_t *store_id, uint64_t from) {
    char bytes[BLOCK_HEAD_BYTES];
    BlockHead head;
    uint64_t size;

    if (disk_size(file, &size) != OK)
        return 0;
    for (uint64_t end = (from / BLOCK_ALIGN + 1) * BLOCK_ALIGN; end <= size; end += BLOCK_ALIGN)
        if (disk_read(file, bytes, sizeof bytes, end - sizeof bytes) == OK &&
            block_head_parse(bytes, &head) && head.segment == segment &&
            head.offset + block_bytes(head.body_len) == end &&
            (!store_id || memcmp(head.store_id, store_id, STORE_ID_BYTES) == 0))
            return end;
    return 0;
}
