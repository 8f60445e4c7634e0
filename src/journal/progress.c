#include "journal/progress.h"

#include "base/mem.h"

void journal_progress_init(JournalProgress *progress) {
    progress->try_lock = try_lock_new();
}

void journal_progress_done(JournalProgress *progress) {
    journal_progress_forget(progress);
    try_lock_free(progress->try_lock);
    progress->try_lock = NULL;
}

void journal_progress_enter(JournalProgress *progress, JournalStage stage) {
    if (progress == NULL)
        return;
    atomic_count_set(&progress->done, 0);
    atomic_count_set(&progress->total, 0);
    atomic_count_publish(&progress->stage, stage);
}

/* --- names --- */

static bool begin(JournalProgress *progress) {
    if (progress == NULL || progress->try_lock == NULL)
        return false;
    try_lock_take(progress->try_lock);
    return true;
}

static void end(JournalProgress *progress) {
    try_lock_release(progress->try_lock);
}

void journal_progress_expect(JournalProgress *progress, Slice name) {
    if (!begin(progress))
        return;
    if (map_get(&progress->waiting, name) == NULL) {
        char *copy = slice_to_text(name);
        (void)map_put(&progress->waiting, slice_from(copy, name.len), copy);
    }
    end(progress);
}

void journal_progress_drop(JournalProgress *progress, Slice name) {
    if (!begin(progress))
        return;
    mem_free(map_remove(&progress->waiting, name));
    end(progress);
}

void journal_progress_forget(JournalProgress *progress) {
    if (!begin(progress))
        return;
    map_done_with_values(&progress->waiting);
    progress->waiting = (Map){0};
    end(progress);
}

bool journal_progress_waits_for(JournalProgress *progress, Slice name) {
    if (!begin(progress))
        return false;
    bool waits = map_get(&progress->waiting, name) != NULL;
    end(progress);
    return waits;
}

size_t journal_progress_names(JournalProgress *progress, size_t max, Buf *out) {
    if (!begin(progress))
        return 0;
    Slice key;
    void *name;
    size_t count = progress->waiting.len, left = max;
    for (size_t at = 0; left > 0 && map_next(&progress->waiting, &at, &key, &name); left--) {
        buf_append(out, key);
        buf_append_char(out, '\n');
    }
    end(progress);
    return count;
}

/* --- the stage --- */

void journal_progress_write(const JournalProgress *progress, Buf *out) {
    unsigned long long done = atomic_count_get(&progress->done),
                       total = atomic_count_get(&progress->total);
    switch ((JournalStage)atomic_count_observe(&progress->stage)) {
    case STAGE_OPENING:
        buf_append_lit(out, "opening the store");
        break;
    case STAGE_TAKEOVER:
        buf_printf(out, "taking over the store of nats-server, %llu of %llu MB read",
                   done / 1000000, total / 1000000);
        break;
    case STAGE_CHECKPOINT:
        buf_printf(out, "loading the checkpoint, %llu streams so far", done);
        break;
    case STAGE_LOG:
        if (total)
            buf_printf(out, "reading the log, segment %llu of %llu",
                       done < total ? done + 1 : total, total);
        else
            buf_append_lit(out, "looking for the end of the log");
        break;
    case STAGE_STARTING:
        buf_append_lit(out, "starting the streams");
        break;
    case STAGE_READY:
        buf_append_lit(out, "ready");
        break;
    }
}
