/* Tracks which server leads each replicated stream. The stream's home reports when it gains or
 * loses the lead, and the catalog tells all other servers. */
#include <string.h>

#include "base/mem.h"
#include "catalog/health/leader_advisory.h"
#include "catalog/meta/reassign.h"
#include "catalog/route/call_route.h"
#include "journal/raft/replica.h"

/* What servers tell each other of the streams that they lead: one behind the other. */
typedef struct __attribute__((packed)) LeadSaid {
    uint32_t group, server;
    uint64_t term;
} LeadSaid;

enum { LEADS_PER_MESSAGE = 4096 };

typedef struct LeadMail {
    Mail mail;
    uint32_t group;
    bool leads;
    uint64_t term;
} LeadMail;

bool catalog_is_led(const Catalog *catalog, const Asset *asset) {
    const Assignment *assignment = &asset->assignment;

    if (!assignment_is_replicated(assignment))
        return true;
    int at = assignment_find(assignment, leads_server(&catalog->leads, asset->group));
    return at >= 0 && !(assignment->marks[at] & MARK_LOST);
}

static void tell(const Catalog *catalog, Slice server, const LeadSaid *said, size_t count) {
    const RemoteOps *remote = catalog->js->remote_ops;
    remote->tell(remote->cookie, server, CATALOG_LEADS, slice_from(said, count * sizeof *said));
}

/* False: it is known already. */
static bool note(Catalog *catalog, uint32_t group, uint32_t server, uint64_t term) {
    if (!leads_note(&catalog->leads, group, server, term))
        return false;
    const Asset *asset = map64_get(&catalog->by_group, group);
    if (asset && asset->account)
        catalog_tell_led(catalog, asset);
    return true;
}

static void lead_arrived(Worker *here, Mail *mail) {
    LeadMail *lead = CONTAINER_OF(mail, LeadMail, mail);
    Catalog *catalog = here->jetstream->catalog;
    LeadSaid said = {lead->group, lead->leads ? members_own_number(catalog->members) : 0,
                     lead->term};

    /* A stream serves in term 0 until it has replicas, and repeats that for late servers. */
    if (note(catalog, said.group, said.server, said.term) || (lead->leads && lead->term == 0))
        tell(catalog, (Slice){0}, &said, 1);
    if (lead->leads && lead->term > 0)
        reconciler_note_lead(catalog, lead->group, lead->term);
    mem_free(lead);
}

static void on_lead(Stream *stream, bool leads) {
    Worker *here = stream->js->home;
    const uint64_t term = journal_term(&stream->group);
    LeadMail *lead = mem_zalloc(sizeof *lead);
    *lead = (LeadMail){{.arrive = lead_arrived}, stream->group.id, leads, term};
    worker_post(here, here->all[0], &lead->mail);
    if (leads && term > 0)
        advise_stream_leader(stream);
}

/* Where the call would go now; NULL: to no other server. */
static const RemoteServer *leader_for(const Catalog *catalog, const ApiCall *call) {
    const Asset *asset = asset_of_call(call);
    bool is_for_stream = call->stage == API_DECIDED || call->stage == API_IN_QUESTION ||
                         (call->endpoint->scope == API_STREAM && asset && asset->account);

    if (asset && is_for_stream)
        return catalog_remote_of(catalog, asset);
    return members_remote(catalog->members, members_leader(catalog->members));
}

static void hold(ApiCall *call) {
    if (!call->js->catalog->members || leader_for(call->js->catalog, call) == call->remote) {
        catalog_hold(call->js->catalog, call);
        return;
    }
    /* The next leader is known already. The call goes behind the mail that tells the workers. */
    call->hops++;
    api_move(call, call->home);
}

/* Until its stream, or the catalog, has another leader. */
static void on_stranded(ApiCall *call) {
    api_continue(call, call->home->all[0], hold);
}

void catalog_watch_leads(const Catalog *catalog) {
    Worker *first = catalog->js->home;
    for (unsigned i = 0; i < first->count; i++) {
        first->all[i]->jetstream->on_lead = on_lead;
        first->all[i]->jetstream->on_stranded = on_stranded;
        first->all[i]->jetstream->retry_unwritten = api_retry;
        first->all[i]->jetstream->on_consumer_led = advise_consumer_leader;
    }
}

/* A server that the catalog went on without may have promoted its own replica, in any term. */
static bool is_of_other_history(const Catalog *catalog, LeadSaid said) {
    const Member *member = catalog->members ? members_find(catalog->members, said.server) : NULL;
    const Asset *asset = map64_get(&catalog->by_group, said.group);

    if (!member || !asset || !member_is_gone(member) || !member_has_outdated_meta_replica(member))
        return false;
    const Assignment *assignment = &asset->assignment;
    return assignment_marks(assignment, assignment_replica_on(assignment, said.server)) &
           (MARK_LOST | MARK_READ);
}

void catalog_on_leads(Catalog *catalog, Slice body) {
    LeadSaid said;
    for (; body.len >= sizeof said; body = slice_from_at(body, sizeof said)) {
        memcpy(&said, body.ptr, sizeof said);
        if (!is_of_other_history(catalog, said))
            (void)note(catalog, said.group, said.server, said.term);
    }
}

void catalog_tell_own_leads(const Catalog *catalog, Slice server) {
    uint32_t own = members_own_number(catalog->members);
    LeadSaid *said = arena_alloc(catalog->js->home->turn, LEADS_PER_MESSAGE * sizeof *said);
    size_t count = 0;
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(&catalog->leads.all, &at, &group, &value);) {
        const Lead *lead = value;
        if (lead->server != own)
            continue;
        said[count++] = (LeadSaid){(uint32_t)group, own, lead->term};
        if (count == LEADS_PER_MESSAGE) {
            tell(catalog, server, said, count);
            count = 0;
        }
    }
    if (count)
        tell(catalog, server, said, count);
}
