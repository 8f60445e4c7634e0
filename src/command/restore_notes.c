#include "command/restore_notes.h"

#include "base/sort.h"
#include "object/version/expiry_pass.h"
#include "proto/json_members.h"

enum { NAMED_MAX = 100 }; /* JSON has the others */

typedef struct Named {
    Slice account, name;
} Named;
typedef VEC(Named) NamedList;

static int by_name(const void *a, const void *b) {
    return slice_compare(((const Named *)a)->name, ((const Named *)b)->name);
}

static void write_json(Buf *out, const char *member, const NamedList *list) {
    json_add_name(out, member);
    buf_append_char(out, '[');
    for (size_t i = 0; i < list->len; i++) {
        buf_append(out, i ? LIT(",{") : LIT("{"));
        json_add_text(out, "account", list->at[i].account);
        json_add_text(out, "name", list->at[i].name);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

static void write_text(Buf *out, const NamedList *list) {
    for (size_t i = 0; i < list->len && i < NAMED_MAX; i++) {
        buf_append_lit(out, "  ");
        json_go_quote(out, list->at[i].account);
        buf_append_lit(out, " > ");
        json_go_quote(out, list->at[i].name);
        buf_append_char(out, '\n');
    }
    if (list->len > NAMED_MAX)
        buf_printf(out, "  and %zu more, which --json names\n", list->len - NAMED_MAX);
}

void restore_notes_write(Buf *out, const StoreSummary *summary, bool is_json) {
    NamedList keys = {0}, buckets = {0};
    const StoredKey *key;
    size_t held = 0;
    if (summary->is_locked)
        return;
    for (size_t at = 0; (key = key_table_next(&summary->s3_keys, &at)) != NULL;)
        vec_push(&keys, ((Named){key->account, key->name}));
    sort_vec(&keys, by_name);
    for (size_t i = 0; i < summary->streams.len; i++) {
        const StreamSummary *stream = summary->streams.at[i];
        if (!store_summary_holds(summary, stream, summary->store))
            continue;
        held++;
        if (stream->has_lifecycle_rules)
            vec_push(&buckets, ((Named){stream->account, stream->name}));
    }
    if (is_json) {
        write_json(out, "s3_keys", &keys);
        write_json(out, "paused_rules", &buckets);
    } else {
        buf_printf(out, "streams on this server: %zu\n", held);
        if (keys.len)
            buf_append_lit(
                out, "these keys are valid; revoke again any that you revoked after that point:\n");
        write_text(out, &keys);
        if (buckets.len)
            buf_printf(out,
                       "the lifecycle rules of these buckets are paused for %d hours, or until you "
                       "change them:\n",
                       RULES_PAUSED_HOURS);
        write_text(out, &buckets);
    }
    vec_done(&keys);
    vec_done(&buckets);
}
