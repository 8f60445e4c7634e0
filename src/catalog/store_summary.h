/* StoreSummary: whose a store or a backup is and which streams it has, read from its files without
 * a server. Entries of the catalog count whether they are known to be committed or not. Blocks. */
#pragma once

#include "base/map.h"
#include "base/vec.h"
#include "catalog/keys/stored_key.h"
#include "catalog/meta/members.h"
#include "store/format/cipher.h"
#include "store/format/server_file.h"

typedef struct StreamSummary {
    Slice account, name;
    uint32_t group;
    Assignment assignment;
    bool reuses_sequences; /* after a restore (sequence_jump.h) */
    bool has_lifecycle_rules;
    bool has_backups_off;
} StreamSummary;

typedef struct StoreSummary {
    Arena *arena;
    ServerFile names;
    uint64_t store;
    Members *members; /* NULL: a single server's store */
    uint64_t index;   /* of the catalog's last entry */
    int64_t time_ns;  /* of the backup, else of the newest entry that was read; 0: not known */
    CipherKind cipher;
    bool has_integrity_level; /* its cluster has committed it */
    bool has_capacity_level;  /* likewise */
    bool is_backup;
    bool is_locked;               /* the key is missing, so members and streams are not known */
    VEC(StreamSummary *) streams; /* of the whole cluster, by account and name */
    KeyTable s3_keys;
} StoreSummary;

/* The state at time_ns, which a restore would build on that checkpoint (0: on none). */
typedef struct SummaryPoint {
    int64_t time_ns;
    uint64_t checkpoint;
} SummaryPoint;

/* Reads a checkpoint and the log behind it; what is damaged is left out. point NULL: the newest
 * state. Fails as store_scan_open does; store_summary_done is due even then. */
MUST_CHECK Status store_summary_read(const char *dir, Slice key, const SummaryPoint *point,
                                     StoreSummary *out_summary);
void store_summary_done(StoreSummary *summary);

/* The stream has a replica in the store of that id. */
bool store_summary_holds(const StoreSummary *summary, const StreamSummary *stream, uint64_t store);
/* Members of a JSON object, without the time. */
void store_summary_write_json(Buf *out, const StoreSummary *summary, bool with_streams);
/* Whole lines. */
void store_summary_write_text(Buf *out, const StoreSummary *summary);
/* For a restored store: names the streams that reuse sequences, in lines or as a JSON member. */
void store_summary_write_reusing(Buf *out, const StoreSummary *summary, bool is_json);
