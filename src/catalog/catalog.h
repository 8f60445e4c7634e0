/* Catalog: which streams exist, with which config. Group 0, on worker 0. The catalog decides a
 * change when it applies the entry. It then updates the directory of each worker, and the stream's
 * home answers the client. In a cluster the catalog is the meta group. */
#pragma once

#include "stream/call/call.h"
#include "stream/call/jetstream_root.h"

/* Set-up, on worker 0. */
Catalog *catalog_new(JetStream *js);
void catalog_free(Catalog *catalog);
JournalGroup *catalog_group(Catalog *catalog);
/* Transactions are entries of the catalog's group (extension/txn.h). */
typedef struct Txns Txns;
Txns *catalog_txns(Catalog *catalog);

/* Whether this server is a member of a meta group. */
bool catalog_has_members(const Catalog *catalog);
/* Appends why this server has not joined the JetStream of its cluster, and what to do. That can
 * concern a single server too. False: no reason is known, and nothing is appended. */
bool catalog_write_join_trouble(const Catalog *catalog, Buf *out);
/* The cluster went on without this server, which therefore serves no streams. */
bool catalog_is_shut_out(const Catalog *catalog);
StoreRole catalog_store_role(const Catalog *catalog);
/* The number of a stream's group; 0: there is no such stream. */
uint32_t catalog_group_of(const Catalog *catalog, Slice account, Slice stream);

/* In recovery: the config of a stream as of the catalog's entries so far; NULL when there is
 * none. Borrowed. */
const StreamConfig *catalog_config_of(const Catalog *catalog, uint32_t group);

/* Whether that literal subject belongs to a stream that may soon have a leader: one with several
 * replicas or on another server that is online, or any while this server starts. */
bool catalog_expects_leader(const Catalog *catalog, Slice account, Slice subject);
/* Whether a stream takes that subject, and answers its publishers. */
bool catalog_acks_subject(const Catalog *catalog, Slice account, Slice subject);

/* 0: there is no such stream. */
int64_t catalog_created_ns(const Catalog *catalog, Slice account, Slice stream);

/* After recovery: starts the streams, and repairs what a crash left between the catalog's entries
 * and a stream's. */
void catalog_start(Catalog *catalog);

/* Whether a parked stream of the account cannot go to it now (stream_may_unpark). */
bool catalog_has_stuck(const Catalog *catalog, Slice account);
/* While the workers stand still: accounts that have come get their streams. */
void catalog_on_accounts(Catalog *catalog);

/* In a cluster. True: it has taken call, to forward it to another server or to wait for that
 * server's entries. */
bool catalog_route(Catalog *catalog, ApiCall *call);

/* Takes call and runs it again when its stream has a leader, or refuses it after a time-out. */
void catalog_wait_for_leader(Catalog *catalog, ApiCall *call);

/* Whether the server's last report has all these tags. */
bool catalog_server_has_tags(const Catalog *catalog, uint32_t server, const Slice *tags,
                             size_t count);

/* On the catalog's worker: a message from the catalog of another server (catalog_cluster.c). */
void catalog_on_message(Catalog *catalog, Slice server, uint8_t kind, Slice body);
/* The link to that server is new, so it may have missed earlier messages. */
void catalog_on_linked(Catalog *catalog, Slice server);
void catalog_on_unlinked(Catalog *catalog, Slice server);
/* At the address where that server was. is_refused: nothing listens there. */
void catalog_on_dial_failed(Catalog *catalog, Slice server, bool is_refused);

/* True: it has taken call, and runs it (api_run) when the entries in flight that concern it are
 * applied. */
bool catalog_defer(Catalog *catalog, ApiCall *call);

/* Endpoints of the catalog's home; each takes call. */
void catalog_on_stream_create(ApiCall *call);
void catalog_on_stream_update(ApiCall *call);
void catalog_on_stream_delete(ApiCall *call);
void catalog_on_stream_restore(ApiCall *call);
void catalog_on_stream_names(ApiCall *call);
void catalog_on_stream_list(ApiCall *call);
void catalog_on_account_info(ApiCall *call);
/* Deletes all streams of the account that the subject names; of one that is not configured none. */
void catalog_on_account_purge(ApiCall *call);
void catalog_on_account_transfer(ApiCall *call);
/* These need a cluster. */
void catalog_on_stream_move(ApiCall *call);
void catalog_on_stream_scale(ApiCall *call);
void catalog_on_cancel_move(ApiCall *call);
void catalog_on_peer_remove(ApiCall *call);
void catalog_on_peer_evacuate(ApiCall *call);
void catalog_on_server_remove(ApiCall *call);
void catalog_on_server_evacuate(ApiCall *call);
/* On any worker. */
void catalog_on_meta_rescue(ApiCall *call);
void catalog_on_failover(ApiCall *call);
/* The body of a request to remove a peer. False: the call is answered. */
bool catalog_read_peer(ApiCall *call, Slice *out_peer);
