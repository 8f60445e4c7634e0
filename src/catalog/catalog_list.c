/* Answers names and lists of streams, and the info of an account. */
#include <string.h>

#include "base/limits.h"
#include "catalog/listings.h"
#include "catalog/meta/super_cluster.h"
#include "catalog/route/local_answer.h"
#include "catalog/survey.h"
#include "catalog/tiers.h"
#include "io/clock.h"
#include "proto/headers.h"
#include "proto/json_members.h"
#include "proto/subject.h"
#include "proto/timefmt.h"
#include "stream/call/group_view.h"
#include "stream/call/restriction.h"

typedef struct ListRequest {
    int64_t offset;
    Slice subject;
} ListRequest;

static const JsonField list_rows[] = {
    JSON_ROW(ListRequest, offset, "offset", JSON_INT, .go_type = "int"),
    JSON_ROW(ListRequest, subject, "subject", JSON_STRING),
};
static const JsonSchema names_schema = JSON_SCHEMA("JSApiStreamNamesRequest", list_rows);
static const JsonSchema list_schema = JSON_SCHEMA("JSApiStreamListRequest", list_rows);

static bool has_subject(const StreamConfig *config, Slice filter) {
    for (size_t i = 0; i < config->subject_count; i++)
        if (subject_overlaps(config->subjects[i], filter))
            return true;
    return false;
}

/* As catalog_page, but of the streams in names, the value of RESTRICT_TO_STREAMS. */
static void page_of_names(const ApiCall *call, Slice names, Slice filter, size_t limit,
                          AssetPage *page) {
    page->assets = arena_alloc(api_arena(call), limit * sizeof *page->assets);
    page->count = page->total = 0;
    names = slice_from_at(names, LIT("= ").len);
    for (Slice name; slice_cut(&names, ' ', &name);) {
        Asset *asset = name.len && name.len <= LIMIT_NAME_BYTES
                           ? catalog_find(call->js->catalog, account_name(call->account), name)
                           : NULL;
        if (asset && (filter.len == 0 || has_subject(asset->config, filter)) &&
            page->total++ >= page->offset && page->count < limit)
            page->assets[page->count++] = asset;
    }
    page->offset = page->offset < page->total ? page->offset : page->total;
}

/* False: call was taken. */
static bool read_page(ApiCall *call, const JsonSchema *schema, size_t limit, AssetPage *out_page) {
    ListRequest request = {0};

    if (listing_waits(call))
        return false;
    if (json_looks_structured(call->body) && !api_read_body(call, schema, JSON_STRICT, &request))
        return false;
    out_page->offset = request.offset > 0 ? (size_t)request.offset : 0;
    Slice names;
    if (header_get(call->headers, RESTRICT_TO_STREAMS, &names))
        page_of_names(call, names, request.subject, limit, out_page);
    else
        catalog_page(call->js->catalog, account_name(call->account), request.subject, limit,
                     api_arena(call), out_page);
    listing_count(call, request.subject.len ? out_page->total * LISTING_COST_OF_MATCH
                                            : out_page->count * LISTING_COST_OF_NAME);
    return true;
}

bool catalog_knows_subject(const ApiCall *call) {
    ListRequest request = {0};
    AssetPage page = {0};

    if (json_read(call->body, &names_schema, JSON_LOOSE, api_arena(call), &request, NULL) == OK &&
        request.subject.len)
        catalog_page(call->js->catalog, account_name(call->account), request.subject, 0,
                     api_arena(call), &page);
    return page.total > 0;
}

void catalog_on_stream_names(ApiCall *call) {
    AssetPage page;
    Buf out;

    if (!read_page(call, &names_schema, LIMIT_API_NAMES_PER_PAGE, &page))
        return;
    api_begin(call, &out);
    api_write_page(&out, page.total, page.offset, LIMIT_API_NAMES_PER_PAGE);
    buf_append_lit(&out, ",\"streams\":");
    if (page.count == 0)
        buf_append_lit(&out, "null");
    for (size_t i = 0; i < page.count; i++) {
        buf_append_char(&out, i == 0 ? '[' : ',');
        json_write_string(&out, page.assets[i]->config->name);
    }
    if (page.count > 0)
        buf_append_char(&out, ']');
    api_finish(call, &out);
}

/* What the catalog knows of a stream whose servers are all offline. */
static void write_offline(Buf *out, const JetStream *js, const Asset *asset) {
    const uint32_t server = assignment_cluster_server(&asset->assignment);

    buf_append_lit(out, "{\"config\":");
    stream_config_write(out, asset->config, false);
    json_add_time(out, "created", asset->created_ns);
    buf_append_lit(out, ",\"state\":{\"messages\":0,\"bytes\":0,\"first_seq\":0");
    json_add_time(out, "first_ts", TIME_ZERO);
    json_add_u64(out, "last_seq", 0);
    json_add_time(out, "last_ts", TIME_ZERO);
    buf_append_lit(out, ",\"consumer_count\":0},\"cluster\":{");
    json_add_text(out, "name", super_cluster_name_of(js->catalog, server));
    GroupView view = {0};
    for (size_t i = 0; i < asset->assignment.count; i++)
        if (!assignment_is_read(&asset->assignment, i))
            view.peers[view.count++] = (PeerView){
                .name = replica_server_name(js, asset->assignment.replicas[i]), .is_offline = true};
    group_view_write_peers(out, &view, false);
    buf_append_char(out, '}');
    json_add_time(out, "ts", clock_wall_ns());
    buf_append_char(out, '}');
}

/* Streams that exist, and of which no server has told. */
static void write_missing(Buf *out, const Survey *survey, const ApiCall *call) {
    Slice *names = arena_alloc(api_arena(call), (survey->item_count + 1) * sizeof *names);
    size_t count = 0;

    for (size_t i = 0; i < survey->item_count; i++) {
        const Asset *asset = map64_get(&call->js->catalog->by_group, survey->items[i].group);
        if (asset && survey->items[i].info.len == 0)
            names[count++] = asset->config->name;
    }
    if (count > 0)
        json_add_list(out, "missing", names, count);
}

static void end_list(Survey *survey, ApiCall *call) {
    const Catalog *catalog = call->js->catalog;
    Buf out;
    bool is_first = true;

    api_begin(call, &out);
    api_write_page(&out, survey->total, survey->offset, LIMIT_API_INFOS_PER_PAGE);
    buf_append_lit(&out, ",\"streams\":[");
    for (size_t i = 0; i < survey->item_count; i++) {
        const Buf *info = &survey->items[i].info;
        const Asset *asset = map64_get(&catalog->by_group, survey->items[i].group);
        if (!info->len && (!asset || !catalog->members || catalog_online_holder(catalog, asset)))
            continue;
        if (!is_first)
            buf_append_char(&out, ',');
        is_first = false;
        if (info->len)
            buf_append(&out, buf_slice(info));
        else
            write_offline(&out, call->js, asset);
    }
    buf_append_char(&out, ']');
    write_missing(&out, survey, call);
    api_finish(call, &out);
}

void catalog_on_stream_list(ApiCall *call) {
    AssetPage page;

    if (!read_page(call, &list_schema, LIMIT_API_INFOS_PER_PAGE, &page))
        return;
    listing_count(call, page.count * LISTING_COST_OF_INFO);
    Survey *survey = survey_new(call, SURVEY_STREAMS, page.count);
    survey->end = end_list;
    survey->total = page.total;
    survey->offset = page.offset;
    for (size_t i = 0; i < page.count; i++) {
        survey->items[i].group = page.assets[i]->group;
        survey->items[i].remote = catalog_remote_of(call->js->catalog, page.assets[i]);
    }
    survey_start(survey);
}

/* Account info. */

/* An account with tiers, and a tier that it lacks, show zeros. */
static void write_limits(Buf *out, const JetStreamAccountLimits *limits) {
    if (limits->tiers || limits->is_absent) {
        buf_append_lit(out, ",\"limits\":{\"max_memory\":0,\"max_storage\":0,\"max_streams\":0,"
                            "\"max_consumers\":0,\"max_ack_pending\":0,"
                            "\"memory_max_stream_bytes\":0,\"storage_max_stream_bytes\":0,"
                            "\"max_bytes_required\":false}");
        return;
    }
    buf_printf(out,
               ",\"limits\":{\"max_memory\":%lld,\"max_storage\":%lld,\"max_streams\":%lld,\"max_"
               "consumers\":%lld,"
               "\"max_ack_pending\":%lld,\"memory_max_stream_bytes\":%lld,\"storage_max_stream_"
               "bytes\":%lld,"
               "\"max_bytes_required\":%s}",
               (long long)limits->max_memory, (long long)limits->max_file,
               (long long)limits->max_streams, (long long)limits->max_consumers,
               (long long)limits->max_ack_pending, (long long)limits->max_memory_stream_bytes,
               (long long)limits->max_file_stream_bytes,
               limits->max_bytes_required ? "true" : "false");
}

static void write_tiers(Buf *out, const Survey *survey, const ApiCall *call) {
    const JetStreamAccountLimits *tiers =
        jetstream_limits(call->js->options, survey->account)->tiers;
    if (tiers == NULL)
        return;
    buf_append_lit(out, ",\"tiers\":{");
    for (int i = 0; i < JETSTREAM_TIERS; i++) {
        const char name[] = {'R', (char)('1' + i), 0};
        TierStreams streams = tiers_count(call, i + 1);
        if (tiers[i].is_absent && streams.count == 0)
            continue;
        json_add_name(out, name);
        buf_append_char(out, '{');
        json_add_u64(out, "memory", survey->tiers[i].memory);
        json_add_u64(out, "storage", survey->tiers[i].storage);
        json_add_u64(out, "reserved_memory", (uint64_t)streams.reserved[STORAGE_MEMORY]);
        json_add_u64(out, "reserved_storage", (uint64_t)streams.reserved[STORAGE_FILE]);
        json_add_u64(out, "streams", (uint64_t)streams.count);
        json_add_u64(out, "consumers", survey->tiers[i].consumers);
        write_limits(out, &tiers[i]);
        buf_append_char(out, '}');
    }
    buf_append_char(out, '}');
}

static void end_account(Survey *survey, ApiCall *call) {
    const JetStreamOptions *options = call->js->options;
    const JetStreamUsage *sum = &survey->sum;
    TierStreams streams = tiers_count(call, ALL_TIERS);
    Buf out;

    api_begin(call, &out);
    json_add_u64(&out, "memory", sum->memory);
    json_add_u64(&out, "storage", sum->storage);
    json_add_u64(&out, "reserved_memory", (uint64_t)streams.reserved[STORAGE_MEMORY]);
    json_add_u64(&out, "reserved_storage", (uint64_t)streams.reserved[STORAGE_FILE]);
    json_add_u64(&out, "streams", (uint64_t)streams.count);
    json_add_u64(&out, "consumers", sum->consumers);
    write_limits(&out, jetstream_limits(options, survey->account));
    json_add_text_unless_empty(&out, "domain", options->domain);
    buf_printf(&out, ",\"api\":{\"level\":%d,\"total\":%llu,\"errors\":%llu}", SERVER_API_LEVEL,
               (unsigned long long)sum->api_total, (unsigned long long)sum->api_errors);
    write_tiers(&out, survey, call);
    api_finish(call, &out);
}

void catalog_on_account_info(ApiCall *call) {
    if (listing_waits(call))
        return;
    listing_count(call, call->js->catalog->by_group.len * LISTING_COST_OF_NAME);
    Survey *survey = survey_new(call, SURVEY_ACCOUNT, 0);
    survey->end = end_account;
    survey_start(survey);
}
