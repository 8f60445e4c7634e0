#include "admin/balance_command.h"

#include <string.h>

#include "admin/admin_connect.h"
#include "admin/terminal.h"
#include "cli/printable.h"

enum {
    POLL_MS = 200,
    REPLAN_MS = 1000,
    PROGRESS_MS = 2000,
    STUCK_MS = 30 * 1000, /* it gives up when no move could go on for so long */
    WINDOW_MOVES = 128,   /* that one request names */
    PLANS_MAX = 1000,     /* a long plan comes in parts */
};
enum { EXIT_DONE, EXIT_INCOMPLETE, EXIT_NOT_DONE };

typedef struct Tally {
    json_int_t moves, bytes;
} Tally;

typedef struct Run {
    Admin admin;
    bool is_dry, is_forced;
    json_t *plan; /* the last one; a move leaves its list when it has ended */
    Tally total, done;
} Run;

static json_t *moves_of(const Run *run) {
    return json_object_get(run->plan, "moves");
}

static Tally tally_plan(const Run *run) {
    return (Tally){(json_int_t)json_array_size(moves_of(run)) + number_of(run->plan, "more"),
                   number_of(run->plan, "bytes")};
}

static bool fetch_plan(Run *run) {
    json_decref(run->plan);
    run->plan = side_call(&run->admin.side, NULL, "META.BALANCE.PLAN");
    return run->plan &&
           (json_is_array(moves_of(run)) || side_fail(&run->admin.side, "the answer has no plan"));
}

/* A plan leaves out the streams that are moving, as after an interrupted run. */
static bool fetch_plan_at_rest(Run *run) {
    for (int waited_ms = 0; fetch_plan(run); waited_ms += REPLAN_MS) {
        const json_int_t changing = number_of(run->plan, "changing");
        if (!changing || run->is_dry || waited_ms >= STUCK_MS)
            return true;
        if (waited_ms == 0)
            (void)printf("Waiting for streams whose replicas are changing: %lld\n", changing);
        (void)fflush(stdout);
        nats_Sleep(REPLAN_MS);
    }
    return false;
}

/* ---- output ---- */

/* Empties line. */
static void print_line(Buf *line) {
    print_safely(stdout, "%s\n", buf_text(line));
    (void)fflush(stdout);
    buf_done(line);
}

static void write_use(Buf *line, const json_t *server, const char *replicas, const char *bytes) {
    const json_int_t max = number_of(server, "max_bytes"), used = number_of(server, bytes);
    Buf size = {0};

    terminal_write_bytes(&size, used);
    buf_printf(line, "%6lld replicas %10s %3.0f %%", number_of(server, replicas), buf_text(&size),
               max > 0 ? 100.0 * (double)used / (double)max : 0);
    buf_done(&size);
}

static void print_servers(const Run *run, bool with_plan) {
    const json_t *servers = json_object_get(run->plan, "servers"), *server;
    size_t i, width = 0;

    json_array_foreach(servers, i, server) {
        if (strlen(text_of(server, "name")) > width)
            width = strlen(text_of(server, "name"));
    }
    (void)puts(with_plan ? "Servers, now and after the moves:" : "Servers:");
    json_array_foreach(servers, i, server) {
        Buf line = {0};
        buf_printf(&line, "  %-*s", (int)width, text_of(server, "name"));
        write_use(&line, server, "replicas", "bytes");
        if (with_plan) {
            buf_append_lit(&line, "  ->");
            write_use(&line, server, "planned_replicas", "planned_bytes");
        }
        if (json_object_get(server, "offline"))
            buf_append_lit(&line, "  offline");
        if (json_object_get(server, "evacuated"))
            buf_append_lit(&line, "  evacuated");
        print_line(&line);
    }
}

static void print_move(const json_t *move) {
    Buf line = {0};

    buf_printf(&line, "  %s > %s: %s to %s, ", text_of(move, "account"), text_of(move, "stream"),
               text_of(move, "from"), text_of(move, "to"));
    terminal_write_bytes(&line, number_of(move, "bytes"));
    if (text_of(move, "problem")[0])
        buf_printf(&line, " (%s)", text_of(move, "problem"));
    else if (strcmp(text_of(move, "reason"), "placement") == 0)
        buf_append_lit(&line, " (for its tags or zones)");
    print_line(&line);
}

static void print_plan(const Run *run) {
    Buf line = {0};

    (void)puts("Moves:");
    for (size_t i = 0; i < json_array_size(moves_of(run)); i++)
        print_move(json_array_get(moves_of(run), i));
    if (number_of(run->plan, "more"))
        (void)printf("  and %lld more\n", number_of(run->plan, "more"));
    print_servers(run, true);
    buf_printf(&line, "Replicas to move: %lld, with ", run->total.moves);
    terminal_write_bytes(&line, run->total.bytes);
    buf_append_lit(&line, ". The streams keep serving.");
    print_line(&line);
}

static void print_progress(const Run *run) {
    Buf line = {0};

    buf_printf(&line, "Moved %lld of %lld replicas, ", run->done.moves, run->total.moves);
    terminal_write_bytes(&line, run->done.bytes);
    buf_append_lit(&line, " of ");
    terminal_write_bytes(&line, run->total.bytes);
    print_line(&line);
}

/* Returns the exit code. */
static int print_left_out(const Run *run) {
    const json_int_t skipped = number_of(run->plan, "skipped");
    const json_int_t misplaced = number_of(run->plan, "misplaced");

    if (skipped)
        (void)printf("Streams left out, as a replica is offline, missing or moving: %lld\n",
                     skipped);
    if (misplaced)
        (void)printf("Streams that break their tags or zones, with no server to go to: %lld\n",
                     misplaced);
    if (skipped || misplaced)
        (void)puts("See `holdwater status`.");
    return skipped || misplaced ? EXIT_INCOMPLETE : EXIT_DONE;
}

/* ---- the moves ---- */

/* The positions of the next moves. Those of one stream go in their order. */
typedef struct Window {
    size_t at[WINDOW_MOVES], count;
} Window;

static Window next_window(const json_t *moves) {
    json_int_t ids[WINDOW_MOVES];
    Window window = {0};

    for (size_t i = 0; i < json_array_size(moves) && window.count < WINDOW_MOVES; i++) {
        size_t first = 0;
        ids[window.count] = number_of(json_array_get(moves, i), "id");
        while (ids[first] != ids[window.count])
            first++;
        if (first == window.count)
            window.at[window.count++] = i;
    }
    return window;
}

static json_t *ask_for_moves(Run *run, const Window *window) {
    json_t *list = json_array();

    for (size_t i = 0; i < window->count; i++) {
        const json_t *move = json_array_get(moves_of(run), window->at[i]);
        json_array_append_new(list, json_pack("{sIssss}", "id", number_of(move, "id"), "from",
                                              text_of(move, "from"), "to", text_of(move, "to")));
    }
    return side_call(&run->admin.side, json_pack("{so}", "moves", list), "META.BALANCE.MOVE");
}

/* False: the move is blocked. */
static bool note_state(Run *run, size_t at, const json_t *answer) {
    json_t *move = json_array_get(moves_of(run), at);
    const char *state = text_of(answer, "state");

    if (strcmp(state, "done") == 0) {
        run->done.moves++;
        run->done.bytes += number_of(move, "bytes");
    } else if (strcmp(state, "obsolete") == 0) {
        run->total.moves--;
        run->total.bytes -= number_of(move, "bytes");
    } else {
        json_object_set_new(move, "problem", json_string(text_of(answer, "problem")));
        return strcmp(state, "moving") == 0 || strcmp(state, "waiting") == 0;
    }
    json_array_remove(moves_of(run), at);
    return true;
}

static bool give_up(Run *run, const Window *window) {
    print_progress(run);
    for (size_t i = 0; i < window->count; i++)
        print_move(json_array_get(moves_of(run), window->at[i]));
    return side_fail(
        &run->admin.side,
        "these moves cannot go on. See `holdwater status`, and run this command again");
}

/* It has no time limit while a replica moves, as a large one may take hours. */
static bool make_moves(Run *run) {
    int64_t advanced_ms = nats_Now(), shown_ms = advanced_ms;

    for (json_int_t shown = run->done.moves; json_array_size(moves_of(run)); nats_Sleep(POLL_MS)) {
        const Window window = next_window(moves_of(run));
        json_auto_t *answer = ask_for_moves(run, &window);
        const int64_t now_ms = nats_Now();
        if (!answer)
            return false;
        for (size_t i = window.count; i-- > 0;)
            if (note_state(run, window.at[i], json_array_get(json_object_get(answer, "moves"), i)))
                advanced_ms = now_ms;
        if (now_ms - advanced_ms > STUCK_MS)
            return give_up(run, &window);
        if (!json_array_size(moves_of(run)) ||
            now_ms - shown_ms >= (run->done.moves > shown ? PROGRESS_MS : STUCK_MS)) {
            print_progress(run);
            shown = run->done.moves;
            shown_ms = now_ms;
        }
    }
    return true;
}

/* Leaves a fresh plan. */
static bool follow_plan(Run *run) {
    bool has_more = true;

    (void)puts("Ctrl-C is safe: the moves under way end by themselves, and no others begin.");
    (void)fflush(stdout);
    for (int plans = 0; has_more && plans < PLANS_MAX; plans++) {
        const Tally left = tally_plan(run);
        run->total = (Tally){run->done.moves + left.moves, run->done.bytes + left.bytes};
        has_more = number_of(run->plan, "more") > 0;
        if (!make_moves(run) || !fetch_plan(run))
            return false;
    }
    return true;
}

static bool confirm(Run *run) {
    (void)fputs("Type \"yes\" to move them: ", stdout);
    return terminal_read_yes() ||
           side_fail(&run->admin.side, "nothing was changed. Answer \"yes\", or add --force");
}

static int balance(Run *run) {
    if (!admin_connect(&run->admin, ADMIN_SYSTEM) || !admin_check_system_user(&run->admin) ||
        !fetch_plan_at_rest(run))
        return EXIT_NOT_DONE;
    run->total = tally_plan(run);
    if (run->total.moves == 0) {
        print_servers(run, false);
        (void)puts("Nothing to move.");
        return print_left_out(run);
    }
    print_plan(run);
    const int code = print_left_out(run);
    if (run->is_dry)
        return code;
    if ((!run->is_forced && !confirm(run)) || !follow_plan(run))
        return EXIT_NOT_DONE;
    print_servers(run, false);
    (void)puts(tally_plan(run).moves
                   ? "Done. Streams have changed meanwhile, so another run would move more."
                   : "Done.");
    return print_left_out(run);
}

int balance_command_run(const Arguments *arguments) {
    Run run = {.admin = admin_from_flags(arguments, "holdwater balance"),
               .is_dry = flag_is_given(arguments, "dry-run"),
               .is_forced = flag_is_given(arguments, "force")};

    const int code = balance(&run);
    (void)fflush(stdout);
    if (code == EXIT_NOT_DONE)
        print_safely(stderr, "holdwater balance: %s\n", buf_text(&run.admin.error));
    json_decref(run.plan);
    admin_close(&run.admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    return code;
}
