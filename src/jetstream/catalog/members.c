#include "jetstream/catalog/members.h"

#include <string.h>

#include "base/mem.h"
#include "base/vec.h"
#include "io/clock.h"

typedef struct Member {
    FarServer *server; /* owned */
    uint64_t store;
    bool is_gone;
    uint32_t copies;
    char *cluster; /* of the last report, owned like the tags */
    char **tags;
    Slice *tag_slices;
    size_t tag_count;
    uint64_t free_file, free_memory, index_last;
} Member;

struct Members {
    uint64_t cluster, own_store;
    char *own_name;
    uint32_t own_number, leader;
    VEC(Member) all; /* ascending by number */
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
        mem_free(members->all.at[i].server);
    }
    vec_done(&members->all);
    mem_free(members->own_name);
    mem_free(members);
}

static Member *find(const Members *members, uint32_t number) {
    for (size_t i = 0; i < members->all.len; i++)
        if (members->all.at[i].server->number == number)
            return &members->all.at[i];
    return NULL;
}

static Member *find_name(const Members *members, Slice name) {
    for (size_t i = members->all.len; i-- > 0;)
        if (!members->all.at[i].is_gone &&
            slice_equal(far_server_name(members->all.at[i].server), name))
            return &members->all.at[i];
    return NULL;
}

void members_add(Members *members, uint32_t number, uint64_t store, Slice name) {
    if (number == 0 || find(members, number))
        return;
    Member member = {.server = mem_zalloc(sizeof *member.server + name.len), .store = store};
    member.server->number = number;
    member.server->name_len = (uint16_t)name.len;
    memcpy(member.server->name, name.ptr, name.len);
    vec_push(&members->all, member);
    if (store == members->own_store && slice_equal(name, slice_of_text(members->own_name)))
        members->own_number = number;
}

void members_remove(Members *members, uint32_t number) {
    Member *member = find(members, number);
    if (!member)
        return;
    member->is_gone = true;
    if (members->own_number == number)
        members->own_number = 0;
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
    const Member *member = find_name(members, name);
    return member && member->store == store ? member->server->number : 0;
}

const FarServer *members_far(const Members *members, uint32_t number) {
    const Member *member = number == members->own_number ? NULL : find(members, number);
    return member ? member->server : NULL;
}

size_t members_each_far(const Members *members, const FarServer **list, size_t max) {
    size_t count = 0;
    for (size_t i = 0; i < members->all.len && count < max; i++)
        if (members->all.at[i].server->number != members->own_number)
            list[count++] = members->all.at[i].server;
    return count;
}

void members_set_leader(Members *members, uint32_t number) {
    members->leader = number;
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

uint32_t members_find_missing(const Members *members, const ConsensusMember *list, size_t count) {
    for (size_t i = 0; i < members->all.len; i++) {
        const Member *member = &members->all.at[i];
        bool is_there = member->is_gone;
        for (size_t k = 0; k < count; k++)
            is_there = is_there || replica_server(list[k].replica) == member->server->number;
        if (!is_there)
            return member->server->number;
    }
    return 0;
}

void members_count_copy(Members *members, uint32_t number, int change) {
    Member *member = find(members, number);
    if (member)
        member->copies += (uint32_t)change;
}

uint32_t members_copies(const Members *members, uint32_t number) {
    const Member *member = find(members, number);
    return member ? member->copies : 0;
}

void members_report(Members *members, const MemberReport *report, uint64_t now_ns) {
    Member *member = find_name(members, report->name);
    if (!member)
        return;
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
    member->free_file = report->free_file;
    member->free_memory = report->free_memory;
    atomic_count_set(&member->server->reported_ns, now_ns);
    atomic_count_set(&member->server->is_lost, false);
}

uint64_t members_index_last(const Members *members, uint32_t number) {
    const Member *member = find(members, number);
    return member ? member->index_last : 0;
}

void members_note_lost(Members *members, Slice name) {
    Member *member = find_name(members, name);
    if (member)
        atomic_count_set(&member->server->is_lost, true);
}

void members_note_unfit(Members *members, Slice name, uint64_t now_ns) {
    Member *member = find_name(members, name);
    if (member)
        atomic_count_set(&member->server->unfit_until_ns, now_ns + FAR_SILENCE_NS / 2);
}

bool members_has_tag(const Members *members, uint32_t number, Slice tag) {
    const Member *member = find(members, number);
    for (size_t i = 0; member && i < member->tag_count; i++)
        if (slice_equal_ignoring_case(member->tag_slices[i], tag))
            return true;
    return false;
}

size_t members_list(const Members *members, bool is_memory, uint64_t now_ns, Arena *arena,
                    PlacementServer **out, uint32_t **out_numbers) {
    size_t count = 0;
    *out = arena_alloc(arena, (members->all.len + 1) * sizeof **out);
    *out_numbers = arena_alloc(arena, (members->all.len + 1) * sizeof **out_numbers);
    for (size_t i = 0; i < members->all.len; i++) {
        const Member *member = &members->all.at[i];
        if (member->is_gone)
            continue;
        bool is_heard = far_server_is_online(member->server, now_ns);
        (*out)[count] = (PlacementServer){
            .name = far_server_name(member->server),
            .cluster = member->cluster ? slice_of_text(member->cluster) : (Slice){0},
            .tags = member->tag_slices,
            .tag_count = member->tag_count,
            .is_online = is_heard,
            .free_bytes = is_memory ? member->free_memory : member->free_file,
        };
        (*out_numbers)[count++] = member->server->number;
    }
    return count;
}

/* u32 count | count x (u32 number | u64 store | u8 is_gone | u16 name_len | name) */
void members_save(const Members *members, Buf *out) {
    uint32_t count = (uint32_t)members->all.len;
    buf_append_bytes(out, &count, sizeof count);
    for (size_t i = 0; i < members->all.len; i++) {
        const FarServer *server = members->all.at[i].server;
        uint8_t is_gone = members->all.at[i].is_gone;
        buf_append_bytes(out, &server->number, sizeof server->number);
        buf_append_bytes(out, &members->all.at[i].store, sizeof members->all.at[i].store);
        buf_append_bytes(out, &is_gone, sizeof is_gone);
        buf_append_bytes(out, &server->name_len, sizeof server->name_len);
        buf_append(out, far_server_name(server));
    }
}

static bool cut(Slice *from, void *to, size_t size) {
    if (from->len < size)
        return false;
    memcpy(to, from->ptr, size);
    *from = slice_from_at(*from, size);
    return true;
}

Status members_load(Members *members, Slice *from) {
    uint32_t count, number;
    uint64_t store;
    uint8_t is_gone;
    uint16_t name_len;

    if (!cut(from, &count, sizeof count))
        return ERR_CORRUPT;
    for (uint32_t i = 0; i < count; i++) {
        if (!cut(from, &number, sizeof number) || !cut(from, &store, sizeof store) ||
            !cut(from, &is_gone, sizeof is_gone) || !cut(from, &name_len, sizeof name_len) ||
            name_len > from->len || number == 0)
            return ERR_CORRUPT;
        members_add(members, number, store, slice_first(*from, name_len));
        *from = slice_from_at(*from, name_len);
        if (is_gone)
            members_remove(members, number);
    }
    return OK;
}
