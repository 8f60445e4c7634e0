#include "stream/consumer/consumer_options.h"

#include "base/hash.h"
#include "base/mem.h"

/* Two passes over the config's strings: first their size, then the copies. */
typedef struct Packer {
    char *to; /* NULL in the first pass */
    size_t used;
} Packer;

static void *pack_bytes(Packer *packer, const void *bytes, size_t len, size_t align) {
    packer->used = (packer->used + align - 1) & ~(align - 1);
    void *at = packer->to ? packer->to + packer->used : NULL;
    if (at && len)
        memcpy(at, bytes, len);
    packer->used += len;
    return at;
}

static Slice pack_slice(Packer *packer, Slice slice) {
    const char *at = pack_bytes(packer, slice.ptr, slice.len, 1);
    return slice.len ? slice_from(at, slice.len) : (Slice){0};
}

static MetaPair *pack_pairs(Packer *packer, const MetaPair *pairs, size_t count) {
    MetaPair *at = pack_bytes(packer, pairs, count * sizeof *pairs, alignof(MetaPair));
    for (size_t i = 0; i < count; i++) {
        MetaPair copy = {pack_slice(packer, pairs[i].key), pack_slice(packer, pairs[i].value)};
        if (at)
            at[i] = copy;
    }
    return at;
}

static void pack_config(Packer *packer, const ConsumerConfig *from, ConsumerConfig *to) {
    *to = *from;
    to->arena = NULL;
    to->durable_name = to->name = to->deliver_subject = to->filter_beside = (Slice){0};
    to->filters = NULL;
    to->filters_are_plural = false;
    to->filter_count = 0;
    to->backoff_ns = pack_bytes(packer, from->backoff_ns,
                                from->backoff_count * sizeof *from->backoff_ns, alignof(int64_t));
    to->metadata = pack_pairs(packer, from->metadata, from->metadata_count);
    to->description = pack_slice(packer, from->description);
    to->opt_start_time_text = pack_slice(packer, from->opt_start_time_text);
    to->sample_freq = pack_slice(packer, from->sample_freq);
    to->deliver_group = pack_slice(packer, from->deliver_group);
}

static uint8_t sample_percent(Slice text) {
    uint64_t percent;
    Slice digits =
        text.len && text.ptr[text.len - 1] == '%' ? slice_first(text, text.len - 1) : text;
    if (slice_parse_u64(digits, &percent) != OK)
        return 0;
    return (uint8_t)(percent > 100 ? 100 : percent);
}

/* Takes groups, which are those of config. */
static ConsumerOptions *options_new(const ConsumerConfig *config, PriorityGroups *groups,
                                    uint64_t hash) {
    ConsumerConfig ignored;
    Packer packer = {NULL, 0};
    pack_config(&packer, config, &ignored);
    ConsumerOptions *options = mem_zalloc(sizeof *options + packer.used + alignof(Slice));
    /* text is not aligned by itself: the packer's offsets are, from an aligned start on. */
    size_t skip = (alignof(Slice) - (uintptr_t)options->text % alignof(Slice)) % alignof(Slice);
    packer = (Packer){options->text + skip, 0};
    pack_config(&packer, config, &options->config);
    options->config.indexed_groups = groups;
    options->config.priority_groups = groups ? groups->names : NULL;
    options->hash = hash;
    options->refs = 1;
    options->sample_percent = sample_percent(config->sample_freq);
    return options;
}

/* What equal options have in common, but for their priority groups. */
static void write_shared(Buf *out, const ConsumerConfig *config) {
    ConsumerConfig stripped = *config;
    stripped.durable_name = stripped.name = stripped.deliver_subject = (Slice){0};
    stripped.filter_count = stripped.priority_group_count = 0;
    consumer_config_write(out, &stripped, false);
}

ConsumerOptions *consumer_options_take(Map64 *table, const ConsumerConfig *config) {
    Buf text = {0}, other = {0};
    PriorityGroups *groups = priority_groups_take(config);
    write_shared(&text, config);
    uint64_t hash = hash_slice(buf_slice(&text)) ^ (groups ? groups->hash : 0);

    ConsumerOptions *options = map64_get(table, hash);
    if (options) {
        write_shared(&other, &options->config);
        if (slice_equal(buf_slice(&text), buf_slice(&other)) &&
            priority_groups_equal(groups, options->config.indexed_groups)) {
            options->refs++;
            priority_groups_unref(groups);
        } else {
            options = options_new(config, groups, hash);
        }
    } else {
        options = options_new(config, groups, hash);
        options->table = table;
        map64_put(table, hash, options);
    }
    buf_done(&text);
    buf_done(&other);
    return options;
}

ConsumerOptions *consumer_options_ref(ConsumerOptions *options) {
    options->refs++;
    return options;
}

void consumer_options_release(ConsumerOptions *options) {
    if (options == NULL || --options->refs > 0)
        return;
    if (options->table)
        map64_remove(options->table, options->hash);
    priority_groups_unref(options->config.indexed_groups);
    mem_free(options);
}

void consumer_options_end_table(Map64 *table) {
    size_t at = 0;
    for (Map64Slot *slot; (slot = map64_next_slot(table, &at));)
        ((ConsumerOptions *)slot->value)->table = NULL;
    map64_done(table);
}
