/* What the files of a LogReader share. All of it belongs to one worker. Private to this folder. */
#pragma once

#include "base/list.h"
#include "io/io_pool.h"
#include "io/offload.h"
#include "store/log/log_prefetch.h"
#include "store/log/log_private.h"

enum {
    READER_CACHE_BYTES = 32 * 1024 * 1024,
    /* Read ahead; more and more as long as reading goes on where it ended. */
    READER_AHEAD_BYTES_MIN = 128 * 1024,
    READER_AHEAD_BYTES_MAX = IO_POOL_PIECE_BYTES,
    READER_RANGES_MAX = 64,
    READER_SINGLES = 64,
    READER_FILES_MAX = 64,
    READER_ROTTEN = 16,
    READER_AREA_BYTES = 1024 * 1024, /* of log that are counted together */
    READER_AREAS = 1024,
};

typedef struct KeptBatch {
    LogPosition start, end;
    Shared *bytes;
} KeptBatch;

typedef struct Range {
    LogPosition start, end;
    Shared *bytes;
    const char *at;      /* of start, within bytes: aligned for direct reads */
    LogPosition checked; /* of the record whose checksum was verified last */
    LogPosition used_to; /* the end of the record furthest on that was asked for */
} Range;

/* Where a single record was read, and nothing else. */
typedef struct Single {
    LogPosition start, end;
} Single;

typedef struct SegmentFile {
    uint64_t segment;
    DiskFile *file;
    DiskFile *direct; /* past the page cache, for long reads; NULL = not opened yet */
    uint64_t bytes;
    unsigned users; /* jobs under way */
    bool is_encrypted;
    CipherHead head;      /* of an encrypted one */
    CipherStream *stream; /* for reads on home; NULL = not opened yet */
} SegmentFile;

typedef struct FetchJob {
    OffloadJob job;
    LogReader *reader;
    Link link, queue;
    size_t reading_bytes; /* its part of the reader's */
    Offload *threads;
    LogPosition place;
    size_t bytes;      /* 0 = not known */
    SegmentFile *file; /* NULL: the job opens it */
    bool is_direct;
    /* What lies behind a record that is read alone comes into the page cache at least: it costs the
     * disk little more, and others may want it. */
    size_t prefetch_bytes;
    char *path; /* NULL: nothing to open */
    DiskFile *opened;
    uint64_t file_bytes;
    bool is_encrypted;
    CipherHead head; /* of an encrypted segment */
    LogPosition start, end;
    Shared *range;
    char *range_at;
    bool is_checked;         /* the record's checksum is good */
    LogPosition hopeless_to; /* as log_repair has it */
    bool is_in_bad_sector;   /* the disk refuses the record, and reads elsewhere in its file */
    Status status;
    void (*done)(void *cookie, Status status);
    void *cookie;
} FetchJob;

struct LogReader {
    Log *log;
    Worker *home;
    size_t cache_bytes;
    bool is_frugal;

    KeptBatch *ring; /* ascending places; ring_cap is a power of two */
    size_t ring_cap, ring_first, ring_len, ring_bytes;

    Range ranges[READER_RANGES_MAX]; /* most recently used first */
    size_t range_len, range_bytes;
    IoPool *pool; /* for ranges of READER_AHEAD_BYTES_MAX; NULL: memory is short */
    /* Not kept: a read right behind one of them reads ahead. */
    Single singles[READER_SINGLES];
    unsigned single_at;
    /* How many of both lie in an area or end close before it. As a rule none, and none of them need
     * be looked at. Areas far apart share a count. */
    uint16_t areas[READER_AREAS];
    /* How far it pays to read ahead: less when ranges are dropped before they were used, since more
     * places are read at a time than there is room for. */
    size_t ahead_bytes_max;
    bool is_scattered; /* scattered_reads.h */

    VEC(SegmentFile *) files; /* most recently used last */
    List jobs;
    List queued;          /* FetchJob.queue: they have no memory yet */
    size_t reading_bytes; /* of the other jobs */
    LogPrefetch *prefetch;
    /* Records that do not fit their checksums, and could not be repaired when they were fetched;
     * and how far the damage of the last of them reaches. */
    LogPosition hopeless_from, hopeless_to;
    LogPosition rotten[READER_ROTTEN];
    unsigned rotten_at;
    LogPosition in_bad_sector; /* the record of the fetch that ended last, if so; else 0 */
};

#define ASSERT_READER_HOME(reader)                                                                 \
    ASSERT((reader)->home == NULL || worker_is_current((reader)->home))

/* log_reader_ring.c */
KeptBatch *reader_ring_find(const LogReader *reader, LogPosition place);

/* log_reader_ranges.c */
Range *reader_range_find(LogReader *reader, LogPosition place, size_t bytes);
Range *reader_range_add(LogReader *reader, Range range);
Status reader_range_parse(Range *range, LogPosition place, size_t bytes, Record *out_record,
                          Shared **out_owner);
size_t reader_ahead_bytes(const LogReader *reader, LogPosition place);
bool reader_is_worth_direct(const LogReader *reader, size_t ahead);
void reader_range_bounds(const LogReader *reader, LogPosition place, size_t bytes,
                         uint64_t file_bytes, size_t ahead, LogPosition *out_start,
                         LogPosition *out_end);
bool reader_range_shorten(const LogReader *reader, LogPosition place, size_t bytes,
                          LogPosition *end);
bool reader_range_read_until_error(DiskFile *file, char *to, LogPosition start, LogPosition needed,
                                   LogPosition *end);
Shared *reader_range_memory(LogReader *reader, size_t len, char **out_at);
Range *reader_range_find_unsized(LogReader *reader, LogPosition place);
void reader_note_single(LogReader *reader, Single single);

/* log_reader_files.c */
SegmentFile *reader_file_find(LogReader *reader, uint64_t segment);
void reader_file_free(SegmentFile *file);
DiskFile **reader_file_slot(SegmentFile *file, bool is_direct);
SegmentFile *reader_file_add(LogReader *reader, uint64_t segment, DiskFile *file, bool is_direct,
                             uint64_t bytes, const CipherHead *head);
Status reader_file_open(const char *path, bool is_direct, DiskFile **out_file, uint64_t *out_bytes);
Status reader_find_cipher(const LogReader *reader, uint64_t segment, DiskFile *file, uint64_t bytes,
                          bool *out_is_encrypted, CipherHead *out_head);
Status reader_decrypt(LogReader *reader, SegmentFile *file, uint64_t offset, char *bytes,
                      size_t len);
char *reader_segment_path(const LogReader *reader, uint64_t segment);
Status reader_open_now(LogReader *reader, uint64_t segment, SegmentFile **out_file);

/* log_reader_fetch.c */
void reader_job_free(FetchJob *job);
