#include "front/s3/s3_route.h"

#include "base/bytes.h"

typedef struct Subresource {
    Slice parameter, also_needs;
    S3Target target;
    S3Method method;
    const char *operation;
} Subresource;

static const Subresource SUBRESOURCES[] = {
#define S3_SUBRESOURCE(parameter, target, method, operation, also_needs)                           \
    {{parameter, sizeof(parameter) - 1},                                                           \
     {also_needs, sizeof(also_needs) - 1},                                                         \
     S3_##target,                                                                                  \
     S3_##method,                                                                                  \
     operation},
#include "front/s3/s3_subresources.def"
#undef S3_SUBRESOURCE
};

enum { SUBRESOURCE_COUNT = sizeof SUBRESOURCES / sizeof SUBRESOURCES[0] };

/* The other parameters of S3. "id" is not among them: it means something only beside a
 * subresource, and links to objects often have one. */
static const char PARAMETERS[] =
    "annotation-prefix annotationName bucket-region continuation-token delimiter encoding-type "
    "fetch-owner key-marker marker max-annotation-results max-buckets max-keys max-parts "
    "max-uploads part-number-marker partNumber prefix response-cache-control "
    "response-content-disposition response-content-encoding response-content-language "
    "response-content-type response-expires select-type start-after upload-id-marker "
    "version-id-marker versionId";

/* An operation ignores the parameters of others, as in S3. But without these it would write a
 * part as the whole object, take another version, or list the first page for ever. */
static const char OBJECT_PARAMETERS[] = "partNumber versionId";
static const char PAGE_PARAMETERS[] = "continuation-token key-marker marker start-after";

/* Conditions that these writes do not judge. CreateMultipartUpload and UploadPart ignore them, as
 * some clients send the conditions of the completion with every request. */
#define UNCONDITIONAL "DeleteObjects DeleteObjectTagging PostObject PutObjectTagging"
static const struct {
    const char *headers, *operations;
} REFUSED_CONDITIONS[] = {
    {"if-match if-none-match", UNCONDITIONAL},
    {"if-unmodified-since",
     UNCONDITIONAL " CompleteMultipartUpload CopyObject DeleteObject PutObject"},
};

/* From here on, names of headers are without their "x-amz-". */

/* Judged for every operation, by the login, the body or the dispatch. */
static const char COMMON_HEADERS[] =
    "date content-sha256 checksum-crc32 checksum-crc32c checksum-crc64nvme checksum-sha1 "
    "checksum-sha256 decoded-content-length trailer";

/* Refused unless the operation lists them. */
static const char FEATURE_HEADERS[] =
    "account-id bucket-namespace bucket-object-lock-* checksum-* client-token "
    "confirm-remove-self-bucket-access copy-source* create-session-mode grant-* if-match-* mfa "
    "object-annotation-directive object-if-match object-lock-* object-ownership rename-source* "
    "server-side-encryption* skip-destination-validation transition-default-minimum-object-size "
    "website-redirect-location write-offset-bytes";

/* Refused only for the operations where S3 gives them a meaning. Some clients send them with every
 * request of an upload. */
#define CREATING "PutObject CopyObject CreateMultipartUpload"
static const struct {
    const char *headers, *operations;
} LOCAL_HEADERS[] = {
    {"meta-* storage-class tagging", CREATING},
    {"acl", CREATING " CreateBucket PutBucketAcl PutObjectAcl"},
    {"bypass-governance-retention", "DeleteObject DeleteObjects"},
    {"checksum-algorithm", "CopyObject CreateMultipartUpload"},
    {"checksum-mode", "GetObject HeadObject"},
    {"checksum-type", "CreateMultipartUpload CompleteMultipartUpload"},
    {"max-parts object-attributes part-number-marker", "GetObjectAttributes"},
    {"metadata-directive tagging-directive", "CopyObject"},
    {"mp-object-size", "CompleteMultipartUpload"},
    {"optional-object-attributes", "ListObjects ListObjectsV2 ListObjectVersions"},
};

bool s3_list_has(const char *list, Slice name) {
    for (Slice rest = slice_of_text(list), word; slice_cut(&rest, ' ', &word);) {
        if (word.len == 0)
            continue;
        if (word.ptr[word.len - 1] == '*' ? slice_starts_with(name, slice_first(word, word.len - 1))
                                          : slice_equal(word, name))
            return true;
    }
    return false;
}

static bool is_subresource(Slice name) {
    for (size_t i = 0; i < SUBRESOURCE_COUNT; i++)
        if (slice_equal(SUBRESOURCES[i].parameter, name))
            return true;
    return false;
}

bool s3_is_known_parameter(Slice name) {
    /* All begin with a lower-case letter other than x, unlike those of a signature. */
    return name.len > 0 && name.ptr[0] >= 'a' && name.ptr[0] != 'x' &&
           (is_subresource(name) || s3_list_has(PARAMETERS, name));
}

static S3Target target_of(const S3Request *request) {
    return request->key.len ? S3_OBJECT : request->bucket.len ? S3_BUCKET : S3_SERVICE;
}

/* 0: the row does not fit. */
static unsigned rank(const S3Operation *row, const S3Request *request) {
    if (row->method != request->method || row->target != target_of(request) ||
        (row->selector && !s3_parameter(request, slice_of_text(row->selector))) ||
        (row->selector_header && !s3_header(request, slice_of_text(row->selector_header))))
        return 0;
    return 1u + (row->selector ? 2u : 0u) + (row->selector_header ? 1u : 0u);
}

static const S3Operation *find_row(const S3Request *request, const S3Operation *const *tables) {
    const S3Operation *best = NULL;
    unsigned best_rank = 0;
    for (; *tables; tables++) {
        for (const S3Operation *row = *tables; row->name; row++) {
            const unsigned row_rank = rank(row, request);
            if (row_rank > best_rank) {
                best = row;
                best_rank = row_rank;
            }
        }
    }
    return best;
}

/* With a zero behind it. */
static Slice join(Arena *arena, Slice a, Slice b, Slice c, Slice d) {
    const size_t len = a.len + b.len + c.len + d.len;
    char *text = arena_zalloc(arena, len + 1);
    (void)bytes_put(bytes_put(bytes_put(bytes_put(text, a), b), c), d);
    return slice_from(text, len);
}

static S3Fault refuse_subresource(const S3Request *request, const S3Operation *operation,
                                  Slice name) {
    for (size_t i = 0; i < SUBRESOURCE_COUNT; i++) {
        const Subresource *row = &SUBRESOURCES[i];
        if (!slice_equal(row->parameter, name) || row->method != request->method ||
            row->target != target_of(request) ||
            (row->also_needs.len && !s3_parameter(request, row->also_needs)))
            continue;
        /* GetPart has the parameter that selects ListParts. */
        if (operation && operation->selector && !slice_equal(name, LIT("part")))
            return (S3Fault){S3_InvalidArgument, "The URL names two subresources."};
        return s3_fault(S3_NotImplemented, row->operation);
    }
    return (S3Fault){.error = S3_MethodNotAllowed};
}

static bool has_parameter(const S3Operation *operation, Slice name) {
    return operation && (slice_equal(name, slice_of_text(operation->selector)) ||
                         s3_list_has(operation->parameters, name));
}

static bool is_misplaced(const S3Request *request, ObjectPair parameter) {
    return s3_list_has(OBJECT_PARAMETERS, parameter.name) ||
           (parameter.value.len > 0 && request->method == S3_GET &&
            target_of(request) == S3_BUCKET && s3_list_has(PAGE_PARAMETERS, parameter.name));
}

/* A subresource comes first: with it, the request is not for the row that was found. */
static S3Route check_parameters(const S3Request *request, const S3Operation *operation) {
    const Slice *misplaced = NULL;
    for (size_t i = 0; i < request->parameters.len; i++) {
        const Slice *name = &request->parameters.at[i].name;
        if (!s3_is_known_parameter(*name) || has_parameter(operation, *name))
            continue;
        if (is_subresource(*name))
            return (S3Route){NULL, refuse_subresource(request, operation, *name)};
        if (is_misplaced(request, request->parameters.at[i]))
            misplaced = name;
    }
    if (operation == NULL)
        return (S3Route){.refusal.error = S3_MethodNotAllowed};
    if (misplaced == NULL)
        return (S3Route){.operation = operation};
    const Slice text = join(request->arena, slice_of_text(operation->name),
                            LIT(" does not take the parameter "), *misplaced, LIT("."));
    return (S3Route){operation, {S3_InvalidArgument, text.ptr}};
}

static bool is_refused_condition(const S3Operation *operation, Slice name) {
    for (size_t i = 0; i < sizeof REFUSED_CONDITIONS / sizeof REFUSED_CONDITIONS[0]; i++)
        if (s3_list_has(REFUSED_CONDITIONS[i].headers, name))
            return s3_list_has(REFUSED_CONDITIONS[i].operations, slice_of_text(operation->name));
    return false;
}

static bool is_refused_header(const S3Operation *operation, Slice name) {
    if (slice_starts_with(name, LIT("if-")))
        return is_refused_condition(operation, name);
    if (!slice_starts_with(name, LIT("x-amz-")))
        return false;
    const Slice tail = slice_from_at(name, 6);
    if (s3_list_has(COMMON_HEADERS, tail) || s3_list_has(operation->headers, name) ||
        slice_equal(name, slice_of_text(operation->selector_header)))
        return false;
    for (size_t i = 0; i < sizeof LOCAL_HEADERS / sizeof LOCAL_HEADERS[0]; i++)
        if (s3_list_has(LOCAL_HEADERS[i].headers, tail))
            return s3_list_has(LOCAL_HEADERS[i].operations, slice_of_text(operation->name));
    return s3_list_has(FEATURE_HEADERS, tail);
}

S3Route s3_route(const S3Request *request, const S3Operation *const *tables) {
    if (request->method == S3_POST && s3_header(request, LIT("x-amz-request-route")))
        return (S3Route){.refusal = {S3_NotImplemented, "WriteGetObjectResponse"}};
    const S3Operation *operation = find_row(request, tables);
    /* A preflight has the URL of the request that it asks about. */
    if (operation && request->method == S3_OPTIONS)
        return (S3Route){.operation = operation};
    S3Route route = check_parameters(request, operation);
    for (size_t i = 0; i < request->headers.len && route.refusal.error == S3_OK; i++) {
        const Slice name = request->headers.at[i].name;
        if (is_refused_header(operation, name))
            route.refusal = (S3Fault){S3_NotImplemented, NULL,
                                      join(request->arena, LIT("The header "), name, LIT(" of "),
                                           slice_of_text(operation->name))};
    }
    return route;
}
