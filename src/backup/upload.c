#include "backup/upload.h"

#include <errno.h>
#include <stdio.h>

#include "backup/left_out_streams.h"
#include "backup/transfers.h"
#include "base/hash.h"
#include "io/clock.h"
#include "io/memory_use.h"
#include "io/path_check.h"
#include "proto/lz4_block.h"
#include "store/format/checkpoint.h"
#include "store/format/path.h"
#include "store/tool/store_check_files.h"
#include "store/tool/store_snapshot.h"

enum {
    PASSES_MAX = 12, /* then the backup fails, and the next one goes on from there */
    MERGED_BYTES_MAX = 1024 * 1024,
};

typedef struct Upload {
    UploadRequest request;
    Target *target;
    StoreScan *scan;
    uint64_t since; /* of new chunks */
    Manifest known; /* of the previous pass, or else of the previous backup */
    Manifest made;
    LeftOuts left_out;
    bool lacks_wanted;       /* known has left out a stream that this backup has */
    uint64_t previous_block; /* the last of the previous backup */
    uint64_t parent;         /* as in Manifest */
    bool has_missed;         /* a segment of this pass */
    bool is_end_unreadable;  /* of the log */
    bool is_trial;           /* upload_try */
    uint64_t bytes_written;
    Buf buffer, packed;
    Transfers transfers;
} Upload;

static Status not_read(Upload *upload, Status status, const char *path) {
    return target_fail(upload->target, ERR_IO, "cannot read %s%s: %s", upload->scan->dir, path,
                       status == ERR_IO || status == ERR_FULL ? strerror(errno)
                                                              : status_text(status));
}

static ManifestFile file_named(const KeptFile *kept) {
    ManifestFile file = {0};
    Buf path = {0};
    kept_file_write(&path, kept);
    (void)snprintf(file.path, sizeof file.path, "%s", buf_text(&path));
    buf_done(&path);
    return file;
}

/* ---- chunks ---- */

static Status is_stored(Upload *upload, const char *path, const Chunk *chunk, bool *out_is) {
    const UploadRequest *request = &upload->request;
    Buf bytes = {0};
    *out_is = chunk_set_has(upload->request.stored, path, chunk);
    if (!*out_is || !request->is_repair)
        return target_check_stop(upload->target);
    Status status =
        repository_read_chunk(request->repository, request->series, path, chunk, &bytes);
    buf_done(&bytes);
    *out_is = status == OK;
    return repository_is_damage(status) ? OK : status;
}

/* Returns the bytes of the chunk's file. A corrupt bit costs all of a packed chunk and one record
 * of a plain one, so packing must save an eighth. Encryption leaves the padding of blocks as zeros.
 */
static Slice pack(Upload *upload, Slice bytes, Chunk *chunk) {
    char *packed = buf_reserve(&upload->packed, bytes.len);
    chunk->packed_bytes = lz4_block_write(bytes, packed, bytes.len - 1 - bytes.len / 8);
    return chunk->packed_bytes ? slice_from(packed, chunk->packed_bytes) : bytes;
}

/* Waits until at most `left` chunks are under way. */
static Status await_puts(Upload *upload, size_t left) {
    while (upload->transfers.count > left) {
        const ChunkTransfer *put = transfers_take(&upload->transfers);
        Buf name = {0};
        if (put->status != OK)
            return put->status;
        chunk_name_write(&name, put->path, &put->chunk);
        chunk_set_add(upload->request.stored, buf_slice(&name), put->bytes.len);
        upload->bytes_written += put->bytes.len;
        buf_done(&name);
    }
    return OK;
}

static Status put_chunk(Upload *upload, const char *path, const Chunk *chunk, Slice bytes) {
    if (upload->is_trial)
        return backup_room_check(upload->request.room, 0, upload->bytes_written += bytes.len);
    const Status status = backup_room_check(upload->request.room, upload->bytes_written, bytes.len);
    if (status != OK)
        return status;
    transfers_put(&upload->transfers, upload->request.series, path, chunk, bytes);
    return await_puts(upload, transfers_allowed(&upload->transfers, chunk));
}

/* A known chunk keeps its name and form, so one that is sent again also repairs earlier backups. */
static Status append_chunk(Upload *upload, ManifestFile *file, Slice bytes) {
    const ManifestFile *known = manifest_find(&upload->known, file->path);
    const Chunk *old =
        known && file->chunks.len < known->chunks.len ? &known->chunks.at[file->chunks.len] : NULL;
    Chunk chunk = {upload->since, file->bytes, bytes.len, hash_checksum(bytes.ptr, bytes.len)};
    const bool is_known = old && old->offset == chunk.offset && old->bytes == chunk.bytes &&
                          old->checksum == chunk.checksum;
    bool is_there;
    if (is_known)
        chunk = *old;
    else if (upload->request.may_pack)
        bytes = pack(upload, bytes, &chunk);
    Status status = is_stored(upload, file->path, &chunk, &is_there);
    if (status == OK && !is_there) {
        if (is_known && chunk.packed_bytes)
            bytes = pack(upload, bytes, &chunk);
        status = put_chunk(upload, file->path, &chunk, bytes);
    }
    vec_push(&file->chunks, chunk);
    file->bytes += chunk.bytes;
    return status;
}

/* Keeps the boundaries of known chunks. A small one is merged with what follows once that is as
 * large, so that a segment that grows slowly has few chunks. */
static Status send_bytes(Upload *upload, ManifestFile *file, Slice bytes) {
    const ManifestFile *known = manifest_find(&upload->known, file->path);
    size_t kept = known && known->bytes <= bytes.len ? known->chunks.len : 0;
    Status status = OK;
    for (; kept && !upload->request.is_repair; kept--) {
        const Chunk *last = &known->chunks.at[kept - 1];
        const uint64_t merged = bytes.len - last->offset;
        if (merged < 2 * last->bytes || merged > MERGED_BYTES_MAX ||
            !chunk_set_has(upload->request.stored, file->path, last))
            break;
    }
    for (size_t i = 0; file->bytes < bytes.len && status == OK; i++)
        status = append_chunk(upload, file,
                              slice_first(slice_from_at(bytes, file->bytes),
                                          i < kept ? known->chunks.at[i].bytes : CHUNK_BYTES_MAX));
    return status;
}

/* Takes a file over without reading it. False: it has to be read. */
static bool reuse(Upload *upload, const ManifestFile *known) {
    if (known->damages || upload->request.is_repair)
        return false;
    for (size_t i = 0; i < known->chunks.len; i++)
        if (!chunk_set_has(upload->request.stored, known->path, &known->chunks.at[i]))
            return false;
    ManifestFile file = *known;
    memset(&file.chunks, 0, sizeof file.chunks);
    for (size_t i = 0; i < known->chunks.len; i++)
        vec_push(&file.chunks, known->chunks.at[i]);
    vec_push(&upload->made.files, file);
    return true;
}

/* ---- segments ---- */

typedef enum SegmentChange {
    SEGMENT_SAME,
    SEGMENT_GROWN,
    SEGMENT_OTHER,
    SEGMENT_GONE
} SegmentChange;

/* Reads only the head of the last known block, which is chained to all before it, and the next. */
static SegmentChange find_change(const StoreScan *scan, const ManifestFile *known) {
    const uint64_t number = manifest_file_segment(known);
    CLEANUP(path_free) char *path = store_scan_path(scan, number);
    char bytes[BLOCK_HEAD_BYTES];
    SegmentChange change = SEGMENT_OTHER;
    BlockHead next;
    DiskFile *file;
    Status status = disk_open(path, DISK_READ, &file);
    if (status != OK)
        return status == ERR_NOT_FOUND ? SEGMENT_GONE : SEGMENT_OTHER;
    if (known->bytes >= sizeof bytes && known->bytes <= super_sealed_at(&scan->super, number) &&
        disk_read(file, bytes, sizeof bytes, known->bytes - sizeof bytes) == OK &&
        hash_checksum(bytes, sizeof bytes) == known->fingerprint)
        change = disk_read(file, bytes, sizeof bytes, known->bytes) == OK &&
                         block_head_parse(bytes, &next) && next.segment == number
                     ? SEGMENT_GROWN
                     : SEGMENT_SAME;
    disk_close(file);
    return change;
}

static bool reuse_segment(Upload *upload, uint64_t number) {
    const ManifestFile name = file_named(&(KeptFile){KEPT_SEGMENT, .number = number});
    const ManifestFile *known = manifest_find(&upload->known, name.path);
    return known && !upload->lacks_wanted && known->last_block < upload->known.last_block &&
           find_change(upload->scan, known) == SEGMENT_SAME && reuse(upload, known);
}

static Status send_segment(Upload *upload, const StoreSnapshot *snapshot, uint64_t number,
                           bool is_last) {
    StoreScan *scan = upload->scan;
    ManifestFile file = file_named(&(KeptFile){KEPT_SEGMENT, .number = number});
    LogWalk walk = {0};
    ScanBlock first;
    Status status = store_scan_read(scan, number);
    upload->has_missed |= status == ERR_NOT_FOUND;
    if (status != OK)
        return status == ERR_NOT_FOUND ? OK : not_read(upload, status, file.path);
    upload->has_missed |= store_snapshot_is_shortened(snapshot, scan);
    const uint64_t end = log_walk_segment(&walk, scan, is_last);
    if (is_last) {
        upload->made.end_ns = clock_wall_ns();
        upload->is_end_unreadable = store_scan_has_unreadable(scan, end, scan->bytes_len);
    }
    if (end == 0 || !store_scan_next(scan, 0, NULL, &first))
        return OK;
    file.fingerprint = hash_checksum(scan->bytes + end - BLOCK_HEAD_BYTES, BLOCK_HEAD_BYTES);
    file.damages = walk.damaged_blocks + (walk.durable > walk.last_block);
    file.first_block = first.head.number;
    file.last_block = walk.last_block;
    status = left_out_blank_segment(scan, end, &upload->left_out);
    status = status == OK ? send_bytes(upload, &file, slice_from(scan->bytes, end))
                          : not_read(upload, status, file.path);
    vec_push(&upload->made.files, file);
    return status;
}

/* The last segment is read at once, as it sets the backup's end. Of the others the oldest are
 * recycled first. */
static Status send_log(Upload *upload, const StoreSnapshot *snapshot) {
    const ScanNumbers *segments = &snapshot->segments;
    ScanNumbers changed = {0};
    if (segments->len == 0)
        return OK;
    for (size_t i = 0; i + 1 < segments->len; i++)
        if (!reuse_segment(upload, segments->at[i]))
            vec_push(&changed, segments->at[i]);
    Status status = send_segment(upload, snapshot, segments->at[segments->len - 1], true);
    for (size_t i = 0; i < changed.len && status == OK; i++)
        status = send_segment(upload, snapshot, changed.at[i], false);
    vec_done(&changed);
    return status;
}

/* ---- other files ---- */

/* Reads up to len bytes into upload->buffer. As in a segment, a page that the disk does not give
 * is damage of the file, and reads as zeros. */
static Status read_part(Upload *upload, const SnapshotFile *from, uint64_t at, uint64_t len,
                        ManifestFile *file) {
    len = from->bytes - at < len ? from->bytes - at : len;
    buf_clear(&upload->buffer);
    char *to = buf_reserve(&upload->buffer, len);
    const Status status = disk_read(from->file, to, len, at);
    upload->buffer.len = len;
    if (status != ERR_IO)
        return status == OK ? OK : not_read(upload, status, file->path);
    for (uint64_t page = 0; page < len; page += BLOCK_ALIGN) {
        const uint64_t bytes = len - page < BLOCK_ALIGN ? len - page : BLOCK_ALIGN;
        if (disk_read(from->file, to + page, bytes, at + page) == OK)
            continue;
        memset(to + page, 0, bytes);
        file->damages = 1;
    }
    return OK;
}

/* A checkpoint or an index file. Its first page has checksums of the rest. */
static Status send_open_file(Upload *upload, const SnapshotFile *from) {
    ManifestFile file = file_named(&from->name);
    const ManifestFile *known = manifest_find(&upload->known, file.path);
    const Buf *part = &upload->buffer;
    uint64_t checksum = 0;
    Status status = read_part(upload, from, 0, BLOCK_ALIGN, &file);
    if (status != OK)
        return status;
    file.fingerprint = hash_checksum(part->ptr, part->len);
    if (known && known->bytes == from->bytes && known->fingerprint == file.fingerprint &&
        reuse(upload, known))
        return OK;
    if (upload->has_missed) /* the next pass may have other files */
        return OK;
    const bool is_checkpoint = from->name.kind == KEPT_CHECKPOINT;
    file.damages |= is_checkpoint
                        ? checkpoint_check_head(buf_slice(part), from->bytes, &checksum) != OK
                        : from->name.kind == KEPT_INDEX_FILE &&
                              store_check_index_file(upload->scan->dir, &from->name) == ERR_CORRUPT;
    HashSum *sum = hash_sum_new();
    hash_sum_begin(sum);
    while (status == OK && file.bytes < from->bytes &&
           (status = read_part(upload, from, file.bytes, CHUNK_BYTES_MAX, &file)) == OK) {
        const Slice body = slice_from_at(buf_slice(part), file.bytes ? 0 : CHECKPOINT_HEAD_BYTES);
        hash_sum_add(sum, body.ptr, body.len);
        status = append_chunk(upload, &file, buf_slice(part));
    }
    file.damages |= is_checkpoint && hash_sum_end(sum) != checksum;
    hash_sum_free(sum);
    vec_push(&upload->made.files, file);
    return status;
}

/* It holds the file, its plain text, the states that stay and the result. */
static Status strip_checkpoint(Upload *upload, const SnapshotFile *from, ManifestFile *file,
                               Buf *out) {
    const uint64_t bytes = 4 * from->bytes;
    if (!memory_claim_when_free(bytes))
        return ERR_MEMORY;
    Status status = read_part(upload, from, 0, from->bytes, file);
    if (status == OK)
        status = left_out_strip_checkpoint(buf_slice(&upload->buffer), upload->scan->cipher,
                                           &upload->left_out, out);
    buf_done(&upload->buffer);
    memory_unclaim(bytes);
    return status;
}

/* A damaged one goes as it is. The fingerprint is that of the store's file. */
static Status send_stripped_checkpoint(Upload *upload, const SnapshotFile *from) {
    ManifestFile file = file_named(&from->name);
    const ManifestFile *known = manifest_find(&upload->known, file.path);
    const Buf *part = &upload->buffer;
    Buf stripped = {0};
    Status status = read_part(upload, from, 0, BLOCK_ALIGN, &file);
    if (status != OK)
        return status;
    file.fingerprint = hash_checksum(part->ptr, part->len);
    if ((known && !upload->lacks_wanted && known->fingerprint == file.fingerprint &&
         reuse(upload, known)) ||
        upload->has_missed)
        return OK;
    status = strip_checkpoint(upload, from, &file, &stripped);
    if (status != OK)
        return status == ERR_CORRUPT ? send_open_file(upload, from)
                                     : not_read(upload, status, file.path);
    status = send_bytes(upload, &file, buf_slice(&stripped));
    vec_push(&upload->made.files, file);
    buf_done(&stripped);
    return status;
}

/* The lowest floor of the snapshot's checkpoints. One that cannot be read counts as 0. */
static LogPosition lowest_floor(const StoreSnapshot *snapshot) {
    LogPosition lowest = UINT64_MAX;
    char head[CHECKPOINT_HEAD_BYTES];
    for (size_t i = 0; i < snapshot->files.len; i++) {
        const SnapshotFile *file = &snapshot->files.at[i];
        if (file->name.kind != KEPT_CHECKPOINT)
            continue;
        const LogPosition floor = disk_read(file->file, head, sizeof head, 0) == OK
                                      ? checkpoint_floor_in(slice_from(head, sizeof head))
                                      : 0;
        lowest = floor < lowest ? floor : lowest;
    }
    return lowest;
}

/* A checkpoint from before a stream was left out still has it, and needs its index files. */
static Status send_open_files(Upload *upload, const StoreSnapshot *snapshot) {
    const LogPosition floor = upload->left_out.len ? lowest_floor(snapshot) : 0;
    Status status = OK;
    for (size_t i = 0; i < snapshot->files.len && status == OK; i++) {
        const SnapshotFile *from = &snapshot->files.at[i];
        const LeftOut *owner = left_out_find(&upload->left_out, from->name.group);
        if (from->name.kind == KEPT_CHECKPOINT && upload->left_out.len)
            status = send_stripped_checkpoint(upload, from);
        else if (!owner || floor < owner->from)
            status = send_open_file(upload, from);
    }
    return status;
}

static Status send_small_file(Upload *upload, const SnapshotText *from) {
    ManifestFile file = {0};
    (void)snprintf(file.path, sizeof file.path, "%s", from->name);
    Status status = send_bytes(upload, &file, slice_from(from->text, from->len));
    vec_push(&upload->made.files, file);
    return status;
}

/* ---- passes ---- */

/* Whether blocks are missing between two segments, and neither recycling nor a restore explains it.
 */
static bool has_lost_blocks(const StoreScan *scan, const ManifestFile *before,
                            const ManifestFile *file) {
    const uint64_t previous = manifest_file_segment(file) - 1;
    if (file->first_block <= (before ? before->last_block : 0) + 1)
        return false;
    return before && manifest_file_segment(before) == previous
               ? previous >= scan->super.hole_end
               : !store_scan_may_be_recycled(scan, previous);
}

static bool has_gap(Upload *upload) {
    uint64_t reached = upload->previous_block;
    manifest_sort(&upload->made);
    for (size_t i = 0; i < upload->made.files.len; i++) {
        const ManifestFile *file = &upload->made.files.at[i];
        if (file->first_block > reached + 1)
            return true;
        reached = file->last_block > reached ? file->last_block : reached;
    }
    return upload->parent == 0;
}

/* The number makes the chunk differ from that of the previous backup. */
static Status mark_gap(Upload *upload) {
    char text[24];
    if (upload->since == 1 || !upload->request.may_pack || !has_gap(upload))
        return OK;
    return send_small_file(
        upload, &(SnapshotText){MANIFEST_GAP_FILE, text, u64_to_decimal(upload->since - 1, text)});
}

static void sum_up(Upload *upload, const StoreSnapshot *snapshot) {
    Manifest *made = &upload->made;
    const ManifestFile *before = NULL;
    bool is_damaged = upload->is_end_unreadable;
    manifest_sort(made);
    for (size_t i = 0; i < made->files.len; i++) {
        const ManifestFile *file = &made->files.at[i];
        made->name.bytes += file->bytes;
        is_damaged |= file->damages > 0;
        if (!manifest_file_segment(file))
            continue;
        is_damaged |= has_lost_blocks(upload->scan, before, file);
        made->last_block = file->last_block;
        before = file;
    }
    made->name.series = upload->request.series;
    made->name.time_ns = snapshot->time_ns;
    made->name.state =
        is_damaged || snapshot->durable > made->last_block ? BACKUP_DAMAGED : BACKUP_OK;
}

/* Removes what failed runs have sent of files that the store no longer has, so that the target
 * stays bounded while no backup succeeds. */
static Status remove_outdated(Upload *upload) {
    const UploadRequest *request = &upload->request;
    char path[MANIFEST_PATH_BYTES];
    Chunk chunk;
    Slice name;
    void *size;
    Status status = OK;
    for (size_t at = 0; status == OK && map_next(upload->request.stored, &at, &name, &size);) {
        if (!chunk_name_parse(name, path, &chunk) || chunk.since != upload->since)
            continue;
        CLEANUP(path_free) char *file = path_join(upload->scan->dir, path);
        if (path_state(file) != PATH_ABSENT)
            continue;
        status = target_remove(upload->target,
                               repository_chunk_path(request->repository, request->series, name));
        mem_free(map_remove(upload->request.stored, name));
    }
    return status;
}

/* Leaves its manifest in upload->known. */
static Status run_pass(Upload *upload) {
    StoreSnapshot snapshot;
    Status status = store_snapshot_open(upload->scan, MANIFEST_SMALL_FILES, &snapshot);
    upload->has_missed = status == ERR_AGAIN;
    if (status != OK)
        return status == ERR_AGAIN ? OK : not_read(upload, status, "");
    status = send_log(upload, &snapshot);
    if (status == OK)
        status = send_open_files(upload, &snapshot);
    for (size_t i = 0; i < snapshot.texts.len && status == OK && !upload->has_missed; i++)
        status = send_small_file(upload, &snapshot.texts.at[i]);
    if (status == OK)
        status = await_puts(upload, 0);
    if (status == OK && !upload->has_missed)
        status = mark_gap(upload);
    sum_up(upload, &snapshot);
    store_snapshot_close(&snapshot);
    manifest_done(&upload->known);
    upload->known = upload->made;
    upload->made = (Manifest){0};
    upload->lacks_wanted = false;
    return status;
}

/* False if the store has gone back since that backup, as with a snapshot of its disk. */
static bool continues(const StoreScan *scan, const Manifest *previous) {
    const ManifestFile *last =
        previous->files.len ? &previous->files.at[previous->files.len - 1] : NULL;
    if (!last || !manifest_file_segment(last))
        return false;
    const SegmentChange change = find_change(scan, last);
    return change == SEGMENT_GONE
               ? store_scan_may_be_recycled(scan, manifest_file_segment(last))
               : change != SEGMENT_OTHER ||
                     store_scan_is_shortened(scan, manifest_file_segment(last), last->bytes);
}

/* After a corrupt manifest everything is sent again. */
static Status read_previous(Upload *upload) {
    const UploadRequest *request = &upload->request;
    const BackupName *previous = repository_newest(request->repository, request->series);
    upload->since = previous ? previous->number + 1 : 1;
    if (!previous)
        return OK;
    const Status status = repository_read_manifest(request->repository, previous, &upload->known);
    upload->request.may_pack |= manifest_is_packed(&upload->known);
    return status == ERR_CORRUPT || status == TARGET_ARCHIVED ? OK : status;
}

static Status plan_left_out(Upload *upload) {
    const LeftOuts *before = &upload->known.left_out;
    const Status status = left_out_streams_plan(upload->scan, upload->request.left_out,
                                                &upload->known, &upload->left_out);
    for (size_t i = 0; i < before->len; i++)
        upload->lacks_wanted |= !left_out_find(&upload->left_out, before->at[i].group);
    return status == OK ? OK : not_read(upload, status, "log");
}

Status upload_run(const UploadRequest *request, uint64_t *out_bytes_written,
                  Manifest *out_manifest) {
    Upload upload = {*request, request->repository->target, request->scan, .has_missed = true,
                     .transfers = {request->repository}};
    Status status = read_previous(&upload);
    upload.previous_block = upload.known.last_block;
    upload.parent = continues(upload.scan, &upload.known) ? upload.known.name.number : 0;
    if (status == OK)
        status = plan_left_out(&upload);
    if (status == OK)
        status = remove_outdated(&upload);
    for (int i = 0; i < PASSES_MAX && status == OK && upload.has_missed; i++)
        status = run_pass(&upload);
    if (status == OK && upload.has_missed)
        status = target_fail(upload.target, ERR_BUSY,
                             "the store replaces its data faster than %s takes it",
                             target_name(upload.target));
    upload.known.parent = upload.parent;
    vec_done(&upload.known.left_out);
    upload.known.left_out = upload.left_out;
    if (status == OK)
        *out_manifest = upload.known;
    else
        manifest_done(&upload.known);
    *out_bytes_written += upload.bytes_written;
    transfers_done(&upload.transfers);
    buf_done(&upload.packed);
    buf_done(&upload.buffer);
    return status;
}

Status upload_try(const UploadRequest *request) {
    Upload upload = {*request, request->repository->target, request->scan, .is_trial = true};
    Status status = read_previous(&upload);
    if (status == OK)
        status = plan_left_out(&upload);
    if (status == OK)
        status = run_pass(&upload);
    manifest_done(&upload.known);
    vec_done(&upload.left_out);
    buf_done(&upload.packed);
    buf_done(&upload.buffer);
    return status;
}
