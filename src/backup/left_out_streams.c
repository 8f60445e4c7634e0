#include "backup/left_out_streams.h"

#include "base/bytes.h"
#include "catalog/asset_facts.h"
#include "catalog/left_out_groups.h"
#include "catalog/store_summary.h"
#include "proto/json.h"

/* ---- a backup ---- */

/* While the log is searched: no entry has turned the stream's backups off. */
#define NOT_FOUND UINT64_MAX

/* end: the position behind the entry. */
static void note_config(LeftOuts *searched, uint64_t group, Slice json, LogPosition end) {
    const LeftOut *found = left_out_find(searched, group);

    if (found && !stored_config_has_backups_off(json))
        searched->at[found - searched->at].from = NOT_FOUND;
    else if (found && found->from == NOT_FOUND)
        searched->at[found - searched->at].from = end;
}

static void note_record(LeftOuts *searched, const Record *record, LogPosition end) {
    AssetFacts facts;

    if (record->type == RECORD_STREAM_CONFIG)
        note_config(searched, record->group, record->payload, end);
    if (record->type != RECORD_STREAM_PUT)
        return;
    Arena *arena = arena_new_small();
    if (asset_facts_read(record->payload, arena, &facts) == OK && !facts.is_update)
        note_config(searched, facts.group, facts.config, end);
    arena_free(arena);
}

static void search_segment(StoreScan *scan, LeftOuts *searched) {
    BlockHead previous;
    ScanBlock block;
    Record record;
    Slice records;
    size_t used;

    for (uint64_t at = 0; store_scan_next(scan, at, at ? &previous : NULL, &block);
         at = scan_block_end(&block)) {
        const uint64_t start = block.head.offset + block_records_at(&block.head);
        previous = block.head;
        if (store_scan_records(scan, &block, &records) != OK)
            continue;
        for (size_t k = 0; record_parse(slice_from_at(records, k), &record, &used) == OK; k += used)
            note_record(searched, &record, log_position_of(scan->segment, start + k + used));
    }
}

static Status search_log(StoreScan *scan, uint64_t from_segment, LeftOuts *searched) {
    Status status = store_scan_list(scan);

    for (size_t i = 0; i < scan->segments.len && status == OK; i++) {
        if (scan->segments.at[i] < from_segment)
            continue;
        status = store_scan_read(scan, scan->segments.at[i]);
        if (status == OK)
            search_segment(scan, searched);
        else if (status == ERR_NOT_FOUND) /* it has been recycled */
            status = OK;
    }
    return status;
}

Status left_out_streams_plan(StoreScan *scan, Slice groups, const Manifest *previous,
                             LeftOuts *out_list) {
    const uint64_t last_segment = manifest_last_segment(previous);
    LeftOuts searched = {0};

    for (uint32_t group; bytes_cut_u32(&groups, &group);) {
        const LeftOut *known = left_out_find(&previous->left_out, group);
        left_out_add(out_list, known ? *known : (LeftOut){group, NOT_FOUND});
        if (!known)
            left_out_add(&searched, (LeftOut){group, NOT_FOUND});
    }
    const Status status =
        searched.len && last_segment ? search_log(scan, last_segment, &searched) : OK;
    for (size_t i = 0; i < searched.len; i++) {
        const LeftOut one = searched.at[i];
        left_out_add(out_list, (LeftOut){one.group, one.from == NOT_FOUND ? 0 : one.from});
    }
    vec_done(&searched);
    return status;
}

/* ---- a restore ---- */

/* Finds the position behind the store's last record, without the padding of its block. */
static Status find_end(const char *dir, LogPosition *out_end) {
    StoreScan scan;
    BlockHead last;
    ScanBlock block;
    Status status = store_scan_open(dir, &scan);

    if (status != OK)
        return status;
    if (scan.segments.len)
        status = store_scan_read(&scan, scan.segments.at[scan.segments.len - 1]);
    *out_end = UINT64_MAX;
    for (uint64_t at = 0;
         status == OK && scan.segments.len && store_scan_next(&scan, at, at ? &last : NULL, &block);
         at = scan_block_end(&block)) {
        last = block.head;
        *out_end = log_position_of(last.segment, last.offset + block_records_at(&last) +
                                                     block_records_len(&last));
    }
    store_scan_done(&scan);
    return status;
}

static void write_note(Buf *out, const StreamSummary *stream) {
    json_go_escape(out, stream->account);
    buf_append_lit(out, " > ");
    json_go_escape(out, stream->name);
    buf_append_lit(out, " comes back empty and without consumers, as its backups were off\n");
}

Status left_out_streams_restore(const char *dir, Slice key, const LeftOuts *lacking,
                                LeftOuts *out_emptied, Buf *notes) {
    StoreSummary summary;
    LogPosition end = 0;
    Status status = store_summary_read(dir, key, NULL, &summary);

    if (status == OK && lacking->len)
        status = find_end(dir, &end);
    for (size_t i = 0; i < lacking->len; i++)
        if (lacking->at[i].from <= end)
            left_out_add(out_emptied, lacking->at[i]);
    for (size_t i = 0; i < summary.streams.len; i++) {
        const StreamSummary *stream = summary.streams.at[i];
        if (!store_summary_holds(&summary, stream, summary.store))
            continue;
        if (stream->has_backups_off)
            left_out_add(out_emptied, (LeftOut){stream->group});
        if (left_out_find(out_emptied, stream->group))
            write_note(notes, stream);
    }
    store_summary_done(&summary);
    if (status != OK)
        return lacking->len ? status : OK; /* else the store is whole as it is */
    return out_emptied->len ? left_out_empty_streams(dir, key, out_emptied) : OK;
}
