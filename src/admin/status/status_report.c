#include "admin/status/status_report.h"
#include "admin/status/status_logins.h"
#include "base/buf.h"

#include <stdlib.h>
#include <string.h>

enum { STREAMS_MAX = 10000 }; /* further streams in trouble are only counted */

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

/* to: a server's ID, or PING for all. Takes body. */
static Request request_open(Side *side, const char *to, const char *verb, json_t *body) {
    Request request = {.side = side, .verb = verb, .deadline_ms = nats_Now() + SIDE_ANSWER_MS};
    char *text = json_dumps(body, JSON_COMPACT);
    natsInbox *inbox = NULL;
    Buf subject = {0};

    buf_printf(&subject, "$SYS.REQ.SERVER.%s.%s", to, verb);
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
    natsSubscription_Destroy(request->answers);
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

/* The connected server's answer. A peer stands in for one without JetStream or of release 0.2. */
json_t *status_ask_for_view(Side *side) {
    natsStatus status;
    char id[128] = "";

    (void)natsConnection_GetConnectedServerId(side->connection, id, sizeof id);
    json_auto_t *stats = ask(side, id, "STATSZ", json_object(), &status);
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

static void ask_servers(Side *side, const json_t *view, json_t *servers) {
    const json_t *viewer = json_object_get(view, "server");
    const char *to = cluster_of(view) ? "PING" : text_of(viewer, "id");
    Request logins = request_open(side, to, "LOGINZ", json_object());
    Request health = request_open(side, to, "HEALTHZ",
                                  json_pack("{sbsb}", "js-server-only", true, "details", true));
    Request backup = request_open(side, to, "BACKUPZ", json_object());

    /* /clusterz has an older copy, and none for servers without backups or of release 0.2. */
    for (size_t i = 0; i < json_array_size(servers); i++)
        json_object_del(json_array_get(servers, i), "backup");
    collect(&health, viewer, servers, "health");
    collect(&backup, viewer, servers, "backup");
    logins.deadline_ms = 0; /* these answers came first, and release 0.3 sends none */
    collect(&logins, viewer, servers, "logins");
}

/* Servers with the same text share a warning. An empty text is none. */
static void warn(json_t *warnings, const json_t *server, const char *lead, const char *text) {
    json_auto_t *whole = json_sprintf("%s%s", lead, text);
    size_t at = 0;

    if (!text[0])
        return;
    while (at < json_array_size(warnings) &&
           !json_equal(json_object_get(json_array_get(warnings, at), "text"), whole))
        at++;
    if (at == json_array_size(warnings))
        json_array_append_new(warnings, json_pack("{s[]sO}", "servers", "text", whole));
    json_array_append(json_object_get(json_array_get(warnings, at), "servers"),
                      json_object_get(server, "name"));
}

/* /healthz hints at what BACKUPZ tells in full. */
static void warn_of_health(json_t *warnings, const json_t *server, const char *text) {
    const bool knows_backup = json_object_get(server, "backup") != NULL;
    Buf kept = {0};

    for (Slice rest = slice_of_text(text), part; slice_cut(&rest, ';', &part);) {
        const Slice bare = slice_trim(part);
        if (!knows_backup || !(slice_starts_with(bare, LIT("the last backup ")) ||
                               slice_starts_with(bare, LIT("backup is overdue"))))
            buf_printf(&kept, "%s%.*s", kept.len ? ";" : "", SLICE_ARG(kept.len ? part : bare));
    }
    warn(warnings, server, "", buf_text(&kept));
    buf_done(&kept);
}

static void add_warnings(json_t *warnings, const json_t *server) {
    const json_t *health = json_object_get(server, "health");
    const json_t *backup = json_object_get(server, "backup");
    const char *failure = json_object_get(backup, "scheduled")
                              ? text_of(backup, "last_error")
                              : text_of(json_object_get(backup, "report"), "error"); /* 0.2 */

    if (!is_offline(server) && !(health && backup))
        warn(warnings, server, "", "no answer, so health and backups are unknown");
    warn(warnings, server, "",
         text_of(json_array_get(json_object_get(health, "errors"), 0), "error"));
    warn_of_health(warnings, server, text_of(health, "warning"));
    if (failure[0])
        warn(warnings, server,
             number_of(backup, "exit_code") == 1 ? "" : "the last backup failed: ", failure);
    else if (json_is_true(json_object_get(backup, "overdue")))
        warn(warnings, server, "", "the backup is overdue; see the server's log");
    else if (number_of(backup, "exit_code"))
        warn(warnings, server, "", "the last backup found corrupt data; run holdwater check-store");
}

/* ---- the report ---- */

static json_t *begin_alone(const json_t *viewer) {
    return json_pack("{sss[{ssss}]}", "status", "ok", "servers", "name", text_of(viewer, "name"),
                     "state", "online");
}

static bool has_risk_to_warn_of(const json_t *report) {
    const json_t *risks = json_object_get(report, "risks");

    for (size_t i = 0; i < json_array_size(risks); i++)
        if (json_is_true(json_object_get(json_array_get(risks, i), "warning")))
            return true;
    return false;
}

static bool serves_all(const json_t *health) {
    return has_text(health, "status", "ok") &&
           !json_is_true(json_object_get(health, "hw_streams_offline"));
}

json_t *status_report_take(Side *side) {
    json_auto_t *view = status_ask_for_view(side);
    if (!view)
        return NULL;
    const json_t *viewer = json_object_get(view, "server");
    const bool is_clustered = cluster_of(view) != NULL;
    json_t *report = is_clustered ? json_incref(cluster_of(view)) : begin_alone(viewer);
    json_t *servers = json_object_get(report, "servers"), *warnings = json_array();
    bool are_all_ready = true;

    ask_servers(side, view, servers);
    for (size_t i = 0; i < json_array_size(servers); i++) {
        const json_t *server = json_array_get(servers, i);
        add_warnings(warnings, server);
        are_all_ready &= serves_all(json_object_get(server, "health"));
    }
    status_warn_of_logins(warnings, servers);
    const bool is_settled = has_text(report, "status", "ok");
    if (!is_clustered && !are_all_ready)
        json_object_set_new(report, "status", json_string("outage"));
    else if (is_settled && (json_array_size(warnings) || has_risk_to_warn_of(report)))
        json_object_set_new(report, "status", json_string("warning"));
    json_object_update_new(
        report,
        json_pack("{sssssbsbso}", "asked", text_of(viewer, "name"), "now", text_of(viewer, "time"),
                  "clustered", is_clustered, "may_take_server_away",
                  is_settled && are_all_ready && json_array_size(servers) >= TOLERANT_SERVERS_MIN,
                  "warnings", warnings));
    return report;
}
