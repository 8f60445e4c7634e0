/* holdwater rescue: META.RESCUE, for a cluster without a majority, or for the streams that have
 * lost theirs with a store. */
#include <string.h>

#include "admin/repair/repair.h"
#include "admin/repair/repair_commands.h"
#include "admin/status/status_report.h"
#include "base/mem.h"
#include "cli/printable.h"

enum {
    CODE_NO_RESCUE = 10224,
    REFUSED_MS = 15 * 1000, /* the meta leader refuses until the new store has joined */
};

static bool is_missing(const json_t *server) {
    return view_state_is(server, "offline") || view_state_is(server, "other_store");
}

static size_t count_in_state(const json_t *view, const char *state) {
    const json_t *server;
    size_t i, count = 0;

    json_array_foreach(view_list(view, "servers"), i, server) {
        count += view_state_is(server, state);
    }
    return count;
}

static bool is_stopped(const json_t *stream) {
    return view_state_is(stream, "offline") || view_state_is(stream, "no_quorum");
}

static bool awaits_lost_store(const json_t *stream) {
    return is_stopped(stream) && number_of(stream, "replicas") > 1 &&
           view_awaited_server(stream, "other_store");
}

static bool is_rescued(const json_t *stream) {
    return is_stopped(stream) && number_of(stream, "replicas") > 1;
}

/* A server that is offline is still awaited after a rescue, until it is replaced or removed. */
static bool is_recovering(const json_t *stream) {
    return is_rescued(stream) && !view_awaited_server(stream, "offline");
}

static size_t count_streams(const json_t *view, bool (*is_counted)(const json_t *stream)) {
    const json_t *stream;
    size_t i, count = 0;

    json_array_foreach(view_list(view, "streams"), i, stream) {
        count += is_counted(stream);
    }
    return count;
}

/* ---- whom to ask ---- */

/* A server with an empty store knows of no others. */
static size_t rank_of(const json_t *view) {
    const size_t known = json_array_size(view_list(view, "servers"));
    return view_has_leader(view) ? SIZE_MAX : known - count_in_state(view, "offline");
}

/* The connected server may be cut off from a majority that works, and a rescue would then split the
 * cluster. So this asks at each address, and keeps the connection to the server that sees most. */
static bool connect_to_best(Repair *repair) {
    Side *side = &repair->admin.side;

    if (!admin_connect(&repair->admin, ADMIN_SYSTEM) || !admin_check_system_user(&repair->admin) ||
        !repair_look(repair))
        return false;
    char *urls = slice_to_text(slice_of_text(side->urls)), *rest = urls;
    for (const char *url; !view_has_leader(repair->view) && (url = strsep(&rest, ", "));) {
        Side other = *side;
        other.urls = url;
        other.connection = NULL;
        json_auto_t *view = url[0] && side_open(&other) ? status_ask_for_view(&other) : NULL;
        if (rank_of(view) > rank_of(repair->view)) {
            natsConnection *worse = side->connection;
            side->connection = other.connection;
            other.connection = worse;
            json_decref(repair->view);
            repair->view = json_incref(view);
        }
        side_close(&other);
    }
    mem_free(urls);
    return true;
}

/* NULL unless all missing servers are in regions that cannot be reached. Else one of those. */
static const char *only_lost_region(const json_t *view) {
    const json_t *server, *cluster;
    const char *lost = NULL;
    size_t i, k;

    json_array_foreach(view_list(view, "servers"), i, server) {
        bool is_in_lost_region = false;
        json_array_foreach(view_list(view, "clusters"), k, cluster) {
            is_in_lost_region |= number_of(cluster, "online") == 0 &&
                                 strcmp(text_of(cluster, "name"), text_of(server, "cluster")) == 0;
        }
        if (is_in_lost_region)
            lost = text_of(server, "cluster");
        else if (is_missing(server))
            return NULL;
    }
    return lost;
}

static bool check_need(Repair *repair) {
    const json_t *view = repair->view;
    const char *viewer = text_of(json_object_get(view, "server"), "name");
    const size_t servers = json_array_size(view_list(view, "servers"));
    Side *side = &repair->admin.side;

    if (!view_cluster(view))
        return side_fail(side, "this is a single server, and no cluster");
    if (servers == 0)
        return side_fail(side,
                         "%s has not joined the cluster. Name a server that has its store "
                         "with --server",
                         viewer);
    if (view_has_leader(view))
        return count_streams(view, awaits_lost_store) > 0 ||
               side_fail(side,
                         "no rescue is needed: %s is the meta leader, and no stream with "
                         "several replicas waits for a lost store. See `holdwater status`",
                         text_of(view_cluster(view), "meta_leader"));
    if (only_lost_region(view))
        return side_fail(side,
                         "only the region %s is missing. Run `holdwater failover`, which "
                         "continues its streams from their read replicas",
                         only_lost_region(view));
    /* Only the server knows which of those that are online have a vote. */
    return count_in_state(view, "online") * 2 <= servers ||
           strstr(text_of(view_cluster(view), "summary"), "no majority") ||
           side_fail(side, "no rescue is needed: a majority is online, and is electing a leader");
}

/* ---- output ---- */

static void print_streams(const json_t *view, bool (*is_shown)(const json_t *stream),
                          const char *member) {
    const json_t *stream;
    size_t i, count = 0;

    json_array_foreach(view_list(view, "streams"), i, stream) {
        if (is_shown(stream) && count++ < REPAIR_LINES_MAX)
            print_safely(stdout, "  %s > %s: %s%s%s\n", text_of(stream, "account"),
                         text_of(stream, "name"), text_of(stream, "cause"), member[0] ? ". " : "",
                         text_of(stream, member));
    }
    if (count > REPAIR_LINES_MAX)
        (void)printf("  and %zu more\n", count - REPAIR_LINES_MAX);
}

static void print_plan(const json_t *view) {
    const json_t *server;
    size_t i;

    if (!view_has_leader(view)) {
        (void)puts(
            "The cluster has no majority. A rescue continues from the stores that are left:");
        json_array_foreach(view_list(view, "servers"), i, server) {
            print_safely(stdout, "  %s: %s\n", text_of(server, "name"),
                         view_state_is(server, "other_store") ? "its former store is given up"
                         : is_missing(server) || view_state_is(server, "no_link")
                             ? "cannot be reached, and its store is given up"
                             : "is left");
        }
    }
    bool (*is_shown)(const json_t *) = view_has_leader(view) ? awaits_lost_store : is_rescued;
    if (count_streams(view, is_shown))
        (void)puts("These streams continue from their newest remaining replica, or begin empty:");
    print_streams(view, is_shown, "");
    if (!view_has_leader(view) &&
        !(count_in_state(view, "offline") + count_in_state(view, "no_link") +
          count_in_state(view, "other_store"))) {
        (void)puts(
            "All servers are there, with restored or corrupt data. The newest store wins, and\n"
            "what only the others have is lost.");
        return;
    }
    if (count_streams(view, is_shown) && count_in_state(view, "offline"))
        (void)puts(
            "They serve again when you have started the offline servers empty, or removed them.");
    (void)puts(
        "The writes that only the lost stores had are lost, even acknowledged ones. Starting\n"
        "the servers with those stores instead would lose nothing.");
    if (!view_has_leader(view))
        (void)puts(
            "Make sure that they are down, and not only cut off. The newest changes of streams\n"
            "and keys may be lost too.");
}

/* ---- the rescue ---- */

/* Without a meta leader, the rescue begins only while so many servers are there. */
static json_int_t quorum_of(const json_t *view) {
    const size_t majority = json_array_size(view_list(view, "servers")) / 2 + 1;
    const size_t online = count_in_state(view, "online");

    if (view_has_leader(view) || online == 0)
        return 1;
    return (json_int_t)(online < majority ? online : majority);
}

static bool request(Repair *repair) {
    Side *side = &repair->admin.side;

    for (const int64_t end_ms = nats_Now() + REFUSED_MS;; nats_Sleep(REPAIR_POLL_MS)) {
        if (succeeded(side_call(side, json_pack("{sI}", "quorum_needed", quorum_of(repair->view)),
                                "META.RESCUE")))
            return true;
        if (side->code != CODE_NO_RESCUE || !view_has_leader(repair->view) || nats_Now() > end_ms)
            return false;
    }
}

static RepairEnd await_streams(Repair *repair) {
    int64_t end_ms = nats_Now() + REPAIR_STUCK_MS;

    for (size_t least = SIZE_MAX; least > 0 && nats_Now() < end_ms;) {
        if (!repair_look_again(repair))
            return REPAIR_NOT_DONE;
        const size_t left = count_streams(repair->view, is_recovering);
        if (view_has_leader(repair->view) && left < least) {
            least = left;
            end_ms = nats_Now() + REPAIR_STUCK_MS;
        }
    }
    if (!view_has_leader(repair->view))
        return repair_fail(repair, "the request was accepted and holds for five minutes, but there "
                                   "is no meta leader yet. See `holdwater status`");
    print_safely(stdout,
                 "Done: %s is the meta leader. Restart the watchers of the rescued streams.\n",
                 text_of(view_cluster(repair->view), "meta_leader"));
    if (count_streams(repair->view, is_stopped) == 0) {
        (void)puts("All streams serve. `holdwater status` tells what they need to have all their "
                   "replicas again.");
        return REPAIR_DONE;
    }
    (void)puts("These streams do not serve yet:");
    print_streams(repair->view, is_stopped, "remedy");
    if (count_in_state(repair->view, "offline"))
        (void)puts(
            "If an offline server has lost its store, start it with an empty one, or remove it.");
    return REPAIR_INCOMPLETE;
}

static RepairEnd rescue(Repair *repair) {
    RepairEnd end;

    if (!connect_to_best(repair) || !check_need(repair))
        return REPAIR_NOT_DONE;
    print_plan(repair->view);
    if (!repair_confirm(repair, "rescue what is left", &end))
        return end;
    return request(repair) ? await_streams(repair) : REPAIR_NOT_DONE;
}

int rescue_command_run(const Arguments *arguments) {
    return repair_run(arguments, rescue);
}
