#include "admin/cluster_backup.h"

#include <stdio.h>
#include <string.h>

#include "admin/admin_connect.h"
#include "admin/status/status_report.h"
#include "cli/printable.h"
#include "io/path_check.h"

enum {
    NOT_DONE = 2,
    QUIET_MS = 2000, /* no further server is expected after so long */
    POLL_MS = 200,
    SERVERS_MAX = 1024, /* further answers are not read */
};

/* Takes reply. The caller owns the answer; NULL: side->error says why there is none. */
static json_t *read_reply(Side *side, const char *verb, natsMsg *reply) {
    json_t *answer = side_read(side, verb, reply);
    natsMsg_Destroy(reply);
    return answer;
}

static json_t *ask(Side *side, const char *id, const char *verb, int attempts) {
    natsStatus status = NATS_TIMEOUT;
    natsMsg *reply = NULL;
    Buf subject = {0};

    buf_printf(&subject, "$SYS.REQ.SERVER.%s.%s", id, verb);
    for (int i = 0; i < attempts && status != NATS_OK; i++) {
        if (i > 0)
            nats_Sleep(POLL_MS);
        status = natsConnection_RequestString(&reply, side->connection, buf_text(&subject), "",
                                              SIDE_ANSWER_MS);
    }
    buf_done(&subject);
    if (status == NATS_OK)
        return read_reply(side, verb, reply);
    side_fail(side, "%s: the server has stopped, or its release lacks this request (%s)", verb,
              natsStatus_GetText(status));
    return NULL;
}

/* ---- the servers: an object with one member for each name ---- */

static json_t *need_server(json_t *servers, const char *name) {
    if (name[0] && !json_object_get(servers, name))
        json_object_set_new(servers, name, json_object());
    return json_object_get(servers, name);
}

static const char *cluster_of(const json_t *jsz) {
    return text_of(json_object_get(jsz, "server"), "cluster");
}

/* Adds the server that has answered, and the members of the meta group that it names. */
static void note_answer(json_t *servers, const json_t *jsz) {
    const json_t *server = json_object_get(jsz, "server"), *data = json_object_get(jsz, "data");
    const json_t *meta = json_object_get(data, "meta_cluster");
    const json_t *peers = json_object_get(meta, "replicas");

    if (json_is_true(json_object_get(server, "jetstream"))) {
        json_t *entry = need_server(servers, text_of(server, "name"));
        json_object_set(entry, "id", json_object_get(server, "id"));
        json_object_set(entry, "cluster", json_object_get(server, "cluster"));
    }
    (void)need_server(servers, text_of(meta, "leader"));
    for (size_t i = 0; i < json_array_size(peers); i++)
        (void)need_server(servers, text_of(json_array_get(peers, i), "name"));
}

static bool have_all_answered(json_t *servers) {
    for (void *at = json_object_iter(servers); at; at = json_object_iter_next(servers, at))
        if (!json_object_get(json_object_iter_value(at), "id"))
            return false;
    return true;
}

/* Adds all members of the meta group with their regions, also those that are offline. False: no
 * server tells. */
static bool note_members(Side *side, const json_t *jsz, json_t *servers) {
    const json_t *server = json_object_get(jsz, "server");
    json_auto_t *page = json_is_true(json_object_get(server, "jetstream"))
                            ? ask(side, text_of(server, "id"), "CLUSTERZ", 1)
                            : status_ask_for_view(side);
    const json_t *cluster = json_object_get(json_object_get(page, "data"), "cluster");
    const json_t *members = json_object_get(cluster, "servers");

    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        const char *region = text_of(member, "cluster");
        json_object_set_new(need_server(servers, text_of(member, "name")), "cluster",
                            json_string(region[0] ? region : cluster_of(page)));
    }
    return json_array_size(members) > 0;
}

/* Leafnodes may bring the servers of other systems into the system account. */
static bool is_member(json_t *servers, const char *own_cluster, const json_t *jsz) {
    const json_t *known = json_object_get(servers, text_of(json_object_get(jsz, "server"), "name"));
    const char *cluster = cluster_of(jsz), *expected = text_of(known, "cluster");
    return strcmp(cluster, own_cluster) == 0 ||
           (known && cluster[0] && (!expected[0] || strcmp(cluster, expected) == 0));
}

static void gather(Side *side, const char *own_cluster, bool has_list, json_t *servers) {
    natsSubscription *answers = NULL;
    natsInbox *inbox = NULL;
    natsMsg *reply;

    bool is_asked = natsInbox_Create(&inbox) == NATS_OK &&
                    natsConnection_SubscribeSync(&answers, side->connection, inbox) == NATS_OK &&
                    natsConnection_PublishRequestString(
                        side->connection, "$SYS.REQ.SERVER.PING.JSZ", inbox, "") == NATS_OK;
    for (int i = 0; is_asked && i < SERVERS_MAX && !(has_list && have_all_answered(servers)) &&
                    natsSubscription_NextMsg(&reply, answers, QUIET_MS) == NATS_OK;
         i++) {
        json_auto_t *jsz = read_reply(side, "JSZ", reply);
        if (is_member(servers, own_cluster, jsz))
            note_answer(servers, jsz);
    }
    side_unsubscribe(side, answers);
    natsInbox_Destroy(inbox);
}

/* A server whose region is not known stays, so that it is reported. */
static bool keep_region(Side *side, const char *region, json_t *servers) {
    bool is_found = false;
    for (void *at = json_object_iter(servers), *next; at; at = next) {
        const char *cluster = text_of(json_object_iter_value(at), "cluster");
        next = json_object_iter_next(servers, at);
        if (strcmp(cluster, region) == 0)
            is_found = true;
        else if (cluster[0])
            json_object_del(servers, json_object_iter_key(at));
    }
    return is_found || side_fail(side, "--region: no server is in a cluster named \"%s\"", region);
}

/* region NULL: all. */
static bool find_servers(Side *side, const char *region, json_t *servers) {
    char id[128] = "";
    (void)natsConnection_GetConnectedServerId(side->connection, id, sizeof id);
    json_auto_t *jsz = ask(side, id, "JSZ", 1);
    if (!jsz)
        return side_fail(side,
                         "system requests get no answer: log in as a user of the system account");
    const char *cluster = cluster_of(jsz);
    note_answer(servers, jsz);
    if (cluster[0] && !note_members(side, jsz, servers))
        gather(side, cluster, false, servers); /* the answer of the meta leader lists them */
    if (cluster[0])
        gather(side, cluster, true, servers);
    if (json_object_size(servers) == 0)
        return side_fail(side, "no server has JetStream");
    return !region || keep_region(side, region, servers);
}

/* ---- the backups ---- */

/* A scheduled backup may be running when the requested one is over. 0.2.0 has only the latter. */
static bool is_awaited(const json_t *backupz) {
    const json_t *requested = json_object_get(backupz, "requested");
    return json_is_true(requested ? requested : json_object_get(backupz, "running"));
}

static bool check_answer(Side *side, const json_t *backupz) {
    if (!is_awaited(backupz) && !json_object_get(backupz, "exit_code"))
        return side_fail(side, "a reload has changed the target meanwhile");
    buf_clear(side->error);
    /* 0.2.0 takes a URL in backup_dir for a local folder. */
    return json_object_get(backupz, "scheduled") ||
           path_check_local(slice_of_text(text_of(backupz, "target")), side->error) == OK;
}

static void update(Side *side, json_t *server, const char *verb, int attempts) {
    const char *id = text_of(server, "id");
    json_auto_t *answer = id[0] ? ask(side, id, verb, attempts) : NULL;
    json_t *data = json_object_get(answer, "data");

    json_object_del(server, "last_error");
    if (answer && check_answer(side, data))
        json_object_update(server, data);
    else
        json_object_update_new(server,
                               json_pack("{sbsbsis{sbss}}", "running", false, "requested", false,
                                         "exit_code", NOT_DONE, "report", "done", false, "error",
                                         id[0] ? buf_text(side->error) : "the server is offline"));
}

static void print_result(const char *name, const json_t *server) {
    const json_t *report = json_object_get(server, "report");
    const json_int_t code = number_of(server, "exit_code");
    const char *error = text_of(report, "error");
    if (code == NOT_DONE)
        print_safely(stdout, "%s: NOT backed up: %s\n", name, error);
    else
        print_safely(stdout, "%s: backed up to %s as of %s, %lld bytes written%s\n", name,
                     text_of(server, "target"), text_of(report, "time"),
                     (long long)number_of(report, "bytes_written"),
                     code && !error[0] ? "; DAMAGED: check-store says where" : "");
    if (code != NOT_DONE && error[0])
        print_safely(stdout, "%s: error: %s\n", name, error);
    if (text_of(report, "warning")[0])
        print_safely(stdout, "%s: warning: %s\n", name, text_of(report, "warning"));
    if (text_of(server, "previous_target")[0])
        print_safely(stdout, "%s: the backup of its earlier store is now in %s\n", name,
                     text_of(server, "previous_target"));
    if (json_is_true(json_object_get(report, "same_file_system")))
        print_safely(stdout,
                     "%s: warning: the backup is on the same file system as the store, so one "
                     "failed disk loses both\n",
                     name);
}

static int back_up(Side *side, json_t *servers, bool is_json) {
    json_int_t worst = 0;
    for (void *at = json_object_iter(servers); at; at = json_object_iter_next(servers, at))
        update(side, json_object_iter_value(at), "BACKUP", 1);
    for (void *at = json_object_iter(servers); at; at = json_object_iter_next(servers, at)) {
        json_t *server = json_object_iter_value(at);
        while (is_awaited(server)) {
            nats_Sleep(POLL_MS);
            update(side, server, "BACKUPZ", SIDE_ATTEMPTS);
        }
        if (number_of(server, "exit_code") > worst)
            worst = number_of(server, "exit_code");
        if (!is_json)
            print_result(json_object_iter_key(at), server);
    }
    return (int)worst;
}

/* ---- the command ---- */

int cluster_backup_run(const Arguments *arguments) {
    Admin admin = admin_from_flags(arguments, "holdwater backup");
    const char *region = flag_text(arguments, "region");
    const bool is_json = flag_is_given(arguments, "json");

    if (arguments->words.len && admin.side.urls)
        return arguments_refuse(arguments, "give either URL or --server");
    if (arguments->words.len)
        admin.side.urls = arguments->words.at[0];
    json_auto_t *servers = json_object();
    const bool has_servers =
        admin_connect(&admin, ADMIN_SYSTEM) && find_servers(&admin.side, region, servers);
    const int code = has_servers ? back_up(&admin.side, servers, is_json) : NOT_DONE;
    if (is_json) {
        json_auto_t *result = json_pack("{sbsOss*}", "done", code != NOT_DONE, "servers", servers,
                                        "error", has_servers ? NULL : buf_text(&admin.error));
        (void)json_dumpf(result, stdout, JSON_COMPACT);
        (void)putchar('\n');
    } else if (!has_servers) {
        print_safely(stderr, "holdwater: backup: %s\n", buf_text(&admin.error));
    }
    admin_close(&admin);
    (void)nats_CloseAndWait(SIDE_ANSWER_MS);
    return code;
}
