#include "admin/bucket/key_page.h"

#include "proto/base64.h"
#include "proto/json.h"
#include "proto/json_subject.h"
#include "proto/timefmt.h"

static Slice inside(Slice quoted) {
    return quoted.len < 2 ? LIT("") : slice_from(quoted.ptr + 1, quoted.len - 2);
}

static Slice subject_of(KeyPage *page, Slice quoted) {
    return json_subject_of(json_unescape(inside(quoted), page->arena), page->arena);
}

/* The server writes a valid U+FFFD as it is. */
static bool is_garbled(Slice quoted) {
    const Slice escape = LIT("\\ufffd");

    for (size_t at = slice_find(quoted, '\\'); at < quoted.len; at = slice_find(quoted, '\\')) {
        if (slice_starts_with(slice_from_at(quoted, at), escape) &&
            !json_subject_has_digits(slice_from_at(quoted, at + escape.len)))
            return true;
        quoted = slice_from_at(quoted, at + 2);
    }
    return false;
}

bool key_page_parse(KeyPage *page, Slice text) {
    Slice name, value, more = {0};

    if (!slice_starts_with(text, LIT("{")) || json_check(text, &(size_t){0}, false, NULL) != OK)
        return false;
    if (!page->arena)
        page->arena = arena_new();
    page->keys = page->last = (Slice){0};
    page->at = 0;
    for (size_t at = 0; json_next_member(text, &at, &name, &value);)
        if (slice_equal(name, LIT("keys")))
            page->keys = value;
        else if (slice_equal(name, LIT("more")))
            more = value;
        else if (slice_equal(name, LIT("last")))
            page->last = value;
    page->has_more = slice_equal(more, LIT("true"));
    return slice_starts_with(page->keys, LIT("[")) && more.len;
}

static bool read_member(KeyPage *page, KeyEntry *entry, Slice name, Slice value) {
    if (slice_equal(name, LIT("key"))) {
        entry->subject = subject_of(page, value);
        entry->is_garbled = is_garbled(value);
    } else if (slice_equal(name, LIT("seq"))) {
        return slice_parse_u64(value, &entry->revision) == OK;
    } else if (slice_equal(name, LIT("value"))) {
        return base64_read(&page->value, inside(value)) == OK;
    } else if (slice_equal(name, LIT("hdrs"))) {
        return base64_read(&page->headers, inside(value)) == OK;
    } else if (slice_equal(name, LIT("expires"))) {
        return time_parse(inside(value), &entry->expires_ns) == OK;
    } else if (slice_equal(name, LIT("deleted"))) {
        entry->is_marker = true;
    } else if (slice_equal(name, LIT("damaged"))) {
        entry->is_damaged = true;
    }
    return true;
}

Status key_page_next(KeyPage *page, KeyEntry *out_entry) {
    KeyEntry entry = {0};
    Slice object, name, value;

    if (!json_next_element(page->keys, &page->at, &object))
        return ERR_NOT_FOUND;
    bool is_good = slice_starts_with(object, LIT("{"));
    arena_reset(page->arena);
    buf_clear(&page->headers);
    buf_clear(&page->value);
    for (size_t at = 0; is_good && json_next_member(object, &at, &name, &value);)
        is_good = read_member(page, &entry, name, value);
    if (!is_good || !entry.subject.len)
        return ERR_CORRUPT;
    entry.headers = buf_slice(&page->headers);
    entry.value = buf_slice(&page->value);
    *out_entry = entry;
    return OK;
}

KeyEntry key_page_last(KeyPage *page) {
    return (KeyEntry){.subject = subject_of(page, page->last),
                      .is_garbled = is_garbled(page->last)};
}

void key_page_done(KeyPage *page) {
    buf_done(&page->headers);
    buf_done(&page->value);
    arena_free(page->arena);
}
