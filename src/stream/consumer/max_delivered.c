#include "stream/consumer/max_delivered.h"

void max_delivered_done(MaxDeliveredSet *set) {
    vec_done(&set->slots);
    *set = (MaxDeliveredSet){0};
}

/* The first slot from `first` on, hole or not, whose sequence is at least sseq. */
static size_t lower_bound(const MaxDeliveredSet *set, uint64_t sseq) {
    size_t low = set->first, high = set->slots.len;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (set->slots.at[middle].sseq < sseq)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static size_t skip_holes(const MaxDeliveredSet *set, size_t i) {
    while (i < set->slots.len && set->slots.at[i].is_hole)
        i++;
    return i;
}

static MaxDelivered *entry_from(const MaxDeliveredSet *set, size_t i) {
    i = skip_holes(set, i);
    return i < set->slots.len ? &set->slots.at[i] : NULL;
}

/* It goes in front of a hole with its sequence, where searches find it. */
void max_delivered_add(MaxDeliveredSet *set, uint64_t sseq, uint64_t dseq) {
    size_t i = lower_bound(set, sseq);
    vec_reserve(&set->slots, 1);
    MaxDelivered *slot = &set->slots.at[i];
    memmove(slot + 1, slot, (set->slots.len++ - i) * sizeof *slot);
    *slot = (MaxDelivered){.sseq = sseq, .dseq = dseq};
    set->len++;
}

static void close_holes(MaxDeliveredSet *set) {
    size_t kept = 0;
    for (size_t i = set->first; i < set->slots.len; i++)
        if (!set->slots.at[i].is_hole)
            set->slots.at[kept++] = set->slots.at[i];
    set->slots.len = kept;
    set->first = 0;
}

void max_delivered_remove(MaxDeliveredSet *set, MaxDelivered *entry) {
    entry->is_hole = true;
    set->len--;
    if (set->len * 2 < set->slots.len)
        close_holes(set);
    else
        set->first = skip_holes(set, set->first);
}

MaxDelivered *max_delivered_find(const MaxDeliveredSet *set, uint64_t sseq) {
    size_t i = lower_bound(set, sseq);
    MaxDelivered *slot = i < set->slots.len ? &set->slots.at[i] : NULL;
    return slot && slot->sseq == sseq && !slot->is_hole ? slot : NULL;
}

MaxDelivered *max_delivered_above(const MaxDeliveredSet *set, uint64_t sseq) {
    if (sseq == UINT64_MAX)
        return NULL;
    return entry_from(set, sseq == 0 ? set->first : lower_bound(set, sseq + 1));
}

MaxDelivered *max_delivered_next(const MaxDeliveredSet *set, const MaxDelivered *entry) {
    return entry_from(set, (size_t)(entry - set->slots.at) + 1);
}
