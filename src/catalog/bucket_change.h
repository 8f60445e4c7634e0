/* What the S3 port adds to its STREAM.CREATE, UPDATE and DELETE, in headers, so that a request that
 * is delayed or meets another one undoes nothing. On the meta leader. */
#pragma once

#include "stream/call/call.h"
#include "stream/config/stream_config.h"

/* The request is proposed only in that term of the meta group, and before that time of its leader's
 * monotonic clock. The sender has asked the leader for both, so no two clocks are compared. */
#define BUCKET_TERM_HEADER     LIT("HW-Bucket-Term")
#define BUCKET_DEADLINE_HEADER LIT("HW-Bucket-Deadline")
/* An update takes only this metadata key from its config. `holdwater bucket set` sends it too: in
 * other streams than object stores it may name a setting that begins with "holdwater.". */
#define BUCKET_KEY_HEADER LIT("HW-Bucket-Key")
/* The request needs this value of S3_DELETING_KEY. */
#define BUCKET_MARK_HEADER LIT("HW-Bucket-Mark")

/* The answer when a condition does not hold. Nothing has changed. */
#define BUCKET_CHANGE_OUTDATED JSClusterNotLeaderErr

/* True: a condition does not hold, and it has taken call. current: NULL if there is no stream. */
bool bucket_change_refuse_outdated(ApiCall *call, const StreamConfig *current);
/* Empty: the update is of the whole config. */
Slice bucket_change_key(const ApiCall *call);
/* A copy of current, with that key as wanted has it. */
StreamConfig *bucket_change_config(const ApiCall *call, const StreamConfig *current,
                                   const StreamConfig *wanted);
/* The update sets or removes S3_DELETING_KEY. Like a deletion, it passes limits and a full disk. */
bool bucket_change_is_of_mark(const ApiCall *call);
