/* What object_commit.c, which runs a commit, shares with the files that plan its transaction. */
#pragma once

#include "base/vec.h"
#include "io/timer.h"
#include "object/write/commit_queue.h"
#include "object/write/object_commit.h"
#include "stream/config/versioning.h"

#define RESULT(status) ((ObjectResult){(status), {0}})

typedef enum FormState {
    FORM_ABSENT,
    FORM_LIVE,
    FORM_ENDED,      /* the bucket's limits have removed chunks, so readers find no object */
    FORM_UNREADABLE, /* it can still be replaced or deleted */
    FORM_MARKER,     /* a delete marker that is a version */
} FormState;

/* The description on one subject of the name: that of a NameForm, or a version's. */
typedef struct Form {
    Slice subject;
    uint64_t seq; /* of its message, which may be a deleted description; 0: there is none */
    FormState state;
    ObjectInfo info; /* zeroed with FORM_ABSENT and FORM_UNREADABLE */
    AuthorText author;
} Form;

/* What a commit that lacks room has waited for. */
typedef enum RoomSearch { AWAITED_NOTHING, AWAITED_PURGES, AWAITED_SWEEP } RoomSearch;

typedef struct Commit {
    ObjectStep step, *owner;
    CommitTurn turn;
    ApiCall *call; /* NULL: a step has answered it */
    Stream *stream;
    ObjectCommit wanted;
    WriteReceipt receipt;
    Wait wait;
    Timer pause;
    unsigned tries;
    RoomSearch room_search;

    /* These last for one try. */
    Arena *arena;
    Versioning versioning;
    Form forms[NAME_FORMS]; /* those that the name has; the usual one is first */
    unsigned form_count, own_form, at;
    Form noncurrent; /* the one version besides the current one that it needs; may be zeroed */
    Slice released;  /* with versioning: the nuid of the version that it removes */
} Commit;

typedef VEC(TxnOp) TxnOps;

static inline Arena *commit_turn_arena(const Commit *commit) {
    return commit->stream->group.home->turn;
}

static inline const Form *commit_current(const Commit *commit) {
    const Form *newest = commit->forms;
    for (const Form *form = newest + 1; form < commit->forms + commit->form_count; form++)
        if (form->seq > newest->seq)
            newest = form;
    return newest;
}

static inline bool commit_is_of_client(const Commit *commit) {
    return commit->wanted.origin != FROM_S3 && commit->wanted.origin != FROM_RULE;
}

/* Where its writer puts a description. */
static inline const Form *commit_own_form(const Commit *commit) {
    return &commit->forms[commit->own_form];
}

/* ---- commit_plan.c ---- */

/* Adds no operation if it fails, or if there is nothing to store. */
ObjectResult commit_plan(Commit *commit, TxnOps *ops);
/* Operations that expect the sequence of form. */
TxnOp commit_expect(const Form *form);
TxnOp commit_describe(const Commit *commit, const Form *form, const ObjectInfo *info);
/* This describes a version that exists, which keeps its author when it is moved or tagged. */
TxnOp commit_describe_as(const Commit *commit, const Form *form, const ObjectInfo *info,
                         const AuthorText *author);
/* A deleted description that is no version, unless form is absent. */
TxnOp commit_delete_if_present(const Commit *commit, const Form *form);
/* That for each form. */
void commit_add_deletes(const Commit *commit, TxnOps *ops);
/* That for the other forms, and then op, so that watchers see the description on form last. */
void commit_add_current(const Commit *commit, const Form *form, TxnOp op, TxnOps *ops);
Slice commit_chunk_subject(const Commit *commit);

/* ---- commit_versions.c ---- */

/* Sets the subject of commit->noncurrent, if it needs one. False: ask again in the next turn. */
bool commit_find_noncurrent(Commit *commit);
/* The version that the commit names, or else the current one. In any bucket. */
const Form *commit_target(const Commit *commit);
/* The key's versions have come so fast that their times are ahead of the clock. */
bool commit_outruns_clock(const Commit *commit);
/* Makes info a new version on the subject of form. */
void commit_add_version(Commit *commit, const Form *form, ObjectInfo info, TxnOps *ops);
/* Adds a delete marker, or removes the version that the commit names. */
ObjectResult commit_delete_versioned(Commit *commit, TxnOps *ops);
