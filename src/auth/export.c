#include "auth/export.h"

#include "proto/subject.h"

/* found may be NULL. */
static const ExportOptions *narrower(const ExportOptions *found, const ExportOptions *one) {
    return found == NULL || subject_is_subset(one->subject, found->subject) ? one : found;
}

const ExportOptions *exports_find(ExportList exports, bool is_service, Slice subject) {
    const ExportOptions *found = NULL;
    for (size_t i = 0; i < exports.count; i++)
        if (exports.at[i].is_service == is_service &&
            subject_is_subset(subject, exports.at[i].subject))
            found = narrower(found, &exports.at[i]);
    return found;
}

const ExportOptions *exports_find_indexed(ExportList exports, ExportIndex *index, bool is_service,
                                          Slice subject) {
    const ExportOptions *found = NULL;
    for (; index->count < exports.count; index->count++)
        subject_tree_add(&index->subjects, exports.at[index->count].subject, index->count);
    Positions covering = subject_tree_covering(&index->subjects, subject);
    for (size_t i = 0; i < covering.len; i++)
        if (exports.at[covering.at[i]].is_service == is_service)
            found = narrower(found, &exports.at[covering.at[i]]);
    vec_done(&covering);
    return found;
}

void export_index_done(ExportIndex *index) {
    subject_tree_done(&index->subjects);
    index->count = 0;
}

static bool is_activated(const ExportOptions *export, Slice importer, const Activation *activation,
                         int64_t now_s) {
    for (size_t i = 0; i < export->revocation_count; i++) {
        const Revocation *one = &export->revocations[i];
        if ((slice_equal(one->key, importer) || slice_equal(one->key, LIT("*"))) &&
            one->until_s >= activation->issued_s)
            return false;
    }
    return activation->issuer.len > 0 && activation->not_before_s <= now_s &&
           (activation->expires_s == 0 || activation->expires_s > now_s);
}

bool export_admits(const ExportOptions *export, Slice importer, const ImportOptions *import,
                   int64_t now_s) {
    if (export->account_position > 0) {
        Slice token = subject_token(import->remote, (size_t)(export->account_position - 1));
        return slice_equal(token, importer) && !subject_has_wildcard(token);
    }
    if (export->needs_activation)
        return is_activated(export, importer, &import->activation, now_s);
    for (size_t i = 0; i < export->account_count; i++)
        if (slice_equal(export->accounts[i], importer))
            return true;
    return export->account_count == 0;
}

bool export_has_valid_position(const ExportOptions *export) {
    int64_t position = export->account_position;
    return position == 0 ||
           (position > 0 &&
            slice_equal(subject_token(export->subject, (size_t)position - 1), LIT("*")));
}

Slice import_prefixed(Slice prefix, Slice subject, Arena *arena) {
    Buf text = {0};
    buf_append(&text, prefix);
    if (!slice_ends_with(prefix, LIT(".")))
        buf_append_char(&text, '.');
    buf_append(&text, subject);
    Slice copy = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return copy;
}
