/* Groups whose entries wait before they are appended: behind a pause, a reserved slot or a lock. */
#include <string.h>

#include "base/mem.h"
#include "journal/journal_private.h"
#include "journal/lock_wait.h"
#include "journal/queued_pause.h"

typedef enum HeldKind {
    HELD_ENTRY,
    HELD_NOTE,
    HELD_RESERVED,
    HELD_HOLD,
    HELD_QUEUED,
    HELD_LOCK
} HeldKind;

typedef struct HeldEntry {
    Link link; /* in GroupPause.waiting */
    HeldKind kind;
    Task *at_front;         /* HELD_RESERVED */
    QueuedPause *undrained; /* HELD_QUEUED; NULL: its owner was told */
    uint64_t key, since_ns; /* HELD_LOCK */
    Record record;
    ProposalContext context;
    bool is_small;
    char bytes[];
} HeldEntry;

/* NULL: nothing waits. */
static HeldEntry *first_of(const JournalGroup *group) {
    const GroupPause *pause = group->pause;
    return pause && !list_is_empty(&pause->waiting)
               ? CONTAINER_OF(pause->waiting.next, HeldEntry, link)
               : NULL;
}

static HeldEntry *push(Journal *journal, JournalGroup *group, HeldKind kind, size_t bytes) {
    if (!group->pause) {
        group->pause = mem_zalloc(sizeof *group->pause);
        group->pause->group = group;
        list_init(&group->pause->waiting);
        list_push_back(&journal->pauses, &group->pause->link);
    }
    HeldEntry *entry = mem_alloc(sizeof *entry + bytes);
    *entry = (HeldEntry){.kind = kind};
    list_push_back(&group->pause->waiting, &entry->link);
    group->held += kind != HELD_HOLD;
    group->in_flight += kind != HELD_HOLD;
    return entry;
}

static void take_out(JournalGroup *group, HeldEntry *entry) {
    list_remove(&entry->link);
    group->held -= entry->kind != HELD_HOLD;
    group->in_flight -= entry->kind != HELD_HOLD;
}

static void end(JournalGroup *group) {
    list_remove(&group->pause->link);
    mem_free(group->pause);
    group->pause = NULL;
}

void journal_keep_held(Journal *journal, JournalGroup *group, const Record *draft,
                       const ProposalContext *context, bool is_small, bool is_note) {
    ProposalContext given = context ? *context : (ProposalContext){0};
    HeldEntry *entry =
        push(journal, group, is_note ? HELD_NOTE : HELD_ENTRY, proposal_bytes(draft, &given));
    entry->record = *draft;
    entry->context = given;
    entry->is_small = is_small;
    proposal_keep(&entry->record, &entry->context, entry->bytes);
}

size_t proposal_bytes(const Record *draft, const ProposalContext *context) {
    return draft->subject.len + draft->headers.len + draft->payload.len + context->data.len;
}

void proposal_keep(Record *draft, ProposalContext *context, char *to) {
    Slice *const parts[] = {&draft->subject, &draft->headers, &draft->payload, &context->data};
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        if (parts[i]->len)
            memcpy(to, parts[i]->ptr, parts[i]->len);
        parts[i]->ptr = to;
        to += parts[i]->len;
    }
}

void journal_append_past_pause(Journal *journal, JournalGroup *group, const Record *draft,
                               const ProposalContext *context, bool is_small) {
    GroupPause *pause = group->pause;
    group->pause = NULL;
    journal_append(journal, group, draft, context, is_small);
    group->pause = pause;
}

/* Appends what waits up to the next obstacle, and returns that. NULL: nothing waits any more. */
static HeldEntry *go_on(Journal *journal, JournalGroup *group) {
    GroupPause *pause = group->pause;
    HeldEntry *entry;
    while ((entry = first_of(group)) && (entry->kind == HELD_ENTRY || entry->kind == HELD_NOTE)) {
        take_out(group, entry);
        group->pause = NULL;
        if (entry->kind == HELD_NOTE)
            journal_note(journal, group, &entry->record, &entry->context, entry->is_small);
        else
            journal_append(journal, group, &entry->record, &entry->context, entry->is_small);
        group->pause = pause;
        mem_free(entry);
    }
    if (!entry)
        end(group);
    return entry;
}

static void go_on_without(Journal *journal, JournalGroup *group, HeldEntry *obstacle) {
    take_out(group, obstacle);
    mem_free(obstacle);
    const HeldEntry *next = go_on(journal, group);
    if (next && (next->kind == HELD_HOLD || next->kind == HELD_QUEUED))
        journal_check_pauses(journal);
}

void journal_refuse_held(Journal *journal, JournalGroup *group) {
    if (!group->pause)
        return;
    LIST_FOR_EACH(link, &group->pause->waiting) {
        HeldEntry *entry = CONTAINER_OF(link, HeldEntry, link);
        if (entry->kind != HELD_ENTRY)
            continue;
        take_out(group, entry);
        journal_append_past_pause(journal, group, &entry->record, &entry->context, entry->is_small);
        mem_free(entry);
    }
}

void journal_drop_pause(JournalGroup *group) {
    for (HeldEntry *entry; (entry = first_of(group)); mem_free(entry)) {
        take_out(group, entry);
        if (entry->kind == HELD_ENTRY || entry->kind == HELD_NOTE)
            group->ops->refused(group, &entry->record, &entry->context, ERR_CLOSED);
    }
    end(group);
}

/* --- holds --- */

void journal_pause(Journal *journal, JournalGroup *group,
                   void (*drained)(JournalGroup *group, void *cookie), void *cookie) {
    ASSERT_HOME(journal);
    ASSERT(!journal_is_paused(group));
    HeldEntry *hold = push(journal, group, HELD_HOLD, 0);
    group->pause->hold = hold;
    group->pause->drained = drained;
    group->pause->cookie = cookie;
    journal_check_pauses(journal);
}

bool journal_is_paused(const JournalGroup *group) {
    return group->pause && group->pause->hold;
}

static GroupPause *next_drained(Journal *journal) {
    LIST_FOR_EACH(link, &journal->pauses) {
        GroupPause *pause = CONTAINER_OF(link, GroupPause, link);
        const JournalGroup *group = pause->group;
        const HeldEntry *first = first_of(group);
        if (first && group->in_flight == group->held &&
            (first->undrained || (pause->drained && first == pause->hold)))
            return pause;
    }
    return NULL;
}

/* From the start each time: a callback may change the list. */
void journal_check_pauses(Journal *journal) {
    for (GroupPause *pause; (pause = next_drained(journal));) {
        HeldEntry *first = first_of(pause->group);
        QueuedPause *queued = first->undrained;
        if (queued) {
            first->undrained = NULL;
            queued->drained(queued);
            continue;
        }
        void (*drained)(JournalGroup *group, void *cookie) = pause->drained;
        pause->drained = NULL;
        drained(pause->group, pause->cookie);
    }
}

static void go_on_after_pause(Journal *journal, JournalGroup *group, HeldEntry *pause) {
    go_on_without(journal, group, pause);
    if (journal_is_reserved_first(group))
        worker_run_next_turn(journal->home, first_of(group)->at_front);
}

void journal_resume(Journal *journal, JournalGroup *group) {
    ASSERT_HOME(journal);
    ASSERT(journal_is_paused(group));
    HeldEntry *hold = group->pause->hold;
    group->pause->hold = NULL;
    group->pause->drained = NULL;
    go_on_after_pause(journal, group, hold);
}

void journal_queue_pause(Journal *journal, JournalGroup *group, QueuedPause *pause) {
    ASSERT_HOME(journal);
    ASSERT(!pause->held);
    pause->held = push(journal, group, HELD_QUEUED, 0);
    pause->held->undrained = pause;
    journal_check_pauses(journal);
}

void journal_end_pause(Journal *journal, JournalGroup *group, QueuedPause *pause) {
    HeldEntry *held = pause->held;

    ASSERT_HOME(journal);
    pause->held = NULL;
    if (held)
        go_on_after_pause(journal, group, held);
}

void journal_forget_pause(JournalGroup *group, QueuedPause *pause) {
    take_out(group, pause->held);
    mem_free(pause->held);
    pause->held = NULL;
}

/* --- reserved slots --- */

void journal_reserve_slot(Journal *journal, JournalGroup *group, Task *at_front) {
    ASSERT_HOME(journal);
    push(journal, group, HELD_RESERVED, 0)->at_front = at_front;
}

bool journal_is_reserved_first(const JournalGroup *group) {
    const HeldEntry *first = first_of(group);
    return first && first->kind == HELD_RESERVED;
}

void journal_leave_slot(Journal *journal, JournalGroup *group) {
    ASSERT_HOME(journal);
    ASSERT(journal_is_reserved_first(group));
    go_on_without(journal, group, first_of(group));
}

/* --- locks --- */

void journal_lock(Journal *journal, JournalGroup *group, uint64_t key) {
    ASSERT_HOME(journal);
    HeldEntry *lock = push(journal, group, HELD_LOCK, 0);
    lock->key = key;
    lock->since_ns = journal->home->now_ns;
}

static bool is_lock(const HeldEntry *entry, uint64_t key) {
    return entry && entry->kind == HELD_LOCK && entry->key == key;
}

void journal_lock_first(Journal *journal, JournalGroup *group, uint64_t key) {
    if (is_lock(first_of(group), key))
        return;
    HeldEntry *lock = push(journal, group, HELD_LOCK, 0);
    lock->key = key;
    list_remove(&lock->link);
    list_push_front(&group->pause->waiting, &lock->link);
}

/* A pause that is first now drains after the current entry, when the journal checks all pauses. */
static void go_on_after_lock(Journal *journal, JournalGroup *group) {
    const HeldEntry *next = go_on(journal, group);
    if (next && next->kind == HELD_RESERVED)
        worker_run_next_turn(journal->home, next->at_front);
}

void journal_unlock(Journal *journal, JournalGroup *group, uint64_t key) {
    HeldEntry *lock = first_of(group); /* the owners of later ones have nothing in flight */
    if (!is_lock(lock, key))
        return;
    take_out(group, lock);
    mem_free(lock);
    go_on_after_lock(journal, group);
}

/* A lock follows its owner's entry while that waits. No entry is first, so nothing can go on. */
uint64_t journal_refuse_late_locks(Journal *journal, JournalGroup *group, uint64_t wait_ns) {
    ASSERT_HOME(journal);
    if (!group->pause)
        return 0;
    LIST_FOR_EACH(link, &group->pause->waiting) {
        HeldEntry *lock = CONTAINER_OF(link, HeldEntry, link);
        if (lock->kind != HELD_LOCK || lock == first_of(group))
            continue;
        HeldEntry *owner = CONTAINER_OF(link->prev, HeldEntry, link);
        if (owner->kind != HELD_ENTRY)
            continue;
        if (journal->home->now_ns < lock->since_ns + wait_ns)
            return lock->since_ns + wait_ns;
        take_out(group, lock);
        take_out(group, owner);
        journal_refuse(journal, group, &owner->record, &owner->context, ERR_BUSY);
        mem_free(lock);
        mem_free(owner);
    }
    return 0;
}

void journal_drop_locks(Journal *journal, JournalGroup *group) {
    bool is_locked = false;
    if (!group->pause)
        return;
    LIST_FOR_EACH(link, &group->pause->waiting) {
        is_locked |= CONTAINER_OF(link, HeldEntry, link)->kind == HELD_LOCK;
    }
    if (!is_locked)
        return;
    LIST_FOR_EACH(link, &group->pause->waiting) {
        HeldEntry *entry = CONTAINER_OF(link, HeldEntry, link);
        if (entry->kind != HELD_LOCK && entry->kind != HELD_ENTRY)
            continue;
        take_out(group, entry);
        if (entry->kind == HELD_ENTRY)
            journal_refuse(journal, group, &entry->record, &entry->context, ERR_LEAD_LOST);
        mem_free(entry);
    }
    go_on_after_lock(journal, group);
}
