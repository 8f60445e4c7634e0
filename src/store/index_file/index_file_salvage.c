/* Reads the log positions of a damaged index file's messages from its section of places. */
#include "store/index_file/index_file.h"

#include "base/hash.h"
#include "base/mem.h"
#include "io/disk.h"
#include "store/index_file/index_file_format.h"

/* Positions are read through a window. A piece has at most 170 kB. */
enum { WINDOW_BYTES = 1024 * 1024, PIECE_BYTES_MAX = 256 * 1024 };

static uint64_t visit_piece(const char *at, const IndexFilePlacesHead *head,
                            void (*each)(void *cookie, uint64_t seq, LogPosition place),
                            void *cookie) {
    const char *end = at + head->bytes;
    uint64_t visited = 0, last = 0;
    for (uint32_t page = 0; page < head->page_count; page++) {
        uint64_t fixed[1 + INDEX_FILE_PAGE_WORDS], distance;
        if ((size_t)(end - at) < sizeof fixed)
            return visited;
        memcpy(fixed, at, sizeof fixed);
        at += sizeof fixed;
        for (unsigned i = 0; i < INDEX_FILE_PAGE_SLOTS; i++) {
            if (!(fixed[1 + i / 64] >> (i % 64) & 1))
                continue;
            at = index_file_read_number(at, end, &distance);
            if (!at)
                return visited;
            if (distance)
                last += (distance - 1) >> 1 ^ -((distance - 1) & 1);
            each(cookie, fixed[0] * INDEX_FILE_PAGE_SLOTS + i, distance ? last : 0);
            visited++;
        }
    }
    return visited;
}

uint64_t index_file_places_checksum(const IndexFilePlacesHead *head, const char *bytes) {
    uint64_t sums[2] = {head->bytes | (uint64_t)head->page_count << 32,
                        hash_checksum(bytes, head->bytes)};
    return hash_checksum(sums, sizeof sums);
}

/* Looks for a piece at every 8 bytes, so that it needs no other part of the file. *end: pieces
 * begin before it; it is moved behind the last one. */
static uint64_t visit_places(const char *bytes, uint64_t len, uint64_t *end,
                             void (*each)(void *cookie, uint64_t seq, LogPosition place),
                             void *cookie) {
    uint64_t visited = 0, at = 0;
    while (at < *end && at + sizeof(IndexFilePlacesHead) <= len) {
        IndexFilePlacesHead head;
        memcpy(&head, bytes + at, sizeof head);
        uint64_t rest = len - at - sizeof head;
        if (head.bytes == 0 || head.bytes > rest || head.page_count > INDEX_FILE_PLACES_PAGES ||
            head.page_count == 0 ||
            index_file_places_checksum(&head, bytes + at + sizeof head) != head.checksum) {
            at += 8;
            continue;
        }
        visited += visit_piece(bytes + at + sizeof head, &head, each, cookie);
        at += (sizeof head + head.bytes + 7) & ~(uint64_t)7;
    }
    if (at > *end)
        *end = at;
    return visited;
}

/* Page by page where it cannot be read at once. */
static void read_or_zero(DiskFile *file, char *to, uint64_t len, uint64_t offset) {
    if (disk_read(file, to, len, offset) == OK)
        return;
    for (uint64_t at = 0, n; at < len; at += n) {
        n = DISK_ALIGN - (offset + at) % DISK_ALIGN;
        n = n < len - at ? n : len - at;
        if (disk_read(file, to + at, n, offset + at) != OK)
            memset(to + at, 0, n);
    }
}

static uint64_t visit_range(DiskFile *file, IndexFileSection range,
                            void (*each)(void *cookie, uint64_t seq, LogPosition place),
                            void *cookie) {
    char *window = mem_alloc(WINDOW_BYTES);
    uint64_t visited = 0;

    for (uint64_t at = 0, step; at < range.bytes; at += step) {
        const bool is_last = range.bytes - at <= WINDOW_BYTES;
        const uint64_t len = is_last ? range.bytes - at : WINDOW_BYTES;
        step = is_last ? len : len - PIECE_BYTES_MAX;
        read_or_zero(file, window, len, range.at + at);
        visited += visit_places(window, len, &step, each, cookie);
    }
    mem_free(window);
    return visited;
}

uint64_t index_file_read_places(const char *path,
                                void (*each)(void *cookie, uint64_t seq, LogPosition place),
                                void *cookie) {
    DiskFile *file;
    IndexFileHead head;
    uint64_t bytes = 0;
    if (disk_open(path, DISK_READ, &file))
        return UINT64_MAX;
    const bool is_head_good = index_file_head_read(file, &head, &bytes) == OK;
    const uint64_t visited = visit_range(
        file, is_head_good ? head.sections[INDEX_FILE_PLACES] : (IndexFileSection){0, bytes}, each,
        cookie);
    disk_close(file);
    return is_head_good ? head.message_count - visited : UINT64_MAX;
}

uint64_t index_file_read_copied_places(const char *path,
                                       void (*each)(void *cookie, uint64_t seq, LogPosition place),
                                       void *cookie) {
    DiskFile *file;
    IndexFileHead head;
    uint64_t bytes, lost = UINT64_MAX;
    if (disk_open(path, DISK_READ, &file))
        return lost;
    if (disk_size(file, &bytes) == OK && disk_read(file, &head, sizeof head, 0) == OK &&
        index_file_head_check(&head, head.file_bytes) == OK)
        lost =
            head.message_count -
            visit_range(file, (IndexFileSection){sizeof head, bytes - sizeof head}, each, cookie);
    disk_close(file);
    return lost;
}
