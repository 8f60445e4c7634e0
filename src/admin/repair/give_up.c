/* holdwater give-up: ends the wait for a server, by STREAM.PEER.REMOVE for one stream, or by
 * SERVER.REMOVE for a server that was lost with its region, or removed while it was silent. */
#include <string.h>

#include "admin/repair/repair.h"
#include "admin/repair/repair_commands.h"
#include "cli/printable.h"

enum {
    CODE_NOT_A_MEMBER = 10044,
    CODE_NO_OTHER_SERVER = 10075,
    REFUSED_MS = 15 * 1000, /* the meta leader refuses until the new store has joined */
};

typedef struct Target {
    const char *stream, *server; /* server NULL: not given */
    Buf account, name;           /* name: "APP > ORDERS" */
} Target;

/* The operator's folder has the system user too. With any other login there is no view. */
static void look_as_system(Repair *repair) {
    Repair system = {repair->arguments, admin_from_flags(repair->arguments, "holdwater give-up")};

    if (repair->admin.operator_dir && admin_connect(&system.admin, ADMIN_SYSTEM) &&
        repair_look(&system))
        repair->view = system.view;
    admin_close(&system.admin);
}

static bool remove_peer(Repair *repair, const Target *target) {
    Side *side = &repair->admin.side;

    for (const int64_t end_ms = nats_Now() + REFUSED_MS;; nats_Sleep(REPAIR_POLL_MS)) {
        if (succeeded(side_call(side, json_pack("{ss}", "peer", target->server),
                                "STREAM.PEER.REMOVE.%s", target->stream)))
            return true;
        if (side->code != CODE_NO_OTHER_SERVER || nats_Now() > end_ms)
            return false;
    }
}

/* A server that is only offline may have the only copy, so the meta leader would wait for it. */
static bool find_lost_store(Repair *repair, Target *target) {
    const char *name = buf_text(&target->name);
    const json_t *stream =
        view_find(repair->view, "streams", buf_text(&target->account), target->stream);
    const char *lost = view_awaited_server(stream, "other_store");
    Side *side = &repair->admin.side;

    if (!stream)
        return target->server ||
               side_fail(side, "add the server whose store is lost: `holdwater status` names it");
    if (!lost)
        return side_fail(side, "%s waits for no store that was replaced: %s. %s", name,
                         text_of(stream, "cause"), text_of(stream, "remedy"));
    if (number_of(stream, "replicas") > 1)
        return side_fail(side, "%s has several replicas: run `holdwater rescue`", name);
    if (target->server && strcmp(target->server, lost) != 0)
        return side_fail(side, "%s waits for the store of %s, not of %s", name, lost,
                         target->server);
    target->server = lost;
    return true;
}

static RepairEnd begin_empty(Repair *repair, Target *target) {
    RepairEnd end;

    look_as_system(repair);
    if (!find_lost_store(repair, target))
        return REPAIR_NOT_DONE;
    print_safely(
        stdout,
        "%s waits for the store of %s.\n"
        "It begins empty: all its messages and consumers are lost. Starting the server with\n"
        "that store instead would lose nothing.\n",
        buf_text(&target->name), target->server);
    if (!repair_confirm(repair, "give its messages up", &end))
        return end;
    if (!remove_peer(repair, target))
        return REPAIR_NOT_DONE;
    if (!repair_await_stream(repair, target->stream))
        return repair_fail(
            repair,
            "the stream is still offline. It begins empty only when %s has come back "
            "with another store, or was removed. See `holdwater status`",
            target->server);
    return REPAIR_DONE;
}

static RepairEnd free_name(Repair *repair, Target *target) {
    const char *name = buf_text(&target->name);
    Side *side = &repair->admin.side;
    RepairEnd end;

    if (!target->server)
        return repair_fail(repair,
                           "%s does not exist. If it was deleted and keeps its name, add "
                           "the server that cannot be reached",
                           name);
    print_safely(
        stdout,
        "%s does not exist. If it was deleted while %s could not be reached, this frees\n"
        "its name and subjects. Make sure that the server is down: if it is only cut off, it\n"
        "goes on acknowledging writes to the deleted stream, and those are lost.\n",
        name, target->server);
    if (!repair_confirm(repair, "free the name", &end))
        return end;
    if (!remove_peer(repair, target))
        return side->code == CODE_NO_STREAM && !side->is_repeated
                   ? repair_fail(repair, "no deleted stream %s waits for %s", name, target->server)
                   : REPAIR_NOT_DONE;
    print_safely(stdout, "Done: %s can be created again.\n", name);
    return REPAIR_DONE;
}

static RepairEnd give_up_target(Repair *repair, Target *target) {
    Side *side = &repair->admin.side;

    if (!repair_check_name(repair, "a stream", target->stream) ||
        !repair_connect_to_account(repair, &target->account))
        return REPAIR_NOT_DONE;
    buf_printf(&target->name, "%s%s%s", buf_text(&target->account),
               target->account.len ? " > " : "", target->stream);
    if (succeeded(side_call(side, NULL, "STREAM.INFO.%s", target->stream)))
        return repair_fail(repair, "%s is not offline, so nothing was changed",
                           buf_text(&target->name));
    if (side->code == CODE_NO_STREAM)
        return free_name(repair, target);
    return side->code == CODE_STREAM_OFFLINE ? begin_empty(repair, target) : REPAIR_NOT_DONE;
}

static RepairEnd give_up_stream(Repair *repair) {
    const Arguments *arguments = repair->arguments;
    Target target = {arguments->words.at[0],
                     arguments->words.len > 1 ? arguments->words.at[1] : NULL};

    const RepairEnd end = give_up_target(repair, &target);
    buf_done(&target.account);
    buf_done(&target.name);
    return end;
}

/* The request for a lost server also removes a member, and the view lists only those. */
static RepairEnd give_up_server(Repair *repair) {
    const char *name = flag_text(repair->arguments, "lost-server");
    Side *side = &repair->admin.side;
    RepairEnd end;

    if (!repair_connect_to_cluster(repair))
        return REPAIR_NOT_DONE;
    if (view_server(repair->view, name))
        return repair_fail(repair,
                           "%s is a member, and was not lost with a region. To remove it, "
                           "run `nats server cluster peer-remove` as the system user",
                           name);
    print_safely(stdout,
                 "The cluster stops waiting for %s, and changes of keys no longer name it.\n"
                 "Make sure that it is stopped for good: if it runs, it may accept revoked keys.\n"
                 "No stream loses data, as this is refused while one waits for that server.\n",
                 name);
    if (!repair_confirm(repair, "give it up", &end))
        return end;
    if (!succeeded(
            side_call(side, json_pack("{sssb}", "peer", name, "hw_force", true), "SERVER.REMOVE")))
        return side->code == CODE_NOT_A_MEMBER && !strstr(buf_text(side->error), "waits for it")
                   ? repair_fail(repair,
                                 "no lost server is called \"%s\", or it is given up already", name)
                   : REPAIR_NOT_DONE;
    print_safely(stdout, "Done: %s is given up.\n", name);
    return REPAIR_DONE;
}

int give_up_command_run(const Arguments *arguments) {
    return repair_run(arguments, give_up_stream);
}

int give_up_server_command_run(const Arguments *arguments) {
    return repair_run(arguments, give_up_server);
}
