/* /raftz: the replicated groups of one account as this server's replicas see them. The meta group
 * belongs to the system account, which is the default. Consumers are part of their stream's group.
 */
#include "base/mem.h"
#include "catalog/catalog.h"
#include "catalog/meta/meta_view.h"
#include "monitor/gather.h"
#include "monitor/monitor.h"
#include "monitor/monitor_pages.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "stream/lifecycle/stream_lifecycle.h"

typedef struct Raftz {
    Gather gather;
    Page *page;
    Buf account, group; /* as asked for; group empty: all */
    Buf groups;         /* their JSON members */
    bool is_clustered;
} Raftz;

static void write_peers(Buf *out, const GroupView *view) {
    buf_append_lit(out, ",\"peers\":{");
    for (size_t i = 0; i < view->count; i++) {
        const PeerView *peer = &view->peers[i];
        char id[SERVER_ID_LEN + 1];
        if (peer->is_self)
            continue;
        server_peer_id(peer->name, id);
        json_add_name(out, id);
        buf_append_char(out, '{');
        json_add_text(out, "name", peer->name);
        json_add_bool(out, "known", true);
        if (peer->durable)
            json_add_u64(out, "last_replicated_index", peer->durable);
        if (peer->active_ns) {
            buf_append_lit(out, ",\"last_seen\":\"");
            duration_write(out, (int64_t)peer->active_ns);
            buf_append_char(out, '"');
        }
        buf_append_char(out, '}');
    }
    buf_append_char(out, '}');
}

static void write_log(Buf *out, const JournalGroup *group, const ReplicaStatus *status) {
    json_add_u64(out, "ipq_proposal_len", group->held);
    buf_append_lit(out, ",\"ipq_entry_len\":0,\"ipq_resp_len\":0"); /* nothing queues for these */
    json_add_u64(out, "ipq_apply_len",
                 status->committed > status->applied ? status->committed - status->applied : 0);
    buf_append_lit(out, ",\"wal\":{");
    json_add_u64(out, "messages", status->last + 1 - status->first);
    json_add_u64(out, "bytes", journal_replica_log_bytes(group));
    json_add_u64(out, "first_seq", status->first);
    json_add_u64(out, "last_seq", status->last);
    buf_append_char(out, '}');
}

static void add_group(Raftz *all, const JetStream *js, const JournalGroup *group, Slice name,
                      int64_t led_ns) {
    static const Slice roles[] = {LIT("FOLLOWER"), LIT("CANDIDATE"), LIT("LEADER")};
    Buf *out = &all->groups;
    GroupView view;
    const ReplicaStatus *status = &view.status;

    if ((all->group.len && !slice_equal(buf_slice(&all->group), name)) ||
        !group_view_take(js, group, &view))
        return;
    buf_printf(out, "%s\"%.*s\":{", out->len ? "," : "", SLICE_ARG(name));
    json_add_peer_id(out, "id", js->options->server_name);
    json_add_text(out, "state", status->is_damaged ? LIT("CLOSED") : roles[status->role]);
    json_add_u64(out, "size", view.count);
    json_add_u64(out, "quorum_needed", group_view_quorum(&view));
    json_add_u64(out, "committed", status->committed);
    json_add_u64(out, "applied", status->applied);
    json_add_true_if(out, "catching_up", status->leader && !status->keeps_up);
    json_add_peer_id(out, "leader", view.leader);
    if (group_view_leads(&view) && status->keeps_up)
        json_add_time(out, "leader_since", led_ns);
    json_add_bool(out, "ever_had_leader", status->had_leader);
    json_add_u64(out, "term", status->term);
    if (status->vote)
        json_add_peer_id(out, "voted_for", replica_server_name(js, status->vote));
    json_add_u64(out, "pterm", status->last_term);
    json_add_u64(out, "pindex", status->last);
    json_add_bool(out, "system_account", true);
    json_add_text(out, "traffic_account", account_name(js->system));
    write_log(out, group, status);
    write_peers(out, &view);
    buf_append_char(out, '}');
}

static void visit(Gather *gather, Worker *here) {
    Raftz *all = CONTAINER_OF(gather, Raftz, gather);
    const JetStream *js = here->jetstream;
    const Account *account = bus_account_by_name(here->bus, buf_slice(&all->account));
    Buf name = {0};
    uint64_t group;
    void *value;

    if (js == NULL)
        return;
    if (js->catalog) {
        MetaView meta;
        meta_view_take(js->catalog, &meta);
        all->is_clustered = meta.is_clustered;
        if (account == js->system)
            add_group(all, js, catalog_group(js->catalog), LIT("_meta_"), meta.led_ns);
    }
    for (size_t at = 0; map64_next(&js->streams, &at, &group, &value);) {
        const Stream *stream = value;
        if (stream->account != account || !stream->is_replicated)
            continue;
        buf_clear(&name);
        stream_group_name(&name, stream);
        add_group(all, js, &stream->group, buf_slice(&name), stream->led_ns);
    }
    buf_done(&name);
}

static void finish(Gather *gather) {
    Raftz *all = CONTAINER_OF(gather, Raftz, gather);
    Buf *out = &all->page->body;

    if (!all->is_clustered && all->page->listener) {
        page_fail(all->page, 404, "No Raft nodes registered");
    } else {
        buf_append_char(out, '{');
        if (all->groups.len) {
            json_write_string(out, buf_slice(&all->account));
            buf_printf(out, ":{%s}", buf_text(&all->groups));
        }
        buf_append_char(out, '}');
        page_finish(all->page);
    }
    buf_done(&all->account);
    buf_done(&all->group);
    buf_done(&all->groups);
    mem_free(all);
}

void raftz_page(Page *page, void *cookie) {
    const MonitorFacts *facts = cookie;
    Raftz *all = mem_alloc(sizeof *all);
    Slice account = {0}, group = {0};

    *all = (Raftz){.gather = {.visit = visit, .finish = finish}, .page = page};
    (void)page_text(page, LIT("acc"), &account);
    (void)page_text(page, LIT("group"), &group);
    buf_append(&all->account, account.len ? account : facts->system_account);
    buf_append(&all->group, group);
    if (facts->jetstream == NULL || monitor_is_recovering(facts))
        finish(&all->gather);
    else
        gather_start(&all->gather, page->home);
}
