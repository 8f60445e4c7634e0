#include "front/s3/write/s3_encryption.h"

#include "catalog/keys/s3_ports.h"

#define HEADER "x-amz-server-side-encryption"

static bool check_level(S3Request *request) {
    const JetStream *js = request->access.js;
    Buf why = {0};

    if (jetstream_has_level(js, BUCKET_SETTINGS_LEVEL))
        return true;
    jetstream_write_missing_level(js, BUCKET_SETTINGS_LEVEL, &why);
    s3_fail(request, js->is_starting ? S3_ServiceUnavailable : S3_NotImplemented,
            HEADER " needs %s", buf_text(&why));
    buf_done(&why);
    return false;
}

/* All servers count, since a replica may move to any of them. */
static bool check_stores(S3Request *request) {
    Slice server = {0};
    const Encryption encryption = s3_ports_cluster_encryption(request->access.js, &server);

    if (encryption == ENCRYPTION_OFF) {
        s3_fail(request, S3_NotImplemented,
                HEADER
                " needs encrypted stores. Set jetstream { key } on all servers; %.*s has none.",
                SLICE_ARG(server));
        return false;
    }
    if (!check_level(request))
        return false;
    if (encryption == ENCRYPTION_UNKNOWN)
        s3_fail(request, S3_ServiceUnavailable,
                "It is not known yet whether the store of %.*s is encrypted. Try again. If that "
                "server is down, start or remove it.",
                SLICE_ARG(server));
    return encryption == ENCRYPTION_ON;
}

bool s3_read_encryption(S3Request *request, ObjectPairs headers, bool *out_is_encrypted) {
    const Slice *method = s3_find_pair(headers, LIT(HEADER));

    if (!method)
        return true;
    if (slice_starts_with(*method, LIT("aws:"))) {
        s3_refuse(request, LIT(HEADER " with a key service"));
    } else if (!slice_equal(*method, LIT("AES256"))) {
        s3_fail(request, S3_InvalidArgument, HEADER " must be AES256.");
    } else if (check_stores(request)) {
        s3_add_header(request, LIT(HEADER), *method);
        *out_is_encrypted = true;
        return true;
    }
    return false;
}

/* The object may have been moved or restored to servers without a key. */
void s3_add_encryption_header(S3Request *request, const ObjectInfo *info) {
    Slice server;

    if (info->attributes.is_encrypted &&
        s3_ports_cluster_encryption(request->access.js, &server) != ENCRYPTION_OFF)
        s3_add_header(request, LIT(HEADER), LIT("AES256"));
}
