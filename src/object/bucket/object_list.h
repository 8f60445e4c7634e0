/* ObjectList: one page of a bucket's objects, in the byte order of their names. It shows every
 * write that was acknowledged before it was asked for. */
#pragma once

#include "object/object.h"

enum { LIST_ENTRIES_MAX = 1000 };

/* Sent between servers: the values stay. */
typedef enum ListScope {
    LIST_CURRENT = 0,
    LIST_VERSIONS,        /* of each name, newest first, with delete markers */
    LIST_TAGGED_VERSIONS, /* the same with their tags */
    LIST_SCOPES,
} ListScope;

typedef struct ListQuery {
    Slice prefix;
    /* A name that has it behind the prefix is not listed, but its folder is, once: the name up to
     * and with the delimiter. */
    Slice delimiter;
    Slice after;  /* only names and folders behind it */
    uint64_t max; /* LIST_ENTRIES_MAX at most */
    ListScope scope;
    uint64_t after_version; /* 0, or an id or number: the older versions of `after` come first */
} ListQuery;

/* Sent between servers: the values stay. */
typedef enum ListKind {
    LIST_OBJECT = 0,
    LIST_FOLDER,
    LIST_LINK, /* with the facts of its target; as an empty object if the user cannot read that */
    LIST_MARKER,
    LIST_KINDS,
} ListKind;

typedef struct ListEntry {
    ListKind kind;
    Slice name, etag;
    uint64_t size;
    int64_t time_ns;
    DigestKind checksum;
    bool is_checksum_composite;
    /* In a listing of versions. A leader below level 10 leaves them zeroed. */
    uint64_t version_id, version, seq;
    bool is_noncurrent;
    ObjectPairs tags;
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
