#include "stream/config/settings.h"

#include "base/arith.h"
#include "base/sort.h"

static int by_key(const void *a, const void *b) {
    return slice_compare(((const MetaPair *)a)->key, ((const MetaPair *)b)->key);
}

static MetaPair copy_pair(Arena *arena, MetaPair pair) {
    return (MetaPair){arena_copy(arena, pair.key), arena_copy(arena, pair.value)};
}

static void replace_pairs(Metadata metadata, MetaPair *pairs, size_t count) {
    sort_array(pairs, count, by_key);
    *metadata.pairs = pairs;
    *metadata.count = count;
}

Slice metadata_get(const MetaPair *pairs, size_t count, Slice key) {
    for (size_t i = 0; i < count; i++)
        if (slice_equal(pairs[i].key, key))
            return pairs[i].value;
    return (Slice){0};
}

void metadata_set(Metadata metadata, Slice key, Slice value) {
    const MetaPair *before = *metadata.pairs;

    if (slice_equal(metadata_get(before, *metadata.count, key), value))
        return;
    MetaPair *pairs = arena_alloc(metadata.arena, (*metadata.count + 1) * sizeof *pairs);
    size_t count = 0;

    for (size_t i = 0; i < *metadata.count; i++)
        if (!slice_equal(before[i].key, key))
            pairs[count++] = before[i];
    if (value.len)
        pairs[count++] = copy_pair(metadata.arena, (MetaPair){key, value});
    replace_pairs(metadata, pairs, count);
}

/* `holdwater move` marks a stream only for a while, and ends that by an update without the mark. */
bool is_setting_key(Slice key) {
    return slice_starts_with(key, LIT("_holdwater.")) ||
           (slice_starts_with(key, LIT("holdwater.")) &&
            !slice_equal(key, LIT("holdwater.moved")) &&
            !slice_equal(key, LIT("holdwater.unfinished")));
}

static bool has_key(const MetaPair *pairs, size_t count, const MetaPair *pair) {
    return count && bsearch(pair, pairs, count, sizeof *pair, by_key);
}

void settings_keep(Metadata asked, const MetaPair *old, size_t old_count, RequestKind kind) {
    const MetaPair *own = *asked.pairs;
    const size_t own_count = *asked.count;
    MetaPair *pairs = arena_alloc(asked.arena, (own_count + old_count + 1) * sizeof *pairs);
    size_t count = 0;

    for (size_t i = 0; i < own_count; i++)
        if (!is_setting_key(own[i].key) ||
            (own[i].value.len && (kind == REQUEST_UPDATE || !has_key(old, old_count, &own[i]))))
            pairs[count++] = own[i];
    for (size_t i = 0; i < old_count; i++)
        if (is_setting_key(old[i].key) &&
            (kind == REQUEST_CREATE || !has_key(own, own_count, &old[i])))
            pairs[count++] = copy_pair(asked.arena, old[i]);
    replace_pairs(asked, pairs, count);
}

bool setting_is_valid_flag(const StreamConfig *config, Slice key) {
    const Slice value = metadata_get(config->metadata, config->metadata_count, key);
    return !value.len || slice_equal(value, LIT("true")) || slice_equal(value, LIT("false"));
}

bool settings_want_backups(const StreamConfig *config) {
    return !slice_equal(metadata_get(config->metadata, config->metadata_count, LIT(BACKUP_KEY)),
                        LIT("false"));
}

void settings_apply_eviction(StreamConfig *config) {
    const Slice value = metadata_get(config->metadata, config->metadata_count, LIT(EVICT_KEY));

    if (value.len)
        config->discard = slice_equal(value, LIT("true")) ? DISCARD_OLD : DISCARD_NEW;
}

bool stream_config_lowers_limits(const StreamConfig *config, const StreamConfig *old) {
    const int64_t limits[][2] = {{config->max_msgs, old->max_msgs},
                                 {config->max_bytes, old->max_bytes},
                                 {config->max_age_ns, old->max_age_ns},
                                 {config->max_msgs_per_subject, old->max_msgs_per_subject}};
    bool is_lower = config->duplicate_window_ns < old->duplicate_window_ns ||
                    config->subject_delete_marker_ttl_ns < old->subject_delete_marker_ttl_ns;

    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
        const uint64_t now = positive_or(limits[i][0], UINT64_MAX);
        const uint64_t before = positive_or(limits[i][1], UINT64_MAX);
        if (now > before)
            return false;
        is_lower |= now < before;
    }
    return is_lower;
}

bool stream_config_is_identical(const StreamConfig *a, const StreamConfig *b) {
    if (a->metadata_count != b->metadata_count)
        return false;
    for (size_t i = 0; i < a->metadata_count; i++)
        if (!slice_equal(a->metadata[i].key, b->metadata[i].key) ||
            !slice_equal(a->metadata[i].value, b->metadata[i].value))
            return false;
    return stream_config_equal(a, b);
}
