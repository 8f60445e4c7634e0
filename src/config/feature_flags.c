#include "config/feature_flags.h"

#include "base/sort.h"
#include "proto/json.h"

/* In the order of the wire. */
static const FlagPair known[] = {
    {FLAG_LONG_ACKS, false},
    {FLAG_LONG_REPLIES, false},
    {LIT("js_raft_delete_range"), true},
    {LIT("js_snapshot_sources"), false},
};
enum { KNOWN = sizeof known / sizeof known[0] };

static const FlagPair *find(const FlagPair *flags, size_t count, Slice name) {
    for (size_t i = 0; i < count; i++)
        if (slice_equal(flags[i].name, name))
            return &flags[i];
    return NULL;
}

bool feature_flag_is_known(Slice name) {
    return find(known, KNOWN, name) != NULL;
}

bool feature_flag_is_on(const Options *options, Slice name) {
    const FlagPair *flag = find(options->feature_flags.at, options->feature_flags.len, name);
    if (flag == NULL || !feature_flag_is_known(name))
        flag = find(known, KNOWN, name);
    return flag != NULL && flag->is_on;
}

void feature_flags_write(Buf *out, const Options *options) {
    for (size_t i = 0; i < KNOWN; i++) {
        buf_append_char(out, i ? ',' : '{');
        json_write_string(out, known[i].name);
        buf_append(out, feature_flag_is_on(options, known[i].name) ? LIT(":true") : LIT(":false"));
    }
    buf_append_char(out, '}');
}

static int compare_names(const void *a, const void *b) {
    return slice_compare(((const FlagPair *)a)->name, ((const FlagPair *)b)->name);
}

/* As configured, by name: map[a:true b:false] */
static void write_map(Buf *out, const Options *options) {
    const size_t count = options->feature_flags.len;
    FlagPair *flags = arena_alloc(options->arena, (count + 1) * sizeof *flags);
    for (size_t i = 0; i < count; i++)
        flags[i] = options->feature_flags.at[i];
    sort_array(flags, count, compare_names);
    buf_append_lit(out, "map[");
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "%s%.*s:%s", i ? " " : "", SLICE_ARG(flags[i].name),
                   flags[i].is_on ? "true" : "false");
    buf_append_char(out, ']');
}

void feature_flags_compare(const Options *old, Options *now, Buf *out_restart) {
    Buf before = {0}, after = {0};
    write_map(&before, old);
    write_map(&after, now);
    if (!slice_equal(buf_slice(&before), buf_slice(&after))) {
        buf_printf(out_restart, "FeatureFlags: old=%s, new=%s\n", buf_text(&before),
                   buf_text(&after));
        vec_clear(&now->feature_flags);
        for (size_t i = 0; i < old->feature_flags.len; i++) {
            FlagPair flag = old->feature_flags.at[i];
            flag.name = arena_copy(now->arena, flag.name);
            vec_push(&now->feature_flags, flag);
        }
    }
    buf_done(&before);
    buf_done(&after);
}
