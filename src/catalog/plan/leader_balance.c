#include "catalog/plan/leader_balance.h"

#include "base/hash.h"
#include "catalog/health/server_summary.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/step_down.h"
#include "catalog/plan/catalog_assign.h"
#include "journal/raft/replica.h"
#include "stream/call/group_view.h"

#define ROUND_PAUSE_NS ((uint64_t)3 * NS_PER_S)
/* A round trip that is longer than those between the zones of a region. */
#define FAR_NS ((uint64_t)5 * NS_PER_MS)

enum {
    STREAMS_PER_TICK = 1024,
    STEP_DOWNS_PER_TICK = 16,
    ROUNDS_MAX = 20, /* new streams would keep the counts changing */
    STILL_ROUNDS = 2,
};

/* ---- leaders that an operator has chosen ---- */

/* The body of CATALOG_CHOSEN_LEADER, little-endian. */
typedef struct __attribute__((packed)) ChosenLeader {
    uint32_t group;
    uint64_t term;
} ChosenLeader;

typedef struct ChosenMail {
    Mail mail; /* first */
    ChosenLeader chosen;
} ChosenMail;

void leader_balance_on_message(Catalog *catalog, Slice body) {
    ChosenLeader chosen;

    if (body.len < sizeof chosen)
        return;
    memcpy(&chosen, body.ptr, sizeof chosen);
    Asset *asset = map64_get(&catalog->by_group, chosen.group);
    if (asset && chosen.term > asset->chosen_term)
        asset->chosen_term = chosen.term;
}

static void tell_chosen(Worker *here, Mail *mail) {
    const JetStream *js = here->jetstream;
    const Slice body = slice_from(&((ChosenMail *)mail)->chosen, sizeof(ChosenLeader));

    leader_balance_on_message(js->catalog, body);
    if (js->catalog->cluster && jetstream_has_level(js, INTEGRITY_LEVEL))
        js->remote_ops->tell(js->remote_ops->cookie, (Slice){0}, CATALOG_CHOSEN_LEADER, body);
    mem_free(mail);
}

void leader_balance_exempt(JetStream *js, uint32_t group, uint64_t term) {
    ChosenMail *mail = mem_alloc(sizeof *mail);

    *mail = (ChosenMail){{.arrive = tell_chosen}, {group, term}};
    worker_post(js->home, js->home->all[0], &mail->mail);
}

/* ---- on the stream's home ---- */

typedef struct GiveMail {
    Mail mail; /* first */
    uint32_t group, to;
} GiveMail;

static bool is_ready_to_lead(const GroupView *view, uint32_t server) {
    for (const PeerView *peer = view->peers; peer < view->peers + view->count; peer++)
        if (replica_server(peer->replica) == server)
            return !peer->is_reluctant && step_down_is_peer_ready(peer);
    return false;
}

/* What fails here is tried again in the next round. */
static void give_lead(Worker *here, Mail *mail) {
    const GiveMail *give = (GiveMail *)mail;
    JetStream *js = here->jetstream;
    Stream *stream = map64_get(&js->streams, give->group);
    GroupView view;

    if (stream && stream->is_started && group_view_take(js, &stream->group, &view) &&
        group_view_leads(&view) && is_ready_to_lead(&view, give->to))
        (void)(step_down(js, &stream->group, give->to) == OK);
    mem_free(mail);
}

/* ---- rounds ---- */

static void count_leader(const Catalog *catalog, Planner *planner, const Asset *asset) {
    PlanServer *leader = planner_server(planner, leads_server(&catalog->leads, asset->group));

    if (leader && asset->config->num_replicas > 1)
        leader->leads++;
}

/* True: it has asked the stream to step down. */
static bool consider_giving(const Catalog *catalog, Planner *planner, const Asset *asset) {
    const uint32_t own = members_own_number(catalog->members);
    Worker *here = catalog->js->home;

    if (leads_server(&catalog->leads, asset->group) != own ||
        leads_term(&catalog->leads, asset->group) <= asset->chosen_term)
        return false;
    const uint32_t to = planner_next_leader(planner, &asset->assignment, own);
    if (!to)
        return false;
    planner_server(planner, own)->leads--;
    planner_server(planner, to)->leads++;
    GiveMail *give = mem_alloc(sizeof *give);
    *give = (GiveMail){{.arrive = give_lead}, asset->group, to};
    worker_post(here, jetstream_home_of(here, asset->group), &give->mail);
    return true;
}

/* A leader may be where it is because its writers are, and each write would pay for the way. */
static void mark_far_servers(const Catalog *catalog, Planner *planner) {
    const ReplicaWire *wire = catalog->js->options->links[catalog->js->home->index].replicas;

    for (size_t i = 0; i < planner->count && wire->rtt_ns; i++)
        planner->servers[i].is_far =
            wire->rtt_ns(wire->cookie, planner->servers[i].number) >= FAR_NS;
}

/* Its disk is busy with the copies, and writes to a stream that it led would wait for them. */
static bool is_receiving_snapshot(const Catalog *catalog, Slice server) {
    return server_summary_of(catalog, server).partial.len > 0;
}

static bool is_any_receiving_snapshot(const Catalog *catalog) {
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (is_receiving_snapshot(catalog, member_name(member)))
            return true;
    return false;
}

/* True: it has reached the last stream. */
static bool walk(LeaderBalance *balance, const Catalog *catalog) {
    Planner planner = catalog_planner(catalog);
    bool has_ended = false;
    uint64_t group;
    void *asset;

    mark_far_servers(catalog, &planner);
    for (size_t i = 0; i < planner.count; i++)
        planner.servers[i].is_unfit |=
            is_receiving_snapshot(catalog, planner.servers[i].name) ||
            catalog_links_of(catalog, planner.servers[i].number) != LINK_GOOD;
    for (size_t i = 0; i < planner.count && i < balance->leads.len; i++)
        planner.servers[i].leads = balance->leads.at[i];
    for (int seen = 0, given = 0; seen < STREAMS_PER_TICK && given < STEP_DOWNS_PER_TICK; seen++) {
        has_ended = !map64_next(&catalog->by_group, &balance->at, &group, &asset);
        if (has_ended)
            break;
        if (balance->phase == LEADERS_COUNTING)
            count_leader(catalog, &planner, asset);
        else
            given += consider_giving(catalog, &planner, asset);
    }
    vec_clear(&balance->leads);
    for (size_t i = 0; i < planner.count; i++)
        vec_push(&balance->leads, planner.servers[i].leads);
    return has_ended;
}

static void enter(LeaderBalance *balance, LeaderPhase phase) {
    balance->phase = phase;
    balance->at = 0;
}

static void wait_until(LeaderBalance *balance, uint64_t due_ns) {
    enter(balance, LEADERS_WAITING);
    balance->due_ns = due_ns;
    vec_clear(&balance->leads);
}

static void end_counting(LeaderBalance *balance) {
    const uint64_t digest =
        hash_checksum(balance->leads.at, balance->leads.len * sizeof *balance->leads.at);

    balance->still_rounds =
        balance->rounds && digest == balance->counts_digest ? balance->still_rounds + 1 : 0;
    balance->counts_digest = digest;
    balance->rounds++;
    enter(balance, balance->still_rounds >= STILL_ROUNDS || balance->rounds > ROUNDS_MAX
                       ? LEADERS_AT_REST
                       : LEADERS_GIVING);
}

/* It changes when a server of this cluster becomes able or unable to lead, or has restarted. */
static uint64_t digest_servers(const Catalog *catalog) {
    const uint64_t now_ns = catalog->js->home->now_ns;
    const Member *member;
    uint64_t digest = 0;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (member->state == MEMBER_ACTIVE && !member->is_evacuated &&
            remote_server_is_online(member->server, now_ns) &&
            now_ns >= atomic_count_get(&member->server->unfit_until_ns) &&
            catalog_links_of(catalog, member->server->number) == LINK_GOOD &&
            !jetstream_is_far(catalog->js, member->server->number))
            digest += hash_u64(member->online_since_ns + i);
    return digest;
}

bool leader_balance_tick(LeaderBalance *balance, Catalog *catalog) {
    const uint64_t now_ns = catalog->js->home->now_ns;
    const uint64_t wait_ns = catalog->js->options->even_leaders_after_ns;

    if (!wait_ns || members_committed_level(catalog->members) < INTEGRITY_LEVEL)
        return false;
    const uint64_t digest = digest_servers(catalog);
    const bool are_replicas_changing = catalog->changing.len || is_any_receiving_snapshot(catalog);
    if (catalog->by_group.len == 0) /* new streams take turns anyway */
        enter(balance, LEADERS_AT_REST);
    else if (digest != balance->servers_digest ||
             (balance->phase == LEADERS_AT_REST && catalog->changing.len))
        wait_until(balance, now_ns + wait_ns);
    if (digest != balance->servers_digest || are_replicas_changing)
        balance->rounds = 0;
    balance->servers_digest = digest;
    if (balance->phase == LEADERS_WAITING && now_ns >= balance->due_ns)
        enter(balance, LEADERS_COUNTING);
    if (balance->phase == LEADERS_COUNTING && walk(balance, catalog))
        end_counting(balance);
    if (balance->phase == LEADERS_GIVING && walk(balance, catalog))
        wait_until(balance, now_ns + (are_replicas_changing ? wait_ns : ROUND_PAUSE_NS));
    return balance->phase == LEADERS_COUNTING || balance->phase == LEADERS_GIVING;
}

void leader_balance_done(LeaderBalance *balance) {
    vec_done(&balance->leads);
}
