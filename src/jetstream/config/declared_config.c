#include "jetstream/config/declared_config.h"

#include "base/slice_list.h"
#include "jetstream/config/lifecycle_rules.h"
#include "jetstream/config/s3_metadata.h"
#include "jetstream/config/settings.h"

static bool is_declared(const StreamConfig *config) {
    return slice_equal(s3_metadata_get(config, DECLARED_KEY), LIT("true"));
}

static bool expires_all(const LifecycleRule *rule) {
    return rule->days && rule->days <= INT64_MAX / LIFECYCLE_DAY_NS && !rule->is_disabled &&
           !rule->prefix.len && !rule->tag_count && !rule->size_min && !rule->size_below;
}

int64_t declared_config_ttl_ns(const StreamConfig *config) {
    const Slice json = s3_metadata_get(config, S3_LIFECYCLE_KEY);
    int64_t ttl_ns = config->max_age_ns;
    LifecycleRules rules;

    if (!json.len)
        return ttl_ns;
    Arena *arena = arena_new_small();
    const bool is_valid = !lifecycle_rules_parse(json, arena, &rules).why;
    for (size_t i = 0; is_valid && i < rules.len; i++) {
        const int64_t rule_ns =
            expires_all(&rules.at[i]) ? (int64_t)rules.at[i].days * LIFECYCLE_DAY_NS : 0;
        if (rule_ns && (!ttl_ns || rule_ns < ttl_ns))
            ttl_ns = rule_ns;
    }
    arena_free(arena);
    return ttl_ns;
}

/* The Java client names the two subjects of an object store in the other order. */
static void keep_order_of_subjects(StreamConfig *asked, const StreamConfig *old) {
    if (asked->subject_count == 2 && old->subject_count == 2 &&
        slice_equal(asked->subjects[0], old->subjects[1]) &&
        slice_equal(asked->subjects[1], old->subjects[0]))
        asked->subjects = slice_list_copy(asked->arena, old->subjects, old->subject_count);
}

void declared_config_keep(StreamConfig *asked, const StreamConfig *old) {
    if (!is_declared(old))
        return;
    asked->allow_msg_ttl |= old->allow_msg_ttl; /* it cannot be turned off */
    keep_order_of_subjects(asked, old);
    if (is_declared(asked))
        return;
    asked->allow_direct |= old->allow_direct;
    if (asked->num_replicas >= 0 && asked->num_replicas < old->num_replicas)
        asked->num_replicas = old->num_replicas;
    if (asked->max_msgs_per_subject <= 1)
        asked->max_msgs_per_subject = old->max_msgs_per_subject;
    if (asked->max_bytes <= 0)
        asked->max_bytes = old->max_bytes;
    if (asked->max_age_ns == 0 || asked->max_age_ns == declared_config_ttl_ns(old)) {
        asked->max_age_ns = old->max_age_ns;
        asked->duplicate_window_ns = old->duplicate_window_ns;
    }
}

/* A create that asks for authors, say, must not succeed without them. */
static bool has_settings_of(const StreamConfig *old, const StreamConfig *asked) {
    size_t asked_count = 0, old_count = 0;

    for (size_t i = 0; i < asked->metadata_count; i++)
        asked_count += is_setting_key(asked->metadata[i].key);
    for (size_t i = 0; i < old->metadata_count; i++)
        old_count += is_setting_key(old->metadata[i].key);
    return asked_count == old_count; /* asked has all of old's */
}

bool declared_config_agrees(const StreamConfig *asked, const StreamConfig *old) {
    return is_declared(old) && asked->max_msgs_per_subject == old->max_msgs_per_subject &&
           asked->max_age_ns == old->max_age_ns && asked->max_bytes == old->max_bytes &&
           slice_list_equal(asked->subjects, asked->subject_count, old->subjects,
                            old->subject_count) &&
           !asked->has_mirror && !asked->source_count && !asked->has_republish &&
           has_settings_of(old, asked);
}
