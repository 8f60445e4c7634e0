#include "object/bucket/object_list.h"

#include "base/mem.h"
#include "object/bucket/list_walk.h"
#include "object/read/object_reader.h"

struct ObjectList {
    ObjectCall call;
    const ObjectAccess *access;
    ObjectListDone *done;
    void *cookie;
    Arena *arena;
    ListPage page;
    size_t link_at;       /* the links before this entry are followed */
    ObjectReader *reader; /* of that one; may be NULL */
};

static void follow_links(ObjectList *list);

/* A listing and a read must agree on the size, or tools report a corrupt transfer. */
static void on_target(void *cookie, ObjectResult result, const ObjectInfo *info,
                      ObjectRange range) {
    ObjectList *list = cookie;
    ListEntry *entry = &list->page.entries[list->link_at++];

    (void)range;
    if (result.status == OBJECT_OK) {
        entry->etag = arena_copy(list->arena, info->etag);
        entry->size = info->size;
        entry->time_ns = info->time_ns;
        entry->checksum = info->checksum.kind;
        entry->is_checksum_composite = info->checksum.is_composite;
    }
    object_reader_free(list->reader);
    list->reader = NULL;
    if (result.status == OBJECT_NOT_DONE)
        list->done(list->cookie, (ObjectResult){OBJECT_NOT_DONE}, NULL);
    else
        follow_links(list);
}

static void follow_links(ObjectList *list) {
    static const ObjectReaderOps ops = {.on_open = on_target};
    const ListPage *page = &list->page;

    while (list->link_at < page->count && (page->entries[list->link_at].kind != LIST_LINK ||
                                           page->entries[list->link_at].is_noncurrent))
        list->link_at++;
    if (list->link_at == page->count)
        list->done(list->cookie, (ObjectResult){OBJECT_OK}, page);
    else
        list->reader = object_reader_open(list->access, MAY_GET, page->entries[list->link_at].name,
                                          (ObjectRange){RANGE_NONE}, &ops, list);
}

static void on_page(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    ObjectList *list = CONTAINER_OF(call, ObjectList, call);

    if (result.status != OBJECT_OK)
        list->done(list->cookie, result, NULL);
    else if (!list_page_read(arena_copy(list->arena, answer->body), list->arena, &list->page))
        list->done(list->cookie, (ObjectResult){OBJECT_CORRUPT}, NULL);
    else
        follow_links(list);
}

ObjectList *object_list_open(const ObjectAccess *access, ObjectRight right, const ListQuery *query,
                             ObjectListDone *done, void *cookie) {
    Buf body = {0};

    if (!object_is_permitted(access, right, query->prefix))
        return NULL;
    ObjectList *list = mem_alloc(sizeof *list);
    *list = (ObjectList){.call.done = on_page,
                         .access = access,
                         .done = done,
                         .cookie = cookie,
                         .arena = arena_new_small()};
    list_query_write(&body, query);
    object_call_send(&list->call, access, &LIST_VERB, &(ObjectMessage){.body = buf_slice(&body)});
    buf_done(&body);
    return list;
}

void object_list_free(ObjectList *list) {
    if (!list)
        return;
    object_call_cancel(&list->call);
    object_reader_free(list->reader);
    arena_free(list->arena);
    mem_free(list);
}
