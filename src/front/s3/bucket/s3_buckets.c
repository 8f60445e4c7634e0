#include "front/s3/bucket/s3_buckets.h"

#include "base/ascii.h"
#include "base/sort.h"
#include "front/s3/bucket/s3_bucket_request.h"
#include "front/s3/bucket/s3_bucket_settings.h"
#include "front/s3/bucket/s3_list_text.h"
#include "front/s3/s3_options.h"
#include "front/s3/s3_xml.h"
#include "front/s3/write/s3_attributes.h"

enum { BUCKETS_PER_PAGE_MAX = 10000 };

/* CreateBucket. */

/* As in S3, creating one's own bucket again succeeds in the usual region, and nowhere else. A key
 * that names its buckets is always told that the bucket exists. */
static void on_created(S3Request *request, const BucketOp *op, ObjectResult result) {
    const bool is_plain = !request->access.grants.len && !op->wanted.settings[BUCKET_REGION].len &&
                          !op->wanted.settings[BUCKET_TAGS].len;
    Buf location = {0};

    if (result.status == OBJECT_OK || (result.status == OBJECT_BUCKET_EXISTS && is_plain)) {
        buf_printf(&location, "/%.*s", SLICE_ARG(request->bucket));
        s3_add_header(request, LIT("Location"), buf_slice(&location));
        s3_respond(request, 200);
    } else if (op->is_at_stream_limit) {
        s3_fail(request, S3_TooManyBuckets, NULL);
    } else {
        s3_fail_with(request, result);
    }
    buf_done(&location);
}

/* Tools create a bucket before they write to it. So the name of one that a NATS client has made is
 * no error. */
static void on_other_name(S3Request *request, const BucketOp *op, ObjectResult result) {
    if (result.status == OBJECT_NO_BUCKET)
        s3_fail(request, S3_InvalidBucketName,
                "The name of a new bucket has 3 to 63 lower-case letters, digits, hyphens and "
                "dots, begins and ends with a letter or digit, and is no IP address. NATS clients "
                "see each dot as an underscore.");
    else
        on_created(request, op,
                   result.status == OBJECT_OK ? (ObjectResult){OBJECT_BUCKET_EXISTS} : result);
}

static bool is_region(Slice text) {
    for (size_t i = 0; i < text.len; i++) {
        const char c = ascii_lower(text.ptr[i]);
        if (!(c >= 'a' && c <= 'z') && !(c >= '0' && c <= '9') && !memchr("-_.:", c, 4))
            return false;
    }
    return text.len <= BUCKET_REGION_LEN_MAX;
}

/* False: it has failed the request. */
static bool read_option(S3Request *request, const XmlElement *option, BucketInfo *wanted) {
    const Slice text = slice_trim(option->text);

    if (slice_equal(option->name, LIT("Tags")))
        return s3_read_bucket_tags(request, option, &wanted->settings[BUCKET_TAGS]);
    if (slice_equal(option->name, LIT("Location")) || slice_equal(option->name, LIT("Bucket"))) {
        s3_refuse(request, LIT("A directory bucket"));
    } else if (!slice_equal(option->name, LIT("LocationConstraint"))) {
        s3_fail(request, S3_MalformedXML, NULL);
    } else if (!is_region(text)) {
        s3_fail(request, S3_InvalidLocationConstraint, NULL);
    } else {
        wanted->settings[BUCKET_REGION] = slice_equal(text, S3_USUAL_REGION) ? (Slice){0} : text;
        return true;
    }
    return false;
}

static void create_as_configured(S3Request *request, const XmlElement *root) {
    const bool is_standard = s3_bucket_name_is_standard(request->bucket);
    BucketOp *op = s3_bucket_op(request, is_standard ? on_created : on_other_name);

    if (root && !slice_equal(root->name, LIT("CreateBucketConfiguration"))) {
        s3_fail(request, S3_MalformedXML, NULL);
        return;
    }
    for (const XmlElement *option = root ? root->first : NULL; option; option = option->next)
        if (!read_option(request, option, &op->wanted))
            return;
    (void)s3_require(request, is_standard ? bucket_create(op, request->options->replicas)
                                          : bucket_read(op, MAY_CREATE_BUCKET));
}

/* False: it has refused the request, whose header has another value than the one that holds. */
static bool check_header(S3Request *request, Slice name, Slice only_value) {
    const Slice *value = s3_header(request, name);

    if (!value || slice_equal_ignoring_case(*value, only_value))
        return true;
    s3_fail(request, S3_NotImplemented, "%.*s is not implemented, except as %.*s.", SLICE_ARG(name),
            SLICE_ARG(only_value));
    return false;
}

/* For a key that may use the bucket, but not create it. */
static void on_looked_up(S3Request *request, const BucketOp *op, ObjectResult result) {
    if (result.status == OBJECT_OK)
        result = (ObjectResult){OBJECT_BUCKET_EXISTS};
    else if (result.status == OBJECT_NO_BUCKET)
        result = (ObjectResult){OBJECT_DENIED};
    s3_fail_with(request, result);
}

void s3_create_bucket(S3Request *request) {
    const bool may_create = object_is_permitted(&request->access, MAY_CREATE_BUCKET, (Slice){0});

    if (!may_create && request->access.grants.len) {
        (void)s3_require(request, bucket_read(s3_bucket_op(request, on_looked_up), MAY_SEE_BUCKET));
        return;
    }
    if (s3_require(request, may_create) && s3_accept_acl(request, request->headers) &&
        check_header(request, LIT("x-amz-bucket-object-lock-enabled"), LIT("false")) &&
        check_header(request, LIT("x-amz-object-ownership"), LIT("BucketOwnerEnforced")) &&
        check_header(request, LIT("x-amz-bucket-namespace"), LIT("global")))
        s3_read_xml(request, create_as_configured);
}

/* HeadBucket, GetBucketLocation and DeleteBucket. */

static void respond_head(S3Request *request, const BucketInfo *info) {
    s3_add_header(request, LIT("x-amz-bucket-region"), s3_region_of(info));
    s3_add_header(request, LIT("x-amz-access-point-alias"), LIT("false"));
    s3_respond(request, 200);
}

void s3_head_bucket(S3Request *request) {
    /* SDKs learn a bucket's region from the refusal of an unsigned HeadBucket. */
    if (!object_would_be_permitted(&request->access, MAY_LIST, (Slice){0}))
        s3_add_lasting_header(request, LIT("x-amz-bucket-region"), S3_USUAL_REGION);
    s3_read_bucket_for(request, MAY_LIST, respond_head);
}

static void respond_location(S3Request *request, const BucketInfo *info) {
    const Slice region = info->settings[BUCKET_REGION];
    Buf out = {0};

    buf_append_lit(&out, "<LocationConstraint" S3_XMLNS ">");
    if (is_region(region)) /* any text can be put into a stream's metadata */
        buf_append(&out, region);
    buf_append_lit(&out, "</LocationConstraint>");
    s3_respond_xml(request, buf_slice(&out));
    buf_done(&out);
}

void s3_get_bucket_location(S3Request *request) {
    s3_read_bucket_for(request, MAY_GET_LOCATION, respond_location);
}

static void on_deleted(S3Request *request, const BucketOp *op, ObjectResult result) {
    (void)op;
    if (result.status == OBJECT_OK)
        s3_respond(request, 204);
    else if (result.status == OBJECT_CONFLICT)
        s3_fail(request, S3_OperationAborted, "Something is being written to the bucket.");
    else
        s3_fail_with(request, result);
}

void s3_delete_bucket(S3Request *request) {
    (void)s3_require(request, bucket_delete(s3_bucket_op(request, on_deleted)));
}

/* ListBuckets. */

typedef struct BucketsQuery {
    Slice prefix, region, after;
    uint64_t max;
    bool is_paged; /* it has any parameter */
} BucketsQuery;

/* False: it has failed the request. */
static bool read_buckets_query(S3Request *request, BucketsQuery *out) {
    *out = (BucketsQuery){.prefix = s3_parameter_text(request, LIT("prefix")),
                          .region = s3_parameter_text(request, LIT("bucket-region"))};
    if (!s3_read_token(request, &out->after) ||
        !s3_read_count(request, LIT("max-buckets"), BUCKETS_PER_PAGE_MAX, &out->max))
        return false;
    if (out->max < 1 || out->max > BUCKETS_PER_PAGE_MAX) {
        s3_fail(request, S3_InvalidArgument, "max-buckets must be from 1 to 10000.");
        return false;
    }
    out->is_paged = out->prefix.len || out->region.len || out->after.len ||
                    s3_parameter(request, LIT("max-buckets"));
    return true;
}

static int by_name(const void *a, const void *b) {
    return slice_compare(((const BucketInfo *)a)->name, ((const BucketInfo *)b)->name);
}

/* Those that the query admits, spelled and ordered as S3 does. Returns their number. */
static size_t choose_buckets(Arena *arena, const BucketOp *op, const BucketsQuery *query,
                             BucketInfo *out) {
    size_t count = 0;

    for (size_t i = 0; i < op->buckets.len; i++) {
        BucketInfo info = op->buckets.at[i];
        Slice same;
        if (!s3_bucket_name(info.name, arena, &same))
            continue;
        info.name = s3_bucket_spelling(arena, info.name);
        if (slice_starts_with(info.name, query->prefix) &&
            slice_compare(info.name, query->after) > 0 &&
            (!query->region.len || slice_equal(s3_region_of(&info), query->region)))
            out[count++] = info;
    }
    sort_array(out, count, by_name);
    return count;
}

static void on_listed(S3Request *request, const BucketOp *op, ObjectResult result) {
    BucketsQuery query;
    Buf out = {0};

    if (!read_buckets_query(request, &query))
        return;
    if (result.status != OBJECT_OK) {
        s3_fail_with(request, result);
        return;
    }
    BucketInfo *buckets = arena_alloc(request->arena, (op->buckets.len + 1) * sizeof *buckets);
    const size_t count = choose_buckets(request->arena, op, &query, buckets);
    const size_t shown = query.is_paged && count > query.max ? query.max : count;
    buf_append_lit(&out, "<ListAllMyBucketsResult" S3_XMLNS ">");
    xml_add_owner(&out, "Owner", request->owner);
    buf_append_lit(&out, "<Buckets>");
    for (size_t i = 0; i < shown; i++) {
        buf_append_lit(&out, "<Bucket>");
        xml_add_text(&out, "Name", buckets[i].name);
        xml_add_time(&out, "CreationDate", buckets[i].created_ns);
        if (query.is_paged)
            xml_add_text(&out, "BucketRegion", s3_region_of(&buckets[i]));
        buf_append_lit(&out, "</Bucket>");
    }
    buf_append_lit(&out, "</Buckets>");
    if (shown < count)
        s3_add_token(&out, "ContinuationToken", buckets[shown - 1].name);
    if (s3_parameter(request, LIT("prefix")))
        xml_add_text(&out, "Prefix", query.prefix);
    buf_append_lit(&out, "</ListAllMyBucketsResult>");
    s3_respond_xml(request, buf_slice(&out));
    buf_done(&out);
}

void s3_list_buckets(S3Request *request) {
    (void)s3_require(request, bucket_list(s3_bucket_op(request, on_listed)));
}
