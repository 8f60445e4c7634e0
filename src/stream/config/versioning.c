#include "stream/config/versioning.h"

#include "proto/bucket.h"
#include "stream/config/s3_metadata.h"

Versioning versioning_parse(Slice status) {
    if (slice_equal(status, LIT("Enabled")))
        return VERSIONING_ENABLED;
    return slice_equal(status, LIT("Suspended")) ? VERSIONING_SUSPENDED : VERSIONING_OFF;
}

Versioning versioning_of(const StreamConfig *config) {
    return bucket_is_object_stream(config->name)
               ? versioning_parse(s3_metadata_get(config, S3_VERSIONING_KEY))
               : VERSIONING_OFF;
}

/* A setting that removes or stores messages without a commit, or NULL. */
static const char *find_conflict(const StreamConfig *config) {
    if (config->max_age_ns > 0)
        return "max_age (a TTL)";
    if (config->discard == DISCARD_OLD && (config->max_bytes > 0 || config->max_msgs > 0))
        return "discard: old";
    if (config->max_msgs_per_subject > 0)
        return "max_msgs_per_subject";
    if (config->allow_msg_ttl || config->allow_msg_schedules)
        return "message TTLs or schedules";
    if (config->retention != RETENTION_LIMITS)
        return "a retention other than limits";
    if (config->has_mirror || config->source_count)
        return "a mirror or sources";
    return config->has_subject_transform ? "a subject transform" : NULL;
}

bool versioning_check(const StreamConfig *config, const StreamConfig *old, Buf *why) {
    if (versioning_of(config) == VERSIONING_OFF) {
        if (s3_metadata_get(config, S3_VERSIONING_KEY).len == 0 && !(old && versioning_of(old)))
            return true;
        buf_append_lit(why, "Versioning must be Enabled or Suspended, and cannot be removed.");
        return false;
    }
    const char *conflict = find_conflict(config);
    if (conflict)
        buf_printf(why,
                   "A bucket cannot have both versioning and %s. Lifecycle rules can expire its "
                   "objects and versions.",
                   conflict);
    return !conflict;
}
