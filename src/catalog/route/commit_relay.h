/* A get shows the writes that were acknowledged through the client's server, because a commit
 * notice travels ahead of each answer. A read replica also answers for the other servers of its
 * cluster, and their answers take other links. So the leader's server owes each of them its latest
 * commit, and sends it ahead of the account's next message to that server. The server passes it to
 * the read replica, ahead of its clients' next gets. Without such a message nothing crosses. */
#pragma once

#include "stream/call/jetstream_root.h"

/* No client can send it: other requests between servers begin with "$JS.". */
#define COMMIT_RELAY_SUBJECT LIT("commits")

/* The payload is a list of these, little-endian. */
typedef struct __attribute__((packed)) RelayedCommit {
    uint32_t group, server; /* of the read replica */
    uint64_t term, index;   /* term 0: not known */
} RelayedCommit;

/* That member is a read replica, or was one so recently that its cluster may still send it gets. */
bool commit_relay_is_needed(const Stream *stream, uint64_t replica);
/* On the stream's home: its leader announces a commit to a read replica. */
void commit_relay_owe(const Stream *stream, RelayedCommit commit);
/* On any worker: gives it to the replica on commit.server, or with 0 to that on this server. */
void commit_relay_pass(JetStream *js, Account *account, RelayedCommit commit);

/* The rest runs on the account's home. Before a message or an answer goes to that server, unless
 * js->owed_commits is empty. */
void commit_relay_flush(JetStream *js, Account *account, Slice server);
void commit_relay_on_request(JetStream *js, Account *account, const RemoteRequest *request);
/* This worker has a new link to that server. The last commits may have been lost with the old one.
 */
void commit_relay_repeat(JetStream *js, Slice server);
