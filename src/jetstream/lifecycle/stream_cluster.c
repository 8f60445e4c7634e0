/* Where the replicas of a stream and its consumers are, as the API shows it. */
#include "jetstream/call/group_view.h"
#include "jetstream/lifecycle/stream.h"
#include "jetstream/message/stream_read.h"
#include "proto/json_members.h"

enum { GROUP_NAME_LEN = 8 };

void stream_group_name(Buf *out, const Stream *stream) {
    static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    uint64_t rest = (uint64_t)stream->created_ns ^ (uint64_t)stream->group.id << 40;

    buf_printf(out, "S-R%lld%c-", (long long)stream->config->num_replicas,
               stream->config->storage == STORAGE_MEMORY ? 'M' : 'F');
    for (int i = 0; i < GROUP_NAME_LEN; i++, rest /= 62)
        buf_append_char(out, digits[rest % 62]);
}

void stream_add_group_name(Buf *out, const char *member, const Stream *stream) {
    json_add_name(out, member);
    buf_append_char(out, '"');
    stream_group_name(out, stream);
    buf_append_char(out, '"');
}

/* is_replicated false: of what lives on the stream's leader alone. */
static void write_members(Buf *out, const Stream *stream, bool is_replicated) {
    const JetStream *js = stream->js;
    GroupView view;

    if (jetstream_is_clustered(js))
        json_add_text(out, "name", js->options->cluster_name);
    if (!is_replicated || !group_view_take(js, &stream->group, &view) ||
        view.status.peer_count == 1) {
        json_add_text(out, "leader", js->options->server_name);
        return;
    }
    stream_add_group_name(out, "raft_group", stream);
    json_add_text_unless_empty(out, "leader", view.leader);
    if (stream->is_started)
        json_add_time(out, "leader_since", stream->led_ns);
    json_add_bool(out, "system_account", true);
    json_add_text(out, "traffic_account", account_name(js->system));
    group_view_write_peers(out, &view, view.leader.len == 0);
}

void stream_cluster_write(Buf *out, const Stream *stream) {
    buf_append_char(out, '{');
    write_members(out, stream, true);
    buf_append_char(out, '}');
}

void stream_cluster_write_for_consumer(Buf *out, const Stream *stream, bool is_replicated) {
    buf_append_lit(out, ",\"cluster\":{");
    write_members(out, stream, is_replicated);
    buf_append_char(out, '}');
}
