#include "catalog/meta/read_request.h"

#include "proto/bucket.h"
#include "stream/client/requests.h"

static Slice default_of(const ApiCall *call) {
    return jetstream_limits(call->js->options, account_index(call->account))->read_replicas;
}

static bool is_bucket(const StreamConfig *config) {
    return bucket_is_kv_stream(config->name) || bucket_is_object_stream(config->name);
}

/* Clients that have seen allow_direct rely on it, so it outlasts the read replicas. */
void read_request_keep_direct_gets(const StreamConfig *old, StreamConfig *config,
                                   RequestKind kind) {
    const bool asks_for_none =
        kind == REQUEST_UPDATE && read_clusters_text(config) && !read_clusters_of(config).count;

    if (is_bucket(old) && read_clusters_text(old) && !asks_for_none)
        config->allow_direct |= old->allow_direct;
}

bool read_request_add_defaults(const ApiCall *call, StreamConfig *config) {
    if (!call->js->catalog->members || !jetstream_has_level(call->js, READ_REPLICAS_LEVEL))
        return false;
    const bool takes_default =
        default_of(call).len && !read_clusters_text(config) && stream_config_can_replicate(config);

    if (takes_default)
        read_clusters_set(config, default_of(call));
    if (is_bucket(config) && read_clusters_of(config).count > 0)
        config->allow_direct = true;
    return takes_default;
}

/* If it is not, out_names has the known ones. */
static bool is_known(const Catalog *catalog, Slice cluster, Buf *out_names) {
    const Slice own = catalog->js->options->cluster_name;
    const char *name;

    buf_clear(out_names);
    buf_append(out_names, own);
    for (size_t i = 0; (name = members_cluster_name_at(catalog->members, i)) != NULL; i++) {
        if (slice_equal(slice_of_text(name), cluster))
            return true;
        if (!slice_equal(slice_of_text(name), own))
            buf_printf(out_names, ", %s", name);
    }
    return slice_equal(own, cluster);
}

/* Writes nothing if the stream may have a read replica there. A default may name a cluster that has
 * yet to join. */
static void write_objection(const ApiCall *call, const StreamConfig *config, Slice cluster,
                            Buf *out) {
    const ReadClusters defaults = read_clusters_parse(default_of(call));
    Buf names = {0};

    if (!jetstream_has_level(call->js, READ_REPLICAS_LEVEL)) {
        buf_append_lit(out, "read replicas need ");
        jetstream_write_missing_level(call->js, READ_REPLICAS_LEVEL, out);
    } else if (!stream_config_can_replicate(config)) {
        buf_append_lit(out, "async persist mode and the subject > allow no read replicas");
    } else if (!read_clusters_have(&defaults, cluster) &&
               !is_known(call->js->catalog, cluster, &names)) {
        buf_printf(out, "%.*s names the unknown cluster \"%.*s\"; the clusters are %s",
                   SLICE_ARG(READ_REPLICAS_KEY), SLICE_ARG(cluster), buf_text(&names));
    }
    buf_done(&names);
}

ApiError read_request_check(const ApiCall *call, const Asset *existing,
                            const StreamConfig *config) {
    const ReadClusters named = read_clusters_of(config);
    const ReadClusters before = existing ? read_clusters_of(existing->config) : (ReadClusters){0};
    ApiError error = API_OK;
    Buf why = {0};

    if (!call->js->catalog->members)
        return API_OK;
    if (named.has_more)
        buf_printf(&why, "%.*s may name %d clusters at most", SLICE_ARG(READ_REPLICAS_KEY),
                   READ_REPLICAS_MAX);
    for (size_t i = 0; i < named.count && why.len == 0; i++)
        if (!read_clusters_have(&before, named.at[i]))
            write_objection(call, config, named.at[i], &why);
    if (why.len)
        error = api_error_with(api_arena(call), JSStreamInvalidConfigF, buf_slice(&why));
    buf_done(&why);
    return error;
}
