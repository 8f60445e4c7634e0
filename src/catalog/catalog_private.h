/* The files of the catalog share this header. The catalog knows which streams exist, with an Asset
 * for each. It is group 0 and lives on worker 0. In a cluster each member has a replica of it, and
 * its leader is the meta leader.
 *
 * A request that creates, changes or deletes a stream goes this way:
 *
 * 1. catalog_route forwards the call to the meta leader. Without one, the call waits in
 *    Catalog.held.
 * 2. If an entry for the same stream is in flight, the call waits in Catalog.deferred, so that a
 *    client sees its own changes.
 * 3. The endpoint checks the call against the assets and the limits, and chooses the servers. It
 *    appends an entry, with a Proposal that keeps the call and counts against the limits meanwhile.
 * 4. Each member applies the entry (catalog_apply.c). Only this decides, and only from the assets,
 *    so all members and each start agree. Step 3 misses what other entries in flight will change:
 *    of two streams with the same subjects, the second is refused here, by the meta leader.
 * 5. Each member tells its workers. The stream's home makes, changes or deletes its replica, and
 *    the stream's leader answers the client.
 *
 * Only entries change the assets. All else that catalogs send each other is a CatalogMessageType.
 * Such a message is never stored and can be lost, so its sender repeats it or gives up after a
 * time. A release ignores the types that it does not know. Each type names the file with its body.
 */
#pragma once

#include <stdckdint.h>

#include "base/list.h"
#include "base/map.h"
#include "base/name_order.h"
#include "catalog/asset_facts.h"
#include "catalog/catalog.h"
#include "catalog/health/diagnosis_log.h"
#include "catalog/keys/stored_key.h"
#include "catalog/meta/members.h"
#include "catalog/plan/server_load.h"
#include "catalog/route/leads.h"
#include "catalog/stream_buckets.h"
#include "stream/call/call.h"
#include "stream/config/read_replicas.h"
#include "stream/index/filter_index.h"
#include "stream/lifecycle/stream_discard.h"
#include "stream/lifecycle/stream_lifecycle.h"

typedef struct CatalogCluster CatalogCluster;
/* The messages between the catalogs of servers; on the wire. */
typedef enum CatalogMessageType {
    CATALOG_REPORT = 1, /* a server's status, each second */
    CATALOG_INVITE = 2, /* asks a server to promise itself to a cluster */
    CATALOG_ASK = 3,    /* remote_ask.h, survey.h */
    CATALOG_ANSWER = 4,
    CATALOG_LEADS = 5,           /* which streams a server leads */
    CATALOG_UNFIT = 10,          /* unfit.h */
    CATALOG_REPLICA = 20,        /* ReplicaReport, to the meta leader */
    CATALOG_META_REPLICA = 21,   /* meta_replica.c */
    CATALOG_USAGE = 22,          /* cluster_usage.c */
    CATALOG_RESTORE = 23,        /* restore_report.h */
    CATALOG_SIZES = 27,          /* stream_sizes.h */
    CATALOG_NO_ACCOUNT = 28,     /* unknown_account.h */
    CATALOG_SUMMARY = 30,        /* server_summary.h */
    CATALOG_ASK_SETTLED = 31,    /* settled_check.h */
    CATALOG_TAKEOVER = 40,       /* catalog_takeover.h */
    CATALOG_RESTORE_POINT = 41,  /* restore_points.h */
    CATALOG_HISTORY = 42,        /* cluster_history.h */
    CATALOG_ASK_KEYS = 50,       /* revocation.h */
    CATALOG_S3_PORT = 51,        /* s3_ports.h */
    CATALOG_ASK_KEY_USERS = 52,  /* key_users.h */
    CATALOG_ASK_REPLICAS = 60,   /* replica_survey.h */
    CATALOG_RESCUE = 61,         /* meta_rescue.c */
    CATALOG_ASK_MEMBERSHIP = 62, /* membership.h */
    CATALOG_MEMBERSHIP = 63,
    CATALOG_CHOSEN_LEADER = 70, /* leader_balance.h */
    CATALOG_REDIS_PORT = 80,    /* redis_master.c */
    CATALOG_LINK_PROBE = 90,    /* link_probe.h */
} CatalogMessageType;

/* Bytes reserved by max_bytes, by storage. */
typedef struct Reserves {
    int64_t memory, file;
} Reserves;

/* What a stream reserves of its account's limit: each replica counts. */
static inline int64_t reserved_by_replicas(const StreamConfig *config) {
    int64_t bytes = (int64_t)stream_config_reserves(config);
    if (bytes && ckd_mul(&bytes, bytes, stream_config_copies(config)))
        return INT64_MAX;
    return bytes;
}

/* The assets of one account. Made with its first, kept until the end. */
typedef struct AccountAssets {
    NameOrder order;
    FilterIndex subjects; /* owners are Asset */
    Reserves reserves;
    bool is_unserved; /* it had streams and no JetStream at the start, or the last reload */
    size_t name_len;
    char name[]; /* of the account */
} AccountAssets;

/* The last move of a stream that this server has taken back as meta leader (plan/take_back.h). */
typedef struct TakenBack {
    uint32_t server;   /* it gets no replica of the stream until until_ns; may be 0 */
    bool is_cancelled; /* and till then the stream gets only the replicas that it lacks */
    uint64_t until_ns, pause_ns;
} TakenBack;

/* A stream that exists. */
typedef struct Asset {
    Account *account; /* of worker 0; NULL: an account that is not configured now, or has no
                         JetStream: its stream is kept and not served */
    AccountAssets *account_assets; /* NULL while it is hidden */
    FilterLinks *links;            /* in account_assets->subjects */
    uint32_t group;
    int64_t created_ns;
    StreamConfig *config; /* the catalog's own copy */
    Assignment assignment;
    uint64_t bytes;         /* of one replica, as its leader has last told (stream_sizes.h) */
    uint64_t chosen_term;   /* the last one whose leader an operator has chosen */
    uint64_t reassigned_ns; /* when this server last applied a change of the assignment */
    /* While the assignment changes (reassign.h). */
    StreamConfig *origin;           /* the config that a cancel goes back to; may be NULL */
    Link unsettled;                 /* in catalog->unsettled */
    uint64_t proposed_ns;           /* its next assignment is on its way since then; 0: none */
    struct ReplicaReports *reports; /* repair.c; may be NULL */
    uint32_t spared; /* the server whose last tenth the move must leave free; 0: none */
    TakenBack taken_back;
    bool is_new; /* an entry has created it since the start, so the store had no replica of it */
    bool has_logged_replicas; /* this server has logged that an update got more than it asked for */
    /* While it is hidden (restore_report.h). */
    bool is_being_read;   /* this server takes its archive */
    ApiCall *verdict;     /* it has taken all: the call that waits; may be NULL */
    uint64_t reported_ns; /* when its server last spoke of it */
    size_t account_len, key_len;
    char key[]; /* "<account> <stream>": stream names hold no blank */
} Asset;

static inline Slice asset_key(const Asset *asset) {
    return slice_from(asset->key, asset->key_len);
}
static inline Slice asset_account(const Asset *asset) {
    return slice_from(asset->key, asset->account_len);
}

/* The state of this server's replica of the meta group (meta_members.h). */
typedef struct MetaReplica {
    uint64_t request;         /* not 0: it asks for a new one */
    Membership membership;    /* only membership.c changes it */
    uint64_t caught_up;       /* the leader's: what it had applied at the last tick */
    size_t rescue_quorum;     /* that an operator has asked for, */
    uint64_t rescue_until_ns; /* and until when that holds */
    uint64_t rescue_due_ns;   /* 0: no rescue is needed */
    uint32_t rescue_without;  /* a failover has asked: a server of the lost cluster; else 0 */
    uint64_t rescue_answer;   /* the RemoteAsk of an answer that waits for a leader; 0: none */
} MetaReplica;

struct Catalog {
    JournalGroup group; /* first */
    JetStream *js;
    Map assets;                      /* key -> Asset */
    Map accounts;                    /* account name -> AccountAssets */
    Reserves reserves;               /* of all of them */
    Map64 hidden;                    /* group -> Asset: being restored; their names are free */
    uint32_t group_last;             /* newest group given to a stream */
    List proposals;                  /* Proposal: appended, not applied yet */
    StreamBuckets proposals_by_name; /* those of them that have a call */
    List deferred;                   /* calls that wait for those (catalog_settle.c) */
    bool is_started;
    Txns *txns;
    Members *members;         /* members.h; NULL: this server is alone */
    VEC(Members *) given_up;  /* clusters that it had promised itself to, and that never began */
    CatalogCluster *cluster;  /* catalog_cluster.c; NULL: it stays alone */
    uint64_t bootstrap_index; /* at which the entries of the cluster began, */
    uint32_t founders;        /* with so many servers */
    Map64 loads;              /* server -> ServerLoad */
    List unsettled;           /* Asset: its replicas change, or should */
    struct Reconciler *reconciler; /* with cluster */
    struct StartWait *start_wait;  /* likewise */
    struct LossState *loss;        /* catalog_loss.c; usually NULL */
    struct Tombstones *tombstones; /* NULL before the first */
    MetaReplica meta_replica;
    bool has_seen_repairs_end; /* since it started, or lost a replica (health.h) */
    bool has_changed_members;  /* its state needs a release of level 2 */
    Map64 by_group;            /* group -> Asset, of those in assets */
    Map64 single_copies;       /* likewise, of those whose config has one replica */
    Map64 changing;            /* likewise, of those whose assignment has a change */
    Map64 left_out;            /* the groups of catalog_write_left_out */
    Leads leads;               /* of streams with several replicas */
    List asks;                 /* RemoteAsk */
    uint64_t last_ask;         /* its number */
    List held;                 /* calls that wait for a leader (catalog_hold.c) */
    StreamBuckets held_by_name;
    Timer held_timer;
    int64_t led_ns;               /* wall: when this server last became the leader */
    uint64_t quorum_look_ns;      /* leader_advisory.c */
    struct CatalogSaving *saving; /* catalog_save.c; NULL: no save in steps is under way */

    Map summaries; /* by the name of their server (server_summary.c) */
    DiagnosisLog diagnosis_log;

    KeyTable keys;        /* catalog_keys.h */
    Map64 s3_ports;       /* by the number of their member (s3_ports.c) */
    uint8_t seal_key[32]; /* private xkey to which clients encrypt secrets (key_api.h) */
    bool has_seal_key;

    struct CatalogTakeover *takeover;      /* may be NULL */
    VEC(struct OwedDelete *) owed_deletes; /* catalog_forget.c */
};

static inline bool catalog_is_removed(const Catalog *catalog) {
    return catalog->meta_replica.membership == MEMBERSHIP_REMOVED;
}

/* An entry in flight, and what it will take from the limits when it is accepted. */
typedef struct Proposal {
    Link link, by_name;
    ApiCall *call; /* may be NULL */
    size_t account;
    bool is_new;
    Storage storage;
    int64_t replicas;               /* of its config; 0: it has none */
    int64_t reserve;                /* bytes more, of all its replicas */
    uint64_t replica_bytes;         /* Asset.bytes */
    int64_t replica_reserve;        /* of each new replica, */
    uint32_t servers[ASSIGNED_MAX]; /* on these servers */
    uint8_t marks[ASSIGNED_MAX];
    size_t server_count;
} Proposal;

/* An asset that is in no map yet. Takes config. */
Asset *asset_new(Catalog *catalog, Slice key, const AssetFacts *facts, StreamConfig *config);
void asset_read_origin(Asset *asset, const AssetFacts *facts);
void asset_free(Asset *asset);
/* asset_new, then catalog_insert. */
Asset *catalog_add_asset(Catalog *catalog, Slice key, const AssetFacts *facts,
                         StreamConfig *config);
/* Whether key is "<account> <the name in config>". */
bool asset_key_fits(Slice key, const StreamConfig *config);
/* Recovery: the stream of an asset; NULL when it is in memory. */
Stream *catalog_make_stream(Catalog *catalog, const Asset *asset);
/* The stream of a group, in set-up. */
Stream *catalog_stream_of(const Catalog *catalog, uint32_t group);

/* Recovery: the stream of an asset, so that the journal finds its group. An asset whose account is
 * not configured gets one too, or its bytes would count as dead. That stream is parked in the
 * system account, and is not served until its own account comes. */
Stream *catalog_make_empty_stream(const Catalog *catalog, const Asset *asset);

/* catalog_apply.c: GroupOps.apply and .refused, for all entries but transactions. */
void catalog_apply_entry(Catalog *catalog, const Record *record, const ProposalContext *context);
/* Recovery, for a RECORD_STREAM_PUT that the checkpoint has. A stream without a state there replays
 * all its entries, so it must begin with its first config. */
void catalog_replay_creation(Catalog *catalog, const Record *record);
void catalog_refuse_entry(Catalog *catalog, const Record *record, const ProposalContext *context,
                          Status why);
/* On a single server: appends a second copy of an entry that was just applied. */
void catalog_write_again(Catalog *catalog, const Record *first);

/* catalog_save.c: GroupOps.save, .freeze, .load, .give, .take. */
void catalog_save(JournalGroup *group, Buf *out);
bool catalog_freeze(JournalGroup *group, GroupFreeze *freeze);
/* Ends a save in steps with that status, if there is one. */
void catalog_end_saving(Catalog *catalog, Status status);
MUST_CHECK Status catalog_load(JournalGroup *group, Slice state);
void catalog_give(JournalGroup *group, Buf *out);
MUST_CHECK Status catalog_take(JournalGroup *group, Slice state);

/* catalog_forget.c. At the start of a server that is alone: deletes its memory streams. */
void catalog_forget_memory_streams(Catalog *catalog);
/* At any start: drops the rosters that recovery has found and that no stream needs. */
void catalog_forget_rosters(const Catalog *catalog);
/* The log has refused such an entry. It is appended again before the next change. */
void catalog_owe_delete(Catalog *catalog, const Record *refused);
void catalog_append_owed_deletes(Catalog *catalog);
void catalog_owed_deletes_done(Catalog *catalog);

/* proposal.c */
/* Makes a proposal for catalog_append. Takes call, which may be NULL. */
Proposal *catalog_new_proposal(Catalog *catalog, ApiCall *call);
/* old, before: NULL for a new stream. */
void proposal_reserve(Proposal *proposal, const StreamConfig *config, const StreamConfig *old);
/* After proposal_reserve. Its new replicas count for the loads of their servers until it ends. */
void proposal_assign(Catalog *catalog, Proposal *proposal, const Assignment *next,
                     const Assignment *before);
/* Its entry was applied or refused: frees it, and returns its call. NULL-safe. */
ApiCall *proposal_end(Catalog *catalog, Proposal *proposal);

/* catalog_change.c */
void catalog_append(Catalog *catalog, Proposal *proposal, RecordType type, Slice subject,
                    Slice payload);
/* The creation time of a new stream: now, unless `holdwater move` passes the old time in the
 * metadata. Sources recognise their origin by it, and would else copy everything again. */
int64_t catalog_creation_time(const JetStream *js, const StreamConfig *config);
/* Whether the account's limits and the server's allow config (old: what it replaces, or NULL). */
ApiError catalog_check_limits(const ApiCall *call, const StreamConfig *config,
                              const StreamConfig *old);
/* Takes call and answers with error. If entries in flight or servers that are joining may change
 * the outcome, it runs the call again later instead. */
void catalog_refuse(ApiCall *call, ApiError error);
/* Takes call. */
void catalog_propose(ApiCall *call, RecordType type, Slice payload, const StreamConfig *config,
                     const StreamConfig *old);

/* catalog_restore.c: streams that are being restored. The applied entries take config; call may
 * be NULL. */
void catalog_apply_hidden(Catalog *catalog, Slice key, const AssetFacts *facts,
                          StreamConfig *config, ApiCall *call);
void catalog_apply_reveal(Catalog *catalog, Slice key, const AssetFacts *facts, ApiCall *call);
/* Checks and completes the config of a stream that is restored. first_seq: of the archive, or 0. */
ApiError catalog_prepare_restore(Slice account, StreamConfig *config, const ConfigLimits *limits,
                                 uint64_t first_seq, Arena *arena);
/* False: there is no hidden stream of that group. */
bool catalog_apply_drop_hidden(Catalog *catalog, uint32_t group, ApiCall *call);
/* At the start: deletes the streams that a crash left half restored. */
void catalog_forget_hidden(Catalog *catalog);
/* The asset is hidden. Either entry does nothing when it no longer is. created_ns is as in
 * RestoreVerdict. */
void catalog_propose_reveal(Catalog *catalog, const Asset *asset, int64_t created_ns);
void catalog_propose_drop(Catalog *catalog, const Asset *asset);
void catalog_hidden_done(Catalog *catalog);

/* catalog_cluster.c */
/* The server has peers: it begins to report to them, and bootstraps or joins a meta group. */
void catalog_join_cluster(Catalog *catalog);
void catalog_leave_cluster(Catalog *catalog);
/* Sends new members to all workers, ahead of any later broadcast. */
void catalog_tell_servers(Catalog *catalog);

/* catalog_neighbours.c */
/* Whether a server of that name sends reports, and has another store than that one. */
bool catalog_hears_other_store(const Catalog *catalog, Slice name, uint64_t store);
/* For a member: whether a server is about to join, or has not reported since this one started. */
bool catalog_expects_servers(const Catalog *catalog);
/* For the entry by which a server joins. False: its store or the number is known already. */
bool catalog_add_member(Catalog *catalog, uint32_t number, uint64_t store, Slice name);
/* RECORD_MEMBER is applied. */
void catalog_apply_member(Catalog *catalog, const Record *record);

/* catalog_promise.c */
/* The server is about to bootstrap or join a meta group. It must decide nothing alone now, or it
 * could not join. */
bool catalog_is_bootstrapping(const Catalog *catalog);
/* Part of the saved state. may_have_clusters: bytes behind the members are their clusters. */
void catalog_save_promise(const Catalog *catalog, Buf *out);
MUST_CHECK Status catalog_load_promise(Catalog *catalog, Slice *from, bool may_have_clusters);
/* The log refused RECORD_CLUSTER: the server tries again. */
void catalog_refuse_promise(Catalog *catalog);
/* RECORD_CLUSTER is durable. */
void catalog_apply_promise(Catalog *catalog, const Record *record);

/* cluster_usage.c; for members. Once a second. */
void catalog_share_usage(Catalog *catalog);
/* The bytes of the stream's replicas that count against its account, and that no server reports. */
uint64_t catalog_absent_bytes(const Catalog *catalog, const Asset *asset);
void catalog_on_usage(Catalog *catalog, Slice server, Slice body);
/* That server has said that the account has no JetStream there. */
bool catalog_server_lacks_account(const Catalog *catalog, uint32_t server, Slice account);

/* catalog_take.c. Takes over one asset of the leader's snapshot. Takes config. */
MUST_CHECK Status catalog_take_asset(Catalog *catalog, Slice key, const AssetFacts *facts,
                                     StreamConfig *config);
/* Before that: the streams that the snapshot has in another account. Takes each asset. */
typedef struct TransferredAsset {
    Asset *asset;
    Slice account;
} TransferredAsset;
void catalog_take_transfers(Catalog *catalog, const TransferredAsset *list, size_t count);
/* Deletes it without a tombstone, and frees it. */
void catalog_remove_asset(Catalog *catalog, Asset *asset);
/* Deletes the assets whose group is not in kept. */
void catalog_remove_others(Catalog *catalog, const Map64 *kept);

/* catalog_assign.c. In a cluster: where the replicas of a new stream go. bytes: that a restore
 * brings. */
ApiError catalog_assign(const ApiCall *call, const StreamConfig *config, uint64_t bytes,
                        AssetFacts *facts);
/* What the catalog has assigned to a server, and is about to. */
ServerLoad catalog_load_of(const Catalog *catalog, uint32_t server);
/* Each server of the asset can reserve so many bytes more. */
bool catalog_has_room(const Catalog *catalog, const Asset *asset, int64_t bytes);
/* The other streams of its servers, by their last known sizes, leave it room to grow to bytes. */
bool catalog_may_grow(const Catalog *catalog, const Asset *asset, uint64_t bytes);
void catalog_free_loads(Catalog *catalog);
/* Adds (1) or subtracts (-1) the asset's replicas to or from the loads of their servers. */
void catalog_count_replicas(Catalog *catalog, Asset *asset, int change);
/* The replicas that a proposal adds count too, or streams that come together would go to one
 * server. */
void catalog_count_proposed(Catalog *catalog, const Proposal *proposal, int change);

/* catalog_lead.c. Whether the stream has a known leader. */
bool catalog_is_led(const Catalog *catalog, const Asset *asset);
/* Set-up: from now on the homes of streams report when they gain or lose the lead. */
void catalog_watch_leads(const Catalog *catalog);
/* Another server says which streams it leads. */
void catalog_on_leads(Catalog *catalog, Slice body);
/* Sends a server that has just come the list of streams that this one leads. */
void catalog_tell_own_leads(const Catalog *catalog, Slice server);

/* catalog_remote.c. This server has a replica of it. */
bool catalog_is_here(const Catalog *catalog, const Asset *asset);
/* And that is no read replica. For a member. */
bool catalog_has_voter_here(const Catalog *catalog, const Asset *asset);
/* The replica's id; 0: there is none here, or the stream is not replicated. */
uint64_t catalog_own_replica(const Catalog *catalog, const Asset *asset);
StreamReplication catalog_replication_of(const Catalog *catalog, const Asset *asset);
/* The server that leads it; NULL: this one. */
const RemoteServer *catalog_remote_of(const Catalog *catalog, const Asset *asset);
bool catalog_is_online(const Catalog *catalog, uint32_t server);
/* In a cluster: the number of an online server that has a voter; 0: the stream is offline. */
uint32_t catalog_online_holder(const Catalog *catalog, const Asset *asset);
/* Whether this server decides changes: it is alone, or the meta leader. */
bool catalog_is_leading(const Catalog *catalog);
/* The server of that number leads the catalog now; 0 = nobody is known to. */
void catalog_on_leader(Catalog *catalog, uint32_t number);
/* Takes call, whose entry was just applied, and has the stream's leader answer it. */
void catalog_let_answer(Catalog *catalog, ApiCall *call);

/* catalog_hold.c. Takes call, and runs it again when there is a leader. */
void catalog_hold(Catalog *catalog, ApiCall *call);
/* Half of the voters or more have been silent for longer than a restart takes. */
bool catalog_has_lost_quorum(const Catalog *catalog);
/* The time that call may wait for leaders runs from now on, unless it runs already. */
void catalog_limit_wait(const Catalog *catalog, ApiCall *call);
/* A meta leader may be deposed without knowing it, so it says "stream not found" only after a
 * quorum has confirmed its lead. True: the call names a stream that is missing, and waits for that.
 */
bool catalog_confirm_absence(Catalog *catalog, ApiCall *call);
/* True: it has taken call, which failed with error for lack of servers that are expected, or of
 * their reports. It runs the call again with each report, and answers with error after four
 * seconds. */
bool catalog_wait_for_servers(Catalog *catalog, ApiCall *call, ApiError error);
/* Runs the calls that wait for servers, and those that could not be sent to reporter, which has
 * just reported and may be NULL. */
void catalog_release_for_servers(Catalog *catalog, const RemoteServer *reporter);
/* The stream has a leader now: runs the calls that wait for one. */
void catalog_release(Catalog *catalog, const Asset *asset);
/* The catalog has one: runs all calls that wait. */
void catalog_release_all(Catalog *catalog);
void catalog_on_held_timer(Timer *timer);
/* Nobody is answered any more. */
void catalog_drop_held(Catalog *catalog);

/* catalog_accounts.c */
/* Adds an asset to the catalog's maps, and removes it. */
void catalog_insert(Catalog *catalog, Asset *asset);
void catalog_erase(Catalog *catalog, Asset *asset);
/* As catalog_erase, for a stream that goes on: its leader stays known. */
void catalog_unlink(Catalog *catalog, Asset *asset);
/* At the start: its stream is ready. */
void catalog_note_ready(Catalog *catalog, const Asset *asset);
/* Takes config; frees the old one, which had the same name. */
void catalog_change_config(Catalog *catalog, Asset *asset, StreamConfig *config);
/* Before the assets are freed. */
void catalog_free_accounts(Catalog *catalog);

Asset *catalog_find(const Catalog *catalog, Slice account, Slice stream);
/* Another stream of the account has a subject that overlaps one of config's. */
bool catalog_overlaps(const Catalog *catalog, Slice account, const StreamConfig *config);

/* Assets in the order of their names. */
typedef struct AssetPage {
    Asset **assets; /* in the arena */
    size_t count, total, offset;
} AssetPage;
/* Lists up to max assets of an account whose subjects overlap filter (empty = all), from
 * page->offset on. An offset beyond the end becomes total. O(page), or with a filter O(matches). */
void catalog_page(const Catalog *catalog, Slice account, Slice filter, size_t max, Arena *arena,
                  AssetPage *page);

/* True: it has taken call, which would fail now, and runs it again when the account's entries in
 * flight are applied. A call waits only once, so later entries cannot starve it. */
bool catalog_wait(Catalog *catalog, size_t account, ApiCall *call);
/* Takes call: it runs when the entry of that index, which another server has seen, is applied. */
void catalog_defer_until(Catalog *catalog, ApiCall *call, uint64_t index);
/* After an entry was applied or refused: runs the calls that waited for it. */
void catalog_settle(Catalog *catalog);
/* Nobody is answered any more. */
void catalog_settle_done(Catalog *catalog);

/* Broadcasts to the workers. Each takes call (may be NULL), which the stream's home answers. */
void catalog_tell_added(Catalog *catalog, const Asset *asset, ApiCall *call);
void catalog_tell_removed(Catalog *catalog, const Asset *asset, const Removal *removal,
                          ApiCall *call);
void catalog_tell_config(Catalog *catalog, const Asset *asset, ApiCall *call);
/* Takes config and call. Asks the stream's home whether its consumers fit config's limits. The home
 * answers with an error, or sends the call back as API_CHECKED. */
void catalog_ask_home(Catalog *catalog, const Asset *asset, StreamConfig *config, ApiCall *call);
/* A hidden stream is created; is complete and gets its name; is dropped (code: the API error, 0 =
 * none). */
void catalog_tell_hidden(Catalog *catalog, const Asset *asset, ApiCall *call);
void catalog_tell_revealed(Catalog *catalog, const Asset *asset, ApiCall *call);
void catalog_tell_dropped(Catalog *catalog, const Asset *asset, unsigned code, ApiCall *call);
/* Only adds the stream to the directories, or removes it from them. */
void catalog_tell_listed(Catalog *catalog, const Asset *asset, bool is_listed);
/* The stream's leader is another server now, or it has none. */
void catalog_tell_led(Catalog *catalog, const Asset *asset);
/* A create has found the stream as it asks for: its home only answers. */
void catalog_tell_shown(Catalog *catalog, const Asset *asset, ApiCall *call);
