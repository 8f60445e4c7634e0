/* A server that comes back when its seat in the meta group is gone learns that from the others, as
 * no entry reaches it any more. One that was removed stops its streams, and after a start it
 * sets its store aside and joins as a new server. Any other asks for a new
 * seat under a random number, so that no seat is taken twice, whatever its store has forgotten. */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "jetstream/call/advisory.h"
#include "jetstream/catalog/meta/catalog_cluster.h"
#include "jetstream/catalog/meta/cluster_level.h"
#include "proto/json_members.h"

/* CATALOG_SEAT, little-endian. */
typedef struct __attribute__((packed)) SeatSaid {
    uint64_t cluster, replica, request;
    uint8_t is_removed;
} SeatSaid;

MemberStatus meta_seat_status(const Catalog *catalog) {
    const JournalGroup *group = &catalog->group;
    LastEntry last = journal_last_entry(group);

    return (MemberStatus){
        .level = cluster_level_offered(catalog),
        .has_leader = journal_leader(group) != 0,
        .is_damaged = journal_is_damaged(group),
        .seat = replica_life(journal_replica(group)),
        .seat_request = catalog->seat.request,
        .term = journal_term(group),
        .last_term = last.term,
        .last_index = last.index,
    };
}

bool meta_seat_accepts(const JournalGroup *group, uint64_t from) {
    const Member *member = members_find(((const Catalog *)group)->members, replica_server(from));
    return !member ||
           (replica_life(from) >= member->seat && !atomic_count_get(&member->server->is_refused));
}

void meta_seat_check(Catalog *catalog, const Member *member) {
    const RemoteOps *remote = catalog->js->remote_ops;
    const SeatSaid said = {members_cluster(catalog->members), member_replica(member),
                           member->state == MEMBER_ACTIVE ? member->seat_request : 0,
                           member->state == MEMBER_REMOVED};

    if (member->status.seat && member->status.seat < member->seat &&
        !journal_is_stopped(&catalog->group))
        remote->tell(remote->cookie, member_name(member), CATALOG_SEAT,
                     slice_from(&said, sizeof said));
}

/* A stream whose only replica was here has begun anew elsewhere: no request may find this one. */
static void stop_stream(Stream *stream) {
    StreamRef *ref = jetstream_find(stream->js, stream->account, stream_name(stream));

    stream->is_leaving = true;
    journal_stop_replica(&stream->group, "the server was removed");
    stream_serve(stream, false);
    if (!stream->group.replica && ref && ref->stream == stream)
        ref->stream = NULL;
}

static void stop_streams(Worker *here, Mail *mail) {
    uint64_t group;
    void *stream;

    for (size_t at = 0; map64_next(&here->jetstream->streams, &at, &group, &stream);)
        stop_stream(stream);
    mem_free(mail);
}

static void on_removed(Catalog *catalog) {
    JetStream *js = catalog->js;
    Buf fields = {0};

    catalog->seat.is_removed = true;
    if (members_have_had_leader(catalog->members)) {
        LOG_ERR("JetStream is disabled: this server was removed from the cluster.", "%s",
                "Stop it now. If it is started again, it sets its store aside and joins as a new "
                "server");
    } else {
        LOG_WARNING("JetStream cannot use its store:", "%s",
                    "this server was removed from the cluster, and joins again as a new one");
        catalog->cluster->store_fate = STORE_REMOVED;
        neighbours_tell_report(catalog->cluster);
    }
    for (unsigned i = 0; i < js->home->count; i++) {
        Mail *mail = mem_zalloc(sizeof *mail);
        mail->arrive = stop_streams;
        worker_post(js->home, js->home->all[i], mail);
    }
    json_add_text(&fields, "server", js->options->server_name);
    json_add_text(&fields, "server_id", js->options->server_id);
    json_add_text(&fields, "cluster", js->options->cluster_name);
    api_advisory(js, js->system, LIT("ADVISORY.SERVER.REMOVED"), LIT("server_removed"),
                 buf_slice(&fields));
    buf_done(&fields);
}

static void take_seat(Catalog *catalog, uint64_t replica) {
    Status status = journal_renew(catalog->js->journal, &catalog->group, replica);

    catalog->seat.request = 0;
    if (status == OK)
        LOG_INFO("JetStream has a new replica of the meta group", "incarnation=%u",
                 replica_life(replica));
    else
        LOG_ERR("JetStream cannot be part of a cluster:", "%s", status_text(status));
}

void meta_seat_on_message(Catalog *catalog, Slice body) {
    uint64_t own = journal_replica(&catalog->group);
    SeatSaid said;

    if (body.len < sizeof said || !own || catalog->seat.is_removed)
        return;
    memcpy(&said, body.ptr, sizeof said);
    if (said.cluster != members_cluster(catalog->members) ||
        replica_server(said.replica) != replica_server(own) || said.replica <= own)
        return;
    journal_stop_replica(&catalog->group, "the meta group went on without this server");
    if (said.is_removed)
        on_removed(catalog);
    else if (!catalog->seat.request)
        catalog->seat.request = rand_u64(&catalog->js->home->rand) | 1;
    else if (said.request == catalog->seat.request)
        take_seat(catalog, said.replica);
}
