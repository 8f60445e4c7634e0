#include "takeover/nats_stream.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "base/sort.h"
#include "io/disk.h"
#include "io/path_check.h"
#include "proto/filestore_index.h"
#include "proto/timefmt.h"
#include "store/format/path.h"
#include "takeover/nats_block.h"
#include "takeover/nats_live.h"

enum {
    META_BYTES_MAX = 4 * 1024 * 1024,
    STATE_BYTES_MAX = 64 * 1024 * 1024, /* of a consumer */
};

typedef enum Phase {
    PHASE_CONFIG,
    PHASE_STATE,
    PHASE_CONSUMERS,
    PHASE_BLOCKS,
    PHASE_SOURCES,
    PHASE_END
} Phase;

struct NatsStream {
    const NatsStreamDir *dir;
    const CipherOptions *options;
    NatsReport *report;
    Arena *arena;
    const char *msgs; /* folder */
    NatsKey key;      /* of meta.inf and index.db */
    StreamConfig *config;
    Buf meta, state, sources;
    Buf obstacle;         /* names the first file that does not open */
    FilestoreIndex index; /* its sets are in the arena */
    bool is_indexed;      /* index is up to date; else: */
    NatsLive live_seqs;
    VEC(Slice) consumers;
    VEC(uint32_t) blocks; /* numbers, ascending */
    Phase phase;
    size_t next; /* consumer or block */
    Buf consumer_meta, consumer_state;
    ArchivePendings pending;
    NatsBlock block;
    bool is_block_open;
    const FilestoreBlock *live; /* the block's row in the index */
    FilestoreSet deleted;
    uint64_t given; /* messages */
};

/* ---- the report ---- */

void nats_report_done(NatsReport *report) {
    buf_done(&report->problems);
}

__attribute__((format(printf, 2, 3))) static void note_problem(NatsStream *stream,
                                                               const char *format, ...) {
    NatsReport *report = stream->report;
    va_list args;
    if (report->problem_count++ >= NATS_PROBLEMS_MAX)
        return;
    va_start(args, format);
    buf_vprintf(&report->problems, format, args);
    va_end(args);
    buf_append_char(&report->problems, '\n');
}

static const char *why(NatsStream *stream, Status status) {
    if (status == ERR_IO &&
        (stream->obstacle.len ||
         path_check_tree(stream->dir->path, NATS_STREAM_DEPTH, &stream->obstacle) != OK))
        return buf_text(&stream->obstacle);
    return status == ERR_DENIED      ? "encrypted, and not with a key that is configured"
           : status == ERR_CORRUPT   ? "damaged"
           : status == ERR_NOT_FOUND ? "missing"
                                     : status_text(status);
}

/* ---- small files ---- */

static Status read_file(NatsStream *stream, const char *name, size_t bytes_max, Buf *to) {
    Buf path = {0};
    char *text;
    size_t len;
    buf_printf(&path, "%s/%s", stream->dir->path, name);
    Status status = disk_read_file(buf_text(&path), bytes_max, &text, &len);
    buf_done(&path);
    if (status != OK)
        return status;
    buf_clear(to);
    buf_append_bytes(to, text, len);
    mem_free(text);
    return OK;
}

/* Names are of files in the stream's folder. */
static Status open_key(NatsStream *stream, const char *name, Slice context, NatsKey *out_key) {
    Buf sealed = {0};
    Status status = read_file(stream, name, META_BYTES_MAX, &sealed);
    *out_key = (NatsKey){0};
    if (status == OK)
        status = nats_key_open(stream->options, stream->dir->account, context, buf_slice(&sealed),
                               out_key);
    else if (status == ERR_NOT_FOUND) /* not encrypted */
        status = OK;
    buf_done(&sealed);
    return status;
}

/* folder: "" or "obs/<name>/"; sum_of: what its checksum is made with. */
static Status read_meta(NatsStream *stream, Slice folder, Slice sum_of, const NatsKey *key,
                        Buf *to) {
    uint8_t sum_key[FILESTORE_KEY_BYTES];
    Buf name = {0}, sum = {0};
    buf_printf(&name, "%.*smeta.inf", SLICE_ARG(folder));
    Status status = read_file(stream, buf_text(&name), META_BYTES_MAX, to);
    buf_clear(&name);
    buf_printf(&name, "%.*smeta.sum", SLICE_ARG(folder));
    if (status == OK)
        status = read_file(stream, buf_text(&name), META_BYTES_MAX, &sum);
    filestore_key(sum_of, sum_key);
    if (status == OK && !filestore_is_meta_whole(buf_slice(to), buf_slice(&sum), sum_key))
        status = ERR_CORRUPT;
    if (status == OK)
        status = nats_key_unseal(key, to);
    buf_done(&name);
    buf_done(&sum);
    return status;
}

/* ---- the index ---- */

/* Reads instead of mapping: with mmap, a bad sector or a shrinking file would end the process. */
static Status read_index(NatsStream *stream, Buf *to) {
    DiskFile *file;
    Buf path = {0};
    uint64_t bytes = 0;
    buf_printf(&path, "%s/index.db", stream->msgs);
    Status status = disk_open(buf_text(&path), DISK_READ, &file);
    buf_done(&path);
    if (status != OK && status != ERR_NOT_FOUND) /* the positions of sources depend on it */
        note_problem(stream, "msgs/index.db: %s", why(stream, status));
    if (status != OK)
        return status;
    status = disk_size(file, &bytes);
    if (status == OK && bytes < FILESTORE_SUM_BYTES)
        status = ERR_CORRUPT;
    if (status == OK) {
        *to = (Buf){.ptr = mem_try_alloc(bytes), .len = bytes, .cap = bytes};
        status = to->ptr ? disk_read(file, to->ptr, bytes, 0) : ERR_MEMORY;
    }
    disk_close(file);
    return status;
}

/* Cuts off the checksum, and decrypts. */
static Status unseal_index(const NatsStream *stream, Buf *bytes) {
    uint8_t key[FILESTORE_KEY_BYTES];
    filestore_key(stream->dir->name, key);
    bytes->len -= FILESTORE_SUM_BYTES;
    if (filestore_sum(key, buf_slice(bytes)) != bytes_get_u64(bytes->ptr + bytes->len))
        return ERR_CORRUPT;
    return nats_key_unseal(&stream->key, bytes);
}

/* The file names every subject, and may be large. Only what it says of the blocks is kept. */
static bool parse_index(NatsStream *stream) {
    Buf bytes = {0};
    bool is_whole = read_index(stream, &bytes) == OK && unseal_index(stream, &bytes) == OK &&
                    filestore_index_parse(buf_slice(&bytes), &stream->index) == OK;
    for (size_t i = 0; i < stream->index.blocks.len; i++) {
        FilestoreBlock *block = &stream->index.blocks.at[i];
        if (block->deleted.len)
            block->deleted = arena_copy(stream->arena, block->deleted);
    }
    buf_done(&bytes);
    return is_whole;
}

/* index.db is fresh if it names the last block with its current checksum. */
static bool is_index_fresh(NatsStream *stream) {
    uint64_t bytes, sum;
    if (stream->blocks.len == 0)
        return stream->index.messages == 0;
    uint32_t last = stream->blocks.at[stream->blocks.len - 1];
    return last == stream->index.last_block &&
           nats_block_load(&stream->block, stream->msgs, last, stream->dir, stream->options, &bytes,
                           &sum) == OK &&
           sum == stream->index.last_sum;
}

static const FilestoreBlock *find_live(const NatsStream *stream, uint32_t number) {
    for (size_t i = 0; i < stream->index.blocks.len; i++)
        if (stream->index.blocks.at[i].number == number)
            return &stream->index.blocks.at[i];
    return NULL;
}

/* Reading the messages reports damaged records. This reports a block that does not load, and leaves
 * it out even if a second read would succeed, as its tombstones are unknown. */
static void find_live_seqs(NatsStream *stream) {
    NatsLive *live = &stream->live_seqs;
    FilestoreRecord record;
    uint64_t bytes, sum;
    size_t kept = 0;
    live->rolls_up = stream->config->allow_rollup_hdrs;
    live->has_batches = stream->config->allow_atomic;
    for (size_t i = 0; i < stream->blocks.len; i++) {
        uint32_t number = stream->blocks.at[i];
        Status status = nats_block_load(&stream->block, stream->msgs, number, stream->dir,
                                        stream->options, &bytes, &sum);
        if (status != OK) {
            note_problem(stream, "msgs/%u.blk: %s", number, why(stream, status));
            continue;
        }
        stream->blocks.at[kept++] = number;
        while (status == OK || status == ERR_RANGE)
            if ((status = nats_block_next(&stream->block, &record)) == OK)
                nats_live_note(live, &record);
    }
    stream->blocks.len = kept;
    nats_live_close(live);
}

/* ---- opening ---- */

static void note_consumer(void *cookie, const char *name, bool is_dir) {
    NatsStream *stream = cookie;
    CLEANUP(path_free) char *folder = path_join(stream->dir->path, "obs");
    CLEANUP(path_free) char *path = path_join(folder, name);
    /* A dot marks a consumer that was being deleted. */
    if ((is_dir || path_state(path) == PATH_UNKNOWN) && name[0] != '.')
        vec_push(&stream->consumers, arena_copy(stream->arena, slice_of_text(name)));
}

static void note_block(void *cookie, const char *name, bool is_dir) {
    NatsStream *stream = cookie;
    Slice text = slice_of_text(name);
    uint64_t number;
    if (!is_dir && slice_ends_with(text, LIT(".blk")) &&
        slice_parse_u64(slice_first(text, text.len - 4), &number) == OK && number <= UINT32_MAX)
        vec_push(&stream->blocks, (uint32_t)number);
}

static int by_text(const void *a, const void *b) {
    return slice_compare(*(const Slice *)a, *(const Slice *)b);
}

static const char *folder_of(const NatsStream *stream, const char *name) {
    Buf path = {0};
    buf_printf(&path, "%s/%s", stream->dir->path, name);
    const char *copy = arena_copy(stream->arena, buf_slice(&path)).ptr;
    buf_done(&path);
    return copy;
}

/* A purge that was cut short has left the new blocks beside the old ones. */
static Status list_blocks(NatsStream *stream) {
    static const char *const names[] = {"__new_msgs__", "msgs"};
    Status status = OK;
    for (size_t i = 0;
         i < 2 && stream->blocks.len == 0 && (status == OK || status == ERR_NOT_FOUND); i++) {
        stream->msgs = folder_of(stream, names[i]);
        status = disk_list(stream->msgs, note_block, stream);
    }
    sort_vec(&stream->blocks, compare_u32);
    return status == ERR_NOT_FOUND ? OK : status;
}

static Status list_files(NatsStream *stream) {
    Status status = disk_list(folder_of(stream, "obs"), note_consumer, stream);
    if (status != OK && status != ERR_NOT_FOUND)
        return status;
    sort_vec(&stream->consumers, by_text);
    return list_blocks(stream);
}

Status nats_stream_open(const NatsStreamDir *dir, const CipherOptions *options, NatsReport *report,
                        NatsStream **out_stream) {
    NatsStream *stream = mem_zalloc(sizeof *stream);
    stream->dir = dir;
    stream->options = options;
    stream->report = report;
    stream->arena = arena_new_small();
    if (dir->dangling)
        note_problem(stream, "a link leads nowhere: %s", dir->dangling);
    Status status = dir->status;
    if (status == OK)
        status = open_key(stream, "meta.key", dir->name, &stream->key);
    if (status == OK)
        status = read_meta(stream, (Slice){0}, dir->name, &stream->key, &stream->meta);
    if (status == OK && stream_config_parse_stored(buf_slice(&stream->meta), &stream->config) != OK)
        status = ERR_SYNTAX;
    if (status != OK) {
        note_problem(stream, "%s: %s", dir->status == OK ? "meta.inf" : "streams",
                     why(stream, status));
    } else if ((status = list_files(stream)) != OK) {
        note_problem(stream, "msgs: %s", why(stream, status));
    }
    if (status != OK) {
        nats_stream_close(stream);
        return ERR_CORRUPT;
    }
    stream->is_indexed = parse_index(stream) && is_index_fresh(stream);
    if (!stream->is_indexed)
        find_live_seqs(stream);
    *out_stream = stream;
    return OK;
}

void nats_stream_close(NatsStream *stream) {
    if (!stream)
        return;
    nats_key_forget(&stream->key);
    Buf *const buffers[] = {&stream->meta,          &stream->state,          &stream->sources,
                            &stream->consumer_meta, &stream->consumer_state, &stream->obstacle};
    for (size_t i = 0; i < sizeof buffers / sizeof buffers[0]; i++)
        buf_done(buffers[i]);
    stream_config_free(stream->config);
    filestore_index_done(&stream->index);
    nats_live_done(&stream->live_seqs);
    filestore_set_done(&stream->deleted);
    nats_block_done(&stream->block);
    vec_done(&stream->consumers);
    vec_done(&stream->blocks);
    vec_done(&stream->pending);
    arena_free(stream->arena);
    mem_free(stream);
}

typedef struct Created {
    bool has_time;
    int64_t time_ns;
} Created;

static const JsonField created_rows[] = {
    JSON_TIME_ROW(Created, time_ns, has_time, JSON_NONE, "Created"),
};
static const JsonSchema created_schema = JSON_SCHEMA("FileStreamInfo", created_rows);

int64_t nats_stream_created_ns(const NatsStream *stream) {
    Created created = {0};
    Status status = json_read(buf_slice(&stream->meta), &created_schema, JSON_LOOSE, stream->arena,
                              &created, NULL);
    return status == OK && created.has_time && created.time_ns != TIME_ZERO ? created.time_ns : 0;
}

uint64_t nats_stream_first_seq(const NatsStream *stream) {
    return stream->is_indexed ? stream->index.first_seq : stream->live_seqs.first_message_seq;
}

uint64_t nats_stream_last_seq(const NatsStream *stream) {
    return stream->is_indexed ? stream->index.last_seq : stream->live_seqs.last_seq;
}

StreamConfig *nats_stream_config(const NatsStream *stream) {
    return stream->config;
}

/* ---- state and consumers ---- */

/* False: there never was a message. */
static bool give_state(NatsStream *stream, ArchiveItem *item) {
    const FilestoreIndex *index = &stream->index;
    uint64_t first_seq = stream->is_indexed ? index->first_seq : 1,
             last_seq = nats_stream_last_seq(stream);
    int64_t last_ns = stream->is_indexed ? index->last_ns : stream->live_seqs.last_ns;
    if (last_seq == 0 && first_seq <= 1)
        return false;
    buf_printf(&stream->state, "{\"first_seq\":%llu,\"last_seq\":%llu",
               (unsigned long long)first_seq, (unsigned long long)last_seq);
    if (last_ns > 0) {
        buf_append_lit(&stream->state, ",\"last_ts\":\"");
        time_write(&stream->state, last_ns);
        buf_append_char(&stream->state, '"');
    }
    buf_append_char(&stream->state, '}');
    *item = (ArchiveItem){.kind = ARCHIVE_STATE, .json = buf_slice(&stream->state)};
    return true;
}

/* folder: "obs/<name>/". A consumer that never delivered has no state. */
static Status read_consumer(NatsStream *stream, Slice name, Slice folder, ArchiveConsumer *state) {
    NatsKey key;
    Buf file = {0}, context = {0}, sum_of = {0};
    buf_printf(&file, "%.*smeta.key", SLICE_ARG(folder));
    buf_printf(&context, "%.*s.%.*s", SLICE_ARG(stream->dir->name), SLICE_ARG(name));
    buf_printf(&sum_of, "%.*s/%.*s", SLICE_ARG(stream->dir->name), SLICE_ARG(name));
    Status status = open_key(stream, buf_text(&file), buf_slice(&context), &key);
    if (status == OK)
        status = read_meta(stream, folder, buf_slice(&sum_of), &key, &stream->consumer_meta);
    buf_clear(&file);
    buf_printf(&file, "%.*so.dat", SLICE_ARG(folder));
    if (status == OK) {
        status = read_file(stream, buf_text(&file), STATE_BYTES_MAX, &stream->consumer_state);
        if (status == OK && stream->consumer_state.len) {
            status = nats_key_unseal(&key, &stream->consumer_state);
            if (status == OK)
                status = filestore_parse_consumer(buf_slice(&stream->consumer_state),
                                                  &stream->pending, state);
        } else if (status == ERR_NOT_FOUND) {
            status = OK;
        }
    }
    nats_key_forget(&key);
    buf_done(&file);
    buf_done(&context);
    buf_done(&sum_of);
    return status;
}

static bool has_state(NatsStream *stream, Slice folder) {
    Buf file = {0};
    buf_printf(&file, "%.*so.dat", SLICE_ARG(folder));
    Status status = read_file(stream, buf_text(&file), STATE_BYTES_MAX, &stream->consumer_state);
    buf_done(&file);
    return status != ERR_NOT_FOUND;
}

/* False: it cannot be read. */
static bool give_consumer(NatsStream *stream, Slice name, ArchiveItem *item) {
    Buf folder = {0};
    ArchiveConsumer state = {0};
    buf_printf(&folder, "obs/%.*s/", SLICE_ARG(name));
    Status status = read_consumer(stream, name, buf_slice(&folder), &state);
    bool was_never_made = status == ERR_NOT_FOUND && !has_state(stream, buf_slice(&folder));
    if (status != OK && !was_never_made)
        note_problem(stream, "%.*s: %s", SLICE_ARG(buf_slice(&folder)), why(stream, status));
    buf_done(&folder);
    if (status != OK)
        return false;
    stream->report->consumers++;
    *item = (ArchiveItem){.kind = ARCHIVE_CONSUMER,
                          .name = name,
                          .json = buf_slice(&stream->consumer_meta),
                          .consumer = state};
    return true;
}

/* ---- messages ---- */

static bool is_last(const NatsStream *stream) {
    return stream->next == stream->blocks.len;
}

/* Opens the next block. False: it cannot be read, or the index lists no message in it. */
static bool open_block(NatsStream *stream) {
    uint32_t number = stream->blocks.at[stream->next++];
    uint64_t bytes, sum;
    stream->live = stream->is_indexed ? find_live(stream, number) : NULL;
    if (stream->is_indexed && !stream->live)
        return false;
    Status status = nats_block_load(&stream->block, stream->msgs, number, stream->dir,
                                    stream->options, &bytes, &sum);
    stream->report->file_bytes += bytes;
    if (status != OK)
        note_problem(stream, "msgs/%u.blk: %s", number, why(stream, status));
    filestore_set_load(&stream->deleted, stream->live ? stream->live->deleted : (Slice){0});
    return status == OK;
}

static bool is_live(const NatsStream *stream, const FilestoreRecord *record) {
    const FilestoreBlock *live = stream->live;
    if (!stream->is_indexed)
        return nats_live_has(&stream->live_seqs, record);
    return record->seq >= live->first_seq && record->seq <= live->last_seq &&
           !filestore_set_has(&stream->deleted, record->seq);
}

static void note_damage(NatsStream *stream, Status status) {
    const NatsBlock *block = &stream->block;
    uint32_t number = stream->blocks.at[stream->next - 1];
    size_t left = block->bytes.len - block->at;
    if (status == ERR_RANGE)
        note_problem(stream, "msgs/%u.blk: a message before byte %zu is damaged", number,
                     block->at);
    else if (is_last(stream) && !stream->is_indexed && nats_block_is_torn(block))
        stream->report->torn_bytes += left;
    else
        note_problem(stream, "msgs/%u.blk: the last %zu bytes are damaged", number, left);
}

/* False: the block has no more. */
static bool give_record(NatsStream *stream, ArchiveItem *item) {
    FilestoreRecord record;
    Status status;
    while ((status = nats_block_next(&stream->block, &record)) != ERR_NOT_FOUND) {
        if (status != OK)
            note_damage(stream, status);
        if (status == ERR_CORRUPT)
            return false;
        if (status != OK || record.kind != FILESTORE_MESSAGE || !is_live(stream, &record))
            continue;
        *item = (ArchiveItem){
            .kind = ARCHIVE_MESSAGE,
            .seq = record.seq,
            .time_ns = record.time_ns,
            .subject = record.subject,
            .headers = record.headers,
            .payload = record.payload,
        };
        stream->report->messages++;
        stream->report->bytes += filestore_message_bytes(&record);
        stream->given++;
        return true;
    }
    return false;
}

/* Reports messages that the index counts and no block has. */
static void check_whole(NatsStream *stream) {
    const FilestoreIndex *index = &stream->index;
    if (stream->is_indexed && stream->given < index->messages && !stream->report->problem_count)
        note_problem(stream, "msgs: %llu of %llu messages are not there",
                     (unsigned long long)(index->messages - stream->given),
                     (unsigned long long)index->messages);
}

static bool give_message(NatsStream *stream, ArchiveItem *item) {
    for (;;) {
        if (stream->is_block_open && give_record(stream, item))
            return true;
        stream->is_block_open = false;
        if (is_last(stream)) {
            check_whole(stream);
            return false;
        }
        stream->is_block_open = open_block(stream);
    }
}

/* The headers of stored messages give a source's position; sources.db has it where those were
 * removed. The file has no checksum, and is valid only if no message came after it. */
static bool read_sources(NatsStream *stream) {
    if (!stream->is_indexed)
        return false;
    Status status = read_file(stream, "sources.db", STATE_BYTES_MAX, &stream->sources);
    if (status != OK && status != ERR_NOT_FOUND)
        note_problem(stream, "sources.db: %s", why(stream, status));
    return status == OK &&
           filestore_sources_seq(buf_slice(&stream->sources)) == stream->index.last_seq + 1;
}

static bool give_source(NatsStream *stream, ArchiveItem *item) {
    FilestoreSource source;
    if (stream->next == 0 && !read_sources(stream))
        return false;
    if (!filestore_next_source(buf_slice(&stream->sources), &stream->next, &source))
        return false;
    *item = (ArchiveItem){
        .kind = ARCHIVE_SOURCE, .name = source.name, .seq = source.seq, .subject = source.identity};
    return true;
}

static void enter(NatsStream *stream, Phase phase) {
    stream->phase = phase;
    stream->next = 0;
}

void nats_stream_next(NatsStream *stream, ArchiveItem *out_item) {
    if (stream->phase == PHASE_CONFIG) {
        enter(stream, PHASE_STATE);
        *out_item = (ArchiveItem){.kind = ARCHIVE_CONFIG, .json = buf_slice(&stream->meta)};
        return;
    }
    if (stream->phase == PHASE_STATE) {
        enter(stream, PHASE_CONSUMERS);
        if (give_state(stream, out_item))
            return;
    }
    while (stream->phase == PHASE_CONSUMERS) {
        if (stream->next == stream->consumers.len)
            enter(stream, PHASE_BLOCKS);
        else if (give_consumer(stream, stream->consumers.at[stream->next++], out_item))
            return;
    }
    if (stream->phase == PHASE_BLOCKS) {
        if (give_message(stream, out_item))
            return;
        enter(stream, PHASE_SOURCES);
    }
    if (stream->phase == PHASE_SOURCES) {
        if (give_source(stream, out_item))
            return;
        enter(stream, PHASE_END);
    }
    *out_item = (ArchiveItem){.kind = ARCHIVE_END};
}
