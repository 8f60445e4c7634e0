#include "admin/failover_command.h"

#include <stdio.h>
#include <string.h>

#include "admin/admin_connect.h"
#include "admin/terminal.h"
#include "base/sort.h"
#include "cli/printable.h"

enum {
    POLL_MS = 250,
    STUCK_MS = 60 * 1000,  /* it gives up when no stream could go on for so long */
    STALLED_MS = 5 * 1000, /* and says why after so long */
    PAGES_MAX = 10000,
};
enum { EXIT_DONE, EXIT_INCOMPLETE, EXIT_NOT_DONE };

typedef struct Run {
    Admin admin;
    const char *from, *to, *dry_run, *force;
    json_t *view; /* the last answer, with the lists of all its pages */
} Run;

typedef struct Counts {
    size_t all, stranded, offline, done, writable;
    size_t advancing; /* not done, and nothing is in their way */
} Counts;

/* ---- the server's view ---- */

static json_t *ask_for_page(Run *run, const char *action, json_int_t after) {
    Side *side = &run->admin.side;

    for (const int64_t until_ms = nats_Now() + STUCK_MS;;) {
        json_t *body = json_pack("{sssssssI}", "from", run->from, "to", run->to, "action", action,
                                 "after", after);
        json_t *page = side_call(side, body, "META.FAILOVER");
        if (page || side->code != CODE_UNAVAILABLE || nats_Now() > until_ms)
            return page;
    }
}

static bool update_view(Run *run, const char *action) {
    static const char *const lists[] = {"streams", "split_transactions"};
    json_int_t after = 0;

    json_decref(run->view);
    run->view = json_pack("{s[]s[]}", lists[0], lists[1]);
    for (int pages = 0; pages < PAGES_MAX; pages++) {
        json_auto_t *page = ask_for_page(run, action, after);
        if (!page)
            return false;
        for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++)
            if (json_array_extend(json_object_get(run->view, lists[i]),
                                  json_object_get(page, lists[i])) != 0)
                return side_fail(&run->admin.side, "the answer lacks \"%s\"", lists[i]);
        json_object_update_missing(run->view, page);
        after = number_of(page, "next");
        if (after == 0)
            return true;
    }
    return side_fail(&run->admin.side, "the list of streams does not end");
}

static bool has_state(const json_t *stream, const char *state) {
    return strcmp(text_of(stream, "state"), state) == 0;
}

static bool is_set(const json_t *object, const char *member) {
    return json_is_true(json_object_get(object, member));
}

static Counts count_streams(const json_t *view) {
    Counts counts = {0};
    const json_t *one;
    size_t i;

    json_array_foreach(json_object_get(view, "streams"), i, one) {
        const bool has_ended = has_state(one, "offline") || has_state(one, "done");
        counts.all++;
        counts.stranded += has_state(one, "stranded");
        counts.offline += has_state(one, "offline");
        counts.done += has_state(one, "done");
        counts.writable += is_set(one, "writable");
        counts.advancing += !has_ended && !text_of(one, "problem")[0];
    }
    return counts;
}

static bool needs_force(const json_t *view) {
    return count_streams(view).stranded > 0 ||
           (!is_set(view, "reachable") && number_of(view, "servers") > 0);
}

/* ---- output ---- */

/* Empties line. */
static void print_line(Buf *line) {
    print_safely(stdout, "%s\n", buf_text(line));
    buf_done(line);
}

static void write_replica(Buf *line, const json_t *replica) {
    buf_printf(line, "continues from %s, at sequence %lld", text_of(replica, "server"),
               number_of(replica, "last_seq"));
    if (text_of(replica, "last_ts")[0])
        buf_printf(line, " of %.19sZ", text_of(replica, "last_ts"));
    if (number_of(replica, "lag"))
        buf_printf(line, "; it LACKS at least %lld entries", number_of(replica, "lag"));
    if (is_set(replica, "damaged"))
        buf_append_lit(line, "; it is DAMAGED or restored");
}

static void print_stream(const json_t *stream) {
    Buf line = {0};

    buf_printf(&line, "  %s > %s: ", text_of(stream, "account"), text_of(stream, "name"));
    if (is_set(stream, "writable") && text_of(stream, "problem")[0])
        buf_append_lit(&line, "takes writes, ");
    if (has_state(stream, "stranded"))
        write_replica(&line, json_object_get(stream, "replica"));
    else if (has_state(stream, "offline"))
        buf_append(&line, text_of(stream, "problem")[0] ? LIT("STAYS OFFLINE")
                                                        : LIT("NO REPLICA, stays offline"));
    else
        buf_append(&line, has_state(stream, "moving") ? LIT("is moving") : LIT("to be moved"));
    if (text_of(stream, "problem")[0])
        buf_printf(&line, " (%s)", text_of(stream, "problem"));
    print_line(&line);
}

/* Those without a replica come last, next to the question. */
static int by_state_and_name(const void *a, const void *b) {
    const json_t *x = *(const json_t *const *)a, *y = *(const json_t *const *)b;
    int order = has_state(x, "offline") - has_state(y, "offline");

    if (order == 0)
        order = strcmp(text_of(x, "account"), text_of(y, "account"));
    return order ? order : strcmp(text_of(x, "name"), text_of(y, "name"));
}

static void print_unfinished(const json_t *view) {
    VEC(const void *) streams = {0};
    const json_t *one;
    size_t i;

    json_array_foreach(json_object_get(view, "streams"), i, one) {
        if (!has_state(one, "done"))
            vec_push(&streams, one);
    }
    sort_vec(&streams, by_state_and_name);
    for (i = 0; i < streams.len; i++)
        print_stream(streams.at[i]);
    vec_done(&streams);
}

static void print_reusing(const json_t *view) {
    const json_t *one;
    size_t i, count = 0;

    json_array_foreach(json_object_get(view, "streams"), i, one) {
        Buf line = {0};
        if (!is_set(one, "reuses_sequences"))
            continue;
        if (count++ == 0)
            (void)puts("These streams reuse the sequences of lost writes. Reset the clients that "
                       "keep one:");
        buf_printf(&line, "  %s > %s", text_of(one, "account"), text_of(one, "name"));
        print_line(&line);
    }
}

static void print_split(const json_t *split) {
    Buf line = {0};

    buf_printf(&line, "  %s > %s has its part of the transactions up to %s; %s ",
               text_of(split, "account"), text_of(split, "name"), text_of(split, "last_ts"),
               text_of(split, "other"));
    if (is_set(split, "other_offline"))
        buf_append_lit(&line, "is offline, and may have later ones");
    else if (text_of(split, "other_last_ts")[0])
        buf_printf(&line, "only up to %s", text_of(split, "other_last_ts"));
    else
        buf_append_lit(&line, "has none of them");
    print_line(&line);
}

/* Returns how many there are. */
static size_t print_splits(const json_t *view) {
    const json_t *splits = json_object_get(view, "split_transactions");

    if (json_array_size(splits))
        (void)puts("Transactions that are stored in part, and that you have to repair:");
    for (size_t i = 0; i < json_array_size(splits); i++)
        print_split(json_array_get(splits, i));
    return json_array_size(splits);
}

/* A cluster that is online in part can neither move all its streams, nor be given up. */
static void print_missing_servers(const Run *run) {
    const json_int_t online = number_of(run->view, "online");
    const json_int_t servers = number_of(run->view, "servers");
    const Counts counts = count_streams(run->view);

    if (online > 0 && online < servers && counts.writable + counts.offline < counts.all)
        (void)printf(
            "Only %lld of the %lld servers of %s can be reached, and a stream needs a leader to "
            "move.\n"
            "Start the others. If you cannot, stop the rest of %s and run this command again:\n"
            "the streams then continue from their read replicas.\n",
            online, servers, run->from, run->from);
}

static void print_plan(const Run *run) {
    if (!is_set(run->view, "reachable"))
        (void)printf("Cluster %s cannot be reached.\n", run->from);
    else if (needs_force(run->view))
        (void)printf("Cluster %s is online, but lacks the stores of some streams.\n", run->from);
    else
        (void)printf("Cluster %s is online: its streams move without a loss.\n", run->from);
    print_unfinished(run->view);
    print_missing_servers(run);
    if (needs_force(run->view))
        (void)printf(
            "The streams will lack the writes that only %s has, even acknowledged ones.\n"
            "Make sure that no client still writes there: it may only be cut off.\n"
            "If it has the majority of all servers, the streams that it has created since the cut\n"
            "are lost too, and the S3 keys that it has revoked since then work again.\n",
            run->from);
}

static bool confirm(Run *run) {
    (void)printf("Type \"yes\" to fail over to %s: ", run->to);
    if (terminal_read_yes())
        return true;
    return side_fail(&run->admin.side, "nothing was changed. Answer \"yes\", or add --force");
}

/* ---- the run ---- */

static bool give_up(Run *run) {
    const char *waiting = text_of(run->view, "waiting");

    print_unfinished(run->view);
    print_missing_servers(run);
    (void)print_splits(run->view);
    return side_fail(&run->admin.side, "%s. Run this command again to continue",
                     waiting[0]
                         ? waiting
                         : "these streams have not finished their move: see `holdwater status`");
}

static void print_stall(const Run *run) {
    (void)printf("No progress. It gives up after %d s without any; Ctrl-C is safe.\n",
                 STUCK_MS / 1000);
    print_unfinished(run->view);
    print_missing_servers(run);
}

/* It has no time limit while a stream advances, as a large one may take hours. */
static bool drive(Run *run, bool is_forced) {
    int64_t advanced_ms = nats_Now(), told_ms = 0;
    bool was_waiting = false;

    for (Counts shown = {0}; update_view(run, is_forced ? "force" : "move"); nats_Sleep(POLL_MS)) {
        const Counts counts = count_streams(run->view);
        const bool is_waiting = text_of(run->view, "waiting")[0] != '\0';
        if (!is_forced && needs_force(run->view))
            return side_fail(&run->admin.side, "%s was lost meanwhile. Run this command again",
                             run->from);
        if (!is_waiting && counts.done + counts.offline == counts.all)
            return true;
        if (is_waiting && !was_waiting)
            print_safely(stdout, "Waiting: %s.\n", text_of(run->view, "waiting"));
        was_waiting = is_waiting;
        if (counts.writable > shown.writable || counts.done > shown.done) {
            (void)printf("Streams: %zu; writable: %zu; with all replicas in %s: %zu\n", counts.all,
                         counts.writable, run->to, counts.done);
            shown = counts;
        }
        if (!is_waiting && counts.advancing)
            advanced_ms = nats_Now();
        const int64_t stalled_ms = nats_Now() - advanced_ms;
        if (stalled_ms > STUCK_MS)
            return give_up(run);
        if (!is_waiting && stalled_ms > STALLED_MS && told_ms < advanced_ms) {
            told_ms = nats_Now();
            print_stall(run);
        }
        (void)fflush(stdout);
    }
    return false;
}

static int fail_over(Run *run) {
    if (!admin_connect(&run->admin, ADMIN_SYSTEM) || !admin_check_system_user(&run->admin) ||
        !update_view(run, "show"))
        return EXIT_NOT_DONE;
    const bool is_forced = needs_force(run->view);
    print_plan(run);
    if (run->dry_run) {
        (void)print_splits(run->view);
        return EXIT_DONE;
    }
    if ((is_forced && !run->force && !confirm(run)) || !drive(run, is_forced))
        return EXIT_NOT_DONE;
    const Counts counts = count_streams(run->view);
    (void)printf("Done: %zu of %zu streams are in %s, with all their replicas.\n", counts.done,
                 counts.all, run->to);
    if (counts.offline)
        (void)puts("These wait for the servers that have their data. Run this command again when "
                   "those are back:");
    print_unfinished(run->view);
    const size_t splits = print_splits(run->view);
    print_reusing(run->view);
    if (is_forced)
        (void)printf("Restart the watchers that %s served: they may keep keys that are lost.\n"
                     "Check `holdwater key list`, and revoke again what it revoked during a cut.\n",
                     run->from);
    return counts.offline || splits ? EXIT_INCOMPLETE : EXIT_DONE;
}

int failover_command_run(const Arguments *arguments) {
    Run run = {.admin = admin_from_flags(arguments, "holdwater failover"),
               .from = flag_text(arguments, "from"),
               .to = flag_text(arguments, "to"),
               .dry_run = flag_text(arguments, "dry-run"),
               .force = flag_text(arguments, "force")};

    const int code = fail_over(&run);
    (void)fflush(stdout);
    if (code == EXIT_NOT_DONE)
        print_safely(stderr, "holdwater failover: %s\n", buf_text(&run.admin.error));
    json_decref(run.view);
    admin_close(&run.admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    return code;
}
