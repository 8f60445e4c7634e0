#include "stream/config/declared_config.h"

#include "base/slice_list.h"
#include "io/clock.h"
#include "proto/json_lookup.h"
#include "stream/config/lifecycle_rules.h"
#include "stream/config/s3_metadata.h"
#include "stream/config/settings.h"

#define CLIENT_WINDOW_NS ((int64_t)120 * NS_PER_S)

bool declared_config_is_marked(const StreamConfig *config) {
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

/* Clients leave it out, or send two minutes or the bucket's TTL. */
static bool has_default_window(const StreamConfig *asked) {
    return asked->duplicate_window_ns == 0 || asked->duplicate_window_ns == CLIENT_WINDOW_NS ||
           asked->duplicate_window_ns == asked->max_age_ns;
}

void declared_config_keep(StreamConfig *asked, const StreamConfig *old) {
    if (!declared_config_is_marked(old))
        return;
    asked->allow_msg_ttl |= old->allow_msg_ttl; /* it cannot be turned off */
    keep_order_of_subjects(asked, old);
    if (declared_config_is_marked(asked))
        return;
    asked->allow_direct |= old->allow_direct;
    if (asked->num_replicas >= 0 && asked->num_replicas < old->num_replicas)
        asked->num_replicas = old->num_replicas;
    if (asked->max_msgs_per_subject <= 1)
        asked->max_msgs_per_subject = old->max_msgs_per_subject;
    if (asked->max_bytes <= 0)
        asked->max_bytes = old->max_bytes;
    if (asked->subject_delete_marker_ttl_ns == 0)
        asked->subject_delete_marker_ttl_ns = old->subject_delete_marker_ttl_ns;
    if (asked->max_age_ns == 0 || asked->max_age_ns == declared_config_ttl_ns(old)) {
        if (has_default_window(asked))
            asked->duplicate_window_ns = old->duplicate_window_ns;
        asked->max_age_ns = old->max_age_ns;
    }
}

/* ---- what a create asks for beyond that ---- */

static bool is_among(Slice word, const char *words) {
    Slice each;

    for (Slice rest = slice_of_text(words); slice_cut(&rest, ' ', &each);)
        if (slice_equal(word, each))
            return true;
    return false;
}

/* Clients have different defaults for these, or a program works alike without them. */
static bool may_ignore(Slice field) {
    return is_among(field, "description compression storage placement discard allow_direct "
                           "allow_msg_ttl deny_delete");
}

static bool is_default(Slice json) {
    return is_among(json, "0 -1 false {} \"limits\" \"file\" \"none\"");
}

static void add_name(Buf *names, Slice name) {
    buf_append(names, names->len ? LIT(",") : LIT(""));
    buf_append(names, name);
}

static void compare_fields(StreamConfig asked, StreamConfig old, DeclaredDifference *difference) {
    Buf wanted = {0}, present = {0};
    Slice field, value;

    asked.metadata_count = old.metadata_count = 0;
    stream_config_write(&wanted, &asked, false);
    stream_config_write(&present, &old, false);
    for (size_t at = 0; json_next_member(buf_slice(&wanted), &at, &field, &value);)
        if (!is_default(value) && !slice_equal(value, json_member(buf_slice(&present), field)))
            add_name(may_ignore(field) ? &difference->ignored : &difference->refused, field);
    buf_done(&wanted);
    buf_done(&present);
}

/* A create that asks for authors, say, must not succeed without them. */
static void compare_metadata(const StreamConfig *asked, const StreamConfig *old,
                             DeclaredDifference *difference) {
    bool has_other_setting = false, has_other_key = false;

    for (const MetaPair *pair = asked->metadata; pair < asked->metadata + asked->metadata_count;
         pair++) {
        if (slice_starts_with(pair->key, LIT("_nats.")) ||
            slice_equal(pair->value, s3_metadata_get(old, pair->key)))
            continue;
        *(is_setting_key(pair->key) ? &has_other_setting : &has_other_key) = true;
    }
    if (has_other_setting)
        add_name(&difference->refused, LIT("metadata"));
    if (has_other_key)
        add_name(&difference->ignored, LIT("metadata"));
}

DeclaredDifference declared_config_compare(const StreamConfig *asked, const StreamConfig *old) {
    DeclaredDifference difference = {0};

    compare_fields(*asked, *old, &difference);
    compare_metadata(asked, old, &difference);
    return difference;
}
