#include "cluster/connection_counts.h"

#include "base/arith.h"
#include "cluster/cluster_private.h"

/* Accounts of one server; no bus has more. What it tells beyond them is ignored. */
enum { COUNTS_MAX = UINT16_MAX };

/* FRAME_COUNT is `of`, little-endian, and then the name of the account. */
typedef struct Count {
    uint64_t of[CONNECTION_KINDS];
    char account[];
} Count;

static void put(Map *counts, Slice account, const uint64_t of[CONNECTION_KINDS]) {
    Count *count = map_get(counts, account);
    if (of[CONNECTION_CLIENT] == 0 && of[CONNECTION_LEAFNODE] == 0) {
        mem_free(map_remove(counts, account));
        return;
    }
    if (count == NULL) {
        if (counts->len >= COUNTS_MAX)
            return;
        count = mem_alloc(sizeof *count + account.len);
        (void)map_put(counts,
                      slice_from(memcpy(count->account, account.ptr, account.len), account.len),
                      count);
    }
    memcpy(count->of, of, sizeof count->of);
}

static uint64_t get(const Map *counts, Slice account, ConnectionKind kind) {
    const Count *count = map_get(counts, account);
    return count ? count->of[kind] : 0;
}

static void tell(PeerLink *link, Slice account, const uint64_t of[CONNECTION_KINDS]) {
    const Slice parts[] = {slice_from(of, CONNECTION_KINDS * sizeof *of), account};
    link_send(link, FRAME_COUNT, parts, 2, NULL);
}

void connection_counts_set(Cluster *main, Slice account, ConnectionKind kind, uint64_t count) {
    if (main == NULL || get(&main->main->counts, account, kind) == count)
        return;
    Map *own = &main->main->counts;
    uint64_t of[] = {get(own, account, CONNECTION_CLIENT), get(own, account, CONNECTION_LEAFNODE)};
    of[kind] = count;
    put(own, account, of);
    for (size_t i = 0; i < main->links.len; i++) {
        PeerLink *link = main->links.at[i];
        const Member *member = member_by_session(main->main, link->peer->session);
        if (link_is_control(link) && member)
            tell(link, account, of);
    }
}

void connection_counts_lower(Cluster *main, Slice account, ConnectionKind kind, uint64_t count) {
    if (main && count < get(&main->main->counts, account, kind))
        connection_counts_set(main, account, kind, count);
}

ConnectionRoom connection_counts_room(const Cluster *main, Slice account, ConnectionKind kind,
                                      uint64_t max) {
    ConnectionRoom room = {max, max};
    for (size_t i = 0; main && i < main->main->members.len; i++) {
        const Member *member = main->main->members.at[i];
        uint64_t count = member->is_leaving ? 0 : get(&member->counts, account, kind);
        room.to_admit = minus_or_zero(room.to_admit, count);
        if (slice_compare(member->name, main->facts->server_name) < 0)
            room.to_keep = minus_or_zero(room.to_keep, count);
    }
    return room;
}

void connection_counts_tell_all(const Cluster *main, PeerLink *link) {
    Slice account;
    void *count;
    for (size_t i = 0; map_next(&main->main->counts, &i, &account, &count);)
        tell(link, account, ((const Count *)count)->of);
}

bool connection_counts_take(Member *member, Slice body) {
    const ClusterFacts *facts = member->main->facts;
    uint64_t of[CONNECTION_KINDS];
    if (body.len < sizeof of)
        return false;
    memcpy(of, body.ptr, sizeof of);
    put(&member->counts, slice_from_at(body, sizeof of), of);
    if (facts->on_count)
        facts->on_count(facts->cookie, slice_from_at(body, sizeof of));
    return true;
}

void connection_counts_done(Map *counts) {
    map_done_with_values(counts);
}
