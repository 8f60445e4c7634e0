/* Broadcasts the catalog's changes to the workers. */
#include <string.h>

#include "base/limits.h"
#include "base/mem.h"
#include "catalog/catalog_private.h"
#include "catalog/catalog_takeover.h"
#include "catalog/meta/barrier.h"
#include "catalog/route/call_route.h"
#include "catalog/same_config.h"
#include "journal/raft/replica.h"
#include "stream/archive/restore.h"
#include "stream/call/advisory.h"
#include "stream/consumer/consumer_limits.h"
#include "stream/lifecycle/restored_stream.h"
#include "stream/lifecycle/stream_answer.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/lifecycle/stream_offline.h"
#include "stream/write/stream_group.h"
#include "stream/write/stream_subscriptions.h"

/* A change of the catalog, on its way to the workers. The catalog posts it to all others before the
 * stream's home, which answers the client. So every worker knows it before the client can. */

typedef enum BroadcastKind {
    BROADCAST_ADDED,
    BROADCAST_REMOVED,
    BROADCAST_CONFIG,
    BROADCAST_SHOWN,
    BROADCAST_ASKED,
    BROADCAST_HIDDEN,
    BROADCAST_REVEALED,
    BROADCAST_DROPPED,
    BROADCAST_LED,
    BROADCAST_UNLISTED,
    BROADCAST_DISCARDED, /* a stream that this server kept without its account is deleted */
} BroadcastKind;

typedef struct Broadcast {
    Mail mail;
    Wait wait;     /* config, asked: for the stream's subscriptions */
    JetStream *js; /* where it has arrived */
    BroadcastKind kind;
    uint32_t account, group;
    unsigned code; /* dropped: the API error code */
    int64_t created_ns;
    StreamConfig *config;       /* for the home: added, config */
    ApiCall *call;              /* for the home; may be NULL */
    const RemoteServer *remote; /* added, led: its leader; NULL: this server, or none */
    LocalArchive *archive;      /* hidden; may be NULL */
    bool is_led;
    uint64_t term;    /* of the leader; 0: R1. Config: the catalog is confirmed for it */
    uint64_t replica; /* added, for the home: its replica, when there are others */
    Assignment assignment;
    StreamReplication replication;
    Removal removal; /* removed, discarded: for the home */
    size_t name_len;
    char name[];
} Broadcast;

static void broadcast_arrived(Worker *here, Mail *mail);

static Broadcast *new_broadcast(const Catalog *catalog, BroadcastKind kind, const Asset *asset) {
    Slice name = asset->config->name;
    Broadcast *broadcast = mem_zalloc(sizeof *broadcast + name.len);

    broadcast->mail.arrive = broadcast_arrived;
    broadcast->kind = kind;
    broadcast->account =
        asset->account ? (uint32_t)account_index(asset->account) : JETSTREAM_SYSTEM_ACCOUNT;
    broadcast->group = asset->group;
    broadcast->created_ns = asset->created_ns;
    broadcast->replication = catalog_replication_of(catalog, asset);
    if (assignment_is_replicated(&asset->assignment))
        broadcast->term = leads_term(&catalog->leads, asset->group);
    broadcast->name_len = name.len;
    memcpy(broadcast->name, name.ptr, name.len);
    return broadcast;
}

static void tell_home(Catalog *catalog, Broadcast *broadcast, ApiCall *call) {
    if (call) {
        broadcast->call = call;
        api_detach(call);
    }
    Worker *here = catalog->js->home;
    worker_post(here, jetstream_home_of(here, broadcast->group), &broadcast->mail);
}

/* but_home: skips the stream's home, which gets its own broadcast. */
static void tell_others(Catalog *catalog, BroadcastKind kind, const Asset *asset, bool but_home) {
    Worker *first = catalog->js->home;
    Worker *home = but_home ? jetstream_home_of(first, asset->group) : NULL;

    for (unsigned i = 0; i < first->count; i++) {
        if (first->all[i] == home)
            continue;
        Broadcast *broadcast = new_broadcast(catalog, kind, asset);
        broadcast->remote = catalog_remote_of(catalog, asset);
        broadcast->is_led = catalog_is_led(catalog, asset);
        worker_post(first, first->all[i], &broadcast->mail);
    }
    worker_fence(first); /* all workers know the change before the home can answer */
}

typedef struct ServersBroadcast {
    Mail mail;
    uint32_t own;
    size_t count;
    const RemoteServer *list[CLUSTER_PEERS_MAX];
    const char *clusters[CLUSTER_PEERS_MAX]; /* Member.recorded_cluster */
} ServersBroadcast;

static void servers_arrived(Worker *here, Mail *mail) {
    ServersBroadcast *broadcast = CONTAINER_OF(mail, ServersBroadcast, mail);
    JetStream *js = here->jetstream;

    for (size_t i = 0; i < broadcast->count; i++) {
        const uint32_t number = broadcast->list[i]->number;
        map64_put(&js->servers, number, (void *)(uintptr_t)broadcast->list[i]);
        if (broadcast->clusters[i])
            map64_put(&js->server_clusters, number, (void *)(uintptr_t)broadcast->clusters[i]);
        else /* of a promise that was given up */
            (void)map64_remove(&js->server_clusters, number);
    }
    (void)map64_remove(&js->server_clusters, broadcast->own); /* likewise */
    mem_free(broadcast);
}

void catalog_tell_servers(Catalog *catalog) {
    Worker *first = catalog->js->home;
    for (unsigned i = 0; i < first->count; i++) {
        ServersBroadcast *broadcast = mem_zalloc(sizeof *broadcast);
        broadcast->mail.arrive = servers_arrived;
        broadcast->count =
            members_each_remote(catalog->members, broadcast->list, CLUSTER_PEERS_MAX);
        for (size_t k = 0; k < broadcast->count; k++)
            broadcast->clusters[k] =
                members_find(catalog->members, broadcast->list[k]->number)->recorded_cluster;
        broadcast->own = members_own_number(catalog->members);
        if (catalog->is_started)
            worker_post(first, first->all[i], &broadcast->mail);
        else
            servers_arrived(first->all[i], &broadcast->mail);
    }
}

/* Whether the home of the stream on this server is to answer. */
static bool is_answered_here(const Catalog *catalog, const Asset *asset) {
    return !catalog_remote_of(catalog, asset) && catalog_is_led(catalog, asset);
}

/* True: this server lacks the account, so only the catalog keeps the stream, and call is taken. */
static bool is_parked(Catalog *catalog, const Asset *asset, ApiCall *call) {
    if (asset->account)
        return false;
    if (call && is_answered_here(catalog, asset))
        api_reply_error(call, api_error(JSStreamOfflineErr));
    else if (call)
        catalog_let_answer(catalog, call);
    return true;
}

/* Broadcasts to all workers, the stream's home last. The home gets a copy of the config if it is to
 * create a replica. Takes call. */
static void tell_all(Catalog *catalog, BroadcastKind kind, const Asset *asset,
                     const Removal *removal, ApiCall *call) {
    if (is_parked(catalog, asset, call))
        return;
    bool is_here = catalog_is_here(catalog, asset);
    bool is_answered = call && is_answered_here(catalog, asset);

    tell_others(catalog, kind, asset, is_here);
    if (is_here) {
        Broadcast *broadcast = new_broadcast(catalog, kind, asset);
        broadcast->config = kind == BROADCAST_ADDED ? stream_config_copy(asset->config) : NULL;
        broadcast->remote = catalog_remote_of(catalog, asset);
        broadcast->is_led = catalog_is_led(catalog, asset);
        broadcast->replica = catalog_own_replica(catalog, asset);
        broadcast->assignment = asset->assignment;
        if (removal)
            broadcast->removal = *removal;
        tell_home(catalog, broadcast, is_answered ? call : NULL);
    }
    if (call && !is_answered)
        catalog_let_answer(catalog, call);
}

void catalog_tell_added(Catalog *catalog, const Asset *asset, ApiCall *call) {
    tell_all(catalog, BROADCAST_ADDED, asset, NULL, call);
}

void catalog_tell_removed(Catalog *catalog, const Asset *asset, const Removal *removal,
                          ApiCall *call) {
    bool has_barrier = call && jetstream_is_clustered(catalog->js);

    if (!asset->account) {
        Broadcast *broadcast = new_broadcast(catalog, BROADCAST_DISCARDED, asset);
        broadcast->removal = *removal;
        tell_home(catalog, broadcast, NULL);
    }
    tell_all(catalog, BROADCAST_REMOVED, asset, removal, has_barrier ? NULL : call);
    if (has_barrier) {
        Buf answer;
        api_begin_success(call, &answer);
        barrier_finish(call, &answer);
    }
}

void catalog_tell_listed(Catalog *catalog, const Asset *asset, bool is_listed) {
    tell_others(catalog, is_listed ? BROADCAST_ADDED : BROADCAST_UNLISTED, asset, false);
}

void catalog_tell_led(Catalog *catalog, const Asset *asset) {
    tell_others(catalog, BROADCAST_LED, asset, false);
    if (catalog_is_led(catalog, asset))
        catalog_release(catalog, asset);
}

void catalog_tell_config(Catalog *catalog, const Asset *asset, ApiCall *call) {
    if (is_parked(catalog, asset, call))
        return;
    if (!is_answered_here(catalog, asset)) {
        if (call)
            catalog_let_answer(catalog, call);
        return;
    }
    bool is_replicated = assignment_is_replicated(&asset->assignment);
    if (is_replicated && call) { /* it may have to go on to another leader */
        call->stage = API_DECIDED;
        call->catalog_index = catalog->group.index_applied;
        catalog_limit_wait(catalog, call);
    }
    if (is_replicated && !leads_is_current(&catalog->leads, asset->group)) {
        if (call) /* reconciler.c tells the config later, and releases the call */
            catalog_hold(catalog, call);
        return;
    }
    Broadcast *broadcast = new_broadcast(catalog, BROADCAST_CONFIG, asset);
    broadcast->config = stream_config_copy(asset->config);
    tell_home(catalog, broadcast, call);
}

void catalog_tell_shown(Catalog *catalog, const Asset *asset, ApiCall *call) {
    if (!is_answered_here(catalog, asset))
        catalog_let_answer(catalog, call);
    else if (!asset->account)
        api_reply_error(call, api_error(JSStreamOfflineErr));
    else
        tell_home(catalog, new_broadcast(catalog, BROADCAST_SHOWN, asset), call);
}

void catalog_ask_home(Catalog *catalog, const Asset *asset, StreamConfig *config, ApiCall *call) {
    const RemoteServer *remote = catalog_remote_of(catalog, asset);

    if (remote) {
        stream_config_free(config);
        call->stage = API_IN_QUESTION;
        api_pass_on(call, remote);
        return;
    }
    if (!catalog_is_led(catalog, asset)) {
        stream_config_free(config);
        catalog_hold(catalog, call);
        return;
    }
    if (!asset->account) {
        stream_config_free(config);
        api_reply_error(call, api_error(JSStreamOfflineErr));
        return;
    }
    Broadcast *broadcast = new_broadcast(catalog, BROADCAST_ASKED, asset);
    broadcast->config = config;
    tell_home(catalog, broadcast, call);
}

void catalog_tell_hidden(Catalog *catalog, const Asset *asset, ApiCall *call) {
    Broadcast *broadcast = new_broadcast(catalog, BROADCAST_HIDDEN, asset);

    if (!call && catalog->takeover)
        broadcast->archive =
            catalog->takeover->claim(catalog->takeover, asset_account(asset), asset->config->name);
    broadcast->config = stream_config_copy(asset->config);
    tell_home(catalog, broadcast, call);
}

void catalog_tell_revealed(Catalog *catalog, const Asset *asset, ApiCall *call) {
    tell_others(catalog, BROADCAST_ADDED, asset, true);
    tell_home(catalog, new_broadcast(catalog, BROADCAST_REVEALED, asset), call);
}

void catalog_tell_dropped(Catalog *catalog, const Asset *asset, unsigned code, ApiCall *call) {
    Broadcast *broadcast =
        new_broadcast(catalog, asset->account ? BROADCAST_DROPPED : BROADCAST_DISCARDED, asset);

    broadcast->code = code;
    tell_home(catalog, broadcast, call);
}

/* On the workers. */

/* A restore's answer does not say did_create. */
static void answer_info(ApiCall *call, Stream *stream, bool is_create) {
    StreamInfoOptions options = {0};
    Buf out;

    if (!call)
        return;
    api_begin(call, &out);
    stream_answer_write(&out, stream, &options, call);
    if (is_create && call->endpoint->run != catalog_on_stream_update)
        buf_append_lit(&out, ",\"did_create\":true");
    barrier_finish(call, &out);
}

typedef enum CreationKind { CREATED_NOW, CREATED_BEFORE, CREATED_BY_RESTORE } CreationKind;

/* The answer to a create or a restore, which tells that the stream takes all of its subjects. */
typedef struct Creation {
    Wait wait; /* first */
    Stream *stream;
    ApiCall *call; /* may be NULL */
    CreationKind kind;
} Creation;

static void on_subscribed(Wait *wait, WaitEnd end) {
    Creation *creation = (Creation *)wait;
    Stream *stream = creation->stream;

    if (end == WAIT_READY)
        answer_info(creation->call, stream, creation->kind != CREATED_BY_RESTORE);
    else if (creation->call)
        api_drop(creation->call);
    if (end == WAIT_READY && creation->kind == CREATED_NOW)
        api_advise_stream(stream->js, stream->account, stream_name(stream), LIT("create"));
    mem_free(creation);
}

static void answer_create(ApiCall *call, Stream *stream, CreationKind kind) {
    Creation *creation = mem_alloc(sizeof *creation);

    *creation = (Creation){{.done = on_subscribed}, stream, call, kind};
    if (!stream_wait_for_subscriptions(stream, &creation->wait))
        on_subscribed(&creation->wait, WAIT_READY);
}

static void on_added(JetStream *js, Account *account, Broadcast *broadcast) {
    Slice name = slice_from(broadcast->name, broadcast->name_len);

    jetstream_add_ref(js, account, name, broadcast->group, broadcast->remote);
    StreamRef *ref = jetstream_find(js, account, name);
    ref->is_unled = !broadcast->is_led;
    ref->leader_term = broadcast->term;
    ref->replication = broadcast->replication;
    if (!broadcast->config)
        return;
    Stream *stream =
        stream_new(js, account, broadcast->group, broadcast->config, broadcast->created_ns);
    ref->stream = stream;
    if (broadcast->replica) {
        stream_assign(stream, &broadcast->assignment, broadcast->replica, NULL, false);
        if (broadcast->assignment.epoch == 0 &&
            broadcast->replica ==
                broadcast->assignment.replicas[0]) /* only one replica sends the advisory */
            api_advise_stream(js, account, name, LIT("create"));
        return;
    }
    if (!stream_offline_if_skipped(stream))
        stream_subscribe_in_steps(stream);
    stream_start(stream);
    answer_create(broadcast->call, stream, CREATED_NOW);
}

static void on_removed(JetStream *js, Account *account, Broadcast *broadcast) {
    Slice name = slice_from(broadcast->name, broadcast->name_len);
    Stream *stream = map64_get(&js->streams, broadcast->group);

    jetstream_remove_ref(js, account, name);
    if (!stream)
        return;
    bool is_follower = stream->is_replicated && !stream->is_started;
    bool is_held = broadcast->call && consumer_set_holds_answer(stream->serving, broadcast->call);
    stream_discard(stream, &broadcast->removal);
    if (!is_follower)
        api_advise_stream(js, account, name, LIT("delete"));
    if (broadcast->call && !is_held)
        api_reply_success(broadcast->call);
}

static void on_hidden(JetStream *js, Account *account, Broadcast *broadcast) {
    Stream *stream =
        stream_new(js, account, broadcast->group, broadcast->config, broadcast->created_ns);

    stream_hide(stream);
    restore_begin(stream, broadcast->call, broadcast->archive);
}

static void on_restore_replicated(Wait *wait, WaitEnd end) {
    ApiCall *call = CONTAINER_OF(wait, ApiCall, wait);
    Stream *stream = end == WAIT_READY ? api_call_stream(call) : NULL;

    if (stream)
        answer_create(call, stream, CREATED_BY_RESTORE);
    else
        api_drop(call);
}

static void on_revealed(JetStream *js, Account *account, Broadcast *broadcast) {
    Slice name = slice_from(broadcast->name, broadcast->name_len);
    Stream *stream = map64_get(&js->streams, broadcast->group);

    ASSERT(stream != NULL);
    jetstream_add_ref(js, account, name, broadcast->group, broadcast->remote);
    StreamRef *ref = jetstream_find(js, account, name);
    ref->stream = stream;
    ref->replication = broadcast->replication;
    stream->created_ns = broadcast->created_ns;
    stream_reveal(stream);
    if (!js->options->archives) {
        stream_subscribe_in_steps(stream);
        stream_start(stream);
    }
    if (broadcast->call) {
        broadcast->call->wait.done = on_restore_replicated;
        wait_add(&stream->replica_waits, &broadcast->call->wait);
    }
    restored_stream_begin(stream);
    restore_end(stream);
}

static void on_dropped(JetStream *js, Broadcast *broadcast) {
    Stream *stream = map64_get(&js->streams, broadcast->group);

    ASSERT(stream != NULL);
    restore_drop(stream, broadcast->code, broadcast->call);
    stream_delete(stream);
}

static void on_discarded(JetStream *js, const Broadcast *broadcast) {
    Stream *stream = map64_get(&js->streams, broadcast->group);
    if (!stream)
        return;
    stream->is_leaving = true; /* its clients are on other servers */
    stream_discard(stream, &broadcast->removal);
}

static void on_led(JetStream *js, Account *account, const Broadcast *broadcast) {
    StreamRef *ref = jetstream_find(js, account, slice_from(broadcast->name, broadcast->name_len));
    if (!ref)
        return;
    ref->replication = broadcast->replication;
    ref->leader_term = broadcast->term;
    jetstream_lead_ref(js, ref, broadcast->remote, broadcast->is_led);
}

static void on_config(JetStream *js, Account *account, Broadcast *broadcast) {
    Stream *stream = map64_get(&js->streams, broadcast->group);

    ASSERT(stream != NULL); /* broadcasts arrive in the catalog's order */
    if (broadcast->term && broadcast->term != journal_term(&stream->group)) {
        stream_config_free(broadcast->config);
        if (broadcast->call)
            api_on_lead_lost(broadcast->call, &(Record){0});
        return;
    }
    /* An equal config still has to replace another one that is on its way. */
    if (!broadcast->call &&
        (!stream->is_started || (!stream_awaits_config(stream) &&
                                 stream_config_equal(stream->config, broadcast->config)))) {
        stream_config_free(broadcast->config);
        return;
    }
    /* A cluster broadcasts a config twice: for the entry, and for the request. */
    if (broadcast->call)
        api_advise_stream(js, account, slice_from(broadcast->name, broadcast->name_len),
                          LIT("modify"));
    if (!broadcast->call || !same_config_takes(stream, broadcast->config, broadcast->call))
        stream_propose_config(stream, broadcast->config, broadcast->call);
}

static void on_asked(JetStream *js, Broadcast *broadcast) {
    Stream *stream = map64_get(&js->streams, broadcast->group);
    ApiCall *call = broadcast->call;
    Buf names = {0}, text = {0};

    ASSERT(stream != NULL);
    consumer_limits_find_above(stream->serving, broadcast->config, &names);
    stream_config_free(broadcast->config);
    if (names.len) {
        buf_append_lit(&text, "change to limits violates consumers: ");
        buf_append(&text, buf_slice(&names));
        api_reply_error(call,
                        api_error_with(api_arena(call), JSStreamUpdateErrF, buf_slice(&text)));
    } else {
        call->stage = API_CHECKED;
        api_move(call, js->home->all[0]);
    }
    buf_done(&names);
    buf_done(&text);
}

/* The answer to a stream's creation waits for its subscriptions, and comes before any change. True:
 * broadcast was taken. */
static bool waits_for_creation(Stream *stream, Broadcast *broadcast) {
    const BroadcastKind kind = broadcast->kind;

    if (kind == BROADCAST_CONFIG || kind == BROADCAST_ASKED)
        return stream_wait_for_subscriptions(stream, &broadcast->wait);
    if (kind != BROADCAST_SHOWN && kind != BROADCAST_LED)
        stream_end_subscription_waits(stream);
    return false;
}

static void act(Broadcast *broadcast) {
    JetStream *js = broadcast->js;
    Account *account = bus_account(js->home->bus, broadcast->account);
    Stream *stream = map64_get(&js->streams, broadcast->group);

    if (stream && waits_for_creation(stream, broadcast))
        return;
    switch (broadcast->kind) {
    case BROADCAST_ADDED:
        on_added(js, account, broadcast);
        break;
    case BROADCAST_REMOVED:
        on_removed(js, account, broadcast);
        break;
    case BROADCAST_UNLISTED:
        jetstream_remove_ref(js, account, slice_from(broadcast->name, broadcast->name_len));
        break;
    case BROADCAST_CONFIG:
        on_config(js, account, broadcast);
        break;
    case BROADCAST_LED:
        on_led(js, account, broadcast);
        break;
    case BROADCAST_ASKED:
        on_asked(js, broadcast);
        break;
    case BROADCAST_HIDDEN:
        on_hidden(js, account, broadcast);
        break;
    case BROADCAST_REVEALED:
        on_revealed(js, account, broadcast);
        break;
    case BROADCAST_DROPPED:
        on_dropped(js, broadcast);
        break;
    case BROADCAST_DISCARDED:
        on_discarded(js, broadcast);
        break;
    case BROADCAST_SHOWN:
        ASSERT(stream != NULL);
        answer_create(broadcast->call, stream, CREATED_BEFORE);
        break;
    }
    mem_free(broadcast);
}

static void act_after_wait(Wait *wait, WaitEnd end) {
    Broadcast *broadcast = CONTAINER_OF(wait, Broadcast, wait);

    if (end == WAIT_READY) {
        act(broadcast);
        return;
    }
    if (broadcast->call)
        api_drop(broadcast->call);
    stream_config_free(broadcast->config);
    mem_free(broadcast);
}

static void broadcast_arrived(Worker *here, Mail *mail) {
    Broadcast *broadcast = CONTAINER_OF(mail, Broadcast, mail);

    broadcast->js = here->jetstream;
    broadcast->wait.done = act_after_wait;
    if (broadcast->call)
        api_attach(broadcast->call, here);
    act(broadcast);
}
