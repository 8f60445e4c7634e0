/* holdwater remove-server: checks that the other servers can take all replicas, evacuates the
 * servers, and sends SERVER.REMOVE once all of them are empty. */
#include <string.h>

#include "admin/repair/repair.h"
#include "admin/repair/repair_commands.h"
#include "base/vec.h"
#include "cli/printable.h"

enum { CODE_NOT_A_MEMBER = 10044 };

/* An obstacle may pass: a stream elects its leader, or a server has yet to report its room. */
enum { CHECK_MS = 5000 };

typedef struct Leaver {
    const char *name;
    bool is_evacuated_here; /* by this command, which takes that back if it fails */
} Leaver;

typedef struct Removal {
    Repair *repair;
    VEC(Leaver) leavers;
} Removal;

static bool is_leaver(const Removal *removal, const char *name) {
    for (size_t i = 0; i < removal->leavers.len; i++)
        if (strcmp(removal->leavers.at[i].name, name) == 0)
            return true;
    return false;
}

static bool is_online(const json_t *server) {
    return server && !view_state_is(server, "offline") && !view_state_is(server, "no_link") &&
           !view_state_is(server, "other_store");
}

static bool choose_leavers(Removal *removal) {
    Repair *repair = removal->repair;

    for (size_t i = 0; i < repair->arguments->words.len; i++) {
        const char *name = repair->arguments->words.at[i];
        if (view_server(repair->view, name)) {
            if (!is_leaver(removal, name))
                vec_push(&removal->leavers, (Leaver){name});
        } else if (flag_is_given(repair->arguments, "if-member")) {
            print_safely(stdout, "%s is not a member.\n", name);
        } else {
            (void)repair_fail_without_server(repair, name);
            return false;
        }
    }
    return true;
}

/* ---- the check ---- */

static bool keeps_majority(const Removal *removal) {
    size_t i, staying = 0, online = 0;
    const json_t *server;

    json_array_foreach(view_list(removal->repair->view, "servers"), i, server) {
        const bool stays = !is_leaver(removal, text_of(server, "name"));
        staying += stays;
        online += stays && is_online(server);
    }
    return 2 * online > staying ||
           side_fail(&removal->repair->admin.side,
                     "%zu servers would remain, of which %zu are online: that is no majority",
                     staying, online);
}

static bool replicas_can_move(const Removal *removal) {
    Side *side = &removal->repair->admin.side;
    json_t *names = json_array();

    for (size_t i = 0; i < removal->leavers.len; i++)
        json_array_append_new(names, json_string(removal->leavers.at[i].name));
    json_auto_t *answer = side_call(side, json_pack("{so}", "hw_check", names), "SERVER.EVACUATE");
    if (!answer && (side->code == CODE_INVALID_JSON || side->code == CODE_NOT_A_MEMBER))
        return side_fail(side, "the meta leader cannot check those servers. If it has release 0.5 "
                               "or earlier, upgrade all servers first");
    return answer && (!json_object_get(answer, "obstacle") ||
                      side_fail(side, "%s", text_of(answer, "obstacle")));
}

static bool check(const Removal *removal) {
    Repair *repair = removal->repair;

    for (const int64_t end_ms = nats_Now() + CHECK_MS;
         !keeps_majority(removal) || !replicas_can_move(removal);) {
        if (nats_Now() > end_ms) {
            (void)repair_fail(repair, "nothing was changed: %s", buf_text(&repair->admin.error));
            return false;
        }
        nats_Sleep(REPAIR_POLL_MS);
        (void)repair_look(repair);
    }
    return true;
}

/* ---- the evacuation ---- */

static bool send_evacuate(Repair *repair, const char *name, bool is_undo) {
    return succeeded(side_call(&repair->admin.side,
                               json_pack("{sssb}", "peer", name, "undo", is_undo),
                               "SERVER.EVACUATE"));
}

/* All are evacuated first, so that no replica moves from one of them to another. */
static bool empty_all(Removal *removal) {
    Repair *repair = removal->repair;

    for (size_t i = 0; i < removal->leavers.len; i++) {
        Leaver *leaver = &removal->leavers.at[i];
        leaver->is_evacuated_here =
            !json_is_true(json_object_get(view_server(repair->view, leaver->name), "evacuated"));
        if (!send_evacuate(repair, leaver->name, false))
            return false;
    }
    for (size_t i = 0; i < removal->leavers.len; i++) {
        const RepairEnd end = evacuate_await_empty(repair, removal->leavers.at[i].name);
        if (end == REPAIR_INCOMPLETE)
            (void)repair_fail(repair, "replicas cannot leave %s", removal->leavers.at[i].name);
        if (end != REPAIR_DONE)
            return false;
    }
    return keeps_majority(removal);
}

static RepairEnd take_back(const Removal *removal) {
    Repair *repair = removal->repair;
    Buf why = {0};

    buf_printf(&why, "%s. No server was removed", buf_text(&repair->admin.error));
    for (const Leaver *leaver = removal->leavers.at;
         leaver < removal->leavers.at + removal->leavers.len; leaver++)
        if (leaver->is_evacuated_here && !send_evacuate(repair, leaver->name, true))
            buf_printf(&why, ". Run `holdwater evacuate %s --undo`", leaver->name);
    (void)repair_fail(repair, "%s", buf_text(&why));
    buf_done(&why);
    return REPAIR_NOT_DONE;
}

/* ---- the removal ---- */

static bool has_vote(const json_t *meta, const char *name) {
    const json_t *voter;
    size_t i;

    json_array_foreach(json_object_get(meta, "hw_voters"), i, voter) {
        if (json_is_string(voter) && strcmp(json_string_value(voter), name) == 0)
            return true;
    }
    return false;
}

/* It asks the servers that stay, since this command may be connected to one that has left. */
static bool has_left(const Removal *removal, const char *name) {
    Repair *repair = removal->repair;
    const json_t *server;
    size_t i;

    json_array_foreach(view_list(repair->view, "servers"), i, server) {
        const char *asked = text_of(server, "name");
        if (is_leaver(removal, asked) || !is_online(server))
            continue;
        json_auto_t *view = repair_ask_server(repair, asked, "CLUSTERZ");
        json_auto_t *jsz = view ? repair_ask_server(repair, asked, "JSZ") : NULL;
        const json_t *meta = json_object_get(json_object_get(jsz, "data"), "meta_cluster");
        if (meta && view_cluster(view))
            return view_has_leader(view) && !view_server(view, name) && !has_vote(meta, name);
    }
    return false;
}

/* The answer may be lost, as when the meta leader removes itself. */
static bool remove_one(const Removal *removal, const char *name) {
    Side *side = &removal->repair->admin.side;

    if (!succeeded(side_call(side, json_pack("{ss}", "peer", name), "SERVER.REMOVE")) &&
        side->code != CODE_NOT_A_MEMBER)
        return false;
    for (const int64_t end_ms = nats_Now() + REPAIR_STUCK_MS; !has_left(removal, name);
         nats_Sleep(REPAIR_POLL_MS))
        if (nats_Now() > end_ms)
            return side_fail(side, "the request was accepted, but %s is still a member", name);
    print_safely(stdout, "Removed %s.\n", name);
    return true;
}

/* Those that are offline go first, so that the meta group keeps its majority at each step. */
static bool remove_all(const Removal *removal) {
    Repair *repair = removal->repair;

    for (int pass = 0; pass < 2; pass++) {
        for (size_t i = 0; i < removal->leavers.len; i++) {
            const char *name = removal->leavers.at[i].name;
            const json_t *server = view_server(repair->view, name);
            if (is_online(server) == (pass == 1) && !remove_one(removal, name))
                return false;
        }
    }
    return true;
}

static RepairEnd run(Removal *removal) {
    Repair *repair = removal->repair;
    RepairEnd end;

    if (!repair_connect_to_cluster(repair) || !choose_leavers(removal))
        return REPAIR_NOT_DONE;
    if (removal->leavers.len == 0)
        return REPAIR_DONE;
    if (!check(removal))
        return REPAIR_NOT_DONE;
    for (size_t i = 0; i < removal->leavers.len; i++) {
        const char *name = removal->leavers.at[i].name;
        print_safely(stdout, "Replicas to move away from %s: %lld\n", name,
                     number_of(view_server(repair->view, name), "replicas"));
    }
    (void)puts("The other servers can take them. Nothing is lost, and the streams keep serving.");
    if (!repair_confirm(repair, "remove them from the cluster", &end))
        return end;
    if (!empty_all(removal))
        return take_back(removal);
    if (!remove_all(removal))
        return repair_fail(repair, "%s. The servers are empty: run this again, with --if-member",
                           buf_text(&repair->admin.error));
    (void)puts("Done. Stop those servers: one that restarts joins again as a new server.");
    return REPAIR_DONE;
}

static RepairEnd remove_servers(Repair *repair) {
    Removal removal = {repair};
    const RepairEnd end = run(&removal);

    vec_done(&removal.leavers);
    return end;
}

int remove_server_command_run(const Arguments *arguments) {
    return repair_run(arguments, remove_servers);
}
