#include "check/check_command.h"

#include <stdio.h>
#include <string.h>

#include "base/bytes.h"
#include "base/map.h"
#include "base/mem.h"
#include "catalog/store_summary.h"
#include "check/store_needs.h"
#include "check/trial_start.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "stream/write/roster.h"

/* --- names of streams --- */

typedef struct Names {
    Map64 by_group; /* group -> owned text "<account> <stream>" */
} Names;

static void add_facts(Names *names, Slice key, Slice json) {
    uint32_t group = store_needs_group_of(json);
    if (group)
        mem_free(map64_put(&names->by_group, group, slice_to_text(key)));
}

static void on_record(void *cookie, const Record *record) {
    if (record->type == RECORD_STREAM_PUT)
        add_facts(cookie, record->subject, record->payload);
}

/* The catalog's state (catalog/catalog.c): version, last group, count, then key and
 * facts. */
static void on_state(void *cookie, uint32_t group, uint64_t index, Slice state) {
    uint32_t version, last, count, key_len, json_len;
    (void)index;
    if (group != 0 || !bytes_cut_u32(&state, &version) || !bytes_cut_u32(&state, &last) ||
        !bytes_cut_u32(&state, &count))
        return;
    while (count-- && bytes_cut_u32(&state, &key_len) && bytes_cut_u32(&state, &json_len) &&
           (uint64_t)key_len + json_len <= state.len) {
        add_facts(cookie, slice_first(state, key_len),
                  slice_first(slice_from_at(state, key_len), json_len));
        state = slice_from_at(state, (size_t)key_len + json_len);
    }
}

static void names_done(Names *names) {
    map64_done_with_values(&names->by_group);
}

/* "catalog", "<account> <stream>", or the number. */
static void write_group(Buf *out, const Names *names, uint64_t group) {
    const char *name = map64_get(&names->by_group, group);
    if (!name) /* a roster has the name of its stream */
        name = map64_get(&names->by_group, group & ~(uint64_t)ROSTER_GROUP_BIT);
    if (group == 0)
        buf_append_lit(out, "catalogue");
    else if (name)
        buf_append(out, slice_of_text(name));
    else
        buf_append_u64(out, group);
}

/* --- the report --- */

static void write_streams(Buf *out, const Names *names, const ScanNumbers *groups) {
    for (size_t k = 0; k < groups->len; k++) {
        Buf name = {0};
        write_group(&name, names, groups->at[k]);
        if (k)
            buf_append_char(out, ',');
        json_write_string(out, buf_slice(&name));
        buf_done(&name);
    }
}

static void write_numbers(Buf *out, const ScanNumbers *numbers) {
    for (size_t i = 0; i < numbers->len; i++)
        buf_printf(out, "%s%llu", i ? "," : "", (unsigned long long)numbers->at[i]);
}

static void write_json_runs(Buf *out, const StoreCheck *check, const Names *names) {
    bool is_first = true;
    for (size_t i = 0; i < check->runs.len; i++) {
        const StoreIndexFile *file = &check->runs.at[i];
        Buf name = {0};
        if (file->damage == NULL)
            continue;
        write_group(&name, names, file->group);
        buf_printf(
            out, "%s{\"file\":\"idx/%llu.%llu.run\",\"what\":\"%s\",\"offset\":%llu,\"stream\":",
            is_first ? "" : ",", (unsigned long long)file->group,
            (unsigned long long)file->generation, file->damage, (unsigned long long)file->offset);
        json_write_string(out, buf_slice(&name));
        json_add_bool(out, "rebuildable", file->is_rebuildable);
        if (file->has_markers)
            json_add_bool(out, "markers", true);
        buf_append_char(out, '}');
        buf_done(&name);
        is_first = false;
    }
}

static void write_json_damages(Buf *out, const StoreCheck *check, const Names *names) {
    for (size_t i = 0; i < check->damages.len; i++) {
        const StoreDamage *damage = &check->damages.at[i];
        buf_printf(out,
                   "%s{\"segment\":%llu,\"offset\":%llu,\"bytes\":%llu,\"what\":\"%s\","
                   "\"streams\":[",
                   i ? "," : "", (unsigned long long)damage->segment,
                   (unsigned long long)damage->offset, (unsigned long long)damage->bytes,
                   damage->what);
        write_streams(out, names, &damage->groups);
        buf_append_lit(out, "]}");
    }
}

static void write_json_losses(Buf *out, const StoreCheck *check, const Names *names) {
    buf_append_lit(out, ",\"bad_runs\":[");
    write_json_runs(out, check, names);
    buf_append_lit(out, "],\"damages\":[");
    write_json_damages(out, check, names);
    buf_append_char(out, ']');
}

static const char *super_word(const StoreCheck *check) {
    return check->is_super_lost ? "lost" : check->is_super_half ? "half" : "whole";
}

static const struct {
    const char *word, *line;
} START_TEXTS[] = {
    [START_NOT_TRIED] = {"not tried", "no start was tried"},
    [START_IN_USE] = {"not tried", "no start was tried: a server has the store open"},
    [START_WORKS] = {"works", "a trial start works"},
    [START_FAILS] = {"fails", "damaged: a trial start fails or needs a repair"},
};

static void write_json(Buf *out, const StoreCheck *check, const Names *names) {
    buf_printf(out,
               "{\"whole\":%s,\"segments\":%llu,\"blocks\":%llu,\"records\":%llu,"
               "\"last_block\":%llu,\"unfinished_bytes\":%llu,\"super\":\"%s\",\"checkpoints\":%zu,"
               "\"damaged_checkpoints\":%zu,\"runs\":%zu,%s\"bad_checkpoints\":[",
               store_check_is_whole(check) ? "true" : "false", (unsigned long long)check->segments,
               (unsigned long long)check->blocks, (unsigned long long)check->records,
               (unsigned long long)check->last_block, (unsigned long long)check->torn_bytes,
               super_word(check), check->checkpoints.len, check->bad_checkpoints.len,
               check->runs.len, check->is_locked ? "\"locked\":true," : "");
    write_numbers(out, &check->bad_checkpoints);
    buf_append_char(out, ']');
    write_json_losses(out, check, names);
    buf_printf(out, ",\"start\":\"%s\"", START_TEXTS[check->start].word);
    buf_append_lit(out, ",\"unknown_files\":[");
    for (size_t i = 0; i < check->unknown.len; i++) {
        if (i)
            buf_append_char(out, ',');
        json_write_string(out, slice_of_text(check->unknown.at[i]));
    }
    buf_printf(out, "],\"set_aside\":{\"files\":%llu,\"bytes\":%llu}",
               (unsigned long long)check->set_aside, (unsigned long long)check->set_aside_bytes);
}

static void write_text_damages(Buf *out, const StoreCheck *check, const Names *names) {
    for (size_t i = 0; i < check->runs.len; i++) {
        const StoreIndexFile *file = &check->runs.at[i];
        if (file->damage == NULL)
            continue;
        buf_printf(out, "damaged: idx/%llu.%llu.run: %s (", (unsigned long long)file->group,
                   (unsigned long long)file->generation, file->damage);
        write_group(out, names, file->group);
        if (!file->is_rebuildable)
            buf_append_lit(out, "): its positions are lost, so messages may be too\n");
        else if (file->has_markers)
            buf_append_lit(out,
                           "): a start rebuilds it, but may lose its markers of expired keys\n");
        else
            buf_append_lit(out, "): a start rebuilds it without loss\n");
    }
    for (size_t i = 0; i < check->damages.len; i++) {
        const StoreDamage *damage = &check->damages.at[i];
        buf_printf(out, "damaged: segment %llu offset %llu, %llu bytes: %s",
                   (unsigned long long)damage->segment, (unsigned long long)damage->offset,
                   (unsigned long long)damage->bytes, damage->what);
        for (size_t k = 0; k < damage->groups.len; k++) {
            buf_append(out, k ? LIT(", ") : LIT(" ("));
            write_group(out, names, damage->groups.at[k]);
        }
        buf_append(out, damage->groups.len ? LIT(")\n") : LIT("\n"));
    }
}

static void write_text(Buf *out, const StoreCheck *check, const Names *names,
                       const StoreSummary *summary) {
    buf_printf(out, "%llu segments, %llu blocks, %llu records, %zu checkpoints, %zu index runs\n",
               (unsigned long long)check->segments, (unsigned long long)check->blocks,
               (unsigned long long)check->records, check->checkpoints.len, check->runs.len);
    if (summary)
        store_summary_write_text(out, summary);
    if (check->is_locked)
        buf_append_lit(out,
                       "encrypted: the blocks' checksums are verified, the records could not be "
                       "looked into without the key, nor what the checkpoint refers to\n");
    if (check->torn_bytes)
        buf_printf(out, "an unfinished write at the end: not damage\n");
    for (size_t i = 0; i < check->unknown.len; i++)
        buf_printf(out, "unknown: %s\n", check->unknown.at[i]);
    if (check->set_aside)
        buf_printf(out, "bad/: %llu files, %llu bytes, of damage that was found before\n",
                   (unsigned long long)check->set_aside,
                   (unsigned long long)check->set_aside_bytes);
    if (check->is_super_half || check->is_super_lost)
        buf_printf(out, "damaged: %s of SUPER\n",
                   check->is_super_lost ? "both copies" : "one copy");
    for (size_t i = 0; i < check->bad_checkpoints.len; i++)
        buf_printf(out, "damaged: checkpoint.%llu\n",
                   (unsigned long long)check->bad_checkpoints.at[i]);
    write_text_damages(out, check, names);
    buf_printf(out, "%s\n", START_TEXTS[check->start].line);
    buf_append(out, store_check_is_whole(check) ? LIT("whole\n") : LIT("damaged\n"));
}

static Status look(const char *dir, Slice key, Names *names, StoreCheck *out_check) {
    const StoreVisitor visit = {.cookie = names, .state = on_state, .record = on_record};
    Status status = store_check(dir, key, &visit, out_check);
    if (status != OK)
        return status;
    status = store_needs_check(dir, key, NULL, &visit, out_check);
    if (status != OK)
        store_check_done(out_check);
    return status;
}

Status check_command_find_losses(const char *dir, Slice key, bool is_json,
                                 StoreLosses *out_losses) {
    Names names = {0};
    StoreCheck check = {0};
    const StoreVisitor visit = {.cookie = &names, .state = on_state};
    Status status = store_needs_check(dir, key, NULL, &visit, &check);
    *out_losses =
        (StoreLosses){.is_any = !store_check_is_whole(&check), .is_locked = check.is_locked};
    if (is_json)
        write_json_losses(&out_losses->report, &check, &names);
    else
        write_text_damages(&out_losses->report, &check, &names);
    store_check_done(&check);
    names_done(&names);
    return status;
}

/* A backup is restored, not started, and damage that is known needs no further proof. */
static Status try_start(const char *dir, Slice key, const StoreSummary *summary,
                        StoreCheck *check) {
    const bool lacks_key = summary->cipher != CIPHER_NONE && key.len == 0;
    if (summary->is_backup || lacks_key || !store_check_is_whole(check))
        return OK;
    const Status status = trial_start(dir, key);
    if (status != OK && status != ERR_BUSY && status != ERR_CORRUPT)
        return status;
    check->start = status == OK ? START_WORKS : status == ERR_BUSY ? START_IN_USE : START_FAILS;
    return OK;
}

Status check_command_write(const char *dir, Slice key, bool is_json, Buf *out_report,
                           int *out_code) {
    StoreCheck check;
    Names names = {0};
    Buf out = {0};
    Status status = look(dir, key, &names, &check);
    if (status != OK) {
        names_done(&names);
        return status;
    }
    StoreSummary summary;
    const bool has_summary = store_summary_read(dir, key, NULL, &summary) == OK;
    status = try_start(dir, key, &summary, &check);
    if (is_json) {
        write_json(&out, &check, &names);
        if (summary.time_ns)
            json_add_time(&out, "time", summary.time_ns);
        store_summary_write_json(&out, &summary, has_summary);
        buf_append_lit(&out, "}\n");
    } else {
        write_text(&out, &check, &names, has_summary ? &summary : NULL);
    }
    store_summary_done(&summary);
    if (status == OK) {
        buf_append(out_report, buf_slice(&out));
        *out_code = store_check_is_whole(&check) ? STORE_WHOLE : STORE_DAMAGED;
    }
    buf_done(&out);
    store_check_done(&check);
    names_done(&names);
    return status;
}
