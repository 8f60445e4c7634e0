#include "catalog/meta/link_probe.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "catalog/meta/catalog_cluster.h"
#include "journal/raft/replica_status.h"

constexpr uint64_t PROBE_NS = 100 * NS_PER_MS;
/* By then the summaries know. */
constexpr uint64_t PROBING_NS = 5 * (uint64_t)NS_PER_S;
/* The answers must go on for so long. A server that was paused sends its next heartbeat sooner, and
 * a link that has closed is dialled again sooner. */
constexpr uint64_t SILENT_PROOF_NS = 250 * NS_PER_MS;
constexpr uint64_t CLOSED_PROOF_NS = 1250 * NS_PER_MS;
/* A probe corrects its sender's summary for so long. */
constexpr uint64_t CORRECTION_NS = 500 * NS_PER_MS;

enum { PROBE_IS_ANSWER = 1, PROBE_IS_PROVEN = 2 };

/* CATALOG_LINK_PROBE, little-endian. An answer repeats the probe. */
typedef struct __attribute__((packed)) Probe {
    uint32_t listener, missed;
    uint64_t sent_ns;   /* on the listener's clock */
    uint64_t missed_ns; /* for so long by then */
    uint8_t flags;
} Probe;

/* Another member, as this server hears it. */
typedef struct Hearing {
    uint32_t number;
    bool is_heard, is_proven;
    uint64_t missed_since_ns; /* 0: no probes are sent */
    uint64_t first_answer_ns;
} Hearing;

typedef struct Correction {
    uint32_t listener, missed;
    uint64_t until_ns;
} Correction;

struct LinkProbes {
    Catalog *catalog;
    Map64 hearings; /* by number */
    VEC(Correction) corrections;
    Timer timer;
};

static uint64_t now_of(const LinkProbes *probes) {
    return probes->catalog->js->home->now_ns;
}

/* ---- what all servers learn from a probe ---- */

static bool is_missed(const LinkProbes *probes, uint32_t listener, uint32_t server) {
    for (size_t i = 0; i < probes->corrections.len; i++) {
        const Correction *one = &probes->corrections.at[i];
        if (one->listener == listener && one->missed == server && now_of(probes) < one->until_ns)
            return true;
    }
    return false;
}

Slice link_probes_correct(const LinkProbes *probes, uint32_t listener, Slice heard) {
    char *kept = arena_alloc(probes->catalog->js->home->turn, heard.len);
    size_t len = 0;

    for (uint32_t number; bytes_cut_u32(&heard, &number);)
        if (!is_missed(probes, listener, number)) {
            bytes_put_u32(kept + len, number);
            len += sizeof number;
        }
    return slice_from(kept, len);
}

static void learn(LinkProbes *probes, Probe probe) {
    for (size_t i = probes->corrections.len; i-- > 0;) {
        const Correction *one = &probes->corrections.at[i];
        if (now_of(probes) >= one->until_ns ||
            (one->listener == probe.listener && one->missed == probe.missed))
            vec_remove_unordered(&probes->corrections, i);
    }
    vec_push(&probes->corrections,
             ((Correction){probe.listener, probe.missed, now_of(probes) + CORRECTION_NS}));
    if (probe.flags & PROBE_IS_PROVEN)
        unfit_note_broken_link(probes->catalog, probe.listener, probe.missed);
}

/* ---- the listener ---- */

static void tell(const LinkProbes *probes, Slice server, Probe probe) {
    const RemoteOps *remote = probes->catalog->js->remote_ops;
    remote->tell(remote->cookie, server, CATALOG_LINK_PROBE, slice_from(&probe, sizeof probe));
}

static void send_probe(LinkProbes *probes, const Hearing *hearing) {
    const Probe probe = {members_own_number(probes->catalog->members), hearing->number,
                         now_of(probes), now_of(probes) - hearing->missed_since_ns,
                         hearing->is_proven ? PROBE_IS_PROVEN : 0};

    tell(probes, (Slice){0}, probe);
    learn(probes, probe);
}

static void on_timer(Timer *timer) {
    LinkProbes *probes = CONTAINER_OF(timer, LinkProbes, timer);
    uint64_t number;
    void *value;

    for (size_t at = 0;
         probes->catalog->members && map64_next(&probes->hearings, &at, &number, &value);) {
        Hearing *hearing = value;
        if (now_of(probes) >= hearing->missed_since_ns + PROBING_NS)
            hearing->missed_since_ns = 0;
        if (!hearing->missed_since_ns)
            continue;
        send_probe(probes, hearing);
        timer_set(probes->catalog->js->home, timer, now_of(probes) + PROBE_NS);
    }
}

static void look_at(LinkProbes *probes, uint32_t number) {
    const JetStream *js = probes->catalog->js;
    const bool is_heard = !journal_is_server_away(js->journal, number);
    Hearing *hearing = map64_get(&probes->hearings, number);

    if (!hearing)
        map64_put(&probes->hearings, number, hearing = mem_zalloc(sizeof *hearing));
    if (is_heard == hearing->is_heard)
        return;
    *hearing = (Hearing){.number = number, .is_heard = is_heard};
    if (is_heard || !jetstream_has_level(js, SECOND_REDIS_LEVEL))
        return;
    hearing->missed_since_ns = now_of(probes);
    timer_set(js->home, &probes->timer, now_of(probes));
}

void link_probes_on_heartbeats(Catalog *catalog) {
    const Member *member;

    if (!catalog->cluster || !catalog->members)
        return;
    for (size_t i = 0; (member = members_at(catalog->members, i)); i++)
        if (!member_is_gone(member) && members_remote(catalog->members, member->server->number))
            look_at(catalog->cluster->link_probes, member->server->number);
}

static void on_answer(LinkProbes *probes, Probe probe) {
    Hearing *hearing = map64_get(&probes->hearings, probe.missed);
    const RemoteServer *server = members_remote(probes->catalog->members, probe.missed);

    if (!hearing || !server || !hearing->missed_since_ns ||
        probe.sent_ns < hearing->missed_since_ns || hearing->is_proven)
        return;
    if (!hearing->first_answer_ns)
        hearing->first_answer_ns = now_of(probes);
    hearing->is_proven =
        probe.sent_ns >=
        hearing->first_answer_ns +
            (atomic_count_get(&server->is_lost) ? CLOSED_PROOF_NS : SILENT_PROOF_NS);
    if (hearing->is_proven)
        send_probe(probes, hearing);
}

/* ---- the others ---- */

/* A server that has come back meanwhile may not have all its links yet. */
static void pass_on(const LinkProbes *probes, uint32_t to, Probe probe) {
    const Catalog *catalog = probes->catalog;
    const Member *member = members_find(catalog->members, to);

    if (member && !journal_is_server_away(catalog->js->journal, to) &&
        member->online_since_ns + probe.missed_ns < now_of(probes))
        tell(probes, member_name(member), probe);
}

void link_probes_on_message(LinkProbes *probes, Slice sender, Slice body) {
    const Members *members = probes->catalog->members;
    const Member *from = members ? members_find_peer(members, sender) : NULL;
    Probe probe;

    if (!from || body.len < sizeof probe)
        return;
    memcpy(&probe, body.ptr, sizeof probe);
    const bool is_answer = probe.flags & PROBE_IS_ANSWER;
    const uint32_t origin = is_answer ? probe.missed : probe.listener;
    const uint32_t to = is_answer ? probe.listener : probe.missed;
    const bool is_direct = from->server->number == origin;
    if (!is_answer)
        learn(probes, probe);
    if (to != members_own_number(members)) {
        if (is_direct)
            pass_on(probes, to, probe);
    } else if (is_answer) {
        on_answer(probes, probe);
    } else if (!is_direct) {
        probe.flags |= PROBE_IS_ANSWER;
        tell(probes, sender, probe);
    }
}

/* ---- set-up ---- */

LinkProbes *link_probes_new(Catalog *catalog) {
    LinkProbes *probes = mem_zalloc(sizeof *probes);

    probes->catalog = catalog;
    timer_init(&probes->timer, on_timer);
    return probes;
}

void link_probes_free(LinkProbes *probes) {
    timer_cancel(probes->catalog->js->home, &probes->timer);
    map64_done_with_values(&probes->hearings);
    vec_done(&probes->corrections);
    mem_free(probes);
}
