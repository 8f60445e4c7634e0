#include "move/cluster_backup.h"

#include <stdio.h>
#include <string.h>

#include "io/path_check.h"
#include "move/side.h"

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

/* Returns whether the answer lists the members of the meta group. */
static bool note_answer(json_t *servers, const json_t *jsz) {
    const json_t *server = json_object_get(jsz, "server");
    const json_t *meta = json_object_get(json_object_get(jsz, "data"), "meta_cluster");
    const json_t *peers = json_object_get(meta, "replicas");

    if (json_is_true(json_object_get(server, "jetstream")))
        json_object_set(need_server(servers, text_of(server, "name")), "id",
                        json_object_get(server, "id"));
    (void)need_server(servers, text_of(meta, "leader"));
    for (size_t i = 0; i < json_array_size(peers); i++)
        (void)need_server(servers, text_of(json_array_get(peers, i), "name"));
    return peers != NULL;
}

static bool have_all_answered(json_t *servers) {
    for (void *at = json_object_iter(servers); at; at = json_object_iter_next(servers, at))
        if (!json_object_get(json_object_iter_value(at), "id"))
            return false;
    return true;
}

/* Leafnodes may bring the servers of other clusters into the system account. */
static void gather(Side *side, const char *cluster, json_t *servers) {
    natsSubscription *answers = NULL;
    natsInbox *inbox = NULL;
    natsMsg *reply;
    bool has_list = false;

    bool is_asked = natsInbox_Create(&inbox) == NATS_OK &&
                    natsConnection_SubscribeSync(&answers, side->connection, inbox) == NATS_OK &&
                    natsConnection_PublishRequestString(
                        side->connection, "$SYS.REQ.SERVER.PING.JSZ", inbox, "") == NATS_OK;
    for (int i = 0; is_asked && i < SERVERS_MAX && !(has_list && have_all_answered(servers)) &&
                    natsSubscription_NextMsg(&reply, answers, QUIET_MS) == NATS_OK;
         i++) {
        json_auto_t *jsz = read_reply(side, "JSZ", reply);
        if (strcmp(text_of(json_object_get(jsz, "server"), "cluster"), cluster) == 0)
            has_list |= note_answer(servers, jsz);
    }
    natsSubscription_Destroy(answers);
    natsInbox_Destroy(inbox);
}

static bool find_servers(Side *side, json_t *servers) {
    char id[128] = "";
    (void)natsConnection_GetConnectedServerId(side->connection, id, sizeof id);
    json_auto_t *jsz = ask(side, id, "JSZ", 1);
    if (!jsz)
        return side_fail(side,
                         "system requests get no answer: log in as a user of the system account");
    const char *cluster = text_of(json_object_get(jsz, "server"), "cluster");
    (void)note_answer(servers, jsz);
    if (cluster[0])
        gather(side, cluster, servers);
    return json_object_size(servers) > 0 || side_fail(side, "no server has JetStream");
}

/* ---- the backups ---- */

static void update(Side *side, json_t *server, const char *verb, int attempts) {
    const char *id = text_of(server, "id");
    json_auto_t *answer = id[0] ? ask(side, id, verb, attempts) : NULL;
    json_t *data = json_object_get(answer, "data");
    if (answer) { /* 0.2.0 takes a URL in backup_dir for a local folder */
        buf_clear(side->error);
        if (path_check_local(slice_of_text(text_of(data, "target")), side->error) != OK)
            data = NULL;
    }
    json_auto_t *failure =
        json_pack("{sbsis{sbss}}", "running", false, "exit_code", NOT_DONE, "report", "done", false,
                  "error", id[0] ? buf_text(side->error) : "the server is offline");
    json_object_update(server, json_object_get(data, "target") ? data : failure);
}

static void print_result(const char *name, const json_t *server) {
    const json_t *report = json_object_get(server, "report");
    const json_int_t code = number_of(server, "exit_code");
    if (code == NOT_DONE)
        (void)printf("%s: NOT backed up: %s\n", name, text_of(report, "error"));
    else
        (void)printf("%s: backed up to %s as of %s, %lld bytes written%s\n", name,
                     text_of(server, "target"), text_of(report, "time"),
                     (long long)number_of(report, "bytes_written"),
                     code ? "; DAMAGED: check-store says where" : "");
    if (json_is_true(json_object_get(report, "same_file_system")))
        (void)printf("%s: warning: the backup is on the same file system as the store, so one "
                     "failed disk loses both\n",
                     name);
}

static int back_up(Side *side, json_t *servers, bool is_json) {
    json_int_t worst = 0;
    for (void *at = json_object_iter(servers); at; at = json_object_iter_next(servers, at))
        update(side, json_object_iter_value(at), "BACKUP", 1);
    for (void *at = json_object_iter(servers); at; at = json_object_iter_next(servers, at)) {
        json_t *server = json_object_iter_value(at);
        while (json_is_true(json_object_get(server, "running"))) {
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

static bool parse(int argc, char **argv, Side *side, bool *out_is_json) {
    for (int i = 2; i < argc; i++) {
        const char **value = strcmp(argv[i], "--cluster") == 0   ? &side->urls
                             : strcmp(argv[i], "--creds") == 0   ? &side->creds
                             : strcmp(argv[i], "--nkey") == 0    ? &side->nkey
                             : strcmp(argv[i], "--tlsca") == 0   ? &side->tls_ca
                             : strcmp(argv[i], "--tlscert") == 0 ? &side->tls_cert
                             : strcmp(argv[i], "--tlskey") == 0  ? &side->tls_key
                                                                 : NULL;
        if (value && i + 1 < argc)
            *value = argv[++i];
        else if (strcmp(argv[i], "--json") == 0)
            *out_is_json = true;
        else
            return false;
    }
    return side->urls != NULL;
}

int cluster_backup_run(int argc, char **argv) {
    Buf error = {0};
    Side side = {.program = "holdwater backup", .error = &error};
    bool is_json = false;

    if (!parse(argc, argv, &side, &is_json)) {
        (void)fprintf(stderr, "usage: holdwater backup --cluster URL [--creds FILE] [--tlsca FILE] "
                              "[--nkey FILE] [--tlscert FILE] [--tlskey FILE] [--json]\n"
                              "Each server writes to the backup_dir of its jetstream block.\n");
        return NOT_DONE;
    }
    json_auto_t *servers = json_object();
    const bool has_servers = side_open(&side) && find_servers(&side, servers);
    const int code = has_servers ? back_up(&side, servers, is_json) : NOT_DONE;
    if (is_json) {
        json_auto_t *result = json_pack("{sbsOss*}", "done", code != NOT_DONE, "servers", servers,
                                        "error", has_servers ? NULL : buf_text(&error));
        (void)json_dumpf(result, stdout, JSON_COMPACT);
        (void)putchar('\n');
    } else if (!has_servers) {
        (void)fprintf(stderr, "holdwater: backup: %s\n", buf_text(&error));
    }
    side_close(&side);
    (void)nats_CloseAndWait(SIDE_ANSWER_MS);
    buf_done(&error);
    return code;
}
