/* GetObject and HeadObject. */
#include "front/s3/read/s3_read.h"
#include "front/s3/s3_admission.h"

typedef struct Get {
    S3Request *request;
    ObjectReader *reader;
    ObjectRange range; /* as asked; RANGE_NONE: the whole object */
} Get;

static void open_object(Get *get);

static void close_object(Get *get) {
    object_reader_free(get->reader);
    get->reader = NULL;
}

static void add_number_detail(S3Request *request, const char *name, uint64_t number) {
    char digits[20];
    s3_add_error_detail(request, name, slice_from(digits, u64_to_decimal(number, digits)));
}

static void fail_range(const Get *get, const ObjectInfo *info) {
    S3Request *request = get->request;
    if (get->range.kind == RANGE_PART) {
        add_number_detail(request, "PartNumberRequested", get->range.offset);
        add_number_detail(request, "ActualPartCount", info->part_count ? info->part_count : 1);
        s3_fail(request, S3_InvalidPartNumber, NULL);
        return;
    }
    Buf text = {0};
    buf_append_lit(&text, "bytes */");
    buf_append_u64(&text, info->size);
    s3_add_lasting_header(request, LIT("Content-Range"), buf_slice(&text));
    s3_add_error_detail(request, "RangeRequested", *s3_header(request, LIT("range")));
    add_number_detail(request, "ActualObjectSize", info->size);
    s3_fail(request, S3_InvalidRange, NULL);
    buf_done(&text);
}

/* A Range must have a byte. Only the suffix of an empty object needs none. */
static bool resolve(const Get *get, const ObjectInfo *info, ObjectRange *out_range) {
    const ObjectRange asked = get->range;
    return object_range_resolve(info, asked.kind == RANGE_NONE ? OBJECT_WHOLE : asked, out_range) &&
           (out_range->length > 0 || asked.kind == RANGE_NONE || asked.kind == RANGE_PART ||
            (asked.kind == RANGE_SUFFIX && asked.length > 0));
}

static void add_content_range(S3Request *request, ObjectRange range, uint64_t size) {
    Buf text = {0};
    buf_printf(&text, "bytes %llu-%llu/%llu", (unsigned long long)range.offset,
               (unsigned long long)(range.offset + range.length - 1), (unsigned long long)size);
    s3_add_header(request, LIT("Content-Range"), buf_slice(&text));
    buf_done(&text);
}

/* Clients compare it with the bytes of the response. */
static Slice checksum_of_response(const Get *get, const ObjectInfo *info) {
    if (get->range.kind == RANGE_PART && info->part_count)
        return info->parts[get->range.offset - 1].checksum;
    return get->range.kind == RANGE_NONE || get->range.kind == RANGE_PART ? info->checksum.text
                                                                          : (Slice){0};
}

static void respond(const Get *get, const ObjectInfo *info, ObjectRange range) {
    S3Request *request = get->request;
    const Slice *mode = s3_header(request, LIT("x-amz-checksum-mode"));
    const bool is_partial = get->range.kind != RANGE_NONE && range.length > 0;
    s3_add_object_headers(request, info);
    s3_add_version_headers(request, object_reader_report(get->reader));
    s3_add_expiration_header(request, object_reader_report(get->reader));
    if (info->attributes.tags.len && object_reader_may_get_tags(get->reader))
        s3_add_number_header(request, LIT("x-amz-tagging-count"), info->attributes.tags.len);
    s3_add_header(request, LIT("Accept-Ranges"), LIT("bytes"));
    if (is_partial)
        add_content_range(request, range, info->size);
    if (get->range.kind == RANGE_PART && info->part_count)
        s3_add_number_header(request, LIT("x-amz-mp-parts-count"), info->part_count);
    if (mode && slice_equal_ignoring_case(*mode, LIT("ENABLED")))
        s3_add_checksum_headers(request, &info->checksum, checksum_of_response(get, info));
    s3_respond_stream(request, is_partial ? 206 : 200, range.length);
}

static bool is_range_outdated(const Get *get, const ObjectInfo *info) {
    if (get->range.kind != RANGE_BYTES && get->range.kind != RANGE_SUFFIX)
        return false;
    const Slice *if_range = s3_header(get->request, LIT("if-range"));
    return if_range && !s3_if_range_holds(*if_range, info);
}

/* A failed condition comes before a bad range. */
static void on_open(void *cookie, ObjectResult result, const ObjectInfo *info, ObjectRange range) {
    Get *get = cookie;
    if (!info) {
        s3_fail_version(get->request, result, object_reader_report(get->reader));
    } else if (!s3_check_conditions(get->request, info)) {
        close_object(get);
    } else if (is_range_outdated(get, info)) {
        close_object(get);
        get->range = (ObjectRange){RANGE_NONE, 0, 0};
        open_object(get);
    } else if (!resolve(get, info, &range)) {
        fail_range(get, info);
        close_object(get);
    } else if (s3_reserve_download(get->request, info,
                                   get->request->method == S3_HEAD ? 0 : range.length)) {
        respond(get, info, range);
    } else {
        close_object(get);
    }
}

static bool on_data(void *cookie, ObjectChunk chunk) {
    return s3_send(((Get *)cookie)->request, chunk);
}

static void on_read_end(void *cookie, ObjectResult result) {
    if (result.status != OBJECT_OK)
        s3_fail_with(((Get *)cookie)->request, result);
}

static void open_object(Get *get) {
    static const ObjectReaderOps ops = {on_open, on_data, on_read_end};
    const S3Request *request = get->request;
    const ObjectRange range = request->method == S3_HEAD      ? (ObjectRange){RANGE_NONE, 0, 0}
                              : get->range.kind == RANGE_NONE ? OBJECT_WHOLE
                                                              : get->range;
    get->reader = object_reader_open(&request->access, MAY_GET, request->key, range, &ops, get);
}

static void on_drained(S3Request *request) {
    const Get *get = request->state;
    if (get->reader)
        object_reader_resume(get->reader);
}

static void on_end(S3Request *request) {
    close_object(request->state);
}

static bool read_range(S3Request *request, ObjectRange *out_range) {
    const Slice *range = s3_header(request, LIT("range"));
    const Slice *part = s3_parameter(request, LIT("partNumber"));
    uint64_t number;
    if (!part) {
        if (range)
            (void)s3_range_parse(*range, out_range);
        return true;
    }
    if (slice_parse_u64(*part, &number) != OK || number == 0 || number > OBJECT_PART_NUMBER_MAX) {
        s3_fail_argument(request, "partNumber", *part,
                         "The part number must be an integer from 1 to 10000.");
        return false;
    }
    if (range) {
        s3_fail(request, S3_InvalidRequest, "A request cannot have both Range and partNumber.");
        return false;
    }
    *out_range = (ObjectRange){RANGE_PART, number, 0};
    return true;
}

void s3_get_object(S3Request *request) {
    static const S3RequestOps ops = {.on_drained = on_drained, .on_end = on_end};
    Get *get = arena_zalloc(request->arena, sizeof *get);
    if (!s3_check_version_parameter(request) || !s3_check_overrides(request) ||
        !read_range(request, &get->range))
        return;
    get->request = request;
    request->state = get;
    request->ops = &ops;
    open_object(get);
}
