#include "catalog/meta/members.h"

#include <string.h>

#include "base/bytes.h"
#include "base/mem.h"
#include "base/vec.h"

struct Members {
    uint64_t cluster, own_store;
    char *own_name;
    uint32_t own_number, leader;
    uint8_t committed_level;
    bool have_had_leader;
    VEC(Member) all; /* ascending by number */
    VEC(char *) cluster_names;
};

Members *members_new(uint64_t cluster, Slice name, uint64_t store) {
    Members *members = mem_zalloc(sizeof *members);
    members->cluster = cluster;
    members->own_name = slice_to_text(name);
    members->own_store = store;
    return members;
}

uint64_t members_cluster(const Members *members) {
    return members->cluster;
}

static void forget_report(Member *member) {
    for (size_t i = 0; i < member->tag_count; i++)
        mem_free(member->tags[i]);
    mem_free(member->tags);
    mem_free(member->tag_slices);
    mem_free(member->cluster);
    member->tags = NULL;
    member->tag_slices = NULL;
    member->cluster = NULL;
    member->tag_count = 0;
}

void members_free(Members *members) {
    if (!members)
        return;
    for (size_t i = 0; i < members->all.len; i++) {
        forget_report(&members->all.at[i]);
        buf_done(&members->all.at[i].usage);
        mem_free(members->all.at[i].server);
    }
    vec_done(&members->all);
    for (size_t i = 0; i < members->cluster_names.len; i++)
        mem_free(members->cluster_names.at[i]);
    vec_done(&members->cluster_names);
    mem_free(members->own_name);
    mem_free(members);
}

Member *members_find(const Members *members, uint32_t number) {
    for (size_t i = 0; i < members->all.len; i++)
        if (members->all.at[i].server->number == number)
            return &members->all.at[i];
    return NULL;
}

Member *members_at(const Members *members, size_t position) {
    return position < members->all.len ? &members->all.at[position] : NULL;
}

bool members_may_be_unaware(const Members *members, const Member *member) {
    if (!member->removed_unaware_ns)
        return false;
    for (size_t i = 0; i < members->all.len; i++)
        if (members->all.at[i].server->number > member->server->number &&
            slice_equal(member_name(&members->all.at[i]), member_name(member)))
            return false;
    return true;
}

static Member *find_store(const Members *members, Slice name, uint64_t store) {
    for (size_t i = members->all.len; i-- > 0;)
        if (members->all.at[i].store == store &&
            slice_equal(member_name(&members->all.at[i]), name))
            return &members->all.at[i];
    return NULL;
}

Member *members_find_peer(const Members *members, Slice peer) {
    for (size_t i = members->all.len; i-- > 0;) {
        Member *member = &members->all.at[i];
        if (!member_is_gone(member) && remote_server_is_called(member_name(member), peer))
            return member;
    }
    return NULL;
}

static uint8_t level_of(const Member *member) {
    return member->status.level ? member->status.level : member->level;
}

void member_share_level(const Member *member) {
    atomic_count_set(&member->server->level, member_is_gone(member) ? OWN_LEVEL : level_of(member));
    atomic_count_set(&member->server->has_left, !member_is_staying(member));
    atomic_count_set(&member->server->is_failed_over, member->state == MEMBER_LOST);
}

/* One without a meta replica gets no entries, and only a release of level 2 asks for a meta replica
 * again. */
const Member *members_find_outdated(const Members *members, uint32_t but) {
    for (size_t i = 0; i < members->all.len; i++) {
        const Member *member = &members->all.at[i];
        if (level_of(member) < CATALOG_LEVEL && member->state == MEMBER_ACTIVE &&
            member->server->number != but)
            return member;
    }
    return NULL;
}

void members_add(Members *members, uint32_t number, uint64_t store, Slice name) {
    if (number == 0 || members_find(members, number))
        return;
    Member member = {
        .server = mem_zalloc(sizeof *member.server + name.len), .store = store, .meta_replica = 1};
    member.server->number = number;
    atomic_count_set(&member.server->required_level, members->committed_level);
    member.server->name_len = (uint16_t)name.len;
    memcpy(member.server->name, name.ptr, name.len);
    if (store == STORE_OF_NATS_SERVER) {
        member.state = MEMBER_REPLACED;
        member_share_level(&member);
    }
    vec_push(&members->all, member);
    /* A server that was renamed must not take its streams for those of another one. */
    if (store == members->own_store &&
        (!members->own_number || slice_equal(name, slice_of_text(members->own_name))))
        members->own_number = number;
}

uint8_t members_committed_level(const Members *members) {
    return members->committed_level;
}

void members_commit_level(Members *members, uint8_t level) {
    members->committed_level = level;
    for (size_t i = 0; i < members->all.len; i++)
        atomic_count_set(&members->all.at[i].server->required_level, level);
}

void members_record_cluster(Members *members, uint32_t number, Slice name) {
    size_t at = 0;

    while (at < members->cluster_names.len &&
           !slice_equal(slice_of_text(members->cluster_names.at[at]), name))
        at++;
    if (at == members->cluster_names.len)
        vec_push(&members->cluster_names, slice_to_text(name));
    members_find(members, number)->recorded_cluster = members->cluster_names.at[at];
}

const char *members_cluster_name_at(const Members *members, size_t position) {
    return position < members->cluster_names.len ? members->cluster_names.at[position] : NULL;
}

uint32_t members_own_number(const Members *members) {
    return members->own_number;
}

uint32_t members_last_number(const Members *members) {
    uint32_t last = 0;
    for (size_t i = 0; i < members->all.len; i++)
        if (members->all.at[i].server->number > last)
            last = members->all.at[i].server->number;
    return last;
}

uint32_t members_number_of(const Members *members, Slice name, uint64_t store) {
    const Member *member = find_store(members, name, store);
    return member ? member->server->number : 0;
}

const RemoteServer *members_remote(const Members *members, uint32_t number) {
    const Member *member = number == members->own_number ? NULL : members_find(members, number);
    return member ? member->server : NULL;
}

size_t members_each_remote(const Members *members, const RemoteServer **list, size_t max) {
    size_t count = 0;
    for (int gone = 0; gone < 2; gone++) /* if not all fit, gone ones are left out */
        for (size_t i = 0; i < members->all.len && count < max; i++)
            if (members->all.at[i].server->number != members->own_number &&
                member_is_gone(&members->all.at[i]) == gone)
                list[count++] = members->all.at[i].server;
    return count;
}

const Member *members_redis_master(const Members *members, const Member *near) {
    for (size_t i = 0; i < members->all.len; i++)
        if (members->all.at[i].is_redis_master && member_is_near(&members->all.at[i], near))
            return &members->all.at[i];
    return NULL;
}

void members_set_redis_master(Members *members, const Member *master) {
    for (size_t i = 0; i < members->all.len; i++)
        if (member_is_near(&members->all.at[i], master))
            members->all.at[i].is_redis_master = &members->all.at[i] == master;
}

void members_set_leader(Members *members, uint32_t number) {
    members->leader = number;
    members->have_had_leader |= number != 0;
}

bool members_have_had_leader(const Members *members) {
    return members->have_had_leader;
}

uint32_t members_leader(const Members *members) {
    return members->leader;
}

size_t members_founders(const Members *members, uint32_t last, ConsensusMember *list, size_t max) {
    size_t count = 0;
    for (size_t i = 0; i < members->all.len && count < max; i++)
        if (members->all.at[i].server->number <= last)
            list[count++] =
                (ConsensusMember){.replica = replica_of(members->all.at[i].server->number, 1)};
    return count;
}

static void note_lost(Members *members, Slice name, const Member *but) {
    for (size_t i = 0; i < members->all.len; i++)
        if (&members->all.at[i] != but && slice_equal(member_name(&members->all.at[i]), name))
            atomic_count_set(&members->all.at[i].server->is_lost, true);
}

const Member *members_report(Members *members, const MemberReport *report, uint64_t now_ns) {
    Member *member = find_store(members, report->name, report->store);

    note_lost(members, report->name, member);
    if (!member)
        return NULL;
    if (!remote_server_is_online(member->server, now_ns))
        member->online_since_ns = now_ns;
    member->status = report->status;
    member->disk = report->disk;
    atomic_count_set(&member->server->min_replicas, report->min_replicas);
    member_share_level(member);
    forget_report(member);
    member->cluster = slice_to_text(report->cluster);
    member->tags = mem_alloc((report->tag_count + 1) * sizeof *member->tags);
    member->tag_slices = mem_alloc((report->tag_count + 1) * sizeof *member->tag_slices);
    for (size_t i = 0; i < report->tag_count; i++) {
        member->tags[i] = slice_to_text(report->tags[i]);
        member->tag_slices[i] = slice_of_text(member->tags[i]);
    }
    member->tag_count = report->tag_count;
    member->index_last = report->index_last;
    member->is_stopped = false;
    member->index_applied = report->index_applied;
    member->has_failed_disk = report->has_failed_disk;
    member->room = report->room;
    atomic_count_set(&member->server->reported_ns, now_ns);
    atomic_count_set(&member->server->is_lost, false);
    return member;
}

uint64_t members_index_last(const Members *members, uint32_t number) {
    const Member *member = members_find(members, number);
    return member ? member->index_last : 0;
}

void members_await_reports(Members *members, uint64_t now_ns) {
    for (size_t i = 0; i < members->all.len; i++)
        if (members->all.at[i].awaited_ns == 0)
            members->all.at[i].awaited_ns = now_ns;
}

bool members_is_long_gone(const Members *members, uint32_t number, uint64_t now_ns) {
    const RemoteServer *remote = members_remote(members, number);
    uint64_t since_ns = remote ? atomic_count_get(&remote->reported_ns) : 0;
    if (remote && since_ns == 0)
        since_ns = members_find(members, number)->awaited_ns;
    return since_ns && now_ns >= since_ns + SERVER_SILENCE_NS;
}

void members_note_lost(Members *members, Slice name) {
    note_lost(members, name, NULL);
}

void members_note_unfit(Members *members, Slice name, UnfitReason reason, uint64_t now_ns) {
    Member *member = members_find_peer(members, name);
    if (!member)
        return;
    member->unfit_reason = reason;
    atomic_count_set(&member->server->unfit_until_ns, now_ns + SERVER_SILENCE_NS / 2);
}

bool members_has_tag(const Members *members, uint32_t number, Slice tag) {
    const Member *member = members_find(members, number);
    for (size_t i = 0; member && i < member->tag_count; i++)
        if (slice_equal_ignoring_case(member->tag_slices[i], tag))
            return true;
    return false;
}

enum {
    META_REPLICA_GIVEN_UP = 1,
    META_REPLICA_EVACUATED = 2, /* from INTEGRITY_LEVEL on */
    META_REPLICA_UNAWARE = 4,   /* from CAPACITY_LEVEL on; i64 Member.removed_unaware_ns follows */
    META_REPLICA_REDIS_MASTER = 8, /* from SECOND_REDIS_LEVEL on */
};

typedef struct __attribute__((packed)) SavedMetaReplica {
    uint8_t level, flags;
    uint32_t meta_replica;
    uint64_t request;
} SavedMetaReplica;

/* u32 count | count x (u32 number | u64 store | u8 state | u16 name_len | name) | count x
 * SavedMetaReplica, which level 1 neither writes nor reads. */
void members_save(const Members *members, Buf *out) {
    uint32_t count = (uint32_t)members->all.len;
    buf_append_bytes(out, &count, sizeof count);
    for (size_t i = 0; i < members->all.len; i++) {
        const RemoteServer *server = members->all.at[i].server;
        uint8_t state = (uint8_t)members->all.at[i].state;
        buf_append_bytes(out, &server->number, sizeof server->number);
        buf_append_bytes(out, &members->all.at[i].store, sizeof members->all.at[i].store);
        buf_append_bytes(out, &state, sizeof state);
        buf_append_bytes(out, &server->name_len, sizeof server->name_len);
        buf_append(out, remote_server_name(server));
    }
    for (size_t i = 0; i < members->all.len; i++) {
        const Member *member = &members->all.at[i];
        const bool is_unaware =
            member->removed_unaware_ns && members_committed_level(members) >= CAPACITY_LEVEL;
        const uint8_t flags = (member->is_given_up ? META_REPLICA_GIVEN_UP : 0) |
                              (member->is_evacuated ? META_REPLICA_EVACUATED : 0) |
                              (is_unaware ? META_REPLICA_UNAWARE : 0) |
                              (member->is_redis_master ? META_REPLICA_REDIS_MASTER : 0);
        const SavedMetaReplica saved = {member->level, flags, member->meta_replica,
                                        member->meta_replica_request};
        buf_append_bytes(out, &saved, sizeof saved);
        if (is_unaware)
            bytes_append_u64(out, (uint64_t)member->removed_unaware_ns);
    }
}

static bool cut(Slice *from, void *to, size_t size) {
    if (from->len < size)
        return false;
    memcpy(to, from->ptr, size);
    *from = slice_from_at(*from, size);
    return true;
}

static bool load_member(Members *members, Slice *from, uint32_t *out_number) {
    uint64_t store;
    uint8_t state;
    uint16_t name_len;

    if (!cut(from, out_number, sizeof *out_number) || !cut(from, &store, sizeof store) ||
        !cut(from, &state, sizeof state) || !cut(from, &name_len, sizeof name_len) ||
        name_len > from->len || *out_number == 0 || state > MEMBER_LOST)
        return false;
    members_add(members, *out_number, store, slice_first(*from, name_len));
    members_find(members, *out_number)->state = (MemberState)state;
    *from = slice_from_at(*from, name_len);
    return true;
}

Status members_load(Members *members, Slice *from) {
    VEC(uint32_t) numbers = {0};
    uint32_t count, number;
    SavedMetaReplica saved;

    if (!cut(from, &count, sizeof count))
        return ERR_CORRUPT;
    while (numbers.len < count && load_member(members, from, &number))
        vec_push(&numbers, number);
    bool is_whole = numbers.len == count;
    for (size_t i = 0; is_whole && i < count && cut(from, &saved, sizeof saved); i++) {
        Member *member = members_find(members, numbers.at[i]);
        member->level = saved.level;
        member->is_given_up = saved.flags & META_REPLICA_GIVEN_UP;
        member->is_evacuated = saved.flags & META_REPLICA_EVACUATED;
        member->is_redis_master = saved.flags & META_REPLICA_REDIS_MASTER;
        member->meta_replica = saved.meta_replica;
        member->meta_replica_request = saved.request;
        member->removed_unaware_ns = 0;
        if (saved.flags & META_REPLICA_UNAWARE)
            is_whole = cut(from, &member->removed_unaware_ns, sizeof member->removed_unaware_ns);
        member_share_level(member);
    }
    vec_done(&numbers);
    return is_whole ? OK : ERR_CORRUPT;
}

/* u32 count | count x (u32 number | u32 name_len | name) */
void members_save_clusters(const Members *members, Buf *out) {
    uint32_t count = 0;

    for (size_t i = 0; i < members->all.len; i++)
        count += members->all.at[i].recorded_cluster != NULL;
    bytes_append_u32(out, count);
    for (size_t i = 0; i < members->all.len; i++) {
        const Member *member = &members->all.at[i];
        if (!member->recorded_cluster)
            continue;
        bytes_append_u32(out, member->server->number);
        bytes_append_u32(out, (uint32_t)member_cluster(member).len);
        buf_append(out, member_cluster(member));
    }
}

Status members_load_clusters(Members *members, Slice *from) {
    uint32_t count, number, len;

    if (!bytes_cut_u32(from, &count))
        return ERR_CORRUPT;
    for (; count > 0; count--) {
        if (!bytes_cut_u32(from, &number) || !bytes_cut_u32(from, &len) || len > from->len ||
            !members_find(members, number))
            return ERR_CORRUPT;
        members_record_cluster(members, number, slice_first(*from, len));
        *from = slice_from_at(*from, len);
    }
    return OK;
}

Status members_learn(Members *members, Slice saved) {
    Members *theirs = members_new(members->cluster, slice_of_text(members->own_name), 0);
    Status status = members_load(theirs, &saved);

    if (status == OK && saved.len)
        status = members_load_clusters(theirs, &saved);
    for (size_t i = 0; status == OK && i < theirs->all.len; i++) {
        const Member *member = &theirs->all.at[i];
        const uint32_t number = member->server->number;
        members_add(members, number, member->store, member_name(member));
        if (member->recorded_cluster && !members_find(members, number)->recorded_cluster)
            members_record_cluster(members, number, member_cluster(member));
    }
    members_free(theirs);
    return status;
}
