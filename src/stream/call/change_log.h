/* The log lines that say who has deleted, purged or changed something. Each has the last time
 * before the change, in the form that "holdwater restore --at" takes. */
#pragma once

#include "stream/call/call.h"
#include "stream/config/stream_config.h"

typedef struct LoggedChange {
    Slice account, stream;
    int64_t time_ns;     /* of its entry */
    const ApiCall *call; /* NULL: another server has the request */
} LoggedChange;

void change_log_deletion(const LoggedChange *change);
void change_log_purge(const LoggedChange *change, Slice filter, uint64_t messages);
/* These three are for audited streams. */
void change_log_message_deletion(const LoggedChange *change, uint64_t seq);
void change_log_version_deletion(const LoggedChange *change, Slice object, Slice version);
void change_log_consumer_deletion(const LoggedChange *change, Slice consumer);
/* Names the settings that differ, and logs nothing if none does. */
void change_log_update(const LoggedChange *change, const StreamConfig *old,
                       const StreamConfig *config);
/* For other lines: appends " restore_at=...", and the login and address if call is not NULL. */
void change_log_write_origin(Buf *out, int64_t time_ns, const ApiCall *call);
