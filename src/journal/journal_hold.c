/* Groups that are held, or gated: what is appended meanwhile waits. */
#include <string.h>

#include "base/mem.h"
#include "journal/journal_private.h"

/* What waits: an entry; one that is to be decided on; or where a hold begins. */
typedef struct HeldEntry {
    struct HeldEntry *next;
    Record record;
    ProposalContext context;
    GroupDecide *decide; /* NULL: it is appended as it is */
    bool is_small, is_note;
    bool is_hold;
    void (*drained)(JournalGroup *group, void *cookie); /* of a hold */
    void *cookie;
    char bytes[];
} HeldEntry;

static GroupPause *begin(Journal *journal, JournalGroup *group) {
    GroupPause *pause = mem_zalloc(sizeof *pause);
    pause->group = group;
    list_push_back(&journal->holds, &pause->link);
    group->pause = pause;
    return pause;
}

static void push(GroupPause *pause, HeldEntry *entry) {
    if (pause->last)
        pause->last->next = entry;
    else
        pause->first = entry;
    pause->last = entry;
}

void journal_pause(Journal *journal, JournalGroup *group,
                   void (*drained)(JournalGroup *group, void *cookie), void *cookie) {
    ASSERT_HOME(journal);
    ASSERT(!journal_is_held(group));
    GroupPause *pause = group->pause;
    if (pause) { /* gated: behind what waits already */
        HeldEntry *entry = mem_zalloc(sizeof *entry);
        entry->is_hold = true;
        entry->drained = drained;
        entry->cookie = cookie;
        push(pause, entry);
        pause->is_held = true;
        return;
    }
    pause = begin(journal, group);
    pause->is_held = true;
    pause->drained = drained;
    pause->cookie = cookie;
    journal_check_holds(journal);
}

bool journal_is_held(const JournalGroup *group) {
    return group->pause && group->pause->is_held;
}

static GroupPause *next_drained(Journal *journal) {
    LIST_FOR_EACH(link, &journal->holds) {
        GroupPause *pause = CONTAINER_OF(link, GroupPause, link);
        if (pause->drained && pause->group->in_flight == pause->group->held)
            return pause;
    }
    return NULL;
}

/* From the start each time: a callback may change the list. */
void journal_check_holds(Journal *journal) {
    for (GroupPause *pause; (pause = next_drained(journal));) {
        void (*drained)(JournalGroup * group, void *cookie) = pause->drained;
        pause->drained = NULL;
        drained(pause->group, pause->cookie);
    }
}

static HeldEntry *keep(JournalGroup *group, const Record *draft, const ProposalContext *context,
                       bool is_small) {
    Slice data = context ? context->data : (Slice){0};
    HeldEntry *entry = mem_alloc(sizeof *entry + draft->subject.len + draft->headers.len +
                                 draft->payload.len + data.len);
    *entry = (HeldEntry){.record = *draft, .is_small = is_small};
    if (context)
        entry->context = *context;
    Slice *const parts[] = {&entry->record.subject, &entry->record.headers, &entry->record.payload,
                            &entry->context.data};
    char *to = entry->bytes;
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        if (parts[i]->len)
            memcpy(to, parts[i]->ptr, parts[i]->len);
        parts[i]->ptr = to;
        to += parts[i]->len;
    }
    push(group->pause, entry);
    group->held++;
    group->in_flight++;
    return entry;
}

void journal_keep_held(JournalGroup *group, const Record *draft, const ProposalContext *context,
                       bool is_small, bool is_note) {
    keep(group, draft, context, is_small)->is_note = is_note;
}

void journal_gate(Journal *journal, JournalGroup *group, const Record *draft,
                  const ProposalContext *context, GroupDecide *decide) {
    ASSERT_HOME(journal);
    if (!group->pause)
        begin(journal, group)->is_gated = true;
    keep(group, draft, context, false)->decide = decide;
}

static HeldEntry *end(JournalGroup *group) {
    GroupPause *pause = group->pause;
    HeldEntry *first = pause->first;
    list_remove(&pause->link);
    mem_free(pause);
    group->pause = NULL;
    group->in_flight -= group->held;
    group->held = 0;
    return first;
}

/* The rest of what waited waits on. */
static GroupPause *begin_again(Journal *journal, JournalGroup *group, HeldEntry *rest) {
    GroupPause *pause = begin(journal, group);
    pause->first = rest;
    for (HeldEntry *entry = rest; entry; entry = entry->next) {
        pause->last = entry;
        pause->is_held |= entry->is_hold;
        group->held += !entry->is_hold;
    }
    group->in_flight += group->held;
    return pause;
}

static void hold_now(Journal *journal, JournalGroup *group, HeldEntry *entry) {
    GroupPause *pause = begin_again(journal, group, entry->next);
    pause->is_held = true;
    pause->drained = entry->drained;
    pause->cookie = entry->cookie;
    mem_free(entry);
    journal_check_holds(journal);
}

/* Appends what waits, up to what cannot be decided yet, or where a hold begins. */
static void go_on(Journal *journal, JournalGroup *group) {
    for (HeldEntry *entry = end(group), *next; entry; entry = next) {
        next = entry->next;
        if (entry->is_hold) {
            hold_now(journal, group, entry);
            return;
        }
        if (entry->is_note) {
            journal_note(journal, group, &entry->record, &entry->context, entry->is_small);
        } else if (!entry->decide) {
            journal_append(journal, group, &entry->record, &entry->context, entry->is_small);
        } else if (!entry->decide(group, &entry->record, &entry->context)) {
            begin_again(journal, group, entry)->is_gated = true;
            return;
        }
        mem_free(entry);
    }
}

/* It never came to be: what it waited for goes on alone. */
static void cancel_hold(GroupPause *pause) {
    HeldEntry *before = NULL, *entry = pause->first;
    for (; !entry->is_hold; entry = entry->next)
        before = entry;
    if (before)
        before->next = entry->next;
    else
        pause->first = entry->next;
    if (pause->last == entry)
        pause->last = before;
    pause->is_held = false;
    mem_free(entry);
}

void journal_release(Journal *journal, JournalGroup *group) {
    ASSERT_HOME(journal);
    ASSERT(journal_is_held(group));
    if (group->pause->is_gated)
        cancel_hold(group->pause);
    else
        go_on(journal, group);
}

void journal_ungate(Journal *journal, JournalGroup *group) {
    ASSERT_HOME(journal);
    if (group->pause && group->pause->is_gated)
        go_on(journal, group);
}

void journal_drop_pause(JournalGroup *group) {
    for (HeldEntry *entry = end(group), *next; entry; entry = next) {
        next = entry->next;
        if (!entry->is_hold)
            group->ops->refused(group, &entry->record, &entry->context, ERR_CLOSED);
        mem_free(entry);
    }
}

void journal_append_held(Journal *journal, JournalGroup *group, const Record *draft,
                         const ProposalContext *context, bool is_small) {
    GroupPause *pause = group->pause;
    group->pause = NULL;
    journal_append(journal, group, draft, context, is_small);
    group->pause = pause;
}
