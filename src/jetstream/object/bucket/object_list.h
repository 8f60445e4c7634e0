/* ObjectList: one page of a bucket's objects, in the byte order of their names. It shows every
 * write that was acknowledged before it was asked for. */
#pragma once

#include "jetstream/object/object.h"

enum { LIST_ENTRIES_MAX = 1000 };

typedef struct ListQuery {
    Slice prefix;
    /* A name that has it behind the prefix is not listed, but its folder is, once: the name up to
     * and with the delimiter. */
    Slice delimiter;
    Slice after;  /* only names and folders behind it */
    uint64_t max; /* LIST_ENTRIES_MAX at most */
} ListQuery;

/* Sent between servers: the values stay. */
typedef enum ListKind {
    LIST_OBJECT = 0,
    LIST_FOLDER,
    LIST_LINK, /* with the facts of its target; as an empty object if the user cannot read that */
    LIST_KINDS,
} ListKind;

typedef struct ListEntry {
    ListKind kind;
    Slice name, etag;
    uint64_t size;
    int64_t time_ns;
    DigestKind checksum;
    bool is_checksum_composite;
} ListEntry;

typedef struct ListPage {
    ListEntry *entries;
    size_t count;
    bool has_more;
} ListPage;

typedef struct ObjectList ObjectList;
/* page lives as long as the list. */
typedef void ObjectListDone(void *cookie, ObjectResult result, const ListPage *page);

/* Copies the query. NULL: the user may not list. */
ObjectList *object_list_open(const ObjectAccess *access, ObjectRight right, const ListQuery *query,
                             ObjectListDone *done, void *cookie);
/* NULL-safe. */
void object_list_free(ObjectList *list);
