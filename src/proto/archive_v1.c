/* Archives of version 1, as servers up to 2.14 wrote them: a tar of the files that
 * proto/filestore.h draws. */
#include "proto/archive_private.h"
#include "proto/filestore.h"

enum {
    META_BYTES_MAX = 4 * 1024 * 1024,
    PAX_BYTES_MAX = 64 * 1024,
};

void archive_v1_done(ArchiveReader *reader) {
    buf_done(&reader->plain);
    buf_done(&reader->long_name);
    buf_done(&reader->meta);
    buf_done(&reader->consumer);
    buf_done(&reader->consumer_json);
}

/* ---- blocks ---- */

static void begin_block(ArchiveReader *reader, Slice number, uint64_t size) {
    Buf text = {0};
    buf_append(&text, buf_slice(&reader->stream));
    buf_append_char(&text, '-');
    buf_append(&text, number);
    filestore_key(buf_slice(&text), reader->key);
    buf_done(&text);
    reader->member = MEMBER_BLOCK;
    reader->left = size;
    reader->padding = tar_padded(size) - size;
    reader->is_block_begun = reader->is_block_packed = false;
}

static void end_block(ArchiveReader *reader) {
    reader->to_skip = reader->padding;
    reader->member = MEMBER_NONE;
    buf_clear(&reader->plain);
    reader->plain_at = 0;
}

/* Finds out whether the block is compressed by itself, and undoes that. */
static Status open_block(ArchiveReader *reader) {
    Slice bytes;
    if (reader->left >= 4) {
        Status status = archive_want(reader, 4, &bytes);
        if (status != OK)
            return status;
        if (filestore_is_packed(bytes)) {
            if (reader->left > ARCHIVE_ENTRY_BYTES_MAX)
                return archive_fail(reader, "corrupt block");
            status = archive_want(reader, reader->left, &bytes);
            if (status != OK)
                return status;
            if (filestore_unpack(slice_first(bytes, reader->left), &reader->plain) != OK)
                return archive_fail(reader, "corrupt block");
            archive_take(reader, reader->left);
            reader->left = reader->plain.len;
            reader->decoded += reader->plain.len;
            reader->is_block_packed = true;
        }
    }
    reader->is_block_begun = true;
    return OK;
}

/* n bytes of the block, which has them. */
static Status want_of_block(ArchiveReader *reader, size_t n, Slice *out_bytes) {
    if (!reader->is_block_packed)
        return archive_want(reader, n, out_bytes);
    *out_bytes = slice_from_at(buf_slice(&reader->plain), reader->plain_at);
    return OK;
}

static void take_of_block(ArchiveReader *reader, size_t n) {
    reader->left -= n;
    if (reader->is_block_packed)
        reader->plain_at += n;
    else
        archive_take(reader, n);
}

/* An item, or nothing to be seen (an erased slot): *out_is_item. */
static Status parse_record(ArchiveReader *reader, Slice bytes, ArchiveItem *item,
                           bool *out_is_item) {
    FilestoreRecord record;
    Status status = filestore_parse_record(bytes, reader->key, &record);
    if (status != OK)
        return archive_fail(reader,
                            status == ERR_RANGE ? "corrupt block: checksum" : "corrupt block");
    *item = (ArchiveItem){
        .kind = record.kind == FILESTORE_REMOVED ? ARCHIVE_REMOVED : ARCHIVE_MESSAGE,
        .seq = record.seq,
        .time_ns = record.time_ns,
        .subject = record.subject,
        .headers = record.headers,
        .payload = record.payload,
    };
    *out_is_item = record.kind != FILESTORE_ERASED;
    return OK;
}

static Status next_record(ArchiveReader *reader, ArchiveItem *item, bool *out_is_item) {
    Slice bytes;
    if (reader->left < FILESTORE_RECORD_BYTES_MIN)
        return archive_fail(reader, "corrupt block");
    Status status = want_of_block(reader, 4, &bytes);
    if (status != OK)
        return status;
    size_t len = filestore_record_len(bytes.ptr);
    if (len == 0 || len > reader->left)
        return archive_fail(reader, "corrupt block");
    status = want_of_block(reader, len, &bytes);
    if (status != OK)
        return status;
    take_of_block(reader, len);
    return parse_record(reader, slice_first(bytes, len), item, out_is_item);
}

/* ---- consumers ---- */

static void give_consumer(ArchiveReader *reader, ArchiveItem *item) {
    reader->has_consumer = false;
    *item = (ArchiveItem){.kind = ARCHIVE_CONSUMER,
                          .name = buf_slice(&reader->consumer),
                          .json = buf_slice(&reader->consumer_json)};
}

/* ---- members ---- */

/* hex: what meta.sum holds. */
static Status check_meta(ArchiveReader *reader, Slice consumer, Slice hex) {
    uint8_t key[ARCHIVE_KEY_BYTES];
    Buf text = {0};
    buf_append(&text, buf_slice(&reader->stream));
    if (consumer.len) {
        buf_append_char(&text, '/');
        buf_append(&text, consumer);
    }
    filestore_key(buf_slice(&text), key);
    buf_done(&text);
    if (filestore_is_meta_whole(buf_slice(&reader->meta), hex, key))
        return OK;
    return archive_fail(reader, "metadata checksum does not match");
}

/* The body of a small member, which is taken with its padding and the head before it. */
static Status small_body(ArchiveReader *reader, uint64_t size, uint64_t max, Slice *out_body) {
    Slice bytes;
    if (size > max)
        return archive_fail(reader, "archive member is too large");
    size_t whole = TAR_BLOCK_BYTES + tar_padded(size);
    Status status = archive_want(reader, whole, &bytes);
    if (status != OK)
        return status;
    archive_take(reader, whole);
    *out_body = slice_first(slice_from_at(bytes, TAR_BLOCK_BYTES), size);
    return OK;
}

static Status read_long(ArchiveReader *reader, const TarHead *head) {
    Slice body, key, value;
    Status status = small_body(reader, head->size, PAX_BYTES_MAX, &body);
    if (status != OK)
        return status;
    if (head->kind == TAR_LONG) {
        buf_clear(&reader->long_name);
        buf_append(&reader->long_name, slice_first(body, slice_find(body, 0)));
        return OK;
    }
    while ((status = tar_pax_next(&body, &key, &value)) == OK) {
        if (slice_equal(key, LIT("path"))) {
            buf_clear(&reader->long_name);
            buf_append(&reader->long_name, value);
        } else if (slice_equal(key, LIT("size"))) {
            reader->has_long_size = slice_parse_u64(value, &reader->long_size) == OK;
        }
    }
    return status == ERR_NOT_FOUND ? OK : archive_fail(reader, "archive/tar: invalid tar header");
}

static void skip_member(ArchiveReader *reader, uint64_t size) {
    archive_take(reader, TAR_BLOCK_BYTES);
    reader->to_skip = tar_padded(size);
}

/* obs/<name>/<file> */
static Status read_consumer_member(ArchiveReader *reader, Slice path, uint64_t size,
                                   ArchiveItem *item, bool *out_is_item) {
    Slice name, body;
    (void)slice_cut(&path, '/', &name);
    bool is_meta = slice_equal(path, LIT("meta.inf")), is_sum = slice_equal(path, LIT("meta.sum"));
    if (reader->has_consumer && !slice_equal(buf_slice(&reader->consumer), name)) {
        give_consumer(reader, item); /* it had no state */
        reader->is_head_kept = true;
        *out_is_item = true;
        return OK;
    }
    if (!is_meta && !is_sum && !slice_equal(path, LIT("o.dat"))) {
        skip_member(reader, size);
        return OK;
    }
    Status status = small_body(reader, size,
                               is_meta || is_sum ? META_BYTES_MAX : ARCHIVE_ENTRY_BYTES_MAX, &body);
    if (status != OK)
        return status;
    if (is_meta) {
        buf_clear(&reader->meta);
        buf_append(&reader->meta, body);
        buf_clear(&reader->consumer);
        buf_append(&reader->consumer, name);
        buf_clear(&reader->consumer_json);
        buf_append(&reader->consumer_json, body);
        reader->has_consumer = true;
        return OK;
    }
    if (!reader->has_consumer)
        return archive_fail(reader, "consumer without metadata");
    if (is_sum)
        return check_meta(reader, name, body);
    give_consumer(reader, item);
    *out_is_item = true;
    if (filestore_parse_consumer(body, &reader->pending, &item->consumer) != OK)
        return archive_fail(reader, "corrupt consumer state");
    return OK;
}

static Status read_member(ArchiveReader *reader, Slice path, uint64_t size, ArchiveItem *item,
                          bool *out_is_item) {
    Slice body;
    Status status;
    if (slice_equal(path, LIT("meta.inf"))) {
        status = small_body(reader, size, META_BYTES_MAX, &body);
        if (status != OK)
            return status;
        reader->is_begun = true;
        buf_clear(&reader->meta);
        buf_append(&reader->meta, body);
        *item = (ArchiveItem){.kind = ARCHIVE_CONFIG, .json = buf_slice(&reader->meta)};
        *out_is_item = true;
        return OK;
    }
    if (slice_equal(path, LIT("meta.sum"))) {
        status = small_body(reader, size, META_BYTES_MAX, &body);
        return status == OK ? check_meta(reader, (Slice){0}, body) : status;
    }
    if (slice_starts_with(path, LIT("obs/")))
        return read_consumer_member(reader, slice_from_at(path, 4), size, item, out_is_item);
    if (slice_equal(path, LIT("errors.txt")))
        return archive_fail(reader, "the archive says that making it failed");
    if (slice_starts_with(path, LIT("msgs/")) && slice_ends_with(path, LIT(".blk"))) {
        archive_take(reader, TAR_BLOCK_BYTES);
        begin_block(reader, slice_first(slice_from_at(path, 5), path.len - 9), size);
        return OK;
    }
    skip_member(reader, size);
    return OK;
}

/* No server writes such a path. Unpacked, the member would lie outside the stream's folder. */
static bool leaves_its_folder(Slice path) {
    for (Slice part; slice_cut(&path, '/', &part);)
        if (slice_equal(part, LIT("..")))
            return true;
    return false;
}

static Status next_member(ArchiveReader *reader, ArchiveItem *item, bool *out_is_item) {
    Slice block;
    TarHead head;
    Status status = archive_want(reader, TAR_BLOCK_BYTES, &block);
    if (status != OK)
        return status;
    if (tar_parse_head(slice_first(block, TAR_BLOCK_BYTES), &head) != OK)
        return archive_fail(reader, "archive/tar: invalid tar header");
    if (head.kind == TAR_PAX || head.kind == TAR_LONG)
        return read_long(reader, &head);
    if (head.kind == TAR_END && !reader->is_begun)
        return archive_fail(reader, "meta.inf: no such file or directory");
    if (head.kind == TAR_END) {
        *out_is_item = true;
        if (reader->has_consumer) {
            give_consumer(reader, item);
            return OK;
        }
        reader->is_over = true;
        *item = (ArchiveItem){.kind = ARCHIVE_END};
        return OK;
    }
    Slice path = slice_from(head.name, head.name_len);
    if (reader->long_name.len)
        path = buf_slice(&reader->long_name);
    uint64_t size = reader->has_long_size ? reader->long_size : head.size;
    if (size > INT64_MAX)
        return archive_fail(reader, "archive/tar: invalid tar header");
    if (leaves_its_folder(path))
        return archive_fail(reader, "unexpected content: a path leads out of the archive");
    reader->is_head_kept = false;
    if (head.kind == TAR_OTHER)
        skip_member(reader, size);
    else
        status = read_member(reader, path, size, item, out_is_item);
    if (status == OK && !reader->is_head_kept) {
        buf_clear(&reader->long_name);
        reader->has_long_size = false;
    }
    return status;
}

static Status skip(ArchiveReader *reader) {
    Slice bytes;
    while (reader->to_skip) {
        Status status = archive_want(reader, 1, &bytes);
        if (status != OK)
            return status;
        size_t n = bytes.len < reader->to_skip ? bytes.len : (size_t)reader->to_skip;
        archive_take(reader, n);
        reader->to_skip -= n;
    }
    return OK;
}

Status archive_v1_next(ArchiveReader *reader, ArchiveItem *item) {
    bool is_item = false;
    Status status = OK;
    while (status == OK && !is_item) {
        status = skip(reader);
        if (status != OK)
            break;
        if (reader->member == MEMBER_NONE)
            status = next_member(reader, item, &is_item);
        else if (!reader->is_block_begun)
            status = open_block(reader);
        else if (reader->left == 0)
            end_block(reader);
        else
            status = next_record(reader, item, &is_item);
    }
    return status;
}
