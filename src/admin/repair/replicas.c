/* holdwater cancel-move and holdwater scale: the requests of the system user that change the
 * replicas of one stream, in any account. */
#include <string.h>

#include "admin/repair/repair.h"
#include "admin/repair/repair_commands.h"
#include "cli/printable.h"

/* It has no time limit while the stream serves and waits for no server, as a copy may take hours.
 */
static RepairEnd await_end_of_move(Repair *repair, const char *account, const char *stream) {
    int64_t working_ms = nats_Now(), shown_ms = working_ms;

    while (repair_look_again(repair)) {
        const json_t *move = view_find(repair->view, "moves", account, stream);
        const int64_t now_ms = nats_Now();
        if (view_has_leader(repair->view) && !move)
            return REPAIR_DONE;
        if (view_has_leader(repair->view) && view_move_can_go_on(repair->view, move))
            working_ms = now_ms;
        if (now_ms - working_ms > REPAIR_STUCK_MS) {
            (void)puts("The change was accepted, but waits for a server. See `holdwater status`.");
            return REPAIR_INCOMPLETE;
        }
        if (now_ms - shown_ms >= REPAIR_PROGRESS_MS) {
            (void)puts("The replicas are still changing. Ctrl-C is safe: that goes on.");
            shown_ms = now_ms;
        }
    }
    return REPAIR_NOT_DONE;
}

/* ---- cancel-move ---- */

/* The caller owns the move. NULL: admin.error says why. */
static json_t *find_move(Repair *repair, const char *stream) {
    const char *account = flag_text(repair->arguments, "account");
    json_t *move, *found = NULL;
    size_t i;

    json_array_foreach(view_list(repair->view, "moves"), i, move) {
        if (strcmp(text_of(move, "stream"), stream) != 0 ||
            (account && strcmp(text_of(move, "account"), account) != 0))
            continue;
        if (found) {
            (void)repair_fail(repair, "%s is being moved in %s and in %s: add --account", stream,
                              text_of(found, "account"), text_of(move, "account"));
            return NULL;
        }
        found = move;
    }
    if (!found)
        (void)repair_fail(repair,
                          "no stream \"%s\" is being moved. `holdwater status` lists the "
                          "moves",
                          stream);
    return json_incref(found);
}

static RepairEnd cancel_move(Repair *repair) {
    const char *stream = repair->arguments->words.at[0];
    json_auto_t *move = repair_connect_to_cluster(repair) ? find_move(repair, stream) : NULL;
    const char *account = text_of(move, "account"), *from = text_of(move, "from");
    const char *to = text_of(move, "to");
    RepairEnd end;

    if (!move)
        return REPAIR_NOT_DONE;
    print_safely(stdout,
                 "%s > %s is being moved%s%s%s%s.\n"
                 "The old replicas stay, and the unfinished copy is deleted. No message is lost.\n",
                 account, stream, from[0] ? " from " : "", from, to[0] ? " to " : "", to);
    if (!repair_confirm(repair, "cancel the move", &end))
        return end;
    if (!succeeded(side_call(&repair->admin.side, NULL, "ACCOUNT.STREAM.CANCEL_MOVE.%s.%s", account,
                             stream)))
        return REPAIR_NOT_DONE;
    end = await_end_of_move(repair, account, stream);
    if (end == REPAIR_DONE)
        (void)puts("Done: the move is taken back.");
    return end;
}

/* ---- scale ---- */

static RepairEnd scale(Repair *repair) {
    const char *stream = repair->arguments->words.at[0];
    const char *account = flag_text(repair->arguments, "account");
    long long replicas = 0;
    RepairEnd end;

    (void)flag_number(repair->arguments, "replicas", 1, REPLICAS_MAX, &replicas);
    if (!repair_check_name(repair, "a stream", stream) || !repair_connect_to_cluster(repair))
        return REPAIR_NOT_DONE;
    if (!account)
        account = repair->admin.app_account;
    if (!account)
        return repair_fail(repair, "name the stream's account with --account");
    if (!repair_check_name(repair, "an account", account))
        return REPAIR_NOT_DONE;
    print_safely(stdout,
                 "%s > %s gets %lld replica%s, whatever min_replicas says. No message is lost.\n",
                 account, stream, replicas, replicas == 1 ? "" : "s");
    if (replicas < 3)
        (void)printf("It then stops while a server with a replica is down%s.\n",
                     replicas == 1 ? ", and is lost with that disk" : "");
    if (!repair_confirm(repair, "scale it", &end))
        return end;
    if (!succeeded(side_call(&repair->admin.side, json_pack("{sI}", "replicas", replicas),
                             "ACCOUNT.STREAM.SCALE.%s.%s", account, stream)))
        return REPAIR_NOT_DONE;
    end = await_end_of_move(repair, account, stream);
    if (end != REPAIR_DONE)
        return end;
    const json_t *trouble = view_find(repair->view, "streams", account, stream);
    if (trouble && json_array_size(json_object_get(trouble, "waits_for")) == 0 &&
        number_of(trouble, "current") < replicas) {
        print_safely(stdout, "It is scaled, but %s. %s\n", text_of(trouble, "cause"),
                     text_of(trouble, "remedy"));
        return REPAIR_INCOMPLETE;
    }
    (void)puts("Done.");
    return REPAIR_DONE;
}

int cancel_move_command_run(const Arguments *arguments) {
    return repair_run(arguments, cancel_move);
}

int scale_command_run(const Arguments *arguments) {
    long long replicas;

    if (!flag_number(arguments, "replicas", 1, REPLICAS_MAX, &replicas))
        return EXIT_USAGE;
    return repair_run(arguments, scale);
}
