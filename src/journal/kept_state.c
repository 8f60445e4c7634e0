#include "journal/kept_state.h"

#include "journal/journal_private.h"

typedef struct Copy {
    KeptStates *states;
    CheckpointWriter *writer;
    Buf *replicas;
    bool is_whole;
} Copy;

/* A replica learns only as it applies its entries whether it has to go offline. */
bool kept_state_is_needed(const JournalGroup *group) {
    return group->offline ? !group->is_loss_accepted : group->index_applied < group->damaged_upto;
}

void kept_states_add(KeptStates *states, const JournalGroup *group) {
    map64_put(&states->groups, group->id, (void *)(uintptr_t)group->ops);
    for (uint64_t generation = group->rebuilt_from; generation < group->rebuilt_end; generation++)
        vec_push(&states->index_files, ((IndexFileName){group->id, generation}));
}

static void copy_replicas(const Copy *copy, Slice notes) {
    Record note;
    for (size_t used; record_parse(notes, &note, &used) == OK; notes = slice_from_at(notes, used))
        if (map64_get(&copy->states->groups, note.group))
            buf_append(copy->replicas, slice_first(notes, used));
}

static void on_state(void *cookie, uint32_t id, uint64_t index, Slice state) {
    const Copy *copy = cookie;
    const JournalGroup group = {.id = id, .ops = map64_get(&copy->states->groups, id)};

    if (copy->is_whole && id == CHECKPOINT_REPLICAS)
        copy_replicas(copy, state);
    if (!copy->is_whole || !group.ops)
        return;
    checkpoint_add(copy->writer, id, index, state);
    index_dir_note_needs(&copy->states->index_files, &group, state);
}

Status kept_states_copy(KeptStates *states, const JournalStore *store, CheckpointWriter *writer,
                        Buf *replicas, LogPosition *floor) {
    Copy copy = {states, writer, replicas, true};
    LogPosition previous = 0;

    if (states->groups.len == 0)
        return OK;
    Status status = checkpoint_load(store->dir, log_cipher(store->log), on_state, &copy,
                                    &(uint64_t){0}, &previous, &(unsigned){0}, &copy.is_whole);
    if (status == ERR_NOT_FOUND || (status == OK && !copy.is_whole)) {
        previous = log_position_of(1, 0); /* the log alone has everything, or nothing has */
        status = log_floor(store->log) <= previous ? OK : ERR_CORRUPT;
    }
    if (status == OK && previous < *floor)
        *floor = previous;
    return status;
}

void kept_states_done(KeptStates *states) {
    map64_done(&states->groups);
    vec_done(&states->index_files);
}
