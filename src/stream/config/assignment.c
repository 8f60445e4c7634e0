#include "stream/config/assignment.h"

#include <string.h>

bool assignment_equal(const Assignment *a, const Assignment *b) {
    return a->epoch == b->epoch && a->count == b->count &&
           memcmp(a->replicas, b->replicas, a->count * sizeof *a->replicas) == 0 &&
           memcmp(a->marks, b->marks, a->count) == 0;
}

int assignment_find(const Assignment *assignment, uint32_t server) {
    for (int i = 0; i < assignment->count; i++)
        if (replica_server(assignment->replicas[i]) == server)
            return i;
    return -1;
}

uint64_t assignment_replica_on(const Assignment *assignment, uint32_t server) {
    int at = assignment_find(assignment, server);
    return at < 0 ? 0 : assignment->replicas[at];
}

unsigned assignment_marks(const Assignment *assignment, uint64_t replica) {
    for (size_t i = 0; i < assignment->count; i++)
        if (assignment->replicas[i] == replica)
            return assignment->marks[i];
    return MARK_LEAVING | MARK_LOST;
}

/* kind: MARK_READ, or 0. */
static size_t list_staying(const Assignment *assignment, unsigned kind, uint32_t *out_servers) {
    size_t count = 0;
    for (size_t i = 0; i < assignment->count; i++)
        if ((assignment->marks[i] & (MARK_LEAVING | MARK_READ)) == kind)
            out_servers[count++] = replica_server(assignment->replicas[i]);
    return count;
}

size_t assignment_wanted(const Assignment *assignment, uint32_t out_servers[ASSIGNED_MAX]) {
    return list_staying(assignment, 0, out_servers);
}

size_t assignment_read_servers(const Assignment *assignment, uint32_t out_servers[ASSIGNED_MAX]) {
    return list_staying(assignment, MARK_READ, out_servers);
}

size_t assignment_voters(const Assignment *assignment) {
    size_t count = 0;
    for (size_t i = 0; i < assignment->count; i++)
        count += !assignment_is_read(assignment, i);
    return count;
}

bool assignment_only_reads_on(const Assignment *assignment, uint32_t server) {
    for (size_t i = 0; i < assignment->count; i++)
        if (replica_server(assignment->replicas[i]) == server && !assignment_is_read(assignment, i))
            return false;
    return assignment_find(assignment, server) >= 0;
}

uint32_t assignment_survivor(const Assignment *assignment) {
    for (size_t i = 0; i < assignment->count; i++)
        if (!(assignment->marks[i] & (MARK_LOST | MARK_READ)))
            return replica_server(assignment->replicas[i]);
    return 0;
}

uint32_t assignment_newcomer(const Assignment *assignment) {
    if (assignment->change == CHANGE_NONE || assignment->count == 0)
        return 0;
    const size_t last = assignment->count - 1u;
    return replica_incarnation(assignment->replicas[last]) > 1 &&
                   !(assignment->marks[last] & MARK_LEAVING)
               ? replica_server(assignment->replicas[last])
               : 0;
}

Assignment assignment_next(const Assignment *assignment, AssignmentChange change, int64_t now_ns) {
    Assignment next = *assignment;
    uint32_t servers[ASSIGNED_MAX];

    next.epoch++;
    if (!assignment_is_replicated(assignment))
        next.marks[0] |= MARK_SEED;
    if (next.change == CHANGE_SCALE || next.change == CHANGE_MOVE || next.change == change ||
        (next.change == CHANGE_REPLACE && change == CHANGE_READ_REPLICAS))
        return next;
    next.change = change;
    next.since_ns = now_ns;
    if (change == CHANGE_REPLACE || change == CHANGE_READ_REPLICAS)
        return next;
    size_t count = assignment_wanted(assignment, servers);
    next.origin_count = (uint8_t)(count < STREAM_REPLICAS_MAX ? count : STREAM_REPLICAS_MAX);
    memcpy(next.origin, servers, next.origin_count * sizeof *servers);
    next.evacuated = 0;
    return next;
}

bool assignment_want(Assignment *assignment, const uint32_t *servers, size_t count) {
    for (size_t i = 0; i < assignment->count; i++)
        if (!assignment_is_read(assignment, i))
            assignment->marks[i] |= MARK_LEAVING;
    for (size_t k = 0; k < count; k++) {
        size_t at = 0;
        while (at < assignment->count && (replica_server(assignment->replicas[at]) != servers[k] ||
                                          assignment->marks[at] & MARK_LOST))
            at++;
        if (at == ASSIGNED_MAX)
            return false;
        if (at == assignment->count) {
            assignment->replicas[at] = replica_of(servers[k], assignment->epoch + 1);
            assignment->marks[assignment->count++] = 0;
        }
        assignment->marks[at] &= (uint8_t)~(MARK_LEAVING | MARK_READ);
    }
    return true;
}

bool assignment_add(Assignment *assignment, uint32_t server, unsigned kind) {
    const int at = assignment_find(assignment, server);

    if (at < 0 && assignment->count == ASSIGNED_MAX)
        return false;
    if (kind == MARK_READ) /* it may come to stand first */
        assignment->cluster_of = assignment_cluster_server(assignment);
    if (assignment->evacuated == server)
        assignment->evacuated = 0;
    if (at >= 0) {
        assignment->marks[at] &= (uint8_t)~MARK_LEAVING;
        return true;
    }
    assignment->replicas[assignment->count] = replica_of(server, assignment->epoch + 1);
    assignment->marks[assignment->count++] = (uint8_t)kind;
    return true;
}

void assignment_mark(Assignment *assignment, uint32_t server, unsigned marks) {
    for (size_t i = 0; i < assignment->count; i++)
        if (replica_server(assignment->replicas[i]) == server)
            assignment->marks[i] |= (uint8_t)marks;
}

void assignment_advance(Assignment *assignment, unsigned removed, bool is_done) {
    uint8_t kept = 0;

    for (size_t i = 0; i < assignment->count; i++) {
        if (removed >> i & 1 && assignment->marks[i] & MARK_LEAVING)
            continue;
        assignment->replicas[kept] = assignment->replicas[i];
        assignment->marks[kept++] = assignment->marks[i] & (uint8_t)~MARK_SEED;
    }
    assignment->count = kept;
    assignment->rescue = RESCUE_NONE;
    if (!is_done)
        return;
    assignment->change = CHANGE_NONE;
    assignment->is_restored = false;
    assignment->origin_count = 0;
    assignment->since_ns = 0;
    for (size_t i = 0; i < kept; i++)
        if (assignment->marks[i] & MARK_LEAVING)
            assignment->change = CHANGE_READ_REPLICAS;
}

void assignment_seed(Assignment *assignment, uint64_t seed, unsigned followers, uint32_t term) {
    for (size_t i = 0; i < assignment->count; i++)
        if (assignment->replicas[i] == seed)
            assignment->marks[i] = MARK_SEED;
        else if (!(followers >> i & 1))
            assignment->marks[i] =
                (assignment->marks[i] & (MARK_ABANDONED | MARK_READ)) | MARK_LEAVING | MARK_LOST;
    assignment->is_restored = false; /* a rescued stream serves with one voter */
    assignment->rescue = RESCUE_SEEDED;
    assignment->rescue_epoch = assignment->epoch;
    assignment->rescue_term = term;
}
