/* SubjectInterest: all interest in one subject when it is more than one subscription: own ones,
 * queue groups, and what other workers have, as counts. */
#pragma once

#include <stdint.h>

#include "bus/bus.h"
#include "bus/ref_table.h"

/* Private flags of a Sub. */
enum {
    SUB_LOCAL = 1,     /* other workers do not know it */
    SUB_GONE = 2,      /* removed, freed when the fan-out that may still see it is over */
    SUB_REPORTED = 4,  /* its congestion was reported to another worker */
    SUB_FILTERED = 8,  /* its port's denials apply to some of its messages */
    SUB_SERVER = 16,   /* of another server */
    SUB_SHADOW = 32,   /* stands for a subscription of an importer: shadow.h */
    SUB_SHADOWED = 64, /* has shadows */
    SUB_IMPORT = 128,  /* takes requests or responses to another account: service.h */
    SUB_LINKED = SUB_SHADOW | SUB_IMPORT,
};

/* Lies behind the texts of a subscription that an import has made. */
typedef struct SubLink {
    struct Import *import; /* NULL: it takes responses */
    Sub *original, *next;  /* of a shadow; next has the same original */
    Shared *denials;       /* of a shadow; owned */
} SubLink;

static inline size_t sub_link_offset(size_t text_len) {
    return (offsetof(Sub, text) + text_len + 7) & ~(size_t)7;
}
static inline const SubLink *sub_link(const Sub *sub) {
    return (const void *)((const char *)sub +
                          sub_link_offset((size_t)sub->subject_len + sub->queue_len));
}

/* Own subscriptions; while a fan-out runs, removed ones leave NULL behind. Those of other servers
 * are the first ones. */
typedef struct SubSet {
    Sub **at;
    uint32_t len, cap, holes, servers;
} SubSet;

/* Subscriptions of one worker with the same denials. */
typedef struct WorkerCount {
    uint32_t worker, count; /* count > 0 */
    Shared *denials;        /* owned; NULL = none */
} WorkerCount;

typedef struct RemoteSet {
    WorkerCount *at;
    uint32_t len;
    uint32_t total;
    uint32_t filtered; /* how many of total have denials */
} RemoteSet;

typedef struct SubjectInterest SubjectInterest;

typedef struct QueueGroup {
    SubjectInterest *interest;
    SubSet members;
    RemoteSet remote;
    uint32_t aside; /* the last so many members are of ports that leave; 0 after each change */
    uint32_t index; /* in interest->groups */
    uint32_t name_hash;
    uint16_t name_len;
    char name[];
} QueueGroup;

struct SubjectInterest {
    SubSet plain;
    RemoteSet remote;
    QueueGroup **groups;
    Map *groups_by_name; /* NULL until there have been many */
    uint32_t group_count, group_cap;
    bool is_dirty; /* has holes, waits to be settled */
    uint16_t subject_len;
    char subject[];
};

/* One subject and queue that one other worker wants, without denials, and nobody else. */
typedef struct Remote {
    uint32_t count;
    uint16_t worker;
    uint16_t subject_len, queue_len;
    char text[]; /* subject, queue */
} Remote;

SubjectInterest *subject_interest_new(Slice subject);
/* Frees the groups too, not the subscriptions. */
void subject_interest_free(SubjectInterest *entry);

void subject_interest_add_sub(SubjectInterest *entry, Sub *sub);
/* leave_hole: a fan-out is running. */
void subject_interest_remove_sub(SubjectInterest *entry, Sub *sub, bool leave_hole);
/* queue empty = plain. denials may be NULL. */
void subject_interest_change_remote(SubjectInterest *entry, Slice queue, unsigned worker,
                                    Shared *denials, int64_t delta);
/* Closes holes, drops empty groups. */
void subject_interest_settle(SubjectInterest *entry);
bool subject_interest_is_empty(const SubjectInterest *entry);
/* NULL when there is none. */
QueueGroup *subject_interest_find_group(const SubjectInterest *entry, Slice name);
/* Moves the members whose ports are leaving to the end, and counts them in aside. */
void queue_group_set_leaving_aside(QueueGroup *group);

Remote *remote_new(Slice subject, Slice queue, unsigned worker, uint32_t count);

/* The entry of a sub whose set is not NULL. */
static inline SubjectInterest *sub_subject_interest(const Sub *sub) {
    return sub->queue_len ? ((QueueGroup *)sub->set)->interest : sub->set;
}
static inline Slice subject_interest_subject(const SubjectInterest *entry) {
    return slice_from(entry->subject, entry->subject_len);
}
static inline Slice queue_group_name(const QueueGroup *group) {
    return slice_from(group->name, group->name_len);
}
static inline Slice remote_subject(const Remote *remote) {
    return slice_from(remote->text, remote->subject_len);
}
static inline Slice remote_queue(const Remote *remote) {
    return slice_from(remote->text + remote->subject_len, remote->queue_len);
}
static inline uint32_t sub_set_count(const SubSet *set) {
    return set->len - set->holes;
}
static inline Slice ref_subject(Ref ref) {
    switch (ref_kind(ref)) {
    case REF_SUB:
        return sub_subject(ref_ptr(ref));
    case REF_SUBJECT:
        return subject_interest_subject(ref_ptr(ref));
    default:
        return remote_subject(ref_ptr(ref));
    }
}
/* NULL: it may have all that its subject covers. */
static inline Shared *sub_denials(const Sub *sub) {
    if (!(sub->flags & SUB_FILTERED))
        return NULL;
    return sub->flags & SUB_SHADOW ? sub_link(sub)->denials : sub->port->denials;
}
/* The plain subscriptions to a subject, or one queue group of it, whatever kind of Ref they lie
 * behind. */
typedef struct Receivers {
    Slice queue;     /* empty: the plain ones */
    Sub *const *own; /* of this worker; removed ones are NULL */
    uint32_t own_len, own_count;
    uint32_t own_servers;      /* how many of own_len, the first ones, are of other servers */
    const WorkerCount *remote; /* of others */
    uint32_t remote_len, remote_total;
    Sub *only; /* private, like the next: what a Ref without SubjectInterest points to */
    WorkerCount only_remote;
} Receivers;

/* for (uint32_t i = 0; ref_next_receivers(ref, &i, &receivers);)   Sets without any are left out.
 */
bool ref_next_receivers(Ref ref, uint32_t *at, Receivers *out);

/* The set of that queue alone; false: it has nobody. */
bool ref_find_receivers(Ref ref, Slice queue, Receivers *out);

uint32_t queue_hash(Slice name);
