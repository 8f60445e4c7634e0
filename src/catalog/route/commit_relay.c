#include "catalog/route/commit_relay.h"

#include "base/hash.h"
#include "base/mem.h"
#include "io/wake.h"
#include "journal/raft/replica.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/message/stream_read.h"

enum { OWED_GROUPS_MAX = 128 }; /* then they are sent without waiting for a message */

/* By then a read replica has heard of the commit from its leader, or has given that leader up. */
#define REPEAT_NS (2 * SERVER_SILENCE_NS)

/* To one server, in one account. */
typedef struct OwedCommits {
    const RemoteServer *server;
    size_t count;
    RelayedCommit at[OWED_GROUPS_MAX];
} OwedCommits;

/* The newest that this server has passed to a read replica. */
typedef struct PassedCommit {
    const RemoteServer *server;
    Account *account;
    RelayedCommit commit;
    uint64_t until_ns;
} PassedCommit;

typedef struct CommitMail {
    Mail mail;
    size_t account;
    RelayedCommit commit;
} CommitMail;

static Mail *new_mail(void (*arrive)(Worker *, Mail *), const Account *account,
                      RelayedCommit commit) {
    CommitMail *news = mem_alloc(sizeof *news);
    *news = (CommitMail){{.arrive = arrive}, account_index(account), commit};
    return &news->mail;
}

static void send_commits(JetStream *js, Account *account, const RemoteServer *to,
                         const RelayedCommit *commits, size_t count) {
    const RemoteRequest request = {.subject = COMMIT_RELAY_SUBJECT,
                                   .payload = slice_from(commits, count * sizeof *commits)};
    (void)remote_request_send(js, account, to, &request); /* without a link nothing follows it */
}

/* ---- on the leader's server ---- */

static uint64_t key_of(const Account *account, Slice server) {
    return (hash_slice(server) >> 1) + account_index(account) + 1;
}

static void send_owed(JetStream *js, Account *account, OwedCommits *owed) {
    send_commits(js, account, owed->server, owed->at, owed->count);
    owed->count = 0;
}

void commit_relay_flush(JetStream *js, Account *account, Slice server) {
    OwedCommits *owed = map64_get(&js->owed_commits, key_of(account, server));

    if (owed && owed->count)
        send_owed(js, account, owed);
}

static void owe_server(JetStream *js, Account *account, const RemoteServer *server,
                       RelayedCommit commit) {
    const uint64_t key = key_of(account, remote_server_name(server));
    OwedCommits *owed = map64_get(&js->owed_commits, key);
    size_t at = 0;

    if (!owed) {
        owed = mem_zalloc(sizeof *owed);
        map64_put(&js->owed_commits, key, owed);
    }
    while (at < owed->count && owed->at[at].group != commit.group)
        at++;
    owed->server = server;
    owed->at[at] = commit;
    owed->count += at == owed->count;
    if (owed->count == OWED_GROUPS_MAX)
        send_owed(js, account, owed);
}

static void owe_cluster(JetStream *js, Account *account, RelayedCommit commit) {
    const Slice cluster = jetstream_cluster_of(js, commit.server);
    uint64_t number;
    void *value;

    for (size_t at = 0; map64_next(&js->servers, &at, &number, &value);) {
        const RemoteServer *server = value;
        if (number != commit.server && !atomic_count_get(&server->has_left) &&
            slice_equal(jetstream_cluster_of(js, server->number), cluster))
            owe_server(js, account, server, commit);
    }
}

static void owed_arrived(Worker *here, Mail *mail) {
    CommitMail *news = CONTAINER_OF(mail, CommitMail, mail);

    if (here->jetstream)
        owe_cluster(here->jetstream, bus_account(here->bus, news->account), news->commit);
    mem_free(news);
}

/* Replicas are listed by age, so in a move the former read replica is the first voter that stays.
 */
bool commit_relay_is_needed(const Stream *stream, uint64_t replica) {
    if (stream_has_read_replica(stream, replica))
        return true;
    const Assignment *assignment = stream->assigned ? &stream->assigned->assignment : NULL;
    if (!assignment || !assignment_changes_voters(assignment) ||
        !jetstream_is_far(stream->js, replica_server(replica)))
        return false;
    for (size_t i = 0; i < assignment->count; i++)
        if (!(assignment->marks[i] & (MARK_LEAVING | MARK_READ)))
            return assignment->replicas[i] == replica;
    return false;
}

void commit_relay_owe(const Stream *stream, RelayedCommit commit) {
    Worker *here = stream->js->home, *home = account_home(stream->account);

    if (home == here) {
        owe_cluster(stream->js, stream->account, commit);
        return;
    }
    worker_post_for(here, home, new_mail(owed_arrived, stream->account, commit), WAKE_PACED_FRAME);
    worker_fence(here);
}

/* ---- in the read replica's cluster ---- */

/* A later leader announces no less, unless a rescue has taken the stream back. */
static void note_commit(const JetStream *js, RelayedCommit commit) {
    Stream *stream = map64_get(&js->streams, commit.group);

    if (stream && (commit.term == 0 || commit.term >= journal_term(&stream->group)))
        journal_note_commit(&stream->group, commit.index);
}

static void commit_arrived(Worker *here, Mail *mail) {
    CommitMail *news = CONTAINER_OF(mail, CommitMail, mail);

    if (here->jetstream)
        commit_relay_pass(here->jetstream, bus_account(here->bus, news->account), news->commit);
    mem_free(news);
}

static void remember(JetStream *js, Account *account, const RemoteServer *to,
                     RelayedCommit commit) {
    PassedCommit *passed = map64_get(&js->passed_commits, commit.group);
    const uint64_t now_ns = js->home->now_ns;

    if (!passed) {
        passed = mem_zalloc(sizeof *passed);
        map64_put(&js->passed_commits, commit.group, passed);
    }
    if (now_ns >= passed->until_ns || commit.index >= passed->commit.index)
        *passed = (PassedCommit){to, account, commit, now_ns + REPEAT_NS};
}

void commit_relay_repeat(JetStream *js, Slice server) {
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(&js->passed_commits, &at, &group, &value);) {
        const PassedCommit *passed = value;
        if (js->home->now_ns < passed->until_ns &&
            slice_equal(remote_server_name(passed->server), server))
            send_commits(js, passed->account, passed->server, &passed->commit, 1);
    }
}

void commit_relay_pass(JetStream *js, Account *account, RelayedCommit commit) {
    const RemoteServer *to = jetstream_server(js, commit.server);
    Worker *home = to ? account_home(account) : jetstream_home_of(js->home, commit.group);

    if (home != js->home) {
        worker_post(js->home, home, new_mail(commit_arrived, account, commit));
        worker_fence(js->home);
    } else if (to) {
        commit.server = 0; /* the receiver keeps it */
        remember(js, account, to, commit);
        send_commits(js, account, to, &commit, 1);
    } else {
        note_commit(js, commit);
    }
}

void commit_relay_on_request(JetStream *js, Account *account, const RemoteRequest *request) {
    RelayedCommit commit;

    for (Slice rest = request->payload; rest.len >= sizeof commit;
         rest = slice_from_at(rest, sizeof commit)) {
        memcpy(&commit, rest.ptr, sizeof commit);
        commit_relay_pass(js, account, commit);
    }
}
