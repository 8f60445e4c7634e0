#include "admin/status/status_report.h"
#include "admin/status/status_earlier.h"
#include "base/buf.h"

#include <stdlib.h>
#include <string.h>

enum { STREAMS_MAX = 10000 }; /* further streams in trouble are only counted */
enum { SERVER_ID_BYTES = 128 };

static bool has_text(const json_t *object, const char *member, const char *text) {
    return strcmp(text_of(object, member), text) == 0;
}

/* ---- system requests ---- */

typedef struct Request {
    Side *side;
    const char *verb;
    natsSubscription *answers;
    int64_t deadline_ms;
    natsStatus status;
} Request;

/* kind: SERVER or ACCOUNT. to: a server's ID, or PING for all. Takes body. */
static Request request_open_of(Side *side, const char *kind, const char *to, const char *verb,
                               json_t *body) {
    Request request = {.side = side, .verb = verb, .deadline_ms = nats_Now() + SIDE_ANSWER_MS};
    char *text = json_dumps(body, JSON_COMPACT);
    natsInbox *inbox = NULL;
    Buf subject = {0};

    buf_printf(&subject, "$SYS.REQ.%s.%s.%s", kind, to, verb);
    request.status = natsInbox_Create(&inbox);
    if (request.status == NATS_OK)
        request.status = natsConnection_SubscribeSync(&request.answers, side->connection, inbox);
    if (request.status == NATS_OK)
        request.status =
            natsConnection_PublishRequestString(side->connection, buf_text(&subject), inbox, text);
    natsInbox_Destroy(inbox);
    buf_done(&subject);
    free(text);
    json_decref(body);
    return request;
}

static Request request_open(Side *side, const char *to, const char *verb, json_t *body) {
    return request_open_of(side, "SERVER", to, verb, body);
}

/* The caller owns the answer. NULL: no more came in time. Errors are skipped. */
static json_t *request_next(Request *request) {
    json_t *answer = NULL;

    while (!answer && request->status == NATS_OK) {
        const int64_t left_ms = request->deadline_ms - nats_Now();
        natsMsg *reply = NULL;
        request->status =
            natsSubscription_NextMsg(&reply, request->answers, left_ms > 0 ? left_ms : 1);
        if (request->status == NATS_OK && natsMsg_IsNoResponders(reply))
            request->status = NATS_NO_RESPONDERS;
        if (request->status == NATS_OK)
            answer = side_read(request->side, request->verb, reply);
        natsMsg_Destroy(reply);
    }
    return answer;
}

static void request_close(Request *request) {
    side_unsubscribe(request->side, request->answers);
}

static json_t *ask(Side *side, const char *id, const char *verb, json_t *body,
                   natsStatus *out_status) {
    Request request = request_open(side, id, verb, body);
    json_t *answer = request_next(&request);

    *out_status = request.status;
    request_close(&request);
    if (!answer)
        side_fail(side,
                  "the server does not answer %s (%s). It may be stalled, or the user may lack "
                  "the permissions for $SYS.REQ.SERVER.> and _INBOX.>",
                  verb, natsStatus_GetText(request.status));
    return answer;
}

/* ---- /clusterz ---- */

static json_t *cluster_of(const json_t *view) {
    return json_object_get(json_object_get(view, "data"), "cluster");
}

static json_t *view_query(void) {
    return json_pack("{sisb}", "limit", STREAMS_MAX, "details", true);
}

/* Leafnodes may bring the servers of other systems into the system account. */
static bool is_in_same_system(const json_t *stats, const json_t *sender) {
    const json_t *gateways = json_object_get(json_object_get(stats, "statsz"), "gateways");

    for (size_t i = 0; i < json_array_size(gateways); i++)
        if (has_text(sender, "cluster", text_of(json_array_get(gateways, i), "name")))
            return true;
    return has_text(sender, "cluster", text_of(json_object_get(stats, "server"), "cluster"));
}

static json_t *ask_peers_for_view(Side *side, const json_t *stats) {
    Request request = request_open(side, "PING", "CLUSTERZ", view_query());
    json_t *view;

    while ((view = request_next(&request)) != NULL &&
           !(cluster_of(view) && is_in_same_system(stats, json_object_get(view, "server"))))
        json_decref(view);
    request_close(&request);
    return view;
}

/* NULL: the server has logins, or is of release 0.5 or older. It then answers with other figures.
 */
static json_t *ask_server_without_logins(Side *side) {
    char id[SERVER_ID_BYTES] = "";
    json_t *body = view_query(), *view;

    (void)natsConnection_GetConnectedServerId(side->connection, id, sizeof id);
    json_object_set_new(body, "hw_status", json_string(id));
    json_object_set_new(body, "include_unused", json_true());
    Request request = request_open_of(side, "ACCOUNT", "PING", "STATZ", body);
    while ((view = request_next(&request)) != NULL &&
           !has_text(json_object_get(view, "server"), "id", id))
        json_decref(view);
    request_close(&request);
    if (json_object_get(json_object_get(view, "data"), "findings"))
        return view;
    json_decref(view);
    return NULL;
}

/* The connected server's answer. A peer stands in for one without JetStream or of release 0.2. */
static json_t *ask_for_view(Side *side, bool *out_lacks_system_user) {
    natsStatus status;
    char id[SERVER_ID_BYTES] = "";

    (void)natsConnection_GetConnectedServerId(side->connection, id, sizeof id);
    json_auto_t *stats = ask(side, id, "STATSZ", json_object(), &status);
    *out_lacks_system_user = status == NATS_NO_RESPONDERS;
    if (status == NATS_NO_RESPONDERS)
        side_fail(side,
                  "the server runs and accepts this client, but reports only to a user of the "
                  "system account. Use --operator-dir, or NATS_USER and NATS_PASSWORD. A server "
                  "without accounts gets such a user with `accounts { $SYS { users: [{ user: sys, "
                  "password: \"...\" }] } }` and a reload. `holdwater healthcheck` needs no login");
    if (!stats)
        return NULL;
    const json_t *server = json_object_get(stats, "server");
    const bool has_jetstream = json_is_true(json_object_get(server, "jetstream"));
    json_t *view = NULL;
    if (has_jetstream) {
        view = ask(side, id, "CLUSTERZ", view_query(), &status);
        if (status != NATS_NO_RESPONDERS)
            return view;
    }
    if (text_of(server, "cluster")[0])
        view = ask_peers_for_view(side, stats);
    if (!view)
        side_fail(side, "%s %s, and no other server of its cluster answers for it",
                  text_of(server, "name"),
                  has_jetstream ? "is older than Holdwater 0.3" : "has no JetStream");
    return view;
}

json_t *status_ask_for_view(Side *side) {
    return ask_for_view(side, &(bool){false});
}

/* ---- what only each server knows ---- */

static bool is_offline(const json_t *server) {
    return has_text(server, "state", "offline") || has_text(server, "state", "no_link");
}

/* Leafnodes may bring servers of the same name into the system account. */
static bool is_sender(const json_t *server, const json_t *sender, const json_t *viewer) {
    const char *cluster = text_of(json_object_get(server, "cluster") ? server : viewer, "cluster");
    return has_text(sender, "name", text_of(server, "name")) &&
           has_text(sender, "cluster", cluster) &&
           has_text(sender, "domain", text_of(viewer, "domain"));
}

static bool is_any_awaited(const json_t *servers, const char *member) {
    for (size_t i = 0; i < json_array_size(servers); i++)
        if (!is_offline(json_array_get(servers, i)) &&
            !json_object_get(json_array_get(servers, i), member))
            return true;
    return false;
}

/* Stores each server's answer as its member. Closes the request. */
static void collect(Request *request, const json_t *viewer, json_t *servers, const char *member) {
    for (json_t *answer; is_any_awaited(servers, member) && (answer = request_next(request));) {
        for (size_t i = 0; i < json_array_size(servers); i++) {
            json_t *server = json_array_get(servers, i);
            if (is_sender(server, json_object_get(answer, "server"), viewer))
                json_object_set(server, member, json_object_get(answer, "data"));
        }
        json_decref(answer);
    }
    request_close(request);
}

/* For their members in the report. */
static void ask_servers(Side *side, const json_t *view, json_t *servers) {
    const json_t *viewer = json_object_get(view, "server");
    const char *to = cluster_of(view) ? "PING" : text_of(viewer, "id");
    Request logins = request_open(side, to, "LOGINZ", json_object());
    Request health = request_open(side, to, "HEALTHZ",
                                  json_pack("{sbsb}", "js-server-only", true, "details", true));
    Request backup = request_open(side, to, "BACKUPZ", json_object());
    Request varz = request_open(side, to, "VARZ", json_object());

    /* /clusterz has an older copy, and none for servers without backups or of release 0.2. */
    for (size_t i = 0; i < json_array_size(servers); i++)
        json_object_del(json_array_get(servers, i), "backup");
    collect(&health, viewer, servers, "health");
    collect(&backup, viewer, servers, "backup");
    collect(&varz, viewer, servers, "varz");
    for (size_t i = 0; i < json_array_size(servers); i++) {
        json_t *server = json_array_get(servers, i);
        json_t *redis = json_object_get(json_object_get(server, "varz"), "redis");
        if (redis)
            json_object_set(server, "redis", redis);
        json_object_del(server, "varz");
    }
    logins.deadline_ms = 0; /* these answers came first, and release 0.3 sends none */
    collect(&logins, viewer, servers, "logins");
}

/* What the view cannot have: the silence of a server, and all about one without findings. */
static void add_unreported(json_t *findings, json_t *servers) {
    bool do_all_report = true;

    for (size_t i = 0; i < json_array_size(servers); i++) {
        const json_t *server = json_array_get(servers, i);
        if (is_offline(server))
            continue;
        if (!json_object_get(server, "health") || !json_object_get(server, "backup"))
            status_add_finding(findings,
                               json_pack("{sssssssssb}", "kind", "no_answer", "severity", "warning",
                                         "text", "no answer, so health and backups are unknown",
                                         "next", "Check that server, and its system account.",
                                         "blocks_restart", true),
                               server);
        if (!json_object_get(server, "use")) {
            status_add_earlier_server(findings, server);
            do_all_report = false;
        }
    }
    if (!do_all_report)
        status_compare_logins(findings, servers);
    for (size_t i = 0; i < json_array_size(servers); i++)
        json_object_del(json_array_get(servers, i), "logins");
}

/* ---- the report ---- */

static json_t *begin_alone(const json_t *view) {
    return json_pack("{sss[{sssssO*}]}", "status", "ok", "servers", "name",
                     text_of(json_object_get(view, "server"), "name"), "state", "online", "use",
                     json_object_get(json_object_get(view, "data"), "use"));
}

/* The findings about servers, in the form of release 0.4. */
static json_t *list_warnings(const json_t *findings) {
    json_t *warnings = json_array();

    for (size_t i = 0; i < json_array_size(findings); i++) {
        const json_t *finding = json_array_get(findings, i);
        json_t *servers = json_object_get(finding, "servers");
        if (has_text(finding, "severity", "info") || json_array_size(servers) == 0)
            continue;
        json_array_append_new(warnings, json_pack("{sOsoss}", "servers", servers, "text",
                                                  json_sprintf("%s. %s", text_of(finding, "text"),
                                                               text_of(finding, "next")),
                                                  "kind", text_of(finding, "kind")));
    }
    return warnings;
}

static bool has_silent_server(const json_t *findings) {
    for (size_t i = 0; i < json_array_size(findings); i++)
        if (has_text(json_array_get(findings, i), "kind", "no_answer"))
            return true;
    return false;
}

static bool is_any_blocking(const json_t *findings) {
    for (size_t i = 0; i < json_array_size(findings); i++)
        if (json_is_true(json_object_get(json_array_get(findings, i), "blocks_restart")))
            return true;
    return false;
}

/* data: of the view. Unless it is of an earlier release it has the server's verdict, and the
 * findings that were added here can only make that worse. */
static void add_verdict(json_t *report, const json_t *data, const json_t *findings) {
    const json_t *worst = json_array_get(findings, 0);
    json_t *status = json_object_get(data, "status");
    const bool is_blocked = is_any_blocking(findings);
    const bool may_take_away =
        status ? json_is_true(json_object_get(data, "may_take_server_away"))
               : json_array_size(json_object_get(report, "servers")) >= TOLERANT_SERVERS_MIN;

    if (status)
        json_object_set(report, "status", status);
    if (is_blocked && !json_object_get(data, "cluster") &&
        (!status || has_text(data, "status", "ok")))
        json_object_set_new(report, "status", json_string("outage"));
    else if (has_text(report, "status", "ok") && worst && !has_text(worst, "severity", "info"))
        json_object_set_new(report, "status", json_string("warning"));
    json_object_set_new(report, "may_take_server_away", json_boolean(may_take_away && !is_blocked));
}

/* Takes findings, and returns report. */
static json_t *finish_report(json_t *report, const json_t *view, json_t *findings) {
    const json_t *viewer = json_object_get(view, "server");

    if (has_silent_server(findings)) /* The view still counts on its replicas. */
        json_object_del(report, "losses");
    add_verdict(report, json_object_get(view, "data"), findings);
    json_object_update_new(report,
                           json_pack("{sssssbsoso}", "asked", text_of(viewer, "name"), "now",
                                     text_of(viewer, "time"), "clustered", cluster_of(view) != NULL,
                                     "warnings", list_warnings(findings), "findings", findings));
    return report;
}

json_t *status_report_take(Side *side) {
    bool lacks_system_user;
    json_auto_t *view = ask_for_view(side, &lacks_system_user);
    if (!view) {
        view = lacks_system_user ? ask_server_without_logins(side) : NULL;
        return view ? status_report_of_page(view) : NULL;
    }
    json_t *report = cluster_of(view) ? json_incref(cluster_of(view)) : begin_alone(view);
    json_t *servers = json_object_get(report, "servers");
    json_t *findings = json_incref(json_object_get(json_object_get(view, "data"), "findings"));

    if (!findings) {
        findings = json_array();
        status_add_earlier_view(findings, report);
    }
    ask_servers(side, view, servers);
    add_unreported(findings, servers);
    return finish_report(report, view, findings);
}

json_t *status_report_of_page(const json_t *view) {
    const json_t *data = json_object_get(view, "data");
    json_t *report = cluster_of(view) ? json_incref(cluster_of(view)) : begin_alone(view);
    json_t *findings = json_incref(json_object_get(data, "findings")), *server;
    size_t i;

    json_array_foreach(json_object_get(report, "servers"), i, server) {
        if (has_text(server, "name", text_of(json_object_get(view, "server"), "name"))) {
            json_object_set(server, "backup", json_object_get(data, "backup"));
            json_object_set(server, "redis", json_object_get(data, "redis"));
        } else if (!is_offline(server) && !json_object_get(server, "use")) {
            status_add_finding(findings,
                               json_pack("{sssssssssb}", "kind", "no_answer", "severity", "warning",
                                         "text", "it reports no findings, so its health is unknown",
                                         "next",
                                         "If it has an earlier release, use --operator-dir.",
                                         "blocks_restart", true),
                               server);
        }
    }
    json_object_set_new(report, "only_clusterz", json_true());
    return finish_report(report, view, findings);
}
