#include "takeover/nats_block.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "io/disk.h"

enum {
    KEY_FILE_BYTES_MAX = 4096,
    RECORD_LEN_BYTES = 4,
    /* nats-server ends a block at 8 MiB; one message may be as long as it likes behind that. */
    BLOCK_BYTES_MAX = 256 * 1024 * 1024,
};

void nats_block_done(NatsBlock *block) {
    buf_done(&block->bytes);
    buf_done(&block->file);
}

static Status read_block(const char *path, Buf *to) {
    DiskFile *file;
    uint64_t bytes;
    Status status = disk_open(path, DISK_READ, &file);
    if (status != OK)
        return status;
    status = disk_size(file, &bytes);
    if (status == OK && bytes > BLOCK_BYTES_MAX)
        status = ERR_CORRUPT;
    buf_clear(to);
    if (status == OK && bytes) {
        status = disk_read(file, buf_reserve(to, (size_t)bytes), (size_t)bytes, 0);
        to->len = status == OK ? (size_t)bytes : 0;
    }
    disk_close(file);
    return status;
}

/* A block without a key file is not encrypted: encryption was switched on later. */
static Status decrypt(Buf *bytes, const char *key_path, Slice context, const NatsStreamDir *stream,
                      const CipherOptions *options) {
    NatsKey key;
    char *sealed;
    size_t len;
    Status status = disk_read_file(key_path, KEY_FILE_BYTES_MAX, &sealed, &len);
    if (status != OK)
        return status == ERR_NOT_FOUND ? OK : status;
    status = nats_key_open(options, stream->account, context, slice_from(sealed, len), &key);
    mem_free(sealed);
    if (status != OK)
        return status;
    status = nats_key_decrypt(&key, bytes);
    nats_key_forget(&key);
    return status;
}

static void make_key(NatsBlock *block, Slice stream, uint32_t number) {
    Buf text = {0};
    buf_printf(&text, "%.*s-%u", SLICE_ARG(stream), number);
    filestore_key(buf_slice(&text), block->key);
    buf_done(&text);
}

Status nats_block_load(NatsBlock *block, const char *folder, uint32_t number,
                       const NatsStreamDir *stream, const CipherOptions *options,
                       uint64_t *out_file_bytes, uint64_t *out_last_sum) {
    Buf path = {0}, key_path = {0}, context = {0};
    buf_printf(&path, "%s/%u.blk", folder, number);
    buf_printf(&key_path, "%s/%u.key", folder, number);
    buf_printf(&context, "%.*s:%u", SLICE_ARG(stream->name), number);
    block->at = 0;
    make_key(block, stream->name, number);
    Status status = read_block(buf_text(&path), &block->bytes);
    *out_file_bytes = block->bytes.len;
    if (status == OK)
        status = decrypt(&block->bytes, buf_text(&key_path), buf_slice(&context), stream, options);
    *out_last_sum = 0;
    if (status == OK && block->bytes.len >= FILESTORE_SUM_BYTES)
        *out_last_sum = bytes_get_u64(block->bytes.ptr + block->bytes.len - FILESTORE_SUM_BYTES);
    if (status == OK && filestore_is_packed(buf_slice(&block->bytes))) {
        status = filestore_unpack(buf_slice(&block->bytes), &block->file);
        Buf packed = block->bytes;
        block->bytes = block->file;
        block->file = packed;
    }
    if (status != OK)
        buf_clear(&block->bytes);
    buf_done(&path);
    buf_done(&key_path);
    buf_done(&context);
    return status;
}

Status nats_block_next(NatsBlock *block, FilestoreRecord *out_record) {
    Slice rest = slice_from_at(buf_slice(&block->bytes), block->at);
    if (rest.len == 0)
        return ERR_NOT_FOUND;
    size_t len = rest.len < RECORD_LEN_BYTES ? 0 : filestore_record_len(rest.ptr);
    if (len == 0 || len > rest.len)
        return ERR_CORRUPT;
    Status status = filestore_parse_record(slice_first(rest, len), block->key, out_record);
    if (status != ERR_CORRUPT)
        block->at += len;
    return status;
}

bool nats_block_is_torn(const NatsBlock *block) {
    Slice rest = slice_from_at(buf_slice(&block->bytes), block->at);
    size_t zeros = 0;
    while (zeros < rest.len && rest.ptr[zeros] == 0)
        zeros++;
    return zeros == rest.len || rest.len < FILESTORE_RECORD_BYTES_MIN ||
           filestore_record_len(rest.ptr) > rest.len;
}
