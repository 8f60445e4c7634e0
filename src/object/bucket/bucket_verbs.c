#include "object/bucket/bucket_verbs.h"

#include "catalog/catalog.h"
#include "catalog/stream_list.h"
#include "journal/raft/replica.h"
#include "object/bucket/bucket_info.h"
#include "object/bucket/list_walk.h"
#include "object/object_store.h"
#include "proto/bucket.h"
#include "stream/config/s3_metadata.h"
#include "stream/index/packed.h"
#include "stream/message/stream_read.h"
#include "stream/write/object/object_closing.h"

enum { BUCKETS_PER_ANSWER = 256 };

static void answer_and_free(ApiCall *call, Buf *body) {
    object_answer(call, (ObjectResult){OBJECT_OK}, &(ObjectMessage){.body = buf_slice(body)});
    buf_done(body);
}

static void run_bucket(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    Buf body = {0};
    StreamConfig config = *stream->config;
    MetaPair rules[] = {{S3_POLICY_KEY, s3_metadata_get(&config, S3_POLICY_KEY)},
                        {S3_VERSIONING_KEY, s3_metadata_get(&config, S3_VERSIONING_KEY)}};

    if (slice_equal(request->body, BUCKET_ONLY_RULES)) {
        config.metadata = rules;
        config.metadata_count = sizeof rules / sizeof *rules;
    }
    packed_write_i64(&body, stream->created_ns);
    stream_config_write(&body, &config, false);
    answer_and_free(call, &body);
}

static void run_buckets(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    ListedStream *streams;
    size_t count = catalog_streams_after(call->js->catalog, account_name(call->account),
                                         bucket_object_stream(api_arena(call), request->body),
                                         BUCKETS_PER_ANSWER, api_arena(call), &streams);
    Buf body = {0};

    (void)stream;
    while (count > 0 && !bucket_is_object_stream(streams[count - 1].config->name))
        count--;
    packed_write_u64(&body, count == BUCKETS_PER_ANSWER);
    for (size_t i = 0; i < count; i++) {
        const BucketInfo info = bucket_info_of(streams[i].config, streams[i].created_ns);
        packed_write_slice(&body, info.name);
        packed_write_i64(&body, info.created_ns);
        packed_write_slice(&body, slice_first(info.settings[BUCKET_REGION], BUCKET_REGION_LEN_MAX));
    }
    answer_and_free(call, &body);
}

static void run_clock(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    Buf body = {0};

    (void)stream;
    (void)request;
    packed_write_u64(&body, journal_term(catalog_group(call->js->catalog)));
    packed_write_u64(&body, clock_mono_ns());
    answer_and_free(call, &body);
}

static void run_reopen(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    (void)request;
    object_store_reopen(stream);
    object_answer(call, (ObjectResult){OBJECT_OK}, NULL);
}

const ObjectVerb BUCKET_VERB = {LIT("bucket.read"), VERB_READS, run_bucket, .runs_cut_off = true};
const ObjectVerb BUCKETS_VERB = {LIT("bucket.list"), VERB_CATALOG, run_buckets};
const ObjectVerb CLOCK_VERB = {LIT("bucket.clock"), VERB_CATALOG, run_clock};
const ObjectVerb REOPEN_VERB = {LIT("bucket.reopen"), VERB_READS, run_reopen};

const ObjectVerb *const OBJECT_BUCKET_VERBS[] = {
    &LIST_VERB, &BUCKET_VERB, &BUCKETS_VERB, &CLOSE_VERB, &REOPEN_VERB, &CLOCK_VERB, NULL};
