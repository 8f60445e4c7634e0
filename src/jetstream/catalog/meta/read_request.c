#include "jetstream/catalog/meta/read_request.h"

#include "jetstream/catalog/meta/reassign.h"
#include "jetstream/client/requests.h"
#include "proto/bucket.h"

static Slice default_of(const ApiCall *call) {
    return jetstream_limits(call->js->options, account_index(call->account))->read_replicas;
}

static void complete_clusters(const ApiCall *call, const Asset *existing, StreamConfig *config) {
    const Slice *own = read_clusters_text(config);
    const Slice *old = existing ? read_clusters_text(existing->config) : NULL;

    if (own && own->len == 0) /* some clients drop empty values, and the default would return */
        read_clusters_set(config, LIT("none"));
    if (own)
        return;
    if (old)
        read_clusters_set(config, *old);
    else if ((!existing || call_is_update(call)) && stream_config_can_replicate(config))
        read_clusters_set(config, default_of(call));
}

/* A repeated create must equal the bucket, which may have got the setting in this way. */
static void allow_direct_gets(const ApiCall *call, const Asset *existing, StreamConfig *config) {
    if (!read_clusters_text(config) ||
        !(bucket_is_kv_stream(config->name) || bucket_is_object_stream(config->name)))
        return;
    if (existing && !call_is_update(call))
        config->allow_direct |= existing->config->allow_direct;
    else
        config->allow_direct |= read_clusters_of(config).count > 0;
}

void read_request_complete(const ApiCall *call, const Asset *existing, StreamConfig *config) {
    if (!call->js->catalog->members || !jetstream_has_level(call->js, READ_REPLICAS_LEVEL))
        return;
    complete_clusters(call, existing, config);
    allow_direct_gets(call, existing, config);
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
