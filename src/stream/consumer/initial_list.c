#include "stream/consumer/initial_list.h"

#include <stdlib.h>

#include "base/sort.h"
#include "stream/message/stream_index.h"

enum {
    SLOTS_PER_STEP = 4096,
    AT_ONCE_SUBJECTS = 16384,
    /* The walk visits every message, so a longer history makes it too dear. */
    MESSAGES_PER_SUBJECT_MAX = 64,
    /* Its steps compare each subject with each filter. */
    FILTERS_MAX = 16,
};

struct InitialList {
    Link link; /* in set->initial_lists */
    ConsumerSet *set;
    Task task;
    Wait block;      /* of the index */
    Filters filters; /* borrowed from the config */
    uint64_t upto;
    uint64_t at; /* the next sequence to look at; 0 = the list is whole */
    VEC(uint64_t) seqs;
    VEC(bool) is_gone; /* parallel to seqs */
    bool has_gone;
};

static void wake_first(ConsumerSet *set) {
    LIST_FOR_EACH(link, &set->initial_lists) {
        InitialList *list = CONTAINER_OF(link, InitialList, link);
        if (list->at) {
            worker_run_next_turn(set->home, &list->task);
            return;
        }
    }
}

static void on_block(Wait *wait, WaitEnd end) {
    (void)end;
    wake_first(CONTAINER_OF(wait, InitialList, block)->set);
}

static void step(Task *task) {
    InitialList *list = CONTAINER_OF(task, InitialList, task);
    ConsumerSet *set = list->set;
    const uint64_t from = list->at;
    wait_cancel(&list->block);
    vec_reserve(&list->seqs, SLOTS_PER_STEP);
    list->seqs.len += stream_some_lasts(set->stream, &list->filters, &list->at, list->upto,
                                        SLOTS_PER_STEP, list->seqs.at + list->seqs.len);
    while (list->is_gone.len < list->seqs.len)
        vec_push(&list->is_gone, false);
    if (from && list->at == from)
        stream_index_wait_for_step(set->stream, &list->block);
    else
        wake_first(set);
    if (list->at)
        return;
    consumer_set_note_time(set);
    consumer_set_run_drafts(set); /* may free list */
}

InitialList *initial_list_begin(ConsumerSet *set, const ConsumerConfig *config) {
    Stream *stream = set->stream;
    const StreamState *state = &stream->state;
    if (config->deliver_policy != DELIVER_LAST_PER_SUBJECT ||
        stream->config->retention != RETENTION_LIMITS || consumer_set_will_log(set, config) ||
        consumer_set_enrolls(set, config) || state->num_subjects <= AT_ONCE_SUBJECTS ||
        config->filter_count > FILTERS_MAX)
        return NULL;
    const Filters filters = {config->filters, config->filter_count};
    if (stream->config->max_msgs_per_subject == 1 && stream_covers_all(stream, &filters))
        return NULL; /* it delivers all messages, whose number is known */
    uint64_t subjects = stream_guess_scan(stream, &filters, AT_ONCE_SUBJECTS);
    if (subjects == 0 || state->messages / MESSAGES_PER_SUBJECT_MAX > subjects)
        return NULL;
    InitialList *list = mem_alloc(sizeof *list);
    *list = (InitialList){
        .set = set, .filters = filters, .upto = state->last_seq, .at = state->first_seq};
    vec_reserve(&list->seqs, subjects + SLOTS_PER_STEP);
    task_init(&list->task, step);
    list->block.done = on_block;
    link_init(&list->block.link);
    list_push_back(&set->initial_lists, &list->link);
    wake_first(set);
    return list;
}

void initial_list_free(InitialList *list) {
    if (list == NULL)
        return;
    list_remove(&list->link);
    task_cancel(&list->task);
    wait_cancel(&list->block);
    wake_first(list->set);
    vec_done(&list->seqs);
    vec_done(&list->is_gone);
    mem_free(list);
}

bool initial_list_is_whole(const InitialList *list) {
    return list->at == 0;
}

Initial *initial_list_take(InitialList *list, uint64_t *out_upto) {
    ASSERT(initial_list_is_whole(list));
    uint64_t *seqs = list->seqs.at;
    size_t len = list->has_gone ? 0 : list->seqs.len;
    for (size_t i = 0; list->has_gone && i < list->seqs.len; i++)
        if (!list->is_gone.at[i])
            seqs[len++] = seqs[i];
    Initial *initial = mem_alloc(sizeof *initial);
    *initial = (Initial){.seqs = seqs, .len = len};
    list->seqs.at = NULL;
    vec_done(&list->seqs);
    *out_upto = list->upto;
    return initial;
}

void initial_lists_on_removed(ConsumerSet *set, uint64_t seq) {
    LIST_FOR_EACH(link, &set->initial_lists) {
        InitialList *list = CONTAINER_OF(link, InitialList, link);
        const uint64_t *found =
            list->seqs.len ? bsearch(&seq, list->seqs.at, list->seqs.len, sizeof seq, compare_u64)
                           : NULL;
        if (found)
            list->has_gone = list->is_gone.at[found - list->seqs.at] = true;
    }
}

void initial_lists_on_purged_all(ConsumerSet *set) {
    LIST_FOR_EACH(link, &set->initial_lists) {
        InitialList *list = CONTAINER_OF(link, InitialList, link);
        vec_clear(&list->seqs);
        vec_clear(&list->is_gone);
    }
}
