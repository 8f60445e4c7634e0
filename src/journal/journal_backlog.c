/* Entries that are applied in steps or wait for the disk, so that they stop nobody else; those of
 * the same group wait behind it. */
#include <string.h>

#include "base/mem.h"
#include "journal/journal_private.h"
#include "journal/raft/replica_private.h"

enum { ENTRIES_PER_TURN = 2048 };

typedef struct LateEntry {
    struct LateEntry *next;
    Record record; /* its bytes are the owner's */
    LogPosition place;
    Shared *owner;
    ProposalContext context;
    char data[]; /* of context */
} LateEntry;

struct GroupBacklog {
    Link link; /* in Journal.backlogs */
    Task task;
    Journal *journal;
    JournalGroup *group;
    LateEntry *first, *last;
    bool is_begun; /* the first one is applied in part */
};

void journal_apply_again(Journal *journal, JournalGroup *group) {
    ASSERT_HOME(journal);
    journal->again = group;
}

void journal_count_work(Journal *journal, uint64_t entries) {
    journal->work += entries;
}

/* True: it is to be applied again. The group may leave meanwhile, then it is false. */
static bool apply(Journal *journal, JournalGroup *group, const DurableEntry *entry) {
    uint64_t applied_before = group->index_applied;
    ASSERT(group->in_flight > 0);
    journal->again = NULL;
    group->in_flight--;
    group->index_applied = entry->record->index;
    group->ops->apply(group, entry->record, entry->place, entry->owner, entry->context);
    if (journal->again != group)
        return false;
    journal->again = NULL;
    group->in_flight++;
    group->index_applied = applied_before;
    return true;
}

static LateEntry *keep(const DurableEntry *entry) {
    Slice data = entry->context->data;
    LateEntry *late = mem_alloc(sizeof *late + data.len);
    *late = (LateEntry){.record = *entry->record,
                        .place = entry->place,
                        .owner = shared_ref(entry->owner),
                        .context = *entry->context};
    if (data.len)
        memcpy(late->data, data.ptr, data.len);
    late->context.data = slice_from(late->data, data.len);
    return late;
}

static void push(GroupBacklog *backlog, LateEntry *entry) {
    if (backlog->last)
        backlog->last->next = entry;
    else
        backlog->first = entry;
    backlog->last = entry;
}

static void late_entry_free(LateEntry *entry) {
    shared_unref(entry->owner);
    mem_free(entry);
}

static void end(GroupBacklog *backlog) {
    task_cancel(&backlog->task);
    list_remove(&backlog->link);
    mem_free(backlog);
}

/* False: the group left. */
static bool apply_first(GroupBacklog *backlog) {
    Journal *journal = backlog->journal;
    JournalGroup *group = backlog->group;
    LateEntry *entry = backlog->first;
    const DurableEntry durable = {&entry->record, entry->place, entry->owner, &entry->context};
    /* While it is applied it is the group's, as any other. */
    backlog->first = entry->next;
    if (!backlog->first)
        backlog->last = NULL;
    journal->applying = backlog;
    backlog->is_begun = false;
    if (apply(journal, group, &durable)) {
        backlog->is_begun = true;
        entry->next = backlog->first;
        backlog->first = entry;
        if (!backlog->last)
            backlog->last = entry;
        worker_run_next_turn(journal->home, &backlog->task);
        return false;
    }
    late_entry_free(entry);
    return journal->applying == backlog;
}

static void fetch_ahead(const GroupBacklog *backlog) {
    const LateEntry *entry = backlog->first->next;
    for (unsigned n = 0; entry && n < JOURNAL_FETCH_ENTRIES; n++, entry = entry->next)
        backlog->group->ops->fetch(backlog->group, &entry->record);
}

static void go_on(Task *task) {
    GroupBacklog *backlog = CONTAINER_OF(task, GroupBacklog, task);
    Journal *journal = backlog->journal;
    journal->work = 0;
    for (unsigned i = 0; backlog->first; i++) {
        if (i + journal->work >= ENTRIES_PER_TURN) {
            worker_run_next_turn(journal->home, task);
            return;
        }
        if (!journal_group_is_ready(backlog->group, &backlog->first->record)) {
            fetch_ahead(backlog);
            return;
        }
        if (!apply_first(backlog))
            return;
    }
    backlog->group->backlog = NULL;
    end(backlog);
    journal_check_pauses(journal);
}

void journal_deliver(Journal *journal, JournalGroup *group, const DurableEntry *entry) {
    if (__builtin_expect(group->backlog != NULL, 0)) {
        push(group->backlog, keep(entry));
        return;
    }
    const bool is_ready = journal_group_is_ready(group, entry->record);
    if (__builtin_expect(is_ready && !apply(journal, group, entry), 1))
        return;
    GroupBacklog *backlog = mem_zalloc(sizeof *backlog);
    backlog->journal = journal;
    backlog->group = group;
    backlog->is_begun = is_ready;
    task_init(&backlog->task, go_on);
    list_push_back(&journal->backlogs, &backlog->link);
    group->backlog = backlog;
    push(backlog, keep(entry));
    worker_run_next_turn(journal->home, &backlog->task);
}

void journal_wake(JournalGroup *group) {
    group->awaits_disk = false;
    if (group->backlog)
        worker_run_next_turn(group->home, &group->backlog->task);
    if (group->replica)
        replica_schedule(group->replica);
}

bool journal_has_backlog_before(const JournalGroup *group, LogPosition place) {
    const GroupBacklog *backlog = group->backlog;
    return backlog && (backlog->is_begun || !backlog->first || backlog->first->place < place);
}

LogPosition journal_backlog_place(const JournalGroup *group) {
    return group->backlog && group->backlog->first ? group->backlog->first->place : 0;
}

void journal_drop_backlog(Journal *journal, JournalGroup *group) {
    GroupBacklog *backlog = group->backlog;
    if (journal->again == group)
        journal->again = NULL;
    if (!backlog)
        return;
    if (journal->applying == backlog)
        journal->applying = NULL;
    group->backlog = NULL;
    for (LateEntry *entry = backlog->first, *next; entry; entry = next) {
        next = entry->next;
        group->in_flight--;
        group->ops->refused(group, &entry->record, &entry->context, ERR_CLOSED);
        late_entry_free(entry);
    }
    end(backlog);
}

void journal_free_backlogs(Journal *journal) {
    LIST_FOR_EACH(link, &journal->backlogs) {
        for (LateEntry *entry = CONTAINER_OF(link, GroupBacklog, link)->first, *next; entry;
             entry = next) {
            next = entry->next;
            late_entry_free(entry);
        }
    }
    for (Link *link; (link = list_pop_front(&journal->backlogs));)
        mem_free(CONTAINER_OF(link, GroupBacklog, link));
}
