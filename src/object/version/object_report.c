#include "object/version/object_report.h"

#include "base/log.h"
#include "object/version/versions.h"
#include "stream/config/s3_metadata.h"
#include "stream/index/packed.h"
#include "stream/write/object/object_state.h"
#include "stream/write/object/version_guard.h"

typedef struct ParsedRules {
    ObjectState state;
    Arena *arena;
    Slice json;
    LifecycleRules rules;
} ParsedRules;

static void done(ObjectState *state) {
    arena_free(CONTAINER_OF(state, ParsedRules, state)->arena);
}

static void parse(ParsedRules *parsed, Slice json) {
    const Stream *stream = parsed->state.stream;
    arena_free(parsed->arena);
    *parsed = (ParsedRules){.state = parsed->state, .arena = arena_new_small()};
    parsed->json = arena_copy(parsed->arena, json);
    if (lifecycle_rules_parse(parsed->json, parsed->arena, &parsed->rules).why)
        LOG_WARNING("lifecycle rules are invalid",
                    "account=%.*s stream=%.*s next=\"nothing expires; put the rules again\"",
                    SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)));
}

const LifecycleRules *bucket_rules(Stream *stream) {
    static const ObjectStateOps ops = {.size = sizeof(ParsedRules), .done = done};
    const Slice json = s3_metadata_get(stream->config, S3_LIFECYCLE_KEY);
    if (json.len == 0)
        return NULL;
    ParsedRules *parsed = object_state_get(stream, &ops);
    if (!slice_equal(parsed->json, json))
        parse(parsed, json);
    return parsed->rules.len ? &parsed->rules : NULL;
}

Expiry bucket_expiry(Stream *stream, ExpiryCandidate candidate, ObjectPairs tags) {
    const LifecycleRules *rules = bucket_rules(stream);
    if (!rules)
        return (Expiry){0};
    JsonPair *pairs = arena_alloc(stream->group.home->turn, (tags.len + 1) * sizeof *pairs);
    for (size_t i = 0; i < tags.len; i++)
        pairs[i] = (JsonPair){tags.at[i].name, tags.at[i].value};
    candidate.tags = pairs;
    candidate.tag_count = tags.len;
    worker_spend(stream->group.home, rules->len);
    return lifecycle_rules_judge(rules, &candidate);
}

Expiry object_expiry(Stream *stream, const ObjectInfo *info) {
    const ExpiryCandidate object = {EXPIRY_CURRENT, info->name, .size = info->size,
                                    .since_ns = info->time_ns};
    return bucket_expiry(stream, object, info->attributes.tags);
}

Expiry upload_expiry(Stream *stream, Slice key, int64_t time_ns) {
    return bucket_expiry(stream, (ExpiryCandidate){EXPIRY_UPLOAD, key, .since_ns = time_ns},
                         (ObjectPairs){0});
}

ObjectReport object_report_of(const Stream *stream, const ObjectInfo *info) {
    if (!stream_is_versioned(stream))
        return (ObjectReport){0};
    return (ObjectReport){.version_id = object_version_id(info),
                          .is_marker = object_is_delete_marker(info)};
}

void object_report_write(Buf *out, const ObjectReport *report) {
    if (!report->version_id && !report->expiry.rule_id.len)
        return;
    packed_write_u64(out, report->version_id);
    packed_write_u64(out, report->is_marker);
    packed_write_slice(out, report->expiry.rule_id);
    packed_write_i64(out, report->expiry.due_ns);
}

ObjectReport object_report_read(Slice bytes) {
    ObjectReport report = {0};
    uint64_t is_marker;
    if (!packed_read_u64(&bytes, &report.version_id) || !packed_read_u64(&bytes, &is_marker) ||
        !packed_read_slice(&bytes, &report.expiry.rule_id) ||
        !packed_read_i64(&bytes, &report.expiry.due_ns))
        return (ObjectReport){0};
    report.is_marker = is_marker != 0;
    return report;
}
