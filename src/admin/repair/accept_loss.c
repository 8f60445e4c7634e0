/* holdwater accept-loss: STREAM.ACCEPT_LOSS for one stream, or SERVER.ACCEPT_LOSS for a single
 * server that has lost a part of its list of streams. */
#include <string.h>

#include "admin/repair/repair.h"
#include "admin/repair/repair_commands.h"
#include "cli/printable.h"

/* The server's text of a loss names the request that accepts it, after the cause. */
#define OF_SERVER "SERVER.ACCEPT_LOSS"
#define OF_STREAM "STREAM.ACCEPT_LOSS"

/* Prints the first sentence of text, from the place after `after` if it has that. */
static void print_cause(const char *lead, const char *text, const char *after) {
    const char *found = strstr(text, after), *cause = found ? found + strlen(after) : text;
    const char *end = strstr(cause, ". ");

    print_safely(stdout, "%s: %.*s.\n", lead, (int)(end ? (size_t)(end - cause) : strlen(cause)),
                 cause);
}

static RepairEnd accept_for_stream(Repair *repair, const char *stream, const char *name) {
    Side *side = &repair->admin.side;
    RepairEnd end;

    if (succeeded(repair_stream_info(repair, stream)))
        return repair_fail(repair, "%s is not offline, so there is no loss to accept", name);
    const char *why = buf_text(&repair->admin.error);
    if (side->code == CODE_STREAM_OFFLINE)
        return repair_fail(repair, "%s waits for a server or a store. See `holdwater status`",
                           name);
    if (side->code != CODE_DATA_LOST || !strstr(why, OF_STREAM))
        return REPAIR_NOT_DONE; /* the server's text has the next step */
    print_cause(name, why, "stream is offline: ");
    (void)puts(
        "The stream continues with what is left. Messages may be gone, sequences may shift, and\n"
        "older values of keys may be current again. This cannot be undone. Putting the file\n"
        "back instead would lose nothing.");
    if (!repair_confirm(repair, "accept the loss", &end))
        return end;
    if (!succeeded(side_call(side, NULL, OF_STREAM ".%s", stream)))
        return REPAIR_NOT_DONE;
    if (!repair_await_stream(repair, stream))
        return repair_fail(repair, "the loss is accepted, but the stream does not answer: %s",
                           buf_text(&repair->admin.error));
    return REPAIR_DONE;
}

typedef enum ServerLoss { LOSS_NONE, LOSS_FOUND, LOSS_UNKNOWN } ServerLoss;

/* A server without accounts has no system user who could ask for its health. */
static ServerLoss find_loss(Repair *repair, bool is_shown) {
    if (!repair_look(repair))
        return LOSS_UNKNOWN;
    const char *name = text_of(json_object_get(repair->view, "server"), "name");
    json_auto_t *answer = repair_ask_server(repair, name, "HEALTHZ");
    const char *error = text_of(json_object_get(answer, "data"), "error");
    if (!answer)
        return LOSS_UNKNOWN;
    if (is_shown && strstr(error, OF_SERVER))
        print_cause(name, error, "");
    return strstr(error, OF_SERVER) ? LOSS_FOUND : LOSS_NONE;
}

static RepairEnd accept_for_server(Repair *repair) {
    RepairEnd end;

    if (flag_is_given(repair->arguments, "account"))
        return repair_fail(repair, "--account needs the name of a stream");
    if (!admin_connect(&repair->admin, ADMIN_SYSTEM))
        return REPAIR_NOT_DONE;
    const ServerLoss loss = find_loss(repair, true);
    if (loss == LOSS_NONE)
        return repair_fail(repair, "the server has lost nothing of its list of streams. For one "
                                   "stream that is offline, add its name");
    if (loss == LOSS_UNKNOWN)
        (void)puts(
            "This login cannot see whether the server has lost a part of its list of streams.\n"
            "If it has not, this changes nothing.");
    (void)puts(
        "The server continues with the streams that are left. Those that it does not find are\n"
        "gone, the others may lack messages, and old values and deleted keys may return. This\n"
        "cannot be undone. Putting the files back instead would lose nothing.");
    if (!repair_confirm(repair, "accept the loss", &end))
        return end;
    if (!succeeded(side_call(&repair->admin.side, NULL, OF_SERVER)))
        return REPAIR_NOT_DONE;
    if (loss == LOSS_FOUND && find_loss(repair, false) != LOSS_NONE)
        return repair_fail(repair, "the request was accepted, but the server does not confirm its "
                                   "health. See `holdwater status`");
    (void)puts("Done: the streams that are left serve. Create or restore the missing ones.");
    return REPAIR_DONE;
}

static RepairEnd accept_loss(Repair *repair) {
    RepairEnd end = REPAIR_NOT_DONE;
    Buf name = {0};

    if (repair->arguments->words.len == 0)
        return accept_for_server(repair);
    const char *stream = repair->arguments->words.at[0];
    if (repair_check_name(repair, "a stream", stream) && repair_connect_to_account(repair, &name)) {
        buf_printf(&name, "%s%s", name.len ? " > " : "", stream);
        end = accept_for_stream(repair, stream, buf_text(&name));
    }
    buf_done(&name);
    return end;
}

int accept_loss_command_run(const Arguments *arguments) {
    return repair_run(arguments, accept_loss);
}
