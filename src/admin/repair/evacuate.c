/* holdwater evacuate: SERVER.EVACUATE, and the wait until the server is empty. */
#include <string.h>

#include "admin/repair/repair.h"
#include "admin/repair/repair_commands.h"
#include "cli/printable.h"

/* If the servers name an obstacle, and no move has been under way for so long, none will begin. */
enum { BLOCKED_MS = 5000 };

static bool is_evacuated(const Repair *repair, const char *name) {
    return json_is_true(json_object_get(view_server(repair->view, name), "evacuated"));
}

static json_int_t replicas_on(const Repair *repair, const char *name) {
    return number_of(view_server(repair->view, name), "replicas");
}

static bool is_any_move_under_way(const json_t *view) {
    const json_t *move;
    size_t i;

    json_array_foreach(view_list(view, "moves"), i, move) {
        if (view_move_can_go_on(view, move))
            return true;
    }
    return false;
}

/* Returns their number. */
static size_t visit_obstacles(const json_t *view, bool is_printed) {
    const json_t *risk;
    size_t i, count = 0;

    json_array_foreach(view_list(view, "risks"), i, risk) {
        const char *kind = text_of(risk, "kind");
        if (strcmp(kind, "cannot_move") != 0 && strcmp(kind, "lacks_room") != 0)
            continue;
        count++;
        if (is_printed)
            print_safely(stdout, "  Streams %s: %lld. %s\n", text_of(risk, "cause"),
                         number_of(risk, "count"), text_of(risk, "remedy"));
    }
    return count;
}

/* It is about to hand that over. Until then the nats tool cannot remove it. */
static bool still_leads(const Repair *repair, const char *name) {
    return is_evacuated(repair, name) &&
           strcmp(text_of(view_cluster(repair->view), "meta_leader"), name) == 0;
}

RepairEnd evacuate_await_empty(Repair *repair, const char *name) {
    int64_t moved_ms = nats_Now(), shown_ms = moved_ms;

    while (repair_look_again(repair)) {
        const json_int_t left = replicas_on(repair, name);
        const int64_t now_ms = nats_Now();
        if (view_has_leader(repair->view) && left == 0) {
            if (still_leads(repair, name) && now_ms - moved_ms <= REPAIR_STUCK_MS)
                continue;
            print_safely(stdout, "Done: %s has no replicas.\n", name);
            if (still_leads(repair, name))
                (void)puts("It is still the meta leader, since no other server has taken over.");
            return REPAIR_DONE;
        }
        if (is_any_move_under_way(repair->view))
            moved_ms = now_ms;
        if (now_ms - moved_ms >
            (visit_obstacles(repair->view, false) ? BLOCKED_MS : REPAIR_STUCK_MS)) {
            print_safely(stdout, "%s is evacuated, but replicas stay there: %lld\n", name, left);
            (void)visit_obstacles(repair->view, true);
            (void)puts("They move when they can. See `holdwater status`.");
            return REPAIR_INCOMPLETE;
        }
        if (now_ms - shown_ms >= REPAIR_PROGRESS_MS) {
            (void)printf("Replicas left: %lld\n", left);
            shown_ms = now_ms;
        }
    }
    return REPAIR_NOT_DONE;
}

static RepairEnd undo(Repair *repair, const char *name) {
    if (!is_evacuated(repair, name)) {
        print_safely(stdout, "%s is not evacuated.\n", name);
        return REPAIR_DONE;
    }
    print_safely(stdout, "%s may get replicas again. Nothing is lost, and nothing moves back.\n",
                 name);
    if (flag_is_given(repair->arguments, "dry-run"))
        return REPAIR_DONE;
    if (!succeeded(side_call(&repair->admin.side, json_pack("{sssb}", "peer", name, "undo", true),
                             "SERVER.EVACUATE")))
        return REPAIR_NOT_DONE;
    for (const int64_t end_ms = nats_Now() + REPAIR_STUCK_MS; is_evacuated(repair, name);) {
        if (nats_Now() > end_ms)
            return repair_fail(repair, "the request was accepted, but %s is still evacuated", name);
        if (!repair_look_again(repair))
            return REPAIR_NOT_DONE;
    }
    (void)puts("Done. `holdwater balance` fills it.");
    return REPAIR_DONE;
}

static RepairEnd evacuate(Repair *repair) {
    const char *name = repair->arguments->words.at[0];
    RepairEnd end;

    if (!repair_connect_to_cluster(repair))
        return REPAIR_NOT_DONE;
    if (!view_server(repair->view, name))
        return repair_fail_without_server(repair, name);
    if (flag_is_given(repair->arguments, "undo"))
        return undo(repair, name);
    print_safely(
        stdout,
        "Replicas to move away from %s: %lld\n"
        "Nothing is lost, and the streams keep serving. The server gets no new replicas.\n",
        name, replicas_on(repair, name));
    if (json_is_true(json_object_get(view_server(repair->view, name), "cannot_evacuate")))
        (void)puts(
            "But no other server can take any of them, so none moves until you add one.\n"
            "If the host is lost, follow \"Replace a host\" in docs/operations/recovery.md.");
    if (!repair_confirm(repair, "evacuate it", &end))
        return end;
    if (!succeeded(
            side_call(&repair->admin.side, json_pack("{ss}", "peer", name), "SERVER.EVACUATE")))
        return REPAIR_NOT_DONE;
    (void)puts("Ctrl-C is safe: the evacuation goes on.");
    return evacuate_await_empty(repair, name);
}

int evacuate_command_run(const Arguments *arguments) {
    return repair_run(arguments, evacuate);
}
