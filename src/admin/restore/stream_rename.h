/* StreamRename: what changes when a stream is restored under another name. The copy must work
 * beside the original: it takes none of its messages, and sends none to its subscribers. */
#pragma once

#include "admin/restore/backup_reader.h"

typedef struct StreamRename {
    Buf name;                     /* of the new stream */
    Slice subject_prefix;         /* "$KV." or "$O."; empty: it is no bucket */
    Slice old_bucket, new_bucket; /* in from, and in name */
    bool is_needed;               /* else the functions below change nothing */
    Buf subject, payload;
} StreamRename;

/* For a bucket, to may lack the "KV_" or "OBJ_". False: it is no valid name. Keeps from. */
bool stream_rename_init(StreamRename *rename, const char *from, const char *to);
void stream_rename_done(StreamRename *rename);

void stream_rename_config(StreamRename *rename, json_t *config, const json_t *state);
void stream_rename_consumer(StreamRename *rename, json_t *config);
/* The message then borrows from rename, until the next call. */
void stream_rename_message(StreamRename *rename, BackupEntry *message);
