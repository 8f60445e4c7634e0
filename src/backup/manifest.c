#include "backup/manifest.h"

#include <inttypes.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/sort.h"
#include "store/format/outcome_note.h"
#include "store/format/path.h"
#include "store/tool/kept_file.h"

/* A manifest is text. Checksums and fingerprints have 16 hexadecimal digits.
 *
 *   holdwater backup <version>
 *   <name> <parent> <end_ns> <last_block>
 *   members <folder> <folder> ...                                 optional
 *   without <group> <position>                                    for each stream that is left out
 *   <path> <fingerprint> <damages> <first_block> <last_block>     for each file,
 *    <since> <bytes> <checksum> [<packed_bytes>]                  and for each of its chunks
 *   <checksum>
 */
#define MAGIC    "holdwater backup "
#define MEMBERS  "members "
#define WITHOUT  "without "
#define SCHEDULE "schedule1" /* with its version */
enum { HEX_DIGITS = 16 };

const char *const MANIFEST_SMALL_FILES[] = {"SUPER.a", "SUPER.b",  "KEY",
                                            "SERVER",  "TAKEOVER", NULL};

/* Each number has one spelling, so a name that parses is written back as it was. */
static bool cut_number(Slice *rest, char separator, uint64_t *out) {
    Slice word;
    return slice_cut(rest, separator, &word) && slice_parse_u64(word, out) == OK &&
           (word.ptr[0] != '0' || word.len == 1) && *out < INT64_MAX;
}

static bool cut_time(Slice *rest, char separator, int64_t *out_ns) {
    return cut_number(rest, separator, (uint64_t *)out_ns);
}

static bool cut_hex(Slice *rest, char separator, uint64_t *out) {
    Slice word;
    if (!slice_cut(rest, separator, &word) || word.len != HEX_DIGITS)
        return false;
    *out = 0;
    for (size_t i = 0; i < word.len; i++) {
        if (!memchr("0123456789abcdef", word.ptr[i], 16))
            return false;
        *out = *out << 4 | (uint64_t)hex_digit_value(word.ptr[i]);
    }
    return true;
}

/* slash: what stands for one. */
static bool cut_path(Slice *rest, char separator, char slash, char *out) {
    Slice word;
    if (!slice_cut(rest, separator, &word) || word.len >= MANIFEST_PATH_BYTES ||
        slice_find(word, '\0') < word.len)
        return false;
    *bytes_put(out, word) = '\0';
    if (slice_find(word, slash) < word.len)
        out[slice_find(word, slash)] = '/';
    for (size_t i = 0; MANIFEST_SMALL_FILES[i]; i++)
        if (strcmp(out, MANIFEST_SMALL_FILES[i]) == 0)
            return true;
    return strcmp(out, MANIFEST_GAP_FILE) == 0 || kept_file_parse(out, &(KeptFile){0}) ||
           kept_file_parse_positions(out, &(KeptFile){0});
}

void checksum_line_append(Buf *text) {
    buf_printf(text, "%016" PRIx64 "\n", hash_checksum(buf_text(text), text->len));
}

bool checksum_line_cut(Slice *text) {
    uint64_t checksum;
    if (text->len <= HEX_DIGITS)
        return false;
    Slice line = slice_from_at(*text, text->len - HEX_DIGITS - 1);
    text->len -= line.len;
    return cut_hex(&line, '\n', &checksum) && checksum == hash_checksum(text->ptr, text->len);
}

/* ---- names ---- */

void series_write(Buf *out, Series series) {
    buf_printf(out, "%016" PRIx64 "-%016" PRIx64, series.store, series.copy);
}

bool series_parse(Slice text, Series *out_series) {
    return cut_hex(&text, '-', &out_series->store) && cut_hex(&text, '-', &out_series->copy) &&
           !text.ptr;
}

const char *backup_state_name(BackupState state) {
    static const char *const names[BACKUP_STATES] = {"empty", "restoring", "damaged", "unchecked",
                                                     "ok"};
    return names[state];
}

void backup_name_write(Buf *out, const BackupName *name) {
    series_write(out, name->series);
    buf_printf(out, "_%" PRIu64 "_%" PRId64 "_%016" PRIx64 "_%" PRIu64 "_%s", name->number,
               name->time_ns, name->origin, name->bytes, backup_state_name(name->state));
}

bool backup_name_parse(Slice text, BackupName *out_name) {
    BackupName name = {0};
    Slice series;
    if (!slice_cut(&text, '_', &series) || !series_parse(series, &name.series) ||
        !cut_number(&text, '_', &name.number) || !cut_time(&text, '_', &name.time_ns) ||
        !cut_hex(&text, '_', &name.origin) || !cut_number(&text, '_', &name.bytes))
        return false;
    for (name.state = 0; name.state < BACKUP_STATES; name.state++)
        if (slice_equal(text, slice_of_text(backup_state_name(name.state)))) {
            *out_name = name;
            return true;
        }
    return false;
}

bool history_key_parse(Slice text, uint64_t *out_key) {
    return cut_hex(&text, ' ', out_key) && !text.ptr && *out_key;
}

void history_mark_write(Buf *out, const HistoryMark *mark) {
    buf_append_lit(out, "history_");
    series_write(out, mark->series);
    buf_printf(out, "_%" PRIu64 "_", mark->number);
    history_write(out, mark->history);
}

bool history_mark_parse(Slice text, HistoryMark *out_mark) {
    Slice word;
    return slice_cut(&text, '_', &word) && slice_equal(word, LIT("history")) &&
           slice_cut(&text, '_', &word) && series_parse(word, &out_mark->series) &&
           cut_number(&text, '_', &out_mark->number) && history_parse(text, &out_mark->history);
}

void schedule_mark_write(Buf *out, const ScheduleMark *mark) {
    buf_append_lit(out, SCHEDULE "_");
    series_write(out, mark->series);
    buf_printf(out, "_%" PRIu64 "_%" PRId64, mark->number, mark->every_ns);
}

bool schedule_mark_parse(Slice text, ScheduleMark *out_mark) {
    Slice word;
    return slice_cut(&text, '_', &word) && slice_equal(word, LIT(SCHEDULE)) &&
           slice_cut(&text, '_', &word) && series_parse(word, &out_mark->series) &&
           cut_number(&text, '_', &out_mark->number) && cut_time(&text, '_', &out_mark->every_ns) &&
           !text.ptr;
}

void chunk_name_write(Buf *out, const char *path, const Chunk *chunk) {
    for (; *path; path++)
        buf_append_char(out, (char)(*path == '/' ? '-' : *path));
    buf_printf(out, "_%" PRIu64 "_%" PRIu64 "_%016" PRIx64, chunk->offset, chunk->since,
               chunk->checksum);
}

bool chunk_name_parse(Slice text, char out_path[MANIFEST_PATH_BYTES], Chunk *out_chunk) {
    return cut_path(&text, '_', '-', out_path) && cut_number(&text, '_', &out_chunk->offset) &&
           cut_number(&text, '_', &out_chunk->since) && cut_hex(&text, '_', &out_chunk->checksum) &&
           !text.ptr;
}

/* ---- manifests ---- */

/* A ManifestFile begins with its path. */
static int compare_paths(const void *a, const void *b) {
    return strverscmp(a, b);
}

void manifest_sort(Manifest *manifest) {
    sort_vec(&manifest->files, compare_paths);
}

const ManifestFile *manifest_find(const Manifest *manifest, const char *path) {
    if (manifest->files.len == 0)
        return NULL;
    return bsearch(path, manifest->files.at, manifest->files.len, sizeof(ManifestFile),
                   compare_paths);
}

bool manifest_has_chunk(const Manifest *manifest, const char *path, const Chunk *chunk) {
    const ManifestFile *file = manifest_find(manifest, path);
    for (size_t i = 0; file && i < file->chunks.len; i++)
        if (file->chunks.at[i].offset == chunk->offset)
            return file->chunks.at[i].since == chunk->since &&
                   file->chunks.at[i].checksum == chunk->checksum;
    return false;
}

uint64_t manifest_file_segment(const ManifestFile *file) {
    uint64_t number;
    return path_number_of(file->path, "log/", ".log", &number) ? number : 0;
}

bool manifest_is_packed(const Manifest *manifest) {
    for (size_t i = 0; i < manifest->files.len; i++)
        for (size_t k = 0; k < manifest->files.at[i].chunks.len; k++)
            if (manifest->files.at[i].chunks.at[k].packed_bytes)
                return true;
    return false;
}

uint64_t manifest_last_segment(const Manifest *manifest) {
    uint64_t number = 0;
    for (size_t i = manifest->files.len; number == 0 && i-- > 0;)
        number = manifest_file_segment(&manifest->files.at[i]);
    return number;
}

static unsigned lowest_version(const Manifest *manifest) {
    if (manifest->left_out.len)
        return 3;
    if (manifest->name.location)
        return 2;
    for (size_t i = 0; i < manifest->files.len; i++)
        if (kept_file_parse_positions(manifest->files.at[i].path, &(KeptFile){0}))
            return 2;
    return manifest_is_packed(manifest) || manifest_find(manifest, MANIFEST_GAP_FILE) ? 2 : 1;
}

void manifest_write(Buf *out, const Manifest *manifest) {
    buf_printf(out, MAGIC "%u\n", lowest_version(manifest));
    backup_name_write(out, &manifest->name);
    buf_printf(out, " %" PRIu64 " %" PRId64 " %" PRIu64, manifest->parent, manifest->end_ns,
               manifest->last_block);
    if (manifest->name.location)
        buf_printf(out, " %016" PRIx64, manifest->name.location);
    buf_append_char(out, '\n');
    if (manifest->members.len)
        buf_printf(out, MEMBERS "%.*s\n", (int)manifest->members.len - 1, manifest->members.ptr);
    for (size_t i = 0; i < manifest->left_out.len; i++)
        buf_printf(out, WITHOUT "%" PRIu32 " %" PRIu64 "\n", manifest->left_out.at[i].group,
                   manifest->left_out.at[i].from);
    for (size_t i = 0; i < manifest->files.len; i++) {
        const ManifestFile *file = &manifest->files.at[i];
        buf_printf(out, "%s %016" PRIx64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", file->path,
                   file->fingerprint, file->damages, file->first_block, file->last_block);
        for (size_t k = 0; k < file->chunks.len; k++) {
            const Chunk *chunk = &file->chunks.at[k];
            buf_printf(out, " %" PRIu64 " %" PRIu64 " %016" PRIx64, chunk->since, chunk->bytes,
                       chunk->checksum);
            if (chunk->packed_bytes)
                buf_printf(out, " %" PRIu64, chunk->packed_bytes);
            buf_append_char(out, '\n');
        }
    }
    checksum_line_append(out);
}

static bool parse_head(Slice line, Manifest *manifest) {
    Slice name;
    return slice_cut(&line, ' ', &name) && backup_name_parse(name, &manifest->name) &&
           cut_number(&line, ' ', &manifest->parent) && cut_time(&line, ' ', &manifest->end_ns) &&
           cut_number(&line, ' ', &manifest->last_block) &&
           (!line.ptr || (cut_hex(&line, ' ', &manifest->name.location) &&
                          manifest->name.location && !line.ptr));
}

static bool parse_chunk(Slice line, ManifestFile *file) {
    Chunk chunk = {.offset = file->bytes};
    if (!cut_number(&line, ' ', &chunk.since) || !cut_number(&line, ' ', &chunk.bytes) ||
        !cut_hex(&line, ' ', &chunk.checksum) || chunk.bytes == 0 || chunk.bytes > CHUNK_BYTES_MAX)
        return false;
    if (line.ptr && (!cut_number(&line, ' ', &chunk.packed_bytes) || line.ptr ||
                     chunk.packed_bytes == 0 || chunk.packed_bytes >= chunk.bytes))
        return false;
    file->bytes += chunk.bytes;
    vec_push(&file->chunks, chunk);
    return true;
}

/* Only the group of a stream can be left out. */
static bool parse_left_out(Slice line, LeftOuts *list) {
    const uint32_t before = list->len ? list->at[list->len - 1].group : 0;
    uint64_t group, from;
    if (!cut_number(&line, ' ', &group) || !cut_number(&line, ' ', &from) || line.ptr ||
        group <= before || group >= OUTCOME_GROUP)
        return false;
    vec_push(list, ((LeftOut){(uint32_t)group, from}));
    return true;
}

static bool parse_line(Slice line, Manifest *manifest) {
    ManifestFile *last = manifest->files.len ? &manifest->files.at[manifest->files.len - 1] : NULL;
    ManifestFile file = {0};
    if (!last && slice_starts_with(line, LIT(WITHOUT)))
        return parse_left_out(slice_from_at(line, strlen(WITHOUT)), &manifest->left_out);
    if (!last && !manifest->members.len && !manifest->left_out.len &&
        slice_starts_with(line, LIT(MEMBERS))) {
        buf_printf(&manifest->members, "%.*s ", SLICE_ARG(slice_from_at(line, strlen(MEMBERS))));
        return slice_find(line, '\0') == line.len;
    }
    if (slice_starts_with(line, LIT(" ")))
        return last && parse_chunk(slice_from_at(line, 1), last);
    if (!cut_path(&line, ' ', '/', file.path) || !cut_hex(&line, ' ', &file.fingerprint) ||
        !cut_number(&line, ' ', &file.damages) || !cut_number(&line, ' ', &file.first_block) ||
        !cut_number(&line, ' ', &file.last_block) || line.ptr ||
        (last && compare_paths(last, &file) >= 0))
        return false;
    vec_push(&manifest->files, file);
    return true;
}

Status manifest_parse(Slice text, Manifest *out_manifest) {
    Manifest manifest = {0};
    Slice line;
    if (!checksum_line_cut(&text) || !slice_ends_with(text, LIT("\n")) ||
        !slice_cut(&text, '\n', &line) || !slice_starts_with(line, LIT(MAGIC)))
        return ERR_CORRUPT;
    if (!slice_equal(line, LIT(MAGIC "1")) && !slice_equal(line, LIT(MAGIC "2")) &&
        !slice_equal(line, LIT(MAGIC "3")))
        return ERR_VERSION;
    const unsigned version = (unsigned)(line.ptr[line.len - 1] - '0');
    bool is_good = slice_cut(&text, '\n', &line) && parse_head(line, &manifest);
    while (is_good && text.len && slice_cut(&text, '\n', &line))
        is_good = parse_line(line, &manifest);
    if (!is_good || version != lowest_version(&manifest)) {
        manifest_done(&manifest);
        return ERR_CORRUPT;
    }
    *out_manifest = manifest;
    return OK;
}

void manifest_done(Manifest *manifest) {
    for (size_t i = 0; i < manifest->files.len; i++)
        vec_done(&manifest->files.at[i].chunks);
    vec_done(&manifest->files);
    vec_done(&manifest->left_out);
    buf_done(&manifest->members);
    *manifest = (Manifest){0};
}
