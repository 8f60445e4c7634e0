#include "admin/repair/repair.h"

#include <stdlib.h>
#include <string.h>

#include "admin/status/status_report.h"
#include "admin/terminal.h"
#include "cli/printable.h"

enum { SERVER_ANSWER_MS = 5000 };

int repair_run(const Arguments *arguments, RepairRun *run) {
    Buf program = {0};

    buf_printf(&program, "holdwater %s", arguments->command->name);
    Repair repair = {arguments, admin_from_flags(arguments, buf_text(&program))};
    repair.admin.side.error = &repair.admin.error;
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    const RepairEnd end = run(&repair);
    (void)fflush(stdout);
    if (end == REPAIR_NOT_DONE)
        print_safely(stderr, "%s: %s\n", buf_text(&program), buf_text(&repair.admin.error));
    json_decref(repair.view);
    admin_close(&repair.admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    buf_done(&program);
    return (int)end;
}

/* The arguments may quote the error that this replaces. */
RepairEnd repair_fail(Repair *repair, const char *format, ...) {
    Buf text = {0};
    va_list args;

    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    buf_done(&repair->admin.error);
    repair->admin.error = text;
    return REPAIR_NOT_DONE;
}

bool repair_confirm(Repair *repair, const char *action, RepairEnd *out_end) {
    if (flag_is_given(repair->arguments, "dry-run")) {
        *out_end = REPAIR_DONE;
        return false;
    }
    if (flag_is_given(repair->arguments, "force"))
        return true;
    (void)printf("Type \"yes\" to %s: ", action);
    if (terminal_read_yes())
        return true;
    *out_end = repair_fail(repair, "nothing was changed. Answer \"yes\", or add --force");
    return false;
}

bool repair_check_name(Repair *repair, const char *what, const char *name) {
    return (name[0] && !strpbrk(name, ".*> \t\r\n")) ||
           side_fail(&repair->admin.side, "\"%s\" cannot be the name of %s", name, what);
}

/* Takes body, which may be NULL. */
static json_t *ask_system(Side *side, const char *subject, json_t *body) {
    char *text = body ? json_dumps(body, JSON_COMPACT) : NULL;
    natsMsg *reply = NULL;
    const natsStatus status = natsConnection_RequestString(&reply, side->connection, subject,
                                                           text ? text : "", SERVER_ANSWER_MS);
    json_t *answer = status == NATS_OK ? side_read(side, subject, reply) : NULL;

    if (status != NATS_OK)
        side_fail(side, "%s: %s", subject, natsStatus_GetText(status));
    natsMsg_Destroy(reply);
    free(text);
    json_decref(body);
    return answer;
}

/* ---- as a user of the stream's account ---- */

bool repair_connect_to_account(Repair *repair, Buf *out_account) {
    const char *wanted = flag_text(repair->arguments, "account");
    Side *side = &repair->admin.side;

    if (!admin_connect(&repair->admin, ADMIN_APP))
        return false;
    json_auto_t *login = ask_system(side, "$SYS.REQ.USER.INFO", NULL);
    const char *own = text_of(json_object_get(login, "data"), "account");
    if (wanted && !own[0])
        return side_fail(side,
                         "the server does not tell the account of this login. If it is %s, "
                         "leave --account out",
                         wanted);
    if (wanted && strcmp(wanted, own) != 0)
        return side_fail(side,
                         "this login is in account %s. Give a user of %s, with --creds or with "
                         "--server nats://USER:PASSWORD@HOST",
                         own, wanted);
    buf_append(out_account, slice_of_text(own));
    return true;
}

json_t *repair_stream_info(Repair *repair, const char *stream) {
    Buf subject = {0};

    buf_printf(&subject, "$JS.API.STREAM.INFO.%s", stream);
    json_t *info = side_probe(&repair->admin.side, buf_text(&subject));
    buf_done(&subject);
    return info;
}

bool repair_await_stream(Repair *repair, const char *stream) {
    for (const int64_t end_ms = nats_Now() + REPAIR_STUCK_MS; nats_Now() < end_ms;
         nats_Sleep(REPAIR_POLL_MS)) {
        json_auto_t *info = repair_stream_info(repair, stream);
        if (!info)
            continue;
        print_safely(stdout, "Done: %s serves again. Messages: %lld; consumers: %lld\n", stream,
                     state_of(info, "messages"), state_of(info, "consumer_count"));
        return true;
    }
    return false;
}

/* ---- as the system user ---- */

bool repair_connect_to_cluster(Repair *repair) {
    Side *side = &repair->admin.side;

    if (!admin_connect(&repair->admin, ADMIN_SYSTEM) || !admin_check_system_user(&repair->admin) ||
        !repair_look(repair))
        return false;
    if (!view_cluster(repair->view))
        return side_fail(side, "this is a single server, and no cluster");
    return view_has_leader(repair->view) ||
           side_fail(side,
                     "there is no meta leader, so nothing was changed. See `holdwater status`");
}

/* Leafnodes may bring servers of the same name into the system account. Takes body. */
static json_t *ask_by_name(Repair *repair, const char *name, const char *verb, json_t *body) {
    const json_t *viewer = json_object_get(repair->view, "server");
    const char *cluster = text_of(view_server(repair->view, name), "cluster");
    const bool is_viewer = strcmp(name, text_of(viewer, "name")) == 0;
    Buf subject = {0};

    buf_printf(&subject, "$SYS.REQ.SERVER.%s.%s", is_viewer ? text_of(viewer, "id") : "PING", verb);
    if (!is_viewer)
        json_object_update_new(body,
                               json_pack("{sssssssb}", "server_name", name, "cluster",
                                         cluster[0] ? cluster : text_of(viewer, "cluster"),
                                         "domain", text_of(viewer, "domain"), "exact_match", true));
    json_t *answer = ask_system(&repair->admin.side, buf_text(&subject), body);
    buf_done(&subject);
    return answer;
}

json_t *repair_ask_server(Repair *repair, const char *name, const char *verb) {
    return ask_by_name(repair, name, verb, json_object());
}

bool repair_look(Repair *repair) {
    enum { STREAMS_MAX = 10000 };
    json_t *view = status_ask_for_view(&repair->admin.side);

    if (!view)
        return false;
    json_decref(repair->view);
    repair->view = view;
    const char *leader = text_of(view_cluster(view), "meta_leader");
    if (!leader[0] || strcmp(leader, text_of(json_object_get(view, "server"), "name")) == 0)
        return true;
    json_t *of_leader = ask_by_name(repair, leader, "CLUSTERZ",
                                    json_pack("{sisb}", "limit", STREAMS_MAX, "details", true));
    if (view_cluster(of_leader))
        repair->view = of_leader;
    json_decref(repair->view == view ? of_leader : view);
    return true;
}

bool repair_look_again(Repair *repair) {
    for (const int64_t end_ms = nats_Now() + REPAIR_STUCK_MS; nats_Now() < end_ms;) {
        nats_Sleep(REPAIR_POLL_MS);
        if (repair_look(repair))
            return true;
    }
    (void)repair_fail(repair, "the request was accepted, but its effect is unknown: %s",
                      buf_text(&repair->admin.error));
    return false;
}

json_t *view_cluster(const json_t *view) {
    return json_object_get(json_object_get(view, "data"), "cluster");
}

json_t *view_list(const json_t *view, const char *list) {
    return json_object_get(view_cluster(view), list);
}

json_t *view_server(const json_t *view, const char *name) {
    json_t *server;
    size_t i;

    json_array_foreach(view_list(view, "servers"), i, server) {
        if (strcmp(text_of(server, "name"), name) == 0)
            return server;
    }
    return NULL;
}

json_t *view_find(const json_t *view, const char *list, const char *account, const char *stream) {
    json_t *entry;
    size_t i;

    json_array_foreach(view_list(view, list), i, entry) {
        const char *name = text_of(entry, json_object_get(entry, "stream") ? "stream" : "name");
        if (strcmp(name, stream) == 0 && strcmp(text_of(entry, "account"), account) == 0)
            return entry;
    }
    return NULL;
}

const char *view_awaited_server(const json_t *stream, const char *state) {
    const json_t *server;
    size_t i;

    json_array_foreach(json_object_get(stream, "waits_for"), i, server) {
        if (view_state_is(server, state))
            return text_of(server, "name");
    }
    return NULL;
}

bool view_move_can_go_on(const json_t *view, const json_t *move) {
    const json_t *trouble =
        view_find(view, "streams", text_of(move, "account"), text_of(move, "stream"));

    if (view_state_is(view_server(view, text_of(move, "to")), "offline"))
        return false;
    return !trouble || (view_state_is(trouble, "under_replicated") &&
                        view_awaited_server(trouble, "catching_up"));
}

bool view_has_leader(const json_t *view) {
    return text_of(view_cluster(view), "meta_leader")[0] != '\0';
}

bool view_state_is(const json_t *entry, const char *state) {
    return strcmp(text_of(entry, "state"), state) == 0;
}

RepairEnd repair_fail_without_server(Repair *repair, const char *name) {
    const json_t *server;
    size_t i;

    (void)repair_fail(repair, "no server is called \"%s\"", name);
    json_array_foreach(view_list(repair->view, "servers"), i, server) {
        buf_printf(&repair->admin.error, "%s%s", i ? ", " : ". There are ",
                   text_of(server, "name"));
    }
    return REPAIR_NOT_DONE;
}
