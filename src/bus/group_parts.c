#include "bus/group_parts.h"

#include "base/mem.h"
#include "base/sort.h"
#include "bus/bus_private.h"
#include "bus/reroute.h"

static void parts_add(Parts *parts, Ref ref, uint32_t hash, Slice name) {
    PartSide side = SIDE_HERE;
    if (queue_is_marked(name)) {
        side = name.ptr[0] == SUB_PEER_MARK  ? SIDE_CLUSTER
               : name.ptr[0] == SUB_FAR_MARK ? SIDE_FAR
                                             : SIDE_GATEWAY;
        name = queue_name(name);
        hash = queue_hash(name);
        parts->has_servers = true;
    }
    if (parts->len == parts->cap) {
        Part *at = mem_alloc(2 * parts->cap * sizeof *at);
        memcpy(at, parts->at, parts->len * sizeof *at);
        if (parts->at != parts->own)
            mem_free(parts->at);
        parts->at = at;
        parts->cap *= 2;
    }
    parts->at[parts->len++] = (Part){ref, hash, side, name};
}

static void parts_add_group(Parts *parts, const QueueGroup *group) {
    parts_add(parts, ref_make(group, REF_QUEUE_GROUP), group->name_hash, queue_group_name(group));
}

static void parts_add_groups(Parts *parts, const SubjectInterest *entry, Slice only) {
    if (!only.ptr) {
        for (uint32_t i = 0; i < entry->group_count; i++)
            parts_add_group(parts, entry->groups[i]);
        return;
    }
    const QueueGroup *group = subject_interest_find_group(entry, only);
    if (group)
        parts_add_group(parts, group);
}

void parts_gather(Parts *parts, const Matched *matched, Slice only) {
    parts->at = parts->own;
    parts->len = 0;
    parts->cap = PARTS_AT_HAND;
    parts->has_servers = false;
    for (size_t i = 0; i < matched->len; i++) {
        Ref ref = matched->at[i];
        if (ref_kind(ref) == REF_SUBJECT) {
            parts_add_groups(parts, ref_ptr(ref), only);
            continue;
        }
        Slice name =
            ref_kind(ref) == REF_SUB ? sub_queue(ref_ptr(ref)) : remote_queue(ref_ptr(ref));
        if (name.len == 0 || (only.ptr && !slice_equal(name, only)))
            continue;
        parts_add(parts, ref, queue_hash(name), name);
    }
}

void parts_done(Parts *parts) {
    if (parts->at != parts->own)
        mem_free(parts->at);
}

static int compare_parts(const void *a, const void *b) {
    const Part *x = a, *y = b;
    if (x->hash != y->hash)
        return x->hash < y->hash ? -1 : 1;
    int order = slice_compare(x->name, y->name);
    return order ? order : (int)x->side - (int)y->side;
}

void parts_sort(Parts *parts) {
    sort_vec(parts, compare_parts);
}

/* Own members that were not set aside; holes are counted, and found to be NULL. */
static uint32_t part_len(const Part *part) {
    if (ref_kind(part->ref) != REF_QUEUE_GROUP)
        return ref_kind(part->ref) == REF_SUB;
    const QueueGroup *group = ref_ptr(part->ref);
    return group->members.len - group->aside;
}

static Sub *part_member(const Part *part, uint64_t i) {
    if (ref_kind(part->ref) == REF_QUEUE_GROUP)
        return ((const QueueGroup *)ref_ptr(part->ref))->members.at[i];
    return ref_ptr(part->ref);
}

/* Only clients leave: that worker still passes messages on to other servers. */
static bool is_avoided(const Part *part, const GroupChoice *choice, unsigned worker) {
    return choice->avoided && choice->avoided[worker].has_leaving_ports && part->side == SIDE_HERE;
}

/* Only the members that may have the message count. */
static uint32_t count_allowed(const WorkerCount *members, const Part *part,
                              const GroupChoice *choice) {
    bool is_denied = members->denials &&
                     message_is_denied(choice->message, members->denials, choice->to, part->name);
    return is_denied || is_avoided(part, choice, members->worker) ? 0 : members->count;
}

static __attribute__((noinline)) uint32_t count_all_allowed(const RemoteSet *remote,
                                                            const Part *part,
                                                            const GroupChoice *choice) {
    uint32_t total = 0;
    for (uint32_t i = 0; i < remote->len; i++)
        total += count_allowed(&remote->at[i], part, choice);
    return total;
}

uint32_t part_remote_total(const Part *part, const GroupChoice *choice) {
    if (ref_kind(part->ref) == REF_QUEUE_GROUP) {
        const RemoteSet *remote = &((const QueueGroup *)ref_ptr(part->ref))->remote;
        return __builtin_expect(remote->filtered == 0 && !choice->avoided, 1)
                   ? remote->total
                   : count_all_allowed(remote, part, choice);
    }
    if (ref_kind(part->ref) != REF_REMOTE)
        return 0;
    const Remote *remote = ref_ptr(part->ref);
    return is_avoided(part, choice, remote->worker) ? 0 : remote->count;
}

unsigned part_worker(const Part *part, uint64_t i, const GroupChoice *choice) {
    if (ref_kind(part->ref) == REF_REMOTE)
        return ((const Remote *)ref_ptr(part->ref))->worker;
    const WorkerCount *at = ((const QueueGroup *)ref_ptr(part->ref))->remote.at;
    for (uint32_t count; i >= (count = count_allowed(at, part, choice)); at++)
        i -= count;
    return at->worker;
}

static bool may_be_publisher(const Port *port, const GroupChoice *choice) {
    return port == choice->no_echo || (port->no_echo && message_reroutes(choice->message) > 0);
}

Sub *parts_choose_member(const Part *parts, size_t count, uint64_t total, uint64_t start,
                         const GroupChoice *choice) {
    for (uint64_t step = 0; step < total; step++) {
        uint64_t i = start + step < total ? start + step : start + step - total;
        size_t k = 0;
        for (; k < count && i >= part_len(&parts[k]); k++)
            i -= part_len(&parts[k]);
        if (k == count) /* members went meanwhile */
            return NULL;
        Sub *sub = part_member(&parts[k], i);
        if (!sub || (sub->flags & choice->flags_not) || may_be_publisher(sub->port, choice))
            continue;
        if (__builtin_expect(!sub->port->is_leaving, 1)) {
            if (sub_may_have(sub, choice->to, choice->message, choice->from))
                return sub;
        } else if (ref_kind(parts[k].ref) == REF_QUEUE_GROUP) {
            /* Very many may leave, and no later message shall pass over them one by one. */
            queue_group_set_leaving_aside(ref_ptr(parts[k].ref));
            total = parts_len(parts, count);
            return total ? parts_choose_member(parts, count, total, start % total, choice) : NULL;
        }
    }
    return NULL;
}

static uint64_t ring_distance(const Sub *sub) {
    const Port *port = sub->port;
    return port->ops->ring_distance ? port->ops->ring_distance(port) : 0;
}

static bool is_candidate(const Sub *sub, const GroupChoice *choice) {
    return sub && !(sub->flags & choice->flags_not) && sub->port != choice->no_echo &&
           sub_may_have(sub, choice->to, choice->message, choice->from);
}

/* Members in one other cluster: its own clients, or those of its leafnodes. */
typedef struct FarMembers {
    Slice cluster;
    bool is_of_leafnodes;
} FarMembers;

static bool is_among(const Sub *sub, FarMembers members) {
    uint64_t rtt_ns;
    return (sub->sid_len > 0) == members.is_of_leafnodes &&
           slice_equal(sub->port->ops->gateway(sub->port, &rtt_ns), members.cluster);
}

/* The cluster with the shortest round trip. As here, its leafnodes come after its own clients. */
static FarMembers find_nearest(const Part *parts, size_t count, const GroupChoice *choice) {
    FarMembers nearest = {0};
    uint64_t best_ns = 0;
    for (size_t i = 0; i < count; i++) {
        for (uint32_t k = 0; k < part_len(&parts[i]); k++) {
            const Sub *sub = part_member(&parts[i], k);
            uint64_t rtt_ns;
            if (!is_candidate(sub, choice))
                continue;
            const Slice cluster = sub->port->ops->gateway(sub->port, &rtt_ns);
            if (nearest.cluster.len == 0 || rtt_ns < best_ns) {
                nearest = (FarMembers){cluster, true};
                best_ns = rtt_ns;
            }
        }
    }
    for (size_t i = 0; i < count; i++) {
        for (uint32_t k = 0; k < part_len(&parts[i]); k++) {
            const Sub *sub = part_member(&parts[i], k);
            if (is_candidate(sub, choice) && is_among(sub, (FarMembers){nearest.cluster, false}))
                return (FarMembers){nearest.cluster, false};
        }
    }
    return nearest;
}

Sub *parts_choose_server(const Part *parts, size_t count, const GroupChoice *choice, Rand *rand,
                         uint64_t *out_weight) {
    const bool is_rerouted = message_reroutes(choice->message) > 0;
    const bool is_gateway = count > 0 && parts[0].side == SIDE_GATEWAY;
    const FarMembers nearest =
        is_gateway && !is_rerouted ? find_nearest(parts, count, choice) : (FarMembers){0};
    Sub *chosen = NULL;
    uint64_t total = 0;
    for (size_t i = 0; i < count; i++) {
        if (parts[i].side == SIDE_HERE)
            continue;
        for (uint32_t k = 0; k < part_len(&parts[i]); k++) {
            Sub *sub = part_member(&parts[i], k);
            if (!is_candidate(sub, choice))
                continue;
            if (is_gateway && (is_rerouted ? sub->sid_len > 0 : !is_among(sub, nearest)))
                continue;
            total += sub->max;
            if (!chosen || (is_rerouted ? ring_distance(sub) < ring_distance(chosen)
                                        : rand_below(rand, total) < sub->max))
                chosen = sub;
        }
    }
    *out_weight = total;
    return chosen;
}

bool parts_have_leaving(const Parts *parts) {
    for (size_t i = 0; i < parts->len; i++) {
        const Ref ref = parts->at[i].ref;
        if (ref_kind(ref) == REF_QUEUE_GROUP
                ? ((const QueueGroup *)ref_ptr(ref))->aside > 0
                : ref_kind(ref) == REF_SUB && ((const Sub *)ref_ptr(ref))->port->is_leaving)
            return true;
    }
    return false;
}

size_t parts_count_here(const Part *parts, size_t count) {
    size_t here = 0;
    while (here < count && parts[here].side == SIDE_HERE)
        here++;
    return here;
}

uint64_t parts_len(const Part *parts, size_t count) {
    uint64_t sum = 0;
    for (size_t i = 0; i < count; i++)
        sum += part_len(&parts[i]);
    return sum;
}
