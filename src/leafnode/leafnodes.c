#include "io/chore.h"
#include "leafnode/leaf_private.h"

Leafnodes *leafnodes_new(Worker *home, const LeafFacts *facts) {
    Leafnodes *leafnodes = mem_zalloc(sizeof *leafnodes);
    leafnodes->home = home;
    leafnodes->facts = facts;
    if (home->index == home->count) {
        leafnodes->main = mem_zalloc(sizeof *leafnodes->main);
        leafnodes->main->guests = leaf_guests_new(leafnodes);
        leafnodes->main->remotes = leaf_remotes_new(leafnodes);
        return leafnodes;
    }
    leafnodes_add_accounts(leafnodes);
    return leafnodes;
}

void leafnodes_add_accounts(Leafnodes *leafnodes) {
    size_t count = leafnodes->facts->account_count;
    if (leafnodes->main)
        return;
    leafnodes->accounts = mem_realloc(leafnodes->accounts, count * sizeof *leafnodes->accounts);
    for (; leafnodes->account_count < count; leafnodes->account_count++) {
        size_t i = leafnodes->account_count;
        leafnodes->accounts[i] = mem_zalloc(sizeof *leafnodes->accounts[i]);
        if (leaf_home_of(leafnodes, i) == leafnodes->home)
            leaf_account_init(leafnodes->accounts[i], leafnodes, i);
    }
}

/* A stream takes only what a hub sent after its lead began (stream_on_publish). By a service import
 * that may be the hub of any account. */
static void ping_hubs(JetStream *js) {
    uint64_t id;
    void *value;

    for (size_t i = 0; map64_next(&js->home->leafnodes->by_id, &i, &id, &value);) {
        LeafConn *leaf = value;
        if (leaf->is_spoke && leaf->phase == LEAF_OPENED)
            leaf_ping(leaf);
    }
}

void leafnodes_attach(Leafnodes *leafnodes) {
    JetStream *js = leafnodes->home->jetstream;

    if (!js)
        return;
    js->on_ref = leaf_on_stream;
    js->ping_hubs = ping_hubs;
    js->cut_off = &leafnodes->cut_off;
}

void leafnodes_free(Leafnodes *leafnodes) {
    uint64_t id;
    void *leaf;
    if (!leafnodes)
        return;
    chores_abandon(leafnodes->home, leafnodes);
    for (size_t i = 0; map64_next(&leafnodes->by_id, &i, &id, &leaf);)
        leaf_discard(leaf);
    map64_done(&leafnodes->by_id);
    map64_done(&leafnodes->cut_off);
    leaf_discard_callouts(leafnodes);
    if (leafnodes->main) {
        leaf_guests_free(leafnodes->main->guests);
        leaf_remotes_free(leafnodes->main->remotes);
        mem_free(leafnodes->main);
    }
    for (size_t i = 0; i < leafnodes->account_count; i++) {
        leaf_account_done(leafnodes->accounts[i]);
        mem_free(leafnodes->accounts[i]);
    }
    mem_free(leafnodes->accounts);
    mem_free(leafnodes);
}

/* Connections that shall end. */
typedef struct LeaveMail {
    Mail mail;
    uint64_t id, remote; /* of both, 0 stands for any */
    const char *reason;
} LeaveMail;

static void leave_arrives(Worker *here, Mail *mail) {
    LeaveMail *leave = CONTAINER_OF(mail, LeaveMail, mail);
    uint64_t id;
    void *value;
    for (size_t i = 0; map64_next(&here->leafnodes->by_id, &i, &id, &value);) {
        LeafConn *leaf = value;
        bool is_meant =
            (leave->id == 0 || leave->id == id) &&
            (leave->remote == 0 || (leaf->target && leaf->target->remote == leave->remote));
        if (is_meant)
            leaf_close(leaf, leave->reason, NULL);
    }
    mem_free(leave);
}

void leaf_close_elsewhere(Leafnodes *main, Worker *home, uint64_t id, uint64_t remote,
                          const char *reason) {
    LeaveMail *leave = mem_zalloc(sizeof *leave);
    *leave = (LeaveMail){{.arrive = leave_arrives}, id, remote, reason};
    worker_post(main->home, home, &leave->mail);
}

void leafnodes_kick(Leafnodes *main, Worker *home, uint64_t id) {
    ASSERT_HOME(main);
    ASSERT(id > 0);
    leaf_close_elsewhere(main, home, id, 0, "Kicked");
}

Status leafnodes_configure(Leafnodes *main, const LeafOptions *options, const AuthOptions *users,
                           Buf *out_error) {
    ASSERT_HOME(main);
    Status status = leaf_guests_configure(main->main->guests, options, users, out_error);
    if (status == OK)
        leaf_remotes_configure(main->main->remotes, options);
    return status;
}

void leafnodes_set_urls(Leafnodes *main, const LeafUrls *urls) {
    ASSERT_HOME(main);
    leaf_guests_set_urls(main->main->guests, urls);
}

void leafnodes_start(Leafnodes *main) {
    ASSERT_HOME(main);
    leaf_remotes_start(main->main->remotes);
}

void leafnodes_accept(Leafnodes *main, int fd, ConnCodec *codec, bool is_deflated) {
    ASSERT_HOME(main);
    leaf_guests_accept(main->main->guests, fd, codec, is_deflated);
}

void leafnodes_retry(Leafnodes *main, uint64_t id) {
    ASSERT_HOME(main);
    leaf_guests_retry(main->main->guests, id);
}

void leafnodes_stop_dialling(Leafnodes *main) {
    ASSERT_HOME(main);
    leaf_remotes_stop(main->main->remotes);
}

void leafnodes_shutdown(Leafnodes *main) {
    ASSERT_HOME(main);
    leaf_remotes_stop(main->main->remotes);
    leaf_guests_close_all(main->main->guests);
}

void leafnodes_close_all(Leafnodes *leafnodes) {
    uint64_t id;
    void *leaf;
    ASSERT_HOME(leafnodes);
    leafnodes->is_ending = true;
    for (size_t i = 0; map64_next(&leafnodes->by_id, &i, &id, &leaf);)
        leaf_close(leaf, "Server Shutdown", NULL);
}

void leafnodes_set_events(Leafnodes *leafnodes, const LeafEvents *events) {
    leafnodes->events = *events;
}

/* Stats. */

void leaf_info(const LeafConn *leaf, LeafInfo *out) {
    *out = (LeafInfo){
        .id = leaf->id,
        .name = leaf->name,
        .account = account_name(leaf->account->account),
        .ip = slice_of_text(leaf->ip),
        .user = leaf->user,
        .version = leaf->version,
        .compression = compression_name(compression_level(&leaf->compression, leaf->rtt_ns)),
        .proxy = leaf->proxy,
        .account_index = account_index(leaf->account->account),
        .port = leaf->peer_port,
        .is_spoke = leaf->is_spoke,
        .is_isolated = leaf->is_isolated,
        .is_dialled = leaf->target != NULL,
        .is_websocket = leaf->is_websocket,
        .start_ns = leaf->start_ns,
        .rtt_ns = leaf->rtt_ns,
        .in_msgs = leaf->in_msgs,
        .out_msgs = leaf->out_msgs,
        .in_bytes = leaf->in_bytes,
        .out_bytes = leaf->out_bytes,
        .subscriptions = leaf->subs.len,
    };
}

void leafnodes_each(const Leafnodes *leafnodes,
                    void (*each)(void *cookie, const LeafInfo *info, const LeafConn *leaf),
                    void *cookie) {
    uint64_t id;
    void *value;
    ASSERT_HOME(leafnodes);
    for (size_t i = 0; map64_next(&leafnodes->by_id, &i, &id, &value);) {
        const LeafConn *leaf = value;
        LeafInfo info;
        if (leaf->phase != LEAF_OPENED)
            continue;
        leaf_info(leaf, &info);
        each(cookie, &info, leaf);
    }
}

void leaf_each_barred_sub(const LeafConn *leaf, void (*each)(void *cookie, Slice subject),
                          void *cookie) {
    Slice key;
    void *sub;
    for (size_t i = 0; map_next(&leaf->barred, &i, &key, &sub);)
        each(cookie, leaf_sub_subject(sub));
}

/* Adds. */
static void leaf_stats_add(LeafStats *sum, const LeafStats *more) {
    sum->open += more->open;
    sum->in_msgs += more->in_msgs;
    sum->in_bytes += more->in_bytes;
    sum->out_msgs += more->out_msgs;
    sum->out_bytes += more->out_bytes;
    sum->slow_consumers += more->slow_consumers;
    sum->stale_connections += more->stale_connections;
}

void leafnodes_account_stats(const Leafnodes *leafnodes, size_t account, LeafStats *out) {
    ASSERT_HOME(leafnodes);
    if (account >= leafnodes->account_count || leaf_home_of(leafnodes, account) != leafnodes->home)
        return;
    const LeafAccount *own = leafnodes->accounts[account];
    leaf_stats_add(out, &own->ended);
    out->open += own->leafs.len;
    for (size_t i = 0; i < own->leafs.len; i++) {
        out->in_msgs += own->leafs.at[i]->in_msgs;
        out->in_bytes += own->leafs.at[i]->in_bytes;
        out->out_msgs += own->leafs.at[i]->out_msgs;
        out->out_bytes += own->leafs.at[i]->out_bytes;
    }
}

void leafnodes_stats(const Leafnodes *leafnodes, LeafStats *out) {
    for (size_t i = 0; i < leafnodes->account_count; i++)
        leafnodes_account_stats(leafnodes, i, out);
    out->slow_consumers += leafnodes->slow_consumers;
    out->stale_connections += leafnodes->stale_connections;
}
