/* Repair: what the repair commands share. Each looks at the cluster, says what would be lost, asks,
 * sends its request, and then waits until it sees the effect. */
#pragma once

#include "admin/admin_connect.h"

typedef enum RepairEnd { REPAIR_DONE, REPAIR_INCOMPLETE, REPAIR_NOT_DONE } RepairEnd;

enum {
    REPAIR_POLL_MS = 250,
    REPAIR_PROGRESS_MS = 10 * 1000, /* between two lines that tell of a long wait */
    REPAIR_STUCK_MS = 60 * 1000,    /* a wait ends after so long without progress */
    REPAIR_LINES_MAX = 20,          /* further streams are only counted */
};

enum { CODE_STREAM_OFFLINE = 10118, CODE_DATA_LOST = 10194 };

typedef struct Repair {
    const Arguments *arguments;
    Admin admin;
    json_t *view; /* the last answer to CLUSTERZ; NULL: none */
} Repair;

typedef RepairEnd RepairRun(Repair *repair);

/* Runs it, prints admin.error after REPAIR_NOT_DONE, and closes the connection. */
int repair_run(const Arguments *arguments, RepairRun *run);
/* Sets admin.error, and returns REPAIR_NOT_DONE. */
RepairEnd repair_fail(Repair *repair, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* False: --dry-run or the operator's answer ends the command with *out_end. action: "rescue it". */
bool repair_confirm(Repair *repair, const char *action, RepairEnd *out_end);
/* The name can be a token of a subject. what: "stream". */
bool repair_check_name(Repair *repair, const char *what, const char *name);

/* ---- as a user of the stream's account ---- */

/* Connects, and fails if --account names another account than that of the login. out_account gets
 * that name, or nothing if it is not known. */
bool repair_connect_to_account(Repair *repair, Buf *out_account);
/* One STREAM.INFO. The caller owns the answer; NULL: side.code and admin.error say why. */
json_t *repair_stream_info(Repair *repair, const char *stream);
/* Prints what the stream has when it answers again. False: it has not in REPAIR_STUCK_MS. */
bool repair_await_stream(Repair *repair, const char *stream);

/* ---- as the system user ---- */

/* Connects and looks. Fails for a single server, and without a meta leader. */
bool repair_connect_to_cluster(Repair *repair);
/* Replaces the view, by that of the meta leader if it answers: others may lag behind a request. */
bool repair_look(Repair *repair);
/* This looks after a pause, for loops. It rides out failures for REPAIR_STUCK_MS. */
bool repair_look_again(Repair *repair);
/* A system request to one of the view's servers. The caller owns the answer; NULL: none. */
json_t *repair_ask_server(Repair *repair, const char *name, const char *verb);
/* Waits until an evacuated server has no replicas, and prints the result. It has no time limit
 * while a replica moves, as a large one may take hours. */
RepairEnd evacuate_await_empty(Repair *repair, const char *name);

/* The following borrow from the view. NULL: there is none. */
json_t *view_cluster(const json_t *view);
/* list: such as "servers" or "streams". */
json_t *view_list(const json_t *view, const char *list);
json_t *view_server(const json_t *view, const char *name);
/* In "streams" or "moves". */
json_t *view_find(const json_t *view, const char *list, const char *account, const char *stream);
/* The stream is an entry of the view. The result is one of its awaited servers in that state. */
const char *view_awaited_server(const json_t *stream, const char *state);

/* An entry of "moves" can go on if it has a leader, and no server that it needs is away. */
bool view_move_can_go_on(const json_t *view, const json_t *move);
bool view_has_leader(const json_t *view);
/* The entry is a server or a stream. */
bool view_state_is(const json_t *entry, const char *state);
/* Fails with the names of the servers. */
RepairEnd repair_fail_without_server(Repair *repair, const char *name);
