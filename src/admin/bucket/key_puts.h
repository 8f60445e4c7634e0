/* KeyPuts: puts keys into a bucket, a batch at a time. A batch has each key once, and is
 * acknowledged before the next is sent. So repeats after a change of leader keep the order of each
 * key's values. */
#pragma once

#include "admin/bucket/bucket_access.h"
#include "admin/bucket/key_line.h"
#include "base/map.h"

enum { PUTS_MAX = 4096 };

typedef struct Put {
    Slice subject, headers, value;
    int64_t expires_ns; /* as in a KeyLine */
    uint64_t line_number;
    bool is_done;
} Put;

typedef struct KeyPuts {
    KvBucket *bucket;
    uint64_t done;      /* all keys that the bucket has as their lines say */
    uint64_t unchanged; /* those of them that needed no write */

    Put *batch;
    size_t len, bytes;
    Map subjects; /* of the batch */
    Arena *arena;
    bool has_history, may_read, was_empty;
    natsInbox *inbox;
    natsSubscription *replies;
    uint64_t first_request; /* the number of the batch's first put */
    Buf reply, ack_start;
} KeyPuts;

/* puts is zeroed; key_puts_done is due in any case. All fail with the side's error set. */
bool key_puts_init(KeyPuts *puts, KvBucket *bucket);
/* Copies the line, and may send the batch first. */
bool key_puts_add(KeyPuts *puts, const KeyLine *line, uint64_t line_number);
bool key_puts_flush(KeyPuts *puts);
void key_puts_done(KeyPuts *puts);

/* Marks those puts of the batch as done that would change nothing, and returns their number. */
bool key_puts_skip_equal(KeyPuts *puts, size_t *out_count);
