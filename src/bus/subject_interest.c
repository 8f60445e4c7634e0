#include "bus/subject_interest.h"

#include <stddef.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"

/* So many groups of a subject are searched one by one. */
enum { GROUPS_UNINDEXED_MAX = 16 };

static void set_add(SubSet *set, Sub *sub);
static void set_remove(SubSet *set, Sub *sub, bool leave_hole);
static void set_settle(SubSet *set);
static void remote_set_change(RemoteSet *set, unsigned worker, Shared *denials, int64_t delta);
static void remote_set_done(RemoteSet *set);
static QueueGroup *queue_group_new(SubjectInterest *entry, Slice name);
static void queue_group_free(QueueGroup *group);

SubjectInterest *subject_interest_new(Slice subject) {
    ASSERT(subject.len <= UINT16_MAX);
    SubjectInterest *entry = mem_zalloc(offsetof(SubjectInterest, subject) + subject.len);
    entry->subject_len = (uint16_t)subject.len;
    memcpy(entry->subject, subject.ptr, subject.len);
    return entry;
}

void subject_interest_free(SubjectInterest *entry) {
    while (entry->group_count)
        queue_group_free(entry->groups[entry->group_count - 1]);
    if (entry->groups_by_name)
        map_done(entry->groups_by_name);
    mem_free(entry->groups_by_name);
    mem_free(entry->groups);
    mem_free(entry->plain.at);
    remote_set_done(&entry->remote);
    mem_free(entry);
}

void subject_interest_add_sub(SubjectInterest *entry, Sub *sub) {
    if (sub->queue_len == 0) {
        sub->set = entry;
        set_add(&entry->plain, sub);
        return;
    }
    QueueGroup *group = subject_interest_find_group(entry, sub_queue(sub));
    if (group == NULL)
        group = queue_group_new(entry, sub_queue(sub));
    sub->set = group;
    set_add(&group->members, sub);
    group->aside = 0;
}

void subject_interest_remove_sub(SubjectInterest *entry, Sub *sub, bool leave_hole) {
    if (sub->queue_len == 0) {
        set_remove(&entry->plain, sub, leave_hole);
        return;
    }
    QueueGroup *group = sub->set;
    set_remove(&group->members, sub, leave_hole);
    group->aside = 0;
    if (group->members.len == 0 && group->remote.len == 0)
        queue_group_free(group);
}

void subject_interest_change_remote(SubjectInterest *entry, Slice queue, unsigned worker,
                                    Shared *denials, int64_t delta) {
    if (queue.len == 0) {
        remote_set_change(&entry->remote, worker, denials, delta);
        return;
    }
    QueueGroup *group = subject_interest_find_group(entry, queue);
    if (group == NULL && delta <= 0)
        return;
    if (group == NULL)
        group = queue_group_new(entry, queue);
    remote_set_change(&group->remote, worker, denials, delta);
    if (group->members.len == 0 && group->remote.len == 0)
        queue_group_free(group);
}

void subject_interest_settle(SubjectInterest *entry) {
    set_settle(&entry->plain);
    for (uint32_t i = entry->group_count; i-- > 0;) {
        QueueGroup *group = entry->groups[i];
        set_settle(&group->members);
        if (group->members.len == 0 && group->remote.len == 0)
            queue_group_free(group);
    }
}

bool subject_interest_is_empty(const SubjectInterest *entry) {
    return entry->plain.len == 0 && entry->remote.len == 0 && entry->group_count == 0;
}

QueueGroup *subject_interest_find_group(const SubjectInterest *entry, Slice name) {
    if (entry->groups_by_name)
        return map_get(entry->groups_by_name, name);
    uint32_t hash = queue_hash(name);
    for (uint32_t i = 0; i < entry->group_count; i++) {
        QueueGroup *group = entry->groups[i];
        if (group->name_hash == hash && slice_equal(queue_group_name(group), name))
            return group;
    }
    return NULL;
}

Remote *remote_new(Slice subject, Slice queue, unsigned worker, uint32_t count) {
    ASSERT(subject.len <= UINT16_MAX && queue.len <= UINT16_MAX);
    Remote *remote = mem_alloc(offsetof(Remote, text) + subject.len + queue.len);
    remote->count = count;
    remote->worker = (uint16_t)worker;
    remote->subject_len = (uint16_t)subject.len;
    remote->queue_len = (uint16_t)queue.len;
    memcpy(remote->text, subject.ptr, subject.len);
    if (queue.len)
        memcpy(remote->text + subject.len, queue.ptr, queue.len);
    return remote;
}

uint32_t queue_hash(Slice name) {
    return ref_hash(hash_slice(name));
}

static void put_at(const SubSet *set, uint32_t index, Sub *sub) {
    set->at[index] = sub;
    if (sub)
        sub->index = index;
}

void queue_group_set_leaving_aside(QueueGroup *group) {
    const SubSet *set = &group->members;
    uint32_t end = set->len - group->aside;
    for (uint32_t i = end; i-- > 0;) {
        Sub *sub = set->at[i];
        if (sub == NULL || !sub->port->is_leaving)
            continue;
        put_at(set, i, set->at[--end]);
        put_at(set, end, sub);
    }
    group->aside = set->len - end;
}

static void set_add(SubSet *set, Sub *sub) {
    if (set->len == set->cap) {
        set->cap = set->cap ? set->cap * 2 : 2;
        set->at = mem_realloc(set->at, set->cap * sizeof *set->at);
    }
    uint32_t index = set->len++;
    if (sub->flags & SUB_SERVER) {
        if (set->servers < index)
            put_at(set, index, set->at[set->servers]);
        index = set->servers++;
    }
    put_at(set, index, sub);
}

/* A set that has become much too large gives memory back. */
static void set_trim(SubSet *set) {
    if (set->cap <= 16 || set->len > set->cap / 4)
        return;
    set->cap /= 2;
    set->at = mem_realloc(set->at, set->cap * sizeof *set->at);
}

static void set_remove(SubSet *set, Sub *sub, bool leave_hole) {
    ASSERT(set->at[sub->index] == sub);
    if (leave_hole) {
        set->at[sub->index] = NULL;
        set->holes++;
        return;
    }
    uint32_t index = sub->index;
    if (index < set->servers) {
        put_at(set, index, set->at[--set->servers]);
        index = set->servers;
    }
    if (index != --set->len)
        put_at(set, index, set->at[set->len]);
    set_trim(set);
}

static void set_settle(SubSet *set) {
    if (set->holes == 0)
        return;
    uint32_t len = 0, servers = 0;
    for (uint32_t i = 0; i < set->len; i++) {
        if (set->at[i] == NULL)
            continue;
        servers += i < set->servers;
        put_at(set, len++, set->at[i]);
    }
    set->len = len;
    set->servers = servers;
    set->holes = 0;
    set_trim(set);
}

static void remote_set_change(RemoteSet *set, unsigned worker, Shared *denials, int64_t delta) {
    uint32_t i = 0;
    while (i < set->len && (set->at[i].worker != worker || set->at[i].denials != denials))
        i++;
    if (i == set->len) {
        if (delta <= 0)
            return;
        set->at = mem_realloc(set->at, (set->len + 1) * sizeof *set->at);
        set->at[set->len++] = (WorkerCount){worker, 0, denials ? shared_ref(denials) : NULL};
    }
    WorkerCount *entry = &set->at[i];
    if (delta < 0 && entry->count < (uint64_t)-delta)
        delta = -(int64_t)entry->count;
    entry->count = (uint32_t)(entry->count + delta);
    set->total = (uint32_t)(set->total + delta);
    if (denials)
        set->filtered = (uint32_t)(set->filtered + delta);
    if (entry->count == 0) {
        shared_unref(entry->denials);
        *entry = set->at[--set->len];
    }
}

static void remote_set_done(RemoteSet *set) {
    for (uint32_t i = 0; i < set->len; i++)
        shared_unref(set->at[i].denials);
    mem_free(set->at);
}

/* The index lacks only the last groups. */
static void index_groups(SubjectInterest *entry) {
    if (!entry->groups_by_name)
        entry->groups_by_name = mem_zalloc(sizeof *entry->groups_by_name);
    for (size_t i = entry->groups_by_name->len; i < entry->group_count; i++)
        (void)map_put(entry->groups_by_name, queue_group_name(entry->groups[i]), entry->groups[i]);
}

static QueueGroup *queue_group_new(SubjectInterest *entry, Slice name) {
    ASSERT(name.len <= UINT16_MAX);
    QueueGroup *group = mem_zalloc(offsetof(QueueGroup, name) + name.len);
    group->interest = entry;
    group->name_hash = queue_hash(name);
    group->name_len = (uint16_t)name.len;
    memcpy(group->name, name.ptr, name.len);
    if (entry->group_count == entry->group_cap) {
        entry->group_cap = entry->group_cap ? entry->group_cap * 2 : 2;
        entry->groups = mem_realloc(entry->groups, entry->group_cap * sizeof *entry->groups);
    }
    group->index = entry->group_count;
    entry->groups[entry->group_count++] = group;
    if (entry->groups_by_name || entry->group_count > GROUPS_UNINDEXED_MAX)
        index_groups(entry);
    return group;
}

static void queue_group_free(QueueGroup *group) {
    SubjectInterest *entry = group->interest;
    QueueGroup *last = entry->groups[--entry->group_count];
    entry->groups[group->index] = last;
    last->index = group->index;
    if (entry->groups_by_name)
        (void)map_remove(entry->groups_by_name, queue_group_name(group));
    mem_free(group->members.at);
    remote_set_done(&group->remote);
    mem_free(group);
}

static bool is_filled(Receivers *out, Slice queue, const SubSet *own, const RemoteSet *remote) {
    out->queue = queue;
    out->own = own->at;
    out->own_len = own->len;
    out->own_count = sub_set_count(own);
    out->own_servers = own->servers;
    out->remote = remote->at;
    out->remote_len = remote->len;
    out->remote_total = remote->total;
    return out->own_count + out->remote_total > 0;
}

/* A Ref without SubjectInterest has one set of one. */
static bool next_only(Ref ref, uint32_t *at, Receivers *out) {
    if ((*at)++ > 0 || ref == 0)
        return false;
    if (ref_kind(ref) == REF_REMOTE) {
        const Remote *remote = ref_ptr(ref);
        SubSet none = {0};
        out->only_remote = (WorkerCount){remote->worker, remote->count, NULL};
        return is_filled(out, remote_queue(remote), &none,
                         &(RemoteSet){&out->only_remote, 1, remote->count, 0});
    }
    out->only = ref_ptr(ref);
    const SubSet own = {&out->only, 1, 1, 0, (out->only->flags & SUB_SERVER) != 0};
    return is_filled(out, sub_queue(out->only), &own, &(RemoteSet){0}) &&
           !(out->only->flags & SUB_GONE);
}

bool ref_next_receivers(Ref ref, uint32_t *at, Receivers *out) {
    if (ref_kind(ref) != REF_SUBJECT)
        return next_only(ref, at, out);
    const SubjectInterest *entry = ref_ptr(ref);
    if (*at == 0) {
        *at = 1;
        if (is_filled(out, (Slice){0}, &entry->plain, &entry->remote))
            return true;
    }
    while (*at <= entry->group_count) {
        const QueueGroup *group = entry->groups[(*at)++ - 1];
        if (is_filled(out, queue_group_name(group), &group->members, &group->remote))
            return true;
    }
    return false;
}

bool ref_find_receivers(Ref ref, Slice queue, Receivers *out) {
    if (ref_kind(ref) != REF_SUBJECT)
        return next_only(ref, &(uint32_t){0}, out) && slice_equal(out->queue, queue);
    const SubjectInterest *entry = ref_ptr(ref);
    if (queue.len == 0)
        return is_filled(out, (Slice){0}, &entry->plain, &entry->remote);
    const QueueGroup *group = subject_interest_find_group(entry, queue);
    return group && is_filled(out, queue_group_name(group), &group->members, &group->remote);
}
