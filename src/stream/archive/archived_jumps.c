#include "stream/archive/archived_jumps.h"

#include "proto/json.h"
#include "stream/call/remote_request.h"
#include "stream/write/stream_jump.h"
#include "stream/write/stream_propose.h"

static const JsonField rows[] = {
    JSON_ROW(Jump, event_ns, "event_ns", JSON_INT),
    JSON_ROW(Jump, time_ns, "time_ns", JSON_INT),
    JSON_ROW(Jump, from, "from", JSON_UINT),
    JSON_ROW(Jump, to, "to", JSON_UINT),
};
static const JsonSchema schema = JSON_SCHEMA("Jump", rows);

void archived_jumps_write(Buf *out, const Stream *stream) {
    size_t count = 0;

    for (size_t i = 0; i < stream->jumps.all.len; i++) {
        const Jump *jump = &stream->jumps.all.at[i];
        if (jump->to == jump->from)
            continue;
        buf_append(out, count++ ? LIT(",") : LIT(",\"hw_jumps\":["));
        json_write(out, &schema, jump);
    }
    if (count)
        buf_append_char(out, ']');
}

bool archived_jumps_parse(ArchivedJumps *archived, Slice list, Arena *arena) {
    Slice element;

    if (list.len && list.ptr[0] != '[')
        return false;
    for (size_t at = 0; list.len && json_next_element(list, &at, &element);) {
        Jump jump = {0};
        if (json_read(element, &schema, JSON_LOOSE, arena, &jump, NULL) != OK ||
            !jumps_add(&archived->jumps, jump))
            return false;
    }
    return true;
}

static void propose(Stream *stream, const Jump *jump) {
    Buf payload = {0};
    jump_write(&payload, jump);
    stream_propose_restored_jump(stream, buf_slice(&payload));
    buf_done(&payload);
}

void archived_jumps_propose(const ArchivedJumps *archived, Stream *stream, int64_t created_ns) {
    const JetStream *js = stream->js;
    const Jumps *jumps = &archived->jumps;

    if (stream->config->has_mirror || !jetstream_has_level(js, INTEGRITY_LEVEL))
        return;
    /* The stream looks older than the restore of this store, but has lost nothing by it. */
    if (created_ns && created_ns < js->jump_ns && !jumps_have_event(jumps, js->jump_ns))
        propose(stream, &(Jump){.event_ns = js->jump_ns});
    for (size_t i = 0; i < jumps->all.len; i++)
        propose(stream, &jumps->all.at[i]);
    if (archived->is_rolled_back) {
        const Jump jump = stream_jump_draft(stream, jetstream_now_ns(js));
        propose(stream, &jump);
    }
}
