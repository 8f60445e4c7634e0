#include "server/system/system_publish.h"

#include "base/log.h"
#include "proto/json.h"
#include "server/log_sink.h"

static void log_message(const Message *message, size_t bytes_max) {
    Slice payload = message->payload;
    bool is_cut = bytes_max && payload.len > bytes_max;
    Buf line = {0};
    log_event(LOG_TRACE_LEVEL, "SYSTEM -", "<<- [PUB %.*s %.*s %zu]", SLICE_ARG(message->subject),
              SLICE_ARG(message->reply), payload.len);
    if (payload.len == 0)
        return;
    buf_append_lit(&line, "<<- MSG_PAYLOAD: [");
    json_go_quote(&line, is_cut ? slice_first(payload, bytes_max) : payload);
    buf_append(&line, is_cut ? LIT("...]") : LIT("]"));
    log_event(LOG_TRACE_LEVEL, "SYSTEM -", "%s", buf_text(&line));
    buf_done(&line);
}

bool system_is_logged(void) {
    size_t bytes_max;
    return log_wants(LOG_TRACE_LEVEL) && log_sink_shows_system(&bytes_max);
}

size_t system_publish(Account *account, const Message *message) {
    size_t bytes_max;
    if (log_wants(LOG_TRACE_LEVEL) && log_sink_shows_system(&bytes_max))
        log_message(message, bytes_max);
    return bus_publish(account, message->subject, message, NULL);
}
