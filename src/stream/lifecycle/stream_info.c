/* Stream info as the API shows it. */
#include "io/clock.h"
#include "proto/headers.h"
#include "proto/json_members.h"
#include "stream/blob/stream_blob.h"
#include "stream/config/read_replicas.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/lifecycle/stream_answer.h"
#include "stream/lifecycle/stream_lifecycle.h"
#include "stream/source/source.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/lease_ops.h"
#include "stream/write/object/chunk_sweep.h"
#include "stream/write/stream_jump.h"

static void write_info(Buf *out, Stream *stream, const StreamConfig *shown,
                       const StreamInfoOptions *options) {
    const JetStreamOptions *server = stream->js->options;
    if (out->len && out->ptr[out->len - 1] != '{')
        buf_append_char(out, ',');
    buf_append_lit(out, "\"config\":");
    stream_config_write(out, shown, !options->is_list);
    json_add_time(out, "created", stream->created_ns);
    buf_append_lit(out, ",\"state\":");
    stream_state_write(out, stream, &options->state);
    if (options->has_domain && server->domain.len) {
        json_add_text(out, "domain", server->domain);
    }
    if (options->has_cluster || jetstream_is_clustered(stream->js)) {
        buf_append_lit(out, ",\"cluster\":");
        stream_cluster_write(out, stream);
    }
    sources_info_write(out, stream);
    if (options->alternates.len) {
        json_add_name(out, "alternates");
        buf_append(out, options->alternates);
    }
    chunk_sweep_info_write(out, stream);
    txn_state_info_write(out, stream);
    stream_jump_info_write(out, stream);
    json_add_time(out, "ts", clock_wall_ns());
    if (!options->chunks)
        return;
    buf_printf(out, ",\"hw_chunks\":{\"messages\":%zu,\"bytes\":%llu}", stream->blob_uses.len,
               (unsigned long long)stream_blob_bytes(stream));
    json_add_u64(out, "hw_touched", stream_given_dues(stream)->len);
    json_add_u64(out, "hw_leases", stream->js->leases->count(stream));
}

void stream_info_write(Buf *out, Stream *stream, const StreamInfoOptions *options) {
    write_info(out, stream, stream->config, options);
}

void stream_answer_write(Buf *out, Stream *stream, const StreamInfoOptions *options,
                         const ApiCall *call) {
    StreamConfig shown = *stream->config; /* borrows */
    Slice value;

    if (header_get(call->headers, LACKS_DIRECT_GETS, &value) && read_clusters_text(&shown))
        shown.allow_direct = false;
    write_info(out, stream, &shown, options);
}

void stream_answer_update(Stream *stream, ApiCall *call) {
    Buf out = {0};

    api_begin(call, &out);
    stream_answer_write(&out, stream, &(StreamInfoOptions){.has_domain = true}, call);
    api_finish(call, &out);
}
