#include "front/s3/bucket/s3_bucket_settings.h"

#include "front/s3/bucket/cors_rules.h"
#include "front/s3/bucket/s3_bucket_request.h"
#include "front/s3/write/s3_tags.h"
#include "proto/json.h"

/* CORS rules. */

static void respond_cors(S3Request *request, const BucketInfo *info) {
    const CorsRules rules = cors_rules_from_json(info->settings[BUCKET_CORS], request->arena);
    Buf out = {0};

    if (rules.len == 0) {
        s3_fail(request, S3_NoSuchCORSConfiguration, NULL);
        return;
    }
    cors_rules_write_xml(&out, rules);
    s3_respond_xml(request, buf_slice(&out));
    buf_done(&out);
}

void s3_get_bucket_cors(S3Request *request) {
    s3_read_bucket(request, respond_cors);
}

static void put_cors(S3Request *request, const XmlElement *root) {
    CorsRules rules;
    const char *why;
    Buf json = {0};
    const S3Error error = cors_rules_from_xml(root, request->arena, &rules, &why);

    if (error != S3_OK) {
        s3_fail(request, error, "%s", why);
        return;
    }
    cors_rules_write_json(&json, rules);
    if (json.len > CORS_JSON_BYTES_MAX)
        s3_fail(request, S3_MaxMessageLengthExceeded, "The CORS rules are longer than 64 KiB.");
    else
        s3_configure_bucket(request, BUCKET_CORS, arena_copy(request->arena, buf_slice(&json)),
                            200);
    buf_done(&json);
}

void s3_put_bucket_cors(S3Request *request) {
    s3_read_setting(request, put_cors);
}

void s3_delete_bucket_cors(S3Request *request) {
    s3_configure_bucket(request, BUCKET_CORS, (Slice){0}, 204);
}

/* Tags. */

typedef struct StoredTags {
    JsonPair *at;
    size_t len;
} StoredTags;

static const JsonField tags_rows[] = {JSON_LIST_ROW(StoredTags, at, len, "tags", JSON_MAP)};
static const JsonSchema tags_schema = JSON_SCHEMA("BucketTags", tags_rows);

static void respond_tags(S3Request *request, const BucketInfo *info) {
    const Slice json = info->settings[BUCKET_TAGS];
    StoredTags stored = {0};

    if (json.len == 0 ||
        json_read(json, &tags_schema, JSON_LOOSE, request->arena, &stored, NULL) != OK ||
        stored.len == 0) {
        s3_fail(request, S3_NoSuchTagSet, NULL);
        return;
    }
    ObjectPair *tags = arena_alloc(request->arena, stored.len * sizeof *tags);
    for (size_t i = 0; i < stored.len; i++)
        tags[i] = (ObjectPair){stored.at[i].key, stored.at[i].value};
    s3_respond_tag_set(request, (ObjectPairs){tags, stored.len});
}

void s3_get_bucket_tagging(S3Request *request) {
    s3_read_bucket(request, respond_tags);
}

static bool read_tagging(S3Request *request, const XmlElement *root, Slice *out_setting) {
    ObjectPairs tags;
    Buf json = {0};

    if (!s3_read_tag_set(request, root, S3_BUCKET_TAGS_MAX, &tags))
        return false;
    StoredTags stored = {arena_alloc(request->arena, (tags.len + 1) * sizeof(JsonPair)), tags.len};
    for (size_t i = 0; i < tags.len; i++)
        stored.at[i] = (JsonPair){tags.at[i].name, tags.at[i].value};
    if (tags.len)
        json_write(&json, &tags_schema, &stored);
    *out_setting = arena_copy(request->arena, buf_slice(&json));
    buf_done(&json);
    return true;
}

bool s3_read_bucket_tags(S3Request *request, const XmlElement *parent, Slice *out_setting) {
    const XmlElement set = {.name = LIT("TagSet"), .first = parent->first};
    return read_tagging(request, &(XmlElement){.name = LIT("Tagging"), .first = &set}, out_setting);
}

static void put_tags(S3Request *request, const XmlElement *root) {
    Slice setting;
    if (read_tagging(request, root, &setting))
        s3_configure_bucket(request, BUCKET_TAGS, setting, 204);
}

void s3_put_bucket_tagging(S3Request *request) {
    s3_read_setting(request, put_tags);
}

void s3_delete_bucket_tagging(S3Request *request) {
    s3_configure_bucket(request, BUCKET_TAGS, (Slice){0}, 204);
}
