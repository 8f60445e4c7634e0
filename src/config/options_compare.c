/* What a reload would change, row by row of the tables. */
#include "base/slice_list.h"
#include "config/directive.h"
#include "config/feature_flags.h"
#include "proto/timefmt.h"

static DirectiveKind held_kind(const Directive *row) {
    return row->kind == DIRECTIVE_WHAT_HANDLER_SAYS ? row->held : row->kind;
}

static const void *field_of(const Directive *row, const void *base) {
    return (const char *)base + row->offset;
}

static bool is_same_list(const TextList *a, const TextList *b) {
    return slice_list_equal(a->at, a->count, b->at, b->count);
}

static bool is_same(const Directive *row, const void *a, const void *b) {
    const void *left = field_of(row, a), *right = field_of(row, b);
    switch (held_kind(row)) {
    case DIRECTIVE_BOOL:
        return *(const bool *)left == *(const bool *)right;
    case DIRECTIVE_INT:
    case DIRECTIVE_SIZE:
    case DIRECTIVE_DURATION:
    case DIRECTIVE_DURATION_TEXT:
        return *(const int64_t *)left == *(const int64_t *)right;
    case DIRECTIVE_TEXT:
        return slice_equal(*(const Slice *)left, *(const Slice *)right);
    case DIRECTIVE_TEXTS:
        return is_same_list(left, right);
    default:
        return true;
    }
}

static void write_list(Buf *out, const TextList *list) {
    buf_append_char(out, '[');
    for (size_t i = 0; i < list->count; i++) {
        if (i > 0)
            buf_append_char(out, ' ');
        buf_append(out, list->at[i]);
    }
    buf_append_char(out, ']');
}

static void write_held(Buf *out, const Directive *row, const void *base) {
    const void *field = field_of(row, base);
    switch (held_kind(row)) {
    case DIRECTIVE_BOOL:
        buf_append(out, *(const bool *)field ? LIT("true") : LIT("false"));
        break;
    case DIRECTIVE_INT:
    case DIRECTIVE_SIZE:
        buf_append_i64(out, *(const int64_t *)field);
        break;
    case DIRECTIVE_DURATION:
    case DIRECTIVE_DURATION_TEXT:
        duration_write(out, *(const int64_t *)field);
        break;
    case DIRECTIVE_TEXT:
        buf_append(out, *(const Slice *)field);
        break;
    case DIRECTIVE_TEXTS:
        write_list(out, field);
        break;
    default:
        break;
    }
}

/* Keeps the running value of an option that needs a restart. */
static void keep(const Directive *row, const void *old, void *now, Arena *arena) {
    const void *from = field_of(row, old);
    void *to = (char *)now + row->offset;
    switch (held_kind(row)) {
    case DIRECTIVE_BOOL:
        *(bool *)to = *(const bool *)from;
        break;
    case DIRECTIVE_TEXT:
        *(Slice *)to = arena_copy(arena, *(const Slice *)from);
        break;
    case DIRECTIVE_TEXTS: {
        const TextList *list = from;
        *(TextList *)to =
            (TextList){.at = slice_list_copy(arena, list->at, list->count), .count = list->count};
        break;
    }
    default:
        *(int64_t *)to = *(const int64_t *)from;
        break;
    }
}

static void compare_table(DirectiveTable table, const void *old, void *now, Arena *arena,
                          Buf *restart, Buf *changed) {
    for (size_t i = 0; i < table.count; i++) {
        const Directive *row = &table.rows[i];
        if ((row->kind == DIRECTIVE_WHAT_HANDLER_SAYS && row->field == NULL && !row->held) ||
            is_same(row, old, now))
            continue;
        if (row->field != NULL) {
            buf_printf(restart, "%s: old=", row->field);
            write_held(restart, row, old);
            buf_append_lit(restart, ", new=");
            write_held(restart, row, now);
            buf_append_char(restart, '\n');
            keep(row, old, now, arena);
            continue;
        }
        buf_append(changed, directive_name(row));
        buf_append_lit(changed, " = ");
        write_held(changed, row, now);
        buf_append_char(changed, '\n');
    }
}

static const ConfValue *find_value(const Options *options, const Directive *row) {
    if (options->conf == NULL)
        return NULL;
    for (const ConfValue *value = conf_root(options->conf)->list.first; value != NULL;
         value = value->next) {
        Slice names = slice_of_text(row->names), one;
        while (slice_cut(&names, '|', &one))
            if (slice_equal_ignoring_case(one, value->key))
                return value;
    }
    return NULL;
}

void options_compare_blocks(const Options *old, const Options *now, Buf *out_changed) {
    DirectiveTable table = options_top_table();
    Buf left = {0}, right = {0};

    for (size_t i = 0; i < table.count; i++) {
        const Directive *row = &table.rows[i];
        if (row->kind != DIRECTIVE_WHAT_HANDLER_SAYS || row->field != NULL)
            continue;
        const ConfValue *a = find_value(old, row), *b = find_value(now, row);
        buf_clear(&left);
        buf_clear(&right);
        if (a != NULL)
            conf_write_json(&left, a);
        if (b != NULL)
            conf_write_json(&right, b);
        if (slice_equal(buf_slice(&left), buf_slice(&right)))
            continue;
        buf_append(out_changed, directive_name(row));
        buf_append_char(out_changed, '\n');
    }
    buf_done(&left);
    buf_done(&right);
}

static bool is_account_limits_same(const AccountJetStreamOptions *x,
                                   const AccountJetStreamOptions *y) {
    return x->max_memory == y->max_memory && x->max_file == y->max_file &&
           x->max_streams == y->max_streams && x->max_consumers == y->max_consumers &&
           x->max_ack_pending == y->max_ack_pending &&
           x->memory_stream_max == y->memory_stream_max &&
           x->file_stream_max == y->file_stream_max &&
           x->max_bytes_required == y->max_bytes_required && x->dedup == y->dedup &&
           slice_equal(x->read_replicas, y->read_replicas);
}

bool options_keep_account_jetstream(const AccountOptions *a, const AccountOptions *b) {
    bool is_same = a->has_jetstream == b->has_jetstream && a->tier_set == b->tier_set &&
                   is_account_limits_same(&a->jetstream, &b->jetstream);
    for (size_t i = 0; i < CLAIM_TIERS && a->tier_set; i++)
        is_same = is_same && is_account_limits_same(&a->tiers[i], &b->tiers[i]);
    return is_same;
}

static bool is_limits_same(const JetStreamLimitsOptions *a, const JetStreamLimitsOptions *b) {
    return a->max_consumers_default == b->max_consumers_default &&
           a->max_ack_pending == b->max_ack_pending && a->max_ha_assets == b->max_ha_assets &&
           a->max_request_batch == b->max_request_batch &&
           a->duplicate_window_ns == b->duplicate_window_ns &&
           a->batch.max_msgs == b->batch.max_msgs &&
           a->batch.max_inflight_per_stream == b->batch.max_inflight_per_stream &&
           a->batch.max_inflight_total == b->batch.max_inflight_total &&
           a->batch.timeout_ns == b->batch.timeout_ns;
}

bool options_keep_jetstream(const Options *old, const Options *now) {
    const JetStreamServerOptions *a = &old->jetstream, *b = &now->jetstream;
    bool is_same = old->accounts.len == now->accounts.len && a->is_enabled == b->is_enabled &&
                   a->is_strict == b->is_strict && a->dedup == b->dedup &&
                   a->min_replicas == b->min_replicas && a->heal_after_ns == b->heal_after_ns &&
                   a->keys_without_quorum == b->keys_without_quorum &&
                   a->strict_reservations == b->strict_reservations &&
                   slice_equal(a->read_replicas, b->read_replicas) &&
                   a->max_cluster_level == b->max_cluster_level && a->max_memory == b->max_memory &&
                   a->max_file == b->max_file && is_limits_same(&a->limits, &b->limits) &&
                   is_same_list(&old->tags, &now->tags) && old->s3.is_open == now->s3.is_open &&
                   old->redis.is_open == now->redis.is_open &&
                   old->s3.keys_digest == now->s3.keys_digest &&
                   slice_equal(old->s3.public_account, now->s3.public_account);
    for (size_t i = 0; is_same && i < now->accounts.len; i++)
        is_same = options_keep_account_jetstream(&old->accounts.at[i], &now->accounts.at[i]);
    return is_same;
}

/* A reload rotates the key when prev_key is the one in use. The texts never show a key. */
static void compare_keys(const JetStreamServerOptions *old, JetStreamServerOptions *now,
                         Arena *arena, Buf *restart, Buf *changed) {
    if (slice_equal(old->key_mark, now->key_mark))
        return;
    if (old->key.len && now->key.len && slice_equal(old->key_mark, now->key_before_mark)) {
        buf_append_lit(changed, "key\n");
        return;
    }
    buf_printf(restart, "JetStreamKey: %s\n",
               old->key.len == 0   ? "a store is given its first key at a start"
               : now->key.len == 0 ? "a store keeps its key"
                                   : "prev_key is not the key in use");
    now->key_mark = arena_copy(arena, old->key_mark);
}

/* When the reload switches JetStream off, the store keeps its options and none is reported. */
static void compare_jetstream(const JetStreamServerOptions *old, JetStreamServerOptions *now,
                              Arena *arena, Buf *restart, Buf *changed) {
    Buf unsaid = {0};
    if (!old->is_open)
        return;
    now->is_open = true;
    bool is_said = now->is_enabled;
    compare_table(options_jetstream_table(), old, now, arena, is_said ? restart : &unsaid, changed);
    compare_keys(old, now, arena, is_said ? restart : &unsaid, changed);
    buf_done(&unsaid);
}

void options_compare(const Options *old, Options *now, Buf *out_restart, Buf *out_changed) {
    Arena *arena = now->arena;
    if (!slice_equal(old->system_account, now->system_account))
        now->accounts.at[ACCOUNT_SYSTEM].is_configured =
            old->accounts.at[ACCOUNT_SYSTEM].is_configured;
    compare_jetstream(&old->jetstream, &now->jetstream, arena, out_restart, out_changed);
    /* The top level has an option of JetStream's, too. */
    Options before = *old;
    before.jetstream = now->jetstream;
    compare_table(options_top_table(), &before, now, arena, out_restart, out_changed);
    compare_table(options_websocket_table(), &old->websocket, &now->websocket, arena, out_restart,
                  out_changed);
    compare_table(options_mqtt_table(), &old->mqtt, &now->mqtt, arena, out_restart, out_changed);
    compare_table(options_redis_table(), &old->redis, &now->redis, arena, out_restart, out_changed);
    compare_table(options_s3_table(), &old->s3, &now->s3, arena, out_restart, out_changed);
    compare_table(options_leafnodes_table(), &old->leafnodes, &now->leafnodes, arena, out_restart,
                  out_changed);
    compare_table(options_cluster_table(), &old->cluster, &now->cluster, arena, out_restart,
                  out_changed);
    compare_table(options_gateway_table(), &old->gateway, &now->gateway, arena, out_restart,
                  out_changed);
    feature_flags_compare(old, now, out_restart);
}
