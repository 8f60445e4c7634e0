/* ServerSummary: what each server tells the others once a second, for monitoring. The catalog
 * learns from it only who hears whom, and whether a copy is complete. On the catalog's worker.
 */
#pragma once

#include "stream/call/jetstream_root.h"

/* Why a group cannot count on a server, or on its replica there. The values are on the wire. */
typedef enum Fault {
    FAULT_NONE,
    FAULT_OFFLINE,
    FAULT_OTHER_STORE, /* a server with another store has taken its name */
    FAULT_NO_ACCOUNT,
    FAULT_CORRUPT, /* or restored from a backup */
    FAULT_DISK,
    FAULT_CATCHING_UP,
    FAULT_NO_LEADER,
    FAULT_NOT_TAKEN_OVER,   /* placeholder.h */
    FAULT_DATA_LOST,        /* journal/offline.h */
    FAULT_INDEX_UNREADABLE, /* likewise, and no other replica repairs it */
    FAULT_NO_LINK,          /* other servers hear it; never sent */
    FAULT_NO_MEMORY,        /* it is behind, as it refuses data; never sent */
    FAULT_KINDS
} Fault;

/* A stream that a transaction holds, the next stream in its chain, and the last. On the wire. */
typedef struct __attribute__((packed)) GroupHold {
    uint32_t group, next, deciding;
} GroupHold;

typedef struct ServerIdentity {
    Slice release, build;
    Slice monitor_url; /* may have a wildcard address; empty: no monitoring port */
} ServerIdentity;

/* Borrows from the last message of that server. */
typedef struct ServerSummary {
    ServerIdentity identity;
    uint64_t file_bytes, memory_bytes; /* of its messages */
    Slice faults;  /* for server_summary_fault; empty: its replicas are current */
    Slice holds;   /* for server_summary_hold */
    Slice backup;  /* a JSON object; empty: it has not told */
    Slice heard;   /* for server_summaries_hear */
    Slice lags;    /* for server_summary_lags_briefly */
    Slice report;  /* for own_report_parse; empty: it has not told */
    Slice partial; /* for server_summary_has_partial_copy */
    bool is_fresh; /* else all is zero */
} ServerSummary;

/* The identity is that of the whole process. Set it before the workers start. The texts must live
 * on. */
void server_summary_set_identity(ServerIdentity identity);
/* The status of its backups, a JSON object. Copies it. */
void server_summary_set_backup(Slice json);

/* Each second: asks the workers about their replicas that are not idle, then tells all servers.
 * then: NULL, or a mail that is posted to the catalog's worker afterwards. */
void server_summary_share(Catalog *catalog, Mail *then);
void server_summary_on_message(Catalog *catalog, Slice server, Slice body);
/* The link to that server is down, so it may come back in another state. */
void server_summary_forget(Catalog *catalog, Slice server);
void server_summaries_done(Catalog *catalog);

/* Also of this server. Zero if it has sent none in the last seconds. */
ServerSummary server_summary_of(const Catalog *catalog, Slice server);
/* Returns the u32 numbers of the members whose reports that server has just said it gets. The list
 * is empty if it has not said so. */
Slice server_summary_heard_by(const Catalog *catalog, Slice server);
/* Some server has just said that it gets the reports of that member. */
bool server_summaries_hear(const Catalog *catalog, uint32_t server);
Fault server_summary_fault(const ServerSummary *summary, uint32_t group);
/* Its FAULT_CATCHING_UP is the ordinary lag of a busy follower (own_report.h). */
bool server_summary_lags_briefly(const ServerSummary *summary, uint32_t group);
/* Its replica is empty or is still receiving a snapshot, whatever its fault. */
bool server_summary_has_partial_copy(const ServerSummary *summary, uint32_t group);
/* Copies the entries whose group has a fault or a hold there. False: the summary may not name
 * them all, and nothing was copied. */
bool server_summary_select(const ServerSummary *summary, const Map64 *from, Map64 *into);
/* NULL: that server does not lead the stream, or no overdue transaction holds it. */
const GroupHold *server_summary_hold(const ServerSummary *summary, uint32_t group);
