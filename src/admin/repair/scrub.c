/* holdwater scrub: has servers verify their stores now, and waits for the results. */
#include <string.h>

#include "admin/repair/repair.h"
#include "admin/repair/repair_commands.h"
#include "admin/terminal.h"
#include "cli/printable.h"

/* A pass that another request has begun may be past the damage, so only our own counts. */
typedef enum ScrubState { SCRUB_UNASKED, SCRUB_RUNNING, SCRUB_ENDED } ScrubState;

typedef struct ServerScrub {
    Buf name, id; /* a restart changes the id */
    ScrubState state;
    json_int_t passes, bytes; /* the server's counts when the pass began */
    json_int_t read_bytes;
    int64_t working_ms; /* when it was last seen scrubbing */
    RepairEnd end;
} ServerScrub;
typedef VEC(ServerScrub) Scrubs;

static void add_server(Scrubs *scrubs, const char *name) {
    ServerScrub scrub = {.working_ms = nats_Now()};

    buf_append(&scrub.name, slice_of_text(name));
    vec_push(scrubs, scrub);
}

static bool choose_servers(Repair *repair, Scrubs *scrubs) {
    const char *viewer = text_of(json_object_get(repair->view, "server"), "name");
    const Arguments *arguments = repair->arguments;
    const json_t *server;
    size_t i;

    for (i = 0; i < arguments->words.len; i++) {
        const char *name = arguments->words.at[i];
        if (!view_server(repair->view, name) && strcmp(name, viewer) != 0) {
            (void)repair_fail_without_server(repair, name);
            return false;
        }
        add_server(scrubs, name);
    }
    if (scrubs->len)
        return true;
    json_array_foreach(view_list(repair->view, "servers"), i, server) {
        add_server(scrubs, text_of(server, "name"));
    }
    if (scrubs->len == 0)
        add_server(scrubs, viewer);
    return true;
}

static void fail(ServerScrub *scrub, const char *why) {
    print_safely(stdout, "%s: NOT scrubbed: %s\n", buf_text(&scrub->name), why);
    scrub->state = SCRUB_ENDED;
    scrub->end = REPAIR_NOT_DONE;
}

static void finish(ServerScrub *scrub, const json_t *page) {
    const json_int_t damages = number_of(page, "damages");
    Buf line = {0};

    terminal_write_bytes(&line, scrub->read_bytes);
    if (damages)
        buf_printf(&line, " read; DAMAGED places: %lld, with %lld bytes. Its log names them",
                   damages, number_of(page, "damaged_bytes"));
    else
        buf_append_lit(&line, " read, and no damage found");
    print_safely(stdout, "%s: %s\n", buf_text(&scrub->name), buf_text(&line));
    scrub->state = SCRUB_ENDED;
    scrub->end = damages ? REPAIR_INCOMPLETE : REPAIR_DONE;
    buf_done(&line);
}

static void advance(Repair *repair, ServerScrub *scrub) {
    json_auto_t *answer = repair_ask_server(repair, buf_text(&scrub->name),
                                            scrub->state == SCRUB_UNASKED ? "SCRUB" : "SCRUBZ");
    const char *id = text_of(json_object_get(answer, "server"), "id");
    const json_t *page = json_object_get(answer, "data");

    if (json_is_true(json_object_get(page, "running")))
        scrub->working_ms = nats_Now();
    if (json_is_true(json_object_get(page, "started"))) {
        scrub->state = SCRUB_RUNNING;
        scrub->passes = number_of(page, "passes");
        scrub->bytes = number_of(page, "bytes");
        buf_clear(&scrub->id);
        buf_append(&scrub->id, slice_of_text(id));
    } else if (page && scrub->state == SCRUB_RUNNING && strcmp(id, buf_text(&scrub->id)) != 0) {
        scrub->state = SCRUB_UNASKED;
    } else if (page && scrub->state == SCRUB_RUNNING) {
        scrub->read_bytes = number_of(page, "bytes") - scrub->bytes;
        if (number_of(page, "passes") > scrub->passes)
            finish(scrub, page);
    }
    if (scrub->state != SCRUB_ENDED && nats_Now() - scrub->working_ms > REPAIR_STUCK_MS)
        fail(scrub, page ? "the scrub does not run; see its log" : "the server does not answer");
}

static void print_progress(Scrubs *scrubs) {
    for (size_t i = 0; i < scrubs->len; i++) {
        Buf size = {0};
        terminal_write_bytes(&size, scrubs->at[i].read_bytes);
        if (scrubs->at[i].state != SCRUB_ENDED)
            print_safely(stdout, "%s: %s so far\n", buf_text(&scrubs->at[i].name), buf_text(&size));
        buf_done(&size);
    }
}

/* It has no time limit while a server reads, as a large store takes hours. */
static RepairEnd follow(Repair *repair, Scrubs *scrubs) {
    int64_t shown_ms = nats_Now();
    RepairEnd worst = REPAIR_DONE;

    for (size_t i = 0; i < scrubs->len; i++)
        if (view_state_is(view_server(repair->view, buf_text(&scrubs->at[i].name)), "offline"))
            fail(&scrubs->at[i], "the server is offline");
    for (bool is_over = false; !is_over; nats_Sleep(REPAIR_POLL_MS)) {
        is_over = true;
        for (ServerScrub *scrub = scrubs->at; scrub < scrubs->at + scrubs->len; scrub++) {
            if (scrub->state != SCRUB_ENDED)
                advance(repair, scrub);
            is_over &= scrub->state == SCRUB_ENDED;
            worst = scrub->end > worst ? scrub->end : worst;
        }
        if (nats_Now() - shown_ms >= REPAIR_STUCK_MS) {
            print_progress(scrubs);
            shown_ms = nats_Now();
        }
    }
    if (worst == REPAIR_INCOMPLETE)
        (void)puts(
            "Check the disk. The server repairs what it can: scrub again to see what is left.");
    return worst == REPAIR_NOT_DONE ? repair_fail(repair, "not all servers were scrubbed") : worst;
}

static RepairEnd scrub(Repair *repair) {
    RepairEnd end = REPAIR_NOT_DONE;
    Scrubs scrubs = {0};

    if (admin_connect(&repair->admin, ADMIN_SYSTEM) && admin_check_system_user(&repair->admin) &&
        repair_look(repair) && choose_servers(repair, &scrubs)) {
        for (size_t i = 0; i < scrubs.len; i++)
            print_safely(stdout, "%s%s", i ? ", " : "Servers that read their whole store: ",
                         buf_text(&scrubs.at[i].name));
        (void)puts("\nThey keep serving. Ctrl-C is safe: the scrub goes on.");
        end = flag_is_given(repair->arguments, "dry-run") ? REPAIR_DONE : follow(repair, &scrubs);
    }
    for (size_t i = 0; i < scrubs.len; i++) {
        buf_done(&scrubs.at[i].name);
        buf_done(&scrubs.at[i].id);
    }
    vec_done(&scrubs);
    return end;
}

int scrub_command_run(const Arguments *arguments) {
    return repair_run(arguments, scrub);
}
