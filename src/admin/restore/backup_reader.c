#include "admin/restore/backup_reader.h"

#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "admin/server_program.h"

enum { MAGIC_BYTES = 8, VARINT_BITS = 7, VARINT_MORE = 0x80 };

static bool read_bytes(BackupReader *reader, size_t len) {
    buf_clear(&reader->bytes);
    reader->bytes.len = fread(buf_reserve(&reader->bytes, len + 1), 1, len, reader->input);
    return reader->bytes.len == len;
}

bool backup_reader_open(BackupReader *reader, const char *const *words) {
    const int error = server_program_start(words, &reader->child, &reader->input);
    char *line = NULL;
    size_t size = 0;

    if (error) {
        (void)fprintf(stderr, "holdwater: cannot run holdwater beside holdwater-client: %s\n",
                      strerror(error));
        return false;
    }
    if (getline(&line, &size, reader->input) > 0)
        reader->head = json_loads(line, JSON_ALLOW_NUL, NULL);
    free(line);
    return reader->head && read_bytes(reader, MAGIC_BYTES);
}

static bool read_varint(FILE *input, uint64_t *out) {
    *out = 0;
    for (int shift = 0, byte; shift < 64 && (byte = getc(input)) != EOF; shift += VARINT_BITS) {
        *out |= (uint64_t)(byte & (VARINT_MORE - 1)) << shift;
        if (byte < VARINT_MORE)
            return true;
    }
    return false;
}

bool backup_reader_next(BackupReader *reader, BackupEntry *out_entry) {
    uint64_t name, time, seq, headers, payload;
    FILE *input = reader->input;

    if (!read_varint(input, &name) || !read_varint(input, &time) || !read_varint(input, &seq) ||
        !read_varint(input, &headers) || !read_varint(input, &payload) ||
        name > ARCHIVE_NAME_BYTES_MAX || headers > ARCHIVE_ENTRY_BYTES_MAX ||
        payload > ARCHIVE_ENTRY_BYTES_MAX || !read_bytes(reader, name + headers + payload))
        return false;
    const char *bytes = reader->bytes.ptr;
    *out_entry = (BackupEntry){.name = slice_from(bytes, name),
                               .headers = slice_from(bytes + name, headers),
                               .payload = slice_from(bytes + name + headers, payload),
                               .time_ns = (int64_t)((time >> 1) ^ -(time & 1)),
                               .seq = seq};
    return true;
}

void backup_reader_await_end(BackupReader *reader) {
    if (reader->input)
        (void)fclose(reader->input);
    if (reader->child > 0)
        (void)waitpid(reader->child, NULL, 0);
    reader->input = NULL;
    reader->child = 0;
}

void backup_reader_close(BackupReader *reader) {
    backup_reader_await_end(reader);
    json_decref(reader->head);
    buf_done(&reader->bytes);
    *reader = (BackupReader){0};
}
