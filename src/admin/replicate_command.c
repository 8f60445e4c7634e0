#include "admin/replicate_command.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/admin_connect.h"
#include "cli/printable.h"

enum {
    STREAMS_PER_ROUND = 256,
    POLL_MS = 500,
    OTHER_ANSWERS_MS = 1500, /* after the first server has answered */
    SETBACKS_MAX = 20,       /* polls in a row that find the cluster unable to go on */
};

typedef struct Run {
    Admin admin;
    const char *account, *stream;
    json_int_t replicas;
    json_t *tried; /* keys: "<account> > <stream>" */
    size_t failed, catching_up;
} Run;

typedef enum Progress {
    PROGRESS_DONE,
    PROGRESS_WAITING,
    PROGRESS_SETBACK,
    PROGRESS_FAILED
} Progress;

/* `cluster` of the meta leader's /clusterz, as others may not know of a change yet; or NULL. */
static json_t *await_leaders_view(Side *side, natsSubscription *answers, natsStatus *out_first) {
    natsMsg *reply = NULL;

    for (natsStatus status = *out_first = natsSubscription_NextMsg(&reply, answers, SIDE_ANSWER_MS);
         status == NATS_OK; status = natsSubscription_NextMsg(&reply, answers, OTHER_ANSWERS_MS)) {
        json_auto_t *answer = side_read(side, "CLUSTERZ", reply);
        json_t *view = json_object_get(json_object_get(answer, "data"), "cluster");
        natsMsg_Destroy(reply);
        if (json_object_get(view, "single_copy_streams") &&
            strcmp(text_of(view, "meta_leader"),
                   text_of(json_object_get(answer, "server"), "name")) == 0)
            return json_incref(view);
    }
    return NULL;
}

static json_t *ask_for_view(Run *run, natsStatus *out_status) {
    Side *side = &run->admin.side;
    json_auto_t *query = json_pack("{sssssI}", "account", run->account, "stream", run->stream,
                                   "limit", (json_int_t)run->failed + STREAMS_PER_ROUND);
    char *body = json_dumps(query, JSON_COMPACT);
    natsSubscription *answers = NULL;
    natsInbox *inbox = NULL;
    json_t *view = NULL;

    *out_status = body ? natsInbox_Create(&inbox) : NATS_INVALID_ARG;
    if (*out_status == NATS_OK)
        *out_status = natsConnection_SubscribeSync(&answers, side->connection, inbox);
    if (*out_status == NATS_OK)
        *out_status = natsConnection_PublishRequestString(
            side->connection, "$SYS.REQ.SERVER.PING.CLUSTERZ", inbox, body);
    if (*out_status == NATS_OK)
        view = await_leaders_view(side, answers, out_status);
    side_unsubscribe(side, answers);
    natsInbox_Destroy(inbox);
    free(body);
    return view;
}

/* False: it was tried before. */
static bool scale(Run *run, const json_t *single) {
    const char *account = text_of(single, "account"), *stream = text_of(single, "stream");
    Buf name = {0};

    buf_printf(&name, "%s > %s", account, stream);
    const bool is_new = !json_object_get(run->tried, buf_text(&name));
    json_object_set_new(run->tried, buf_text(&name), json_true());
    if (is_new &&
        succeeded(side_call(&run->admin.side, json_pack("{sI}", "replicas", run->replicas),
                            "ACCOUNT.STREAM.SCALE.%s.%s", account, stream))) {
        print_safely(stdout, "%s gets %lld replicas\n", buf_text(&name), run->replicas);
    } else if (is_new && run->admin.side.code != CODE_NO_STREAM) {
        print_safely(stderr, "%s still has one replica: %s\n", buf_text(&name),
                     buf_text(&run->admin.error));
        run->failed++;
    }
    buf_done(&name);
    return is_new;
}

/* Waiting helps only while the servers are well, and streams wait for nothing but their replicas.
 */
static bool check_progress(Side *side, const json_t *view) {
    const json_t *one;
    size_t i;

    json_array_foreach(json_object_get(view, "servers"), i, one) {
        if (strcmp(text_of(one, "state"), "online") != 0)
            return side_fail(side, "the replicas are not complete: %s", text_of(view, "summary"));
    }
    json_array_foreach(json_object_get(view, "streams"), i, one) {
        if (text_of(one, "remedy")[0])
            return side_fail(side, "%s > %s: %s. %s", text_of(one, "account"), text_of(one, "name"),
                             text_of(one, "cause"), text_of(one, "remedy"));
    }
    return true;
}

static Progress advance(Run *run, const json_t *view) {
    const size_t servers = json_array_size(json_object_get(view, "servers"));
    const size_t catching_up = (size_t)number_of(view, "under_replicated");
    const json_t *single;
    bool has_scaled = false;
    size_t i;

    if (servers < (size_t)run->replicas) {
        side_fail(&run->admin.side, "the cluster has %zu of the %lld servers that are needed",
                  servers, run->replicas);
        return PROGRESS_SETBACK;
    }
    json_array_foreach(json_object_get(view, "single_copy_streams"), i, single) {
        has_scaled |= scale(run, single);
    }
    if (has_scaled)
        return PROGRESS_WAITING;
    if (strcmp(text_of(view, "status"), "ok") == 0) {
        run->failed = (size_t)number_of(view, "single_copy_count");
        return PROGRESS_DONE;
    }
    if (catching_up && catching_up != run->catching_up)
        (void)printf("Streams whose replicas are catching up: %zu\n", catching_up);
    run->catching_up = catching_up;
    return check_progress(&run->admin.side, view) ? PROGRESS_WAITING : PROGRESS_SETBACK;
}

static Progress poll_once(Run *run) {
    natsStatus status;
    json_auto_t *view = ask_for_view(run, &status);

    if (view)
        return advance(run, view);
    if (status == NATS_OK) {
        side_fail(&run->admin.side, "no meta leader answers: the server is in no cluster, or the "
                                    "cluster has no majority or an older release");
        return PROGRESS_SETBACK;
    }
    side_fail(&run->admin.side, "%s. Only a user of the system account gets an answer",
              natsStatus_GetText(status));
    return status == NATS_TIMEOUT ? PROGRESS_SETBACK : PROGRESS_FAILED;
}

/* It has no time limit, as a large stream may take hours. */
static bool replicate(Run *run) {
    Progress progress;

    for (int setbacks = 0; (progress = poll_once(run)) != PROGRESS_DONE; nats_Sleep(POLL_MS)) {
        (void)fflush(stdout);
        setbacks = progress == PROGRESS_SETBACK ? setbacks + 1 : 0;
        if (progress == PROGRESS_FAILED || setbacks == SETBACKS_MAX)
            return false;
    }
    if (run->failed)
        return side_fail(&run->admin.side, "streams that still have one replica: %zu", run->failed);
    if (json_object_size(run->tried))
        (void)puts("All replicas have caught up.");
    else
        print_safely(stdout, "Found no %sstream with one replica.\n",
                     run->account[0] || run->stream[0] ? "such " : "");
    return true;
}

int replicate_command_run(const Arguments *arguments) {
    const char *account = flag_text(arguments, "account"), *stream = flag_text(arguments, "stream");
    Run run = {.admin = admin_from_flags(arguments, "holdwater replicate"),
               .account = account ? account : "",
               .stream = stream ? stream : "",
               .replicas = 3};

    if (!flag_number(arguments, "replicas", 2, REPLICAS_MAX, &run.replicas))
        return EXIT_USAGE;
    run.tried = json_object();
    const bool is_done = admin_connect(&run.admin, ADMIN_SYSTEM) && replicate(&run);
    if (!is_done)
        print_safely(stderr, "holdwater replicate: %s\n", buf_text(&run.admin.error));
    json_decref(run.tried);
    admin_close(&run.admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    return !is_done;
}
