#include "check/store_needs.h"

#include "base/bytes.h"
#include "base/map.h"
#include "base/sort.h"
#include "proto/json.h"
#include "store/format/checkpoint.h"
#include "store/format/cipher_copy.h"
#include "store/format/path.h"
#include "stream/lifecycle/stream_save.h"
#include "stream/write/roster.h"
#include "stream/write/stream_group.h"

enum { CATALOG_GROUP = 0, TRIES = 5 };

/* A segment that ends before the last record that a stream has in it. */
typedef struct Lack {
    uint32_t group;
    uint64_t segment;
} Lack;

typedef struct Needs {
    StoreScan scan;
    const StoreVisitor *visit;
    Map64 last;    /* of one stream: segment -> its last position there */
    Map64 reached; /* segment -> a position up to which its blocks are known to reach */
    VEC(Lack) lacks;
    VEC(StoreIndexFile) lost_index_files, files_with_markers;
    Map64 gone;    /* streams that may have left this server since the checkpoint */
    Map64 deleted; /* those of them that certainly have */
    bool may_all_be_gone;
} Needs;

uint32_t store_needs_group_of(Slice json) {
    Slice name, value;
    uint64_t group;
    if (json_check(json, &(size_t){0}, false, NULL) != OK || json.len == 0 || json.ptr[0] != '{')
        return 0;
    for (size_t at = 0; json_next_member(json, &at, &name, &value);)
        if (slice_equal(name, LIT("group")) && slice_parse_u64(value, &group) == OK)
            return group <= UINT32_MAX ? (uint32_t)group : 0;
    return 0;
}

/* --- the checkpoint --- */

static void on_position(void *cookie, LogPosition place) {
    Needs *needs = cookie;
    uint64_t segment = log_position_segment(place);
    place = log_position_of(segment, log_position_offset(place)); /* without flags */
    if (segment && place > (uintptr_t)map64_get(&needs->last, segment))
        map64_put(&needs->last, segment, (void *)(uintptr_t)place);
}

static void note_lacks(Needs *needs, uint32_t group) {
    uint64_t segment;
    void *place;
    for (size_t at = 0; map64_next(&needs->last, &at, &segment, &place);) {
        if ((uintptr_t)place <= (uintptr_t)map64_get(&needs->reached, segment))
            continue;
        if (store_scan_has_position(&needs->scan, (uintptr_t)place))
            map64_put(&needs->reached, segment, place);
        else
            vec_push(&needs->lacks, ((Lack){group, segment}));
    }
    map64_done(&needs->last);
}

static void on_state(void *cookie, uint32_t group, uint64_t index, Slice state) {
    Needs *needs = cookie;
    if (needs->visit->state)
        needs->visit->state(needs->visit->cookie, group, index, state);
    if (group == CATALOG_GROUP || group >= ROSTER_GROUP_BIT)
        return;
    CLEANUP(path_free) char *dir = path_join(needs->scan.dir, "idx");
    StatePositions positions = {.folder = {dir, group}, .each = on_position, .cookie = needs};
    (void)stream_saved_positions(state, &positions); /* a start deals with what makes no sense */
    for (size_t i = 0; i < positions.lost.len; i++) {
        StoreIndexFile file = {.group = group, .generation = positions.lost.at[i]};
        CLEANUP(path_free) char *path = index_folder_path(positions.folder, file.generation);
        file.damage = path_file_bytes(path, &(uint64_t){0}) == ERR_NOT_FOUND ? "missing" : "places";
        vec_push(&needs->lost_index_files, file);
    }
    if (positions.lost.len) { /* their positions files may tell which segments they need */
        positions.folder.store_dir = needs->scan.dir;
        (void)stream_saved_positions(state, &positions);
    }
    for (size_t i = 0; i < positions.with_markers.len; i++)
        vec_push(&needs->files_with_markers,
                 ((StoreIndexFile){.group = group, .generation = positions.with_markers.at[i]}));
    note_lacks(needs, group);
}

/* Reads the one that a start or a restore takes. *out_generation = 0: none is whole. *out_floor is
 * untouched if the one that was listed is gone. */
static Status read_checkpoint(Needs *needs, uint64_t *out_generation, LogPosition *out_floor) {
    const StoreScan *scan = &needs->scan;
    for (size_t i = scan->checkpoints.len; i-- > 0;) {
        *out_generation = scan->checkpoints.at[i];
        if (scan->mark_status == OK && *out_generation > scan->mark.checkpoint)
            continue; /* of a run that did not finish */
        Status status =
            checkpoint_read(scan->dir, *out_generation, scan->cipher, on_state, needs, out_floor);
        if (status != ERR_CORRUPT && status != ERR_IO && status != ERR_VERSION)
            return status == ERR_NOT_FOUND ? OK : status;
    }
    *out_generation = 0;
    return OK;
}

/* --- the log behind it --- */

static void on_catalog_record(Needs *needs, const Record *record) {
    Slice payload = record->payload;
    uint32_t group;
    if (record->type == RECORD_STREAM_DELETE && bytes_cut_u32(&payload, &group)) {
        map64_put(&needs->gone, group, needs);
        map64_put(&needs->deleted, group, needs);
    }
    if (record->type == RECORD_ASSIGNMENT)
        map64_put(&needs->gone, store_needs_group_of(payload), needs);
    needs->may_all_be_gone |= record->type == RECORD_SNAPSHOT;
}

static void read_block(Needs *needs, const ScanBlock *block) {
    Slice rest;
    Record record;
    size_t used;
    if (store_scan_records(&needs->scan, block, &rest) != OK)
        return;
    for (; record_parse(rest, &record, &used) == OK; rest = slice_from_at(rest, used))
        if (record.group == CATALOG_GROUP)
            on_catalog_record(needs, &record);
}

/* The segments of a stream that leaves are recycled at once, while checkpoints still name them. */
static Status find_gone_streams(Needs *needs, LogPosition floor) {
    StoreScan *scan = &needs->scan;
    Status status = store_scan_list(scan);
    for (size_t i = 0; i < scan->segments.len && status == OK; i++) {
        ScanBlock block;
        BlockHead previous;
        if (scan->segments.at[i] < log_position_segment(floor) ||
            store_scan_read(scan, scan->segments.at[i]) != OK)
            continue;
        for (uint64_t at = 0; store_scan_next(scan, at, at ? &previous : NULL, &block);) {
            previous = block.head;
            at = scan_block_end(&block);
            if (log_position_of(scan->segment, at) > floor)
                read_block(needs, &block);
        }
    }
    return status;
}

/* The first recycled segment that a replay from floor would skip; 0: there is none. */
static uint64_t find_recycled(const StoreScan *scan, LogPosition floor) {
    uint64_t next = floor ? log_position_segment(floor) : 1;
    for (size_t i = 0; i < scan->segments.len; i++) {
        while (super_sealed_at(&scan->super, next) == 0) /* copies lack empty segments */
            next++;
        if (scan->segments.at[i] > next)
            return next < log_position_segment(scan->super.floor) ? next : 0;
        next += scan->segments.at[i] == next;
    }
    return 0;
}

/* No restore works if all checkpoints are lost or outdated. This needs no key. floor: of the
 * checkpoint that was read, or 0. ERR_AGAIN: a running server has dropped one meanwhile. */
static Status check_coverage(const StoreScan *scan, LogPosition floor, StoreCheck *check) {
    StoreDamage damage = {.segment = find_recycled(scan, floor),
                          .what = "recycled, and no checkpoint covers it"};
    for (size_t i = scan->checkpoints.len; damage.segment && i-- > 0;) {
        const Status status =
            checkpoint_read(scan->dir, scan->checkpoints.at[i], NULL, NULL, NULL, &floor);
        if (status == ERR_NOT_FOUND)
            return ERR_AGAIN;
        if (status == OK && find_recycled(scan, floor) == 0)
            return OK;
    }
    if (damage.segment)
        vec_push(&check->damages, damage);
    return OK;
}

/* --- the result --- */

static int compare_lacks(const void *a, const void *b) {
    return compare_u64(&((const Lack *)a)->segment, &((const Lack *)b)->segment);
}

static bool is_gone(const Needs *needs, uint64_t group) {
    return needs->may_all_be_gone || map64_get(&needs->gone, group);
}

static void report(Needs *needs, StoreCheck *check) {
    sort_vec(&needs->lacks, compare_lacks);
    for (size_t i = 0; i < needs->lacks.len; i++) {
        const Lack *lack = &needs->lacks.at[i];
        if (!is_gone(needs, lack->group))
            store_damage_add_group(store_check_add_loss(check, &needs->scan, lack->segment),
                                   lack->group);
        else if (!map64_get(&needs->deleted, lack->group))
            check->has_unchecked = true;
    }
    for (size_t i = 0; i < needs->lost_index_files.len; i++)
        store_check_add_index_file(check, needs->lost_index_files.at[i]);
}

static bool has_checkpoint(const StoreScan *scan, uint64_t generation) {
    CLEANUP(path_free) char *path = path_numbered(scan->dir, "checkpoint.", generation, "");
    return path_file_bytes(path, &(uint64_t){0}) != ERR_NOT_FOUND;
}

/* ERR_AGAIN: a running server has dropped the checkpoint meanwhile, and with it what it needed. */
static Status look(Needs *needs, StoreCheck *check) {
    uint64_t generation;
    LogPosition floor = 0;
    Status status = read_checkpoint(needs, &generation, &floor);
    check->is_locked |= status == ERR_DENIED;
    if (status == ERR_DENIED || (status == OK && generation == 0))
        return check_coverage(&needs->scan, 0, check);
    if (status != OK)
        return status;
    if (needs->lacks.len)
        status = find_gone_streams(needs, floor);
    bool is_suspect = needs->lacks.len || needs->lost_index_files.len || floor == 0;
    if (status == OK && is_suspect && !has_checkpoint(&needs->scan, generation))
        return ERR_AGAIN;
    if (status == OK)
        status = check_coverage(&needs->scan, floor, check);
    if (status == OK)
        report(needs, check);
    return status;
}

static void ignore_position(void *cookie, uint64_t seq, LogPosition place) {
    (void)cookie;
    (void)seq;
    (void)place;
}

static bool has_markers(const Needs *needs, const StoreIndexFile *file) {
    for (size_t i = 0; i < needs->files_with_markers.len; i++) {
        const StoreIndexFile *other = &needs->files_with_markers.at[i];
        if (other->group == file->group && other->generation == file->generation)
            return true;
    }
    return false;
}

static void find_rebuildable(const Needs *needs, StoreCheck *check) {
    const char *store_dir = needs->scan.dir;
    CLEANUP(path_free) char *dir = path_join(store_dir, "idx");
    for (size_t i = 0; i < check->runs.len; i++) {
        StoreIndexFile *file = &check->runs.at[i];
        const IndexFolder folder = {dir, (uint32_t)file->group, store_dir};
        const IndexLayout layout = {.files = {{file->generation}, 1}};
        file->is_rebuildable =
            file->damage && index_stack_read_places(folder, &layout, 0, ignore_position, NULL) == 0;
        file->has_markers = file->damage && has_markers(needs, file);
    }
}

static void needs_done(Needs *needs) {
    store_scan_done(&needs->scan);
    map64_done(&needs->reached);
    map64_done(&needs->gone);
    map64_done(&needs->deleted);
    vec_done(&needs->lacks);
    vec_done(&needs->lost_index_files);
    vec_done(&needs->files_with_markers);
}

Status store_needs_check(const char *dir, Slice key, const Cipher *cipher,
                         const StoreVisitor *visit, StoreCheck *check) {
    Status status = ERR_AGAIN;
    for (int i = 0; i < TRIES && status == ERR_AGAIN; i++) {
        Needs needs = {.visit = visit};
        status = store_scan_open(dir, &needs.scan);
        if (status == OK && key.len)
            status = store_scan_unlock(&needs.scan, key);
        else if (status == OK)
            needs.scan.cipher = cipher_copy(cipher);
        if (status == OK)
            status = look(&needs, check);
        if (status == OK)
            find_rebuildable(&needs, check);
        needs_done(&needs);
    }
    return status;
}
