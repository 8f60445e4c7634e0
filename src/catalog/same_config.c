#include "catalog/same_config.h"

#include "base/mem.h"
#include "catalog/meta/reassign.h"
#include "io/clock.h"
#include "stream/config/settings.h"
#include "stream/lifecycle/stream_answer.h"
#include "stream/message/stream_wait.h"
#include "stream/write/stream_group.h"

/* For the entry of an equal update. Then the call gets an entry of its own. */
#define ENTRY_WAIT_NS ((int64_t)2 * NS_PER_S)

typedef struct EntryWait {
    StateWait wait;
    StreamConfig *config;
    ApiCall *call;
} EntryWait;

/* The catalog may have a newer config by now, which this call must not undo. */
static void ask_catalog_again(ApiCall *call) {
    const Asset *asset = asset_of_call(call);

    call->has_waited = true;
    if (asset)
        catalog_tell_config(call->js->catalog, asset, call);
    else
        api_reply_error(call, api_error(JSStreamNotFoundErr));
}

static void on_entry(StateWait *wait, WaitEnd end) {
    EntryWait *waiting = CONTAINER_OF(wait, EntryWait, wait);
    ApiCall *call = waiting->call;

    if (end == WAIT_READY && stream_config_is_identical(wait->stream->config, waiting->config))
        stream_answer_update(wait->stream, call);
    else if (end == WAIT_GONE || !call->js->api)
        stream_end_call(call, end);
    else
        api_continue(call, call->home->all[0], ask_catalog_again);
    stream_config_free(waiting->config);
    mem_free(waiting);
}

static bool wait_for_entry(Stream *stream, StreamConfig *config, ApiCall *call) {
    EntryWait *waiting = mem_alloc(sizeof *waiting);

    *waiting = (EntryWait){
        {.wanted = {.is_settling = true, .counts_held = true}, .done = on_entry}, config, call};
    if (stream_wait_for_state(stream, &waiting->wait, ENTRY_WAIT_NS) == OK)
        return true;
    mem_free(waiting);
    return false;
}

bool same_config_takes(Stream *stream, StreamConfig *config, ApiCall *call) {
    if (!stream->is_started || stream->group.offline)
        return false;
    if (stream_awaits_config(stream))
        return !call->has_waited && stream_has_proposed_config(stream, config) &&
               wait_for_entry(stream, config, call);
    if (!stream_config_is_identical(stream->config, config))
        return false;
    stream_config_free(config);
    stream_answer_update(stream, call);
    return true;
}
