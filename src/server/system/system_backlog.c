#include "server/system/system_backlog.h"

#include "base/log.h"
#include "config/options.h"
#include "server/system/system_publish.h"

enum {
    REQUEST_BYTES = 1024, /* beside its reply subject and payload */
    BACKLOG_BYTES_MAX = 1024 * 1024,
    /* Tools ask about every account at once, or push all of them. */
    SYSTEM_BACKLOG_BYTES_MAX = 128 * 1024 * 1024,
};

size_t system_backlog_enter(SystemBacklog *backlog, Account *asker, const Message *request) {
    const bool is_system = account_index(asker) == ACCOUNT_SYSTEM;
    if (backlog->bytes < (is_system ? SYSTEM_BACKLOG_BYTES_MAX : BACKLOG_BYTES_MAX)) {
        size_t bytes = REQUEST_BYTES + request->reply.len + request->payload.len;
        backlog->bytes += bytes;
        return bytes;
    }
    if (!backlog->is_full)
        LOG_WARNING("Requests to the system are refused:", "too many of account %.*s wait",
                    SLICE_ARG(account_name(asker)));
    backlog->is_full = true;
    const Message refusal = {
        .subject = request->reply,
        .payload = LIT("{\"error\":{\"code\":503,\"description\":\"too many requests wait\"}}")};
    if (request->reply.len)
        (void)system_publish(asker, &refusal);
    return 0;
}

void system_backlog_leave(SystemBacklog *backlog, size_t bytes) {
    backlog->bytes -= bytes;
    backlog->is_full &= backlog->bytes > 0;
}
