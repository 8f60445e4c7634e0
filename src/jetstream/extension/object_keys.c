#include "jetstream/extension/object_keys.h"

#include "object/bucket/list_walk.h"
#include "proto/json_members.h"
#include "stream/message/stream_wait.h"

/* A page ends when its text is larger, so that it fits a message. */
enum { PAGE_BYTES = 512 * 1024 };

static void write_entry(Buf *out, const ListEntry *entry) {
    buf_append(out, slice_ends_with(buf_slice(out), LIT("[")) ? LIT("{") : LIT(",{"));
    json_add_text(out, "key", entry->name);
    if (entry->kind != LIST_FOLDER) {
        json_add_u64(out, "seq", entry->seq);
        json_add_time(out, "time", entry->time_ns);
        json_add_u64(out, "size", entry->size);
        json_add_true_if(out, "link", entry->kind == LIST_LINK);
    }
    buf_append_char(out, '}');
}

static void answer(ApiCall *call, ObjectResult result, Slice packed, bool only_markers) {
    ListPage page;
    size_t passed = 0;
    Buf out;

    if (result.status != OBJECT_OK || !list_page_read(packed, call->home->turn, &page)) {
        api_reply_error(call, api_error(JSClusterNotAvailErr));
        return;
    }
    api_begin(call, &out);
    buf_append_lit(&out, ",\"keys\":[");
    for (; passed < page.count && out.len < PAGE_BYTES; passed++) {
        const ListEntry *entry = &page.entries[passed];
        if (!only_markers || (entry->kind == LIST_MARKER && !entry->is_noncurrent))
            write_entry(&out, entry);
    }
    buf_append_char(&out, ']');
    const bool has_more = page.has_more || passed < page.count;
    json_add_bool(&out, "more", has_more);
    if (has_more)
        json_add_text(&out, "last", page.entries[passed - 1].name);
    api_finish(call, &out);
}

static void on_objects(ApiCall *call, ObjectResult result, const ObjectMessage *page) {
    answer(call, result, page->body, false);
}

static void on_versions(ApiCall *call, ObjectResult result, const ObjectMessage *page) {
    answer(call, result, page->body, true);
}

void object_keys_answer(ApiCall *call, Stream *stream, const ObjectKeysQuery *query) {
    static const ListWalkOps of_objects = {on_objects, stream_end_call},
                             of_versions = {on_versions, stream_end_call};
    const ListQuery list = {.prefix = query->prefix,
                            .delimiter = query->folders ? LIT("/") : LIT(""),
                            .after = query->after,
                            .max =
                                query->limit < LIST_ENTRIES_MAX ? query->limit : LIST_ENTRIES_MAX,
                            .scope = query->deleted ? LIST_VERSIONS : LIST_CURRENT};

    list_walk_run(call, stream, list, query->deleted ? &of_versions : &of_objects);
}
