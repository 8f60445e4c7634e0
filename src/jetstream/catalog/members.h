/* Members: the servers of the cluster that have JetStream, as the catalog's entries name them, and
 * what each said of itself last. On the catalog's worker.
 *
 * A member has a number, which is never given to another server. Replicas of streams, and of the
 * catalog itself, have the number of their server in their id (replica_server). */
#pragma once

#include "base/status.h"
#include "jetstream/call/far_request.h"
#include "jetstream/catalog/placement.h"
#include "journal/consensus.h"

typedef struct Members Members;

static inline uint32_t replica_server(uint64_t replica) {
    return far_server_of(replica);
}
/* life: which of the copies that this server has had of the group. */
static inline uint64_t replica_of(uint32_t server, uint32_t life) {
    return (uint64_t)server << 32 | life;
}

/* cluster: its id; name, store: of this server. */
Members *members_new(uint64_t cluster, Slice name, uint64_t store);
uint64_t members_cluster(const Members *members);
void members_free(Members *members); /* NULL-safe */

/* As an entry says; what is known already changes nothing. The number of this server follows from
 * its name and store. */
void members_add(Members *members, uint32_t number, uint64_t store, Slice name);
/* Its number and FarServer stay known: pointers to it may be about. */
void members_remove(Members *members, uint32_t number);
/* 0: not known, as this server is no member yet. */
uint32_t members_own_number(const Members *members);
/* The highest that was ever given. */
uint32_t members_last_number(const Members *members);
/* 0: there is none of that name and store. */
uint32_t members_number_of(const Members *members, Slice name, uint64_t store);
/* NULL: this server itself, or unknown. */
const FarServer *members_far(const Members *members, uint32_t number);

/* All that were ever known, without this one; returns how many there are. */
size_t members_each_far(const Members *members, const FarServer **list, size_t max);

/* Who leads the catalog: 0 = nobody is known to. */
void members_set_leader(Members *members, uint32_t number);
uint32_t members_leader(const Members *members);

/* Replicas of the meta group as it was founded: of the servers up to that number. */
size_t members_founders(const Members *members, uint32_t last, ConsensusMember *list, size_t max);
/* A server that is a member, and whose replica is not among the count of list; 0: none. */
uint32_t members_find_missing(const Members *members, const ConsensusMember *list, size_t count);

/* Copies of streams that the catalog has placed there. */
void members_count_copy(Members *members, uint32_t number, int change);
uint32_t members_copies(const Members *members, uint32_t number);

/* What a member says of itself each second; copies. */
typedef struct MemberReport {
    Slice name, cluster;
    const Slice *tags;
    size_t tag_count;
    uint64_t free_file, free_memory; /* bytes that no stream has reserved */
    uint64_t index_last;             /* of its replica of the meta group */
} MemberReport;
void members_report(Members *members, const MemberReport *report, uint64_t now_ns);
/* Of its last report; 0: there was none. */
uint64_t members_index_last(const Members *members, uint32_t number);
/* The link to it is down: it is offline until its next report. */
void members_note_lost(Members *members, Slice name);
/* It asks to be given no lead (unfit.h). */
void members_note_unfit(Members *members, Slice name, uint64_t now_ns);
bool members_has_tag(const Members *members, uint32_t number, Slice tag);
/* Those heard of within the last seconds are online. copies are left to the caller. *out is in
 * arena and borrows from members; out_numbers: of each. */
size_t members_list(const Members *members, bool is_memory, uint64_t now_ns, Arena *arena,
                    PlacementServer **out, uint32_t **out_numbers);

/* Part of the catalog's saved state. */
void members_save(const Members *members, Buf *out);
MUST_CHECK Status members_load(Members *members, Slice *from);
