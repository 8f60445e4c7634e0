/* What a backup's target gives: manifests, names and S3 listings. What parses is written back as it
 * was, and no path leads out of its folder. */
#include <assert.h>

#include "backup/manifest.h"
#include "backup/s3_listing.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_name(void *cookie, const TargetEntry *entry) {
    char path[MANIFEST_PATH_BYTES];
    BackupName name;
    Chunk chunk;
    HistoryMark mark;
    ScheduleMark schedule;
    Buf again = {0};
    assert(slice_find(entry->name, '/') == entry->name.len);
    if (backup_name_parse(entry->name, &name))
        backup_name_write(&again, &name);
    else if (chunk_name_parse(entry->name, path, &chunk))
        chunk_name_write(&again, path, &chunk);
    else if (history_mark_parse(entry->name, &mark))
        history_mark_write(&again, &mark);
    else if (schedule_mark_parse(entry->name, &schedule))
        schedule_mark_write(&again, &schedule);
    assert(again.len == 0 || slice_equal(buf_slice(&again), entry->name));
    buf_done(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    Buf text = {0}, again = {0}, token = {0};
    Manifest manifest;
    buf_append_bytes(&text, data, size);
    (void)!s3_listing_parse(buf_slice(&text), LIT("p/"), check_name, NULL, &token);
    checksum_line_append(&text);
    if (manifest_parse(buf_slice(&text), &manifest) == OK) {
        for (size_t i = 0; i < manifest.files.len; i++) {
            const ManifestFile *file = &manifest.files.at[i];
            assert(!strstr(file->path, "..") && manifest_find(&manifest, file->path) == file);
        }
        manifest_write(&again, &manifest);
        assert(slice_equal(buf_slice(&again), buf_slice(&text)));
        manifest_done(&manifest);
    }
    buf_done(&text);
    buf_done(&again);
    buf_done(&token);
    return 0;
}
