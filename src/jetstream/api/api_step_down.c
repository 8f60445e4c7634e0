/* Requests that a stream, a consumer or the catalog be led by another server. */
#include "base/mem.h"
#include "catalog/catalog.h"
#include "catalog/meta/step_down.h"
#include "catalog/plan/leader_balance.h"
#include "jetstream/api/api_private.h"
#include "stream/call/group_view.h"
#include "stream/consumer/hosting.h"

typedef struct StepDownRequest {
    bool has_placement;
    Slice preferred, cluster, *tags;
    size_t tag_count;
} StepDownRequest;

static const JsonField placement_rows[] = {
    JSON_ROW(StepDownRequest, preferred, "preferred", JSON_STRING),
    JSON_ROW(StepDownRequest, cluster, "cluster", JSON_STRING),
    JSON_LIST_ROW(StepDownRequest, tags, tag_count, "tags", JSON_STRINGS),
};
static const JsonSchema placement_schema = JSON_SCHEMA("Placement", placement_rows);
static const JsonField request_rows[] = {
    JSON_OBJECT_ROW("placement", &placement_schema, offsetof(StepDownRequest, has_placement)),
};
static const JsonSchema request_schema = JSON_SCHEMA("JSApiLeaderStepdownRequest", request_rows);

/* Only the catalog's worker knows the tags of servers: the call goes there and back. */
typedef struct TagsMail {
    Mail mail;
    ApiCall *call;
    Worker *home;
    GroupView view;
    uint32_t server; /* the answer; 0: none has the tags and the cluster */
} TagsMail;

/* False: the call is answered. */
static bool read_request(ApiCall *call, StepDownRequest *out) {
    return !json_looks_structured(call->body) ||
           api_read_body(call, &request_schema, JSON_LOOSE, out);
}

static void refuse(ApiCall *call, Slice text) {
    api_reply_error(call, api_error_with(api_arena(call), JSClusterNoPeersErrF, text));
}

static void refuse_preferred(ApiCall *call, Slice name, const char *why) {
    Buf text = {0};
    buf_printf(&text, "preferred server \"%.*s\" %s", SLICE_ARG(name), why);
    refuse(call, buf_slice(&text));
    buf_done(&text);
}

static void reply(ApiCall *call, Status status) {
    if (status == ERR_NOT_FOUND)
        refuse(call, LIT("no replacement peer connected"));
    else if (status != OK)
        api_reply_error(call, api_error(JSClusterNotAvailErr));
    else
        api_reply_success(call);
}

/* NULL: the stream is gone. */
static JournalGroup *group_of(ApiCall *call) {
    if (call->endpoint->scope == API_CATALOG)
        return catalog_group(call->js->catalog);
    Stream *stream = api_call_stream(call);
    return stream ? &stream->group : NULL;
}

static Status hand_over(JetStream *js, JournalGroup *group, uint32_t preferred) {
    const Status status = step_down(js, group, preferred);

    if (status == OK && group->id)
        leader_balance_exempt(js, group->id, journal_term(group) + 1);
    return status;
}

static void on_tags_matched(Worker *here, Mail *mail) {
    TagsMail *tags = CONTAINER_OF(mail, TagsMail, mail);
    ApiCall *call = tags->call;

    api_attach(call, here);
    JournalGroup *group = group_of(call);
    reply(call, group && tags->server ? hand_over(call->js, group, tags->server) : ERR_NOT_FOUND);
    mem_free(tags);
}

/* An empty name stands for any cluster. */
static bool is_in_cluster(const JetStream *js, uint32_t server, Slice cluster) {
    return cluster.len == 0 || slice_equal(jetstream_cluster_of(js, server), cluster);
}

static void match_tags(Worker *here, Mail *mail) {
    TagsMail *tags = CONTAINER_OF(mail, TagsMail, mail);
    StepDownRequest request = {0};

    api_attach(tags->call, here);
    bool is_read = read_request(tags->call, &request);
    ASSERT(is_read); /* as it was on the group's home */
    for (size_t i = 0; i < tags->view.count && !tags->server; i++) {
        const PeerView *peer = &tags->view.peers[i];
        uint32_t server = replica_server(peer->replica);
        if (!peer->is_self && !peer->is_learner && !peer->is_offline &&
            is_in_cluster(here->jetstream, server, request.cluster) &&
            catalog_server_has_tags(here->jetstream->catalog, server, request.tags,
                                    request.tag_count))
            tags->server = server;
    }
    api_detach(tags->call);
    mail->arrive = on_tags_matched;
    worker_post(here, tags->home, mail);
}

static void step_down_by_tags(ApiCall *call, const GroupView *view) {
    Worker *here = call->home;
    TagsMail *tags = mem_alloc(sizeof *tags);

    *tags = (TagsMail){.mail.arrive = match_tags, .call = call, .home = here, .view = *view};
    api_detach(call);
    worker_post(here, here->all[0], &tags->mail);
}

static void step_down_by_name(ApiCall *call, const GroupView *view, Slice name) {
    const PeerView *peer = NULL;

    for (size_t i = 0; i < view->count; i++)
        if (slice_equal(view->peers[i].name, name))
            peer = &view->peers[i];
    if (peer && peer->is_self && group_of(call)->id)
        leader_balance_exempt(call->js, group_of(call)->id, journal_term(group_of(call)));
    if (!peer)
        refuse_preferred(call, name, "not known");
    else if (peer->is_self)
        refuse_preferred(call, name, "is already leader");
    else
        reply(call, hand_over(call->js, group_of(call), replica_server(peer->replica)));
}

static void answer(ApiCall *call) {
    StepDownRequest request = {0};
    GroupView view;

    if (!read_request(call, &request))
        return;
    if (!group_view_take(call->js, group_of(call), &view) || view.count == 1 || view.voters == 1)
        api_reply_success(call); /* an only voter stays the leader */
    else if (request.preferred.len)
        step_down_by_name(call, &view, request.preferred);
    else if (request.tag_count || (request.cluster.len && jetstream_is_super_cluster(call->js)))
        step_down_by_tags(call, &view);
    else if (!is_in_cluster(call->js, 0, request.cluster))
        reply(call, ERR_NOT_FOUND);
    else
        reply(call, hand_over(call->js, group_of(call), 0));
}

void api_on_stream_step_down(ApiCall *call) {
    Stream *stream = api_call_stream(call);
    const Consumer *consumer =
        stream && call->consumer.len ? consumer_set_find(stream->serving, call->consumer) : NULL;

    if (!stream)
        api_reply_error(call, api_error(JSStreamNotFoundErr));
    else if (call->consumer.len && !consumer)
        api_reply_error(call, api_error(JSConsumerNotFoundErr));
    else if (consumer && consumer_shown_replicas(consumer) == 1)
        api_reply_success(call);
    else
        answer(call);
}

void api_on_catalog_step_down(ApiCall *call) {
    answer(call);
}

/* Whether a consumer with so many replicas is shown on peer while leader leads its stream. */
static bool is_shown_on(GroupView view, Slice leader, size_t replicas, Slice peer) {
    group_view_narrow(&view, leader, replicas);
    for (size_t i = 0; i < view.count; i++)
        if (remote_server_is_called(view.peers[i].name, peer))
            return true;
    return false;
}

/* Gives the lead to a server under which the consumer is not shown on peer. */
static bool lead_away(Stream *stream, const GroupView *view, size_t replicas, Slice peer) {
    for (size_t i = 0; i < view->count; i++) {
        const PeerView *next = &view->peers[i];
        if (!next->is_unfit && !is_shown_on(*view, next->name, replicas, peer) &&
            hand_over(stream->js, &stream->group, replica_server(next->replica)) == OK)
            return true;
    }
    return false;
}

/* Consumers live in their stream's group, and the servers that they are shown on follow from its
 * leader. So a consumer leaves a server by a change of leader, if it has fewer replicas than its
 * stream. A hosted consumer would stay where it is. */
void api_on_consumer_peer_remove(ApiCall *call) {
    Stream *stream = api_call_stream(call);
    const Consumer *consumer = stream ? consumer_set_find(stream->serving, call->consumer) : NULL;
    Slice here = call->js->options->server_name, peer, host;
    GroupView view = {.count = 1, .peers = {{.name = here, .is_self = true}}};

    if (!catalog_read_peer(call, &peer))
        return;
    if (!consumer) {
        api_reply_error(call, api_error(stream ? JSConsumerNotFoundErr : JSStreamNotFoundErr));
        return;
    }
    if (hosting_host_of(consumer, &host)) {
        const bool is_host = host.len && remote_server_is_called(host, peer);
        api_reply_error(call, api_error(is_host ? JSPeerRemapErr : JSClusterPeerNotMemberErr));
        return;
    }
    size_t replicas = consumer_shown_replicas(consumer);
    (void)group_view_take(call->js, &stream->group, &view); /* else the stream has one replica */
    if (!is_shown_on(view, here, replicas, peer))
        api_reply_error(call, api_error(JSClusterPeerNotMemberErr));
    else if (!lead_away(stream, &view, replicas, peer))
        api_reply_error(call, api_error(JSPeerRemapErr));
    else
        api_reply_success(call);
}
