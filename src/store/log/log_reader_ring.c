/* LogReader: the newest batches, in a ring. */
#include "base/mem.h"
#include "store/log/log_reader_private.h"

static KeptBatch *ring_at(const LogReader *reader, size_t i) {
    return &reader->ring[(reader->ring_first + i) & (reader->ring_cap - 1)];
}

static void ring_drop_oldest(LogReader *reader) {
    KeptBatch *batch = ring_at(reader, 0);
    reader->ring_bytes -= shared_len(batch->bytes);
    shared_unref(batch->bytes);
    reader->ring_first++;
    reader->ring_len--;
}

static void ring_grow(LogReader *reader) {
    size_t cap = reader->ring_cap ? reader->ring_cap * 2 : 64;
    KeptBatch *ring = mem_alloc(cap * sizeof *ring);
    for (size_t i = 0; i < reader->ring_len; i++)
        ring[i] = *ring_at(reader, i);
    mem_free(reader->ring);
    reader->ring = ring;
    reader->ring_cap = cap;
    reader->ring_first = 0;
}

void log_reader_set_frugal(LogReader *reader, bool is_frugal) {
    reader->is_frugal = is_frugal;
    while (is_frugal && reader->ring_len > 1 && reader->ring_bytes > reader->cache_bytes / 8)
        ring_drop_oldest(reader);
}

void log_reader_keep(LogReader *reader, const WriteBatch *batch) {
    ASSERT_READER_HOME(reader);
    size_t len = shared_len(batch->bytes);
    if (reader->ring_len && batch->place < ring_at(reader, reader->ring_len - 1)->end)
        return; /* out of order: it stays readable from disk */
    size_t max = reader->cache_bytes;
    if (reader->is_frugal || batch->unread_count == batch->record_count)
        max = reader->ring_bytes > max / 8 ? reader->ring_bytes : max / 8;
    while (reader->ring_len && reader->ring_bytes + len > max)
        ring_drop_oldest(reader);
    if (reader->ring_len == reader->ring_cap)
        ring_grow(reader);
    *ring_at(reader, reader->ring_len) =
        (KeptBatch){batch->place, batch->place + batch->len, shared_ref(batch->bytes)};
    reader->ring_len++;
    reader->ring_bytes += len;
}

/* The batch that holds place, or NULL. */
KeptBatch *reader_ring_find(const LogReader *reader, LogPosition place) {
    size_t low = 0, high = reader->ring_len;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (ring_at(reader, middle)->end <= place)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == reader->ring_len || ring_at(reader, low)->start > place)
        return NULL;
    return ring_at(reader, low);
}
