#include "admin/transfer_command.h"

#include <stdio.h>

#include "admin/admin_connect.h"
#include "cli/printable.h"

enum { CODE_LACKS_LEVEL = 10036, ROUNDS_MAX = 5, ROUND_PAUSE_MS = 1000 };

/* A cluster that has just started may have yet to elect a leader, and to commit its level. */
static json_t *request(Side *side, const char *from, const char *to) {
    for (int round = 1;; round++, nats_Sleep(ROUND_PAUSE_MS)) {
        json_t *answer =
            side_call(side, json_pack("{ssss}", "from", from, "to", to), "ACCOUNT.TRANSFER");
        if (round == ROUNDS_MAX ||
            (side->code != CODE_UNAVAILABLE && side->code != CODE_LACKS_LEVEL))
            return answer;
    }
}

static bool transfer(Side *side, const char *from, const char *to) {
    json_auto_t *answer = request(side, from, to);
    const json_int_t count = number_of(answer, "streams");

    if (answer)
        print_safely(stdout, "Transferred %lld stream%s from %s to %s.\n", count,
                     count == 1 ? "" : "s", from, to);
    else if (side->code == CODE_NO_STREAM && side->is_repeated)
        buf_append_lit(side->error,
                       ". An earlier attempt got no answer, and may have transferred them");
    else if (side->code == 0)
        buf_append_lit(
            side->error,
            ". The outcome is unknown: check that all servers are upgraded, and run this again");
    return answer != NULL;
}

int transfer_command_run(const Arguments *arguments) {
    Admin admin = admin_from_flags(arguments, "holdwater transfer");
    const char *from = arguments->words.at[0], *to = arguments->words.at[1];

    if (!from[0])
        return arguments_refuse(arguments, "FROM is empty. Write '$G' with these quotes");
    const bool is_done = admin_connect(&admin, ADMIN_SYSTEM) && admin_check_system_user(&admin) &&
                         transfer(&admin.side, from, to);
    if (!is_done)
        print_safely(stderr, "holdwater transfer: %s\n", buf_text(&admin.error));
    admin_close(&admin);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    return !is_done;
}
